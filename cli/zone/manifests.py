"""Reading and writing of manifests as a YAML stream or a JSON List."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from pathlib import Path
from typing import Any, Final

import orjson
import yaml

from kube.text import describe_type

Manifest = dict[str, Any]

STDIN: Final = "-"
SUFFIXES: Final = frozenset({".yaml", ".yml", ".json"})
_LINE_WIDTH: Final = 2**20
"""Disables line folding, which makes TXT values hard to read and search."""


class ManifestFormat(StrEnum):
    YAML = "yaml"
    JSON = "json"


class ManifestError(ValueError):
    """An unreadable or malformed manifest file."""


def dump_manifests(manifests: Sequence[Mapping[str, Any]], output_format: ManifestFormat, comment: str = "") -> str:
    """Serialize manifests. `comment` is included only in YAML output."""
    if output_format is ManifestFormat.JSON:
        items = {"apiVersion": "v1", "kind": "List", "items": manifests}
        return orjson.dumps(items, option=orjson.OPT_INDENT_2).decode() + "\n"
    return comment + dump_yaml(manifests)


def dump_yaml(documents: Sequence[object]) -> str:
    return yaml.dump_all(documents, Dumper=_Dumper, sort_keys=False, width=_LINE_WIDTH, explicit_start=True)


def load_manifests(sources: Iterable[str]) -> list[Manifest]:
    """Load manifests from files, directories or standard input (`-`). Raises ManifestError."""
    return [manifest for source in sources for name, text in _read_source(source) for manifest in _parse(text, name)]


def _read_source(source: str) -> Iterator[tuple[str, str]]:
    if source == STDIN:
        yield "standard input", sys.stdin.read()
        return
    path = Path(source)
    try:
        files = sorted(each for each in path.iterdir() if each.suffix in SUFFIXES) if path.is_dir() else [path]
        for file in files:
            yield str(file), file.read_text(encoding="utf-8")
    except OSError as error:
        raise ManifestError(f"cannot read {error.filename or source}: {error.strerror}") from error
    except UnicodeDecodeError as error:
        raise ManifestError(f"cannot read {source}: invalid UTF-8 at byte {error.start}") from error


def _parse(text: str, name: str) -> Iterator[Manifest]:
    for number, document in enumerate(_load_documents(text, name), start=1):
        if document is not None:
            location = f"{name}, document {number}"
            _require_json(document, location)
            yield from _flatten_lists(document, location)


def _load_documents(text: str, name: str) -> list[object]:
    """Parse JSON or YAML. JSON is tried first because it allows characters that YAML forbids."""
    try:
        return [orjson.loads(text)]
    except orjson.JSONDecodeError:
        pass
    try:
        return list(yaml.load_all(text, Loader=_Loader))
    except yaml.YAMLError as error:
        raise ManifestError(f"{name} is neither YAML nor JSON: {' '.join(str(error).split())}") from error


def _require_json(document: object, location: str) -> None:
    try:
        orjson.dumps(document)
    except orjson.JSONEncodeError as error:
        raise ManifestError(f"{location}: cannot be represented in JSON: {error}") from error


def _flatten_lists(document: object, location: str) -> Iterator[Manifest]:
    if not isinstance(document, dict) or not isinstance(document.get("kind"), str):
        raise ManifestError(f"{location}: must be a Kubernetes manifest, got {describe_type(document)} without a kind")
    items = document.get("items")
    if document["kind"].endswith("List") and isinstance(items, list):
        for item in items:
            yield from _flatten_lists(item, location)
    else:
        yield document


class _Dumper(yaml.CSafeDumper):
    """A YAML dumper that never emits anchors or aliases."""

    def ignore_aliases(self, data: object) -> bool:
        return True


_PLAIN: Final = re.compile(r"[A-Za-z].*|[0-9]+(?:\.[0-9]+){3}", re.DOTALL)
_YAML_KEYWORDS: Final = frozenset({"y", "n", "yes", "no", "on", "off", "true", "false", "null"})


def _represent_text(dumper: yaml.CSafeDumper, text: str) -> yaml.ScalarNode:
    """Quote strings that other parsers could read as numbers or booleans, such as `1e3` in kubectl."""
    plain = _PLAIN.fullmatch(text) and text.lower() not in _YAML_KEYWORDS
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style=None if plain else '"')


_Dumper.add_representer(str, _represent_text)


class _Loader(yaml.CSafeLoader):
    """A YAML loader that keeps timestamps as strings, as Kubernetes does."""


_Loader.yaml_implicit_resolvers = {
    first: [(tag, pattern) for tag, pattern in resolvers if tag != "tag:yaml.org,2002:timestamp"]
    for first, resolvers in yaml.CSafeLoader.yaml_implicit_resolvers.items()
}


def zone_ref_key(record_set: Mapping[str, Any]) -> tuple[str, str]:
    """Return the (namespace, name) of the Zone that a RecordSet manifest references."""
    reference = record_set["spec"]["zoneRef"]
    return reference.get("namespace") or record_set["metadata"]["namespace"], reference["name"]
