"""The warnings of `dns-api key create`. tests/product/update sends updates with the keys."""

from pathlib import Path

import pytest

from controllers.api.update_key import DYNAMIC_LABEL
from tests.dns_api.cli.command import Cli
from tests.support.objects import record_set, to_yaml, zone, zone_class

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


def test_record_is_ordinary_while_no_key_covers_it(cli: Cli, served_zone: str, tmp_path: Path) -> None:
    written = record_set("home", labels={DYNAMIC_LABEL: "true"})
    cli.ok("key", "create", "router", "--zone=zone", f"--name=Home.{served_zone}.")
    cli.ok("key", "create", "other", "--zone=zone", "--name=nas")
    cli.ok("apply", "-f", "-", stdin=to_yaml(written))
    edit = ("record", "set", f"home.{served_zone}", "A")
    assert "send a dynamic update" in cli.run(*edit, "192.0.2.7").stderr
    cli.ok("key", "delete", "router")
    assert "UpdateKey" not in cli.ok("record", "list")
    cli.ok("key", "create", "router", "--zone=zone", "--name=home")
    assert "send a dynamic update" in cli.run(*edit, "192.0.2.7").stderr
    cli.ok("key", "delete", "router")

    (kubeconfig := tmp_path / "editor").write_text(
        cli.ok("token", "create", "editor", "--role=edit", f"--zone={served_zone}")
    )
    Cli({**cli.environment, "KUBECONFIG": str(kubeconfig)}).ok(*edit, "192.0.2.7")
    assert DYNAMIC_LABEL not in cli.ok("get", "recordset", "home", "-o", "json")
    assert "token:editor" in cli.ok("zone", "history", "zone")


def test_tsig_key_of_a_secondary_can_be_removed(cli: Cli, domain: str, tmp_path: Path) -> None:
    (file := tmp_path / "key").write_text(f"hmac-sha256:transfer:{'a' * 43}=")
    cli.ok("zone", "create", domain, "--primary=127.0.0.1:1", f"--tsig-keys={file}", "--no-wait")
    assert f"{domain}-tsig" in cli.ok("get", "secrets")
    assert "are not authenticated" in cli.run("zone", "set", domain, "--no-tsig-key", "--no-wait").stderr
    assert "tsigSecretRef" not in cli.ok("get", "zone", domain, "-o", "json")
    assert f"{domain}-tsig" not in cli.ok("get", "secrets")
