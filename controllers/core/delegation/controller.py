"""The controller that keeps parent Zones delegating to their children, keyed by namespace and domain.

A Zone gets a finalizer before its parent gets the records, and loses it once no resolver has them (see `delegation_lifetime`).
The core controller does not delete the zone while the finalizer is there.
"""

from collections.abc import Iterator, Sequence
from typing import Any, Final

from controllers.api.condition import (
    ConditionResult,
    ConditionType,
    Reason,
    condition_false,
    condition_unknown,
    is_condition_true,
)
from controllers.api.delegation import (
    DELEGATION_EXPIRES_ANNOTATION,
    DELEGATION_FINALIZER,
    DELEGATION_TTL_ANNOTATION,
    is_signed,
    read_cds,
    read_glue,
)
from controllers.api.derived import DELEGATION, DELEGATION_PREFIX, source_of
from controllers.api.group import CORE_FINALIZERS, RECORD_SETS, UNDELETE, ZONES
from controllers.api.record_set import RecordSet, parse_record_set
from controllers.api.zone import Removal, Zone, is_removal_requested
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.core.declaration.delegation_lifetime import Evidence, Lifetime, next_lifetime
from controllers.core.declaration.takeover import Handover
from controllers.core.delegation.plan import DelegationPlan, plan_delegations
from controllers.core.state.delegation_reports import DelegationReports
from controllers.core.state.family import Family, Lookups, current_data, read_family
from controllers.core.state.inputs import (
    CHILD_INDEX,
    CLASS_INDEX,
    DOMAIN_INDEX,
    CoreInformers,
    child_keys_of,
    zone_key_of,
)
from controllers.derived.records import apply_derived
from controllers.runtime.controller import (
    BATCH_DELAY_S,
    Controller,
    Requeue,
    Watches,
    has_changed,
    old_and_new,
    same_cost,
)
from lib.base.timestamp import format_time, utc_now
from lib.kube.client import Client
from lib.kube.errors import Conflict, NotFound
from lib.kube.informer import Change
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn, relative_to
from lib.zonemodel.records import RecordType

REJECTED_RETRY_S: Final = 30.0
"""A rejection can clear without a watch event, for example when admission has caught up with a new Zone."""
_REMOVING: Final = condition_unknown(
    Reason.DELEGATION_PENDING, "Waiting for the parent to stop delegating to the zone."
)


class DelegationReconciler:
    """The writer of NS, glue and DS records. The manager runs `controller`."""

    def __init__(self, client: Client, informers: CoreInformers, reports: DelegationReports) -> None:
        self._client = client
        self._informers = informers
        self._reports = reports
        self._awaited: set[ObjectKey] = set()
        self.controller = Controller(
            "delegation", self.reconcile, workers=2, batch_delay_s=BATCH_DELAY_S, initial_cost=same_cost
        )
        self._watches = watches = Watches()
        watches.watch(informers.zones, self._keys_for_zone, self.controller)
        watches.watch(informers.zone_units, self._keys_for_unit, self.controller)
        watches.watch(informers.zone_classes, self._keys_for_class, self.controller)
        watches.watch(informers.record_sets, self._keys_for_record_set, self.controller)
        watches.on_delete(informers.zones, self._forget)

    def close(self) -> None:
        """Remove the informer event handlers."""
        self._watches.close()

    async def reconcile(self, key: ObjectKey) -> Requeue | None:
        """Reconcile the delegations of the Zones that `key.namespace` has for the domain `key.name`. Raises KubeError."""
        informers = self._informers
        zones = [each for each in informers.zones.by_index(DOMAIN_INDEX, key.name) if _key_of(each) == key]
        if await self._release_undeleted(zones):
            return None
        involved = {zone.key for zone in zones}.union(map(zone_key_of, self._find_record_sets(zones)))
        if not involved.isdisjoint(informers.zones.undecodable):
            return Requeue(REJECTED_RETRY_S)  # The child and its parent still exist, so keep the delegation.
        family = read_family(Lookups.from_informers(informers), key.namespace, key.name)
        leaving = {zone.key for zone in zones if _is_leaving(zone)}
        plan = plan_delegations(family, self._find_record_sets(zones), leaving)
        self._awaited = self._awaited.difference(zone.key for zone in zones) | plan.awaited

        waits_s = []
        for zone in zones:
            lifetime = await self._advance(zone, plan, family)
            if lifetime is None:
                continue
            if lifetime.expires is not None:
                waits_s.append((lifetime.expires - utc_now()).total_seconds())
            if (zone.spec.delegation is None and zone.key not in plan.requested) or zone.key in leaving:
                plan.results[zone.key] = _describe_removal(lifetime)
        if not await self._write_records(plan, key.namespace):
            waits_s.append(REJECTED_RETRY_S)
        for zone in zones:
            if informers.zones.get(zone.key) is not None:
                self._reports.put(zone, plan.results.get(zone.key))
        return Requeue(max(min(waits_s), BATCH_DELAY_S)) if waits_s else None

    async def _release_undeleted(self, zones: Sequence[Zone]) -> bool:
        """Remove the finalizer of an undeleted Zone, and return whether there was one."""
        for zone in filter(_is_undeleted, zones):  # Its ZoneUnits and its delegation wait for it to be created again.
            if Lifetime.read(zone) is not None:
                await self._store(zone, None)
                return True
        return False

    async def _write_records(self, plan: DelegationPlan, namespace: str) -> bool:
        """Apply the plan, and return whether all of it was admitted. A rejection fails every Zone that had a write."""
        rejections = await apply_derived(self._client, plan.changes, self._informers.record_sets.get)
        if rejections:
            failure = condition_false(Reason.DELEGATION_FAILED, rejections[0])
            for write in plan.changes.writes:
                plan.results[ObjectKey(namespace, write.record.source or "")] = failure
        return not rejections

    def _find_record_sets(self, zones: Sequence[Zone]) -> list[RecordSet]:
        record_sets = self._informers.record_sets
        found = {each.key: each for zone in zones for each in record_sets.by_index(CHILD_INDEX, zone.key)}
        return [found[key] for key in sorted(found)]

    async def _advance(self, zone: Zone, plan: DelegationPlan, family: Family) -> Lifetime | None:
        """Store the next state of a Zone, and return it. This must precede the writes of `plan`."""
        stored = Lifetime.read(zone)
        if stored is None and zone.key not in plan.ttls_s:
            return None  # Most Zones have no delegation.
        evidence = Evidence(
            referral_ttl_s=plan.ttls_s.get(zone.key),
            is_terminating=zone.deleting,
            is_parent_switching=zone.key in plan.switching,
            is_replaced_in_place=_is_replaced_in_place(zone, family),
        )
        lifetime = next_lifetime(stored, evidence, utc_now())

        has_progressed = lifetime is None or lifetime.expires is not None
        if lifetime != stored and has_progressed and await self._has_delegation(zone):
            return stored  # The cache lags. Its next event causes another reconcile.
        creates_records = any(
            write.existing is None and (write.record.derivation, write.record.source) == (DELEGATION, zone.meta.name)
            for write in plan.changes.writes
        )
        # Even a patch that changes nothing fails if the Zone has been deleted since it was cached.
        if lifetime != stored or creates_records:
            await self._store(zone, lifetime)
        return lifetime

    async def _has_delegation(self, zone: Zone) -> bool:
        """Ask the API server whether a Zone has an NS RecordSet."""
        selector = "=".join(DELEGATION.label)
        listed = await self._client.list(RECORD_SETS, namespace=zone.meta.namespace, label_selector=selector)
        own = (parse_record_set(each) for each in listed.items if each["spec"].get("type") == RecordType.NS)
        return any(source_of(each) == zone.meta.name for each in own)

    async def _store(self, zone: Zone, lifetime: Lifetime | None) -> None:
        """Write a Zone's finalizer and annotations. Raises Conflict if it has changed."""
        finalizers = [each for each in zone.meta.finalizers if each != DELEGATION_FINALIZER]
        annotations = {
            DELEGATION_TTL_ANNOTATION: str(lifetime.ttl_s) if lifetime else None,
            DELEGATION_EXPIRES_ANNOTATION: format_time(lifetime.expires) if lifetime and lifetime.expires else None,
        }
        metadata: dict[str, Any] = {
            "resourceVersion": zone.meta.resource_version,
            "finalizers": [*finalizers, DELEGATION_FINALIZER] if lifetime else finalizers,
            "annotations": annotations,
        }
        try:
            await self._client.patch_merge(
                ZONES, {"metadata": metadata}, **zone.key._asdict(), field_manager=DELEGATION.manager
            )
        except NotFound as error:
            raise Conflict(error.message, code=error.code, reason=error.reason) from error

    def _forget(self, key: ObjectKey) -> None:
        self._reports.forget(key)
        self._awaited.discard(key)

    # Watches

    def _keys_at(self, index_key: str) -> Iterator[ObjectKey]:
        return map(_key_of, self._informers.zones.by_index(DOMAIN_INDEX, index_key))

    def _keys_for_zone(self, change: Change[Zone]) -> Iterator[ObjectKey]:
        is_new_spec = has_changed(change, _revision_of)
        for zone in old_and_new(change):
            if is_new_spec or has_changed(change, _state_of):
                yield _key_of(zone)
            if is_new_spec:
                yield from self._keys_at(f".{zone.spec.domain_name}")

    def _keys_for_unit(self, change: Change[ZoneUnit]) -> Iterator[ObjectKey]:
        """Yield the domain itself if the change concerns its delegation, and the domains below changed cuts."""
        old, new, unit = change.old, change.new, old_and_new(change)[-1]
        zone, domain = unit.spec.zone.ref.key, unit.spec.zone.domain_name
        own = ObjectKey(zone.namespace, domain)
        is_replaced = old is None or new is None or (old.meta.uid, old.deleting) != (new.meta.uid, new.deleting)
        is_new_spec = is_replaced or (old is not None and old.meta.generation != unit.meta.generation)
        has_new_glue = is_new_spec and self._glue_of(old) != self._glue_of(new)
        if is_replaced or has_new_glue or zone in self._awaited or _request_of(old) != _request_of(new):
            yield own
        if has_changed(change, lambda each: is_signed(each.status.zone_data)):
            yield from self._keys_at(f".{domain}")
        if not is_new_spec or not self._informers.zones.keys_by_index(DOMAIN_INDEX, f".{domain}"):
            return
        if is_replaced and unit.spec.part == 0:
            yield from self._keys_at(f".{domain}")
            return
        for name in _changed_cuts(old, new):
            yield from self._keys_at(f"{name}.{domain}")
            yield from self._keys_at(f".{name}.{domain}")

    def _glue_of(self, unit: ZoneUnit | None) -> list[UnitRecordSet]:
        """Return the items at the name servers of a Zone that asks for a delegation, or has one."""
        zone = self._informers.zones.get(unit.spec.zone.ref.key) if unit is not None else None
        if unit is None or zone is None:
            return []
        if zone.spec.delegation is None and DELEGATION_FINALIZER not in zone.meta.finalizers:
            return []
        names = {relative_to(Fqdn(each), Fqdn(zone.spec.domain_name)) for each in zone.status.name_servers}
        return [item for item in unit.spec.record_sets if item.name in names]

    def _keys_for_class(self, change: Change[ZoneClass]) -> Iterator[ObjectKey]:
        if not has_changed(change, lambda zone_class: zone_class.spec):
            return
        for zone in self._informers.zones.by_index(CLASS_INDEX, change.key):
            yield _key_of(zone)
            yield from self._keys_at(f".{zone.spec.domain_name}")

    def _keys_for_record_set(self, change: Change[RecordSet]) -> Iterator[ObjectKey]:
        for record_set in old_and_new(change):
            for key in child_keys_of(record_set):
                if (zone := self._informers.zones.get(key)) is not None:
                    yield _key_of(zone)
        if change.new is not None and change.new.spec.type is RecordType.NS:
            yield from self._keys_for_cut(change.new)
        if change.old is not None and change.new is None:
            yield from self._keys_for_freed_name(change.old)

    def _keys_for_cut(self, cut: RecordSet) -> Iterator[ObjectKey]:
        """Yield the domain that waits for an NS RecordSet to be published."""
        if (parent := self._informers.zones.get(zone_key_of(cut))) is not None:
            yield from self._keys_at(f"{cut.spec.name}.{parent.spec.domain_name}")

    def _keys_for_freed_name(self, deleted: RecordSet) -> Iterator[ObjectKey]:
        """Yield the domains below a parent if a RecordSet that named no child Zone had the name of a generated one."""
        if not deleted.meta.name.startswith(DELEGATION_PREFIX) or child_keys_of(deleted):
            return
        if (parent := self._informers.zones.get(zone_key_of(deleted))) is not None:
            yield from self._keys_at(f".{parent.spec.domain_name}")


def _key_of(zone: Zone) -> ObjectKey:
    return ObjectKey(zone.meta.namespace, zone.spec.domain_name)


def _is_leaving(zone: Zone) -> bool:
    """Return whether nothing but its delegation delays the deletion of a Zone."""
    is_released = zone.deleting and CORE_FINALIZERS.isdisjoint(zone.meta.finalizers) and not _is_undeleted(zone)
    return is_released or is_removal_requested(zone, Removal.DELEGATION)


def _is_undeleted(zone: Zone) -> bool:
    """Return whether the core controller has released a terminating Zone without deleting its ZoneUnits."""
    is_released = zone.deleting and CORE_FINALIZERS.isdisjoint(zone.meta.finalizers)
    return is_released and zone.meta.annotations.get(UNDELETE) == zone.meta.uid


def _is_replaced_in_place(zone: Zone, family: Family) -> bool:
    """Return whether cached delegations stay valid, because the same servers will serve another Zone's."""
    child = next((each for each in family.children if each.key == zone.key), None)
    holders = (each for each in family.children if DELEGATION_FINALIZER in each.zone.meta.finalizers)
    if child is None:
        return False
    return any(each.waits_to_replace(child) for each in holders) or Handover(family, child).must_leave_with_cut()


def _describe_removal(lifetime: Lifetime) -> ConditionResult:
    if lifetime.expires is None:
        return _REMOVING
    message = f"The delegation has been removed, but resolvers can use it until {format_time(lifetime.expires)}."
    return condition_unknown(Reason.DELEGATION_PENDING, message)


def _revision_of(zone: Zone) -> tuple[object, ...]:
    """Return what concerns the delegations of a Zone's children too. Its name servers can show that it is public."""
    reach = zone.status.reachable_from, zone.status.name_servers
    return zone.meta.uid, zone.meta.generation, zone.deleting, zone.spec.zone_class_ref, reach


def _state_of(zone: Zone) -> tuple[object, ...]:
    is_accepted = is_condition_true(zone.status.conditions, ConditionType.ACCEPTED)
    return (
        zone.meta.finalizers,
        zone.meta.annotations,
        is_accepted,
        zone.status.blocked_change,
        zone.status.removals,
    )


def _request_of(unit: ZoneUnit | None) -> tuple[object, ...]:
    """Return what a provider asks of the parent."""
    if unit is None or unit.status.zone is None:
        return ()
    data = current_data(unit)
    return unit.spec.zone.zone_class_ref, unit.status.zone.name_servers, read_cds(data), read_glue(data)


def _changed_cuts(old: ZoneUnit | None, new: ZoneUnit | None) -> list[str]:
    """Return the names whose NS or DS records were added, edited or removed."""
    before, after = _cuts_of(old), _cuts_of(new)
    return [item.name for key, item in (before | after).items() if before.get(key) != after.get(key)]


def _cuts_of(unit: ZoneUnit | None) -> dict[ObjectKey, UnitRecordSet]:
    items = unit.spec.record_sets if unit is not None else ()
    return {item.key: item for item in items if item.type in (RecordType.NS, RecordType.DS)}
