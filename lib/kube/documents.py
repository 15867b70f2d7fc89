"""Manifest loading from files, directories and standard input, with errors reported per document."""

import errno
import json
import re
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, NamedTuple, override

import orjson
import yaml

from lib.base import untrusted
from lib.base.files import MAX_FILE_BYTES, decode_text, normalize_newlines, read_bytes, read_stream
from lib.base.paths import exists, is_dir, is_file
from lib.base.text import describe_type
from lib.base.untrusted.yaml import KubernetesLoader, YamlBudget
from lib.kube.errors import QUOTING_HINT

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
_NOT_SPACE: Final = re.compile(r"\S")
_MERGE_TAG: Final = "tag:yaml.org,2002:merge"
_STRING_TAG: Final = "tag:yaml.org,2002:str"


class Identity(NamedTuple):
    """What makes two manifests define the same object."""

    group: str
    kind: str
    namespace: str
    name: str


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

    def identity(self, default_namespace: str) -> Identity:
        """Identify the object. The manifest must have an apiVersion, a kind and a name."""
        metadata = self.content["metadata"]
        namespace = metadata.get("namespace") or default_namespace
        return Identity(self.api_version.rpartition("/")[0], self.kind, namespace, metadata["name"])

    @property
    def declared(self) -> dict[str, Any]:
        """The content that matters when two manifests of one object are compared."""
        return self.content | {"metadata": self.content["metadata"] | {"namespace": None}, "status": None}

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

    @override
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
            each.content["metadata"] = _normalize_metadata(each.content["metadata"])
            documents.append(each)
    return documents, errors


def _normalize_metadata(metadata: dict[str, Any]) -> dict[str, Any]:
    """Read nulls as Go does, because templates often leave a key such as `annotations:` without a value."""
    kept = {name: value for name, value in metadata.items() if value is not None and name not in _SERVER_MANAGED_FIELDS}
    if kept.get("namespace") == "":
        del kept["namespace"]
    for name in ("labels", "annotations"):
        if isinstance(kept.get(name), dict):
            kept[name] = {key: "" if text is None else text for key, text in kept[name].items()}
    return kept


def reject_conflicts[D: Document](documents: Sequence[D], namespace: str) -> tuple[list[D], list[DocumentError]]:
    """Replace all manifests of an object with errors if they differ. `namespace` is for manifests that name none.

    Suppose that `www copy.yaml` has an old address and `www.yaml` the current one. Nothing says which is meant.
    """
    definitions: dict[Identity, list[D]] = defaultdict(list)
    for document in documents:
        definitions[document.identity(namespace)].append(document)
    errors, conflicting = [], set()
    for identity, (first, *others) in definitions.items():
        different = next((each for each in others if each.declared != first.declared), None)
        if different is None:
            continue
        conflicting.add(identity)
        for each in (first, *others):
            opponent = different if each.declared == first.declared else first
            message = f"{opponent.location} defines the same object differently, so neither is used; remove one of them"
            errors.append(DocumentError(each.location, (message,), each.display_name))
    return [each for each in documents if each.identity(namespace) not in conflicting], errors


def select_definitions(documents: Sequence[Document], namespace: str) -> tuple[list[Document], list[DocumentError]]:
    """Like `reject_conflicts`, but return only the first of several equal manifests."""
    agreeing, errors = reject_conflicts(documents, namespace)
    first: dict[Identity, Document] = {}
    for document in agreeing:
        first.setdefault(document.identity(namespace), document)
    return list(first.values()), errors


def parse_sources(sources: Iterable[str], *, allow_empty: bool) -> Iterator[Document | DocumentError]:
    """Yield the JSON objects in files, directories or standard input, without checking their fields.

    Parsing is slow, so all files are read and counted first. If they exceed a limit, that is the only result.
    """
    budget = ReadBudget()
    texts: list[tuple[str, str] | DocumentError] = []
    for source in sources:
        files = [None] if source == STDIN else list_manifest_files([Path(source)], recursive=False)
        if not files and not allow_empty:
            suffixes = ", ".join(sorted(SUFFIXES))
            texts.append(_document_error(source, f"contains no manifests: no file ends in {suffixes}"))
        for file in files:
            try:
                texts.append((_name_of(file), _read_text(file, budget)))
            except OSError as error:
                texts.append(failure := _unreadable(file, error))
                if error.errno == errno.EFBIG:
                    yield failure
                    return
    # As in kubectl, a file may be empty beside others. A template that is turned off often leaves only a comment.
    empty: list[str] = []
    for each in texts:
        if isinstance(each, DocumentError):
            yield each
        elif parsed := list(_parse_stream(*each, budget.yaml)):
            yield from parsed
        else:
            empty.append(each[0])
    if len(empty) == len(texts) and not allow_empty:
        yield from (_document_error(name, "contains no manifests") for name in empty)


def list_manifest_files(paths: Sequence[Path], exclude: Path | None = None, *, recursive: bool = True) -> list[Path]:
    """Expand directories to their sorted YAML and JSON files, skipping hidden entries and `exclude`.

    A directory or link that cannot be read is returned as is, so that it causes an error instead of appearing empty.
    """
    excluded = exclude.resolve() if exclude else None

    def expand(path: Path, parents: tuple[Path, ...]) -> Iterator[Path]:
        try:
            if not is_dir(path):
                if not parents or not exists(path) or (path.suffix.lower() in SUFFIXES and is_file(path)):
                    yield path
            elif parents and not recursive:
                return
            elif (real := path.resolve()) not in parents and not (parents and excluded in (real, parents[0])):
                for child in sorted(path.iterdir()):
                    if not child.name.startswith(".") and (recursive or child.suffix.lower() in SUFFIXES):
                        yield from expand(child, (*parents, real))
        except OSError:
            yield path

    return [file for path in paths for file in expand(path, ())]


def parse_file(file: Path, budget: ReadBudget) -> Iterator[Document | DocumentError]:
    """Yield the JSON objects in a file."""
    try:
        text = _read_text(file, budget)
    except OSError as error:
        yield _unreadable(file, error)
    else:
        yield from _parse_stream(str(file), text, budget.yaml)


def _name_of(file: Path | None) -> str:
    return "standard input" if file is None else str(file)


def _read_text(file: Path | None, budget: ReadBudget) -> str:
    """Read and count a file, or standard input if `file` is None. Raises OSError."""
    name = _name_of(file)
    data = read_stream(sys.stdin.buffer, name) if file is None else read_bytes(file)
    budget.count_file(name, len(data))
    text = normalize_newlines(decode_text(data, name))
    budget.count_values(name, text)
    return text


def _unreadable(file: Path | None, error: OSError) -> DocumentError:
    return _document_error(_name_of(file), f"cannot be read: {error.strerror}")


def _parse_stream(name: str, text: str, budget: YamlBudget) -> Iterator[Document | DocumentError]:
    number = 0
    for line, part in _split_documents(text):
        for content in _parse(part, line, budget):
            if content is None:
                continue
            number += 1
            location = f"{name} (document {number})"
            if isinstance(content, _Malformed):
                yield _document_error(location, content.problem)
            else:
                yield from _extract_manifests(content, location)


def _split_documents(text: str) -> Iterator[tuple[int, str]]:
    """Yield (first line number, text) for each non-empty document in a YAML stream."""
    start, line = 0, 1
    for end, following in [*(each.span() for each in _SEPARATOR.finditer(text)), (len(text), 0)]:
        part = text[start:end]
        if not _EMPTY.fullmatch(part):
            yield line, part
        line += part.count("\n")
        start = following


class _Malformed(NamedTuple):
    problem: str


def _parse(text: str, first_line: int, budget: YamlBudget) -> Sequence[object]:
    """Parse JSON values or a YAML document. JSON is tried first because it allows characters that YAML forbids."""
    try:
        if text.lstrip().startswith(("{", "[")) and (values := _parse_json_values(text, first_line)):
            return values
        budget.check(text)
        return [yaml.load(text, Loader=_Loader)]
    except yaml.MarkedYAMLError as error:
        problem = _format_syntax_error(error, text, first_line)
    except untrusted.DocumentError as error:
        problem = str(error)
    except (yaml.YAMLError, ValueError, RecursionError) as error:
        problem = f"invalid YAML: {' '.join(str(error).split())}"
    except LookupError, AttributeError, OverflowError, TypeError:  # PyYAML trusts tags, as in `!!bool x`.
        problem = "invalid YAML: a value does not match its tag"
    return [_Malformed(problem)]


def _parse_json_values(text: str, first_line: int) -> list[object]:
    """Parse a series of JSON values, as `jq` prints them. Return none if the text may be YAML in flow style."""
    decoder = json.JSONDecoder(object_pairs_hook=_reject_duplicate_keys)
    values: list[object] = []
    offset = 0
    while start := _NOT_SPACE.search(text, offset):
        try:
            value, offset = decoder.raw_decode(text, start.start())
        except json.JSONDecodeError as error:
            if not values or (len(values) == 1 and start[0] != "{"):
                return []
            line = error.lineno + first_line - 1
            return [*values, _Malformed(f"invalid JSON: line {line}, column {error.colno}: {error.msg}")]
        values.append(value)
    return values


def _extract_manifests(content: object, location: str) -> Iterator[Document | DocumentError]:
    if not isinstance(content, dict):
        yield _document_error(
            location, f"a manifest must be a mapping with apiVersion, kind and metadata, got {describe_type(content)}"
        )
        return
    kind = str(content.get("kind"))
    if kind.endswith("List") and "items" in content and isinstance(content["items"], list | None):
        # The API server omits the type of the items in a list of one built-in kind, such as a ServiceList.
        implied = {"apiVersion": content.get("apiVersion"), "kind": kind.removesuffix("List")}
        for number, item in enumerate(content["items"] or (), start=1):
            is_untyped = isinstance(item, dict) and implied["kind"] and implied.keys().isdisjoint(item)
            yield from _extract_manifests(implied | item if is_untyped else item, f"{location}, item {number}")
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
        yield f"metadata.name: must be a non-empty string, got {_describe_text(metadata.get('name'))}"
    elif not isinstance(metadata.get("namespace"), str | None):
        yield f"metadata.namespace: must be a string, got {_describe_text(metadata['namespace'])}"


def _describe_text(value: object) -> str:
    """Show what a text field has instead of text."""
    return f"{value!r}; {QUOTING_HINT}" if isinstance(value, int | float) else repr(value)


def _validate_json(value: object, path: str) -> Iterator[str]:
    """Yield an error for each YAML value that JSON cannot represent."""
    if isinstance(value, dict):
        for key, inner in value.items():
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
    before = "".join(line)[: mark.column + 1] if mark else ""
    if before.endswith("\t"):
        return f"{syntax}{where}indent with spaces, not tabs"
    if "".join(line).startswith("```"):
        return f"{syntax}{where}remove the ``` lines that were copied with the manifest"
    hint = "; the document has no-break spaces, so replace them with plain ones" if syntax and "\u00a0" in text else ""
    return f"{syntax}{where}{error.problem or error.context}{hint}"


def _reject_duplicate_keys(pairs: Sequence[tuple[str, Any]]) -> dict[str, Any]:
    found = dict(pairs)
    if len(found) < len(pairs):
        names = [name for name, _ in pairs]
        raise ValueError(f"duplicate key {next(name for name in names if names.count(name) > 1)!r}")
    return found


class _Loader(KubernetesLoader):
    """A YAML loader that rejects the keys that kubectl would silently drop or rewrite."""

    @override
    def flatten_mapping(self, node: yaml.MappingNode) -> None:
        """Replace the merge keys of a mapping. As in kubectl, a merge also overrides the keys before it."""
        pairs: dict[str, tuple[yaml.Node, yaml.Node]] = {}
        written: set[str] = set()
        for key, value in node.value:
            if key.tag == _MERGE_TAG:
                for source in reversed(value.value) if isinstance(value, yaml.SequenceNode) else [value]:
                    if not isinstance(source, yaml.MappingNode):
                        raise _construction_error("<< must be followed by a mapping or a list of mappings", source)
                    self.flatten_mapping(source)
                    pairs.update((pair[0].value, pair) for pair in source.value)
                continue
            text_key = key if key.tag == _STRING_TAG else self._to_text_key(key)
            if text_key.value in written:
                raise _construction_error(f"duplicate key {key.value!r}", key)
            written.add(text_key.value)
            pairs[text_key.value] = text_key, value
        node.value = list(pairs.values())

    def _to_text_key(self, key: yaml.Node) -> yaml.Node:
        """Accept a key such as `404`. kubectl would turn `010` into "8", and `on` into "true"."""
        if not isinstance(key, yaml.ScalarNode):
            raise _construction_error("a key must be a string; put it in quotes", key)
        value = self.construct_object(key)
        if value is None or key.value != (json.dumps(value) if isinstance(value, int | float) else value):
            raise _construction_error(f"key {key.value} must be a string; put it in quotes", key)
        return yaml.ScalarNode(_STRING_TAG, key.value)


def _construction_error(problem: str, node: yaml.Node) -> yaml.YAMLError:
    return yaml.constructor.ConstructorError(None, None, problem, node.start_mark)
