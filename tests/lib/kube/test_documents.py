"""Manifests that are empty, ambiguous or not representable in JSON."""

from pathlib import Path

import pytest

from lib.kube.documents import Document, list_manifest_files, parse_sources, read_documents

HEAD = "apiVersion: v1\nkind: ConfigMap\n"
VALID = HEAD + "metadata: {name: a}\n"


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("", "contains no manifests"),
        ("null\n", "contains no manifests"),
        (f"```yaml\n{VALID}```\n", "remove the ``` lines"),
        (VALID.replace(" ", "\u00a0", 1), "no-break spaces"),
        ("[]\n", "must be a mapping"),
        (VALID + "data: {a: !!bool x}\n", "does not match its tag"),
        (VALID + "data: {on: a}\n", "line 4, column 8: key on must be a string"),
        (VALID.replace("v1", "a/b/c"), "apiVersion: "),
        (HEAD + "metadata: {name: ''}\n", "metadata.name: must be a non-empty string"),
        (VALID + "data: {a: .nan}\n", "): data.a: nan cannot be represented"),
        (VALID + "data: {a: '1', a: '2'}\n", "duplicate key 'a'"),
        ('{"kind": "A", "kind": "B"}', "duplicate key 'kind'"),
        (VALID + "data:\n\ta: b\n", "line 5, column 1: indent with spaces"),
    ],
)
def test_invalid_manifest_is_explained(tmp_path: Path, text: str, error: str) -> None:
    (tmp_path / "a.yaml").write_text(text)
    documents, (found,) = read_documents([str(tmp_path)])
    assert (documents, error in str(found)) == ([], True), found


@pytest.mark.parametrize("extra", ["items: [1]\n", "data: {<<: {a: '1'}, <<: {b: '2'}}\n"])
def test_items_of_an_object_and_repeated_merges_are_data(tmp_path: Path, extra: str) -> None:
    (tmp_path / "a.yaml").write_text(VALID + extra)
    (document,) = parse_sources([str(tmp_path)], allow_empty=False)
    assert isinstance(document, Document)


def test_json_is_not_read_as_yaml(tmp_path: Path) -> None:
    (tmp_path / "a.json").write_text('{"size": 1e3}')
    (document,) = parse_sources([str(tmp_path)], allow_empty=False)
    assert isinstance(document, Document)
    assert document.content == {"size": 1000}


def test_empty_sources_are_errors_unless_allowed(tmp_path: Path) -> None:
    assert "no file ends in" in str(read_documents([str(tmp_path)])[1][0])
    assert list(parse_sources([str(tmp_path)], allow_empty=True)) == []
    (tmp_path / "a.yaml").touch()
    (tmp_path / "b.yaml").write_text("null\n")
    assert list(parse_sources([str(tmp_path)], allow_empty=True)) == []


def test_suffix_of_a_manifest_can_have_capital_letters(tmp_path):
    files = [tmp_path / name for name in ("A.YAML", "b.Yml", "c.JSON")]
    for each in (*files, tmp_path / "notes.TXT"):
        each.write_text('{"kind": "Zone"}')
    assert list_manifest_files([tmp_path]) == files
    assert len(list(parse_sources([str(tmp_path)], allow_empty=False))) == 3


def test_directory_is_listed_by_one_rule_at_any_depth(tmp_path: Path) -> None:
    (tmp_path / "www.yaml").write_text(VALID)
    (tmp_path / ".pre-commit-config.yaml").write_text("repos: []\n")
    (tmp_path / ".#www.yaml").symlink_to("lock")
    (tmp_path / "old.yaml").mkdir()
    documents, errors = read_documents([str(tmp_path)])
    assert ([each.location for each in documents], errors) == ([f"{tmp_path / 'www.yaml'} (document 1)"], [])
    assert list_manifest_files([tmp_path]) == [tmp_path / "www.yaml"]


@pytest.mark.parametrize("limit", ["MAX_FILE_BYTES", "MAX_VALUES"])
def test_nothing_is_parsed_if_the_files_exceed_a_limit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, limit: str
) -> None:
    monkeypatch.setattr(f"lib.kube.documents.{limit}", 1000)
    monkeypatch.setattr("yaml.load", lambda *_, **__: pytest.fail("a file was parsed"))
    (tmp_path / "a.yaml").write_text(VALID)
    (tmp_path / "b.yaml").write_text("\n" * 999)
    documents, (error,) = read_documents([str(tmp_path)])
    assert (documents, error.location, "limit of" in str(error)) == ([], str(tmp_path / "b.yaml"), True)


def test_broken_line_of_json_is_located(tmp_path: Path) -> None:
    line = '{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a"}}\n'
    (tmp_path / "a.json").write_text(line + line.replace('"kind":', '"kind"'))
    (_,), (error,) = read_documents([str(tmp_path)])
    assert "(document 2): invalid JSON: line 2, column 29" in str(error)
