"""Tests for response parsing and error handling in the Cloudflare client."""

from collections.abc import AsyncIterator, Awaitable, Callable

import pytest

from controllers.providers.cloudflare.client import CloudflareClient
from controllers.providers.cloudflare.codec import ApiChange, name_variants, parse_name
from controllers.providers.cloudflare.config import DEFAULT_RATE_LIMIT, ApiEndpoint
from controllers.providers.cloudflare.errors import (
    AccessDeniedError,
    AlreadyExistsError,
    ApiErrorDetail,
    CloudflareError,
    InvalidResponseError,
    InvalidTokenError,
    NotFoundError,
    RejectedError,
    ThrottledError,
    UnavailableError,
    classify_error,
    sanitize_message,
)
from lib.base.ratelimit import RateLimiter
from tests.controllers.providers.cloudflare.fake.errors import FaultKind
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.cloudflare.fake.state import new_id

TOKEN = "token-of-the-tests"


@pytest.fixture
async def fake() -> AsyncIterator[FakeCloudflare]:
    async with FakeCloudflare() as fake:
        fake.state.add_token(TOKEN, fake.state.add_account())
        yield fake


@pytest.fixture
async def client(fake: FakeCloudflare) -> AsyncIterator[CloudflareClient]:
    found = CloudflareClient(TOKEN, ApiEndpoint(fake.url, records_per_page=2), RateLimiter(DEFAULT_RATE_LIMIT))
    yield found
    await found.close()


@pytest.mark.parametrize(
    ("status", "code", "error"),
    [
        (400, 81058, AlreadyExistsError),
        (400, 1061, AlreadyExistsError),
        (400, 9021, RejectedError),
        (400, 81045, RejectedError),
        (401, 1000, InvalidTokenError),
        (403, 10000, AccessDeniedError),
        (403, 9109, AccessDeniedError),
        (404, 7003, NotFoundError),
        (400, 1001, NotFoundError),
        (404, 81044, NotFoundError),
        (429, 10429, ThrottledError),
        (404, 7000, UnavailableError),
        (500, 0, UnavailableError),
        (522, 0, UnavailableError),
        (200, 10500, UnavailableError),
    ],
)
def test_error_is_classified_by_status_and_code(status: int, code: int, error: type[CloudflareError]) -> None:
    found = classify_error(status, [ApiErrorDetail(code, "detail")] if code else [], 0.0, authenticating=False)
    assert type(found) is error
    assert found.message.startswith("Cloudflare API rejected the request")


def test_error_messages_are_truncated_and_redacted() -> None:
    assert len(sanitize_message("word " * 500)) <= 200
    assert sanitize_message("token v1.0-abcdefghijklmnopqrstuvwxyz0123456789 is\nwrong\x07") == "token … is wrong"


@pytest.mark.parametrize("kind", [kind for kind in FaultKind if not (kind.takes_effect or kind.is_rejection)])
async def test_failed_response_raises_instead_of_returning_empty(
    client: CloudflareClient, fake: FakeCloudflare, kind: FaultKind
) -> None:
    fault = fake.fail(kind, times=100)
    calls: list[Callable[[], Awaitable[object]]] = [
        client.verify_token,
        client.list_accounts,
        lambda: client.get_zone(new_id()),
        lambda: client.list_zones_by_name("example.com", new_id()),
        lambda: client.list_records(new_id()),
    ]
    for call in calls:
        client.limiter = RateLimiter(DEFAULT_RATE_LIMIT)
        with pytest.raises(UnavailableError):
            await call()
    assert fault.times < 100


async def test_list_reads_all_pages_and_rejects_inconsistent_totals(
    client: CloudflareClient, fake: FakeCloudflare
) -> None:
    (account,) = fake.state.accounts
    zone_id = fake.state.add_zone(account, "example.com")
    for number in range(5):
        fake.state.add_record(zone_id, type="A", name=f"h{number}.example.com", content="192.0.2.1")
    assert len((await client.list_records(zone_id)).records) == 5
    assert [call.query["page"] for call in fake.calls] == ["1", "2", "3"]
    zone = fake.state.records[zone_id]

    def grow(_: object) -> bool:
        if fake.calls[-1].query.get("page") == "2":
            fake.state.add_record(zone_id, type="A", name=f"more{len(zone)}.example.com", content="192.0.2.1")
        return False

    fake.fail(FaultKind.SERVER_ERROR, grow)
    with pytest.raises(InvalidResponseError):
        await client.list_records(zone_id)


@pytest.mark.parametrize("kind", [FaultKind.DUPLICATE_ID, FaultKind.MALFORMED_ID])
async def test_response_with_invalid_ids_is_rejected(
    client: CloudflareClient, fake: FakeCloudflare, kind: FaultKind
) -> None:
    (account,) = fake.state.accounts
    zone_id = fake.state.add_zone(account, "example.com")
    posts = tuple({"type": "A", "name": f"h{number}.example.com", "content": "192.0.2.1"} for number in range(2))
    fake.fail(kind)
    with pytest.raises(InvalidResponseError):
        await client.submit_batch(zone_id, ApiChange(posts=posts))
    fake.fail(kind)
    with pytest.raises(InvalidResponseError):
        await client.list_records(zone_id)


async def test_environment_credentials_are_not_sent(fake: FakeCloudflare, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CLOUDFLARE_API_KEY", "ambient-key")
    monkeypatch.setenv("CLOUDFLARE_EMAIL", "ambient@example.com")
    client = CloudflareClient(TOKEN, ApiEndpoint(fake.url), RateLimiter(DEFAULT_RATE_LIMIT))
    assert (await client.verify_token()).status == "active"
    assert "ambient" not in repr(fake.headers[-1])
    await client.close()


async def test_long_pause_fails_without_sending_a_request(client: CloudflareClient, fake: FakeCloudflare) -> None:
    client.limiter.pause(30.0)
    with pytest.raises(ThrottledError) as rejection:
        await client.list_records(new_id())
    assert rejection.value.retry_after_s > 20.0
    assert not fake.calls


@pytest.mark.parametrize("label", ["xn--ib9b", "xn--", "xn--abc-", "xn--99999999", "xn--a", "_xn--x", "xn--bcher-kva"])
async def test_zone_lookup_handles_unusual_punycode_labels(
    fake: FakeCloudflare, client: CloudflareClient, label: str
) -> None:
    """Cover a lone surrogate, empty and ASCII labels, invalid Punycode, a control character and a valid label."""
    (account,) = fake.state.accounts
    assert (await client.list_zones_by_name(f"{label}.example", account)).zones == ()
    assert all(parse_name(each) == f"{label}.example" for each in name_variants(f"{label}.example"))
