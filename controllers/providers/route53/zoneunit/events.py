"""Kubernetes Events for Route 53 changes. They omit UIDs because providers do not read Zones or RecordSets."""

from __future__ import annotations

from typing import Final

from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.zone_unit import UnitZone
from controllers.providers.route53.zoneunit.state import ZoneOperation
from controllers.runtime.recorder import EventRecorder, EventType
from kube.objects import ObjectKey, ObjectReference

ZONE_SUBMITTED: Final = "Route53HostedZoneChangeSubmitted"
ZONE_IN_SYNC: Final = "Route53HostedZoneChangeInSync"
RECORD_SUBMITTED: Final = "Route53RecordSetChangeSubmitted"
RECORD_IN_SYNC: Final = "Route53RecordSetChangeInSync"
ADOPTED: Final = "ExternalResourceAdopted"
DELETED: Final = "ExternalResourceDeleted"
RETAINED: Final = "ExternalResourceRetained"


class ProviderEvents:
    """An emitter of Events for one Zone and its RecordSets."""

    def __init__(self, recorder: EventRecorder, zone: UnitZone) -> None:
        self._recorder = recorder
        self._domain = zone.domain_name
        self._zone = ObjectReference.from_key(ZONES, zone.ref.key)

    def zone_submitted(self, operation: ZoneOperation, zone_id: str, change_id: str) -> None:
        message = f"{operation} of hosted zone {zone_id} for {self._domain} was submitted as change {change_id}."
        self._emit_zone_event(ZONE_SUBMITTED, message)

    def zone_in_sync(self, operation: ZoneOperation, zone_id: str, change_id: str) -> None:
        message = f"{operation} of hosted zone {zone_id} for {self._domain} is in sync: change {change_id}."
        self._emit_zone_event(ZONE_IN_SYNC, message)

    def zone_adopted(self, zone_id: str) -> None:
        self._emit_zone_event(ADOPTED, f"Adopted hosted zone {zone_id} for {self._domain}.")

    def zone_not_tagged(self, zone_id: str, cause: str) -> None:
        message = f"Failed to tag hosted zone {zone_id}; check the IAM policy and the limit of 50 tags. {cause}"
        self._recorder.event(self._zone, EventType.WARNING, "Route53HostedZoneNotTagged", message)

    def zone_deleted(self, zone_id: str) -> None:
        self._emit_zone_event(DELETED, f"Deleted hosted zone {zone_id} for {self._domain}.")

    def zone_retained(self, zone_id: str, cause: str) -> None:
        self._emit_zone_event(RETAINED, f"Retained hosted zone {zone_id} for {self._domain} because {cause}.")

    def record_submitted(self, record_set: ObjectKey, action: str, change_id: str) -> None:
        self._emit_record_set_event(record_set, RECORD_SUBMITTED, f"{action} was submitted as change {change_id}.")

    def record_in_sync(self, record_set: ObjectKey, change_id: str) -> None:
        self._emit_record_set_event(record_set, RECORD_IN_SYNC, f"Change {change_id} is in sync.")

    def record_adopted(self, record_set: ObjectKey) -> None:
        self._emit_record_set_event(record_set, ADOPTED, "Adopted the existing Route 53 record set.")

    def record_retained(self, record_set: ObjectKey) -> None:
        message = "Retained the Route 53 record set because dns-api did not create or adopt it."
        self._emit_record_set_event(record_set, RETAINED, message)

    def _emit_zone_event(self, reason: str, message: str) -> None:
        self._recorder.event(self._zone, EventType.NORMAL, reason, message)

    def _emit_record_set_event(self, record_set: ObjectKey, reason: str, message: str) -> None:
        self._recorder.event(
            ObjectReference.from_key(RECORD_SETS, record_set), EventType.NORMAL, reason, message, self._zone
        )
