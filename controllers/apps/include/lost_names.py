"""Warn in an Event when a new record takes a name from a wildcard, whoever has written the record.

Suppose that `_dmarc.mail TXT` is applied with kubectl beside `* A`. The record keeps its exact meaning, so `mail` loses
its address. Commands ask before that, with the same function.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from controllers.api.condition import Reason
from controllers.api.derived import INCLUDED, WILDCARD, derivation_of, is_for_source
from controllers.api.endpoint_group import OWNER_NAME_LABEL, OWNER_NAMESPACE_LABEL
from controllers.api.group import RECORD_SETS
from controllers.api.record_set import RecordSet, accepted_reason
from controllers.api.wildcards import (
    ADDRESS_TYPES,
    Entry,
    WildcardIndex,
    describe_lost_names,
    find_lost_names,
    hosts_above,
    name_server_entries,
    rules_of,
)
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit, items_of
from controllers.apps.shared.context import AppContext, EndpointWarning
from controllers.runtime.recorder import EventType
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey, ObjectReference

REASON: Final = "WildcardHidden"


def report_lost_names(context: AppContext, change: Change[ZoneUnit], endpoint_namespace: str | None) -> None:
    """Emit an Event on each RecordSet that a write of a ZoneUnit adds, if that RecordSet takes a name offline."""
    zone = context.zones.get(change.new.spec.zone.ref.key) if change.new is not None else None
    if zone is None or change.new is None:
        return
    added = list(_find_added(context, change.old, change.new))
    suspects = [each for each in added if each.spec.type not in ADDRESS_TYPES or hosts_above(each.spec.name)]
    if not suspects:
        return
    before, after = _index_zone(context, zone, {each.key for each in added})
    for claim in suspects:
        for wildcard, names in find_lost_names(before, after, [claim.spec.name]).items():
            _warn(context, claim, describe_lost_names(wildcard, names, zone.spec.domain_name), endpoint_namespace)


def _find_added(context: AppContext, old: ZoneUnit | None, new: ZoneUnit) -> Iterator[RecordSet]:
    """Yield the RecordSets that are new in the zone, as opposed to new in this part or in this leader's cache."""
    known = {item.key for item in old.spec.record_sets} if old is not None else set()
    for item in new.spec.record_sets:
        claim = context.record_sets.get(item.key) if item.key not in known else None
        if claim is None or derivation_of(claim) in (INCLUDED, WILDCARD):
            continue
        if old is not None or accepted_reason(claim) != Reason.ACCEPTED:
            yield claim


def _index_zone(context: AppContext, zone: Zone, added: set[ObjectKey]) -> tuple[WildcardIndex, WildcardIndex]:
    """Return the zone's content before and after the `added` RecordSets."""
    rules = rules_of(zone)

    def classify(items: Iterable[UnitRecordSet]) -> Iterator[Entry]:
        for item in items:
            claim = context.record_sets.get(item.key)
            if claim is None or derivation_of(claim) is not WILDCARD:
                yield rules.classify(item.name, item.type, is_for_source=claim is not None and is_for_source(claim))

    def index(items: Sequence[UnitRecordSet]) -> WildcardIndex:
        return rules.index([*name_server_entries(zone), *classify(items)])

    items = list(items_of(context.units_of(zone.key)))
    earlier = [item for item in items if item.key not in added]
    return index(earlier), index([item for item in items if not item.deletion_requested])


def _warn(context: AppContext, claim: RecordSet, problem: str, endpoint_namespace: str | None) -> None:
    message = f"The wildcard {problem}."
    context.recorder.event(ObjectReference.from_meta(RECORD_SETS, claim.meta), EventType.WARNING, REASON, message)
    labels = claim.meta.labels
    if is_for_source(claim):  # Its author looks at the Ingress.
        endpoint = ObjectKey(labels.get(OWNER_NAMESPACE_LABEL, ""), labels[OWNER_NAME_LABEL])
        if claim.meta.namespace in (endpoint.namespace, endpoint_namespace):  # Otherwise, the labels are forged.
            context.endpoint_warnings.publish(EndpointWarning(endpoint, REASON, message))
