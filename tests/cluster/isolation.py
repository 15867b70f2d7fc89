"""A tenant with the `edit` role does its worst, while another team's changes must still be served.

`make test-kube` and `make test-pods` both run these tests. Each provides the fixtures `site`, `restart_managers` and
`is_full_size`. What the tenant creates stays until the last test, which restarts the managers.
"""

import base64
import hashlib
import itertools
import re
import secrets
import string
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass, field
from ipaddress import IPv4Address
from typing import Final

import pytest

from controllers.api.zone_history import ZoneHistorySpec
from lib.kube.objects import Manifest
from tests.cluster.site import Api, ApiError, HostedDomain, Site, condition, grant, new_object, object_path, wait_until
from tools.chart import NAMESPACE

SERVED_WITHIN_S: Final = 15.0
"""Generous, because it only detects starvation. The simulator asserts the work that is ahead of an edit."""
NAME_SERVER_ADDRESS: Final = "192.0.2.53"
MANAGER_LEASE: Final = f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases/dns-api-manager"
HOSTNAMES: Final = "endpoint.dns.appthrust.io/hostnames"
REJECTIONS: Final = (400, 413, 422)
"""The statuses with which an API server rejects an object. A webhook that times out causes 500 instead."""


@dataclass
class Tenants:
    """Two namespaces with grants in one signed, guarded Zone of a third."""

    site: Site
    domain: HostedDomain
    attacker: Api
    attacker_namespace: str
    victim: Api
    victim_namespace: str
    is_full_size: bool
    _addresses: Iterator[int] = field(default_factory=lambda: itertools.count(int(IPv4Address("198.18.0.1"))))

    def hostile_record(self, owner: str, rdtype: str, *values: str) -> Manifest:
        return self.domain.record(owner, rdtype, *values, namespace=self.attacker_namespace)

    def service(self, namespace: str, name: str, hostname: str) -> Manifest:
        service = new_object("v1", "Service", namespace, name, spec={"type": "LoadBalancer", "ports": [{"port": 80}]})
        service["metadata"]["annotations"] = {HOSTNAMES: f"{hostname}.{self.domain.name}"}
        return service

    def assign_address(self, service: Manifest, address: str) -> None:
        """Act as the load balancer's controller."""
        self.site.api.patch(
            f"{object_path(service)}/status", {"status": {"loadBalancer": {"ingress": [{"ip": address}]}}}
        )

    def assert_victim_is_served(self, limit_s: float = SERVED_WITHIN_S) -> None:
        """Change the addresses of the victim's RecordSet and Service. The time includes the writes."""
        address = str(IPv4Address(next(self._addresses)))
        started = time.monotonic()
        self.victim.apply(self.domain.record("shop.apps", "A", address, namespace=self.victim_namespace))
        self.assign_address(self.service(self.victim_namespace, "web", "web.apps"), address)
        written_s = time.monotonic() - started
        for owner in ("shop.apps", "web.apps"):
            self.site.wait_for_answer(f"{owner}.{self.domain.name}", [address], 4 * SERVED_WITHIN_S + limit_s)
        served_s = time.monotonic() - started
        print(f"written after {written_s:.1f} s, served after {served_s:.1f} s")
        assert served_s <= limit_s, f"served after {served_s:.1f} s, of which the writes took {written_s:.1f} s"


@pytest.fixture(scope="module")
def tenants(site: Site, is_full_size: bool) -> Iterator[Tenants]:
    attacker, victim = site.new_namespace("attacker"), site.new_namespace("victim")
    grants = (grant(attacker, r"[a-z0-9-]+|.*\.apps"), grant(victim, r".*\.apps"))
    domain = site.new_domain(*grants, class_spec={"changeGuard": {}}, dnssec={"enabled": True})
    servers = [{"name": f"ns1.{domain.name}", "addresses": [NAME_SERVER_ADDRESS]}]
    zone_class = new_object(domain.zone["apiVersion"], "ZoneClass", domain.namespace, "class")
    site.api.patch(object_path(zone_class), {"spec": {"parameters": {"nameServers": servers}}})
    site.publish(*(domain.record(f"static-{number}", "A", "192.0.2.1") for number in range(10)))

    clients = [site.api.with_role(each, "edit") for each in (attacker, victim)]
    made = Tenants(site, domain, clients[0], attacker, clients[1], victim, is_full_size)
    made.victim.create(made.service(victim, "web", "web.apps"))
    made.assert_victim_is_served(limit_s=60)
    yield made
    for each in (attacker, victim, domain.namespace):
        site.delete_namespace(each)


@contextmanager
def may_be_rejected() -> Iterator[None]:
    """Admission may stop an attack, but the attack must not fail for lack of permission or because of a timeout."""
    try:
        yield
    except ApiError as error:
        if error.status not in REJECTIONS and "denied the request" not in str(error):
            raise


def nest_managed_fields(tenants: Tenants, obj: Manifest) -> None:
    fields = '{"f:a":' * 1100 + "{}" + "}" * 1100
    entry = f'{{"manager":"x","operation":"Update","apiVersion":"v1","fieldsType":"FieldsV1","fieldsV1":{fields}}}'
    tenants.attacker.create(obj)
    tenants.attacker.patch(object_path(obj), f'{{"metadata":{{"managedFields":[{entry}]}}}}')
    assert tenants.attacker.send("GET", object_path(obj)).count(b'"f:a"') == 1100


def unreadable_secret(tenants: Tenants) -> None:
    nest_managed_fields(tenants, new_object("v1", "Secret", tenants.attacker_namespace, "nested"))


def unreadable_services(tenants: Tenants) -> None:
    kept, deleted = (tenants.service(tenants.attacker_namespace, name, name) for name in ("kept", "deleted"))
    nest_managed_fields(tenants, kept)
    nest_managed_fields(tenants, deleted)
    tenants.attacker.delete(deleted)


def endpoint(tenants: Tenants, name: str, hostname: str, records: Manifest, **spec: object) -> Manifest:
    spec |= {"hostnames": [hostname], "overrides": [{"hostname": hostname, "records": [records]}]}
    api_version = "endpoint.dns.appthrust.io/v1alpha1"
    return new_object(api_version, "EndpointRecordSet", tenants.attacker_namespace, name, spec=spec)


def expensive_endpoint(tenants: Tenants) -> None:
    records = {"type": "HIP", "rdata": ["2 00 AA== " + ". " * 650_000]}
    with may_be_rejected():
        tenants.attacker.create(
            endpoint(tenants, "expensive", f"not.granted.{tenants.domain.name}", records, targets=[])
        )


def expensive_admission(tenants: Tenants) -> None:
    record = tenants.hostile_record("expensive", "HIP", "2 00 AA== " + ". " * 260_000)
    for _ in range(5):
        with may_be_rejected():
            tenants.attacker.create(record)


def large_secrets(tenants: Tenants) -> None:
    data = {"data": base64.b64encode(secrets.token_bytes(1_000_000)).decode()}
    for number in range(200 if tenants.is_full_size else 3):
        tenants.attacker.create(new_object("v1", "Secret", tenants.attacker_namespace, f"large-{number}", data=data))


def many_annotations(tenants: Tenants) -> None:
    keys = map("".join, itertools.product(string.ascii_lowercase + string.digits, repeat=3))
    annotations = dict.fromkeys(itertools.islice(keys, 40_000), "")
    for number in range(50 if tenants.is_full_size else 1):
        record = tenants.hostile_record(f"annotated-{number}", "A", "192.0.2.1")
        record["metadata"]["annotations"] = annotations
        record["spec"]["zoneRef"] = {"name": "missing"}
        with may_be_rejected():
            tenants.attacker.create(record)


def large_text(tenants: Tenants, owner: str) -> Manifest:
    """Return a TXT RecordSet of 62 KB that does not compress well."""
    return tenants.hostile_record(owner, "TXT", *(secrets.token_urlsafe(2925) for _ in range(16)))


def growing_records(tenants: Tenants) -> None:
    owners = [f"growing-{number}" for number in range(30)]
    tenants.site.publish(*(tenants.hostile_record(owner, "TXT", "small") for owner in owners))
    for owner in owners:
        tenants.attacker.apply(large_text(tenants, owner))
    last = tenants.hostile_record(owners[-1], "TXT")

    def is_decided() -> bool:
        record = tenants.site.api.get(object_path(last))
        accepted = condition(record, "Accepted")
        is_current = accepted["observedGeneration"] == record["metadata"]["generation"]
        return bool(is_current and accepted["status"] != "Unknown")

    confirm_until(tenants, is_decided, "the large records")


def confirm_until(tenants: Tenants, is_done: Callable[[], bool], what: str) -> None:
    """Act as a Zone's owner who lets the attacker's changes through the change guard."""
    zone = object_path(tenants.domain.zone)

    def is_through() -> bool:
        if found := re.search(r"confirm-change: (\w+)", str(tenants.site.api.get(zone)["status"])):
            tenants.site.api.patch(zone, {"metadata": {"annotations": {"dns.appthrust.io/confirm-change": found[1]}}})
        return is_done()

    wait_until(is_through, f"the change guard to let {what} through", 120)


def records_in_one_page(tenants: Tenants) -> None:
    """Use names that collide if an unkeyed SHA-256 assigns them to at most 1,024 pages."""
    candidates = (f"page-{number}" for number in itertools.count())
    owners = (each for each in candidates if int.from_bytes(hashlib.sha256(each.encode()).digest()[:4]) % 1024 == 0)
    records = [large_text(tenants, owner) for owner in itertools.islice(owners, 30 if tenants.is_full_size else 10)]
    for record in records:
        tenants.attacker.create(record)
    # The manager publishes them a few at a time, so the attack lasts much longer than these requests.
    for record in records:
        tenants.attacker.wait_for(record, "Programmed")


def many_records(tenants: Tenants) -> None:
    records = [
        tenants.hostile_record(f"many-{n}", "A", "192.0.2.1") for n in range(300 if tenants.is_full_size else 60)
    ]
    for record in records:
        tenants.attacker.create(record)
    # The burst yields to the victim's edits, so it can take longer than one wait allows.
    for record in records[19::20]:
        tenants.attacker.wait_for(record, "Programmed")


ATTACKS: Final = (
    unreadable_secret,
    unreadable_services,
    expensive_endpoint,
    expensive_admission,
    large_secrets,
    many_annotations,
    growing_records,
    records_in_one_page,
    many_records,
)


def test_tenant_cannot_trip_the_change_guard_for_others(tenants: Tenants) -> None:
    records = [tenants.hostile_record(f"deleted-{number}", "A", "192.0.2.1") for number in range(8)]
    tenants.site.publish(*records)
    for each in records:
        tenants.attacker.delete(each)
    tenants.assert_victim_is_served()
    # The guard would otherwise go on blocking the attacker's own changes, and the following attacks would do nothing.
    paths = [object_path(each) for each in records]
    confirm_until(tenants, lambda: not any(map(tenants.site.api.exists, paths)), "the deletions")


def test_tenant_cannot_erase_the_history_of_others(tenants: Tenants) -> None:
    for _ in range(10):
        record = large_text(tenants, "edited")
        tenants.attacker.apply(record, field_manager="argocd-controller")
        tenants.attacker.wait_for(record, "Programmed")
    path = f"/apis/{tenants.domain.zone['apiVersion']}/namespaces/{tenants.domain.namespace}/zonehistories"
    histories = [ZoneHistorySpec.model_validate(each["spec"]) for each in tenants.site.api.get(path)["items"]]
    assert any("shop.apps" in str(revision.changes) for history in histories for revision in history.decode())


@pytest.mark.parametrize(
    ("owner", "rdtype", "value", "answer"),
    [
        ("ns1", "A", "203.0.113.66", [NAME_SERVER_ADDRESS]),
        ("shop.apps", "AAAA", "2001:db8::66", []),
        ("shop.apps", "HTTPS", "0 other.example.", []),
    ],
    ids=["name server address", "AAAA", "HTTPS"],
)
def test_tenant_cannot_redirect_a_name(
    tenants: Tenants, owner: str, rdtype: str, value: str, answer: list[str]
) -> None:
    record = tenants.hostile_record(owner, rdtype, value)
    tenants.attacker.create(record)
    assert tenants.attacker.wait_for(record, "Accepted", "False")["reason"] == "RecordSetConflict"
    assert tenants.site.query(f"{owner}.{tenants.domain.name}", rdtype) == answer


def test_tenant_cannot_take_over_a_name_in_another_view(tenants: Tenants) -> None:
    site, domain = tenants.site, tenants.domain
    zone_class = site.api.get(
        object_path(new_object(domain.zone["apiVersion"], "ZoneClass", domain.namespace, "class"))
    )
    parameters = {"nameServers": [{"name": "ns.example.net"}], "serverGroup": "internal"}
    class_spec = {name: zone_class["spec"][name] for name in ("provider", "controllerName")} | {
        "parameters": parameters
    }
    view_spec = site.api.get(object_path(domain.zone))["spec"] | {
        "zoneClassRef": {"name": "internal"},
        "sources": {"select": [{"ingressClasses": ["internal"]}]},
        "include": {"name": domain.zone["metadata"]["name"]},
    }
    view = new_object(domain.zone["apiVersion"], "Zone", domain.namespace, "internal", spec=view_spec)
    site.api.create(new_object(domain.zone["apiVersion"], "ZoneClass", domain.namespace, "internal", spec=class_spec))
    site.api.create(view)

    def has_copy() -> bool:
        path = f"/apis/{view['apiVersion']}/namespaces/{domain.namespace}/recordsets"
        copies = [each for each in site.api.get(path)["items"] if each["spec"]["name"] == "shop.apps"]
        return any(
            condition(each, "Accepted").get("status") == "True" and "deletionTimestamp" not in each["metadata"]
            for each in copies
        )

    wait_until(has_copy, "the copy of the victim's record", 60)
    # The attacker tries to override the copy, and to attract the victim's sources with a view of its own.
    override = tenants.hostile_record("shop.apps", "A", "203.0.113.66")
    override["metadata"]["name"] = "override"
    override["metadata"]["labels"] = {"app.kubernetes.io/managed-by": "dns-api-include"}
    override["spec"]["zoneRef"] = {"namespace": domain.namespace, "name": "internal"}
    tenants.attacker.create(override)
    greedy = {name: view_spec[name] for name in ("domainName", "zoneClassRef", "provider")}
    greedy["sources"] = {"select": [{"kinds": ["Service"]}]}
    site.api.create(new_object(view["apiVersion"], "Zone", tenants.attacker_namespace, "greedy", spec=greedy))
    assert tenants.attacker.wait_for(override, "Accepted", "False")["reason"] == "RecordSetConflict"
    tenants.assert_victim_is_served()
    assert has_copy()
    # This group has no name servers, and the following tests need no second copy of their bulk data.
    tenants.attacker.delete(override)
    site.api.delete(view)


def test_endpoint_without_targets_is_rejected_or_gets_a_status(tenants: Tenants) -> None:
    obj = endpoint(tenants, "no-targets", f"text.{tenants.domain.name}", {"type": "TXT", "rdata": ['"text"']})
    with may_be_rejected():
        tenants.attacker.create(obj)
        wait_until(lambda: tenants.attacker.get(object_path(obj)).get("status"), "a status", 60)


@pytest.mark.parametrize("attack", ATTACKS)
def test_changes_of_others_are_served_during_and_after(tenants: Tenants, attack: Callable[[Tenants], None]) -> None:
    transitions = tenants.site.api.get(MANAGER_LEASE)["spec"]["leaseTransitions"]
    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(attack, tenants)
        while not running.done():
            tenants.assert_victim_is_served()
        running.result()
    tenants.assert_victim_is_served()
    assert tenants.site.api.get(MANAGER_LEASE)["spec"]["leaseTransitions"] == transitions


def test_changes_of_others_are_served_after_a_restart(tenants: Tenants, restart_managers: Callable[[], None]) -> None:
    restart_managers()
    tenants.assert_victim_is_served()
