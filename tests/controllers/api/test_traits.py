"""The table of traits agrees with the providers, and promises nothing about a provider that it does not list."""

import pytest

from controllers.api.proxy import has_no_proxy
from controllers.api.traits import TRAITS, ProviderTraits, SettingScope, traits_of
from controllers.api.zone_sources import unsupported_defaults
from controllers.registry import REGISTRATIONS


def test_every_registered_provider_has_a_row() -> None:
    assert set(TRAITS) == {each.binding.provider_name for each in REGISTRATIONS}


def test_automatic_ttl_agrees_with_the_record_styles() -> None:
    for registration in REGISTRATIONS:
        expected = {"ttl": "Auto"} if TRAITS[registration.binding.provider_name].has_automatic_ttl else {}
        assert registration.records.automatic_ttl_options == expected, registration.name


@pytest.mark.parametrize("provider", ["dns.example.com", "hosted.example.com", "cloudflare", ""])
def test_third_party_provider_may_have_any_feature(provider: str) -> None:
    assert traits_of(provider) == ProviderTraits()
    assert (unsupported_defaults(provider), has_no_proxy(provider)) == ([], False)
    features = {SettingScope.ALIASES, SettingScope.WEIGHTS, SettingScope.ROUTING_POLICIES}
    assert traits_of(provider).setting_scopes == features


@pytest.mark.parametrize(
    ("name", "unsupported"),
    [
        ("hosted", ["proxied"]),
        ("route53", ["proxied"]),
        ("cloudflare", ["alias"]),
        ("rfc2136", ["proxied", "alias"]),
        ("webhook", ["proxied", "alias"]),
        ("external", ["proxied", "alias"]),
        ("unlisted", ["proxied", "alias"]),
    ],
)
def test_provider_of_our_group_has_only_the_listed_defaults(name: str, unsupported: list[str]) -> None:
    assert unsupported_defaults(f"{name}.dns.appthrust.io") == unsupported
