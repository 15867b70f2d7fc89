"""The monitor for mass deletions. It follows the guides, and reads only the objects that the API server stores."""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

from controllers.api.group import (
    CONFIRM_CHANGE,
    NAMESPACES,
    RECORD_SETS,
    RESTORE_HOLDER,
    ZONE_CLASSES,
    ZONE_UNITS,
    ZONES,
)
from dns_api.standalone.store.record import Event
from tests.product.harness import is_programmed
from tests.simulator.cluster import Cluster, Object

BURST_S: Final = 0.2
"""Deletions that follow each other this closely are certain to be one batch."""
_CONFIRMED: Final = "dns.appthrust.io/confirm-deletion"
type _Key = tuple[str, str]


@dataclass
class _Burst:
    """Deletions in a zone that has between `at_least` and `at_most` hand-written record sets."""

    at_least: int
    at_most: int
    latest: float = 0.0
    deleted: list[_Key] = field(default_factory=list)

    @property
    def is_massive(self) -> bool:
        count = len(self.deleted)
        return count >= self.at_most >= 3 or (self.at_least >= 10 and count > 0.3 * self.at_most)


class MassDeletionMonitor:
    """Reports each record that a provider is told to delete, although its deletion needs a confirmation and has none."""

    def __init__(self, cluster: Cluster, report: Callable[[str, str], None]) -> None:
        self.protected = 0
        """How many deletions have needed a confirmation."""
        self._cluster, self._report = cluster, report
        self._bursts: dict[tuple[_Key, str], _Burst] = {}
        self._waiting: dict[_Key, str] = {}
        """The Zone's confirmation at the time of each such deletion. That one cannot be meant for it."""
        cluster.listeners.append(self._on_stored)

    def _on_stored(self, event: Event) -> None:
        plural = event.record.key.plural
        if plural == RECORD_SETS.plural:
            self._observe_record_set(event.record.object(), event.previous and event.previous.object())
        elif plural == ZONE_UNITS.plural and event.previous is not None:
            self._observe_unit(event.record.object(), event.previous.object())

    def _observe_record_set(self, record_set: Object, previous: Object | None) -> None:
        key = record_set["metadata"]["namespace"], record_set["metadata"]["name"]
        if previous is None:
            self._waiting.pop(key, None)
        elif _is_terminating(record_set) and not _is_terminating(previous) and self._counts(previous):
            zone, now = _zone_of(record_set), self._cluster.world.now
            burst = self._bursts.get((zone, key[0]))
            if burst is None or now > burst.latest + BURST_S:
                members = [each for each in self._cluster.list(RECORD_SETS) if _zone_of(each) == zone]
                others = sum(_is_hand_written(each) and not _is_terminating(each) for each in members)
                burst = self._bursts[zone, key[0]] = _Burst(others + 1, len(members))
            burst.latest = now
            burst.deleted.append(key)
            for each in burst.deleted if burst.is_massive else ():
                self.protected += each not in self._waiting
                self._waiting.setdefault(each, self._confirmation_of(zone))

    def _counts(self, record_set: Object) -> bool:
        metadata, spec = record_set["metadata"], record_set["spec"]
        annotations = metadata.get("annotations", {})
        is_announced = _CONFIRMED in annotations or "dns.appthrust.io/keep-records" in annotations
        if is_announced or not _is_hand_written(record_set):
            return False
        zone = self._find_zone(_zone_of(record_set))
        namespace = self._cluster.find(NAMESPACES, name=metadata["namespace"])
        if zone is None or _is_terminating(zone) or zone["spec"].get("moves") or _is_terminating(namespace):
            return False
        class_ref = {"namespace": zone["metadata"]["namespace"]} | zone["spec"]["zoneClassRef"]
        zone_class = self._cluster.find(ZONE_CLASSES, **class_ref)
        is_protected = zone_class is not None and bool(zone_class["spec"].get("deletionProtection"))
        return is_protected and not self._has_successor(_zone_of(record_set), metadata["namespace"], spec["name"])

    def _observe_unit(self, unit: Object, previous: Object) -> None:
        zone = unit["spec"]["zone"]["ref"]["namespace"], unit["spec"]["zone"]["ref"]["name"]
        before = {_key_of(each): each for each in previous["spec"].get("recordSets", ())}
        for item in unit["spec"].get("recordSets", ()):
            key, old = _key_of(item), before.get(_key_of(item))
            if old is None or old.get("deletionRequested"):
                continue
            if _is_held(item) and not _is_held(old):  # The change guard holds deletions too.
                self._waiting.setdefault(key, self._confirmation_of(zone))
            if not item.get("deletionRequested") or key not in self._waiting:
                continue
            is_confirmed = self._confirmation_of(zone) not in ("", self._waiting.pop(key))
            is_forced = item.get("allowed") is False or self._cluster.leader == RESTORE_HOLDER
            if not (is_confirmed or is_forced or self._has_successor(zone, key[0], item["name"])):
                self._report(zone[1], f"{item['name']} {item['type']} is deleted without a confirmation")

    def _has_successor(self, zone: _Key, namespace: str, name: str) -> bool:
        others = (each for each in self._cluster.list(RECORD_SETS) if not _is_terminating(each))
        return any(
            (_zone_of(each), each["metadata"]["namespace"], each["spec"]["name"]) == (zone, namespace, name)
            for each in others
        )

    def _find_zone(self, zone: _Key) -> Object | None:
        return self._cluster.find(ZONES, namespace=zone[0], name=zone[1])

    def _confirmation_of(self, key: _Key) -> str:
        zone = self._find_zone(key)
        value = zone["metadata"].get("annotations", {}).get(CONFIRM_CHANGE, "") if zone else ""
        # The UID confirms the deletion of the whole Zone, even if it was set first.
        return f"{value} at {self._cluster.world.now}" if zone and value == zone["metadata"]["uid"] else value


def _is_hand_written(record_set: Object) -> bool:
    """Return whether a RecordSet is certain to be published, and to be written by hand."""
    is_automatic = bool(record_set["metadata"].get("labels")) or "_acme-challenge" in record_set["spec"]["name"]
    return not is_automatic and not record_set["spec"].get("disabled") and is_programmed(record_set)


def _is_terminating(obj: Object | None) -> bool:
    return obj is None or "deletionTimestamp" in obj["metadata"]


def _is_held(item: Object) -> bool:
    return "deletedAt" in item.get("declared", {}).get("held", {})


def _zone_of(record_set: Object) -> _Key:
    ref = record_set["spec"]["zoneRef"]
    return ref.get("namespace") or record_set["metadata"]["namespace"], ref["name"]


def _key_of(item: Object) -> _Key:
    return item["recordSetNamespace"], item["recordSetName"]
