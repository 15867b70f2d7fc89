"""Pairwise tests of chart values: each combination renders consistent objects or is rejected."""

from typing import Final

import pytest

from tests.helm.chart import ALL_ENABLED, container, only_providers, render_error
from tests.helm.combinations import (
    OWN_CERTIFICATE,
    PEM,
    ROWS,
    SERVER,
    SERVICE,
    TLS,
    rendered,
)
from tests.helm.consistency import check_consistency
from tests.helm.validation import validate_object as schema_errors
from tools.chart import render

pytestmark = pytest.mark.slow

SECRETS: Final = ("own-webhook", "keys", "cookies", "dns-api-server-tls")
"""Secrets that the user must provide, according to values.yaml."""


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
            (f"{SERVER}.followCnames=false", f"{SERVER}.extraArgs={{--follow-cnames}}"),
            f"{SERVER}.extraArgs: --follow-cnames is managed by the chart",
        ),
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
