"""Make real requests to the OpenStack APIs on this node. ``real-requests`` runs this under Python 2.7.

Requests are sent directly to this node's address. The virtual IP in the catalog is unsuitable, because a healthy
controller could respond and hide a failure on this node. The credentials come from the ``OS_*`` variables.
"""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import time
import uuid

import httplib
import urllib2
import urlparse

TIMEOUT_SECONDS = 30
WAIT_SECONDS = 120
"""How long a server or a volume may take to be created, and to be deleted."""
POLL_SECONDS = 2
NAME = "configdb-sync-check-" + uuid.uuid4().hex[:8]
"""The name of everything that this run creates."""


class RequestFailedError(Exception):
    """An API request failed or returned a wrong result. The message never contains secrets."""

    def __init__(self, message, status=None):
        Exception.__init__(self, message)
        self.status = status


@contextlib.contextmanager
def call_afterward(clean_up):
    """Call a function when the block ends in any way. If both the block and the function fail, the error names both."""
    failures = []
    try:
        yield
    except RequestFailedError as error:
        failures.append(str(error))
    finally:
        try:
            clean_up()
        except RequestFailedError as error:
            failures.append("the cleanup failed: %s" % error)
            sys.stdout.write("  delete any remaining objects that are named %s\n" % NAME)
    if failures:
        raise RequestFailedError(", and then ".join(failures))


class OpenStackApi(object):
    """One API at a base URL. The methods raise ``RequestFailedError``."""

    def __init__(self, url, token=""):
        self.url = url.rstrip("/")
        self.token = token

    def send(self, method, path, data=None, headers=()):
        """Send a request, and return the response's headers and body."""
        all_headers = {"Content-Type": "application/json"} if data else {}
        if self.token:
            all_headers["X-Auth-Token"] = self.token
        all_headers.update(headers)
        request = urllib2.Request(self.url + path, data, all_headers)
        request.get_method = lambda: method
        # A proxy from the environment must not get the password.
        opener = urllib2.build_opener(urllib2.ProxyHandler({}))
        try:
            response = opener.open(request, timeout=TIMEOUT_SECONDS)
            return response.info(), response.read()
        except (EnvironmentError, httplib.HTTPException) as error:
            # The body of an error is left out, because it can quote the service's configuration.
            raise RequestFailedError(
                "%s %s%s failed: %s" % (method, self.url, path, error), getattr(error, "code", None)
            )

    def read(self, path):
        """Return the JSON body of a GET request."""
        return json.loads(self.send("GET", path)[1])

    @contextlib.contextmanager
    def create_temporarily(self, path, fields, wrapper=None):
        """Create an object, yield its ID, and delete it. ``wrapper`` is the key around its fields, if any."""
        fields, object_ids = dict(fields, name=NAME), []

        def clean_up():
            # A request can create its object even if it fails or times out.
            for object_id in object_ids or self.find_own_ids(path):
                self.delete("%s/%s" % (path, object_id))

        with call_afterward(clean_up):
            _, body = self.send("POST", path, json.dumps({wrapper: fields} if wrapper else fields))
            object_ids.append((json.loads(body)[wrapper] if wrapper else json.loads(body))["id"])
            yield object_ids[0]

    def find_own_ids(self, path):
        """Return the IDs of the objects in a collection that this run has created."""
        entries = self.read("%s?name=%s" % (path, NAME))[path.rpartition("/")[2]]
        return [entry["id"] for entry in entries if entry["name"] == NAME]

    def delete(self, path):
        """Delete an object. Servers and volumes are deleted in the background, so wait until they are gone."""
        try:
            self.send("DELETE", path)
        except RequestFailedError:
            if not path.startswith("/volumes/"):
                raise
            # Cinder refuses to delete a volume that is still being created.
            self.send("POST", path + "/action", json.dumps({"os-force_delete": {}}))
        if path.startswith(("/servers/", "/volumes/")):
            self.wait_for_status(path, "deleted", "error_deleting")

    def wait_for_status(self, path, expected, failed):
        """Wait until a server or a volume has the ``expected`` status. An object that is gone counts as deleted."""
        deadline = time.time() + WAIT_SECONDS
        while True:
            try:
                (fields,) = self.read(path).values()
            except RequestFailedError as error:
                if error.status != httplib.NOT_FOUND:
                    raise
                fields = {"status": "deleted"}
            if fields["status"] == expected:
                return
            if fields["status"] in (failed, "deleted") or time.time() > deadline:
                raise RequestFailedError("%s%s is %s instead of %s" % (self.url, path, fields["status"], expected))
            time.sleep(POLL_SECONDS)

    def has_enabled_service(self, binary):
        """Return whether any node is meant to run a Nova or Cinder daemon, such as ``nova-compute``."""
        return any(entry["status"] == "enabled" for entry in self.read("/os-services?binary=" + binary)["services"])


@contextlib.contextmanager
def create_image(glance):
    """Store an image of a few bytes, and yield its ID."""
    with glance.create_temporarily("/v2/images", {"disk_format": "raw", "container_format": "bare"}) as image_id:
        glance.send("PUT", "/v2/images/%s/file" % image_id, NAME, {"Content-Type": "application/octet-stream"})
        yield image_id


@contextlib.contextmanager
def create_network(neutron):
    """Create an isolated network with a subnet, and yield its ID."""
    with neutron.create_temporarily("/v2.0/networks", {}, "network") as network_id:
        subnet = {"network_id": network_id, "cidr": "192.0.2.0/28", "ip_version": 4, "enable_dhcp": False}
        neutron.send("POST", "/v2.0/subnets", json.dumps({"subnet": subnet}))  # It is deleted with its network.
        yield network_id


def check_keystone(api, _apis):
    """Create and read a project."""
    with api.create_temporarily("/projects", {"domain_id": "default"}, "project") as project_id:
        api.read("/projects/" + project_id)


def check_neutron(api, _apis):
    """Create and read a network."""
    with create_network(api) as network_id:
        api.read("/v2.0/networks/" + network_id)


def check_glance(api, _apis):
    """Store an image, and download it."""
    with create_image(api) as image_id:
        if api.send("GET", "/v2/images/%s/file" % image_id)[1] != NAME:
            raise RequestFailedError("%s did not return the image that it had stored" % api.url)


def check_cinder(api, _apis):
    """Create a volume of 1 GB."""
    if not api.has_enabled_service("cinder-volume"):
        return "no volume was created, because the cloud has no volume service"
    with api.create_temporarily("/volumes", {"size": 1}, "volume") as volume_id:
        api.wait_for_status("/volumes/" + volume_id, "available", "error")
    return None


def check_nova(api, apis):
    """Boot a small server. Its image has no operating system, which is enough for the server to become active."""
    if not (api.has_enabled_service("nova-compute") and "image" in apis and "network" in apis):
        return "no server was booted, because the cloud has no compute nodes, Glance or Neutron"
    # A disk size of 0 means the size of the image, so the server also fits into a cloud whose disks are allocated.
    flavor = api.create_temporarily("/flavors", {"ram": 64, "vcpus": 1, "disk": 0}, "flavor")
    with flavor as flavor_id, create_image(apis["image"]) as image_id, create_network(apis["network"]) as network_id:
        fields = {"flavorRef": flavor_id, "imageRef": image_id, "networks": [{"uuid": network_id}]}
        with api.create_temporarily("/servers", fields, "server") as server_id:
            api.wait_for_status("/servers/" + server_id, "ACTIVE", "ERROR")
    return None


def check_heat(api, _apis):
    """List the stacks."""
    api.read("/stacks?limit=1")


CHECKS = (
    ("identity", check_keystone),
    ("image", check_glance),
    ("network", check_neutron),
    ("volumev2", check_cinder),
    ("compute", check_nova),
    ("orchestration", check_heat),
)
"""The checks in order, by the service's type in the catalog. Add your own here.

A check receives this node's API, and all APIs by type. It may return a remark about a step that it has skipped.
"""


def find_local_url(url):
    """Return this node's own URL for an endpoint, or None if nothing listens on its port.

    Fuel's HAProxy has its own network namespace, so its sockets are not listed. HAProxy also terminates TLS, so the
    local URL uses plain HTTP.
    """
    parts = urlparse.urlsplit(url)
    sockets = subprocess.check_output(["ss", "-ltn"])  # noqa: S607
    match = re.search(r"(\S+):%s\s" % parts.port, sockets)
    if not match:
        return None
    is_wildcard = match.group(1) in ("*", "0.0.0.0", "::", "[::]")  # noqa: S104
    return "http://%s:%s%s" % ("127.0.0.1" if is_wildcard else match.group(1), parts.port, parts.path)


@contextlib.contextmanager
def log_in(url):
    """Yield a new token and the catalog, and revoke the token afterward. Raises ``RequestFailedError``."""
    domain = {"id": os.environ.get("OS_DEFAULT_DOMAIN", "default")}
    user = {"name": os.environ["OS_USERNAME"], "password": os.environ["OS_PASSWORD"], "domain": domain}
    identity = {"methods": ["password"], "password": {"user": user}}
    scope = {"project": {"name": os.environ["OS_PROJECT_NAME"], "domain": domain}}
    request_body = json.dumps({"auth": {"identity": identity, "scope": scope}})
    headers, body = OpenStackApi(url).send("POST", "/auth/tokens", request_body)
    token = headers["X-Subject-Token"]
    api = OpenStackApi(url, token)
    with call_afterward(lambda: api.send("DELETE", "/auth/tokens", headers={"X-Subject-Token": token})):
        yield token, json.loads(body)["token"]["catalog"]


def list_endpoints(catalog):
    """Return the internal URLs of the node's region, by the type of service."""
    region = os.environ.get("OS_REGION_NAME", "RegionOne")
    return {
        service["type"]: endpoint["url"]
        for service in catalog
        for endpoint in service["endpoints"]
        if endpoint["interface"] == "internal" and endpoint["region"] == region
    }


def run_checks(urls, token):
    """Check this node's instance of each API, and print the outcomes. Raises ``RequestFailedError``."""
    local_urls = {service_type: find_local_url(url) for service_type, url in urls.items()}
    apis = {service_type: OpenStackApi(local_urls[service_type] or url, token) for service_type, url in urls.items()}
    for service_type, check in CHECKS:
        if local_urls.get(service_type):
            remark = check(apis[service_type], apis)
            outcome = "passed at " + local_urls[service_type] + (", but " + remark if remark else "")
        elif service_type in urls:
            # A plugin may have moved the service. The rollout's own checks notice a daemon that has stopped.
            outcome = "not checked, because it does not listen on this node"
        else:
            outcome = "not checked, because it is not in the catalog"
        sys.stdout.write("  %s: %s\n" % (service_type, outcome))


def main():
    """Run all checks, and exit with 1 at the first failure."""
    for number in (signal.SIGHUP, signal.SIGTERM):
        signal.signal(number, lambda *_: sys.exit("  interrupted"))  # Exit with an exception, so that the cleanup runs.
    keystone_url = urlparse.urljoin(os.environ["OS_AUTH_URL"], "/v3")
    try:
        with log_in(find_local_url(keystone_url) or keystone_url) as (token, catalog):
            run_checks(dict(list_endpoints(catalog), identity=keystone_url), token)
    except RequestFailedError as error:
        sys.exit("  %s; see the service's log on this node" % error)


if __name__ == "__main__":
    main()
