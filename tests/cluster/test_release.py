"""Upgrade, roll back and reinstall a Helm release while it serves zones (docs/guides/upgrade.md)."""

import json
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import dns.message
import dns.query
import pytest

from controllers.api.group import CONFIRM_CHANGE
from tests.cluster.installation import ADMISSION
from tests.cluster.product import ClusterProduct
from tests.cluster.release import CHANGED_CRD, SETTINGS, Release
from tests.dns_api.standalone.kubectl.command import Command
from tools.chart import NAMESPACE, ROOT, helm
from tools.control_plane import ControlPlane

KEPT: Final = ("zone/example.com", "recordset/apex-a.example.com", "zoneunit/example.com", "hostedzone/example.com")
RFC2136: Final = "--set=providers.rfc2136.enabled="
RFC2136_WEBHOOK: Final = "rfc2136identities.validate.rfc2136.dns.appthrust.io"


@pytest.fixture(scope="module")
def installed(programs: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[tuple[ClusterProduct, Release]]:
    """Install and start a release of the older chart."""
    made: list[Release] = []

    def install(plane: ControlPlane) -> Release:
        made.append(Release(plane))
        return made[0]

    product = ClusterProduct(tmp_path_factory.mktemp("release"), programs, installation=install)
    try:
        product.start()
        yield product, made[0]
    finally:
        product.stop()
    assert product.logged_errors() == ""


def definition(kubectl: Command) -> Any:
    version = kubectl.json("get", "crd", CHANGED_CRD)["spec"]["versions"][0]
    return version["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]


def states(kubectl: Command) -> list[Any]:
    """Return each object's identity and the Zone and RecordSet specs. The other specs change as records are added."""
    found = [kubectl.json("get", each)["metadata"] for each in KEPT]
    wanted = [kubectl.json("get", each)["spec"] for each in KEPT[:2]]
    return [[(each["uid"], each.get("finalizers"), each.get("deletionTimestamp")) for each in found], wanted]


def answered(product: ClusterProduct) -> int:
    query = dns.message.make_query("example.com", "A")
    return len(dns.query.udp(query, product.dns.host, 10, product.dns.port).answer)


def test_zones_survive_upgrade_rollback_uninstall_and_reinstall(
    installed: tuple[ClusterProduct, Release],
) -> None:
    product, release = installed
    kubectl = release.kubectl.with_namespace("default")
    kubectl.ok("apply", "-f", str(ROOT / "examples" / "hosted"))
    kubectl.ok("wait", "--for=condition=Programmed", *KEPT[:2], "--timeout=60s")
    before = states(kubectl)
    assert "adoption" not in definition(kubectl)
    assert answered(product) == 1

    upgrade(release)
    assert "adoption" in definition(kubectl)
    assert deployment(release)["spec"]["replicas"] == 3
    assert_no_drift(release, "manager.replicas=3")
    assert_still_works(product, kubectl, before, "upgraded")

    release.helm.ok("rollback", "dns-api", "1", "--timeout=25s")
    assert deployment(release)["spec"]["replicas"] == 2
    assert "adoption" in definition(kubectl), "a rollback must not downgrade CRDs"
    assert_still_works(product, kubectl, before, "rolled-back")

    release.helm.ok("uninstall", "dns-api", "--timeout=25s")
    product.stop_processes()
    assert states(kubectl) == before
    release.kubectl.ok("delete", "namespace", NAMESPACE, "--timeout=60s")
    release.kubectl.ok("create", "namespace", NAMESPACE)
    kubectl.ok("annotate", "zone/example.com", "example.com/note=written without a webhook")

    release.put(release.chart)
    product.join()
    product.start_processes()
    assert_still_works(product, kubectl, before, "installed-again")
    # The example has deletion protection, which holds these deletions unless the Zone's UID confirms them.
    uid = kubectl.json("get", "zone/example.com")["metadata"]["uid"]
    kubectl.ok("annotate", "zone/example.com", f"{CONFIRM_CHANGE}={uid}")
    for kind in ("recordset", "zone"):
        kubectl.ok("delete", kind, "--all", "--timeout=60s")


def webhooks(release: Release) -> dict[str, bool]:
    """Return whether each entry is in use."""
    return {each["name"]: "rules" in each for each in release.kubectl.json("get", ADMISSION, "dns-api")["webhooks"]}


def change(release: Release, *arguments: str) -> dict[str, bool]:
    """Run Helm, and let cert-manager take the bundles."""
    release.helm.ok(*arguments, "--timeout=25s")
    release.enable_admission()
    return webhooks(release)


def test_provider_comes_and_goes_while_cert_manager_owns_the_bundles(installed: tuple[ClusterProduct, Release]) -> None:
    _, release = installed
    before = webhooks(release)
    for back in ((*upgrading(release), RFC2136 + "false"), ("rollback", "dns-api")):
        assert change(release, *upgrading(release), RFC2136 + "true")[RFC2136_WEBHOOK]
        assert change(release, *back) == before
    assert not before[RFC2136_WEBHOOK]


def test_rollback_to_a_release_with_fewer_webhooks(installed: tuple[ClusterProduct, Release], tmp_path: Path) -> None:
    _, release = installed
    fewer = shutil.copytree(release.chart, tmp_path / "chart")
    (fewer / "files" / "rfc2136" / "webhooks.yaml").write_text("[]", encoding="utf-8")
    release.helm.ok("uninstall", "dns-api", "--timeout=25s")
    release.put(fewer)
    release.enable_admission()
    before = webhooks(release)
    assert change(release, *upgrading(release)) == before
    assert change(release, "rollback", "dns-api") == before

    # Only a rollback that must remove an entry needs the steps in docs/guides/upgrade.md.
    assert change(release, *upgrading(release), RFC2136 + "true")[RFC2136_WEBHOOK]
    assert "sideEffects: Required value" in release.helm.fails("rollback", "dns-api", "1", "--timeout=25s")
    assert not change(release, *upgrading(release), RFC2136 + "false")[RFC2136_WEBHOOK]
    assert change(release, "rollback", "dns-api", "1", "--server-side=false") == before


def upgrading(release: Release) -> tuple[str, ...]:
    return "upgrade", "dns-api", str(release.chart), "--reuse-values"


def upgrade(release: Release) -> None:
    """Follow docs/guides/upgrade.md."""
    crds = helm("show", "crds", str(release.chart)).stdout
    release.kubectl.ok("apply", "--server-side", "--force-conflicts", "-f", "-", stdin=crds)
    args = ("--reset-then-reuse-values", "--set=manager.replicas=3", "--timeout=25s")
    release.helm.ok("upgrade", "dns-api", str(release.chart), *args)


def assert_no_drift(release: Release, *settings: str) -> None:
    """Assert that `kubectl diff` finds no difference between the rendered chart and the cluster."""
    args = [f"--set={each}" for each in (*SETTINGS, *settings)]
    rendered = helm("template", "dns-api", str(release.chart), "-n", NAMESPACE, "--include-crds", *args).stdout
    done = release.kubectl.run("diff", "--server-side", "--force-conflicts", "-f", "-", stdin=rendered)
    assert (done.code, done.stdout) == (0, ""), done


def deployment(release: Release) -> Any:
    return release.kubectl.with_namespace(NAMESPACE).json("get", "deployment", "dns-api-manager")


def assert_still_works(product: ClusterProduct, kubectl: Command, before: list[Any], name: str) -> None:
    """Assert that existing objects are unchanged, admission works and a new record is published."""
    assert states(kubectl) == before
    wrong = claim(name, "192.0.2.999")
    assert "192.0.2.999" in kubectl.run("apply", "-f", "-", stdin=wrong).stderr
    kubectl.ok("apply", "-f", "-", stdin=claim(name, "192.0.2.1"))
    kubectl.ok("wait", "--for=condition=Programmed", f"recordset/{name}", "--timeout=60s")
    assert answered(product) == 1


def claim(name: str, address: str) -> str:
    provider = {"name": "hosted.dns.appthrust.io", "version": "v1alpha1"}
    spec = {"zoneRef": {"name": "example.com"}, "provider": provider, "type": "A", "name": name, "ttl": 60}
    return json.dumps(
        {
            "apiVersion": "dns.appthrust.io/v1alpha1",
            "kind": "RecordSet",
            "metadata": {"name": name},
            "spec": {**spec, "a": {"addresses": [address]}},
        }
    )
