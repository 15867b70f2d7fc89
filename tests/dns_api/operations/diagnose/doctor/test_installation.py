"""Tests for the webhook checks in `dns-api doctor`."""

import base64
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import pytest
from cryptography import x509

from dns_api.operations.diagnose.doctor.installation import check_webhook, check_webhook_configuration
from dns_api.operations.diagnose.finding import Finding, Status
from lib.kube.client import Client
from tests.helm.chart import find_object, only_providers
from tests.lib.kube.fake_api import FakeApi, error_response
from tests.lib.kube.fake_api_fixtures import api, client
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.chart import NAMESPACE, render

__all__ = ["api", "client"]

CONFIGURATIONS = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
API_SERVICES = "/apis/apiregistration.k8s.io/v1/apiservices"
SLICES = "/apis/discovery.k8s.io/v1/endpointslices"
SECRETS = "/api/v1/secrets"
DEPLOYMENTS = "/apis/apps/v1/deployments"
NOW = datetime.now(UTC)
AUTHORITY = CertificateAuthority()
type Object = dict[str, Any]


def b64(pem: bytes) -> str:
    return base64.b64encode(pem).decode()


def configuration(bundle: str | None = None) -> Object:
    """Render the webhook configuration with an injected CA bundle."""
    rendered = render(*only_providers("hosted"), "commonLabels.copy=x")
    found = find_object([*map(_copy, rendered)], "ValidatingWebhookConfiguration", "dns-api")
    for each in found["webhooks"]:
        each["clientConfig"]["caBundle"] = b64(AUTHORITY.pem) if bundle is None else bundle
    return found


def _copy(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _copy(each) for key, each in value.items()}
    return [_copy(each) for each in value] if isinstance(value, list) else value


def endpoints(*ready: bool) -> Object:
    return {
        "metadata": {
            "namespace": NAMESPACE,
            "name": "webhook",
            "labels": {"kubernetes.io/service-name": "dns-api-webhook-service"},
        },
        "endpoints": [{"addresses": ["192.0.2.1"], "conditions": {"ready": each}} for each in ready],
    }


def api_service(status: str, message: str) -> Object:
    service = find_object(
        map(_copy, render(*only_providers("hosted"))), "APIService", "v1alpha1.endpoint.hosted.dns.appthrust.io"
    )
    return {**service, "status": {"conditions": [{"type": "Available", "status": status, "message": message}]}}


def tls_secret(name: str, certificate: bytes) -> Object:
    return {"metadata": {"namespace": NAMESPACE, "name": name}, "data": {"tls.crt": b64(certificate)}}


async def run_checks(client: Client) -> dict[str, tuple[Status, str]]:
    return {each.subject: (each.status, each.message) async for each in check_webhook(client, NAMESPACE)}


def check_bundle(bundle: str | None, now: datetime = NOW) -> list[Finding]:
    return list(check_webhook_configuration(configuration(bundle), now))


async def test_healthy_webhook_passes_all_checks(
    api: FakeApi, client: Client, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        "dns_api.operations.diagnose.doctor.installation.EXPIRY_WARNING", timedelta(hours=1)
    )  # Test certificates are valid for one day.
    AUTHORITY.write(KeyPairFiles(tmp_path), 2, "dns-api-webhook-service.dns-api-system.svc")
    certificate = (tmp_path / "tls.crt").read_bytes()
    end = x509.load_pem_x509_certificate(certificate).not_valid_after_utc
    api.put(CONFIGURATIONS, configuration())
    api.put(SLICES, endpoints(True, True, False))
    api.put(SECRETS, tls_secret("dns-api-webhook-tls", certificate))
    api.put(API_SERVICES, api_service("True", "all checks passed"))
    api.put(API_SERVICES, {"metadata": {"name": "v1.apps"}, "spec": {"group": "apps"}})
    found = await run_checks(client)
    assert {result for result, _ in found.values()} == {Status.OK}
    assert {subject: message for subject, (_, message) in found.items()} == {
        "dns-api": f"{sum('rules' in each for each in configuration()['webhooks'])} webhooks with a valid CA bundle",
        f"{NAMESPACE}/dns-api-webhook-service": "2 managers ready",
        f"{NAMESPACE}/dns-api-webhook-tls": f"the serving certificate is valid until {end:%Y-%m-%d}",
        "apiservices/v1alpha1.endpoint.hosted.dns.appthrust.io": "available",
    }


async def test_unready_managers_and_unavailable_api_service_fail(api: FakeApi, client: Client) -> None:
    api.put(CONFIGURATIONS, configuration())
    api.put(SLICES, endpoints(False))
    api.put(API_SERVICES, api_service("False", "failing or missing response from https://10.0.0.1:443"))
    found = await run_checks(client)
    assert found[f"{NAMESPACE}/dns-api-webhook-service"] == (Status.PROBLEM, "no manager is ready")
    assert found["apiservices/v1alpha1.endpoint.hosted.dns.appthrust.io"] == (
        Status.PROBLEM,
        "failing or missing response from https://10.0.0.1:443",
    )


async def test_no_findings_when_the_webhook_is_not_installed(client: Client) -> None:
    assert await run_checks(client) == {}


@pytest.mark.parametrize(
    ("path", "subject"),
    [
        (CONFIGURATIONS, "dns-api"),
        (SLICES, f"{NAMESPACE}/dns-api-webhook-service"),
        (SECRETS, f"{NAMESPACE}/dns-api-webhook-tls"),
        (API_SERVICES, "apiservices"),
    ],
)
async def test_forbidden_resource_skips_only_its_own_check(
    api: FakeApi, client: Client, path: str, subject: str
) -> None:
    api.put(CONFIGURATIONS, configuration("!"))
    api.put(SLICES, endpoints(False))
    api.put(SECRETS, tls_secret("dns-api-webhook-tls", b"nothing"))
    api.put(API_SERVICES, api_service("False", "no endpoints"))
    every = await run_checks(client)
    assert {result for result, _ in every.values()} == {Status.PROBLEM}
    api.intercept(
        lambda request: error_response(403, "Forbidden", "no") if request.path.startswith(_request_path(path)) else None
    )
    seen = await run_checks(client)
    assert seen.pop(subject) == (Status.UNKNOWN, "no")
    assert len(seen) == 3
    assert seen.items() <= every.items()


def _request_path(path: str) -> str:
    group, _, plural = path.rpartition("/")
    return f"{group}/namespaces/{NAMESPACE}/{plural}" if path in (SLICES, SECRETS) else path


async def test_certificate_check_uses_the_mounted_secret(api: FakeApi, client: Client) -> None:
    volume = {"name": "webhook-certificate", "secret": {"secretName": "own"}}
    spec = {"template": {"spec": {"volumes": [volume], "containers": []}}}
    api.put(DEPLOYMENTS, {"metadata": {"namespace": NAMESPACE, "name": "dns-api-manager"}, "spec": spec})
    api.put(CONFIGURATIONS, configuration())
    message = "Secret not found; the manager cannot start without it"
    assert (await run_checks(client))[f"{NAMESPACE}/own"] == (Status.PROBLEM, message)
    api.put(SECRETS, tls_secret("own", b"nothing"))
    result, message = (await run_checks(client))[f"{NAMESPACE}/own"]
    assert (result, "contains no valid certificate" in message) == (Status.PROBLEM, True)


@pytest.mark.parametrize(
    ("bundle", "message"),
    [
        ("", "caBundle is empty"),
        ("!", "caBundle contains no valid certificates"),
        (b64(b"no certificate"), "caBundle contains no valid certificates"),
    ],
)
def test_empty_or_invalid_ca_bundle_fails(bundle: str, message: str) -> None:
    (finding,) = check_bundle(bundle)
    assert finding.status is Status.PROBLEM
    assert message in finding.message
    assert "cainjector" in finding.fix


def test_ca_check_warns_before_expiry_and_fails_after() -> None:
    end = x509.load_pem_x509_certificate(AUTHORITY.pem).not_valid_after_utc
    assert [each.status for each in check_bundle(None, end - timedelta(days=3))] == [Status.WARNING]
    (after,) = check_bundle(None, end)
    assert (after.status, after.message) == (Status.PROBLEM, f"the CA certificate expired on {end:%Y-%m-%d}")
    assert [each.status for each in check_bundle(None, end - timedelta(days=8))] == [Status.OK]


def test_ca_bundle_may_contain_several_certificates() -> None:
    both = b64(AUTHORITY.pem + CertificateAuthority().pem)
    assert [each.status for each in check_bundle(both, NOW)] == [each.status for each in check_bundle(None, NOW)]


def test_missing_webhooks_are_reported() -> None:
    incomplete = configuration()
    incomplete["webhooks"] = [each for each in incomplete["webhooks"] if not each["name"].startswith("recordsets")]
    messages = [each.message for each in check_webhook_configuration(incomplete, NOW)]
    assert "no webhook is registered for /validate/dns.appthrust.io/v1alpha1/recordsets, " in messages[-1]
