"""The link between one provider's ZoneUnit items and the health monitor."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final, Generic, TypeVar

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
from kube.objects import ObjectKey, ObjectReference
from zonemodel.name import Fqdn
from zonemodel.records import RecordType

ItemT = TypeVar("ItemT", bound=ZoneUnitItem)
_OTHER_FAMILY: Final = {RecordType.A: RecordType.AAAA, RecordType.AAAA: RecordType.A}


@dataclass(frozen=True, slots=True)
class ProviderHealth:
    """One provider's access to health checks. `changed` publishes the key of a Zone that must be reconciled."""

    monitor: HealthMonitor = field(default_factory=HealthMonitor)
    changed: Channel[ObjectKey] = field(default_factory=Channel)


@dataclass(frozen=True, slots=True)
class ItemCodec(Generic[ItemT]):
    """How a provider builds its items.

    Attributes:
        routing: The model of the provider's `options.routing`.
        convert: Converts an item. It never needs to handle `healthCheck` or `backup`.
        reject: Marks a converted item as invalid, given an error that starts with a field path relative to spec.
        omit: Makes a converted item publish no records.
    """

    routing: type[Routing]
    convert: Callable[[UnitRecordSet, Fqdn], ItemT]
    reject: Callable[[ItemT, str], ItemT]
    omit: Callable[[ItemT], ItemT]


@dataclass(slots=True)
class _CheckedItem(Generic[ItemT]):
    """An item with a health check. `declared` is as the provider converted it, and `selected` is what it publishes.

    `selection` follows every result. `served`, `selected` and `health` catch up with it in the next reconcile.
    `other_family` links the checked A and AAAA items of one hostname and tenant.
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
class _Part(Generic[ItemT]):
    """The items of a ZoneUnit part, the indexes of those with a health check, and the items to publish."""

    declared: tuple[ItemT, ...]
    checked: tuple[int, ...]
    selected: tuple[ItemT, ...]


class ZoneHealth(Generic[ItemT]):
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
        self._parts: list[_Part[ItemT]] = []
        self._items: dict[ObjectKey, _CheckedItem[ItemT]] = {}
        self._stale: set[ObjectKey] = set()
        self.revision = 0

    def select(
        self, parts: Sequence[tuple[ItemT, ...]], zone: UnitZone, statuses: Iterable[ZoneUnitStatus]
    ) -> tuple[tuple[ItemT, ...], ...]:
        """Return the items with only the values to publish, and start and stop checks to match them.

        A part stays the same object while its items and their selection do. `statuses` has the states that an
        earlier leader saved. It is read only when a check starts.
        """
        domain = Fqdn(zone.domain_name)
        self._class_namespace = zone.zone_class_ref.namespace
        if [id(items) for items in parts] != [id(part.declared) for part in self._parts]:
            known = {id(part.declared): part for part in self._parts}
            self._parts = [known.get(id(items)) or _scan(items) for items in parts]
            self._update_checks(statuses)
        while self._stale:
            self._refresh(self._items[self._stale.pop()], domain)
        return tuple(self._selected_items(part) if part.checked else part.declared for part in self._parts)

    def health_of(self, key: ObjectKey) -> ItemHealth | None:
        """Return the health on which the last `select` based an item, or None if it has no health check."""
        item = self._items.get(key)
        return item.health if item is not None else None

    def with_health(self, results: Sequence[Sequence[ItemResult]]) -> list[Sequence[ItemResult]]:
        """Add the health to the results for the items of the last `select`."""
        reported = list(results)
        for number, part in enumerate(self._parts):
            if part.checked:
                reported[number] = part_results = list(results[number])
                for index in part.checked:
                    part_results[index] = replace(part_results[index], health=self.health_of(part.declared[index].key))
        return reported

    def unserved_values(self) -> dict[tuple[str, RecordType], list[str]]:
        """Return the values, by name and type, that are not served now but will be if the health changes."""
        return {
            (item.declared.source.name, item.policy.type): [
                each for each in item.policy.values if each not in item.served
            ]
            for item in self._items.values()
            if item.policy is not None
        }

    def close(self) -> None:
        self._parts = []
        self._update_checks(())

    def _update_checks(self, statuses: Iterable[ZoneUnitStatus]) -> None:
        declared = {part.declared[index].key: part.declared[index] for part in self._parts for index in part.checked}
        previous = self._items
        self._items = {key: item for key, item in previous.items() if declared.get(key) is item.declared}
        added = [item for key, item in declared.items() if key not in self._items]
        saved = _saved_health(statuses) if added else {}
        old_subscriptions: list[Subscription] = []
        for key in previous.keys() - self._items:
            old_subscriptions += previous[key].subscriptions.values()

        new_subscriptions: list[Subscription] = []
        for item in added:
            # An edited item keeps the health of the values that it still has.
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
        """Set each item's `other_family`, and return the items for which it has changed."""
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
        # Targets that are no longer needed go first, to make room under the namespace's limit. The others go last, so that
        # their schedule, state and place under the limit carry over.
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
        # The answer is inherited too, because it must stay while the checks cannot tell which value is healthy.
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
        """Update what an item publishes and reports from its selection."""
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
    # Frequent edits, such as those of a source, must not keep a value from reaching a threshold.
    if old.target == new.target:
        new.streak, new.inconclusive = old.streak, old.inconclusive


def _saved_selection(saved: Sequence[ValueHealth]) -> Selection:
    served = tuple(each.value for each in saved if each.served)
    return Selection(served, {}, is_omitted=bool(saved) and not served)


def _reselect_hostname(item: _CheckedItem[ItemT]) -> list[ObjectKey]:
    """Update the selections of an item and of its other address family, and return the items that changed."""
    return [each.declared.key for each in (item, item.other_family) if each is not None and _reselect(each)]


def _reselect(item: _CheckedItem[ItemT]) -> bool:
    """Update an item's selection from its subscriptions, and return whether it changed."""
    if item.policy is None:
        return False
    previous = item.selection
    item.selection = _omit_if_dead(item) or select_values(item.policy, item.subscriptions, previous.served)
    return item.selection != previous


def _omit_if_dead(item: _CheckedItem[ItemT]) -> Selection | None:
    other = item.other_family
    # One family always answers, even if both are dead.
    if other is None or other.policy is None or other.selection.is_omitted:
        return None
    served = [check for value, check in other.subscriptions.items() if value in other.selection.served]
    primaries = [other.subscriptions[value] for value in other.policy.primaries]
    return omit_dead_family(item.subscriptions, OtherFamily(served, primaries), was_omitted=item.selection.is_omitted)


def _scan(items: tuple[ItemT, ...]) -> _Part[ItemT]:
    return _Part(items, tuple(index for index, item in enumerate(items) if needs_checks(item.source)), items)


def needs_checks(source: UnitRecordSet) -> bool:
    """Return whether an item asks for a health check. One that the Zone no longer allows keeps its records instead."""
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
    """Keep a series only while a RecordSet needs attention, so that their number stays small."""
    if health is not None and _needs_attention(health.condition):
        UNHEALTHY_RECORD_SETS.set(place, 1, key)
    else:
        UNHEALTHY_RECORD_SETS.remove(place, key)


def _needs_attention(healthy: ConditionResult) -> bool:
    return healthy.status is ConditionStatus.FALSE or healthy.reason is Reason.HEALTH_UNKNOWN
