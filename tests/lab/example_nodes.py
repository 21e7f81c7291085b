"""The nodes of ``examples/small-cloud`` in containers, with a simulation of the tasks that Fuel runs on them."""

import configparser
import io
import shlex
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from configdb_sync.basics.hiera import hierarchy
from configdb_sync.basics.hiera.documents import HieraReader
from tests.fuel.nodes.containers import Container
from tests.fuel.nodes.small_services import NOVA_CONF, install_upstart, start_nova

PROJECT = Path(__file__).resolve().parents[2]


@dataclass(frozen=True)
class ExampleNode:
    """A node whose ``role`` is ``controller`` or ``compute``."""

    container: Container
    role: str

    @property
    def fqdn(self) -> str:
        return f"node-{self.container.node_id}.cloud.example.com"

    @property
    def daemon(self) -> str:
        return "nova-compute" if self.role == "compute" else "nova-scheduler"

    @property
    def _original_etc(self) -> str:
        """The example's files for this node, as a word for the shell."""
        return shlex.quote(str(PROJECT / f"examples/small-cloud/node-{self.container.node_id}/etc"))

    def install(self) -> None:
        """Give the node its Hiera files, and start Nova, as its first deployment would have done."""
        # The node's /etc began as a copy of the host's, which may have links to the host's own files here.
        self.container.run("cd /etc; rm -rf astute.yaml configdb-sync fuel hiera hiera.yaml puppet")
        self.container.run(f"cp -R {self._original_etc}/. /etc; hostname {self.fqdn}")
        install_upstart(self.container)
        start_nova(self.container, self.daemon, self._render_nova_conf())

    def run_task(self, task_id: str) -> None:
        """Simulate one of Fuel's tasks. Those that concern neither the Hiera files nor Nova do nothing."""
        if task_id == "upload_configuration":
            self.container.run(f"cp {self._original_etc}/astute.yaml /etc/astute.yaml")
        elif task_id == "globals":
            self.container.run(f"cp {self._original_etc}/hiera/globals.yaml /etc/hiera")
        elif task_id in {"primary-openstack-controller", "top-role-compute"}:
            self.container.run(f"printf %s {shlex.quote(self._render_nova_conf())} >{NOVA_CONF}")
            self.container.run(f"initctl stop -- {self.daemon} || true; initctl start -- {self.daemon}")

    def _render_nova_conf(self) -> str:
        """Return ``nova.conf`` with the key ``debug`` and the service options that the node's Hiera files have now."""
        # Fuel sets this ratio only on controllers.
        options: dict[str, Any] = {"DEFAULT/cpu_allocation_ratio": 8.0} if self.role == "controller" else {}
        resources = {}
        for document in reversed(self._read_hiera()):
            if "debug" in document:
                options["DEFAULT/debug"] = document["debug"]
            resources.update(document.get("configuration", {}).get("nova_config", {}))
        for title, parameters in resources.items():
            options[title] = None if parameters.get("ensure") == "absent" else parameters.get("value")

        parser = configparser.RawConfigParser()
        for title, value in options.items():
            if value is not None:
                section, _, name = title.partition("/")
                parser.read_dict({section: {name: value}})
        text = io.StringIO()
        parser.write(text, space_around_delimiters=False)
        return text.getvalue()

    def _read_hiera(self) -> list[Any]:
        """Return the documents of the node's hierarchy, starting with the one that has the highest priority."""
        documents = []
        for level in hierarchy.parse(self.container.run("cat /etc/hiera.yaml").encode()).levels:
            name = level.replace("%{::fqdn}", self.fqdn).replace("%{disable_globals_yaml}", "")
            path = shlex.quote(f"/etc/hiera/{name}.yaml")
            if content := self.container.run(f"[ ! -e {path} ] || cat {path}"):
                documents.append(HieraReader().read(content.encode()).values)
        return documents
