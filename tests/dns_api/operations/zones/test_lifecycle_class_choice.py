"""How `zone create` and `zone import --apply` choose or build a ZoneClass."""

from typing import Any
from unittest.mock import AsyncMock

import pytest

from dns_api.operations.change.builder import DEDICATED_ANNOTATION
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.zones.lifecycle import ZoneRequest, build_zone, parse_provider
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest
from lib.zonemodel.name import Fqdn
from tests.support.objects import zone_class

SERVER = ["ns.example.net"]


def existing(key: str, provider: str = "hosted", *, signs: bool = False, shared: bool = True, **meta: Any) -> Manifest:
    namespace, name = key.split("/")
    found = zone_class(name)
    found["metadata"] |= {"namespace": namespace, "uid": key, "resourceVersion": "1", **meta}
    found["spec"]["provider"] = {"name": f"{provider}.dns.appthrust.io", "version": "v1alpha1"}
    found["spec"]["parameters"]["dnssec"] = {"enabled": signs}
    found["spec"]["allowedZones"] = {"namespaces": {"from": "All" if shared else "Same"}}
    return found


async def build(classes: list[Manifest] | Exception, **request: Any) -> list[Manifest]:
    client = AsyncMock()
    client.get.side_effect = Forbidden("denied")
    if isinstance(classes, Exception):
        client.list.side_effect = classes
    else:
        client.list.return_value.items = classes
    return await build_zone(client, ZoneRequest(Fqdn("z.test"), "own", **request))


UNUSABLE = [
    existing("own/external", "external"),
    existing("own/deleted", deletionTimestamp="2026-01-01T00:00:00Z"),
    existing("own/dedicated", annotations={DEDICATED_ANNOTATION: "other.test"}),
    existing("other/private", shared=False),
]


@pytest.mark.parametrize(
    ("classes", "flags", "expected"),
    [
        ([*UNUSABLE, existing("other/a")], {}, "other/a"),
        ([existing("own/a", annotations={DEDICATED_ANNOTATION: "z.test"})], {}, "own/a"),
        ([existing("own/a"), existing("own/b", signs=True)], {"dnssec": True}, "own/b"),
        ([existing("own/a"), existing("own/b", "route53")], {"provider": parse_provider("route53")}, "own/b"),
        (UNUSABLE, {"provider": parse_provider("external")}, "own/external"),
        ([existing("other/a"), existing("own/a")], {"zone_class": "a"}, "own/a"),
        ([existing("other/a")], {"zone_class": "a"}, "other/a"),
        (Forbidden("denied"), {"zone_class": "other/a", "provider": parse_provider("hosted")}, "other/a"),
    ],
)
async def test_existing_class_is_used(classes: Any, flags: dict[str, Any], expected: str) -> None:
    (zone,) = await build(classes, **flags)
    assert str(StoredZone.parse(zone).class_key) == expected


@pytest.mark.parametrize(
    ("classes", "flags", "message"),
    [
        ([existing("own/a"), existing("own/b")], {}, "several ZoneClasses"),
        ([existing("other/a")], {"zone_class": "own/a"}, "does not exist;"),
        ([existing("own/a")], {"zone_class": "a", "provider": parse_provider("route53")}, "another provider"),
        ([existing("own/a")], {"zone_class": "a", "dnssec": True}, "does not sign"),
        ([existing("other/a")], {"dnssec": True}, "does not sign"),
        ([existing("own/a", "route53")], {"dnssec": True}, "does not sign"),
        ([], {"name_servers": ["ns.example.net=nonsense"]}, "enter an IPv4 or IPv6 address"),
        (Forbidden("denied"), {"zone_class": "a"}, "set --provider"),
        (Forbidden("denied"), {"zone_class": "a", "dnssec": True}, "omit --dnssec"),
    ],
)
async def test_unclear_or_impossible_choice_is_refused(classes: Any, flags: dict[str, Any], message: str) -> None:
    with pytest.raises(CommandError, match=message):
        await build(classes, **flags)


async def test_name_servers_get_a_class_of_their_own() -> None:
    created, zone = await build([existing("own/a")], name_servers=SERVER)
    assert str(StoredZone.parse(zone).class_key) == "own/z.test"
    assert created["metadata"]["annotations"] == {DEDICATED_ANNOTATION: "z.test"}
    assert created["spec"]["parameters"] == {"nameServers": [{"name": SERVER[0]}]}


async def test_signing_copies_an_unsigned_class_with_its_guard() -> None:
    original = existing("own/a")
    original["spec"]["changeGuard"] = {"maxPercent": 5, "minRecords": 2}
    copy, _ = await build([original], dnssec=True)
    assert copy["spec"]["parameters"] == original["spec"]["parameters"] | {"dnssec": {"enabled": True}}
    assert copy["spec"]["changeGuard"] == original["spec"]["changeGuard"]
