"""The warnings of `dns-api key create`. tests/product/update sends updates with the keys."""

from __future__ import annotations

import pytest

from tests.dns_api.cli.command import Cli
from tests.support.objects import to_yaml, zone, zone_class

pytestmark = pytest.mark.slow


def test_tenant_is_warned_about_a_type_that_the_zone_does_not_grant(
    cli: Cli, cluster_cli: Cli, namespace: str, domain: str
) -> None:
    shared = zone(domain)
    shared["spec"]["allowedRecordSets"] = [{"namespaces": {"from": "All"}}]
    cli.ok("apply", "-f", "-", stdin=to_yaml(zone_class(), shared))
    tenant = cluster_cli.in_namespace("default")

    def is_warned(user: Cli, *arguments: str) -> bool:
        messages = user.run("key", "create", f"--zone={namespace}/zone", *arguments).stderr
        assert "created UpdateKey" in messages
        return "will be refused" in messages

    assert is_warned(tenant, "acme", "--acme")
    assert not is_warned(tenant, "router", "--type=A")
    assert not is_warned(tenant, "any")
    assert not is_warned(cli, "acme", "--acme")
