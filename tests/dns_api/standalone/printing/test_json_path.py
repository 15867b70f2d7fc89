"""The JSONPath dialect of printer columns."""

import pytest

from dns_api.standalone.printing.json_path import JsonPathError, compile_path

DOCUMENT = {"labels": {"a.b/c": "d"}, "items": [{"type": "A", "n": 1}, {"type": "B", "n": 2}, None]}


@pytest.mark.parametrize(
    ("path", "values"),
    [
        (r".labels.a\.b/c", ["d"]),
        (".items[*].n", [1, 2]),
        (".items[1].n", [2]),
        (".items[9]", []),
        ('.items[?(@.type!="B")].n', [1]),
        ('.items[?(@.type=="B")].n', [2]),
        (".items[?(@.type == 'A')].n", [1]),
        (".missing.n", []),
        (".labels[0]", []),
    ],
)
def test_path_selects_values(path: str, values: list[object]) -> None:
    assert compile_path(path).find(DOCUMENT) == values


@pytest.mark.parametrize("path", ["", "items", "..n", ".items[0:1]", ".items[?(@.n>1)]", ".labels.*", ".items["])
def test_unsupported_paths_are_rejected(path: str) -> None:
    with pytest.raises(JsonPathError):
        compile_path(path)
