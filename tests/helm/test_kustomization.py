"""The kustomizations build, and install exactly what the chart does."""

import json
import re
import shutil
import subprocess
from pathlib import Path
from typing import Any

import pytest
import yaml

from lib.kube.objects import Manifest
from tests.helm.chart import container
from tests.helm.validation import validate_object
from tests.support.objects import new_namespace
from tools.chart import BIN, KUSTOMIZE, NAMESPACE, ROOT
from tools.chart_files import kept_definitions
from tools.kustomization import COMPONENTS, OVERLAYS, installed, json_patch, object_id

CASES: dict[str, tuple[str, ...]] = {
    "default": (),
    **{name: sum((COMPONENTS[each] for each in components), ()) for name, components in OVERLAYS.items()},
}
UNORDERED = {"rules", "matchConditions", "webhooks"}
"""Order-independent lists that components append to."""


def build(folder: Path) -> list[Manifest]:
    """Run `kubectl kustomize` and assert that it prints no warnings."""
    command = [str(BIN / "kubectl"), "kustomize", str(folder)]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert (done.returncode, done.stderr) == (0, "")
    return list(yaml.load_all(done.stdout, Loader=yaml.CSafeLoader))


@pytest.mark.parametrize("name", CASES)
@pytest.mark.slow
def test_kustomization_matches_chart(name: str) -> None:
    objects = build(KUSTOMIZE / name)
    built = {object_id(each): each for each in objects}
    assert len(built) == len(objects), "duplicate objects"
    expected = installed(*CASES[name])
    expected |= {object_id(each): each for each in kept_definitions()}
    namespace = new_namespace(NAMESPACE)
    expected[object_id(namespace)] = namespace
    assert built.keys() == expected.keys()
    for key, manifest in built.items():
        assert ordered(manifest) == ordered(expected[key]), key


@pytest.mark.parametrize("name", CASES)
@pytest.mark.slow
def test_kustomization_objects_are_valid(name: str) -> None:
    built = [each for each in build(KUSTOMIZE / name) if each["kind"] != "CustomResourceDefinition"]
    assert [error for each in built for error in validate_object(each)] == []


def test_external_component_adds_only_conversion_permission() -> None:
    text = (KUSTOMIZE / "components" / "external" / "patch-clusterrole-dns-api-manager.yaml").read_text(
        encoding="utf-8"
    )
    (operation,) = yaml.safe_load(text)
    assert operation["value"] == {
        "apiGroups": ["endpoint.external.dns.appthrust.io"],
        "resources": ["endpointrecordsetconversions"],
        "verbs": ["create"],
    }


@pytest.mark.slow
def test_documented_overlay_sets_images_and_components(tmp_path: Path) -> None:
    """Kustomize rejects absolute paths, so the base is copied next to the overlay."""
    shutil.copytree(KUSTOMIZE, tmp_path / "config")
    page = (ROOT / "docs/guides/kubernetes.md").read_text(encoding="utf-8")
    (overlay,) = re.findall(r"```yaml\n(apiVersion: kustomize\.config\.k8s\.io.*?)```", page, re.DOTALL)
    (tmp_path / "own").mkdir()
    (tmp_path / "own" / "kustomization.yaml").write_text(overlay, encoding="utf-8")
    built = build(tmp_path / "own")
    assert {each["metadata"]["name"] for each in built if each["kind"] == "Provider"} == {
        f"{name}.dns.appthrust.io" for name in ("cloudflare", "external", "hosted", "route53")
    }
    for component in ("manager", "server"):
        assert container(built, component)["image"] == f"registry.example.com/dns-api-{component}:0.4.0"


def ordered(value: Any, key: str = "") -> Any:
    """Return a manifest with its order-independent lists sorted."""
    if isinstance(value, dict):
        return {name: ordered(each, name) for name, each in value.items()}
    if isinstance(value, list):
        items = [ordered(each) for each in value]
        return sorted(items, key=json.dumps) if key in UNORDERED else items
    return value


def test_json_patch_omits_unchanged_values() -> None:
    old = {"a": {"b/c": 1}, "list": ["x", "y"], "same": [1]}
    new = {"a": {"b/c": 2, "d": 3}, "list": ["x", "w", "y"], "same": [1]}
    assert list(json_patch(old, new, "")) == [
        {"op": "replace", "path": "/a/b~1c", "value": 2},
        {"op": "add", "path": "/a/d", "value": 3},
        {"op": "add", "path": "/list/-", "value": "w"},
    ]
