"""Rate-limited Cloudflare API client. It translates errors, and never repeats a write that may have been applied.

Responses are parsed from raw bytes because the SDK treats a missing `result` as an empty one.
"""

import functools
import os
import ssl
from collections.abc import Awaitable, Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final

import cloudflare
import httpx
import orjson
from cloudflare import AsyncCloudflare

from controllers.providers.cloudflare.codec import (
    FULL_ZONE_TYPE,
    ApiChange,
    CloudflareAccount,
    CloudflareRecord,
    CloudflareZone,
    TokenInfo,
    name_variants,
    parse_account,
    parse_record,
    parse_records,
    parse_token,
    parse_zone,
)
from controllers.providers.cloudflare.config import URL_ENV, ApiEndpoint
from controllers.providers.cloudflare.errors import (
    AccessDeniedError,
    ApiErrorDetail,
    CloudflareError,
    InvalidResponseError,
    InvalidTokenError,
    NotFoundError,
    RateLimitedError,
    RejectedError,
    ThrottledError,
    UnavailableError,
    classify_error,
)
from controllers.providers.shared.lifecycle.errors import ProviderError, Scope
from controllers.providers.shared.lifecycle.throttling import repeat_throttled
from controllers.runtime.metrics import provider_call
from lib.base.ratelimit import RateLimiter, WaitTooLongError
from lib.base.timestamp import parse_http_date, parse_retry_after, utc_now
from lib.base.tls import set_verify_flags
from lib.kube.errors import ConfigError
from lib.kube.proxy import select_proxy

NOT_JSON: Final = "Cloudflare API did not return a valid JSON response"


@dataclass(frozen=True, slots=True)
class ResultPage:
    """One page of a list response."""

    items: Sequence[Any]
    total_count: int


def read_result(body: bytes, status: int, *, authenticating: bool = False) -> Any:
    """Return the `result` field of a response, or raise CloudflareError."""
    return _require_success(body, status, authenticating).get("result")


def read_page(body: bytes, status: int) -> ResultPage:
    """Parse one page of a list response, or raise CloudflareError."""
    envelope = _require_success(body, status, authenticating=False)
    items, info = envelope.get("result"), envelope.get("result_info")
    if not isinstance(items, list) or not isinstance(info, Mapping):
        raise InvalidResponseError("Cloudflare API returned a list without result or result_info")
    total, pages = info.get("total_count"), info.get("total_pages")
    if not isinstance(total, int) or not isinstance(pages, int):
        raise InvalidResponseError("Cloudflare API returned a list without total_count or total_pages")
    return ResultPage(items, total)


def read_object(body: bytes, status: int, *, authenticating: bool = False) -> Mapping[str, Any]:
    """Return the `result` field of a response. Raises CloudflareError unless it is an object."""
    result = read_result(body, status, authenticating=authenticating)
    if not isinstance(result, Mapping):
        raise InvalidResponseError("Cloudflare API reported success but returned no result")
    return result


def parse_api_errors(envelope: Mapping[str, Any]) -> list[ApiErrorDetail]:
    """Parse the `errors` field, skipping entries without a numeric code."""
    errors = []
    for entry in _error_entries(envelope.get("errors")):
        causes = tuple(_parse_error(each) for each in _error_entries(entry.get("error_chain")))
        errors.append(_parse_error(entry, causes))
    return errors


def _parse_error(entry: Mapping[str, Any], causes: tuple[ApiErrorDetail, ...] = ()) -> ApiErrorDetail:
    return ApiErrorDetail(entry["code"], str(entry.get("message", "")), causes)


def _error_entries(field: object) -> list[Mapping[str, Any]]:
    if not isinstance(field, list):
        return []
    return [each for each in field if isinstance(each, Mapping) and isinstance(each.get("code"), int)]


def parse_envelope(body: bytes) -> Mapping[str, Any] | None:
    """Parse a response body, or return None if it is not a Cloudflare API envelope."""
    try:
        envelope = orjson.loads(body)
    except orjson.JSONDecodeError:
        return None
    return envelope if isinstance(envelope, dict) and isinstance(envelope.get("success"), bool) else None


def _require_success(body: bytes, status: int, authenticating: bool) -> Mapping[str, Any]:
    envelope = parse_envelope(body)
    if envelope is None:
        raise InvalidResponseError(f"{NOT_JSON}: HTTP {status}")
    if not envelope["success"]:
        raise classify_error(status, parse_api_errors(envelope), 0.0, authenticating=authenticating)
    return envelope


DEFAULT_URL: Final = "https://api.cloudflare.com/client/v4"
TIMEOUT_S: Final = 30.0
CONNECT_TIMEOUT_S: Final = 10.0
ZONES_PER_PAGE: Final = 50
MAX_PAGES: Final = 1000

type PageFetcher = Callable[[int], Awaitable[Any]]


@dataclass(frozen=True, slots=True)
class RecordListing:
    """The result of listing records. `listed_at` comes from the response's Date header."""

    records: tuple[CloudflareRecord, ...]
    listed_at: datetime


@dataclass(frozen=True, slots=True)
class ZoneListing:
    """The result of listing zones. `listed_at` comes from the response's Date header."""

    zones: tuple[CloudflareZone, ...]
    listed_at: datetime


@functools.cache
def _tls_context() -> ssl.SSLContext:
    """Load the CA bundle once for all clients, because parsing it blocks the event loop."""
    return set_verify_flags(httpx.create_ssl_context())


def _create_http_client(url: httpx.URL) -> httpx.AsyncClient | None:
    """Return a client for the API at this URL, or None if the proxy that it must use is invalid."""
    verify = _tls_context()
    try:
        # httpx's own selection raises an exception for some entries of NO_PROXY, such as fd00::/8.
        proxy = select_proxy(str(url), None, os.environ)
        return cloudflare.DefaultAsyncHttpxClient(verify=verify, trust_env=False, proxy=proxy)
    except ConfigError, httpx.InvalidURL, ValueError:
        return None


class CloudflareClient:
    """API client for one token. Failed requests raise CloudflareError. The caller must close it."""

    def __init__(self, token: str, address: ApiEndpoint, limiter: RateLimiter) -> None:
        timeout = httpx.Timeout(TIMEOUT_S, connect=CONNECT_TIMEOUT_S)
        url = httpx.URL(address.url or os.environ.get(URL_ENV) or DEFAULT_URL)
        http = _create_http_client(url)
        self._has_invalid_proxy = http is None
        # The SDK needs a client, although `_call` then sends nothing.
        http = http or httpx.AsyncClient(verify=_tls_context(), trust_env=False)
        self._sdk = AsyncCloudflare(api_token=token, base_url=url, max_retries=0, timeout=timeout, http_client=http)
        # Stop the SDK from using credentials from environment variables.
        self._sdk.api_key = self._sdk.api_email = self._sdk.user_service_key = None
        self._per_page = address.records_per_page
        self.limiter = limiter

    async def close(self) -> None:
        await self._sdk.close()

    async def verify_token(self, known_account_id: str | None = None) -> TokenInfo:
        """Verify the token as a user's token or, if Cloudflare rejects that, as an account-owned token.

        `known_account_id` is as for `list_accounts`.
        """
        try:
            return await self._verify(self._sdk.user.tokens.with_raw_response.verify)
        except AccessDeniedError as rejection:
            try:
                accounts = await self.list_accounts(known_account_id)
            except AccessDeniedError, RejectedError:
                raise rejection from None
            if len(accounts) != 1:
                raise
        return await self._verify(lambda: self._sdk.accounts.tokens.with_raw_response.verify(account_id=accounts[0].id))

    async def _verify(self, request: Callable[[], Awaitable[Any]]) -> TokenInfo:
        response = await self._call(request, authenticating=True)
        return parse_token(read_object(_response_body(response), response.status_code, authenticating=True))

    async def list_accounts(self, known_account_id: str | None = None) -> tuple[CloudflareAccount, ...]:
        """List the accounts that the token can read, or else those of its zones.

        If the token still has the account `known_account_id`, only that account is returned.
        """
        readable = await self._list_readable_accounts()
        if known_account_id in readable:
            return (readable[known_account_id],)
        if readable and known_account_id is None:
            return tuple(readable.values())
        # A token can read the settings of one account, and have only zone permissions in the known account.
        zones = await self.list_zones()
        of_zones = {zone.account_id: CloudflareAccount(zone.account_id, zone.account_name) for zone in zones}
        if known_account_id in of_zones:
            return (of_zones[known_account_id],)
        return tuple((readable or of_zones).values())

    async def _list_readable_accounts(self) -> dict[str, CloudflareAccount]:
        """Return the accounts whose settings the token can read, by ID.

        A token with only zone permissions, like that of external-dns, gets an empty list of accounts or an error.
        """
        try:
            items, _ = await self._paginate(
                lambda page: self._sdk.accounts.with_raw_response.list(page=page, per_page=ZONES_PER_PAGE)
            )
        except InvalidTokenError:
            raise
        except AccessDeniedError:
            return {}
        return {account.id: account for account in map(parse_account, items)}

    async def get_zone(self, zone_id: str) -> CloudflareZone:
        """Fetch a zone, or raise NotFoundError."""
        response = await self._call(lambda: self._sdk.zones.with_raw_response.get(zone_id=zone_id))
        zone = parse_zone(read_object(_response_body(response), response.status_code))
        if zone.id != zone_id:
            raise InvalidResponseError("Cloudflare API returned a different zone than requested")
        return zone

    async def list_zones(self) -> list[CloudflareZone]:
        """List all zones that the token can read."""
        items, _ = await self._list_zones()
        return [parse_zone(each) for each in items]

    async def list_zones_by_name(self, name: str, account_id: str) -> ZoneListing:
        listings = [await self._list_zones(name=each, account={"id": account_id}) for each in name_variants(name)]
        zones = {zone.id: zone for items, _ in listings for zone in map(parse_zone, items)}
        named = (zone for zone in zones.values() if (zone.name, zone.account_id) == (name, account_id))
        return ZoneListing(tuple(named), listings[0][1])

    async def _list_zones(self, **filters: Any) -> tuple[list[object], datetime]:
        return await self._paginate(
            lambda page: self._sdk.zones.with_raw_response.list(page=page, per_page=ZONES_PER_PAGE, **filters)
        )

    async def create_zone(self, name: str, account_id: str) -> CloudflareZone:
        """Create a full zone, without importing records. Raises AlreadyExistsError."""
        response = await self._call(
            lambda: self._sdk.zones.with_raw_response.create(account={"id": account_id}, name=name, type=FULL_ZONE_TYPE)
        )
        return parse_zone(read_object(_response_body(response), response.status_code))

    async def delete_zone(self, zone_id: str) -> None:
        """Delete a zone if it exists."""
        with suppress(NotFoundError):
            response = await self._call(lambda: self._sdk.zones.with_raw_response.delete(zone_id=zone_id))
            read_result(_response_body(response), response.status_code)

    async def list_records(self, zone_id: str) -> RecordListing:
        """List all records in a zone. Raises UnavailableError if the pages are incomplete or inconsistent."""
        return await self._search(zone_id)

    async def _search(self, zone_id: str, **filters: Any) -> RecordListing:
        items, listed_at = await self._paginate(
            lambda page: self._sdk.dns.records.with_raw_response.list(
                zone_id=zone_id, page=page, per_page=self._per_page, **filters
            )
        )
        return RecordListing(parse_records(items), listed_at)

    async def list_name(self, zone_id: str, name: str) -> RecordListing:
        """List the records of all types at a name."""
        listings = [await self._search(zone_id, name={"exact": each}) for each in name_variants(name)]
        records = {record.id: record for listing in listings for record in listing.records if record.name == name}
        return RecordListing(tuple(records.values()), listings[0].listed_at)

    async def get_record(self, zone_id: str, record_id: str) -> CloudflareRecord:
        """Fetch a record, or raise NotFoundError."""
        response = await self._call(
            lambda: self._sdk.dns.records.with_raw_response.get(dns_record_id=record_id, zone_id=zone_id)
        )
        record = parse_record(read_object(_response_body(response), response.status_code))
        if record.id != record_id:
            raise InvalidResponseError("Cloudflare API returned a different record than requested")
        return record

    async def list_txt_records(self, zone_id: str, prefix: str) -> RecordListing:
        """List the TXT records whose names start with `prefix`."""
        return await self._search(zone_id, name={"startswith": prefix}, type="TXT")

    async def submit_batch(self, zone_id: str, change: ApiChange) -> tuple[CloudflareRecord, ...]:
        """Apply a change atomically and return the created records in request order."""
        body: dict[str, Any] = {}
        if change.deletes:
            body["deletes"] = [{"id": each} for each in change.deletes]
        if change.patches:
            body["patches"] = [{"id": each, **fields} for each, fields in change.patches]
        if change.posts:
            body["posts"] = list(change.posts)
        response = await self._call(lambda: self._sdk.dns.records.with_raw_response.batch(zone_id=zone_id, **body))
        result = read_object(_response_body(response), response.status_code)
        posted = parse_records(result.get("posts") or ())
        if len(posted) != len(change.posts):
            raise InvalidResponseError("Cloudflare API did not return the records that the batch created")
        return posted

    async def _paginate(self, fetch: PageFetcher) -> tuple[list[Any], datetime]:
        """Return the items of all pages and the server time of the first page."""
        items: list[Any] = []
        total, listed_at, number = 0, utc_now(), 0
        while number < MAX_PAGES:
            number += 1
            response = await self._call(functools.partial(fetch, number), has_earlier_pages=number > 1)
            page = read_page(_response_body(response), response.status_code)
            if number == 1:
                total, listed_at = page.total_count, parse_http_date(response.headers.get("date", "")) or listed_at
            items += page.items
            if page.total_count != total or len(items) > total or (not page.items and len(items) < total):
                raise InvalidResponseError("Cloudflare API returned inconsistent pages")
            if len(items) == total:
                return items, listed_at
        raise InvalidResponseError(f"Cloudflare API returned more than {MAX_PAGES} pages")

    async def _call(
        self, request: Callable[[], Awaitable[Any]], *, authenticating: bool = False, has_earlier_pages: bool = False
    ) -> Any:
        """Send a request, and repeat it if the account's rate limit refuses it."""

        def is_throttled(error: ProviderError) -> bool:
            if isinstance(error, RateLimitedError):
                # Our own rate limiter has a long queue. The reconcile waits for that without occupying a worker,
                # unless it would lose the pages that it has read.
                return has_earlier_pages
            return isinstance(error, ThrottledError) and error.scope is Scope.ACCOUNT

        return await repeat_throttled(functools.partial(self._attempt, request, authenticating), is_throttled)

    async def _attempt(self, request: Callable[[], Awaitable[Any]], authenticating: bool) -> Any:
        if self._has_invalid_proxy:  # Its URL can contain a password.
            raise UnavailableError("Cloudflare API cannot be reached: set HTTPS_PROXY to an http:// or https:// URL")
        try:
            await self.limiter.acquire()
        except WaitTooLongError as error:
            raise RateLimitedError("Cloudflare API rate limit reached", retry_after_s=error.wait_s) from error
        try:
            with provider_call("cloudflare"), _translate_errors(authenticating):
                return await request()
        except ThrottledError as error:
            if error.scope is Scope.ACCOUNT:
                error.retry_after_s = self.limiter.pause(error.retry_after_s)
            raise


def _response_body(response: Any) -> bytes:
    content: bytes = response.http_response.content
    return content


@contextmanager
def _translate_errors(authenticating: bool) -> Iterator[None]:
    """Translate SDK and transport exceptions, dropping their text because it may contain the token."""
    try:
        yield
    except cloudflare.APIStatusError as error:
        raise _status_error(error, authenticating) from None
    except (cloudflare.CloudflareError, httpx.HTTPError, httpx.InvalidURL, httpx.StreamError) as error:
        raise UnavailableError(f"Cloudflare API cannot be reached: {type(error).__name__}") from None
    except UnicodeEncodeError:
        raise UnavailableError("the access token is not a valid HTTP header value") from None


def _status_error(error: cloudflare.APIStatusError, authenticating: bool) -> CloudflareError:
    response = error.response
    envelope = parse_envelope(response.content)
    if envelope is None and response.status_code not in {429, *range(500, 600)}:
        # A proxy or a wrong URL produced this response, so a 401 or 404 must not be taken at face value.
        return InvalidResponseError(f"{NOT_JSON}: HTTP {response.status_code}")
    errors = parse_api_errors(envelope) if envelope is not None else []
    return classify_error(
        response.status_code,
        errors,
        parse_retry_after(response.headers.get("retry-after")) or 0.0,
        authenticating=authenticating,
        is_write=response.request.method != "GET",
    )
