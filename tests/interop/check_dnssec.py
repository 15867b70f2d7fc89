"""Signed zones, as Unbound, Knot, ldns, dnsviz and Zonemaster see them under a private root.

The servers need port 53, so the module runs itself in a network namespace.
"""

import asyncio
import os
import random
import shutil
import subprocess
import sys
from collections.abc import AsyncIterator
from dataclasses import replace

import dns.dnssec
import dns.exception
import dns.flags
import dns.rcode
import dns.update
import pytest

from controllers.api.group import HOSTED_ZONES, RECORD_SETS, SECRETS, ZONE_CLASSES, ZONES
from lib.kube.config import connect
from tests.interop.signed_network import (
    CHILD,
    DATA_TTL_S,
    DOMAIN,
    OURS,
    SECONDARY,
    VIA_OURS,
    Network,
    answers,
    resolve,
    run,
    run_network,
    set_ds,
)
from tests.product.change_guard import until_blocked
from tests.product.claim import ZONE, claim
from tests.product.commands import run_cli
from tests.product.dnssec.signed import until_phase, until_status
from tests.product.harness import Object
from tests.product.product import ROOT
from tests.support.objects import PROVIDER, manifest, zone
from tools.polling import poll_until


@pytest.fixture
async def network() -> AsyncIterator[Network]:
    async with run_network() as started:
        yield started


class TestOutsideNamespace:
    __test__ = "DNS_API_HOST_ADDRESS" not in os.environ

    def test_all(self) -> None:
        subprocess.run(
            [ROOT / "tools/with-netns", sys.executable, "-m", "pytest", "--timeout=900", __file__], check=True
        )


class TestInNamespace:
    __test__ = not TestOutsideNamespace.__test__

    async def test_life_cycle_with_a_crash_in_each_state(self, network: Network) -> None:
        await network.configure(enabled=False)
        await network.create_zones()
        await network.configure()
        statuses = await network.until_secure([], kill=True)
        for role in ("ZSK", "KSK"):
            for domain in (DOMAIN, CHILD):
                await network.cli("dnssec", "rollover", domain, "--key", role)
            statuses = await network.until_secure(statuses, role, kill=True)
        await network.configure(algorithm="ED25519", nsec3=True)
        await network.until_secure(statuses, "KSK", kill=True)
        await network.configure(enabled=False)
        await network.settle(lambda status: not status, kill=True)
        await asyncio.sleep(DATA_TTL_S)
        assert not OURS.query(DOMAIN, "DNSKEY").answer
        assert not (await network.harness.client.list(SECRETS)).items

    @pytest.mark.parametrize("policy", [{}, {"nsec3": True, "algorithm": "ED25519"}], ids=["nsec", "nsec3"])
    async def test_random_edits(self, network: Network, policy: Object) -> None:
        harness, rng, present = network.harness, random.Random(len(policy)), set[str]()
        await network.configure(**policy)
        await network.create_zones()
        await network.until_secure([])
        bodies: list[Object] = [
            {"type": "A", "options": {"alias": {"dnsName": "root"}}},
            {"type": "TXT", "txt": {"values": ["b", "A" * 300]}},
            {"type": "SRV", "rdata": ["0 0 1 B.Test.", "0 0 1 a.test."]},
            {"type": "HTTPS", "rdata": ["1 Upper.Test."]},
            {"type": "TYPE65280", "rdata": [r"\# 1 41"]},
            {"type": "NS", "ns": {"nameServers": ["ns.test"]}},
        ]
        collision = dns.dnssec.nsec3_hash(f"www.{DOMAIN}", None, 0, 1).lower()
        await harness.publish(claim(collision, "CNAME", "target.test"))
        assert resolve(VIA_OURS, f"{collision}.{DOMAIN}", "CNAME") == "secure"
        await harness.delete(RECORD_SETS, f"{collision}-cname")
        await harness.until_deleted(RECORD_SETS, f"{collision}-cname")
        for _ in range(100):
            body, owner = rng.choice(bodies), ".".join(rng.choices(("a", "a-b", "b"), k=rng.randint(1, 3)))
            owner = f"*.{owner}" if body["type"] != "NS" and rng.random() < 0.3 else owner
            if present and rng.random() < 0.35:
                present.remove(name := rng.choice(sorted(present)))
                await harness.delete(RECORD_SETS, name)
                await harness.until_deleted(RECORD_SETS, name)
            else:
                present.add(name := claim(owner, body["type"]).name)
                spec = {
                    "zoneRef": {"name": ZONE},
                    "provider": PROVIDER,
                    "name": owner,
                    "ttl": rng.randint(1, 9),
                    **body,
                }
                await harness.apply(manifest("RecordSet", name, spec))
                await harness.until_programmed(RECORD_SETS, name)
            network.verify_transfer()
        before = (await harness.until_exists(HOSTED_ZONES, ZONE, bool))["spec"]
        network.restart()
        network.audit()
        await asyncio.sleep(1)
        assert (await harness.until_exists(HOSTED_ZONES, ZONE, bool))["spec"]["digest"] == before["digest"]

    @pytest.mark.parametrize("algorithm", ["RSASHA256", "ECDSAP256SHA256"])
    async def test_import_and_refresh_without_a_zone_class(self, network: Network, algorithm: str) -> None:
        generate = ("dnssec-keygen", "-K", network.folder, "-a", algorithm)
        files = [network.folder / f"{run(*generate, *flags, DOMAIN).strip()}.key" for flags in (("-f", "KSK"), ())]
        set_ds(ds := run("dnssec-dsfromkey", files[0]).split(" DS ")[1].strip())
        await network.cli("dnssec", "import", *files)
        await network.configure(signatureValidity=20)
        await network.create_zones()
        assert (await network.until_secure([]))[0]["ds"] == [ds]
        await network.harness.delete(ZONE_CLASSES, "class")
        await asyncio.sleep(25)
        network.verify_transfer(SECONDARY)

    async def test_refresh_while_the_change_guard_blocks(self, network: Network) -> None:
        harness = network.harness
        await network.configure(signatureValidity=20)
        await network.create_zones()
        await network.until_secure([])
        guard = {"spec": {"changeGuard": {"maxPercent": 1, "minRecords": 1}}}
        await harness.client.patch_merge(ZONE_CLASSES, guard, namespace=harness.namespace, name="class")
        await harness.until_condition(ZONE_CLASSES, "class", "Accepted", "True", "Accepted")
        for name in ("www-a", "edit-a"):
            await harness.delete(RECORD_SETS, name)
        await until_blocked(harness, "would be deleted")
        network.restart()
        await asyncio.sleep(25)
        assert harness.answer("edit", "A")
        network.verify_transfer(SECONDARY)

    async def test_backup_from_before_a_rollover_in_an_empty_installation(self, network: Network) -> None:
        product, old, new = network.product, network.folder / "old", network.folder / "new"

        async def publish_ds(previous: object) -> object:
            ds = (await until_status(network.harness, lambda now: now.get("ds") and now["ds"] != previous))["ds"]
            set_ds(*ds)
            await until_phase(network.harness, "Secure")
            return ds

        await network.configure()
        await network.harness.apply(zone(DOMAIN))
        ds = await publish_ds(None)
        await network.cli("backup", old)
        await network.cli("dnssec", "rollover", DOMAIN, "--key", "ksk")
        ds = await publish_ds(ds)
        await network.cli("backup", new)
        product.stop()
        shutil.rmtree(product.data_dir)
        product.start()
        assert "can fail DNSSEC validation" in (await run_cli(product, "restore", old)).stderr
        async with connect(product.kubeconfig) as client:
            harness = replace(network.harness, client=client)
            await harness.until_condition(ZONES, ZONE, "Programmed", "False", "ExternalResourceMismatch")
            assert "Restore a backup" in (await run_cli(product, "doctor", "-o", "json")).stdout
            await network.cli("restore", new)
            assert (await until_phase(harness, "Secure"))["ds"] == ds
        network.verify_transfer()

    async def test_older_backup_and_lost_keys(self, network: Network) -> None:
        harness, old, new = network.harness, network.folder / "old", network.folder / "new"
        await network.configure()
        await network.create_zones()
        statuses = await network.until_secure([])
        await network.cli("backup", old)
        await network.cli("dnssec", "rollover", CHILD, "--key", "ksk")
        statuses = await network.until_secure(statuses[1:], "KSK")
        await network.cli("backup", new)
        namespace, name = statuses[1]["secret"].split("/")
        await harness.client.delete(SECRETS, namespace=namespace, name=name)
        await network.cli("restore", old)
        await until_status(
            harness, lambda status: status["phase"] == "Error" and "ZSK" not in status["nextAction"], "child"
        )
        assert "no usable private key" in (await run_cli(network.product, "doctor", "-o", "json")).stdout
        await network.cli("restore", new)
        assert (await until_phase(harness, "Secure", "child"))["ds"] == statuses[1]["ds"]
        await harness.client.delete(SECRETS, namespace=namespace, name=name)
        await until_phase(harness, "Error", "child")
        await network.cli("dnssec", "reset", CHILD)
        await network.until_secure(statuses[1:], "KSK")

    async def test_other_features_and_restore_into_an_empty_installation(self, network: Network) -> None:
        harness, product, backup = network.harness, network.product, network.folder / "backup"
        await network.configure()
        for each in (zone(CHILD, "child"), zone(DOMAIN)):
            await harness.apply(each)
        before = await network.settle(lambda status: status.get("phase") == "Secure")
        poll_until(lambda: resolve(VIA_OURS, CHILD, "SOA") == "secure", "the parent to delegate by itself", 60)
        spec = {
            "zoneRef": {"name": ZONE},
            "provider": PROVIDER,
            "name": "@",
            "type": "CDS",
            "ttl": 1,
            "rdata": ["0 0 0 00"],
        }
        await harness.apply(manifest("RecordSet", "cds", spec))
        await harness.until_condition(RECORD_SETS, "cds", "Programmed", "False", "ProviderInvalidRequest")
        await harness.delete(RECORD_SETS, "cds")
        await harness.until_deleted(RECORD_SETS, "cds")
        (key := network.folder / "tsig").write_text(
            (await run_cli(product, "key", "create", "k", "--zone", ZONE)).stdout
        )
        (script := network.folder / "update").write_text(
            f"server {OURS.host}\nzone {DOMAIN}\nadd new.{DOMAIN} 1 TXT x\nsend\n"
        )
        for command in (("zone", "export", "--zone", ZONE), ("verify", ZONE)):
            await network.cli(*command)
        run("nsupdate", "-k", key, script)
        poll_until(lambda: bool(answers(OURS, f"new.{DOMAIN}", "RRSIG")), "the dynamic update", 60)
        await network.cli("backup", backup)
        product.stop()
        shutil.rmtree(product.data_dir)
        product.start()
        await network.cli("restore", backup)
        network.verify_transfer()
        async with connect(product.kubeconfig) as client:
            network.harness = replace(harness, client=client)
            await network.harness.publish(claim("later", "A", "192.0.2.1"))
            after = await network.settle(lambda status: status.get("phase") == "Secure")
        assert [each["keys"] for each in after] == [each["keys"] for each in before]
        network.verify_transfer()
