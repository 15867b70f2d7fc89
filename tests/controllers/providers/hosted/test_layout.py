"""Tests for splitting snapshots into pages."""

from __future__ import annotations

from typing import Any

from hypothesis import given, settings
from hypothesis import strategies as st

from controllers.providers.hosted.zoneunit.content import desired_entries
from controllers.providers.hosted.zoneunit.layout import SnapshotLayout, build_layout, infer_page_count
from tests.controllers.providers.hosted.builders import DOMAIN, build_items, header
from tests.controllers.providers.hosted.harness import item
from tests.effort import effort
from zonemodel.hosted_zone import HostedZoneSpec, Page, PageRef
from zonemodel.snapshot import Snapshot, assemble

BULK = "x" * 3000


def layout_of(items: list[dict[str, Any]], count: int = 0, before: SnapshotLayout | None = None) -> SnapshotLayout:
    return build_layout("zone", header(), desired_entries([build_items(*items)]), count, before)


def text(number: int, word: str = "") -> dict[str, Any]:
    found = item(f"t{number}", type="TXT", txt={"values": [f"{word}{BULK}"]})
    del found["a"]
    return found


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
    assert 64 < len(large.pages) <= large.page_count == 128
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
