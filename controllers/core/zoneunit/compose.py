"""Computation of a zone's desired ZoneUnits and Accepted conditions, without I/O.

The steps are the same for every zone. An optional feature takes part through a *rule*: a function that runs after
one step, and returns a `Hold` for each change that must wait. A rule can also add its own fields to the draft.

An *item* is the entry of an admitted RecordSet in a ZoneUnit. An item is removed only after the provider has confirmed
the requested deletion. When state is unknown, items are left unchanged. For example, a RecordSet that is missing
during a restore keeps both the item and the published records.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from enum import Enum, auto
from typing import Final

from controllers.core.state.inputs import ZoneInputs
from controllers.core.zoneunit import deletion
from controllers.core.zoneunit.acceptance import accept_zone
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.composition import Composition
from controllers.core.zoneunit.draft import Draft, ZoneState
from controllers.core.zoneunit.hold import Hold
from controllers.core.zoneunit.items import ItemComposer
from controllers.core.zoneunit.rules import (
    change_guard,
    delegation,
    dynamic_update,
    eviction,
    frozen,
    include,
    keep_records,
    move,
    rename,
    replacement,
    secondary,
    withdrawal,
)


def compose(inputs: ZoneInputs, cache: CompositionCache | None = None) -> Composition:
    """Compute the desired state of one zone. Pass the same `cache` on each reconcile to reuse earlier work."""
    # Resolve the Zone's references and Provider versions, check allowedZones, and validate and convert its payload.
    draft = accept_zone(inputs, cache or CompositionCache())
    _apply_rules(draft, after=Step.ACCEPT_ZONE)

    if draft.state is ZoneState.ACCEPTED:
        _compose_record_sets(draft)
    else:
        _compose_deletions(draft)

    deletion.report_foreign_finalizers(draft)
    return Composition.from_draft(draft)


def _compose_record_sets(draft: Draft) -> None:
    composer = ItemComposer(draft)

    # Check allowedRecordSets and the payload of each RecordSet that has an item. A rejected edit leaves the item as it is.
    composer.update_items()
    _apply_rules(draft, after=Step.UPDATE_ITEMS)

    # Check new RecordSets in the same way, and then for DNS ownership and CNAME exclusivity.
    # This follows the rules for updates. If the change guard holds the deletion of `www`, no other tenant may get `www`.
    hostnames = composer.admit_record_sets()
    _apply_rules(draft, after=Step.ADMIT_RECORD_SETS)

    # Put the accepted items into ZoneUnit specs. The provider decides the second stage of their acceptance.
    composer.finish(hostnames)
    _apply_rules(draft, after=Step.BUILD_SPECS)


def _compose_deletions(draft: Draft) -> None:
    # A RecordSet can be deleted even if its Zone is missing, rejected or terminating.
    deletion.delete_items(draft)
    _apply_rules(draft, after=Step.UPDATE_ITEMS)

    # A terminating Zone waits for its RecordSets, and then for the deletion of its ZoneUnits.
    draft.delete_units = deletion.can_delete_units(draft)
    _apply_rules(draft, after=Step.DELETE_UNITS)

    deletion.finish(draft)
    _apply_rules(draft, after=Step.BUILD_SPECS)


def _apply_rules(draft: Draft, *, after: Step) -> None:
    for rule in RULES[after]:
        # A rule sees the holds of earlier rules. Collecting this rule's holds before applying any keeps the result
        # independent of the order of the RecordSets.
        for hold in list(rule(draft)):
            draft.hold(hold)


class Step(Enum):
    """The steps of a composition, in their order."""

    ACCEPT_ZONE = auto()
    UPDATE_ITEMS = auto()
    ADMIT_RECORD_SETS = auto()
    DELETE_UNITS = auto()
    BUILD_SPECS = auto()


Rule = Callable[[Draft], Iterable[Hold]]

RULES: Final[Mapping[Step, tuple[Rule, ...]]] = {
    Step.ACCEPT_ZONE: (dynamic_update.hold_unfinished,),
    Step.UPDATE_ITEMS: (
        replacement.hold_in_rejected_zone,
        replacement.hold_for_other_types,
        rename.hold_for_replacement_zone,
        include.hold_for_included_records,
        # The guard does not count what the rules above have held.
        change_guard.hold_unconfirmed,
        # Returning names to the parent ends the zone, so deletion protection must see these deletions first.
        rename.hold_for_parent,
    ),
    Step.ADMIT_RECORD_SETS: (replacement.hold_in_accepted_zone,),
    Step.DELETE_UNITS: (
        keep_records.hold_for_sources,
        delegation.hold_delegated_zone,
        keep_records.hold_until_marked,
        rename.hold_replaced_zone,
    ),
    Step.BUILD_SPECS: (
        frozen.hold_frozen_names,
        delegation.hold_takeover,
        withdrawal.add_withdrawals,
        secondary.freeze,
        move.hold_for_standby,
        # A tenant can cause most of the holds above, so evictions come last and ignore them.
        eviction.evict,
    ),
}
"""The rules that follow each step, in the order in which they apply."""
