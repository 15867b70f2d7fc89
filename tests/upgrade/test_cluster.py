"""Upgrade a Helm release of the previous version on a real control plane (docs/guides/upgrade.md)."""

from pathlib import Path

import pytest
import yaml

from controllers.core.webhook.manifests import SECRET_NAME
from lib.kube.config import connect
from tests.cluster.conftest import programs as programs
from tests.cluster.installation import DNSSEC
from tests.cluster.product import ClusterProduct
from tests.cluster.release import Release, for_any_server
from tests.product.product import ENTRY
from tests.upgrade.outside import serve_outside
from tests.upgrade.previous import extract_previous_version, list_upgrade_revisions
from tests.upgrade.scenario import Scenario
from tools.chart import NAMESPACE, helm
from tools.control_plane import ControlPlane

pytestmark = pytest.mark.real_process

SETTINGS = (
    *(f"providers.{name}.enabled=true" for name in ("hosted", "route53", "cloudflare", "rfc2136")),
    DNSSEC,
    "updateGateway.enabled=true",
    "endpoint.ingressSource.enabled=true",
    "updateGateway.namespaces.platform={dhcp-tsig}",
)


class PreviousRelease(Release):
    """Starts with the previous chart. `manifests` follows what Helm has installed, so the processes get its arguments."""

    def __init__(self, plane: ControlPlane, previous_chart: Path) -> None:
        super().__init__(plane)
        self.older = for_any_server(previous_chart, plane.folder / "previous")

    def put(self, chart: Path) -> None:
        self.kubectl.ok("create", "namespace", "platform")  # The chart creates a Role there.
        self.helm.ok("install", "dns-api", str(chart), "--timeout=60s", *(f"--set={each}" for each in SETTINGS))
        self._read_manifests()
        files = (f"--cert={self.certificates.certificate}", f"--key={self.certificates.key}")
        self.kubectl.ok("create", "secret", "tls", SECRET_NAME, "-n", NAMESPACE, *files)  # As cert-manager would.

    def apply_crds(self) -> None:
        crds = helm("show", "crds", str(self.chart)).stdout
        self.kubectl.ok("apply", "--server-side", "--force-conflicts", "-f", "-", stdin=crds)

    def upgrade(self) -> None:
        self.helm.ok("upgrade", "dns-api", str(self.chart), "--reset-then-reuse-values", "--timeout=60s")
        self._read_manifests()

    def _read_manifests(self) -> None:
        self.manifests = [each for each in yaml.safe_load_all(self.helm.ok("get", "manifest", "dns-api")) if each]


@pytest.mark.slow
@pytest.mark.parametrize("revision", list_upgrade_revisions())
async def test_upgrade_keeps_zones_keys_sources_and_cloud_records(
    programs: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, revision: str
) -> None:
    # The audit of all suites is compared with the current RBAC rules, which need not allow the previous version's requests.
    monkeypatch.delenv("DNS_API_KUBE_AUDIT", raising=False)
    previous = extract_previous_version(tmp_path / "previous", revision)
    with serve_outside(tmp_path) as outside:
        product = ClusterProduct(tmp_path, programs, options=outside.options, installation=lambda _: release)
        release = PreviousRelease(product.plane, previous.chart)
        product.entry = previous.entry
        try:
            product.start()
            async with connect(product.kubeconfig) as client:
                scenario = Scenario(product, client, outside, tmp_path)
                await scenario.populate(previous)
                before, uids, serials = await scenario.read_state(), await scenario.read_uids(), scenario.serials()

                # Old pods keep running for a while with the new CRDs, and then also with the new roles and Providers.
                release.apply_crds()
                await scenario.check_unchanged(before)
                release.upgrade()
                await scenario.check_unchanged(before)
                product.entry = ENTRY
                with product.roll_out():
                    await scenario.check_unchanged(before)  # The new manager publishes to the old name server.

                assert (await scenario.read_state(), await scenario.read_uids()) == (before, uids)
                assert all(new >= old for new, old in zip(scenario.serials(), serials, strict=True))
                await scenario.check_everything_still_works()
                assert product.logged_errors() == ""
                await scenario.check_old_backup_restores()
        finally:
            product.stop()
