"""When `dns-api delete` asks before it deletes RecordSets, and which of them it marks as confirmed."""

import asyncio
from contextlib import nullcontext

import pytest

from controllers.api.condition import PROTECTION_MESSAGE
from controllers.api.deletion_protection import CONFIRM_DELETION
from controllers.api.derived import ENDPOINT_MANAGER
from controllers.api.endpoint_group import MANAGED_BY_LABEL
from controllers.api.group import MOVE_TO, RECORD_SETS, ZONES
from dns_api.operations.change.deletion import Deletion
from dns_api.operations.change.result import Result, Status
from dns_api.operations.output.errors import UnconfirmedError
from lib.kube.objects import ObjectKey
from tests.dns_api.operations.objects import (
    DELETING,
    REJECTED,
    ROUTE53,
    content,
    record_set,
    status,
    store,
    stored,
    zone,
    zone_class,
)

OF_SOURCE = {"labels": {MANAGED_BY_LABEL: ENDPOINT_MANAGER}}
THREE = [record_set(each) for each in "abc"]
ALL_THREE = ["This deletes 3 of the 3 hand-written record sets of z.test."]
ZONE = (ZONES, ObjectKey("own", "z"))


def protected(is_protected=True):
    found = zone_class()
    found["spec"]["deletionProtection"] = is_protected
    return found


def named(names):
    return [(RECORD_SETS, ObjectKey("own", each)) for each in names]


@pytest.mark.parametrize(
    ("other", "is_asked"),
    [
        (record_set("d"), False),
        (record_set("d", state=REJECTED), True),
        (record_set("d", content("d") | {"disabled": True}), True),
        (record_set("d", meta=DELETING), True),
        (record_set("d", meta=OF_SOURCE), True),
        (record_set("d", content("_acme-challenge", "token", "TXT")), True),
        # These wait for the name of `a`.
        (record_set("d", content("a", "192.0.2.2"), state=REJECTED), False),
        (record_set("d", content("a", "b.test", "CNAME"), state=REJECTED), False),
        (record_set("d", content("a", "text", "TXT"), state=REJECTED), True),
        (record_set("d", content("a"), OF_SOURCE, REJECTED), False),
        (record_set("d", content("a", "192.0.2.2"), OF_SOURCE, REJECTED), True),
        (record_set("d", content("a") | {"disabled": True}), True),
    ],
)
async def test_asks_if_no_hand_written_record_set_would_remain(api, client, other, is_asked):
    store(api, protected(), zone(), *THREE, other)
    deletion = await Deletion.read(client, "own", named("abc"))
    assert await deletion.describe_mass_deletions() == (ALL_THREE if is_asked else [])


async def test_record_set_that_is_deleted_too_replaces_nothing(api, client):
    store(api, protected(), zone(), *THREE, record_set("d", content("a"), state=REJECTED))
    assert await (await Deletion.read(client, "own", named("abcd"))).describe_mass_deletions() == ALL_THREE


async def test_does_not_ask_without_deletion_protection(api, client):
    store(api, protected(is_protected=False), zone(), *THREE)
    assert await (await Deletion.read(client, "own", named("abc"))).describe_mass_deletions() == []


@pytest.mark.parametrize(
    ("zones", "is_handed_over"),
    [
        ([zone()], False),
        ([zone(meta={"annotations": {MOVE_TO: "other/z"}})], True),
        ([zone(), zone("new")], True),
        ([zone(), zone("new", domainName="other.test")], False),
        ([zone(), zone("new", provider=ROUTE53)], False),
        ([zone(), zone("new", state=status(serverGroup="lan"))], False),
    ],
)
async def test_records_of_a_zone_with_a_replacement_are_not_lost(api, client, zones, is_handed_over):
    store(api, protected(), *zones, *THREE)
    deletion = await Deletion.read(client, "own", [ZONE, *named("abc")])
    assert deletion.hands_over(*ZONE) == is_handed_over
    assert deletion.loses_records(*named("a")[0]) != is_handed_over
    assert not deletion.loses_records(ZONES, ObjectKey("own", "a"))
    assert await deletion.describe_mass_deletions() == ([] if is_handed_over else ALL_THREE)


async def test_only_what_the_user_has_seen_is_marked_as_confirmed(api, client):
    seen, *_ = store(api, *THREE, protected(), zone())
    deletion = await Deletion.read(client, "own", named("ab"))
    await deletion.announce({seen["metadata"]["uid"]})
    marks = {name: each["metadata"].get("annotations", {}) for name, each in stored(api, "RecordSet").items()}
    assert [name for name, each in marks.items() if CONFIRM_DELETION in each] == ["a"]
    assert [name for name, each in marks.items() if each] == ["a", "b"]


@pytest.mark.parametrize(
    ("targets", "deeds", "is_undoable"),
    [(named("a"), ["deleted"], True), (named("a"), [], False), ([ZONE, *named("a")], ["deleted"], False)],
)
async def test_undo_is_offered_if_records_went_from_a_zone_that_stays(api, client, targets, deeds, is_undoable):
    store(api, protected(), zone(), *THREE)
    result = (await Deletion.read(client, "own", targets)).with_action(Result(Status.LIVE, deeds))
    assert (bool(result.action), bool(result.undoable)) == (is_undoable, is_undoable)


@pytest.mark.parametrize("zones", [[zone()], [zone(), zone("new")]], ids=["lost", "handed over"])
async def test_held_deletion_ends_the_wait_unless_another_zone_takes_over(api, client, zones):
    store(api, protected(), *zones, *THREE)
    deletion = await Deletion.read(client, "own", [ZONE, *named("a")])
    accepted = {"type": "Accepted", "status": "Unknown", "reason": "Reconciling", "observedGeneration": 1}
    deletion.observe(record_set("a", state={"conditions": [accepted | {"message": PROTECTION_MESSAGE}]}))
    with pytest.raises(UnconfirmedError) if len(zones) == 1 else nullcontext():
        assert await deletion.wait_unless_held(asyncio.sleep(1, "gone"), [RECORD_SETS]) == "gone"
