"""Pagination of a whole zone at once. The hosted provider does it incrementally, with the same `page_index`."""

from collections.abc import Iterable

from lib.zonemodel.hosted_zone import HostedRecordSet
from lib.zonemodel.snapshot import page_index


def paginate(record_sets: Iterable[HostedRecordSet], page_count: int) -> list[tuple[HostedRecordSet, ...]]:
    """Distribute record sets over `page_count` pages by a hash of the owner name, omitting empty pages.

    For a fixed page count, a change to one name affects only one page.
    """
    pages: dict[int, list[HostedRecordSet]] = {}
    for record_set in record_sets:
        pages.setdefault(page_index(record_set.name, page_count), []).append(record_set)
    return [
        tuple(sorted(pages[index], key=lambda record_set: (record_set.name, record_set.type)))
        for index in sorted(pages)
    ]
