"""The advice for frozen names blames another view only if it can be the cause, and offers no wide selector."""

from dataclasses import replace
from typing import Any

import pytest

from controllers.api.view_advice import advise_selector
from controllers.api.zone_sources import SourceHistory, SourceSettings
from tests.controllers.core.build import zone
from tests.support.advice import find_advised_selector

NGINX = {"ingressClasses": ["nginx"]}
PRIVATE = [{"ingressClasses": ["internal", "nginx"]}, {"gateways": [{"namespace": "edge", "name": "lan"}]}]


def advise(earlier: dict[str, Any], now: dict[str, Any] | None = None, other: Any = PRIVATE) -> str | None:
    settings, public, view = SourceSettings.model_validate(earlier), zone(sources=now), zone(sources={"select": other})
    status = public.status.model_copy(update={"source_history": SourceHistory(settings=(settings,))})
    view = replace(view, meta=replace(view.meta, name="private"))
    return advise_selector(replace(public, status=status), [view], [settings.digest])


@pytest.mark.parametrize(
    "select",
    [
        None,
        [{}],
        [NGINX, {}],
        [{"kinds": ["Ingress"]}],
        [{"namespaces": ["a"]}],
        [{"gateways": [{"name": "*"}]}],
        PRIVATE,
        [{"ingressClasses": ["internal", "nginx"]}],
    ],
)
def test_selector_that_may_match_internal_sources_is_not_offered(select: Any) -> None:
    advice = advise({"sources": {"select": select}}) or ""
    assert ("/private" in advice, "changed too" in advice) == (True, False)
    assert find_advised_selector(advice, "public") == [{"ingressClasses": ["public"]}]


def test_view_is_not_blamed_for_an_edit_of_the_zone() -> None:
    filtered = {"excludeNetworks": ["private"]}
    assert advise({"selectedElsewhere": PRIVATE}, filtered) is None
    assert advise({}, filtered, other=[{}]) is None
    assert advise({}, {"select": [NGINX]}) is None
    assert "changed too" in (advise({}, filtered) or "")
