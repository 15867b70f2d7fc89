"""Authentication of named tokens and impersonated users, and the end of their requests when they lose access."""

import asyncio
import hmac
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from math import inf
from typing import Final

from aiohttp import web

from dns_api.standalone.apiserver.request import OWNER, UserInfo
from dns_api.standalone.status import ApiError
from dns_api.standalone.store.record import Event, Key
from dns_api.standalone.store.store import Store
from dns_api.standalone.tokens import (
    GROUP_PREFIX,
    PERSON_HEADER,
    Token,
    name_of_token,
    parse_secret,
    secret_key,
    token_user,
)
from server.credential import digest_entry
from server.service import NAMESPACE

MAX_REQUESTS_PER_USER: Final = 128
"""Watches are never evicted, so one user could otherwise occupy all connections."""
_AUTHENTICATED: Final = "system:authenticated"


@dataclass(frozen=True, slots=True)
class Caller:
    """The user of a request. Its access lasts `remaining_s`, or until one of `secrets` changes."""

    user: UserInfo
    secrets: tuple[Key, ...] = ()
    remaining_s: float = inf


def claimed_token_name(request: web.BaseRequest) -> str | None:
    """Return the name in the request's token without verifying it, or None if it has no named token."""
    return name_of_token(_bearer_token(request))


def authenticate_token(store: Store, request: web.BaseRequest) -> Caller | None:
    """Return None unless the request has a named token. Raises ApiError 401 or 403."""
    name = claimed_token_name(request)
    if name is None:
        return None
    record = store.get(_store_key(name))
    token = None if record is None else parse_secret(record.object())
    if token is None or not hmac.compare_digest(token.digest, digest_entry(_bearer_token(request))):
        raise ApiError(401, "Unauthorized", "the token is wrong or was revoked; ask the owner for a new one")
    if token.is_expired:
        raise ApiError(401, "Unauthorized", f"the token expired at {token.expires}; ask the owner for a new one")
    if _asks_for_impersonation(request):
        raise ApiError(403, "Forbidden", f'User "{token_user(name)}" cannot impersonate another user')
    return _build_caller(token_user(name), (), [token])


def impersonate(store: Store, request: web.BaseRequest) -> Caller:
    """Return the user of a request with the owner's token. An impersonated one has the roles of its groups."""
    if not _asks_for_impersonation(request):
        return Caller(OWNER)
    name = request.headers.get(PERSON_HEADER) or request.headers.get("Impersonate-User", "")
    if "Impersonate-User" not in request.headers or not name or not name.isprintable():
        raise ApiError(400, "BadRequest", "impersonation requires a printable name in the Impersonate-User header")
    groups = request.headers.getall("Impersonate-Group", [])
    stored = (parse_secret(each.object()) for each in store.records("", "secrets", NAMESPACE))
    roles = [each for each in stored if each and each.group and f"{GROUP_PREFIX}{each.group}" in groups]
    return _build_caller(f"sso:{name}", groups, [each for each in roles if not each.is_expired])


def _bearer_token(request: web.BaseRequest) -> str:
    return request.headers.get("Authorization", "").removeprefix("Bearer ")


def _asks_for_impersonation(request: web.BaseRequest) -> bool:
    return any(name.lower().startswith("impersonate-") for name in request.headers)


def _store_key(name: str) -> Key:
    return Key("", "secrets", *secret_key(name))


def _build_caller(name: str, groups: Sequence[str], tokens: Sequence[Token]) -> Caller:
    user = UserInfo(name, (*groups, _AUTHENTICATED), tuple(each.binding for each in tokens), is_client=True)
    remaining_s = min((each.remaining_s for each in tokens), default=inf)
    return Caller(user, tuple(_store_key(each.name) for each in tokens), remaining_s)


class OpenRequests:
    """The requests in progress whose credentials can be revoked. A watch would otherwise outlive its credential."""

    def __init__(self, store: Store) -> None:
        self._transports: dict[Key, list[asyncio.Transport]] = {}
        self._counts: Counter[str] = Counter()
        store.add_listener(self._on_event)

    @contextmanager
    def until_revoked(self, caller: Caller, request: web.BaseRequest) -> Iterator[None]:
        """Close the request's connection when the caller's access ends. Raises ApiError 429."""
        if not caller.secrets:
            yield
            return
        transport = request.transport
        if transport is None:
            raise ConnectionResetError("the client has disconnected")
        with self.counting(caller, 1):
            loop = asyncio.get_running_loop()
            expiry = None if caller.remaining_s == inf else loop.call_later(caller.remaining_s, transport.abort)
            for key in caller.secrets:
                self._transports.setdefault(key, []).append(transport)
            try:
                yield
            finally:
                if expiry is not None:
                    expiry.cancel()
                for key in caller.secrets:
                    self._transports[key].remove(transport)

    @contextmanager
    def counting(self, caller: Caller, requests: int) -> Iterator[None]:
        """Count requests against the caller's limit, which the owner does not have. Raises ApiError 429."""
        name = caller.user.name
        counted = Counter({name: requests} if caller.secrets else {})
        if counted and self._counts[name] + requests > MAX_REQUESTS_PER_USER:
            error = ApiError(429, "TooManyRequests", f'User "{name}" has {MAX_REQUESTS_PER_USER} open requests')
            error.retry_after_s = 1
            raise error
        self._counts += counted
        try:
            yield
        finally:
            self._counts -= counted

    def _on_event(self, event: Event) -> None:
        for transport in self._transports.get(event.record.key, ()):
            transport.abort()
