"""Faults that last: DNS keeps its answers where it can, and status, doctor and the alerts say what is wrong."""

import asyncio
import signal
from datetime import timedelta

import dns.dnssec
import dns.exception
import dns.rdatatype
import pytest

from controllers.api.group import DNSSEC_NAMESPACE, ENDPOINT_SLICES, HOSTED_ZONES, RECORD_SETS, ZONES
from dns_api.operations.diagnose.doctor.zones import evaluate_dnssec
from dns_api.standalone.up.config import SERVER_NAME, SYSTEM_NAMESPACE
from lib.base.timestamp import utc_now
from tests.product.availability.cluster import Cluster, publish_server_endpoints
from tests.product.availability.fixtures import api, client, cluster, harness
from tests.product.availability.reports import scrape, until_reported
from tests.product.claim import ZONE, claim
from tests.product.dnssec.signed import signed_class, transfer, until_status
from tests.product.harness import Harness, is_programmed
from tests.support.objects import zone, zone_class
from tools.control_plane import binary_dir

__all__ = ["api", "client", "cluster", "harness"]

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

WWW = claim("www", "A", "192.0.2.1")
NO_MANAGER = {"DnsApiNoLeader", "DnsApiNamespaceDeletionBlocked"}


async def test_all_managers_are_down(cluster: Cluster, harness: Harness) -> None:
    cluster.start_manager("first")
    await harness.set_up(WWW)
    await asyncio.to_thread(cluster.managers["first"].stop)
    edited = claim("www", "A", "192.0.2.2")
    await harness.apply(edited.manifest())  # No webhook is registered here.

    await until_reported(cluster, doctor={"manager"}, alerting=NO_MANAGER)
    harness.assert_answered([WWW])
    assert not is_programmed(await harness.client.get(RECORD_SETS, name=WWW.name, namespace=harness.namespace))

    cluster.start_manager("second")
    await harness.until_programmed(RECORD_SETS, WWW.name)
    harness.assert_answered([edited])
    await until_reported(cluster)


@pytest.mark.skipif(binary_dir() is not None, reason="the default chart values do not let the manager store keys")
async def test_signatures_outlast_a_manager_outage_of_fifteen_days(cluster: Cluster, harness: Harness) -> None:
    cluster.start_manager(
        "first", words=[*cluster.api.manager_args("first", None), f"--hosted-dnssec-namespace={DNSSEC_NAMESPACE}"]
    )
    for manifest in (signed_class(harness), zone(harness.domain)):
        await harness.apply(manifest)
    await until_status(harness, lambda status: status.get("signaturesExpire"))
    await harness.publish(WWW)
    await harness.until_programmed(ZONES, ZONE)
    await asyncio.to_thread(cluster.managers["first"].stop)
    await until_reported(cluster, doctor={"manager"}, alerting=NO_MANAGER)

    served, status = transfer(harness), await until_status(harness, bool)
    keys = served.find_rrset("@", "DNSKEY")
    records, signatures = served.find_rrset("www", "A"), served.find_rrset("www", "RRSIG", dns.rdatatype.A)
    soon, late = utc_now() + timedelta(days=15), utc_now() + timedelta(days=60)
    dns.dnssec.validate(records, signatures, {keys.name: keys}, now=soon.timestamp())
    with pytest.raises(dns.exception.ValidationFailure):
        dns.dnssec.validate(records, signatures, {keys.name: keys}, now=late.timestamp())
    assert evaluate_dnssec(ZONE, status, soon).status != "problem"
    assert evaluate_dnssec(ZONE, status, late).status == "problem"


async def test_api_server_is_down(cluster: Cluster, harness: Harness) -> None:
    cluster.start_manager("first")
    await harness.set_up(WWW)
    await asyncio.to_thread(cluster.api.end, signal.SIGKILL)
    began = await asyncio.to_thread(scrape, cluster)

    # The leader steps down because it cannot renew its Lease.
    stale = {"DnsApiNameServerStale", "DnsApiNoLeader"}
    await until_reported(
        cluster, doctor={"api"}, alerting=stale, since=began, growing={"dns_api_server_snapshot_age_seconds"}
    )
    harness.assert_answered([WWW])

    await asyncio.to_thread(cluster.api.start)
    await until_reported(cluster)
    await harness.until_programmed(RECORD_SETS, WWW.name)


async def test_no_name_server_is_ready(cluster: Cluster, harness: Harness) -> None:
    cluster.start_manager("first")
    slices = await harness.client.list(ENDPOINT_SLICES, namespace=SYSTEM_NAMESPACE)
    for each in slices.items:
        await harness.client.delete(ENDPOINT_SLICES, name=each["metadata"]["name"], namespace=SYSTEM_NAMESPACE)
    await until_reported(cluster)  # The group has no zones yet.

    for manifest in (zone_class(), zone(harness.domain)):
        await harness.apply(manifest)
    await until_reported(cluster, doctor={"objects", "servers"}, alerting={"DnsApiZoneNotServed"})

    await publish_server_endpoints(cluster, harness.client, {SERVER_NAME: cluster.server.dns.port})
    await until_reported(cluster)


async def test_snapshot_page_is_missing(cluster: Cluster, harness: Harness) -> None:
    texts = [claim(f"text-{number}", "TXT", "x" * 4000) for number in range(10)]
    cluster.start_manager("first")
    await harness.set_up(*texts)
    await asyncio.to_thread(cluster.managers["first"].stop)  # It would repair the snapshot at once.
    manifest = await harness.client.get(HOSTED_ZONES, name=ZONE, namespace=harness.namespace)
    page = manifest["spec"]["pages"][0]["name"]
    await harness.client.delete(HOSTED_ZONES, name=page, namespace=harness.namespace)
    newcomer = await asyncio.to_thread(cluster.start_server, "newcomer")
    await publish_server_endpoints(cluster, harness.client, {"newcomer": newcomer.dns.port})

    await until_reported(cluster, doctor={"manager", "servers"}, alerting={*NO_MANAGER, "DnsApiZonesWithheld"})
    harness.assert_answered(texts)
    assert newcomer.readiness()[0] == 503
    assert newcomer.dns.query(harness.domain, "SOA").rcode().name == "SERVFAIL"

    cluster.start_manager("second")
    await until_reported(cluster)
    assert newcomer.dns.query(harness.domain, "SOA").answer
    await harness.until_programmed(ZONES, ZONE)
