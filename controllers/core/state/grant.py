"""Decide which namespaces may use a ZoneClass (`allowedZones`) or publish records in a Zone (`allowedRecordSets`).

Suppose that `platform` owns the Zone example.com, and grants the name `www` with type A to `shop`. A RecordSet of
`shop` for `www A` passes. RecordSets of `shop` for `www TXT` or `api A` are rejected with NotAllowedByZone, and so is
every RecordSet of `blog`. `platform` itself needs no grant.

Grants select namespaces by label. If a namespace is not in the cache yet, the result is Unknown and not a rejection.
The rejection messages are deliberately vague, so that a tenant does not learn the selectors or name patterns.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.grant_advice import GAP_MESSAGES, GrantGap
from controllers.api.grants import GrantLimits, covers, grant_limits, matches_name
from controllers.api.meta import selector_matches
from controllers.api.record_set import RecordSet
from controllers.api.zone import AllowedRecordSets, Zone
from controllers.api.zone_class import AllowedNamespaces, NamespacesFrom, ZoneClass
from controllers.api.zone_unit import UnitRecordSet
from lib.zonemodel.hostname import PROOF_LABELS
from lib.zonemodel.name import ancestors
from lib.zonemodel.records import RecordType

CLASS_DENIED: Final = "Zone namespace is not allowed by the referenced ZoneClass."
DOMAIN_DENIED: Final = "Zone domain is not allowed for this namespace by spec.allowedZones.domains of the ZoneClass."
ADOPTION_DENIED: Final = (
    "Zone adoption is not allowed for this namespace by spec.allowedZones.adoption of the ZoneClass."
)


def evaluate_zone_grant(
    zone: Zone, zone_class: ZoneClass, labels: Mapping[str, str] | None, *, always_adopts: bool = False
) -> ConditionResult:
    """Check that a ZoneClass's `spec.allowedZones` allows a Zone's namespace and domain, and any adoption by the Zone.

    `labels` are the labels of the Zone's namespace, or None if the namespace is not in the cache. `always_adopts` is
    the Provider's `zone.alwaysAdopts`, which makes every Zone count as adopting an existing zone.
    """
    allowed = zone_class.spec.allowed_zones
    result = _check_namespace(allowed.namespaces, zone, zone_class, labels, CLASS_DENIED)
    if not result.accepted:
        return result
    if allowed.domains is not None:
        if labels is None:
            return _labels_unknown(zone.meta.namespace)
        entries = (entry for entry in allowed.domains if selector_matches(entry.selector, labels))
        if not any(entry.allows(zone.spec.domain_name) for entry in entries):
            return condition_false(Reason.NOT_ALLOWED_BY_ZONE_CLASS, DOMAIN_DENIED)
    takes_over_zone = always_adopts or zone.spec.adoption is not None
    if allowed.adoption is not None and takes_over_zone:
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


def may_adopt(claim: RecordSet, zone: Zone, labels: Mapping[str, str] | None) -> bool:
    """Return whether the Zone lets a RecordSet take over records that already exist at the provider.

    The Zone's own namespace may always adopt. Any other namespace needs a grant that lists the name and is not open.
    """
    if claim.meta.namespace == zone.meta.namespace:
        return True
    return labels is not None and evaluate_grants(zone, labels, claim.spec.name, claim.spec.type, adopts=True).accepted


def evaluate_grants(
    zone: Zone, labels: Mapping[str, str], name: str, record_type: str, *, adopts: bool = False
) -> ConditionResult:
    """Check whether the Zone grants a name and type to a namespace with these labels.

    Set `adopts` to check for the right to take over existing records. That right needs a grant that lists the name. An
    open grant, such as `from: All`, allows only unused names. Otherwise, any namespace could take over a `www` that an
    administrator has made by hand at the provider.
    """
    gap = find_grant_gap(zone, labels, name, record_type, adopts=adopts)
    return ACCEPTED if gap is None else condition_false(Reason.NOT_ALLOWED_BY_ZONE, GAP_MESSAGES[gap])


def find_grant_gap(
    zone: Zone, labels: Mapping[str, str], name: str, record_type: str, *, adopts: bool = False
) -> GrantGap | None:
    """Return what the Zone's grants lack for the request of `evaluate_grants`, or None if they allow it."""
    grants = _grants_for(zone, labels)
    if not grants:
        return GrantGap.NAMESPACE
    matching = [record for grant in grants for record in grant.granted if matches_name(record, name)]
    if not matching:
        return GrantGap.NAME
    if not any(record_type in record.types for record in matching):
        return GrantGap.TYPE
    if adopts and not any(covers(record, name, record_type) for grant in grants for record in grant.listed):
        return GrantGap.NAME
    return None


def find_held_cut(children: Mapping[str, str], namespace: str, name: str, record_type: str) -> str | None:
    """Return the name of the child zone of `namespace` that a record set could be a delegation record for, or None.

    `children` maps the relative name of each child zone to the child's namespace. Suppose that `shop` runs
    eu.example.com. For `eu NS`, `eu DS` and the glue `ns1.eu A`, the result is then `eu`.

    Callers let a grant of type NS for `eu` cover all these generated records. `shop` already controls these names
    through the child zone, so `shop` gains nothing by that.
    """
    if record_type in (RecordType.NS, RecordType.DS):
        names = [name]
    elif record_type in (RecordType.A, RecordType.AAAA):
        names = [name, *ancestors(name)]
    else:
        return None
    return next((each for each in names if children.get(each) == namespace), None)


def has_grant(zone: Zone, labels: Mapping[str, str]) -> bool:
    """Return whether the Zone grants anything to a namespace with these labels."""
    return any(grant.namespaces.matches(labels) for grant in zone.spec.allowed_record_sets)


def is_granted_to_anyone(zone: Zone, name: str, record_type: str) -> bool:
    """Return whether the Zone has a grant for this name and type, whichever namespaces the grant selects."""
    records = (record for grant in zone.spec.allowed_record_sets for record in grant.granted)
    return any(record_type in record.types and matches_name(record, name) for record in records)


def is_certificate_issuer(zone: Zone, labels: Mapping[str, str], challenge: UnitRecordSet, hostname: str) -> bool:
    """Return whether a namespace with these labels may publish an ACME `challenge` for another tenant's `hostname`.

    The namespace needs a grant that lists the challenge's name with a pattern that contains `_acme-challenge`. The
    namespace must also have no grant for the hostname itself. So a grant of only `_acme-challenge.*` lets
    `cert-manager` answer challenges for the `www` of `shop`. A grant of `.*` that `blog` shares with `shop` does not
    let `blog` do so. A lasting proof needs a pattern that contains `_validation-persist` in the same way.
    """
    grants = _grants_for(zone, labels)
    if any(matches_name(record, hostname) for grant in grants for record in grant.granted):
        return False
    label = next(each for each in challenge.name.split(".") if each in PROOF_LABELS)
    explicit = (record for grant in grants for record in grant.listed if label in record.name.pattern)
    return any(covers(record, challenge.name, challenge.type) for record in explicit)


class GrantUsage:
    """A count of each namespace's record sets under each grant of a Zone, to enforce the grants' `maxRecordSets`.

    `items` must be a live view of the zone's items, because a namespace is counted only on first use. Call `add` for
    each item that is admitted later. `children` maps the relative name of each child zone to the child's namespace. If
    the NS, glue or DS records for a child zone have no grant of their own, they count against the grant of type NS for
    the child's name. That grant can be in `zone`, or else in `included`, the Zone that `zone` includes.
    """

    def __init__(
        self,
        zone: Zone,
        labels_of: Callable[[str], Mapping[str, str] | None],
        items: Iterable[UnitRecordSet],
        children: Mapping[str, str],
        included: Zone | None = None,
    ) -> None:
        self._included = included
        self._children = children
        self._zone = zone
        self._labels_of = labels_of
        self._items = items
        self._counts: dict[str, Counter[int]] = {}
        """The number of record sets, by namespace and then by the index of the grant.

        A namespace is counted when `check` first compares one of its record sets with a limit.
        """

    def check(self, item: UnitRecordSet) -> ConditionResult:
        """Reject a new record set if its tenant has reached `maxRecordSets` in every grant that covers it."""
        namespace = item.tenant
        limits = self._limits(item)
        if not limits:
            return ACCEPTED  # The Zone's own namespace needs no grant.
        for index, limit in limits.items():
            if limit is None or self._usage(namespace)[index] < limit:
                return ACCEPTED
        return condition_false(
            Reason.NOT_ALLOWED_BY_ZONE,
            f"Namespace {namespace} has reached the Zone's limit on record sets for this grant. "
            "Delete some, or ask the Zone's owner to raise maxRecordSets.",
        )

    def add(self, item: UnitRecordSet) -> None:
        """Count a newly admitted record set against each grant that covers the record set."""
        if item.tenant in self._counts:
            self._counts[item.tenant].update(self._limits(item).keys())

    def _usage(self, namespace: str) -> Counter[int]:
        if namespace not in self._counts:
            self._counts[namespace] = Counter()
            for item in self._items:
                # Terminating items do not count, so that a namespace at its limit can replace a record set.
                if item.tenant == namespace and not item.deletion_requested:
                    self.add(item)
        return self._counts[namespace]

    def _limits(self, item: UnitRecordSet) -> GrantLimits:
        """Return the `maxRecordSets` of each grant that covers an item, by the index of the grant.

        A value of None means that the grant has no limit. The grants of an included Zone are numbered after the grants
        of the Zone itself.
        """
        if item.tenant == self._zone.meta.namespace:
            return {}
        labels = self._labels_of(item.tenant) or {}
        limits = grant_limits(self._zone, labels, item.name, item.type)
        if limits or (cut := find_held_cut(self._children, item.tenant, item.name, item.type)) is None:
            return limits
        limits = grant_limits(self._zone, labels, cut, RecordType.NS)
        if limits or self._included is None:
            return limits
        first_index = len(self._zone.spec.allowed_record_sets)
        inherited = grant_limits(self._included, labels, cut, RecordType.NS)
        return {first_index + index: limit for index, limit in inherited.items()}


def _grants_for(zone: Zone, labels: Mapping[str, str]) -> list[AllowedRecordSets]:
    return [grant for grant in zone.spec.allowed_record_sets if grant.namespaces.matches(labels)]


def _labels_unknown(namespace: str) -> ConditionResult:
    return condition_unknown(Reason.RECONCILING, f"Waiting until the labels of namespace {namespace} are known.")
