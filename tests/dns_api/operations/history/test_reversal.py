"""What an undo takes back of a record set that others have edited since the action."""

import pytest

from controllers.api.group import DESCRIPTION
from controllers.api.zone_history import Declaration, RecordChange
from controllers.api.zone_unit import parse_zone_unit
from dns_api.operations.history.reversal import Reversal, subject_of
from dns_api.operations.history.targets import rewind
from tests.dns_api.operations.objects import INCLUDED, REJECTED, content, record, record_set, unit

AS_IT_IS, DELETED = "as it is", "deleted"
CNAME, TEXT = content("www", "a.test", "CNAME"), content("www", "text", "TXT")


def addresses(*hosts, ttl=60, **options):
    found = content("www") | {"ttl": ttl, "a": {"addresses": [f"192.0.2.{each}" for each in hosts]}}
    return found | ({"options": options} if options else {})


def weighted(*hosts):
    return addresses(*hosts, routing={"members": [{"value": f"192.0.2.{hosts[0]}", "weight": 2}]})


def step(old, new, name="www", **fields):
    declared = {"after": Declaration()} if old is None else {"before": Declaration()} if new is None else {}
    return RecordChange(namespace="own", record_set=name, old=old, new=new, **declared | fields)


def commented(old, new):
    before, after = (Declaration(notes={DESCRIPTION: each}) for each in (old, new))
    return RecordChange(namespace="own", record_set="www", subject=addresses(1), before=before, after=after)


def present(fields, name="www", comment="", **more):
    meta = {"meta": {"annotations": {DESCRIPTION: comment}}} if comment else {}
    return record(record_set(name, fields, **meta | more))


def plan(steps, *records, is_edited=True, is_undone=False, is_adoption=False):
    reversal = Reversal(steps, rewind(steps), records, {}, lambda *_: is_undone, lambda *_: is_adoption)
    targets, conflicts = reversal.plan(set(map(subject_of, steps)) if is_edited else ())
    return {key.name: each for key, each in targets.items()}, list(conflicts.values())


def undo(old, new, now, **facts):
    """Return the content that `www` gets, or why it is left alone."""
    targets, conflicts = plan([step(old, new)], *([present(now)] if now else []), **facts)
    if conflicts:
        assert targets == {}
        return conflicts[0]
    target = targets.get("www")
    return AS_IT_IS if target is None or target.keeps_content else target.content or DELETED


@pytest.mark.parametrize(
    ("old", "new", "now", "expected"),
    [
        (addresses(1), addresses(2), addresses(2), addresses(1)),
        (addresses(1), addresses(2), addresses(1), AS_IT_IS),
        (addresses(1), addresses(2), addresses(2, 3), addresses(1, 3)),
        (addresses(1), addresses(2), addresses(2, ttl=5), addresses(1, ttl=5)),
        (addresses(1), addresses(1, ttl=5), addresses(1, 2, ttl=5), addresses(1, 2)),
        (None, addresses(1), addresses(1), DELETED),
        (None, addresses(1), None, DELETED),
        (None, addresses(1), addresses(1, 2, ttl=5), addresses(2, ttl=5)),
        (addresses(1), None, None, addresses(1)),
        (addresses(1), None, addresses(2, ttl=5), addresses(1, 2, ttl=5)),
        (weighted(1, 2), weighted(1, 2) | {"ttl": 5}, weighted(1, 3) | {"ttl": 5}, weighted(1, 3)),
        (addresses(1), addresses(1, proxied=True), addresses(1, ttl=5, proxied=True), addresses(1, ttl=5)),
        (addresses(1, proxied=True), None, addresses(2, proxied=True), addresses(1, 2, proxied=True)),
        (addresses(1, proxied=True), None, addresses(1, 2), addresses(1, 2)),
        (addresses(1, proxied=True), addresses(2), addresses(2, 3), addresses(1, 3, proxied=True)),
        (addresses(1), addresses(2), addresses(2, 3, proxied=True), addresses(1, 3, proxied=True)),
        (addresses(1), addresses(2), None, "it has been deleted since"),
        (addresses(1), addresses(2), addresses(3), "its value 192.0.2.2 is gone"),
        (addresses(1), addresses(1, ttl=5), addresses(1, ttl=9), "its TTL has been changed again"),
        (None, addresses(1), addresses(1, ttl=5), "its TTL has been changed since"),
        (addresses(1, 2), addresses(1), weighted(1), "its routing or its alias has been edited since"),
        (addresses(1), addresses(1, 2), weighted(1, 2), "its routing or its alias has been edited since"),
        (addresses(1, proxied=True), None, addresses(2), "its earlier values were proxied, and it is not proxied now"),
        (
            addresses(1),
            addresses(1, proxied=True),
            addresses(1, 2, proxied=True),
            "it has a later value, which would no longer be proxied",
        ),
    ],
)
def test_later_edits_stay(old, new, now, expected):
    assert undo(old, new, now) == expected


def test_second_run_leaves_the_work_of_the_first():
    assert undo(addresses(1), addresses(2), addresses(3), is_undone=True) == AS_IT_IS
    assert undo(addresses(1), addresses(2), None, is_undone=True) == AS_IT_IS
    assert undo(addresses(1), addresses(2), addresses(2), is_undone=True) == addresses(1)


def test_values_that_may_have_been_adopted_are_not_taken_out():
    assert "adopted" in undo(None, addresses(1), addresses(1, 2), is_adoption=True)
    assert undo(None, addresses(1), addresses(1, 2), is_adoption=True, is_undone=True) == DELETED


def test_record_set_that_nobody_has_edited_gets_its_earlier_state():
    assert undo(addresses(1), addresses(2), addresses(3), is_edited=False) == addresses(1)


def test_edits_that_the_manager_saw_together_are_left_alone():
    targets, (cause,) = plan([step(addresses(1), addresses(2), combined=True)], present(addresses(2)))
    assert (targets, "only together" in cause) == ({}, True)


def test_value_does_not_return_into_a_disabled_record_set():
    assert "only a whole record set" in undo(addresses(1), None, addresses(2) | {"disabled": True})


def test_undo_of_an_enabling_disables_no_later_value():
    before = Declaration(unpublished=addresses(1), disabled=True)
    enabling = RecordChange(namespace="own", record_set="www", subject=addresses(1), before=before, after=Declaration())
    steps = [enabling, step(None, addresses(1), after=None)]
    assert plan(steps, present(addresses(1)))[0]["www"].disabled
    assert "only a whole record set" in plan(steps, present(addresses(1, 2)))[1][0]


def test_later_comment_stays():
    created = plan([step(None, addresses(1))], present(addresses(1), comment="later"), is_edited=False)
    assert created == ({}, ["its comment has been changed since"])
    steps = [commented("first", "second")]
    assert plan(steps, present(addresses(1), comment="third")) == ({}, ["its comment has been changed again"])
    assert plan(steps, present(addresses(2), comment="second"))[0]["www"].notes == {DESCRIPTION: "first"}


def test_comment_of_the_action_does_not_keep_its_record_set():
    created = step(None, addresses(1), after=Declaration(notes={DESCRIPTION: "own"}))
    assert plan([created], present(addresses(1), comment="own"))[0]["www"].is_absent


def test_later_record_set_keeps_its_comment_when_a_deleted_value_returns():
    deleted = step(addresses(1), None, before=Declaration(notes={DESCRIPTION: "first"}))
    (target,) = plan([deleted], present(addresses(2), comment="later"))[0].values()
    assert (target.content, target.notes) == (addresses(1, 2), {})


def test_record_set_that_was_created_again_under_another_name_is_the_same():
    targets, _ = plan([step(addresses(1), addresses(2))], present(addresses(2), "other"))
    assert {name: each.content for name, each in targets.items()} == {"other": addresses(1)}


@pytest.mark.parametrize(
    ("later", "is_in_the_way"),
    [
        (present(TEXT, "later"), True),
        (present(TEXT | {"name": "other"}, "later"), False),
        (present(TEXT | {"disabled": True}, "later"), False),
        (present(TEXT, "later", state=REJECTED), False),
        (present(TEXT, "later", meta=INCLUDED), False),
    ],
)
def test_address_stays_only_if_a_later_record_keeps_the_cname_out(later, is_in_the_way):
    steps = [step(CNAME, None, "alias"), step(None, addresses(1))]
    targets, conflicts = plan(steps, present(addresses(1)), later, is_edited=False)
    assert (len(conflicts), "www" in targets) == (is_in_the_way, not is_in_the_way)


def test_cname_does_not_keep_itself_out():
    steps = [step(CNAME, content("www", "b.test", "CNAME")), step(None, TEXT | {"disabled": True}, "text")]
    assert plan(steps, present(content("www", "b.test", "CNAME")), is_edited=False)[1] == []


def test_undo_of_a_disabling_enables_the_record_set_with_its_later_ttl():
    disabling = step(addresses(1), None, disabled=True, before=None)
    (target,) = plan([disabling], present(addresses(1, ttl=5) | {"disabled": True}))[0].values()
    assert (target.content, target.disabled) == (addresses(1, ttl=5), False)


def test_comment_that_was_removed_does_not_keep_a_new_record_set():
    created = step(None, addresses(1), after=Declaration(notes={DESCRIPTION: "own"}))
    assert plan([created], present(addresses(1)))[0]["www"].is_absent


def test_change_that_nobody_has_made_is_not_undone():
    assert plan([step(None, addresses(1), incidental=True)], present(addresses(1))) == ({}, [])


def test_undo_of_a_rename_brings_the_earlier_object_back_unless_there_is_a_third():
    steps = [step(addresses(1), None, "old"), step(None, addresses(2), "new")]
    for name, expected in (("new", {"old": addresses(1), "new": None}), ("third", {"third": addresses(1)})):
        targets, _ = plan(steps, present(addresses(2), name))
        assert {name: each.content for name, each in targets.items()} == expected


def test_record_set_that_is_left_alone_gets_no_target_under_its_new_name():
    steps = [step(CNAME, None, "alias"), step(None, addresses(1))]
    targets, _ = plan(steps, present(addresses(1), "other"), present(TEXT, "later"))
    assert "other" not in targets


@pytest.mark.parametrize(("generation", "expected"), [(1, []), (2, ["its TTL has been changed again"])])
def test_published_ttl_counts_unless_the_record_set_has_been_edited_since(generation, expected):
    steps, published = [step(addresses(1), addresses(1, ttl=30))], record_set("www", addresses(1, ttl=30))
    (item,) = parse_zone_unit(unit(published)).spec.record_sets
    now = present(addresses(1, ttl=5), meta={"generation": generation})
    reversal = Reversal(steps, rewind(steps), [now], {now.key: item}, lambda *_: False, lambda *_: False)
    assert list(reversal.plan({subject_of(steps[0])})[1].values()) == expected
