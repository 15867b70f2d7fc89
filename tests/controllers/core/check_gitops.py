"""Checks against kstatus and Argo CD's Lua interpreter. They need Go, so only `make test-gitops` collects them."""

import json
import subprocess
from pathlib import Path

import yaml

from controllers.api.condition import Condition, with_health
from tests.controllers.core.health_cases import CASES

ROOT = Path(__file__).parents[3]
VERDICTS = {"": "Current Healthy", "Reconciling": "InProgress Progressing", "Stalled": "Failed Degraded"}
WITHOUT_HEALTH = {"Provider", "EndpointProviderCapability", "ZoneUnit", "HostedZone", "ZoneHistory"}


def test_flux_and_argo_cd_report_the_expected_health() -> None:
    cases = []
    for given, expected in CASES:
        conditions = [each.dump() for each in with_health(map(Condition.model_validate, given), 1, ())]
        cases.append(({"observedGeneration": 1, "conditions": conditions}, expected.partition("/")[0]))
    cases.append(({"observedGeneration": 1, "conditions": [{"type": "Ready", "status": "False"}]}, "Reconciling"))
    for path in (ROOT / "helm/crds").iterdir():
        spec = yaml.safe_load(path.read_text())["spec"]
        default = spec["versions"][0]["schema"]["openAPIV3Schema"]["properties"].get("status", {}).get("default", {})
        cases.append((default, "" if spec["names"]["kind"] in WITHOUT_HEALTH else "Reconciling"))
    patch = yaml.safe_load((ROOT / "examples/argocd/argocd-cm.yaml").read_text())
    (check,) = yaml.safe_load(patch["data"]["resource.customizations"]).values()
    obj = {"apiVersion": "dns.appthrust.io/v1alpha1", "kind": "RecordSet", "metadata": {"generation": 1}}
    stream = "".join(json.dumps({**obj, "status": status}) for status, _ in cases)
    output = subprocess.check_output(
        ["go", "run", ".", check["health.lua"]], cwd=ROOT / "tools/kstatus", input=stream, text=True
    )
    assert output.splitlines() == [VERDICTS[expected] for _, expected in cases]
