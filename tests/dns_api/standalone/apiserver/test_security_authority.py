"""The certificate authority in a data directory that is incomplete, inconsistent or full."""

from pathlib import Path
from unittest.mock import Mock

import pytest

from dns_api.standalone.apiserver import security
from dns_api.standalone.apiserver.security import create_server_context, load_or_create_ca
from dns_api.standalone.store.errors import DataDirUnusableError


@pytest.mark.parametrize("name", ["ca.crt", "ca.key"])
def test_half_of_an_authority_is_replaced(tmp_path: Path, name: str) -> None:
    first = load_or_create_ca(tmp_path)
    (tmp_path / name).unlink()
    assert load_or_create_ca(tmp_path).key.public_key() != first.key.public_key()


def test_key_of_another_certificate_is_refused(tmp_path: Path) -> None:
    first = load_or_create_ca(tmp_path)
    (tmp_path / "ca.key").unlink()
    load_or_create_ca(tmp_path)
    (tmp_path / "ca.crt").write_bytes(first.pem)
    with pytest.raises(DataDirUnusableError, match="delete both"):
        load_or_create_ca(tmp_path)


def test_full_disk_keeps_only_a_certificate_of_the_same_authority(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (other := tmp_path / "other").mkdir()
    authority, stranger = load_or_create_ca(tmp_path), load_or_create_ca(other)
    create_server_context(authority, tmp_path, ["localhost"])
    monkeypatch.setattr(security, "write_private", Mock(side_effect=DataDirUnusableError("full")))
    create_server_context(authority, tmp_path, ["localhost"])
    for directory in (tmp_path, other):
        with pytest.raises(DataDirUnusableError, match="full"):
            create_server_context(stranger, directory, ["localhost"])
