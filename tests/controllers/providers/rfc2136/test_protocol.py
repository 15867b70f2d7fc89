"""Messages, hostile responses and name server checks. `tests/conformance` runs the provider against real servers."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, closing
from typing import Any

import dns.flags
import dns.message
import dns.rcode
import dns.rdatatype
import dns.rrset
import pytest

from controllers.api.condition import ConditionResult, Reason
from controllers.probe.address import Address, parse_server
from controllers.probe.answer import TIMED_OUT, Answer, Question
from controllers.providers.rfc2136.client import AccessDeniedError, LostUpdateError, Primary, PrimaryClient
from controllers.providers.rfc2136.codec import build_update
from controllers.providers.rfc2136.contract import evaluate_parameters
from controllers.providers.rfc2136.identity.resource import validate_spec
from controllers.providers.rfc2136.name_servers import find_unserved, is_served
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, ProviderError, Rejection
from controllers.providers.shared.lifecycle.model import Listing
from controllers.providers.shared.lifecycle.rrset import Edit
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType
from tests.controllers.providers.rfc2136.servers import KEY
from tests.controllers.providers.shared.lifecycle.fake import DOMAIN
from tests.controllers.providers.shared.lifecycle.rrsets import WWW, item, rrset
from tests.support.name_servers import HOST

SOA = dns.rrset.from_text(f"{DOMAIN}.", 60, "IN", "SOA", "ns. hostmaster. 1 1 1 1 1")
type Script = Callable[[dns.message.Message], list[bytes]]


def record(rdtype: str, text: str, ttl_s: int = 60, name: str = WWW) -> dns.rrset.RRset:
    return dns.rrset.from_text(f"{name}.", ttl_s, "IN", rdtype, text)


def respond(
    query: dns.message.Message, *parts: list[dns.rrset.RRset], rcode: str = "NOERROR", unsigned: int | None = None
) -> list[bytes]:
    """Return one authoritative message for each part, all signed except the one at index `unsigned`."""
    wires, context = [], None
    for index, part in enumerate(parts or [[]]):
        reply = dns.message.make_response(query)
        reply.flags |= dns.flags.AA
        reply.set_rcode(dns.rcode.from_text(rcode))
        reply.answer = part
        if index == unsigned:
            reply.tsig = None
        wires.append(reply.to_wire(multi=True, tsig_ctx=context))
        if index != unsigned:
            context = reply.tsig_ctx
        elif context is not None:
            context.update(wires[-1])
    return wires


@asynccontextmanager
async def scripted(script: Script) -> AsyncIterator[PrimaryClient]:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            wire = await reader.readexactly(int.from_bytes(await reader.readexactly(2), "big"))
            for each in script(dns.message.from_wire(wire, keyring=KEY)):
                writer.write(len(each).to_bytes(2, "big") + each)

    async with await asyncio.start_server(serve, HOST, 0) as server:
        yield PrimaryClient(Primary(ObjectKey("dns", "id"), Address(*server.sockets[0].getsockname()), KEY), DOMAIN)


async def test_transfer_joins_record_sets_across_messages() -> None:
    parts = [SOA, record("A", "192.0.2.2")], [record("TXT", "a", name=WWW.upper())], [record("A", "192.0.2.1"), SOA]
    async with scripted(lambda query: respond(query, *parts, unsigned=1)) as client:
        assert await client.transfer() == [rrset("A", "192.0.2.1", "192.0.2.2"), rrset("TXT", "a")]


async def test_compressed_names_in_opaque_types_are_expanded() -> None:
    question_name = "c00c"
    mailbox = record("MB", rf"\# 4 0161{question_name}")
    async with scripted(lambda query: respond(query, [SOA, mailbox, SOA])) as client:
        assert await client.transfer() == [rrset("MB", f"a.{DOMAIN}.")]


@pytest.mark.parametrize(
    ("script", "error"),
    [
        (lambda query: respond(query, [SOA, record("A", "192.0.2.1")]), "no valid response"),
        (lambda query: respond(query, [SOA], [SOA], unsigned=0), "TSIG"),
        (lambda query: respond(query, [SOA], [SOA], unsigned=1), "TSIG"),
        (lambda query: respond(query, rcode="SERVFAIL", unsigned=0), "SERVFAIL"),
        (lambda query: respond(query, rcode="REFUSED"), "refused to transfer"),
        (lambda query: respond(dns.message.make_query(DOMAIN, "AXFR", id=query.id ^ 1)), "no valid response"),
    ],
)
async def test_incomplete_or_unauthenticated_transfer_is_an_error(script: Script, error: str) -> None:
    async with scripted(script) as client:
        with pytest.raises(ProviderError, match=error):
            await client.transfer()


@pytest.mark.parametrize("limit", ["MAX_TRANSFER_RECORDS", "MAX_TRANSFER_BYTES"])
async def test_transfer_is_bounded(limit: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(f"controllers.providers.rfc2136.client.{limit}", 0)
    async with scripted(lambda query: respond(query, [SOA, record("A", "192.0.2.1"), SOA])) as client:
        with pytest.raises(ProviderError, match="exceed"):
            await client.transfer()


async def test_zone_is_missing_only_if_the_server_is_not_authoritative() -> None:
    def notauth_then(*answer: dns.rrset.RRset, rcode: str = "NOERROR", unsigned: int | None = None) -> Script:
        return lambda query: (
            respond(query, rcode="NOTAUTH")
            if query.question[0].rdtype == dns.rdatatype.AXFR
            else respond(query, list(answer), rcode=rcode, unsigned=unsigned)
        )

    for script in (notauth_then(rcode="REFUSED"), notauth_then(rcode="NXDOMAIN")):
        async with scripted(script) as client:
            assert await client.transfer() is None
    for script, error in (
        (notauth_then(SOA), "refused"),
        (notauth_then(rcode="SERVFAIL"), "SERVFAIL"),
        (notauth_then(rcode="NOTAUTH", unsigned=0), "TSIG key"),
    ):
        async with scripted(script) as client:
            with pytest.raises(ProviderError, match=error):
                await client.transfer()


@pytest.mark.parametrize(
    ("rcode", "kind", "reason"),
    [
        ("NXRRSET", Rejection.STALE, Reason.PROVIDER_CONFLICT),
        ("REFUSED", Rejection.UNSPECIFIC, Reason.PROVIDER_ACCESS_DENIED),
        ("SERVFAIL", Rejection.UNSPECIFIC, Reason.PROVIDER_INVALID_REQUEST),
    ],
)
async def test_rejected_update(rcode: str, kind: Rejection, reason: Reason) -> None:
    async with scripted(lambda query: respond(query, rcode=rcode)) as client:
        with pytest.raises(ChangeRejectedError) as raised:
            await client.update(build_update(DOMAIN, []))
    assert (raised.value.kind, raised.value.reason) == (kind, reason)


async def test_response_may_echo_the_update() -> None:
    def echo(query: dns.message.Message) -> list[bytes]:
        reply = dns.message.make_response(query)
        reply.sections[1:3] = query.sections[1:3]
        return [reply.to_wire()]

    async with scripted(echo) as client:
        await client.update(build_update(DOMAIN, [Edit(WWW, RecordType.A, rrset("A", "192.0.2.1"), None)]))


async def test_update_has_an_unknown_outcome_only_once_it_is_sent() -> None:
    async with scripted(lambda query: respond(query, rcode="NOTAUTH")) as client:
        with pytest.raises(AccessDeniedError):
            await client.update(build_update(DOMAIN, []))
    async with scripted(lambda query: []) as client:
        with pytest.raises(LostUpdateError):
            await client.update(build_update(DOMAIN, []))
    with pytest.raises(ProviderError, match="Cannot connect") as raised:
        await client.update(build_update(DOMAIN, []))
    assert not raised.value.outcome_unknown


def test_replacement_is_one_message_that_requires_the_listed_records() -> None:
    edits = [
        Edit(WWW, RecordType.CNAME, None, rrset("CNAME", "example.net.")),
        Edit(WWW, RecordType.A, rrset("A", "192.0.2.1"), None),
    ]
    update = dns.message.from_wire(build_update(DOMAIN, edits).to_wire())
    prerequisites, changes = (
        [each.to_text().removeprefix(f"{WWW}. ") for each in part] for part in update.sections[1:3]
    )
    absent = [f"NONE {each}" for each in ("CNAME", "AAAA", "TXT", "MX", "CAA", "NS")]
    assert sorted(prerequisites) == sorted(["0 IN A 192.0.2.1", *absent])
    assert changes == ["ANY A", "60 IN CNAME example.net."]


def reply_with(section: str, found: dns.rrset.RRset, *, authoritative: bool = True) -> dns.message.Message:
    reply = dns.message.make_response(dns.message.make_query(WWW, "A"))
    getattr(reply, section).append(found)
    if authoritative:
        reply.flags |= dns.flags.AA
    return reply


@pytest.mark.parametrize(
    ("reply", "expected"),
    [
        (reply_with("answer", record("A", "192.0.2.1")), True),
        (reply_with("additional", record("A", "192.0.2.1"), authoritative=False), True),
        (reply_with("answer", record("A", "192.0.2.1"), authoritative=False), False),
        (reply_with("answer", record("A", "192.0.2.2")), False),
        (reply_with("answer", record("A", "192.0.2.1", ttl_s=61)), False),
        (reply_with("answer", record("A", "192.0.2.1", name="target.test")), False),
    ],
)
def test_record_is_served_only_in_an_authoritative_answer_or_as_glue(
    reply: dns.message.Message, expected: bool
) -> None:
    assert is_served(reply, item().desired) == expected


class Network:
    """Answers with the address that each server has for `www`. Other servers are silent."""

    def __init__(self, served: dict[str, str]) -> None:
        self._served = served

    async def query(
        self, server: Address, question: Question, timeout_s: float, *, recursion: bool = False
    ) -> dns.message.Message | Answer:
        address = self._served.get(server.host)
        return TIMED_OUT if address is None else reply_with("answer", record("A", address))


@pytest.mark.parametrize(
    ("served", "problem"),
    [
        ({"127.0.0.2": "192.0.2.1"}, None),
        ({"127.0.0.2": "192.0.2.1", "::1": "192.0.2.9"}, "does not answer"),
        ({}, "does not respond"),
    ],
)
async def test_addresses_of_name_servers_are_found_in_the_zone(served: dict[str, str], problem: str | None) -> None:
    server = f"ns.{DOMAIN}"
    glue = rrset("A", "127.0.0.2", name=server), rrset("AAAA", "::1", name=server), rrset("TXT", "a", name=server)
    listing = Listing([rrset("NS", f"{server}.", name=DOMAIN), rrset("A", "127.0.0.9", name=DOMAIN), *glue])
    unserved = await find_unserved(Network(served), {server: parse_server(server)}, listing, DOMAIN, [item()])
    assert [f"{server} {problem}" in each for each in unserved.values()] == ([] if problem is None else [True])


@pytest.mark.parametrize(
    ("server", "tsig", "fields"),
    [
        ("ns.example.com:5353", {"keyName": "DNS-API."}, []),
        ("udp://ns", {}, ["spec.server"]),
        ("192.0.2.1", {"keyName": ""}, ["spec.tsig.keyName"]),
        ("192.0.2.1", {"algorithm": "hmac-md5"}, ["spec.tsig.algorithm"]),
    ],
)
def test_identity_validation(server: str, tsig: dict[str, Any], fields: list[str]) -> None:
    spec = {"server": server, "tsig": {"keyName": "key", "secretRef": {"name": "tsig", "key": "secret"}, **tsig}}
    assert [each.field for each in validate_spec({"spec": spec}, None)] == fields


@pytest.mark.parametrize(
    ("spec", "fields"),
    [
        ({"unsigned": True}, []),
        ({}, ["spec.tsig"]),
        ({"unsigned": False}, ["spec.tsig"]),
        ({"unsigned": "true"}, ["spec.tsig"]),
        ({"unsigned": True, "tsig": {"keyName": "key"}}, ["spec.tsig"]),
    ],
)
def test_unsigned_requests_need_an_explicit_choice(spec: dict[str, Any], fields: list[str]) -> None:
    assert [each.field for each in validate_spec({"spec": {"server": "192.0.2.1", **spec}}, None)] == fields


@pytest.mark.parametrize("parameters", [{"nameServers": ["ns:0"]}, {"zoneDeletionPolicy": "Delete"}])
def test_invalid_parameters_are_rejected(parameters: dict[str, Any]) -> None:
    result = evaluate_parameters(parameters)
    assert isinstance(result, ConditionResult)
    assert next(iter(parameters)) in result.message
