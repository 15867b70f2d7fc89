"""Tests against validation results recorded from kube-apiserver's libraries."""

import copy
from pathlib import Path
from typing import Any

import pytest

from dns_api.standalone.schema.errors import SchemaError
from dns_api.standalone.schema.structural import StructuralSchema
from tests.dns_api.standalone.vectors import load_vectors

HERE = Path(__file__).parent


@pytest.mark.parametrize("case", load_vectors(HERE / "validation_vectors.jsonl"))
def test_object_validation_matches_recorded_kubernetes_results(case: dict[str, Any]) -> None:
    schema = StructuralSchema.parse(case["schema"])
    new, old = case["object"], case["old"]
    if old is not None:
        schema.prune(old)
        schema.default(old)
    assert schema.prune(new) == case["dropped"]
    schema.default(new)
    assert new == case["shaped"]
    assert sorted({error.message for error in schema.validate(new, old)}) == case["messages"]


@pytest.mark.parametrize("case", load_vectors(HERE / "validation_vectors.jsonl"))
def test_unchanged_object_always_passes_validation(case: dict[str, Any]) -> None:
    schema = StructuralSchema.parse(case["schema"])
    shaped = case["shaped"]
    assert schema.validate(copy.deepcopy(shaped), shaped) == []


@pytest.mark.parametrize("case", load_vectors(HERE / "schema_vectors.jsonl"))
def test_schema_validation_matches_recorded_kubernetes_results(case: dict[str, Any]) -> None:
    try:
        StructuralSchema.parse(case["schema"], "schema")
        found = []
    except SchemaError as exc:
        found = sorted(error.message for error in exc.errors)
    assert bool(found) == bool(case["messages"])
