"""The text form of source selectors."""

import pytest

from dns_api.operations.zones.source_settings import build_sources_patch, format_source_selector, parse_source_selector
from tests.dns_api.operations.objects import parsed_zone


@pytest.mark.parametrize(
    "text",
    [
        "all",
        "ingress-class=a,b",
        "kind=HTTPRoute gateway=edge/a,b labels=x=y,z notin (1,2),!q,r,s!=t",
        "labels=a in (b,c)",
        "namespace=a service-type=NodePort",
        "gateway=*/a labels=a in (b,c) annotations=!x.io/y gateway-labels=d=e",
    ],
)
def test_selector_text_survives_a_round_trip(text: str) -> None:
    assert format_source_selector(parse_source_selector(text)) == text


@pytest.mark.parametrize("text", ["", "public", "class=public", "labels=", "labels=a=b=c", "all kind=Service"])
def test_invalid_selector_is_rejected(text: str) -> None:
    with pytest.raises(ValueError, match=r"must be|needs a selector"):
        parse_source_selector(text)


def test_patch_replaces_only_the_given_lists() -> None:
    zone = parsed_zone(sources={"select": [{"labels": {"matchLabels": {"a": "b"}}}], "excludeNetworks": ["private"]})
    assert build_sources_patch(zone, {"select": ["labels=a=b"], "fallback": ["all"]}) == {"sources": {"fallback": [{}]}}
    assert build_sources_patch(zone, {"select": ["none"]}) == {"sources": {"select": None}}
    assert build_sources_patch(zone, {"select": [], "excludeNetworks": ["default"]}) == {"sources": None}
    allowing = build_sources_patch(zone, {"select": [], "excludeNetworks": ["none"]})
    assert allowing == {"sources": {"select": None, "excludeNetworks": []}}
