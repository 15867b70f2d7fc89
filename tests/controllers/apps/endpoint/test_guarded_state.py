"""The state of a hostname while the change guard blocks one of its RecordSets."""

from typing import Any

import pytest

from controllers.api.condition import ConditionResult
from controllers.core.zoneunit.guard import AWAITING_BATCH, BLOCKED_BY_GUARD
from tests.controllers.apps.caches import DELETING, Caches, status
from tests.support.advice import find_commands

CONFIRM = [["zone", "confirm", "default/zone"]]


@pytest.mark.parametrize(
    ("target", "accepted", "metadata", "state", "commands"),
    [
        pytest.param("192.0.2.1", BLOCKED_BY_GUARD, {}, "Frozen", CONFIRM, id="edit"),
        pytest.param("lb.example.net", BLOCKED_BY_GUARD, DELETING, "Frozen", CONFIRM, id="change of type"),
        pytest.param("192.0.2.1", AWAITING_BATCH, {}, "Waiting", [["doctor"]], id="still counting"),
    ],
)
def test_only_a_blocked_change_asks_for_a_confirmation(
    target: str, accepted: ConditionResult, metadata: dict[str, Any], state: str, commands: list[list[str]]
) -> None:
    caches = Caches()
    caches.zone()
    caches.endpoint(target=target)
    reported = status("Accepted", accepted.status, accepted.reason)
    reported["conditions"][0]["message"] = accepted.message
    caches.record_set(status=reported, **metadata)
    publication = caches.report().hostnames[0].publication
    assert (publication.state, find_commands(publication.fix)) == (state, commands)
