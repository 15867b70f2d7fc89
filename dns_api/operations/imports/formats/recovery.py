"""Parsing of a master file that has invalid entries, or only some of a zone's records.

A name server refuses such a file. An import keeps the valid records and reports the others, unless an invalid entry
could change the meaning of those after it.
"""

import copy
import io
import re
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from difflib import get_close_matches
from itertools import accumulate
from pathlib import Path
from typing import Final, override

import dns.exception
import dns.name
import dns.rdatatype

from lib.zonemodel.name import WireName, is_within
from lib.zonemodel.presentation import format_name
from lib.zonemodel.rdtype import SOA
from lib.zonemodel.records import MAX_TTL_S
from lib.zonemodel.rrset import ZoneData
from lib.zonemodel.zonefile.codec import SINGLETON_TYPES, RRsets, add_record, build_zone, find_apex
from lib.zonemodel.zonefile.reader import (
    TIME_STAMP,
    EntryTokenizer,
    IncludedFiles,
    Location,
    ParsedRecord,
    TtlState,
    ZoneFileError,
    ZoneReader,
    parse_origin,
    parse_ttl,
)

UNSTATED_TTL_S: Final = MAX_TTL_S + 1
"""Marks a record of a fragment that has no TTL. No text can state this TTL, and any stated TTL in the set is lower."""
_SOA_WORDS: Final = 8

_BALANCED_QUOTES: Final = re.compile(r'(?:\\.?|[^";]|"(?:\\.|[^"])*+")*+(?:;.*)?')


@dataclass(frozen=True, slots=True)
class UnparsedRecord:
    """A skipped entry. `owner` is None if it has no valid one. `origin` completes relative names in `fields`."""

    owner: WireName | None
    type: str
    error: ZoneFileError
    ttl_s: int | None = None
    fields: tuple[str, ...] = ()
    origin: dns.name.Name | None = None
    comment: str = ""


def parse_whole_zone(
    text: str,
    origin: str | None,
    name: str,
    unparsed: list[UnparsedRecord],
    directory: Path | None = None,
    files: IncludedFiles | None = None,
) -> ZoneData:
    """Parse a master file, and append the entries that are safe to skip to `unparsed`. Raises ZoneFileError.

    Those entries can include the SOA record.
    """
    apex = None if origin is None else parse_origin(origin, Location(name, 1))
    warnings: list[str] = []
    sets = _RecoveringReader(text, name, apex, directory, files=files).read_sets(unparsed, warnings)
    explicit_origin = None if apex is None else WireName(apex.to_digestable())
    wire_apex = _recover_apex(sets, explicit_origin, unparsed)
    wire_apex = wire_apex or find_apex(sets, explicit_origin, Location(name, text.count("\n") + 1))
    return build_zone(sets, wire_apex, warnings)


def parse_fragment(
    text: str,
    origin: str,
    name: str,
    unparsed: list[UnparsedRecord],
    directory: Path | None = None,
    files: IncludedFiles | None = None,
) -> ZoneData:
    """Parse some records of the zone `origin` like `parse_whole_zone`, but require neither an SOA record nor TTLs.

    If neither a record set's lines nor a $TTL directive give it a TTL, the record set gets UNSTATED_TTL_S.
    """
    apex = parse_origin(origin, Location(name, 1))
    warnings: list[str] = []
    reader = _FragmentReader(text, name, apex, directory, files=files, ttl=TtlState(default_s=UNSTATED_TTL_S))
    return build_zone(reader.read_sets(unparsed, warnings), WireName(apex.to_digestable()), warnings)


def locate_records(
    text: str, origin: str, path: Path, files: IncludedFiles
) -> Iterator[tuple[WireName, str, Location]]:
    """Yield the owner, the type and the line of each entry of a master file, as far as the file can be read."""
    unparsed: list[UnparsedRecord] = []
    with suppress(ZoneFileError):
        apex = parse_origin(origin, Location(str(path), 1))
        reader = _FragmentReader(text, str(path), apex, path.parent, files=files, ttl=TtlState(default_s=0))
        for record in reader.read_records(unparsed):
            yield record.owner, dns.rdatatype.to_text(dns.rdatatype.RdataType.make(record.rdtype)), record.location
    yield from ((each.owner, each.type, Location(each.error.file, each.error.line)) for each in unparsed if each.owner)


class _RecoveringReader(ZoneReader):
    def read_records(self, unparsed: list[UnparsedRecord]) -> Iterator[ParsedRecord]:
        self._unparsed = unparsed
        self._apex = self._origin
        return self.records()

    def read_sets(self, unparsed: list[UnparsedRecord], warnings: list[str]) -> RRsets:
        sets: RRsets = {}
        for record in self.read_records(unparsed):
            try:
                add_record(sets, record, warnings)
            except ZoneFileError as error:
                unparsed.append(UnparsedRecord(record.owner, SINGLETON_TYPES[record.rdtype], error))
        return sets

    @override
    def _open(self, text: str, name: str, origin: dns.name.Name | None, directory: Path | None) -> None:
        super()._open(text, name, origin, directory)
        self._rejoined: tuple[io.StringIO, list[int]] | None = None

    @override
    def _parse_new_origin(self) -> dns.name.Name:
        """Take `$ORIGIN example.com`, which lacks its dot, for a full name if it cannot be meant as a relative one."""
        name = self._tokens.get_name(None)
        full = name.derelativize(dns.name.root)
        if self._origin is None or (self._apex and self._may_repair_origin() and full.is_subdomain(self._apex)):
            return full
        return name.derelativize(self._origin)

    def _may_repair_origin(self) -> bool:
        """Later in a whole file, its name server has appended the domain again. `find_lost_dots` reports those names."""
        return self._owner is None

    @override
    def _begin_entry(self) -> None:
        self._start = copy.copy(self._tokens), self._tokens.file.tell()

    @override
    def _reject_entry(self, error: ZoneFileError) -> None:
        """Report the current entry as unparsed. Raise `error` if later entries could then be misread."""
        # Rewind, because the failed parser may have read past the end of the entry.
        self._tokens, offset = self._start
        self._tokens.file.seek(offset)
        number = self._tokens.line_number
        line = self._line(number)
        first = "".join(line.upper().split()[:1])
        if first.startswith("$") and get_close_matches(first[:8], ("$ORIGIN", "$TTL", "$INCLUDE")):
            raise error
        try:
            words, is_usable = [token.value for token in self._tokens.get_remaining()], True
            self._tokens.get_eol_as_token()
        except dns.exception.DNSException:
            self._skip_line(number, error)
            words, is_usable = line.partition(";")[0].split(), False
        if line.startswith("$"):
            self._unparsed.append(UnparsedRecord(None, first, error))
            return
        has_owner = line[0] not in " \t"
        if has_owner:
            words = words[1:]
        words = [each for each in words if not TIME_STAMP.fullmatch(each)]
        location = Location(self._name, number)
        ttl_s, is_ttl_valid = self._pop_ttl_and_class(words, location)
        kind = words[0].upper() if words else "record"
        if kind == "SOA" and ttl_s is None and is_ttl_valid and len(words) == _SOA_WORDS:
            with suppress(ZoneFileError):  # Its minimum is the file's default TTL, even if another field is invalid.
                self._ttl.default_s = parse_ttl(words[-1], location)
        fields = tuple(words[1:]) if is_usable and is_ttl_valid else ()
        owner = None if self._owner is None else WireName(self._owner.to_digestable())
        self._unparsed.append(UnparsedRecord(owner, kind, error, ttl_s, fields, self._origin, self._tokens.comment))

    def _pop_ttl_and_class(self, words: list[str], location: Location) -> tuple[int | None, bool]:
        """Remove the words before a skipped record's type. Return its TTL and whether every stated TTL was valid."""
        ttl_s, is_valid = self._ttl.implied_s, True
        while words and (words[0].upper() == "IN" or words[0][:1].isdigit()):
            word = words.pop(0)
            if word.upper() == "IN":
                continue
            ttl_s = None
            precedes_class_or_type = bool(words) and words[0][:1].isalpha()
            if precedes_class_or_type:
                with suppress(ZoneFileError):
                    ttl_s = parse_ttl(word, location)
            if ttl_s is None:
                is_valid = False
            # Without $TTL, later records inherit this TTL. If it is invalid, they must not get an older one.
            self._ttl.last_s = ttl_s
        return ttl_s, is_valid

    def _skip_line(self, number: int, error: ZoneFileError) -> None:
        """Resume after a line that cannot be tokenized. Raise `error` if its entry could continue on later lines."""
        line = self._line(number)
        continues = line.endswith("\\") or line.count("(") > line.count(")") or self._tokens.line_number > number + 1
        if continues or not (
            _BALANCED_QUOTES.fullmatch(line) or _BALANCED_QUOTES.fullmatch(self._find_quoted_after(number))
        ):
            raise error
        if line[0] in '")':
            self._owner = None
        file, ends = self._rejoined = self._rejoined or self._rejoin_lines()
        file.seek(ends[number - 1])
        self._tokens = EntryTokenizer(file, self._name)
        self._tokens.line_number = number + 1

    def _rejoin_lines(self) -> tuple[io.StringIO, list[int]]:
        """Return the text with uniform line ends, and the offset after each line."""
        return io.StringIO("\n".join(self._lines)), list(accumulate(len(line) + 1 for line in self._lines))

    def _find_quoted_after(self, number: int) -> str:
        """Return the next line that has a quotation mark, or an empty one."""
        later = (self._lines[index] for index in range(number, len(self._lines)))
        return next((line for line in later if '"' in line), "")


class _FragmentReader(_RecoveringReader):
    @override
    def _may_repair_origin(self) -> bool:
        return True  # No name server has read these lines.


def _recover_apex(sets: RRsets, explicit_origin: WireName | None, unparsed: list[UnparsedRecord]) -> WireName | None:
    """Find the apex despite invalid SOA records, and move the SOA records at other names from `sets` to `unparsed`.

    Returns None if the apex is ambiguous, which `find_apex` then reports.

    Raises:
        ZoneFileError: An invalid record is the likely reason why there is no usable SOA record.
    """
    valid_owners = [owner for owner, rdtype in sets if rdtype == SOA]
    invalid_soas = [each for each in unparsed if each.type == "SOA"]
    owners = valid_owners + _presumed_owners(invalid_soas, explicit_origin)

    apex = explicit_origin or _topmost(owners)
    if apex is not None and apex in owners:
        misplaced = [owner for owner in valid_owners if owner != apex]
        for owner in misplaced:
            error = sets.pop((owner, SOA)).location.error(f"an SOA record must be at the origin {format_name(apex)}")
            unparsed.append(UnparsedRecord(owner, "SOA", error))
        return apex

    # "The zone has no SOA record" would hide the real mistake. If nothing was parsed, any error can be the cause.
    causes = invalid_soas if sets else unparsed
    if causes and not valid_owners:
        raise causes[0].error
    return None


def _presumed_owners(records: list[UnparsedRecord], origin: WireName | None) -> list[WireName]:
    """Return the owners of invalid records. If even the owner is unreadable, assume that it is the origin."""
    owners = (record.owner or origin for record in records)
    return [owner for owner in owners if owner is not None]


def _topmost(names: list[WireName]) -> WireName | None:
    """Return the name that all the others are at or below, if there is one."""
    for top in names:
        if all(is_within(each, top) for each in names):
            return top
    return None
