"""Rate-limited async Route 53 client. It never repeats a write that may have been applied, or returns a partial listing."""

import asyncio
import contextvars
import functools
from collections.abc import AsyncGenerator, Callable, Coroutine, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor
from contextlib import aclosing
from dataclasses import dataclass, replace
from itertools import batched
from typing import TYPE_CHECKING, Any, Final

import structlog

from controllers.providers.route53.codec import (
    ApiChange,
    ObservedRecords,
    RecordKey,
    Route53Record,
    format_name,
    group_by_key,
    parse_name,
    parse_record,
    raw_values,
    strip_id_prefix,
)
from controllers.providers.route53.errors import (
    AccessDeniedError,
    AccountUnavailableError,
    BatchErrorKind,
    BatchRejectedError,
    InvalidInputError,
    NotFoundError,
    PermissionDeniedError,
    Route53Error,
    ServiceUnavailableError,
)
from controllers.providers.route53.ownership_scan import skip_to_snapshots
from controllers.providers.route53.session import CredentialChain, SessionCache, translate_errors
from controllers.providers.shared.lifecycle.throttling import repeat_throttled
from controllers.runtime.metrics import provider_call
from lib.base.ratelimit import RateLimiter
from lib.kube.fencing import assert_leading
from lib.zonemodel.name import Fqdn
from ownership.naming import is_snapshot_name

if TYPE_CHECKING:
    from mypy_boto3_route53.type_defs import HostedZoneTypeDef

RECORDS_PER_PAGE: Final = 300
RECORDS_PER_NAME: Final = 20
"""The page size for one name. The rest of the page has other names, and is discarded."""
ZONES_PER_PAGE: Final = "100"
MAX_TAGS_PER_CALL: Final = 10
INVALID_RESPONSE: Final = "Route 53 returned a malformed response; retrying."
_OFTEN_DENIED: Final = frozenset(
    {
        "change_resource_record_sets",  # A denied batch follows a successful read, and is then narrowed down.
        "change_tags_for_resource",
        "get_change",
        "get_hosted_zone",
        "list_tags_for_resource",
    }
)
"""Operations that a working role may lack, so a denial is no reason to assume the roles again."""


_log = structlog.get_logger(__name__)


@dataclass(frozen=True, slots=True)
class HostedZone:
    """A Route 53 hosted zone. `name_servers` is empty for private zones and in list results."""

    id: str
    name: str
    private: bool
    caller_reference: str
    name_servers: tuple[str, ...] = ()


def _translate_parse_errors[**P, T](method: Callable[P, Coroutine[Any, Any, T]]) -> Callable[P, Coroutine[Any, Any, T]]:
    """Treat a malformed response as a failure with an unknown outcome."""

    @functools.wraps(method)
    async def wrapper(*args: P.args, **kwargs: P.kwargs) -> T:
        try:
            return await method(*args, **kwargs)
        except KeyError, TypeError, ValueError:
            raise ServiceUnavailableError(INVALID_RESPONSE, outcome_unknown=True) from None

    return wrapper


class Route53Api:
    """The Route 53 API for one identity. Failed calls raise Route53Error."""

    def __init__(
        self, chain: CredentialChain, sessions: SessionCache, limiter: RateLimiter, executor: Executor
    ) -> None:
        self._chain = chain
        self._sessions = sessions
        self._limiter = limiter
        self._executor = executor

    @property
    def account_id(self) -> str:
        return self._chain.spec.account_id

    @_translate_parse_errors
    async def list_zones_by_name(self, domain: str) -> list[HostedZone]:
        """List the public and private hosted zones with exactly this name."""
        results: list[HostedZone] = []
        cursor: dict[str, str] = {"DNSName": format_name(domain)}
        guard = _PaginationGuard("hosted zones")
        while True:
            guard.visit(cursor)
            response = await self._call("list_hosted_zones_by_name", MaxItems=ZONES_PER_PAGE, **cursor)
            zones = [_parse_zone(each) for each in response["HostedZones"]]
            results += [zone for zone in zones if zone.name == domain]
            # NextDNSName is present only if there is another page.
            next_name = response.get("NextDNSName")
            if next_name is None or parse_name(next_name) != domain:
                return results
            cursor = {"DNSName": next_name, "HostedZoneId": response["NextHostedZoneId"]}

    @_translate_parse_errors
    async def list_zones(self) -> list[HostedZone]:
        """List all hosted zones of the account, with either of the two permissions for that."""
        try:
            return [zone async for zone in self._iterate_zones()]
        except PermissionDeniedError:
            return await self._list_zones_in_name_order()

    async def _iterate_zones(self) -> AsyncGenerator[HostedZone]:
        cursor: dict[str, str] = {}
        guard = _PaginationGuard("hosted zones")
        while True:
            guard.visit(cursor)
            response = await self._call("list_hosted_zones", MaxItems=ZONES_PER_PAGE, **cursor)
            for each in response["HostedZones"]:
                yield _parse_zone(each)
            if not response["IsTruncated"]:
                return
            cursor = {"Marker": response["NextMarker"]}

    async def _list_zones_in_name_order(self) -> list[HostedZone]:
        results: list[HostedZone] = []
        cursor: dict[str, str] = {}
        guard = _PaginationGuard("hosted zones")
        while True:
            guard.visit(cursor)
            response = await self._call("list_hosted_zones_by_name", MaxItems=ZONES_PER_PAGE, **cursor)
            results += map(_parse_zone, response["HostedZones"])
            if "NextDNSName" not in response:
                return results
            cursor = {"DNSName": response["NextDNSName"], "HostedZoneId": response["NextHostedZoneId"]}

    @_translate_parse_errors
    async def get_zone(self, zone_id: str) -> HostedZone:
        """Return a hosted zone with its name servers."""
        response = await self._call("get_hosted_zone", Id=zone_id)
        return _parse_zone(response["HostedZone"], response.get("DelegationSet", {}).get("NameServers", ()))

    @_translate_parse_errors
    async def find_listed_zone(self, zone_id: str) -> HostedZone:
        """Return a hosted zone without GetHostedZone. Its name servers are those of the apex NS records."""
        try:
            zone = await self._search_zones(zone_id)
        except PermissionDeniedError:
            raise PermissionDeniedError(
                "AWS denied GetHostedZone and ListHostedZones. Add one of them to the IAM policy."
            ) from None
        if zone is None:
            # A listing can miss a zone. Only NoSuchHostedZone, which this request would raise, shows that it is gone.
            await self._get_page(zone_id, 1, {})
            raise ServiceUnavailableError(f"Route 53 does not list hosted zone {zone_id} yet; retrying.")
        if zone.private:
            return zone
        apex = await self.get_records(zone_id, RecordKey(zone.name, "NS"))
        name_servers = sorted(parse_name(value) for record in apex for value in raw_values(record))
        return replace(zone, name_servers=tuple(name_servers))

    async def _search_zones(self, zone_id: str) -> HostedZone | None:
        async with aclosing(self._iterate_zones()) as zones:
            async for zone in zones:
                if zone.id == zone_id:
                    return zone
        return None

    @_translate_parse_errors
    async def create_zone(self, domain: str, reference: str, comment: str) -> tuple[HostedZone, str]:
        """Create a public hosted zone and return it with the change ID. Raises CallerReferenceUsedError."""
        response = await self._call(
            "create_hosted_zone",
            Name=f"{domain}.",
            CallerReference=reference,
            HostedZoneConfig={"Comment": comment, "PrivateZone": False},
        )
        zone = _parse_zone(response["HostedZone"], response["DelegationSet"]["NameServers"])
        return zone, strip_id_prefix(response["ChangeInfo"]["Id"])

    @_translate_parse_errors
    async def delete_zone(self, zone_id: str) -> str:
        """Delete a hosted zone and return the change ID. Raises ResourceConflictError if it is not empty."""
        response = await self._call("delete_hosted_zone", Id=zone_id)
        return strip_id_prefix(response["ChangeInfo"]["Id"])

    @_translate_parse_errors
    async def is_pending(self, change_id: str) -> bool:
        """Return whether a change is not yet INSYNC. Raises NotFoundError for an unknown ID."""
        try:
            response = await self._call("get_change", Id=change_id)
        except InvalidInputError:
            raise NotFoundError("The Route 53 change ID is invalid.") from None
        return bool(response["ChangeInfo"]["Status"] != "INSYNC")

    @_translate_parse_errors
    async def list_records(self, zone_id: str) -> ObservedRecords:
        records: list[Route53Record] = []
        cursor: dict[str, str] = {}
        guard = _PaginationGuard("record sets")
        while True:
            guard.visit(cursor)
            response = await self._get_page(zone_id, RECORDS_PER_PAGE, cursor)
            records += map(parse_record, response["ResourceRecordSets"])
            if not response["IsTruncated"]:
                return group_by_key(records)
            cursor = dict(_next_page_cursor(response))

    @_translate_parse_errors
    async def list_snapshots(self, zone_id: str, zone: str) -> list[Route53Record]:
        """Return the record sets at the names of all owners' manifests and pages."""
        records: list[Route53Record] = []
        cursor: dict[str, str] = {}
        guard = _PaginationGuard("record sets")
        while True:
            guard.visit(cursor)
            response = await self._get_page(zone_id, RECORDS_PER_PAGE, cursor)
            page = map(parse_record, response["ResourceRecordSets"])
            records += [each for each in page if is_snapshot_name(Fqdn(each.name), Fqdn(zone))]
            if not response["IsTruncated"]:
                return records
            reached = parse_name(response["NextRecordName"])
            start = skip_to_snapshots(zone, reached)
            if start is None:
                return records
            cursor = dict(_next_page_cursor(response)) if start == reached else {"StartRecordName": format_name(start)}

    @_translate_parse_errors
    async def list_names(self, zone_id: str, names: Sequence[str]) -> list[Route53Record]:
        """Return the record sets of all types at names that follow each other in a listing, which starts at the first."""
        found: dict[str, Route53Record] = {}
        for start in _spellings(names[0]):
            found |= {each.id: each for each in await self._list_names_from(zone_id, start, names)}
        return list(found.values())

    async def _list_names_from(self, zone_id: str, start: str, names: Sequence[str]) -> list[Route53Record]:
        records: list[Route53Record] = []
        cursor = {"StartRecordName": start}
        guard = _PaginationGuard("record sets")
        while True:
            guard.visit(cursor)
            response = await self._get_page(zone_id, RECORDS_PER_NAME, cursor)
            records += [each for each in map(parse_record, response["ResourceRecordSets"]) if each.name in names]
            if not response["IsTruncated"] or parse_name(response["NextRecordName"]) not in names:
                return records
            cursor = dict(_next_page_cursor(response))

    @_translate_parse_errors
    async def get_records(self, zone_id: str, key: RecordKey) -> tuple[Route53Record, ...]:
        """Return the record sets with one name and type. A routing policy allows more than one."""
        found: dict[str, Route53Record] = {}
        for start in _spellings(key.name):
            cursor = {"StartRecordName": start, "StartRecordType": key.type}
            response = await self._get_page(zone_id, RECORDS_PER_NAME, cursor)
            found |= {each.id: each for each in map(parse_record, response["ResourceRecordSets"]) if each.key == key}
        return tuple(found.values())

    @_translate_parse_errors
    async def submit_batch(self, zone_id: str, changes: Iterable[ApiChange]) -> str:
        """Submit an atomic batch and return the change ID, or raise BatchRejectedError."""
        batch = {"Comment": "dns-api", "Changes": [each.dump() for each in changes]}
        try:
            response = await self._call("change_resource_record_sets", HostedZoneId=zone_id, ChangeBatch=batch)
        except InvalidInputError as error:
            # Report a batch rejection so that the caller isolates the invalid change.
            raise BatchRejectedError(BatchErrorKind.INVALID_VALUE, error.message) from None
        return strip_id_prefix(response["ChangeInfo"]["Id"])

    @_translate_parse_errors
    async def list_tags(self, zone_id: str) -> dict[str, str]:
        response = await self._call("list_tags_for_resource", ResourceType="hostedzone", ResourceId=zone_id)
        return _parse_tags(response["ResourceTagSet"])

    @_translate_parse_errors
    async def list_tags_in_bulk(self, zone_id: str) -> dict[str, str]:
        """Like `list_tags`, but with ListTagsForResources, which is a separate IAM action."""
        response = await self._call("list_tags_for_resources", ResourceType="hostedzone", ResourceIds=[zone_id])
        (tag_set,) = response["ResourceTagSets"]
        return _parse_tags(tag_set)

    async def add_tags(self, zone_id: str, tags: Mapping[str, str]) -> None:
        """Add or update tags, leaving other tags unchanged."""
        pairs = [{"Key": key, "Value": value} for key, value in sorted(tags.items())]
        for batch in batched(pairs, MAX_TAGS_PER_CALL, strict=False):
            await self._call(
                "change_tags_for_resource",
                ResourceType="hostedzone",
                ResourceId=zone_id,
                AddTags=list(batch),
            )

    async def _get_page(self, zone_id: str, max_items: int, cursor: Mapping[str, str]) -> Any:
        return await self._call("list_resource_record_sets", HostedZoneId=zone_id, MaxItems=str(max_items), **cursor)

    async def _call(self, operation: str, **params: Any) -> Any:
        """Send a request, and repeat it if AWS throttles it or cannot be reached.

        PriorRequestNotComplete is left to the lifecycle, because a hosted zone can stay busy for minutes.
        """
        attempt = functools.partial(self._attempt, operation, params)
        return await repeat_throttled(attempt, lambda error: isinstance(error, AccountUnavailableError))

    async def _attempt(self, operation: str, params: Mapping[str, Any]) -> Any:
        """Wait for the rate limiter, then send the request from a worker thread."""
        await self._limiter.acquire()
        try:
            with provider_call("route53"):
                send = functools.partial(contextvars.copy_context().run, self._send, operation, params)
                return await asyncio.get_running_loop().run_in_executor(self._executor, send)
        except AccountUnavailableError as failure:
            self._limiter.pause(failure.retry_after_s)
            raise
        except Route53Error as failure:
            if failure.aws_text:
                zone_id = params.get("HostedZoneId") or params.get("Id") or params.get("ResourceId")
                _log.warning("Route 53 refused a request", operation=operation, zone_id=zone_id, cause=failure.aws_text)
            raise

    def _send(self, operation: str, params: Mapping[str, Any]) -> Any:
        try:
            with translate_errors():
                method = getattr(self._sessions.route53(self._chain), operation)
                assert_leading()  # The lifecycle cannot cancel a thread, and creating the session takes time.
                return method(**params)
        except AccessDeniedError as denial:
            is_expected = isinstance(denial, PermissionDeniedError) and operation in _OFTEN_DENIED
            if not is_expected:
                self._sessions.forget(self._chain.identity)  # the credentials may have been rotated
            raise


class _PaginationGuard:
    """A detector of pagination loops."""

    def __init__(self, description: str) -> None:
        self._description = description
        self._visited: set[tuple[tuple[str, str], ...]] = set()

    def visit(self, cursor: Mapping[str, str]) -> None:
        """Record a cursor, or raise ServiceUnavailableError if it was already visited."""
        position = tuple(cursor.items())
        if position in self._visited:
            raise ServiceUnavailableError(f"Route 53 repeated a page while listing {self._description}; retrying.")
        self._visited.add(position)


def _spellings(name: str) -> list[str]:
    """Return a name as Route 53 lists it and, if that differs, as we write it.

    AWS does not document that a listing starts at the same place for both, and in moto it does not. A read from the
    wrong place would make an existing record look deleted.
    """
    return list(dict.fromkeys((format_name(name), f"{name}.")))


def _parse_zone(response: HostedZoneTypeDef, name_servers: Iterable[str] = ()) -> HostedZone:
    return HostedZone(
        id=strip_id_prefix(response["Id"]),
        name=parse_name(response["Name"]),
        private=bool(response.get("Config", {}).get("PrivateZone", False)),
        caller_reference=response.get("CallerReference", ""),
        name_servers=tuple(sorted(parse_name(name) for name in name_servers)),
    )


def _parse_tags(tag_set: Mapping[str, Any]) -> dict[str, str]:
    return {each["Key"]: each.get("Value", "") for each in tag_set.get("Tags", ())}


def _next_page_cursor(response: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    for cursor, member in (
        ("StartRecordName", "NextRecordName"),
        ("StartRecordType", "NextRecordType"),
        ("StartRecordIdentifier", "NextRecordIdentifier"),
    ):
        if response.get(member):
            yield cursor, str(response[member])
