"""Tests that the Cloudflare SDK is needed only when the provider is enabled, and that Secrets are not watched."""

import subprocess
import sys
from typing import Any

import pytest

from controllers.api.group import PROVIDERS, ZONE_CLASSES, ZONE_UNITS
from controllers.api.provider import parse_provider
from controllers.api.zone_class import parse_zone_class
from controllers.api.zone_unit import parse_zone_unit
from controllers.providers.cloudflare import registration
from controllers.providers.cloudflare.config import BINDING, CloudflareConfig
from controllers.providers.cloudflare.registration import CLOUDFLARE
from controllers.providers.registration import FlagError, ProviderContext, ProviderOptions
from controllers.providers.shared.context import SharedInformers
from controllers.registry import REGISTRATIONS
from controllers.runtime.recorder import EventRecorder
from lib.kube.client import Client
from lib.kube.informer import Informer
from lib.kube.objects import ResourceRef
from lib.kube.transport import ClientConfig


def provider_context() -> ProviderContext:
    client = Client(ClientConfig("http://127.0.0.1:9"), field_manager="test")
    informers = SharedInformers(
        Informer(client, PROVIDERS, parse_provider),
        Informer(client, ZONE_CLASSES, parse_zone_class),
        Informer(client, ZONE_UNITS, parse_zone_unit),
    )
    informers.register_indexes()
    return ProviderContext(client, informers, EventRecorder(client, "test"))


def test_no_provider_watches_all_secrets(monkeypatch: pytest.MonkeyPatch) -> None:
    watched: list[str] = []
    make = Informer.__init__

    def recording_init(self: Informer[Any], client: Client, ref: ResourceRef, *arguments: Any, **more: Any) -> None:
        watched.append(ref.kind)
        make(self, client, ref, *arguments, **more)

    monkeypatch.setattr(Informer, "__init__", recording_init)
    for each in REGISTRATIONS:
        context = provider_context()
        watched.clear()
        each.enable(ProviderOptions("system", each.binding)).attach(context)
        assert "Secret" not in watched, each.name


@pytest.mark.slow
def test_registry_import_does_not_load_sdk() -> None:
    program = "import sys, controllers.registry; sys.exit('cloudflare' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", program], check=False).returncode == 0


def test_provider_is_enabled_by_default() -> None:
    assert (CLOUDFLARE.enabled, CLOUDFLARE.binding) == (True, BINDING)
    assert BINDING.controller_name == "cloudflare.dns.appthrust.io/controller"


def test_the_request_rate_is_a_setting(monkeypatch: pytest.MonkeyPatch) -> None:
    configs: list[CloudflareConfig] = []
    monkeypatch.setattr(registration, "enable_cloudflare", configs.append)

    CLOUDFLARE.configure(ProviderOptions("system", BINDING, {"requests_per_second": 0.5}))

    assert [(each.rate_limit.rate_per_s, each.rate_limit.burst) for each in configs] == [(0.5, 30)]
    with pytest.raises(FlagError, match="greater than 0"):
        CLOUDFLARE.configure(ProviderOptions("system", BINDING, {"requests_per_second": 0.0}))
