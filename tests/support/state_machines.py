"""Runs the Hypothesis state machines whose steps are whole commands, and therefore slow."""

from collections.abc import Callable

from hypothesis import HealthCheck, Phase, settings
from hypothesis.stateful import RuleBasedStateMachine, run_state_machine_as_test


def run_slow_machine(
    create_machine: Callable[[], RuleBasedStateMachine], *, examples: int, steps: int, derandomize: bool
) -> None:
    """Run ``examples`` histories of up to ``steps`` steps. With ``derandomize``, they are the same in every run.

    Otherwise, Hypothesis saves a failing history in ``.hypothesis/`` and replays it first in the next run, because a
    random search can take hours to find it again. It saves nothing if the variable ``CI`` is set.
    """
    options = settings(
        max_examples=examples,
        stateful_step_count=steps,
        derandomize=derandomize,
        phases=[Phase.reuse, Phase.generate],  # Shrinking would repeat the slow steps for many minutes.
        report_multiple_bugs=False,
        suppress_health_check=list(HealthCheck),
    )
    run_state_machine_as_test(create_machine, settings=options)
