"""The options that both ``serve`` commands have."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import click

from configdb_sync.api.serve import ServiceOptions
from configdb_sync.cli.options import F, FiniteRange, file_option

NON_NEGATIVE = FiniteRange(0)


def field_option(
    options_class: type[ServiceOptions], flag: str, metavar: str, help_text: str, value_type: Any = str
) -> Callable[[F], F]:
    """Return the option for a field of ``options_class``, which provides its default."""
    default = getattr(options_class, flag.removeprefix("--").replace("-", "_"))
    return click.option(flag, type=value_type, default=default, show_default=True, metavar=metavar, help=help_text)


_SHARED_OPTIONS: tuple[Callable[[Any], Any], ...] = (
    click.option(
        "--auth",
        type=click.Choice(["token", "keystone", "none"]),
        default=ServiceOptions.auth,
        show_default=True,
        help="How to authenticate clients. none is allowed only on loopback.",
    ),
    file_option("--token-file", text="File with the token, mode 0600.  [default: created in the state directory]"),
    file_option("--metrics-token-file", text="File with a token that can only read /metrics, mode 0600."),
    field_option(
        ServiceOptions,
        "--operator-projects",
        "LIST",
        "With --auth keystone, the projects on which roles count besides the login's own: IDs, or names in its domain.",
    ),
    file_option(
        "--policy-file", text="oslo.policy overrides in YAML. `configdb-sync tenant policy` prints the defaults."
    ),
    field_option(
        ServiceOptions,
        "--refused-rate",
        "N",
        "Invalid tokens allowed per second from one address; 0 for no limit.",
        NON_NEGATIVE,
    ),
    file_option("--tls-cert", text="TLS certificate and its chain, in PEM format."),
    file_option("--tls-key", text="Unencrypted private key of the certificate, in PEM format."),
    click.option("--behind-proxy", is_flag=True, help="A reverse proxy terminates TLS and sets X-Forwarded-For."),
    field_option(ServiceOptions, "--workers", "N", "Number of processes.", click.IntRange(1, 64)),
    field_option(
        ServiceOptions, "--threads", "N", "Number of threads per port in each process.", click.IntRange(1, 64)
    ),
)


def shared_options(function: F) -> F:
    """Add the options for the fields of ``ServiceOptions``."""
    for option in reversed(_SHARED_OPTIONS):
        function = option(function)
    return function
