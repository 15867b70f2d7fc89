"""Compare the chart's RBAC rules with the audit logs of all other suites. `make test-kube` runs this last."""

import os
from dataclasses import replace
from pathlib import Path

import pytest

from tests.cluster.audit import AuditRequest, read_requests, used_permissions
from tests.cluster.installation import DNSSEC, WITH_UPDATE_GATEWAY, gateway_opt_in
from tests.controllers.providers.shared.example_provider import PENS
from tests.helm.rbac import Permission, granted_permissions
from tools.chart import render

AUDIT = os.environ.get("DNS_API_KUBE_AUDIT_OF_ALL", "")
ACCOUNTS = ("dns-api-manager", "dns-api-server", "dns-api-update-gateway")
MAY_BE_UNUSED = {
    "dns-api-manager: get configmaps extension-apiserver-authentication in kube-system": "part of a built-in role",
    "dns-api-manager: get hostedzones.hosted.dns.appthrust.io": "read after a create conflict",
    "dns-api-manager: get providers.dns.appthrust.io": "read by admission on a cache miss",
    "dns-api-manager: get zones.dns.appthrust.io": "read by admission on a cache miss",
    "dns-api-server: get hostedzones.hosted.dns.appthrust.io": "granted together with list and watch",
}
"""Permissions that are unused or needed only in a race, with the reason for granting each."""
DENIED_ON_PURPOSE = {"dns-api-server: list secrets"}
"""test_name_server.py checks that the credential of an added name server cannot do this."""

pytestmark = pytest.mark.skipif(not AUDIT, reason="needs the audit logs of all suites in DNS_API_KUBE_AUDIT_OF_ALL")


@pytest.fixture(scope="module")
def requests() -> list[AuditRequest]:
    logs = sorted(Path(AUDIT).glob("*.log"))
    found = [each for log in logs for each in read_requests(log) if not each.permission.group.endswith(PENS.group)]
    # The console acts as its users, with their permissions. test_console_proxy.py checks those and its own.
    found = [each for each in found if each.account != "dns-api-console"]
    assert {each.account for each in found} >= set(ACCOUNTS[:2])  # The short run has no update gateway.
    return found


@pytest.fixture(scope="module")
def granted() -> dict[str, frozenset[Permission]]:
    sources = (
        f"endpoint.{name}Source.enabled=true"
        for name in ("ingress", "grpcRoute", "tlsRoute", "tcpRoute", "udpRoute", "listenerSet", "dnsEndpoint")
    )
    nodes = "endpoint.nodeSource.enabled=true,endpoint.nodeSource.domain=nodes.example.com"
    manifests = render(*WITH_UPDATE_GATEWAY, DNSSEC, nodes, *sources)
    granted = {account: granted_permissions(manifests, account) for account in ACCOUNTS}
    # Tests opt in namespaces with random names.
    opted_in = granted_permissions(gateway_opt_in("any"), ACCOUNTS[2])
    granted[ACCOUNTS[2]] |= {replace(each, namespace=None) for each in opted_in}
    return granted


def test_every_granted_permission_is_used(
    requests: list[AuditRequest], granted: dict[str, frozenset[Permission]]
) -> None:
    needed: dict[str, set[Permission]] = {account: set() for account in ACCOUNTS}
    # NotFound is an answer too, and it takes the permission to get it.
    answered = (each for each in requests if each.code < 400 or each.code == 404)
    for account, permission in used_permissions(answered):
        needed[account].add(permission)
    unused = {
        f"{account}: {permission}"
        for account, permissions in granted.items()
        for permission in permissions
        if not any(permission.covers(each) for each in needed[account])
    }
    assert unused <= set(MAY_BE_UNUSED)
    assert set(MAY_BE_UNUSED) <= {
        f"{account}: {permission}" for account, permissions in granted.items() for permission in permissions
    }


def test_every_request_is_authorized(requests: list[AuditRequest], granted: dict[str, frozenset[Permission]]) -> None:
    """Compare rules instead of status codes, because a starting API server briefly denies all requests."""
    unauthorized = {
        f"{account}: {permission}"
        for account, permission in used_permissions(requests)
        if not any(each.covers(permission) for each in granted[account])
    }
    assert unauthorized <= DENIED_ON_PURPOSE
