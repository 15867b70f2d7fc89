"""Conditions, Events and admission errors do not reveal grants to other tenants."""

import json
import re
from collections.abc import Callable, Iterable

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONES
from lib.kube.errors import KubeError
from lib.kube.objects import ResourceRef
from tests.product.claim import ZONE, claim, zone_class
from tests.product.harness import Harness, Object
from tests.product.tenancy.conftest import label, tenant_record_set, zone_with_grant
from tests.support.objects import zone

SECRET = "hush"
OUTSIDE = "RecordSet namespace is not allowed by the referenced Zone."
EVENTS = ResourceRef("", "v1", "events", "Event")
PATTERNS = [(f"{SECRET}-[a-z]+", "A"), (f"(?P<{SECRET}>api)", "TXT"), (f"www|{SECRET}", "MX")]
SELECTOR = {
    "matchLabels": {f"{SECRET}-label": f"{SECRET}-value"},
    "matchExpressions": [{"key": f"{SECRET}.example/key", "operator": "In", "values": [f"{SECRET}-1", f"{SECRET}-2"]}],
}
OWNERS = ("@", "*", "www", "api", "mail", "other")
CLAIMS = [claim(owner, "A", "192.0.2.66") for owner in OWNERS] + [claim("www", "TXT", "t"), claim("api", "TXT", "t")]
MATCHING_LABELS = {f"{SECRET}-label": f"{SECRET}-value", f"{SECRET}.example/key": f"{SECRET}-1"}


async def test_zone_selectors_and_patterns_are_not_disclosed(harness: Harness, tenant: Harness) -> None:
    await harness.apply(zone_class())
    await harness.apply(zone_with_grant(harness.domain, SELECTOR, PATTERNS))
    await harness.until_programmed(ZONES, ZONE)
    responses = []

    for labels, is_reconciled in (
        ({}, is_outside),
        ({f"{SECRET}-label": f"{SECRET}-value"}, is_outside),
        (MATCHING_LABELS, is_inside),
    ):
        await label(tenant, **{**dict.fromkeys(MATCHING_LABELS), **labels})
        responses += [await apply_response(tenant, tenant_record_set(harness, each)) for each in CLAIMS]
        responses += await statuses(tenant, RECORD_SETS, {each.name for each in CLAIMS}, is_reconciled)

    responses += [json.dumps(each) for each in (await tenant.client.list(EVENTS, namespace=tenant.namespace)).items]
    messages = set(re.findall(r"RecordSet [a-z]+ is not allowed[^\"]*", " ".join(responses)))
    assert messages == {
        OUTSIDE,
        "RecordSet name is not allowed by the referenced Zone.",
        "RecordSet type is not allowed for this RecordSet name by the referenced Zone.",
    }
    assert not [each for each in responses if SECRET in each]


async def test_zone_class_selector_is_not_disclosed(harness: Harness, tenant: Harness) -> None:
    closed = zone_class()
    closed["spec"]["allowedZones"] = {"namespaces": {"from": "Selector", "selector": SELECTOR}}
    await harness.apply(closed)
    await harness.until_exists(ZONE_CLASSES, "class", lambda obj: bool(obj.get("status", {}).get("conditions")))
    theirs = zone(tenant.domain)
    theirs["spec"]["zoneClassRef"]["namespace"] = harness.namespace

    responses = [
        await apply_response(tenant, theirs),
        await apply_response(tenant, claim("www", "A", "192.0.2.1").manifest()),
    ]
    await tenant.until_condition(ZONES, ZONE, "Accepted", "False", "NotAllowedByZoneClass")
    responses += await statuses(tenant, ZONES, {ZONE}, is_rejected)
    responses += await statuses(tenant, RECORD_SETS, {"www-a"}, is_rejected)
    responses += [json.dumps(each) for each in (await tenant.client.list(EVENTS, namespace=tenant.namespace)).items]

    assert not [each for each in responses if SECRET in each]


async def test_admission_errors_do_not_disclose_grants(harness: Harness, tenant: Harness) -> None:
    await harness.apply(zone_class())
    await harness.apply(zone_with_grant(harness.domain, SELECTOR, PATTERNS))
    await harness.until_programmed(ZONES, ZONE)
    wrong = tenant_record_set(harness, claim(".".join(["a" * 60] * 4), "A", "192.0.2.1"))
    wrong["metadata"]["name"] = "wrong"
    wrong["spec"] |= {"ttl": 0, "options": {"x": 1}}

    response = await apply_response(tenant, wrong)

    assert "spec.ttl" in response
    assert SECRET not in response


async def apply_response(harness: Harness, manifest: Object) -> str:
    """Apply a manifest and return the response or error as text."""
    try:
        return json.dumps(await harness.apply(manifest))
    except KubeError as error:
        return f"{error.message} {error.causes}"


async def statuses(
    harness: Harness, ref: ResourceRef, names: Iterable[str], is_reconciled: Callable[[Object], bool]
) -> list[str]:
    """Wait for each object to be reconciled and return it as JSON."""
    return [json.dumps(await harness.until_exists(ref, name, is_reconciled)) for name in names]


def is_rejected(obj: Object) -> bool:
    generation = obj["metadata"]["generation"]
    conditions = obj.get("status", {}).get("conditions", ())
    return any(each["status"] != "True" and each["observedGeneration"] == generation for each in conditions)


def is_outside(obj: Object) -> bool:
    return is_rejected(obj) and OUTSIDE in json.dumps(obj)


def is_inside(obj: Object) -> bool:
    """Return whether the RecordSet passed the namespace check."""
    return "conditions" in obj.get("status", {}) and OUTSIDE not in json.dumps(obj)
