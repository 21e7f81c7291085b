"""Log in to Keystone v3 or v2.0 and read its service catalog."""

import dataclasses
import logging
import re
import threading
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit, urlunsplit

import requests
import urllib3
from keystoneauth1 import discover, exceptions, loading, session
from keystoneauth1.identity import generic
from keystoneauth1.identity.base import BaseIdentityPlugin

from configdb_sync.basics.common import tls_errors, urls
from configdb_sync.basics.common.secret_patterns import is_secret_name
from configdb_sync.errors import AccessError, ConfigDBError, SettingsError, UnavailableError, UnexpectedResponseError
from configdb_sync.infrastructure.http.adapters import TlsRedirectAdapter, UnsafeRedirectError
from configdb_sync.infrastructure.http.transport import TransferLimits
from configdb_sync.infrastructure.keystone import clouds

_LOG = logging.getLogger(__name__)
_CREDENTIALS_HINT = "set credentials in OS_* variables, clouds.yaml, the settings file or the plugin's settings"
_AUTH_URL_HINT = "check OS_AUTH_URL; it should look like http://<master>:5000/v3 or https://<master>:8443/keystone/v3"
_DOMAIN_HINT = (
    f"on a Fuel master, set the plugin's 'Keystone domain' field or OS_DEFAULT_DOMAIN_NAME to {clouds.MASTER_DOMAIN!r}"
)
_CLIENT_HINT = f"by default, the credentials are read from {clouds.FUEL_CLIENT_FILE}"
_DEFAULT_LIMITS = TransferLimits(connect=5.0, read=20.0, total=30.0)
_SCOPE_OPTIONS = frozenset({"project_id", "project_name", "tenant_id"})
_VERSION_SUFFIX = re.compile(r"/v\d+(\.\d+)?\Z")
_GENERIC_401_MESSAGE = "the request you have made requires authentication"
_UNAVAILABLE_ERRORS = (
    exceptions.ConnectFailure,
    exceptions.ConnectTimeout,
    exceptions.HttpServerError,
    exceptions.RetriableConnectionFailure,
)


@dataclass(frozen=True)
class KeystoneSession:
    """A Keystone session that provides tokens and reads the service catalog.

    keystoneauth1 automatically renews a token that is about to expire. ``renew`` replaces a token that a server has
    rejected.

    Attributes:
        display_url: The auth URL without credentials, for use in messages.
        unscoped: An auth plugin with the same credentials but no project, which is used to diagnose authentication
            failures. None if no project is configured.
    """

    cloud: clouds.Cloud
    plugin: BaseIdentityPlugin
    connection: session.Session
    insecure: bool
    display_url: str
    unscoped: BaseIdentityPlugin | None = field(default=None, repr=False)
    _lock: threading.Lock = field(default_factory=threading.Lock, repr=False)

    def get_token(self) -> str:
        """Return the cached token or fetch a new one. Raises ``AccessError`` or ``UnavailableError``."""
        return self.call_translating_errors(lambda: str(self.plugin.get_token(self.connection)))

    def renew(self, rejected_token: str) -> str | None:
        """Return a replacement for a rejected token, or None. Concurrent callers share the same new token."""
        with self._lock:
            if self.get_token() == rejected_token:
                self.plugin.invalidate()
            token = self.get_token()
        return token if token != rejected_token else None

    def revoke(self, token: str) -> None:
        """Revoke a token through the v3 API, authenticating with that token.

        Raises ``UnavailableError`` or ``ConfigDBError`` on failure. Revoking an invalid token also fails.
        """
        url = f"{_VERSION_SUFFIX.sub('', self.cloud.auth['auth_url'].rstrip('/'))}/v3/auth/tokens"
        headers = {"X-Auth-Token": token, "X-Subject-Token": token}
        self.call_translating_errors(lambda: self.connection.delete(url, headers=headers, authenticated=False))

    def find_endpoint(self, service_type: str, interface: str, region: str | None) -> str | None:
        """Return a service's URL from the catalog, or None. Raises ``ConfigDBError`` if several match."""
        endpoints = self.call_translating_errors(lambda: self._list_endpoints(service_type, interface, region))
        if len(endpoints) > 1:
            raise ConfigDBError(
                f"the catalog of Keystone {self.display_url} has several {interface} endpoints of type {service_type}"
                f"{f' in region {region}' if region else ''}: {', '.join(endpoints.values())}",
                hint="choose a region with OS_REGION_NAME or the plugin's 'Keystone region' field,"
                " or give ConfigDB's address (--configdb URL)",
            )
        return next(iter(endpoints), None)

    def _list_endpoints(self, service_type: str, interface: str, region: str | None) -> dict[str, str]:
        """Return a description of each matching endpoint, keyed by URL."""
        try:
            catalog = self.plugin.get_access(self.connection).service_catalog
            endpoints_by_type = catalog.get_endpoints_data(
                service_type=service_type, interface=interface, region_name=region
            )
        except exceptions.CatalogException:
            return {}
        descriptions = {}
        for endpoints in endpoints_by_type.values():
            for endpoint in endpoints:
                if url := str(endpoint.url or ""):
                    details = f"service {str(endpoint.service_name)[:80]!r}, region {str(endpoint.region_name)[:80]!r}"
                    descriptions[url.rstrip("/")] = f"{urls.redact_url(url)} ({details})"
        return descriptions

    def call_translating_errors[T](self, request: Callable[[], T]) -> T:
        """Call ``request`` and translate keystoneauth's exceptions to configdb-sync errors."""
        try:
            return request()
        except (exceptions.Unauthorized, exceptions.Forbidden) as error:
            raise self._build_authentication_error(error) from None
        except exceptions.ClientException as error:
            raise _translate_error(self.display_url, error) from None
        except TypeError, ValueError, KeyError, AttributeError, IndexError:
            # keystoneauth raises these when it gets JSON that did not come from Keystone.
            raise _build_not_keystone_error(self.display_url, "the response has an unexpected format") from None

    def _build_authentication_error(self, error: exceptions.HttpError) -> AccessError:
        """Return an error that explains an authentication failure as precisely as possible.

        Keystone does not reveal whether the user, password or project is wrong. This method therefore authenticates
        again without the project. If that attempt succeeds, the project caused the failure.
        """
        auth = self.cloud.auth
        user = auth.get("username") or auth.get("user_id") or auth.get("application_credential_id")
        project = auth.get("project_name") or auth.get("project_id") or auth.get("tenant_id")
        message = f"Keystone {self.display_url} refused the login{f' of user {user}' if user else ''}"
        if "username" in auth:
            message += f" in {self.cloud.user_domain}"
        if "project_name" in auth:
            project = f"{project} in {self.cloud.project_domain}"
        detail = _format_server_detail(error, auth)
        if not self.cloud.auth_type.endswith("password"):
            return AccessError(f"{message}{detail}", hint=_CREDENTIALS_HINT)
        if not self._can_log_in_unscoped():
            is_master = self.cloud.user_domain.value == clouds.MASTER_DOMAIN
            return AccessError(
                f"{message}: the user or the password is wrong, or the user is in another domain{detail}",
                hint=f"check the user name, password and domain; {_CLIENT_HINT if is_master else _DOMAIN_HINT}",
            )
        return AccessError(
            f"{message} to project {project}: the password is correct, but there is no such project, or the user has"
            f" no role in it{detail}",
            hint="check the project and its domain",
        )

    def _can_log_in_unscoped(self) -> bool:
        if self.unscoped is None:
            return False
        try:
            return bool(self.unscoped.get_token(self.connection))
        except exceptions.ClientException, TypeError, ValueError, KeyError, AttributeError, IndexError:
            return False


def create_keystone_session(
    environ: Mapping[str, str],
    *,
    limits: TransferLimits = _DEFAULT_LIMITS,
    ca_file: Path | None = None,
    default_ca: Path | None = None,
    ignore_hostname: bool = False,
    insecure: bool = False,
) -> KeystoneSession:
    """Create a Keystone session from the ``OS_*`` variables or ``clouds.yaml``, without contacting Keystone.

    Args:
        ca_file: A CA file that takes precedence over the CA file in the variables or ``clouds.yaml``.
        default_ca: The CA file to use if no other CA file is configured.
        ignore_hostname: Whether to skip the host name check when ``default_ca`` is used, because that file is the
            server's own certificate.

    Raises:
        SettingsError: The credentials are incomplete or invalid, or the CA file does not exist.
    """
    cloud = clouds.read(environ)
    ca_path = ca_file or cloud.ca_file
    insecure = ca_path is None and (insecure or cloud.insecure)
    ignore_hostname = ignore_hostname and ca_path is None and default_ca is not None
    ca_path = ca_path or (None if insecure else default_ca)
    if ca_path is not None and not ca_path.is_file():
        raise SettingsError(
            f"the CA file {ca_path} is missing or inaccessible", hint="check OS_CACERT and --configdb-ca"
        )
    if insecure:
        urllib3.disable_warnings(urllib3.exceptions.InsecureRequestWarning)
    # keystoneauth's warnings are either irrelevant or followed by one of our errors.
    logging.getLogger("keystoneauth").setLevel(logging.ERROR)
    http_session = requests.Session()
    for scheme in ("http://", "https://"):
        http_session.mount(
            scheme, TlsRedirectAdapter(limits.total, 2, ignore_hostname=ignore_hostname and not insecure)
        )
    http_session.hooks["response"].append(_log_response)
    connection = session.Session(
        session=http_session,
        verify=str(ca_path) if ca_path else not insecure,
        timeout=limits.read,
        redirect=False,
    )
    unscoped_auth = {name: value for name, value in cloud.auth.items() if name not in _SCOPE_OPTIONS}
    return KeystoneSession(
        cloud,
        _load_plugin(cloud),
        connection,
        insecure,
        urls.redact_url(cloud.auth["auth_url"]),
        _load_plugin(dataclasses.replace(cloud, auth=unscoped_auth)) if len(unscoped_auth) < len(cloud.auth) else None,
    )


def _log_response(response: requests.Response, **_: object) -> None:
    """Log a request at debug level. Headers and bodies are omitted because they hold passwords and tokens."""
    url, seconds = urls.redact_url(response.request.url or ""), response.elapsed.total_seconds()
    _LOG.debug("%s %s: %d, %.3f s", response.request.method, url, response.status_code, seconds)


def _load_plugin(cloud: clouds.Cloud) -> BaseIdentityPlugin:
    try:
        loader: Any = _pin_loader_to_auth_url(loading.get_plugin_loader(cloud.auth_type))
        supported_options = {option.dest for option in loader.get_options()}
        options = {name: value for name, value in cloud.build_auth_options().items() if name in supported_options}
        if "auth_url" in options:
            options["auth_url"] = build_discovery_url(options["auth_url"])
        if cloud.auth_type.endswith("password"):
            # keystoneauth treats these as optional, and fails without them later.
            missing_options = [] if options.get("username") or options.get("user_id") else ["username"]
            missing_options += [] if options.get("password") else ["password"]
            if missing_options:
                raise SettingsError(
                    f"the Keystone credentials are missing {' and '.join(missing_options)}", hint=_CREDENTIALS_HINT
                )
        plugin = loader.load_from_options(**options)
    except exceptions.NoMatchingPlugin:
        raise SettingsError(f"unknown auth type {cloud.auth_type!r}", hint="set OS_AUTH_TYPE=password") from None
    except exceptions.MissingRequiredOptions as error:
        names = ", ".join(option.dest for option in error.options)
        raise SettingsError(f"the Keystone credentials are missing {names}", hint=_CREDENTIALS_HINT) from None
    if not isinstance(plugin, BaseIdentityPlugin):
        raise SettingsError(
            f"cannot look up ConfigDB's address, because auth type {cloud.auth_type!r} provides no service catalog",
            hint="use --configdb URL with a token file",
        )
    return plugin


def build_discovery_url(url: str) -> str:
    """Return the URL for version discovery. A trailing slash is added unless the URL includes an API version.

    Fuel's web server serves ``/keystone/`` but not ``/keystone``.
    """
    return url if _VERSION_SUFFIX.search(url.rstrip("/")) else f"{url.rstrip('/')}/"


def choose_version_url(configured_url: str, reported_url: str, version: tuple[int, ...]) -> str:
    """Return the URL of an API version, given the configured URL and the URL that Keystone reports.

    The reported URL is only trusted if it stays on the same server and path, or upgrades to HTTPS on the same host.
    Behind a proxy, Keystone reports its internal address: on a Fuel master, ``https://<master>:8443/keystone`` reports
    ``http://<master>:5000``. Using that URL would bypass TLS and send the password in clear text.
    """
    configured_parts = urlsplit(configured_url)
    try:
        reported_parts = urlsplit(reported_url)
        is_same_server = (
            configured_parts.scheme == reported_parts.scheme
            and configured_parts.netloc.lower() == reported_parts.netloc.lower()
        )
        is_tls_upgrade = (
            configured_parts.scheme == "http"
            and reported_parts.scheme == "https"
            and configured_parts.hostname == reported_parts.hostname
        )
        _ = reported_parts.port  # Raises ValueError if the port is invalid.
    except ValueError:
        is_same_server = is_tls_upgrade = False
    base_path = _VERSION_SUFFIX.sub("", configured_parts.path.rstrip("/"))
    if is_tls_upgrade or (is_same_server and reported_parts.path.startswith(f"{base_path}/")):
        return reported_url
    version_segment = "v2.0" if version[0] == 2 else f"v{version[0]}"
    return urlunsplit((configured_parts.scheme, configured_parts.netloc, f"{base_path}/{version_segment}", "", ""))


class _PinnedUrlMixin:
    """Makes keystoneauth's generic plugins send their requests to the configured URL."""

    auth_url: Any

    def create_plugin(self, session: Any, version: Any, url: str, raw_status: str | None = None) -> Any:
        """Return the plugin for an API version, or None if it is unsupported. Overrides keystoneauth's hook."""
        if discover.version_match((2,), version) or discover.version_match((3,), version):
            url = choose_version_url(self.auth_url, url, version)
        return super().create_plugin(session, version, url, raw_status)  # type: ignore[misc]


class _Password(_PinnedUrlMixin, generic.Password):
    pass


class _Token(_PinnedUrlMixin, generic.Token):
    pass


_PINNED_PLUGINS: dict[type[Any], type[BaseIdentityPlugin]] = {generic.Password: _Password, generic.Token: _Token}


def _pin_loader_to_auth_url(loader: Any) -> Any:
    """Return a loader for an auth plugin that uses the configured URL instead of the URL that Keystone reports."""
    pinned_class = _PINNED_PLUGINS.get(loader.plugin_class)
    return loader if pinned_class is None else type("Loader", (type(loader),), {"plugin_class": pinned_class})()


def _format_server_detail(error: exceptions.HttpError, auth: Mapping[str, str]) -> str:
    """Return Keystone's error message as a suffix, unless it is generic or contains a secret."""
    text = " ".join(str(error.message or "").split())
    text = "".join(character for character in text if character.isprintable())
    secrets = [value for name, value in auth.items() if is_secret_name(name) and value]
    if not text or text.lower().startswith(_GENERIC_401_MESSAGE) or any(secret in text for secret in secrets):
        return ""
    return f"; Keystone reported: {text[:200]}"


def _translate_error(url: str, error: exceptions.ClientException) -> UnavailableError | UnexpectedResponseError:
    """Translate a keystoneauth exception other than an authentication failure."""
    if isinstance(error, exceptions.DiscoveryFailure) and isinstance(error.__context__, exceptions.ClientException):
        # keystoneauth starts with version discovery, and wraps its errors. Report the underlying error.
        cause = error.__context__
        return (
            _build_not_keystone_error(url, "the response does not list any API versions")
            if _is_non_keystone_response(cause)
            else _translate_error(url, cause)
        )
    if isinstance(error, exceptions.SSLError):
        message, hint = tls_errors.explain(error, "OS_CACERT")
        return UnavailableError(f"Keystone {url}: {message}; nothing was sent", hint=hint)
    if isinstance(error, _UNAVAILABLE_ERRORS):
        return UnavailableError(
            f"Keystone {url} cannot be reached or returned a server error", hint="check OS_AUTH_URL"
        )
    message, hint = f"Keystone {url} cannot be used: {type(error).__name__}", "check OS_AUTH_URL"
    if isinstance(error, exceptions.DiscoveryFailure):
        message = f"Keystone {url} offers no version of the API that supports these credentials"
        hint = "check OS_AUTH_URL; if you use Keystone v2.0, unset all domain variables except OS_DEFAULT_DOMAIN_*"
    elif isinstance(original_error := getattr(error, "original", None), UnsafeRedirectError):
        message, hint = f"Keystone {url}: {original_error}", "use Keystone's direct https URL"
    elif _is_non_keystone_response(error):
        status = getattr(error, "http_status", None)
        return _build_not_keystone_error(
            url, f"the request returned HTTP {status}" if status else "the response has an unexpected format"
        )
    return UnexpectedResponseError(message, hint=hint)


def _is_non_keystone_response(error: exceptions.ClientException) -> bool:
    """Return whether the response came from a server that is not Keystone.

    keystoneauth raises ``MissingAuthPlugin`` if a server requires authentication to list its versions.
    """
    error_types = (
        exceptions.DiscoveryFailure,
        exceptions.HTTPClientError,
        exceptions.InvalidResponse,
        exceptions.MissingAuthPlugin,
    )
    return isinstance(error, error_types)


def _build_not_keystone_error(url: str, reason: str) -> UnexpectedResponseError:
    return UnexpectedResponseError(f"{url} is not a Keystone server: {reason}", hint=_AUTH_URL_HINT)
