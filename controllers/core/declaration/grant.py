"""Cross-namespace access control: ZoneClass `allowedZones` and Zone `allowedRecordSets`.

If a namespace's labels are not cached yet, selectors evaluate to Unknown. Denial messages are deliberately vague,
so they do not reveal selectors or patterns to other tenants.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from typing import Final

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.meta import selector_matches
from controllers.api.record_set import RecordSet
from controllers.api.zone import AllowedRecordSets, RecordGrant, Zone
from controllers.api.zone_class import AllowedNamespaces, NamespacesFrom, ZoneClass
from controllers.core.pattern import Pattern, PatternError
from zonemodel.name import is_at_or_below

NAMESPACE_DENIED: Final = "RecordSet namespace is not allowed by the referenced Zone."
NAME_DENIED: Final = "RecordSet name is not allowed by the referenced Zone."
TYPE_DENIED: Final = "RecordSet type is not allowed for this RecordSet name by the referenced Zone."
CLASS_DENIED: Final = "Zone namespace is not allowed by the referenced ZoneClass."
DOMAIN_DENIED: Final = "Zone domain is not allowed for this namespace by spec.allowedZones.domains of the ZoneClass."
ADOPTION_DENIED: Final = (
    "Zone adoption is not allowed for this namespace by spec.allowedZones.adoption of the ZoneClass."
)


def evaluate_zone_grant(zone: Zone, zone_class: ZoneClass, labels: Mapping[str, str] | None) -> ConditionResult:
    """Check a Zone's namespace, domain and adoption against its class; `labels` are the namespace's, or None if unknown."""
    allowed = zone_class.spec.allowed_zones
    result = _check_namespace(allowed.namespaces, zone, zone_class, labels, CLASS_DENIED)
    if not result.accepted:
        return result
    if allowed.domains is not None:
        if labels is None:
            return _labels_unknown(zone.meta.namespace)
        names = (name for entry in allowed.domains if selector_matches(entry.selector, labels) for name in entry.names)
        if not any(is_at_or_below(zone.spec.domain_name, name) for name in names):
            return condition_false(Reason.NOT_ALLOWED_BY_ZONE_CLASS, DOMAIN_DENIED)
    if allowed.adoption is not None and zone.spec.adoption is not None:
        return _check_namespace(allowed.adoption, zone, zone_class, labels, ADOPTION_DENIED)
    return ACCEPTED


def _check_namespace(
    allowed: AllowedNamespaces, zone: Zone, zone_class: ZoneClass, labels: Mapping[str, str] | None, denial: str
) -> ConditionResult:
    match allowed.from_:
        case NamespacesFrom.ALL:
            return ACCEPTED
        case NamespacesFrom.SAME:
            granted = zone.meta.namespace == zone_class.meta.namespace
        case NamespacesFrom.SELECTOR if labels is None:
            return _labels_unknown(zone.meta.namespace)
        case NamespacesFrom.SELECTOR:
            granted = allowed.selector is not None and selector_matches(allowed.selector, labels)
    return ACCEPTED if granted else condition_false(Reason.NOT_ALLOWED_BY_ZONE_CLASS, denial)


def evaluate_record_set_grant(claim: RecordSet, zone: Zone, labels: Mapping[str, str] | None) -> ConditionResult:
    """Check a RecordSet against its Zone's grants. The Zone's own namespace is always allowed.

    `labels` are the labels of the RecordSet's namespace, or None if unknown.
    """
    if claim.meta.namespace == zone.meta.namespace:
        return ACCEPTED
    if labels is None:
        return _labels_unknown(claim.meta.namespace)
    return evaluate_grants(zone, labels, claim.spec.name, claim.spec.type)


def evaluate_grants(zone: Zone, labels: Mapping[str, str], name: str, record_type: str) -> ConditionResult:
    """Check whether the Zone grants a name and type to a namespace with these labels."""
    grants = [grant for grant in zone.spec.allowed_record_sets if _matches_namespace(grant, labels)]
    if not grants:
        return condition_false(Reason.NOT_ALLOWED_BY_ZONE, NAMESPACE_DENIED)
    matching = [record for grant in grants for record in grant.records if _matches_name(record, name)]
    if not matching:
        return condition_false(Reason.NOT_ALLOWED_BY_ZONE, NAME_DENIED)
    if not any(record_type in record.types for record in matching):
        return condition_false(Reason.NOT_ALLOWED_BY_ZONE, TYPE_DENIED)
    return ACCEPTED


def has_grant(zone: Zone, labels: Mapping[str, str]) -> bool:
    """Return whether the Zone grants anything to a namespace with these labels."""
    return any(_matches_namespace(grant, labels) for grant in zone.spec.allowed_record_sets)


def is_granted_to_anyone(zone: Zone, name: str, record_type: str) -> bool:
    """Return whether any of the Zone's grants covers a name and type."""
    records = (record for grant in zone.spec.allowed_record_sets for record in grant.records)
    return any(record_type in record.types and _matches_name(record, name) for record in records)


def _labels_unknown(namespace: str) -> ConditionResult:
    return condition_unknown(Reason.RECONCILING, f"Waiting until the labels of namespace {namespace} are known.")


def _matches_namespace(grant: AllowedRecordSets, labels: Mapping[str, str]) -> bool:
    selector = grant.namespaces.selector
    empty = not selector.match_labels and not selector.match_expressions
    return not empty and selector_matches(selector, labels)


def _matches_name(record: RecordGrant, name: str) -> bool:
    pattern = _compile(record.name.pattern)
    return pattern is not None and pattern.fullmatch(name)


@lru_cache(maxsize=1024)
def _compile(text: str) -> Pattern | None:
    """Compile a pattern. Return None, which grants nothing, if it is invalid."""
    try:
        return Pattern(text)
    except PatternError:
        return None
