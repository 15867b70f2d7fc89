"""Route 53 as the controllers ask it: whole answers, our own values and errors, one account's pace.

Owns pagination, the hand-over to worker threads and the spacing of requests. Never retries, and never gives a part of a listing: a page
that fails is a Failure, and what the zone holds is then not known.
"""

from __future__ import annotations

import asyncio
import contextvars
import functools
import itertools
from collections.abc import Callable, Coroutine, Iterable, Iterator, Mapping
from concurrent.futures import Executor
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Final, ParamSpec, TypeVar

from controllers.providers.route53.codec import (
    Change,
    ObservedRecords,
    RecordKey,
    Route53Record,
    parse_name,
    parse_record,
    strip_id_prefix,
)
from controllers.providers.route53.errors import (
    AccessDeniedError,
    BatchErrorKind,
    BatchRejectedError,
    InvalidInputError,
    NotFoundError,
    ServiceUnavailableError,
)
from controllers.providers.route53.session import CredentialChain, SessionCache, translate_errors
from controllers.runtime.metrics import provider_call
from kube.fencing import assert_leading
from kube.ratelimit import RateLimiter

if TYPE_CHECKING:
    from mypy_boto3_route53.type_defs import HostedZoneTypeDef

RECORDS_PER_PAGE: Final = "300"
ZONES_PER_PAGE: Final = "100"
MAX_TAGS_PER_CALL: Final = 10
INVALID_RESPONSE: Final = "Route 53 gave an answer that cannot be read; it is asked again."

P = ParamSpec("P")
T = TypeVar("T")


@dataclass(frozen=True, slots=True)
class HostedZone:
    """A hosted zone; `name_servers` are empty for a private one, and where the answer does not tell them."""

    id: str
    name: str
    private: bool
    caller_reference: str
    name_servers: tuple[str, ...] = ()


def _translate_parse_errors(method: Callable[P, Coroutine[Any, Any, T]]) -> Callable[P, Coroutine[Any, Any, T]]:
    """Have an answer without what it should hold count as none: whatever was asked may have been done."""

    @functools.wraps(method)
    async def wrapper(*args: P.args, **kwargs: P.kwargs) -> T:
        try:
            return await method(*args, **kwargs)
        except (KeyError, TypeError, ValueError):
            raise ServiceUnavailableError(INVALID_RESPONSE, outcome_unknown=True) from None

    return wrapper


class Route53Api:
    """Route 53 through the eyes of one identity. Everything raises Failure."""

    def __init__(
        self, chain: CredentialChain, sessions: SessionCache, limiter: RateLimiter, executor: Executor
    ) -> None:
        self._chain = chain
        self._sessions = sessions
        self._limiter = limiter
        self._executor = executor

    @property
    def account_id(self) -> str:
        """The AWS account."""
        return self._chain.spec.account_id

    @_translate_parse_errors
    async def list_zones_by_name(self, domain: str) -> list[HostedZone]:
        """Return all hosted zones of that very name, public and private ones."""
        results: list[HostedZone] = []
        cursor: dict[str, str] = {"DNSName": f"{domain}."}
        guard = _PaginationGuard("hosted zones")
        while True:
            guard.visit(cursor)
            response = await self._call("list_hosted_zones_by_name", MaxItems=ZONES_PER_PAGE, **cursor)
            zones = [_parse_zone(each) for each in response["HostedZones"]]
            results += [zone for zone in zones if zone.name == domain]
            # The name that the next page begins with is there exactly when there is one.
            next_name = response.get("NextDNSName")
            if next_name is None or parse_name(next_name) != domain:
                return results
            cursor = {"DNSName": next_name, "HostedZoneId": response["NextHostedZoneId"]}

    @_translate_parse_errors
    async def get_zone(self, zone_id: str) -> HostedZone:
        """Return a hosted zone with its name servers."""
        response = await self._call("get_hosted_zone", Id=zone_id)
        return _parse_zone(response["HostedZone"], response.get("DelegationSet", {}).get("NameServers", ()))

    @_translate_parse_errors
    async def create_zone(self, domain: str, reference: str, comment: str) -> tuple[HostedZone, str]:
        """Create a public hosted zone; returns it and the ID of the change. Raises ReferenceUsed."""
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
        """Delete an empty hosted zone; returns the ID of the change. Raises NotThere, InTheWay."""
        response = await self._call("delete_hosted_zone", Id=zone_id)
        return strip_id_prefix(response["ChangeInfo"]["Id"])

    @_translate_parse_errors
    async def is_pending(self, change_id: str) -> bool:
        """Say whether a change is on its way still. Raises NotThere."""
        try:
            response = await self._call("get_change", Id=change_id)
        except InvalidInputError:
            raise NotFoundError("No change of Route 53 has such an ID.") from None
        return bool(response["ChangeInfo"]["Status"] != "INSYNC")

    @_translate_parse_errors
    async def list_records(self, zone_id: str) -> ObservedRecords:
        """Return every record set of a hosted zone."""
        results: dict[RecordKey, tuple[Route53Record, ...]] = {}
        cursor: dict[str, str] = {}
        guard = _PaginationGuard("record sets")
        while True:
            guard.visit(cursor)
            response = await self._call(
                "list_resource_record_sets",
                HostedZoneId=zone_id,
                MaxItems=RECORDS_PER_PAGE,
                **cursor,
            )
            for each in response["ResourceRecordSets"]:
                record = parse_record(each)
                results[record.key] = (*results.get(record.key, ()), record)
            if not response["IsTruncated"]:
                return results
            cursor = dict(_next_page_cursor(response))

    @_translate_parse_errors
    async def get_records(self, zone_id: str, key: RecordKey) -> tuple[Route53Record, ...]:
        """Return the record sets of one name and type, none when there are none; more than one with a routing policy."""
        response = await self._call(
            "list_resource_record_sets",
            HostedZoneId=zone_id,
            StartRecordName=f"{key.name}.",
            StartRecordType=key.type,
            MaxItems=RECORDS_PER_PAGE,
        )
        records = (parse_record(each) for each in response["ResourceRecordSets"])
        return tuple(itertools.takewhile(lambda record: record.key == key, records))

    @_translate_parse_errors
    async def submit_batch(self, zone_id: str, changes: Iterable[Change]) -> str:
        """Submit one batch; returns the ID of the change. Raises BatchRejected when nothing of it was done."""
        batch = {"Comment": "dns-api", "Changes": [each.dump() for each in changes]}
        try:
            response = await self._call("change_resource_record_sets", HostedZoneId=zone_id, ChangeBatch=batch)
        except InvalidInputError:
            # What is wrong stands in one of the changes, which must not hold up the others.
            raise BatchRejectedError(BatchErrorKind.INVALID_VALUE) from None
        return strip_id_prefix(response["ChangeInfo"]["Id"])

    @_translate_parse_errors
    async def list_tags(self, zone_id: str) -> dict[str, str]:
        """Return the tags of a hosted zone."""
        response = await self._call("list_tags_for_resource", ResourceType="hostedzone", ResourceId=zone_id)
        return {each["Key"]: each.get("Value", "") for each in response["ResourceTagSet"].get("Tags", ())}

    async def add_tags(self, zone_id: str, tags: Mapping[str, str]) -> None:
        """Set tags of a hosted zone; others stay as they are."""
        pairs = [{"Key": key, "Value": value} for key, value in sorted(tags.items())]
        for offset in range(0, len(pairs), MAX_TAGS_PER_CALL):
            await self._call(
                "change_tags_for_resource",
                ResourceType="hostedzone",
                ResourceId=zone_id,
                AddTags=pairs[offset : offset + MAX_TAGS_PER_CALL],
            )

    async def _call(self, operation: str, **params: Any) -> Any:
        """Send one request from a worker thread when it is its turn."""
        await self._limiter.acquire()
        try:
            with provider_call("route53", operation):
                send = functools.partial(contextvars.copy_context().run, self._send, operation, params)
                return await asyncio.get_running_loop().run_in_executor(self._executor, send)
        except ServiceUnavailableError as failure:
            if not failure.outcome_unknown:
                self._limiter.pause(failure.retry_after_s)
            raise

    def _send(self, operation: str, params: Mapping[str, Any]) -> Any:
        try:
            with translate_errors():
                method = getattr(self._sessions.route53(self._chain), operation)
                assert_leading()  # opening a session may have taken its time
                return method(**params)
        except AccessDeniedError:
            self._sessions.forget(self._chain.identity)  # its credential may have been replaced
            raise


class _PaginationGuard:
    """Ends a listing whose pages lead back to one that was read."""

    def __init__(self, description: str) -> None:
        self._description = description
        self._visited: set[tuple[tuple[str, str], ...]] = set()

    def visit(self, cursor: Mapping[str, str]) -> None:
        """Note that the page at `cursor` is read now. Raises Unavailable if it was before."""
        position = tuple(cursor.items())
        if position in self._visited:
            raise ServiceUnavailableError(
                f"Route 53 does not get on with its list of {self._description}; it is asked again."
            )
        self._visited.add(position)


def _parse_zone(response: HostedZoneTypeDef, name_servers: Iterable[str] = ()) -> HostedZone:
    return HostedZone(
        id=strip_id_prefix(response["Id"]),
        name=parse_name(response["Name"]),
        private=bool(response.get("Config", {}).get("PrivateZone", False)),
        caller_reference=response.get("CallerReference", ""),
        name_servers=tuple(sorted(parse_name(name) for name in name_servers)),
    )


def _next_page_cursor(response: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """The next page begins with a name, a type and, where a routing policy tells record sets apart, an identifier."""
    for cursor, member in (
        ("StartRecordName", "NextRecordName"),
        ("StartRecordType", "NextRecordType"),
        ("StartRecordIdentifier", "NextRecordIdentifier"),
    ):
        if response.get(member):
            yield cursor, str(response[member])
