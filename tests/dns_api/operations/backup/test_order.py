"""A restore creates possible rivals one after another, and other RecordSets together."""

import pytest

from controllers.api.group import RECORD_SETS, ZONES
from dns_api.operations.backup.order import in_creation_order, in_rounds
from lib.kube.objects import Manifest

ZONE = {"namespace": "dns", "name": "main"}


def saved(text: str) -> Manifest:
    """Build an object from text such as `shop/www@2`, where 2 is the second of its creation."""
    key, second = text.split("@")
    namespace, owner = key.split("/")
    name, _, rdtype = owner.partition(":")
    metadata = {"namespace": namespace, "name": text, "creationTimestamp": f"2026-01-01T00:00:0{second}Z"}
    return {"metadata": metadata, "spec": {"name": name, "type": rdtype or "A", "zoneRef": ZONE}}


@pytest.mark.parametrize(
    "groups",
    [
        pytest.param(["a/x@1 a/y@2 a/z@3"], id="one namespace and different names"),
        pytest.param(["a/x@1 a/y@2", "a/x@3"], id="one name"),
        pytest.param(["a/x@1", "b/y@2", "a/z@3"], id="several namespaces"),
        pytest.param(["a/x@1 b/x@1", "a/y@2"], id="the same age"),
        pytest.param([], id="nothing"),
    ],
)
def test_record_sets_are_grouped_unless_their_age_can_matter(groups: list[str]) -> None:
    objects = [saved(each) for group in reversed(groups) for each in group.split()]
    found = in_creation_order(RECORD_SETS, objects)
    assert [" ".join(each["metadata"]["name"] for each in group) for group in found] == groups


@pytest.mark.parametrize(
    "rounds",
    [
        pytest.param(["a/x@1 b/y@2 a/x:AAAA@3"], id="no rivals"),
        pytest.param(["b/x@1 b/y@3", "a/x@2 a/y:AAAA@4"], id="two names share a pause"),
        pytest.param(["b/x@1", "a/_acme-challenge.x:TXT@2"], id="one hostname"),
        pytest.param(["a/x@1", "a/x@2"], id="one namespace"),
        pytest.param(["b/x:CNAME@1", "a/x:TXT@2"], id="another type after a CNAME"),
        pytest.param(["a/x@1", "a/x:CNAME@2"], id="a CNAME after another type"),
        pytest.param(["f/x@1", "e/x@2", "d/x@3", "c/x@4", "b/x@5 a/x@6"], id="a long queue"),
    ],
)
def test_rivals_get_different_creation_times(rounds):
    found = in_rounds(RECORD_SETS, [saved(each) for group in reversed(rounds) for each in group.split()])
    assert [" ".join(each["metadata"]["name"] for each in group) for group in found] == rounds


def test_other_kinds_are_written_one_at_a_time() -> None:
    older, newer = saved("a/x@1"), saved("a/y@2")
    assert list(in_creation_order(ZONES, [newer, older])) == [[older], [newer]]
