"""Describe the settings in effect, without their secrets."""

from typing import Any

import msgspec

from configdb_sync.basics.common import urls
from configdb_sync.basics.common.secret_patterns import is_secret_name
from configdb_sync.basics.settings.loader import PARSERS, Settings
from configdb_sync.basics.settings.parsers import format_setting
from configdb_sync.errors import StateError
from configdb_sync.infrastructure.store.engine import parse_database_url, redact_database_url


class SettingInfo(msgspec.Struct, frozen=True):
    """A setting's value, without secrets, and where it came from."""

    name: str
    value: str
    origin: str


def list_settings(settings: Settings) -> list[SettingInfo]:
    """Return every setting, followed by the Keystone credential variables. Secrets are hidden."""
    setting_infos = [
        SettingInfo(name, redact_setting(name, getattr(settings, name)), settings.origins[name]) for name in PARSERS
    ]
    for name, value in sorted(settings.login.items()):
        shown_value = "(set, not shown)" if is_secret_name(name) else urls.redact_url(value)
        setting_infos.append(SettingInfo(name, shown_value, settings.login_origins[name]))
    return setting_infos


def redact_setting(name: str, value: Any) -> str:
    """Return a setting's value for display, without the password if it is a URL."""
    if value is None or value == ():
        return "-"
    if name.endswith("database"):
        try:
            url = parse_database_url(str(value), name)
        except StateError:
            return "(invalid database URL)"
        return redact_database_url(url)
    text = format_setting(value)
    return urls.redact_url(text) if "://" in text else text
