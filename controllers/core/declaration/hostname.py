"""The hostname rule: all records that a client combines for one hostname belong to one tenant.

A client treats A, AAAA, CNAME, HTTPS and SVCB records as one answer, and a certificate authority issues a certificate
to whoever controls `_acme-challenge`. Suppose that `shop` has `www A`. By adding `www AAAA`, `blog` would receive the
IPv6 clients of `shop`. By adding `_acme-challenge.www`, `blog` would get a certificate for `www`.

So the holder of a hostname is the tenant with the oldest such record in the ZoneUnit. The Zone's namespace holds the
names of the zone's name servers, and can add records to any hostname. Records that break the rule but are already
published stay, and get a warning. An item that the provider has refused can lose its hostname; see `refused`.
"""

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_false
from controllers.api.derived import gives_way, included_from, tenant_of
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.state.grant import is_certificate_issuer
from controllers.core.state.inputs import ZoneInputs
from controllers.core.state.name_servers import find_name_server, name_server_names
from lib.base.text import format_list
from lib.kube.objects import ObjectKey
from lib.zonemodel.hostname import hostnames_of, is_proof

MAX_LISTED_RECORD_SETS: Final = 5


@dataclass(frozen=True, slots=True, order=True)
class _HoldingItem:
    """An item that counts when the holder of a hostname is decided.

    The smallest value decides: the item with the oldest RecordSet. An item whose RecordSet is missing sorts last.
    """

    lacks_claim: bool
    created: str
    key: ObjectKey
    tenant: str
    description: str
    is_terminating: bool
    included_zone: str | None


class HostnameIndex:
    """An index that shows which tenant holds each hostname that the RecordSets in `inputs.record_sets` use.

    Args:
        items: All items of the zone.
        claim_of: Returns the RecordSet of an item, or None if the RecordSet is missing.
        reserved: Items that are being deleted but still keep other tenants from the hostname, because the same tenant
            is replacing them.
        is_refused: Returns whether the provider has refused an item because of someone else's records.
    """

    def __init__(
        self,
        zone: Zone,
        inputs: ZoneInputs,
        items: Mapping[ObjectKey, UnitRecordSet],
        claim_of: Callable[[ObjectKey], RecordSet | None],
        reserved: Collection[ObjectKey],
        is_refused: Callable[[ObjectKey], bool],
    ) -> None:
        self._is_refused = is_refused
        self._reserved = reserved
        self._zone = zone
        self._inputs = inputs
        self._claim_of = claim_of
        self._name_servers = name_server_names(zone, inputs.zone_class)
        self._holders: dict[str, list[_HoldingItem]] = defaultdict(list)
        self._last_tenants: dict[str, set[str]] = defaultdict(set)
        claims = (claim for claim in inputs.record_sets if self._needs_holders(claim, items))
        self._hostnames = {name for claim in claims for name in hostnames_of(claim.spec.name, claim.spec.type)}
        for item in items.values() if self._hostnames else ():
            if item.name in self._hostnames or item.name.startswith("_"):
                self.add(item)

    def _needs_holders(self, claim: RecordSet, items: Collection[ObjectKey]) -> bool:
        """Return whether the index must look up who holds the hostnames of a RecordSet, which takes a scan of the zone.

        The Zone's namespace may add records to any hostname, so its RecordSets rarely need the lookup. The exception is
        a new RecordSet in a zone with other tenants, which can displace a tenant's item that the provider refused.
        """
        if self._inputs.tenant_of(claim) != self._zone.meta.namespace:
            return True
        has_tenants = len(self._inputs.namespaces.labels) > 1
        return has_tenants and claim.key not in items

    def add(self, item: UnitRecordSet) -> None:
        """Add an admitted record set."""
        claim = self._claim_of(item.key)
        holder = _HoldingItem(
            lacks_claim=claim is None,
            created=claim.meta.creation_timestamp if claim is not None else "",
            key=item.key,
            tenant=item.tenant,
            description=f"RecordSet {item.key} ({item.type} at {item.name})",
            is_terminating=item.deletion_requested and item.key not in self._reserved,
            included_zone=included_from(claim),
        )
        for hostname in self._hostnames.intersection(self._held_hostnames(item)):
            self._holders[hostname].append(holder)

    def add_deleted(self, item: UnitRecordSet) -> None:
        """Remember the tenant of an item whose deletion has just finished.

        The item causes no conflict. But `is_newcomer` lets that tenant's new RecordSets go before those of other
        tenants.
        """
        for hostname in self._held_hostnames(item):
            self._last_tenants[hostname].add(item.tenant)

    def find_conflicting(self, item: UnitRecordSet) -> list[ObjectKey]:
        """Return the keys of the items that other tenants have for the hostnames of the new `item`."""
        holders = (holder for hostname in self._held_hostnames(item) for holder in self._current_holders(hostname))
        return [holder.key for holder in holders if holder.tenant != item.tenant]

    def remove(self, item: UnitRecordSet) -> None:
        """Remove an item that the provider has refused, so that it does not block a request with a better rank."""
        for hostname in self._hostnames.intersection(self._held_hostnames(item)):
            self._holders[hostname] = [holder for holder in self._holders[hostname] if holder.key != item.key]

    def is_newcomer(self, item: UnitRecordSet) -> bool:
        """Return whether a new item asks for a hostname at which other tenants have items, but its own tenant has none.

        Items that are being deleted count too, but items that the provider has refused do not. If the result is True,
        the caller admits the new item late. Suppose that `shop` replaces `www CNAME` with `www A`, while `blog` has an
        older, rejected RecordSet for `www`. By age alone, `blog` would get the hostname.
        """
        # Check each hostname separately. An ACME challenge counts for both `www` and `*.www`, and a tenant that holds
        # `www` gets no precedence for `*.www`.
        for hostname in self._held_hostnames(item):
            tenants = {holder.tenant for holder in self._holders.get(hostname, ()) if not self._is_refused(holder.key)}
            tenants.update(self._last_tenants.get(hostname, ()))
            if tenants and item.tenant not in tenants:
                return True
        return False

    def check(self, item: UnitRecordSet) -> ConditionResult:
        """Return RecordSetConflict if a new record set is for another tenant's hostname."""
        for violation in self._violations(item):
            return condition_false(Reason.RECORD_SET_CONFLICT, f"{violation}. Use another name, or ask its owner.")
        return ACCEPTED

    def warn(self, items: Collection[UnitRecordSet]) -> tuple[ConditionResult, dict[ObjectKey, ConditionResult]]:
        """Find published items that share a hostname with another tenant, and return warnings about them.

        Return the Zone's Accepted result, and an Accepted result by key for each item that needs a warning. The tenant
        that breaks the hostname rule is warned, and so is the holder of the hostname.
        """
        warnings, offenders = {}, []
        for item in items:
            if item.deletion_requested:
                continue
            if violation := next(self._violations(item), None):
                offenders.append(item.key)
                warnings[item.key] = _warning(f"{violation}. The records stay published, but cannot be re-created.")
            elif intruder := next(self._intruders(item), None):
                warnings[item.key] = _warning(
                    f"Namespace {intruder.tenant} also has records for this hostname: {intruder.description}. "
                    "Ask it to delete them, or ask the Zone's owner to evict them."
                )
        if not offenders:
            return ACCEPTED, warnings
        listed = format_list(sorted(offenders), MAX_LISTED_RECORD_SETS)
        summary = f"RecordSets use names that belong to other namespaces: {listed}. See `dns-api zone evict --help`."
        return _warning(summary), warnings

    def _violations(self, item: UnitRecordSet) -> Iterator[str]:
        tenant, zone_owner = item.tenant, self._zone.meta.namespace
        if tenant == zone_owner:
            return
        hostnames = self._held_hostnames(item)
        if server := find_name_server(self._name_servers, item.name, item.type, hostnames):
            yield f"{server} is a name server of the zone, so it belongs to namespace {zone_owner}"
        for hostname in hostnames:
            oldest = min(self._current_holders(hostname), default=None)
            if oldest is None or oldest.tenant == tenant:
                continue
            # Two copies from the same included Zone do not conflict. That Zone has already checked the originals, and
            # the copies can arrive here in another order.
            is_same_zone = oldest.included_zone is not None and oldest.included_zone == included_from(
                self._claim_of(item.key)
            )
            if not is_same_zone:
                yield f"The hostname {hostname} belongs to namespace {oldest.tenant}, which has {oldest.description}"

    def _intruders(self, item: UnitRecordSet) -> Iterator[_HoldingItem]:
        """If an item's tenant holds the hostname, yield the items that other tenants have for that hostname.

        Items of the Zone's namespace are left out, because that namespace may add records to any hostname.
        """
        tenant = item.tenant
        if tenant == self._zone.meta.namespace:
            return  # The Zone's owner gets this warning on the Zone, and not on each RecordSet.
        welcome = (tenant, self._zone.meta.namespace)
        for hostname in self._held_hostnames(item):
            holders = sorted(self._current_holders(hostname))
            if holders and holders[0].tenant == tenant:
                yield from (holder for holder in holders if holder.tenant not in welcome)

    def _current_holders(self, hostname: str) -> list[_HoldingItem]:
        holders = self._holders.get(hostname, [])
        # If the provider swaps old and new records in one step, an item that is being deleted blocks no new item.
        if self._inputs.has_atomic_replacement:
            return [holder for holder in holders if not holder.is_terminating]
        return holders

    def _held_hostnames(self, item: UnitRecordSet) -> tuple[str, ...]:
        """Return the hostnames for which an item counts when their holder is decided.

        An ACME challenge does not count if it comes from the Zone's namespace, or from a namespace that has a grant for
        the challenge but not for the hostname. Otherwise, `cert-manager` could not publish `_acme-challenge.www` while
        `shop` holds `www`. A derived record that any other record replaces does not count either.
        """
        if gives_way(self._claim_of(item.key)):
            return ()
        hostnames = hostnames_of(item.name, item.type)
        if not is_proof(item.name):
            return hostnames
        tenant = item.tenant
        if tenant == self._zone.meta.namespace:
            return ()
        labels = self._inputs.labels_of(tenant) or {}
        for zone in self._inputs.granting_zones(item):
            hostnames = tuple(name for name in hostnames if not is_certificate_issuer(zone, labels, item, name))
        return hostnames


def guess_endpoint_namespaces(claims: Iterable[RecordSet], units: Iterable[ZoneUnit]) -> frozenset[str]:
    """Return the namespaces that store generated RecordSets for the sources of other namespaces.

    A preview does not know the endpoint namespace in the manager's configuration, and a tenant can forge the label
    that names a source's namespace. So the label of a RecordSet that the core controller has evaluated counts only if
    the ZoneUnits show that the controller has believed the label.
    """
    labelled = [each for each in claims if tenant_of(each, [each.meta.namespace]) != tenant_of(each)]
    if not labelled:
        return frozenset()
    believed = {item.key for unit in units for item in unit.spec.record_sets if item.tenant_namespace}
    return frozenset(each.meta.namespace for each in labelled if each.key in believed or not each.status.conditions)


def _warning(message: str) -> ConditionResult:
    """Return an Accepted result whose message becomes the Warning condition."""
    return replace(ACCEPTED, message=message)
