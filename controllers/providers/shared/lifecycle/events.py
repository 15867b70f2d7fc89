"""Kubernetes Events about a Zone and its RecordSets.

Providers do not read Zones and RecordSets. So a provider refers to such an object by name, and the event recorder adds
the object's UID.
"""

from collections.abc import Callable
from typing import Final

from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.move import zone_of_place
from controllers.api.proxy import ProxyDecision
from controllers.api.zone_history import Revert
from controllers.runtime.recorder import EventRecorder, EventType
from lib.kube.objects import ObjectKey, ObjectReference

ADOPTED: Final = "ExternalResourceAdopted"
DELETED: Final = "ExternalResourceDeleted"
RETAINED: Final = "ExternalResourceRetained"
REVERTED: Final = "OutsideEditReverted"
IMPORTED: Final = "RegistryImported"
NOT_IMPORTED: Final = "RegistryNotImported"
ENTRY_NOT_DELETED: Final = "RegistryEntryNotDeleted"
ORPHAN_NOT_DELETED: Final = "OrphanNotDeleted"
PROXIED: Final = "Proxied"
NOT_PROXIED: Final = "NotProxied"
ORPHAN_NAMESPACE: Final = ""
"""The namespace of the placeholder item that is used to delete records which have no RecordSet."""


class ZoneEvents:
    """An emitter of Events for one Zone. Tenants read them, so messages must not contain account details."""

    def __init__(
        self,
        recorder: EventRecorder,
        zone: ObjectKey,
        tell_history: Callable[[tuple[ObjectKey, Revert]], None] = lambda _: None,
    ) -> None:
        self._recorder, self._tell_history = recorder, tell_history
        self._zone = ObjectReference.from_key(ZONES, zone_of_place(zone))

    def on_zone(self, reason: str, message: str, kind: EventType = EventType.NORMAL) -> None:
        self._recorder.event(self._zone, kind, reason, message)

    def on_proxy_decision(self, record_set: ObjectKey, name: str, decision: ProxyDecision) -> None:
        kind, reason = (EventType.NORMAL, PROXIED) if decision.proxied else (EventType.WARNING, NOT_PROXIED)
        regarding = ObjectReference.from_key(RECORD_SETS, record_set)
        self._recorder.event(regarding, kind, reason, f"{name} {decision.describe()}.", self._zone)

    def on_revert(self, revert: Revert, fqdn: str) -> None:
        """Keep what an edit at the provider had published, so that someone can declare it."""
        found = "; ".join(revert.found) or "no records"
        message = f"Reverted an edit of {fqdn} {revert.type} that was made at the provider. It had {found}"
        regarding = ObjectReference.from_key(RECORD_SETS, ObjectKey(revert.namespace, revert.record_set))
        self._recorder.event(regarding, EventType.WARNING, REVERTED, message, self._zone)
        self._tell_history((ObjectKey(self._zone.namespace, self._zone.name), revert))

    def on_record_set(self, record_set: ObjectKey, reason: str, message: str) -> None:
        if record_set.namespace == ORPHAN_NAMESPACE:
            return
        regarding = ObjectReference.from_key(RECORD_SETS, record_set)
        if reason in (ADOPTED, RETAINED):
            self._recorder.event(regarding, EventType.NORMAL, reason, message, self._zone)
        else:
            self._recorder.step_event(regarding, reason, message, self._zone)
