"""The real scripts against real Apache with mod_wsgi, HAProxy and RabbitMQ."""

import os
from collections.abc import Iterator
from unittest import mock

import pytest

from configdb_sync.basics.hiera.option_files import OPTION_FILES, OptionFile
from configdb_sync.errors import NodeError
from configdb_sync.fuel.nodes import services
from tests.fuel.nodes.containers import Container, run_container
from tests.fuel.nodes.small_services import install_upstart, start_job
from tests.lab.broker import RABBITMQ_BIN_DIR
from tests.support.tools import require_tool

KEYSTONE = ("keystone-main", "keystone-admin")
APPLICATION = """
assert open("/run/keystone.conf").read() == "fernet"
def application(environ, start_response):
    start_response("300 Multiple Choices", [])
    return [b""]
"""
SITES = """
Listen 127.0.0.2:5000
Listen 127.0.0.3:35357
<VirtualHost 127.0.0.2:5000>
  ServerName host1.test
  WSGIDaemonProcess keystone_main display-name=keystone-main processes=2 threads=1 user=keystone
  WSGIProcessGroup keystone_main
  WSGIScriptAlias / "/run/www/keystone.py"
</VirtualHost>
<VirtualHost *:35357>
  WSGIDaemonProcess keystone_admin display-name=keystone-admin threads=1 user=keystone
  WSGIProcessGroup keystone_admin
  WSGIScriptAlias /v3 "/run/www/keystone.py"
</VirtualHost>
<VirtualHost *:80>
  WSGIDaemonProcess horizon threads=1 maximum-requests=1
  WSGIProcessGroup horizon
  WSGIScriptAlias /horizon "/run/www/horizon.py"
</VirtualHost>
<Directory /run/www>
  Require all granted
</Directory>
"""
HAPROXY = """
global
  stats socket /var/lib/haproxy/stats
  maxconn 50
defaults
  timeout connect 60s
  timeout check 60s
backend nova-api
  server node-1 127.0.0.1:8774 check inter 200 fall 1
  server node-11 127.0.0.1:1 check inter 200
backend unchecked
  server node-1 127.0.0.1:1
listen stats
  bind 127.0.0.1:10000
"""
# Like OpenStack's daemons, it leaves the connections to a worker. It keeps as many as /run/pool says.
DAEMON = r"""
$0 = '/usr/bin/python2.7 /usr/bin/' + ARGV[0]
STDOUT.reopen('/dev/null')
require 'socket'
def call(socket, method, arguments)
  socket.write([1, 0, arguments.size + 4, 10, method, arguments, 0xCE].pack('CnNnna*C'))
end
def receive(socket) = socket.read(socket.readpartial(7).unpack('CnN')[2] + 1)
def log_in
  socket = TCPSocket.new('127.0.0.1', 5673)
  socket.write("AMQP\0\0\x09\x01")
  receive(socket)
  call(socket, 11, [0, 5, 'PLAIN', 12, "\0guest\0#{ARGV[1]}", 5, 'en_US'].pack('NCa*Na*Ca*'))
  receive(socket)
  call(socket, 31, [1, 131072, 0].pack('nNn'))
  call(socket, 40, "\x01/\0\0")
  receive(socket)
  socket
rescue EOFError, SystemCallError
  socket&.close
  sleep 0.1
  retry
end
Process.wait(fork do
  $0 = 'worker'
  pool = []
  loop do
    size = [File.read('/run/pool').to_i, 1].max
    pool << log_in while pool.size < size
    pool.pop.close while pool.size > size
    File.write("/run/connected-#{size}", '')
    sleep 0.1
  end
end)
"""


@pytest.fixture
def node(needs_containers: None, needs_node_python: None) -> Iterator[Container]:
    with run_container("1") as container:
        yield container


@pytest.fixture
def apache(node: Container, needs_apache: None, needs_curl: None) -> Container:
    node.write("/run/keystone.conf", "fernet")
    node.write("/run/www/keystone.py", APPLICATION)
    node.write("/run/www/horizon.py", APPLICATION.replace("assert", "#"))
    node.write("/etc/apache2/sites-enabled/openstack.conf", SITES)
    node.run("mkdir /var/log/apache2")
    assert node.check_health().unhealthy == {"apache:apache2"}
    assert node.restart("apache2") == {"apache2"}
    node.wait_for_health(lambda health: "Apache applications" in health.checked)
    return node


def test_application_that_cannot_load_is_unhealthy_until_it_is_repaired(apache: Container) -> None:
    before = apache.check_health()
    assert before.healthy.keys() == {f"apache:{name}" for name in ("apache2", "horizon", *KEYSTONE)}
    # A reload does not end this process, and must not wait for that.
    apache.start("setpriv --reuid=nobody bash -c 'exec -a keystone-main sleep infinity'")
    apache.write("/run/keystone.conf", "fernett")
    assert apache.restart(*KEYSTONE) == set(KEYSTONE)
    with mock.patch.dict(OPTION_FILES, keystone_config=OptionFile("/run/keystone.conf", KEYSTONE)):
        files = apache.services.read_files({"1": {"keystone_config": ()}})["1"]
    assert not isinstance(files, NodeError)
    daemons = files["keystone_config"].daemons
    assert {daemon.name: daemon.changed_paths for daemon in daemons} == dict.fromkeys(KEYSTONE, ())
    assert apache.check_health().unhealthy == {f"{kind}:{name}" for kind in ("apache", "api") for name in KEYSTONE}
    assert apache.run("grep -c 'Doing graceful restart' /var/log/apache2/error.log") == "1"
    apache.write("/run/keystone.conf", "fernet")
    assert apache.restart(*KEYSTONE) == set(KEYSTONE)
    assert apache.check_health() == before


def test_apache_is_not_reloaded_with_a_broken_configuration(apache: Container) -> None:
    apache.write("/etc/apache2/sites-enabled/broken.conf", "CANARY\n")
    message = str(apache.restart(*KEYSTONE))
    assert "configtest failed" in message
    assert "CANARY" not in message
    assert "apache:keystone-main" in apache.check_health().healthy


@pytest.mark.needs("haproxy")
def test_haproxy_is_asked_about_this_node_only(node: Container, monkeypatch: pytest.MonkeyPatch) -> None:
    server = "socat TCP-LISTEN:8774,fork,reuseaddr /dev/null"
    server_pid = node.start(server)
    node.write("/var/lib/haproxy/haproxy.cfg", HAPROXY)
    haproxy_pid = node.start("haproxy -f /var/lib/haproxy/haproxy.cfg")
    before = node.wait_for_health(lambda health: bool(health.healthy))
    assert (list(before.healthy), set(before.unhealthy)) == (["haproxy:nova-api"], set())
    node.run(f"kill {server_pid}")
    assert not node.wait_for_health(lambda health: health.unhealthy == {"haproxy:nova-api"}).healthy
    node.start(server)
    assert node.wait_for_mark("haproxy:nova-api") != before.healthy["haproxy:nova-api"]

    node.run(f"kill -STOP {haproxy_pid}")
    monkeypatch.setattr(services, "CHECK_SECONDS", 10)
    assert node.check_health().unchecked == {**before.unchecked, "HAProxy backends": "the command timed out"}


@pytest.mark.needs("mcollective")
def test_only_a_lasting_connection_to_rabbitmq_keeps_its_mark(node: Container) -> None:
    node.write("/run/daemon.rb", DAEMON)
    node.write("/run/pool", "1")
    # Inode numbers grow strictly only on one processor.
    require_tool("ruby")
    daemon = f"taskset -c {min(os.sched_getaffinity(0))} ruby /run/daemon.rb"
    install_upstart(node)
    start_job(node, "heat-engine", f"{daemon} heat-engine guest")
    before = node.wait_for_health(lambda health: "heat-engine" in health.healthy)
    assert (before.checked, before.unchecked) == (("services",), {})
    assert list(before.healthy) == ["heat-engine"]
    node.run("mount -t tmpfs none /etc/rabbitmq")
    variables = "HOME=/run RABBITMQ_NODENAME=test@localhost RABBITMQ_NODE_PORT=5673"
    node.start(f"env {variables} {RABBITMQ_BIN_DIR}/rabbitmq-server")
    node.wait_for_command("test -e /run/connected-1")
    mark = node.wait_for_mark("rabbitmq:heat-engine")
    start_job(node, "nova-compute", f"{daemon} nova-compute wrong")
    for size in (5, 2):
        node.write("/run/pool", str(size))
        node.wait_for_command(f"test -e /run/connected-{size}")
        assert node.check_health().healthy["rabbitmq:heat-engine"] == mark
    rejected_mark = node.wait_for_mark("rabbitmq:nova-compute")
    node.wait_for_health(lambda health: health.healthy.get("rabbitmq:nova-compute") not in (None, rejected_mark))
