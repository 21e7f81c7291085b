"""Register ConfigDB's service, endpoints and user in Keystone. Registration is idempotent."""

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from keystoneauth1.exceptions import Unauthorized
from keystoneauth1.identity import v3
from keystoneauth1.plugin import AUTH_INTERFACE

from configdb_sync.basics.common import urls
from configdb_sync.errors import AccessError, SettingsError, UnexpectedResponseError
from configdb_sync.infrastructure.keystone.authentication import KeystoneSession, choose_version_url
from configdb_sync.infrastructure.keystone.clouds import SERVICE_TYPE, Domain

KeystoneObject = Mapping[str, Any]
"""A resource as the API returns it. It always has an ``id``."""

INTERFACES = ("public", "internal", "admin")
_AUTH_URL_HINT = "check OS_AUTH_URL"


@dataclass(frozen=True)
class Registration:
    """The resources that should exist in Keystone.

    Attributes:
        region: The region of the endpoints. It may be omitted if Keystone has only one region.
        user: The name of the service user. If None, no user is created or changed.
        new_password: Whether the password of an existing user may be changed.
        domain: The name of the domain that contains the user and the project. Defaults to the domain of the
            authenticated administrator.
    """

    url: str
    interfaces: tuple[str, ...] = INTERFACES
    region: str | None = None
    service: str = "configdb"
    user: str | None = None
    password: str | None = field(default=None, repr=False)
    new_password: bool = False
    project: str = "services"
    role: str = "admin"
    domain: str | None = None


@dataclass(frozen=True)
class RegistrationStep:
    """A resource and what was done to it. ``action`` is None if it was already up to date."""

    description: str
    action: str | None = None


def register(keystone: KeystoneSession, registration: Registration) -> Iterator[RegistrationStep]:
    """Create or update ConfigDB's Keystone resources, and yield a ``RegistrationStep`` for each resource.

    All lookups are performed before the first change is made.

    Raises ``SettingsError``, ``AccessError``, ``NotFoundError``, ``UnavailableError`` or ``UnexpectedResponseError``.
    """
    api = KeystoneApi(keystone)
    region = _choose_region(api, registration.region)
    service = _find_service(api, registration.service)
    endpoints = {interface: _find_endpoint(api, service, interface, region) for interface in registration.interfaces}
    if registration.user is not None:
        domain = keystone.cloud.user_domain if registration.domain is None else Domain("name", registration.domain)
        domain_id = domain.value if domain.attribute == "id" else _get_by_name(api, "domain", domain.value)["id"]
        yield from _register_user(api, registration, registration.user, domain_id)
    action = None
    if service is None:
        service = api.create("services", type=SERVICE_TYPE, name=registration.service, enabled=True)
        action = "created"
    elif _is_disabled(service):
        api.update("services", service, enabled=True)
        action = "enabled"
    description = f"service {service.get('name')} of type {SERVICE_TYPE}"
    if registration.service not in {service.get("name"), Registration.service}:
        description += f" (not renamed; to rename it to {registration.service}, use `openstack service set --name`)"
    yield RegistrationStep(description, action)
    url = registration.url
    for interface, endpoint in endpoints.items():
        action = None
        if endpoint is None:
            api.create(
                "endpoints", service_id=service["id"], interface=interface, region_id=region, url=url, enabled=True
            )
            action = "created"
        elif endpoint.get("url") != url:
            api.update("endpoints", endpoint, url=url, enabled=True)
            action = f"changed from {urls.redact_url(str(endpoint.get('url')))}"
        elif _is_disabled(endpoint):
            api.update("endpoints", endpoint, enabled=True)
            action = "enabled"
        yield RegistrationStep(f"{interface} endpoint {url} in {region}", action)


def list_endpoint_urls(keystone: KeystoneSession) -> set[str]:
    """Return the ConfigDB endpoint URLs that are currently registered in the configured region.

    ``register`` would replace these URLs. This function raises the same errors as ``register``.
    """
    api = KeystoneApi(keystone)
    region, service = _choose_region(api, keystone.cloud.region), _find_service(api, Registration.service)
    endpoints = (_find_endpoint(api, service, interface, region) for interface in INTERFACES)
    return {str(endpoint.get("url")) for endpoint in endpoints if endpoint is not None}


def unregister(keystone: KeystoneSession, endpoint_urls: Collection[str]) -> None:
    """Delete the ConfigDB endpoints with the given URLs.

    The Keystone service is also deleted if it has no endpoints left.

    Raises the same errors as ``register``.
    """
    api = KeystoneApi(keystone)
    for service in api.search("services", type=SERVICE_TYPE):
        endpoints = api.search("endpoints", service_id=str(service["id"]))
        own_endpoints = [endpoint for endpoint in endpoints if endpoint.get("url") in endpoint_urls]
        for endpoint in own_endpoints:
            api.delete("endpoints", endpoint)
        if own_endpoints and own_endpoints == endpoints:
            api.delete("services", service)


def _register_user(
    api: KeystoneApi, registration: Registration, username: str, domain_id: str
) -> Iterator[RegistrationStep]:
    project = _get_by_name(api, "project", registration.project, domain_id=domain_id)
    role = next(iter(api.search("roles", name=registration.role)), None)
    user = next(iter(api.search("users", name=username, domain_id=domain_id)), None)
    action = None
    if user is None:
        if registration.password is None:
            raise SettingsError(f"a password is required to create user {username!r}", hint="pass `password_file`")
        user = api.create("users", name=username, domain_id=domain_id, enabled=True, password=registration.password)
        action = "created"
    elif _needs_new_password(api, user, registration):
        api.update("users", user, password=registration.password)
        action = "password changed"
    yield RegistrationStep(f"user {username}", action)
    if role is None:
        role = api.create("roles", name=registration.role)
        yield RegistrationStep(f"role {registration.role}", "created")
    action = "granted" if api.grant_role(project, user, role) else None
    yield RegistrationStep(f"role {registration.role} of {username} on project {registration.project}", action)


def _needs_new_password(api: KeystoneApi, user: KeystoneObject, registration: Registration) -> bool:
    """Return whether an existing user's password must be changed. Raises ``AccessError`` if that is not allowed."""
    if _is_disabled(user):
        raise AccessError(f"user {registration.user!r} is disabled", hint="run `openstack user set --enable`")
    if registration.password is None or api.is_correct_password(user, registration.password):
        return False
    if not registration.new_password:
        raise AccessError(
            f"user {registration.user!r} already exists with a different password",
            hint="pass `new_password=True` to change the password",
        )
    return True


def _is_disabled(resource: KeystoneObject) -> bool:
    return resource.get("enabled", True) is False


def _choose_region(api: KeystoneApi, requested_id: str | None) -> str:
    region_ids = sorted(str(region["id"]) for region in api.search("regions"))
    regions_hint = f"available regions: {', '.join(region_ids) or 'none'}"
    if requested_id is None and len(region_ids) != 1:
        raise SettingsError("no region was specified", hint=f"pass `region`; {regions_hint}")
    if requested_id is not None and requested_id not in region_ids:
        raise SettingsError(
            f"Keystone {api.display_url} has no region {requested_id!r}",
            hint=f"{regions_hint}; create one with `openstack region create`",
        )
    return requested_id or region_ids[0]


def _find_service(api: KeystoneApi, name: str) -> KeystoneObject | None:
    """Find ConfigDB's service in Keystone. Its name may differ from ``name``, because clients look it up by type."""
    services = api.search("services", type=SERVICE_TYPE)
    exact_matches = [service for service in services if service.get("name") == name]
    return _get_one_or_none(api, f"services of type {SERVICE_TYPE}", exact_matches or services)


def _find_endpoint(
    api: KeystoneApi, service: KeystoneObject | None, interface: str, region: str
) -> KeystoneObject | None:
    if service is None:
        return None
    endpoints = [
        endpoint
        for endpoint in api.search("endpoints", service_id=str(service["id"]), interface=interface)
        if region in {endpoint.get("region_id"), endpoint.get("region")}
    ]
    return _get_one_or_none(api, f"{interface} endpoints of ConfigDB in {region}", endpoints)


def _get_one_or_none(api: KeystoneApi, description: str, resources: list[KeystoneObject]) -> KeystoneObject | None:
    if len(resources) > 1:
        resource_ids = ", ".join(str(resource["id"]) for resource in resources)
        raise UnexpectedResponseError(
            f"Keystone {api.display_url} has several {description}: {resource_ids}", hint="delete all but one of them"
        )
    return resources[0] if resources else None


def _get_by_name(api: KeystoneApi, kind: str, name: str, **filters: str) -> KeystoneObject:
    resources = api.search(f"{kind}s", name=name, **filters)
    if not resources:
        raise SettingsError(
            f"Keystone {api.display_url} has no {kind} {name!r}",
            hint=f"choose another {kind} with `{kind}`, or create this one with `openstack {kind} create`",
        )
    return resources[0]


class KeystoneApi:
    """A minimal client for the Keystone v3 API.

    All methods may raise ``AccessError``, ``UnavailableError`` or ``UnexpectedResponseError``. Errors never quote the
    response body, which may echo a password.
    """

    def __init__(self, keystone: KeystoneSession) -> None:
        self._keystone = keystone
        self.display_url = keystone.display_url
        self._base_url = self._discover_v3_url()

    def search(self, collection: str, *, parent: str = "", **filters: str) -> list[KeystoneObject]:
        """Return the resources in a collection, such as ``users``, that match all filters.

        ``parent`` is the path of the resource that the collection belongs to, if any.
        """
        body = self._request("GET", f"{parent}/{collection}", params=filters)
        resources = body.get(collection) if isinstance(body, dict) else None
        if not isinstance(resources, list) or not all(map(_is_resource, resources)):
            raise UnexpectedResponseError(
                f"Keystone {self.display_url} returned an invalid list of {collection}", hint=_AUTH_URL_HINT
            )
        # The master's nginx drops the query string of requests below /keystone, and Keystone then lists everything.
        return [resource for resource in resources if filters.items() <= resource.items()]

    def create(self, collection: str, **attributes: Any) -> KeystoneObject:
        """Create a resource in a collection and return it."""
        resource_type = collection.removesuffix("s")
        body = self._request("POST", f"/{collection}", {resource_type: attributes})
        resource: Any = body.get(resource_type) if isinstance(body, dict) else None
        if not _is_resource(resource):
            raise UnexpectedResponseError(f"Keystone {self.display_url} did not return the new {resource_type}")
        return dict(resource)

    def update(self, collection: str, resource: KeystoneObject, **attributes: Any) -> None:
        """Change attributes of a resource."""
        self._request("PATCH", f"/{collection}/{resource['id']}", {collection.removesuffix("s"): attributes})

    def delete(self, collection: str, resource: KeystoneObject) -> None:
        """Delete a resource."""
        self._request("DELETE", f"/{collection}/{resource['id']}")

    def grant_role(self, project: KeystoneObject, user: KeystoneObject, role: KeystoneObject) -> bool:
        """Grant a user a role on a project. Return False if the user already has it."""
        user_path = f"/projects/{project['id']}/users/{user['id']}"
        # List the roles instead of using Keystone's HEAD check, because nginx on the master rejects HEAD requests.
        if any(granted_role["id"] == role["id"] for granted_role in self.search("roles", parent=user_path)):
            return False
        self._request("PUT", f"{user_path}/roles/{role['id']}")
        return True

    def is_correct_password(self, user: KeystoneObject, password: str) -> bool:
        """Return whether the user can log in with this password."""
        plugin = v3.Password(self._base_url, user_id=str(user["id"]), password=password, unscoped=True)

        def try_login() -> bool:
            try:
                plugin.get_access(self._keystone.connection)
            except Unauthorized:
                return False
            return True

        return self._keystone.call_translating_errors(try_login)

    def _discover_v3_url(self) -> str:
        keystone = self._keystone
        keystone.get_token()
        try:
            url = keystone.call_translating_errors(
                lambda: keystone.plugin.get_endpoint(
                    keystone.connection,
                    interface=AUTH_INTERFACE,  # type: ignore[arg-type]  # a sentinel that selects the auth URL
                    service_type="identity",
                    version="3",
                )
            )
        except UnexpectedResponseError:
            url = None
        if not url:
            raise UnexpectedResponseError(f"Keystone {self.display_url} does not offer API v3", hint=_AUTH_URL_HINT)
        return choose_version_url(keystone.cloud.auth["auth_url"], str(url), (3,)).rstrip("/")

    def _request(self, method: str, path: str, body: Any = None, *, params: Mapping[str, str] | None = None) -> Any:
        """Send a request and return the decoded JSON response, or None if it has no body."""
        keystone = self._keystone
        response = keystone.call_translating_errors(
            lambda: keystone.connection.request(
                self._base_url + path,
                method,
                json=body,
                params=dict(params or {}),
                auth=keystone.plugin,
                raise_exc=False,
                headers={"Accept": "application/json"},
            )
        )
        request_line = f"{method} {urls.redact_url(self._base_url + path)}"
        if response.status_code in {401, 403}:
            raise AccessError(
                f"Keystone does not allow this user to {request_line}", hint="log in as an administrator of the cloud"
            )
        if not 200 <= response.status_code < 300:
            raise UnexpectedResponseError(
                f"{request_line} returned HTTP {response.status_code}",
                hint="see Keystone's log",
                request_id=response.headers.get("x-openstack-request-id"),
            )
        try:
            return response.json() if response.content else None
        except ValueError:
            raise UnexpectedResponseError(f"{request_line} did not return JSON", hint=_AUTH_URL_HINT) from None


def _is_resource(candidate: object) -> bool:
    return isinstance(candidate, dict) and "id" in candidate
