"""Tests for zones that dns-api shares with dnsweaver, and for partial transfers."""

import asyncio
import itertools
import json
from pathlib import Path

import dns.asyncquery
import dns.message
import pytest

from lib.zonemodel.name import Fqdn
from ownership.backends.zone_file import open_zone_file
from ownership.codec.snapshot import decode_page
from ownership.entry import ALIAS_KEY, TENANT_KEY, Entry, build_entry, parse_entry, sorted_entries
from ownership.errors import FormatError, OutcomeUnknownError
from ownership.legacy import migrate, restore
from ownership.member import Member, MemberType, proxied_member
from ownership.naming import Layout, OwnerID
from ownership.policy import check_zone_deletion
from ownership.publish import Publisher
from ownership.release import release
from ownership.state import read_state
from ownership.view import read_ownership
from tests.ownership.contract import PROD, TEST, mail_entry, write_standard_snapshot
from tests.ownership.fake_zone import ZONE, FakeBackend, run, run_until
from tests.ownership.master_files import document
from tests.ownership.primary import ZONE_TEXT, is_update, lossy, run_primary
from tests.support.name_servers import HOST
from tests.support.requirements import require_data

ADDRESS = Member(MemberType.A, "192.0.2.1")
WWW = build_entry(PROD, Fqdn(f"www.{ZONE}"), ADDRESS)
LONG = ".".join(["x" * 58] * 4)
UNSUPPORTED = (mail_entry(PROD, ZONE), *(build_entry(PROD, Fqdn(f"{name}.{ZONE}"), ADDRESS) for name in ("0/25", LONG)))
NAME_ONLY = parse_entry(f"_dnsweaver.old.{ZONE}", "heritage=dnsweaver,instance=test")


@pytest.mark.parametrize("enumerates", [True, False])
def test_interrupted_split_keeps_every_entry(enumerates: bool) -> None:
    entries = sorted_entries((WWW, *UNSUPPORTED))
    for steps in itertools.count(1):
        backend = FakeBackend(enumerates=enumerates)
        run(write_standard_snapshot(backend, PROD, *entries))
        finished = run_until(migrate(backend, PROD, ()), steps)
        assert run(read_state(backend, (PROD,))).get_entries(PROD) == entries
        run(migrate(backend, PROD, ()))
        assert run(read_state(backend, (PROD,))).get_entries(PROD) == entries
        pages = [page for name, values in backend.content.texts.items() if name.startswith("_dw-p.") for page in values]
        assert [decode_page(page).entries for page in pages] == [(WWW,)]
        if finished:
            break


@pytest.mark.parametrize("owner", ["env=prod", "x" * 64, "é" * 32])
def test_unsupported_owner_id_can_only_be_renamed(owner: OwnerID) -> None:
    backend, entry = FakeBackend(), mail_entry(owner, ZONE)
    with pytest.raises(FormatError, match="owner ID"):
        run(Publisher(backend, owner).add([entry]))
    run(write_standard_snapshot(backend, owner, entry))
    assert not run(release(backend, owner, (), PROD)).incomplete_reason
    state = run(read_state(backend))
    assert (state.owners, state.exact_entries) == ([PROD], [mail_entry(PROD, ZONE)])


def test_unversioned_entry_affects_only_its_name() -> None:
    backend = FakeBackend()
    run(write_standard_snapshot(backend, TEST, NAME_ONLY))
    run(Publisher(backend, PROD).add([WWW]))
    view = run(read_ownership(backend, PROD))
    assert view.state.may_delete
    assert not view.find_doubt((WWW.fqdn, MemberType.A))
    assert view.find_doubt((NAME_ONLY.fqdn, MemberType.A))
    assert check_zone_deletion(view)


def test_fixture_of_dnsweaver_is_read_and_continued() -> None:
    fixture = json.loads(require_data("dnsweaver/ownership-v1.json").read_text())
    backend, owner = FakeBackend(), OwnerID("fixture")
    for record in fixture["records"]:
        backend.content.put(record["hostname"], record["target"].encode())
    entry = parse_entry(fixture["marker"]["hostname"], fixture["marker"]["target"])

    assert run(read_state(backend)).get_entries(owner) == (entry,)
    assert (entry.fqdn, entry.member, entry.get("note")) == (f"app.{ZONE}", ADDRESS, "golden")
    assert build_entry(owner, entry.fqdn, ADDRESS, {"note": "golden"}) == entry
    run(Publisher(backend, owner).add([build_entry(owner, WWW.fqdn, ADDRESS)]))
    assert entry in run(read_state(backend)).get_entries(owner)


@pytest.mark.parametrize("comment", ["web, prod", "web,", "a,,b", "a,=b", "a,x=1,x=2", "a, record-type=TXT"])
def test_comma_in_a_metadata_value_leaves_the_entry_exact(comment: str) -> None:
    value = (
        f"heritage=dnsweaver,instance=test,comment={comment},record-target=MTkyLjAuMi4x,record-type=A,record-version=2"
    )
    backend = FakeBackend()
    run(write_standard_snapshot(backend, TEST, parse_entry(f"_dnsweaver.m.{ZONE}", value)))

    assert not run(release(backend, TEST, (), PROD)).incomplete_reason
    assert [(each.owner, each.member) for each in run(read_state(backend)).exact_entries] == [(PROD, ADDRESS)]


@pytest.mark.parametrize("member", [proxied_member(MemberType.A), Member(MemberType.TXT, "x" * 801).identity])
def test_entry_without_a_value_goes_only_in_the_extended_snapshot(member: Member) -> None:
    backend, entry = FakeBackend(), build_entry(PROD, WWW.fqdn, member)
    state = run(Publisher(backend, PROD).add([entry])).state

    assert [each.layout for each in state.snapshots.values() if each.snapshot.entries] == [Layout.EXTENDED]
    assert ([each.member for each in state.exact_entries], "record-target" in entry.value) == ([member], False)


@pytest.mark.slow
@pytest.mark.real_process
async def test_commands_transfer_part_of_an_owner_and_keep_unversioned_entries(tmp_path: Path) -> None:
    path = tmp_path / "zone"
    path.write_text(ZONE_TEXT)
    backend, target = open_zone_file(path), Member(MemberType.CNAME, "lb.example.net")
    aliases = [build_entry(PROD, ZONE, target, {ALIAS_KEY: kind}) for kind in ("A", "AAAA")]
    await write_standard_snapshot(backend, PROD, WWW, mail_entry(PROD, ZONE), *aliases)
    await write_standard_snapshot(backend, TEST, NAME_ONLY)

    def check() -> None:
        assert [each["reason"] for each in document(path, "verify", code=1)["findings"]] == [
            "UnclearMarker",
            "Incompatible",
        ]
        transfer = ("release", "--owner", PROD, "--to", TEST, "--name", "Example.com.")
        assert len(document(path, *transfer, "--type", "a")["entries"]) == 1
        assert len(document(path, *transfer)["entries"]) == 2
        assert not document(path, *transfer, code=1)["entries"]
        assert len(document(path, "restore", "--owner", TEST)["restored"]) == 4

    await asyncio.to_thread(check)
    assert (await read_state(backend)).exact_entries == [WWW]
    assert await backend.read_txt(Fqdn(NAME_ONLY.name)) == [NAME_ONLY.value.encode()]


@pytest.mark.slow
@pytest.mark.real_process
async def test_restore_keeps_the_snapshot_until_the_catalog_is_verified(tmp_path: Path) -> None:
    existing = [f"h{number}.{ZONE}" for number in range(99)]
    entries = [
        build_entry(PROD, Fqdn(f"{name}.{ZONE}"), ADDRESS) for name in ("h1", *(f"n{n}.{LONG[20:]}" for n in range(18)))
    ]
    text = f'{ZONE_TEXT}* TXT "wildcard"\n_dnsweaver-catalog-0 TXT {" ".join(existing)}\n'
    async with run_primary("bind", tmp_path / "daemon", text) as primary:
        await Publisher(primary.backend(), PROD).add(entries)
        lost = "request"
        async with lossy(primary.port, lambda wire: lost if is_update(wire) and b"catalog-1" in wire else None) as (
            _,
            port,
        ):
            with pytest.raises(OutcomeUnknownError, match="catalog"):
                await restore(primary.backend(port=port), PROD)
            assert (await read_state(primary.backend())).get_entries(PROD) == sorted_entries(entries)
            lost = "reply"
            assert not (await restore(primary.backend(port=port), PROD)).incomplete_reason
        queries = [dns.message.make_query(f"_dnsweaver-catalog-{index}.{ZONE}", "TXT") for index in range(3)]
        chunks = [(await dns.asyncquery.tcp(each, HOST, 30, primary.port)).answer[0][0].strings for each in queries]
    assert [len(chunk) for chunk in chunks] == [100, 15, 2]
    assert {name.decode() for chunk in chunks for name in chunk} == {*existing, *(each.fqdn for each in entries)}


MX_MARKER = (
    "heritage=dnsweaver,instance=test,record-mx-preference=10,record-target=bXguZXhhbXBsZS5uZXQ,record-type=MX,"
    "record-version=2"
)
NS_MARKER = "heritage=dnsweaver,instance=test,record-target=bnMuZXhhbXBsZS5uZXQ,record-type=NS,record-version=2"
THEIR_ENTRIES = sorted_entries(parse_entry(f"_dnsweaver.lab.{ZONE}", each) for each in (MX_MARKER, NS_MARKER))


def test_transfer_between_instances_keeps_their_mx_format() -> None:
    backend = FakeBackend()
    run(write_standard_snapshot(backend, TEST, *THEIR_ENTRIES))
    run(release(backend, TEST, (), PROD))

    snapshot = run(read_state(backend)).get_snapshot(PROD)
    assert snapshot is not None
    assert [each.value for each in snapshot.entries] == [
        each.replace("=test", "=prod") for each in (MX_MARKER, NS_MARKER)
    ]


@pytest.mark.parametrize("entry", THEIR_ENTRIES, ids=["MX", "NS"])
def test_entry_that_dns_api_recovers_leaves_the_standard_snapshot(entry: Entry) -> None:
    recovered = entry.with_metadata({TENANT_KEY: "0" * 20})

    assert (entry.layout, recovered.layout) == (Layout.STANDARD, Layout.EXTENDED)
    assert recovered == build_entry(TEST, entry.fqdn, entry.member, {TENANT_KEY: "0" * 20})


def test_interrupted_return_from_the_extended_snapshot_keeps_every_entry(monkeypatch: pytest.MonkeyPatch) -> None:
    for steps in itertools.count(1):
        backend = FakeBackend()
        with monkeypatch.context() as patch:  # Where `migrate` of version 0.3.0 put these entries.
            patch.setattr(Entry, "layout", property(lambda _: Layout.EXTENDED))
            run(Publisher(backend, TEST).add(THEIR_ENTRIES))
        finished = run_until(migrate(backend, TEST, ()), steps)
        assert run(read_state(backend)).get_entries(TEST) == THEIR_ENTRIES
        if not finished:
            run(migrate(backend, TEST, ()))
        snapshots = run(read_state(backend)).snapshots
        assert snapshots[TEST, Layout.STANDARD].snapshot.entries == THEIR_ENTRIES
        assert snapshots[TEST, Layout.EXTENDED].snapshot.entries == ()
        if finished:
            break
