"""Registers ConfigDB in Keystone: its user with a role, its service and endpoints (U5). What exists stays."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any

from keystoneauth1 import exceptions as faults
from keystoneauth1 import plugin as plugins
from keystoneauth1.identity import v3

from configdb_sync.errors import AccessError, NotFoundError, SettingsError, UnexpectedResponseError
from configdb_sync.http import urls
from configdb_sync.keystone.clouds import SERVICE_TYPE, Domain
from configdb_sync.keystone.login import Login, choose_version_url

KeystoneObject = Mapping[str, Any]
"""An object of the API, with its ``id``."""

INTERFACES = ("public", "internal", "admin")


@dataclass(frozen=True)
class Registration:
    """What is to be there. ``user`` None: no user is touched. ``region`` None: the only one that there is.

    ``renew``: whether a user that is there already, with another password, gets this one. ``domain``: the name of the
    domain of user and project; None for the domain of the administrator who is logged in.
    """

    url: str
    interfaces: tuple[str, ...] = INTERFACES
    region: str | None = None
    service: str = "configdb"
    user: str | None = None
    password: str | None = field(default=None, repr=False)
    renew: bool = False
    project: str = "services"
    role: str = "admin"
    domain: str | None = None


@dataclass(frozen=True)
class RegistrationStep:
    """One object. ``done``: what was done for it, None if it was there already."""

    description: str
    action: str | None = None


def register(login: Login, wanted: Registration) -> Iterator[RegistrationStep]:
    """Make what is missing and yield each object. What can't be made is refused before anything is changed.

    Raises ``SettingsError``, ``AccessError``, ``MissingError``, ``UnavailableError``, ``UnexpectedAnswerError``.
    """
    api = KeystoneApi(login)
    region = _region(api, wanted.region)
    service = _only(api, f"services of type {SERVICE_TYPE}", _services(api, wanted.service))
    endpoints = {interface: _endpoint(api, service, interface, region) for interface in wanted.interfaces}
    if wanted.user is not None:
        domain = login.cloud.user_domain if wanted.domain is None else Domain("name", wanted.domain)
        domain_id = domain.value if domain.attribute == "id" else _one(api, "domain", domain.value)["id"]
        yield from _user_steps(api, wanted, wanted.user, domain_id)
    done = None
    if service is None:
        service = api.make("services", type=SERVICE_TYPE, name=wanted.service, enabled=True)
        done = "made"
    elif service.get("enabled", True) is False:
        api.change("services", service, enabled=True)
        done = "enabled"
    yield RegistrationStep(f"service {service.get('name')} of type {SERVICE_TYPE}", done)
    for interface, endpoint in endpoints.items():
        done = None
        if endpoint is None:
            place = {"service_id": service["id"], "interface": interface, "region_id": region}
            api.make("endpoints", **place, url=wanted.url, enabled=True)
            done = "made"
        elif endpoint.get("url") != wanted.url:
            api.change("endpoints", endpoint, url=wanted.url, enabled=True)
            done = f"changed, it was {urls.redact_url(str(endpoint.get('url')))}"
        elif endpoint.get("enabled", True) is False:
            api.change("endpoints", endpoint, enabled=True)
            done = "enabled"
        yield RegistrationStep(f"{interface} endpoint {wanted.url} in {region}", done)


def _user_steps(api: KeystoneApi, wanted: Registration, name: str, domain_id: str) -> Iterator[RegistrationStep]:
    project = _one(api, "project", wanted.project, domain_id=domain_id)
    role = next(iter(api.listed("roles", name=wanted.role)), None)
    user = next(iter(api.listed("users", name=name, domain_id=domain_id)), None)
    done = None
    if user is None:
        if wanted.password is None:
            raise SettingsError(f"user {name!r} is to be made, and has no password", hint="give --password-file")
        user = api.make("users", name=name, domain_id=domain_id, enabled=True, password=wanted.password)
        done = "made"
    elif _needs_password(api, user, wanted):
        api.change("users", user, password=wanted.password)
        done = "given the new password"
    yield RegistrationStep(f"user {name}", done)
    if role is None:
        role = api.make("roles", name=wanted.role)
        yield RegistrationStep(f"role {wanted.role}", "made")
    given = api.give_role(project, user, role)
    yield RegistrationStep(f"role {wanted.role} of {name} on project {wanted.project}", "given" if given else None)


def _needs_password(api: KeystoneApi, user: KeystoneObject, wanted: Registration) -> bool:
    """Return whether a user is to get the password that is given; it was asked whether it has it already."""
    if user.get("enabled", True) is False:
        raise AccessError(f"user {wanted.user!r} is disabled", hint="enable it: `openstack user set --enable`")
    if wanted.password is None or api.takes(user, wanted.password):
        return False
    if not wanted.renew:
        raise AccessError(
            f"user {wanted.user!r} is there already, with another password", hint="--new-password gives it this one"
        )
    return True


def _region(api: KeystoneApi, wanted: str | None) -> str:
    there = sorted(str(region["id"]) for region in api.listed("regions"))
    known = f"there are: {', '.join(there) or 'none'}"
    if wanted is None and len(there) != 1:
        raise SettingsError("which region isn't said", hint=f"give --region; {known}")
    if wanted is not None and wanted not in there:
        raise NotFoundError(
            f"Keystone {api.where} has no region {wanted!r}",
            hint=f"{known}; `openstack region create` makes one",
        )
    return wanted or there[0]


def _services(api: KeystoneApi, name: str) -> list[KeystoneObject]:
    """Return the services of this name, else all: clients go by the type."""
    found = api.listed("services", type=SERVICE_TYPE)
    return [service for service in found if service.get("name") == name] or found


def _endpoint(api: KeystoneApi, service: KeystoneObject | None, interface: str, region: str) -> KeystoneObject | None:
    if service is None:
        return None
    listed = api.listed("endpoints", service_id=str(service["id"]), interface=interface)
    found = [one for one in listed if region in {one.get("region_id"), one.get("region")}]
    return _only(api, f"{interface} endpoints of ConfigDB in {region}", found)


def _only(api: KeystoneApi, what: str, found: list[KeystoneObject]) -> KeystoneObject | None:
    if len(found) > 1:
        numbers = ", ".join(str(one["id"]) for one in found)
        raise UnexpectedResponseError(
            f"Keystone {api.where} has several {what}: {numbers}", hint="delete all but one of them"
        )
    return found[0] if found else None


def _one(api: KeystoneApi, kind: str, name: str, **more: str) -> KeystoneObject:
    found = api.listed(f"{kind}s", name=name, **more)
    if not found:
        raise NotFoundError(
            f"Keystone {api.where} has no {kind} {name!r}",
            hint=f"give --{kind}, or make it: `openstack {kind} create`",
        )
    return found[0]


class KeystoneApi:
    """The API of the Keystone of a login. All methods raise ``AccessError``, ``UnavailableError`` and
    ``UnexpectedAnswerError``; no text of Keystone's is repeated, it may hold what was sent."""

    def __init__(self, login: Login) -> None:
        self._login = login
        self._base = self._v3()

    @property
    def where(self) -> str:
        """Keystone's address, fit to be shown."""
        return self._login.display_url

    def listed(self, kind: str, *, parent: str = "", **query: str) -> list[KeystoneObject]:
        """Return the things of a kind (``users``) that the query (``name``, ``domain_id``) finds.

        ``parent`` is the path of the resource that the collection belongs to, if any.
        """
        answer = self._asked("GET", f"{parent}/{kind}", params=query)
        found = answer.get(kind) if isinstance(answer, dict) else None
        if not isinstance(found, list) or not all(isinstance(one, dict) and "id" in one for one in found):
            raise UnexpectedResponseError(f"Keystone {self.where} lists no {kind}", hint="is OS_AUTH_URL right?")
        # The master's nginx drops the query string of requests below /keystone, and Keystone then lists everything.
        return [item for item in found if all(item.get(name) == value for name, value in query.items())]

    def make(self, kind: str, **facts: Any) -> KeystoneObject:
        """Make a thing of a kind (``users``) and return it."""
        name = kind.removesuffix("s")
        answer = self._asked("POST", f"/{kind}", {name: facts})
        found = answer.get(name) if isinstance(answer, dict) else None
        if not isinstance(found, dict) or "id" not in found:
            raise UnexpectedResponseError(f"Keystone {self.where} made no {name}")
        return found

    def change(self, kind: str, thing: KeystoneObject, **facts: Any) -> None:
        """Change facts of a thing."""
        self._asked("PATCH", f"/{kind}/{thing['id']}", {kind.removesuffix("s"): facts})

    def give_role(self, project: KeystoneObject, user: KeystoneObject, role: KeystoneObject) -> bool:
        """Give a user a role on a project; tell whether it hadn't got it yet."""
        member = f"/projects/{project['id']}/users/{user['id']}"
        # Keystone's own check is a HEAD request, which the master's nginx refuses.
        if any(granted["id"] == role["id"] for granted in self.listed("roles", parent=member)):
            return False
        self._asked("PUT", f"{member}/roles/{role['id']}")
        return True

    def takes(self, user: KeystoneObject, password: str) -> bool:
        """Return whether a user has this password."""
        plugin = v3.Password(self._base, user_id=str(user["id"]), password=password, unscoped=True)

        def taken() -> bool:
            try:
                plugin.get_access(self._login.connection)
            except faults.Unauthorized:
                return False
            return True

        return self._login.run(taken)

    def _v3(self) -> str:
        login = self._login
        login.get_token()
        try:
            found = login.run(
                lambda: login.plugin.get_endpoint(
                    login.connection,
                    interface=plugins.AUTH_INTERFACE,  # type: ignore[arg-type]  # a mark of keystoneauth's own
                    service_type="identity",
                    version="3",
                )
            )
        except UnexpectedResponseError:
            found = None
        if not found:
            raise UnexpectedResponseError(f"Keystone {login.display_url} has no v3", hint="is OS_AUTH_URL right?")
        return choose_version_url(login.cloud.auth["auth_url"], str(found), (3,)).rstrip("/")

    def _asked(self, method: str, path: str, body: Any = None, *, params: Mapping[str, str] | None = None) -> Any:
        """Return the answer's JSON, an empty text without any."""
        login = self._login
        answer = login.run(
            lambda: login.connection.request(
                self._base + path,
                method,
                json=body,
                params=dict(params or {}),
                auth=login.plugin,
                raise_exc=False,
                headers={"Accept": "application/json"},
            )
        )
        what = f"{method} {urls.redact_url(self._base + path)}"
        if answer.status_code in {401, 403}:
            raise AccessError(
                f"Keystone refuses {what} to this user", hint="log in as an administrator of the cloud: OS_*"
            )
        if not 200 <= answer.status_code < 300:
            raise UnexpectedResponseError(
                f"{what} answered {answer.status_code}",
                hint="see Keystone's log",
                request_id=answer.headers.get("x-openstack-request-id"),
            )
        try:
            return answer.json() if answer.content else ""
        except ValueError:
            raise UnexpectedResponseError(f"{what} answered no JSON", hint="is OS_AUTH_URL right?") from None
