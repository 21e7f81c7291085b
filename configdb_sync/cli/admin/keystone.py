"""``configdb-sync admin keystone``."""

from pathlib import Path
from typing import Any

import click

from configdb_sync.api.admin.keystone import INTERFACES, Registration, register_configdb
from configdb_sync.api.wiring.session import Session
from configdb_sync.basics.settings.parsers import parse_secret, parse_setting
from configdb_sync.cli.help import CommandGroup
from configdb_sync.cli.options import file_option, read_value_file, with_session
from configdb_sync.cli.output import show_message
from configdb_sync.errors import SettingsError

_MAX_PASSWORD_LENGTH = 4096
_PASSWORD_FILE_HINT = "give the path of a file, which must contain only the password, on one line"  # noqa: S105


@click.group(cls=CommandGroup)
def keystone() -> None:
    """Register ConfigDB in Keystone."""


@keystone.command(
    "register",
    example="configdb-sync admin keystone register --url https://10.20.0.2:8082 --user configdb --password-file secret",
)
@with_session("state", needs_state=False)
@click.option("--url", required=True, metavar="URL", help="The URL of ConfigDB.")
@click.option(
    "--region", metavar="NAME", help="The region.  [default: the region in your credentials, or the only region]"
)
@click.option(
    "--interface",
    "interfaces",
    type=click.Choice(INTERFACES),
    multiple=True,
    help="The interface of the endpoint; may be repeated.  [default: all three]",
)
@click.option(
    "--service-name", "service", default="configdb", show_default=True, metavar="NAME", help="The name of the service."
)
@click.option(
    "--user",
    metavar="NAME",
    help="Create a user with this name, for use by the plugin's deployment tasks or the configdb-sync services.",
)
@file_option("--password-file", text="File with the user's password, or - for standard input.", allow_dash=True)
@click.option("--new-password", is_flag=True, help="Change the password if the user already exists.")
@click.option("--project", default="services", show_default=True, metavar="NAME", help="The user's project.")
@click.option(
    "--user-role", "role", default="admin", show_default=True, metavar="ROLE", help="The user's role in the project."
)
@click.option(
    "--domain", metavar="NAME", help="The domain of the user and project.  [default: the domain in your credentials]"
)
def register(session: Session, *, interfaces: tuple[str, ...], password_file: Path | None, **options: Any) -> None:
    """Create the service, its endpoints and a user.

    Creates a Keystone service of type "config" and its endpoints. With --user, also creates that user and assigns it a
    role. Existing resources are reused. Requires a cloud administrator's credentials in OS_* variables, clouds.yaml or
    the settings file.
    """
    registration = Registration(
        interfaces=tuple(dict.fromkeys(interfaces)) or INTERFACES,
        password=None if password_file is None else _read_password(password_file),
        **options,
    )
    change_count = 0
    for step in register_configdb(session, registration):
        change_count += step.action is not None
        show_message(f"{step.description}: {step.action or 'unchanged'}")
    show_message(f"Resources changed: {change_count}" if change_count else "Nothing was changed.")


def _read_password(path: Path) -> str:
    """Read a password from a private file or from standard input."""
    password = read_value_file(path, "the password file", _PASSWORD_FILE_HINT, private=True)
    if not password or "\n" in password or len(password) > _MAX_PASSWORD_LENGTH:
        raise SettingsError(
            f"the password file {path} is empty, too long, or has several lines", hint=_PASSWORD_FILE_HINT
        )
    return parse_setting(f"the password file {path}", "password", password, parse_secret)
