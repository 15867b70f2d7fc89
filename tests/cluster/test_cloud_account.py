"""Connecting a cloud account from the command line, with the chart's RBAC and admission on a real control plane."""

from pathlib import Path

from tests.cluster.harness import run_cluster
from tests.controllers.providers.cloudflare.harness import TOKEN
from tests.dns_api.cli.command import Cli


def test_zone_is_connected_only_to_an_account_that_the_manager_can_use(tmp_path: Path, programs: Path) -> None:
    with run_cluster(tmp_path, programs) as cluster:
        environment = {
            "KUBECONFIG": str(cluster.product.kubeconfig),
            "CLOUDFLARE_API_TOKEN": TOKEN,
            "CLOUDFLARE_BASE_URL": cluster.cloudflare.url,
        }
        cluster.aws.identities.add_user("AKIAPERSONAL", "personal", "999999999999")
        personal = Cli(environment | {"AWS_ACCESS_KEY_ID": "AKIAPERSONAL", "AWS_SECRET_ACCESS_KEY": "personal"})
        refusal = personal.fails("zone", "create", "personal.example", "--provider=route53")
        assert "AccountMismatch" in refusal
        assert "ServiceAccount" in refusal

        cli = Cli(environment)
        for provider in ("route53", "cloudflare"):
            cli.ok("zone", "create", f"{provider}.example", "--provider", provider)
            cli.ok("record", "add", f"www.{provider}.example", "A", "192.0.2.1")
            cli.ok("zone", "delete", f"{provider}.example", "--yes")
        assert cli.object("zoneclasses,route53identities,cloudflareidentities,secrets")["items"] == []

        cluster.kubectl.ok("delete", "provider", "cloudflare.dns.appthrust.io")  # Helm does this when it is disabled.
        assert "providers.cloudflare.enabled" in cli.fails("zone", "create", "off.example", "--provider=cloudflare")
        assert "is off" not in cli.fails("zone", "create", "typo.example", "--provider=cloudfare")
