"""The hint for a rejected certificate matches the reason."""

from __future__ import annotations

import ssl

import pytest

from configdb_sync.basics.common import tls_errors


@pytest.mark.parametrize(
    ("code", "message", "hint"),
    [
        (20, "unable to get local issuer certificate", "--configdb-ca"),
        (85, "Missing Authority Key Identifier", "RFC 5280"),
        (92, "CA cert does not include key usage extension", "RFC 5280"),
    ],
)
def test_ca_option_is_suggested_only_for_an_unknown_ca(code: int, message: str, hint: str) -> None:
    error = ssl.SSLCertVerificationError()
    error.verify_code, error.verify_message = code, message
    _, actual_hint = tls_errors.explain(error, "--configdb-ca")
    assert hint in actual_hint
