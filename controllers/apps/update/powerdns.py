"""The part of the PowerDNS HTTP API that reads a zone and changes its records.

The source is "Built-in Webserver and HTTP API" in the manual of the PowerDNS Authoritative Server. This module only
translates: `ZoneView` decides what a key sees, and a change is an ordinary dynamic update.
"""

import fnmatch
import re
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from http import HTTPStatus
from typing import Any, Final
from urllib.parse import parse_qsl, unquote

import dns.name
import orjson
from dns.rcode import Rcode
from dns.rdatatype import RdataType

from controllers.api.update_key import UpdateKey
from controllers.apps.update.controller import Update
from controllers.apps.update.keys import choose_part
from controllers.apps.update.message import RateLimitedError, RejectedError, relative_name
from controllers.apps.update.plan import Content, RRsetKey, type_name
from controllers.apps.update.powerdns_content import format_content
from controllers.apps.update.powerdns_openapi import OPENAPI
from controllers.apps.update.powerdns_patch import NewComments, order_update, parse_name, parse_patch, parse_type
from controllers.apps.update.view import Scope, UpdateContext, ZoneView
from lib.base import system
from lib.base.fairness import TIME_SLICE_S, FairScheduler
from lib.base.text import format_list
from lib.zonemodel.name import APEX

API_PATH: Final = "/api"
KEY_HEADER: Final = "X-API-Key"
_SERVER_PATH: Final = f"{API_PATH}/v1/servers/localhost"
_ZONE_PATH: Final = f"{_SERVER_PATH}/zones/{{zone}}"
_SERVER: Final = {
    "type": "Server",
    "id": "localhost",
    "daemon_type": "authoritative",
    "version": "4.7.0-dns-api",  # Clients choose their requests by this number.
    "url": _SERVER_PATH,
    "zones_url": f"{_SERVER_PATH}/zones{{/zone}}",
}
_ZONE_DETAILS: Final[Mapping[str, object]] = {
    "api_rectify": False,
    "master_tsig_key_ids": [],
    "slave_tsig_key_ids": [],
    "nsec3narrow": False,
    "nsec3param": "",
    "soa_edit": "",
    "soa_edit_api": "DEFAULT",
}
"""Settings that exist only in PowerDNS, with their defaults. Typed clients require the fields."""
_STATUS_BY_RCODE: Final = {
    Rcode.FORMERR: HTTPStatus.BAD_REQUEST,
    Rcode.NOTAUTH: HTTPStatus.UNAUTHORIZED,
    Rcode.NOTZONE: HTTPStatus.NOT_FOUND,
    Rcode.SERVFAIL: HTTPStatus.SERVICE_UNAVAILABLE,
}
_SOA: Final = (APEX, RdataType.SOA)
_MAX_QUERY_CHARS: Final = 255


@dataclass(frozen=True, slots=True)
class ApiRequest:
    """An HTTP request. `path` and `query` are not decoded, and `client` is the address that it came from."""

    method: str
    path: str
    query: str
    api_key: str = field(repr=False)
    body: bytes = field(repr=False)
    client: str


@dataclass(frozen=True, slots=True)
class ApiResponse:
    """An HTTP status and a body, which is JSON or empty."""

    status: int
    body: bytes = b""

    @classmethod
    def of(cls, value: object) -> ApiResponse:
        return cls(HTTPStatus.OK, orjson.dumps(value))

    @classmethod
    def error(cls, status: int, message: str) -> ApiResponse:
        return cls(status, orjson.dumps({"error": message}))

    @classmethod
    def rejection(cls, error: RejectedError) -> ApiResponse:
        """PowerDNS refuses a change with 422, which is the only status whose message every client shows."""
        if isinstance(error, RateLimitedError):
            return cls.error(HTTPStatus.TOO_MANY_REQUESTS, str(error))
        return cls.error(_STATUS_BY_RCODE.get(error.rcode, HTTPStatus.UNPROCESSABLE_ENTITY), str(error))


@dataclass(frozen=True, slots=True)
class ApiCall:
    """An authenticated request.

    Attributes:
        key: The key that the request names or, after `in_zone`, its part for one zone.
        keys: That key and its parts, by domain.
        confirm: Authenticates the request for one of `keys`, and returns its current state.
        apply: Performs a dynamic update. Both raise RejectedError.
    """

    request: ApiRequest
    key: UpdateKey
    keys: Mapping[str, list[UpdateKey]]
    context: UpdateContext
    scheduler: FairScheduler
    confirm: Callable[[UpdateKey], Awaitable[UpdateKey]]
    apply: Callable[[Update], Awaitable[None]]

    async def run(self) -> ApiResponse:
        """Return the response. Raises RejectedError or KubeError."""
        request, route = self.request, self.request.path
        call = self
        if match := re.fullmatch(rf"{_SERVER_PATH}/zones/([^/]+)(/.*)?", request.path):
            call = await self.in_zone(unquote(match[1].replace("=", "%")).lower().removesuffix("."))
            route = _ZONE_PATH + (match[2] or "")
        if handler := ROUTES.get((request.method, route)):
            return await handler(call)
        # Clients take 404 to mean that an object does not exist, or that its deletion has succeeded.
        is_of_server = request.path.startswith(f"{_SERVER_PATH}/")
        raise RejectedError(
            f"{request.method} {request.path[:200]} is not supported. "
            f"An API key can read its zones below {_SERVER_PATH}/zones, and change their records with PATCH.",
            Rcode.REFUSED if is_of_server else Rcode.NOTZONE,
        )

    def view(self) -> ZoneView:
        return ZoneView(self.context, Scope.of(self.key))

    async def collect[T](self, steps: Iterator[T]) -> list[T]:
        """Run a lazy computation in turns with those of other keys and namespaces. Each step must be of bounded cost."""
        results: list[T] = []
        while True:
            async with self.scheduler.turn(self.key.meta.namespace, self.key.meta.name):
                ends_at = system.monotonic() + TIME_SLICE_S
                for result in steps:
                    results.append(result)
                    if system.monotonic() >= ends_at:
                        break
                else:
                    return results

    def parameter(self, name: str) -> str | None:
        return dict(parse_qsl(self.request.query)).get(name)

    def domains(self) -> list[str]:
        """Return the domains of the key's usable zones. Raises RejectedError with the reason if there are none."""
        unambiguous = [domain for domain, parts in self.keys.items() if len(parts) == 1]
        return sorted(unambiguous) or [self.view().zone.spec.domain_name]

    async def in_zone(self, domain: str) -> ApiCall:
        """Return the call for one of the key's zones. Answer alike for every other, whether or not it exists."""
        if domain not in self.keys:
            raise RejectedError(f"Not Found. The key is for {format_list(self.domains(), 10)}.", Rcode.NOTZONE)
        return replace(self, key=await self.confirm(choose_part(self.keys, domain)))


def _constant(value: object) -> Callable[[ApiCall], Awaitable[ApiResponse]]:
    async def respond(_: ApiCall) -> ApiResponse:
        return ApiResponse.of(value)

    return respond


async def _list_zones(call: ApiCall) -> ApiResponse:
    wanted, zones = _name_parameter(call, "zone"), []
    for domain in call.domains():
        if wanted in (None, dns.name.from_text(domain)):
            view = (await call.in_zone(domain)).view()
            await view.load_header()
            zones.append(_describe_zone(view))
    return ApiResponse.of(zones)


async def _list_cryptokeys(call: ApiCall) -> ApiResponse:
    """List the keys in the status of a signed hosted zone. Clients learn from them whether the zone is signed."""
    view = call.view()
    provider = view.zone.status.provider
    data = provider.data if provider is not None and view.is_hosted else None
    dnssec = (data or {}).get("dnssec") or {}
    return ApiResponse.of([_describe_cryptokey(each, dnssec.get("ds", ())) for each in dnssec.get("keys", ())])


def _describe_cryptokey(key: Mapping[str, Any], ds_records: Iterable[str]) -> dict[str, Any]:
    role = key["role"].lower()
    return {
        "type": "Cryptokey",
        "id": key["tag"],
        "keytype": role,
        "algorithm": key["algorithm"],
        "published": True,
        "active": role == "ksk" or key["state"] == "Active",  # A published KSK always signs.
        "ds": [each for each in ds_records if each.startswith(f"{key['tag']} ")],
    }


async def _get_zone(call: ApiCall) -> ApiResponse:
    with_rrsets = call.parameter("rrsets") or "true"
    if with_rrsets not in ("true", "false"):
        raise RejectedError("The parameter rrsets must be true or false.")
    view = call.view()
    await view.load_header()
    zone = {**_describe_zone(view), **_ZONE_DETAILS}
    if with_rrsets == "true":
        name, code = _name_parameter(call, "rrset_name"), _type_parameter(call, "rrset_type")
        rrsets = await _read_rrsets(call, view, name)
        zone["rrsets"] = [each for each in rrsets if code is None or each["type"] == type_name(code)]
    return ApiResponse.of(zone)


async def _read_rrsets(call: ApiCall, view: ZoneView, name: dns.name.Name | None = None) -> list[dict[str, Any]]:
    """Return what a zone transfer with the key contains, or the part of it at one name."""
    domain = view.zone.spec.domain_name
    return await call.collect(_describe_rrset(*each, domain) for each in _visible_rrsets(view, call.key, name))


def _visible_rrsets(view: ZoneView, key: UpdateKey, name: dns.name.Name | None) -> Iterator[tuple[RRsetKey, Content]]:
    if name in (None, view.origin):
        yield _SOA, view.header[_SOA]
    if name is None:
        yield from view.read_visible(key)
    elif relative := relative_name(name, view.origin):
        yield from view.read_visible(key, [relative])


async def _search(call: ApiCall) -> ApiResponse:
    """Find zones by name, and records and comments by name or content. Names are compared without the final dot."""
    query, limit = call.parameter("q") or "", call.parameter("max") or "100"
    object_type = call.parameter("object_type") or "all"
    if not 0 < len(query) <= _MAX_QUERY_CHARS:
        raise RejectedError(f"The parameter q must have 1 to {_MAX_QUERY_CHARS} characters.")
    if not re.fullmatch("[1-9][0-9]{0,9}", limit):
        raise RejectedError("The parameter max must be a positive number.")
    if object_type not in ("all", "zone", "record", "comment"):
        raise RejectedError("The parameter object_type must be all, zone, record or comment.")
    pattern = re.compile(fnmatch.translate(query.replace("[", "[[]")), re.IGNORECASE)  # Only * and ? are special.
    found: list[dict[str, Any]] = []
    for domain in call.domains():
        if len(found) < int(limit):
            found += await _search_zone(await call.in_zone(domain), pattern, object_type)
    return ApiResponse.of(found[: int(limit)])


async def _search_zone(call: ApiCall, pattern: re.Pattern[str], object_type: str) -> list[dict[str, Any]]:
    view = call.view()
    await view.load_header()
    zone = _describe_zone(view)

    def matches(text: str) -> bool:
        return pattern.match(text.removesuffix(".")) is not None

    def find_in(rrset: Mapping[str, Any]) -> list[dict[str, Any]]:
        shared = {"zone": zone["name"], "zone_id": zone["id"], "name": rrset["name"], "type": rrset["type"]}
        entries = [{"object_type": "record", "ttl": rrset["ttl"], **each} for each in rrset["records"]]
        entries += [{"object_type": "comment", "content": each["content"]} for each in rrset["comments"]]
        wanted = (each for each in entries if object_type in ("all", each["object_type"]))
        return [shared | each for each in wanted if matches(rrset["name"]) or matches(each["content"])]

    found: list[dict[str, Any]] = []
    if object_type in ("all", "zone") and matches(zone["name"]):
        found.append({"object_type": "zone", "name": zone["name"], "zone_id": zone["id"]})
    if object_type != "zone":
        for entries in await call.collect(map(find_in, await _read_rrsets(call, view))):
            found += entries
    return found


async def _patch_zone(call: ApiCall) -> ApiResponse:
    if steps := await call.collect(parse_patch(call.request.body, call.view().origin)):
        comments = {each.rrset: each.comments for each in steps if isinstance(each, NewComments)}
        await call.apply(Update(call.key, [], order_update(steps), exact=True, comments=comments))
    return ApiResponse(HTTPStatus.NO_CONTENT)


ROUTES: Final[Mapping[tuple[str, str], Callable[[ApiCall], Awaitable[ApiResponse]]]] = {
    ("GET", API_PATH): _constant([{"url": f"{API_PATH}/v1", "version": 1}]),
    ("GET", f"{API_PATH}/docs"): _constant(OPENAPI),
    ("GET", f"{API_PATH}/v1"): _constant([{"api_features": [], "server_url": f"{API_PATH}/v1/servers{{/server}}"}]),
    ("GET", f"{API_PATH}/v1/servers"): _constant([_SERVER]),
    ("GET", _SERVER_PATH): _constant(_SERVER),
    ("GET", f"{_SERVER_PATH}/zones"): _list_zones,
    ("GET", f"{_SERVER_PATH}/search-data"): _search,
    ("GET", _ZONE_PATH): _get_zone,
    ("GET", f"{_ZONE_PATH}/cryptokeys"): _list_cryptokeys,
    ("PATCH", _ZONE_PATH): _patch_zone,
    # Clients call these after a change, and fail if they do.
    ("PUT", f"{_ZONE_PATH}/notify"): _constant({"result": "Secondaries are notified of every change."}),
    ("PUT", f"{_ZONE_PATH}/rectify"): _constant({"result": "The zone never needs to be rectified."}),
}
"""The handlers by method and path."""


def _name_parameter(call: ApiCall, parameter: str) -> dns.name.Name | None:
    text = call.parameter(parameter)
    try:
        return None if text is None else parse_name(f"{text.removesuffix('.')}.")
    except ValueError as error:
        raise RejectedError(f"The parameter {parameter} is invalid. {error}") from None


def _type_parameter(call: ApiCall, parameter: str) -> int | None:
    text = call.parameter(parameter)
    try:
        return None if text in (None, "ANY") else parse_type(str(text))
    except ValueError as error:
        raise RejectedError(f"The parameter {parameter} is invalid. {error}") from None


def _describe_zone(view: ZoneView) -> dict[str, Any]:
    name, serial = f"{view.zone.spec.domain_name}.", view.soa[0].serial
    zone_id = re.sub("[^a-z0-9.-]", lambda match: f"={ord(match[0]):02X}", name)
    return {
        "id": zone_id,
        "name": name,
        "url": _ZONE_PATH.format(zone=zone_id),
        "kind": "Native",  # Clients then know that they need not ask for notifications.
        "serial": serial,
        "edited_serial": serial,
        "notified_serial": 0,
        "dnssec": view.is_signed,
        "last_check": 0,
        "masters": [],
        "account": "",
        "catalog": "",
    }


def _describe_rrset(rrset: RRsetKey, content: Content, domain: str) -> dict[str, Any]:
    name, code = rrset
    contents = sorted(each.text or format_content(code, each.rdata) for each in content.values.values())
    return {
        "name": f"{domain}." if name == APEX else f"{name}.{domain}.",
        "type": type_name(code),
        "ttl": content.ttl,
        "records": [{"content": each, "disabled": False} for each in contents],
        "comments": [each._asdict() for each in content.comments],
    }
