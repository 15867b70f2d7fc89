"""What the manager accepts from a primary that sends unusual or invalid responses."""

from collections.abc import Sequence

import pytest

from controllers.providers.hosted.secondary.copy import ZoneCopy
from controllers.providers.hosted.secondary.primary import Primary
from lib.base import system
from lib.zonemodel.name import to_wire
from lib.zonemodel.protocol.client import Budget, Client, PrimaryError
from tests.controllers.providers.hosted.secondary.fake_primary import (
    ZONE,
    FakePrimary,
    Script,
    reply,
    soa,
    zone_records,
)
from tests.support.name_servers import HOST

FULL_ZONE = zone_records(2, "www", "new")


def connect(primary: FakePrimary) -> Primary:
    return Primary(Client(HOST, primary.port, None, system), to_wire(ZONE), Budget(2**20))


def serial_and_names(copy: ZoneCopy) -> tuple[int, set[str]]:
    return copy.serial, {key.name for key in copy.entries}


def script(*messages: Sequence[str]) -> Script:
    return lambda request: [reply(request, *records) for records in messages]


INVALID_AXFRS: dict[str, Script] = {
    "no response": lambda _: [],
    "no records": script([]),
    "missing first SOA": script([*FULL_ZONE[1:], FULL_ZONE[0]]),
    "missing last SOA": script(FULL_ZONE),
    "different last SOA": script([*FULL_ZONE, soa(3)]),
    "records after last SOA": script([*FULL_ZONE, FULL_ZONE[0], FULL_ZONE[1]]),
    "SOA of another zone": script([*FULL_ZONE, "sub." + soa(2), FULL_ZONE[0]]),
    "three-byte A record": lambda request: [
        reply(request, *FULL_ZONE, FULL_ZONE[0]).replace(b"\x00\x04\xc0\x00\x02\x01", b"\x00\x03\xc0\x00\x02")
    ],
    "truncated": lambda request: [reply(request, *FULL_ZONE, FULL_ZONE[0])[:-7]],
    "trailing data": lambda request: [reply(request, *FULL_ZONE, FULL_ZONE[0]) + b"\0"],
    "wrong ID": lambda request: [b"\0\0" + reply(request, *FULL_ZONE, FULL_ZONE[0])[2:]],
    "query instead of response": lambda request: [request.to_wire()],
    "refused": lambda request: [reply(request)[:3] + b"\x05" + reply(request)[4:]],
    "noise": lambda _: [bytes(range(200))],
    "not a dns message": lambda _: [b"HTTP/1.1 400 Bad Request"],
}


@pytest.mark.parametrize("kind", INVALID_AXFRS)
async def test_invalid_transfer_fails(kind: str) -> None:
    async with FakePrimary() as primary:
        base = await connect(primary).transfer()
        primary.axfr = primary.ixfr = INVALID_AXFRS[kind]
        with pytest.raises(PrimaryError):
            await connect(primary).transfer(base)
    assert primary.requests == ["AXFR", "IXFR", "AXFR"]


async def test_closing_soa_is_compared_case_insensitively() -> None:
    """Case-insensitive compression can change the case of names (RFC 5936 section 3.4)."""
    async with FakePrimary() as primary:
        primary.axfr = script(FULL_ZONE, [FULL_ZONE[0].replace("host.edit.test", "Host.EDIT.test")])
        assert serial_and_names(await connect(primary).transfer()) == (2, {"www", "new"})


NEW = "new.edit.test. 300 IN A 192.0.2.2"
WWW = "www.edit.test. 300 IN A 192.0.2.1"
VALID_IXFRS: dict[str, Script] = {
    "one diff": script([soa(2), soa(1), soa(2), NEW, soa(2)]),
    "one record per message": script(*([text] for text in (soa(2), soa(1), soa(2), NEW, soa(2)))),
    "two diffs": script([soa(2), soa(1), WWW, soa(7), NEW, soa(7), NEW, soa(2), WWW, NEW, soa(2)]),
    "adds existing record": script([soa(2), soa(1), soa(2), WWW, NEW, soa(2)]),
    "full zone": script([*FULL_ZONE, FULL_ZONE[0]]),
}


@pytest.mark.parametrize("kind", VALID_IXFRS)
async def test_valid_ixfr_is_applied(kind: str) -> None:
    async with FakePrimary() as primary:
        base = await connect(primary).transfer()
        primary.ixfr = VALID_IXFRS[kind]
        assert serial_and_names(await connect(primary).transfer(base)) == (2, {"www", "new"})
    assert primary.requests == ["AXFR", "IXFR"]


INVALID_IXFRS: dict[str, Script] = {
    "refused": lambda request: [reply(request)[:3] + b"\x04" + reply(request)[4:]],
    "wrong starting serial": script([soa(2), soa(9), soa(2), NEW, soa(2)]),
    "serial gap": script([soa(2), soa(1), soa(5), NEW, soa(6), soa(2), soa(2)]),
    "removes missing record": script([soa(2), soa(1), NEW, soa(2), NEW, soa(2)]),
    "truncated": script([soa(2), soa(1), soa(2), NEW]),
    "noise": lambda _: [bytes(range(200))],
}


@pytest.mark.parametrize("kind", INVALID_IXFRS)
async def test_invalid_ixfr_falls_back_to_axfr(kind: str) -> None:
    async with FakePrimary() as primary:
        base = await connect(primary).transfer()
        primary.serve(2, "www", "new")
        primary.ixfr = INVALID_IXFRS[kind]
        assert serial_and_names(await connect(primary).transfer(base)) == (2, {"www", "new"})
    assert primary.requests == ["AXFR", "IXFR", "AXFR"]


def with_flags(octets: bytes, flags: int) -> bytes:
    return octets[:2] + bytes((flags,)) + octets[3:]


@pytest.mark.parametrize(
    ("records", "flags", "error"),
    [
        ([soa(1)], 0x80, "not authoritative"),
        ([], 0x84, "not authoritative"),
        ([soa(1), soa(2)], 0x84, "not authoritative"),
        ([soa(1)], 0x04, "does not match"),
        ([soa(1)], 0xA4, "does not match"),
    ],
)
async def test_serial_needs_one_authoritative_answer(records: list[str], flags: int, error: str) -> None:
    async with FakePrimary() as primary:
        primary.soa = lambda message: [with_flags(reply(message, *records), flags)]
        with pytest.raises(PrimaryError, match=error):
            await connect(primary).query_serial()
