"""Round-trip, determinism, integrity and size limit tests for the snapshot codec."""

import random
import subprocess
import sys

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordBodies
from lib.zonemodel.records.address import ABody
from lib.zonemodel.records.caa import CAABody, CAARecord
from lib.zonemodel.records.mx import MXBody, MXRecord
from ownership.codec.encoding import DIGEST_DIGITS, Digest, wrap, wrapped_size
from ownership.codec.snapshot import (
    MAX_DECOMPRESSED_BYTES,
    Manifest,
    Snapshot,
    assemble_snapshot,
    decode_manifest,
    decode_page,
    encode_manifest,
    encode_page,
    next_snapshot,
)
from ownership.entry import Entry, build_entry, sorted_entries
from ownership.errors import FormatError, SnapshotTooLargeError
from ownership.member import Https, Member, MemberType, Srv, members_of
from ownership.naming import OwnerID
from tests.effort import effort
from tests.ownership import golden

PROD = OwnerID("prod")
LARGE = effort(2_048, full=16_384)
UINT16 = st.integers(0, 65535)
TEXT = st.text(max_size=80)
OWNERS = st.text(st.characters(exclude_characters=",", categories=("L", "N", "P", "S")), max_size=20).map(OwnerID)
LABELS = st.from_regex(r"\A(\*|[a-z0-9_]([a-z0-9-]{0,20}[a-z0-9])?)\Z")
FQDNS = st.lists(LABELS, min_size=1, max_size=4).map(lambda labels: Fqdn(".".join([*labels, "example.com"])))
PLAIN = st.sampled_from(sorted(set(MemberType) - {MemberType.SRV, MemberType.HTTPS}))
MEMBERS = st.one_of(
    st.builds(Member, PLAIN, TEXT),
    st.builds(Member, st.just(MemberType.SRV), TEXT, srv=st.builds(Srv, UINT16, UINT16, UINT16)),
    st.builds(Member, st.just(MemberType.HTTPS), TEXT, https=st.builds(Https, UINT16, TEXT, TEXT)),
)
METADATA = st.dictionaries(
    st.from_regex(r"\A[a-z]{1,8}\Z"), st.text(st.characters(exclude_characters=",", codec="utf-8"), max_size=9)
)
METADATA = METADATA.filter(lambda found: not {"instance", "heritage"} & found.keys())


def decoded(snapshot: Snapshot) -> Snapshot:
    values = {page.digest: page.value for page in snapshot.pages}
    return assemble_snapshot(decode_manifest(snapshot.encoded.value), values)


@st.composite
def snapshots(draw: st.DrawFn) -> Snapshot:
    owner = draw(OWNERS)
    made = st.builds(build_entry, st.just(owner), FQDNS, MEMBERS, METADATA)
    first = next_snapshot(None, owner, draw(st.lists(made, max_size=30)), draw(st.sampled_from([1200, 2000, 3500])))
    return draw(st.sampled_from([first, next_snapshot(first, owner, draw(st.lists(made, max_size=30)), 3500)]))


@given(snapshots())
@pytest.mark.slow
def test_snapshot_round_trips(snapshot: Snapshot) -> None:
    assert decoded(snapshot) == snapshot


@given(OWNERS, FQDNS, MEMBERS, METADATA)
def test_entry_preserves_all_fields(owner: OwnerID, fqdn: Fqdn, member: Member, metadata: dict[str, str]) -> None:
    entry = build_entry(owner, fqdn, member, metadata)
    assert (entry.owner, entry.fqdn, entry.marker.member) == (owner, fqdn, member)
    assert dict(entry.marker.metadata) == metadata


@given(OWNERS, st.integers(1, 2**63 - 1), st.binary(min_size=32, max_size=32), st.integers(0, 20))
def test_manifest_round_trips(owner: OwnerID, revision: int, previous: bytes, pages: int) -> None:
    digests = tuple(Digest(golden.sha(bytes([number]))) for number in range(pages))
    manifest = Manifest(owner, revision, Digest(previous.hex() if revision > 1 else ""), digests, 7 * pages)
    encoded = encode_manifest(manifest)
    assert decode_manifest(encoded.value) == encoded
    assert encoded.manifest == manifest


@pytest.mark.slow
@given(snapshots(), st.data())
def test_randomly_corrupted_page_is_rejected(snapshot: Snapshot, data: st.DataObject) -> None:
    if not snapshot.pages:
        return
    page = data.draw(st.sampled_from(snapshot.pages))
    at, octet = data.draw(st.integers(0, len(page.value) - 1)), data.draw(st.integers(0, 255))
    changed = page.value[:at] + bytes([octet]) + page.value[at + 1 :]
    if changed == page.value:
        return
    values = {each.digest: each.value for each in snapshot.pages} | {page.digest: changed}
    with pytest.raises(FormatError):
        assemble_snapshot(snapshot.encoded, values)


def test_corrupted_manifest_is_rejected_or_changes_digest() -> None:
    """A different digest breaks the link from the next revision."""
    encoded = encode_manifest(decode_manifest(golden.SECOND).manifest)
    rng = random.Random(4)
    for at in range(len(encoded.value)):
        for octet in {rng.randrange(256) for _ in range(12)} - {encoded.value[at]}:
            changed = encoded.value[:at] + bytes([octet]) + encoded.value[at + 1 :]
            try:
                found = decode_manifest(changed)
            except FormatError:
                continue
            assert found.manifest != encoded.manifest
            assert found.digest != encoded.digest


def test_bit_flip_at_any_page_offset_is_detected() -> None:
    encoded = decode_manifest(golden.ONE)
    digest = encoded.manifest.pages[0]
    for at in range(len(golden.ONE_PAGE)):
        changed = golden.ONE_PAGE[:at] + bytes([golden.ONE_PAGE[at] ^ 1]) + golden.ONE_PAGE[at + 1 :]
        with pytest.raises(FormatError):
            assemble_snapshot(encoded, {digest: changed})


def make_entries(count: int, target: str = "ingress.example.net") -> list[Entry]:
    member = Member(MemberType.CNAME, target)
    return [build_entry(PROD, Fqdn(f"host-{number:05}.apps.example.com"), member) for number in range(count)]


@pytest.mark.slow
def test_encoding_is_independent_of_process_and_entry_order() -> None:
    script = """
from tests.ownership.codec.test_snapshot import PROD, make_entries
from ownership.codec.snapshot import next_snapshot
print(next_snapshot(None, PROD, make_entries(900)[::-1], 3500).encoded.digest)
"""
    command = [sys.executable, "-W", "error", "-c", script]
    done = subprocess.run(command, capture_output=True, text=True, check=True, env={"PYTHONHASHSEED": "7"})
    assert done.stdout.strip() == next_snapshot(None, PROD, make_entries(900), 3500).encoded.digest


def test_page_has_deterministic_gzip_header() -> None:
    import base64

    text = encode_page(make_entries(3)).value.removeprefix(b"dnsweaver-page=v1:")
    member = base64.urlsafe_b64decode(text + b"=" * (-len(text) % 4))
    assert member[:10] == b"\x1f\x8b\x08\0\0\0\0\0\x02\xff"


def test_page_at_decompressed_size_limit_is_accepted() -> None:
    content = b"[" + b" " * (MAX_DECOMPRESSED_BYTES - 2) + b"]"
    assert decode_page(golden.page_of(content)).entries == ()


@pytest.mark.parametrize(("limit", "count"), [(700, 600), (2000, 600), (3500, 600), (3800, 1400)])
def test_encoded_values_respect_backend_and_format_limits(limit: int, count: int) -> None:
    snapshot = next_snapshot(None, PROD, make_entries(count), limit)
    assert max(len(page.value) for page in snapshot.pages) <= min(limit, 3500)
    assert len(snapshot.encoded.value) <= limit
    assert decoded(snapshot) == snapshot


def test_wrapped_size_matches_encoded_length() -> None:
    assert [wrapped_size(b"p:", size) for size in range(9)] == [len(wrap(b"p:", bytes(size))) for size in range(9)]


def test_compressible_pages_respect_decompressed_size_limit() -> None:
    snapshot = next_snapshot(None, PROD, make_entries(80, "x" * 4000), 3500)
    assert len(snapshot.pages) > 1
    assert decoded(snapshot) == snapshot


def test_single_entry_can_fill_a_page() -> None:
    noise = random.Random(1).randbytes(4000).hex()
    texts = (
        build_entry(PROD, Fqdn("large.example.com"), Member(MemberType.TXT, noise[:size]))
        for size in range(0, 4000, 50)
    )
    large = next(each for each in texts if len(encode_page([each]).value) > 3200)
    assert next_snapshot(None, PROD, [large], 3500).entries == (large,)
    larger = next(each for each in texts if len(encode_page([each]).value) > 3500)
    with pytest.raises(SnapshotTooLargeError, match="exceeds the page size of 3500 octets"):
        next_snapshot(None, PROD, [larger], 3800)


def test_next_snapshot_fails_at_maximum_revision() -> None:
    last = encode_manifest(Manifest(PROD, 2**63 - 1, Digest("ab" * 32), (), 0))
    with pytest.raises(SnapshotTooLargeError, match="the maximum revision"):
        next_snapshot(Snapshot(last, (), ()), PROD, make_entries(1), 3500)


@pytest.mark.slow
def test_snapshot_with_maximum_entries_round_trips() -> None:
    snapshot = next_snapshot(None, PROD, make_entries(16_384), 3500)
    assert decoded(snapshot) == snapshot
    with pytest.raises(SnapshotTooLargeError, match="16385 entries; the maximum is 16384"):
        next_snapshot(None, PROD, make_entries(16_385), 3500)


@pytest.mark.slow
def test_snapshot_with_too_many_pages_is_rejected() -> None:
    rng = random.Random(1)
    entries = [
        build_entry(
            PROD, Fqdn(f"{rng.randbytes(20).hex()}.example.com"), Member(MemberType.TXT, rng.randbytes(60).hex())
        )
        for _ in range(2_000)
    ]
    with pytest.raises(SnapshotTooLargeError, match="more than a manifest of 3500 octets can list"):
        next_snapshot(None, PROD, entries, 3500)


def test_oversized_entry_error_includes_its_name() -> None:
    huge = build_entry(PROD, Fqdn("huge.example.com"), Member(MemberType.TXT, random.Random(1).randbytes(4000).hex()))
    with pytest.raises(SnapshotTooLargeError, match=r"_dnsweaver\.huge\.example\.com"):
        next_snapshot(None, PROD, [*make_entries(3), huge], 3500)


def test_unpaired_surrogate_is_rejected() -> None:
    for member, metadata in ((Member(MemberType.TXT, "\ud800"), {}), (Member(MemberType.TXT, ""), {"note": "\udc00"})):
        with pytest.raises(FormatError, match="surrogate"):
            build_entry(PROD, Fqdn("www.example.com"), member, metadata)


def test_snapshot_rejects_entries_of_another_owner() -> None:
    with pytest.raises(FormatError, match="must belong to 'test', got 'prod'"):
        next_snapshot(None, OwnerID("test"), make_entries(1), 3500)


@pytest.mark.parametrize("at", [0, 700, LARGE // 2, LARGE - 1])
def test_single_change_rewrites_one_page(at: int) -> None:
    entries = make_entries(LARGE)
    before = next_snapshot(None, PROD, entries, 3500)
    changed = [
        *entries[:at],
        build_entry(PROD, entries[at].fqdn, Member(MemberType.A, "192.0.2.7")),
        *entries[at + 1 :],
    ]
    after = next_snapshot(before, PROD, changed, 3500)
    assert len({page.digest for page in after.pages} - {page.digest for page in before.pages}) == 1
    assert after.encoded.manifest.previous == before.encoded.digest


@pytest.mark.slow
def test_overflowing_page_is_split_in_two() -> None:
    before = next_snapshot(None, PROD, make_entries(4_000), 3500)
    more = [
        build_entry(
            PROD,
            Fqdn(f"host-01500-{golden.sha(bytes([number]))[:20]}.apps.example.com"),
            Member(MemberType.A, "192.0.2.7"),
        )
        for number in range(40)
    ]
    after = next_snapshot(before, PROD, [*before.entries, *more], 3500)
    assert len(after.pages) == len(before.pages) + 1
    halves = set(after.pages) - set(before.pages)
    assert len(halves) == 2
    assert max(len(page.value) for page in halves) < 2500, "both pages should have free space"
    assert after.entries == sorted_entries([*before.entries, *more])


def test_pages_written_by_other_programs_are_reused() -> None:
    values = {Digest(golden.sha(each)): each for each in golden.MANY_PAGES}
    before = assemble_snapshot(decode_manifest(golden.MANY), values)
    after = next_snapshot(before, PROD, before.entries[:-1], 3500)
    assert after.pages[:-1] == before.pages[:-1]
    assert len(after.pages) == len(before.pages)


@settings(max_examples=effort(15, full=60))
@given(st.lists(st.lists(st.integers(0, 400), max_size=12), max_size=12), st.sampled_from([400, 700, 2000]))
@pytest.mark.slow
def test_random_change_sequence_preserves_entries(changes: list[list[int]], limit: int) -> None:
    everything = make_entries(401)
    expected: set[Entry] = set(everything[::9])
    snapshot = next_snapshot(None, PROD, expected, limit)
    for change in changes:
        expected ^= {everything[number] for number in change}
        try:
            snapshot = next_snapshot(snapshot, PROD, expected, limit)
        except SnapshotTooLargeError:
            assert limit == 400
            return
        assert snapshot.entries == sorted_entries(expected)
        assert decoded(snapshot) == snapshot
        assert all(len(page.value) <= limit for page in snapshot.pages)


@pytest.mark.slow
def test_fragmented_pages_are_repacked() -> None:
    everything = make_entries(2_000)
    snapshot = next_snapshot(None, PROD, [], 1200)
    for start in range(0, 2_000, 60):
        snapshot = next_snapshot(snapshot, PROD, [*snapshot.entries, *everything[start : start + 60]], 1200)
        snapshot = next_snapshot(snapshot, PROD, [each for each in snapshot.entries if each.name[18:20] != "77"], 1200)
    assert len(snapshot.encoded.value) <= 1200
    assert snapshot.entries == sorted_entries(each for each in everything if each.name[18:20] != "77")


def test_members_of_yields_one_member_per_record() -> None:
    bodies = RecordBodies(
        a=ABody(addresses=("192.0.2.2", "192.0.2.1")),
        mx=MXBody(records=(MXRecord(preference=10, exchange="mail.example.com"),)),
        caa=CAABody(records=(CAARecord(flags=0, tag="issue", value="ca.example.net; x=1, y=2"),)),
    )
    found = [(each.type, each.target) for kind in MemberType for each in members_of(kind, bodies)]
    assert sorted(found) == [
        ("A", "192.0.2.1"),
        ("A", "192.0.2.2"),
        ("CAA", "0 issue ca.example.net; x=1, y=2"),
        ("MX", "10 mail.example.com"),
    ]


def test_digest_has_expected_length() -> None:
    assert len(next_snapshot(None, PROD, (), 3500).encoded.digest) == DIGEST_DIGITS
