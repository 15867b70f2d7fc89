"""The files of one import: which of them may be read, in which syntax they are, and how large they can be together.

A reader calls `reserve_files` with all its files before it converts the first, so that too large an import is refused
at once.
"""

import errno
import os
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import contextmanager, suppress
from enum import Enum, auto
from functools import partial
from itertools import islice
from pathlib import Path
from typing import Any, BinaryIO, Final, override

import yaml

from dns_api.operations.change.builder import ZoneImportError
from dns_api.operations.imports.formats.documents import compose_yaml, construct_yaml, load_json, measure_yaml
from dns_api.operations.imports.formats.master_file import is_fragment
from dns_api.operations.imports.formats.scope import ALLOW_FLAG, ReadScope
from dns_api.operations.imports.formats.unsupported import UNBOUND_DATA
from lib.base.files import decode_text, read_stream
from lib.base.paths import exists
from lib.base.untrusted import DocumentError, count_encoded_values
from lib.base.untrusted.yaml import YamlBudget
from lib.zonemodel.zonefile.budget import LimitError, ReadBudget, ReadLimits, Size, Unit
from lib.zonemodel.zonefile.reader import MAX_INCLUDE_DEPTH, Location

IMPORT_LIMITS: Final = ReadLimits(
    "the import",
    {Unit.FILES: 100_000, Unit.RECORDS: 500_000, Unit.LINES: 5_000_000, Unit.VALUES: 2_000_000, Unit.BYTES: 64 * 2**20},
    "check what the files include or generate, or import them in smaller parts",
)
STANDARD_INPUT: Final = "standard input"
PIPED: Final = Path(STANDARD_INPUT)
"""As a path, this name makes the working directory the base for the files that piped documents name."""

YAML_SUFFIXES: Final = (".yaml", ".yml")
_YAML_START: Final = re.compile(r"^(---|kind: dns#resourceRecordSet|ResourceRecordSets:)\s*$", re.MULTILINE)
_YAML_FIRST_LINE: Final = re.compile(r"(?:\s*+#.*\n)*+\s*+(?:[-?]\s|[^\s;]*:(?:\s|$))")
"""A list item or a key, after any comments. No record of a zone file starts like that."""
_JSON_START: Final = re.compile(r"^(\[\s*\{|\{)", re.MULTILINE)
_YAML_VALUE: Final = re.compile(r"[-:?]\s|[,\[{]")
"""Every list item and map entry has one of these marks. Counting them is much faster than parsing."""


class Syntax(Enum):
    MASTER_FILE = auto()
    YAML = auto()
    JSON = auto()


class InputFiles(ReadBudget):
    """The files of one import. Every method can raise LimitError. `stream` has the content of PIPED."""

    def __init__(self, scope: ReadScope, stream: BinaryIO | None = None) -> None:
        super().__init__(IMPORT_LIMITS)
        self.scope, self._stream = scope, stream
        self._aliases = YamlBudget()
        self._listings: dict[Path, list[Path]] = {}
        self._listed: Size = Counter()
        self._yaml_texts: dict[Path, str] = {}
        self._yaml_marks: Size = Counter()
        self._nodes: dict[tuple[Path, int], list[yaml.Node]] = {}
        self._node_sizes: dict[yaml.Node, tuple[int, int]] = {}

    @override
    def _load(self, path: Path, limit_bytes: int) -> bytes:
        if path == PIPED and self._stream is not None:
            return read_stream(self._stream, STANDARD_INPUT, limit_bytes)
        self.scope.require(path)
        return super()._load(path, limit_bytes)

    @override
    def find_include(self, directory: Path, name: str) -> Path:
        """Return the file that $INCLUDE names in a file of `directory`. Raises OSError.

        For Knot, a relative path starts at the including file. For BIND and NSD, it starts at their own directory,
        which may be the working directory or one that the user has named. Only files in the scope are considered.
        """
        beside = directory / name
        if Path(name).is_absolute():
            return beside
        found: dict[Path, Path] = {}
        for path in (beside, Path(name), *(root / name for root in self.scope.roots)):
            if self.scope.contains(path) and exists(path):
                found.setdefault(path.resolve(), path)
        if len(found) > 1:
            problem = f"it can mean {' or '.join(map(str, found))}; write the full path in $INCLUDE"
            raise OSError(errno.EINVAL, problem, name)
        if found:
            return next(iter(found.values()))
        self.scope.require(beside)
        problem = f"No such file or directory in {directory}"
        fix = f"if the path starts at the name server's directory, name that with {ALLOW_FLAG} PATH"
        raise FileNotFoundError(errno.ENOENT, f"{problem}; {fix}", name)

    def list_directory(self, directory: Path, suffix: str = "") -> list[Path]:
        """Return the entries that end with `suffix`, in order. Raises OSError."""
        if directory not in self._listings:
            with os.scandir(directory) as entries:
                names = [each.name for each in islice(entries, self.limits.most[Unit.FILES] + 1)]
            self._listed[Unit.FILES] += len(names)
            self.limits.check(self._listed, Location(str(directory), 1))
            self._listings[directory] = [directory / each for each in sorted(names)]
        return [each for each in self._listings[directory] if each.name.endswith(suffix)]

    def find_syntax(self, path: Path) -> Syntax:
        """Recognize the syntax from the content. Raises ZoneFileError if the file cannot be read."""
        text = self.read_zone(path)
        if path.suffix.lower() in YAML_SUFFIXES or _YAML_START.search(text):
            return Syntax.YAML
        if _JSON_START.search(text):
            return Syntax.JSON
        # Unbound's configuration only resembles YAML. The reader of master files names that format in its error.
        is_yaml = _YAML_FIRST_LINE.match(text) and is_fragment(text) and not UNBOUND_DATA.search(text)
        return Syntax.YAML if is_yaml else Syntax.MASTER_FILE

    def reserve_files(self, files: Iterable[tuple[Path, Syntax]]) -> None:
        """Count each use of a file, with all that it includes. An invalid file is reported later, when it is read."""
        yaml_paths = []
        for path, syntax in files:
            with suppress(OSError):
                if syntax is Syntax.YAML:
                    self._read_yaml_text(path)
                    yaml_paths.append(path)
                elif syntax is Syntax.JSON:
                    content = self.read_text(path).encode()
                    self.reserve(
                        Counter({Unit.BYTES: len(content), Unit.VALUES: count_encoded_values(content)}), str(path)
                    )
                else:
                    self.reserve_zone_file(path)
        # Aliases and includes can be measured only after parsing, which is slow, so that comes last.
        for path in yaml_paths:
            with suppress(ZoneImportError), _translate_errors(path):
                self.reserve(self._measure_yaml(path), str(path))

    def load_json(self, path: Path) -> list[Any]:
        """Return the documents in a file. Raises ZoneImportError."""
        with _translate_errors(path):
            text = decode_text(self.read_bytes(path), str(path))
        start = _JSON_START.search(text)  # DNSControl prints its warnings first.
        return load_json(text[start.start() if start else 0 :], str(path))

    def load_yaml(self, path: Path) -> list[Any]:
        """Return the documents that are not blank, with octoDNS's `!include` resolved. Raises ZoneImportError."""
        with _translate_errors(path):
            self.limits.check(self._measure_yaml(path), Location(str(path), 1))
            return construct_yaml(self._compose(path, 0))

    def locate_keys(self, path: Path) -> dict[str, Location]:
        """Return the line of each top-level key of a YAML file that `load_yaml` has read."""
        mappings = (each for each in self._compose(path, 0) if isinstance(each, yaml.MappingNode))
        keys = (key for each in mappings for key, _ in each.value)
        return {str(key.value): Location(str(path), key.start_mark.line + 1) for key in keys}

    def _read_yaml_text(self, path: Path) -> str:
        if path not in self._yaml_texts:
            text = decode_text(self.read_bytes(path), str(path))
            self._yaml_marks[Unit.VALUES] += self.limits.count(Unit.VALUES, _YAML_VALUE.finditer(text))
            self.limits.check(self._yaml_marks, Location(str(path), 1))
            self._yaml_texts[path] = text
        return self._yaml_texts[path]

    def _measure_yaml(self, path: Path) -> Size:
        size = Counter({Unit.FILES: 1})
        for node in self._compose(path, 0):
            values, chars = measure_yaml(node, self._node_sizes)
            size += {Unit.VALUES: values, Unit.BYTES: chars}
        return size

    def _compose(self, path: Path, depth: int) -> list[yaml.Node]:
        if depth > MAX_INCLUDE_DEPTH:
            raise yaml.YAMLError(f"!include is nested more than {MAX_INCLUDE_DEPTH} levels deep")
        if (path, depth) not in self._nodes:
            text = self._read_yaml_text(path)
            try:
                self._aliases.check(text)
            except DocumentError as error:
                raise LimitError(str(path), 1, f"the file {error}") from error
            self._nodes[path, depth] = compose_yaml(text, str(path), partial(self._include, path.parent, depth + 1))
        return self._nodes[path, depth]

    def _include(self, directory: Path, depth: int, name: str) -> yaml.Node:
        included = self._compose(directory / name, depth)
        if len(included) != 1:
            raise yaml.YAMLError(f"the included file {name} must contain one document")
        return included[0]


@contextmanager
def _translate_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        included = f"{error.filename}: " if error.filename not in (None, str(path)) else ""
        raise ZoneImportError(f"cannot read {path}: {included}{error.strerror or error}") from error
    except (RecursionError, yaml.YAMLError) as error:
        raise ZoneImportError(f"cannot read {path}: {' '.join(str(error).split())}") from error
