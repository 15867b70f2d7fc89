"""Call the endpoint conversion APIs, validate their responses, and cache the results.

When an API is unavailable, all hostnames share one backoff for that API. Otherwise, each hostname would wait for its
own request to time out.
"""

import asyncio
import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final

import structlog
from cachetools import TTLCache
from pydantic import TypeAdapter, ValidationError

from controllers.api.endpoint import (
    CONVERSION_KIND,
    CONVERTED_TYPES,
    MAX_FRAGMENTS,
    ConversionInput,
    ConversionResponse,
    ConversionSpec,
    ConversionStatus,
    EndpointConversion,
    EndpointReason,
    Fragment,
)
from controllers.apps.endpoint.conversion_api import ConversionApi, InvalidConversionRequestError
from lib.base import system
from lib.base.ratelimit import Backoff
from lib.base.text import truncate
from lib.kube.client import Client
from lib.kube.errors import (
    BadRequest,
    Forbidden,
    Invalid,
    KubeError,
    NotFound,
    ResourceNotServed,
    RetryableError,
    Unauthorized,
)
from lib.kube.objects import ResourceRef
from lib.zonemodel.records import RecordType

MAX_MESSAGE_CHARS: Final = 512
MAX_REPORTED_ERRORS: Final = 3


@dataclass(frozen=True, slots=True)
class EndpointFailure:
    """The reason and message for a hostname that could not be resolved to RecordSets."""

    reason: EndpointReason
    message: str
    is_partial: bool = False
    """Whether only new record types are refused, so that any other records still follow their sources."""
    fix: str | None = None
    """The advice for the source's team, if it is more specific than the usual advice for the reason."""


type EndpointConversionResult = tuple[Fragment, ...] | EndpointFailure


def parse_response(request: ConversionSpec, obj: Mapping[str, Any]) -> EndpointConversionResult:
    """Validate the response of a conversion API, and return the content of each RecordSet to generate, or a failure."""
    try:
        response = ConversionResponse.model_validate(obj.get("status"))
    except ValidationError as error:
        errors = [f"status.{_path(each['loc'])}: {each['msg']}" for each in error.errors(include_url=False)]
        return _invalid_response("; ".join(errors[:MAX_REPORTED_ERRORS]))
    if response.uid != request.uid:
        return _invalid_response("status.uid does not match the request.")
    if response.result.status is ConversionStatus.FAILURE:
        message = response.result.message or "The conversion API returned no error message."
        detail = f"{response.result.reason}: {message}" if response.result.reason else message
        return EndpointFailure(EndpointReason.CONVERSION_FAILED, truncate(detail, MAX_MESSAGE_CHARS))
    fragments = response.output.fragments if response.output is not None else ()
    problem = _validate_fragments(fragments, request.input.name)
    return _invalid_response(problem) if problem else fragments


def _validate_fragments(fragments: tuple[Fragment, ...], name: str) -> str | None:
    if not fragments:
        return "status.output.fragments must not be empty when the result is Success."
    if len(fragments) > MAX_FRAGMENTS:
        return f"status.output.fragments must have at most {MAX_FRAGMENTS} items, got {len(fragments)}."
    seen: set[RecordType] = set()
    for index, fragment in enumerate(fragments):
        field = f"status.output.fragments[{index}]"
        if fragment.name != name:
            return f"{field}.name must be {name!r}, got {fragment.name!r}."
        if fragment.type not in CONVERTED_TYPES:
            return f"{field}.type must be one of {', '.join(CONVERTED_TYPES)}, got {fragment.type}."
        if fragment.type in seen:
            return f"{field}.type must be unique, got a second {fragment.type}."
        seen.add(fragment.type)
        if problem := _validate_fragment_body(fragment):
            return f"{field}{problem}"
    return None


def _validate_fragment_body(fragment: Fragment) -> str | None:
    """Return an error message if a converted RecordSet has the record data of another type, or lacks its own.

    The data may be missing if the RecordSet has provider options, because an alias has its target in the options.
    """
    own = fragment.type.field
    others = [each.field for each in CONVERTED_TYPES if each.field != own and getattr(fragment, each.field) is not None]
    if others:
        return f".{others[0]} must not be set for type {fragment.type}."
    if getattr(fragment, own) is None and not fragment.options:
        return f".{own} is required unless options are set."
    return None


def _invalid_response(message: str) -> EndpointFailure:
    return EndpointFailure(
        EndpointReason.CONVERSION_INVALID,
        truncate(f"The conversion API returned an invalid response: {message}", MAX_MESSAGE_CHARS),
    )


def _path(parts: tuple[int | str, ...]) -> str:
    return ".".join(map(str, parts))


_log = structlog.get_logger(__name__)

CONVERSION_TIMEOUT_S: Final = 5.0
MAX_CONCURRENT_REQUESTS: Final = 16
MAX_CACHE_KIB: Final = 20_000
"""The size limit of the conversion cache, in KiB. An ordinary conversion counts as 1 KiB.

The cache has the JSON of the inputs and results. As models, they would take several times the memory.
"""
_ENTRY_BYTES: Final = 500
_FRAGMENTS: Final = TypeAdapter(tuple[Fragment, ...])
CACHE_TTL_S: Final = 600.0
BACKOFF: Final = Backoff(first_s=1.0, base_s=2.0, cap_s=30.0)


@dataclass(slots=True)
class _Outage:
    failures: int
    since: float
    until: float
    result: EndpointFailure


@dataclass(frozen=True, slots=True)
class _CachedConversion:
    fragments: bytes
    size_kib: int


class EndpointConversionClient:
    """A client for the endpoint conversion APIs that caches successful results. Create one for each leader term.

    The conversions in `local` are called directly in this process, so they need no APIService.
    """

    def __init__(
        self,
        client: Client,
        clock: Callable[[], float],
        *,
        timeout_s: float = CONVERSION_TIMEOUT_S,
        local: Iterable[EndpointConversion] = (),
    ) -> None:
        self._local = {each.resource: ConversionApi(each) for each in local}
        self._client = client
        self._clock = clock
        self._timeout_s = timeout_s
        self._cache = TTLCache[tuple[ResourceRef, bytes], _CachedConversion](
            MAX_CACHE_KIB, CACHE_TTL_S, clock, getsizeof=lambda cached: cached.size_kib
        )
        self._outages: dict[ResourceRef, _Outage] = {}
        self._semaphore = asyncio.Semaphore(MAX_CONCURRENT_REQUESTS)

    async def convert(self, api: ResourceRef, conversion_input: ConversionInput) -> EndpointConversionResult:
        """Convert a hostname's targets into the content of RecordSets. An API error becomes an EndpointFailure."""
        encoded_input = conversion_input.dump_json()
        cached = self._cache.get((api, encoded_input))
        if cached is not None:
            return _FRAGMENTS.validate_json(cached.fragments)
        async with self._semaphore:
            outage = self._outages.get(api)
            if outage is not None and outage.until > self._clock():
                return outage.result
            started = self._clock()
            result = await self._post(api, conversion_input)
        self._record_result(api, encoded_input, result, started)
        return result

    def retry_after_s(self, api: ResourceRef) -> float:
        """Return the remaining backoff for an unavailable API, in seconds."""
        outage = self._outages.get(api)
        return max(0.1, outage.until - self._clock()) if outage is not None else BACKOFF.first_s

    async def _post(self, api: ResourceRef, conversion_input: ConversionInput) -> EndpointConversionResult:
        spec = ConversionSpec(uid=system.new_uid(), input=conversion_input)
        request = {"apiVersion": api.api_version, "kind": CONVERSION_KIND, "metadata": {}, "spec": spec.dump()}
        try:
            if api in self._local:
                return parse_response(spec, self._local[api].handle(request))
            async with asyncio.timeout(self._timeout_s):
                return parse_response(spec, await self._client.create(api, request))
        except InvalidConversionRequestError as error:
            return EndpointFailure(
                EndpointReason.CONVERSION_INVALID, truncate(f"The endpoint is invalid: {error}", MAX_MESSAGE_CHARS)
            )
        except TimeoutError:
            return _unavailable(api, f"the request timed out after {self._timeout_s:g} s")
        except KubeError as error:
            return _classify_error(api, error)

    def _record_result(
        self, api: ResourceRef, encoded_input: bytes, result: EndpointConversionResult, started: float
    ) -> None:
        if isinstance(result, EndpointFailure) and result.reason is EndpointReason.CONVERSION_UNAVAILABLE:
            self._record_outage(api, result, started)
            return
        self._outages.pop(api, None)
        if isinstance(result, EndpointFailure):
            return
        # Limit the cache by size, and not by the number of entries. One input can have a hundred routing sets with a
        # hundred targets each.
        fragments = _FRAGMENTS.dump_json(result, by_alias=True, exclude_none=True)
        size_kib = math.ceil((len(encoded_input) + len(fragments) + _ENTRY_BYTES) / 1024)
        if size_kib <= self._cache.maxsize:
            self._cache[api, encoded_input] = _CachedConversion(fragments, size_kib)

    def _record_outage(self, api: ResourceRef, result: EndpointFailure, started: float) -> None:
        """Start or extend the backoff of an unavailable API.

        A request that began before the last recorded failure is ignored, so that concurrent requests count as one
        failure.
        """
        before, now = self._outages.get(api), self._clock()
        if before is not None and started < before.since:
            return
        failures = before.failures + 1 if before is not None else 0
        self._outages[api] = _Outage(failures, now, now + BACKOFF.delay_s(failures), result)
        _log.warning("conversion api is unavailable", group=api.group, failures=failures + 1)


def _classify_error(api: ResourceRef, error: KubeError) -> EndpointFailure:
    match error:
        case Forbidden() | Unauthorized():
            return EndpointFailure(
                EndpointReason.CONVERSION_DENIED,
                f"Access to {api.group} was denied. Check the manager's RBAC permissions.",
            )
        case BadRequest() | Invalid():
            return EndpointFailure(
                EndpointReason.CONVERSION_INVALID, f"{api.group} rejected the request as malformed (HTTP {error.code})."
            )
        case ResourceNotServed() | NotFound():
            return _unavailable(api, f"the API server does not serve {api.plural} of version {api.version}")
        case RetryableError():
            return _unavailable(api, f"HTTP {error.code}" if error.code else "the connection failed")
        case _:
            return EndpointFailure(
                EndpointReason.CONVERSION_INVALID, f"{api.group} returned an unexpected response (HTTP {error.code})."
            )


def _unavailable(api: ResourceRef, detail: str) -> EndpointFailure:
    return EndpointFailure(
        EndpointReason.CONVERSION_UNAVAILABLE, f"Conversion API {api.group} is unavailable: {detail}."
    )
