"""Contract tests for ownership backends.

Subclass `BackendContract` and provide a `backend` fixture for a zone with no ownership records.
"""

from contextlib import suppress

from lib.zonemodel.name import Fqdn
from ownership.backends.protocol import Backend, TxtRecord, delete_all_and_verify
from ownership.codec.snapshot import next_snapshot
from ownership.entry import Entry, build_entry, sorted_entries
from ownership.errors import ConflictError, HistoryChangedError
from ownership.legacy import migrate, parse_markers, restore
from ownership.member import Member, MemberType
from ownership.naming import Layout, OwnerID, owner_state_name, page_name, shared_state_name
from ownership.publish import Publisher
from ownership.state import read_state
from ownership.view import read_ownership
from tests.ownership import golden

PROD, TEST = OwnerID("prod"), OwnerID("test")


async def lose_page(backend: Backend, owner: OwnerID, digest: str) -> None:
    """Delete a page behind its owner's back."""
    name = page_name(backend.zone, owner, digest)
    await delete_all_and_verify(backend, [TxtRecord(name, value) for value in await backend.read_txt(name)])


def sample_entries(backend: Backend, owner: OwnerID, count: int) -> tuple[Entry, ...]:
    def one(number: int) -> Entry:
        return build_entry(
            owner, Fqdn(f"host-{number:03}.{backend.zone}"), Member(MemberType.TXT, golden.sha(b"%d" % number))
        )

    return sorted_entries(map(one, range(count)))


async def write_standard_snapshot(backend: Backend, owner: OwnerID, *entries: Entry) -> None:
    """Store any entries in a standard snapshot, as another writer might."""
    snapshot = next_snapshot(None, owner, entries, backend.txt_value_bytes)
    for page in snapshot.pages:
        await backend.add_txt(page_name(backend.zone, owner, page.digest), page.value, ())
    await backend.add_txt(owner_state_name(backend.zone, owner), snapshot.encoded.value, ())


def mail_entry(owner: OwnerID, zone: str) -> Entry:
    return build_entry(owner, Fqdn(zone), Member(MemberType.MX, "10 mx.example.net"))


class BackendContract:
    """Tests that every Backend implementation must pass."""

    async def test_missing_name_reads_as_empty(self, backend: Backend) -> None:
        assert list(await backend.read_txt(Fqdn(f"absent.{backend.zone}"))) == []
        assert list(await backend.list_states((PROD,))) == []

    async def test_maximum_size_value_round_trips(self, backend: Backend) -> None:
        name = owner_state_name(backend.zone, PROD)
        value = b"dnsweaver-state=v1:" + b"Az09-_" * 600
        value = value[: backend.txt_value_bytes]
        await backend.add_txt(name, value, ())
        assert list(await backend.read_txt(name)) == [value]
        assert [(text.name, text.value) for text in await backend.list_states((PROD,))] == [(name, value)]

    async def test_name_stores_multiple_values(self, backend: Backend) -> None:
        name = shared_state_name(backend.zone)
        await backend.add_txt(name, b"one", ())
        await backend.add_txt(name, b"two", (b"one",))
        assert sorted(await backend.read_txt(name)) == [b"one", b"two"]
        await backend.delete_txt(name, b"one")
        assert list(await backend.read_txt(name)) == [b"two"]
        await backend.delete_txt(name, b"two")
        assert list(await backend.read_txt(name)) == []

    async def test_add_and_delete_are_idempotent(self, backend: Backend) -> None:
        name = shared_state_name(backend.zone)
        await backend.add_txt(name, b"one", ())
        await backend.add_txt(name, b"one", ())
        await backend.add_txt(name, b"one", (b"one",))
        assert list(await backend.read_txt(name)) == [b"one"]
        await backend.delete_txt(name, b"two")
        await backend.delete_txt(name, b"one")
        await backend.delete_txt(name, b"one")
        assert list(await backend.read_txt(name)) == []

    async def test_add_never_overwrites_concurrent_value(self, backend: Backend) -> None:
        """A write based on a stale read must either conflict or keep both values."""
        name = shared_state_name(backend.zone)
        await backend.add_txt(name, b"theirs", ())
        try:
            await backend.add_txt(name, b"ours", ())
        except ConflictError:
            assert list(await backend.read_txt(name)) == [b"theirs"]
        else:
            assert sorted(await backend.read_txt(name)) == [b"ours", b"theirs"]

    async def test_unicode_quotes_and_backslashes_round_trip(self, backend: Backend) -> None:
        name = Fqdn(f"_dnsweaver.www.{backend.zone}")
        value = 'heritage=dnsweaver,note="a\\b"; é'.encode()
        await backend.add_txt(name, value, ())
        assert list(await backend.read_txt(name)) == [value]
        assert [(text.name, text.value) for text in await backend.list_markers()] == [(name, value)]
        await backend.delete_txt(name, value)
        assert list(await backend.list_markers()) == []

    async def test_lookup_reflects_added_and_removed_entries(self, backend: Backend) -> None:
        await Publisher(backend, PROD).add(sample_entries(backend, PROD, 60))
        await Publisher(backend, TEST).add(sample_entries(backend, TEST, 5))
        commit = await Publisher(backend, PROD).remove(sample_entries(backend, PROD, 50))
        assert commit.cleanup.incomplete_reason == ""
        view = await read_ownership(backend, PROD)
        assert view.state.may_delete
        ours, theirs, free = ((Fqdn(f"host-{each:03}.{backend.zone}"), MemberType.TXT) for each in (55, 1, 20))
        assert [key in view.published for key in (ours, theirs, free)] == [True, False, False]
        assert [view.other_owners_at(key[0]) for key in (ours, theirs, free)] == [(), (TEST,), ()]

    async def test_revision_from_an_outdated_state_keeps_the_other_writers_entries(self, backend: Backend) -> None:
        first, second, third = sample_entries(backend, PROD, 3)
        outdated = (await Publisher(backend, PROD).add([first])).state
        await Publisher(backend, PROD).add([second])
        with suppress(HistoryChangedError):
            await Publisher(backend, PROD).update([third], (), outdated)
        assert {first, second} <= set((await read_state(backend, (PROD,))).get_entries(PROD))

    async def test_lost_page_is_repaired_by_the_next_revision(self, backend: Backend) -> None:
        entries = sample_entries(backend, PROD, 3)
        snapshot = (await Publisher(backend, PROD).add(entries)).snapshot
        assert snapshot is not None
        await lose_page(backend, PROD, snapshot.pages[0].digest)
        damaged = await read_state(backend, (PROD,))
        await Publisher(backend, PROD).update(entries, (), damaged.for_repair(PROD))
        state = await read_state(backend, (PROD,))
        assert (state.get_entries(PROD), len(state.listing)) == (sorted_entries(entries), 1)
        assert state.snapshots[PROD, Layout.STANDARD].chain.selected.manifest.revision == 2

    async def test_markers_can_be_migrated_and_restored(self, backend: Backend) -> None:
        wild = build_entry(PROD, Fqdn(f"*.apps.{backend.zone}"), Member(MemberType.CNAME, "ingress.example.net"))
        entries = (wild, mail_entry(PROD, backend.zone), *sample_entries(backend, PROD, 3))
        for entry in entries:
            await backend.add_txt(Fqdn(entry.name), entry.value.encode(), ())
        done = await migrate(backend, PROD, parse_markers(await backend.list_markers()))
        assert (done.deleted, done.incomplete_reason) == (5, "")
        assert list(await backend.list_markers()) == []
        assert (await read_state(backend, (PROD,))).get_entries(PROD) == sorted_entries(entries)
        assert (await restore(backend, PROD)).incomplete_reason == ""
        assert list(await backend.list_states((PROD,))) == []
        assert {text.value for text in await backend.list_markers()} == {entry.value.encode() for entry in entries}

    async def test_published_values_respect_size_limit(self, backend: Backend) -> None:
        commit = await Publisher(backend, PROD).publish(sample_entries(backend, PROD, 150))
        assert commit.snapshot is not None
        for page in commit.snapshot.pages:
            assert len(page.value) <= backend.txt_value_bytes
        assert len(commit.snapshot.encoded.value) <= backend.txt_value_bytes
