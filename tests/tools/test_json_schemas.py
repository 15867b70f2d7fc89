"""The published JSON Schemas accept the examples and catch mistakes offline."""

import json
from typing import Any

import pytest
import yaml
from jsonschema import Draft7Validator  # type: ignore[import-untyped]  # no bundled stubs

from tools.chart import ROOT

WRONG = ROOT / "examples" / "tour" / "wrong.yaml"
CHART_VALUES = ROOT / "examples" / "k8s-gateway" / "values.yaml"


def invalid_paths(manifest: dict[str, Any]) -> set[str]:
    name = f"{manifest['kind'].lower()}_{manifest['apiVersion'].partition('/')[2]}.json"
    schema = json.loads((ROOT / "schemas" / name).read_text())
    validator = Draft7Validator(schema, format_checker=Draft7Validator.FORMAT_CHECKER)
    return {error.json_path.removeprefix("$.") for error in validator.iter_errors(manifest)}


def test_every_mistake_in_the_tour_is_found() -> None:
    paths = invalid_paths(yaml.safe_load(WRONG.read_text()))
    assert paths == {"spec.name", "spec.ttl", "spec.a.addresses", "spec.a.addresses[0]"}


def test_unknown_fields_wrong_bodies_and_provider_options_are_checked() -> None:
    manifest = yaml.safe_load(WRONG.read_text())
    manifest["spec"] |= {"tll": 60, "type": "TXT", "options": {"proxied": True}}
    assert invalid_paths(manifest) >= {"spec", "spec.type", "spec.options"}


@pytest.mark.slow
def test_valid_examples_are_accepted() -> None:
    paths = {*ROOT.glob("examples/**/*.yaml"), *ROOT.glob("crds/providers/*.yaml")} - {WRONG, CHART_VALUES}
    paths -= set(ROOT.glob("examples/ci/*.yaml"))  # Workflows.
    documents = [(path, each) for path in paths for each in yaml.safe_load_all(path.read_text()) if each]
    ours = [(path, each) for path, each in documents if "dns.appthrust.io/" in each.get("apiVersion", "")]
    assert ours
    assert all("kind" in each for _, each in documents), "kubeconform rejects a document without a kind"
    assert [(path, errors) for path, each in ours if (errors := invalid_paths(each))] == []
