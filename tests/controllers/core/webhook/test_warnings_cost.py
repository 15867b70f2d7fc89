"""The warnings about a write of a Zone run in admission, so they must stay cheap in a large installation."""

from unittest.mock import AsyncMock

from controllers.core.state.inputs import CoreInformers
from controllers.core.webhook.warnings import SettingWarnings
from tests.cost import CallCounter
from tests.support.objects import typed_record_set, zone, zone_class

SIZE = 200
NAMESPACE = "platform"


def start() -> tuple[CoreInformers, SettingWarnings]:
    informers = CoreInformers.from_client(AsyncMock())
    warnings = SettingWarnings(informers)
    private = {"serverGroup": "inside", "nameServers": [{"name": "ns.inside.test", "addresses": ["10.0.0.53"]}]}
    informers.zone_classes.assume_manifest(zone_class("public", namespace=NAMESPACE))
    informers.zone_classes.assume_manifest(zone_class("private", spec={"parameters": private}, namespace=NAMESPACE))
    return informers, warnings


def test_new_private_zone_does_little_work_for_the_other_zones() -> None:
    informers, warnings = start()
    for number in range(SIZE):
        for name, reach in (("public", "Internet"), ("private", "PrivateNetwork")):
            manifest = zone(f"{name}-{number}.test", f"{name}-{number}", name, namespace=NAMESPACE)
            informers.zones.assume_manifest(manifest | {"status": {"reachableFrom": reach}})
    with CallCounter() as counter:
        assert warnings("Zone", zone("new.test", "new", "private", namespace=NAMESPACE), None) == []
    assert counter.calls <= 5 * SIZE


def test_zone_that_becomes_public_is_searched_once_for_private_addresses() -> None:
    informers, warnings = start()
    for number in range(SIZE):
        body = {"addresses": [f"10.1.2.{number}"]}
        informers.record_sets.assume_manifest(
            typed_record_set(f"h{number}", f"h{number}", "A", body, namespace=NAMESPACE)
        )
    old, new = (
        zone("example.test", "zone", "public", spec={"reachableFrom": reach}, namespace=NAMESPACE)
        for reach in ("PrivateNetwork", "Internet")
    )
    with CallCounter() as counter:
        (warning,) = warnings("Zone", new, old)
    assert "gets private addresses" in warning
    assert counter.calls <= 35 * SIZE
