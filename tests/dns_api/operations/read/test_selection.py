"""Which selections the API server applies completely, so that a reader need not check each object again."""

import pytest

from controllers.api.group import ZONES
from dns_api.operations.read.selection import EVERYTHING, MAX_REQUESTS, ListRequest, mentioning, with_domain


@pytest.mark.parametrize(
    ("selection", "is_applied"),
    [
        (EVERYTHING, True),
        (mentioning(["a.test"]), True),
        (with_domain(["a.test", "b.test"]), True),
        (with_domain(f"z{number}.test" for number in range(MAX_REQUESTS + 1)), False),
        (with_domain(["a.test,metadata.name=a"]), False),
    ],
)
def test_only_a_plain_field_selector_replaces_the_check_of_each_object(selection, is_applied):
    assert selection.is_applied_by(selection.requests(ZONES, "")) is is_applied


def test_full_list_from_a_cache_must_still_be_checked():
    assert not with_domain(["a.test"]).is_applied_by([ListRequest(ZONES)])
