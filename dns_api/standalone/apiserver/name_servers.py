"""Authentication and authorization of name servers that have their own credential.

A name server may do only what is listed in `NameServerAccess.authorize`.
"""

import hmac
from collections.abc import Mapping
from dataclasses import dataclass
from ipaddress import ip_address
from typing import Any, Final

from aiohttp import web

from dns_api.standalone.apiserver.request import RequestTarget
from dns_api.standalone.status import ApiError, unauthorized
from dns_api.standalone.store.record import Key
from dns_api.standalone.store.store import Store
from lib.base.untrusted import decode_json
from lib.zonemodel.hosted_zone import GROUP, PLURAL, group_of_labels, group_selector
from server.credential import DIGEST_ENTRY, SECRET_TYPE, digest_entry, generate_token, server_of_token
from server.registration import ENDPOINT_SLICES, RENEWED_AT, build_endpoint_slice, registration_name, secret_key
from server.service import NAMESPACE

_APPLY_PATCH: Final = "application/apply-patch+yaml"


@dataclass(frozen=True, slots=True)
class ServerIdentity:
    """An authenticated name server. `secret` is the object that revokes its credential."""

    name: str
    group: str
    secret: Key


class NameServerAccess:
    """The checks for requests with a name server's token. They read the store, so a revocation applies at once."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._admitted: dict[str, ServerIdentity] = {}

    def admit(self, name: str, group: str) -> str:
        """Return a token that is valid until the API server stops. It is not stored, so it works on a full disk."""
        token = generate_token(name)
        self._admitted[digest_entry(token)] = ServerIdentity(name, group, Key("", "secrets", *secret_key(name)))
        return token

    def authenticate(self, request: web.BaseRequest) -> ServerIdentity | None:
        """Return None unless the request has a name server's kind of token. Raises ApiError 401 if that is invalid."""
        token = request.headers.get("Authorization", "").removeprefix("Bearer ")
        name = server_of_token(token)
        if name is None:
            return None
        if admitted := self._admitted.get(digest_entry(token)):
            return admitted
        record = self._store.get(Key("", "secrets", *secret_key(name)))
        if record is None or record.terminating:
            raise unauthorized()
        secret = record.object()
        expected = secret.get("data", {}).get(DIGEST_ENTRY, "")
        if secret.get("type") != SECRET_TYPE or not hmac.compare_digest(expected, digest_entry(token)):
            raise unauthorized()
        return ServerIdentity(name, group_of_labels(record.labels), record.key)

    async def authorize(self, server: ServerIdentity, request: web.BaseRequest, target: RequestTarget | None) -> None:
        """Raise ApiError 403 unless a name server needs the request. `target` is None for a path that is no resource."""
        if target is None:
            is_allowed = request.method == "GET" and request.path == "/version"
        elif target.resource.storage_key == (GROUP, PLURAL):
            is_allowed = self._may_use_hosted_zones(server, request, target)
        elif target.resource.storage_key == (ENDPOINT_SLICES.group, ENDPOINT_SLICES.plural):
            is_allowed = await _may_register(server, request, target)
        else:
            is_allowed = False
        if not is_allowed:
            limits = "may only watch its server group's HostedZones, report their status and register itself"
            raise ApiError(403, "Forbidden", f'name server "{server.name}" {limits}')

    def _may_use_hosted_zones(self, server: ServerIdentity, request: web.BaseRequest, target: RequestTarget) -> bool:
        if not target.name:  # The selector keeps the private views of other groups from this server.
            selectors = request.query.getall("labelSelector", [])
            return request.method == "GET" and selectors == [group_selector(server.group)]
        if (request.method, target.subresource) != ("PATCH", "status"):
            return False
        record = self._store.get(target.key)  # The response to a patch contains the whole object.
        return record is None or group_of_labels(record.labels) == server.group


async def _may_register(server: ServerIdentity, request: web.BaseRequest, target: RequestTarget) -> bool:
    if (target.namespace, target.name) != (NAMESPACE, registration_name(server.name, server.group)):
        return False
    if request.method == "DELETE":
        return True
    is_apply = request.method == "PATCH" and request.content_type == _APPLY_PATCH
    return is_apply and is_own_registration(server, await request.read())


def is_own_registration(server: ServerIdentity, body: bytes) -> bool:
    """Return whether an EndpointSlice lists just this server, so that it cannot hold up other servers or groups."""
    try:
        found: Mapping[str, Any] = decode_json(body)
        address, port = str(ip_address(found["endpoints"][0]["addresses"][0])), found["ports"][0]["port"]
        renewed_at = found["metadata"]["annotations"][RENEWED_AT]
    except ValueError, LookupError, TypeError:
        return False
    if not isinstance(port, int) or not 1 <= port <= 65535:  # The manager sends queries to it.
        return False
    name = registration_name(server.name, server.group)
    expected = build_endpoint_slice(name, server.name, address, port, server.group)
    expected["metadata"]["annotations"] = {RENEWED_AT: renewed_at}
    return found == expected
