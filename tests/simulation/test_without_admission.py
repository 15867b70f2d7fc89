"""The smallest installation has no webhook. Hostile sources and invalid objects must harm nothing there."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from ipaddress import IPv4Address
from typing import Final

import pytest

from controllers.api.endpoint_group import ENDPOINT_PROVIDER_CAPABILITIES, ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS
from controllers.apps.source.dns_endpoint import DNS_ENDPOINTS
from lib.kube.errors import Invalid
from tests.simulation.hostnames import states
from tests.simulation.orphans import PROVIDERS, SETTLE_S, run_tracked_zone
from tests.simulation.tracked_zones import NEW, OLD, THIRD, expose, ingress, records_at, wait_for_records
from tests.simulator.cluster import Cluster, Object
from tests.simulator.site import (
    OTHER_TEAM,
    PLATFORM,
    POINTER_GRANT,
    SHOP,
    Change,
    Site,
    manifest,
    provider_ref,
    wait_until_programmed,
)

pytestmark = pytest.mark.slow

EVERYONE: Final = {"namespaces": {"from": "All"}}
BAD_GRANT: Final = {**EVERYONE, "records": [{"name": {"pattern": "("}, "types": ["A"]}]}


@contextmanager
def run_site(provider: str) -> Iterator[tuple[Site, Object]]:
    """Start a zone in use. At the end, the shop must still be able to change its hostname."""
    with run_tracked_zone(provider, admission=False) as (site, zone):
        expose(site, "www", OLD)
        wait_for_records(site, "www", f"A {OLD}")
        yield site, zone
        expose(site, "www", NEW)
        wait_for_records(site, "www", f"A {NEW}")
        errors = [str(each) for each in site.cluster.world.log if each.level == "error"]
        assert [each for each in errors if "cannot decode object" not in each] == []


def restart(cluster: Cluster) -> None:
    """Start a manager that has never seen the valid version of an object."""
    cluster.remove_managers()
    cluster.restore_managers()
    cluster.world.sleep(SETTLE_S)


def all_records(site: Site) -> set[object]:
    zones = site.cluster.backends[site.public.provider].zones()
    return {(domain, *each) for domain, records in zones for each in records if each[1] != "SOA"}


def failures(cluster: Cluster, obj: Object) -> str:
    conditions = (cluster.get(obj) or {}).get("status", {}).get("conditions", ())
    return " ".join(f"{each['reason']}: {each['message']}" for each in conditions if each["status"] == "False")


def endpoint(site: Site, label: str, address: str) -> Object:
    spec = {"hostnames": [f"{label}.{site.domain}"], "targets": [{"type": "IPAddress", "value": address}]}
    return manifest("EndpointRecordSet", PLATFORM, label, spec, ENDPOINT_RECORD_SETS.api_version)


def invalid_objects(site: Site) -> Iterator[tuple[Object, str]]:
    """Yield objects that admission rejects, each with a part of the message that it must get instead."""
    view = site.public
    zone_class, zone = view.zone_class(), view.zone(domainName="other.test")
    record, hostname = view.record_set(Change(PLATFORM, "bad", THIRD)), endpoint(site, "bad", THIRD)
    identity = next(each for each in site.cluster.backends[view.provider].credentials() if each["kind"] != "Secret")
    claim = {"zoneRef": {"name": view.name}, "provider": provider_ref(view.provider), "name": "www", "address": OLD}
    withdrawal, waiver = (
        manifest(kind, PLATFORM, "", claim) for kind in ("RecordWithdrawal", "RecordWithdrawalWaiver")
    )
    huge = {"type": "TXT", "a": None, "txt": {"values": [f"{number:02}" * 1900 for number in range(18)]}}
    cases: list[tuple[Object, Object, str]] = [
        (zone_class, {"allowedZones": {"namespaces": {"from": "Selector", "selector": {}}}}, "empty selector"),
        (zone_class, {"ttl": {"minimum": 0}}, "spec.ttl.minimum"),
        (zone_class, {"parameters": {"unknown": 1}}, "InvalidParameters"),
        (zone, {"domainName": "Not A Name."}, "spec.domainName"),
        (zone, {"domainName": f"www.{site.domain}", "allowedRecordSets": [BAD_GRANT]}, "RE2"),
        (zone, {"allowedRecordSets": [{"namespaces": {"from": "all"}}]}, "namespaces.from"),
        (zone, {"sources": {"excludeNetworks": ["10.0.0.1/8"]}}, "excludeNetworks"),
        (zone, {"adoption": {"unknown": 1}}, "spec.adoption"),
        (record, {"a": {"addresses": ["192.0.2.300"]}}, "spec.a"),
        (record, {"name": "Not A Name"}, "spec.name"),
        (record, {"type": "NOPE"}, "spec.type"),
        (record, {"ttl": -1}, "spec.ttl"),
        (record, {"options": {"unknown": 1}}, "spec.options"),
        (record, huge, "Invalid"),
        (hostname, {"targets": [{"type": "IPAddress", "value": "nowhere"}]}, "spec.targets"),
        (hostname, {"hostnames": ["Not A Name"]}, "spec.hostnames"),
        (withdrawal, {"address": "nowhere"}, "spec.address"),
    ]
    for each in (zone_class, zone, record, hostname, identity, withdrawal, waiver):
        cases.append((each, dict.fromkeys(each["spec"]), "spec."))
    for number, (valid, changes, expected) in enumerate(cases):
        spec = {name: value for name, value in (valid["spec"] | changes).items() if value is not None}
        yield manifest(valid["kind"], PLATFORM, f"invalid-{number}", spec, valid["apiVersion"]), expected
    yield manifest("Zone", PLATFORM, f"{view.name}.part-1", zone["spec"]), "metadata.name"


@pytest.mark.parametrize("provider", PROVIDERS)
def test_invalid_object_gets_a_condition_and_harms_nothing(provider: str) -> None:
    with run_site(provider) as (site, _):
        cluster, cases = site.cluster, list(invalid_objects(site))
        cluster.world.sleep(SETTLE_S)
        before = all_records(site)
        cluster.apply(*(each for each, _ in cases))
        cluster.world.sleep(SETTLE_S)
        assert [(text, failures(cluster, each)) for each, text in cases if text not in failures(cluster, each)] == []

        stored = [cluster.get(each) for each, _ in cases]
        restart(cluster)
        assert [cluster.get(each) for each, _ in cases] == stored
        assert all_records(site) == before
        expose(site, "new", THIRD)
        wait_for_records(site, "new", f"A {THIRD}")

        findings = json.loads(cluster.cli.run("doctor", "-o", "json").stdout)["findings"]
        subjects = {each["subject"].rpartition("/")[2] for each in findings if each["result"] != "ok"}
        assert {each["metadata"]["name"] for each, _ in cases if "Withdrawal" not in each["kind"]} <= subjects
        path = cluster.folder / "record.json"
        path.write_text(json.dumps(site.public.record_set(Change(PLATFORM, "planned", THIRD))))
        assert THIRD in cluster.cli.run("plan", "-f", str(path)).stdout
        for command in ("zone list", f"record list {site.domain}", f"record add added.{site.domain} A {THIRD}"):
            result = cluster.cli.run(*command.split(), "-n", PLATFORM)
            assert result.code == 0, result

        cluster.delete(*(each for each, _ in cases))
        cluster.world.poll_until(lambda: not any(cluster.get(each) for each, _ in cases), "the deletions")


def test_invalid_provider_is_reported_by_its_zones() -> None:
    with run_site("route53") as (site, _):
        cluster, ref = site.cluster, provider_ref("broken")
        provider = cluster.get(manifest("Provider", "", provider_ref("route53")["name"], {}))
        assert provider is not None
        provider["spec"]["versions"][0]["recordSet"]["validationRules"] = [{"rule": "(", "message": "broken"}]
        capability = {"provider": ref, "conversion": {"group": "Not A Group", "resource": "conversions"}}
        zone = manifest("Zone", PLATFORM, "broken", site.public.zone(domainName="other.test", provider=ref)["spec"])
        cluster.apply(
            manifest("Provider", "", ref["name"], provider["spec"]),
            manifest(
                "EndpointProviderCapability", "", "broken", capability, ENDPOINT_PROVIDER_CAPABILITIES.api_version
            ),
            zone,
        )
        cluster.world.poll_until(lambda: "does not compile" in failures(cluster, zone), "the Zone's condition")


def test_invalid_edit_keeps_all_records_until_it_is_corrected() -> None:
    with run_site("route53") as (site, parent):
        cluster, view = site.cluster, site.public
        shared: Object = {"zoneClassRef": {"name": view.name}}
        child = replace(view, name="dev", domain=f"dev.{site.domain}").zone(
            **shared, delegation={}, allowedRecordSets=[EVERYONE]
        )
        reverse = replace(view, name="reverse", domain="2.0.192.in-addr.arpa").zone(
            **shared, reverse={}, allowedRecordSets=[POINTER_GRANT]
        )
        hostname = endpoint(site, "manual", THIRD)
        cluster.apply(child, reverse, hostname)
        wait_until_programmed(cluster, child)
        expose(site, "app.dev", NEW)
        cluster.world.sleep(10 * SETTLE_S)

        def state() -> object:
            metas = [each["metadata"] for each in cluster.list(RECORD_SETS)]
            return all_records(site), {each["uid"] for each in metas if "deletionTimestamp" not in each}

        assert {each["spec"]["type"] for each in cluster.list(RECORD_SETS)} == {"A", "NS", "PTR"}
        before = state()
        edits: list[tuple[Object, str, object]] = [
            (parent, "allowedRecordSets", [BAD_GRANT]),
            (child, "delegation", {"ttl": 0}),
            (view.zone_class(), "ttl", {"default": 1, "minimum": 900}),
            (hostname, "hostnames", ["Not A Name"]),
        ]
        for obj, field, value in edits:
            cluster.patch(obj, {"spec": {field: value}})
            cluster.world.sleep(SETTLE_S)
            restart(cluster)
            assert f"spec.{field}" in failures(cluster, obj)
            assert state() == before, field
            cluster.patch(obj, {"spec": {field: {"ttl": None} if obj is child else obj["spec"].get(field)}})
            cluster.world.sleep(SETTLE_S)
            assert (failures(cluster, obj), state()) == ("", before), field


def test_zone_that_is_corrected_during_its_deletion_takes_a_confirmation() -> None:
    with run_tracked_zone("route53", admission=False) as (site, zone):
        cluster, confirm = site.cluster, ("zone", "confirm", site.domain, "-n", PLATFORM, "--yes")
        cluster.patch(site.public.zone_class(), {"spec": {"deletionProtection": True}})
        expose(site, "www", OLD)
        wait_for_records(site, "www", f"A {OLD}")
        cluster.patch(zone, {"spec": {"allowedRecordSets": [BAD_GRANT]}})
        cluster.world.sleep(SETTLE_S)
        cluster.delete(zone)
        cluster.world.sleep(SETTLE_S)
        assert "is invalid" in cluster.cli.run(*confirm).stderr

        cluster.patch(zone, {"spec": {"allowedRecordSets": zone["spec"]["allowedRecordSets"]}})
        cluster.world.sleep(SETTLE_S)
        assert records_at(site, "www") == {f"A {OLD}"}
        done = cluster.run_patiently(*confirm)
        assert done.code == 0, done
        wait_for_records(site, "www")


def test_restart_with_an_invalid_zone_keeps_default_targets_and_reports_new_hostnames() -> None:
    with run_tracked_zone("route53", admission=False) as (site, zone):
        cluster = site.cluster
        cluster.patch(zone, {"spec": {"sources": {"defaults": {"targets": [THIRD]}}}})
        cluster.apply(ingress("www") | {"spec": {"rules": [{"host": f"www.{site.domain}"}]}})
        wait_for_records(site, "www", f"A {THIRD}")
        cluster.patch(zone, {"spec": {"allowedRecordSets": [BAD_GRANT]}})
        restart(cluster)
        expose(site, "new", THIRD)
        cluster.world.sleep(10 * SETTLE_S)
        (record_set,) = cluster.list(RECORD_SETS)
        assert "deletionTimestamp" not in record_set["metadata"]
        assert states(site) == {
            f"www.{site.domain}": "Frozen/ZoneNotAccepted",
            f"new.{site.domain}": "Refused/ZoneNotAccepted",
        }
        cluster.apply(zone)
        wait_for_records(site, "new", f"A {THIRD}")
        assert record_set["metadata"]["uid"] in {each["metadata"]["uid"] for each in cluster.list(RECORD_SETS)}


def test_finished_move_cannot_be_taken_out_of_a_zone() -> None:
    with run_site("route53") as (site, _):
        cluster, view = site.cluster, site.public
        moves = [{"zoneClassRef": {"name": view.name}, "provider": provider_ref(view.provider), "step": "Finish"}]
        zone = replace(view, name="moved", domain="moved.test").zone(moves=moves)
        # The invalid first version must not make the manager forget that the zone has arrived.
        cluster.apply(zone | {"spec": zone["spec"] | {"allowedRecordSets": [BAD_GRANT]}})
        cluster.world.poll_until(lambda: "RE2" in failures(cluster, zone), "the Zone's condition")
        cluster.apply(zone)
        wait_until_programmed(cluster, zone)
        cluster.patch(zone, {"spec": {"moves": None}})
        cluster.world.poll_until(lambda: "finished moves" in failures(cluster, zone), "the Zone's condition")


def hostile_endpoints(domain: str) -> Iterator[list[Object]]:
    def entry(label: str, record_type: str, *targets: str, **more: object) -> Object:
        return {"dnsName": f"{label}.{domain}", "recordType": record_type, "targets": list(targets), **more}

    yield [entry("www", "A", THIRD), entry("legacy", "A", THIRD), entry("*", "A", THIRD)]
    yield [entry("Not A Name", "A", THIRD), entry("a" * 64, "A", THIRD), entry("a\\.b", "A", THIRD)]
    yield [entry("bad-address", "A", "192.0.2.300"), entry("bad-target", "CNAME", "not a name")]
    yield [entry("bad-type", "NOPE", "x"), entry("bad-rdata", "MX", "x y z"), entry("bad-text", "TXT", "\x00é")]
    yield [entry("bad-ttl", "A", THIRD, recordTTL=2**40)]
    yield [entry("bad-size", "TXT", *(f"{number:03}" * 80 for number in range(300)))]
    yield [entry("bad-count", "A", *(str(IPv4Address("198.18.0.0") + number) for number in range(1100)))]
    yield [entry("bad-proxy", "A", "10.0.0.1", providerSpecific=[{"name": "alias", "value": "true"}], recordTTL=5)]
    yield [entry("bad-support", "HINFO", "a b"), entry("bad-mail", "MX", "0 .", "10 mx.example.net")]


@pytest.mark.parametrize("provider", ["route53", "cloudflare"])
def test_hostile_sources_get_only_what_admission_allows(provider: str) -> None:
    """The same sources are created twice, the second time after admission has been turned on."""
    with run_site(provider) as (site, zone):
        cluster = site.cluster
        grant = {**EVERYONE, "records": [{"name": {"pattern": "bad-.*"}, "types": ["TXT", "MX", "HINFO"]}]}
        cluster.patch(zone, {"spec": {"allowedRecordSets": [EVERYONE, grant]}})
        sources = [
            manifest(
                DNS_ENDPOINTS.kind, OTHER_TEAM, f"hostile-{number}", {"endpoints": each}, DNS_ENDPOINTS.api_version
            )
            for number, each in enumerate(hostile_endpoints(site.domain))
        ]

        def attack() -> dict[str, object]:
            cluster.apply(*sources)
            cluster.world.sleep(SETTLE_S)
            generated = [*cluster.list(ENDPOINT_RECORD_SETS), *cluster.list(RECORD_SETS)]
            assert records_at(site, "www") == {f"A {OLD}"}
            cluster.delete(*sources)
            cluster.world.sleep(2 * SETTLE_S)
            assert {each["metadata"]["namespace"] for each in cluster.list(RECORD_SETS)} == {SHOP}
            return {each["metadata"]["name"]: (each["spec"], each["status"].get("reason")) for each in generated}

        without_admission = attack()
        assert "RecordSetRejected" in str(without_admission)
        cluster.features = replace(cluster.features, admission=True)
        restart(cluster)
        with pytest.raises(Invalid):
            cluster.patch(zone, {"spec": {"allowedRecordSets": [BAD_GRANT]}})
        assert attack() == without_admission
        assert cluster.world.logged_errors() == ""


def test_commands_refuse_invalid_input() -> None:
    with run_site("cloudflare") as (site, zone):
        cluster = site.cluster
        path = cluster.folder / "zone.json"
        path.write_text(json.dumps(zone | {"spec": zone["spec"] | {"evictions": [{"namespace": "Not A Name"}]}}))
        assert "spec.evictions" in cluster.cli.run("plan", "-f", str(path)).stdout
        for flags in ([], ["--dry-run"]):
            add = ("record", "add", f"short.{site.domain}", "A", THIRD, "--ttl=5", "-n", PLATFORM)
            assert "ttl" in cluster.cli.fails(*add, *flags).lower()
        cluster.world.sleep(SETTLE_S)
        assert [each["spec"]["name"] for each in cluster.list(RECORD_SETS)] == ["www"]
