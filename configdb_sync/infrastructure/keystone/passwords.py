"""Log in to a service's Keystone with the password that one of its clients has sent."""

from collections.abc import Mapping

from configdb_sync.infrastructure.http.transport import TransferLimits
from configdb_sync.infrastructure.keystone.clouds import Cloud, Domain
lazy from configdb_sync.infrastructure.keystone import authentication


def build_login(
    cloud: Cloud, username: str, password: str, project: str | None = None, domain: Domain | None = None
) -> dict[str, str]:
    """Return the ``OS_*`` variables with which a user logs in to the Keystone of ``cloud``.

    ``project`` is a name, and ``domain`` contains both the user and the project. They default to those of ``cloud``.
    """
    user_domain, project_domain = domain or cloud.user_domain, domain or cloud.project_domain
    environ = {
        "OS_AUTH_URL": cloud.auth["auth_url"],
        "OS_USERNAME": username,
        "OS_PASSWORD": password,
        "OS_PROJECT_NAME": cloud.auth.get("project_name") if project is None else project,
        "OS_PROJECT_ID": cloud.auth.get("project_id") if project is None else None,
        f"OS_USER_DOMAIN_{user_domain.attribute.upper()}": user_domain.value,
        f"OS_PROJECT_DOMAIN_{project_domain.attribute.upper()}": project_domain.value,
        "OS_CACERT": None if cloud.ca_file is None else str(cloud.ca_file),
        "OS_INSECURE": "true" if cloud.insecure else None,
    }
    return {name: value for name, value in environ.items() if value}


def log_in(environ: Mapping[str, str]) -> str:
    """Return a Keystone token for the credentials in ``OS_*`` variables.

    Raises ``AccessError`` or ``SettingsError`` if they are wrong, and another ``ConfigDBError`` if Keystone fails.
    """
    return authentication.create_keystone_session(environ, limits=TransferLimits(read=10.0, total=20.0)).get_token()


def revoke(environ: Mapping[str, str], token: str) -> None:
    """Revoke a token in the Keystone that the ``OS_*`` variables point to."""
    authentication.create_keystone_session(environ, limits=TransferLimits(read=5.0, total=10.0)).revoke(token)
