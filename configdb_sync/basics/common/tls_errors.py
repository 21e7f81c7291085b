"""Messages and hints for failed connections and TLS handshakes. They never include headers or bodies."""

from __future__ import annotations

import re
import ssl
from collections.abc import Iterator

# OpenSSL's X509_V_ERR_* codes, for which the ssl module has no constants.
_NOT_YET_VALID, _EXPIRED = 9, 10
_NAME_MISMATCH_CODES = frozenset({62, 64})
# Violations of RFC 5280, such as a CA without keyUsage. Python checks them from 3.13 on.
_MALFORMED_CODES = range(78, 95)
_MAX_CAUSE_DEPTH = 8
_QUOTED_DATA = re.compile(r"""\W*(?<!\w)b?['"].*""", re.DOTALL)
# These exceptions quote the first line of the response. They are matched by name because http.client is slow to import.
_STATUS_LINE_ERRORS = frozenset({"BadStatusLine", "UnknownProtocol"})

# OpenSSL's reasons for a failed handshake, grouped by their fix.
_OLD_PROTOCOL_REASONS = frozenset(
    {"UNSUPPORTED_PROTOCOL", "TLSV1_ALERT_PROTOCOL_VERSION", "NO_PROTOCOLS_AVAILABLE", "VERSION_TOO_LOW"}
)
_PLAINTEXT_REASONS = frozenset(
    {"WRONG_VERSION_NUMBER", "HTTP_REQUEST", "PACKET_LENGTH_TOO_LONG", "RECORD_LAYER_FAILURE"}
)
_CLIENT_CERTIFICATE_REASONS = frozenset(
    {
        "TLSV13_ALERT_CERTIFICATE_REQUIRED",
        "TLSV1_ALERT_UNKNOWN_CA",
        "SSLV3_ALERT_BAD_CERTIFICATE",
        "SSLV3_ALERT_CERTIFICATE_EXPIRED",
        "SSLV3_ALERT_CERTIFICATE_REVOKED",
        "SSLV3_ALERT_CERTIFICATE_UNKNOWN",
    }
)
_CIPHER_REASONS = frozenset({"NO_SHARED_CIPHER", "SSLV3_ALERT_HANDSHAKE_FAILURE", "TLSV1_ALERT_INSUFFICIENT_SECURITY"})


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
    ssl_error = _find_ssl_error(error)
    permanent_reasons = _OLD_PROTOCOL_REASONS | _PLAINTEXT_REASONS | _CLIENT_CERTIFICATE_REASONS | _CIPHER_REASONS
    return isinstance(ssl_error, ssl.SSLCertVerificationError) or (
        ssl_error is not None and ssl_error.reason in permanent_reasons
    )


def explain(error: BaseException, ca_setting: str) -> tuple[str, str]:
    """Return a message and a hint for a TLS failure. ``ca_setting`` is the option that sets the CA file."""
    ssl_error = _find_ssl_error(error)
    if not isinstance(ssl_error, ssl.SSLCertVerificationError):
        return _explain_handshake_failure(describe_cause(error), None if ssl_error is None else ssl_error.reason)
    message = f"the certificate cannot be verified ({ssl_error.verify_message or describe_cause(error)})"
    if ssl_error.verify_code in {_NOT_YET_VALID, _EXPIRED}:
        return message, "check this machine's clock; if it is correct, the server needs a new certificate"
    if ssl_error.verify_code in _NAME_MISMATCH_CODES:
        return message, "connect with a host name that the certificate lists"
    if ssl_error.verify_code in _MALFORMED_CODES:
        return message, "reissue the certificate or its CA with the extensions that RFC 5280 requires"
    return message, f"specify the CA that signed the certificate with {ca_setting}"


def _explain_handshake_failure(cause: str, reason: str | None) -> tuple[str, str]:
    if reason in _OLD_PROTOCOL_REASONS:
        return f"the server does not support TLS 1.2 or later ({cause})", "enable TLS 1.2 on the server"
    if reason in _CLIENT_CERTIFICATE_REASONS:
        return f"the server rejected our certificate ({cause})", "use a certificate and key that the server trusts"
    if reason in _CIPHER_REASONS:
        hint = "check the ciphers on both sides, and whether the server requires a client certificate"
        return f"the client and the server have no cipher in common ({cause})", hint
    return f"the TLS handshake failed ({cause})", "check the port, and whether the server uses TLS"


def _find_ssl_error(error: BaseException) -> ssl.SSLError | None:
    return next((cause for cause in _iter_causes(error) if isinstance(cause, ssl.SSLError)), None)


def _iter_causes(error: BaseException) -> Iterator[BaseException]:
    """Yield an error and its causes, including those that requests and urllib3 wrap."""
    current = error
    yield current
    for _ in range(_MAX_CAUSE_DEPTH):
        cause = getattr(current, "reason", None) or (current.args[0] if current.args else None)
        if not isinstance(cause, BaseException):
            cause = current.__cause__ or current.__context__
        if cause is None:
            return
        current = cause
        yield current
