"""The commands that make the services known elsewhere: ConfigDB in Keystone, the status page in the Fuel UI."""

from __future__ import annotations

import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from configdb_sync.cli.help import CommandGroup, command
from configdb_sync.cli.options import NAILGUN_SETTINGS, env_option, file_option, with_session
from configdb_sync.common.private_files import read_private_file
from configdb_sync.errors import SettingsError

if TYPE_CHECKING:
    from configdb_sync.api.session import Session

_LONGEST = 4096
_ONE_LINE = "give a file with one line, the password"


@click.group(cls=CommandGroup)
def keystone() -> None:
    """Register ConfigDB in Keystone."""


@keystone.command(
    "register",
    example="configdb-sync admin keystone register --url https://10.20.0.2:8082 --user configdb --password-file secret",
)
@with_session("state")
@click.option("--url", required=True, metavar="URL", help="ConfigDB's address.")
@click.option("--region", metavar="NAME", help="Region.  [default: the login's, or the only one]")
@click.option(
    "--interface",
    "interfaces",
    type=click.Choice(["public", "internal", "admin"]),
    multiple=True,
    help="Interface of the endpoint. Repeat it for several.  [default: all three]",
)
@click.option(
    "--service-name", "service", default="configdb", show_default=True, metavar="NAME", help="Name of the service."
)
@click.option("--user", metavar="NAME", help="User for the task or the service.  [default: no user is changed]")
@file_option("--password-file", text="File with the user's password; - is standard input.", stdin=True)
@click.option(
    "--new-password", "new_password", is_flag=True, help="Change the password of an existing user to this one."
)
@click.option("--project", default="services", show_default=True, metavar="NAME", help="The user's project.")
@click.option(
    "--user-role", "role", default="admin", show_default=True, metavar="ROLE", help="The user's role in the project."
)
@click.option("--domain", metavar="NAME", help="Domain of user and project.  [default: the login's]")
def register(
    session: Session,
    *,
    url: str,
    region: str | None,
    interfaces: tuple[str, ...],
    password_file: Path | None,
    **given: Any,
) -> None:
    """Make the service, its endpoints and a user.

    Makes the service of type `config` and its endpoints, and with --user a user with a role. What exists already stays.
    Log in as an administrator of the cloud: OS_* variables, clouds.yaml, or login in the settings file.
    """
    # Late: keystoneauth takes longer to load than all the rest.
    from configdb_sync.configdb.connect import CONFIGDB
    from configdb_sync.http.transport import TransferLimits
    from configdb_sync.keystone import registration
    from configdb_sync.keystone.login import read_login

    if given["user"] is None and (password_file is not None or given["new_password"]):
        raise SettingsError("a password is given without a user", hint="give --user NAME")
    trust = session.get_default_trust(session.environ.get("OS_AUTH_URL", ""))
    limits = TransferLimits(connect=5.0, read=30.0, total=60.0)
    login = read_login(session.environ, default_ca=trust.file, ignore_hostname=trust.ignore_hostname, limits=limits)
    wanted = registration.Registration(
        CONFIGDB.parse_base_url(url),
        interfaces=tuple(dict.fromkeys(interfaces)) or registration.INTERFACES,
        region=region or login.cloud.region,
        password=None if password_file is None else _password(password_file),
        **given,
    )
    changed = 0
    for step in registration.register(login, wanted):
        changed += step.action is not None
        click.echo(f"{step.description}: {step.action or 'there already'}")
    click.echo(f"{changed} changed." if changed else "Nothing was changed.")


def _password(path: Path) -> str:
    """Return the password of a file or of standard input, without the end of its line. Raises ``SettingsError``."""
    try:
        if str(path) == "-":
            content = sys.stdin.buffer.read(_LONGEST + 1)
        else:
            content = read_private_file(path, "the password file", limit=_LONGEST + 1, hint=_ONE_LINE)
        text = content.decode("utf-8").removesuffix("\n").removesuffix("\r")
    except OSError as error:
        raise SettingsError(f"the password file {path} can't be read: {error.strerror}", hint=_ONE_LINE) from None
    except UnicodeDecodeError:
        raise SettingsError(f"the password file {path} is not UTF-8 text", hint=_ONE_LINE) from None
    if not text or "\n" in text or len(content) > _LONGEST:
        raise SettingsError(f"the password file {path} is empty, too long, or has several lines", hint=_ONE_LINE)
    return text


@command("dashboard-link", example="configdb-sync admin dashboard-link --env 1 --page-url https://10.20.0.2:8083")
@with_session("state", "page_url", *NAILGUN_SETTINGS)
@env_option()
@click.option("--remove", is_flag=True, help="Remove the link.")
def dashboard_link(session: Session, *, environment: int, remove: bool) -> None:
    """Link the Fuel UI to the status page.

    Makes the link on an environment's dashboard, or removes it.
    """
    from configdb_sync.plugin.dashboard_link import build_page_url, update_link

    base = session.settings.page_url
    if base is None and not remove:
        raise SettingsError("the address of the status page is not set", hint="give --page-url, or --remove")
    client = session.connect_nailgun(fail_fast=True)
    if client is None:
        raise SettingsError(
            "Nailgun's address is not set, or there is no login for it",
            hint="give --nailgun, and a login as OS_* or in the settings file",
        )
    with client:
        changed = update_link(client, environment, None if remove else base)
    if remove or base is None:
        click.echo("the link is gone" if changed else "there was no link")
    else:
        click.echo(f"the dashboard leads to {build_page_url(base, environment)}")
