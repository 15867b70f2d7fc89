"""Pairwise tests of chart values: each combination renders consistent objects or is rejected."""

from __future__ import annotations

import itertools
import random
from collections.abc import Iterator, Sequence
from typing import Final

import pytest
import yaml

from kube.objects import Manifest
from tests.helm.chart import ALL_ENABLED, container, only_providers, render_error
from tests.helm.consistency import check_consistency
from tests.helm.validation import validate_object as schema_errors
from tools.chart import NAMESPACE, render, template

pytestmark = pytest.mark.slow

SERVER: Final = "providers.hosted.server"
SERVICE: Final = f"{SERVER}.service"
TLS: Final = f"{SERVER}.tls"
PEM: Final = "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCg=="
SECRETS: Final = ("own-webhook", "keys", "cookies", "dns-api-server-tls")
"""Secrets that the user must provide, according to values.yaml."""
OWN_CERTIFICATE: Final = (
    f"webhook.certManager.enabled=false,webhook.tls.secretName=own-webhook,webhook.tls.caBundle={PEM}"
)
ON_NODE: Final = f"{SERVER}.hostNetwork=true,{SERVER}.httpPort=8081"
Choices = dict[str, tuple[str, ...]]
COMMON: Final[Choices] = {
    "route53": ("", "providers.route53.enabled=false", "providers.route53.endpoint.conversionAPI.enabled=false"),
    "cloudflare": (
        "",
        "providers.cloudflare.enabled=false",
        "providers.cloudflare.endpoint.conversionAPI.enabled=false",
    ),
    "namespace": (f"namespace={NAMESPACE}", "namespace=kube-system"),
    "sources": (
        "",
        "endpoint.serviceSource.enabled=false",
        "endpoint.gatewaySource.enabled=true,endpoint.recordSetNamespace=records",
    ),
    "managers": (
        "",
        "manager.replicas=1",
        "manager.hostNetwork=true",
        "manager.httpPort=9000,manager.webhookPort=9001",
    ),
    "budget": ("", "podDisruptionBudget.enabled=false"),
    "people": ("", "people.aggregateClusterRoles=true"),
    "network": (
        "",
        "networkPolicy.enabled=true",
        "networkPolicy.enabled=true,networkPolicy.metricsFrom[0].podSelector.matchLabels.a=b",
    ),
    "monitoring": (
        "",
        "monitoring.serviceMonitor.enabled=true,monitoring.prometheusRule.enabled=true,monitoring.dashboard.enabled=true",
    ),
    "labels": ("", "commonLabels.team=dns,manager.podLabels.tier=a"),
    "volumes": (
        "",
        (
            "manager.extraVolumes[0].name=aws,manager.extraVolumes[0].configMap.name=aws,"
            "manager.extraVolumeMounts[0].name=aws,manager.extraVolumeMounts[0].mountPath=/etc/aws"
        ),
    ),
    "more": (
        "",
        (
            "manager.extraArgs={--route53-allowed-accounts=123456789012},"
            "manager.extraEnv[0].name=AWS_REGION,manager.extraEnv[0].value=eu-west-1"
        ),
    ),
}
WITHOUT_SERVERS: Final[Choices] = COMMON | {"webhook": ("", "webhook.service.enabled=false", OWN_CERTIFICATE)}
WITH_SERVERS: Final[Choices] = COMMON | {
    "hosted": ("providers.hosted.enabled=true",),
    "external": ("", "providers.external.enabled=true"),
    "servers": (
        "",
        f"{SERVER}.replicas=1",
        f"{SERVER}.watchNamespace=zones",
        f"{SERVER}.drainDelaySeconds=0,{SERVER}.extraArgs={{--notify=192.0.2.53}}",
    ),
    "port": ("", f"{SERVER}.port=53", f"{SERVER}.port=5300,{SERVER}.httpPort=9002"),
    "node": ("", f"{SERVER}.hostPort=53,{TLS}.hostPort=853", ON_NODE),
    "tls": (
        "",
        f"{TLS}.enabled=true",
        f"{TLS}.enabled=true,{TLS}.port=853",
        (
            f"{TLS}.enabled=true,{TLS}.secretName=issued,{TLS}.issuerRef.kind=Issuer,{TLS}.issuerRef.name=dns-api-webhook,"
            f"{TLS}.dnsNames={{a.example}}"
        ),
    ),
    "keys": ("", f"{SERVER}.tsigSecretName=keys", f"{SERVER}.cookieSecretName=cookies"),
    "service": (
        "",
        f"{SERVICE}.type=NodePort,{SERVICE}.nodePort=30053,{SERVICE}.tlsNodePort=30853",
        f"{SERVICE}.type=LoadBalancer,{SERVICE}.allocateLoadBalancerNodePorts=false,{SERVICE}.loadBalancerIP=192.0.2.53",
        f"{SERVICE}.externalIPs={{192.0.2.53}},{SERVICE}.ipFamilyPolicy=PreferDualStack",
    ),
}
INVALID_PAIRS: Final = {
    ("people.aggregateClusterRoles=true", "webhook.service.enabled=false"),
    (f"{SERVER}.port=53", ON_NODE),
    (ON_NODE, f"{TLS}.enabled=true,{TLS}.port=853"),
}
Pair = tuple[tuple[int, str], tuple[int, str]]


def _pairs(row: Sequence[str]) -> set[Pair]:
    return set(itertools.combinations(enumerate(row), 2))


def _is_invalid(row: Sequence[str]) -> bool:
    return any(set(pair) <= set(row) for pair in INVALID_PAIRS)


def rows(choices: Choices) -> Iterator[tuple[str, ...]]:
    """Yield a small set of value combinations that covers every valid pair of choices."""
    draw = random.Random(1)
    values = tuple(choices.values())
    wanted: set[Pair] = set()
    for (one, left), (other, right) in itertools.combinations(enumerate(values), 2):
        wanted |= {((one, a), (other, b)) for a in left for b in right if not _is_invalid((a, b))}
    while wanted:
        fixed = dict(min(wanted))
        drawn = [tuple(fixed.get(place, draw.choice(each)) for place, each in enumerate(values)) for _ in range(60)]
        best = max((row for row in drawn if not _is_invalid(row)), key=lambda row: len(_pairs(row) & wanted))
        wanted -= _pairs(best)
        yield best


ROWS: Final = [*rows(WITHOUT_SERVERS), *rows(WITH_SERVERS)]


def rendered(row: Sequence[str]) -> list[Manifest]:
    """Render a combination of values. A `namespace=` entry sets the release namespace."""
    namespaces = [each.removeprefix("namespace=") for each in row if each.startswith("namespace=")]
    settings = [each for each in row if each and not each.startswith("namespace=")]
    done = template(*settings, namespace=next(iter(namespaces), NAMESPACE))
    assert done.returncode == 0, (row, done.stderr)
    return [each for each in yaml.load_all(done.stdout, Loader=yaml.CSafeLoader) if each]


@pytest.mark.parametrize("row", ROWS, ids=range(len(ROWS)))
def test_rendered_objects_are_consistent(row: tuple[str, ...]) -> None:
    manifests = rendered(row)
    assert [*check_consistency(manifests, SECRETS)] == [], row
    assert [f"{each['kind']}: {error}" for each in manifests for error in schema_errors(each)] == []
    ids = [(each["kind"], each["metadata"].get("namespace"), each["metadata"]["name"]) for each in manifests]
    assert len(ids) == len(set(ids)), row


@pytest.mark.parametrize(
    ("settings", "message"),
    [
        (("manager.httpPort=80",), "at '/manager/httpPort': minimum: got 80, want 1,024"),
        (("manager.webhookPort=443",), "at '/manager/webhookPort': minimum: got 443, want 1,024"),
        ((f"{SERVER}.httpPort=80",), f"at '/{SERVER.replace('.', '/')}/httpPort': minimum: got 80, want 1,024"),
        (
            ("manager.httpPort=9443",),
            "manager.webhookPort: port 9443 is already used by manager.httpPort",
        ),
        ((f"{SERVER}.port=8080",), f"{SERVER}.port: port 8080 is already used by {SERVER}.httpPort"),
        ((f"{TLS}.enabled=true", f"{TLS}.port=5353"), f"{TLS}.port: port 5353 is already used by"),
        (
            ("manager.hostNetwork=true", f"{SERVER}.hostNetwork=true"),
            f"{SERVER}.httpPort: port 8080 is already used by manager.httpPort",
        ),
        (("manager.hostNetwork=true", f"{SERVER}.hostPort=9443"), f"{SERVER}.hostPort: port 9443 is already used by"),
        ((f"{SERVER}.hostIP=192.0.2.1",), f"{SERVER}.hostIP: requires hostPort"),
        ((f"{SERVER}.hostPort=53", f"{TLS}.hostPort=53"), f"{TLS}.hostPort: port 53 is already used by"),
        (
            (f"{SERVER}.hostNetwork=true", f"{TLS}.enabled=true", f"{TLS}.port=853"),
            f"{TLS}.port: must be at least 1024 with hostNetwork, got 853",
        ),
        ((f"{SERVER}.hostNetwork=true", f"{TLS}.hostPort=853"), f"{TLS}.hostPort: cannot be combined with hostNetwork"),
        ((f"{TLS}.enabled=true", f"{TLS}.secretName="), "tls/secretName': minLength"),
        (
            (f"{SERVICE}.type=NodePort", f"{SERVICE}.clusterIP=None"),
            f"{SERVICE}.clusterIP: cannot be None with Service type NodePort",
        ),
        (
            (f"{SERVICE}.nodePort=30053", f"{SERVICE}.tlsNodePort=30053"),
            f"{SERVICE}.tlsNodePort: port 30053 is already used by",
        ),
        ((f"{SERVICE}.ipFamilies={{IPv4,IPv4}}",), "ipFamilies': items at 0 and 1 are equal"),
        (
            (f"{SERVICE}.ipFamilies={{IPv4,IPv6}}", f"{SERVICE}.ipFamilyPolicy=SingleStack"),
            f"{SERVICE}.ipFamilies: must have at most one entry with ipFamilyPolicy SingleStack",
        ),
        (
            (f"{SERVICE}.ipFamilies={{IPv6,IPv4}}", f"{SERVICE}.clusterIP=10.0.0.53"),
            f"{SERVICE}.clusterIP: 10.0.0.53 must be an IPv6 address",
        ),
        (
            (*only_providers("route53"), *OWN_CERTIFICATE.replace(PEM, "Y2E=").split(",")),
            "webhook.tls.caBundle: must contain base64-encoded PEM",
        ),
        (("manager.image.repository=a@sha256:00",), "manager/image/repository': 'a@sha256:00' does not match pattern"),
        (
            ("monitoring.dashboard.labels.helm\\.sh/chart=x",),
            "monitoring.dashboard.labels: label helm.sh/chart is managed by the chart",
        ),
        (
            ("commonLabels.a=x", "monitoring.serviceMonitor.labels.a=y"),
            "monitoring.serviceMonitor.labels: label a is already set in commonLabels",
        ),
        (("manager.extraArgs={--webhook-listen=:1}",), "manager.extraArgs: --webhook-listen is managed by the chart"),
        (
            ("manager.extraArgs={--no-route53-controller-enabled}",),
            "manager.extraArgs: --no-route53-controller-enabled is managed by the chart",
        ),
        ((f"{SERVER}.extraArgs={{--http=:1}}",), f"{SERVER}.extraArgs: --http is managed by the chart"),
        (
            ("manager.extraEnv[0].name=POD_NAMESPACE", "manager.extraEnv[0].value=x"),
            "manager.extraEnv: POD_NAMESPACE is managed by the chart",
        ),
        (
            ("manager.extraVolumes[0].name=webhook-certificate",),
            "manager.extraVolumes: webhook-certificate is reserved",
        ),
        (
            (f"{SERVER}.extraVolumeMounts[0].name=mine", f"{SERVER}.extraVolumeMounts[0].mountPath=/mine"),
            f"{SERVER}.extraVolumeMounts: volume mine is not defined in extraVolumes",
        ),
    ],
    ids=lambda value: value if isinstance(value, str) else ",".join(value)[-50:],
)
def test_conflicting_values_are_rejected_by_name(settings: tuple[str, ...], message: str) -> None:
    assert message in render_error(*only_providers("hosted"), *settings)


@pytest.mark.parametrize("component", ["manager", SERVER])
def test_extra_args_cannot_repeat_flags_set_by_the_chart(component: str) -> None:
    for word in container(render(*ALL_ENABLED), component.rpartition(".")[2])["args"][1:]:
        option = word.partition("=")[0]
        if option in ("--listen", "--tls-listen"):
            continue  # These flags are repeatable.
        assert f"{component}.extraArgs: {option} is managed by the chart" in render_error(
            *ALL_ENABLED, f"{component}.extraArgs={{{option}=x}}"
        )


@pytest.mark.parametrize(
    "settings",
    [
        ("manager.hostNetwork=true", f"{SERVER}.hostNetwork=true", f"{SERVER}.nodeSelector.role=edge"),
        (f"{SERVER}.image.repository=registry.example/dns@sha256", f"{SERVER}.image.tag={'0' * 64}"),
        ("manager.extraVolumes[0].name=tls", "manager.extraVolumes[0].emptyDir.medium=Memory"),
        (f"{SERVER}.extraEnv[0].name=POD_NAMESPACE", f"{SERVER}.extraEnv[0].value=x"),
        (f"{SERVER}.extraArgs={{--listen=:5354}}",),
    ],
    ids=lambda value: value[0],
)
def test_unusual_valid_values_are_accepted(settings: tuple[str, ...]) -> None:
    assert render(*only_providers("hosted"), *settings)
