"""The import of aliases, wildcards and the members of routing policies from external-dns."""

from typing import Any

import pytest

from controllers.providers.route53.codec import Route53Record, parse_record
from controllers.providers.shared.lifecycle.holders import Holders
from controllers.providers.shared.lifecycle.model import Listing
from controllers.providers.shared.lifecycle.plan import Planner
from controllers.providers.shared.lifecycle.record_set import plan_and_review
from controllers.providers.shared.lifecycle.registry import Heir, find_imports
from controllers.providers.shared.lifecycle.state import NO_RECORDS
from controllers.providers.shared.ownership import ImportRegistry
from lib.zonemodel.name import Fqdn
from tests.controllers.providers.route53.builders import CODEC, TWO, convert, sets, weighted
from tests.controllers.providers.shared.planning import ZONE, describe

REGISTRIES = [ImportRegistry(owner_id="blue")]


def entry(label: str, owner: str = "blue", **routing: Any) -> Route53Record:
    value = f'"heritage=external-dns,external-dns/owner={owner},external-dns/resource=ingress/shop/web"'
    fields = {"Name": f"{label}.example.test.", "Type": "TXT", "TTL": 300, "ResourceRecords": [{"Value": value}]}
    return parse_record(fields | routing)


@pytest.mark.parametrize(
    ("label", "kind", "entry_label"),
    [
        ("www", "A", "a-www"),
        ("www", "A", "cname-www"),
        ("www", "AAAA", "cname-www"),
        ("www", "AAAA", "www"),
        ("\\052", "A", "a-\\052"),
    ],
)
def test_alias_is_imported_from_each_format(label: str, kind: str, entry_label: str) -> None:
    target = {"DNSName": "lb.example.net.", "HostedZoneId": "Z2", "EvaluateTargetHealth": True}
    alias = parse_record({"Name": f"{label}.example.test.", "Type": kind, "AliasTarget": target})
    assert find_imports(CODEC, [alias, entry(entry_label)], REGISTRIES) == {alias.id: Heir("shop", is_proven=True)}


@pytest.mark.parametrize(
    ("member", "tenant", "may_adopt", "is_taken"),
    [
        ("blue", "shop", None, True),
        ("green", "shop", True, False),
        ("blue", "blog", None, False),
        ("blue", "blog", True, True),
    ],
)
async def test_only_our_member_of_a_shared_name_is_taken(
    member: str, tenant: str, may_adopt: bool | None, is_taken: bool
) -> None:
    records = []
    for owner in ("blue", "green"):
        records += [*sets(weighted(owner)), entry("a-www", owner, SetIdentifier=owner, Weight=1)]
    item = convert(weighted(member, 5, TWO) | {"tenantNamespace": tenant, "mayAdopt": may_adopt})
    planner = Planner(describe(CODEC), ZONE, Fqdn("example.test"), Listing(records))
    holders = Holders(
        CODEC, planner.domain, planner.listing, "platform", [item], find_imports(CODEC, records, REGISTRIES)
    )

    (plan,) = await plan_and_review(planner, holders, {item.key: NO_RECORDS}, None)

    assert (plan.change is not None) is is_taken
    assert plan.held == (records[:1] if is_taken else [])
