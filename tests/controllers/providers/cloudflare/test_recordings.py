"""Replay of recorded Cloudflare exchanges: the client must read the responses, and the fake must give them."""

import json
from collections.abc import Iterator

import pytest

from controllers.providers.cloudflare.client import read_page, read_result
from controllers.providers.cloudflare.codec import CODECS, parse_record, parse_zone
from controllers.providers.cloudflare.errors import CloudflareError, NotFoundError
from tests.controllers.providers.cloudflare.fake.errors import (
    ADDRESS_OR_CNAME,
    IDENTICAL,
    NO_RECORD,
    NO_ROUTE,
    ApiError,
)
from tests.controllers.providers.cloudflare.fake.record import Record, apply_patch, check_conflict, validate_record
from tests.controllers.providers.recordings import Exchange, find_recording, read_exchanges

COMPARED_FIELDS = ("type", "name", "content", "priority", "ttl", "proxied", "proxiable", "comment", "tags")


@pytest.fixture(scope="module")
def exchanges() -> list[Exchange]:
    return read_exchanges("cloudflare-lexicon", "cloudflare-record_store")


def records_in(exchange: Exchange) -> list[Record]:
    """Return the records in a successful response, as the client finds them."""
    body = exchange.response.encode()
    if exchange.status != 200 or "/dns_records" not in exchange.path or exchange.method == "DELETE":
        return []
    if exchange.method == "GET":
        return list(read_page(body, exchange.status).items)
    result = read_result(body, exchange.status)
    return [each for records in result.values() for each in records or ()] if "posts" in result else [result]


def writes_in(exchange: Exchange) -> Iterator[tuple[Record, Record]]:
    """Yield each record of a successful request with the record that Cloudflare made of it."""
    if exchange.status != 200 or exchange.method not in ("POST", "PUT"):
        return
    request, result = json.loads(exchange.request), json.loads(exchange.response)["result"]
    if "posts" not in result:
        yield request, result
        return
    for verb in ("patches", "puts", "posts"):
        yield from zip(request.get(verb) or (), result[verb] or (), strict=True)


def normalize(body: Record) -> Record:
    top_level_domain = body["name"].rstrip(".").rpartition(".")[2]
    return validate_record(apply_patch({}, body), top_level_domain, tags_allowed=0)


def test_client_reads_every_record(exchanges: list[Exchange]) -> None:
    recorded = [each for exchange in exchanges for each in records_in(exchange)]
    assert recorded
    for raw in recorded:
        record = parse_record(raw)
        assert (record.name, record.ttl_s, bool(record.values)) == (raw["name"], raw["ttl"], True)
        assert record.created is not None


def test_client_reads_the_data_of_every_supported_type() -> None:
    files = [find_recording(f"cloudflare-dns_records-page-{number}.json") for number in (1, 2, 3)]
    pages = [json.loads(each.read_text()) for each in files]
    supported = [each for page in pages for each in page["result"] if each["type"] in CODECS]
    assert supported
    # These files were edited by hand, and some of their IDs are malformed.
    assert [each for each in supported if not parse_record({**each, "id": "0" * 32}).values] == []


def test_client_reads_every_zone(exchanges: list[Exchange]) -> None:
    listings = [each for each in exchanges if each.status == 200 and "/dns_records" not in each.path]
    zones = [zone for each in listings for zone in read_page(each.response.encode(), each.status).items]
    assert zones
    for raw in zones:
        zone = parse_zone(raw)
        assert (zone.id, zone.name, zone.account_id) == (raw["id"], raw["name"], raw["account"]["id"])


def test_client_reads_every_error(exchanges: list[Exchange]) -> None:
    refusals = [each for each in exchanges if each.status != 200]
    assert refusals
    for exchange in refusals:
        with pytest.raises(CloudflareError) as raised:
            read_result(exchange.response.encode(), exchange.status)
        (recorded,) = json.loads(exchange.response)["errors"]
        assert raised.value.code == recorded["code"]
        # A wrong base URL also gives HTTP 404, and must not make a zone look deleted.
        assert isinstance(raised.value, NotFoundError) == (recorded["code"] in (NO_RECORD.code, NO_ROUTE.code))


def test_fake_stores_what_cloudflare_stored(exchanges: list[Exchange]) -> None:
    writes = [each for exchange in exchanges for each in writes_in(exchange)]
    assert writes
    for body, recorded in writes:
        stored = normalize(body)
        assert [stored.get(each) for each in COMPARED_FIELDS] == [recorded.get(each) for each in COMPARED_FIELDS]


@pytest.mark.parametrize("conflict", [IDENTICAL, ADDRESS_OR_CNAME], ids=["identical", "cname"])
def test_fake_reports_the_recorded_conflicts(exchanges: list[Exchange], conflict: ApiError) -> None:
    refused = [json.loads(each.request) for each in exchanges if f'"code":{conflict.code},' in each.response]
    assert refused
    for record in map(normalize, refused):
        with pytest.raises(ApiError) as raised:
            check_conflict(record, [record], "")  # Each of these requests repeats an earlier one.
        assert raised.value.code == conflict.code
