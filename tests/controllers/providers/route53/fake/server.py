"""HTTP server for the fake Route 53 and STS, with request recording and fault injection."""

import asyncio
import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any
from urllib.parse import parse_qsl

from aiohttp import web

from lib.base import system
from tests.controllers.providers.route53.fake import xml
from tests.controllers.providers.route53.fake.errors import (
    AwsError,
    Fault,
    FaultInjector,
    FaultKind,
    access_denied,
    prior_request_not_complete,
)
from tests.controllers.providers.route53.fake.identity import Caller, Identities
from tests.controllers.providers.route53.fake.route53 import Route53

START_S = 60.0
STS_NAMESPACE = "https://sts.amazonaws.com/doc/2011-06-15/"
VERSION = "/2013-04-01"
ID = "(?P<id>[A-Za-z0-9]+)"
ROUTES = tuple(
    (method, re.compile(f"{VERSION}{path}/?"), operation)
    for method, path, operation in (
        ("POST", "/hostedzone", "CreateHostedZone"),
        ("GET", f"/hostedzone/{ID}", "GetHostedZone"),
        ("DELETE", f"/hostedzone/{ID}", "DeleteHostedZone"),
        ("GET", "/hostedzone", "ListHostedZones"),
        ("GET", "/hostedzonesbyname", "ListHostedZonesByName"),
        ("GET", f"/hostedzone/{ID}/rrset", "ListResourceRecordSets"),
        ("POST", f"/hostedzone/{ID}/rrset", "ChangeResourceRecordSets"),
        ("GET", f"/change/{ID}", "GetChange"),
        ("GET", f"/tags/hostedzone/{ID}", "ListTagsForResource"),
        ("POST", "/tags/hostedzone", "ListTagsForResources"),
        ("POST", f"/tags/hostedzone/{ID}", "ChangeTagsForResource"),
    )
)
WRITES = frozenset({"CreateHostedZone", "DeleteHostedZone", "ChangeResourceRecordSets", "ChangeTagsForResource"})
EXTERNAL_DNS_ACTIONS = frozenset(
    {"ChangeResourceRecordSets", "ListResourceRecordSets", "ListTagsForResources", "ListHostedZones"}
)
"""The IAM policy of external-dns's AWS tutorial."""


@dataclass(frozen=True, slots=True)
class Call:
    """A recorded request. `code` is the error code, or empty on success."""

    operation: str
    account: str
    zone_id: str
    request: dict[str, Any]
    code: str = ""


class FakeAws:
    def __init__(self) -> None:
        self.route53 = Route53()
        self.identities = Identities()
        self.faults = FaultInjector()
        self.bare_batch_errors = False
        """Whether to return InvalidChangeBatch without an error code, as the API reference shows it."""
        self.allowed_actions: frozenset[str] | None = None
        """The IAM policy of all callers for Route 53. None allows everything."""
        self.calls: list[Call] = []
        self.url = ""
        self.lock = threading.RLock()

    def count(self, *operations: str) -> int:
        """Count the calls of these operations, or of all write operations by default."""
        names = operations or tuple(WRITES)
        return sum(call.operation in names for call in self.calls)

    def handle(self, operation: str, caller: Caller, zone_id: str, query: dict[str, str], body: bytes) -> bytes:
        """Handle a Route 53 request, or raise AwsError."""
        request = xml.read(body) if body else {}
        code = ""
        try:
            if self.allowed_actions is not None and operation not in self.allowed_actions:
                raise access_denied(caller.arn, f"route53:{operation}", f"arn:aws:route53:::hostedzone/{zone_id}")
            with self.lock:
                value = self._dispatch(operation, caller.account, zone_id, query, request)
        except AwsError as error:
            code = error.code
            raise
        finally:
            self.calls.append(Call(operation, caller.account, zone_id, request or dict(query), code))
        return xml.write(f"{operation}Response", value)

    def _dispatch(
        self, operation: str, account: str, zone_id: str, query: dict[str, str], request: dict[str, Any]
    ) -> dict[str, Any]:
        service = self.route53
        match operation:
            case "CreateHostedZone":
                return service.create_hosted_zone(account, request)
            case "GetHostedZone":
                return service.get_hosted_zone(account, zone_id)
            case "DeleteHostedZone":
                return service.delete_hosted_zone(account, zone_id)
            case "ListHostedZones":
                return service.list_hosted_zones(account, query)
            case "ListHostedZonesByName":
                return service.list_hosted_zones_by_name(account, query)
            case "ListResourceRecordSets":
                return service.list_record_sets(account, zone_id, query)
            case "ChangeResourceRecordSets":
                return service.change_record_sets(account, zone_id, request)
            case "GetChange":
                return service.get_change(zone_id)
            case "ListTagsForResource":
                return service.list_tags(account, zone_id)
            case "ListTagsForResources":
                tag_sets = [service.list_tags(account, each)["ResourceTagSet"] for each in request["ResourceIds"]]
                return {"ResourceTagSets": tag_sets}
            case "ChangeTagsForResource":
                return service.change_tags(account, zone_id, request)
        raise AssertionError(operation)


@contextmanager
def serving(fake: FakeAws, host: str = "127.0.0.1") -> Iterator[FakeAws]:
    """Serve the fake from a thread on a free port, and set `fake.url`."""
    loop = asyncio.new_event_loop()
    thread = threading.Thread(target=loop.run_forever, daemon=True)
    thread.start()
    runner = asyncio.run_coroutine_threadsafe(_start(fake, host), loop).result(START_S)
    try:
        yield fake
    finally:
        asyncio.run_coroutine_threadsafe(runner.cleanup(), loop).result(START_S)
        loop.call_soon_threadsafe(loop.stop)
        thread.join(START_S)
        loop.close()


async def _start(fake: FakeAws, host: str) -> web.AppRunner:
    app = web.Application(client_max_size=2**24)
    handler = _Handler(fake)
    app.router.add_route("*", "/{path:.*}", handler.handle)
    runner = web.AppRunner(app, shutdown_timeout=0.1)
    await runner.setup()
    site = web.TCPSite(runner, host, 0)
    await site.start()
    port = runner.addresses[0][1]
    fake.url = f"http://{host}:{port}"
    return runner


class _Handler:
    def __init__(self, fake: FakeAws) -> None:
        self._fake = fake

    async def handle(self, request: web.Request) -> web.StreamResponse:
        body = await request.read()
        operation, zone_id, form = _operation(request, body)
        fault = self._fake.faults.take(operation)
        if fault is not None:
            if fault.fault_kind is FaultKind.SLOW:
                await asyncio.sleep(fault.delay_s)
            elif (response := _immediate_fault(request, fault)) is not None:
                self._fake.calls.append(Call(operation, "", zone_id, {}, fault.fault_kind.value))
                return response
        response = self._respond(request, body, operation, zone_id, form, fault)
        if fault is not None and fault.fault_kind in {FaultKind.CUT_AFTER, FaultKind.HALF_ANSWER}:
            return await _truncate_response(request, response, half=fault.fault_kind is FaultKind.HALF_ANSWER)
        return response

    def _respond(
        self, request: web.Request, body: bytes, operation: str, zone_id: str, form: dict[str, str], fault: Fault | None
    ) -> web.Response:
        identities, sts = self._fake.identities, bool(form)
        try:
            token = request.headers.get("X-Amz-Security-Token")
            caller = identities.authenticate(request.headers.get("Authorization", ""), token)
            if fault is not None and fault.fault_kind is FaultKind.DENIED:
                service = "sts" if sts else "route53"
                raise access_denied(caller.arn, f"{service}:{operation}", f"arn:aws:route53:::hostedzone/{zone_id}")
            if sts:
                with self._fake.lock:
                    action, value = identities.handle(caller, form)
                self._fake.calls.append(Call(action, caller.account, "", dict(form)))
                metadata = {"RequestId": system.token_hex(8)}
                content = {f"{action}Result": value, "ResponseMetadata": metadata}
                return _xml(xml.write(f"{action}Response", content, STS_NAMESPACE))
            answer = self._fake.handle(operation, caller, zone_id, dict(request.query), body)
            return _xml(answer, 201 if operation == "CreateHostedZone" else 200)
        except AwsError as error:
            if self._fake.bare_batch_errors and error.code == "InvalidChangeBatch":
                return _xml(xml.write(error.code, {"Messages": [error.message[1:-1]]}), error.status)
            return _error_response(error, STS_NAMESPACE if sts else xml.NAMESPACE)


def _operation(request: web.Request, body: bytes) -> tuple[str, str, dict[str, str]]:
    if request.method == "POST" and request.path == "/":
        form = dict(parse_qsl(body.decode()))
        return form.get("Action", ""), "", form
    for method, pattern, operation in ROUTES:
        if request.method == method and (found := pattern.fullmatch(request.path)):
            return operation, found.groupdict().get("id", ""), {}
    raise web.HTTPNotFound


def _immediate_fault(request: web.Request, fault: Fault) -> web.Response | None:
    headers = {"Retry-After": fault.retry_after} if fault.retry_after is not None else {}
    match fault.fault_kind:
        case FaultKind.CUT_BEFORE:
            _abort(request)
            return web.Response()
        case FaultKind.THROTTLING:
            return _error_response(AwsError("Throttling", "Rate exceeded", 400), headers=headers)
        case FaultKind.PRIOR_REQUEST:
            return _error_response(prior_request_not_complete(), headers=headers)
        case FaultKind.UNAVAILABLE:
            return _error_response(AwsError("ServiceUnavailable", "Service is unavailable", 503), headers=headers)
        case FaultKind.NO_XML:
            return web.Response(status=502, text="<html><body>Bad Gateway</body></html>", content_type="text/html")
    return None


async def _truncate_response(request: web.Request, response: web.Response, *, half: bool) -> web.StreamResponse:
    if not half:
        _abort(request)
        return web.Response()
    body = response.body if isinstance(response.body, bytes) else b""
    partial = web.StreamResponse(status=response.status, headers={"Content-Length": str(len(body))})
    await partial.prepare(request)
    await partial.write(body[: len(body) // 2])
    _abort(request)
    return partial


def _abort(request: web.Request) -> None:
    transport = request.transport
    if isinstance(transport, asyncio.Transport):
        transport.abort()


def _xml(body: bytes, status: int = 200) -> web.Response:
    headers = {"x-amzn-RequestId": system.token_hex(8)}
    return web.Response(body=body, status=status, content_type="text/xml", headers=headers)


def _error_response(
    error: AwsError, namespace: str = xml.NAMESPACE, headers: dict[str, str] | None = None
) -> web.Response:
    content = {
        "Error": {"Type": "Sender", "Code": error.code, "Message": error.message},
        "RequestId": system.token_hex(8),
    }
    body = xml.write("ErrorResponse", content, namespace)
    return web.Response(body=body, status=error.status, content_type="text/xml", headers=headers or {})
