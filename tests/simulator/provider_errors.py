"""The ways in which each provider's server can refuse one record or one zone, while it serves the others."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final

import dns.message
import pytest
from aiohttp import web
from dns.rcode import Rcode

from tests.controllers.providers.cloudflare.fake.errors import ApiError
from tests.controllers.providers.rfc2136.servers import KEY
from tests.controllers.providers.route53.fake.errors import AwsError
from tests.simulator.cluster import Cluster

_AWS_ERRORS: Final = (
    AwsError("AccessDenied", "Not authorized.", 403),
    AwsError("SomethingNew", "An error that the client does not know.", 400),
    AwsError("InternalFailure", "Failed.", 500),
)
_CLOUDFLARE_ERRORS: Final = (
    ApiError(403, 9109, "Not authorized."),
    ApiError(400, 1004, "Invalid."),
    ApiError(500, 10013, "Failed."),
)
RECORD_ERRORS: Final[dict[str, tuple[Any, ...]]] = {
    "route53": (*_AWS_ERRORS, AwsError("InvalidChangeBatch", "[Invalid.]"), AwsError("InvalidInput", "Invalid.")),
    "cloudflare": (*_CLOUDFLARE_ERRORS, ApiError(400, 81057, "Exists."), ApiError(404, 81044, "Not found.")),
    "rfc2136": (Rcode.REFUSED, Rcode.SERVFAIL, Rcode.FORMERR, Rcode.NXRRSET),
    "webhook": (400, 403, 409, 500, 502),
}
ZONE_ERRORS: Final[dict[str, tuple[Any, ...]]] = {
    "route53": (
        *_AWS_ERRORS,
        AwsError("TooManyHostedZones", "Too many."),
        AwsError("PriorRequestNotComplete", "Busy."),
    ),
    "cloudflare": (*_CLOUDFLARE_ERRORS, ApiError(429, 1118, "Too many zones.")),
    "rfc2136": (Rcode.REFUSED, Rcode.SERVFAIL, Rcode.NOTAUTH),
    "webhook": (401, 429, 500),
}
ZONE_OPERATIONS: Final = {
    "route53": ("create", "read", "change", "delete"),
    "cloudflare": ("create", "read", "change", "delete"),
    "rfc2136": ("read", "change"),
    "webhook": ("change",),  # One request lists all zones.
}

type Refuses = Callable[[str, object], bool]
"""Decides about a request, given its operation and anything whose text has the names in it."""


def is_possible(operation: str, error: object) -> bool:
    """Status 429 for a read is the account's rate limit, which rightly delays every zone."""
    return not (operation == "read" and isinstance(error, ApiError) and error.status == 429)


def is_server_error(error: object) -> bool:
    """Return whether an error leaves the outcome of a request unknown."""
    return error.status >= 500 if isinstance(error, AwsError | ApiError) else error == 502


@contextmanager
def refusing(cluster: Cluster, provider: str, operation: str, error: object, name: str) -> Iterator[list[str]]:
    """Answer one operation with an error if a record or zone has `name` in its name. Yield the refused requests."""
    refused: list[str] = []

    def refuses(requested: str, names: object) -> bool:
        if requested != operation or name not in str(names):
            return False
        refused.append(str(names))
        return True

    install = {"route53": _route53, "cloudflare": _cloudflare, "rfc2136": _rfc2136, "webhook": _webhook}[provider]
    with pytest.MonkeyPatch.context() as patch:
        install(patch, cluster.backends[provider], refuses, error)
        yield refused


def _route53(patch: pytest.MonkeyPatch, backend: Any, refuses: Refuses, error: Any) -> None:
    aws, dispatch = backend._aws, backend._aws._dispatch
    operations = {
        "CreateHostedZone": "create",
        "ListResourceRecordSets": "read",
        "ChangeResourceRecordSets": "change",
        "DeleteHostedZone": "delete",
    }

    def guarded(operation: str, account: str, zone_id: str, query: object, request: object) -> object:
        domains = [zone.name for zone in aws.route53.zones.values() if zone.id == zone_id]
        if refuses(operations.get(operation, ""), (domains, request)):
            raise AwsError(error.code, error.message, error.status)
        return dispatch(operation, account, zone_id, query, request)

    patch.setattr(aws, "_dispatch", guarded)


def _cloudflare(patch: pytest.MonkeyPatch, backend: Any, refuses: Refuses, error: Any) -> None:
    state = backend._state

    def guard(method: str, operation: str) -> None:
        original = getattr(state, method)

        def guarded(token: object, *arguments: Any) -> object:
            text = str(arguments)
            records = [each for zone in state.records.values() for each in zone.values()]
            names = [each["name"] for each in (*state.zones.values(), *records) if each["id"] in text]
            if refuses(operation, (names, text)):
                raise ApiError(error.status, error.code, error.message)
            return original(token, *arguments)

        patch.setattr(state, method, guarded)

    guard("create_zone", "create")
    guard("list_records", "read")
    guard("batch", "change")
    guard("delete_zone", "delete")


def _rfc2136(patch: pytest.MonkeyPatch, backend: Any, refuses: Refuses, error: Any) -> None:
    respond = backend.backend.respond

    def guarded(wire: bytes, **transport: bool) -> object:
        request = dns.message.from_wire(wire, keyring=KEY)
        if not refuses("change" if request.authority else "read", request):
            return respond(wire, **transport)
        reply = dns.message.make_response(request)
        reply.set_rcode(error)
        return [reply.to_wire()]

    patch.setattr(backend.backend, "respond", guarded)


def _webhook(patch: pytest.MonkeyPatch, backend: Any, refuses: Refuses, error: Any) -> None:
    write = backend._write

    async def guarded(request: web.BaseRequest, body: object) -> object:
        return web.Response(status=error) if refuses("change", body) else await write(request, body)

    patch.setattr(backend, "_write", guarded)
