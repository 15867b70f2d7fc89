"""Differential tests: the native parsers for files and snapshots agree with dnspython."""

from pathlib import Path
from random import Random

import pytest
from structlog.testing import CapturingLogger

from lib.base.model import encode_canonical
from lib.zonemodel.name import Fqdn, to_wire
from lib.zonemodel.records import RecordType, decode_rrset
from lib.zonemodel.rrset import RRset
from lib.zonemodel.zonefile.codec import read_zone_file
from lib.zonemodel.zonefile.reader import parse_entry
from server.plane.factory import has_native
from server.sources.hosted.content import parse_line
from tests.effort import effort, vary_seed
from tests.server.conftest import ZONES
from tests.server.zone_strategy import MASTER_FILE_TOKENS
from tests.support.requirements import require_native

# ruff: noqa: E402
require_native()

from server._native import BulkZone, BulkZoneBuilder
from server.plane.catalog import bulk_load_file, bulk_load_snapshot

APEX = to_wire("z.test")
HEAD = "$ORIGIN z.test.\n@ SOA ns host ( 1 2h ; caf\u00e9\n 3M 1w1d 5 )\n"
DIGEST = "aB" * 32
COMMON = [
    *("A 192.0.2.1", "AAAA 2001:db8::1", "NS ns", "CNAME @", "PTR a.b.", "DNAME other.", "MX 10 mail", "MX 0 ."),
    *('TXT "a \\"b\\";" c\\032\\255 ""', "TXT caf\u00e9", "SPF a", 'HINFO a "b c"', "RP A\\.b\\065 c", "SRV 1 2 3 a"),
    *(
        'NAPTR 1 2 "u" "" "!(.*)!\\\\1!" .',
        'URI 1 2 "https://a/"',
        'CAA 128 issue "a; b"',
        "DHCID AAAB",
        "OPENPGPKEY AA==",
    ),
    *(f"{start} {DIGEST}" for start in ("DS 1 13 2", "CDS 1 8 2", "SSHFP 4 2", "TLSA 3 1 1", "SMIMEA 3 0 0 00")),
    *("DNSKEY 257 3 13 ( AA\n AB cw== )", "CDNSKEY 256 3 8 AAA=", "NSEC Next A rrsig CAA", "NSEC3PARAM 1 0 0 -"),
    *(
        "RRSIG A 13 2 60 20280229235959 1700000000 7 Z.test. AAAA",
        f"NSEC3 1 1 5 aB {'0v' * 16} A NS",
        "NSEC3 1 0 0 - 00",
    ),
    *("HTTPS 0 a", 'HTTPS 1 . port=1 alpn="h2,h3" ipv4hint=192.0.2.1,192.0.2.2 ipv6hint=::1 ech=AAQBAgME'),
    "SVCB 2 a mandatory=port,alpn alpn=h2 no-default-alpn port=53",
]
UNCOMMON = [
    *("x LOC 1 N 1 E 2m", " 7 TYPE65280 \\# 1 00", "x CLASS1 A \\# 4 00000000", "x ( 9 AFSDB 1 B )\nx AFSDB 1 a"),
    *("$GENERATE 1-3 g$ 8 A 192.0.2.$", "x HTTPS 1 . key9=a", "x NSEC a TYPE999", "x DNSKEY 1 3 RSASHA256 AAAA"),
    *(
        "x [AGE:1] 9 A 192.0.2.1\n [AGE:2] A 192.0.2.2",
        "$INCLUDE part sub",
        '$include "part"',
        "a\\.b.* TXT \udce9",
        'x TXT a"b"c',
    ),
]


def assert_loads_like_python(path: Path) -> None:
    zone = bulk_load_file(path, None)
    assert zone is not None
    rrsets = {rrset for sets in zone.index.sets.values() for rrset in sets.values()}
    assert rrsets == set(read_zone_file(path, None).rrsets), path.read_bytes()


def mutate(text: str, random: Random) -> str:
    if random.random() < 0.3:
        words = text.split(" ")
        words[random.randrange(len(words))] = random.choice(MASTER_FILE_TOKENS + words)
        return " ".join(words)
    position = random.randrange(len(text) + 1)
    insertion = random.choice(["", "", *'0129aA=,.:@#$-+ \t\r\n\f"\\();\u00e9'])
    return text[:position] + insertion + text[position + random.choice((0, 0, 1, 1, 2, 4)) :]


def to_rdata(text: str) -> tuple[int, bytes]:
    ((_, code, _, rdata),), _ = parse_entry(f"x 1 {text}".encode(), APEX, ())
    return code, rdata


@pytest.mark.parametrize("newline", ["\n", "\r\n"])
def test_common_records_load_without_python(tmp_path: Path, newline: str) -> None:
    path = tmp_path / "zone"
    records = "\n".join(f"x{number} {text}" for number, text in enumerate(COMMON))
    path.write_text(f"\ufeff{HEAD}{records}", encoding="utf-8", newline=newline)
    for each in (path, *Path(ZONES).glob("*.signed.test.zone")):
        assert BulkZone.read(each, None, lambda *_: None) is not None, each
        assert_loads_like_python(each)


@pytest.mark.parametrize("entry", UNCOMMON)
def test_uncommon_entry_does_not_prevent_native_loading(tmp_path: Path, entry: str) -> None:
    (tmp_path / "part").write_text(" TXT inherited\n$TTL 9\na TXT a\n$ORIGIN in\nb TXT b")
    (tmp_path / "zone").write_text(f"{HEAD}{entry}\n MX 1 after\n", encoding="utf-8", errors="surrogateescape")
    assert_loads_like_python(tmp_path / "zone")


def test_large_zone_is_corrected_natively_with_warnings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "zone").write_text(f"{HEAD}$GENERATE 1-200 g$ TXT a\ng7 2 TXT b\nother. TXT c\n")
    monkeypatch.setattr("server.plane.catalog.log", log := CapturingLogger())
    assert_loads_like_python(tmp_path / "zone")
    assert [each.kwargs["first"].removesuffix(".") for each in log.calls] == ["other", "g7.z.test"]


@pytest.mark.slow
def test_mutated_zone_files_match_python(tmp_path: Path) -> None:
    random, path = Random(vary_seed(0)), tmp_path / "zone"
    for _ in range(effort(1500, full=40_000)):
        record = f"x 1m IN {random.choice(COMMON)}"
        text = mutate(HEAD, random) + record if random.random() < 0.1 else HEAD + mutate(record, random)
        path.write_text(f"{text}\ny TXT after", encoding="utf-8", errors="surrogateescape")
        if bulk_load_file(path, None) is not None:
            assert_loads_like_python(path)


@pytest.mark.parametrize("text", [each for each in COMMON if RecordType.parse(each.split()[0])])
def test_mutated_snapshot_lines_match_python(text: str) -> None:
    random, kind = Random(vary_seed(0)), RecordType(text.split()[0])
    original = encode_canonical({"name": "x", "ttl": 1, "type": kind, **decode_rrset(kind, [to_rdata(text)[1]])})
    for number in range(effort(100, full=5000)):
        line = mutate(original.decode(), random).replace("\n", "\\n").encode(errors="replace") if number else original
        builder = BulkZoneBuilder(APEX)
        builder.add_rrset(APEX, 6, 1, [bytes(22)])
        if builder.add_lines(line) or not line:
            assert number
        elif loaded := builder.finish():
            rrset = parse_line(line, Fqdn("z.test"))
            assert (rrset.rdtype, rrset.ttl_s, rrset.rdatas) in loaded[0].rrsets(rrset.owner), line


def test_record_set_replaces_synthesized_address_natively() -> None:
    synthesized = [RRset(APEX, 6, 1, (bytes(22),)), RRset(APEX, 1, 1, (bytes(4),))]
    line = encode_canonical({"name": "@", "ttl": 9, "type": "A", "a": {"addresses": ["10.0.0.1"]}})
    zone = bulk_load_snapshot(APEX, synthesized, [line], lambda _: pytest.fail("the line was left to Python"))
    assert zone is not None
    assert zone.index.rrsets_at(APEX)[1] == parse_line(line, Fqdn("z.test"))


def test_outdated_extension_is_reported_and_not_used(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delattr("server._native.STUBS")
    monkeypatch.setattr("server.plane.factory.log", log := CapturingLogger())
    assert not has_native.__wrapped__()
    assert "out of date" in log.calls[0].args[0]
