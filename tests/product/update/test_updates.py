"""Dynamic updates through the name server's address."""

import asyncio
from contextlib import AbstractContextManager
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import patch

import dns.message
import dns.tsig
import pytest

from controllers.api.group import RECORD_SETS, SECRETS, ZONE_CLASSES, ZONES
from controllers.api.update_key import DYNAMIC_LABEL, KEY_ANNOTATION, UPDATE_KEYS
from controllers.apps.update.future_signatures import REPLAY_LEASE_NAME
from dns_api.operations.history.reading import read_history
from dns_api.standalone.up.config import SYSTEM_NAMESPACE
from lib.base import system
from lib.kube.leader_election import LEASES
from lib.kube.objects import ObjectKey
from tests.product.claim import ZONE, ZONE_CLASS, claim, zone_class
from tests.product.conftest import new_harness
from tests.product.harness import Harness
from tests.product.product import Up
from tests.product.update.client import create_key
from tests.support.objects import zone

ADD = "add www 60 A 192.0.2.1"


async def test_every_update_form_is_served_on_noerror(harness: Harness) -> None:
    await harness.set_up()
    updater = await create_key(harness)
    assert await updater.send(ADD, "add WWW 90 A 192.0.2.2", 'add www 60 TXT "a" "b"', udp=True) == "NOERROR"
    harness.assert_answered([claim("www", "A", "192.0.2.1", "192.0.2.2", ttl=90)])
    for stored in (await harness.client.list(RECORD_SETS, namespace=harness.namespace)).items:
        assert stored["metadata"]["annotations"][KEY_ANNOTATION] == "key"
        assert "update-key/key" in [each["manager"] for each in stored["metadata"]["managedFields"]]
    assert await updater.send("delete www A 192.0.2.1", "add www 60 CNAME ignored.test.", "delete @") == "NOERROR"
    assert updater.transfer() == {"www 90 A 192.0.2.2", 'www 60 TXT "a" "b"'}
    assert await updater.send("delete www", "add www 60 CNAME target.test.") == "NOERROR"
    harness.assert_answered([claim("www", "CNAME", "target.test")])
    history = await read_history(harness.client, ObjectKey(harness.namespace, ZONE))
    assert {change.author for each in history.revisions for change in each.changes} == {"update-key/key"}
    assert await updater.send("delete www CNAME") == "NOERROR"
    assert harness.rcode("www", "A") == "NXDOMAIN"
    assert not (await updater.exchange(updater.signed_query("sub", "NS"))).authority
    assert await updater.send("add sub 60 NS ns.test.") == "NOERROR"
    referral, expected = await updater.exchange(updater.signed_query("sub", "NS")), harness.query("sub", "NS")
    assert (referral.answer, referral.authority) == ([], expected.authority)
    soa = await updater.exchange(updater.signed_query("@", "SOA"))
    assert soa.answer == harness.query("@", "SOA").answer


@pytest.mark.slow
@pytest.mark.cluster
async def test_rejected_update_changes_nothing(harness: Harness) -> None:
    static = claim("static.sub", "A", "192.0.2.8", "192.0.2.9")
    await harness.set_up(static)
    labels = {"metadata": {"labels": {DYNAMIC_LABEL: "true"}}}
    await harness.client.patch_merge(RECORD_SETS, labels, namespace=harness.namespace, name=static.name)
    updater = await create_key(harness, names=["@", "www", "*sub"], types=["A", "NS", "DNAME"])
    expected = {
        "present sub": "NXDOMAIN",
        "present static.sub TXT": "NXRRSET",
        "present static.sub A 192.0.2.9": "NXRRSET",
        "absent static.sub": "YXDOMAIN",
        "absent @ SOA": "YXRRSET",
        "present other.test.": "NOTZONE",
        "add other.test. 60 A 192.0.2.1": "NOTZONE",
        "delete www AXFR": "FORMERR",
        "add mail 60 A 192.0.2.1": "REFUSED",
        "add www 60 TXT text": "REFUSED",
        "add static.sub 60 A 192.0.2.1": "REFUSED",
        "delete static.sub": "REFUSED",
        "add @ 60 NS ns.test.": "REFUSED",
        "add in!valid.sub 60 A 192.0.2.1": "REFUSED",
        "add sub 60 DNAME hides.test.": "REFUSED",
    }
    assert {line: await updater.send(ADD, line) for line in expected} == expected
    assert await replace(updater, domain="other.test").send(ADD) == "NOTAUTH"
    assert await harness.names(RECORD_SETS) == [static.name]
    met = ("present static.sub A 192.0.2.9", "present static.sub A 192.0.2.8", "present @", "absent www")
    assert await updater.send(ADD, *met) == "NOERROR"


def skewed_clock(offset_s: float) -> AbstractContextManager[object]:
    """Set the time with which dnspython signs messages."""
    return patch("dns.message.time", SimpleNamespace(time=lambda: system.time() + offset_s))


async def test_update_from_a_fast_clock_is_recorded_and_served(harness: Harness) -> None:
    await harness.set_up()
    updater = await create_key(harness)
    with skewed_clock(100):
        wire = updater.build(ADD).to_wire()
    assert await updater.send_wire(wire) == "NOERROR"
    harness.assert_answered([claim("www", "A", "192.0.2.1", ttl=60)])
    lease = await harness.client.get(LEASES, namespace=SYSTEM_NAMESPACE, name=REPLAY_LEASE_NAME)
    assert lease["metadata"]["annotations"]


async def test_unauthenticated_and_revoked_updates_change_nothing(harness: Harness) -> None:
    await harness.set_up()
    updater = await create_key(harness)
    keys = {
        "REFUSED": None,
        "BADKEY": dns.tsig.Key("key", bytes(32)),
        "BADSIG": dns.tsig.Key(f"key.{harness.namespace}", bytes(32)),
    }
    for expected, key in keys.items():
        assert await updater.send_wire(replace(updater, key=key).build(ADD).to_wire()) == expected
    with skewed_clock(-400):
        expired = updater.build(ADD).to_wire()
    assert await updater.send_wire(expired) == "BADTIME"
    assert await updater.send_wire(updater.build(ADD).to_wire()[:-1]) == "FORMERR"
    for ref in (SECRETS, UPDATE_KEYS):
        updater = await create_key(harness, ref.plural)
        assert await updater.send("absent www") == "NOERROR"
        await harness.delete(ref, ref.plural)
        assert await updater.send_wire(updater.build(ADD).to_wire()) == "BADKEY"
    assert await harness.names(RECORD_SETS) == []


@pytest.mark.slow
@pytest.mark.cluster
async def test_concurrent_values_merge_despite_a_rejected_update(harness: Harness) -> None:
    await harness.set_up()
    updaters = [await create_key(harness, name) for name in ("one", "two")]
    lines = [f"add _acme-challenge 60 TXT {number}" for number in range(50)] + ["add in!valid 60 TXT x"]
    results = await asyncio.gather(*(updaters[index % 2].send(line) for index, line in enumerate(lines)))
    assert results == ["NOERROR"] * 50 + ["REFUSED"]
    harness.assert_answered([claim("_acme-challenge", "TXT", *map(str, range(50)))])


@pytest.mark.slow
@pytest.mark.cluster
async def test_tenant_key_reads_and_writes_only_what_it_was_granted(product: Up, harness: Harness) -> None:
    tenant, stranger = [replace(await new_harness(product, harness.client), domain=harness.domain) for _ in range(2)]
    await harness.set_up(claim("private.app", "A", "192.0.2.9"))
    granting = zone(harness.domain)
    selector = {"matchLabels": {"kubernetes.io/metadata.name": tenant.namespace}}
    records = [{"name": {"pattern": ".*app"}, "types": ["A", "AAAA"]}]
    granting["spec"]["allowedRecordSets"] = [{"namespaces": {"selector": selector}, "records": records}]
    await harness.apply(granting)
    await harness.until_programmed(ZONES, ZONE)
    ref = {"namespace": harness.namespace, "name": ZONE}
    owner, granted, denied = [await create_key(each, zoneRef=ref) for each in (harness, tenant, stranger)]
    assert await granted.send("add app 60 A 192.0.2.1", ADD) == "REFUSED"
    assert await granted.send("add app 60 A 192.0.2.2") == "NOERROR"
    assert await granted.send("add private.app 60 AAAA 2001:db8::1") == "REFUSED"
    assert await owner.send("delete app") == "REFUSED"
    assert await denied.send("present app") == "REFUSED"
    assert (await denied.exchange(denied.signed_query("@", "AXFR"))).rcode().name == "REFUSED"
    await stranger.until_condition(UPDATE_KEYS, "key", "Accepted", "False", "ZoneNotResolved")
    assert granted.transfer() == {"app 60 A 192.0.2.2"}
    assert not (await granted.exchange(granted.signed_query("private.app", "A"))).answer
    assert (await granted.exchange(granted.signed_query("app", "A"))).answer == harness.query("app", "A").answer
    assert owner.transfer() == {"app 60 A 192.0.2.2", "private.app 60 A 192.0.2.9"}
    assert (await create_key(harness, "narrow", types=["TXT"])).transfer() == set()


@pytest.mark.slow
@pytest.mark.cluster
async def test_change_guard_refuses_the_whole_update(harness: Harness) -> None:
    await harness.set_up()
    guarded = zone_class()
    guarded["spec"]["changeGuard"] = {"maxPercent": 50, "minRecords": 3}
    await harness.apply(guarded)
    await harness.until_condition(ZONE_CLASSES, ZONE_CLASS, "Accepted", "True", "Accepted")
    updater = await create_key(harness)
    text = " ".join(["x" * 255] * 17)  # Exceeds the CEL string limit, and needs a transfer with several messages.
    assert await updater.send(*(f"add {name} 60 TXT {text} {end}" for name in "abc" for end in "12")) == "NOERROR"
    assert await updater.send(ADD, "delete a", "delete b") == "REFUSED"
    assert sorted(line[0] for line in updater.transfer()) == list("aabbcc")


@pytest.mark.slow
@pytest.mark.cluster
async def test_records_and_request_rate_are_bounded(harness: Harness) -> None:
    await harness.set_up()
    updater = await create_key(harness, maxRecords=1, requestsPerSecond=1)
    assert await updater.send(ADD) == "NOERROR"
    assert await updater.send("add www 60 A 192.0.2.2") == "REFUSED"
    assert await updater.send("delete www", "add www 60 A 192.0.2.2") == "NOERROR"
    assert set(await asyncio.gather(*(updater.send("present www") for _ in range(80)))) == {"NOERROR", "REFUSED"}


@pytest.mark.slow
@pytest.mark.cluster
async def test_only_abandoned_challenge_values_expire(harness: Harness) -> None:
    await harness.set_up()
    lasting, brief = await create_key(harness), await create_key(harness, "brief", challengeLifetimeSeconds=1)
    assert await lasting.send("add _acme-challenge 60 TXT kept") == "NOERROR"
    (name,) = await harness.names(RECORD_SETS)
    assert await brief.send("add _acme-challenge 60 TXT abandoned", "add other 60 TXT kept") == "NOERROR"
    await harness.delete(UPDATE_KEYS, "brief")
    await harness.until_exists(RECORD_SETS, name, lambda obj: obj["spec"]["txt"]["values"] == ["kept"])
    await harness.until_programmed(RECORD_SETS, name)
    harness.assert_answered(claim(owner, "TXT", "kept") for owner in ("_acme-challenge", "other"))
