"""Apply health checks to the items of one zone.

In each reconcile, a provider passes its items to `ZoneHealth.select`, and gets them back with only the values to
publish. `ZoneHealth` subscribes to the monitor for every checked value. When a result changes the values to publish or
their reported health, `ZoneHealth` has the zone reconciled again.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from controllers.api.condition import ConditionResult, ConditionStatus, Reason
from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.move import zone_of_place
from controllers.api.routing import (
    HEALTH,
    ROUTING,
    HealthState,
    Policy,
    Routing,
    ValueHealth,
    build_policy,
    parse_routing,
    read_health,
)
from controllers.api.zone_unit import UnitRecordSet, UnitZone, ZoneUnitStatus
from controllers.providers.shared.gauges import UNHEALTHY_RECORD_SETS
from controllers.providers.shared.health.answer import apply_selection, summarize_health
from controllers.providers.shared.health.check import Target
from controllers.providers.shared.health.monitor import HealthMonitor, Subscription
from controllers.providers.shared.health.selection import OtherFamily, Selection, omit_dead_family, select_values
from controllers.providers.shared.status import ItemHealth, ItemResult, ZoneUnitItem
from controllers.runtime.controller import Channel
from controllers.runtime.recorder import EventRecorder, EventType
from lib.base.identity_map import IdentityMap
from lib.kube.objects import ObjectKey, ObjectReference
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType

_OTHER_FAMILY: Final = {RecordType.A: RecordType.AAAA, RecordType.AAAA: RecordType.A}


@dataclass(frozen=True, slots=True)
class ProviderHealth:
    """One provider's link to the health monitor.

    `changed` publishes the key of a zone when the health of one of its values changes, so that the zone is reconciled.
    """

    monitor: HealthMonitor = field(default_factory=HealthMonitor)
    changed: Channel[ObjectKey] = field(default_factory=Channel)


@dataclass(frozen=True, slots=True)
class ItemCodec[ItemT: ZoneUnitItem]:
    """The functions with which `ZoneHealth` builds items in one provider's own representation.

    Attributes:
        routing: The model of the provider's `options.routing`.
        convert: Converts a ZoneUnit item to the provider's representation. `healthCheck` and `backup` have already been
            removed.
        reject: Marks a converted item as invalid, given an error that starts with a field path relative to spec.
        omit: Changes a converted item so that it publishes no records.
    """

    routing: type[Routing]
    convert: Callable[[UnitRecordSet, Fqdn], ItemT]
    reject: Callable[[ItemT, str], ItemT]
    omit: Callable[[ItemT], ItemT]


@dataclass(slots=True)
class _CheckedItem[ItemT: ZoneUnitItem]:
    """The state of one item that has a health check.

    Attributes:
        declared: The item with all its values, as the provider converted it.
        selected: The item to publish, which has only the values in `served`.
        selection: The values that should be served. This is updated after every check, whereas `served`, `selected` and
            `health` are updated from it in the next reconcile.
        other_family: For an A item, the checked AAAA item of the same hostname and tenant, and the reverse.
    """

    declared: ItemT
    selected: ItemT
    policy: Policy | None = None
    subscriptions: dict[str, Subscription] = field(default_factory=dict)
    selection: Selection = field(default_factory=lambda: Selection((), {}))
    served: tuple[str, ...] = ()
    health: ItemHealth | None = None
    other_family: _CheckedItem[ItemT] | None = field(default=None, repr=False, compare=False)


@dataclass(slots=True)
class _Part[ItemT: ZoneUnitItem]:
    """The items of one ZoneUnit part.

    `declared` has the items with all their values, and `selected` has the items to publish. `checked` has the indexes
    of the items that have a health check.
    """

    declared: tuple[ItemT, ...]
    checked: tuple[int, ...]
    selected: tuple[ItemT, ...]


class ZoneHealth[ItemT: ZoneUnitItem]:
    """The health checks of one zone. Call `close` when the zone is no longer reconciled.

    Attributes:
        revision: Increases whenever the health of a value changes.
    """

    def __init__(
        self, zone: ObjectKey, provider: ProviderHealth, recorder: EventRecorder, codec: ItemCodec[ItemT]
    ) -> None:
        self._zone = zone
        self._class_namespace: str | None = None
        self._provider = provider
        self._recorder = recorder
        self._codec = codec
        self._parts: IdentityMap[tuple[ItemT, ...], _Part[ItemT]] = IdentityMap()
        self._items: dict[ObjectKey, _CheckedItem[ItemT]] = {}
        self._stale: set[ObjectKey] = set()
        self.revision = 0

    def select(
        self, parts: Sequence[tuple[ItemT, ...]], zone: UnitZone, statuses: Iterable[ZoneUnitStatus]
    ) -> tuple[tuple[ItemT, ...], ...]:
        """Return the items of each part with only the values to publish. Start and stop health checks as needed.

        A part's tuple is the same object as last time if neither its items nor their selected values have changed.
        `statuses` are the parts' stored statuses. When a check starts, it continues from the health saved there, so a
        new leader does not undo a failover.
        """
        domain = Fqdn(zone.domain_name)
        self._class_namespace = zone.zone_class_ref.namespace
        scanned = self._parts.updated(parts, _scan)
        if scanned is not self._parts:
            self._parts = scanned
            self._update_checks(statuses)
        while self._stale:
            self._refresh(self._items[self._stale.pop()], domain)
        return tuple(self._selected_items(part) if part.checked else part.declared for part in scanned.results)

    def health_of(self, key: ObjectKey) -> ItemHealth | None:
        """Return an item's health as of the last call to `select`, or None if the item has no health check."""
        item = self._items.get(key)
        return item.health if item is not None else None

    def with_health(self, results: Sequence[Sequence[ItemResult]]) -> list[Sequence[ItemResult]]:
        """Return `results` with the health of each checked item added.

        `results` must have the same parts and items, in the same order, as the last call to `select`.
        """
        reported = list(results)
        for number, part in enumerate(self._parts.results):
            if part.checked:
                reported[number] = part_results = list(results[number])
                for index in part.checked:
                    part_results[index] = replace(part_results[index], health=self.health_of(part.declared[index].key))
        return reported

    def unserved_values(self) -> dict[tuple[str, RecordType], list[str]]:
        """Return the values of checked items that are not served now, by name and type.

        A change of health can bring such a value back, so a RecordWithdrawal must not treat the value as withdrawn.
        """
        return {
            (item.declared.source.name, item.policy.type): [
                each for each in item.policy.values if each not in item.served
            ]
            for item in self._items.values()
            if item.policy is not None
        }

    def close(self) -> None:
        self._parts = IdentityMap()
        self._update_checks(())

    def _update_checks(self, statuses: Iterable[ZoneUnitStatus]) -> None:
        declared = {
            part.declared[index].key: part.declared[index] for part in self._parts.results for index in part.checked
        }
        previous = self._items
        self._items = {key: item for key, item in previous.items() if declared.get(key) is item.declared}
        added = [item for key, item in declared.items() if key not in self._items]
        saved = _saved_health(statuses) if added else {}
        old_subscriptions: list[Subscription] = []
        for key in previous.keys() - self._items:
            old_subscriptions += previous[key].subscriptions.values()

        new_subscriptions: list[Subscription] = []
        for item in added:
            # If the item was only edited, each value that it still has keeps its health from the previous version.
            self._items[item.key] = self._build_item(item, previous.get(item.key), saved.get(item.key, ()))
            new_subscriptions += self._items[item.key].subscriptions.values()
        self._replace_subscriptions(old_subscriptions, new_subscriptions)
        relinked = self._link_families()
        for key in (*(item.key for item in added), *relinked):
            self._stale.update(_reselect_hostname(self._items[key]))

        for key in previous.keys() - self._items:
            _export_health(self._zone, key, None)
        self._stale = (self._stale & self._items.keys()) | {item.key for item in added}

    def _link_families(self) -> list[ObjectKey]:
        """Link the checked A and AAAA items of each hostname and tenant.

        Return the keys of items whose link changed.
        """
        by_record: dict[tuple[str, str, RecordType | None], _CheckedItem[ItemT]] = {}
        for item in self._items.values():
            source = item.declared.source
            by_record[source.tenant, source.name, source.type] = item
        changed = []
        for key, item in self._items.items():
            source = item.declared.source
            other = by_record.get((source.tenant, source.name, _OTHER_FAMILY.get(source.type)))
            if other is not item.other_family:
                item.other_family = other
                changed.append(key)
        return changed

    def _replace_subscriptions(self, old: Sequence[Subscription], new: Sequence[Subscription]) -> None:
        # The order matters. First drop the targets that are no longer needed, so that new targets fit under the
        # namespace's limit. Drop the old subscriptions to targets that stay last, so that such a target keeps its
        # schedule and state, and never falls outside the limit.
        monitor, needed = self._provider.monitor, {each.target for each in new}
        for each in old:
            if each.target not in needed:
                monitor.unsubscribe(each)
        for each in new:
            monitor.subscribe(each)
        for each in old:
            if each.target in needed:
                monitor.unsubscribe(each)

    def _build_item(
        self, item: ItemT, previous: _CheckedItem[ItemT] | None, saved: Sequence[ValueHealth]
    ) -> _CheckedItem[ItemT]:
        source = item.source
        try:
            routing = parse_routing(self._codec.routing, (source.options or {})[ROUTING])
            policy = build_policy(source.type, source, routing)
        except ValueError as error:
            return _CheckedItem(item, self._codec.reject(item, str(error)))
        check = policy.health_check
        assert check is not None, "a backup requires a health check"
        on_update = partial(self._on_update, item.key)

        before = previous.subscriptions if previous is not None else {}
        states = {each.value: (each.state, each.message or "") for each in saved}
        states |= {value: (each.state, each.message) for value, each in before.items()}
        tenant = source.proven_tenant(self._zone.namespace, self._class_namespace)
        subscriptions = {}
        for value in policy.values:
            target = Target.build(value, check, is_name=source.type is RecordType.CNAME)
            state, message = states.get(value, (HealthState.PENDING, ""))
            subscription = subscriptions[value] = Subscription(tenant, target, check, on_update, state, message)
            if value in before:
                _carry_over(before[value], subscription)
        # Also start from the values served so far, from the status or from the item's previous version. These values
        # must stay in the answer while the checks cannot tell which value is healthy.
        selection = _saved_selection(saved)
        if previous is not None and previous.policy is not None:
            selection = previous.selection
        return _CheckedItem(item, item, policy, subscriptions, selection)

    def _on_update(self, key: ObjectKey) -> None:
        item = self._items.get(key)
        changed = _reselect_hostname(item) if item is not None else []
        if not changed:
            return
        self._stale.update(changed)
        self.revision += 1
        self._provider.changed.publish(self._zone)

    def _refresh(self, item: _CheckedItem[ItemT], domain: Fqdn) -> None:
        """Rebuild the item to publish and the reported health from `item.selection`, and record Events for changes."""
        key, policy = item.declared.key, item.policy
        if policy is None:
            _export_health(self._zone, key, None)
            return
        served = item.selection.served
        is_new = item.health is None
        if is_new or served != item.served:
            item.served = served
            source = apply_selection(item.declared.source, policy, served or policy.primaries)
            converted = self._codec.convert(source, domain)
            item.selected = self._codec.omit(converted) if item.selection.is_omitted else converted
        values = tuple(
            ValueHealth(
                value=value,
                state=state,
                served=value in served,
                backup=value in policy.backups or None,
                message=message or None,
            )
            for value, (state, message) in item.selection.states.items()
        )
        if item.health is not None:
            self._emit_events(key, read_health(item.health.data), values)
        item.health = ItemHealth(
            summarize_health(values, self._provider.monitor.config_file), {HEALTH: [each.dump() for each in values]}
        )
        _export_health(self._zone, key, item.health)

    def _emit_events(self, key: ObjectKey, before: Sequence[ValueHealth], after: Sequence[ValueHealth]) -> None:
        regarding = ObjectReference.from_key(RECORD_SETS, key)
        zone = ObjectReference.from_key(ZONES, zone_of_place(self._zone))
        for old, new in zip(before, after, strict=True):
            if new.state is old.state:
                continue
            if new.state is HealthState.UNHEALTHY:
                message = f"{new.value} is unhealthy: {new.message}."
                self._recorder.event(regarding, EventType.WARNING, "ValueUnhealthy", message, zone)
            elif new.state is HealthState.HEALTHY and old.state in (HealthState.UNHEALTHY, HealthState.UNKNOWN):
                self._recorder.event(
                    regarding, EventType.NORMAL, "ValueHealthy", f"{new.value} is healthy again.", zone
                )

    def _selected_items(self, part: _Part[ItemT]) -> tuple[ItemT, ...]:
        selected = {index: self._items[part.declared[index].key].selected for index in part.checked}
        if any(part.selected[index] is not item for index, item in selected.items()):
            part.selected = tuple(selected.get(index, item) for index, item in enumerate(part.declared))
        return part.selected


def _carry_over(old: Subscription, new: Subscription) -> None:
    new.is_silent = old.is_silent
    # Keep counting consecutive results across an edit of the RecordSet. Otherwise, a RecordSet that is edited often,
    # for example by a source, would never reach its failure or success threshold.
    if old.target == new.target:
        new.streak, new.inconclusive = old.streak, old.inconclusive


def _saved_selection(saved: Sequence[ValueHealth]) -> Selection:
    served = tuple(each.value for each in saved if each.served)
    return Selection(served, {}, is_omitted=bool(saved) and not served)


def _reselect_hostname[ItemT: ZoneUnitItem](item: _CheckedItem[ItemT]) -> list[ObjectKey]:
    """Select the values to serve again, for an item and for the item of the hostname's other address family.

    Return the keys of the items whose selection changed.
    """
    return [each.declared.key for each in (item, item.other_family) if each is not None and _reselect(each)]


def _reselect[ItemT: ZoneUnitItem](item: _CheckedItem[ItemT]) -> bool:
    """Choose which of an item's values to serve from their latest health checks. Return whether the choice changed."""
    if item.policy is None:
        return False
    previous = item.selection
    item.selection = _omit_if_dead(item) or select_values(item.policy, item.subscriptions, previous.served)
    return item.selection != previous


def _omit_if_dead[ItemT: ZoneUnitItem](item: _CheckedItem[ItemT]) -> Selection | None:
    other = item.other_family
    # Never omit this address family if the other is already omitted. The hostname must keep an answer, even if both
    # families are down.
    if other is None or other.policy is None or other.selection.is_omitted:
        return None
    served = [check for value, check in other.subscriptions.items() if value in other.selection.served]
    primaries = [other.subscriptions[value] for value in other.policy.primaries]
    return omit_dead_family(item.subscriptions, OtherFamily(served, primaries), was_omitted=item.selection.is_omitted)


def _scan[ItemT: ZoneUnitItem](items: tuple[ItemT, ...]) -> _Part[ItemT]:
    return _Part(items, tuple(index for index, item in enumerate(items) if needs_checks(item.source)), items)


def needs_checks(source: UnitRecordSet) -> bool:
    """Return whether to run health checks for an item, which is so if the item has `healthCheck` or `backup`.

    An item that is being deleted is not checked. Neither is an item with `allowed: false`, because its published
    records must stay as they are.
    """
    if source.deletion_requested or not source.allowed:
        return False
    match source.options:
        case {"routing": {"healthCheck": dict()} | {"backup": [_, *_]}}:
            return True
    return False


def _saved_health(statuses: Iterable[ZoneUnitStatus]) -> dict[ObjectKey, tuple[ValueHealth, ...]]:
    entries = (entry for status in statuses for entry in status.record_sets)
    return {entry.key: read_health(entry.provider.data) for entry in entries if entry.provider is not None}


def _export_health(place: ObjectKey, key: ObjectKey, health: ItemHealth | None) -> None:
    """Set or remove a RecordSet's series in the gauge of unhealthy RecordSets.

    A series exists only while the RecordSet is unhealthy or its health is unknown, which keeps the number of series
    small.
    """
    if health is not None and _needs_attention(health.condition):
        UNHEALTHY_RECORD_SETS.set(place, 1, key)
    else:
        UNHEALTHY_RECORD_SETS.remove(place, key)


def _needs_attention(healthy: ConditionResult) -> bool:
    return healthy.status is ConditionStatus.FALSE or healthy.reason is Reason.HEALTH_UNKNOWN
