"""Manifests as people hand them over: documents of files, folders and standard input, each with its place.

Owns places, stages and the faults of a document by itself. A broken document is a fault and keeps nobody else back. Never asks a
server.

How a manifest that cannot be used is told: where it stands, then one line for each fault.
"""

from __future__ import annotations

import json
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import typer
import yaml

from kube.text import describe_type

STDIN: Final = "-"
SUFFIXES: Final = frozenset({".yaml", ".yml", ".json"})
APPLY_FIRST: Final = ("CustomResourceDefinition", "Namespace")
APPLY_LAST: Final = ("Provider", "ZoneClass", "Zone", "RecordSet", "RecordWithdrawal", "RecordWithdrawalWaiver")
_DEFAULT_STAGE: Final = len(APPLY_FIRST)
_TYPE_META_PATTERNS: Final = (
    ("apiVersion", re.compile(r"([a-z0-9.-]+/)?[a-z0-9]+"), "allowed are VERSION and GROUP/VERSION"),
    ("kind", re.compile(r"[A-Za-z][A-Za-z0-9]*"), "a word such as Zone is required"),
)
_SERVER_MANAGED_FIELDS: Final = frozenset(
    {
        "uid",
        "resourceVersion",
        "generation",
        "creationTimestamp",
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
        "managedFields",
        "selfLink",
    }
)
"""Metadata that an API gives to its objects itself: of no meaning in a manifest, and refused by another API."""
_SEPARATOR: Final = re.compile(r"^---(?=[ \t\r\n]|\Z)", re.MULTILINE)
_EMPTY: Final = re.compile(r"\s*(?:(?:#[^\n]*|%[^\n]*|\.\.\.)(?:\s+|\Z))*")


@dataclass(frozen=True, slots=True)
class Document:
    """A manifest with type and name, and where it stands: `zone.yaml (document 2)`."""

    location: str
    content: dict[str, Any]

    @property
    def api_version(self) -> str:
        return str(self.content["apiVersion"])

    @property
    def kind(self) -> str:
        return str(self.content["kind"])

    @property
    def display_name(self) -> str:
        """What results call it as long as nobody knows the kind."""
        return f"{self.kind} {self.content['metadata']['name']}"

    @property
    def stage(self) -> int:
        """When it is applied: what others need comes first."""
        if self.kind in APPLY_FIRST:
            return APPLY_FIRST.index(self.kind)
        return _DEFAULT_STAGE + 1 + APPLY_LAST.index(self.kind) if self.kind in APPLY_LAST else _DEFAULT_STAGE


@dataclass(frozen=True, slots=True)
class DocumentError:
    """What is wrong at a place; `subject` names the object where it is known."""

    location: str
    messages: tuple[str, ...]
    display_name: str = ""


def read_documents(sources: Iterable[str]) -> tuple[list[Document], list[DocumentError]]:
    """Return the manifests of all sources, those of Lists one by one, and what could not be read.

    Metadata that an API gives itself is left out, so that what `dns-api get -o yaml` prints can be applied anywhere.
    """
    found = [each for source in sources for name, text in _read_source(source) for each in _parse_stream(name, text)]
    return [each for each in found if isinstance(each, Document)], [
        each for each in found if isinstance(each, DocumentError)
    ]


def _read_source(source: str) -> Iterator[tuple[str, str | DocumentError]]:
    if source == STDIN:
        yield "standard input", sys.stdin.read()
        return
    path = Path(source)
    try:
        files = sorted(each for each in path.iterdir() if each.suffix in SUFFIXES) if path.is_dir() else [path]
    except OSError as error:
        yield source, _document_error(source, f"cannot be read: {error.strerror}")
        return
    if not files:
        yield source, _document_error(source, f"holds no manifests: no file ends in {', '.join(sorted(SUFFIXES))}")
    for file in files:
        try:
            yield str(file), file.read_text(encoding="utf-8")
        except OSError as error:
            yield str(file), _document_error(str(file), f"cannot be read: {error.strerror}")
        except UnicodeDecodeError as error:
            yield str(file), _document_error(str(file), f"is not UTF-8 text (octet {error.start})")


def _parse_stream(name: str, text: str | DocumentError) -> Iterator[Document | DocumentError]:
    if isinstance(text, DocumentError):
        yield text
        return
    found = False
    for number, (line, part) in enumerate(_split_documents(text), start=1):
        found = True
        location = f"{name} (document {number})"
        try:
            content = _parse(part)
        except yaml.MarkedYAMLError as error:
            yield _document_error(location, _format_syntax_error(error, part, line))
        except (yaml.YAMLError, ValueError) as error:
            yield _document_error(location, f"is not YAML: {' '.join(str(error).split())}")
        else:
            yield from _extract_manifests(content, location)
    if not found:
        yield _document_error(name, "holds no manifests: it is empty")


def _split_documents(text: str) -> Iterator[tuple[int, str]]:
    """Yield the documents of a YAML stream that hold anything, each with the number of its first line."""
    start, line = 0, 1
    for end, following in [*(each.span() for each in _SEPARATOR.finditer(text)), (len(text), 0)]:
        part = text[start:end]
        if not _EMPTY.fullmatch(part):
            yield line, part
        line += part.count("\n")
        start = following


def _parse(text: str) -> object:
    """JSON is read as such: it may hold characters that YAML has no place for."""
    if text.lstrip().startswith(("{", "[")):
        try:
            return json.loads(text, object_pairs_hook=_reject_duplicate_keys)
        except json.JSONDecodeError:
            pass  # YAML has braces too
    return yaml.load(text, Loader=_Loader)


def _extract_manifests(content: object, location: str) -> Iterator[Document | DocumentError]:
    if not isinstance(content, dict):
        yield _document_error(
            location, f"found {describe_type(content)}, a manifest is a mapping with apiVersion, kind and metadata"
        )
        return
    items = content.get("items")
    if str(content.get("kind")).endswith("List") and isinstance(items, list):
        for number, item in enumerate(items, start=1):
            yield from _extract_manifests(item, f"{location}, item {number}")
        return
    errors = tuple(_validate_manifest(content))
    metadata = content.get("metadata")
    subject = ""
    if isinstance(metadata, dict):
        subject = f"{content.get('kind')} {metadata.get('name')}"
        for name in _SERVER_MANAGED_FIELDS & metadata.keys():
            del metadata[name]
    yield DocumentError(location, errors, subject) if errors else Document(location, content)


def _validate_manifest(content: dict[str, Any]) -> Iterator[str]:
    for field, pattern, allowed in _TYPE_META_PATTERNS:
        found = content.get(field)
        if not isinstance(found, str) or not pattern.fullmatch(found):
            yield f"{field}: found {found!r}, {allowed}"
    metadata = content.get("metadata")
    if not isinstance(metadata, dict):
        yield f"metadata: found {metadata!r}, a mapping with a name is required"
    elif not isinstance(metadata.get("name"), str) or not metadata["name"]:
        yield f"metadata.name: found {metadata.get('name')!r}, a text is required"
    elif not isinstance(metadata.get("namespace", ""), str):
        yield f"metadata.namespace: found {metadata['namespace']!r}, a text is required"
    yield from _validate_json(content, "")


def _validate_json(value: object, path: str) -> Iterator[str]:
    """Yield what YAML can say and JSON cannot."""
    if isinstance(value, dict):
        for key, inner in value.items():
            if not isinstance(key, str):
                yield f"{path or 'the top'}: found the key {key!r}, keys are texts: put it in quotes"
            else:
                yield from _validate_json(inner, f"{path}.{key}" if path else key)
    elif isinstance(value, list):
        for at, inner in enumerate(value):
            yield from _validate_json(inner, f"{path}[{at}]")
    elif not isinstance(value, str | int | float | None) or value != value:
        yield f"{path}: found {value!r}, which JSON cannot hold: put it in quotes"


def _document_error(location: str, message: str) -> DocumentError:
    return DocumentError(location, (message,))


def _format_syntax_error(error: yaml.MarkedYAMLError, text: str, first_line: int) -> str:
    mark = error.problem_mark or error.context_mark
    where = f"line {mark.line + first_line}, column {mark.column + 1}: " if mark else ""
    syntax = "" if isinstance(error, yaml.constructor.ConstructorError) else "is not YAML: "
    line = text.splitlines()[mark.line : mark.line + 1] if mark else []
    tab = any(each[: mark.column + 1].endswith("\t") for each in line) if mark else False
    return f"{syntax}{where}{'found a tab, YAML is indented with spaces' if tab else error.problem or error.context}"


def _reject_duplicate_keys(pairs: Sequence[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) < len(pairs):
        names = [name for name, _ in pairs]
        raise ValueError(f"found the key {next(name for name in names if names.count(name) > 1)!r} twice")
    return found


class _Loader(yaml.CSafeLoader):
    """Refuses a key that stands twice, of which one would be lost, and leaves texts that look like dates to their fields."""

    def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> dict[Any, Any]:
        seen = set()
        for key, _ in node.value:
            if isinstance(key, yaml.ScalarNode) and key.tag != "tag:yaml.org,2002:merge":
                if (key.tag, key.value) in seen:
                    raise yaml.constructor.ConstructorError(
                        None, None, f"found the key {key.value!r} twice in one mapping", key.start_mark
                    )
                seen.add((key.tag, key.value))
        return super().construct_mapping(node, deep)


_Loader.yaml_implicit_resolvers = {
    first: [(tag, pattern) for tag, pattern in resolvers if tag != "tag:yaml.org,2002:timestamp"]
    for first, resolvers in yaml.CSafeLoader.yaml_implicit_resolvers.items()
}


def print_document_error(error: DocumentError) -> None:
    """Print a fault to standard error, after everything that standard output has got before."""
    sys.stdout.flush()
    about = f", {error.display_name}" if error.display_name else ""
    typer.echo(
        "\n".join([f"refused: {error.location}{about}", *(f"  {message}" for message in error.messages)]), err=True
    )
