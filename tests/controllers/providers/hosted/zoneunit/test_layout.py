"""Tests for splitting snapshots into pages."""

import itertools
import re
from dataclasses import replace
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from controllers.providers.hosted.zoneunit.content import desired_entries
from controllers.providers.hosted.zoneunit.layout import PagePlan, SnapshotLayout, build_layout, infer_page_count
from controllers.providers.hosted.zoneunit.snapshot import MAX_ENTRY_BYTES, SnapshotEntry, stored_bytes
from lib.zonemodel.hosted_zone import SIGNER_TYPES, HostedRecordSet, HostedZoneSpec, Page, PageRef
from lib.zonemodel.snapshot import Snapshot, assemble
from tests.controllers.providers.hosted.builders import DOMAIN, build_items, colliding_texts, header, text_item
from tests.effort import effort

BULK = "x" * 3000


def layout_of(items: list[dict[str, Any]], count: int = 0, before: SnapshotLayout | None = None) -> SnapshotLayout:
    return build_layout("zone", header(), desired_entries([build_items(*items)]), count, before)


def text(number: int, word: str = "") -> dict[str, Any]:
    return text_item(f"t{number}", f"{word}{BULK}")


def reassembled(layout: SnapshotLayout) -> Snapshot:
    """Assemble the snapshot as a name server would."""
    spec = HostedZoneSpec(
        domain_name=DOMAIN,
        serial=1,
        soa=layout.header.soa,
        name_servers=layout.header.name_servers,
        transfer=layout.header.transfer,
        digest=layout.digest,
        record_sets=tuple(entry.record for entry in layout.inline),
        pages=tuple(PageRef(name=page.name, digest=page.digest) for page in layout.pages),
    )
    pages = {
        page.name: Page(zone="zone", digest=page.digest, record_sets=tuple(entry.record for entry in page.entries))
        for page in layout.pages
    }
    snapshot = assemble(spec, pages)
    assert isinstance(snapshot, Snapshot)
    return snapshot


@settings(max_examples=effort(10, full=30), deadline=None)
@given(numbers=st.sets(st.integers(0, 400), max_size=120), count=st.sampled_from([0, 1, 2, 4]))
def test_server_accepts_every_layout(numbers: set[int], count: int) -> None:
    layout = layout_of([text(number) for number in sorted(numbers)], count)
    names = {each.name for each in reassembled(layout).record_sets}
    assert names == {f"t{number}" for number in numbers}


def test_small_zone_is_inline_and_large_zone_is_paged() -> None:
    assert layout_of([text(1)]).pages == ()
    large = layout_of([text(number) for number in range(300)])
    assert large.inline == ()
    assert 32 < len(large.pages) <= large.page_count == 64
    assert infer_page_count(len(large.pages)) == large.page_count


def test_edit_changes_only_one_page() -> None:
    items = [text(number) for number in range(300)]
    before = layout_of(items)
    items[17] = text(17, "edited")
    after = layout_of(items, before.page_count, before)
    assert after == layout_of(items, before.page_count), "reusing pages must not change the result"
    assert after.digest != before.digest
    assert sum(a != b for a, b in zip(before.pages, after.pages, strict=True)) == 1
    reassembled(after)


def test_empty_zone_has_valid_snapshot() -> None:
    assert list(reassembled(layout_of([])).record_sets) == []


def size_in_etcd(page: PagePlan) -> int:
    """Return the size of a page's record sets as Go's encoding/json writes them."""
    text = b"".join(entry.json for entry in page.entries).decode()
    return len(re.sub("[<>&\u2028\u2029]", lambda found: f"\\u{ord(found[0]):04x}", text).encode())


@pytest.mark.parametrize(("character", "per_page"), [("x", 4), ("<", 1), (">", 1), ("&", 1)])
@pytest.mark.slow
def test_names_that_share_a_bucket_cannot_overflow_a_page(character: str, per_page: int) -> None:
    items = colliding_texts(12, character)
    layout = layout_of(items)
    assert max(len(page.entries) for page in layout.pages) <= per_page
    assert max(map(size_in_etcd, layout.pages)) <= MAX_ENTRY_BYTES
    assert {each.name for each in reassembled(layout).record_sets} == {each["name"] for each in items}


def test_stored_size_includes_the_escapes_of_the_api_server() -> None:
    (page,) = layout_of([text_item("t", *(f"{each}<a&b>\u2028\u2029é" * 100 for each in range(20)))]).pages
    assert sum(stored_bytes(entry.json) for entry in page.entries) == size_in_etcd(page)


def test_split_bucket_is_updated_like_any_other() -> None:
    items = colliding_texts(12)
    before = layout_of(items)
    after = layout_of(items[:-5], before.page_count, before)
    assert after == layout_of(items[:-5], before.page_count)


def test_new_entry_of_a_split_bucket_replaces_at_most_one_page() -> None:
    items = colliding_texts(20)
    layouts = [layout_of(items[-count:], 64) for count in range(10, 21)]
    for before, after in itertools.pairwise(layouts):
        assert len({page.name for page in before.pages} - {page.name for page in after.pages}) <= 1


def test_unchanged_entries_reuse_the_layout_unless_the_header_changes() -> None:
    before = layout_of([text(1)])
    assert build_layout("zone", header(), before.entries, 0, before) is before
    changed = replace(header(), name_servers=())
    assert build_layout("zone", changed, before.entries, 0, before).digest != before.digest


def test_pages_of_another_count_are_not_reused() -> None:
    items = [text(number) for number in range(20)]
    assert layout_of(items, 4, layout_of(items, 8)) == layout_of(items, 4)


@pytest.mark.parametrize(("texts", "page_count"), [(8, 0), (20, 16)])
def test_signed_zone_stays_inline_longer_and_then_has_smaller_pages(texts: int, page_count: int) -> None:
    entries = dict(desired_entries([build_items(*map(text, range(texts)))]))
    signatures = SnapshotEntry.from_record(HostedRecordSet(name="@", type=SIGNER_TYPES["RRSIG"], ttl=0, wire=("AA==",)))
    assert build_layout("zone", header(), entries, 0, None).page_count not in (0, page_count)
    assert build_layout("zone", header(), entries | {signatures.key: signatures}, 0, None).page_count == page_count
