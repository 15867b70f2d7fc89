"""Tests for parsing and validating hostname annotations."""

from pathlib import Path

import pytest

from controllers.api.endpoint import MAX_HOSTNAMES, EndpointReason
from controllers.api.group import RECORD_SETS, SERVICES
from controllers.apps.registry import AppsConfig
from controllers.apps.shared.hostnames import Hostnames, partition_hostnames
from controllers.apps.source.annotations import HOSTNAMES_ANNOTATION, parse_annotations
from controllers.apps.source.gateway_plan import HTTP_ROUTES
from controllers.apps.source.writer import endpoint_key
from lib.kube.errors import Invalid
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import validate_absolute_name
from tests.controllers.apps.conftest import NAMESPACE, Harness
from tests.controllers.apps.provider_harness import READY, ProviderHarness
from tests.controllers.providers.shared.example_provider import Notebook


def parse_hostnames(annotations: dict[str, str]) -> Hostnames:
    return partition_hostnames(parse_annotations(annotations, {"hostname"}).hostnames)


@pytest.mark.parametrize(
    ("text", "published", "errors"),
    [
        ("", (), {}),
        (" ,, ,\n", (), {}),
        (" a.test , a.test,b.test", ("a.test", "b.test"), {}),
        ("Shop.test", (), {"Shop.test": "lowercase"}),
        ("shop.test.", (), {"shop.test.": "end in a dot"}),
        ("bücher.test,xn--bcher-kva.test", ("xn--bcher-kva.test",), {"bücher.test": "xn-- form"}),
        ("*.test,*.a.test", ("*.a.test", "*.test"), {}),
        ("*,a.*.test,*.*.test", (), {"*": "label", "a.*.test": "label", "*.*.test": "label"}),
        ("a.test\nb.test", (), {"a.test\nb.test": "label"}),
        (
            f"{'a' * 64}.test,-a.test,a..test",
            (),
            {f"{'a' * 64}.test": "64", "-a.test": "hyphen", "a..test": "empty label"},
        ),
        ("a." * 130 + "test", (), {("a." * 130)[:253]: "255"}),
    ],
)
def test_hostnames_annotation_is_parsed_strictly(text: str, published: tuple[str, ...], errors: dict[str, str]) -> None:
    found = parse_hostnames({HOSTNAMES_ANNOTATION: text})
    assert found.published == published
    assert {each.hostname for each in found.skipped} == set(errors)
    for each in found.skipped:
        assert each.reason is EndpointReason.INVALID_HOSTNAME
        assert errors[each.hostname] in each.message


def test_wildcard_label_counts_toward_name_length() -> None:
    longest = ".".join(["a" * 63] * 3 + ["b" * 61])
    assert validate_absolute_name(longest) is None
    assert validate_absolute_name(f"*.{longest}") is not None
    assert validate_absolute_name(f"*.{longest[2:]}") is None


async def test_overlong_wildcard_does_not_block_other_hostnames(harness: Harness) -> None:
    too_long = "*." + ".".join(["a" * 63] * 3 + ["b" * 56, "test"])
    await harness.zone("zone", "test")
    await harness.service("shop", f"shop.test,{too_long}", "192.0.2.1")
    await harness.until_records(("shop", "A", "192.0.2.1"))
    with pytest.raises(Invalid, match=r"spec\.hostnames"):
        await harness.endpoint("one", ["one.test", too_long])


def test_hostnames_over_limit_are_reported_as_skipped() -> None:
    text = ",".join(f"h{number:03}.test" for number in range(MAX_HOSTNAMES + 2))
    found = parse_hostnames({HOSTNAMES_ANNOTATION: text})
    assert len(found.published) == MAX_HOSTNAMES
    assert {each.hostname for each in found.skipped} == {"h500.test", "h501.test"}
    assert {each.reason for each in found.skipped} == {EndpointReason.TOO_MANY_HOSTNAMES}


@pytest.mark.slow
async def test_sources_share_one_record_set_until_the_last_is_deleted(tmp_path: Path) -> None:
    apps = AppsConfig(sources=frozenset({"gateway", "service"}), deletion_delay_s=0.1)
    async with ProviderHarness(tmp_path, apps, Notebook()) as harness:
        await harness.provider_zone("zone", "example.test", READY)
        await harness.service("shop", "app.example.test", "192.0.2.1")
        await harness.until_programmed("app")
        (before,) = (await harness.client.list(RECORD_SETS)).items
        await harness.gateway("edge", "192.0.2.2")
        await harness.route("one", "edge", "app.example.test")
        route = endpoint_key(HTTP_ROUTES, ObjectKey(NAMESPACE, "one"))
        await harness.until_reason(route.name, "app.example.test", "Unknown/AwaitingHandover")
        await harness.until_records(("app", "A", "192.0.2.1"))
        await harness.client.delete(SERVICES, namespace=NAMESPACE, name="shop")
        await harness.until_records(("app", "A", "192.0.2.2"))
        await harness.until_programmed("app")
        (after,) = (await harness.client.list(RECORD_SETS)).items
        assert after["metadata"]["uid"] == before["metadata"]["uid"]
        await harness.client.delete(HTTP_ROUTES, namespace=NAMESPACE, name="one")
        await harness.until_records()


@pytest.mark.parametrize("prefix", ["external-dns.kubernetes.io/", "external-dns.alpha.kubernetes.io/"])
@pytest.mark.parametrize(
    ("others", "supported", "is_frozen"),
    [({}, {"target"}, True), ({"target": "192.0.2.1"}, {"target"}, False), ({}, {"hostname"}, False)],
    ids=["alone", "beside a target", "on a kind without targets"],
)
def test_target_from_freezes_the_records_unless_it_would_have_no_effect(
    prefix: str, others: dict[str, str], supported: set[str], is_frozen: bool
) -> None:
    settings = {"target-from": "services/lb#{{ .spec.clusterIP }}", **others}
    found = parse_annotations({prefix + name: text for name, text in settings.items()}, supported)
    assert bool(found.blockers) is is_frozen
    assert len(found.warnings()) == 1
