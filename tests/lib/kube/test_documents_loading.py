"""Tests for manifest loading and per-document errors."""

import io
import json
from pathlib import Path
from typing import Any

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from dns_api.operations.output.manifests import dump_yaml
from lib.kube.documents import Document, DocumentError, read_documents
from lib.kube.errors import QUOTING_HINT

SMALL = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "x"}}
PLAIN = st.text(st.characters(codec="utf-8", categories=("L", "N", "P", "S", "Zs")), max_size=30)
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(-(2**53), 2**53) | PLAIN,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(PLAIN, inner, max_size=3),
    max_leaves=8,
)


def read_text(text: str, folder: Path, name: str = "m.yaml") -> tuple[list[Document], list[DocumentError]]:
    path = folder / name
    path.write_text(text, encoding="utf-8")
    return read_documents([str(path)])


def contents(documents: list[Document]) -> list[dict[str, Any]]:
    return [document.content for document in documents]


@given(st.lists(st.dictionaries(PLAIN, VALUES, max_size=3), min_size=1, max_size=4), st.booleans())
def test_yaml_and_json_manifests_round_trip(
    tmp_path_factory: pytest.TempPathFactory, data: list[Any], as_json: bool
) -> None:
    manifests = [{**SMALL, "data": each} for each in data]
    text = json.dumps(manifests[0]) if as_json else dump_yaml(manifests)
    documents, errors = read_text(text, tmp_path_factory.mktemp("m"))
    assert errors == []
    assert contents(documents) == (manifests[:1] if as_json else manifests)


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("a:\n\tb: 1\n", "invalid YAML: line 2, column 1: indent with spaces, not tabs"),
        ("a: 1\n\tb: 1\n", "invalid YAML: line 2, column 1: indent with spaces, not tabs"),
        ("just text\n", "a manifest must be a mapping with apiVersion, kind and metadata, got a string"),
    ],
)
def test_malformed_document_has_a_readable_error(text: str, error: str, tmp_path: Path) -> None:
    assert [each.messages for each in read_text(text, tmp_path)[1]] == [(error,)]


@pytest.mark.parametrize(
    "text",
    [
        "{0}\n---\n{0}\n",
        "---\n{0}\n---\n{0}\n",
        "# about\n---\n{0}\n---\n# nothing\n---\n\n--- # more\n{0}\n...\n",
        "%YAML 1.1\n---\n{0}\n...\n---\n{0}",
        "--- {0}\n--- {0}\n",
        "{0}\r\n---\r\n{0}\r\n",
    ],
)
def test_document_numbers_skip_empty_documents(text: str, tmp_path: Path) -> None:
    documents, errors = read_text(text.format(json.dumps(SMALL)), tmp_path)
    assert (contents(documents), errors) == ([SMALL, SMALL], [])
    assert [document.location for document in documents] == [f"{tmp_path}/m.yaml (document {n})" for n in (1, 2)]


def test_separator_in_a_block_scalar_does_not_split_the_document(tmp_path: Path) -> None:
    text = yaml.safe_dump({**SMALL, "data": {"a": "x\n---\ny\n"}}, default_style="|")
    documents, _ = read_text(text, tmp_path)
    assert documents[0].content["data"] == {"a": "x\n---\ny\n"}


def test_dates_stay_strings_and_merge_keys_are_expanded(tmp_path: Path) -> None:
    text = (
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: x}\none: &one {a: 2026-01-01, b: 2}\ntwo: {<<: *one, b: 3}\n"
    )
    documents, errors = read_text(text, tmp_path)
    assert errors == []
    assert documents[0].content["two"] == {"a": "2026-01-01", "b": 3}


@pytest.mark.parametrize(
    ("change", "error"),
    [
        ({"apiVersion": 1}, "apiVersion: must be VERSION or GROUP/VERSION, got 1"),
        ({"apiVersion": "x y/v1"}, "apiVersion: must be VERSION or GROUP/VERSION, got 'x y/v1'"),
        ({"kind": ""}, "kind: must be a kind such as Zone, got ''"),
        ({"metadata": None}, "metadata: must be a mapping with a name, got None"),
        ({"metadata": {"generateName": "x"}}, "metadata.name: must be a non-empty string, got None"),
        ({"metadata": {"name": 1}}, f"metadata.name: must be a non-empty string, got 1; {QUOTING_HINT}"),
        ({"metadata": {"name": "x", "namespace": 1}}, f"metadata.namespace: must be a string, got 1; {QUOTING_HINT}"),
        ({"data": b"x"}, "data: b'x' cannot be represented in JSON; put it in quotes"),
        ({"data": {None: "x"}}, "line 3, column 3: key null must be a string; put it in quotes"),
        ({"data": [{"a": float("nan")}]}, "data[0].a: nan cannot be represented in JSON; put it in quotes"),
    ],
)
def test_invalid_manifest_reports_the_field(change: dict[str, Any], error: str, tmp_path: Path) -> None:
    documents, errors = read_text(yaml.safe_dump({**SMALL, **change}), tmp_path)
    assert documents == []
    assert [each.messages for each in errors] == [(error,)]


@pytest.mark.parametrize("text", ['{"a": 1, "a": 2}', '{"a": {"b": 1, "b": 2}}'])
def test_duplicate_json_key_is_rejected(text: str, tmp_path: Path) -> None:
    _, (error,) = read_text(text, tmp_path)
    assert "duplicate key" in error.messages[0]


def test_list_item_location_includes_its_index(tmp_path: Path) -> None:
    items = {"apiVersion": "v1", "kind": "ConfigMapList", "items": [SMALL, {"kind": "x"}]}
    documents, (error,) = read_text(json.dumps(items), tmp_path)
    assert documents[0].location.endswith("m.yaml (document 1), item 1")
    assert error.location.endswith("m.yaml (document 1), item 2")


def test_unreadable_sources_are_reported(tmp_path: Path) -> None:
    (tmp_path / "latin.yaml").write_bytes(b"a: \xff")
    (tmp_path / "empty").mkdir()
    sources = [str(tmp_path / name) for name in ("latin.yaml", "empty", "absent")]
    documents, errors = read_documents(sources)
    assert documents == []
    assert [error.messages[0] for error in errors] == [
        "cannot be read: byte 3 is not valid UTF-8; save it as UTF-8",
        "contains no manifests: no file ends in .json, .yaml, .yml",
        "cannot be read: No such file or directory",
    ]


def test_empty_file_is_an_error_only_if_all_are_empty(tmp_path: Path) -> None:
    (tmp_path / "off.yaml").write_text("---\n# Source: chart/templates/off.yaml\n")
    assert [each.messages for each in read_documents([str(tmp_path)])[1]] == [("contains no manifests",)]
    (tmp_path / "on.json").write_text(json.dumps(SMALL))
    documents, errors = read_documents([str(tmp_path)])
    assert (len(documents), errors) == (1, [])


def test_dash_reads_standard_input(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(json.dumps(SMALL).encode("utf-16"))))
    documents, errors = read_documents(["-"])
    assert errors == []
    assert documents[0].location == "standard input (document 1)"


def test_stages_order_dependencies_first() -> None:
    kinds = ["RecordSet", "Zone", "Secret", "ZoneClass", "Namespace", "Provider", "CustomResourceDefinition"]
    documents = [Document("", {**SMALL, "kind": kind}) for kind in kinds]
    assert [each.kind for each in sorted(documents, key=lambda each: each.stage)] == [
        "CustomResourceDefinition",
        "Namespace",
        "Secret",
        "Provider",
        "ZoneClass",
        "Zone",
        "RecordSet",
    ]
