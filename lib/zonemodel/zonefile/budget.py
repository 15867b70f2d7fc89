"""The limits of one read of zone files, over all the files that they include and the records that they generate.

Eight short files that each include the next one 20 times stand for billions of records. Parsing even a permitted number
of records takes minutes, so counting them while parsing would refuse too late. A read therefore first measures its text
and follows the directives in it. Each file is read and measured once, however often it is included.
"""

import errno
import re
import stat
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from itertools import islice
from pathlib import Path
from typing import Final

import dns.exception
import dns.tokenizer

from lib.base import files
from lib.base.paths import exists
from lib.zonemodel.zonefile.generate import MAX_GENERATED, GenerateError, estimate_length, parse_directive
from lib.zonemodel.zonefile.reader import MAX_ENTRY_CHARS, MAX_INCLUDE_DEPTH, Location, ZoneFileError, decode_zone_text

DISABLED_PREFIX: Final = "; disabled: "
"""The start of a comment that holds a disabled record. An import parses that record, so it counts like the others."""

_DIRECTIVE: Final = re.compile(r"\$((?i:INCLUDE|GENERATE))\b.*")
_DIRECTIVE_BYTES: Final = re.compile(rb"\$(?i:INCLUDE|GENERATE)")
_GENERATED_DIRECTIVE: Final = re.compile(r"[$\\]\$(INCLUDE|GENERATE)\s", re.IGNORECASE)
_WORDS: Final = r'[^\n;"()\\]++|\\.|"(?:[^\n"\\]++|\\.)*+"|;.*+'
_ENTRY: Final = re.compile(rf"^(?![ \t]*+(?:;|$))(?:{_WORDS}|\((?:{_WORDS}|\n)*+\))*+.*", re.MULTILINE)
"""A line that is neither blank nor a comment, with the further lines in its parentheses."""
_LONG_LINE: Final = re.compile(rf"^.{{{MAX_ENTRY_CHARS + 1}}}", re.MULTILINE)
_INCLUDE_LINE: Final = re.compile(r"^\$INCLUDE\b", re.MULTILINE | re.IGNORECASE)
_PLAIN_WORD: Final = re.compile(r"[ \t]+([\w./-]+)(?=[ \t\n])", re.ASCII)
_CHUNK_BYTES: Final = 2**16


class Unit(Enum):
    BYTES = "bytes"
    FILES = "files and includes"
    LINES = "lines"
    RECORDS = "records"
    GENERATED = "records from $GENERATE"
    VALUES = "YAML or JSON values"


type Size = Counter[Unit]


class LimitError(ZoneFileError):
    """A read exceeds one of its limits."""


@dataclass(frozen=True, slots=True)
class ReadLimits:
    """The most that one `subject` can have. A unit that is not listed has no limit, and need not be counted."""

    subject: str
    most: Mapping[Unit, int]
    fix: str

    def check(self, size: Size, location: Location) -> None:
        for unit, most in self.most.items():
            if size[unit] > most:
                raise self.error(unit, location)

    def error(self, unit: Unit, location: Location) -> LimitError:
        most = self.most[unit]
        amount = f"{most // 2**20:,} MiB" if unit is Unit.BYTES else f"{most:,} {unit.value}"
        return LimitError(location.file, location.line, f"{self.subject} exceeds the limit of {amount}; {self.fix}")

    def count(self, unit: Unit, items: Iterator[object]) -> int:
        """Count items, but only until they exceed the limit."""
        return sum(1 for _ in islice(items, self.most[unit] + 1)) if unit in self.most else 0


SERVER_LIMITS: Final = ReadLimits(
    "the zone",
    {Unit.FILES: 100_000, Unit.GENERATED: 4_000_000, Unit.BYTES: 2 * 2**30},
    "check its $INCLUDE and $GENERATE lines, or split it into several zones",
)
"""For the zone files that an operator maintains. The name server loads millions of plain records in seconds."""


class ReadBudget:
    """The files of one read, and what they have used of its limits. Every method can raise LimitError."""

    def __init__(self, limits: ReadLimits) -> None:
        self.limits = limits
        self._reserved: Size = Counter()
        self._loaded: Size = Counter()
        self._contents: dict[Path, bytes] = {}  # A pipe can be read only once.
        self._sizes: dict[tuple[Path, int], Size] = {}

    def read_bytes(self, path: Path) -> bytes:
        """Raises OSError."""
        if path not in self._contents:
            location = Location(str(path), 1)
            try:
                content = self._load(path, self.limits.most[Unit.BYTES] - self._loaded[Unit.BYTES])
            except OSError as error:
                if error.errno == errno.EFBIG:
                    raise self.limits.error(Unit.BYTES, location) from error
                raise
            self._loaded += {Unit.BYTES: len(content), Unit.FILES: 1}
            self.limits.check(self._loaded, location)
            self._contents[path] = content
        return self._contents[path]

    def _load(self, path: Path, limit_bytes: int) -> bytes:
        return files.read_bytes(path, limit_bytes)

    def read_text(self, path: Path) -> str:
        """Raises OSError."""
        return decode_zone_text(self.read_bytes(path), str(path))

    def find_include(self, directory: Path, name: str) -> Path:
        """Return the file that $INCLUDE names in a file of `directory`. Raises OSError.

        For Knot, a relative path starts at the including file. For BIND and NSD, it starts at their working directory.
        """
        for path in (directory / name, Path(name)):
            if exists(path):
                return path
        places = "" if Path(name).is_absolute() else f" in {directory} or in the working directory"
        raise FileNotFoundError(errno.ENOENT, f"No such file or directory{places}", name)

    def read_zone(self, path: Path) -> str:
        """Like `read_text`, but raises ZoneFileError."""
        try:
            return self.read_text(path)
        except OSError as error:
            raise Location(str(path), 1).unreadable(path, error) from error

    def reserve(self, size: Size, name: str) -> None:
        self._reserved += size
        self.limits.check(self._reserved, Location(name, 1))

    def reserve_zone(self, text: str, name: str, directory: Path | None) -> None:
        """Count master file text before it is parsed. `directory` is the base for $INCLUDE, if that is allowed."""
        self.reserve(self._measure_text(text, name, directory, 0), name)

    def reserve_zone_file(self, path: Path) -> None:
        """Count a master file. If the file or a directive is invalid, it is left for the parser to report."""
        self.reserve(self._measure_file(path, 0), str(path))

    def _measure_file(self, path: Path, depth: int) -> Size:
        if (path, depth) not in self._sizes:
            size = Counter({Unit.FILES: 1})
            try:
                if Unit.RECORDS not in self.limits.most and is_plain_file(path):
                    size[Unit.BYTES] = path.stat().st_size
                else:
                    size += self._measure_text(self.read_text(path), str(path), path.parent, depth)
            except OSError:
                pass
            self._sizes[path, depth] = size
        return self._sizes[path, depth]

    def _measure_text(self, text: str, name: str, directory: Path | None, depth: int) -> Size:
        text = text.replace("\r", "\n")
        size = Counter({Unit.BYTES: len(text), Unit.RECORDS: 0})
        if Unit.LINES in self.limits.most:
            size[Unit.LINES] = text.count("\n")
            self.limits.check(size, Location(name, 1))
        if long_line := _LONG_LINE.search(text):
            raise _entry_error(text, long_line.start(), name)
        size[Unit.RECORDS] = self.limits.count(Unit.RECORDS, _find_entries(text, name))
        size[Unit.RECORDS] += text.count(f"\n{DISABLED_PREFIX}")
        # Looking up a file is slow, so first count the directives alone.
        includes = self.limits.count(Unit.FILES, _INCLUDE_LINE.finditer(text))
        self.limits.check(size + Counter({Unit.FILES: includes}), Location(name, 1))
        included: dict[str, Size] = {}
        line, counted = 1, 0
        for match in _DIRECTIVE.finditer(text):
            start = match.start()
            if text[text.rfind("\n", 0, start) + 1 : start].strip("() \t"):
                continue
            line, counted = line + text.count("\n", counted, start), start
            location = Location(name, line)
            if match[1].upper() == "GENERATE":
                size += _measure_generated(match[0], location)
            elif directory is not None and depth < MAX_INCLUDE_DEPTH and (file := _read_word(text, match.end(1))):
                if file not in included:
                    included[file] = Counter({Unit.FILES: 1})
                    with suppress(OSError):
                        included[file] = self._measure_file(self.find_include(directory, file), depth + 1)
                size.update(included[file])
            self.limits.check(size, location)
        return size


def is_plain_file(path: Path) -> bool:
    """Return whether a regular file within SERVER_LIMITS certainly has no $INCLUDE or $GENERATE. Raises OSError.

    The size of such a file is all that there is to measure. This check takes a small part of the time that the name
    server needs to load the file, and no memory.
    """
    status = path.stat()
    if not stat.S_ISREG(status.st_mode) or status.st_size > SERVER_LIMITS.most[Unit.BYTES]:
        return False
    with path.open("rb", buffering=0) as file:
        window = b""
        while chunk := file.read(_CHUNK_BYTES):
            window = window[-len("$GENERATE") :] + chunk
            may_be_utf16 = b"\0" in window
            if may_be_utf16 or (b"$" in window and _DIRECTIVE_BYTES.search(window)):
                return False
    return True


def _find_entries(text: str, name: str) -> Iterator[re.Match[str]]:
    for entry in _ENTRY.finditer(text):
        if entry.end() - entry.start() > MAX_ENTRY_CHARS:
            raise _entry_error(text, entry.start(), name)
        yield entry


def _entry_error(text: str, offset: int, name: str) -> LimitError:
    problem = f"the line exceeds the limit of {MAX_ENTRY_CHARS // 2**20} MiB, including any lines in its parentheses"
    return LimitError(name, text.count("\n", 0, offset) + 1, f"{problem}; split the data into several records")


def _measure_generated(line: str, location: Location) -> Size:
    try:
        numbers, template = parse_directive(line)
    except GenerateError:
        return Counter()
    if _GENERATED_DIRECTIVE.match(template):
        problem = f"$GENERATE can produce only records, up to its limit of {MAX_GENERATED:,}, and no directives"
        raise LimitError(location.file, location.line, f"{problem}; write each directive on a line of its own")
    count = len(numbers)
    length = count * estimate_length(template, numbers[-1])
    return Counter({Unit.RECORDS: count - 1, Unit.GENERATED: count, Unit.BYTES: length})


def _read_word(text: str, offset: int) -> str:
    """Return the next word as the parser will read it, or empty text if that fails."""
    if plain := _PLAIN_WORD.match(text, offset):
        return plain[1]
    try:
        word = dns.tokenizer.Tokenizer(_TextFrom(text, offset)).get_string()
    except dns.exception.DNSException:
        return ""
    return "" if "\0" in word else word


@dataclass(slots=True)
class _TextFrom:
    """A stream of the text after `offset`. A StringIO would copy all of it."""

    text: str
    offset: int

    def read(self, count: int) -> str:
        self.offset += count
        return self.text[self.offset - count : self.offset]
