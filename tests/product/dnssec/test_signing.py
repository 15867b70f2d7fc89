"""The life cycle of a signed zone, through the API, the CLI and DNS."""

from base64 import b64encode
from dataclasses import replace
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from controllers.api.group import RECORD_SETS, SECRETS, ZONES
from controllers.providers.hosted.dnssec.keys import ds_record
from dns_api.operations.zones.key_store import read_bind_key
from tests.product.claim import NAME_SERVERS, ZONE, claim, zone_class
from tests.product.commands import run_cli
from tests.product.conftest import new_harness
from tests.product.dnssec.signed import signed_class, until_phase, until_status, validate
from tests.product.harness import Harness, condition
from tests.product.product import Up
from tests.support.objects import zone

WWW = claim("*.www", "A", "192.0.2.1", ttl=1)


def write_key(directory: Path, domain: str) -> bytes:
    private = Ed25519PrivateKey.generate()
    public = private.public_key().public_bytes_raw()
    (directory / "K.key").write_text(f"; comment\n{domain}. IN DNSKEY 257 3 15 {b64encode(public).decode()}\n")
    (directory / "K.private").write_text(f"PrivateKey: {b64encode(private.private_bytes_raw()).decode()}\n")
    return public


async def test_ds_follows_grants_rollover_and_disabling(product: Up, harness: Harness) -> None:
    await harness.set_up(claim("child", "NS", *NAME_SERVERS, ttl=1))
    child = replace(await new_harness(product, harness.client), domain=f"child.{harness.domain}")
    for manifest in (signed_class(child), zone(child.domain), WWW.manifest()):
        await child.apply(manifest)
    await until_phase(child, "WaitingForDS")
    await child.until_exists(ZONES, ZONE, lambda each: "not allowed" in str(condition(each, "Delegated")))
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


@pytest.mark.slow
@pytest.mark.cluster
async def test_disabling_without_a_parent_needs_confirmation(product: Up, harness: Harness) -> None:
    offline = ["127.0.0.1:9"]
    confirm = ("dnssec", "confirm-no-ds", f"{harness.namespace}/{ZONE}")
    for manifest in (signed_class(harness, parentServers=offline), zone(harness.domain)):
        await harness.apply(manifest)
    await until_phase(harness, "WaitingForDS")
    assert (await run_cli(product, *confirm)).code == 1
    await harness.apply(signed_class(harness, enabled=False, parentServers=offline))
    await until_status(harness, lambda status: " ".join(confirm) in status["nextAction"])
    assert (await run_cli(product, *confirm)).code == 0
    await until_phase(harness, None)


@pytest.mark.slow
@pytest.mark.cluster
async def test_parent_ds_selects_keys_that_were_imported_late(product: Up, harness: Harness, tmp_path: Path) -> None:
    child = replace(await new_harness(product, harness.client), domain=f"child.{harness.domain}")
    write_key(tmp_path, child.domain)
    ds = ds_record(child.domain, read_bind_key(str(tmp_path / "K"))[1])
    await harness.set_up(claim("child", "NS", *NAME_SERVERS, ttl=1))
    assert (await run_cli(product, "record", "add", child.domain, "DS", ds, "-n", harness.namespace)).code == 0
    for manifest in (signed_class(child), zone(child.domain)):
        await child.apply(manifest)
    assert not (await until_phase(child, "Error"))["keys"]
    assert (await run_cli(product, "dnssec", "generate", ZONE, "-n", child.namespace)).code == 0
    await until_status(child, lambda status: "match no key" in status.get("nextAction", ""))
    assert (await run_cli(product, "dnssec", "reset", ZONE, "-n", child.namespace)).code == 1
    assert (await run_cli(product, "dnssec", "import", tmp_path / "K.key", "-n", child.namespace)).code == 0
    assert (await until_phase(child, "Secure"))["ds"] == [ds]
    export = ("dnssec", "export", ZONE, "-n", child.namespace, "--dir", tmp_path / "out")
    assert [(await run_cli(product, *export)).code for _ in range(2)] == [0, 1]
    (private,) = (tmp_path / "out").glob("*.private")
    assert private.stat().st_mode & 0o777 == 0o600
    assert ds_record(child.domain, read_bind_key(str(private.with_suffix("")))[1]) == ds
    validate(child)


@pytest.mark.slow
@pytest.mark.cluster
async def test_undelegated_child_is_reported_after_the_ds_is_offered(harness: Harness) -> None:
    for manifest in (signed_class(harness), zone(harness.domain)):
        await harness.apply(manifest)
    await until_phase(harness, "WaitingForDS")
    await harness.apply(zone(f"child.{harness.domain}") | {"metadata": {"name": "child"}})
    assert "Add an NS RecordSet" in (await until_phase(harness, "Error"))["nextAction"]
    await harness.apply(claim("child", "NS", *NAME_SERVERS, ttl=1).manifest())
    await until_phase(harness, "WaitingForDS")


@pytest.mark.slow
@pytest.mark.cluster
async def test_imported_key_is_never_replaced_or_shared(product: Up, harness: Harness, tmp_path: Path) -> None:
    public, client = write_key(tmp_path, harness.domain), harness.client
    (tmp_path / "empty").mkdir()
    assert "has no readable K*.key file" in (await run_cli(product, "dnssec", "import", tmp_path / "empty")).stderr
    assert (await run_cli(product, "dnssec", "import", tmp_path, "-n", harness.namespace)).code == 0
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
