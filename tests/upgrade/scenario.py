"""What an installation contains before an upgrade, and what must be true afterward."""

import asyncio
import re
import subprocess
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from string import Template

import dns.dnssec
import dns.rdatatype
import dns.xfr
import dns.zone

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import RECORD_SETS, SERVICES, ZONE_CLASSES, ZONES
from controllers.api.record_withdrawal import RECORD_WITHDRAWAL_WAIVERS, RECORD_WITHDRAWALS
from controllers.api.update_key import UPDATE_KEYS
from controllers.apps.source.ingress import INGRESSES
from dns_api.operations.read.store import has_frozen_names
from lib.kube.client import Client
from ownership.naming import COMMON_PREFIX as OWNERSHIP_PREFIX
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.product.availability.cloud import Change
from tests.product.claim import claim
from tests.product.commands import run_cli
from tests.product.dnssec.signed import transfer, until_phase
from tests.product.harness import Harness, Object, condition
from tests.product.product import Product
from tests.product.update.client import nsupdate
from tests.upgrade.outside import PRIMARY_DOMAIN, Outside
from tests.upgrade.previous import PreviousVersion
from tools.polling import eventually, poll_until, wait_until

OBJECTS = Template(Path(__file__).with_name("objects.yaml").read_text(encoding="utf-8"))
TARGET = "external-dns.alpha.kubernetes.io/target"
LARGE_ZONE_RECORDS = 130
"""Enough for two ZoneUnits and several snapshot pages."""
PROBE = "probe"
"""The label of the names that show when the running version has processed a zone."""


@dataclass(frozen=True, slots=True)
class Source:
    """An Ingress, and the zone that publishes its load balancer's address."""

    zone: str
    hostname: str
    address: str
    later_address: str
    ingress_class: str = "external"


SOURCES = (
    Source("cloudflare", "private.example.com", "10.0.0.20", "10.0.1.20"),
    Source("cloudflare", "unproxied.example.com", "203.0.113.7", "203.0.113.17"),
    Source("route53", "private.example.test", "10.0.0.21", "10.0.1.21"),
    Source("public.test", "private.public.test", "10.0.0.22", "10.0.1.22"),
    Source("office.public.test", "printer.office.public.test", "10.0.0.23", "10.0.1.23"),
    Source("example.com", "wiki.example.com", "10.0.0.24", "10.0.1.24", "internal"),
    Source("home.example.com", "nas.home.example.com", "10.0.0.25", "10.0.1.25"),
    Source("rfc2136", "files.ad.example.com", "10.0.0.26", "10.0.1.26"),
)
FROZEN = ("cloudflare", "frozen.example.com", "10.0.0.27")
"""A record that its Zone's settings leave out. A changed default must not look like a changed source, which deletes it."""
CHILD_GLUE = {
    ("example.com", "ns1.home.example.com", "192.168.1.53"),
    ("public.test", "ns1.office.public.test", "192.168.2.53"),
}
HOSTED_DOMAINS = (
    "signed.test",
    "child.signed.test",
    "large.test",
    "example.com",
    "home.example.com",
    "public.test",
    "office.public.test",
)


@dataclass(frozen=True, slots=True)
class State:
    """What neither an upgrade nor a restore may change."""

    records: set[str]
    """Lines of `ZONE NAME. TTL TYPE VALUE`, without SOA records, signatures and ownership records.

    ZONE is the domain of a hosted zone, or the name of another provider.
    """
    cloud_writes: dict[Change, int]
    """How often each record was written. This shows a change that was undone before the records were read."""
    accepted: dict[str, str]
    """The Accepted reason of each Zone, RecordSet and withdrawal."""


class Scenario:
    def __init__(self, product: Product, client: Client, outside: Outside, folder: Path) -> None:
        self._product = product
        self._client = client
        self._outside = outside
        self._clouds = outside.clouds
        self._folder = folder
        self.backup = folder / "backup.json"
        self._signed = Harness(client, product.dns, "platform", "signed.test")
        self._shop = replace(self._signed, namespace="shop")

    async def populate(self, previous: PreviousVersion) -> None:
        """Create everything with the previous version's CLI, and wait until it is published."""

        def run(*args: str, stdin: str = "") -> str:
            command = [*previous.entry, *args, f"--kubeconfig={self._product.kubeconfig}"]
            return subprocess.check_output(command, input=stdin, text=True, timeout=120)

        server = self._product.dns
        manifests = OBJECTS.substitute(NAME_SERVER=f"{server.host}:{server.port}", CLOUDFLARE_TOKEN=TOKEN)
        run("apply", "-f", "-", stdin=manifests)
        lines = [
            "@ 60 SOA ns1.signed.test. admin.signed.test. 2026010101 3600 600 86400 60",
            "@ 60 NS ns1.signed.test.",
        ]
        lines += [f"host{number} 60 TXT {'x' * 200}" for number in range(LARGE_ZONE_RECORDS)]
        (self._folder / "large.test.zone").write_text("\n".join(["$ORIGIN large.test.", *lines, ""]))
        run(
            "zone",
            "import",
            str(self._folder / "large.test.zone"),
            "--with-zone-class",
            "--zone-class=large",
            "--apply",
            "-n",
            "platform",
        )
        await self._add_private_children(run)
        reservation = ("--reservation=ipam.test/Reservation/edge/web", "--reservation-uid=5f1c")
        run("withdrawal", "waive", "retired", "--reason=Unused.", *reservation, "-n", "platform")
        await self._publish_sources(needs_consent=previous.version >= (0, 3, 0))
        await self._add_proxied_wildcard()
        await self._add_view_without_selectors()
        await self._until_served("shop", {"192.0.2.2"})
        await self._until_served("blog", {"192.0.2.3"})
        await until_phase(self._signed, "Secure", "child")

        (self._folder / "key").write_text(
            run("key", "create", "dhcp", "--zone=signed.test", "--name=laptop", "-n", "platform")
        )
        await self._signed.until_condition(UPDATE_KEYS, "dhcp", "Accepted", "True", "Accepted")
        self._update("add laptop.signed.test 1 A 192.0.2.4")
        await self._until_all_programmed()

        # A second tenant waits for a name that is taken.
        competitor = claim("www", "A", "192.0.2.66", ttl=1).manifest(name="rival")
        competitor["spec"]["zoneRef"] = {"namespace": "platform", "name": "signed"}
        await self._shop.apply(competitor)
        await self._shop.until_exists(RECORD_SETS, "rival", lambda obj: condition(obj, "Accepted") is not None)
        await self._freeze_name()
        run("backup", str(self.backup))

    async def _add_private_children(self, run: Callable[..., str]) -> None:
        """Use commands, because each version stores in its own way that a public parent must not delegate a child."""
        await self._signed.until_all_programmed(ZONES, ["cloudflare", "lan", "public"])
        create = partial(run, "zone", "create", "--yes", "-n", "platform")
        create("home.example.com", "--provider=hosted", "--name-server=ns1.home.example.com=192.168.1.53")
        create("office.public.test", "--name-server=ns1.office.public.test=192.168.2.53", "--delegate")
        create(PRIMARY_DOMAIN, *self._outside.primary_options)
        for each in (await self._client.list(ZONE_CLASSES)).items:
            if each["spec"]["provider"]["name"].startswith("hosted."):
                edit = {"spec": {"parameters": {"transfer": {"allow": ["0.0.0.0/0"]}}}}
                await self._client.patch_merge(ZONE_CLASSES, edit, name=each["metadata"]["name"], namespace="platform")

    async def _publish_sources(self, *, needs_consent: bool) -> None:
        """Publish private addresses in Zones that end up without `excludeNetworks`, which 0.3.0 needs at first."""

        async def set_excluded_networks(value: list[str] | None) -> None:
            for zone in ("cloudflare", "route53", "public"):
                edit = {"spec": {"sources": {"excludeNetworks": value}}}
                await self._client.patch_merge(ZONES, edit, name=zone, namespace="platform")

        if needs_consent:
            await set_excluded_networks([])
        for source in SOURCES:
            await self._put_ingress(source.hostname, source.address, source.ingress_class)
        await self._put_ingress(*FROZEN[1:])
        await self._until_published(
            {FROZEN, *CHILD_GLUE, *((each.zone, each.hostname, each.address) for each in SOURCES)}
        )
        if needs_consent:
            await set_excluded_networks(None)

    async def _add_proxied_wildcard(self) -> None:
        """Add it after the names below it. Since 0.3.0, they would otherwise inherit its proxy."""
        direct = await self._signed.until_programmed(RECORD_SETS, "cloudflare-direct")
        spec = {name: direct["spec"][name] for name in ("zoneRef", "provider", "type", "a")}
        spec |= {"name": "*", "options": {"ttl": "Auto", "proxied": True}}
        await self._signed.apply(direct | {"metadata": {"name": "cloudflare-wildcard"}, "spec": spec, "status": {}})

    async def _add_view_without_selectors(self) -> None:
        """In 0.2.0, this view stops the sources at Route 53. Their records must stay there, and follow them again."""
        provider = {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"}
        spec = {"domainName": "example.test", "provider": provider, "zoneClassRef": {"name": "lan"}}
        await self._signed.apply(
            {"apiVersion": ZONES.api_version, "kind": "Zone", "metadata": {"name": "view"}, "spec": spec}
        )
        await self._signed.until_programmed(ZONES, "view")

    async def _freeze_name(self) -> None:
        zone, hostname, _ = FROZEN
        edit = {"spec": {"sources": {"hostnames": {"exclude": [re.escape(hostname)]}}}}
        await self._client.patch_merge(ZONES, edit, name=zone, namespace="platform")
        await self._signed.until_exists(ZONES, zone, has_frozen_names)

    async def _remove_frozen_name(self) -> None:
        zone, hostname, _ = FROZEN
        await self._signed.delete(INGRESSES, hostname)
        await self._signed.until_programmed(ZONES, zone)

    async def read_state(self) -> State:
        for domain in ("signed.test", "child.signed.test"):
            validate_zone(replace(self._signed, domain=domain))
        writes = {
            change: count
            for cloud in self._clouds.values()
            for change, count in cloud.change_counts().items()
            if not change[1].startswith((PROBE, OWNERSHIP_PREFIX))
        }
        accepted = {key: _accepted(obj) for key, obj in (await self._read_objects()).items()}
        return State(self._read_records(), writes, accepted)

    async def read_uids(self) -> dict[str, str]:
        return {key: obj["metadata"]["uid"] for key, obj in (await self._read_objects()).items()}

    async def _read_objects(self) -> dict[str, Object]:
        return {
            f"{ref.kind} {obj['metadata']['namespace']}/{obj['metadata']['name']}": obj
            for ref in (ZONES, RECORD_SETS, RECORD_WITHDRAWALS, RECORD_WITHDRAWAL_WAIVERS)
            for obj in (await self._client.list(ref)).items
        }

    def _read_records(self) -> set[str]:
        zones = {name: cloud.records() for name, cloud in self._clouds.items()}
        zones["rfc2136"] = _format_records(self._outside.transfer_primary())
        for domain in HOSTED_DOMAINS:
            zones[domain] = _format_records(transfer(replace(self._signed, domain=domain)))
        return {
            f"{zone} {record}"
            for zone, records in zones.items()
            for record in records
            if not record.startswith(OWNERSHIP_PREFIX)
        }

    def serials(self) -> list[int]:
        return [replace(self._signed, domain=domain).serial() for domain in HOSTED_DOMAINS]

    async def check_unchanged(self, before: State) -> None:
        """Let the running version process every zone and source, and compare the result."""
        zones = (await self._client.list(ZONES)).items
        await asyncio.gather(self._add_and_remove_source(), *(self._add_and_remove_record(zone) for zone in zones))
        after = await self.read_state()
        assert after.records == before.records
        assert after.cloud_writes == before.cloud_writes
        assert after.accepted == before.accepted
        at_cloudflare = {each for each in after.records if each.startswith("cloudflare ")}
        names = {_parse_record(each)[1] for each in at_cloudflare}
        assert {each for each in names if each.endswith(("home.example.com", PRIMARY_DOMAIN))} == set()
        assert FROZEN in set(map(_parse_record, at_cloudflare))
        proxied = {each.split()[1] for each in at_cloudflare if each.endswith(" proxied")}
        assert proxied == {"*.example.com.", "proxied.example.com."}

    async def _add_and_remove_source(self) -> None:
        """The deletion delay starts only when all sources of the namespace have been read."""
        hostname = f"{PROBE}-source.example.com"
        await self._put_ingress(hostname, "192.0.2.99")
        await self._until_published({("cloudflare", hostname, "192.0.2.99")})
        await self._signed.delete(INGRESSES, hostname)

        async def is_removed() -> bool:
            record_sets = (await self._client.list(RECORD_SETS, namespace="platform")).items
            return all(each["spec"]["name"] != f"{PROBE}-source" for each in record_sets)

        await wait_until(is_removed, f"the RecordSet of {hostname} to be deleted")

    async def _add_and_remove_record(self, zone: Object) -> None:
        name = f"{PROBE}-{zone['metadata']['name']}"
        probe = claim(PROBE, "A", "192.0.2.99").manifest(name=name, zone=zone["metadata"]["name"])
        probe["spec"]["provider"] = zone["spec"]["provider"]
        await self._signed.apply(probe)
        await self._signed.until_programmed(RECORD_SETS, name)
        await self._signed.delete(RECORD_SETS, name)
        await self._signed.until_deleted(RECORD_SETS, name)

    async def check_everything_still_works(self) -> None:
        """Change what the previous version created, in every way that it was created."""
        await self._check_names_follow_their_sources()
        await self._check_new_private_addresses_are_refused()
        await self._remove_frozen_name()
        await self._check_cloud_records()
        await self._check_sources()
        self._update("delete laptop.signed.test A", "add laptop.signed.test 1 A 192.0.2.40")
        await self._until_served("laptop", {"192.0.2.40"})
        await self._signed.delete(RECORD_SETS, "www")
        await self._until_served("www", {"192.0.2.66"})
        assert "+ laptop.signed.test 1 A 192.0.2.4\n" in await self._run(
            "zone", "history", "signed.test", "-n", "platform"
        )
        await until_phase(self._signed, "Secure", "child")
        validate_zone(self._signed)
        await self._until_all_programmed()
        await self._run("doctor")

    async def check_old_backup_restores(self) -> None:
        await self._shop.delete(RECORD_SETS, "rival")
        await self._shop.until_deleted(RECORD_SETS, "rival")
        await self._run("restore", str(self.backup), "--sources", "--prune")
        await self._until_served("www", {"192.0.2.1"})
        await self._until_served("laptop", {"192.0.2.4"})
        validate_zone(self._signed)

    async def restore_into_empty_installation(self) -> None:
        assert (await self._client.list(ZONES)).items == []
        await self._run("restore", str(self.backup), "--sources")
        await self._until_all_programmed("rival", "cloudflare")

    async def _check_names_follow_their_sources(self) -> None:
        """Give each Ingress, and the names beside the proxied wildcard, another address. Nothing else may change."""
        moves = {(each.zone, each.hostname, each.address): each.later_address for each in SOURCES}
        moves["cloudflare", "direct.example.com", "203.0.113.7"] = "203.0.113.27"
        moves["cloudflare", "proxied.example.com", "203.0.113.8"] = "203.0.113.28"
        expected = set()
        for record in self._read_records():
            zone, name, value = _parse_record(record)
            expected.add(record.replace(value, moves.get((zone, name, value), value)))

        for source in SOURCES:
            await self._put_ingress(source.hostname, source.later_address, source.ingress_class)
        for name, address in (("cloudflare-direct", "203.0.113.27"), ("cloudflare-proxied", "203.0.113.28")):
            edit = {"spec": {"a": {"addresses": [address]}}}
            await self._client.patch_merge(RECORD_SETS, edit, name=name, namespace="platform")
        await self._until_published({(zone, name, address) for (zone, name, _), address in moves.items()})
        assert self._read_records() == expected

    async def _check_new_private_addresses_are_refused(self) -> None:
        """Show that these zones count as public, so the old private addresses are exceptions that had to be kept."""
        hostnames = {f"new.{domain}" for domain in ("example.com", "example.test", "public.test")}
        for hostname in hostnames:
            await self._put_ingress(hostname, "10.0.0.99")

        async def are_refused() -> bool:
            endpoints = (await self._client.list(ENDPOINT_RECORD_SETS)).items
            return sum("PrivateAddress" in str(each.get("status")) for each in endpoints) == len(hostnames)

        await wait_until(are_refused, f"{hostnames} to be refused")
        assert [each for each in self._read_records() if "10.0.0.99" in each] == []
        for hostname in hostnames:
            await self._signed.delete(INGRESSES, hostname)

    async def _put_ingress(self, hostname: str, address: str, ingress_class: str = "external") -> None:
        """Create an Ingress if it is missing, and report its address as a load balancer would."""
        metadata = {"namespace": "platform", "name": hostname}
        ingress = {"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": metadata}
        spec = {"ingressClassName": ingress_class, "rules": [{"host": hostname}]}
        await self._client.apply(INGRESSES, ingress | {"spec": spec}, manager="test", force=True)
        status = {"loadBalancer": {"ingress": [{"ip": address}]}}
        await self._client.apply(
            INGRESSES, ingress | {"status": status}, manager="test", force=True, subresource="status"
        )

    async def _until_published(self, expected: set[tuple[str, str, str]]) -> None:
        """Wait for records, each given as its zone, name and value."""

        def check() -> None:
            try:
                records = self._read_records()
            except dns.xfr.TransferError as error:  # A name server does not have the zone or its ACL yet.
                raise AssertionError(error) from error
            assert expected - set(map(_parse_record, records)) == set()

        await asyncio.to_thread(eventually, check)

    async def _check_cloud_records(self) -> None:
        for provider, cloud in self._clouds.items():
            edit = {"spec": {"a": {"addresses": ["192.0.2.10"]}}}
            await self._client.patch_merge(RECORD_SETS, edit, name=f"{provider}-edited", namespace="platform")
            await self._signed.delete(RECORD_SETS, f"{provider}-deleted")
            await self._signed.until_programmed(RECORD_SETS, f"{provider}-edited")
            await self._signed.until_deleted(RECORD_SETS, f"{provider}-deleted")
            addresses = [cloud.addresses().get(name) for name in ("kept", "edited", "deleted")]
            assert addresses == [{"192.0.2.1"}, {"192.0.2.10"}, None]
            writes = [count for (_, name, _), count in cloud.change_counts().items() if name.startswith("kept.")]
            assert writes == [1], f"{provider}: an unchanged record was written again"
            assert cloud.rejected_writes() == []

    async def _check_sources(self) -> None:
        edit = {"metadata": {"annotations": {TARGET: "192.0.2.20"}}}
        await self._client.patch_merge(SERVICES, edit, name="shop", namespace="shop")
        await self._shop.delete(INGRESSES, "blog")
        await self._until_served("shop", {"192.0.2.20"})
        await self._until_served("blog", set())

    async def _until_all_programmed(self, *except_for: str) -> None:
        for harness in (self._signed, self._shop):
            for ref in (ZONES, RECORD_SETS):
                listing = await self._client.list(ref, namespace=harness.namespace)
                names = [obj["metadata"]["name"] for obj in listing.items if "deletionTimestamp" not in obj["metadata"]]
                await harness.until_all_programmed(ref, set(names) - set(except_for))

    async def _until_served(self, owner: str, addresses: set[str]) -> None:
        def is_served() -> bool:
            return {str(rdata) for rrset in self._signed.query(owner, "A").answer for rdata in rrset} == addresses

        await asyncio.to_thread(poll_until, is_served, f"{owner} to have the addresses {addresses}")

    def _update(self, *lines: str) -> None:
        nsupdate(self._product.dns.port, f"-k{self._folder / 'key'}", *lines)

    async def _run(self, *args: str) -> str:
        result = await run_cli(self._product, *args)
        assert result.code == 0, result
        return result.stdout


def validate_zone(harness: Harness) -> None:
    """Validate every RRset except the NS records of delegations, which are not signed (RFC 4035, section 2.2)."""
    zone = transfer(harness)
    keys = zone.find_rrset("@", "DNSKEY")
    for name, records in zone.iterate_rdatasets():
        is_delegation = records.rdtype == dns.rdatatype.NS and name != zone.origin
        if records.rdtype != dns.rdatatype.RRSIG and not is_delegation:
            dns.dnssec.validate((name, records), zone.find_rrset(name, "RRSIG", records.rdtype), {keys.name: keys})


def _format_records(zone: dns.zone.Zone) -> set[str]:
    return {
        f"{name} {ttl} {rdata.rdtype.name} {rdata}"
        for name, ttl, rdata in zone.iterate_rdatas()
        if rdata.rdtype not in (dns.rdatatype.SOA, dns.rdatatype.RRSIG)
    }


def _parse_record(record: str) -> tuple[str, str, str]:
    """Return the zone, the name and the first word of the value of a line in `State.records`."""
    zone, name, _, _, value, *_ = record.split()
    return zone, name.removesuffix("."), value


def _accepted(obj: Object) -> str:
    found = condition(obj, "Accepted")
    return found["reason"] if found else ""
