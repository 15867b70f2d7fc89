"""The refresh and retry timers of secondary zones (RFC 1034 section 4.3.5)."""

from base64 import b64decode
from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import datetime, timedelta
from typing import Any, Final
from weakref import WeakValueDictionary

import dns.exception
import dns.tsig
import structlog

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.group import SECRETS
from controllers.probe.address import Address
from controllers.providers.hosted.parameters import is_allowed_primary, parse_address_port
from controllers.providers.hosted.secondary.copy import ZoneCopy
from controllers.providers.hosted.secondary.primary import Primary
from controllers.runtime.controller import Controller, Requeue
from lib.base import system
from lib.base.ratelimit import Backoff
from lib.kube.client import Client
from lib.kube.errors import Forbidden, KubeError, NotFound
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import to_wire
from lib.zonemodel.protocol.client import Budget, PrimaryError
from lib.zonemodel.protocol.client import Client as DnsClient
from lib.zonemodel.protocol.record import is_newer
from lib.zonemodel.protocol.tsig import TsigKey

ALGORITHMS: Final = ("hmac-sha256", "hmac-sha384", "hmac-sha512")
MAX_NAMESPACE_BYTES: Final = 128 * 1024 * 1024
"""The size of all copies of one namespace. They are stored in the API server, but no quota on RecordSets covers them.

The namespace's transfers in progress have the same limit.
"""
MAX_ARRIVING_BYTES: Final = 2 * MAX_NAMESPACE_BYTES
"""The limit on the transfers in progress of all namespaces."""
_RETRY: Final = Backoff(first_s=1.0, base_s=2.0, cap_s=3600.0)
_MAX_FIRST_RETRY_S: Final = 60.0
"""Until the first transfer, there are no SOA timers, and name servers do not accept a NOTIFY."""

_log = structlog.get_logger(__name__)


class RefreshError(Exception):
    """A refresh that failed, with the reason for the Programmed condition."""

    def __init__(self, reason: Reason, message: str) -> None:
        super().__init__(message)
        self.condition = condition_false(reason, message)


@dataclass(frozen=True, slots=True)
class Source:
    """Where a zone comes from. `allowed` is the ZoneClass's list of addresses and prefixes."""

    domain: str
    primaries: tuple[str, ...]
    allowed: tuple[str, ...]
    secret: ObjectKey | None
    generation: int = 0
    """The generation of the Zone. Any edit causes a refresh."""
    retransfer: str | None = None
    refresh: str | None = None
    is_last: bool = False
    """Whether the zone is becoming a primary zone, so that no further refresh follows."""


@dataclass(slots=True)
class RefreshState:
    """What is known about one secondary zone.

    Attributes:
        source: None while the zone must not be refreshed.
        refreshed: When `primary` last confirmed `copy`, in a response signed with the key named `tsig_key`.
        failure: The result of the latest refresh, if it failed.
        attempted: The start of the latest refresh that has ended since `source` was set.
        retransfer: The last request for a full transfer that was carried out.
        notifications: The NOTIFY count of each name server.
    """

    source: Source | None = None
    copy: ZoneCopy | None = None
    refreshed: datetime | None = None
    primary: str | None = None
    tsig_key: str | None = None
    failure: ConditionResult | None = None
    failures: int = 0
    attempted: datetime | None = None
    retransfer: str | None = None
    notifications: frozenset[tuple[str, int]] = field(default_factory=frozenset)

    @property
    def expires(self) -> datetime | None:
        if self.copy is None or self.refreshed is None:
            return None
        return self.refreshed + timedelta(seconds=self.copy.expire_s)

    def has_expired(self, now: datetime) -> bool:
        return self.expires is not None and self.expires <= now

    def needs_last_attempt(self, now: datetime) -> bool:
        """Return whether the copy has expired without a try of the primaries, as after a restart or a clock jump."""
        if self.source is None or not self.has_expired(now):
            return False
        return self.attempted is None or not self.has_expired(self.attempted)

    def delay_s(self) -> float:
        """Return the longest delay until the next refresh."""
        if self.failures:
            return min(_RETRY.delay_s(self.failures - 1), self.copy.retry_s if self.copy else _MAX_FIRST_RETRY_S)
        assert self.copy is not None, "a successful refresh leaves a copy"
        return self.copy.refresh_s


class Refresher:
    """A controller that keeps the copies in `zones` fresh, and calls `notify` with the Zone after each attempt."""

    def __init__(self, client: Client, notify: Callable[[ObjectKey], None], wall_clock: Callable[[], datetime]) -> None:
        self._client = client
        self._notify = notify
        self._wall_clock = wall_clock
        self.zones: dict[ObjectKey, RefreshState] = {}
        self._arriving = Budget(MAX_ARRIVING_BYTES, "all transfers in progress")
        self._budgets: WeakValueDictionary[str | None, Budget] = WeakValueDictionary()
        self.controller = Controller("hosted-secondary", self._reconcile, workers=8, stop_grace_s=0)

    def track(self, key: ObjectKey, source: Source | None, notifications: frozenset[tuple[str, int]]) -> None:
        """Refresh a zone at once if its source has changed, a name server has received a NOTIFY, or it has expired."""
        state = self.zones[key]
        if source != state.source:
            state.source, state.failure, state.failures, state.attempted = source, None, 0, None
            self.controller.enqueue(key)
        if notifications - state.notifications or state.needs_last_attempt(self._wall_clock()):
            self.controller.enqueue(key)
        state.notifications = notifications

    async def _reconcile(self, key: ObjectKey) -> Requeue | None:
        state = self.zones.get(key)
        if state is None or state.source is None:
            return None
        source, started = state.source, self._wall_clock()
        try:
            await self._refresh(key, state, source)
        except RefreshError as error:
            if state.source != source:
                return None  # `track` has queued another attempt.
            if error.condition != state.failure:
                _log.warning("Cannot refresh the secondary zone", zone=str(key), error=str(error))
            state.failure, state.failures = error.condition, state.failures + 1
        if state.source != source:
            return None
        state.attempted = started
        self._notify(key)
        return Requeue(state.delay_s() * system.uniform(0.9, 1.0))

    async def _refresh(self, zone: ObjectKey, state: RefreshState, source: Source) -> None:
        """Try each primary in order. Raises RefreshError."""
        addresses = require_allowed(source.primaries, source.allowed)
        key = await self._read_key(source.secret) if source.secret is not None else None
        signing_key = TsigKey.from_dnspython(key) if key is not None else None
        subject = f"the transfers in progress of namespace {zone.namespace}"
        budget = self._budgets.setdefault(zone.namespace, Budget(MAX_NAMESPACE_BYTES, subject, self._arriving))
        # Only the text of an error is kept, because its traceback holds the records that the budget has released.
        problems: list[str] = []
        is_denied = False
        is_forced = source.retransfer not in (None, state.retransfer)
        for address in addresses:
            started = self._wall_clock()
            current = state.copy
            try:
                primary = Primary(
                    DnsClient(address.host, address.port, signing_key, system), to_wire(source.domain), budget
                )
                base = None if is_forced else current
                copy = await fetch_latest(primary, base, has_expired=state.has_expired(started))
            except PrimaryError as error:
                problems.append(f"Cannot transfer from {address}: {error}.")
                is_denied = is_denied or error.is_denied
                continue
            require_room(self.zones, zone, current, copy)
            if state.source == source:
                state.copy, state.refreshed, state.primary = copy, started, str(address)
                state.tsig_key = key.name.to_text(omit_final_dot=True) if key is not None else None
                state.failure, state.failures = None, 0
                state.retransfer = source.retransfer
            return
        message = " ".join(problems)
        raise RefreshError(Reason.PROVIDER_ACCESS_DENIED if is_denied else Reason.PROVIDER_UNAVAILABLE, message)

    async def _read_key(self, secret: ObjectKey) -> dns.tsig.Key:
        try:
            return parse_key(await self._client.get(SECRETS, **secret._asdict()), secret)
        except NotFound as error:
            raise RefreshError(Reason.PROVIDER_INVALID_REQUEST, f"Secret {secret} does not exist.") from error
        except Forbidden as error:
            fix = f"Ask an administrator to add it to the chart value manager.secrets.{secret.namespace}."
            raise RefreshError(
                Reason.PROVIDER_ACCESS_DENIED, f"The manager may not read Secret {secret}. {fix}"
            ) from error
        except KubeError as error:
            raise RefreshError(Reason.PROVIDER_UNAVAILABLE, f"Cannot read Secret {secret}.") from error


async def fetch_latest(primary: Primary, current: ZoneCopy | None, *, has_expired: bool) -> ZoneCopy:
    """Return `current` if it is up to date, or else transfer the zone. Raises PrimaryError.

    Once the copy has expired, an older serial is accepted, because the primary may have reset it.
    """
    if current is None:
        return await primary.transfer()
    serial = await primary.query_serial()
    if serial == current.serial:
        return current
    if has_expired:
        return await primary.transfer()
    if is_newer(serial, current.serial):
        copy = await primary.transfer(current)
        serial = copy.serial
        if is_newer(serial, current.serial):
            return copy
    fix = "raise it on the primary, or run `dns-api zone retransfer ZONE`"
    raise PrimaryError(f"its serial {serial} is not greater than ours, {current.serial}; {fix}")


def require_room(
    zones: Mapping[ObjectKey, RefreshState], zone: ObjectKey, current: ZoneCopy | None, new: ZoneCopy
) -> None:
    """Raise RefreshError if replacing a zone's `current` copy would grow its namespace beyond MAX_NAMESPACE_BYTES."""
    if current is not None and new.size_bytes <= current.size_bytes:
        return
    neighbors = (state for key, state in zones.items() if key.namespace == zone.namespace and key != zone)
    used_bytes = sum(state.copy.size_bytes for state in neighbors if state.copy is not None)
    if used_bytes + new.size_bytes > MAX_NAMESPACE_BYTES:
        problem = f"The secondary zones of namespace {zone.namespace} would exceed {MAX_NAMESPACE_BYTES // 2**20} MiB."
        raise RefreshError(Reason.PROVIDER_INVALID_REQUEST, f"{problem} Delete one, or move it to another namespace.")


def require_allowed(primaries: Iterable[str], allowed: Collection[str]) -> list[Address]:
    """Return the addresses of the primaries. Raises RefreshError unless all of them are in `allowed`."""
    addresses = []
    for text in primaries:
        try:
            address = parse_address_port(text)
        except ValueError as error:
            raise RefreshError(Reason.PROVIDER_INVALID_REQUEST, f"The primary {text} is not an IP address.") from error
        if not is_allowed_primary(address.host, allowed):
            problem = f"The ZoneClass does not allow transfers from {address.host}."
            raise RefreshError(Reason.PROVIDER_INVALID_REQUEST, f"{problem} Ask its owner to extend allowedPrimaries.")
        addresses.append(address)
    return addresses


def parse_key(secret: Mapping[str, Any], key: ObjectKey) -> dns.tsig.Key:
    """Return the TSIG key in a Secret. Raises RefreshError, which never quotes the Secret."""
    expected = f"name, algorithm ({', '.join(ALGORITHMS)}) and secret (base64 text)"
    invalid = RefreshError(Reason.PROVIDER_INVALID_REQUEST, f"Secret {key} must have the entries {expected}.")
    try:
        name, algorithm, text = (
            b64decode(secret["data"][entry]).decode("ascii").strip() for entry in ("name", "algorithm", "secret")
        )
        if algorithm not in ALGORITHMS or not name or not text:
            raise invalid
        return dns.tsig.Key(name, b64decode(text, validate=True), algorithm)
    except KeyError, ValueError, dns.exception.DNSException:
        raise invalid from None
