"""Replay of recorded Route 53 exchanges: the client must read the responses, and the fake must give them."""

import json
from concurrent.futures import ThreadPoolExecutor
from itertools import groupby

import pytest
from aiohttp import web

from controllers.providers.route53.client import Route53Api
from controllers.providers.route53.codec import (
    ApiChange,
    ChangeAction,
    RecordKey,
    build_record,
    parse_record,
    raw_values,
)
from controllers.providers.route53.errors import BatchRejectedError
from controllers.providers.route53.identity.resource import IdentitySpec
from controllers.providers.route53.session import CredentialChain, SessionCache
from lib.base.ratelimit import RateLimiter, RateLimitPolicy
from lib.base.timestamp import utc_now
from lib.kube.objects import ObjectKey
from tests.controllers.providers.recordings import Exchange, find_recording, read_exchanges
from tests.controllers.providers.route53.fake import server, xml
from tests.controllers.providers.route53.fake.errors import AwsError
from tests.controllers.providers.route53.fake.name import parse_name
from tests.controllers.providers.route53.fake.zone import HostedZone, Wire, parse_record_set
from tests.controllers.providers.route53.harness import ACCOUNT, KEY_ID, SECRET

DOMAIN = "fullcr1stal.tk"


async def check_client(api: Route53Api, exchange: Exchange) -> None:
    recorded = xml.read(exchange.response.encode())
    changes = [ApiChange(ChangeAction.CREATE, build_record(RecordKey(DOMAIN, "A"), 60, ["192.0.2.1"]))]
    if "HostedZones" in recorded:
        found = [f"/hostedzone/{each.id}" for each in await api.list_zones_by_name(DOMAIN)]
        assert found == [each["Id"] for each in recorded["HostedZones"]]
    elif "ResourceRecordSets" in recorded:
        listed = [each for records in (await api.list_records("Z1")).values() for each in records]
        assert all(each.answer is not None for each in listed)
        assert [(f"{each.name}.", each.type, raw_values(each)) for each in listed] == [
            (each["Name"], each["Type"], [value["Value"] for value in each["ResourceRecords"]])
            for each in recorded["ResourceRecordSets"]
        ]
    elif "ChangeInfo" in recorded:
        assert f"/change/{await api.submit_batch('Z1', changes)}" == recorded["ChangeInfo"]["Id"]
    else:
        with pytest.raises(BatchRejectedError):
            await api.submit_batch("Z1", changes)


@pytest.mark.slow
async def test_client_reads_every_response(monkeypatch: pytest.MonkeyPatch) -> None:
    exchanges, pending = read_exchanges("route53-lexicon"), list[Exchange]()
    original = server._Handler.handle

    async def replay(handler: server._Handler, request: web.Request) -> web.StreamResponse:
        if not request.path.startswith(server.VERSION):
            return await original(handler, request)  # STS
        exchange = pending.pop()
        return web.Response(status=exchange.status, text=exchange.response)

    monkeypatch.setattr(server._Handler, "handle", replay)
    spec = IdentitySpec.model_validate({"accountID": ACCOUNT, "region": "eu-central-1"})
    chain, limiter = CredentialChain(ObjectKey("team", "identity"), spec), RateLimiter(RateLimitPolicy(10_000.0))
    with server.serving(server.FakeAws()) as aws, ThreadPoolExecutor(1) as threads:
        aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
        api = Route53Api(chain, SessionCache(aws.url, utc_now), limiter, threads)
        for exchange in exchanges:
            pending.append(exchange)
            await check_client(api, exchange)
    assert exchanges


def zone_with(record_sets: list[Wire]) -> HostedZone:
    zone = HostedZone("Z1", parse_name(DOMAIN), ACCOUNT, "reference", "", private=False)
    zone.records = {each.key: each for each in map(parse_record_set, record_sets)}
    return zone


def check_fake(zone: HostedZone, exchange: Exchange) -> None:
    recorded = xml.read(exchange.response.encode())
    if exchange.method == "GET":
        assert [each.to_response() for each in zone.sorted()] == recorded["ResourceRecordSets"]
        return
    batch = xml.read(exchange.request.encode())["ChangeBatch"]["Changes"]
    changes = [(each["Action"], each["ResourceRecordSet"]) for each in batch]
    if exchange.status == 200:
        zone.apply(changes)
        return
    with pytest.raises(AwsError) as raised:
        zone.apply(changes)
    assert (raised.value.code, raised.value.message) == (recorded["Error"]["Code"], recorded["Error"]["Message"])


def test_fake_gives_the_recorded_responses() -> None:
    exchanges = [each for each in read_exchanges("route53-lexicon") if "/rrset" in each.path]
    assert exchanges
    for _, case in groupby(exchanges, lambda each: each.case):
        listing, *later = case
        zone = zone_with(xml.read(listing.response.encode())["ResourceRecordSets"])
        for exchange in (listing, *later):
            check_fake(zone, exchange)


def test_weighted_aliases_of_the_snapshots_are_manageable() -> None:
    snapshots = json.loads(find_recording("localstack-route53-recordset.json").read_text())
    listings = [listing for each in snapshots.values() for listing in each["recorded-content"].values()]
    members = [each for listing in listings for each in listing["ResourceRecordSets"] if "SetIdentifier" in each]
    assert members
    for raw in members:
        record = parse_record(raw)
        assert record.answer is not None
        assert record.policy is not None
        assert record.routing_id == raw["SetIdentifier"]
