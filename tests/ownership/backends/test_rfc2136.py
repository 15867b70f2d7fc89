"""Tests for the DNS UPDATE backend against BIND and Knot."""

import asyncio
import inspect
import itertools
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import dns.tsig
import pytest

from lib.zonemodel.name import Fqdn
from ownership.backends.rfc2136 import Rfc2136Backend
from ownership.entry import Entry, build_entry, sorted_entries
from ownership.errors import ConflictError, OutcomeUnknownError, RejectedError, UnavailableError
from ownership.legacy import migrate, parse_markers, restore
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from ownership.publish import Publisher
from ownership.state import read_state
from ownership.view import read_ownership
from tests.ownership import golden
from tests.ownership.primary import KINDS, ZONE, Primary, is_update, lossy, run_primary
from tests.server.transfer.daemon import ALGORITHM, KEY, KEY_NAME
from tools.ports import free_port

pytestmark = pytest.mark.real_process  # Runs BIND and Knot.

PROD, TEST = OwnerID("prod"), OwnerID("test")


@pytest.fixture(params=KINDS)
async def primary(request: pytest.FixtureRequest, tmp_path: Path) -> AsyncIterator[Primary]:
    async with run_primary(request.param, tmp_path / "daemon") as running:
        yield running


def make_entries(owner: OwnerID, count: int, start: int = 0) -> tuple[Entry, ...]:
    """Build entries of about 45 compressed octets each."""

    def one(number: int) -> Entry:
        return build_entry(owner, Fqdn(f"host-{number:04}.{ZONE}"), Member(MemberType.TXT, golden.sha(b"%d" % number)))

    return sorted_entries(map(one, range(start, start + count)))


async def published_entries(primary: Primary, owner: OwnerID) -> tuple[Entry, ...]:
    snapshot = (await read_state(primary.backend(), (owner,))).get_snapshot(owner)
    return snapshot.entries if snapshot is not None else ()


async def test_published_snapshot_is_visible_to_dns_queries(primary: Primary) -> None:
    owned = make_entries(PROD, 300)
    commit = await Publisher(primary.backend(), PROD).publish(owned)
    assert commit.snapshot is not None
    assert len(commit.snapshot.pages) > 4
    assert await primary.query(golden.SHARED_STATE) == [commit.snapshot.encoded.value]
    for page in commit.snapshot.pages:
        assert await primary.query(golden.page_at("prod", page.value)) == [page.value]
    assert await published_entries(primary, PROD) == owned


@pytest.mark.slow
async def test_publish_deletes_superseded_revisions(primary: Primary) -> None:
    publisher = Publisher(primary.backend(), PROD)
    first = await publisher.publish(make_entries(PROD, 100))
    second = await publisher.publish(make_entries(PROD, 100, 40))
    assert first.snapshot is not None
    assert second.snapshot is not None
    assert second.cleanup.incomplete_reason == ""
    assert await primary.query(golden.SHARED_STATE) == [second.snapshot.encoded.value]
    kept = {page.digest for page in second.snapshot.pages}
    for page in first.snapshot.pages:
        there = await primary.query(golden.page_at("prod", page.value))
        assert there == ([page.value] if page.digest in kept else [])
    emptied = await publisher.remove(make_entries(PROD, 100, 40))
    assert emptied.snapshot is not None
    assert await primary.query(golden.SHARED_STATE) == [emptied.snapshot.encoded.value]


@pytest.mark.slow
async def test_owners_can_publish_concurrently(primary: Primary) -> None:
    owners = [PROD, TEST, OwnerID("")]
    for turn in range(3):
        wanted = {owner: make_entries(owner, 40, 10 * turn) for owner in owners}
        commits = await asyncio.gather(
            *(Publisher(primary.backend(), owner).publish(wanted[owner]) for owner in owners)
        )
        assert [commit.cleanup.incomplete_reason for commit in commits] == [""] * 3
        for owner in owners:
            assert await published_entries(primary, owner) == wanted[owner]
    assert len(await primary.query(golden.SHARED_STATE)) == 3


async def test_add_conflicts_when_read_is_stale(primary: Primary) -> None:
    backend = primary.backend()
    name = Fqdn(golden.SHARED_STATE)
    await backend.add_txt(name, b"one", [])
    with pytest.raises(ConflictError):
        await backend.add_txt(name, b"two", [])
    await backend.add_txt(name, b"one", [])
    await backend.add_txt(name, b"two", [b"one"])
    await backend.delete_txt(name, b"one")
    await backend.delete_txt(name, b"one")
    assert await backend.read_txt(name) == [b"two"]


async def test_only_one_concurrent_add_succeeds(primary: Primary) -> None:
    name = Fqdn(golden.SHARED_STATE)
    writes = (primary.backend().add_txt(name, b"value %d" % number, []) for number in range(6))
    results = await asyncio.gather(*writes, return_exceptions=True)
    assert sum(end is None for end in results) == 1
    assert {type(end) for end in results if end is not None} == {ConflictError}
    assert len(await primary.query(golden.SHARED_STATE)) == 1


@pytest.mark.parametrize("what", ["reply", "request"])
@pytest.mark.slow
async def test_unanswered_update_is_verified_by_reading_back(primary: Primary, what: str) -> None:
    """A lost reply is handled transparently. A lost request fails the publish, which succeeds on retry."""
    owned = make_entries(PROD, 100)
    numbers = itertools.count()
    async with lossy(primary.port, lambda request: what if is_update(request) and next(numbers) < 3 else None) as (
        link,
        port,
    ):
        publisher = Publisher(primary.backend(port=port), PROD)
        if what == "reply":
            assert (await publisher.publish(owned)).changed
        else:
            for _ in range(3):
                with pytest.raises(OutcomeUnknownError):
                    await publisher.publish(owned)
            assert await published_entries(primary, PROD) == ()
            await publisher.publish(owned)
    assert link.lost == (1 if what == "reply" else 3)
    assert await published_entries(primary, PROD) == owned


@pytest.mark.slow
async def test_snapshot_with_maximum_entries_can_be_published(primary: Primary) -> None:
    member = Member(MemberType.CNAME, "ingress.example.net")
    owned = sorted_entries(build_entry(PROD, Fqdn(f"host-{number:05}.{ZONE}"), member) for number in range(16_384))
    commit = await Publisher(primary.backend(), PROD).publish(owned)
    assert await published_entries(primary, PROD) == owned
    changed = await Publisher(primary.backend(), PROD).remove(owned[5_000:5_001])
    assert (changed.pages_written, changed.pages_kept + 1) == (1, commit.pages_written)


class CancellingBackend:
    """A backend wrapper that raises CancelledError after the server has handled the given call number."""

    def __init__(self, backend: Rfc2136Backend, number: int) -> None:
        self._backend = backend
        self._left = number

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._backend, name)
        if not inspect.iscoroutinefunction(value):
            return value

        async def call(*arguments: Any) -> Any:
            result = await value(*arguments)
            self._left -= 1
            if self._left < 0:
                raise asyncio.CancelledError
            return result

        return call


@pytest.mark.slow
async def test_cancelled_publish_can_be_retried(primary: Primary) -> None:
    """Cancel after various backend calls while another owner publishes."""
    previous: tuple[Entry, ...] = ()
    for number in range(0, 36, 4):
        owned = make_entries(PROD, 60, number)
        theirs = Publisher(primary.backend(), TEST).publish(make_entries(TEST, 20, number))
        cut: Any = CancellingBackend(primary.backend(), number)
        results = await asyncio.gather(Publisher(cut, PROD).publish(owned), theirs, return_exceptions=True)
        assert not isinstance(results[1], BaseException)
        assert await published_entries(primary, PROD) in (previous, owned)
        await Publisher(primary.backend(), PROD).publish(owned)
        assert await published_entries(primary, PROD) == owned
        assert await published_entries(primary, TEST) == make_entries(TEST, 20, number)
        previous = owned
    assert len(await primary.query(golden.SHARED_STATE)) == 2


@pytest.mark.slow
async def test_markers_are_migrated_and_restored(primary: Primary) -> None:
    backend = primary.backend()
    owned = make_entries(PROD, 12)
    foreign = [(owned[0].name, "heritage=dnsweaver"), (owned[0].name, golden.marker("test", "A", "192.0.2.1"))]
    for name, value in [*((entry.name, entry.value) for entry in owned), *foreign]:
        await backend.add_txt(Fqdn(name), value.encode(), await backend.read_txt(Fqdn(name)))
    done = await migrate(backend, PROD, parse_markers(await backend.list_markers()))
    assert (done.deleted, done.incomplete_reason) == (12, "")
    assert await published_entries(primary, PROD) == owned
    assert sorted(await primary.query(owned[0].name)) == sorted(value.encode() for _, value in foreign)
    assert await primary.query(owned[1].name) == []
    back = await restore(backend, PROD)
    assert (back.entries, back.incomplete_reason) == (owned, "")
    assert await primary.query(golden.SHARED_STATE) == []
    for entry in owned:
        assert entry.value.encode() in await primary.query(entry.name)
    assert {each.owner for each in parse_markers(await backend.list_markers())} == {"prod", "test", ""}


@pytest.mark.slow
async def test_wildcard_txt_is_not_read_as_ownership_data(tmp_path: Path) -> None:
    for kind in KINDS:
        zone = f'$ORIGIN {ZONE}.\n$TTL 60\n@ SOA ns h 1 1 1 1 1\n@ NS ns\nns A 192.0.2.1\n* TXT "for all"\n*.sub TXT "more"\n'
        async with run_primary(kind, tmp_path / kind, zone) as primary:
            assert await primary.query(golden.SHARED_STATE) == [b"for all"]
            await Publisher(primary.backend(), PROD).publish(make_entries(PROD, 5))
            assert await published_entries(primary, PROD) == make_entries(PROD, 5)
            found = await read_ownership(primary.backend(), PROD, [Fqdn(f"x.sub.{ZONE}"), Fqdn(f"host-0001.{ZONE}")])
            assert found.state.may_delete
            assert (Fqdn(f"host-0001.{ZONE}"), MemberType.TXT) in found.published


@pytest.mark.slow
async def test_differently_split_txt_values_are_read_and_deleted(tmp_path: Path) -> None:
    text = golden.EMPTY.decode()
    halves = f'"{text[:40]}" "{text[40:]}"'
    zone = f"$ORIGIN {ZONE}.\n$TTL 60\n@ SOA ns h 1 1 1 1 1\n@ NS ns\nns A 192.0.2.1\n_dnsweaver-state TXT {halves}\n"
    for kind in KINDS:
        async with run_primary(kind, tmp_path / kind, zone) as primary:
            commit = await Publisher(primary.backend(), PROD).publish(make_entries(PROD, 1))
            assert commit.snapshot is not None
            assert commit.snapshot.encoded.manifest.previous == golden.sha(golden.EMPTY)
            assert await primary.query(golden.SHARED_STATE) == [commit.snapshot.encoded.value]


async def test_requests_without_valid_tsig_are_rejected(primary: Primary) -> None:
    name = Fqdn(golden.SHARED_STATE)
    with pytest.raises(RejectedError, match=r"REFUSED|NOTAUTH"):
        await primary.backend(key=None).add_txt(name, b"x", [])
    with pytest.raises(RejectedError):
        await primary.backend(key=None).list_markers()
    wrong = dns.tsig.Key(KEY_NAME, "d3Jvbmcgc2VjcmV0IG9mIHNvbWVib2R5IGVsc2U=", ALGORITHM)
    with pytest.raises((RejectedError, UnavailableError)):
        await primary.backend(key=wrong).add_txt(name, b"x", [])
    assert await primary.query(golden.SHARED_STATE) == []


async def test_reading_name_outside_zone_raises_error(primary: Primary) -> None:
    with pytest.raises((RejectedError, UnavailableError)):
        await primary.backend().read_txt(Fqdn("www.example.net"))


async def test_unreachable_server_raises_unavailable_error() -> None:
    backend = Primary(free_port(), None).backend(KEY)  # type: ignore[arg-type]  # nothing runs
    with pytest.raises(UnavailableError):
        await read_state(backend)
    with pytest.raises(UnavailableError):
        await backend.add_txt(Fqdn(golden.SHARED_STATE), b"x", [])
