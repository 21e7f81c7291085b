"""Read values as a node's Hiera does, and check the ``%{...}`` expressions in a new value."""

import re
from collections.abc import Callable, Collection, Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime

from configdb_sync.basics.common.jsonvalues import Json, dumps
from configdb_sync.basics.hiera.keys import KeyPath, format_key
from configdb_sync.basics.hiera.layers import build_variables, identify_node
from configdb_sync.basics.hiera.lookup import (
    HieraLookupError,
    HieraResult,
    HieraVersion,
    Layer,
    interpolate,
    iter_expressions,
)
from configdb_sync.core.inventory.nodes import Node
from configdb_sync.core.overrides.model.rules import Rule, select_active_rules
from configdb_sync.core.overrides.render.node_data import NodeData
from configdb_sync.core.overrides.render.rendering import render_overrides
from configdb_sync.core.overrides.validate.values import InvalidRuleError

_FACT = re.compile(r"(::|facts\.|trusted\.|scope\().*|fqdn|hostname|domain|calling_(class|module)|", re.DOTALL)
"""Matches the expressions that no text contains by chance, and whose values only the node knows."""
_FUNCTION = re.compile(r"\w+\(.*\)", re.DOTALL)
# Hiera 2 does not accept the better-known `%%{}{`, and Hiera 1 has no `literal()`.
_HINT = (
    "to keep the text, write %%{::}{ instead of %{. For a reference, write a fact as %{::NAME} and a top-level key as"
    " %{hiera('KEY')}"
)


@dataclass(frozen=True)
class Interpolator:
    """Evaluates Hiera's expressions on a node that has ``rules``.

    An expression can refer to any key, so ``read_node`` must return a node's complete data. It is rarely needed.
    """

    read_node: Callable[[Node], NodeData]
    rules: Collection[Rule]
    now: datetime
    _contexts: dict[str, tuple[list[Layer], dict[str, Json], HieraVersion]] = field(
        default_factory=dict, init=False, repr=False
    )

    def evaluate(self, node: Node, value: Json, version: HieraVersion | None = None) -> HieraResult:
        """Evaluate a value as ``version`` does, by default the node's. Raises ``HieraLookupError``."""
        if node.id not in self._contexts:
            data = self.read_node(node)
            documents = render_overrides(data, select_active_rules(self.rules, node, self.now)).effective
            layers = [Layer(source, documents[source]) for source in data.hierarchy if source in documents]
            self._contexts[node.id] = layers, build_variables(identify_node(data.values)[1]), data.hiera_version
        layers, variables, node_version = self._contexts[node.id]
        return interpolate(value, layers, variables, version or node_version)

    def read(self, node: Node, value: Json) -> Json:
        """Return what a value's author meant, which is what the newest Hiera makes of it.

        A faulty value is returned as it is, so that a rule can replace it.
        """
        with suppress(HieraLookupError):
            return self.evaluate(node, value, HieraVersion.V5).value if "%{" in dumps(value) else value
        return value


def check_expressions(
    key: KeyPath, text: str, nodes: Collection[Node], interpolator: Interpolator, *, is_secret: bool, is_meant: bool
) -> None:
    """Raise ``InvalidRuleError`` if Hiera would fail on a string, or change it in a way that the user may not expect.

    The errors never quote the string, because a password may contain ``%{`` by chance.
    """
    expressions = list(iter_expressions(text))
    if expressions and is_secret and not is_meant:
        raise InvalidRuleError(
            f"the secret value of {format_key(key)} contains %{{...}}, which Hiera would replace",
            hint="choose a value without %{, or use `interpolate` if you mean a reference",
        )
    for node in nodes if expressions else ():
        with InvalidRuleError.wrap(
            HieraLookupError,
            f"Hiera on node {node.id} cannot read the new value of {format_key(key)}",
            hint="correct the %{...} expression",
        ):
            result = interpolator.evaluate(node, text)
        if result.has_unsupported_expression:
            raise InvalidRuleError(
                f"Hiera on node {node.id} cannot evaluate a %{{...}} in the value of {format_key(key)}: Hiera 1 lacks"
                " lookup(), alias(), literal() and dotted names, and Hiera 2 lacks lookup() and the empty %{}",
                hint=f"write the value itself; or, {_HINT}",
            )
    if (is_secret or not is_meant) and any(_is_dropped(match, nodes, interpolator) for match in expressions):
        raise InvalidRuleError(
            f"Hiera would replace a %{{...}} in the value of {format_key(key)} with nothing",
            hint=_HINT if is_secret else f"{_HINT}, or use `interpolate`",
        )


def _is_dropped(expression: re.Match[str], nodes: Iterable[Node], interpolator: Interpolator) -> bool:
    body = expression[1].strip()
    if _FACT.fullmatch(body):
        return False
    return not _FUNCTION.fullmatch(body) or any(
        interpolator.evaluate(node, expression[0]).value in ("", None) for node in nodes
    )
