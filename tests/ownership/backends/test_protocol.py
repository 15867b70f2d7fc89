"""Tests for write verification."""

from collections.abc import Collection

import pytest

from lib.zonemodel.name import Fqdn
from ownership.backends.protocol import add_and_verify, delete_and_verify
from ownership.errors import OutcomeUnknownError, RejectedError, UnavailableError
from tests.ownership.master_files import TEXT

NAME = Fqdn("_dnsweaver-state.example.com")


class WriteOnlyZone:
    """A backend that accepts all writes and fails all reads."""

    zone = Fqdn("example.com")
    txt_value_bytes = len(TEXT)
    enumerates = False

    def __init__(self, error: Exception) -> None:
        self.error = error
        self.written: list[bytes] = []

    async def read_txt(self, name: Fqdn) -> frozenset[bytes]:
        raise self.error

    async def add_txt(self, name: Fqdn, value: bytes, seen: Collection[bytes]) -> None:
        self.written.append(value)

    async def delete_txt(self, name: Fqdn, value: bytes) -> None:
        self.written.append(value)


@pytest.mark.parametrize(
    "error", [UnavailableError("no answer"), RejectedError("not for you")], ids=["timeout", "rejected"]
)
async def test_write_outcome_is_unknown_when_read_back_fails(error: Exception) -> None:
    zone = WriteOnlyZone(error)
    with pytest.raises(OutcomeUnknownError, match="not read back"):
        await add_and_verify(zone, NAME, b"value", ())  # type: ignore[arg-type]  # partial backend
    with pytest.raises(OutcomeUnknownError, match="not read back"):
        await delete_and_verify(zone, NAME, b"value")  # type: ignore[arg-type]  # partial backend
    assert zone.written == [b"value", b"value"]
