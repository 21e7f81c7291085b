"""The description of a failed TLS handshake."""

import ssl

from configdb_sync.basics.common import tls_errors


def test_rejected_certificate_is_explained_in_the_words_of_openssl() -> None:
    error = ssl.SSLCertVerificationError()
    error.verify_message = "certificate has expired"
    message, hint = tls_errors.explain(OSError(error), "--configdb-ca")
    assert "certificate has expired" in message
    assert "--configdb-ca" in hint
