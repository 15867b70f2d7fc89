"""Tests that the RBAC check agrees with the roles in the Helm chart."""

from typing import Any

import pytest
from aiohttp import web

from controllers.rbac import manager_permissions, server_permissions
from dns_api.operations.diagnose.doctor.rbac import check_rbac, parse_manager_flags
from dns_api.operations.diagnose.finding import Finding, Status
from lib.kube.client import Client
from tests.helm.chart import RBAC_CASES, container, find_object, only_providers
from tests.helm.rbac import Permission, granted_permissions
from tests.lib.kube.fake_api import FakeApi, Request, error_response
from tests.lib.kube.fake_api_fixtures import api, client
from tools.chart import NAMESPACE, render

pytestmark = pytest.mark.slow

__all__ = ["api", "client"]

DEPLOYMENTS = "/apis/apps/v1/deployments"
REVIEWS = "/apis/authorization.k8s.io/v1"
SETTINGS = (*only_providers("hosted", "cloudflare"), "providers.hosted.server.watchNamespace=zones")
ACCOUNTS = ("dns-api-manager", "dns-api-server")


class Authorizer:
    """A fake authorizer backed by the chart's roles. Self-reviews are evaluated as the manager."""

    def __init__(self) -> None:
        self.permissions = {account: set(granted_permissions(render(*SETTINGS), account)) for account in ACCOUNTS}
        self.allows_subject_reviews = True

    def answer(self, request: Request) -> web.StreamResponse | None:
        if not request.path.startswith(REVIEWS):
            return None
        spec = request.body["spec"]
        user = spec.get("user", f"system:serviceaccount:{NAMESPACE}:dns-api-manager")
        if "user" in spec and not self.allows_subject_reviews:
            return error_response(403, "Forbidden", "may not create subjectaccessreviews")
        prefix, _, account = user.rpartition(":")
        assert prefix == f"system:serviceaccount:{NAMESPACE}"
        allowed = any(each.covers(_to_permission(spec["resourceAttributes"])) for each in self.permissions[account])
        return web.json_response({**request.body, "status": {"allowed": allowed}}, status=201)


def _to_permission(attributes: dict[str, str]) -> Permission:
    resource = "/".join(filter(None, (attributes["resource"], attributes.get("subresource"))))
    group, verb = attributes.get("group", ""), attributes["verb"]
    return Permission(group, resource, verb, attributes.get("namespace"), attributes.get("name"))


@pytest.fixture
def authorizer(api: FakeApi) -> Authorizer:
    found = Authorizer()
    api.intercept(found.answer)
    return found


def install(api: FakeApi, *components: str) -> None:
    for each in components:
        api.put(DEPLOYMENTS, find_object(render(*SETTINGS), "Deployment", f"dns-api-{each}"))


async def run_checks(client: Client) -> list[Finding]:
    return [each async for each in check_rbac(client, NAMESPACE)]


@pytest.mark.parametrize("case", RBAC_CASES)
def test_required_manager_permissions_match_the_chart(case: str) -> None:
    manifests = render(*RBAC_CASES[case])
    args = container(manifests, "manager")["args"]
    needed = {str(each) for each in manager_permissions(parse_manager_flags(args), NAMESPACE)}
    assert needed == {str(each) for each in granted_permissions(manifests, "dns-api-manager")}


@pytest.mark.parametrize(("case", "namespace"), [("hosted", ""), ("hosted-in-one-namespace", "zones")])
def test_required_server_permissions_match_the_chart(case: str, namespace: str) -> None:
    given = granted_permissions(render(*RBAC_CASES[case]), "dns-api-server")
    assert {str(each) for each in server_permissions(namespace)} == {str(each) for each in given}


async def test_service_accounts_with_chart_roles_pass(api: FakeApi, client: Client, authorizer: Authorizer) -> None:
    install(api, "manager", "server")
    findings = await run_checks(client)
    assert [(each.subject, each.status) for each in findings] == [
        (f"{NAMESPACE}/dns-api-manager", Status.OK),
        (f"{NAMESPACE}/dns-api-server", Status.OK),
    ]


async def test_missing_permissions_are_reported_per_service_account(
    api: FakeApi, client: Client, authorizer: Authorizer
) -> None:
    install(api, "manager", "server")
    authorizer.permissions["dns-api-manager"].remove(
        Permission("coordination.k8s.io", "leases", "update", NAMESPACE, "dns-api-manager")
    )
    # This one is optional, because the chart can grant single Secrets instead.
    authorizer.permissions["dns-api-manager"].remove(Permission("", "secrets", "get"))
    authorizer.permissions["dns-api-server"].remove(
        Permission("hosted.dns.appthrust.io", "hostedzones/status", "patch", "zones")
    )
    missing = [(each.subject, each.message) for each in await run_checks(client) if each.status is Status.PROBLEM]
    assert missing == [
        (
            f"{NAMESPACE}/dns-api-manager",
            f"cannot update leases.coordination.k8s.io dns-api-manager in {NAMESPACE}",
        ),
        (f"{NAMESPACE}/dns-api-server", "cannot patch hostedzones/status.hosted.dns.appthrust.io in zones"),
    ]


async def test_check_is_skipped_when_access_reviews_are_forbidden(
    api: FakeApi, client: Client, authorizer: Authorizer
) -> None:
    install(api, "manager")
    authorizer.allows_subject_reviews = False
    (finding,) = await run_checks(client)
    assert (finding.status, finding.fix) == (
        Status.UNKNOWN,
        "ask an administrator of the installation to run this check",
    )


async def test_current_user_is_checked_when_there_are_no_deployments(
    api: FakeApi, client: Client, authorizer: Authorizer
) -> None:
    for each in render(*SETTINGS):
        if each["kind"] == "Provider":
            api.put("/apis/dns.appthrust.io/v1alpha1/providers", each)
        elif each["kind"] == "EndpointProviderCapability":
            api.put("/apis/endpoint.dns.appthrust.io/v1alpha1/endpointprovidercapabilities", each)
    (finding,) = await run_checks(client)
    assert (finding.subject, finding.status) == ("current user", Status.OK)
    authorizer.permissions["dns-api-manager"].remove(
        Permission("discovery.k8s.io", "endpointslices", "list", NAMESPACE)
    )
    (finding,) = await run_checks(client)
    assert (finding.status, finding.message) == (
        Status.WARNING,
        f"cannot list endpointslices.discovery.k8s.io in {NAMESPACE}",
    )


@pytest.mark.parametrize(
    ("args", "providers"),
    [
        (["manager"], {"route53", "cloudflare"}),
        (["manager", "--hosted-controller-enabled", "--no-route53-controller-enabled"], {"hosted", "cloudflare"}),
        (["--route53-controller-enabled=0", "--cloudflare-controller-enabled=F"], set()),
        (["--route53-controller-enabled=false", "--route53-controller-enabled=true"], {"route53", "cloudflare"}),
    ],
)
def test_parse_manager_flags_detects_enabled_providers(args: list[str], providers: set[str]) -> None:
    assert parse_manager_flags(args).providers == providers


def test_lease_permissions_are_scoped_by_namespace_and_name() -> None:
    lease_permissions: list[Any] = [
        each for each in manager_permissions(parse_manager_flags([]), NAMESPACE) if each.resource == "leases"
    ]
    assert {(each.verb, each.namespace, each.name) for each in lease_permissions} == {
        ("create", NAMESPACE, ""),
        ("get", NAMESPACE, "dns-api-manager"),
        ("update", NAMESPACE, "dns-api-manager"),
    }


async def test_renamed_installation_is_found(api: FakeApi, client: Client, authorizer: Authorizer) -> None:
    manifests = render("fullnameOverride=edge")
    authorizer.permissions["edge-manager"] = set(granted_permissions(manifests, "edge-manager"))
    api.put(DEPLOYMENTS, find_object(manifests, "Deployment", "edge-manager"))
    api.put("/apis/dns.appthrust.io/v1alpha1/providers", find_object(manifests, "Provider", "route53.dns.appthrust.io"))
    assert {each.subject for each in await run_checks(client)} == {f"{NAMESPACE}/edge-manager"}
