"""Aliases to names in their own hosted zone, which Route 53 accepts only if the target has a record set of their type."""

from collections.abc import Sequence
from dataclasses import replace
from graphlib import CycleError, TopologicalSorter
from typing import Final

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.providers.route53.codec import Alias, Route53Record
from controllers.providers.route53.record_group import desired_sets
from controllers.providers.shared.lifecycle.model import Change, Item, Listing
from lib.zonemodel.records import RecordType

_OTHER_FAMILY: Final[dict[str, str]] = {RecordType.A: RecordType.AAAA, RecordType.AAAA: RecordType.A}


class AliasTargets:
    """The targets that one listing of a hosted zone offers to its items."""

    def __init__(self, items: Sequence[Item], zone_id: str, listing: Listing) -> None:
        self._zone_id = zone_id
        self._listing = listing
        self._declared: dict[tuple[str, str], Item] = {item.name_and_type: item for item in items if _is_written(item)}

    def resolve(self, item: Item) -> Item:
        """Return the item without the aliases that it does not need, and with an obstacle if one lacks its target."""
        if not _is_written(item):
            return item
        needed = []
        for record in desired_sets(item):
            target = self._missing_target(item, record)
            if target is None:
                needed.append(record)
            elif not self._other_family_resolves(record, target):
                return replace(item, obstacle=self._explain(record, target))
        is_complete = len(needed) == len(desired_sets(item))
        return item if is_complete else replace(item, desired=tuple(needed))

    def _missing_target(self, item: Item, record: Route53Record) -> str | None:
        """Return the target for whose absence Route 53 would reject the record set."""
        target = _target_in_zone(record, self._zone_id)
        if target is None or self._may_have(target, record.type):
            return None
        # An alias that has outlived its target is not sent again, and works again when the target returns.
        return None if record in self._listing.matching(item) else target

    def _may_have(self, name: str, record_type: str) -> bool:
        # AWS does not document whether a wildcard can match a target, so that is left to Route 53.
        wildcard = f"*.{name.partition('.')[2]}"
        records = self._listing.at_name(name) or self._listing.at_name(wildcard)
        return any(each.type == record_type for each in records)

    def _other_family_resolves(self, record: Route53Record, target: str) -> bool:
        """Return whether the alias is half of an A and AAAA pair whose other half has its target.

        Such a pair stands for all addresses of the target, as in a hosted zone of the built-in name server.
        """
        other_type = _OTHER_FAMILY[record.type]
        other = self._declared.get((record.name, other_type))
        if other is None or target not in _targets_in_zone(other, self._zone_id):
            return False
        return self._may_have(target, other_type)

    def _explain(self, record: Route53Record, target: str) -> ConditionResult:
        is_coming = any((target, each) in self._declared for each in self._useful_types(record))
        if is_coming and target != record.name:
            return condition_false(
                Reason.PROVIDER_CHANGE_DEFERRED, f"Waiting for the records of alias target {target}."
            )
        message = (
            f"Alias target {target} has no {record.type} records, which Route 53 requires. "
            "Create them, or change the target."
        )
        return condition_false(Reason.PROVIDER_INVALID_REQUEST, message)

    def _useful_types(self, record: Route53Record) -> tuple[str, ...]:
        other_type = _OTHER_FAMILY[record.type]
        is_paired = (record.name, other_type) in self._declared
        return (record.type, other_type) if is_paired else (record.type,)


def order_by_target(changes: Sequence[Change], zone_id: str) -> list[Change]:
    """Order a batch so that deletions come first, and each alias comes after a change to its target.

    Route 53 does not find a target that a later change of the batch updates, even though it exists.
    """
    deletions = [change for change in changes if change.item.deleting]
    writes = {change.item.name_and_type: change for change in changes if not change.item.deleting}
    dependencies = {
        key: [(target, key[1]) for target in _targets_in_zone(change.item, zone_id)] for key, change in writes.items()
    }
    try:
        order = list(TopologicalSorter(dependencies).static_order())
    except CycleError:
        return list(changes)  # Route 53 rejects the loop in any order.
    return [*deletions, *(writes[key] for key in order if key in writes)]


def _targets_in_zone(item: Item, zone_id: str) -> list[str]:
    targets = (_target_in_zone(record, zone_id) for record in desired_sets(item))
    return [each for each in targets if each is not None]


def _target_in_zone(record: Route53Record, zone_id: str) -> str | None:
    if isinstance(record.answer, Alias) and record.answer.hosted_zone_id == zone_id:
        return record.answer.dns_name
    return None


def _is_written(item: Item) -> bool:
    return item.source.allowed and not item.deleting and not item.error
