"""Combinations of chart values that cover every valid pair of settings."""

import itertools
import random
from collections.abc import Iterator, Sequence
from typing import Final

import yaml

from lib.kube.objects import Manifest
from tools.chart import NAMESPACE, template

SERVER: Final = "providers.hosted.server"
SERVICE: Final = f"{SERVER}.service"
TLS: Final = f"{SERVER}.tls"
PEM: Final = "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCg=="
OWN_CERTIFICATE: Final = (
    f"webhook.certManager.enabled=false,webhook.tls.secretName=own-webhook,webhook.tls.caBundle={PEM}"
)
ON_NODE: Final = f"{SERVER}.hostNetwork=true,{SERVER}.httpPort=8081"
type Choices = dict[str, tuple[str, ...]]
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
type Pair = tuple[tuple[int, str], tuple[int, str]]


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
