"""Tests that batches of Route 53 changes stay within the limits of ChangeResourceRecordSets."""

import pytest

from controllers.providers.route53.backend import LIMITS
from controllers.providers.route53.codec import ApiChange, ChangeAction, RecordKey, build_record
from controllers.providers.shared.lifecycle.batch import History, plans_of, select_batches
from controllers.providers.shared.lifecycle.model import Change
from controllers.providers.shared.lifecycle.plan import Plan
from controllers.providers.shared.lifecycle.state import NO_RECORDS
from tests.controllers.providers.route53.fake.errors import AwsError
from tests.controllers.providers.route53.fake.zone import HostedZone
from tests.controllers.providers.shared.lifecycle.fake import a, change_of


def txt_changes(action: ChangeAction, count: int, characters: int) -> list[ApiChange]:
    value = f'"{"x" * (characters - 2)}"'
    return [ApiChange(action, build_record(RecordKey(f"a{n}.test", "TXT"), 60, [value])) for n in range(count)]


def first_batch(changes: list[ApiChange]) -> list[ApiChange]:
    items = [a(f"a{number}") for number in range(len(changes))]
    plans = [
        Plan(item, NO_RECORDS, change=Change(item, each, each.size)) for item, each in zip(items, changes, strict=True)
    ]
    return [change_of(plan).request for plan in plans_of(select_batches(plans, LIMITS, lambda _: History())[:1])]


@pytest.mark.parametrize(
    ("action", "characters", "capacity"),
    [
        (ChangeAction.CREATE, 3, 1000),
        (ChangeAction.UPSERT, 3, 500),
        (ChangeAction.CREATE, 200, 160),
        (ChangeAction.UPSERT, 200, 80),
    ],
)
def test_batch_is_the_largest_that_route53_accepts(action: ChangeAction, characters: int, capacity: int) -> None:
    changes = txt_changes(action, capacity + 1, characters)
    assert first_batch(changes) == changes[:capacity]
    zone = HostedZone("Z1", (b"test",), "1", "r", "", private=False)
    requests = [(each.action.value, dict(each.record.raw)) for each in changes]
    with pytest.raises(AwsError, match="InvalidChangeBatch"):
        zone.apply(requests)
    zone.apply(requests[:capacity])
