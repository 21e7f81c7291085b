"""The HTTP transport, which enforces a deadline for each request.

This module is separate from ``transport`` because the ``requests`` library is slow to import, and not every command
needs it.
"""

import http.cookiejar
from pathlib import Path

import requests
import urllib3

from configdb_sync.basics.common import tls_errors, urls
from configdb_sync.errors import ConnectionLostError, TLSError, UnexpectedResponseError
from configdb_sync.infrastructure.http.adapters import DeadlineAdapter, TlsRedirectAdapter, UnsafeRedirectError
from configdb_sync.infrastructure.http.transport import HttpRequest, HttpResponse, TransferLimits

_CHUNK_BYTES = 256 * 1024
_DEFAULT_HEADERS = {"Accept-Encoding": "identity", "Cache-Control": "no-cache, no-store", "User-Agent": "configdb-sync"}


class HttpTransport:
    """Sends requests to one server over a pool of connections.

    Proxies come from ``https_proxy`` and ``no_proxy``, and are never used for loopback addresses.

    Args:
        workers: The number of connections to keep open.
        ca_file: Replaces the system's CA certificates.
        insecure: Disables certificate verification. Pass True only if the user explicitly requested it.
        ignore_hostname: Skips the host name check, because ``ca_file`` is the server's own certificate.
        ca_option: The option that sets the CA file, for use in hints.
        upgrade_to_tls: Switches to HTTPS before sending a token if a non-loopback HTTP URL redirects there.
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
        self.base_url = base_url
        self._ca_option = ca_option
        self._limits = limits or TransferLimits()
        self._session = requests.Session()
        self._session.cookies.set_policy(http.cookiejar.DefaultCookiePolicy(allowed_domains=[]))
        adapter_class = (
            TlsRedirectAdapter
            if upgrade_to_tls and not urls.is_loopback_host(urls.get_host(self.base_url))
            else DeadlineAdapter
        )
        adapter = adapter_class(self._limits.total, workers, ignore_hostname=ignore_hostname and ca_file is not None)
        self._session.mount("http://", adapter)
        self._session.mount("https://", adapter)
        verify: bool | str = str(ca_file) if ca_file is not None else not insecure
        self._send_options = self._session.merge_environment_settings(self.base_url, {}, True, verify, None)
        if urls.is_loopback_host(urls.get_host(self.base_url)):
            self._send_options["proxies"] = {}
        if insecure and ca_file is None:
            urllib3.disable_warnings(urllib3.exceptions.InsecureRequestWarning)

    def send(self, request: HttpRequest) -> HttpResponse:
        """See ``Transport.send``."""
        url = self.base_url + request.path
        outgoing_request = requests.Request(
            request.method,
            urls.add_cache_buster(url) if request.method == "GET" else url,
            headers={**_DEFAULT_HEADERS, **request.headers},
            data=request.body,
        )
        timeout = (self._limits.connect, self._limits.read)
        try:
            prepared_request = outgoing_request.prepare()
            with self._session.send(
                prepared_request, timeout=timeout, allow_redirects=False, **self._send_options
            ) as response:
                headers = {name.lower(): value for name, value in response.headers.items()}
                return HttpResponse(response.status_code, headers, self._read_body(response))
        except requests.exceptions.SSLError as error:
            message, hint = tls_errors.explain(error, self._ca_option)
            raise TLSError(f"{self.base_url}: {message}; nothing was sent", hint=hint) from None
        except UnsafeRedirectError as error:
            raise UnexpectedResponseError(
                f"{self.base_url}: {error}", hint="configure the URL that the server redirects to"
            ) from None
        except (requests.exceptions.InvalidURL, UnicodeError, requests.exceptions.InvalidHeader) as error:
            raise UnexpectedResponseError(
                f"{self.base_url}: cannot send the request ({tls_errors.describe_cause(error)})"
            ) from None
        except (requests.exceptions.RequestException, urllib3.exceptions.HTTPError, OSError) as error:
            raise ConnectionLostError(f"{self.base_url}: {tls_errors.describe_cause(error)}") from None

    def _read_body(self, response: requests.Response) -> bytes:
        if response.headers.get("Content-Encoding", "identity").lower() != "identity":
            raise UnexpectedResponseError(f"{self.base_url} sent a response with an unrequested content encoding")
        chunks: list[bytes] = []
        received_bytes = 0
        for chunk in response.iter_content(_CHUNK_BYTES):
            received_bytes += len(chunk)
            if received_bytes > self._limits.max_response_bytes:
                raise UnexpectedResponseError(
                    f"{self.base_url} sent a response larger than {self._limits.max_response_bytes} bytes"
                )
            chunks.append(chunk)
        return b"".join(chunks)

    def close(self) -> None:
        """Close the pooled connections."""
        self._session.close()
