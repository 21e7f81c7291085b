"""Make real requests to the OpenStack APIs on this node (U43). ``real-requests`` runs this under Python 2.7.

Requests are sent directly to this node's address. The virtual IP in the catalog is unsuitable, because a healthy
controller could respond and hide a failure on this node. The credentials come from the ``OS_*`` variables.
"""

import contextlib
import json
import os
import re
import subprocess
import sys
import uuid

import httplib
import urllib2
import urlparse

TIMEOUT_SECONDS = 30
NAME = "configdb-sync-check-" + uuid.uuid4().hex[:8]
"""The name of everything that this run creates."""


class RequestFailedError(Exception):
    """An API request failed or returned a wrong result. The message never contains secrets."""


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
            raise RequestFailedError("%s %s%s failed: %s" % (method, self.url, path, error))

    @contextlib.contextmanager
    def create_temporarily(self, path, fields, wrapper=None):
        """Create an object, yield its path, and delete it. ``wrapper`` is the key around its fields, if any."""
        fields = dict(fields, name=NAME)
        _, body = self.send("POST", path, json.dumps({wrapper: fields} if wrapper else fields))
        created = json.loads(body)[wrapper] if wrapper else json.loads(body)
        object_path = "%s/%s" % (path, created["id"])
        with self.delete_afterward(object_path):
            yield object_path

    @contextlib.contextmanager
    def delete_afterward(self, path, headers=()):
        """Delete an object when the block ends. If both the block and the deletion fail, the error names both."""
        failures = []
        try:
            yield
        except RequestFailedError as error:
            failures.append(str(error))
        finally:
            try:
                self.send("DELETE", path, headers=headers)
            except RequestFailedError as error:
                failures.append(str(error))
        if failures:
            raise RequestFailedError(", and then ".join(failures))


def check_keystone(api):
    """Create and read a project."""
    with api.create_temporarily("/projects", {"domain_id": "default"}, "project") as path:
        api.send("GET", path)


def check_neutron(api):
    """Create and read a network."""
    with api.create_temporarily("/v2.0/networks", {}, "network") as path:
        api.send("GET", path)


def check_glance(api):
    """Store an image of a few bytes, and download it."""
    with api.create_temporarily("/v2/images", {"disk_format": "raw", "container_format": "bare"}) as path:
        api.send("PUT", path + "/file", NAME, {"Content-Type": "application/octet-stream"})
        _, content = api.send("GET", path + "/file")
        if content != NAME:
            raise RequestFailedError("%s did not return the image that it had stored" % api.url)


CHECKS = {
    "compute": lambda api: api.send("GET", "/servers?limit=1"),
    "image": check_glance,
    "network": check_neutron,
    "orchestration": lambda api: api.send("GET", "/stacks?limit=1"),
    "volumev2": lambda api: api.send("GET", "/volumes?limit=1"),
}
"""The checks of the services other than Keystone, by their type in the catalog. Add your own here."""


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
    with OpenStackApi(url, token).delete_afterward("/auth/tokens", {"X-Subject-Token": token}):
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


def run_check(service_type, check, url, token):
    """Check this node's instance of an API, and print the outcome. Raises ``RequestFailedError``."""
    local_url = find_local_url(url) if url else None
    if local_url:
        check(OpenStackApi(local_url, token))
        outcome = "passed at " + local_url
    elif url:
        # A plugin may have moved the service. The rollout's own checks notice a daemon that has stopped.
        outcome = "not checked, because it does not listen on this node"
    else:
        outcome = "not checked, because it is not in the catalog"
    sys.stdout.write("  %s: %s\n" % (service_type, outcome))


def main():
    """Run all checks, and exit with 1 at the first failure."""
    keystone_url = urlparse.urljoin(os.environ["OS_AUTH_URL"], "/v3")
    try:
        with log_in(find_local_url(keystone_url) or keystone_url) as (token, catalog):
            run_check("identity", check_keystone, keystone_url, token)
            endpoints = list_endpoints(catalog)
            for service_type, check in sorted(CHECKS.items()):
                run_check(service_type, check, endpoints.get(service_type), token)
    except RequestFailedError as error:
        sys.exit("  %s; see the service's log on this node" % error)


if __name__ == "__main__":
    main()
