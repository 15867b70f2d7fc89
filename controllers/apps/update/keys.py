"""Authentication, rate limits, replay detection and status of UpdateKeys."""

from __future__ import annotations

import asyncio
import math
import time
from base64 import b64decode
from collections import OrderedDict
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, Final

import structlog
from dns.rcode import Rcode

from controllers.api.condition import Condition, ConditionStatus, ConditionType, merge_conditions, with_health
from controllers.api.group import SECRETS
from controllers.api.update_key import UPDATE_KEYS, AppliedUpdate, UpdateKey, parse_update_key, tsig_name
from controllers.apps.update.message import MAX_FUDGE_S, RejectedError, Request
from controllers.apps.update.view import SCOPE_INDEX, ZONE_INDEX, Scope, UpdateContext, ZoneView
from kube.errors import KubeError, NotFound
from kube.informer import Change, Informer
from kube.objects import ObjectKey
from kube.ratelimit import TokenBucket
from kube.timestamp import format_time, utc_now
from zonemodel.name import to_wire

MIN_SECRET_BYTES: Final = 16
SECRET_CACHE_S: Final = 1.0
"""Forged requests cause at most one Secret read per key in this time."""
PERSISTED_UPDATES: Final = 16
RECHECK_S: Final = {True: 60.0, False: 5.0}
"""The interval between status checks of an accepted and a rejected key. Secrets are not watched."""

_log = structlog.get_logger(__name__)


@dataclass(slots=True)
class KeyState:
    """The state of one UpdateKey. An earlier process may have applied any update signed up to `forgotten_until`."""

    recent: list[AppliedUpdate]
    forgotten_until: int
    results: OrderedDict[AppliedUpdate, asyncio.Future[tuple[str, Rcode, int] | None]] = field(
        default_factory=OrderedDict
    )
    buckets: dict[int, TokenBucket] = field(default_factory=dict)
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    secret: bytes | None = None
    secret_due_at: float = 0.0
    status_due_at: float = 0.0

    def prune(self) -> None:
        """Forget the results of updates whose signatures have expired."""
        while self.results and next(iter(self.results)).signed_at < time.time() - MAX_FUDGE_S - 1:
            self.results.popitem(last=False)


class KeyStore:
    """The UpdateKeys of all namespaces."""

    def __init__(self, context: UpdateContext) -> None:
        self._context = context
        self._client = context.client
        self._states: dict[str, KeyState] = {}
        self.informer = Informer(context.client, UPDATE_KEYS, parse_update_key)
        self.informer.add_index(SCOPE_INDEX, lambda key: (Scope.of(key),))
        self.informer.add_index(ZONE_INDEX, lambda key: (Scope.of(key).zone,))
        self.informer.subscribe(self._on_change)

    def state(self, key: UpdateKey) -> KeyState:
        if key.meta.uid not in self._states:
            recent = list(key.status.recent_updates)
            state = KeyState(recent, recent[0].signed_at if len(recent) >= PERSISTED_UPDATES else 0)
            self._states[key.meta.uid] = state
            for signature in recent:
                state.results.setdefault(signature, asyncio.Future())
            for result in state.results.values():
                result.set_result(None)
        return self._states[key.meta.uid]

    def find(self, key_name: str) -> UpdateKey | None:
        name, _, namespace = key_name.lower().rpartition(".")
        return self.informer.get(ObjectKey(namespace, name))

    async def authenticate(self, request: Request) -> UpdateKey:
        """Verify a signature with cached data. Raises RejectedError or KubeError."""
        if (key := self.find(request.key_name.to_text(omit_final_dot=True))) is None:
            raise RejectedError("Unknown key. A key's name is NAME.NAMESPACE.", Rcode.NOTAUTH, Rcode.BADKEY)
        state = self.state(key)
        async with state.lock:
            if time.monotonic() >= state.secret_due_at:
                try:
                    state.secret = await self._read_secret(key)
                finally:
                    state.secret_due_at = time.monotonic() + SECRET_CACHE_S
        if state.secret is None:
            raise RejectedError("The key's Secret cannot be read.", Rcode.SERVFAIL)
        request.verify(state.secret, key.spec.algorithm)
        return key

    def limit_rate(self, request: Request, key: UpdateKey) -> None:
        """Raise RejectedError above the key's rate. Queries count separately, because anyone can replay them."""
        rate, now_s = key.spec.requests_per_second, time.monotonic()
        if (
            not self.state(key)
            .buckets.setdefault(request.opcode, TokenBucket(rate, 10 * rate, now_s))
            .try_acquire(now_s)
        ):
            raise RejectedError(f"The key exceeded {rate} requests per second. Retry or raise spec.requestsPerSecond.")

    async def confirm(self, request: Request, key: UpdateKey) -> UpdateKey:
        """Verify an authentic request again without caches, so that revocation is immediate. Return the current key."""
        secret = b""
        with suppress(NotFound):
            key = parse_update_key(
                await self._client.get(UPDATE_KEYS, namespace=key.meta.namespace, name=key.meta.name)
            )
            secret = self.state(key).secret = b"" if key.deleting else await self._read_secret(key)
        request.verify(secret, key.spec.algorithm)
        return key

    async def remember(self, updates: Iterable[tuple[UpdateKey, AppliedUpdate]]) -> None:
        """Persist the latest signatures of each key."""
        keys = {}
        for key, signature in updates:
            keys[key.key], state = key, self.state(key)
            state.recent = sorted([*state.recent, signature], key=lambda each: each.signed_at)[-PERSISTED_UPDATES:]
        for key in keys.values():
            await self._write_status(key, {"recentUpdates": [each.dump() for each in self.state(key).recent]})

    async def report(self, scope: Scope) -> float:
        """Update the conditions of a scope's keys, and return the seconds until the next check."""
        wait_s = math.inf
        for key in self.informer.by_index(SCOPE_INDEX, scope):
            state, generation, before = self.state(key), key.meta.generation, key.status.conditions
            state.prune()
            if time.monotonic() >= state.status_due_at:
                reason, message = await self._evaluate(key)
                accepted = reason == ConditionType.ACCEPTED
                condition = Condition(
                    type=ConditionType.ACCEPTED,
                    status=ConditionStatus(str(accepted)),
                    observed_generation=generation,
                    reason=reason,
                    message=message,
                )
                after = with_health(merge_conditions(before, [condition], format_time(utc_now())), generation, before)
                state.status_due_at = time.monotonic() + RECHECK_S[accepted]
                if after != before:
                    await self._write_status(
                        key, {"observedGeneration": generation, "conditions": [each.dump() for each in after]}
                    )
            wait_s = min(wait_s, max(state.status_due_at - time.monotonic(), 0.01))
        return wait_s

    async def _evaluate(self, key: UpdateKey) -> tuple[str, str]:
        try:
            to_wire(tsig_name(key.key))
            ZoneView(self._context, Scope.of(key))
        except ValueError as error:
            return "InvalidName", f"The TSIG name {error}. Use a shorter name."
        except RejectedError as error:
            return "ZoneNotResolved", str(error)
        state = self.state(key)
        state.secret = await self._read_secret(key)
        if not state.secret:
            ref = key.spec.secret_ref
            expected = f"the base64 text of at least {MIN_SECRET_BYTES} bytes"
            return "InvalidSecret", f'Secret {ref.name} must exist, and its entry "{ref.key}" must be {expected}.'
        return "Accepted", f"Clients must use the key name {tsig_name(key.key)}."

    async def _read_secret(self, key: UpdateKey) -> bytes:
        """Return the TSIG secret, or no bytes if it is missing or invalid."""
        try:
            found = await self._client.get(SECRETS, namespace=key.meta.namespace, name=key.spec.secret_ref.name)
            secret = b64decode(b"".join(b64decode(found["data"][key.spec.secret_ref.key]).split()), validate=True)
        except (NotFound, KeyError, ValueError):
            return b""
        return secret if len(secret) >= MIN_SECRET_BYTES and "deletionTimestamp" not in found["metadata"] else b""

    async def _write_status(self, key: UpdateKey, status: dict[str, Any]) -> None:
        namespace, name = key.key
        try:
            with suppress(NotFound):
                await self._client.patch_merge(
                    UPDATE_KEYS, {"status": status}, namespace=namespace, name=name, subresource="status"
                )
        except KubeError as error:
            _log.warning("cannot write UpdateKey status", key=str(key.key), error=error.message)

    def _on_change(self, change: Change[UpdateKey]) -> None:
        old, new = change.old, change.new
        if old is not None and (state := self._states.get(old.meta.uid)):
            if new is None or new.meta.uid != old.meta.uid:
                del self._states[old.meta.uid]
            elif new.spec != old.spec:
                state.buckets.clear()
                state.secret_due_at = state.status_due_at = 0.0
