"""Tests that small changes to large objects do little work."""

import json
from collections.abc import Callable
from typing import Any

from dns_api.standalone.fields.managed_fields import track_update
from dns_api.standalone.patch.json_patch import json_patch
from dns_api.standalone.schema.structural import StructuralSchema
from tests.cost import CallCounter

ITEMS = 1_000
MAX_CALLS_PER_ITEM = 180  # processing every item in full takes about 460
SCHEMA = StructuralSchema.parse(
    {
        "type": "object",
        "properties": {
            "spec": {
                "type": "object",
                "properties": {
                    "zone": {"type": "string", "x-kubernetes-validations": [{"rule": "self == oldSelf"}]},
                    "records": {
                        "type": "array",
                        "x-kubernetes-list-type": "map",
                        "x-kubernetes-list-map-keys": ["name", "type"],
                        "items": {
                            "type": "object",
                            "required": ["name", "type"],
                            "properties": {
                                "name": {"type": "string", "maxLength": 255},
                                "type": {"type": "string", "enum": ["A", "TXT"]},
                                "ttl": {"type": "integer", "minimum": 1, "format": "int32"},
                                "values": {"type": "array", "items": {"type": "string", "maxLength": 4000}},
                                "claim": {"type": "object", "properties": {"name": {"type": "string"}}},
                            },
                            "x-kubernetes-validations": [{"rule": "self.ttl > 0"}],
                        },
                    },
                },
            }
        },
    }
)


def _large() -> dict[str, Any]:
    records = [
        {"name": f"n{number}", "type": "TXT", "ttl": 300, "values": ["v" * 150] * 4, "claim": {"name": f"c{number}"}}
        for number in range(ITEMS)
    ]
    made = {
        "apiVersion": "a/v1",
        "kind": "A",
        "metadata": {"name": "a", "uid": "u"},
        "spec": {"zone": "z", "records": records},
    }
    _track(None, made)
    return made


def _track(old: dict[str, Any] | None, new: dict[str, Any]) -> None:
    track_update(old, new, manager="m", schema=SCHEMA, api_version="a/v1", subresource="", now="2026-01-01T00:00:00Z")


def _write(new: dict[str, Any], old: dict[str, Any]) -> None:
    """Run the pruning, defaulting, field tracking and validation steps of an update."""
    assert SCHEMA.prune(new, old) == []
    SCHEMA.default(new, old)
    _track(old, new)
    assert SCHEMA.validate(new, old) == []


def _calls_per_item(work: Callable[[], None]) -> float:
    with CallCounter() as counter:
        work()
    return counter.calls / ITEMS


def test_patching_one_item_of_a_large_object_is_cheap() -> None:
    live = _large()

    def patch() -> None:
        edited = json_patch(live, [{"op": "replace", "path": "/spec/records/500/ttl", "value": 60}])
        _write({**edited, "metadata": {**edited["metadata"]}}, live)

    assert _calls_per_item(patch) < MAX_CALLS_PER_ITEM


def test_replacing_a_large_object_with_one_change_is_cheap() -> None:
    live = _large()
    body = json.loads(json.dumps(live))
    body["spec"]["records"][0]["ttl"] = 60
    assert _calls_per_item(lambda: _write(body, live)) < MAX_CALLS_PER_ITEM
