"""The default RPM in a root with CentOS 7's glibc 2.17 and none of this machine's libraries.

``centos7.json`` pins what is in the root. As on a master, ``/bin/sh`` is bash and there is no C.UTF-8 locale.
"""

import shutil
from collections.abc import Iterator
from pathlib import Path

import conda_packages
import cpython
import pytest

from tests.fuel.nailgun.conftest import create_small_nailgun
from tests.fuel.plugin import jail as jails
from tests.fuel.plugin.conftest import ROOT, Bus
from tests.fuel.plugin.deployments import (
    ENVIRONMENT,
    FILE,
    assert_override_is_written,
    build_metadata,
    deploy,
    load_trees,
)
from tests.fuel.plugin.jail import Jail
from tests.fuel.plugin.tasks import DIRECTORY, enable_plugin, run_stage
from tests.lab.certificates import Authority, create_authority
from tests.lab.laboratory import Laboratory
from tests.peers import postgresql
from tests.support.keystone import PASSWORD, PROJECT, USER
from tests.support.nailgun import serve_nailgun
from tests.support.ports import find_free_port
from tests.support.trees import create_node_trees

# What update-ca-trust writes; /etc/pki/tls/certs/ca-bundle.crt links to it.
CA_STORE = "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"
# The libraries other than glibc that wheels may rely on (PEP 599), and those that bash needs.
LIBRARIES = ("libgcc_s.so.1", "libz.so.1", "libreadline.so.8", "libhistory.so.8", "libtinfo.so.6", "libtinfow.so.6")
UNTRUSTED = "the certificate cannot be verified"


@pytest.fixture(scope="module")
def jail_with_plugin(rpm: Path, tmp_path_factory: pytest.TempPathFactory) -> Jail:
    """A CentOS 7 root with the plugin installed. It overrides the shared fixture, so ``master`` uses it here."""
    jails.create_jail(tmp_path_factory.mktemp("probe"))  # skips where there are no mount namespaces
    packages = conda_packages.install(
        Path(__file__).with_name("centos7.json"), ROOT / ".cache/conda/centos7", ROOT / ".cache", prefix="/usr"
    )
    sysroot = packages / "x86_64-conda-linux-gnu/sysroot"
    root = tmp_path_factory.mktemp("centos7")
    for name in ("usr/bin", "usr/lib/locale", "proc", "dev", "tmp", "etc/pki/tls/certs", Path(CA_STORE).parent):
        (root / name).mkdir(parents=True)
    shutil.copytree(sysroot / "lib64", root / "lib64", symlinks=True)
    for name in LIBRARIES:
        shutil.copy(packages / "lib" / name, root / "lib64")
    for program in packages.glob("bin/*"):
        if program.name in jails.COMMANDS:
            shutil.copy(program, root / "usr/bin")
    shutil.copy(packages / "bin/bash", root / "usr/bin/sh")
    shutil.copy(sysroot / "usr/lib64/locale/locale-archive.tmpl", root / "usr/lib/locale/locale-archive")
    shutil.copytree(packages / "share/zoneinfo/Asia", root / "usr/share/zoneinfo/Asia")
    (root / "bin").symlink_to("usr/bin")
    (root / "etc/passwd").write_text("root:x:0:0::/:/bin/sh\n")
    (root / "etc/hosts").write_text("127.0.0.1 localhost\n")
    (root / "etc/pki/tls/certs/ca-bundle.crt").symlink_to(f"/{CA_STORE}")
    jail = Jail(root, mounted=("proc", "dev"))
    result = jail.rpm("--install", "--nodeps", "--nosignature", rpm)
    assert result.returncode == 0, result.stderr
    assert "rpm-tmp" not in result.stderr  # how bash names a scriptlet in its errors
    return jail


@pytest.fixture
def authority(master: Jail, tmp_path: Path) -> Authority:
    """A CA that the master does not trust yet, because the master's CA store holds an unrelated one."""
    shutil.copy(create_authority(tmp_path, "unrelated").certificate, master.root / CA_STORE)
    return create_authority(tmp_path, "private")


def add_to_ca_store(master: Jail, authority: Authority) -> None:
    """Add a CA to the master's system CA store."""
    with (master.root / CA_STORE).open("a") as store:
        store.write(authority.certificate.read_text())


@pytest.fixture
def configdb_url(master: Jail, authority: Authority) -> Iterator[str]:
    """The RPM's own ConfigDB service, with a certificate from ``authority``."""
    for path in authority.sign("configdb", "DNS:localhost"):
        shutil.copy(path, master.root / "tmp")
    options = "--listen 127.0.0.1:0 --auth none --tls-cert /tmp/configdb.pem --tls-key /tmp/configdb.key"
    service = master.start(f"exec configdb-sync serve configdb {options}")
    try:
        assert service.stdout is not None
        line = next((line for line in service.stdout if "listens on" in line), None)
        assert line is not None, "the service did not start"
        yield line.split()[-1].replace("127.0.0.1", "localhost")
    finally:
        service.terminate()
        service.communicate(timeout=60)


def test_every_native_module_loads_under_glibc_2_17(master: Jail) -> None:
    code = f"""
import ctypes, os, pathlib, platform, zoneinfo
plugin = pathlib.Path("/{DIRECTORY}")
for path in (*plugin.glob("runtime/**/*.so"), *plugin.glob("vendor/**/*.so")):
    ctypes.CDLL(path)
print(os.confstr("CS_GNU_LIBC_VERSION"), platform.python_version(), zoneinfo.ZoneInfo("Asia/Tokyo"))
"""
    result = master.run(f"/{DIRECTORY}/runtime/bin/python3 -B -", stdin=code)
    assert result.stdout == f"glibc 2.17 {cpython.read_version()} Asia/Tokyo\n", result.stderr


def test_the_launcher_needs_no_locale(master: Jail) -> None:
    assert master.run("configdb-sync --version").stderr == ""
    assert "größe" in master.run("configdb-sync größe").stderr


def test_stages_connect_only_to_servers_whose_ca_is_in_the_system_store(
    master: Jail, authority: Authority, configdb_url: str, bus: Bus, broker: Laboratory, tmp_path: Path
) -> None:
    """Keystone, Nailgun, ConfigDB and the broker all use TLS, and no setting names a CA file."""
    trees = load_trees(create_node_trees(tmp_path / "trees", "1", "2", "3"))
    nailgun = create_small_nailgun(ENVIRONMENT).set_all_statuses("deploying")
    with bus(trees), serve_nailgun(nailgun, authority.sign("nailgun", "IP:127.0.0.1")):
        client_cfg = master.root / "etc/mcollective/client.cfg"
        options = client_cfg.read_text().replace(
            f"port = {broker.broker.stomp_port}", f"port = {broker.broker.tls_port}"
        )
        client_cfg.write_text(f"{options}\nplugin.rabbitmq.pool.1.ssl = 1\n")
        login = {"auth_url": f"{nailgun.url}/keystone/v3", "username": USER, "password": PASSWORD, "project": PROJECT}
        enable_plugin(
            master, FILE, ENVIRONMENT, None, build_metadata(nailgun), configdb="url", configdb_url=configdb_url, **login
        )
        for untrusted_authority, peer_address in (
            (authority, nailgun.url),
            (broker.broker.authority, f":{broker.broker.tls_port}"),
        ):
            result = run_stage(master, "pre", ENVIRONMENT)
            assert result.returncode != 0
            log_lines = (result.stdout + result.stderr).splitlines()  # Nailgun's is only a warning.
            assert any(UNTRUSTED in line and peer_address in line for line in log_lines), log_lines
            add_to_ca_store(master, untrusted_authority)
        deploy(master)
        assert_override_is_written(master, trees)


def test_ca_options_and_variables_take_precedence_over_the_system_store(
    master: Jail, authority: Authority, configdb_url: str
) -> None:
    create_node_trees(master.root / "trees", "1")
    shutil.copy(authority.certificate, master.root / "tmp/private.pem")
    shutil.copy(master.root / CA_STORE, master.root / "tmp/unrelated.pem")
    plan = f"configdb-sync plan --env {ENVIRONMENT} --from /trees --configdb {configdb_url}"
    assert UNTRUSTED in master.run(f"{plan} 2>&1").stdout
    for command in (
        f"{plan} --configdb-insecure",
        f"SSL_CERT_FILE=/tmp/private.pem {plan}",
        f"REQUESTS_CA_BUNDLE=/tmp/private.pem {plan}",
    ):
        result = master.run(command)
        assert result.returncode == 0, result.stdout + result.stderr
    add_to_ca_store(master, authority)
    assert UNTRUSTED in master.run(f"{plan} --configdb-ca /tmp/unrelated.pem 2>&1").stdout


@pytest.mark.needs("postgresql")
def test_postgresql_is_verified_against_the_systems_ca_store(master: Jail, authority: Authority) -> None:
    """psycopg's wheel bundles a separate OpenSSL, whose default CA paths differ from the system's."""
    if reason := postgresql.get_skip_reason():
        pytest.skip(reason)
    port = find_free_port()
    command = f"configdb-sync history list --database 'postgresql://nobody@localhost:{port}/none?sslrootcert=system'"
    with postgresql.run_cluster(tls=(port, *authority.sign("postgresql", "DNS:localhost"))):
        assert "certificate verify failed" in master.run(command).stderr
        add_to_ca_store(master, authority)
        # The server sends this error only after a successful TLS handshake.
        assert "no pg_hba.conf entry" in master.run(command).stderr
