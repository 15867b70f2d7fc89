"""Transfers from a primary, the refresh rules, and what a secondary or catalog zone publishes."""

import asyncio
from base64 import b64encode
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, closing, suppress
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Any, cast

import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rrset
import dns.tsig
import pytest

from controllers.api.condition import Reason, condition_false
from controllers.api.zone import Secondary, describe_read_only
from controllers.api.zone_unit import UnitRecordSet
from controllers.probe.address import Address
from controllers.providers.hosted.catalog import build_catalog, member_id
from controllers.providers.hosted.parameters import ZoneHeader
from controllers.providers.hosted.secondary import copy as copy_module
from controllers.providers.hosted.secondary import primary as primary_module
from controllers.providers.hosted.secondary import refresher as refresher_module
from controllers.providers.hosted.secondary.copy import InvalidCopyError, ZoneCopy, build_copy
from controllers.providers.hosted.secondary.primary import Primary
from controllers.providers.hosted.secondary.refresher import (
    Refresher,
    RefreshError,
    RefreshState,
    Source,
    fetch_latest,
    parse_key,
    require_allowed,
    require_room,
)
from controllers.providers.hosted.secondary.zones import find_conversion_obstacle, follow_primary
from lib.base import system
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import SOA, HostedRecordSet, NameServer, Transfer
from lib.zonemodel.name import Fqdn, WireName, to_wire
from lib.zonemodel.protocol.client import Budget, Client, PrimaryError
from lib.zonemodel.protocol.record import Record
from lib.zonemodel.protocol.sequence import SequenceError, TransferParser
from lib.zonemodel.protocol.tsig import TsigKey
from lib.zonemodel.snapshot import to_rrset

DOMAIN = Fqdn("example.test")
ORIGIN = dns.name.from_text(DOMAIN)
APEX = to_wire(DOMAIN)
REJECTED = (InvalidCopyError, SequenceError)
NOW = datetime(2030, 1, 1, tzinfo=UTC)
KEY = dns.tsig.Key("key", b"0123456789abcdef")
HEADER = ZoneHeader(
    DOMAIN,
    SOA(mname="ns.example.test", rname="admin.example.test"),
    (NameServer(name="ns.example.test", addresses=("192.0.2.53",)),),
    Transfer(allow=("192.0.2.2",)),
)
NS, WWW = "@ 900 NS old.example.net.", "www 60 A 192.0.2.1"


def soa(serial: int = 1, timers: str = "100 10 1000 60") -> str:
    return rf"@ 300 SOA old.example.net. john\.doe.example.net. {serial} {timers}"


def records(*lines: str) -> list[dns.rrset.RRset]:
    fields = (line.split(maxsplit=3) for line in lines)
    return [dns.rrset.from_text(dns.name.from_text(n, ORIGIN), int(ttl), "IN", t, data) for n, ttl, t, data in fields]


def receive(lines: Sequence[str], base: ZoneCopy | None = None) -> ZoneCopy:
    parser = TransferParser(APEX, None if base is None else base.serial)
    for each in records(*lines):
        parser.feed([Record(WireName(each.name.to_digestable()), each.rdtype, each.ttl, each[0].to_wire())])
    assert parser.result is not None
    return build_copy(APEX, parser.result, base)


def build(*lines: str, first: str = soa()) -> ZoneCopy:
    return receive((first, *lines, first))


def test_copy_keeps_any_name_and_type_and_drops_foreign_names() -> None:
    odd = (r"A\032b\.c 60 TXT x", f"sum 60 ZONEMD 1 1 1 {'00' * 48}", r"empty 60 TYPE65280 \# 0")
    copy = build(NS, WWW, "WWW 30 A 192.0.2.2", "www 90 A 192.0.2.1", "evil.net. 60 A 192.0.2.6", "sub 5 NS a.", *odd)
    assert (copy.soa.rname, copy.soa.ns_ttl) == (r"john\.doe.example.net", 900)
    assert [each.name for each in copy.name_servers] == ["old.example.net"]
    served = [to_rrset(HostedRecordSet.model_validate_json(each.json), DOMAIN) for each in copy.entries.values()]
    assert {(each.owner[1 : 1 + each.owner[0]], each.rdtype, each.ttl_s, len(each.rdatas)) for each in served} == {
        (b"www", 1, 30, 2),
        (b"sub", 2, 5, 1),
        (b"a b.c", 16, 60, 1),
        (b"sum", 63, 60, 1),
        (b"empty", 65280, 60, 1),
    }


@pytest.mark.parametrize(
    ("lines", "problem"),
    [
        ((NS, soa()), "does not begin"),
        ((soa(), NS, soa(2)), "differ"),
        ((soa(), NS, soa(), WWW), "continues"),
        ((soa(), NS, soa().replace("@", "sub")), "another zone"),
        ((soa(), WWW, soa()), "no NS records"),
        ((soa(), NS, r"www 60 TYPE255 \# 0", soa()), "not zone data"),
        ((soa(timers="0 1 1 1"), NS, soa(timers="0 1 1 1")), "unsupported refresh 0"),
        ((soa(), NS, *[WWW] * 5, soa()), "more than 5 records"),
        ((soa(), NS, "@ 0 NSEC3PARAM 1 0 51 -", soa()), "51 NSEC3 iterations; the maximum is 50"),
        ((soa(), NS, f"@ 0 NSEC3PARAM 1 0 0 {'ab' * 33}", soa()), "salt of 33 octets"),
        *(
            ((soa(), NS, f"@ 1 NS {name}", soa()), "NS record at the apex")
            for name in (".", "192.0.2.1.", "*.a.", r"a\032b.")
        ),
        ((soa(), NS, f"big 60 TXT {'x' * 200}", soa()), "more than 200 bytes"),
    ],
)
def test_invalid_transfer_is_rejected(lines: Sequence[str], problem: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(copy_module, "MAX_RECORDS", 5)
    monkeypatch.setattr(copy_module, "MAX_ENTRY_BYTES", 200)
    with pytest.raises(REJECTED, match=problem):
        receive(lines)


def test_apex_ns_set_is_limited() -> None:
    servers = [f"@ 1 NS ns{number}." for number in range(64)]
    assert len(build(*servers).name_servers) == 64
    with pytest.raises(InvalidCopyError, match="more than 64 NS records"):
        build(NS, *servers)


BASE = (NS, WWW, "mail 60 MX 1 A.example.net.", "gone 60 TXT x")


def update(*lines: str) -> ZoneCopy:
    return receive(lines, build(*BASE))


def test_diffs_lead_to_the_same_copy_as_a_full_transfer() -> None:
    new_ns, www, mail = "@ 5 NS new.example.net.", "www 900 A 192.0.2.1", "mail 60 MX 2 b.example.net."
    first = (soa(1), NS, WWW, "mail 60 MX 1 a.EXAMPLE.net.", "out.net. 1 TXT x", soa(2), new_ns, www, "brief 1 TXT x")
    second = (soa(2), "brief 1 TXT x", "gone 60 TXT x", soa(3), mail)
    expected = build(new_ns, www, mail, first=soa(3))
    assert update(soa(3), *first, *second, soa(3)) == expected
    assert update(soa(3), new_ns, www, mail, soa(3)) == expected
    assert update(soa(2), soa(1), soa(2), soa(2)) == build(*BASE, first=soa(2))


@pytest.mark.parametrize(
    ("lines", "problem"),
    [
        ((soa(1),), "no newer version"),
        ((soa(3), soa(2)), "differ"),
        ((soa(3), soa(1), soa(2), soa(3)), "does not start"),
        ((soa(2), soa(1), "www 60 A 192.0.2.9", soa(2), soa(2)), "does not have"),
        ((soa(2), soa(1), "@ 60 NS other.", soa(2), soa(2)), "does not have"),
    ],
)
def test_diff_that_does_not_fit_is_rejected(lines: Sequence[str], problem: str) -> None:
    with pytest.raises(REJECTED, match=problem):
        update(*lines)


@pytest.mark.parametrize(("limit", "value"), [("MAX_RECORDS", 5), ("MAX_COPY_BYTES", 300)])
def test_diffs_cannot_grow_a_zone_beyond_the_limits(limit: str, value: int, monkeypatch: pytest.MonkeyPatch) -> None:
    base = build(NS, *(f"h{number} 1 TXT x" for number in range(5)))
    monkeypatch.setattr(copy_module, limit, value)
    with pytest.raises(InvalidCopyError, match="more than"):
        receive((soa(2), soa(1), soa(2), WWW, soa(2)), base)


type Edit = Callable[[dns.message.Message, int], object]


@asynccontextmanager
async def serve(
    messages: Sequence[Sequence[str]], edit: Edit, key: dns.tsig.Key | None = KEY
) -> AsyncIterator[Primary]:
    """Answer with one message for each list of records. `edit` gets each message and its index."""

    async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        query = dns.message.from_wire(await reader.readexactly(int.from_bytes(await reader.readexactly(2))), KEY)
        context = None
        for index, lines in enumerate(messages):
            response = dns.message.make_response(query)
            response.flags |= dns.flags.AA
            response.answer = records(*lines)
            edit(response, index)
            wire = response.to_wire(multi=True, tsig_ctx=context, want_shuffle=False)
            if response.tsig is not None:
                context = response.tsig_ctx
            elif context is not None:
                context.update(wire)
            writer.write(len(wire).to_bytes(2) + wire)
        writer.close()

    async with await asyncio.start_server(handle, "127.0.0.1", 0) as server:
        host, port = server.sockets[0].getsockname()
        yield Primary(Client(host, port, TsigKey.from_dnspython(key) if key else None, system), APEX, Budget(2**20))


TRANSFER = ((soa(), NS), (WWW,), (soa(),))


def unsign(number: int) -> Edit:
    return lambda message, index: setattr(message, "tsig", None if index == number else message.tsig)


@pytest.mark.parametrize(("edit", "key"), [(unsign(9), KEY), (unsign(1), KEY), (unsign(9), None)])
async def test_transfer_spans_messages(edit: Edit, key: dns.tsig.Key | None) -> None:
    async with serve(TRANSFER, edit, key) as primary:
        assert await primary.transfer() == build(NS, WWW)
        assert await primary.transfer(build(NS, first=soa(5))) == build(NS, WWW), "a failed IXFR is followed by AXFR"


@pytest.mark.parametrize(
    ("edit", "problem", "is_denied"),
    [
        (unsign(0), "not signed", True),
        (unsign(2), "not signed", True),
        (lambda message, _: setattr(message, "keyring", dns.tsig.Key("key", b"other")), "invalid signature", True),
        (lambda message, _: message.set_rcode(dns.rcode.REFUSED), "transfer with REFUSED", True),
        (lambda message, _: message.set_rcode(dns.rcode.SERVFAIL), "SERVFAIL", False),
        (lambda message, _: setattr(message, "id", message.id ^ 1), "does not match|signature", None),
        (lambda message, index: index == 2 and message.answer.clear(), "closed the connection", False),
        (lambda message, _: message.answer.clear(), "no records", False),
        (lambda message, _: message.answer.append(dns.rrset.from_text(ORIGIN, 1, "CH", "TXT", "x")), "class", False),
    ],
)
async def test_bad_response_fails_the_transfer(edit: Edit, problem: str, is_denied: bool | None) -> None:
    async with serve(TRANSFER, edit) as primary:
        with pytest.raises(PrimaryError, match=problem) as raised:
            await primary.transfer()
    assert is_denied in (None, raised.value.is_denied)


async def test_endless_response_and_missing_authority_fail(monkeypatch: pytest.MonkeyPatch) -> None:
    async with serve([[soa(7)]], unsign(9)) as primary:
        assert await primary.query_serial() == 7
    for lines, edit in (([NS], unsign(9)), ([soa()], lambda message, _: setattr(message, "flags", dns.flags.QR))):
        async with serve([lines], edit) as primary:
            with pytest.raises(PrimaryError, match="not authoritative"):
                await primary.query_serial()
    monkeypatch.setattr(primary_module, "MAX_TRANSFER_BYTES", 600)
    async with serve(TRANSFER, unsign(9)) as primary:
        with pytest.raises(PrimaryError, match="would exceed"):
            await primary.transfer()


async def test_compressed_names_count_with_their_full_size() -> None:
    name = ".".join(["x" * 60] * 3)
    lines = [f"{name} 1 MX {number} {name}.{DOMAIN}." for number in range(20)]
    async with serve([[soa(), NS, *lines, soa()]], unsign(9)) as primary:
        budget = Budget(8000)
        with pytest.raises(PrimaryError, match="would exceed"):
            await replace(primary, budget=budget).transfer()
    assert budget.used_bytes == 0


@pytest.mark.parametrize(("namespaces", "subject"), [("aaaa", "namespace a"), ("abcd", "all transfers")])
async def test_unfinished_transfers_share_a_budget(
    namespaces: str, subject: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each primary sends about 11 KB and withholds the last SOA, so that only two transfers fit."""
    monkeypatch.setattr(refresher_module, "MAX_NAMESPACE_BYTES", 25_000)
    monkeypatch.setattr(refresher_module, "MAX_ARRIVING_BYTES", 30_000)
    ended: asyncio.Queue[ObjectKey] = asyncio.Queue()
    refresher = Refresher(cast(Any, None), ended.put_nowait, lambda: NOW)

    async def withhold(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        query = dns.message.from_wire(await reader.readexactly(int.from_bytes(await reader.readexactly(2))))
        response = dns.message.make_response(query)
        response.answer = records(soa(), rf"big 1 TYPE65280 \# 10000 {'00' * 10000}")
        writer.write(response.to_wire(prepend_length=True))
        with closing(writer), suppress(OSError):
            await reader.read()

    async with await asyncio.start_server(withhold, "127.0.0.1", 0) as server, asyncio.TaskGroup() as tasks:
        running = tasks.create_task(refresher.controller.run())
        source = Source(DOMAIN, (str(Address(*server.sockets[0].getsockname())),), ("127.0.0.1",), None)
        for number, namespace in enumerate(namespaces):
            zone = ObjectKey(namespace, f"zone-{number}")
            refresher.zones[zone] = RefreshState()
            refresher.track(zone, source, frozenset())
        failures = [refresher.zones[await ended.get()].failure for _ in range(2)]
        running.cancel()
    assert [each is not None and subject in each.message for each in failures] == [True, True]
    assert refresher._arriving.used_bytes == 0


@dataclass
class FakePrimary:
    announced: int
    transferred: int

    async def query_serial(self) -> int:
        return self.announced

    async def transfer(self, _base: ZoneCopy | None = None) -> ZoneCopy:
        return build(NS, WWW, first=soa(self.transferred))


@pytest.mark.parametrize(
    ("announced", "transferred", "has_expired", "expected"),
    [(5, 9, False, 5), (6, 7, False, 7), (4, 4, True, 4), (4, 6, False, None), (6, 4, False, None)],
)
async def test_only_a_greater_serial_replaces_a_valid_copy(
    announced: int, transferred: int, has_expired: bool, expected: int | None
) -> None:
    primary = cast(Primary, FakePrimary(announced, transferred))
    fetching = fetch_latest(primary, build(NS, first=soa(5)), has_expired=has_expired)
    if expected is None:
        with pytest.raises(PrimaryError, match="not greater"):
            await fetching
    else:
        assert (await fetching).serial == expected


@pytest.mark.parametrize(
    ("primaries", "allowed"),
    [
        (["192.0.2.1"], []),
        (["192.0.2.1", "10.0.0.1"], ["192.0.2.0/24"]),
        (["[::ffff:10.0.0.1]:53"], ["::/0"]),
        (["ns.example.net"], ["0.0.0.0/0"]),
        (["127.0.0.1:8080"], ["0.0.0.0/0"]),
        (["0.0.0.0:8080"], ["0.0.0.0/0"]),
        (["169.254.169.254:80"], ["0.0.0.0/0"]),
        (["64:ff9b::10.0.0.1"], ["::/0"]),
    ],
)
def test_only_allowed_primaries_are_contacted(primaries: list[str], allowed: list[str]) -> None:
    assert require_allowed(["192.0.2.1:54", "::1"], ["192.0.2.0/24", "::1"]) == [
        Address("192.0.2.1", 54),
        Address("::1"),
    ]
    with pytest.raises(RefreshError):
        require_allowed(primaries, allowed)


def test_copies_of_a_namespace_share_a_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    small, large = build(NS, WWW), build(NS, WWW, "more 1 TXT x")
    own, neighbor = ObjectKey("team", "own"), ObjectKey("team", "neighbor")
    copies = {own: small, neighbor: small, ObjectKey("team", "new"): None, ObjectKey("other", "own"): large}
    zones = {key: RefreshState(copy=copy) for key, copy in copies.items()}
    monkeypatch.setattr(refresher_module, "MAX_NAMESPACE_BYTES", small.size_bytes + large.size_bytes)
    require_room(zones, own, small, large)

    zones[neighbor].copy = large
    require_room(zones, own, large, large)  # A zone that does not grow stays fresh.
    for current in (None, small):
        with pytest.raises(RefreshError, match="namespace team would exceed"):
            require_room(zones, own, current, large)


async def test_copy_without_room_is_not_kept(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(refresher_module, "MAX_NAMESPACE_BYTES", 1)
    refreshed, zone, state = asyncio.Event(), ObjectKey("team", "own"), RefreshState()
    refresher = Refresher(cast(Any, None), lambda _: refreshed.set(), lambda: NOW)
    refresher.zones[zone] = state
    async with serve(TRANSFER, unsign(9), None) as primary, asyncio.TaskGroup() as tasks:
        running = tasks.create_task(refresher.controller.run())
        refresher.track(zone, Source(DOMAIN, (f"127.0.0.1:{primary.client.port}",), ("127.0.0.1",), None), frozenset())
        await refreshed.wait()
        running.cancel()
    assert state.copy is None
    assert state.failure is not None
    assert "would exceed" in state.failure.message


@pytest.mark.parametrize("edit", [{"name": ""}, {"secret": ""}, {"secret": "hunter2!"}, {"algorithm": "hmac-md5"}])
def test_invalid_key_is_reported_without_its_content(edit: dict[str, str]) -> None:
    def parse(entries: dict[str, str]) -> dns.tsig.Key:
        return parse_key({"data": {k: b64encode(v.encode()) for k, v in entries.items()}}, ObjectKey("a", "b"))

    valid = {"name": "key", "algorithm": "hmac-sha256\n", "secret": b64encode(KEY.secret).decode()}
    assert parse(valid) == KEY
    with pytest.raises(RefreshError, match="Secret a/b must have") as raised:
        parse(valid | edit)
    assert "hunter" not in str(raised.value)


FAILURE = condition_false(Reason.PROVIDER_ACCESS_DENIED, "Refused.")
SPEC = Secondary(primaries=("192.0.2.1:54", "192.0.2.1"))
FRESH = RefreshState(Source(DOMAIN, SPEC.primaries, (), None), build(NS, WWW), NOW, attempted=NOW)


def test_timers_are_bounded() -> None:
    hasty = replace(FRESH, copy=build(NS, first=soa(timers="1 1 1 1")))
    assert (FRESH.delay_s(), hasty.delay_s(), replace(FRESH, failures=30).delay_s()) == (100, 5, 10)
    assert RefreshState(failures=30).delay_s() == 60
    assert hasty.expires == NOW + timedelta(seconds=10)


@pytest.mark.parametrize(
    ("changes", "age_s", "expired", "message"),
    [
        ({}, 999, False, None),
        ({"attempted": None}, 999, False, None),
        ({"failure": FAILURE}, 999, False, "Refused. Serial 1 is served until 2030-01-01T00:16:40Z."),
        ({"failure": FAILURE, "attempted": NOW + timedelta(seconds=1000)}, 1000, True, "Refused. The copy expired"),
        ({"failure": FAILURE}, 1000, None, "Refreshing"),
        ({}, 10**6, None, "Refreshing"),
        ({"source": None, "attempted": None}, 1000, True, "not being refreshed"),
        ({"attempted": None}, 1000, None, "Refreshing"),
        ({"copy": None}, 0, None, "first transfer"),
        ({"copy": None, "failure": FAILURE}, 0, None, "Refused."),
    ],
)
def test_copy_is_served_until_it_expires(
    changes: dict[str, Any], age_s: int, expired: bool | None, message: str | None
) -> None:
    result = follow_primary(
        ObjectKey("team", "copy"), DOMAIN, SPEC, replace(FRESH, **changes), HEADER, NOW + timedelta(seconds=age_s)
    )
    assert (result.problem is None) if message is None else (result.problem and message in result.problem.message)
    assert result.wait_s == (1 if expired is False else None)
    if expired is None:
        assert result.zone is None
        return
    assert result.zone is not None
    assert result.zone.secondary is not None
    assert (result.zone.secondary.expired, result.zone.secondary.primaries) == (expired, ("192.0.2.1",))
    assert (result.zone.header.transfer, result.zone.header.soa.mname) == (HEADER.transfer, "old.example.net")


@pytest.mark.parametrize(
    ("lines", "is_catalog"),
    [
        (("@ 0 NS invalid.", "version 0 TXT 2"), True),
        ((NS, "version 0 TXT 2", "one.zones 0 PTR example.org."), True),
        ((NS, "version 0 TXT 2", WWW), False),
        ((NS, "one.zones 0 PTR example.org."), False),
    ],
)
def test_copy_of_a_catalog_is_recognized(lines: tuple[str, ...], is_catalog: bool) -> None:
    assert build(*lines).is_catalog is is_catalog


def test_conversion_waits_for_every_record_set_and_refuses_a_signed_zone() -> None:
    fields = {"recordSetNamespace": "a", "recordSetName": "b", "observedGeneration": 1, "name": "www", "type": "A"}
    www, copy = UnitRecordSet.model_validate(fields), build(NS, WWW, "ns 60 A 192.0.2.9")
    assert find_conversion_obstacle(copy, [www], HEADER) == ""
    for change in ({"allowed": False}, {"deletion_requested": True}, {"name": "other"}):
        assert "1 record set of it: www A" in find_conversion_obstacle(copy, [www.model_copy(update=change)], HEADER)
    assert "DS record" in find_conversion_obstacle(build(NS, "@ 60 DNSKEY 257 3 13 AQID"), [], HEADER)


def test_only_an_unconverted_secondary_or_a_catalog_is_read_only() -> None:
    forced = SPEC.model_copy(update={"force_conversion": True})
    assert "zone convert" in str(describe_read_only(DOMAIN, SPEC, is_catalog=False))
    assert "catalog" in str(describe_read_only(DOMAIN, None, is_catalog=True))
    assert [describe_read_only(DOMAIN, each, is_catalog=False) for each in (None, forced)] == [None, None]


def test_catalog_lists_each_domain_once_under_a_stable_label() -> None:
    catalog = build_catalog(HEADER, ["a.test", "b.test", "a.test"])
    assert member_id("a.test") == "22a4880d5f861991ec49d9e21ee8df71"
    assert {key.name for key in catalog.entries} == {"version", *(f"{member_id(f'{x}.test')}.zones" for x in "ab")}
    assert [each.name for each in catalog.header.name_servers] == ["invalid"]
