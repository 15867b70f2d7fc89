"""The chart's values for the Node source, and the manager's flags that they become."""

import pytest

from tests.dns_api.cli.command import run_process
from tests.helm.chart import container, render_error
from tests.helm.rbac import Permission, granted_permissions
from tools.chart import NAMESPACE, render

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

NODES = "endpoint.nodeSource"
ENABLED = (f"{NODES}.enabled=true", f"{NODES}.domain=Nodes.example.com.")


def test_manager_reads_nodes_only_if_the_source_is_enabled() -> None:
    before, after = (granted_permissions(render(*each), "dns-api-manager") for each in (ENABLED[1:], ENABLED))
    assert after - before == {Permission("", "nodes", verb) for verb in ("list", "watch")}


def test_values_become_flags() -> None:
    args = container(render(*ENABLED, f"{NODES}.labelSelector=role in (edge)"), "manager")["args"]
    assert [each for each in args if each.startswith("--node-source-")] == [
        "--node-source-enabled=true",
        "--node-source-domain=nodes.example.com",
        f"--node-source-namespace={NAMESPACE}",
        "--node-source-label-selector=role in (edge)",
    ]


@pytest.mark.parametrize(
    ("setting", "expected"),
    [("domain=", f"{NODES}.domain: is required"), ("domain=*.example.com", "domain"), ("namespace=A", "namespace")],
)
def test_chart_rejects_unusable_values(setting: str, expected: str) -> None:
    assert expected in render_error(*ENABLED, f"{NODES}.{setting}")


@pytest.mark.parametrize("setting", ["domain=", "domain=*.example.com", "namespace=A", "label-selector=a in b"])
def test_manager_rejects_unusable_flags(setting: str) -> None:
    flags = ("--node-source-enabled", "--node-source-domain=nodes.example.com", f"--node-source-{setting}")
    result = run_process("manager", *flags, environment={"KUBECONFIG": "/dev/null"})
    assert result.code == 2
    assert f"--node-source-{setting.partition('=')[0]}" in result.stderr
