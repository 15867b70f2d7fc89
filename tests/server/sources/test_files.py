"""A master file either loads or is rejected with an error, and never affects other zones."""

from contextlib import suppress
from pathlib import Path
from random import Random

import dns.flags
import dns.message
import dns.query
import pytest

from lib.zonemodel.zonefile.reader import ZoneFileError
from server.config import ZoneFile
from server.sources.files import read_zone
from server.zone.validation import InvalidZoneError
from tests.effort import effort, vary_seed
from tests.server.threaded_server import ThreadedServer, config, run_in_thread
from tests.server.zone_strategy import MASTER_FILE_TOKENS

HEAD = "$TTL 60\n@ SOA ns host 1 2 3 4 5\n@ NS ns\n"
LINES = [
    *("x LOC 1 N 1 E 2m 1m", "x URI 1 1 a", "x HTTPS 0 a port=1", "x SVCB 1 . alpn=h2", "x MB \\# 1 00"),
    *("x MINFO a b", "x DOA 1 1 1 a -", "x NXT a A", "x APL 1:192.0.2.0/24", "x SRV 1 1 1 a", "x CAA 0 a b"),
    *("@ RRSIG A 13 2 60 20300101000000 1 1 a AAAA", "@ NSEC3PARAM 1 0 1 -", "x NSEC a A", "x 60 IN MX 1 a"),
    *("x NAPTR 1 1 a b c .", "x WKS 192.0.2.1 6 25", "$GENERATE 1-2 a$ TXT ${1,2}", "$INCLUDE a b", "$TTL 1"),
]


def ask(server: ThreadedServer, name: str, qtype: str) -> dns.message.Message:
    return dns.query.tcp(dns.message.make_query(name, qtype), "127.0.0.1", 30, server.server.addresses[0].port)


@pytest.mark.slow
@pytest.mark.pure_python
def test_mutated_records_raise_only_zone_errors(tmp_path: Path) -> None:
    random, path = Random(vary_seed(0)), tmp_path / "zone"
    for _ in range(effort(500, full=50_000)):
        tokens = random.choice(LINES).split()
        tokens[random.randrange(len(tokens))] = random.choice(MASTER_FILE_TOKENS)
        path.write_text(HEAD + " ".join(tokens), encoding="utf-8", errors="surrogateescape")
        with suppress(ZoneFileError, InvalidZoneError):
            read_zone(ZoneFile(path, "z.test"))


@pytest.mark.parametrize("line", ["x LOC 1 N 1 E -200000m", "x MB \\# 1 05", "x URI 1 1", "$INCLUDE \0"])
def test_invalid_record_does_not_stop_other_zones_from_reloading(tmp_path: Path, line: str) -> None:
    bad, good = files = tuple(ZoneFile(tmp_path / name, name) for name in ("bad.test", "good.test"))
    for file in files:
        file.path.write_text(HEAD)
    with run_in_thread(config(zone_files=files)) as server:
        bad.path.write_text(f"{HEAD}{line}\n")
        good.path.write_text(HEAD + "new A 192.0.2.1\n")
        server.reload()
        assert server.server.zone_files.broken[bad].startswith(f"{bad.path}:4: ")
        assert ask(server, "new.good.test", "A").answer


@pytest.mark.parametrize(
    ("text", "error"),
    [
        (HEAD + "www A 192.0.2.300", "zone:4: .*one IPv4 address"),
        (HEAD + "www NONSENSE x", "zone:4: .*record type 'NONSENSE'"),
        (HEAD + "www CNAME a\nwww CNAME b", "zone:5: .*second CNAME"),
        (HEAD + "old DNAME a\nold DNAME b", "zone:5: .*second DNAME"),
        (HEAD + "www A 192.0.2.1\nwww CNAME ns", "cannot have both CNAME and A"),
        (HEAD + "@ CNAME elsewhere.example.", "cannot have both CNAME and NS"),
        (HEAD + "old DNAME ns\nx.old A 192.0.2.1", "below the DNAME record of old.z.test"),
        ("www 60 A 192.0.2.1", "no SOA record"),
        ("; nothing", "no SOA record"),
    ],
)
def test_invalid_file_is_rejected_with_the_reason(tmp_path: Path, text: str, error: str) -> None:
    path = tmp_path / "zone"
    path.write_text(text + "\n")
    with pytest.raises((ZoneFileError, InvalidZoneError), match=error):
        read_zone(ZoneFile(path, "z.test"))


def test_oversized_rrset_fails_only_its_own_queries(tmp_path: Path) -> None:
    path = tmp_path / "zone"
    path.write_text(f"{HEAD}$GENERATE 1-300 big TXT ${'x' * 250}\nbig A 192.0.2.1\nalias CNAME big\n")
    with run_in_thread(config(zone_files=(ZoneFile(path, "z.test"),))) as server:
        for name in ("big.z.test", "alias.z.test"):
            assert ask(server, name, "A").answer
            reply = ask(server, name, "TXT")
            assert reply.flags & dns.flags.TC
            assert not reply.answer


def test_zone_directory_follows_added_renamed_and_removed_files(tmp_path: Path) -> None:
    directory = tmp_path / "zones"
    directory.mkdir()
    for name in ("a.test.zone", "b.test.zone", ".hidden.zone", "notes.txt"):
        (directory / name).write_text(HEAD)
    (directory / "old.zone").write_text(f"$ORIGIN c.test.\n{HEAD}")
    with run_in_thread(config(zone_files=(), zone_dirs=(directory,))) as server:

        def reload() -> tuple[str, set[str]]:
            server.reload()
            served = "".join(name for name in "abcd" if ask(server, f"{name}.test", "SOA").answer)
            return served, {file.path.name for file in server.server.zone_files.broken}

        assert reload() == ("abc", set())
        (directory / "a.test.zone").unlink()
        (directory / "b.test.zone").write_text("invalid")
        (directory / "old.zone").rename(directory / "new.zone")
        (directory / "d.test.zone").write_text(HEAD)
        assert reload() == ("bcd", {"b.test.zone"})
        (directory / "b.test.zone").unlink()
        (directory / "copy.zone").write_text(f"$ORIGIN d.test.\n{HEAD}")
        assert reload() == ("cd", {"copy.zone"})
        directory.rename(tmp_path / "unmounted")
        served, broken = reload()
        assert served == "cd"
        assert "zones" in broken
