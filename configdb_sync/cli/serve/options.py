"""Command-line options shared by both ``serve`` commands."""

from collections.abc import Callable
from functools import partial
from typing import Any

import click

from configdb_sync.api.admin.serve import ServiceOptions
from configdb_sync.cli.help import GroupedOption
from configdb_sync.cli.options import FiniteRange, combine_options, file_option

NON_NEGATIVE = FiniteRange(0)


def field_option[F: Callable[..., Any]](
    options_class: type[ServiceOptions],
    flag: str,
    metavar: str,
    help_text: str,
    value_type: Any = str,
    **attributes: Any,
) -> Callable[[F], F]:
    """Create a click option whose default is taken from the matching field of ``options_class``."""
    default = getattr(options_class, flag.removeprefix("--").replace("-", "_"))
    return click.option(
        flag, type=value_type, default=default, show_default=True, metavar=metavar, help=help_text, **attributes
    )


_HEADING = "Services"
_topic_field = partial(field_option, ServiceOptions, cls=GroupedOption, heading=_HEADING)
_topic_file = partial(file_option, cls=GroupedOption, heading=_HEADING)
_topic_flag = partial(click.option, is_flag=True, cls=GroupedOption, heading=_HEADING)
shared_options = combine_options(
    _topic_field(
        "--auth",
        "token|keystone|none",
        "How to authenticate clients. 'none' is allowed only on a loopback address.",
        click.Choice(["token", "keystone", "none"]),
    ),
    _topic_file("--token-file", text="File with the token, mode 0600.  [default: created in the state directory]"),
    _topic_file("--metrics-token-file", text="File with a token that can only read /metrics, mode 0600."),
    _topic_field(
        "--operator-projects",
        "LIST",
        "With --auth keystone, accept roles in these projects as well as in the"
        " service user's project. Give project IDs, or names of projects in the service user's domain.",
    ),
    _topic_file(
        "--policy-file", text="oslo.policy overrides in YAML. `configdb-sync tenant policy` prints the defaults."
    ),
    _topic_field(
        "--refused-rate", "N", "Invalid tokens allowed per second from one address; 0 for no limit.", NON_NEGATIVE
    ),
    _topic_file("--tls-cert", text="TLS certificate and its chain, in PEM format."),
    _topic_file("--tls-key", text="Unencrypted private key of the certificate, in PEM format."),
    _topic_flag("--behind-proxy", help="Run behind a reverse proxy that terminates TLS and sets X-Forwarded-For."),
    _topic_field("--workers", "N", "Number of processes.", click.IntRange(1, 64)),
    _topic_field("--threads", "N", "Number of threads per port in each process.", click.IntRange(1, 64)),
)
