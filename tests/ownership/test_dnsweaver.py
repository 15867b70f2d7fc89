"""Tests for zones that dns-api shares with dnsweaver, and for partial transfers."""

from __future__ import annotations

import asyncio
import itertools
from pathlib import Path

import dns.asyncquery
import dns.message
import pytest

from ownership.backends.zone_file import open_zone_file
from ownership.codec.snapshot import decode_page
from ownership.entry import build_entry, parse_entry, sorted_entries
from ownership.errors import FormatError, OutcomeUnknownError
from ownership.legacy import migrate, restore
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from ownership.policy import ALIAS_METADATA_KEY, Outcome, check_zone_deletion
from ownership.publish import Publisher
from ownership.release import release
from ownership.state import read_state
from ownership.view import OwnerKind, read_ownership
from tests.ownership.contract import PROD, TEST, mail_entry, write_standard_snapshot
from tests.ownership.fake_zone import ZONE, FakeBackend, run, run_until
from tests.ownership.primary import ZONE_TEXT, is_update, lossy, run_primary
from tests.ownership.test_command import document
from tests.support.name_servers import HOST
from zonemodel.name import Fqdn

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
    assert (state.owners, state.claims) == ([PROD], [mail_entry(PROD, ZONE)])


def test_unversioned_entry_affects_only_its_name() -> None:
    backend = FakeBackend()
    run(write_standard_snapshot(backend, TEST, NAME_ONLY))
    run(Publisher(backend, PROD).add([WWW]))
    view = run(read_ownership(backend, PROD))
    assert view.may_delete
    assert not view.lookup(WWW.fqdn, MemberType.A).ambiguity
    assert view.lookup(NAME_ONLY.fqdn, MemberType.A).owner_kind is OwnerKind.AMBIGUOUS
    assert check_zone_deletion(view).outcome is Outcome.FREEZE


@pytest.mark.slow
@pytest.mark.real_process
async def test_commands_transfer_part_of_an_owner_and_keep_unversioned_entries(tmp_path: Path) -> None:
    path = tmp_path / "zone"
    path.write_text(ZONE_TEXT)
    backend, target = open_zone_file(path), Member(MemberType.CNAME, "lb.example.net")
    aliases = [build_entry(PROD, ZONE, target, {ALIAS_METADATA_KEY: kind}) for kind in ("A", "AAAA")]
    await write_standard_snapshot(backend, PROD, WWW, mail_entry(PROD, ZONE), *aliases)
    await write_standard_snapshot(backend, TEST, NAME_ONLY)

    def check() -> None:
        assert [each["reason"] for each in document(path, "verify", code=1)["findings"]] == [
            "UnclearMarker",
            "Incompatible",
        ]
        transfer = ("release", "--owner", PROD, "--to", TEST, "--name", "Example.com.")
        assert len(document(path, *transfer, "--type", "a")["claims"]) == 1
        assert len(document(path, *transfer)["claims"]) == 2
        assert not document(path, *transfer, code=1)["claims"]
        assert len(document(path, "restore", "--owner", TEST)["restored"]) == 4

    await asyncio.to_thread(check)
    assert (await read_state(backend)).claims == [WWW]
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
