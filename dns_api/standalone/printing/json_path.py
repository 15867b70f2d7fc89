"""The JSONPath subset for printer columns: `.field`, `[0]`, `[*]` and `[?(@.field=="value")]` (or `!=`)."""

import re
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

_STEP = re.compile(
    r"""\.(?P<field>(?:[\w/-]|\\\.)+)
    | \[(?:\*|(?P<index>[0-9]{1,9}))\]
    | \[\?\(@\.(?P<key>\w+)\s*(?P<operator>[=!]=)\s*(?P<quote>["'])(?P<value>[^"'\\]*)(?P=quote)\)\]""",
    re.VERBOSE,
)


class JsonPathError(ValueError):
    """The path is invalid or unsupported."""


@dataclass(frozen=True, slots=True)
class JsonPath:
    """A compiled path."""

    steps: tuple[re.Match[str], ...]

    def find(self, document: Any) -> list[Any]:
        """Return the matching values in document order. A missing field matches nothing."""
        nodes = [document]
        for step in self.steps:
            nodes = [found for node in nodes for found in _select(node, step)]
        return nodes


@lru_cache(maxsize=1024)
def compile_path(text: str) -> JsonPath:
    """Compile a path, or raise JsonPathError."""
    steps = tuple(_STEP.finditer(text))
    if not text.startswith(".") or "".join(step[0] for step in steps) != text:
        raise JsonPathError('must start with a dot and use only .field, [0], [*] and [?(@.field=="value")] (or !=)')
    return JsonPath(steps)


def _select(node: Any, step: re.Match[str]) -> list[Any]:
    if step["field"]:
        name = step["field"].replace("\\", "")
        return [node[name]] if isinstance(node, dict) and name in node else []
    if not isinstance(node, list):
        return []
    if step["key"]:
        items = (item for item in node if isinstance(item, dict) and step["key"] in item)
        return [item for item in items if (item[step["key"]] == step["value"]) == (step["operator"] == "==")]
    return node[int(step["index"]) :][:1] if step["index"] else node
