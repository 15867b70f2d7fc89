"""Manifest loading from files, directories and standard input, with errors reported per document."""

from __future__ import annotations

import errno
import json
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import orjson
import yaml

from lib.base import untrusted
from lib.base.files import MAX_FILE_BYTES, decode_text, normalize_newlines, read_bytes, read_stream
from lib.base.paths import exists, is_dir, is_file
from lib.base.text import describe_type
from lib.base.untrusted.yaml import YamlBudget

STDIN: Final = "-"
MAX_VALUES: Final = 10_000_000
SUFFIXES: Final = frozenset({".yaml", ".yml", ".json"})
APPLY_FIRST: Final = ("CustomResourceDefinition", "Namespace")
APPLY_LAST: Final = (
    "Provider",
    "ZoneClass",
    "Zone",
    "RecordSet",
    "RecordWithdrawal",
    "RecordWithdrawalWaiver",
    "UpdateKey",
)
_DEFAULT_STAGE: Final = len(APPLY_FIRST)
_TYPE_META_PATTERNS: Final = (
    ("apiVersion", re.compile(r"([a-z0-9.-]+/)?[a-z0-9]+"), "must be VERSION or GROUP/VERSION"),
    ("kind", re.compile(r"[A-Za-z][A-Za-z0-9]*"), "must be a kind such as Zone"),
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
_SEPARATOR: Final = re.compile(r"^---(?=[ \t\r\n]|\Z)", re.MULTILINE)
_EMPTY: Final = re.compile(r"\s*(?:(?:#[^\n]*+|%[^\n]*+|\.\.\.)(?:\s+|\Z))*")


@dataclass(frozen=True, slots=True)
class Document:
    """A manifest and its location, such as `zone.yaml (document 2)`."""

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
        """The name used in messages before the kind is resolved."""
        metadata = self.content.get("metadata")
        return f"{self.content.get('kind')} {metadata.get('name')}" if isinstance(metadata, dict) else ""

    @property
    def was_rejected(self) -> bool:
        """Whether this is an export of an object with Accepted=False, such as the loser of a conflict."""
        match self.content:
            case {"status": {"conditions": [*conditions]}}:
                found = (each for each in conditions if isinstance(each, dict))
                return any((each.get("type"), each.get("status")) == ("Accepted", "False") for each in found)
        return False

    @property
    def stage(self) -> int:
        """The position in the apply order. Dependencies have lower stages."""
        if self.kind in APPLY_FIRST:
            return APPLY_FIRST.index(self.kind)
        return _DEFAULT_STAGE + 1 + APPLY_LAST.index(self.kind) if self.kind in APPLY_LAST else _DEFAULT_STAGE


@dataclass(frozen=True, slots=True)
class DocumentError:
    """The errors in one document. `display_name` is empty if the object is unknown."""

    location: str
    messages: tuple[str, ...]
    display_name: str = ""

    def __str__(self) -> str:
        return f"{self.location}: {'; '.join(self.messages)}"


class ReadBudget:
    """The bytes, the values and the YAML aliases that the manifest files of one read can have together."""

    def __init__(self) -> None:
        self.yaml = YamlBudget()
        self._bytes_left, self._values_left = MAX_FILE_BYTES, MAX_VALUES

    def count_file(self, name: str, size_bytes: int) -> None:
        """Raises OSError, as the reader does for a single file that is too large."""
        if size_bytes > self._bytes_left:
            problem = f"with the files before it, it is larger than the limit of {MAX_FILE_BYTES // 2**20} MiB"
            raise OSError(errno.EFBIG, problem, name)
        self._bytes_left -= size_bytes

    def count_values(self, name: str, text: str) -> None:
        """Estimate the values from their separators, because a dense file needs a hundred times its size once parsed."""
        values = max(text.count("\n"), text.count("- ")) + sum(map(text.count, ",[{"))
        if values > self._values_left:
            raise OSError(errno.EFBIG, f"the manifests exceed the limit of {MAX_VALUES:,} lines and values", name)
        self._values_left -= values


def read_documents(sources: Iterable[str]) -> tuple[list[Document], list[DocumentError]]:
    """Return the valid manifests, with Lists expanded, and the errors for the rest."""
    return prepare_for_apply(parse_sources(sources, allow_empty=False))


def prepare_for_apply(parsed: Iterable[Document | DocumentError]) -> tuple[list[Document], list[DocumentError]]:
    """Validate manifests and separate them from the errors.

    Server-managed metadata is removed, so the output of `dns-api get -o yaml` can be applied to any cluster.
    """
    documents, errors = [], []
    for each in parsed:
        if isinstance(each, DocumentError):
            errors.append(each)
        elif messages := tuple(_validate_manifest(each.content)):
            errors.append(DocumentError(each.location, messages, each.display_name))
        else:
            for name in _SERVER_MANAGED_FIELDS:
                each.content["metadata"].pop(name, None)
            documents.append(each)
    return documents, errors


def parse_sources(sources: Iterable[str], *, allow_empty: bool) -> Iterator[Document | DocumentError]:
    """Yield the JSON objects in files, directories or standard input, without checking their fields."""
    budget = ReadBudget()
    for source in sources:
        if source == STDIN:
            yield from parse_file(None, budget, allow_empty=allow_empty)
            continue
        path = Path(source)
        try:
            files = (
                sorted(each for each in path.iterdir() if each.suffix.lower() in SUFFIXES) if is_dir(path) else [path]
            )
        except OSError as error:
            yield _document_error(source, f"cannot be read: {error.strerror}")
            continue
        if not files and not allow_empty:
            yield _document_error(source, f"contains no manifests: no file ends in {', '.join(sorted(SUFFIXES))}")
        for file in files:
            yield from parse_file(file, budget, allow_empty=allow_empty)


def list_manifest_files(paths: Sequence[Path], exclude: Path | None = None) -> list[Path]:
    """Expand directories recursively to their sorted YAML and JSON files, skipping hidden entries and `exclude`.

    A directory or link that cannot be read is returned as is, so that it causes an error instead of appearing empty.
    """
    excluded = exclude.resolve() if exclude else None

    def expand(path: Path, parents: tuple[Path, ...]) -> Iterator[Path]:
        try:
            if not is_dir(path):
                if not parents or not exists(path) or (path.suffix.lower() in SUFFIXES and is_file(path)):
                    yield path
            elif (real := path.resolve()) not in parents and not (parents and excluded in (real, parents[0])):
                for child in sorted(path.iterdir()):
                    if not child.name.startswith("."):
                        yield from expand(child, (*parents, real))
        except OSError:
            yield path

    return [file for path in paths for file in expand(path, ())]


def parse_file(file: Path | None, budget: ReadBudget, *, allow_empty: bool) -> Iterator[Document | DocumentError]:
    """Yield the JSON objects in a file, or in standard input if `file` is None."""
    name = "standard input" if file is None else str(file)
    try:
        data = read_stream(sys.stdin.buffer, name) if file is None else read_bytes(file)
        budget.count_file(name, len(data))
        text = normalize_newlines(decode_text(data, name))
        budget.count_values(name, text)
    except OSError as error:
        yield _document_error(name, f"cannot be read: {error.strerror}")
    else:
        yield from _parse_stream(name, text, budget.yaml, allow_empty)


def _parse_stream(name: str, text: str, budget: YamlBudget, allow_empty: bool) -> Iterator[Document | DocumentError]:
    parts = list(_split_documents(text))
    if not parts and not allow_empty:
        yield _document_error(name, "contains no manifests")
    for number, (line, part) in enumerate(parts, start=1):
        location = f"{name} (document {number})"
        try:
            if (content := _parse(part, budget)) is not None or not allow_empty:
                yield from _extract_manifests(content, location)
        except yaml.MarkedYAMLError as error:
            yield _document_error(location, _format_syntax_error(error, part, line))
        except untrusted.DocumentError as error:
            yield _document_error(location, str(error))
        except (yaml.YAMLError, ValueError, RecursionError) as error:
            yield _document_error(location, f"invalid YAML: {' '.join(str(error).split())}")


def _split_documents(text: str) -> Iterator[tuple[int, str]]:
    """Yield (first line number, text) for each non-empty document in a YAML stream."""
    start, line = 0, 1
    for end, following in [*(each.span() for each in _SEPARATOR.finditer(text)), (len(text), 0)]:
        part = text[start:end]
        if not _EMPTY.fullmatch(part):
            yield line, part
        line += part.count("\n")
        start = following


def _parse(text: str, budget: YamlBudget) -> object:
    """Parse JSON or YAML. JSON is tried first because it allows characters that YAML forbids."""
    if text.lstrip().startswith(("{", "[")):
        try:
            return json.loads(text, object_pairs_hook=_reject_duplicate_keys)
        except json.JSONDecodeError:
            pass  # It may be YAML in flow style.
    budget.check(text)
    return yaml.load(text, Loader=_Loader)


def _extract_manifests(content: object, location: str) -> Iterator[Document | DocumentError]:
    if not isinstance(content, dict):
        yield _document_error(
            location, f"a manifest must be a mapping with apiVersion, kind and metadata, got {describe_type(content)}"
        )
        return
    items = content.get("items")
    if str(content.get("kind")).endswith("List") and isinstance(items, list):
        for number, item in enumerate(items, start=1):
            yield from _extract_manifests(item, f"{location}, item {number}")
        return
    document, errors = Document(location, content), tuple(_validate_json(content, ""))
    yield DocumentError(location, errors, document.display_name) if errors else document


def _validate_manifest(content: dict[str, Any]) -> Iterator[str]:
    for field, pattern, requirement in _TYPE_META_PATTERNS:
        found = content.get(field)
        if not isinstance(found, str) or not pattern.fullmatch(found):
            yield f"{field}: {requirement}, got {found!r}"
    metadata = content.get("metadata")
    if not isinstance(metadata, dict):
        yield f"metadata: must be a mapping with a name, got {metadata!r}"
    elif not isinstance(metadata.get("name"), str) or not metadata["name"]:
        yield f"metadata.name: must be a non-empty string, got {metadata.get('name')!r}"
    elif not isinstance(metadata.get("namespace", ""), str):
        yield f"metadata.namespace: must be a string, got {metadata['namespace']!r}"


def _validate_json(value: object, path: str) -> Iterator[str]:
    """Yield an error for each YAML key or value that JSON cannot represent."""
    if isinstance(value, dict):
        for key, inner in value.items():
            if not isinstance(key, str):
                yield f"{path or 'top level'}: key {key!r} must be a string; put it in quotes"
            else:
                yield from _validate_json(inner, f"{path}.{key}" if path else key)
    elif isinstance(value, list):
        for index, inner in enumerate(value):
            yield from _validate_json(inner, f"{path}[{index}]")
    elif not _is_json_scalar(value):
        yield f"{path}: {value!r} cannot be represented in JSON; put it in quotes"


def _is_json_scalar(value: object) -> bool:
    try:
        return bool(orjson.loads(orjson.dumps(value)) == value)
    except orjson.JSONEncodeError:
        return False


def _document_error(location: str, message: str) -> DocumentError:
    return DocumentError(location, (message,))


def _format_syntax_error(error: yaml.MarkedYAMLError, text: str, first_line: int) -> str:
    mark = error.problem_mark or error.context_mark
    where = f"line {mark.line + first_line}, column {mark.column + 1}: " if mark else ""
    syntax = "" if isinstance(error, yaml.constructor.ConstructorError) else "invalid YAML: "
    line = text.splitlines()[mark.line : mark.line + 1] if mark else []
    tab = any(each[: mark.column + 1].endswith("\t") for each in line) if mark else False
    return f"{syntax}{where}{'indent with spaces, not tabs' if tab else error.problem or error.context}"


def _reject_duplicate_keys(pairs: Sequence[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) < len(pairs):
        names = [name for name, _ in pairs]
        raise ValueError(f"duplicate key {next(name for name in names if names.count(name) > 1)!r}")
    return found


class _Loader(yaml.CSafeLoader):
    """A YAML loader that rejects duplicate keys and keeps timestamps as strings."""

    def construct_mapping(self, node: yaml.MappingNode, deep: bool = False) -> dict[Any, Any]:
        seen = set()
        for key, _ in node.value:
            if isinstance(key, yaml.ScalarNode) and key.tag != "tag:yaml.org,2002:merge":
                if (key.tag, key.value) in seen:
                    raise yaml.constructor.ConstructorError(None, None, f"duplicate key {key.value!r}", key.start_mark)
                seen.add((key.tag, key.value))
        return super().construct_mapping(node, deep)


_Loader.yaml_implicit_resolvers = {
    first: [(tag, pattern) for tag, pattern in resolvers if tag != "tag:yaml.org,2002:timestamp"]
    for first, resolvers in yaml.CSafeLoader.yaml_implicit_resolvers.items()
}
