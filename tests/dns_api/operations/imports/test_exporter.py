"""Exporting a zone from its manifests, and the round trip with an import."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import dns.name
import dns.rdatatype
import pytest

from controllers.api.group import NAMESPACES, RECORD_SETS, ZONE_CLASSES
from controllers.api.group import ZONES as ZONES_REF
from controllers.api.meta import NamespacedRef, ProviderRef
from controllers.manifests import definitions
from dns_api.operations.change.builder import ImportTarget
from dns_api.operations.imports.exporter import ExportOptions, ZoneExportError, export_zone
from dns_api.operations.imports.gather import gather
from dns_api.operations.imports.importer import import_zone
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.objects import Manifest, ResourceRef
from lib.kube.transport import ClientConfig
from lib.zonemodel.hosted_zone import SOA, HostedZoneSpec, NameServer
from lib.zonemodel.name import WireName, to_wire
from lib.zonemodel.rrset import RRset, ZoneData
from lib.zonemodel.zonefile.codec import read_zone_file
from tests.dns_api.operations.zone_files import NS_TYPE, SOA_TYPE, ZONES, address, comparable, record, zone, zone_class
from tests.dns_api.standalone.insecure import InsecureApiServer
from tests.support.data import find_zone_file
from tests.support.objects import PROVIDER, manifest, new_namespace

API = "dns.appthrust.io/v1alpha1"
DEFAULT_OPTIONS = ExportOptions()


def exported(
    *manifests: Manifest, export_options: ExportOptions = DEFAULT_OPTIONS
) -> dict[tuple[WireName, int], RRset]:
    return sets_of(export_zone(manifests, export_options, 1_900_000_000).zone)


def sets_of(data: ZoneData) -> dict[tuple[WireName, int], RRset]:
    return {(each.owner, each.rdtype): each for each in data.rrsets}


def find_hosts(data: ZoneData, *names: str) -> list[str]:
    """Return those of the names below example.com that have records in a zone."""
    owners = {each.owner for each in data.rrsets}
    return [name for name in names if to_wire(f"{name}.example.com") in owners]


def soa_numbers(sets: Mapping[tuple[WireName, int], RRset], domain: str = "example.com") -> list[int]:
    (rdata,) = sets[to_wire(domain), SOA_TYPE].rdatas
    return [int.from_bytes(rdata[at : at + 4], "big") for at in range(len(rdata) - 20, len(rdata), 4)]


def export_error(*manifests: Manifest, export_options: ExportOptions = DEFAULT_OPTIONS) -> str:
    with pytest.raises(ZoneExportError) as caught:
        export_zone(manifests, export_options, 0)
    return str(caught.value)


def assert_round_trip(path: Path) -> None:
    original = read_zone_file(path, None)
    target = ImportTarget("z", None, NamespacedRef(name="c"), ProviderRef.model_validate(PROVIDER), with_class=True)
    found = import_zone(original, target)
    reexported = export_zone(found.manifests, ExportOptions(serial=found.apex.serial), 0)
    assert reexported.skipped == ()
    reported = {(_owner(each.name, original.origin), each.type) for each in found.skipped}
    reported |= {(_owner(each.name, original.origin), each.type) for each in found.changed}
    assert _without(reported, reexported.zone) == _without(reported, original)


def _without(
    reported: set[tuple[bytes, str]], data: ZoneData
) -> dict[tuple[WireName, int], tuple[int, frozenset[bytes]]]:
    kinds = {key: dns.rdatatype.to_text(dns.rdatatype.RdataType.make(key[1])) for key in sets_of(data)}
    return {key: value for key, value in comparable(data).items() if (key[0], kinds[key]) not in reported}


def _owner(name: str, origin: WireName) -> bytes:
    return dns.name.from_text(name, dns.name.from_wire(origin, 0)[0]).to_digestable()


@pytest.mark.parametrize("name", ["small.zone", "odd.zone"])
def test_round_trip_preserves_all_supported_records(name: str) -> None:
    assert_round_trip(ZONES / name)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["corp.example", "rfc-2308-example", "rfc-6672-example.com", "rfc-9471-test"])
def test_round_trip_preserves_real_zones(name: str) -> None:
    """Root zones cannot be imported, and the zone of RFC 4592 has no valid MNAME."""
    assert_round_trip(find_zone_file(name))


def test_soa_and_ns_come_from_the_zone_class() -> None:
    soa = {"mname": "hidden.example.net", "rname": "dns.example.net", "refresh": 1, "retry": 2, "expire": 3, "ttl": 4}
    sets = exported(zone_class(soa=soa, negativeTTL=5), zone())
    assert soa_numbers(sets) == [1_900_000_000, 1, 2, 3, 5]
    assert sets[to_wire("example.com"), SOA_TYPE].ttl_s == 4
    assert sets[to_wire("example.com"), NS_TYPE].rdatas == (to_wire("ns1.example.net"),)


def test_missing_soa_parameters_use_defaults() -> None:
    sets = exported(zone_class(), zone())
    (rdata,) = sets[to_wire("example.com"), SOA_TYPE].rdatas
    assert rdata.startswith(to_wire("ns1.example.net") + to_wire("hostmaster.example.com"))
    assert soa_numbers(sets)[1:] == [600, 120, 1209600, 300]


def test_hosted_zone_overrides_the_zone_class() -> None:
    soa = SOA(mname="served.example.net", rname="h.example.net")
    spec = HostedZoneSpec(
        domain_name="example.com", serial=77, soa=soa, name_servers=(NameServer(name="ns9.example.net"),)
    )
    hosted = manifest("HostedZone", "z", spec.dump()) | {"apiVersion": "hosted.dns.appthrust.io/v1alpha1"}
    sets = exported(zone_class(), zone(), hosted)
    assert soa_numbers(sets)[0] == 77
    assert sets[to_wire("example.com"), NS_TYPE].rdatas == (to_wire("ns9.example.net"),)


def test_other_providers_use_status_name_servers() -> None:
    claimed = zone() | {"status": {"nameServers": ["ns-1.example.org", "ns-2.example.net"]}}
    other = manifest("ZoneClass", "c", {"provider": PROVIDER, "parameters": {"zoneCreationPolicy": "Deny"}})
    sets = exported(other, claimed)
    assert set(sets[to_wire("example.com"), NS_TYPE].rdatas) == {
        to_wire("ns-1.example.org"),
        to_wire("ns-2.example.net"),
    }


def test_options_override_name_servers_and_serial() -> None:
    export_options = ExportOptions(server_names=("a.example.net", "b.example.net"), serial=5)
    sets = exported(zone_class(), zone(), export_options=export_options)
    assert soa_numbers(sets)[0] == 5
    assert len(sets[to_wire("example.com"), NS_TYPE].rdatas) == 2


def test_in_zone_name_server_addresses_are_exported() -> None:
    inside = [{"name": "ns1.example.com", "addresses": ["192.0.2.53"]}]
    assert (to_wire("ns1.example.com"), 1) in exported(zone_class(nameServers=inside), zone())


def test_alias_is_reported_without_failing_the_export() -> None:
    alias = address("a")
    alias["spec"] |= {"a": None, "options": {"alias": {"dnsName": "lb.test"}}}
    (reason,) = export_zone([zone_class(), zone(), alias], ExportOptions(aliases=False), 0).skipped
    assert "alias to lb.test" in reason


def test_unrelated_rejected_and_terminating_objects_are_skipped() -> None:
    rejected = address("c") | {
        "status": {"conditions": [{"type": "Accepted", "status": "False", "reason": "RecordSetConflict"}]}
    }
    found = export_zone(
        [
            zone_class(),
            zone(),
            address("a"),
            address("b", zone_name="other"),
            rejected,
            address("d", deletionTimestamp="2030-01-01T00:00:00Z"),
            {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "x"}},
        ],
        ExportOptions(),
        0,
    )
    assert find_hosts(found.zone, "a", "b", "c", "d") == ["a"]
    assert (to_wire("a.example.com"), 1) in sets_of(found.zone)
    assert found.skipped == (
        "RecordSet b-a: belongs to the Zone other",
        "RecordSet c-a: not accepted, RecordSetConflict",
        "RecordSet d-a: is being deleted",
        "ConfigMap x: this kind cannot be exported",
    )


def test_cross_namespace_record_sets_are_matched_by_zone_ref() -> None:
    far = address("far", namespace="team")
    far["spec"]["zoneRef"]["namespace"] = "dns"
    near = address("near", namespace="dns")
    unrelated = address("stranger", namespace="team")
    found = export_zone(
        [zone(namespace="dns"), far, near, unrelated], ExportOptions(server_names=("ns1.example.net",)), 0
    )
    assert find_hosts(found.zone, "near", "far", "stranger") == ["near", "far"]
    assert found.skipped == ("RecordSet team/stranger-a: belongs to the Zone z",)


def test_export_requires_selecting_exactly_one_zone() -> None:
    zones = [zone_class(), zone("one"), zone("two", "example.org"), zone("two", "example.net", namespace="n")]
    assert "expected one Zone, but the manifests contain: Zone n/two, Zone one, Zone two; select one" in export_error(
        *zones
    )
    assert "expected the Zone three" in export_error(*zones, export_options=ExportOptions("three"))
    assert "the manifests contain: none" in export_error()
    assert (to_wire("example.com"), SOA_TYPE) in exported(*zones, export_options=ExportOptions("one"))
    chosen = exported(*zones, export_options=ExportOptions("two", "n", ("ns.example.org",)))
    assert (to_wire("example.net"), SOA_TYPE) in chosen


def test_export_reports_all_record_set_errors() -> None:
    wrong = address("WWW", ttl=0)
    wrong["spec"]["a"] = {"addresses": ["x"]}
    unknown = manifest("RecordSet", "s", {"zoneRef": {"name": "z"}, "type": "SOA", "name": "s", "ttl": 1})
    errors = export_error(zone_class(), zone(), wrong, unknown).splitlines()
    assert [": ".join(line.split(": ")[:2]) for line in errors] == [
        "RecordSet WWW-a: spec.name",
        "RecordSet WWW-a: spec.ttl",
        "RecordSet WWW-a: spec.a.addresses[0]",
        "RecordSet s: spec.type",
    ]


@pytest.mark.parametrize(
    "second", [address("www") | {"metadata": {"name": "again"}}, record("www", "TXT", {"values": ["x"]})]
)
def test_conflicting_record_sets_are_rejected(second: Manifest) -> None:
    first = address("www") if second["spec"]["type"] == "A" else record("www", "CNAME", {"target": "a.example.net"})
    assert " conflict: " in export_error(zone_class(), zone(), first, second)


def test_overlong_names_are_rejected() -> None:
    long = ".".join(["a" * 63] * 3)
    assert "the maximum is 255" in export_error(
        zone_class(), zone(domain="b" * 62), address(long) | {"metadata": {"name": "long"}}
    )


@pytest.mark.parametrize(
    ("manifests", "message"),
    [
        ([zone()], "Zone z: no name servers found; add its ZoneClass to the manifests or use --name-server"),
        ([zone(domain="Example.com"), zone_class()], "Zone z: spec.domainName 'Example.com' must be lowercase"),
        ([zone(), zone_class(negativeTTL="soon")], 'Zone z: spec.parameters.negativeTTL: found "soon", expected an'),
        (
            [zone(), zone_class(nameServers=[{"addresses": []}])],
            "spec.parameters.nameServers[0].name: found nothing",
        ),
    ],
)
def test_invalid_domain_or_apex_is_rejected(manifests: list[dict[str, Any]], message: str) -> None:
    assert message in export_error(*manifests)


async def test_gather_finds_record_sets_in_all_namespaces(tmp_path: Path) -> None:
    far = address("far", namespace="team")
    far["spec"]["zoneRef"]["namespace"] = "default"
    others = [address("other", zone_name="y", namespace="default"), address("stranger", namespace="team")]
    manifests = [zone(namespace="default"), address("near", namespace="default"), far, *others]
    manifests.append(zone_class() | {"metadata": {"name": "c", "namespace": "default"}})
    async with InsecureApiServer(tmp_path) as server, Client(ClientConfig(url=server.url)) as client:
        for definition in definitions():
            await client.create(DEFINITIONS, definition)
        await client.create(NAMESPACES, new_namespace("team"))
        for each in manifests:
            await client.create(REFS[each["kind"]], each)
        found = await gather(client, "z", "default")
        with pytest.raises(NotFound):
            await gather(client, "absent", "default")
    names = [(each["kind"], each["metadata"]["name"]) for each in found]
    assert names == [("Zone", "z"), ("ZoneClass", "c"), ("RecordSet", "near-a"), ("RecordSet", "far-a")]
    assert find_hosts(export_zone(found, ExportOptions(), 0).zone, "near", "far", "stranger") == ["near", "far"]


DEFINITIONS = ResourceRef(
    "apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", namespaced=False
)
REFS = {each.kind: each for each in (ZONES_REF, ZONE_CLASSES, RECORD_SETS)}
