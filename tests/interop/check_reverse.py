"""Automatic PTR records with dig and Kea, and compared with those of octoDNS."""

import importlib
import json
from collections import defaultdict
from pathlib import Path

import dns.zone
import pytest

from controllers.api.meta import ApiObject
from controllers.api.zone_unit import ZoneUnitSpec, ZoneUnitStatus
from controllers.apps.reverse.index import AddressIndex
from controllers.apps.reverse.plan import Candidate, choose
from controllers.derived.forward_zones import ForwardZone
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.name import Fqdn
from tests.interop.kea import run_kea
from tests.interop.recipes import DHCP, DHCP_SETTINGS, dig, wait_until_registered
from tests.readme.shell import code_blocks
from tests.readme.tutorials import run_up
from tests.support.data import ZONE_NAMES, find_zone_file
from tools.polling import poll_until

INGRESS = {
    "apiVersion": "networking.k8s.io/v1",
    "kind": "Ingress",
    "metadata": {"name": "shop", "annotations": {"external-dns.kubernetes.io/target": "192.0.2.6"}},
    "spec": {"rules": [{"host": "shop.example.org"}]},
}


def test_dig_follows_a_command_an_ingress_an_import_and_kea(tmp_path: Path) -> None:
    with run_up(tmp_path) as (shell, _):

        def expect(address: str, label: str) -> None:
            poll_until(lambda: dig(shell, f"-x {address}") == [f"{label}.example.org."], address, limit_s=15)

        for name in ("example.org", "192.0.2.0/24", "2001:db8::/32", "203.0.113.128/25"):
            shell.ok(f"dns-api zone create {name}")
        shell.ok("dns-api record add nas.example.org A 192.0.2.5 203.0.113.131")
        expect("192.0.2.5", "nas")
        poll_until(lambda: dig(shell, "131.128/25.113.0.203.in-addr.arpa PTR") == ["nas.example.org."], "RFC 2317")
        shell.ok("dns-api apply -f -", json.dumps(INGRESS))
        expect("192.0.2.6", "shop")
        shell.ok(
            "dns-api zone import - --apply --origin example.org", "six 60 AAAA 2001:db8::6\nold 60 A 192.0.2.101\n"
        )
        expect("2001:db8::6", "six")
        expect("192.0.2.101", "old")

        shell.ok(code_blocks(DHCP, "sh")[0])
        shell.ok("dns-api wait updatekey/dhcp updatekey/dhcp-reverse --for=condition=Accepted")
        leases = {f"host{number}": f"192.0.2.{101 + number}" for number in range(6)}
        ddns = json.loads((shell.folder / "kea-dhcp-ddns.conf").read_text())
        with run_kea(shell.folder / "kea", ddns, DHCP_SETTINGS) as kea:
            kea.request_leases(leases)
            assert "FAILED" not in kea.ddns_log.read_text()
        poll_until(
            lambda: "an address in" not in shell.ok("dns-api record list --value 192.0.2.96/28"), "Kea's records"
        )
        wait_until_registered(shell, leases)


@pytest.mark.parametrize("zone_name", ZONE_NAMES)
def test_pointers_agree_with_octodns_except_for_wildcards_and_glue(zone_name: str) -> None:
    """The records are placed below a common domain, because neither program manages the root."""
    path = find_zone_file(zone_name)
    origin = "." if "root" in path.stem else path.stem.split("-")[-1]
    source = dns.zone.from_file(str(path), origin, check_origin=False)
    record, zone, arpa = (importlib.import_module(f"octodns.{name}") for name in ("record", "zone", "processor.arpa"))
    forward, items, cuts = zone.Zone("z.test.", []), list[dict[str, object]](), set[str]()
    for owner, rdataset in source.iterate_rdatasets():
        name, kind, values = owner.to_text().lower(), rdataset.rdtype.name, [each.to_text() for each in rdataset]
        item = {"recordSetNamespace": "n", "recordSetName": str(len(items)), "observedGeneration": 1}
        if kind in ("A", "AAAA"):
            items.append({**item, "name": name, "type": kind, kind.lower(): {"addresses": values}})
            data = {"type": kind, "ttl": 60, "values": values}
            forward.add_record(record.Record.new(forward, name.strip("@"), data, lenient=True), lenient=True)
        elif kind == "NS" and name != "@":
            items.append({**item, "name": name, "type": kind})
            cuts.add(name)
    generator = arpa.AutoArpa("arpa")
    generator.process_source_zone(forward, [])
    key = ObjectKey("n", "z")
    unit_zone = {"ref": key._asdict(), "zoneClassRef": key._asdict(), "observedGeneration": 1, "domainName": "z.test"}
    spec = ZoneUnitSpec.model_validate(
        {"provider": {"name": "p", "version": "v"}, "zone": unit_zone, "recordSets": items}
    )

    counts: dict[str, int] = defaultdict(int)
    for domain in ("in-addr.arpa", "ip6.arpa"):
        reverse = zone.Zone(f"{domain}.", [])
        generator.populate(reverse, lenient=True)
        index = AddressIndex(ObjectKey("n", domain), domain)
        index.update_forward(ForwardZone(key, Fqdn("z.test")), [ApiObject(ObjectMeta("z"), spec, ZoneUnitStatus())])
        theirs = {
            each.name: [str(value).removesuffix("z.test.").rstrip(".") or "@" for value in each.values]
            for each in reverse.records
        }
        for name in theirs.keys() | index.changed:
            listed = theirs.get(name, [])
            hosts = [each for each in listed if not each.startswith("*")]
            served = {each for each in hosts if not any(f".{each}".endswith(f".{cut}") for cut in cuts)}
            ours = [Candidate(each.name, "n", "z") for each in index.records_at(name)]
            assert {each.target for each in ours} == served
            assert (choose(ours, "n", None) is not None) == bool(served)
            counts[
                "equal" if len(listed) == len(served) == 1 else "several" if served else "cut" if hosts else "wildcard"
            ] += 1
    assert counts
    print(path.stem, dict(counts))
