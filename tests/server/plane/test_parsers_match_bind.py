"""Generated zone files have the same records for the Python parser, the Rust parser and BIND."""

import subprocess
from pathlib import Path
from random import Random

import dns.zone
import pytest

from lib.zonemodel.zonefile.codec import read_zone_file
from tests.effort import effort, vary_seed
from tests.support.requirements import require, require_native

# ruff: noqa: E402
require_native()

from lib.zonemodel.zonefile.reader import parse_entry
from server._native import BulkZone
from server.plane.index import NativeIndex

pytestmark = pytest.mark.real_process

SOA = "SOA ns.example.net. admin.example.net. 1 7200 900 1209600"
# The Rust parser leaves the last two to Python.
DATA = ("A 192.0.2.{}", "AAAA 2001:db8::{}", 'TXT "t {}"', "MX {} mail", "AFSDB {} db", "TYPE65280 \\# 1 {}")


def generate_entries(random: Random, prefix: str, directory: Path) -> list[str]:
    """Return directives and records. One record set states no two different TTLs, where we use the lowest by design."""
    lines = []
    for number in range(random.randint(1, 8)):
        name, ttl = f"{prefix}{number}", random.choice(("0", "30", "604800", "2h"))
        match random.randrange(12):
            case 0:
                lines.append(f"$TTL {ttl}")
            case 1:
                lines.append(f"$ORIGIN {random.choice(('z.test.', 'sub.z.test.', 'lab'))}")
            case 2:
                lines.append(f"$GENERATE 1-2 {name}-$ {random.choice(('', ttl))} A 192.0.2.$")
            case 3 if len(prefix) < 4:
                (directory / "parts" / name).write_text("\n".join(generate_entries(random, f"{name}i", directory)))
                lines.append(f"$INCLUDE parts/{name} {random.choice(('', 'in'))}")
            case _:
                lines += generate_name(random, name)
    return [*lines, ""]


def generate_name(random: Random, name: str) -> list[str]:
    lines, seen = [], set()
    for index in range(random.randint(1, 4)):
        data, ttl = random.choice(DATA), random.choice(("", "", "5", "1200", "1d"))
        ttl = "" if data in seen else ttl
        seen.add(data)
        owner = random.choice((name, "")) if index else name
        lines.append(f"{owner} {random.choice((ttl, f'{ttl} IN', f'IN {ttl}'))} {data.format(10 + index)}")
    return lines


def compile_with_bind(path: Path) -> set[tuple]:
    command = ["named-compilezone", "-q", "-i", "none", "-k", "ignore", "-o", "-", "z.test", str(path)]
    text = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    zone = dns.zone.from_text(text, "z.test", relativize=False)
    return {
        (name.to_wire(), each.rdtype, each.ttl, frozenset(rdata.to_wire() for rdata in each))
        for name, each in zone.iterate_rdatasets()
    }


def describe(rrsets) -> set[tuple]:
    return {(each.owner, each.rdtype, each.ttl_s, frozenset(each.rdatas)) for each in rrsets}


@pytest.mark.parametrize("ttl", ["", "$TTL 77\n", "first 99 A 192.0.2.1\n"], ids=["none", "directive", "stated"])
@pytest.mark.parametrize("origin", ["", "$ORIGIN z.test.\n"], ids=["given", "directive"])
@pytest.mark.parametrize("soa_ttl", ["", "88"])
def test_records_agree(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, ttl: str, origin: str, soa_ttl: str) -> None:
    require("named-compilezone")
    monkeypatch.chdir(tmp_path)  # The paths in $INCLUDE start here, and not at the including file.
    (tmp_path / "parts").mkdir()
    (tmp_path / "zones").mkdir()
    random, path = Random(vary_seed(0)), tmp_path / "zones" / "z"
    for _ in range(effort(12, full=300)):
        head = f"{origin}{ttl}@ {soa_ttl} {SOA} {random.choice((60, 3600))}\n NS ns.example.net.\n"
        path.write_text(text := head + "\n".join(generate_entries(random, "n", tmp_path)))
        expected = compile_with_bind(path)
        assert describe(read_zone_file(path, None if origin else "z.test").rrsets) == expected, text
        native, corrected = BulkZone.read(path, None if origin else b"z.test", parse_entry)
        assert describe(each for sets in NativeIndex(native).sets.values() for each in sets.values()) == expected, text
        assert not corrected
