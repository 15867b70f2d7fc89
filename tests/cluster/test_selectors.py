"""Commands on a real API server, with the CRDs' selectable fields and without them."""

from pathlib import Path

import pytest

from controllers.api.crd import KINDS
from tests.cluster.harness import run_cluster
from tests.cluster.site import Api, ApiError, Site, grant
from tests.dns_api.cli.command import Cli

pytestmark = pytest.mark.real_process
_CRDS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


def test_commands_say_the_same_without_selectable_fields(programs: Path, tmp_path: Path) -> None:
    with run_cluster(tmp_path, programs) as cluster:
        site = Site(Api.as_administrator(cluster.kubectl), "127.0.0.1", cluster.dns_port)
        cli = Cli({"KUBECONFIG": str(cluster.product.plane.kubeconfig), "HOME": str(tmp_path)})
        shop = site.new_namespace("shop")
        domain, other = site.new_domain(grant(shop, "[a-z]+")), site.new_domain()
        site.publish(domain.record("www", "A", "192.0.2.1"), domain.record("cart", "A", "192.0.2.2", namespace=shop))
        cli.ok("record", "add", f"link.{other.name}", "CNAME", f"www.{domain.name}.")
        commands = [
            ("record", "list", domain.name),
            ("record", "delete", f"www.{domain.name}", "A", "--dry-run"),
            ("zone", "show", domain.name),
            ("zone", "delete", domain.name, "--dry-run"),
        ]
        results = [cli.run(*each) for each in commands]
        assert [each.code for each in results] == [0] * len(commands), results
        assert "192.0.2.2" in results[0].stdout
        assert f"breaks link.{other.name}" in results[1].stderr

        def accepts(path: str) -> bool:
            try:
                site.api.send("GET", path)
            except ApiError:
                return False
            return True

        for kind in (each for each in KINDS if each.selectable):
            paths = [f"{kind.ref.path('')}?fieldSelector=spec.{each}%3Dtrue" for each in kind.selectable]
            assert all(map(accepts, paths))
            removal = [{"op": "remove", "path": "/spec/versions/0/selectableFields"}]
            site.api.send(
                "PATCH", f"{_CRDS}/{kind.ref.plural}.{kind.ref.group}", removal, "application/json-patch+json"
            )
            assert any(not accepts(paths[0]) for _ in range(1000)), "the server has not reloaded the CRD"

        assert [cli.run(*each) for each in commands] == results
        file = tmp_path / "two.zone"  # The wait for several RecordSets selects them by their zone.
        file.write_text(f"$ORIGIN {other.name}.\na 60 A 192.0.2.3\nb 60 A 192.0.2.4\n")
        cli.ok("zone", "import", str(file), "--apply", "-n", other.namespace)
        assert site.query(f"b.{other.name}") == ["192.0.2.4"]
