"""A move from Ingresses to a shared Gateway on kube-apiserver, with the values of the production guide."""

import json
from contextlib import ExitStack
from pathlib import Path

import pytest
import yaml

from tests.cluster.installation import ValuesInstallation
from tests.cluster.product import ClusterProduct
from tests.controllers.apps.gateway_api import definitions
from tests.controllers.providers.route53 import harness as route53
from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.dns_api.cli.command import with_overrides
from tests.dns_api.standalone.kubectl.command import Command
from tests.helm.documented import documented_values
from tests.readme.shell import code_blocks, read_page
from tests.support.gateway_move import GatewayMove, Object
from tools.chart import BIN, CHART, NAMESPACE
from tools.polling import poll_until
from tools.process import ManagedProcess

TIMEOUT_S = 120


def production_values(zone_id: str) -> Object:
    """Return the guide's values for Route 53, with its grant of the apex and a wildcard."""
    values = yaml.safe_load(documented_values("route53"))
    (grants,) = (each for each in code_blocks(read_page("docs/guides/production.md"), "yaml") if "pattern" in each)
    (entry,) = values["zones"]
    entry |= yaml.safe_load(grants)
    entry["identity"]["accountID"] = route53.ACCOUNT
    entry["domains"][0]["zoneID"] = zone_id
    return dict(values)


def test_team_moves_its_names_to_a_shared_gateway(
    programs: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with ExitStack() as stack:
        aws = stack.enter_context(serving(FakeAws()))
        aws.identities.add_user(route53.KEY_ID, route53.SECRET, route53.ACCOUNT)
        aws.route53.create_hosted_zone(route53.ACCOUNT, {"Name": "example.com", "CallerReference": "by hand"})
        (zone_id,) = aws.route53.zones
        for name, value in {**route53.runtime_credentials(), "AWS_ENDPOINT_URL": aws.url}.items():
            monkeypatch.setenv(name, value)

        product = ClusterProduct(tmp_path, programs)
        stack.callback(product.plane.stop)
        product.plane.start()
        kubectl = Command(BIN / "kubectl", product.data_dir)

        def apply(obj: Object, subresource: str | None = None) -> None:
            flags = (
                [f"--subresource={subresource}", "--field-manager=status", "--force-conflicts"] if subresource else []
            )
            kubectl.ok("apply", "--server-side", *flags, "-f", "-", stdin=json.dumps(obj))

        for definition in definitions():
            apply(definition)
        (values := tmp_path / "my-values.yaml").write_text(json.dumps(production_values(zone_id)))
        installation = ValuesInstallation(product.plane)
        installation.install_values(CHART / "values-route53.yaml", values)
        args = with_overrides(installation.manager_args("manager", None), ["--route53-change-check-seconds=0.1"])
        environment = {"POD_NAME": "manager", "POD_NAMESPACE": NAMESPACE}
        manager = ManagedProcess([*product.entry, *args], product.log, environment)
        manager.start()
        stack.callback(manager.stop)
        kubectl.ok("wait", "-n", NAMESPACE, "zones", "--all", "--for=condition=Programmed", f"--timeout={TIMEOUT_S}s")

        GatewayMove(
            "example.com",
            aws.route53,
            apply,
            delete=lambda obj: kubectl.ok("delete", "-f", "-", stdin=json.dumps(obj)),
            endpoints=lambda: kubectl.json("get", "endpointrecordsets", "-A")["items"],
            wait=lambda condition, what: poll_until(condition, what, TIMEOUT_S, interval_s=0.5),
        ).run()
        assert manager.logged_errors() == ""
