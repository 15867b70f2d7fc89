"""`dns-api restore` keeps the ownership of zones and records at Route 53 and Cloudflare."""

import re
from pathlib import Path

import yaml

from tests.cluster.harness import run_cluster
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.route53 import harness as route53
from tests.dns_api.cli.command import Cli
from tests.helm.lifecycle import create_everything
from tools.polling import poll_until


def test_restore_reverts_handovers_and_recreates_lost_objects(programs: Path, tmp_path: Path) -> None:
    with run_cluster(tmp_path, programs) as cluster:
        create_everything(cluster)
        cli, file = Cli({"KUBECONFIG": str(cluster.product.kubeconfig)}), str(tmp_path / "backup.json")
        cli.ok("backup", file)

        def wait_until_programmed() -> None:
            for namespace in (cloudflare.TEAM, "aws", "default"):
                cli.ok("wait", "--for=condition=Programmed", "recordset", "-n", namespace, "--timeout=60s")

        for namespace, build in ((cloudflare.TEAM, cloudflare.a), ("aws", route53.a)):
            cli.ok("delete", "recordset", "--all", "-n", namespace)
            successor = build("www", "192.0.2.66")
            successor["metadata"]["name"] = "successor"
            cli.ok(
                "apply", "-n", namespace, "-f", "-", stdin=yaml.safe_dump_all([successor, build("later", "192.0.2.3")])
            )
        wait_until_programmed()
        cli.ok("restore", file, "--prune")
        poll_until(lambda: not re.search("successor|later", cli.ok("get", "recordset", "-A")), "pruning", 60)
        wait_until_programmed()

        cli.ok("backup", file)
        cluster.product.stop_processes()
        for key in cluster.product.plane.stored_keys():
            if re.match(r"/registry/(secrets|[a-z0-9.]*dns\.appthrust\.io)/", key):
                cluster.product.plane.remove(key)
        cluster.product.start_processes()
        cli.ok("restore", file)
        wait_until_programmed()
