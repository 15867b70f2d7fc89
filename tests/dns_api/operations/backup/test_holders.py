"""Who holds each name and domain after a restore."""

from typing import Any

import pytest

from controllers.api.derived import DELEGATION
from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL
from controllers.api.group import ZONE_UNITS
from dns_api.operations.backup.archive import Backup, HeldDomain
from dns_api.operations.backup.holders import (
    find_displaced,
    find_domain_conflicts,
    select_returning,
    without_superseded_requests,
)
from dns_api.operations.backup.items import items_of
from dns_api.operations.backup.restore import _provider_states
from lib.kube.objects import ObjectKey
from tests.dns_api.operations.backup.backup_objects import KEY, objects
from tests.support.objects import manifest, zone

type Object = dict[str, Any]
SOURCE = {MANAGED_BY_LABEL: ENDPOINT_MANAGER}
SHOPS = ObjectKey("shop", "www-A")


def item(tenant: str, name: str = "www", rdtype: str = "A", **more: object) -> Object:
    return {"recordSetNamespace": tenant, "recordSetName": f"{name}-{rdtype}", "name": name, "type": rdtype, **more}


def unit(*items: Object, key: ObjectKey = KEY, domain: str = "a.test", **more: object) -> Object:
    spec = {"zone": {"ref": key._asdict(), "domainName": domain, **more}, "provider": {"name": "hosted"}}
    return manifest("ZoneUnit", key.name, spec | {"recordSets": list(items)}, namespace=key.namespace)


def shops_record_set(**metadata: Any) -> Object:
    spec = {"zoneRef": KEY._asdict(), "type": "A"}
    return manifest("RecordSet", SHOPS.name, spec, namespace=SHOPS.namespace, **metadata)


def endpoint(namespace: str, hostname: str) -> Object:
    return manifest("EndpointRecordSet", "source", {"hostnames": [hostname]}, namespace=namespace)


def with_result(zone_unit: Object, status: str = "True", state: Object | None = None) -> Object:
    result = {"conditions": [{"type": "Programmed", "status": status}], "provider": state}
    return zone_unit | {"status": {"recordSets": [each | result for each in items_of(zone_unit)]}}


@pytest.mark.parametrize(
    ("saved", "live", "is_restored"),
    [
        (with_result(unit(item("shop")), "False"), with_result(unit(item("blog"))), False),
        (unit(item("shop")), with_result(unit(item("blog", rdtype="AAAA"))), False),
        (unit(item("shop", rdtype="MX")), with_result(unit(item("blog", rdtype="MX"))), False),
        (with_result(unit(item("shop"))), with_result(unit(item("blog"))), True),
        (with_result(unit(item("shop")), "False", {"state": {"ids": ["1"]}}), with_result(unit(item("blog"))), True),
        (unit(item("shop")), unit(item("blog")), True),
        (unit(item("shop")), with_result(unit(item("shop", rdtype="AAAA"))), True),
        (unit(item("shop")), with_result(unit(item("blog", "api"))), True),
    ],
)
def test_item_without_records_does_not_displace_a_later_holder(saved: Object, live: Object, is_restored: bool) -> None:
    assert bool(items_of(without_superseded_requests(objects(saved), objects(live))[ZONE_UNITS][KEY])) is is_restored


@pytest.mark.parametrize("is_readable", [True, False])
@pytest.mark.parametrize(
    ("saved", "live", "returns"),
    [
        (item("shop"), [endpoint("shop", "www.a.test")], True),
        (item("shop") | {"name": "@"}, [endpoint("shop", "a.test")], True),
        (item("shop"), [endpoint("shop", "www.a.test"), unit(item("blog"))], True),
        (item("shop"), [endpoint("shop", "www.a.test"), with_result(unit(item("shop", deletionRequested=True)))], True),
        (item("shop"), [endpoint("shop", "www.a.test"), with_result(unit(item("shop")), "False")], True),
        (item("shop"), [endpoint("shop", "www.a.test"), with_result(unit(item("shop", rdtype="CNAME")))], False),
        (item("shop", deletionRequested=True), [endpoint("shop", "www.a.test")], False),
        (item("shop"), [endpoint("blog", "www.a.test")], False),
        (item("shop"), [endpoint("shop", "www")], False),
        (item("shop", tenantNamespace="blog"), [endpoint("blog", "www.a.test")], True),
    ],
)
def test_generated_item_returns_only_to_keep_a_name_for_its_source(
    saved: Object, live: list[Object], returns: bool, is_readable: bool
) -> None:
    backup = objects(zone("a.test"), unit(saved), *([shops_record_set(labels=SOURCE)] if is_readable else []))
    assert select_returning(backup, objects(*live), KEY) == ({SHOPS} if returns else set())


@pytest.mark.parametrize(
    ("saved", "live", "returns"),
    [
        (item("shop"), [], True),
        (item("shop", deletionRequested=True), [], False),
        (item("shop"), [shops_record_set(labels=SOURCE)], False),
    ],
)
def test_item_without_a_record_set_returns_only_as_the_last_copy_of_its_records(saved, live, returns):
    backup = objects(zone("a.test"), unit(saved))
    assert bool(select_returning(backup, objects(*live), KEY, {SHOPS})) is returns


def test_item_of_an_unreadable_record_set_returns_if_that_still_exists() -> None:
    backup = objects(zone("a.test"), unit(item("shop")))
    assert select_returning(backup, objects(shops_record_set()), KEY) == {SHOPS}


@pytest.mark.parametrize(("live", "returns"), [(["child"], True), ([], False), (["child", KEY.name], False)])
def test_delegation_returns_to_a_deleted_zone_while_its_child_exists(live: list[str], returns: bool) -> None:
    glue = shops_record_set(labels=dict([DELEGATION.label]), ownerReferences=[{"uid": "child"}])
    backup = objects(zone("a.test"), unit(item("shop")), glue)
    units = objects(*(unit(key=KEY._replace(name=name)) for name in live))
    assert bool(select_returning(backup, units, KEY)) is returns


def test_restored_state_has_no_cause_without_its_condition() -> None:
    saved = with_result(unit(item("shop")), "False", {"state": {"ids": ["1"]}})
    saved["status"]["recordSets"][0]["cause"] = "Shared"
    (entry,) = _provider_states([saved]).values()
    assert entry.keys() & {"provider", "conditions", "cause"} == {"provider"}


def test_delegation_that_the_provider_refuses_gets_its_state_back() -> None:
    backup = objects(zone("a.test"), unit(item("shop")), shops_record_set(labels=dict([DELEGATION.label])))
    assert select_returning(backup, objects(with_result(unit(item("shop")), "False")), KEY) == {SHOPS}


@pytest.mark.parametrize(
    ("saved", "live", "is_displaced"),
    [
        ([item("shop")], item("blog", rdtype="AAAA"), True),
        ([item("shop")], item("blog", "_acme-challenge.www", "TXT"), True),
        ([item("shop")], item("blog", rdtype="MX"), False),
        ([item("shop")], item("blog", "api"), False),
        ([item("shop")], item("shop", rdtype="AAAA"), False),
        ([item("shop")], item(KEY.namespace, rdtype="AAAA"), False),
        ([item("shop", deletionRequested=True)], item("blog", rdtype="AAAA"), False),
        ([item("shop"), item("blog", rdtype="AAAA", deletionRequested=True)], item("blog", rdtype="AAAA"), False),
    ],
)
def test_later_record_at_another_tenants_hostname_is_displaced(
    saved: list[Object], live: Object, is_displaced: bool
) -> None:
    assert bool(find_displaced(objects(unit(*saved)), objects(unit(live)))) is is_displaced


OTHER, SIBLING = ObjectKey("shop", "other"), ObjectKey(KEY.namespace, "other")


@pytest.mark.parametrize(
    ("other", "is_conflict"),
    [
        (unit(key=OTHER), True),
        (unit(key=OTHER, domain="test"), True),
        (unit(key=OTHER, domain="lab.a.test"), True),
        (unit(key=OTHER, domain="b.test"), False),
        (unit(key=OTHER, domain="lab.a.test", parentRefs=[KEY._asdict()]), False),
        (unit(key=ObjectKey("registry", "parent"), domain="test"), False),
        (unit(key=SIBLING), True),
        (unit(key=SIBLING, serverGroup="internal"), False),
        (unit(key=SIBLING, domain="lab.a.test"), False),
    ],
)
def test_zone_that_acquired_an_overlapping_domain_is_a_conflict(other: Object, is_conflict: bool) -> None:
    saved, live = objects(unit(parentRefs=[{"namespace": "registry", "name": "parent"}])), objects(other)
    assert bool(list(find_domain_conflicts(saved, live, Backup(saved)))) is is_conflict

    neighbor = HeldDomain(ObjectKey.parse(other), other["spec"]["zone"]["domainName"])
    assert not list(find_domain_conflicts(saved, live, Backup(saved, neighbors=[neighbor])))
    assert not list(find_domain_conflicts(saved, live, Backup(objects(unit(), other))))
    assert not list(find_domain_conflicts(saved, objects(unit(), other), Backup(saved)))
