"""An automatic record below a wildcard waits for its stand-ins, and a stand-in's deletion for the related ones."""

from dataclasses import replace

import pytest

from controllers.api.derived import INCLUDED, WILDCARD
from controllers.api.update_key import DYNAMIC_LABEL
from controllers.api.wildcards import Clearance
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.rules.stand_ins import AWAITING_OTHERS, AWAITING_STAND_INS, find_requests
from tests.controllers.core.build import NOW, inputs, record_set, zone
from tests.controllers.core.zoneunit.guarded_zone import programmed_units

EVERYONE = [{"namespaces": {"from": "All"}, "records": [{"name": {"pattern": ".*"}, "types": ["A", "TXT"]}]}]
ZONE = zone(allowedRecordSets=EVERYONE)
DYNAMIC = {"metadata": {"labels": {DYNAMIC_LABEL: "true"}}}
STAR = record_set("star", "*")
STAND_IN = record_set("stand-in", "shop", metadata={"labels": dict([WILDCARD.label])})


def challenge(name="_acme-challenge.shop", **fields):
    return record_set("challenge", name, type="TXT", txt={"values": ["token"]}, **fields)


def deleted(claim):
    return replace(claim, meta=replace(claim.meta, deletion_timestamp=NOW, generation=2))


def composed(before, after, cleared=()):
    given = inputs(*after, units=programmed_units(before, zone=ZONE), zone=ZONE)
    return compose(replace(given, cleared=frozenset(map(Clearance.of, cleared))))


def held(before, after, cleared=()):
    return {hold.subject.name: hold.condition for hold in composed(before, after, cleared).holds if hold.subject}


def test_challenge_and_stand_in_wait_until_they_are_cleared():
    new = [challenge(), STAND_IN]
    assert held([STAR], [STAR, *new]) == {"challenge": AWAITING_STAND_INS, "stand-in": AWAITING_OTHERS}
    assert held([STAR], [STAR, *new], cleared=new) == {}


def test_wildcard_that_comes_with_the_challenge_counts():
    assert held([], [STAR, challenge()]) == {"challenge": AWAITING_STAND_INS}


@pytest.mark.parametrize(
    ("before", "new"),
    [
        pytest.param([], challenge(), id="no wildcard"),
        pytest.param([STAR], challenge("_acme-challenge"), id="no name above"),
        pytest.param([STAR], challenge("note.shop"), id="hand-written"),
        pytest.param([STAR], challenge(metadata={"labels": dict([INCLUDED.label])}), id="derived"),
        pytest.param([STAR, record_set("shop", "shop")], challenge(), id="the name above has a record"),
        pytest.param([STAR, record_set("other", "_acme-challenge.shop")], challenge(), id="its name exists"),
    ],
)
def test_record_that_takes_no_name_does_not_wait(before, new):
    assert held(before, [*before, new]) == {}


def test_name_above_does_not_count_if_it_is_a_stand_in_or_being_deleted():
    shop = record_set("shop", "shop")
    assert held([STAR, shop], [STAR, deleted(shop), challenge()]) == {"challenge": AWAITING_STAND_INS}
    assert held([STAR, STAND_IN], [STAR, STAND_IN, challenge()]) == {"challenge": AWAITING_STAND_INS}


def test_deletion_of_a_stand_in_waits_until_it_is_cleared():
    gone = deleted(STAND_IN)
    assert held([STAR, STAND_IN], [STAR, gone]).keys() == {"stand-in"}
    assert held([STAR, STAND_IN], [STAR, gone], cleared=[gone]) == {}


def test_disabled_stand_in_does_not_wait():
    disabled = replace(STAND_IN, spec=STAND_IN.spec.model_copy(update={"disabled": True}))
    assert held([STAR, STAND_IN], [STAR, replace(disabled, meta=replace(disabled.meta, generation=2))]) == {}


def test_rest_of_a_dynamic_update_waits_with_its_challenge():
    others = [
        record_set("same-update", "a", **DYNAMIC),
        record_set("by-hand", "b"),
        record_set("other-key", "c", namespace="other", **DYNAMIC),
    ]
    result = composed([STAR], [STAR, challenge(**DYNAMIC), *others])
    assert {key.name for key in result.find_held()} == {"challenge", "same-update"}
    published = {item.record_set_name for spec in result.parts.values() for item in spec.record_sets}
    assert published == {"star", "by-hand", "other-key"}
    assert held([STAR], [STAR, challenge(), *others]).keys() == {"challenge"}


def test_update_is_not_held_at_a_name_that_another_writer_changes():
    text = record_set("by-hand", "a", type="TXT", txt={"values": ["x"]})
    after = [STAR, challenge(**DYNAMIC), record_set("same-update", "a", **DYNAMIC), text]
    assert held([STAR], after).keys() == {"challenge"}


def test_request_for_stand_ins_lasts_until_the_item_is_stored():
    new = challenge()
    assert find_requests(composed([STAR], [STAR, new]), set(), ()) == {new.key}
    cleared = composed([STAR], [STAR, new], cleared=[new])
    assert find_requests(cleared, {new.key}, [new.key]) == {new.key}
    assert find_requests(cleared, {new.key}, []) == set()
    assert find_requests(composed([STAR, new], [STAR, new]), {new.key}, [new.key]) == set()
