"""Authentication, rate limits, replay logs and status of UpdateKeys."""

import asyncio
import hmac
import math
from base64 import b64decode
from collections import OrderedDict, defaultdict
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, nullcontext, suppress
from dataclasses import dataclass, field
from datetime import datetime
from functools import partial
from typing import Any, Final

import dns.opcode
import structlog
from dns.rcode import Rcode

from controllers.api.condition import Condition, ConditionStatus, ConditionType, merge_conditions, with_health
from controllers.api.group import SECRETS
from controllers.api.update_key import MAX_KEY_ZONES, UPDATE_KEYS, UpdateKey, is_part_of, parse_update_key, tsig_name
from controllers.apps.update.future_signatures import FutureSignatures
from controllers.apps.update.message import RateLimitedError, RejectedError, Request
from controllers.apps.update.replay import REPLAY_WINDOW_S, ReplayLog
from controllers.apps.update.shared_call import SharedCall
from controllers.apps.update.timing import BRIEF_WAIT_S
from controllers.apps.update.view import SCOPE_INDEX, ZONE_INDEX, Scope, UpdateContext, ZoneView
from controllers.runtime.writes import run_concurrently
from lib.base import system
from lib.base.ratelimit import TokenBucket
from lib.base.timestamp import format_time, utc_now
from lib.kube.errors import Forbidden, KubeError, NotFound
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import is_at_or_below, to_wire

MIN_SECRET_BYTES: Final = 16
MIN_PASSWORD_BYTES: Final = 16
MAX_API_REQUESTS: Final = 100
SECRET_CACHE_S: Final = 1.0
"""Forged requests cause at most one Secret read per key in this time."""
RECHECK_S: Final = {True: 60.0, False: 5.0}
"""The interval between status checks of an accepted and a rejected key. Secrets are not watched."""
_PART_INDEX: Final = "update/part-of"

_log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class Credentials:
    """A key and the content of its Secret. A value that is missing, invalid or revoked has no bytes."""

    key: UpdateKey
    secret: bytes = field(default=b"", repr=False)
    password: bytes = field(default=b"", repr=False)
    api_password: bytes = field(default=b"", repr=False)

    def has_password(self, password: bytes) -> bool:
        return bool(self.password) and hmac.compare_digest(self.password, password)

    def has_api_password(self, password: bytes) -> bool:
        return bool(self.api_password) and hmac.compare_digest(self.api_password, password)


@dataclass(slots=True)
class KeyState:
    """The cached credentials, rate limits and timers of one UpdateKey.

    Attributes:
        cached: None if the Secret has not been read or may not be read.
        api_requests: The number of requests to the PowerDNS API that are in progress.
        api_read: Lets one of them read at a time, because a read holds the decoded zone in memory.
    """

    buckets: dict[int, TokenBucket] = field(default_factory=dict)
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)
    cached: Credentials | None = None
    confirmations: SharedCall[Credentials] = field(default_factory=SharedCall)
    secret_due_at: float = 0.0
    status_due_at: float = 0.0
    api_requests: int = 0
    api_read: asyncio.Lock = field(default_factory=asyncio.Lock)


@dataclass(slots=True)
class _StoredLog:
    """A ReplayLog, the UpdateKey whose status was last loaded into it, and the version of the log in that status."""

    log: ReplayLog = field(default_factory=ReplayLog)
    uid: str = ""
    saved_version: int = 0
    saves: SharedCall[None] = field(default_factory=SharedCall)


def parse_credentials(key: UpdateKey, stored: Mapping[str, Any]) -> Credentials:
    """Read the TSIG secret and the passwords for dyndns2 and the PowerDNS API from a key's Secret."""
    if "deletionTimestamp" in stored["metadata"]:
        return Credentials(key)
    data = stored.get("data") or {}
    secret_text = b"".join(b64decode(data.get(key.spec.secret_ref.key, "")).split())
    try:
        secret = b64decode(secret_text, validate=True)
    except ValueError:
        secret = b""

    def read_password(entry: str, *others: bytes) -> bytes:
        password = b64decode(data.get(entry, "")).strip()
        return password if len(password) >= MIN_PASSWORD_BYTES and password not in others else b""

    # A password is sent with every request, so it must not allow signing updates. That of dyndns2 is also stored by
    # routers, so it must not allow reading or deleting records.
    dyndns, powerdns = key.spec.dyndns, key.spec.powerdns
    password = read_password(dyndns.password_key, secret_text, secret) if dyndns else b""
    api_password = read_password(powerdns.password_key, secret_text, secret, password) if powerdns else b""
    return Credentials(key, secret if len(secret) >= MIN_SECRET_BYTES else b"", password, api_password)


def choose_part(keys: Mapping[str, list[UpdateKey]], domain: str) -> UpdateKey:
    """Return the one key for a domain. Raises RejectedError if a request could not say which of two it is for."""
    first, *others = keys[domain]
    if others:
        raise RejectedError(f"UpdateKeys {first.key} and {others[0].key} are both for {domain}. Delete one.")
    return first


class KeyStore:
    """The UpdateKeys of all namespaces."""

    def __init__(self, context: UpdateContext) -> None:
        self._context = context
        self._client = context.client
        self._states: dict[str, KeyState] = {}
        self._logs: defaultdict[ObjectKey, _StoredLog] = defaultdict(_StoredLog)
        self._deleted_at: OrderedDict[ObjectKey, float] = OrderedDict()
        self._started_at = system.time()
        self.future_signatures = FutureSignatures(context.client, context.own_namespace)
        self.informer = Informer(context.client, UPDATE_KEYS, parse_update_key)
        self.informer.add_index(SCOPE_INDEX, lambda key: (Scope.of(key),))
        self.informer.add_index(ZONE_INDEX, lambda key: (Scope.of(key).zone,))
        self.informer.add_index(_PART_INDEX, lambda key: [ObjectKey(key.meta.namespace, key.spec.part_of or "")])
        self.informer.subscribe(self._on_change)

    def state(self, key: UpdateKey) -> KeyState:
        if key.meta.uid not in self._states:
            self._states[key.meta.uid] = KeyState()
        return self._states[key.meta.uid]

    def replay_log(self, key: UpdateKey) -> ReplayLog:
        """Return the recent updates of a key, and of deleted keys that had its name."""
        stored = self._logs[key.key]
        if stored.uid != key.meta.uid:
            stored.uid = key.meta.uid
            stored.log.mark_unsaved()
            stored.log.load(key.status.recent_updates)
            # A key that was deleted before this process started took its status along. Its updates were signed
            # before this key was created, or by a client whose clock is ahead.
            created_at = datetime.fromisoformat(key.meta.creation_timestamp).timestamp()
            if created_at < self._started_at + REPLAY_WINDOW_S:
                # A client can use a key in the second of its creation, but only if this process was running by then.
                was_running = int(self._started_at) <= created_at
                stored.log.forget_until(int(created_at) - 1 if was_running else int(created_at))
                stored.log.forget_until(self.future_signatures.find_inherited(key.key))
        return stored.log

    async def save_replay_log(self, key: UpdateKey) -> None:
        """Store a key's latest signatures in its status. Concurrent callers share one write. Raises KubeError."""
        log, stored = self.replay_log(key), self._logs[key.key]

        async def save() -> None:
            version = log.version
            if stored.saved_version < version:
                updates = log.dump()
                await self.future_signatures.record(key.key, max(each.signed_at for each in updates))
                await self._write_status(key, {"recentUpdates": [each.dump() for each in updates]})
                stored.saved_version = version

        if stored.saved_version < log.version:
            await stored.saves.run(save)

    async def save_results(self) -> None:
        """Store which of the latest updates were applied. Otherwise, only a key's next update does. Raises KubeError."""
        outdated = []
        for name, stored in self._logs.items():
            key = self.informer.get(name)
            if key is not None and stored.log.dump() != list(key.status.recent_updates):
                stored.log.mark_unsaved()
                outdated.append(key)
        await run_concurrently(map(self.save_replay_log, outdated))

    def find(self, key_name: str) -> UpdateKey | None:
        name, _, namespace = key_name.lower().rpartition(".")
        return self.informer.get(ObjectKey(namespace, name))

    def by_domain(self, key: UpdateKey) -> dict[str, list[UpdateKey]]:
        """Return a key and its parts by the domain of their Zones, without those that cannot use their Zone.

        Raises:
            RejectedError: There are too many.
        """
        parts = self.informer.by_index(_PART_INDEX, key.key)
        if len(parts) >= MAX_KEY_ZONES:
            raise RejectedError(f"The key covers more than {MAX_KEY_ZONES} zones. Remove spec.partOf from some keys.")
        found: dict[str, list[UpdateKey]] = {}
        for each in (key, *(part for part in parts if is_part_of(part, key))):
            try:
                domain = ZoneView(self._context, Scope.of(each)).zone.spec.domain_name
            except RejectedError:
                continue
            found.setdefault(domain, []).append(each)
        return found

    def for_name(self, key: UpdateKey, name: str) -> UpdateKey:
        """Return the part of a key whose zone is the closest above an absolute name, or else the key itself.

        The caller must authenticate the request for that part too. Raises RejectedError.
        """
        if not self.informer.keys_by_index(_PART_INDEX, key.key):
            return key
        keys, name = self.by_domain(key), name.lower().removesuffix(".")
        enclosing = [domain for domain in keys if is_at_or_below(name, domain)]
        return choose_part(keys, max(enclosing, key=len)) if enclosing else key

    async def authenticate(self, request: Request) -> UpdateKey:
        """Verify a signature with cached data. Raises RejectedError or KubeError."""
        if (key := self.find(request.key_name.to_text(omit_final_dot=True))) is None:
            raise RejectedError("Unknown key. A key's name is NAME.NAMESPACE.", Rcode.NOTAUTH, Rcode.BADKEY)
        # `confirm` reads the Secret anyway, so only a signature that fails is a reason to read it now.
        if cached := self.state(key).cached:
            with suppress(RejectedError):
                request.verify(cached.secret, key.spec.algorithm)
                return key
        request.verify((await self.read_cached(key)).secret, key.spec.algorithm)
        return key

    async def read_cached(self, key: UpdateKey) -> Credentials:
        """Return credentials that are at most SECRET_CACHE_S old. Raises RejectedError or KubeError."""
        state = self.state(key)
        async with state.lock:
            if system.monotonic() >= state.secret_due_at:
                try:
                    state.cached = await self._read_credentials(key)
                except Forbidden:
                    state.cached = None
                finally:
                    state.secret_due_at = system.monotonic() + SECRET_CACHE_S
        if state.cached is None:
            raise RejectedError(
                f"The key's Secret cannot be read. See the status of UpdateKey {key.key}.", Rcode.SERVFAIL
            )
        return state.cached

    def limit_rate(self, opcode: int, key: UpdateKey, max_wait_s: float = 0.0) -> float:
        """Count a request, and return the seconds that it must wait. Raises RejectedError if that exceeds `max_wait_s`.

        Queries count separately, because anyone can replay them.
        """
        rate, now_s = key.spec.requests_per_second, system.monotonic()
        bucket = self.state(key).buckets.setdefault(opcode, TokenBucket(rate, 10 * rate, now_s))
        if bucket.delay_s(now_s) > max_wait_s:
            raise RateLimitedError(
                f"The key exceeded {rate} requests per second. Retry or raise spec.requestsPerSecond."
            )
        return bucket.reserve(now_s)

    @asynccontextmanager
    async def admit(self, opcode: int, key: UpdateKey) -> AsyncIterator[None]:
        """Wait until an API request may run. Raises RejectedError.

        A fast client is slowed down, because some take a refused read for an empty zone. A request can take longer than
        the key's rate allows for and outlives its connection, so their number is bounded too.
        """
        state = self.state(key)
        if state.api_requests >= MAX_API_REQUESTS:
            raise RateLimitedError(f"The key has {MAX_API_REQUESTS} requests in progress. Send fewer at once.")
        wait_s = self.limit_rate(opcode, key, BRIEF_WAIT_S)
        state.api_requests += 1
        try:
            await asyncio.sleep(wait_s)
            async with state.api_read if opcode == dns.opcode.QUERY else nullcontext():
                yield
        finally:
            state.api_requests -= 1

    async def confirm(self, request: Request, key: UpdateKey) -> UpdateKey:
        """Verify an authentic request again without caches, so that revocation is immediate. Return the current key."""
        current = await self.read_current(key)
        request.verify(current.secret, current.key.spec.algorithm)
        return current.key

    async def read_current(self, key: UpdateKey) -> Credentials:
        """Return a key and its Secret from a read that starts after this call. Concurrent callers share one."""
        return await self.state(key).confirmations.run(partial(self._read_current, key))

    async def _read_current(self, key: UpdateKey) -> Credentials:
        try:
            stored = await self._client.get(UPDATE_KEYS, namespace=key.meta.namespace, name=key.meta.name)
        except NotFound:
            return Credentials(key)
        key = parse_update_key(stored)
        credentials = self.state(key).cached = Credentials(key) if key.deleting else await self._read_credentials(key)
        return credentials

    async def report(self, scope: Scope) -> float:
        """Update the status of a scope's keys, and return the seconds until the next check."""
        wait_s = math.inf
        for key in self.informer.by_index(SCOPE_INDEX, scope):
            state = self.state(key)
            self.replay_log(key).prune()
            try:
                if system.monotonic() >= state.status_due_at:
                    await self._report_acceptance(key)
                await self.save_replay_log(key)
            except KubeError as error:
                _log.warning("cannot update UpdateKey status", key=str(key.key), error=error.message)
                state.status_due_at = system.monotonic() + RECHECK_S[False]
            wait_s = min(wait_s, max(state.status_due_at - system.monotonic(), 0.01))
        return wait_s

    async def _report_acceptance(self, key: UpdateKey) -> None:
        generation, before = key.meta.generation, key.status.conditions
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
        self.state(key).status_due_at = system.monotonic() + RECHECK_S[accepted]
        if after != before:
            conditions = [each.dump() for each in after]
            await self._write_status(key, {"observedGeneration": generation, "conditions": conditions})

    async def _evaluate(self, key: UpdateKey) -> tuple[str, str]:
        try:
            to_wire(tsig_name(key.key))
            ZoneView(self._context, Scope.of(key))
        except ValueError as error:
            return "InvalidName", f"The TSIG name {error}. Use a shorter name."
        except RejectedError as error:
            return "ZoneNotResolved", str(error)
        state, ref = self.state(key), key.spec.secret_ref
        try:
            credentials = state.cached = await self._read_credentials(key)
        except Forbidden:
            return "GatewayNotAllowed", (
                f"The update gateway may not read Secret {ref.name}, so updates fail. Ask an administrator to add "
                f"{ref.name} to the chart value updateGateway.namespaces.{key.meta.namespace}."
            )
        if not credentials.secret:
            expected = f"the base64 text of at least {MIN_SECRET_BYTES} bytes"
            return "InvalidSecret", f'Secret {ref.name} must exist, and its entry "{ref.key}" must be {expected}.'
        expected = f"a password of at least {MIN_PASSWORD_BYTES} characters that differs from the key's other secrets"
        passwords = ((key.spec.dyndns, credentials.password), (key.spec.powerdns, credentials.api_password))
        for protocol, password in passwords:
            if protocol and not password:
                return "InvalidSecret", f'The entry "{protocol.password_key}" of Secret {ref.name} must be {expected}.'
        return "Accepted", self._describe_names(key)

    def _describe_names(self, key: UpdateKey) -> str:
        usage = f"Clients must use the key name {tsig_name(key.key)}"
        if key.spec.part_of is None:
            return f"{usage}."
        whole = self.informer.get(ObjectKey(key.meta.namespace, key.spec.part_of))
        if whole is None or not is_part_of(key, whole):
            return f"{usage}, because spec.partOf names no other UpdateKey with the same secretRef."
        return f"{usage} or {tsig_name(whole.key)}."

    async def _read_credentials(self, key: UpdateKey) -> Credentials:
        try:
            found = await self._client.get(SECRETS, namespace=key.meta.namespace, name=key.spec.secret_ref.name)
        except NotFound:
            return Credentials(key)
        return parse_credentials(key, found)

    async def _write_status(self, key: UpdateKey, status: dict[str, Any]) -> None:
        namespace, name = key.key
        with suppress(NotFound):
            await self._client.patch_merge(
                UPDATE_KEYS, {"status": status}, namespace=namespace, name=name, subresource="status"
            )

    def _on_change(self, change: Change[UpdateKey]) -> None:
        old, new = change.old, change.new
        if old is None:
            return
        if new is None or new.meta.uid != old.meta.uid:
            self._retire(old)
        elif new.spec != old.spec:
            state = self.state(new)
            state.buckets.clear()
            state.secret_due_at = state.status_due_at = 0.0

    def _retire(self, key: UpdateKey) -> None:
        """Forget a deleted key, but keep its replay log for as long as its updates can be replayed."""
        self._states.pop(key.meta.uid, None)
        self.replay_log(key)  # This is the last chance to load its status.
        now = system.monotonic()
        self._deleted_at[key.key] = now
        self._deleted_at.move_to_end(key.key)
        while next(iter(self._deleted_at.values())) < now - REPLAY_WINDOW_S:
            name, _ = self._deleted_at.popitem(last=False)
            if self.informer.get(name) is None:
                del self._logs[name]
