"""Put the chart on a control plane, either as a Helm release or object by object."""

import json
import shutil
from pathlib import Path
from typing import Final

import yaml

from lib.kube.objects import Manifest
from tests.cluster.installation import ADMISSION, INJECTED, Installation
from tests.dns_api.standalone.kubectl.command import Command
from tests.helm.chart import FOREIGN_KINDS, foreign_definition, only_providers
from tests.support.objects import new_namespace
from tools.chart import BIN, CHART, NAMESPACE
from tools.control_plane import ControlPlane

SETTINGS: Final = only_providers("hosted")
CHANGED_CRD: Final = "zones.dns.appthrust.io"
"""The CRD that differs in the older chart."""
MANAGER: Final = "chart"


class Release(Installation):
    """An installation managed by Helm, with CA bundles injected afterwards."""

    def __init__(self, plane: ControlPlane) -> None:
        super().__init__(plane, SETTINGS)
        self.chart = for_any_server(CHART, plane.folder / "chart")
        self.older = older(self.chart, plane.folder / "older")
        self.helm = Command(BIN / "helm", plane.folder, NAMESPACE)

    def install(self) -> None:
        self._apply(foreign_definition(*each) for each in FOREIGN_KINDS)
        self._apply([new_namespace(NAMESPACE)])
        self.kubectl.ok("wait", "--for=condition=Established", "crd", "--all", "--timeout=25s")
        self.put(self.older)

    def enable_admission(self) -> None:
        """Inject the CA bundle into annotated objects, as cert-manager would."""
        for kind in (ADMISSION, "APIService"):
            for each in self.kubectl.json("get", kind)["items"]:
                if INJECTED in each["metadata"].get("annotations", {}):
                    bundles = json.dumps(_only_bundles(self._inject_ca(each)))
                    options = ("--server-side", "--force-conflicts", "--field-manager=cainjector")
                    self.kubectl.ok("apply", *options, "-f", "-", stdin=bundles)

    def put(self, chart: Path) -> None:
        self.helm.ok("install", "dns-api", str(chart), "--timeout=25s", *(f"--set={each}" for each in SETTINGS))


def _only_bundles(trusting: Manifest) -> Manifest:
    """Return the fields that cert-manager applies, and so owns."""
    head = {name: trusting[name] for name in ("apiVersion", "kind")}
    head["metadata"] = {"name": trusting["metadata"]["name"]}
    if trusting["kind"] != ADMISSION:
        return head | {"spec": {"caBundle": trusting["spec"]["caBundle"]}}
    bundles = {each["name"]: each["clientConfig"]["caBundle"] for each in trusting["webhooks"]}
    return head | {"webhooks": [{"name": name, "clientConfig": {"caBundle": each}} for name, each in bundles.items()]}


def for_any_server(chart: Path, target: Path) -> Path:
    """Copy the chart without `kubeVersion`, because a server built from source may not report its version."""
    shutil.copytree(chart, target)
    metadata = yaml.safe_load((target / "Chart.yaml").read_text(encoding="utf-8"))
    del metadata["kubeVersion"]
    (target / "Chart.yaml").write_text(yaml.safe_dump(metadata), encoding="utf-8")
    return target


def older(chart: Path, target: Path) -> Path:
    """Simulate an older chart by removing one property and one printer column from a CRD."""
    shutil.copytree(chart, target)
    path = target / "crds" / f"{CHANGED_CRD}.yaml"
    definition = yaml.safe_load(path.read_text(encoding="utf-8"))
    version = definition["spec"]["versions"][0]
    version["additionalPrinterColumns"].pop()
    del version["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"]["adoption"]
    path.write_text(yaml.safe_dump(definition), encoding="utf-8")
    return target


def as_list(manifests: list[Manifest]) -> str:
    return json.dumps({"apiVersion": "v1", "kind": "List", "items": manifests})


def store(kubectl: Command, manifests: list[Manifest]) -> list[Manifest]:
    """Apply the objects, and return them as the API server has stored them."""
    options = ("--server-side", f"--field-manager={MANAGER}", "--show-managed-fields", "--output=json")
    stored = json.loads(kubectl.ok("apply", *options, "-f", "-", stdin=as_list(manifests)))
    return list(stored.get("items", [stored]))
