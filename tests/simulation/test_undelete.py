"""`dns-api zone undelete` among rivals, after an interruption, and with a copy that someone has altered."""

from __future__ import annotations

import asyncio
import gzip
import json
from base64 import b64decode, b64encode
from dataclasses import replace

import pytest

from controllers.api.group import NAMESPACES, RECORD_SETS, SECRETS, ZONE_CLASSES
from kube.objects import ObjectKey
from operations.output.errors import CommandError
from operations.zones import undelete
from tests.product.harness import condition
from tests.simulation.cluster import Features, run_cluster
from tests.simulation.paths import PATHS
from tests.simulation.site import (
    ANCHOR,
    ANCHOR_ADDRESS,
    FOREIGN,
    FOREIGN_ADDRESS,
    OUTSIDER,
    PLATFORM,
    RIVAL,
    SHOP,
    TTL,
    Change,
    Site,
    create_namespaces,
    only,
    wait_until_programmed,
)
from tests.simulation.test_delegation import LABEL, child_of, run_site, wait_for_reason, wait_until_gone

ZONE = f"{PLATFORM}/example"
pytestmark = pytest.mark.slow


def test_names_return_to_their_holders_although_rivals_are_older() -> None:
    ingress = PATHS["ingress"]
    with run_cluster(ingress.features) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example")
        site.create()
        public = site.public
        held = [Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS), site.change(SHOP, "cart"), site.change(SHOP, "web")]
        cluster.apply(public.record_set(held[1]))
        ingress.publish(site, held[2])
        cluster.world.sleep(5.0)
        cluster.apply(public.record_set(site.change(PLATFORM, "cart", "AAAA")))
        cluster.apply(public.record_set(site.change(OUTSIDER, "out")))  # It is refused, but saved with the others.
        cluster.world.sleep(2.0)
        cluster.cli.ok("zone", "delete", ZONE, "--with-records", "--force")
        free = site.change(RIVAL, "free")
        cluster.apply(public.record_set(free), *(public.record_set(site.change(RIVAL, each.label)) for each in held))
        cluster.world.sleep(2.0)

        cluster.cli.ok("zone", "undelete", ZONE)

        for each in (free, *held):
            public.wait_for(each.label, each.value)


@pytest.mark.parametrize("last_call", ["_release", "_create_with_history"])
def test_interrupted_cancellation_can_be_repeated(last_call: str, monkeypatch: pytest.MonkeyPatch) -> None:
    original = getattr(undelete, last_call)

    async def interrupt(*arguments: object) -> None:
        await original(*arguments)
        raise CommandError("interrupted")

    with run_site() as site:
        cluster, public = site.cluster, site.public
        record_set = public.record_set(Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS))
        cluster.patch(public.zone_class(), {"spec": {"deletionProtection": True}})
        for each in (public.zone(), record_set):
            cluster.world.sleep(2.0)
            cluster.delete(each)
        with monkeypatch.context() as patch:
            patch.setattr(undelete, last_call, interrupt)
            assert "interrupted" in cluster.cli.fails("zone", "undelete", ZONE)
        assert cluster.get(record_set) is None

        # Whichever step remains, a copy without a seal needs a confirmation.
        namespace = cluster.find(NAMESPACES, name=PLATFORM) or {}
        cluster.patch(namespace, {"metadata": {"annotations": None}})
        assert "could have forged" in cluster.cli.run("zone", "undelete", ZONE, stdin="n\n").stderr
        assert cluster.get(record_set) is None
        cluster.patch(namespace, {"metadata": {"annotations": namespace["metadata"]["annotations"]}})

        cluster.cli.ok("zone", "undelete", ZONE)

        wait_until_programmed(cluster, record_set)
        assert "is not being deleted" in cluster.cli.fails("zone", "undelete", ZONE)


def test_a_terminating_record_set_does_not_pass_for_a_restored_one() -> None:
    with run_site() as site:
        cluster, public = site.cluster, site.public
        record_set = public.record_set(Change(PLATFORM, ANCHOR, ANCHOR_ADDRESS))
        cluster.cli.ok("zone", "delete", ZONE, "--with-records", "--force")
        cluster.apply(record_set | {"metadata": record_set["metadata"] | {"finalizers": ["example.com/slow"]}})
        cluster.delete(record_set)

        async def release_later() -> None:
            await asyncio.sleep(5.0)
            patch = {"metadata": {"finalizers": None}}
            await cluster.client.patch_merge(RECORD_SETS, patch, **ObjectKey.parse(record_set)._asdict())

        cluster.user.start_task(release_later())
        cluster.cli.ok("zone", "undelete", ZONE)

        assert public.answers(ANCHOR) == only(ANCHOR_ADDRESS)


def test_writer_of_secrets_cannot_choose_the_zone_class() -> None:
    with run_cluster(Features()) as cluster:
        create_namespaces(cluster)
        cluster.cli.ok("zone", "create", "f.test", "-n", SHOP, "--name-server", "ns.example.net")
        cluster.cli.ok("zone", "delete", "shop/f.test")
        (secret,) = (each for each in cluster.list(SECRETS) if each["metadata"]["namespace"] == SHOP)
        copy = json.loads(gzip.decompress(b64decode(secret["data"]["objects.json.gz"])))
        copy["zoneClass"]["spec"]["parameters"]["allowedPrimaries"] = ["10.0.0.0/8"]
        cluster.patch(
            secret, {"data": {"objects.json.gz": b64encode(gzip.compress(json.dumps(copy).encode())).decode()}}
        )

        assert "was changed" in cluster.cli.fails("zone", "undelete", "shop/f.test", "--yes")

        cluster.patch(cluster.find(NAMESPACES, name=SHOP) or {}, {"metadata": {"annotations": None}})
        unsealed = cluster.cli.run("zone", "undelete", "shop/f.test", stdin="n\n")
        assert "10.0.0.0/8" in unsealed.stdout
        assert not cluster.list(ZONE_CLASSES)


def test_records_that_the_provider_kept_are_managed_again() -> None:
    with run_site("rfc2136", parent="rfc2136") as site:
        cluster, public, child = site.cluster, site.public, child_of(site)
        shops_grant = site.public_zone()["spec"]["allowedRecordSets"][0]
        cluster.apply(public.zone(allowedRecordSets=[shops_grant, {"namespaces": {"from": "All"}}]))
        guest = site.change(RIVAL, "guest")
        cluster.apply(child.zone_class(), child.zone(delegation={"ttl": TTL}), public.record_set(guest))
        wait_for_reason(child, "Delegated")
        cluster.cli.ok("zone", "delete", ZONE, "--keep-records", "--with-records")

        cluster.cli.ok("zone", "undelete", ZONE)

        wait_for_reason(child, "Delegated")
        cluster.apply(public.record_set(replace(guest, value="192.0.2.9")))
        public.wait_for("guest", "192.0.2.9")
        theft = public.record_set(Change(RIVAL, FOREIGN, "192.0.2.66"))
        theft["spec"]["adoption"] = {"enabled": True, "match": "Any"}
        cluster.apply(theft)
        cluster.delete(child.zone())
        wait_until_gone(child)
        assert public.answers(LABEL, "NS") == public.answers(f"{child.name_server}.{LABEL}") == only()
        assert public.answers(FOREIGN) == only(FOREIGN_ADDRESS)
        assert (condition(cluster.get(theft) or {}, "Warning") or {})["reason"] == "AdoptionIgnored"
