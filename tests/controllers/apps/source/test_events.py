"""Tests for the time at which a source object gets an Event about a hostname."""

from dataclasses import replace
from datetime import datetime, timedelta
from unittest.mock import MagicMock

import pytest

from controllers.api.condition import ORDINARY_CHANGE_S
from controllers.apps.source.events import HostnameEvents
from controllers.apps.source.grace import Notices
from tests.controllers.apps.caches import HOSTNAME, Caches, store

SINCE = "2027-01-01T00:00:00Z"
WAITING = ("Normal", "HostnameWaiting")


@pytest.mark.parametrize(
    ("reason", "age_s", "expected"),
    [
        ("AwaitingHandover", 0, [WAITING]),
        ("HandoverUnsafe", 0, [("Warning", "HostnameWaiting")]),
        ("NoTargets", 0, []),
        ("NoTargets", ORDINARY_CHANGE_S, [WAITING]),
    ],
)
def test_only_the_wait_for_a_handover_is_reported_at_once(
    reason: str, age_s: float, expected: list[tuple[str, str]]
) -> None:
    caches, recorder, source = Caches(), MagicMock(), MagicMock()
    publication = {"state": "Waiting", "reason": reason, "since": SINCE}
    status = {"observedGeneration": 1, "hostnames": [{"hostname": HOSTNAME, "publication": publication}]}
    body = {"spec": {"hostnames": [HOSTNAME]}, "status": status}
    endpoint = store(caches.informers.endpoints, "one", body, generation=1)
    now = datetime.fromisoformat(SINCE) + timedelta(seconds=age_s)
    events = HostnameEvents(replace(caches.context, recorder=recorder, wall_clock=lambda: now))

    for _ in range(2):  # The second reconcile must not repeat the Event.
        events.record(source, endpoint, Notices())
    assert [each.args[1:3] for each in recorder.event.call_args_list] == expected
