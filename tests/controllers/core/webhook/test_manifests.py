"""Tests for the generated webhook configuration, Service and certificates."""

import re
from typing import Any

import pytest

from controllers.api.crd import custom_resource_definitions
from controllers.core.webhook.handler import AdmissionHandlers, AdmissionHook, LookupUnavailableError, NullReader
from controllers.core.webhook.manifests import TIMEOUT_S, validating_webhook_configuration, webhook_manifests
from controllers.core.webhook.server import DEFAULT_PORT, ServerLimits
from lib.kube.objects import ObjectKey

HOOKS = AdmissionHandlers(NullReader()).hooks()
WEBHOOKS = validating_webhook_configuration(HOOKS)["webhooks"]
OBJECTS = {(each["kind"], each["metadata"]["name"]): each for _, each in webhook_manifests(HOOKS)}
NAME = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?){2,}")


@pytest.mark.parametrize(
    ("hook", "webhook"), list(zip(HOOKS, WEBHOOKS, strict=True)), ids=[hook.path for hook in HOOKS]
)
def test_each_webhook_matches_only_its_own_resource(hook: AdmissionHook, webhook: dict[str, Any]) -> None:
    ref = hook.resource
    (rule,) = webhook["rules"]

    assert webhook["clientConfig"]["service"]["path"] == hook.path
    assert rule["apiGroups"] == ["dns.appthrust.io"] == [ref.group]
    assert rule["apiVersions"] == [ref.version]
    assert rule["resources"] == ["/".join(filter(None, (ref.plural, hook.subresource)))]
    assert rule["scope"] == ("Namespaced" if ref.namespaced else "Cluster")
    assert set(rule["operations"]) == set(hook.operations)


def test_webhooks_fail_closed() -> None:
    for webhook in WEBHOOKS:
        assert webhook["failurePolicy"] == "Fail"
        assert webhook["matchPolicy"] == "Equivalent"
        assert webhook["sideEffects"] == "None"
        assert webhook["admissionReviewVersions"] == ["v1"]
        assert "namespaceSelector" not in webhook
        assert "objectSelector" not in webhook


def test_webhook_names_are_unique_and_fully_qualified() -> None:
    names = [webhook["name"] for webhook in WEBHOOKS]

    assert len(set(names)) == len(names)
    assert all(NAME.fullmatch(name) for name in names)


def test_webhook_rules_match_the_crds() -> None:
    defined = {each["spec"]["names"]["plural"]: each["spec"] for each in custom_resource_definitions()}
    for webhook in WEBHOOKS:
        plural, _, subresource = webhook["rules"][0]["resources"][0].partition("/")
        (version,) = defined[plural]["versions"]
        assert webhook["rules"][0]["scope"] == defined[plural]["scope"]
        assert subresource in {"", *version.get("subresources", {})}


def test_server_timeout_is_shorter_than_the_api_server_timeout() -> None:
    assert ServerLimits().request_timeout_s < TIMEOUT_S <= 30


def test_service_targets_the_webhook_port() -> None:
    services = {
        tuple(webhook["clientConfig"]["service"][key] for key in ("namespace", "name", "port")) for webhook in WEBHOOKS
    }
    service = OBJECTS["Service", "dns-api-webhook-service"]

    assert services == {("dns-api-system", "dns-api-webhook-service", 443)}
    assert service["metadata"]["namespace"] == "dns-api-system"
    assert [(port["port"], port["targetPort"]) for port in service["spec"]["ports"]] == [(443, DEFAULT_PORT)]


def test_certificate_covers_the_service_name_and_chains_to_the_root() -> None:
    configuration = OBJECTS["ValidatingWebhookConfiguration", "dns-api"]
    namespace, _, name = configuration["metadata"]["annotations"]["cert-manager.io/inject-ca-from"].partition("/")
    certificate = OBJECTS["Certificate", name]

    assert certificate["metadata"]["namespace"] == namespace
    assert "dns-api-webhook-service.dns-api-system.svc" in certificate["spec"]["dnsNames"]
    assert not certificate["spec"].get("isCA")
    issuer = OBJECTS["Issuer", certificate["spec"]["issuerRef"]["name"]]
    root = OBJECTS["Certificate", issuer["spec"]["ca"]["secretName"]]
    assert root["spec"]["isCA"] is True
    assert root["spec"]["secretName"] == issuer["spec"]["ca"]["secretName"]
    assert OBJECTS["Issuer", root["spec"]["issuerRef"]["name"]]["spec"] == {"selfSigned": {}}


def test_custom_namespace_is_used_in_all_manifests() -> None:
    for _, manifest in webhook_manifests(HOOKS, "elsewhere"):
        assert "dns-api-system" not in str(manifest)


async def test_null_reader_fails_every_lookup() -> None:
    with pytest.raises(LookupUnavailableError, match="edge"):
        await NullReader().provider("edge")
    with pytest.raises(LookupUnavailableError, match="app/example"):
        await NullReader().zone(ObjectKey("app", "example"))
