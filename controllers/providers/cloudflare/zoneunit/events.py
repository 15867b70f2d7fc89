"""Kubernetes Events for Cloudflare changes. They never include account details or API responses."""

from __future__ import annotations

from typing import Final

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from controllers.api.zone_unit import ZoneUnit
from controllers.providers.cloudflare.zoneunit.plan import ItemPlan
from controllers.runtime.recorder import EventRecorder, EventType
from kube.objects import ObjectKey, ObjectReference
from kube.text import pluralize

ADOPTED: Final = "ExternalResourceAdopted"
ZONE_DELETED: Final = "ExternalResourceDeleted"
RETAINED: Final = "ExternalResourceRetained"


class ProviderEvents:
    """An emitter of record Events on RecordSets and zone Events on ZoneUnits."""

    def __init__(self, recorder: EventRecorder) -> None:
        self._recorder = recorder

    def record_changes(self, zone: ObjectKey, plan: ItemPlan) -> None:
        source = plan.item.source
        for reason, verb, count in (
            ("CloudflareRecordCreated", "created", len(plan.change.posts)),
            ("CloudflareRecordUpdated", "updated", len(plan.change.patches)),
            ("CloudflareRecordDeleted", "deleted", len(plan.change.deletes)),
        ):
            if count:
                message = f"{pluralize(count, f'{source.type} record')} of {plan.item.name} {verb} at Cloudflare."
                self._emit_record_set_event(zone, source.key, reason, message)

    def records_adopted(self, zone: ObjectKey, plan: ItemPlan) -> None:
        source = plan.item.source
        message = f"Adopted {len(plan.owned_ids)} {source.type} record(s) at {plan.item.name}."
        self._emit_record_set_event(zone, source.key, ADOPTED, message)

    def zone_adopted(self, main: ZoneUnit, zone_id: str) -> None:
        self._emit_zone_event(main, ADOPTED, f"Adopted Cloudflare zone {zone_id}.")

    def zone_deleted(self, main: ZoneUnit, zone_id: str) -> None:
        self._emit_zone_event(main, ZONE_DELETED, f"Deleted Cloudflare zone {zone_id}.")

    def zone_retained(self, main: ZoneUnit, zone_id: str) -> None:
        self._emit_zone_event(main, RETAINED, f"Retained Cloudflare zone {zone_id}; it is no longer managed.")

    def _emit_record_set_event(self, zone: ObjectKey, claim: ObjectKey, reason: str, message: str) -> None:
        regarding = ObjectReference(RECORD_SETS.api_version, RECORD_SETS.kind, claim.namespace, claim.name)
        self._recorder.event(regarding, EventType.NORMAL, reason, message, ObjectReference.from_key(ZONES, zone))

    def _emit_zone_event(self, main: ZoneUnit, reason: str, message: str) -> None:
        regarding = ObjectReference.from_meta(ZONE_UNITS, main.meta)
        self._recorder.event(
            regarding, EventType.NORMAL, reason, message, ObjectReference.from_key(ZONES, main.spec.zone.ref.key)
        )
