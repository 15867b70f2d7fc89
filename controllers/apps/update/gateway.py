"""The gateway's request handler: updates, and the queries and zone transfers that update clients need."""

import asyncio
import logging
from collections.abc import AsyncGenerator, Callable, Iterable
from contextlib import closing, suppress
from functools import partial
from itertools import chain
from typing import Any, Final

import dns.opcode
import dns.rrset
import structlog
from dns.rcode import Rcode
from dns.rdataclass import IN, NONE
from dns.rdatatype import RdataType
from structlog.typing import FilteringBoundLogger

from controllers.api.server_group import group_of_zone
from controllers.api.update_key import UpdateKey, tsig_name
from controllers.api.zone_tree import Servers
from controllers.apps.update.controller import Update, UpdateReconciler
from controllers.apps.update.dyndns import AddressRequest, Code, HostResult, plan_addresses
from controllers.apps.update.keys import Credentials, KeyStore
from controllers.apps.update.message import PARSE_ERRORS, Record, RejectedError, Request, relative_name
from controllers.apps.update.plan import type_name, validate_updates
from controllers.apps.update.powerdns import ApiCall, ApiRequest, ApiResponse
from controllers.apps.update.replay import POSSIBLE_REPLAY, Failure, Result, Signature
from controllers.apps.update.timing import BRIEF_WAIT_S, RETRY_S, TIMEOUT_S
from controllers.apps.update.view import (
    ZONE_INDEX,
    Scope,
    UpdateContext,
    ZoneView,
    digest,
    find_standby_units,
    register_indexes,
)
from lib.base import system
from lib.base.fairness import FairScheduler
from lib.base.ratelimit import TokenBucket
from lib.kube.errors import KubeError
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import APEX, ancestors

_DOMAIN_INDEX: Final = "update/domain"
_MAX_LOGGED_RECORDS: Final = 20


class UpdateGateway:
    """A server for RFC 2136, dyndns2 and the PowerDNS API.

    Create it before the context's informers start, and run it once they have synced.
    """

    def __init__(self, context: UpdateContext) -> None:
        self._context = context
        register_indexes(context)
        context.zones.add_index(_DOMAIN_INDEX, lambda zone: (zone.spec.domain_name,))
        self._keys: KeyStore
        self._reconciler: UpdateReconciler
        self._tasks: asyncio.TaskGroup
        self._scheduler = FairScheduler()
        self._log_budget = TokenBucket(1, 20, system.monotonic())
        # Updates form an audit trail, so the log level does not apply to them.
        self._log = structlog.wrap_logger(None, wrapper_class=structlog.make_filtering_bound_logger(logging.INFO))
        self.ready = asyncio.Event()

    async def run(self) -> None:
        """Process updates until cancelled."""
        self._keys = KeyStore(self._context)
        await self._keys.future_signatures.load()
        async with asyncio.TaskGroup() as self._tasks:
            self._tasks.create_task(self._keys.informer.run())
            await self._keys.informer.synced.wait()
            with closing(UpdateReconciler(self._context, self._keys)) as self._reconciler:
                self.ready.set()
                try:
                    await self._reconciler.controller.run()
                finally:
                    self.ready.clear()

    async def hand_over(self) -> None:
        """Let the next leader answer the retransmission of an update whose response was lost. Call it after a drain."""
        if not self.ready.is_set():
            return
        try:
            async with asyncio.timeout(BRIEF_WAIT_S):
                await self._keys.save_results()
        except (KubeError, TimeoutError) as error:
            self._log.warning("cannot store the results of the latest updates", error=repr(error))

    async def handle(
        self, wire: bytes, client: str, udp: bool = False, group: str | None = None
    ) -> AsyncGenerator[bytes]:
        """Yield the responses to any packet. `group` is the server group that forwarded it, if a name server did."""
        if not is_request(wire):
            return
        try:
            request = Request(wire, udp=udp)
        except PARSE_ERRORS:
            yield _format_error(wire)
            return
        try:
            replies = await self._dispatch(request, client, group)
        except (RejectedError, KubeError) as error:
            if (request.tsig or request.opcode == dns.opcode.UPDATE) and self._log_budget.try_acquire(
                system.monotonic()
            ):
                self._log.warning(
                    "request rejected", key=request.key_name.to_text(True), client=client, error=str(error)
                )
            replies = [request.reject(_as_rejection(error))]
        for reply in replies:
            yield reply
            await asyncio.sleep(0)

    async def update_addresses(self, request: AddressRequest) -> list[HostResult]:
        """Apply a dyndns2 request. Return a result for each hostname, or one that applies to all."""
        try:
            self._require_ready()
            matches = partial(Credentials.has_password, password=request.password)
            key = await self._check_password(request.username, matches)
            for _ in request.hostnames:
                self._keys.limit_rate(dns.opcode.UPDATE, key)
            key = await self._confirm_password(key, matches)
        except (RejectedError, KubeError) as error:
            code = Code.BADAUTH if _as_rejection(error).rcode == Rcode.NOTAUTH else Code.UNAVAILABLE
            self.log_rejection(request.client, str(error), key=request.username[:253])
            return [HostResult(code)]
        if request.prefixes and self._log_budget.try_acquire(system.monotonic()):
            message = "prefixes are not supported, so only the addresses are updated"
            self._log.warning(message, key=request.username, client=request.client, prefix=request.prefixes[0])
        # The updates continue if the client disconnects.
        tasks = [self._tasks.create_task(self._update_host(key, request, name)) for name in request.hostnames]
        return await asyncio.shield(asyncio.gather(*tasks))

    async def call_api(self, request: ApiRequest) -> ApiResponse:
        """Answer a request to the PowerDNS API."""
        name, _, password = request.api_key.partition(":")
        cost = dns.opcode.UPDATE if request.method == "PATCH" else dns.opcode.QUERY
        fields = {"protocol": "powerdns"}
        try:
            self._require_ready()
            matches = partial(Credentials.has_api_password, password=password.encode())
            key = await self._check_password(name, matches)
            fields["key"] = tsig_name(key.key)  # Until here, the name could be a password that lacks its prefix.
            async with self._keys.admit(cost, key):
                key = await self._confirm_password(key, matches)
                confirm = partial(self._confirm_part, key, matches)
                apply = partial(self._replace_once, request.client)
                keys = {
                    domain: usable
                    for domain, parts in self._keys.by_domain(key).items()
                    if (usable := [each for each in parts if each.spec.powerdns])
                }
                return await ApiCall(request, key, keys, self._context, self._scheduler, confirm, apply).run()
        except (RejectedError, KubeError) as error:
            self.log_rejection(request.client, str(error), **fields)
            return ApiResponse.rejection(_as_rejection(error))

    def log_rejection(self, client: str, error: str, protocol: str = "dyndns2", **fields: str) -> None:
        """Log why an HTTP request failed, at a limited rate, because anyone can send one."""
        if self._log_budget.try_acquire(system.monotonic()):
            self._log.warning("request rejected", client=client, error=error, protocol=protocol, **fields)

    async def _check_password(self, name: str, matches: Callable[[Credentials], bool]) -> UpdateKey:
        """Authenticate an HTTP request with cached data. Raises RejectedError or KubeError."""
        found = self._keys.find(name)
        return _require_match(await self._keys.read_cached(found) if found else None, matches)

    async def _confirm_password(self, key: UpdateKey, matches: Callable[[Credentials], bool]) -> UpdateKey:
        """Authenticate it again without caches, so that revocation is immediate. Return the current key."""
        return _require_match(await self._keys.read_current(key), matches)

    async def _confirm_part(self, key: UpdateKey, matches: Callable[[Credentials], bool], part: UpdateKey) -> UpdateKey:
        """Do the same for a part of a key that has just been confirmed."""
        return key if part is key else await self._confirm_password(part, matches)

    async def _confirm_signature(self, request: Request, key: UpdateKey, part: UpdateKey) -> UpdateKey:
        """Verify a request for the key that it names and for the part that it uses. Return the current part."""
        if part is not key:
            await self._keys.confirm(request, key)
        return await self._keys.confirm(request, part)

    async def _update_host(self, key: UpdateKey, request: AddressRequest, hostname: str) -> HostResult:
        log = self._log.bind(key=tsig_name(key.key), hostname=hostname, client=request.client, protocol="dyndns2")
        try:
            matches = partial(Credentials.has_password, password=request.password)
            key = await self._confirm_part(key, matches, self._keys.for_name(key, hostname))
            view = ZoneView(self._context, Scope.of(key))
            records = plan_addresses(view, key, hostname, request.addresses)
            if not records:
                return HostResult(Code.NOCHG, request.addresses)
            # Without the prerequisite, an address beside a CNAME would be skipped and reported as a success.
            no_cname = Record(records[0].name, RdataType.CNAME, NONE, 0, b"")
            await self._apply(view, Update(key, [no_cname], records))
        except Exception as error:  # noqa: BLE001 - one update must not stop the gateway
            return HostResult(Code.for_rcode(_log_failure(log, error).rcode))
        log.info("update applied", records=_describe(records))
        return HostResult(Code.GOOD, request.addresses)

    async def _replace_once(self, client: str, update: Update) -> None:
        """Apply the update of an API request. Raises RejectedError."""
        self._require_ready()
        result = self._tasks.create_task(self._replace(client, update))
        await _wait_for_update(result)
        if rejection := result.result():
            raise rejection

    async def _replace(self, client: str, update: Update) -> RejectedError | None:
        key, records = update.key, update.records
        log = self._log.bind(key=tsig_name(key.key), client=client, protocol="powerdns", records=_describe(records))
        try:
            view = ZoneView(self._context, Scope.of(key))
            log = log.bind(zone=view.zone.spec.domain_name)
            await self._apply(view, update)
        except Exception as error:  # noqa: BLE001 - one update must not stop the gateway
            return _log_failure(log, error)
        log.info("update applied")
        return None

    async def _apply(self, view: ZoneView, update: Update) -> None:
        """Authorize an update of any protocol, and wait for its result. Raises RejectedError."""
        validate_updates(update.records)
        for record in update.records:
            view.authorize(update.key, record.name or "", record.rdtype)
        for name, code in update.comments:
            view.authorize(update.key, name, code)
        self._reconciler.submit(update)
        if rejection := await update.result:
            raise rejection

    async def _dispatch(self, request: Request, client: str, group: str | None) -> Iterable[bytes]:
        self._require_ready()
        key = await self._keys.authenticate(request) if request.tsig else None
        if request.edns_version > 0:
            raise RejectedError("Only EDNS version 0 is supported.", Rcode.BADVERS)
        if request.opcode not in (dns.opcode.QUERY, dns.opcode.UPDATE):
            raise RejectedError("The opcode is not supported.", Rcode.NOTIMP)
        if key is None:
            if (request.opcode, request.rdtype) != (dns.opcode.QUERY, RdataType.SOA):
                raise RejectedError("The request is not signed.")
            return _answer(request, self._find_zone(request, group), None)
        # The rate limit and the replay log stay with the key that the signature names.
        part = self._keys.for_name(key, request.name.to_text())
        if not self._is_in_group(Scope.of(part).zone, group):
            raise RejectedError("The key's zone is in another server group. Send the request to its name servers.")
        if request.opcode == dns.opcode.UPDATE:
            return [await self._update_once(request, key, part, client)]
        self._keys.limit_rate(request.opcode, key)
        key = await self._confirm_signature(request, key, part)
        view = ZoneView(self._context, Scope.of(key))
        await view.load_header()
        return _answer(request, view, key)

    def _require_ready(self) -> None:
        if not self.ready.is_set():
            raise RejectedError("The gateway is not ready.", Rcode.SERVFAIL)

    def _is_in_group(self, key: ObjectKey, group: str | None) -> bool:
        """Return whether a group's servers may show and change a zone. Only hosted zones belong to a group."""
        zone = self._context.zones.get(key)
        if group is None or zone is None:
            return True
        # Until the provider has reported on a zone, its group is unknown.
        active = Servers.of_zone(zone, group_of_zone(zone) if zone.status.provider is not None else None)
        if not active.is_hosted:
            return True
        standby = (Servers.of_unit(unit.spec) for unit in find_standby_units(self._context, zone))
        return any(each.is_hosted and each.group == group for each in (active, *standby))

    def _find_zone(self, request: Request, group: str | None) -> ZoneView:
        """Return the closest zone that has a usable key. The existence of other zones is not disclosed."""
        name = request.name.to_text(omit_final_dot=True).lower()
        for domain in (name, *ancestors(name)):
            for zone in self._context.zones.keys_by_index(_DOMAIN_INDEX, domain):
                if not self._is_in_group(zone, group):
                    continue
                for key in self._keys.informer.by_index(ZONE_INDEX, zone):
                    with suppress(RejectedError):
                        return ZoneView(self._context, Scope.of(key))
        raise RejectedError("No zone accepts updates for this name.")

    async def _update_once(self, request: Request, key: UpdateKey, part: UpdateKey, client: str) -> bytes:
        """Apply an update. A retransmission or replay gets the result of the original."""
        signature = Signature(request.tsig.time_signed, digest(request.tsig.mac))
        earlier = self._keys.replay_log(key).find(signature)
        result = earlier or self._start_update(request, key, part, signature, client)
        await _wait_for_update(result)
        failure = result.result()
        if failure is POSSIBLE_REPLAY:
            raise failure.to_error()  # Nothing has logged this one yet.
        return request.reply() if failure is None else request.reject(failure.to_error())

    def _start_update(
        self, request: Request, key: UpdateKey, part: UpdateKey, signature: Signature, client: str
    ) -> Result:
        self._require_ready()
        replay_log = self._keys.replay_log(key)
        try:
            self._keys.limit_rate(request.opcode, key)
        except RejectedError as error:
            replay_log.add_throttled(signature, Failure.of(error))
            # The reconcile saves the log. A write for every throttled update would defeat the rate limit.
            self._reconciler.controller.queue.add_after(Scope.of(key), RETRY_S)
            raise
        result = self._tasks.create_task(self._update(request, key, part, client))
        replay_log.add(signature, result)
        return result

    async def _update(self, request: Request, key: UpdateKey, part: UpdateKey, client: str) -> Failure | None:
        """Apply and log an update."""
        log = self._log.bind(key=tsig_name(key.key), zone=request.name.to_text(True), client=client)
        try:
            # The signature is stored first, so that no crash or failure lets the update be evaluated twice.
            await self._keys.save_replay_log(key)
            key = await self._confirm_signature(request, key, part)
            if request.rdtype != RdataType.SOA:
                raise RejectedError("The zone section must have type SOA.", Rcode.FORMERR)
            view = ZoneView(self._context, Scope.of(key))
            _require_zone(request, view)
            update = Update(key, *request.read_sections())
            log = log.bind(records=_describe(update.records))
            for record in update.prerequisites:
                # A cloud zone can be private, and prerequisites would probe it.
                if record.name is not None and not view.is_hosted:
                    view.require_grant(record.name, record.rdtype)
            await self._apply(view, update)
        except Exception as error:  # noqa: BLE001 - one update must not stop the gateway
            return Failure.of(_log_failure(log, error))
        log.info("update applied", **({"ignored": _describe(update.ignored)} if update.ignored else {}))
        return None


def _require_match(credentials: Credentials | None, matches: Callable[[Credentials], bool]) -> UpdateKey:
    if credentials is None or not matches(credentials):
        raise RejectedError("Unauthorized. The key is unknown, or its password is wrong.", Rcode.NOTAUTH)
    return credentials.key


async def _wait_for_update(result: asyncio.Future[Any]) -> None:
    """Wait for an update, which continues if the client disconnects. Raises RejectedError if it has no result."""
    await asyncio.wait([result], timeout=4 * TIMEOUT_S)
    if not result.done() or result.cancelled():
        raise RejectedError("The update was interrupted.", Rcode.SERVFAIL)


def _log_failure(log: FilteringBoundLogger, error: Exception) -> RejectedError:
    """Log a failed update, and return what its client may know."""
    failure, unexpected = _as_rejection(error), not isinstance(error, RejectedError | KubeError)
    log.warning("update rejected", rcode=failure.rcode.name, error=str(error), exc_info=unexpected)
    return failure


def is_request(wire: bytes) -> bool:
    """Return whether a packet has a DNS header without the QR bit. Other packets get no response."""
    return len(wire) >= 12 and not wire[2] & 0x80


def reject_unavailable(wire: bytes, *, udp: bool) -> bytes:
    """Return the response to a request that no leader has answered."""
    try:
        return Request(wire, udp=udp).reject(RejectedError("No gateway is the leader.", Rcode.SERVFAIL))
    except PARSE_ERRORS:
        return _format_error(wire)


def _format_error(wire: bytes) -> bytes:
    return wire[:2] + bytes((0x80 | wire[2] & 0x78, Rcode.FORMERR)) + bytes(8)


def _answer(request: Request, view: ZoneView, key: UpdateKey | None) -> Iterable[bytes]:
    """Answer a query with the records at exactly that name. IXFR gets the entire zone (RFC 1995 section 4).

    Without a key, the query must be for the SOA.
    """
    soa = view.soa
    if key is not None and request.rdtype in (RdataType.AXFR, RdataType.IXFR):
        _require_zone(request, view)
        if request.udp:
            raise RejectedError("Zone transfers require TCP.", Rcode.FORMERR)
        return request.transfer(chain([soa], view.visible(key), [soa]))
    name = relative_name(request.name, view.origin)
    if name is None or request.rdclass != IN:
        raise RejectedError("The name is outside the key's zone.")
    if key is None or request.rdtype == RdataType.SOA:
        answer = [soa] if name == APEX else []
    else:
        answer = _look_up(view, key, name, request.rdtype)
    if request.rdtype == RdataType.NS and name != APEX:  # Terraform reads the whole authority section as NS records.
        return [request.reply(authority=answer, referral=bool(answer))]
    return [request.reply(answer, [] if answer else [soa])]


def _look_up(view: ZoneView, key: UpdateKey, name: str, code: int) -> list[dns.rrset.RRset]:
    if (name, code) != (APEX, RdataType.NS):  # Every key can read the apex NS set.
        view.authorize(key, name, code)
    return [each for each in view.visible(key, [name]) if code in (each.rdtype, RdataType.ANY)]


def _require_zone(request: Request, view: ZoneView) -> None:
    if (request.name, request.rdclass) != (view.origin, IN):
        raise RejectedError(f"The key is not for the zone {request.name}", Rcode.NOTAUTH)


def _as_rejection(error: Exception) -> RejectedError:
    return error if isinstance(error, RejectedError) else RejectedError("See the gateway's log.", Rcode.SERVFAIL)


def _describe(records: Iterable[Record]) -> list[str]:
    texts = [f"{'add' if each.rdclass == IN else 'delete'} {each.name} {type_name(each.rdtype)}" for each in records]
    omitted = len(texts) - _MAX_LOGGED_RECORDS
    return texts[:_MAX_LOGGED_RECORDS] + ([f"and {omitted} more"] if omitted > 0 else [])
