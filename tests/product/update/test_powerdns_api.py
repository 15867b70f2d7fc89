"""The PowerDNS API of `dns-api up`: every route with every kind of key, and the effects of a PATCH."""

import asyncio
import io
import json
from base64 import b64encode
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from itertools import product as combinations
from typing import Any
from unittest import mock

import aiohttp
import pytest
from yarl import URL

from controllers.api.group import DESCRIPTION, NAMESPACES, RECORD_SETS, SECRETS, ZONES
from controllers.api.switches import UPDATE_URL_ANNOTATION
from controllers.api.update_key import KEY_ANNOTATION, UPDATE_KEYS
from controllers.apps.update.powerdns import ROUTES
from controllers.apps.update.writer import Transaction
from dns_api.standalone.up.config import SYSTEM_NAMESPACE
from lib.kube.errors import Forbidden
from tests.product.claim import ZONE, claim
from tests.product.conftest import new_harness
from tests.product.harness import Harness, condition
from tests.product.product import Up
from tests.product.run import Products
from tests.product.update.client import key_manifests
from tests.support.objects import zone
from tools.control_plane import binary_dir

pytestmark = [
    pytest.mark.slow,
    pytest.mark.skipif(binary_dir() is not None, reason="The listener is an option of `dns-api up`."),
]

SERVER = "/api/v1/servers/localhost"
SEARCH = f"{SERVER}/search-data"
PASSWORD, ROUTER_PASSWORD = "the-password-of-a-script", "the-password-of-a-router"


@pytest.fixture
def product(products: Products) -> Iterator[Up]:
    with products.run("--dyndns=127.0.0.1:0") as product:
        yield product


@dataclass(frozen=True, slots=True)
class Api:
    url: str
    domain: str
    key: str

    async def call(self, method: str, path: str = "", body: object = None) -> tuple[int, Any]:
        """Return the status and the parsed body. A `path` without a leading slash continues that of the zone."""
        target = path if path.startswith("/") else f"{SERVER}/zones/{self.domain}.{path}"
        url, headers = URL(self.url + target, encoded=True), {"X-API-Key": self.key}
        data = b"" if body is None else json.dumps(body).encode()
        async with aiohttp.request(method, url, data=io.BytesIO(data), headers=headers) as response:
            text = await response.text()
        parsed = json.loads(text) if text else None
        assert response.ok or (response.content_type, list(parsed or ())) == ("application/json", ["error"])
        return response.status, parsed

    def rrset(self, line: str) -> dict[str, Any]:
        """Convert `NAME TYPE` to a DELETE, and `NAME TYPE CONTENT,...` to a REPLACE."""
        name, kind, *contents = line.split(maxsplit=2)
        target = {"name": f"{name}.{self.domain}.".removeprefix("@."), "type": kind}
        if not contents:
            return {**target, "changetype": "DELETE"}
        records = [{"content": each} for each in contents[0].split(",")]
        return {**target, "changetype": "REPLACE", "ttl": 60, "records": records}

    async def patch(self, *lines: str) -> int:
        return (await self.call("PATCH", body={"rrsets": list(map(self.rrset, lines))}))[0]

    async def rejection(self, *lines: str) -> str:
        status, body = await self.call("PATCH", body={"rrsets": list(map(self.rrset, lines))})
        assert status == 422
        return str(body["error"])

    async def read(self, query: str = "") -> dict[str, str]:
        """Return the contents by `NAME TYPE`."""
        status, body = await self.call("GET", query)
        assert status == 200
        found = {}
        for each in body["rrsets"]:
            name = each["name"].removesuffix(f"{self.domain}.").removesuffix(".") or "@"
            found[f"{name} {each['type']}"] = ",".join(record["content"] for record in each["records"])
        return found

    async def search(self, query: str) -> set[str]:
        """Return the `NAME TYPE` of the records that a search finds."""
        status, body = await self.call("GET", f"{SEARCH}?object_type=record&q={query}")
        assert status == 200
        return {f"{each['name'].removesuffix(f'{self.domain}.')[:-1] or '@'} {each['type']}" for each in body}


def passwords(api: str = PASSWORD) -> dict[str, str]:
    return {"api-password": b64encode(api.encode()).decode(), "password": b64encode(ROUTER_PASSWORD.encode()).decode()}


async def create_api(harness: Harness, name: str = "key", **spec: Any) -> Api:
    spec = {"powerdns": {}, "requestsPerSecond": 1000, **spec}
    _, secret, key = key_manifests(harness.namespace, name, **{k: v for k, v in spec.items() if v is not None})
    secret["data"] |= passwords()
    await harness.client.create(SECRETS, secret)
    await harness.client.create(UPDATE_KEYS, key)
    await harness.until_exists(UPDATE_KEYS, name, lambda obj: condition(obj, "Accepted") is not None)
    system = await harness.client.get(NAMESPACES, name=SYSTEM_NAMESPACE)
    url = system["metadata"]["annotations"][UPDATE_URL_ANNOTATION]
    return Api(url, harness.domain, f"{name}.{harness.namespace}:{PASSWORD}")


DYNAMIC = frozenset({"www A", "www TXT", "a.lan A", "_acme-challenge TXT"})
STATIC, TENANTS = frozenset({"static A", "private.app A"}), frozenset({"shop.app A"})
EXISTING = DYNAMIC | STATIC | TENANTS
ABSENT = frozenset({"new A", "new.app A", "new.lan TXT"})
HEADER = frozenset({"@ SOA", "@ NS"})
VALUES = {"A": "192.0.2.{}", "TXT": '"{}"', "NS": "ns{}.example.net.", "SOA": "a. b. {} 1 1 1 1"}


@dataclass(frozen=True, slots=True)
class Kind:
    """A kind of key, and what it can do.

    Attributes:
        status: The status of every request, if the key can do nothing.
        zone_status: The status of every request for the zone, if the key can only describe the server.
    """

    spec: dict[str, Any] = field(default_factory=dict)
    reads: frozenset[str] = frozenset()
    writes: frozenset[str] = frozenset()
    namespace: str = "owner"
    status: int = 0
    zone_status: int = 0


def scoped(reads: set[str], new: set[str], **spec: Any) -> Kind:
    return Kind(spec, frozenset(reads), frozenset((reads & DYNAMIC) | new))


KINDS = {
    "whole-zone": Kind({}, EXISTING, DYNAMIC | ABSENT),
    "names": scoped({"a.lan A"}, {"new.lan TXT"}, names=["*.lan"]),
    "types": scoped({"www TXT", "_acme-challenge TXT"}, {"new.lan TXT"}, types=["TXT"]),
    "names-and-types": scoped({"www A", "static A"}, set(), names=["www", "static"], types=["A"]),
    "acme": scoped({"_acme-challenge TXT"}, set(), names=["_acme-challenge", "_acme-challenge.*"], types=["TXT"]),
    "tenant": Kind({}, TENANTS, TENANTS | {"new.app A"}, namespace="tenant"),
    "no-grant": Kind(namespace="stranger", zone_status=422),
    "other-zone": Kind({"zoneRef": {"name": ZONE}}, namespace="stranger", zone_status=404),
    "tsig-only": Kind({"powerdns": None}, status=401),
    "router": Kind({"dyndns": {}}, status=401),
    "wrong-password": Kind(status=401),
    "no-key": Kind(status=401),
    "rotated": Kind(status=401),
    "revoked": Kind(status=401),
    # This one is last, because the RecordSets that it adopts become dynamic.
    "adopting": Kind({"adopt": True}, EXISTING, DYNAMIC | STATIC | ABSENT),
}
UNSUPPORTED = [
    ("POST", f"{SERVER}/zones"),
    *((method, f"{SERVER}/zones/{{zone}}") for method in ("PUT", "DELETE", "POST")),
    *(("GET", f"{SERVER}/zones/{{zone}}/{each}") for each in ("export", "cryptokeys/1", "metadata")),
    *(("GET", f"{SERVER}/{each}") for each in ("config", "statistics", "tsigkeys")),
]


def with_value(target: str, number: int) -> str:
    return f"{target} {VALUES[target.split()[1]].format(number)}"


async def create_kind(name: str, harnesses: dict[str, Harness]) -> Api:
    kind, owner = KINDS[name], harnesses["owner"]
    harness, spec = harnesses[kind.namespace], {"zoneRef": {"namespace": owner.namespace, "name": ZONE}, **kind.spec}
    api = replace(await create_api(harness, name, **spec), domain=owner.domain)
    if name in ("rotated", "revoked"):
        assert (await api.call("GET"))[0] == 200  # The password is now cached.
    if name == "rotated":
        patch = {"data": passwords("another-password-of-a-script")}
        await harness.client.patch_merge(SECRETS, patch, namespace=harness.namespace, name=name)
    elif name == "revoked":
        await harness.delete(UPDATE_KEYS, name)
    keys = {"router": api.key.replace(PASSWORD, ROUTER_PASSWORD), "wrong-password": f"{api.key}x", "no-key": ""}
    return replace(api, key=keys.get(name, api.key))


async def check_routes(api: Api, kind: Kind, other_domain: str) -> None:
    for method, route in [*ROUTES, *UNSUPPORTED]:
        body: object = {"rrsets": []} if method == "PATCH" else None
        status, reply = await api.call(method, route.format(zone=f"{api.domain}.") + "?q=*", body)
        allowed = 422 if (method, route) in UNSUPPORTED else 204 if body else 200
        if "{zone}" in route or (route in (f"{SERVER}/zones", SEARCH) and kind.zone_status == 422):
            allowed = kind.zone_status or allowed
        assert status == (kind.status or allowed), (method, route)
        if (status, route) == (200, f"{SERVER}/zones"):
            assert [each["name"] for each in reply] == [f"{other_domain if kind.zone_status else api.domain}."]
        if "{zone}" in route and not kind.zone_status:
            existing, missing = [
                await api.call(method, route.format(zone=each), body) for each in (other_domain, "no.")
            ]
            assert (existing[0], existing) == (kind.status or 404, missing), (method, route)


async def test_each_key_can_do_exactly_what_its_scope_says(product: Up, harness: Harness) -> None:
    tenant, stranger = [await new_harness(product, harness.client) for _ in range(2)]
    harnesses = {"owner": harness, "tenant": tenant, "stranger": stranger}
    await stranger.set_up()
    await harness.set_up(*(claim(*each.split(), "192.0.2.1") for each in sorted(STATIC)))
    granting = zone(harness.domain)
    selector = {"matchLabels": {"kubernetes.io/metadata.name": tenant.namespace}}
    records = [{"name": {"pattern": ".*app"}, "types": ["A"]}]
    granting["spec"]["allowedRecordSets"] = [{"namespaces": {"selector": selector}, "records": records}]
    await harness.apply(granting)
    await harness.until_programmed(ZONES, ZONE)
    observer = await create_api(harness)
    assert await observer.patch(*(with_value(each, 1) for each in sorted(DYNAMIC))) == 204
    shop = await create_api(tenant, zoneRef={"namespace": harness.namespace, "name": ZONE})
    shop = replace(shop, domain=harness.domain)
    assert await shop.patch(*(with_value(each, 1) for each in TENANTS)) == 204
    existing = (await observer.call("GET", f"?rrset_name=private.app.{harness.domain}"))[1]["rrsets"][0]
    right_guess = await shop.call("PATCH", body={"rrsets": [{**existing, "changetype": "REPLACE"}]})
    assert right_guess == (422, {"error": await shop.rejection("private.app A 192.0.2.66")})
    targets = sorted(EXISTING | ABSENT | HEADER)

    def served(target: str) -> set[str]:
        return {str(rdata) for rrset in harness.query(*target.split()).answer for rdata in rrset}

    for name, kind in KINDS.items():
        api = await create_kind(name, harnesses)
        await check_routes(api, kind, stranger.domain)
        denied = kind.status or kind.zone_status
        if not denied:
            assert (await api.read()).keys() == kind.reads | HEADER, name
            assert await api.search("*") == kind.reads | HEADER, name
            for target in targets:
                label, rdtype = target.split()
                found = await api.read(f"?rrset_name={api.rrset(target)['name']}&rrset_type={rdtype}")
                assert found.keys() == {target} & (kind.reads | HEADER), (name, label)

        forbidden = [each for each in targets if each not in kind.writes]
        before = await observer.read()
        for target, value in combinations(forbidden, (True, False)):
            if value or target not in ABSENT:
                # An allowed change in the same request must not be applied either.
                lines = [with_value(each, 2) for each in sorted(kind.writes)[:1]]
                lines.append(with_value(target, 2) if value else target)
                assert await api.patch(*lines) == (denied or 422), (name, lines)
        assert await observer.read() == before, name

        writable = sorted(kind.writes)
        for target in writable:
            assert await api.patch(with_value(target, 2)) == 204, (name, target)
            assert served(target) == {with_value(target, 2).split()[-1]}
        if writable:
            assert await api.patch(*writable) == 204, name
            assert not any(map(served, writable))
            assert await api.patch(*(with_value(each, 1) for each in writable if each in EXISTING)) == 204


async def test_patch_is_applied_exactly_or_not_at_all(harness: Harness) -> None:
    await harness.set_up()
    api = await create_api(harness, maxRecords=4)
    lines = ("www A 192.0.2.1,192.0.2.2", "link CNAME Example.NET.", f'@ TXT "{"k" * 300}"')
    assert await api.patch(*lines) == 204
    before, stored = await api.read(), (await harness.client.list(RECORD_SETS, namespace=harness.namespace)).items
    assert {" ".join(each) for each in before.items()} > set(lines)
    assert {each["metadata"]["annotations"][KEY_ANNOTATION] for each in stored} == {"key"}

    # A dynamic update would skip most of these without an error.
    assert "must be alone" in await api.rejection("@ TXT", "www CNAME example.net.")
    assert "must be alone" in await api.rejection("@ TXT", "link A 192.0.2.1")
    assert "must be alone" in await api.rejection("www A", "new A 192.0.2.1", "new CNAME example.net.")
    assert "only one record" in await api.rejection("link CNAME a.example.net.,b.example.net.")
    for line in ("@ SOA", "@ NS", f"@ NS {before['@ NS']}", f"@ NS {before['@ NS'].split(',')[0]}"):
        assert "ZoneClass" in await api.rejection("www A", line)
    assert "maxRecords" in await api.rejection("new A 192.0.2.1")
    unchanged = [{**each, "changetype": "REPLACE"} for each in (await api.call("GET"))[1]["rrsets"]]
    assert await api.call("PATCH", body={"rrsets": unchanged}) == (204, None)
    assert await api.read() == before, "not even the serial has changed"

    assert await api.patch("www CNAME example.net.", "www A", "absent A") == 204
    harness.assert_answered([claim("www", "CNAME", "example.net")])


async def test_comments_and_spelling_are_returned_as_they_were_sent(harness: Harness) -> None:
    await harness.set_up(claim("static", "A", "192.0.2.1"))
    api, narrow = await create_api(harness), await create_api(harness, "narrow", names=["other"])
    comments = [{"content": "managed", "account": "ipam", "modified_at": 7}]

    async def send(line: str, sender: Api = api, **fields: object) -> int:
        rrset = {**api.rrset(line), "changetype": "REPLACE", **fields}
        return (await sender.call("PATCH", body={"rrsets": [rrset]}))[0]

    async def read(name: str) -> Any:
        return (await api.call("GET", f"?rrset_name=vm.{api.domain}"))[1]["rrsets"][0][name]

    assert await send('vm TXT "a"', ttl=0, comments=comments) == 204
    assert await read("ttl") == 1
    for text in (r'"a\;b"', '"a;b"', f'"{"k" * 255}" "k"'):
        assert await send(f"vm TXT {text}") == 204
        assert ((await api.read())["vm TXT"], await read("comments")) == (text, comments)
    write = Transaction._write

    async def refuse_second(self: Transaction, key: tuple[str, int], *, dry_run: bool = False) -> object:
        if key[0] == "second":
            raise Forbidden("quota")
        return await write(self, key, dry_run=dry_run)

    with mock.patch.object(Transaction, "_write", refuse_second):
        rrsets = [{**api.rrset('vm TXT "b"'), "comments": []}, api.rrset("second A 192.0.2.1")]
        assert (await api.call("PATCH", body={"rrsets": rrsets}))[0] == 422
    assert ((await api.read())["vm TXT"], await read("comments")) == (text, comments)
    for line, sender in (("absent A", api), ("static A", api), ("vm TXT", narrow)):
        assert await send(line, sender, comments=comments) == 422

    assert await send("vm TXT", comments=[{"content": "new"}]) == 204
    assert (await read("comments"))[0]["modified_at"] > 7
    assert [each["object_type"] for each in (await api.call("GET", f"{SEARCH}?q=new"))[1]] == ["comment"]
    listed = (await harness.client.list(RECORD_SETS, namespace=harness.namespace)).items
    (stored,) = (each["metadata"] for each in listed if each["spec"]["name"] == "vm")
    assert stored["annotations"][DESCRIPTION] == "new"
    assert stored["generation"] == 5, "three contents, the refused one and its rollback"
    edit = {"metadata": {"annotations": {DESCRIPTION: "edited"}}}
    await harness.client.patch_merge(RECORD_SETS, edit, namespace=harness.namespace, name=stored["name"])
    assert await read("comments") == [{"content": "edited", "account": "", "modified_at": 0}]
    assert await send("vm TXT", comments=[]) == 204
    assert ((await api.read())["vm TXT"], await read("comments")) == (text, [])


async def test_credential_covers_the_parts_of_its_key_each_with_its_own_scope(harness: Harness) -> None:
    await harness.set_up()
    api = await create_api(harness)
    shared = {"secretRef": {"name": "key"}}
    parts: dict[str, dict[str, Any]] = {
        "part": {**shared, "partOf": "key", "names": ["www"]},
        "other-secret": {"partOf": "key"},
        "unrelated": shared,
        "tsig-only": {**shared, "partOf": "key", "powerdns": None},
    }
    for name, spec in parts.items():
        other = zone(f"{name}.{api.domain}")
        other["metadata"]["name"] = name
        await harness.apply(other)
        await harness.until_programmed(ZONES, name)
        await create_api(harness, name, zoneRef={"name": name}, **spec)
        status = await replace(api, domain=f"{name}.{api.domain}").patch("www A 192.0.2.1")
        assert status == (204 if name == "part" else 404), name
    part = replace(api, domain=f"part.{api.domain}")
    assert {each["name"][:-1] for each in (await api.call("GET", f"{SERVER}/zones"))[1]} == {api.domain, part.domain}
    assert await api.search("www.*") == {"www.part A"}
    assert "outside spec.names" in await part.rejection("mail A 192.0.2.1")
    await create_api(harness, "twin", zoneRef={"name": "part"}, **parts["part"])
    assert "are both for" in await part.rejection("www A")
    assert await api.patch("mail A 192.0.2.1") == 204
    assert [each["name"][:-1] for each in (await api.call("GET", f"{SERVER}/zones"))[1]] == [api.domain]
    for name in ("twin", "part"):
        await harness.delete(UPDATE_KEYS, name)
    assert await part.patch("www A") in (401, 404)
    assert await api.patch("www A 192.0.2.1") == 204


async def test_delegation_or_dname_cannot_take_over_what_the_key_may_not_change(harness: Harness) -> None:
    static = [claim("secret.corp", "A", "192.0.2.1"), claim("static.lab", "A", "192.0.2.1")]
    await harness.set_up(*static)
    one_name = await create_api(harness, "one-name", names=["corp", "free"], types=["*"])
    delegating = await create_api(harness, "delegating", names=["corp", "free", "@"], types=["NS", "DNAME"])
    subtree = await create_api(harness, "subtree", names=["corp", "*.corp", "*.lab"], types=["*"])
    for kind in ("NS", "DNAME"):
        assert "outside spec.names" in await one_name.rejection(f"free {kind} example.net.")
        for api in (delegating, subtree):
            problem = await api.rejection(f"corp {kind} example.net.")
            assert ("would hide" in problem, "secret" in problem) == (True, False)
    assert "secret" not in await delegating.rejection("@ DNAME example.net.")
    assert "would hide" in await subtree.rejection("static.lab NS example.net.")
    assert await one_name.patch("free A 192.0.2.1") == 204
    assert "would hide" in await delegating.rejection("free NS example.net.")
    harness.assert_answered(static)

    assert await one_name.patch("free A") == 204
    assert await delegating.patch("free NS example.net.") == 204
    assert await subtree.patch("ns.child.lab A 192.0.2.1") == 204
    assert await subtree.patch(f"child.lab NS ns.child.lab.{harness.domain}.", "static.lab DNAME example.net.") == 204


async def test_search_and_the_description_of_the_api(harness: Harness) -> None:
    await harness.set_up()
    api = await create_api(harness)
    assert await api.patch("www A 192.0.2.1", "a.www CNAME example.net.", 'text TXT "[w]"') == 204
    expected = {f"WWW.{api.domain}": {"www A"}, "?.www.*": {"a.www CNAME"}, "*.2.1": {"www A"}, "*[w]*": {"text TXT"}}
    assert {query: await api.search(query) for query in expected} == expected
    assert len(await api.search("*&max=2")) == 2
    for query in ("", "q=*&max=0", "q=*&max=x", "q=*&object_type=x", f"q={'*' * 256}"):
        assert (await api.call("GET", f"{SEARCH}?{query}"))[0] == 422
    description = (await api.call("GET", "/api/docs"))[1]
    for path, methods in description["paths"].items():
        route = description["basePath"] + path.format(server_id="localhost", zone_id="{zone}")
        assert {(method.upper(), route) for method in methods} <= ROUTES.keys()


async def test_requests_are_bounded(harness: Harness) -> None:
    await harness.set_up()
    api = await create_api(harness, requestsPerSecond=1)
    assert (await api.call("PATCH", body={"rrsets": [], "padding": "x" * 2**20}))[0] == 413
    assert (await replace(api, key="é").call("GET"))[0] == 400
    assert (await api.call("GET", "/api/v1/servers/other"))[0] == 404
    assert (await api.call("GET", f"{SERVER}/zones/{api.domain.upper().replace('-', '=2D')}"))[0] == 200
    for query in ("?rrsets=no", "?rrset_name=a..b", "?rrset_type=NONE"):
        assert (await api.call("GET", query))[0] == 422
    assert {await api.patch() for _ in range(12)} == {204}, "a client that waits for each response is slowed down"
    assert set(await asyncio.gather(*(api.patch() for _ in range(30)))) == {204, 429}
