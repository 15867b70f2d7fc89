"""Tests for the rules that decide which records a RecordSet owns, adopts and deletes."""

from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest

from controllers.api.condition import Cause, Reason, condition_false
from controllers.api.replacement import replacement_blocked
from controllers.providers.shared.lifecycle.model import BatchLimits, BatchSize, Item, Listing, RemoteZone
from controllers.providers.shared.lifecycle.plan import (
    ADOPTION_DIFFERS,
    DISABLED_BUT_REQUIRED,
    DISABLED_BUT_RETAINED,
    DUPLICATE,
    MAX_CLOCK_SKEW,
    MAY_STILL_BE_CREATED,
    NEVER_PUBLISHED,
    NOT_ALLOWED,
    NOTHING_TO_ADOPT,
    UNVERIFIED,
    Plan,
    Planner,
)
from controllers.providers.shared.lifecycle.protocol import Intervals
from controllers.providers.shared.lifecycle.state import NO_RECORDS, Intent, RecordSetState
from tests.controllers.providers.shared.lifecycle.fake import (
    ADDRESS,
    CODEC,
    DOMAIN,
    NOW,
    OTHER_ADDRESS,
    TARGET,
    Record,
    a,
    change_of,
    cname,
    owns,
    plan,
    plan_together,
)
from tests.controllers.providers.shared.planning import ZONE, describe

FIRST, SECOND, ALIAS = Record("1"), Record("2", OTHER_ADDRESS), Record("3", TARGET, type="CNAME")
INTENDED = RecordSetState(ZONE.id, intent=Intent((ADDRESS,), NOW, NOW))
SECOND_LATER = timedelta(seconds=1)
AFTER_GRACE = NOW + timedelta(seconds=Intervals().grace_s) + SECOND_LATER


def reason(planned: Plan) -> Reason | None:
    return planned.blocked.reason if planned.blocked is not None else None


def test_equal_foreign_record_is_a_conflict() -> None:
    planned = plan(a(), FIRST)
    assert (reason(planned), planned.state.ids, planned.foreign) == (Reason.PROVIDER_CONFLICT, (), [FIRST])


def test_ids_of_an_earlier_zone_own_nothing() -> None:
    assert plan(a(), FIRST, state=RecordSetState(None, ("1",))).is_done
    assert reason(plan(a(), FIRST, state=RecordSetState("earlier", ("1",)))) is Reason.PROVIDER_CONFLICT


def test_revoked_record_set_is_frozen_but_can_be_deleted() -> None:
    assert plan(a("www", OTHER_ADDRESS, allowed=False), FIRST, state=owns("1")).blocked is NOT_ALLOWED
    assert change_of(plan(a(allowed=False, deleting=True), FIRST, state=owns("1"))).deleted_ids == ("1",)


def test_second_record_set_cannot_adopt_the_records_of_the_first() -> None:
    first, second = plan_together([(a(), owns("1")), (a("second", name="www", adoption={}), NO_RECORDS)], FIRST)
    assert first.is_done
    assert (second.blocked, second.adopts, second.state.ids) == (DUPLICATE, False, ())


def test_equal_records_are_adopted() -> None:
    planned = plan(a(adoption={}), FIRST)
    assert (planned.adopts, planned.is_done, planned.owned_ids) == (True, True, ("1",))


def test_absent_records_are_created_only_if_the_adoption_may_update() -> None:
    assert plan(a(adoption={})).blocked is NOTHING_TO_ADOPT
    assert change_of(plan(a(adoption={"may_update": True}))).created == (ADDRESS,)


def test_adopted_records_are_recreated() -> None:
    assert change_of(plan(a(adoption={}), state=owns("1"))).created == (ADDRESS,)


def test_different_records_are_adopted_only_if_they_may_be_updated_and_keep_their_targets() -> None:
    extended = plan(a("www", ADDRESS, OTHER_ADDRESS, adoption={"may_update": True}), FIRST)
    assert (extended.adopts, change_of(extended).created) == (True, (OTHER_ADDRESS,))
    assert plan(a("www", ADDRESS, OTHER_ADDRESS, adoption={}), FIRST).blocked is ADOPTION_DIFFERS
    assert plan(a("www", OTHER_ADDRESS, adoption={"may_update": True}), FIRST).blocked is ADOPTION_DIFFERS


def test_adoption_that_may_redirect_replaces_the_targets() -> None:
    planned = plan(a("www", OTHER_ADDRESS, adoption={"may_update": True, "may_redirect": True}), FIRST)
    assert planned.adopts
    assert (change_of(planned).created, change_of(planned).deleted_ids) == ((OTHER_ADDRESS,), ("1",))


def test_record_set_that_owns_records_adopts_no_more() -> None:
    planned = plan(a("www", ADDRESS, OTHER_ADDRESS, adoption={}), FIRST, SECOND, state=owns("1"))
    assert (reason(planned), planned.foreign) == (Reason.PROVIDER_CONFLICT, [SECOND])


@pytest.mark.parametrize(
    ("adoption", "addresses", "is_adopted"),
    [
        ({"ids": ("1", "2")}, (ADDRESS, OTHER_ADDRESS), True),
        ({"ids": ("1",)}, (ADDRESS, OTHER_ADDRESS), False),
        ({"may_update": True}, (ADDRESS, OTHER_ADDRESS), True),
        ({"may_update": True}, (ADDRESS,), False),
        ({"may_update": True, "may_redirect": True}, (ADDRESS,), False),
    ],
)
def test_import_can_adopt_a_value_that_was_added_later(
    adoption: dict[str, Any], addresses: tuple[str, ...], is_adopted: bool
) -> None:
    planned = plan(a("www", *addresses, adoption=adoption), FIRST, SECOND, state=owns("1"))
    assert (planned.adopts, planned.foreign) == (is_adopted, () if is_adopted else [SECOND])


@pytest.mark.parametrize(
    ("ids", "expected"),
    [(("1",), Reason.EXTERNAL_RESOURCE_MISMATCH), (("1", "2", "9"), Reason.EXTERNAL_RESOURCE_NOT_FOUND)],
)
def test_adopted_ids_must_be_the_complete_record_set(ids: tuple[str, ...], expected: Reason) -> None:
    assert reason(plan(a(adoption={"ids": ids}), FIRST, SECOND)) is expected


def test_deletion_spares_foreign_records() -> None:
    assert change_of(plan(a(deleting=True), FIRST, SECOND, state=owns("1"))).deleted_ids == ("1",)


def test_deletion_removes_equal_records_that_the_spec_names() -> None:
    assert change_of(plan(a(deleting=True, adoption={"ids": ("1",)}), FIRST)).deleted_ids == ("1",)


@pytest.mark.parametrize(
    ("fields", "state"),
    [
        pytest.param({"adoption": {}}, NO_RECORDS, id="adoption without IDs"),
        pytest.param({"adoption": {"ids": ("1",)}}, owns("9"), id="status has other IDs"),
        pytest.param({"adoption": {"ids": ("1",)}, "ttl": None}, NO_RECORDS, id="invalid item"),
    ],
)
def test_deletion_spares_records_that_were_never_adopted(fields: dict[str, Any], state: RecordSetState) -> None:
    planned = plan(a("www", ADDRESS, deleting=True, **fields), FIRST, state=state)
    assert (planned.is_deleted, planned.foreign) == (True, [FIRST])


def test_deletion_spares_named_records_that_differ() -> None:
    assert plan(a(deleting=True, adoption={"ids": ("2",)}), SECOND).is_deleted


def test_deletion_waits_until_unlisted_records_are_verified_to_be_gone() -> None:
    deleting = a(deleting=True)
    planner = Planner(describe(CODEC), ZONE, DOMAIN, Listing([], unverified_ids=["1"]))
    assert next(planner.plan([deleting], {deleting.key: owns("1")})).blocked is UNVERIFIED
    assert next(planner.plan([deleting], {deleting.key: owns("2")})).is_deleted


def test_deletion_waits_for_a_request_with_an_unknown_outcome() -> None:
    assert plan(a(deleting=True), state=INTENDED).blocked is MAY_STILL_BE_CREATED
    assert plan(a(deleting=True), state=INTENDED, at=AFTER_GRACE).is_deleted


def test_waiting_deletion_keeps_its_intent() -> None:
    assert plan(a(deleting=True), state=INTENDED).state.intent == INTENDED.intent


def test_intent_ends_when_the_records_of_its_only_attempt_are_listed() -> None:
    assert INTENDED.intent is not None
    once = replace(INTENDED.intent, first_attempt=NOW, last_attempt=NOW)
    twice = replace(once, first_attempt=NOW - SECOND_LATER)
    partly_listed = replace(once, fingerprints=(*once.fingerprints, "other"))
    for intent, is_awaited in ((once, False), (twice, True), (partly_listed, True)):
        assert plan(a(), FIRST, state=replace(INTENDED, intent=intent)).awaits_creation is is_awaited


def test_intent_owns_one_record_per_fingerprint() -> None:
    planned = plan(a(), SECOND, FIRST, Record("4"), state=INTENDED)
    assert (planned.state.ids, [record.id for record in planned.foreign]) == (("1",), ["2", "4"])


def test_intent_does_not_own_a_record_that_predates_it() -> None:
    earliest = NOW - MAX_CLOCK_SKEW
    assert plan(a(), Record("1", created=earliest), state=INTENDED).owned_ids == ("1",)
    assert plan(a(), Record("1", created=earliest - SECOND_LATER), state=INTENDED).owned_ids == ()


def test_expired_intent_is_kept_only_while_records_remain_to_be_created() -> None:
    assert plan(a(), state=INTENDED, at=AFTER_GRACE).state.intent == INTENDED.intent
    assert plan(a(), FIRST, state=INTENDED, at=AFTER_GRACE).state == owns("1")
    shrinking = plan(a(), FIRST, SECOND, state=replace(INTENDED, ids=("2",)), at=AFTER_GRACE)
    assert (change_of(shrinking).deleted_ids, shrinking.state) == (("2",), owns("1", "2"))


def test_foreign_record_blocks_only_types_that_it_excludes() -> None:
    assert reason(plan(a(), ALIAS)) is Reason.PROVIDER_CONFLICT
    assert reason(plan(cname(), FIRST)) is Reason.PROVIDER_CONFLICT
    assert plan(a(), Record("1", "text", type="TXT")).change is not None


def test_replacement_is_atomic() -> None:
    old, new = plan_together([(cname("old", name="www", deleting=True), owns("3")), (a(), NO_RECORDS)], ALIAS)
    assert (old.is_atomic, old.replaced_by, change_of(old).deleted_ids) == (True, new.key, ("3",))
    assert (new.is_atomic, new.replaced_by, change_of(new).created) == (True, None, (ADDRESS,))


def test_blocked_replacement_keeps_the_old_records() -> None:
    old, new = plan_together([(cname("old", name="www", deleting=True), owns("3")), (a(ttl=None), NO_RECORDS)], ALIAS)
    assert (old.change, old.blocked) == (None, replacement_blocked(new.key))


def test_replaced_record_set_does_not_delete_the_records_of_its_successor() -> None:
    old, new = plan_together([(a("old", name="www", deleting=True), owns("1")), (a(), owns("1"))], FIRST)
    assert (old.is_deleted, new.is_done) == (True, True)


def test_replacement_creates_its_records_despite_an_adoption() -> None:
    states = [(cname("old", name="www", deleting=True), owns("3")), (a(adoption={}), NO_RECORDS)]
    assert change_of(plan_together(states, ALIAS)[1]).created == (ADDRESS,)


def test_intent_without_times_owns_its_records_and_delays_no_deletion() -> None:
    state = RecordSetState(ZONE.id, intent=Intent((ADDRESS,)))
    assert plan(a(), Record("1", created=NOW), state=state).owned_ids == ("1",)
    assert plan(a(deleting=True), state=state).is_deleted


def test_listing_without_a_time_delays_no_deletion() -> None:
    deleting = a(deleting=True)
    planner = Planner(describe(CODEC), ZONE, DOMAIN, Listing([]))
    assert next(planner.plan([deleting], {deleting.key: INTENDED})).is_deleted


def plan_in(
    zone: RemoteZone, states: list[tuple[Item, RecordSetState]], *records: Record, **options: Any
) -> list[Plan]:
    planner = Planner(describe(CODEC), zone, DOMAIN, Listing(records), **options)
    plans = planner.plan([each for each, _ in states], {each.key: state for each, state in states})
    return planner.couple_replacements(planner.block_unsafe(list(plans)))


SERVED_BY_WWW = replace(ZONE, name_servers=(FIRST.name,), requires_glue=True)
DISABLED = a(deleting=True, declared={"disabled": True})


@pytest.mark.parametrize(
    ("zone", "others", "is_kept"),
    [
        (SERVED_BY_WWW, [], True),
        (SERVED_BY_WWW, [Record("v6", "2001:db8::1", type="AAAA")], False),
        (replace(SERVED_BY_WWW, requires_glue=False), [], False),
    ],
    ids=["last address", "other family remains", "no glue required"],
)
def test_deletion_leaves_the_last_address_of_a_name_server(
    zone: RemoteZone, others: list[Record], is_kept: bool
) -> None:
    (planned,) = plan_in(zone, [(a(deleting=True), owns("1"))], FIRST, *others)
    assert (planned.blocked, planned.change is None) == (None, is_kept)


def test_disabled_record_set_reports_the_records_that_must_stay() -> None:
    states = [(DISABLED, owns("1"))]
    assert plan_in(SERVED_BY_WWW, states, FIRST)[0].blocked is DISABLED_BUT_REQUIRED
    assert plan_in(ZONE, states, FIRST, retains_records=True)[0].blocked is DISABLED_BUT_RETAINED
    assert change_of(plan_in(ZONE, states, FIRST)[0]).deleted_ids == ("1",)


@pytest.mark.parametrize(
    "states",
    [
        [(a("www", ADDRESS, OTHER_ADDRESS), NO_RECORDS)],
        [(a(), NO_RECORDS), (cname("old", name="www", deleting=True), owns("3"))],
    ],
    ids=["record set", "replacement"],
)
def test_change_that_fits_no_request_is_not_sent(states: list[tuple[Item, RecordSetState]]) -> None:
    small = replace(ZONE, limits=BatchLimits(BatchSize(1), BatchSize(1), "1 record"))
    existing = [ALIAS] if len(states) > 1 else []
    assert {reason(each) for each in plan_in(small, states, *existing)} == {Reason.PROVIDER_INVALID_REQUEST}


def test_deletion_is_no_duplicate_of_its_successor() -> None:
    states = [(a("new", name="www"), NO_RECORDS), (a(deleting=True), owns("1"))]
    new, old = plan_in(ZONE, states, FIRST, Record("text", "text", type="TXT"))
    assert (change_of(new).created, change_of(old).deleted_ids) == ((ADDRESS,), ("1",))


def test_deletion_leaves_what_its_successor_has_taken_over() -> None:
    new, old = plan_together([(a("new", name="www"), owns("1")), (a(deleting=True), owns("1"))], FIRST)
    assert (new.is_done, old.is_deleted) == (True, True)


def test_deletion_is_not_blocked_by_a_conflicting_type() -> None:
    assert change_of(plan(a(deleting=True), FIRST, ALIAS, state=owns("1"))).deleted_ids == ("1",)


def test_omitted_record_set_deletes_only_what_it_has_or_adopts() -> None:
    omitted, adopting = (replace(each, is_omitted=True) for each in (a(), a(adoption={})))
    assert change_of(plan(omitted, FIRST, state=owns("1"))).deleted_ids == ("1",)
    assert change_of(plan(adopting, FIRST)).deleted_ids == ("1",)
    conflicting = plan(omitted, FIRST)
    assert (reason(conflicting), conflicting.state.has_lost_ids) == (Reason.PROVIDER_CONFLICT, False)


def test_omitted_record_set_is_created_before_it_holds_its_name() -> None:
    assert change_of(plan(replace(a(), is_omitted=True))).created == (ADDRESS,)


@pytest.mark.parametrize(("cause", "is_rejected"), [(None, True), (Cause.TRACKING_BLOCKED, False)])
def test_problem_of_the_zone_is_no_refusal_of_the_request(cause: Cause | None, is_rejected: bool) -> None:
    assert plan(a()).block(condition_false(Reason.PROVIDER_CONFLICT, "No.", cause)).is_rejected == is_rejected


@pytest.mark.parametrize("state", [RecordSetState(intent=Intent(("lost",))), RecordSetState(has_lost_ids=True)])
def test_revoked_item_is_refused_unless_it_may_have_records(state: RecordSetState) -> None:
    assert plan(a(allowed=False), FIRST).blocked is NEVER_PUBLISHED
    kept = plan(a(allowed=False), state=state)
    assert (kept.blocked, kept.state.has_lost_ids) == (NOT_ALLOWED, state.has_lost_ids)
