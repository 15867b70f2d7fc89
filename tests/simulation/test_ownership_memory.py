"""The manager keeps a decoded ownership page only while a snapshot uses that page."""

import gc

import pytest

from ownership.codec import snapshot
from ownership.codec.snapshot import Page
from tests.simulation.fleet import run_fleet

pytestmark = pytest.mark.slow

EDITS = 12


def count_live_pages() -> int:
    gc.unfreeze()  # `get_objects` leaves out frozen objects.
    gc.collect()
    return sum(type(each) is Page for each in gc.get_objects())


def test_edits_decode_each_page_once_and_leave_none_behind(monkeypatch: pytest.MonkeyPatch) -> None:
    decoded: list[bytes] = []
    parse_page = snapshot._parse_page

    def record_decoding(value: bytes) -> Page:
        decoded.append(value)
        return parse_page(value)

    with run_fleet(zones=1) as fleet:
        fleet.expose(range(3), "198.51.100.1")
        with fleet.measure():
            fleet.cluster.restore_managers()
        pages_before = count_live_pages()

        monkeypatch.setattr(snapshot, "_parse_page", record_decoding)
        for number in range(EDITS):
            with fleet.measure():  # This waits for the ownership revision of the edit.
                fleet.expose([0], f"203.0.113.{number}")

        assert len(decoded) == len(set(decoded)) == EDITS
        assert count_live_pages() == pages_before
