"""Requests over HTTP, each of which ends in time (S05). Apart from ``transport``: not every command needs it, and its
libraries take long to load."""

from __future__ import annotations

import http.cookiejar
from pathlib import Path

import requests
import urllib3

from configdb_sync.common import tls_errors
from configdb_sync.errors import ConnectionLostError, TLSError, UnexpectedResponseError
from configdb_sync.http import urls
from configdb_sync.http.adapters import DeadlineAdapter, TlsRedirectAdapter, UnsafeRedirectError
from configdb_sync.http.transport import HttpRequest, HttpResponse, TransferLimits

_CHUNK_BYTES = 256 * 1024


class HttpTransport:
    """One server at ``base``; each of at most ``workers`` threads keeps a connection to it.

    ``ca_file`` replaces the system's authorities; ``insecure`` turns verification off (U12: only by an explicit
    setting). ``ignore_hostname``: the certificate that ``ca_file`` verifies may have any name, since that file is the peer's
    own certificate. ``authority``: the option that names an authority, for errors. ``to_tls``: if an http address off
    loopback leads to https, requests go over https, and no token goes in clear (U12). Proxies are those of the
    environment (``https_proxy``, ``no_proxy``), never for loopback.
    """

    def __init__(
        self,
        base_url: str,
        *,
        limits: TransferLimits | None = None,
        workers: int = 4,
        ca_file: Path | None = None,
        insecure: bool = False,
        ignore_hostname: bool = False,
        ca_option: str,
        upgrade_to_tls: bool = False,
    ) -> None:
        self._base_url = base_url
        self._ca_option = ca_option
        self._limits = limits or TransferLimits()
        self._session = requests.Session()
        self._session.cookies.set_policy(http.cookiejar.DefaultCookiePolicy(allowed_domains=[]))
        kind = TlsRedirectAdapter if upgrade_to_tls and not urls.is_loopback(self._base_url) else DeadlineAdapter
        adapter = kind(self._limits.total, workers, ignore_hostname=ignore_hostname and ca_file is not None)
        self._session.mount("http://", adapter)
        self._session.mount("https://", adapter)
        verify: bool | str = str(ca_file) if ca_file is not None else not insecure
        self._options = self._session.merge_environment_settings(self._base_url, {}, True, verify, None)
        if urls.is_loopback(self._base_url):
            self._options["proxies"] = {}
        if insecure and ca_file is None:
            self._options["verify"] = False
            urllib3.disable_warnings(urllib3.exceptions.InsecureRequestWarning)

    @property
    def base_url(self) -> str:
        """The server's address without credentials."""
        return self._base_url

    def send(self, request: HttpRequest) -> HttpResponse:
        """See ``Transport.send``."""
        made = requests.Request(
            request.method,
            self._base_url + request.path,
            headers={"Accept-Encoding": "identity", "User-Agent": "configdb-sync", **request.headers},
            data=request.body,
        )
        timeout = (self._limits.connect, self._limits.read)
        try:
            prepared = made.prepare()
            with self._session.send(prepared, timeout=timeout, allow_redirects=False, **self._options) as response:
                headers = {name.lower(): value for name, value in response.headers.items()}
                return HttpResponse(response.status_code, headers, self._read_body(response))
        except requests.exceptions.SSLError as error:
            what, hint = tls_errors.explain(error, self._ca_option)
            raise TLSError(f"{self._base_url}: {what}; nothing was sent", hint=hint) from None
        except UnsafeRedirectError as error:
            raise UnexpectedResponseError(
                f"{self._base_url}: {error}", hint="give the address that it leads to"
            ) from None
        except (requests.exceptions.InvalidURL, UnicodeError, requests.exceptions.InvalidHeader) as error:
            raise UnexpectedResponseError(
                f"{self._base_url}: the request can't be made ({tls_errors.describe_cause(error)})"
            ) from None
        except (requests.exceptions.RequestException, urllib3.exceptions.HTTPError, OSError) as error:
            raise ConnectionLostError(f"{self._base_url}: {tls_errors.describe_cause(error)}") from None

    def _read_body(self, response: requests.Response) -> bytes:
        if response.headers.get("Content-Encoding", "identity").lower() != "identity":
            raise UnexpectedResponseError(f"{self._base_url} answered in an encoding that wasn't asked for")
        chunks: list[bytes] = []
        size = 0
        for chunk in response.iter_content(_CHUNK_BYTES):
            size += len(chunk)
            if size > self._limits.max_response_bytes:
                raise UnexpectedResponseError(
                    f"{self._base_url} answered more than the {self._limits.max_response_bytes} bytes that are read of it"
                )
            chunks.append(chunk)
        return b"".join(chunks)

    def close(self) -> None:
        """Close the kept connections."""
        self._session.close()
