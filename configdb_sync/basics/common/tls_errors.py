"""Messages and hints for failed connections and TLS handshakes. They never include headers or bodies."""

import re
import ssl
from collections.abc import Iterator

_MAX_CAUSE_DEPTH = 8
_QUOTED_DATA = re.compile(r"""\W*(?<!\w)b?['"].*""", re.DOTALL)
# These exceptions quote the first line of the response. They are matched by name because http.client is slow to import.
_STATUS_LINE_ERRORS = frozenset({"BadStatusLine", "UnknownProtocol"})

_PERMANENT_REASONS = frozenset(
    {
        "CERTIFICATE_VERIFY_FAILED",
        "UNSUPPORTED_PROTOCOL",
        "TLSV1_ALERT_PROTOCOL_VERSION",
        "NO_PROTOCOLS_AVAILABLE",
        "VERSION_TOO_LOW",
        "WRONG_VERSION_NUMBER",
        "HTTP_REQUEST",
        "PACKET_LENGTH_TOO_LONG",
        "RECORD_LAYER_FAILURE",
        "TLSV13_ALERT_CERTIFICATE_REQUIRED",
        "TLSV1_ALERT_UNKNOWN_CA",
        "SSLV3_ALERT_BAD_CERTIFICATE",
        "SSLV3_ALERT_CERTIFICATE_EXPIRED",
        "SSLV3_ALERT_CERTIFICATE_REVOKED",
        "SSLV3_ALERT_CERTIFICATE_UNKNOWN",
        "NO_SHARED_CIPHER",
        "SSLV3_ALERT_HANDSHAKE_FAILURE",
        "TLSV1_ALERT_INSUFFICIENT_SECURITY",
    }
)
"""OpenSSL's reasons for a failed handshake that point to certificates or settings, and not to the network."""


def describe_cause(error: BaseException) -> str:
    """Return a short description of an error's root cause, with any quoted headers or data removed."""
    *_, innermost = _iter_causes(error)
    if isinstance(innermost, TimeoutError):
        return "timed out"
    if type(innermost).__name__ in _STATUS_LINE_ERRORS:
        return "the response is not HTTP"
    text = getattr(innermost, "strerror", None) or _QUOTED_DATA.sub("", str(innermost)) or type(innermost).__name__
    return " ".join(str(text).split())[:160]


def is_permanent(error: BaseException) -> bool:
    """Return whether a TLS failure is caused by certificates or settings, so that a retry would not help."""
    return any(isinstance(cause, ssl.SSLError) and cause.reason in _PERMANENT_REASONS for cause in _iter_causes(error))


def explain(error: BaseException, ca_setting: str) -> tuple[str, str]:
    """Return a message and a hint for a TLS failure. ``ca_setting`` is the option that sets the CA file."""
    hint = f"check the port and the server's certificate; if its CA is unknown, specify the CA with {ca_setting}"
    for cause in _iter_causes(error):
        if isinstance(cause, ssl.SSLCertVerificationError):
            return f"the certificate cannot be verified ({cause.verify_message})", hint
    return f"the TLS handshake failed ({describe_cause(error)})", hint


def _iter_causes(error: BaseException) -> Iterator[BaseException]:
    """Yield an error and its causes, including those that requests and urllib3 wrap."""
    for _ in range(_MAX_CAUSE_DEPTH + 1):
        yield error
        cause = getattr(error, "reason", None) or (error.args[0] if error.args else None)
        if not isinstance(cause, BaseException):
            cause = error.__cause__ or error.__context__
        if cause is None:
            return
        error = cause
