"""An invalid manifest is rejected with all its field errors in one response."""

import copy
import re
from itertools import cycle
from typing import Any

import pytest
import yaml

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from lib.kube.errors import Invalid
from tests.dns_api.standalone.kubectl.command import Command
from tests.product.claim import ZONE, ZONE_CLASS, claim, zone_class
from tests.product.harness import Harness
from tests.support import objects
from tests.support.objects import PROVIDER, manifest, zone

pytestmark = [pytest.mark.slow, pytest.mark.cluster]

type InvalidCase = tuple[dict[str, Any], set[str]]


def record_set(rtype: str, body: dict[str, Any], **spec: Any) -> dict[str, Any]:
    return objects.typed_record_set("wrong", "www", rtype, body, spec=spec)


def zone_with(**spec: Any) -> dict[str, Any]:
    found = zone("wrong.test", name="wrong")
    found["spec"] |= spec
    return found


INVALID: dict[str, InvalidCase] = {
    "addresses": (
        record_set(
            "A", {"addresses": ["192.0.2.1", "2001:db8::1", "192.0.2.1", "192.0.2.256"]}, ttl=0, name="Upper_case"
        ),
        {"spec.ttl", "spec.name", "spec.a.addresses[1]", "spec.a.addresses[2]", "spec.a.addresses[3]"},
    ),
    "exchanges": (
        record_set("MX", {"records": [{"preference": 0, "exchange": "."}, {"preference": 70000, "exchange": "Mail."}]}),
        {"spec.mx.records", "spec.mx.records[1].preference", "spec.mx.records[1].exchange"},
    ),
    "authorities": (
        record_set("CAA", {"records": [{"flags": 256, "tag": "ISSUE", "value": ""}]}),
        {"spec.caa.records[0].flags", "spec.caa.records[0].tag", "spec.caa.records[0].value"},
    ),
    "alias at the apex": (
        record_set("CNAME", {"target": "192.0.2.1"}, name="@"),
        {"spec.name", "spec.cname.target"},
    ),
    "wildcard delegation": (
        record_set("NS", {"nameServers": ["ns1.example.net", "ns1.example.net", "ns2-.example.net"]}, name="*"),
        {"spec.name", "spec.ns.nameServers[1]", "spec.ns.nameServers[2]"},
    ),
    "missing fields": (
        manifest("RecordSet", "wrong", {"provider": PROVIDER, "type": "A"}),
        {"spec.zoneRef", "spec.name", "spec.ttl", "spec.a.addresses"},
    ),
    "zone": (
        zone_with(
            domainName="Example.COM.",
            allowedRecordSets=[
                {"namespaces": {"selector": {}}, "records": [{"name": {"pattern": "("}, "types": ["A", "SOA"]}]}
            ],
        ),
        {
            "spec.domainName",
            "spec.allowedRecordSets[0].namespaces.selector",
            "spec.allowedRecordSets[0].records[0].name.pattern",
            "spec.allowedRecordSets[0].records[0].types[1]",
        },
    ),
    "class": (
        zone_class(
            "wrong",
            nameServers=[{"name": "NS1.example.net"}, {"name": "ns2.example.net", "addresses": ["192.0.2.1", "host"]}],
            negativeTTL=-1,
            soa={"refresh": "2h", "rnmae": "hostmaster.example.net", "rname": "hostmaster@example.net"},
        ),
        {
            "spec.parameters.nameServers[0].name",
            "spec.parameters.nameServers[1].addresses[1]",
            "spec.parameters.negativeTTL",
            "spec.parameters.soa.refresh",
            "spec.parameters.soa.rnmae",
            "spec.parameters.soa.rname",
        },
    ),
}


@pytest.mark.parametrize("case", INVALID)
async def test_rejection_lists_every_invalid_field(harness: Harness, case: str) -> None:
    wrong, fields = INVALID[case]
    with pytest.raises(Invalid) as caught:
        await harness.apply(wrong)
    assert {cause.field for cause in caught.value.causes} == fields
    for cause in caught.value.causes:
        assert cause.message
    assert await harness.remaining_objects() == {}


@pytest.mark.parametrize(
    ("case", "how"), list(zip(INVALID, cycle(["apply", "apply --server-side", "create", "apply --dry-run=server"])))
)
@pytest.mark.real_process
def test_kubectl_shows_every_invalid_field(kubectl: Command, case: str, how: str) -> None:
    wrong, fields = INVALID[case]
    stderr = kubectl.fails(*how.split(), "-f", "-", stdin=yaml.safe_dump(wrong))
    assert set(re.findall(r"^\* (\S+): ", stderr, re.MULTILINE)) == fields
    assert stderr.count("is invalid") == 1


@pytest.mark.parametrize(
    ("field", "value"),
    [
        (("name",), "other"),
        (("type",), "AAAA"),
        (("zoneRef", "name"), "other"),
        (("provider", "version"), "v2"),
    ],
    ids=lambda each: ".".join(each) if isinstance(each, tuple) else "",
)
async def test_record_set_identity_fields_are_immutable(harness: Harness, field: tuple[str, ...], value: str) -> None:
    www = claim("www", "A", "192.0.2.1")
    await harness.set_up(www)
    changed = copy.deepcopy(www.manifest())
    *parents, last = field
    inside = changed["spec"]
    for each in parents:
        inside = inside[each]
    inside[last] = value
    with pytest.raises(Invalid) as caught:
        await harness.apply(changed)
    assert "immutable" in caught.value.message
    assert any(cause.field.startswith(f"spec.{field[0]}") for cause in caught.value.causes)
    harness.assert_answered([www])


async def test_zone_class_condition_lists_every_invalid_parameter(harness: Harness) -> None:
    """The provider controller validates constraints that its schema cannot express."""
    servers = [{"name": "ns1.example.net", "addresses": ["192.0.2.1", "192.0.2.300"]}]
    await harness.apply(zone_class(nameServers=servers, transfer={"allow": ["192.0.2.1/24"]}, soa={"minimum": 10}))
    found = await harness.until_condition(ZONE_CLASSES, ZONE_CLASS, "Accepted", "False", "InvalidParameters")
    for field in ("nameServers[0].addresses[1]", "transfer.allow[0]", "negativeTTL"):
        assert f"spec.parameters.{field}: found" in found["message"]
    await harness.apply(zone(harness.domain))
    await harness.until_condition(ZONES, ZONE, "Accepted", "False", "ZoneClassNotAccepted")
    await harness.apply(zone_class())
    await harness.until_programmed(ZONES, ZONE)


async def test_name_is_rejected_when_fqdn_is_too_long(harness: Harness) -> None:
    await harness.set_up()
    label = "a" * 63
    long = claim(f"{label}.{label}.{label}.{label}", "A", "192.0.2.1").manifest(name="long")
    with pytest.raises(Invalid) as caught:
        await harness.apply(long)
    assert [cause.field for cause in caught.value.causes] == ["spec.name"]


async def test_rejected_edit_changes_nothing(harness: Harness) -> None:
    www = claim("www", "A", "192.0.2.1")
    await harness.set_up(www)
    with pytest.raises(Invalid):
        await harness.apply(claim("www", "A", "nonsense").manifest())
    obj = await harness.until_programmed(RECORD_SETS, www.name)
    assert obj["metadata"]["generation"] == 1
    harness.assert_answered([www])


@pytest.mark.real_process
def test_unknown_field_is_rejected_with_its_path(kubectl: Command) -> None:
    wrong = claim("www", "A", "192.0.2.1").manifest()
    wrong["spec"]["tll"] = 60
    stderr = kubectl.fails("create", "--validate=strict", "-f", "-", stdin=yaml.safe_dump(wrong))
    assert 'unknown field "spec.tll"' in stderr
