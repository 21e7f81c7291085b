"""The server's own certificate and key."""

import pytest

from configdb_sync.errors import SettingsError
from configdb_sync.infrastructure.web.service import TransportOptions
from tests.infrastructure.web.servers import create_certificate


@pytest.mark.parametrize(("mistake", "fix"), [("missing", "readable"), ("other", "matching"), ("junk", "PEM format")])
def test_unusable_key_is_named_with_the_fix(tmp_path, mistake, fix):
    certificate, key = create_certificate(tmp_path)
    if mistake == "missing":
        key.unlink()
    elif mistake == "other":
        certificate = certificate.rename(tmp_path / "old.pem")
        create_certificate(tmp_path)
    else:
        key.write_text("junk")

    with pytest.raises(SettingsError) as raised:
        TransportOptions(tls_cert=certificate, tls_key=key).create_tls_context()

    assert f"{certificate} and its key {key}" in raised.value.message
    assert fix in raised.value.hint
