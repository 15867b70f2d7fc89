"""Computation of a zone's desired ZoneUnits and Accepted conditions, without I/O.

The steps are the same for every zone. An optional feature takes part through a *rule*: a function that runs after one
step, and returns a `Hold` for each change that must wait. A rule can also add its own fields to the draft.

Suppose that `shop` deletes its RecordSet for `www A`. The step that updates items sets `deletionRequested` on the item,
which is the RecordSet's entry in the ZoneUnit. If the change guard's rule then returns a hold, the item gets its stored
value back and `www` stays published. Otherwise, the provider deletes the records, and a later composition removes the
item once the provider has confirmed the deletion.

When state is unknown, items are left unchanged. For example, if a RecordSet is missing during a restore, its item and
the published records stay.
"""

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
    stand_ins,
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

    # Check the grants and payloads of new RecordSets, and then check them for conflicts with existing items. This step
    # must run after the rules for updates. If the change guard holds the deletion of `www`, the name is still taken,
    # and no other tenant may get `www`.
    hostnames = composer.admit_record_sets()
    _apply_rules(draft, after=Step.ADMIT_RECORD_SETS)

    # Put the accepted items into ZoneUnit specs. The provider can still reject an item later.
    composer.finish(hostnames)
    _apply_rules(draft, after=Step.BUILD_SPECS)


def _compose_deletions(draft: Draft) -> None:
    # A RecordSet can be deleted even if its Zone is missing, rejected or terminating.
    deletion.delete_items(draft)
    _apply_rules(draft, after=Step.UPDATE_ITEMS)

    # The ZoneUnits of a terminating Zone are deleted once no RecordSet needs them. The Zone's finalizer is removed
    # after that.
    draft.delete_units = deletion.can_delete_units(draft)
    _apply_rules(draft, after=Step.DELETE_UNITS)

    deletion.finish(draft)
    _apply_rules(draft, after=Step.BUILD_SPECS)


def _apply_rules(draft: Draft, *, after: Step) -> None:
    for rule in RULES[after]:
        # Run the rule to its end before applying any of its holds. Applying a hold changes the draft, so the rule's
        # result would otherwise depend on the order of the RecordSets. Later rules do see these holds.
        for hold in list(rule(draft)):
            draft.hold(hold)


class Step(Enum):
    """The steps of a composition, in their order."""

    ACCEPT_ZONE = auto()
    UPDATE_ITEMS = auto()
    ADMIT_RECORD_SETS = auto()
    DELETE_UNITS = auto()
    BUILD_SPECS = auto()


type Rule = Callable[[Draft], Iterable[Hold]]

RULES: Final[Mapping[Step, tuple[Rule, ...]]] = {
    Step.ACCEPT_ZONE: (dynamic_update.hold_unfinished,),
    Step.UPDATE_ITEMS: (
        replacement.hold_in_rejected_zone,
        replacement.hold_for_other_types,
        rename.hold_for_replacement_zone,
        include.hold_for_included_records,
        stand_ins.hold_deleted_stand_ins,
        # The change guard follows the rules above, so that it does not count the changes that they have held.
        change_guard.hold_unconfirmed,
        # This rule follows the change guard, because deletion protection does not count held deletions. A child zone
        # that returns its names to the parent is still being deleted, which may need confirmation.
        rename.hold_for_parent,
    ),
    Step.ADMIT_RECORD_SETS: (stand_ins.hold_for_stand_ins, replacement.hold_in_accepted_zone),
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
        # Evictions come last and ignore all holds. A tenant can cause most of the holds above, and could otherwise
        # delay the eviction of its own records.
        eviction.evict,
    ),
}
"""The rules that follow each step, in the order in which they apply."""
