"""The life cycle of a signed zone, through the API, the CLI and DNS."""

from __future__ import annotations

from base64 import b64encode
from dataclasses import replace
from pathlib import Path

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from controllers.api.group import RECORD_SETS, SECRETS, ZONES
from tests.product.claim import NAME_SERVERS, ZONE, claim, zone, zone_class
from tests.product.conftest import new_harness
from tests.product.dnssec.signed import signed_class, until_phase, until_status, validate
from tests.product.harness import Harness
from tests.product.product import Product
from tests.product.test_restore import run_cli

WWW = claim("*.www", "A", "192.0.2.1", ttl=1)


async def test_ds_follows_grants_rollover_and_disabling(product: Product, harness: Harness) -> None:
    await harness.set_up(claim("child", "NS", *NAME_SERVERS, ttl=1))
    child = replace(await new_harness(product, harness.client), domain=f"child.{harness.domain}")
    for manifest in (signed_class(child), zone(child.domain), WWW.manifest()):
        await child.apply(manifest)
    await until_status(child, lambda status: "not allowed" in status.get("nextAction", ""))
    assert not harness.answer("child", "DS")
    parent, selector = zone(harness.domain), {"matchLabels": {"kubernetes.io/metadata.name": child.namespace}}
    records = [{"name": {"pattern": "child"}, "types": ["DS"]}]
    parent["spec"]["allowedRecordSets"] = [{"namespaces": {"selector": selector}, "records": records}]
    await harness.apply(parent)
    old = await until_phase(child, "Secure")
    assert old["ds"][0] in (await run_cli(product, "dnssec", "status", "-n", child.namespace)).stdout
    for role in ("ksk", "zsk"):
        assert (
            await run_cli(product, "dnssec", "rollover", child.domain, "--key", role, "-n", child.namespace)
        ).code == 0
    new = await until_status(
        child, lambda now: now["phase"] == "Secure" and not any(key in old["keys"] for key in now["keys"])
    )
    assert [each.to_text().upper() for each in harness.query("child", "DS").answer[0]] == new["ds"]
    validate(child)
    await child.apply(zone_class(soa={"ttl": 1}))
    await until_phase(child, None)
    await child.until_only(RECORD_SETS, WWW.name)
    assert not harness.answer("child", "DS")
    await child.publish(replace(WWW, ttl=2))
    assert not child.answer("@", "RRSIG")


async def test_imported_key_is_never_replaced_or_shared(product: Product, harness: Harness, tmp_path: Path) -> None:
    private, client = Ed25519PrivateKey.generate(), harness.client
    public = private.public_key().public_bytes_raw()
    (tmp_path / "K.key").write_text(f"; comment\n{harness.domain}. IN DNSKEY 257 3 15 {b64encode(public).decode()}\n")
    (tmp_path / "K.private").write_text(f"PrivateKey: {b64encode(private.private_bytes_raw()).decode()}\n")
    assert (await run_cli(product, "dnssec", "import", tmp_path / "K.key", "-n", harness.namespace)).code == 0
    for manifest in (signed_class(harness, nsec3=True), zone(harness.domain)):
        await harness.apply(manifest)
    namespace, name = (await until_phase(harness, "WaitingForDS"))["secret"].split("/")
    secret = await client.get(SECRETS, namespace=namespace, name=name)
    await client.delete(SECRETS, namespace=namespace, name=name)
    await harness.until_condition(ZONES, ZONE, "Programmed", "False", "ExternalResourceNotFound")
    await harness.apply(WWW.manifest())
    await harness.until_condition(RECORD_SETS, WWW.name, "Programmed", "False", "ExternalResourceNotFound")
    assert harness.rcode("a.www", "A") == "NXDOMAIN"
    validate(harness)
    await client.create(SECRETS, secret | {"metadata": {"namespace": namespace, "name": name}})
    await harness.until_programmed(RECORD_SETS, WWW.name)
    validate(harness)
    await harness.delete(RECORD_SETS, WWW.name)
    await harness.delete(ZONES, ZONE)
    await harness.until_deleted(ZONES, ZONE)
    for owner in (replace(await new_harness(product, client), domain=harness.domain), harness):
        for manifest in (signed_class(owner), zone(owner.domain)):
            await owner.apply(manifest)
        await owner.until_programmed(ZONES, ZONE)
        assert (public in [each.key for each in owner.query("@", "DNSKEY").answer[0]]) == (owner is harness)
        await owner.delete(ZONES, ZONE)
        await owner.until_deleted(ZONES, ZONE)
