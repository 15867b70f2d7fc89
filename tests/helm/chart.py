"""Chart values and manifest lookups shared by the chart tests."""

from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path

import yaml

from lib.kube.objects import Manifest
from tests.dns_api.standalone.kubectl.command import Command, Result
from tools.chart import BIN, CHART, NAMESPACE, template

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

CONSOLE_GROUPS = (
    *("console.groups[0].name=shop-team", "console.groups[0].role=edit", "console.groups[0].namespace=shop"),
    *("console.groups[1].name=system:masters", "console.groups[1].role=view"),
)
FOREIGN_KINDS = (
    ("cert-manager.io", "Certificate", "certificates"),
    ("cert-manager.io", "Issuer", "issuers"),
    ("monitoring.coreos.com", "ServiceMonitor", "servicemonitors"),
    ("monitoring.coreos.com", "PrometheusRule", "prometheusrules"),
)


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


def foreign_definition(group: str, kind: str, plural: str) -> dict[str, object]:
    schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    version = {"name": "v1", "served": True, "storage": True, "schema": {"openAPIV3Schema": schema}}
    return {
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": f"{plural}.{group}"},
        "spec": {
            "group": group,
            "scope": "Namespaced",
            "names": {"plural": plural, "singular": kind.lower(), "kind": kind},
            "versions": [version],
        },
    }


RBAC_CASES = {
    "default": (),
    "nothing": ALL_DISABLED,
    "route53": only_providers("route53"),
    "route53-without-conversion": (
        *only_providers("route53"),
        "providers.route53.endpoint.conversionAPI.enabled=false",
    ),
    "cloudflare": only_providers("cloudflare"),
    "rfc2136": only_providers("rfc2136"),
    "webhook": only_providers("webhook"),
    "external": only_providers("external"),
    "hosted": only_providers("hosted"),
    "hosted-in-one-namespace": (*only_providers("hosted"), "providers.hosted.server.watchNamespace=zones"),
    "without-webhook": ("webhook.service.enabled=false",),
    "gateways": (*ALL_DISABLED, "endpoint.gatewaySource.enabled=true"),
    "update-gateway": (*ALL_DISABLED, "updateGateway.enabled=true", "updateGateway.namespaces.shop={acme-tsig}"),
    "everything": (*only_providers(*PROVIDERS), "endpoint.gatewaySource.enabled=true"),
}


def template_values(home: Path, preset: str, values: Manifest) -> Result:
    arguments = ("template", "dns-api", str(CHART), f"--values={CHART}/values-{preset}.yaml", "--values=-")
    return Command(BIN / "helm", home, NAMESPACE).run(*arguments, stdin=yaml.safe_dump(values))


def parse_manifests(result: Result) -> list[Manifest]:
    assert (result.code, result.stderr) == (0, "")
    return [each for each in yaml.load_all(result.stdout, Loader=yaml.CSafeLoader) if each]
