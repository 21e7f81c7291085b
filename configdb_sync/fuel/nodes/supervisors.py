"""Decide whether Pacemaker, Apache or the init system restarts each program on a node.

This module performs no I/O.
"""

from collections.abc import Collection, Mapping, Sequence

from configdb_sync.basics.hiera.option_files import KNOWN_PROGRAMS
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes.health import list_apache_programs
from configdb_sync.fuel.nodes.pacemaker import PacemakerResource, PacemakerState, parse_cluster
from configdb_sync.fuel.nodes.remote.command_output import CommandOutput, describe_command_failure, split_lines

SUPERVISOR_CHECKS: Mapping[str, Sequence[str]] = {"pacemaker": (), "apache": ("0",)}
"""The health checks that ``plan_restart`` needs. With these arguments, they only list the supervised programs."""


def plan_restart(programs: Collection[str], outputs: Mapping[str, CommandOutput]) -> list[str]:
    """Return the arguments that tell ``restart.sh`` how to restart each program.

    ``outputs`` contains the results of ``SUPERVISOR_CHECKS``, which list the programs that Pacemaker and Apache run.

    Raises:
        NodeError: A supervisor does not respond, or a Pacemaker constraint bans a program from the node.
        ValueError: An output is malformed.
    """
    for name, output in outputs.items():
        if failure := describe_command_failure(output):
            raise NodeError(f"cannot determine which programs {name.title()} runs: {failure}")
    cluster_lines = split_lines(outputs["pacemaker"].stdout)
    cluster = parse_cluster(cluster_lines) if cluster_lines else None
    apache_programs = list_apache_programs(split_lines(outputs["apache"].stdout))
    steps, reloaded = [], []
    for program in dict.fromkeys(programs):
        resources = [resource for resource in cluster.resources if resource.program == program] if cluster else []
        # Check Pacemaker first. Its daemons also have init jobs, but using such a job would start a second copy.
        if cluster and resources:
            for resource in resources:
                if _is_restartable(cluster, resource, programs):
                    steps += _build_pacemaker_step(cluster, resource, is_shared=len(resources) > 1)
        elif _is_under_apache(program, apache_programs):
            reloaded.append(program)
        else:
            steps += ["init", program]
    # Reload Apache first, because it runs Keystone, which other daemons need in order to start.
    return ["apache", " ".join(reloaded), *steps] if reloaded else steps


def _is_under_apache(program: str, apache_programs: set[str]) -> bool:
    # An API has a different name when it runs under Apache, and an init job with the old name may still exist.
    project = program.removesuffix("-api")
    return not apache_programs.isdisjoint({program, project, f"{project}_wsgi"})


def _is_restartable(cluster: PacemakerState, resource: PacemakerResource, programs: Collection[str]) -> bool:
    # Never restart the database, the message broker or the virtual IPs. Pacemaker and the operator manage them.
    if resource.program not in KNOWN_PROGRAMS or not resource.is_managed or resource.is_in_group:
        return False
    if not cluster.is_started(resource):
        return True
    return cluster.node in resource.nodes and cluster.find_dependent_programs(resource) <= set(programs)


def _build_pacemaker_step(cluster: PacemakerState, resource: PacemakerResource, *, is_shared: bool) -> list[str]:
    if banned_ids := resource.ids & cluster.bans.keys():
        ban = cluster.bans[min(banned_ids)]
        raise NodeError(
            f"{resource.program} is banned from the node; to lift the ban, run `pcs constraint remove {ban}` there"
        )
    needs_cleanup = resource.has_failed_here or not cluster.is_started(resource)
    cleanup = "cleanup" if needs_cleanup else ""
    shared = "shared" if is_shared else ""
    return ["pacemaker", resource.program, resource.primitive, resource.clone, cluster.node, cleanup, shared]
