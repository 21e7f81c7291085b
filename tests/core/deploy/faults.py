"""Ways to interrupt a rollout, or to make a node fail during one."""

from typing import Any

import pytest

from configdb_sync.core.deploy.execute.service_restarts import ServiceSupervisor
from tests.core.deploy.conftest import FuelCloud, Interrupter
from tests.support.node_services import ScriptError


def interrupt(fuel: FuelCloud, **options: bool) -> None:
    """Interrupt a rollout while its first transaction is held at a task on the nodes."""
    fuel.engine.hold_at = "logging"
    with pytest.raises(KeyboardInterrupt):
        fuel.env.deploy(listener=Interrupter(), **options)
    fuel.engine.hold_at = None


def interrupt_after(fuel: FuelCloud, step: str, **options: Any) -> None:
    """Run a rollout that ends abruptly after a method of ``ServiceSupervisor``."""
    method = getattr(ServiceSupervisor, step)

    def run_and_interrupt(supervisor: ServiceSupervisor, work: Any, *arguments: Any) -> Any:
        result = method(supervisor, work, *arguments)
        if work:
            raise KeyboardInterrupt
        return result

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(ServiceSupervisor, step, run_and_interrupt)
        with pytest.raises(KeyboardInterrupt):
            fuel.env.deploy(**options)


def break_script(fuel: FuelCloud, node_id: int, name: str) -> set[str]:
    """Make a script fail on a node from the next change of its file until the returned set is cleared."""
    node, broken = fuel.get_node(node_id), {name}
    changed_at = node.changed_at

    def fail(script: str) -> None:
        if script in broken and node.changed_at > changed_at:
            raise ScriptError("Input/output error")

    vars(node)["begin"] = fail
    return broken
