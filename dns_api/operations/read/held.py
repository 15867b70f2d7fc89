"""The deletions that a safeguard holds. Their RecordSets are gone, so only the ZoneUnits show that they are served."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Any

from controllers.api.condition import HELD_DELETION_MESSAGE, ConditionStatus, ConditionType, Reason
from controllers.api.deletion_protection import blocks_record_sets
from controllers.api.group import API_VERSION, RECORD_SETS, ZONE_UNITS
from dns_api.operations.read.objects import StoredZone, select_active_units
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import units_of
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest


async def list_held_deletions(reader: Reader, zones: Sequence[StoredZone]) -> list[Manifest]:
    """Return a terminating RecordSet in place of each one whose deletion is held, as far as the user can tell.

    That costs no request for a Zone that reports no blocked change.
    """
    held: list[Manifest] = []
    for zone in (each for each in zones if blocks_record_sets(each.status.blocked_change)):
        with suppress(Forbidden):
            listed = await reader.list_objects(ZONE_UNITS, zone.key.namespace, units_of([zone.key]))
            own = [unit for unit in listed if unit["spec"]["zone"]["ref"] == zone.key._asdict()]
            held += (each for unit in select_active_units(own) for each in _as_record_sets(unit))
    return held


def is_held_deletion(obj: Mapping[str, Any]) -> bool:
    """Return whether a RecordSet is from `list_held_deletions`, and so does not exist in the API server."""
    return bool(obj.get("held"))


def _as_record_sets(unit: Manifest) -> Iterator[Manifest]:
    from controllers.api.zone_history import CONTENT_FIELDS  # Slow to import, and few zones have a blocked change.

    refs = {"zoneRef": unit["spec"]["zone"]["ref"], "provider": unit["spec"]["provider"]}
    for item in unit["spec"].get("recordSets", ()):
        held = item.get("declared", {}).get("held", {})
        if "deletedAt" not in held or item.get("deletionRequested"):
            continue
        accepted = {
            "type": ConditionType.ACCEPTED.value,
            "status": ConditionStatus.UNKNOWN.value,
            "reason": Reason.RECONCILING.value,
            "message": HELD_DELETION_MESSAGE,
            "observedGeneration": held["generation"],
        }
        yield {
            "held": True,
            "apiVersion": API_VERSION,
            "kind": RECORD_SETS.kind,
            "metadata": {
                "namespace": item["recordSetNamespace"],
                "name": item["recordSetName"],
                "uid": held["uid"],
                "generation": held["generation"],
                "deletionTimestamp": held["deletedAt"],
            },
            "spec": {name: item[name] for name in CONTENT_FIELDS & item.keys()} | refs,
            "status": {"conditions": [accepted]},
        }
