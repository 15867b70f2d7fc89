"""Chart values and manifest lookups shared by the chart tests."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from kube.objects import Manifest
from tools.chart import template

ALL_ENABLED = (
    "providers.hosted.enabled=true",
    "providers.external.enabled=true",
    "providers.rfc2136.enabled=true",
    "providers.webhook.enabled=true",
    "providers.hosted.server.tls.enabled=true",
    "providers.hosted.server.tls.issuerRef.name=authority",
    "providers.hosted.server.tls.dnsNames={dns.example.com}",
    "providers.hosted.server.tsigSecretName=keys",
    "providers.hosted.server.cookieSecretName=cookies",
    "providers.hosted.server.service.ipFamilyPolicy=PreferDualStack",
    "endpoint.gatewaySource.enabled=true",
    "audit.resolver=192.0.2.53",
    "networkPolicy.enabled=true",
    "people.aggregateClusterRoles=true",
    "monitoring.serviceMonitor.enabled=true",
    "monitoring.prometheusRule.enabled=true",
    "monitoring.dashboard.enabled=true",
)
ALL_DISABLED = (
    "providers.route53.enabled=false",
    "providers.cloudflare.enabled=false",
    "endpoint.serviceSource.enabled=false",
)
PROVIDERS = ("cloudflare", "external", "hosted", "rfc2136", "route53", "webhook")


def only_providers(*providers: str) -> tuple[str, ...]:
    """Return the settings for these providers and no other."""
    return tuple(f"providers.{each}.enabled={str(each in providers).lower()}" for each in PROVIDERS)


def render_error(*settings: str) -> str:
    """Return Helm's error output for invalid settings."""
    done = template(*settings)
    assert done.returncode != 0, f"{settings} were not rejected"
    return done.stderr


def find_object(manifests: Iterable[Manifest], kind: str, name: str) -> Manifest:
    (found,) = (each for each in manifests if each["kind"] == kind and each["metadata"]["name"] == name)
    return found


def names(manifests: Iterable[Manifest], kind: str) -> set[str]:
    return {each["metadata"]["name"] for each in manifests if each["kind"] == kind}


def container(manifests: Iterable[Manifest], component: str) -> Manifest:
    """Return the container of a component's Deployment."""
    deployment = find_object(manifests, "Deployment", f"dns-api-{component}")
    found: Manifest = deployment["spec"]["template"]["spec"]["containers"][0]
    return found


def strings(value: object) -> Iterator[str]:
    """Yield every string key and value in a manifest."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping):
        for key, each in value.items():
            yield str(key)
            yield from strings(each)
    elif isinstance(value, list):
        for each in value:
            yield from strings(each)
