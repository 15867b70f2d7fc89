"""Tests for the rules of Cloudflare that docs/development/cloud-fakes.md lists, in the fake and in the provider."""

from typing import Any

import pytest

from controllers.providers.cloudflare.records import AWAITS_DELEGATION
from controllers.providers.shared.lifecycle.model import Listing
from tests.controllers.providers.cloudflare.builders import CODEC, item, record
from tests.controllers.providers.cloudflare.fake.errors import ApiError
from tests.controllers.providers.cloudflare.fake.state import State

DS = {"key_tag": 1, "algorithm": 13, "digest_type": 2, "digest": "ab" * 32}
REJECTED: dict[str, list[dict[str, Any]]] = {
    "not allowed for a proxied record": [{"type": "A", "content": "10.0.0.1", "proxied": True}],
    "cannot reference itself": [{"type": "CNAME", "content": "www.example.com"}],
    "4096 bytes": [{"type": "TXT", "content": "x" * 4097}],
    "8192 characters": [{"type": "TXT", "content": each * 3000} for each in "xyz"],
    "requires NS": [{"type": "DS", "data": DS}],
}


@pytest.mark.parametrize("problem", REJECTED)
def test_fake_rejects(problem: str) -> None:
    state = State()
    zone_id = state.add_zone(state.add_account(), "example.com")
    *accepted, last = REJECTED[problem]
    for body in accepted:
        state.add_record(zone_id, name="www.example.com", **body)
    with pytest.raises(ApiError) as raised:
        state.add_record(zone_id, name="www.example.com", **last)
    assert problem in raised.value.message


@pytest.mark.parametrize(
    ("values", "problem"), [(["x" * 4097], "at most 4096 bytes"), ([each * 3000 for each in "xyz"], "at most 8192")]
)
def test_provider_names_the_size_limit(values: list[str], problem: str) -> None:
    assert problem in item("TXT", "www", {"values": values}).error
    assert not item("TXT", "www", {"values": [each[:2000] for each in values]}).error


def test_ds_waits_for_the_ns_records_of_its_name() -> None:
    ds = item("DS", "www", {}, ds=None, rdata=[f"1 13 2 {DS['digest']}"])
    assert not ds.error
    for name, obstacle in (("other.example.com", AWAITS_DELEGATION), ("www.example.com", None)):
        (resolved,) = CODEC.abilities.resolve_targets([ds], "zone", Listing([record(1, "NS", name, "ns.example.net")]))
        assert resolved.obstacle == obstacle
