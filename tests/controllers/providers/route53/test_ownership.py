"""Tests for record ownership tracking in Route 53 hosted zones."""

import asyncio
from collections.abc import AsyncIterator, Iterable
from concurrent.futures import ThreadPoolExecutor
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from controllers.providers.route53.client import Route53Api
from controllers.providers.route53.identity.resource import IdentitySpec
from controllers.providers.route53.ownership_backend import Route53Backend
from controllers.providers.route53.session import CredentialChain, SessionCache
from controllers.providers.shared.lifecycle.ownership.snapshot import REVISION_DELAY_S
from lib.base.ratelimit import RateLimiter, RateLimitPolicy
from lib.base.timestamp import utc_now
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn
from ownership.entry import build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from ownership.publish import Publisher
from ownership.view import ZoneOwnership, read_ownership
from tests.controllers.providers.route53.fake.errors import Fault, FaultKind
from tests.controllers.providers.route53.fake.server import FakeAws
from tests.controllers.providers.route53.harness import (
    ACCOUNT,
    DOMAIN,
    Harness,
    a,
    alias,
    api_record_set,
    identity,
    record,
    txt,
    zone,
    zone_class,
)
from tests.dns_api.cli.command import Cli, documents, run_import
from tests.support.objects import Object
from tools.polling import wait_until

pytestmark = pytest.mark.slow

SNAPSHOT: Object = {"ownership": {"mode": "Snapshot", "ownerID": "team"}}
ME, OTHER = OwnerID("team"), OwnerID("elsewhere")
WWW = f"www.{DOMAIN}."
CHANGE = "ChangeResourceRecordSets"
RECORDS = (
    a("www", "192.0.2.1", "192.0.2.2"),
    txt("text", 'said "so"', "x" * 300),
    alias("lb", "lb.example.net."),
    record("lb6", "lb", "AAAA", None, None, options=alias("lb", "lb6.example.net.")["spec"]["options"]),
    record("mail", "mail", "MX", {"records": [{"preference": 10, "exchange": "mx.example.net"}]}),
    record("ca", "ca", "CAA", {"records": [{"flags": 0, "tag": "issue", "value": "ca.test"}]}),
)


@asynccontextmanager
async def backend_of(aws: FakeAws) -> AsyncIterator[Route53Backend]:
    spec = IdentitySpec.model_validate({"accountID": ACCOUNT, "region": "eu-central-1"})
    (hosted_zone,) = aws.route53.zones.values()
    with ThreadPoolExecutor(2) as threads:
        sessions = SessionCache(aws.url, utc_now)
        account = Route53Api(
            CredentialChain(ObjectKey("team", "identity"), spec),
            sessions,
            RateLimiter(RateLimitPolicy(10_000.0)),
            threads,
        )
        yield Route53Backend(account, hosted_zone.id, Fqdn(DOMAIN))


async def ownership_of(aws: FakeAws, owner: OwnerID = ME) -> ZoneOwnership:
    async with backend_of(aws) as backend:
        return await read_ownership(backend, owner)


async def owned_names(aws: FakeAws) -> set[str]:
    return {f"{kind} {name}" for name, kind in (await ownership_of(aws)).published}


async def claim_as_other(aws: FakeAws, address: str = "198.51.100.1") -> None:
    async with backend_of(aws) as backend:
        await Publisher(backend, OTHER).add([build_entry(OTHER, Fqdn(f"www.{DOMAIN}"), Member(MemberType.A, address))])


def put(env: Harness, *wires: Object) -> None:
    """Create record sets out of band."""
    with env.aws.lock:
        env.zone.apply([("CREATE", dict(each)) for each in wires])


def user_records(env: Harness) -> dict[tuple[str, str], Object]:
    """Return the record sets other than ownership records."""
    return {key: each for key, each in env.records().items() if not key[0].startswith("_d")}


@asynccontextmanager
async def rebuilt(folder: Path, aws: FakeAws, zone_id: str, records: Iterable[Object]) -> AsyncIterator[Harness]:
    """Start a new cluster with the same objects but no status."""
    async with Harness(folder, aws) as env:
        await env.apply(identity(), zone_class(**SNAPSHOT), zone(adopt=zone_id), *records)
        await env.wait_until_programmed(ZONES, "zone")
        yield env


async def test_no_ownership_records_are_written_when_disabled(env: Harness) -> None:
    await env.set_up(*RECORDS[:2])
    await env.delete(RECORD_SETS, "text")
    await env.wait_for_deletion(RECORD_SETS, "text")
    assert list(env.records()) == [(WWW, "A")]


async def test_new_cluster_recovers_only_its_own_record_sets(tmp_path: Path, aws: FakeAws) -> None:
    async with Harness(tmp_path / "one", aws) as env:
        await env.set_up(*RECORDS, parameters=SNAPSHOT)
        put(
            env,
            api_record_set(f"theirs.{DOMAIN}.", "A", "198.51.100.1"),
            api_record_set(f"unowned.{DOMAIN}.", "A", "198.51.100.2"),
        )
        async with backend_of(aws) as backend:
            theirs = build_entry(OTHER, Fqdn(f"theirs.{DOMAIN}"), Member(MemberType.A, "198.51.100.1"))
            await Publisher(backend, OTHER).add([theirs])
        zone_id, before = env.zone.id, user_records(env)
    async with rebuilt(tmp_path / "two", aws, zone_id, (*RECORDS, a("theirs"), a("unowned"))) as env:
        for each in RECORDS:
            await env.wait_until_programmed(RECORD_SETS, each["metadata"]["name"])
        conflict = await env.wait_for_condition(RECORD_SETS, "theirs", "Programmed", "False", "ProviderConflict")
        assert "belongs to 'elsewhere'" in conflict["message"]
        conflict = await env.wait_for_condition(RECORD_SETS, "unowned", "Programmed", "False", "ProviderConflict")
        assert "unmanaged record set" in conflict["message"]
        assert user_records(env) == before
        for name in ("theirs", "unowned", *(each["metadata"]["name"] for each in RECORDS)):
            await env.delete(RECORD_SETS, name)
        for name in ("theirs", "unowned", *(each["metadata"]["name"] for each in RECORDS)):
            await env.wait_for_deletion(RECORD_SETS, name)
        assert list(user_records(env)) == [(f"theirs.{DOMAIN}.", "A"), (f"unowned.{DOMAIN}.", "A")]
        await asyncio.sleep(REVISION_DELAY_S + 5)
    assert await owned_names(aws) == set()


async def test_ownership_entries_track_create_update_and_delete(env: Harness, aws: FakeAws) -> None:
    await env.set_up(parameters=SNAPSHOT)
    await env.apply(a("www", "192.0.2.1"))
    await env.wait_until_programmed(RECORD_SETS, "www")
    assert await owned_names(aws) == {f"A www.{DOMAIN}"}
    await env.apply(a("www", "192.0.2.2"))
    await env.wait_until_programmed(RECORD_SETS, "www")
    await asyncio.sleep(REVISION_DELAY_S + 5)
    assert [each.member.target for each in (await ownership_of(aws)).state.exact_entries] == ["192.0.2.2"]
    changes = aws.count(CHANGE)
    await env.wait_until_idle()
    assert aws.count(CHANGE) == changes
    await env.delete(RECORD_SETS, "www")
    await env.wait_for_deletion(RECORD_SETS, "www")
    assert user_records(env) == {}
    await asyncio.sleep(REVISION_DELAY_S + 5)
    assert await owned_names(aws) == set()


async def test_record_set_is_never_written_before_its_ownership_entry(env: Harness, aws: FakeAws) -> None:
    await env.set_up(parameters=SNAPSHOT)
    fault_kinds = (
        FaultKind.CUT_AFTER,
        FaultKind.THROTTLING,
        FaultKind.CUT_BEFORE,
        FaultKind.UNAVAILABLE,
        FaultKind.CUT_AFTER,
    )
    aws.faults.inject(*(Fault(fault_kind, CHANGE) for fault_kind in fault_kinds))
    await env.apply(a("www", "192.0.2.1"))

    async def check() -> bool:
        found = await env.get(RECORD_SETS, "www")
        assert (WWW, "A") not in user_records(env) or await owned_names(aws) == {f"A www.{DOMAIN}"}
        conditions = {each["type"]: each["status"] for each in found.get("status", {}).get("conditions", ())}
        return conditions.get("Programmed") == "True"

    await wait_until(check, "www to be Programmed")
    assert await owned_names(aws) == {f"A www.{DOMAIN}"}


async def test_denied_ownership_write_blocks_record_set(env: Harness, aws: FakeAws) -> None:
    await env.set_up(parameters=SNAPSHOT)
    aws.faults.inject(Fault(FaultKind.DENIED, CHANGE))
    await env.apply(a("www", "192.0.2.1"))
    await env.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderAccessDenied")
    assert user_records(env) == {}
    await env.request_reconcile("allowed")
    await env.wait_until_programmed(RECORD_SETS, "www")


async def test_ownership_can_be_enabled_later_and_adds_no_idle_requests(env: Harness, aws: FakeAws) -> None:
    await env.set_up(*RECORDS[:2])
    await env.apply(zone_class(**SNAPSHOT))

    async def check() -> bool:
        return len(await owned_names(aws)) == 2

    await wait_until(check, "the ownership entries")
    await env.wait_until_idle()
    before = len(aws.calls)
    await env.wait_until_idle(1)
    assert [call.operation for call in aws.calls[before:]].count("ListResourceRecordSets") == 1


async def test_shared_values_outlast_a_change_and_a_deletion(env: Harness, aws: FakeAws) -> None:
    await env.set_up(a("www", "198.51.100.1", "192.0.2.1"), parameters=SNAPSHOT)
    await claim_as_other(aws)
    await env.request_reconcile("to learn of the other owner")
    await env.wait_until_idle()
    await env.apply(a("www", "192.0.2.1"))
    conflict = await env.wait_for_condition(RECORD_SETS, "www", "Programmed", "False", "ProviderConflict")
    assert "elsewhere" in conflict["message"]
    await env.apply(a("www", "198.51.100.1"))
    await env.wait_until_programmed(RECORD_SETS, "www")
    await env.delete(RECORD_SETS, "www")
    await env.wait_for_deletion(RECORD_SETS, "www")
    assert [each["Value"] for each in user_records(env)[WWW, "A"]["ResourceRecords"]] == ["198.51.100.1"]


async def test_ownership_show_command_reads_hosted_zone(
    env: Harness, aws: FakeAws, monkeypatch: pytest.MonkeyPatch
) -> None:
    await env.set_up(a("www", "192.0.2.1"), parameters=SNAPSHOT)
    monkeypatch.setenv("AWS_ENDPOINT_URL", aws.url)
    args = ("ownership", "show", "--route53", env.zone.id, "--entries")
    output = await asyncio.to_thread(Cli({}).ok, *args)
    assert output.splitlines()[-1].split() == [f"www.{DOMAIN}", "A", "team", "192.0.2.1"]
    assert "zone example.test" in await asyncio.to_thread(partial(Cli({}).fails, *args, "--zone", "a.test", code=2))
    absent = ("ownership", "verify", "--route53", "Z0")
    assert await asyncio.to_thread(Cli({}).fails, *absent)


@pytest.mark.parametrize("is_tracked", [False, True])
async def test_printed_import_adopts_the_records_that_no_owner_tracks(
    env: Harness, aws: FakeAws, monkeypatch: pytest.MonkeyPatch, is_tracked: bool
) -> None:
    records = [
        a("*", "192.0.2.1", name="any"),
        alias("lb", "lb.example.net."),
        record("t", "t", "TXT", {"values": ["a\\b"]}),
    ]
    await env.set_up(*records, parameters=SNAPSHOT if is_tracked else {})
    monkeypatch.setenv("AWS_ENDPOINT_URL", aws.url)
    result = await asyncio.to_thread(run_import, "--route53", env.zone.id, "--name", "zone")
    imported_zone, *imported = (each["spec"] for each in documents(result))
    assert imported_zone["adoption"] == {"hostedZoneId": env.zone.id}
    # Without an API server, the command cannot know whether the manifests are meant for the installation of that owner.
    assert ("warning: the dns-api or dnsweaver with the owner ID" in result.stderr) == is_tracked
    assert sorted(imported, key=lambda spec: spec["name"]) == [
        {**each["spec"], "adoption": {"enabled": True}} for each in records
    ]
