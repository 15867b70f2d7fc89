"""Tests for the Route 53 ownership backend."""

import math
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest

from controllers.providers.route53.client import Route53Api
from controllers.providers.route53.identity.resource import IdentitySpec
from controllers.providers.route53.ownership_backend import Route53Backend
from controllers.providers.route53.session import CredentialChain, SessionCache
from controllers.providers.shared.lifecycle.model import Listing
from controllers.providers.shared.lifecycle.throttling import MAX_ATTEMPTS
from lib.base.ratelimit import RateLimiter, RateLimitPolicy
from lib.base.timestamp import utc_now
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn
from ownership.backends.protocol import Backend, TxtEdit, TxtRecord, add_and_verify, delete_all_and_verify
from ownership.codec.encoding import compute_digest
from ownership.entry import build_entry
from ownership.errors import BackendError, ConflictError, OutcomeUnknownError, RejectedError, UnavailableError
from ownership.member import Member, MemberType
from ownership.naming import Layout, OwnerID, owner_state_name, page_name
from ownership.publish import PAGES_PER_REQUEST, Publisher
from ownership.state import read_state
from tests.controllers.providers.route53.fake.errors import Fault, FaultKind
from tests.controllers.providers.route53.fake.server import FakeAws
from tests.controllers.providers.route53.harness import ACCOUNT, DOMAIN, KEY_ID, SECRET, api_record_set
from tests.ownership.contract import BackendContract

pytestmark = pytest.mark.slow

NAME = Fqdn(f"_own.{DOMAIN}")
CHANGE, LIST = "ChangeResourceRecordSets", "ListResourceRecordSets"


@pytest.fixture
def backend(aws: FakeAws) -> Iterator[Backend]:
    aws.identities.add_user(KEY_ID, SECRET, ACCOUNT)
    aws.route53.create_hosted_zone(ACCOUNT, {"Name": DOMAIN, "CallerReference": "r"})
    (zone,) = aws.route53.zones.values()
    chain = CredentialChain(
        ObjectKey("team", "identity"), IdentitySpec.model_validate({"accountID": ACCOUNT, "region": "eu-central-1"})
    )
    with ThreadPoolExecutor(2) as threads:
        sessions = SessionCache(aws.url, utc_now)
        account = Route53Api(chain, sessions, RateLimiter(RateLimitPolicy(10_000.0)), threads)
        yield Route53Backend(account, zone.id, Fqdn(DOMAIN))


class TestHostedZone(BackendContract):
    """The ownership backend contract, run against the fake."""


@pytest.mark.parametrize("fault", [None, FaultKind.CUT_BEFORE, FaultKind.CUT_AFTER])
async def test_large_snapshot_is_staged_several_pages_at_a_time(
    aws: FakeAws, backend: Backend, fault: FaultKind | None
) -> None:
    owner, random = OwnerID("prod"), Random(0)
    targets = [Member(MemberType.CNAME, f"{random.randbytes(30).hex()}.example.net") for _ in range(1000)]
    entries = {build_entry(owner, Fqdn(f"h{number}.{DOMAIN}"), each) for number, each in enumerate(targets)}
    if fault is not None:
        aws.faults.inject(Fault(fault, CHANGE, skip=1))
    result = await Publisher(backend, owner).publish(entries)
    assert result.pages_written > PAGES_PER_REQUEST
    if fault is None:
        assert aws.count(CHANGE) == math.ceil(result.pages_written / PAGES_PER_REQUEST) + 1
        assert aws.count(LIST) < PAGES_PER_REQUEST, "no page is read alone"
    assert set((await read_state(backend)).get_entries(owner)) == entries


async def test_other_txt_values_keep_their_formatting(aws: FakeAws, backend: Backend) -> None:
    (zone,) = aws.route53.zones.values()
    theirs = '"in" "\\040parts"'
    zone.apply([("CREATE", api_record_set(f"{NAME}.", "TXT", theirs, ttl=77))])
    await backend.add_txt(NAME, b"ours\x00", (b"in parts",))
    (stored,) = [each.to_response() for each in zone.records.values() if each.type == "TXT"]
    assert [each["Value"] for each in stored["ResourceRecords"]] == [theirs, '"ours\\000"']
    assert stored["TTL"] == "77"
    await backend.delete_txt(NAME, b"ours\x00")
    assert list(await backend.read_txt(NAME)) == [b"in parts"]


async def test_write_from_an_outdated_search_is_a_conflict(aws: FakeAws, backend: Backend) -> None:
    (zone,) = aws.route53.zones.values()
    name = owner_state_name(backend.zone, OwnerID("prod"), Layout.STANDARD)
    await add_and_verify(backend, name, b"one", ())
    zone.apply([("UPSERT", api_record_set(f"{name}.", "TXT", '"one"', '"theirs"'))])
    with pytest.raises(ConflictError):
        await backend.delete_txt(name, b"one")
    assert sorted(await backend.read_txt(name)) == [b"one", b"theirs"]


@pytest.mark.parametrize("listed", [frozenset(), frozenset({b"one"})])
async def test_write_from_an_outdated_listing_is_a_conflict(
    aws: FakeAws, backend: Route53Backend, listed: frozenset[bytes]
) -> None:
    (zone,) = aws.route53.zones.values()
    name = owner_state_name(backend.zone, OwnerID("prod"), Layout.STANDARD)
    for value in listed:
        await backend.add_txt(name, value, ())
    observed = await backend.list_all_records()
    backend.reuse_listing(Listing([each for records in observed.values() for each in records]))
    zone.apply([("UPSERT", api_record_set(f"{name}.", "TXT", '"theirs"'))])
    before = aws.count(LIST)
    with pytest.raises(ConflictError):
        await backend.edit_txts([TxtEdit(name, listed, frozenset({b"two"}))])
    assert aws.count(LIST) == before
    assert await backend.read_txt(name) == [b"theirs"]


async def test_large_deletion_is_divided_into_batches(aws: FakeAws, backend: Backend) -> None:
    values = [str(number).encode() * 3500 for number in range(10)]
    pages = [
        TxtRecord(page_name(backend.zone, OwnerID("prod"), compute_digest(value), Layout.STANDARD), value)
        for value in values
    ]
    for page in pages:
        await backend.add_txt(page.name, page.value, ())
    before = aws.count(CHANGE)
    await delete_all_and_verify(backend, pages)
    (zone,) = aws.route53.zones.values()
    assert [each for each in zone.records.values() if each.type == "TXT"] == []
    assert aws.count(CHANGE) - before == 2


async def test_concurrent_txt_write_is_a_conflict(aws: FakeAws, backend: Backend) -> None:
    (zone,) = aws.route53.zones.values()
    await backend.add_txt(NAME, b"one", ())
    with pytest.raises(ConflictError):
        await backend.add_txt(NAME, b"two", ())
    apply = zone.apply

    def apply_after_concurrent_write(changes: list[tuple[str, dict[str, object]]]) -> None:
        zone.apply = apply  # type: ignore[method-assign]  # once only
        zone.apply([("UPSERT", api_record_set(f"{NAME}.", "TXT", '"one"', '"theirs"'))])
        zone.apply(changes)

    zone.apply = apply_after_concurrent_write  # type: ignore[method-assign]  # inject a write between the read and the batch
    with pytest.raises(ConflictError):
        await backend.add_txt(NAME, b"two", (b"one",))
    assert sorted(await backend.read_txt(NAME)) == [b"one", b"theirs"]


@pytest.mark.parametrize(
    ("fault_kind", "operation", "expected"),
    [
        (FaultKind.CUT_AFTER, CHANGE, OutcomeUnknownError),
        (FaultKind.CUT_BEFORE, CHANGE, OutcomeUnknownError),
        (FaultKind.THROTTLING, CHANGE, UnavailableError),
        (FaultKind.PRIOR_REQUEST, CHANGE, UnavailableError),
        (FaultKind.DENIED, CHANGE, RejectedError),
        (FaultKind.CUT_BEFORE, LIST, UnavailableError),
        (FaultKind.UNAVAILABLE, LIST, UnavailableError),
        (FaultKind.DENIED, LIST, RejectedError),
    ],
)
async def test_aws_faults_map_to_backend_errors(
    aws: FakeAws, backend: Backend, fault_kind: FaultKind, operation: str, expected: type[BackendError]
) -> None:
    aws.faults.inject(Fault(fault_kind, operation, times=MAX_ATTEMPTS if fault_kind is FaultKind.THROTTLING else 1))
    with pytest.raises(expected):
        await backend.add_txt(NAME, b"one", ())


async def test_listing_fails_when_second_page_fails(aws: FakeAws, backend: Backend) -> None:
    aws.route53.page_limit = 1
    aws.faults.inject(Fault(FaultKind.HALF_ANSWER, LIST, skip=1))
    with pytest.raises(UnavailableError):
        await backend.list_states(())
