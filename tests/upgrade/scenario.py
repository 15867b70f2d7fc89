"""What an installation contains before an upgrade, and what must be true afterward."""

from __future__ import annotations

import asyncio
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from string import Template

import dns.dnssec
import dns.rdatatype
import pytest

from controllers.api.group import RECORD_SETS, SERVICES, ZONES
from controllers.api.update_key import UPDATE_KEYS
from controllers.apps.source.ingress import INGRESSES
from kube.client import Client
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.product.availability.cloud import Cloud, serving_cloudflare, serving_route53
from tests.product.claim import claim
from tests.product.commands import run_cli
from tests.product.dnssec.signed import transfer, until_phase
from tests.product.harness import Harness, Object, condition
from tests.product.product import Product
from tests.product.update.client import nsupdate
from tools.polling import poll_until

OBJECTS = Template(Path(__file__).with_name("objects.yaml").read_text(encoding="utf-8"))
TARGET = "external-dns.alpha.kubernetes.io/target"
LARGE_ZONE_RECORDS = 130
"""Enough for two ZoneUnits and several snapshot pages."""


@contextmanager
def serve_clouds() -> Iterator[dict[str, Cloud]]:
    """Serve both fake cloud APIs, and direct the processes that start meanwhile to them."""
    with serving_route53() as route53, serving_cloudflare() as cloudflare, pytest.MonkeyPatch.context() as patch:
        for name, value in (route53.environment | cloudflare.environment).items():
            patch.setenv(name, value)
        yield {"route53": route53, "cloudflare": cloudflare}


def cloud_options(clouds: dict[str, Cloud]) -> list[str]:
    cloudflare_url = clouds["cloudflare"].environment["CLOUDFLARE_API_URL"]
    return ["--route53", "--route53-change-check-seconds=0.1", "--cloudflare", f"--cloudflare-api-url={cloudflare_url}"]


@dataclass(frozen=True, slots=True)
class State:
    """What an upgrade must not change."""

    records: set[str]
    """The hosted records, including DNSKEY and DS, without SOA records and signatures."""
    objects: dict[str, tuple[str, str]]
    """The UID and the Accepted reason of each Zone and RecordSet."""


class Scenario:
    def __init__(self, product: Product, client: Client, clouds: dict[str, Cloud], folder: Path) -> None:
        self._product = product
        self._client = client
        self._clouds = clouds
        self._folder = folder
        self._signed = Harness(client, product.dns, "platform", "signed.test")
        self._child = replace(self._signed, domain="child.signed.test")
        self._large = replace(self._signed, domain="large.test")
        self._shop = replace(self._signed, namespace="shop")

    async def populate(self, entry: Sequence[str]) -> None:
        """Create everything with the previous version's CLI, and wait until it is published."""

        def run(*args: str, stdin: str = "") -> str:
            command = [*entry, *args, f"--kubeconfig={self._product.kubeconfig}"]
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
        run("backup", str(self._folder / "backup.json"))

    async def read_state(self) -> State:
        records = set()
        for zone in (self._signed, self._child):
            validate_zone(zone)
            for name, ttl, rdata in transfer(zone).iterate_rdatas():
                if rdata.rdtype not in (dns.rdatatype.SOA, dns.rdatatype.RRSIG):
                    records.add(f"{name} {ttl} {rdata.rdtype.name} {rdata}")
        for number in range(LARGE_ZONE_RECORDS):
            (rrset,) = self._large.query(f"host{number}", "TXT").answer
            records.add(rrset.to_text())
        objects = {}
        for ref in (ZONES, RECORD_SETS):
            for obj in (await self._client.list(ref)).items:
                metadata = obj["metadata"]
                objects[f"{ref.kind} {metadata['namespace']}/{metadata['name']}"] = (metadata["uid"], _accepted(obj))
        return State(records, objects)

    def serials(self) -> list[int]:
        return [zone.serial() for zone in (self._signed, self._child, self._large)]

    async def reconcile_every_zone(self) -> None:
        """Add and remove a record in each zone, so that the running version has processed all of them."""
        zones = (await self._client.list(ZONES)).items
        await asyncio.gather(*(self._add_and_remove_record(zone) for zone in zones))

    async def _add_and_remove_record(self, zone: Object) -> None:
        name = f"probe-{zone['metadata']['name']}"
        probe = claim("probe", "A", "192.0.2.99").manifest(name=name, zone=zone["metadata"]["name"])
        probe["spec"]["provider"] = zone["spec"]["provider"]
        await self._signed.apply(probe)
        await self._signed.until_programmed(RECORD_SETS, name)
        await self._signed.delete(RECORD_SETS, name)
        await self._signed.until_deleted(RECORD_SETS, name)

    async def check_everything_still_works(self) -> None:
        """Change what the previous version created, in every way that it was created."""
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
        await self._run("restore", str(self._folder / "backup.json"), "--sources", "--prune")
        await self._until_served("www", {"192.0.2.1"})
        await self._until_served("laptop", {"192.0.2.4"})
        validate_zone(self._signed)

    async def _check_cloud_records(self) -> None:
        for provider, cloud in self._clouds.items():
            edit = {"spec": {"a": {"addresses": ["192.0.2.10"]}}}
            await self._client.patch_merge(RECORD_SETS, edit, name=f"{provider}-edited", namespace="platform")
            await self._signed.delete(RECORD_SETS, f"{provider}-deleted")
            await self._signed.until_programmed(RECORD_SETS, f"{provider}-edited")
            await self._signed.until_deleted(RECORD_SETS, f"{provider}-deleted")
            assert cloud.addresses() == {"kept": {"192.0.2.1"}, "edited": {"192.0.2.10"}}
            writes = [count for (_, name, _), count in cloud.change_counts().items() if name.startswith("kept.")]
            assert writes == [1], f"{provider}: an unchanged record was written again"
            assert cloud.rejected_writes() == []

    async def _check_sources(self) -> None:
        edit = {"metadata": {"annotations": {TARGET: "192.0.2.20"}}}
        await self._client.patch_merge(SERVICES, edit, name="shop", namespace="shop")
        await self._shop.delete(INGRESSES, "blog")
        await self._until_served("shop", {"192.0.2.20"})
        await self._until_served("blog", set())

    async def _until_all_programmed(self) -> None:
        for harness in (self._signed, self._shop):
            for ref in (ZONES, RECORD_SETS):
                listing = await self._client.list(ref, namespace=harness.namespace)
                names = [obj["metadata"]["name"] for obj in listing.items if "deletionTimestamp" not in obj["metadata"]]
                await harness.until_all_programmed(ref, names)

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


def _accepted(obj: Object) -> str:
    found = condition(obj, "Accepted")
    return found["reason"] if found else ""
