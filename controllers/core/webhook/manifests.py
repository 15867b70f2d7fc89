"""Manifests for the webhook: its ValidatingWebhookConfiguration, Service and cert-manager resources.

A long-lived root CA signs the serving certificate, so renewals do not change the API server's caBundle.
"""

from collections.abc import Iterable, Iterator
from typing import Any, Final

from controllers.core.webhook.handler import AdmissionHook
from controllers.core.webhook.server import DEFAULT_PORT

NAMESPACE: Final = "dns-api-system"
SERVICE_NAME: Final = "dns-api-webhook-service"
SERVICE_PORT: Final = 443
CERTIFICATE_NAME: Final = "dns-api-webhook"
ROOT_CA_NAME: Final = "dns-api-webhook-root"
SECRET_NAME: Final = "dns-api-webhook-tls"
CONFIGURATION_NAME: Final = "dns-api"
TIMEOUT_S: Final = 10
"""Longer than the webhook's own request timeout, so that clients see the webhook's error message."""

MANAGER_LABELS: Final = {"app.kubernetes.io/name": "dns-api", "app.kubernetes.io/component": "manager"}
_CERT_MANAGER: Final = "cert-manager.io/v1"
_ROOT_VALIDITY: Final = "87600h0m0s"


def webhook_manifests(
    hooks: Iterable[AdmissionHook], namespace: str = NAMESPACE
) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield (file name, manifest) pairs in dependency order."""
    self_signed: dict[str, Any] = {"selfSigned": {}}
    root = {
        "isCA": True,
        "commonName": ROOT_CA_NAME,
        "duration": _ROOT_VALIDITY,
        "privateKey": {"algorithm": "ECDSA", "size": 256},
        "secretName": ROOT_CA_NAME,
        "issuerRef": {"kind": "Issuer", "name": ROOT_CA_NAME},
    }
    host = f"{SERVICE_NAME}.{namespace}.svc"
    serving = {
        "dnsNames": [host, f"{host}.cluster.local"],
        "privateKey": {"algorithm": "ECDSA", "size": 256, "rotationPolicy": "Always"},
        "secretName": SECRET_NAME,
        "issuerRef": {"kind": "Issuer", "name": CERTIFICATE_NAME},
    }
    yield "service.yaml", _build_service(namespace)
    yield "root-issuer.yaml", _build_manifest(_CERT_MANAGER, "Issuer", namespace, ROOT_CA_NAME, self_signed)
    yield "root-certificate.yaml", _build_manifest(_CERT_MANAGER, "Certificate", namespace, ROOT_CA_NAME, root)
    yield (
        "issuer.yaml",
        _build_manifest(_CERT_MANAGER, "Issuer", namespace, CERTIFICATE_NAME, {"ca": {"secretName": ROOT_CA_NAME}}),
    )
    yield "certificate.yaml", _build_manifest(_CERT_MANAGER, "Certificate", namespace, CERTIFICATE_NAME, serving)
    yield "configuration.yaml", validating_webhook_configuration(hooks, namespace)


def validating_webhook_configuration(hooks: Iterable[AdmissionHook], namespace: str = NAMESPACE) -> dict[str, Any]:
    """Return a ValidatingWebhookConfiguration with one webhook per hook. cert-manager injects the caBundle."""
    return {
        "apiVersion": "admissionregistration.k8s.io/v1",
        "kind": "ValidatingWebhookConfiguration",
        "metadata": {
            "name": CONFIGURATION_NAME,
            "annotations": {"cert-manager.io/inject-ca-from": f"{namespace}/{CERTIFICATE_NAME}"},
        },
        "webhooks": [_build_webhook(hook, namespace) for hook in hooks],
    }


def _build_webhook(hook: AdmissionHook, namespace: str) -> dict[str, Any]:
    ref = hook.resource
    prefix = f"{ref.plural}-{hook.subresource}" if hook.subresource else ref.plural
    rule = {
        "apiGroups": [ref.group],
        "apiVersions": [ref.version],
        "operations": sorted(operation.value for operation in hook.operations),
        "resources": [f"{ref.plural}/{hook.subresource}" if hook.subresource else ref.plural],
        "scope": "Namespaced" if ref.namespaced else "Cluster",
    }
    service = {"namespace": namespace, "name": SERVICE_NAME, "port": SERVICE_PORT, "path": hook.path}
    return {
        "name": f"{prefix}.validate.{ref.group}",
        "admissionReviewVersions": ["v1"],
        "clientConfig": {"service": service},
        "rules": [rule],
        "failurePolicy": "Fail",
        "matchPolicy": "Equivalent",
        "sideEffects": "None",
        "timeoutSeconds": TIMEOUT_S,
    }


def _build_service(namespace: str) -> dict[str, Any]:
    ports = [{"name": "webhook", "port": SERVICE_PORT, "targetPort": DEFAULT_PORT, "protocol": "TCP"}]
    return _build_manifest("v1", "Service", namespace, SERVICE_NAME, {"selector": dict(MANAGER_LABELS), "ports": ports})


def _build_manifest(api_version: str, kind: str, namespace: str, name: str, spec: dict[str, Any]) -> dict[str, Any]:
    metadata = {"namespace": namespace, "name": name}
    return {"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec}
