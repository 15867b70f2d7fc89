from types import SimpleNamespace

import pytest

from controllers.api.wildcards import Cause, rules_of
from controllers.api.zone_unit import parse_zone_unit
from controllers.core.declaration.owner import find_hidden
from dns_api.operations.change.occlusion import ZoneAfterChanges
from dns_api.operations.change.records import Change
from dns_api.operations.diagnose.hidden import find_barriers
from lib.kube.objects import Manifest
from tests.dns_api.operations.objects import content, parsed_zone, record, record_set, unit

WILDCARD = content("*")


@pytest.mark.parametrize(
    ("stored", "added", "expected"),
    [
        ([WILDCARD], [content("shop", "text", "TXT")], ["shop"]),
        ([content("*", "lb.example.net", "CNAME")], [content("shop", "text", "TXT")], ["shop"]),
        ([WILDCARD], [content("_acme-challenge.shop", "text", "TXT")], []),
        ([WILDCARD], [content("_acme-challenge.shop", "acme.example.net", "CNAME")], ["shop"]),
        ([WILDCARD], [content("_acme-challenge.e.d.c.b.a", "text", "TXT")], ["e.d.c.b.a"]),
        ([WILDCARD], [content("_dmarc.shop", "text", "TXT")], ["shop"]),
        ([WILDCARD], [content("a.eu")], ["eu"]),
        ([WILDCARD], [content("shop")], []),
        ([WILDCARD], [content("shop"), content("shop", "text", "TXT")], []),
        ([WILDCARD], [content("mail._domainkey", "text", "TXT")], []),
        ([WILDCARD], [content("@", "text", "TXT")], []),
        ([WILDCARD, content("a.shop")], [content("shop", "text", "TXT")], []),
        ([content("*", "text", "TXT")], [content("shop", "text", "TXT")], []),
        ([content("*.eu")], [content("shop", "text", "TXT")], []),
    ],
)
def test_names_that_lose_the_address_of_a_wildcard(stored, added, expected):
    records = [record(record_set(f"old-{number}", each)) for number, each in enumerate(stored)]
    changes = [Change(None, record(record_set(f"new-{number}", each))) for number, each in enumerate(added)]
    taken = ZoneAfterChanges("z.test", records, changes).taken_from_wildcards(parsed_zone())
    assert taken == ({"*": expected} if expected else {})


@pytest.mark.parametrize(
    ("server", "causes"), [("ada.ns.cloudflare.com", set()), ("blue.foundationdns.net", {Cause.CHALLENGE})]
)
def test_only_advanced_name_servers_of_cloudflare_need_stand_ins(server: str, causes: set[Cause]) -> None:
    provider = {"name": "cloudflare.dns.appthrust.io", "version": "v1alpha1"}
    rules = rules_of(parsed_zone(provider=provider, state={"nameServers": [server]}))
    assert (set(rules.causes), rules.ignores_empty_names) == (causes, not causes)


def cut(name: str, server: str) -> Manifest:
    return {"name": name, "type": "NS", "ttl": 60, "ns": {"nameServers": [f"{server}.z.test"]}}


def test_core_plan_and_doctor_agree_on_hidden_records() -> None:
    cuts = [cut("lab", "ns.lab"), cut("deep.lab", "ns.deep.lab"), cut("eu", "shared.lab")]
    hosts = [content(name) for name in ("www", "ns.lab", "shared.lab", "ns.deep.lab", "own.lab", "lab")]
    manifests = [record_set(f"r{number}", each) for number, each in enumerate([*cuts, *hosts])]
    records = [record(each) for each in manifests]
    expected = {"deep.lab", "ns.deep.lab", "own.lab", "lab"}
    names = {each.key: each.name for each in records}

    items = parse_zone_unit(unit(*manifests)).spec.record_sets
    assert {names[key] for key in find_hidden(items, "z.test")} == expected

    after = ZoneAfterChanges("z.test", [], [Change(None, each) for each in records])
    assert {each.name for each, _ in after.written_but_hidden(())} == expected

    audited = [
        SimpleNamespace(owner=each.key, name=each.fqdn, type=each.type, entry=(each.fqdn, each.type, each.values))
        for each in records
    ]
    zone = SimpleNamespace(domain="z.test", view="", is_hosted=True, name_servers=["own.lab.z.test"], records=audited)
    assert {names[key] for key in find_barriers([zone])} == expected
