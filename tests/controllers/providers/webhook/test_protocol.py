"""Conversion, configuration and defenses against unreliable webhooks. `tests/conformance` runs the whole provider."""

import asyncio
import json
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import aiohttp
import pytest
from aiohttp import web

from controllers.api.endpoint import ConversionInput, merge_options
from controllers.apps.source.annotations import COMMON_NAMES, OPTION_NAMES, PREFIXES, parse_annotations, parse_settings
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection
from controllers.providers.shared.lifecycle.rrset import Edit, RRset
from controllers.providers.shared.zone_access import MissingCredentialsError
from controllers.providers.webhook.backend import WebhookBackend, accept_adjustment, check_item
from controllers.providers.webhook.client import NoResponseError, RequestFailedError, WebhookClient
from controllers.providers.webhook.codec import DomainFilter, WebhookCodec, WireRecordSet, decode_listing, encode
from controllers.providers.webhook.config import TxtFormat, WebhookEndpoint, load_endpoints
from controllers.providers.webhook.contract import Parameters, check_endpoint, convert_endpoint
from controllers.providers.webhook.ownership_backend import WebhookOwnershipBackend
from controllers.providers.webhook.zone import ListingHistory, WebhookZone
from controllers.providers.webhook.zone_access import ZONE_ACCESS
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from ownership.errors import ConflictError, RejectedError, UnavailableError
from tests.controllers.providers.shared.lifecycle.fake import DOMAIN, NOW
from tests.controllers.providers.shared.lifecycle.rrsets import WWW, item, rrset, source
from tests.controllers.providers.shared.planning import ZONE

FIELDS = {"name": "main", "url": "http://127.0.0.1:8888", "namespaces": ["dns"], "types": ["A"], "properties": ["tier"]}
ENDPOINT = WebhookEndpoint.model_validate(FIELDS)
OLD, NEW = rrset("A", "192.0.2.1"), rrset("A", "192.0.2.2")
KEY = OLD.name_and_type
FAILURE = RequestFailedError("Status 500.")


def wire(rdtype: str, *targets: str, name: str = WWW, **fields: Any) -> WireRecordSet:
    return WireRecordSet.model_validate(
        {"dnsName": name, "recordType": rdtype, "targets": targets, "recordTTL": 60, **fields}
    )


def decoded(*listed: WireRecordSet, endpoint: WebhookEndpoint = ENDPOINT) -> list[RRset]:
    return decode_listing(listed, DOMAIN, endpoint)


def test_endpoints_are_read_from_a_file_or_a_list(tmp_path: Path) -> None:
    path = tmp_path / "endpoints.yaml"
    path.write_text(f"- {json.dumps(FIELDS)}")
    assert load_endpoints(str(path)) == load_endpoints(json.dumps([FIELDS])) == (ENDPOINT,)
    path.write_text(json.dumps(FIELDS))
    for value, error in (
        (str(path), "must be a list"),
        (str(tmp_path / "absent"), "cannot read"),
        (json.dumps([FIELDS, FIELDS]), "main is repeated"),
        (json.dumps([{**FIELDS, "types": ["SOA"]}]), r"endpoints\[0\].types"),
        (json.dumps([{**FIELDS, "url": "127.0.0.1:8888"}]), r"endpoints\[0\].url"),
    ):
        with pytest.raises(ValueError, match=error):
            load_endpoints(value)


def test_ownership_needs_txt_records() -> None:
    tracked = Parameters.model_validate({"endpoint": "main", "ownership": {"mode": "Snapshot", "ownerID": "a"}})
    assert check_endpoint({"main": ENDPOINT}, Parameters(endpoint="main"), "dns") is None
    assert "TXT" in str(check_endpoint({"main": ENDPOINT}, tracked, "dns"))
    with_txt = ENDPOINT.model_copy(update={"types": (RecordType.A, RecordType.TXT)})
    assert check_endpoint({"main": with_txt}, tracked, "dns") is None


def test_endpoint_of_other_namespaces_looks_like_one_that_does_not_exist() -> None:
    parameters = Parameters(endpoint="main")
    denied = check_endpoint({"main": ENDPOINT}, parameters, "tenant")
    assert denied is not None
    assert denied == check_endpoint({}, parameters, "tenant")


@pytest.mark.parametrize("zone_id", ["example.com", "example.com@127.0.0.1:8888", "@http://127.0.0.1:8888"])
def test_zone_on_the_command_line_needs_a_domain_and_a_url(zone_id: str) -> None:
    with pytest.raises(MissingCredentialsError, match="DOMAIN@URL"):
        ZONE_ACCESS.open(zone_id)


@pytest.mark.parametrize(
    ("rdtype", "text", "sent", "listed"),
    [
        ("CNAME", "example.net.", "example.net", "example.net."),
        ("MX", "0 .", "0 .", "0 "),
        ("SRV", "1 2 3 example.net.", "1 2 3 example.net.", "1 2 3 example.net"),
        ("TXT", '"v=spf1 -all"', '"v=spf1 -all"', "v=spf1 -all"),
        ("HTTPS", '1 . alpn="h2,h3" port="8443"', "1 . alpn=h2,h3 port=8443", "1 . alpn=h2,h3 port=8443"),
        ("TXT", '"a "', '"a "', "a "),
        ("TXT", '"a" "b"', '"a" "b"', '"a" "b"'),
    ],
)
def test_targets_follow_the_conventions_of_external_dns(rdtype: str, text: str, sent: str, listed: str) -> None:
    assert encode(rrset(rdtype, text), TxtFormat.QUOTED).targets == (sent,)
    assert decoded(wire(rdtype, listed, name=f"{WWW.upper()}.")) == [rrset(rdtype, text)]


def test_null_mx_is_sent_back_with_its_dot() -> None:
    (found,) = decoded(wire("MX", "0 ", "1 example.net"))
    assert encode(found, TxtFormat.QUOTED).targets == ("0 .", "1 example.net")


def test_plain_txt_keeps_its_quotes() -> None:
    text, plain = rrset("TXT", r'"\"a\""'), ENDPOINT.model_copy(update={"txt_format": TxtFormat.PLAIN})
    assert encode(text, TxtFormat.PLAIN).targets == ('"a"',)
    assert decoded(wire("TXT", '"a"'), endpoint=plain) == [text]
    assert encode(OLD, TxtFormat.PLAIN).targets == ("192.0.2.1",)


def test_listed_record_set_is_sent_back_unchanged_but_compared_by_allowed_properties() -> None:
    listed = wire("A", "192.0.2.1", providerSpecific=[{"name": "id", "value": "7"}, {"name": "tier", "value": "a"}])
    (found,) = decoded(listed, wire("A", "192.0.2.1", name="notexample.com"), wire("SOA", "a"))
    assert found.properties == (("tier", "a"),)
    assert encode(found, TxtFormat.QUOTED) == listed


def test_repeated_entries_are_combined() -> None:
    both, one, two = wire("A", "192.0.2.1", "192.0.2.2"), wire("A", "192.0.2.1"), wire("A", "192.0.2.2")
    assert decoded(both, both) == decoded(one, two) == decoded(both)
    assert encode(decoded(one, two)[0], TxtFormat.QUOTED) == both


@pytest.mark.parametrize(
    ("listed", "problem"),
    [
        ([wire("A", "lb.example.net")], "alias"),
        ([wire("A", "192.0.2.1", setIdentifier="blue"), wire("A", "192.0.2.1")], "routing policy"),
        ([wire("A", "192.0.2.1"), wire("A", "192.0.2.2", recordTTL=5)], "one zone"),
        ([wire("A", "192.0.2.1"), wire("A", "192.0.2.2", "192.0.2.3")], "one zone"),
    ],
)
def test_unmanageable_record_sets(listed: list[WireRecordSet], problem: str) -> None:
    (found,) = decoded(*listed)
    assert problem in (found.unmanageable or "")


@pytest.mark.parametrize(
    ("fields", "matches", "overlaps"),
    [
        ({}, True, True),
        ({"include": ["com"]}, True, True),
        ({"include": [f".{DOMAIN}."]}, True, True),
        ({"include": [WWW]}, True, True),
        ({"include": [f".{WWW}"]}, False, True),
        ({"include": ["ample.com"]}, False, False),
        ({"exclude": [WWW]}, False, True),
        ({"regexInclude": "^www"}, True, True),
        ({"regexInclude": "^api"}, False, True),
        ({"regexExclude": "^www"}, False, True),
        ({"regexExclude": "^api"}, True, True),
        ({"regexInclude": r"\pL"}, True, True),
    ],
)
def test_domain_filter(fields: dict[str, Any], matches: bool, overlaps: bool) -> None:
    domain_filter = DomainFilter.model_validate(fields)
    assert (domain_filter.matches(WWW), domain_filter.overlaps(DOMAIN)) == (matches, overlaps)
    assert (not check_item(item(), ENDPOINT, domain_filter).error) == matches


def test_records_can_be_deleted_after_the_operator_withdraws_their_type() -> None:
    assert not check_item(item("TXT", rdata=["a"], deletion_requested=True), ENDPOINT, DomainFilter()).error


def test_adjustment_sets_defaults_and_the_ttl_but_cannot_change_the_records() -> None:
    tier = {"name": "tier", "value": "a"}
    tiered = WebhookCodec().convert(source(options={"providerSpecific": [tier]}), DOMAIN)
    assert accept_adjustment(item(), tiered.desired).desired == tiered.desired
    assert not accept_adjustment(item(), replace(OLD, ttl_s=None)).error
    assert accept_adjustment(item(), replace(OLD, ttl_s=600)).adjusted_ttl_s == 600
    for adjusted, field in ((None, "type"), (NEW, "type"), (replace(OLD, ttl_s=-1), "ttl"), (OLD, "options")):
        assert accept_adjustment(tiered, adjusted).error.startswith(field)
    for options in ({"providerSpecific": [tier, tier]}, {"weight": 1}):
        assert WebhookCodec().convert(source(options=options), DOMAIN).error.startswith("options.")


class Webhook:
    """A client with one zone. A write applies the edits that `applies` accepts, and then raises `write_error`."""

    endpoint = ENDPOINT

    def __init__(self, *rrsets: RRset) -> None:
        self.rrsets = {each.name_and_type: each for each in rrsets}
        self.now = 0.0
        self.writes: list[Sequence[Edit]] = []
        self.applies: Callable[[Edit], bool] = lambda edit: True
        self.write_error: ProviderError | None = None
        self.list_errors: list[ProviderError | None] = []
        self.zone = WebhookZone(cast("Any", self), DOMAIN, ListingHistory(30.0, lambda: self.now))

    async def list_records(self) -> list[WireRecordSet]:
        if self.list_errors and (error := self.list_errors.pop(0)):
            raise error
        return [encode(each, TxtFormat.QUOTED) for each in self.rrsets.values()]

    async def adjust(self, desired: Sequence[WireRecordSet]) -> Sequence[WireRecordSet]:
        if self.write_error or any(each.name.startswith("bad") for each in desired):
            raise FAILURE
        return desired

    async def apply(self, edits: Sequence[Edit]) -> None:
        self.writes.append(edits)
        for edit in filter(self.applies, edits):
            self.rrsets.pop(edit.name_and_type, None)
            if edit.new is not None:
                self.rrsets[edit.name_and_type] = edit.new
        if self.write_error is not None:
            raise self.write_error

    async def unverified_after(self, seconds: float) -> set[tuple[str, str]]:
        self.now += seconds
        await self.zone.refresh()
        return self.zone.history.unverified


def edit(old: RRset | None, new: RRset | None, name: str = WWW) -> Edit:
    return Edit(name, RecordType.A, old, new and replace(new, name=name))


async def test_absence_is_believed_only_if_it_lasts() -> None:
    webhook = Webhook(OLD)
    await webhook.zone.refresh()
    for _ in range(2):
        webhook.rrsets.clear()
        assert [await webhook.unverified_after(each) for each in (100, 29)] == [{KEY}, {KEY}]
        webhook.zone.history.expect(())
        with pytest.raises(ChangeRejectedError):
            await webhook.zone.write([edit(None, NEW)])
        webhook.rrsets[KEY] = OLD
        assert not await webhook.unverified_after(0)
    webhook.rrsets.clear()
    assert [await webhook.unverified_after(each) for each in (0, 30)] == [{KEY}, set()]


async def test_listing_that_loses_the_name_servers_is_incomplete() -> None:
    name_servers = rrset("NS", "ns1.example.net.", name=DOMAIN)
    webhook = Webhook(name_servers, OLD)
    for _ in range(2):
        await webhook.zone.refresh()
    webhook.rrsets.clear()
    with pytest.raises(ProviderError, match="incomplete listing"):
        await webhook.zone.refresh()
    assert KEY in webhook.zone.rrsets


async def test_own_deletion_is_believed_at_once_but_not_after_a_restart() -> None:
    webhook = Webhook(OLD)
    for zone, expected in ((webhook.zone, set()), (Webhook().zone, {KEY})):
        if zone is webhook.zone:
            await zone.write([edit(OLD, None)])
        await zone.refresh()
        await WebhookBackend(zone, lambda: NOW).list_records(ZONE, [(OLD.id,)])
        assert zone.history.unverified == expected


@pytest.mark.parametrize("stale", [edit(None, OLD), edit(None, NEW), edit(NEW, None)])
async def test_write_is_not_sent_if_the_record_set_has_changed(stale: Edit) -> None:
    webhook = Webhook(OLD)
    with pytest.raises(ChangeRejectedError) as raised:
        await webhook.zone.write([stale])
    assert (raised.value.kind, webhook.writes) == (Rejection.STALE, [])


async def test_partly_applied_batch_is_sorted_out_by_listing() -> None:
    webhook, good, bad = Webhook(OLD), edit(None, NEW, f"good.{DOMAIN}"), edit(OLD, replace(OLD, ttl_s=5))
    webhook.write_error, webhook.applies = FAILURE, lambda each: each == good
    for batch in ([good, bad], [bad], [edit(OLD, None)]):
        with pytest.raises(ChangeRejectedError) as raised:
            await webhook.zone.write(batch)
        assert raised.value.kind is Rejection.UNSPECIFIC
    await webhook.zone.write([good])
    assert len(webhook.writes) == 3
    webhook.applies = lambda each: True
    await webhook.zone.write([bad])


async def test_outcome_is_unknown_if_a_change_may_have_been_sent() -> None:
    webhook = Webhook()
    webhook.write_error = FAILURE
    for errors, is_unknown in (
        ([NoResponseError("")], False),
        ([None, ProviderError("")], True),
        ([ProviderError("")], True),
    ):
        webhook.list_errors = list(errors)
        with pytest.raises(ProviderError) as raised:
            await webhook.zone.write([edit(None, NEW)])
        assert raised.value.outcome_unknown == is_unknown


async def test_record_set_that_breaks_the_adjustment_fails_alone() -> None:
    webhook, items = Webhook(), [item(name=each) for each in ("a", "bad", "c")]
    backend = WebhookBackend(webhook.zone, lambda: NOW)
    assert [bool(each.error) for each in await backend.adjust(items)] == [False, True, False]
    webhook.write_error = FAILURE
    with pytest.raises(RequestFailedError):
        await backend.adjust(items)


@pytest.mark.parametrize("label", ["_dnsweaver-state", "_dnsweaver.www"])
async def test_missing_ownership_record_stops_ownership_reads(label: str) -> None:
    name = Fqdn(f"{label}.{DOMAIN}")
    webhook = Webhook(rrset("TXT", "theirs", name=name), OLD)
    backend = WebhookOwnershipBackend(webhook.zone)
    await webhook.zone.refresh()
    with pytest.raises(ConflictError):
        await backend.add_txt(name, b"ours", ())
    del webhook.rrsets[KEY]
    await backend.add_txt(name, b"ours", [b"theirs"])
    assert await backend.read_txt(name) == (b"ours", b"theirs")
    await backend.add_txt(name, b"ours", ())
    await backend.delete_txt(name, b"absent")
    assert len(webhook.writes) == 1

    webhook.rrsets.clear()
    await webhook.zone.refresh()
    with pytest.raises(UnavailableError):
        await backend.list_states(())


async def test_ownership_records_never_replace_a_routing_policy() -> None:
    webhook = Webhook(rrset("TXT", raw=wire("TXT", "a", setIdentifier="blue")))
    await webhook.zone.refresh()
    with pytest.raises(RejectedError):
        await WebhookOwnershipBackend(webhook.zone).add_txt(Fqdn(WWW), b"ours", ())


@asynccontextmanager
async def http_client(status: int | None, body: bytes = b"") -> AsyncIterator[WebhookClient]:
    """Connect to a server that gives one response to everything, or none if `status` is None."""
    done = asyncio.Event()

    async def handle(request: web.BaseRequest) -> web.Response:
        if status is None:
            await done.wait()
        return web.Response(status=status or 204, body=body, headers={"Location": "/elsewhere"})

    server = web.Server(handle)
    listener = await asyncio.get_running_loop().create_server(server, "127.0.0.1", 0)
    async with listener, aiohttp.ClientSession() as session:
        port = listener.sockets[0].getsockname()[1]
        fields = {"url": f"http://127.0.0.1:{port}/", "timeout_seconds": 60.0 if status else 0.05}
        yield WebhookClient(session, ENDPOINT.model_copy(update=fields))
        done.set()
    await server.shutdown(1.0)  # Closing the listener leaves its connections open.


@pytest.mark.parametrize(
    ("status", "error"),
    [(None, NoResponseError), (500, RequestFailedError), (504, NoResponseError), (307, NoResponseError)],
)
async def test_failed_write_has_an_unknown_outcome(status: int | None, error: type[ProviderError]) -> None:
    async with http_client(status, b"secret") as client:
        with pytest.raises(error) as raised:
            await client.apply([])
    assert raised.value.outcome_unknown
    assert "secret" not in raised.value.message


@pytest.mark.parametrize("body", [b"", b"{}", b'[{"dnsName": "a"', b"[null]", b"[" + b" " * 100 + b"]"])
async def test_malformed_listing_is_not_an_empty_zone(body: bytes, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.providers.webhook.client.MAX_RESPONSE_BYTES", 100)
    async with http_client(200, body) as client:
        with pytest.raises(ProviderError):
            await client.list_records()


async def test_null_is_an_empty_listing() -> None:
    async with http_client(200, b"null") as client:
        assert (await client.list_records(), await client.get_filter()) == ([], DomainFilter())


def test_annotations_become_properties() -> None:
    annotated = parse_annotations({f"{PREFIXES[0]}webhook-dns-tier": "a"}, COMMON_NAMES).options
    assert parse_settings([("webhook/dns-tier", "a")], OPTION_NAMES).options == annotated
    other = parse_annotations({f"{PREFIXES[0]}webhook-dns-tier": "0", f"{PREFIXES[0]}ttl": "5"}, COMMON_NAMES).options
    targets = [{"type": "IPAddress", "value": "192.0.2.1"}]
    request = {"hostname": WWW, "name": "www", "zone": {"domainName": DOMAIN}, "targets": targets}
    expected = {"providerSpecific": [{"name": "webhook/dns-tier", "value": "a"}]}
    for options, ttl_s, converted in ((merge_options([other, annotated]), 5, expected), (None, 300, None)):
        fragments = convert_endpoint(ConversionInput.model_validate({**request, "options": options}))
        assert isinstance(fragments, tuple)
        assert [(each.ttl, each.options) for each in fragments] == [(ttl_s, converted)]
    assert parse_annotations({f"{PREFIXES[0]}webhook-tier": "a"}, {"target"}).ignored


@pytest.mark.parametrize(
    ("annotations", "problem"),
    [
        ({f"{PREFIXES[0]}webhook-tier": "a" * 513}, "too long"),
        ({f"{PREFIXES[0]}webhook-{number}": "a" for number in range(17)}, "limit of 16"),
        ({f"{prefix}webhook-tier": prefix for prefix in PREFIXES}, "conflicts"),
    ],
)
def test_invalid_property_annotation_freezes_the_records(annotations: dict[str, str], problem: str) -> None:
    (blocker,) = parse_annotations(annotations, COMMON_NAMES).options.unusable or ()
    assert problem in blocker.message
