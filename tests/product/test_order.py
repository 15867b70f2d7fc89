"""Objects can be applied and deleted in any order."""

from itertools import permutations

import pytest

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from tests.product.claim import ZONE, ZONE_CLASS, claim, zone_class
from tests.product.harness import Harness, condition
from tests.support.objects import zone

WWW = claim("www", "A", "192.0.2.1")
OBJECTS = {
    "ZoneClass": (ZONE_CLASSES, ZONE_CLASS),
    "Zone": (ZONES, ZONE),
    "RecordSet": (RECORD_SETS, WWW.name),
}
ORDERS = list(permutations(OBJECTS))


@pytest.mark.slow
@pytest.mark.cluster
@pytest.mark.parametrize("order", ORDERS, ids="-".join)
@pytest.mark.parametrize("pace", ["in one go", "one after the other"])
async def test_objects_are_programmed_in_any_apply_order(harness: Harness, order: tuple[str, ...], pace: str) -> None:
    manifests = {"ZoneClass": zone_class(), "Zone": zone(harness.domain), "RecordSet": WWW.manifest()}
    for kind in order:
        await harness.apply(manifests[kind])
        if pace == "one after the other":
            ref, name = OBJECTS[kind]
            await harness.until_exists(ref, name, lambda obj: condition(obj, "Accepted") is not None)
    for ref, name in (OBJECTS["Zone"], OBJECTS["RecordSet"]):
        obj = await harness.until_programmed(ref, name)
        assert obj["metadata"]["generation"] == 1
    harness.assert_answered([WWW])


@pytest.mark.parametrize("order", ORDERS, ids="-".join)
async def test_objects_are_removed_in_any_deletion_order(harness: Harness, order: tuple[str, ...]) -> None:
    await harness.set_up(WWW)
    for kind in order:
        await harness.delete(*OBJECTS[kind])
    await harness.until_nothing_remains()
    assert harness.rcode("www", "A") == "REFUSED"
