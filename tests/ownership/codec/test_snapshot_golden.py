"""Tests that decode independently built snapshots and reject malformed ones."""

import json
import tracemalloc
from collections.abc import Callable
from typing import Any

import pytest

from ownership.codec.encoding import Digest
from ownership.codec.snapshot import Snapshot, assemble_snapshot, decode_manifest, decode_page
from ownership.errors import FormatError
from ownership.member import MemberType
from ownership.state import Chain, select_chain
from tests.ownership import golden
from tests.ownership.golden import MAIL, ONE, ONE_PAGE, WWW, ZONE, manifest, manifest_of, marker, page, page_of, sha


def read(value: bytes, *pages: bytes) -> Snapshot:
    return assemble_snapshot(decode_manifest(value), {Digest(sha(each)): each for each in pages})


def pairs(snapshot: Snapshot) -> list[golden.Pair]:
    return [(entry.name, entry.value) for entry in snapshot.entries]


def test_empty_snapshot_has_no_entries() -> None:
    snapshot = read(golden.EMPTY)
    assert (snapshot.owner, snapshot.encoded.manifest.revision, snapshot.entries) == ("prod", 1, ())


def test_single_entry_snapshot_decodes() -> None:
    (entry,) = read(ONE, ONE_PAGE).entries
    assert (entry.fqdn, entry.owner, entry.type) == (f"www.{ZONE}", "prod", MemberType.A)
    assert entry.marker.member.target == "192.0.2.1"


def test_many_pages_are_joined_in_order() -> None:
    snapshot = read(golden.MANY, *golden.MANY_PAGES)
    assert pairs(snapshot) == golden.MANY_PAIRS
    assert [each.digest for each in snapshot.pages] == [sha(each) for each in golden.MANY_PAGES]


def test_legacy_snapshot_has_empty_owner_id() -> None:
    snapshot = read(golden.LEGACY, golden.LEGACY_PAGE)
    assert snapshot.owner == ""
    assert snapshot.entries[0].value.startswith("heritage=dnsweaver,record-target=")


def test_newest_manifest_is_selected_in_any_order() -> None:
    one, second, third = map(decode_manifest, golden.CHAIN)
    for order in ([one, second, third], [third, one, second], [second, third, one], [third, second, one, one]):
        assert select_chain(order) == Chain(third, (one, second))
    assert pairs(read(golden.THIRD, golden.SECOND_PAGE)) == [MAIL]


def test_manifest_accepts_any_field_order_and_whitespace() -> None:
    content = {"entries": 0, "pages": [], "version": 1, "previous": "", "revision": 1, "owner": "prod"}
    for text in (json.dumps(content, indent=3), json.dumps(dict(reversed(content.items())))):
        assert decode_manifest(manifest_of(text.encode())).manifest == decode_manifest(golden.EMPTY).manifest


def test_manifest_accepts_maximum_revision() -> None:
    assert decode_manifest(manifest("prod", 2**63 - 1, ONE, [], 0)).manifest.revision == 2**63 - 1


@pytest.mark.parametrize("system", [0, 3, 255])
def test_page_accepts_any_gzip_os_byte(system: int) -> None:
    assert len(decode_page(page([WWW], system=system)).entries) == 1


def entries_json(*values: Any) -> bytes:
    return page_of(json.dumps(values).encode())


def item(name: str = WWW[0], value: str = WWW[1], **more: Any) -> dict[str, Any]:
    return {"name": name, "value": value, **more}


TAMPERED_MANIFESTS = {
    "unknown field": (manifest("prod", 1, b"", [], 0, extra=1), "unknown field 'extra'"),
    "missing field": (manifest("prod", 1, b"", [], 0, owner=None), "field owner is missing"),
    "version 2": (manifest("prod", 1, b"", [], 0, version=2), "manifest.version: 2 is outside"),
    "version as text": (manifest("prod", 1, b"", [], 0, version="1"), "must be an integer, got a string"),
    "version as fraction": (manifest("prod", 1, b"", [], 0, version=1.0), "must be integers"),
    "version as boolean": (manifest("prod", 1, b"", [], 0, version=True), "got a boolean"),
    "revision 0": (manifest("prod", 0, b"", [], 0), "manifest.revision: 0 is outside"),
    "revision below 0": (manifest("prod", -1, b"", [], 0), "manifest.revision: -1 is outside"),
    "huge revision": (manifest("prod", 1, b"", [], 0, revision=10**400), "401 digits"),
    "revision of 64 bits": (manifest("prod", 2**63, ONE, [], 0), "manifest.revision: 9223372036854775808 is outside"),
    "entries below 0": (manifest("prod", 1, b"", [ONE_PAGE], -1), "manifest.entries: -1 is outside"),
    "second without previous": (manifest("prod", 2, b"", [], 0), "manifest.previous"),
    "first with previous": (manifest("prod", 1, ONE, [], 0), "in revision 1"),
    "short digest": (manifest("prod", 2, b"", [], 0, previous="ab" * 31), "manifest.previous"),
    "uppercase digest": (manifest("prod", 2, b"", [], 0, previous="AB" * 32), "manifest.previous"),
    "invalid page digest": (manifest("prod", 1, b"", [], 1, pages=["x"]), "manifest.pages"),
    "page that is a number": (
        manifest("prod", 1, b"", [], 1, pages=[7]),
        "manifest.pages: must be a string, got a number",
    ),
    "non-array pages": (manifest("prod", 1, b"", [], 1, pages="ab" * 32), "must be an array"),
    "the same page 36 times": (manifest("prod", 1, b"", [ONE_PAGE] * 36, 36), "duplicate page"),
    "the same page 64 times": (manifest("prod", 1, b"", [], 64, pages=list("a" * 64)), "duplicate page"),
    "65 pages": (manifest("prod", 1, b"", [], 65, pages=list("a" * 65)), "at most 64 pages, got 65"),
    "entries without pages": (manifest("prod", 1, b"", [], 3), "3 entries in 0 pages"),
    "pages without entries": (manifest("prod", 1, b"", [ONE_PAGE], 0), "0 entries in 1 pages"),
    "too many entries": (manifest("prod", 1, b"", [ONE_PAGE], 16_385), "16385 is outside"),
    "non-string owner": (manifest("prod", 1, b"", [], 0, owner=5), "manifest.owner: must be a string, got a number"),
    "owner with a comma": (manifest("a,b", 1, b"", [], 0), "without commas"),
    "owner with a line feed": (manifest("a\nb", 1, b"", [], 0), "printable"),
    "unpaired surrogate": (manifest("\ud800", 1, b"", [], 0), "surrogate"),
    "not an object": (manifest_of(b"[]"), "must be an object, got an array"),
    "a field twice": (manifest_of(b'{"version":1,"version":1}'), "duplicate field 'version'"),
    "invalid JSON": (manifest_of(b"{"), "invalid JSON"),
    "NaN": (manifest_of(b'{"version":NaN}'), "NaN is not valid"),
    "invalid UTF-8": (manifest_of(b'{"owner":"\xff"}'), "invalid UTF-8"),
    # The depth at which the parser stops depends on the Python version.
    "deep JSON": (manifest_of(b"[" * 2600), "JSON"),
    "octets after the JSON": (manifest_of(b"{}{}"), "invalid JSON"),
    "padding": (ONE + b"=", "base64url"),
    "standard base64": (golden.EMPTY[:-1] + b"/", "base64url"),
    "a space": (golden.EMPTY + b" ", "base64url"),
    "a line feed at the end": (golden.EMPTY + b"\n", "base64url"),
    "an impossible length": (b"dnsweaver-state=v1:abcde", "invalid base64url length"),
    "non-zero trailing bits": (b"dnsweaver-state=v1:e31", "non-zero trailing bits"),
    "version in the prefix": (golden.EMPTY.replace(b"v1:", b"v2:"), "must start with dnsweaver-state=v1:"),
    "the prefix of a page": (ONE_PAGE, "must start with dnsweaver-state=v1:"),
    "empty value": (b"", "must start with dnsweaver-state=v1:"),
    "one octet too many": (b"dnsweaver-state=v1:" + b"A" * 3482, "octets, got 3501"),
}


@pytest.mark.parametrize(("value", "message"), TAMPERED_MANIFESTS.values(), ids=TAMPERED_MANIFESTS)
def test_malformed_manifest_is_rejected(value: bytes, message: str) -> None:
    with pytest.raises(FormatError) as exc_info:
        decode_manifest(value)
    assert message in str(exc_info.value)
    assert len(str(exc_info.value)) < 400


LONG_NAME = f"_dnsweaver.{'x' * 64}.{ZONE}"
TAMPERED_PAGES = {
    "unknown field": (entries_json(item(more=1)), "unknown field 'more'"),
    "missing field": (entries_json({"name": WWW[0]}), "field value is missing"),
    "duplicate": (page([WWW, WWW]), "duplicate entry"),
    "out of order": (page([WWW, MAIL]), "must be sorted"),
    "not an array": (page_of(b"{}"), "must be an array, got an object"),
    "non-object entry": (entries_json(7), "page[0]: must be an object, got a number"),
    "name that is null": (entries_json({"name": None, "value": WWW[1]}), "page[0].name: must be a string, got null"),
    "name without the label": (entries_json(item(f"www.{ZONE}")), "must start with _dnsweaver."),
    "empty record name": (entries_json(item("_dnsweaver.")), "page[0]"),
    "uppercase name": (entries_json(item(WWW[0].replace("www", "WWW"))), "lowercase"),
    "name with a trailing dot": (entries_json(item(WWW[0] + ".")), "trailing dot"),
    "name with a space": (entries_json(item(WWW[0].replace("www", "w w"))), "spaces"),
    "name with an empty label": (entries_json(item(f"_dnsweaver..{ZONE}")), "label of 0 octets"),
    "name with a long label": (entries_json(item(LONG_NAME)), "invalid marker name"),
    "name of 200,000 characters": (entries_json(item("_dnsweaver." + "a." * 100_000)), "200011 characters"),
    "unrelated TXT value": (entries_json(item(value="v=spf1 -all")), "must be an ownership marker"),
    "different heritage": (
        entries_json(item(value=WWW[1].replace("dnsweaver", "dnsweaver-fork"))),
        "must be an ownership marker",
    ),
    "value without a record": (
        entries_json(item(value="heritage=dnsweaver,instance=prod,record-version=2")),
        "record-type",
    ),
    "record of another version": (entries_json(item(value=WWW[1].replace("n=2", "n=3"))), "record-version"),
    "record of another type": (entries_json(item(value=marker("prod", "SOA", "x"))), "record-type"),
    "target with padding": (entries_json(item(value=WWW[1].replace("MTky", "MT=y"))), "record-target"),
    "SRV without numbers": (entries_json(item(value=marker("prod", "SRV", "x"))), "record-srv-priority"),
    "HTTPS without fields": (entries_json(item(value=marker("prod", "HTTPS", "x"))), "record-https-target-name"),
    "expands to one octet too many": (page_of(b"[" + b" " * (256 * 1024 - 1) + b"]"), "more than 262144 octets"),
    "zip bomb": (page_of(b"0" * 2_500_000), "more than 262144 octets"),
    "deep JSON": (page_of(b"[" * 200_000), "nested too deep"),
    "second gzip member": (page([WWW], rest=golden.gzip(b"[]")), "octets after the gzip member"),
    "garbage after the member": (page([WWW], rest=b"x"), "1 octets after the gzip member"),
    "wrong checksum": (page([WWW], crc=1), "gzip trailer"),
    "time in the header": (page([WWW], mtime=1), "modification time"),
    "name in the header": (page([WWW], flags=8), "gzip flags 0x08"),
    "not gzip": (b"dnsweaver-page=v1:" + golden.b64(b"[]").encode(), "not in gzip format"),
    "short gzip": (b"dnsweaver-page=v1:" + golden.b64(golden.gzip(b"[]")[:12]).encode(), "truncated gzip"),
    "truncated stream": (
        b"dnsweaver-page=v1:" + golden.b64(golden.gzip(b"[]" * 50)[:-9]).encode(),
        "page: truncated gzip",
    ),
    "invalid deflate": (
        b"dnsweaver-page=v1:" + golden.b64(golden.gzip(b"")[:10] + b"\xff" * 20).encode(),
        "invalid deflate",
    ),
    "the prefix of a manifest": (ONE, "must start with dnsweaver-page=v1:"),
    "3,501 octets": (b"dnsweaver-page=v1:" + b"A" * 3483, "octets, got 3501"),
    "a megabyte": (b"dnsweaver-page=v1:" + b"A" * 1_000_000, "octets, got 1000018"),
}


@pytest.mark.parametrize(("value", "message"), TAMPERED_PAGES.values(), ids=TAMPERED_PAGES)
def test_malformed_page_is_rejected(value: bytes, message: str) -> None:
    with pytest.raises(FormatError) as exc_info:
        decode_page(value)
    assert message in str(exc_info.value)
    assert len(str(exc_info.value)) < 400


@pytest.mark.slow
def test_malicious_input_is_rejected_with_bounded_memory() -> None:
    values: list[tuple[Callable[[bytes], object], bytes]] = [
        (decode_page, value) for value, _ in TAMPERED_PAGES.values()
    ]
    values += [(decode_manifest, value) for value, _ in TAMPERED_MANIFESTS.values()]
    values.append((decode_page, page_of(b"[" + b",".join([b"{}"] * 80_000) + b"]")))
    values.append((decode_page, page_of(b"[" + b",".join([b"0"] * 120_000) + b"]")))
    keys = b",".join(b'"%d":0' % number for number in range(600))
    values.append((decode_page, page_of(b"[{" + keys + b"}]")))
    tracemalloc.start()
    try:
        for decode, value in values:
            tracemalloc.reset_peak()
            before, _ = tracemalloc.get_traced_memory()
            with pytest.raises(FormatError):
                decode(value)
            _, peak = tracemalloc.get_traced_memory()
            assert peak - before < 24_000_000
    finally:
        tracemalloc.stop()


SNAPSHOTS = {
    "missing page": (ONE, [], "is missing"),
    "wrong count": (manifest("prod", 1, b"", [ONE_PAGE], 2), [ONE_PAGE], "declares 2 entries, but its pages have 1"),
    "count too low": (manifest("prod", 1, b"", [golden.MANY_PAGES[0]], 4), [golden.MANY_PAGES[0]], "pages have 5"),
    "other owner": (manifest("test", 1, b"", [ONE_PAGE], 1), [ONE_PAGE], "must belong to 'test', got 'prod'"),
    "the same entry in two pages": (
        manifest("prod", 1, b"", [ONE_PAGE, page([MAIL, WWW])], 3),
        [ONE_PAGE, page([MAIL, WWW])],
        "appears in two pages",
    ),
}


@pytest.mark.parametrize(("value", "pages", "message"), SNAPSHOTS.values(), ids=SNAPSHOTS)
def test_inconsistent_snapshot_is_rejected(value: bytes, pages: list[bytes], message: str) -> None:
    with pytest.raises(FormatError, match=message):
        read(value, *pages)


def test_page_with_wrong_digest_is_rejected() -> None:
    with pytest.raises(FormatError, match="page digest mismatch"):
        assemble_snapshot(decode_manifest(ONE), {Digest(sha(ONE_PAGE)): golden.SECOND_PAGE})
