"""Render an XML document that lists the resources that would be moved to another tenant."""

import re
from xml.etree import ElementTree as ET

import msgspec

from configdb_sync.basics.common.urls import percent_encode
from configdb_sync.tenant_service.representations import Move, MoveCounts
from configdb_sync.tenants.paths import ResourcePath
from configdb_sync.tenants.urls import build_url

MEDIA_TYPE = "application/xml"
NAMESPACE = "http://service.openstack.com/actions"
_FORBIDDEN_IN_XML = re.compile("[\x00-\x08\x0b\x0c\x0e-\x1f\ufffe\uffff]")


def render_move(move: Move) -> bytes:
    """Return a move preview as an XML document."""
    root = ET.Element("move", {"xmlns": NAMESPACE, **_encode_attributes(dest=move.dest)})
    tenants = ET.SubElement(root, "tenants")
    for tenant in move.tenants:
        href = build_url(ResourcePath(tenant.id))
        attributes = _encode_attributes(id=tenant.id, href=href, size=tenant.size, status=tenant.status)
        element = ET.SubElement(tenants, "tenant", attributes)
        for key, value in tenant.metadata.items():
            ET.SubElement(element, "meta", _encode_attributes(key=key, value=value))
    if isinstance(move.resources, MoveCounts):
        ET.SubElement(root, "resources", _encode_attributes(**msgspec.to_builtins(move.resources)))
    else:
        resources = ET.SubElement(root, "resources")
        for resource in move.resources:
            ET.SubElement(resources, "resource", _encode_attributes(**msgspec.to_builtins(resource)))
    document: bytes = ET.tostring(root, encoding="UTF-8", xml_declaration=True)
    return document + b"\n"


def _encode_attributes(**values: str | int | None) -> dict[str, str]:
    """Convert values to XML attributes, omitting values that are None.

    A string with characters that XML forbids is percent-encoded and flagged with a ``<name>-encoding`` attribute.
    """
    attributes: dict[str, str] = {}
    for name, value in values.items():
        if value is None:
            continue
        text = str(value).lower() if isinstance(value, bool) else str(value)
        if _FORBIDDEN_IN_XML.search(text):
            attributes |= {name: percent_encode(text), f"{name}-encoding": "percent"}
        else:
            attributes[name] = text
    return attributes
