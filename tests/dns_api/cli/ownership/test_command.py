"""Tests for `dns-api ownership` with master files and a BIND server."""

import asyncio
import json
from pathlib import Path

import pytest

from lib.zonemodel.name import Fqdn
from ownership.backends.zone_file import open_zone_file
from ownership.entry import build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from ownership.publish import Publisher
from tests.ownership import golden
from tests.ownership.master_files import CLI, TEXT, at, document, some
from tests.ownership.primary import ZONE, run_primary
from tests.server.transfer.daemon import KEY_LINE
from tests.support.name_servers import HOST

PROD, TEST = OwnerID("prod"), OwnerID("test")


@pytest.fixture
def path(tmp_path: Path) -> Path:
    path = tmp_path / "zone"
    path.write_text(TEXT)
    return path


@pytest.fixture
async def published(path: Path) -> Path:
    backend = open_zone_file(path)
    await Publisher(backend, PROD).publish(some(PROD, 3))
    shared = build_entry(TEST, Fqdn("host-1.example.com"), Member(MemberType.A, "192.0.2.1"))
    await Publisher(backend, TEST).publish(
        [shared, build_entry(TEST, Fqdn("t.example.com"), Member(MemberType.TXT, "a b"))]
    )
    return path


def test_show_lists_owners_and_markers(published: Path) -> None:
    lines = CLI.ok(*at(published, "show")).splitlines()
    assert lines[0].split() == ["OWNER", "REVISION", "ENTRIES", "PAGES", "SUPERSEDED", "DIGEST"]
    assert [line.split()[:5] for line in lines[1:3]] == [["prod", "1", "3", "1", "0"], ["test", "1", "2", "1", "0"]]
    assert "ambiguous" in lines[3]
    assert "record-version is missing" in lines[3]
    assert "marker      _dnsweaver.www.example.com" in lines[4]


def test_show_lists_entries_by_name_or_in_full(published: Path) -> None:
    named = CLI.ok(*at(published, "show", "Host-1.example.com."))
    assert "host-1.example.com   A      prod    192.0.2.1" in named
    assert "host-1.example.com   A      test    192.0.2.1" in named
    assert "host-2" not in named
    everything = CLI.ok(*at(published, "show", "--entries"))
    assert "host-2.example.com" in everything
    assert "t.example.com" in everything


def test_show_json_includes_owners_entries_and_markers(published: Path) -> None:
    found = document(published, "show")
    assert found["zone"] == "example.com"
    assert found["mayDelete"] is True
    assert [(each["owner"], each["revision"], each["entries"]) for each in found["owners"]] == [
        ("prod", 1, 3),
        ("test", 1, 2),
    ]
    assert found["entries"][-1] == {
        "name": "t.example.com",
        "type": "TXT",
        "owner": "test",
        "target": "a b",
        "metadata": {},
    }
    assert found["markers"][0]["unclear"] == "record-version is missing"
    assert found["faults"] == []


def test_show_reports_zone_without_owners(path: Path) -> None:
    assert "example.com: no ownership snapshots" in CLI.ok(*at(path, "show"))


def test_verify_reports_shared_records_and_fails_on_ambiguous_markers(published: Path) -> None:
    result = CLI.run(*at(published, "verify"))
    assert result.code == 1
    assert (
        "ambiguous: UnclearMarker: owner prod: _dnsweaver.old.example.com: record-version is missing" in result.stdout
    )
    assert "note: NotMigrated: owner prod: _dnsweaver.www.example.com is a legacy marker for type A" in result.stdout
    assert "note: Shared: owner prod: host-1.example.com A is also owned by test" in result.stdout
    assert result.stdout.splitlines()[-1] == (
        "example.com: prod with 3 entries, test with 2 entries; 1 ambiguous, 2 notes"
    )


def test_verify_reports_entry_with_invalid_record_data(tmp_path: Path) -> None:
    path = tmp_path / "zone"
    path.write_text(TEXT.split("_dnsweaver", 1)[0])
    odd = build_entry(TEST, Fqdn("www.example.com"), Member(MemberType.A, "192.000.002.001"))
    asyncio.run(Publisher(open_zone_file(path), TEST).publish([odd]))
    result = CLI.run(*at(path, "verify"))
    assert result.code == 1
    output = "UnclearEntry: owner test: the entry for www.example.com A has an invalid target '192.000.002.001'"
    assert result.stdout.splitlines()[0] == f"ambiguous: {output}"


def test_verify_succeeds_for_zone_without_ownership_records(tmp_path: Path) -> None:
    path = tmp_path / "zone"
    path.write_text(TEXT.split("_dnsweaver", 1)[0])
    assert CLI.ok(*at(path, "verify")) == "example.com: no ownership snapshots; 0 ambiguous, 0 notes\n"


def test_commands_exit_1_when_history_is_forked(path: Path) -> None:
    competing = golden.manifest("prod", 2, golden.ONE, [], 0)
    names = [
        golden.ONE.decode(),
        competing.decode(),
        golden.manifest("prod", 2, golden.ONE, [golden.ONE_PAGE], 1).decode(),
    ]
    strings = (" ".join(f'"{text[i : i + 200]}"' for i in range(0, len(text), 200)) for text in names)
    path.write_text(TEXT + "".join(f"_dnsweaver-state TXT {each}\n" for each in strings))
    shown = CLI.run(*at(path, "show"))
    assert shown.code == 1
    assert "ambiguous: CompetingChildren: owner 'prod'" in shown.stdout
    found = document(path, "verify", code=1)
    assert found["ambiguous"] is True
    assert found["findings"][0]["reason"] == "CompetingChildren"
    before = path.read_text()
    for command in ("migrate", "restore"):
        for dry in ([], ["--dry-run"]):
            assert "CompetingChildren" in CLI.fails(*at(path, command, "--owner", "prod", *dry))
    assert path.read_text() == before


def test_migrate_writes_only_without_dry_run(published: Path) -> None:
    before = published.read_text()
    dry_run = CLI.run(*at(published, "migrate", "--owner", "prod", "--dry-run"))
    assert dry_run.code == 1, "an ambiguous marker remains"
    assert "would move 1 marker into the snapshot" in dry_run.stdout
    assert "left undone: 1 marker skipped as ambiguous" in dry_run.stderr
    assert published.read_text() == before
    done = document(published, "migrate", "--owner", "prod", code=1)
    assert (done["dryRun"], done["deleted"], done["left"]) == (False, 1, None)
    assert done["moved"][0]["entry"]["name"] == "www.example.com"
    assert "_dnsweaver.www" not in published.read_text()
    assert len([each for each in document(published, "show")["entries"] if each["owner"] == "prod"]) == 4


def test_migrate_can_be_limited_to_names(published: Path) -> None:
    result = CLI.run(*at(published, "migrate", "--owner", "prod", "--name", "www.example.com"))
    assert (result.code, result.stdout.splitlines()[-1]) == (0, "moved 1 marker into the snapshot")


@pytest.mark.parametrize(
    "args", [("show", "www"), ("migrate", "--owner", "prod", "--name", "www.example.net", "--dry-run")]
)
def test_names_outside_zone_are_rejected(published: Path, args: tuple[str, ...]) -> None:
    result = CLI.run(*at(published, *args))
    assert result.code == 1
    assert "must be fully qualified and within example.com, such as www.example.com" in result.stderr


def test_show_escapes_terminal_control_characters(published: Path) -> None:
    hostile = build_entry(TEST, Fqdn("h.example.com"), Member(MemberType.TXT, "\x1b[2J\nprod 1"))
    asyncio.run(Publisher(open_zone_file(published), TEST).add([hostile]))
    shown = CLI.ok(*at(published, "show", "--entries"))
    assert "\x1b" not in shown
    assert "\\u001b[2J\\nprod 1" in shown


def test_restore_writes_only_without_dry_run(published: Path) -> None:
    before = published.read_text()
    assert "would restore 3 markers" in CLI.ok(*at(published, "restore", "--owner", "prod", "--dry-run"))
    assert published.read_text() == before
    assert len(document(published, "restore", "--owner", "prod")["restored"]) == 3
    assert [each["owner"] for each in document(published, "show")["owners"]] == ["test"]
    assert published.read_text().count("_dnsweaver.host-") == 3


def test_release_writes_only_without_dry_run(published: Path) -> None:
    before = published.read_text()
    dry_run = CLI.run(*at(published, "release", "--owner", "prod", "--dry-run"))
    assert dry_run.code == 0
    assert dry_run.stdout.splitlines()[-2:] == ["would release 3 entries and 2 markers", "DNS records are unchanged"]
    assert "host-2.example.com" in dry_run.stdout
    assert published.read_text() == before
    done = document(published, "release", "--owner", "prod")
    assert (len(done["entries"]), done["deleted"], done["to"], done["left"]) == (3, 2, None, None)
    shown = document(published, "show")
    assert [(each["owner"], each["entries"]) for each in shown["owners"]] == [("prod", 0), ("test", 2)]
    assert "has no owner 'prdo'; known owners: 'prod', 'test'" in CLI.fails(
        *at(published, "release", "--owner", "prdo")
    )


def test_release_transfers_entries_to_new_owner(published: Path) -> None:
    output = CLI.ok(*at(published, "release", "--owner", "test", "--to", "prod")).splitlines()[-2:]
    assert output == ["transferred 2 entries and 0 markers to prod", "DNS records are unchanged"]
    shown = document(published, "show")
    assert [(each["owner"], each["entries"]) for each in shown["owners"]] == [("prod", 4), ("test", 0)]


def test_invalid_arguments_exit_2(path: Path, tmp_path: Path) -> None:
    keys = tmp_path / "keys"
    keys.write_text(KEY_LINE + KEY_LINE.replace("transfer.test", "other.test"))
    cases = {
        ("show",): "specify exactly one",
        ("show", "--zone-file", str(path), "--server", "127.0.0.1"): "specify exactly one",
        ("show", "--server", "127.0.0.1"): "required with --server",
        ("show", "--server", "127.0.0.1:0", "--zone", "example.com"): "server must be HOST[:PORT]",
        ("show", "--server", "127.0.0.1", "--zone", "Example.com"): "must be lowercase",
        (
            "show",
            "--server",
            "127.0.0.1",
            "--zone",
            "example.com",
            "--tsig-keys",
            str(keys),
        ): "with --tsig-key: other.test, transfer.test",
        ("show", "--server", "127.0.0.1", "--zone", "example.com", "--tsig-keys", str(path)): "zone",
        ("migrate", "--zone-file", str(path)): "--owner",
        ("release", "--zone-file", str(path), "--owner", "a", "--to", "a"): "must differ from --owner",
    }
    for args, message in cases.items():
        output = CLI.fails("ownership", *args, code=2)
        assert message in " ".join(output.replace("│", " ").split()), output


def test_unreadable_zone_file_exits_1(tmp_path: Path) -> None:
    assert "error: " in CLI.fails(*at(tmp_path / "absent", "show"))


def test_invalid_owner_id_is_rejected(path: Path) -> None:
    assert "must be printable text without commas" in CLI.fails(*at(path, "restore", "--owner", "a,b"))


@pytest.mark.slow
@pytest.mark.real_process
async def test_commands_work_over_dns_update(tmp_path: Path) -> None:
    keys = tmp_path / "keys"
    keys.write_text(KEY_LINE)
    zone = TEXT.replace("4294967295", "1")
    async with run_primary("bind", tmp_path / "bind", zone) as primary:
        where = ("--zone", str(ZONE), "--server", f"{HOST}:{primary.port}", "--tsig-keys", str(keys))
        done = await asyncio.to_thread(CLI.run, "ownership", "migrate", *where, "--owner", "prod")
        assert done.code == 1, done
        assert "moved 1 marker into the snapshot, but the rest was rejected" in done.stdout
        shown = await asyncio.to_thread(CLI.run, "ownership", "show", *where, "www.example.com", "-o", "json")
        assert [each["target"] for each in json.loads(shown.stdout)["entries"]] == ["192.0.2.1"]
        assert (await asyncio.to_thread(CLI.run, "ownership", "verify", *where)).code == 0
        assert (await asyncio.to_thread(CLI.run, "ownership", "verify", *where, "--markers")).code == 1
        assert (await asyncio.to_thread(CLI.run, "ownership", "restore", *where, "--owner", "prod")).code == 0
        assert await primary.query(golden.WWW[0]) == [golden.WWW[1].encode()]
        assert await primary.query(golden.SHARED_STATE) == []
