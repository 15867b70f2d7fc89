"""Tests for the members of routing policies. They use the codec of Route 53, because the fake has no policies."""

from collections.abc import Mapping, Sequence

import pytest

from controllers.providers.route53.codec import Route53Record, parse_record
from controllers.providers.shared.lifecycle.holders import Holders
from controllers.providers.shared.lifecycle.model import Item, Listing
from controllers.providers.shared.lifecycle.peers import is_peer
from controllers.providers.shared.lifecycle.plan import Plan, Planner
from controllers.providers.shared.lifecycle.record_set import plan_and_review
from controllers.providers.shared.lifecycle.registry import Heir
from controllers.providers.shared.lifecycle.state import NO_RECORDS
from lib.zonemodel.name import Fqdn
from tests.controllers.providers.route53.builders import CODEC, ONE, TWO, convert, sets, weighted
from tests.controllers.providers.route53.in_memory_harness import item
from tests.controllers.providers.shared.planning import ZONE, describe
from tests.ownership.fake_zone import run

GRANTED = {"tenantNamespace": "shop", "mayAdopt": True}


def listed(record_type: str, value: str, **routing: object) -> Route53Record:
    fields = {"Name": "www.example.test.", "Type": record_type, "TTL": 60, "ResourceRecords": [{"Value": value}]}
    return parse_record(fields | routing)


def review(wanted: Item, records: Sequence[Route53Record], heirs: Mapping[str, Heir]) -> Plan:
    planner = Planner(describe(CODEC), ZONE, Fqdn("example.test"), Listing(records))
    holders = Holders(CODEC, planner.domain, planner.listing, "platform", [wanted], heirs)
    (plan,) = run(plan_and_review(planner, holders, {wanted.key: NO_RECORDS}, None))
    return plan


@pytest.mark.parametrize(
    ("record", "expected"),
    [
        (listed("A", ONE, SetIdentifier="green", Weight=1), True),
        (listed("A", ONE, SetIdentifier="blue", Weight=1), False),
        (listed("A", ONE), False),
        (listed("A", ONE, SetIdentifier="green", CidrRoutingConfig={"CollectionId": "1", "LocationName": "*"}), False),
    ],
    ids=["other member", "same member", "no policy", "unsupported policy"],
)
def test_only_another_member_of_a_supported_policy_is_a_peer(record: Route53Record, expected: bool) -> None:
    assert is_peer(CODEC, convert(weighted("blue")), record) == expected


def test_plain_request_replaces_the_members_of_its_tenant() -> None:
    (member,) = sets(weighted("blue"))
    plan = review(convert(item("www", TWO) | GRANTED), [member], {member.id: Heir("shop", is_proven=True)})
    assert plan.change is not None
    assert plan.change.deleted_ids == (member.id,)


@pytest.mark.parametrize("is_routed", [False, True])
def test_only_a_member_may_stand_beside_foreign_members_of_the_other_family(is_routed: bool) -> None:
    wanted = convert((weighted("blue") if is_routed else item("www", ONE)) | GRANTED)
    plan = review(wanted, [listed("AAAA", "2001:db8::1", SetIdentifier="green", Weight=1)], {})
    assert (plan.change is not None) == is_routed
