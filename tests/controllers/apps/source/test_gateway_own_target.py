"""One route of a shared Gateway gets its own target, as the warning and the guide describe."""

import pytest
import yaml

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.apps.source.annotations import COMMON_NAMES, parse_annotations
from controllers.apps.source.gateway import ROUTE_REGISTRATIONS
from controllers.apps.source.gateway_plan import HTTP_ROUTES, parse_route
from lib.kube.objects import ResourceRef
from tests.controllers.apps.conftest import Harness
from tests.controllers.apps.source_objects import annotated, manifest
from tests.readme.shell import code_blocks, read_page


async def test_manifest_of_the_guide_changes_only_one_route(harness: Harness) -> None:
    await harness.zone("zone", "example.com")
    await harness.gateway("public", "192.0.2.1")
    for name in ("shop", "blog"):
        await harness.route(name, "public", f"{name}.example.com")
    await harness.annotate(HTTP_ROUTES, "shop", annotated(target="192.0.2.80"))
    event = await harness.wait_for_event("shop", "EndpointAnnotationUnsupported")
    assert "create an EndpointRecordSet in the route's namespace" in event["message"]

    blocks = code_blocks(read_page("docs/guides/endpoints.md"), "yaml")
    (own,) = (yaml.safe_load(each) for each in blocks if "kind: EndpointRecordSet" in each)
    await harness.create(ENDPOINT_RECORD_SETS, own["metadata"]["name"], own["spec"])
    await harness.until_records(("shop", "A", "192.0.2.80"), ("blog", "A", "192.0.2.1"))
    await harness.delete(ENDPOINT_RECORD_SETS, own["metadata"]["name"])
    await harness.until_records(("shop", "A", "192.0.2.1"), ("blog", "A", "192.0.2.1"))


@pytest.mark.parametrize("ref", ROUTE_REGISTRATIONS, ids=lambda ref: ref.kind)
def test_every_kind_of_route_gets_the_advice(ref: ResourceRef) -> None:
    (warning,) = parse_route(manifest({}, target="192.0.2.80"), ref).annotations.warnings()
    assert "EndpointRecordSet" in warning.message


def test_other_kinds_do_not() -> None:
    (warning,) = parse_annotations(annotated(target="192.0.2.80"), COMMON_NAMES).warnings()
    assert "EndpointRecordSet" not in warning.message
