"""What the chart learns from the providers' registrations."""

from dataclasses import replace

import pytest
import yaml

from controllers.providers.rfc2136.registration import RFC2136
from controllers.registry import REGISTRATIONS
from tools.chart_providers import VALUES, provider_facts, render_values


@pytest.mark.parametrize(
    ("fact", "holds_for", "does_not_hold_for"),
    [
        ("zoneIDField", "route53", "rfc2136"),
        ("isCloud", "cloudflare", "hosted"),
        ("isWritable", "webhook", "external"),
        ("readsSecrets", "rfc2136", "route53"),
        ("secretRefPath", "cloudflare", "route53"),
        ("tracksOwnership", "webhook", "hosted"),
    ],
)
def test_fact(fact: str, holds_for: str, does_not_hold_for: str) -> None:
    registrations = {each.name: each for each in REGISTRATIONS}
    assert provider_facts(registrations[holds_for])[fact]
    assert not provider_facts(registrations[does_not_hold_for])[fact]


def test_new_providers_are_added_to_the_values_and_switched_off(monkeypatch: pytest.MonkeyPatch) -> None:
    added = (replace(RFC2136, name="converting", enabled=True), replace(RFC2136, name="plain", endpoint=None))
    monkeypatch.setattr("tools.chart_providers.REGISTRATIONS", (*REGISTRATIONS, *added))
    expected = yaml.safe_load(VALUES.read_text(encoding="utf-8"))
    expected["providers"]["converting"] = {"enabled": False, "endpoint": {"conversionAPI": {"enabled": False}}}
    expected["providers"]["plain"] = {"enabled": False}
    assert yaml.safe_load(render_values()) == expected
