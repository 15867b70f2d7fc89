"""Reading the zone files, octoDNS files and manifests in a directory tree.

A sync deletes the records that leave the directory, so skipping a file by mistake would delete its records. A file
that may have records is therefore either read or reported as an error.
"""

import re
import textwrap
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Final

from controllers.api.group import GROUP
from controllers.providers.shared.source_zone import SourceZone
from dns_api.operations.change.builder import ZoneImportError
from dns_api.operations.imports.formats import octodns
from dns_api.operations.imports.formats.input_files import YAML_SUFFIXES, InputFiles, Syntax
from dns_api.operations.imports.formats.master_file import is_fragment, read_fragment
from dns_api.operations.imports.formats.octodns_config import Configuration, is_configuration
from dns_api.operations.imports.formats.recovery import locate_records
from dns_api.operations.imports.formats.scope import ReadScope
from dns_api.operations.imports.formats.sources import NOT_A_ZONE, SourceReader, origin_from_file_name
from dns_api.operations.imports.formats.unsupported import has_mostly_entries
from dns_api.operations.output.errors import CommandError
from lib.base.files import decode_text
from lib.base.paths import is_dir
from lib.kube.documents import Document, ReadBudget, parse_file, prepare_for_apply
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.model import name_text
from lib.zonemodel.zonefile.budget import LimitError
from lib.zonemodel.zonefile.reader import Location

ZONE_LINE: Final = "dns-api-zone:"
_ZONE_LINE: Final = re.compile(rf"^[ \t]*[;#][ \t]*{ZONE_LINE}[ \t]*(\S*)", re.MULTILINE | re.IGNORECASE)
_ORIGIN: Final = re.compile(r"^\$ORIGIN[ \t]+([^\s;]+)", re.MULTILINE | re.IGNORECASE)
_NO_RECORDS: Final = re.compile(r"(?:\s++|(?:;(?! disabled:)|\$ORIGIN[ \t]|\$TTL[ \t])[^\n]*+)*+", re.IGNORECASE)
_ZONE_FILE_NAME: Final = re.compile(r"^db\.|\.(zone|db)$", re.IGNORECASE)
_MANIFEST: Final = re.compile(
    r"""(?:^|[{,])[ \t-]*["']?(?:apiVersion["']?\s*:|kind["']?\s*:\s*["']?(?:RecordSet|Zone))""", re.MULTILINE
)
_TYPES: Final = "|".join([*RecordType, "ALIAS", "SPF", r"\w+Provider/\w+"])
_RECORD_TYPE: Final = re.compile(rf"""\bt\w*["']?:[ \t]*["']?(?:{_TYPES})["']?[ \t]*(?:[,}}#]|$)""", re.MULTILINE)
_SNIFFED_CHARS: Final = 32
_COPY: Final = re.compile(r"\.(bak|orig)$|~$")
_CORE_KINDS: Final = ("Namespace", "Secret")


@dataclass(frozen=True)
class ZoneFile:
    """The records that one file declares. `zone_name` is the Zone that a line of the file names, or empty text."""

    path: Path
    source: SourceZone
    zone_name: str
    _files: InputFiles = field(repr=False)

    @property
    def domain(self) -> str:
        return name_text(self.source.origin)

    def locate(self, name: str, kind: str) -> str:
        """Return the line of a record set, or else the file."""
        lines = self._lines.get((name, kind)) or self._lines.get((name, "")) or self._lines.get((name, "ALIAS"))
        return str(lines[0] if lines else self.path)

    def locate_all(self, name: str, kind: str) -> str:
        """Return every line of a record set."""
        lines = self._lines.get((name, kind), ())
        if len(lines) < 2 or len({each.file for each in lines}) > 1:
            return self.locate(name, kind)
        return f"the lines {', '.join(str(each.line) for each in lines)} of {lines[0].file}"

    @property
    def is_yaml(self) -> bool:
        return is_dir(self.path) or self._files.find_syntax(self.path) is not Syntax.MASTER_FILE

    def list_split_sets(self) -> Iterator[tuple[str, str, Sequence[Location]]]:
        """Yield each record set that has values in several of the files that this one includes, with those lines."""
        if not is_dir(self.path) and "$INCLUDE" in self._files.read_text(self.path).upper():
            for key, lines in self._lines.items():
                first_lines = {each.file: each for each in reversed(lines)}
                if len(first_lines) > 1:
                    yield *key, sorted(first_lines.values(), key=lines.index)

    @cached_property
    def _lines(self) -> Mapping[tuple[str, str], Sequence[Location]]:
        """The lines of each name and type. This reads the file again, so it is mostly for messages."""
        if is_dir(self.path):
            return {}
        if self._files.find_syntax(self.path) is Syntax.YAML:
            return {(key.lower() or "@", ""): [line] for key, line in self._files.locate_keys(self.path).items()}
        lines: dict[tuple[str, str], list[Location]] = defaultdict(list)
        for owner, kind, line in locate_records(self._files.read_zone(self.path), self.domain, self.path, self._files):
            lines[self.source.relative(owner), kind].append(line)
        return dict(lines)


@dataclass(slots=True)
class Directory:
    """The content of a directory.

    Attributes:
        ignored: The manifests of kinds that are not about DNS.
        skipped: The files that declare nothing.
        paths: The file of each of the `documents`, by its location.
    """

    root: Path
    skipped: set[Path] = field(default_factory=set)
    paths: dict[str, Path] = field(default_factory=dict)
    zone_files: list[ZoneFile] = field(default_factory=list)
    documents: list[Document] = field(default_factory=list)
    ignored: list[Document] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)


def read_directory(root: Path, default_ttl_s: int | None = None, allowed: Sequence[Path] = ()) -> Directory:
    """Read a directory at any depth. `default_ttl_s` and `allowed` are as for `read_zones`. Raises CommandError."""
    if not is_dir(root):
        raise CommandError(f"{root} is not a directory", "name the directory that has the zone files and manifests")
    reader = _TreeReader(root, InputFiles(ReadScope.around(root, allowed)), default_ttl_s)
    try:
        found = reader.read()
    except LimitError as error:
        raise CommandError(str(error)) from error
    except OSError as error:
        raise CommandError(f"cannot read {error.filename or root}: {error.strerror}") from error
    if not (found.zone_files or found.documents or found.errors):
        raise CommandError(f"{root} has no zone files and no manifests of dns-api", "check the path")
    return found


class _TreeReader:
    def __init__(self, root: Path, files: InputFiles, default_ttl_s: int | None) -> None:
        self._files, self._default_ttl_s = files, default_ttl_s
        self._probe = SourceReader(None, None, files)
        self._found = Directory(root, errors=self._probe.found.errors)

    def read(self) -> Directory:
        paths = list(self._walk(self._found.root, set()))
        manifests = [each for each in paths if self._has_manifests(each)]
        used = {each.resolve() for each in manifests}
        for path in (each for each in paths if each.resolve() not in used):
            if self._probe.is_configuration_file(path):
                used |= {path.resolve(), *self._read_configuration(path)}
        included = {file for each in paths for file in self._probe.included_files(each)}
        for path in (each for each in paths if each.resolve() in included and self._peek(each) in ("", "\n")):
            self._found.errors.append(f"{path} is empty; restore its records, or leave a comment in it to have none")
        others = [each for each in paths if each.resolve() not in used | included]
        zone_paths = list(filter(self._may_have_records, others))
        self._files.reserve_files(self._probe.list_files(zone_paths))
        for path in zone_paths:
            with self._probe.report_errors(str(path)):
                self._read_zone_file(path)
        self._read_manifests(manifests)
        declaring = {*self._found.paths.values(), *(each.path for each in self._found.zone_files)}
        self._found.skipped = {*others, *manifests} - declaring
        return self._found

    def _walk(self, directory: Path, seen: set[Path]) -> Iterator[Path]:
        """Yield the files and split octoDNS zones. What a link leads to a second time is left out."""
        self._files.scope.require(directory)
        seen.add(directory.resolve())
        entries = [each for each in self._files.list_directory(directory) if not each.name.startswith(".")]
        for path in sorted(entries, key=Path.is_symlink):
            if path.resolve() in seen:
                continue
            if is_dir(path) and not self._probe.is_split_zone(path):
                yield from self._walk(path, seen)
            else:
                seen.add(path.resolve())
                yield path

    def _peek(self, path: Path) -> str | None:
        """Return the text of a file, or None if it is unreadable."""
        with suppress(OSError):
            # A picture is then skipped, and a zone file in another encoding gets the reader's error.
            return decode_text(self._files.read_bytes(path), str(path), "replace")
        return None

    def _has_manifests(self, path: Path) -> bool:
        is_data = path.suffix.lower() in (*YAML_SUFFIXES, ".json") and not is_dir(path)
        return is_data and bool(_MANIFEST.search(self._peek(path) or ""))

    def _may_have_records(self, path: Path) -> bool:
        if is_dir(path):
            return True
        if _COPY.search(path.name):
            return False
        named = origin_from_file_name(path.name)
        text = self._peek(path)
        if NOT_A_ZONE.search(path.name):  # Some of these suffixes are top-level domains, and any file can be renamed.
            return bool(text and "```" not in text and _is_master_file(text) and has_mostly_entries(text))
        if text is not None and "\0" in text[:_SNIFFED_CHARS]:
            return False
        if text is None or _ZONE_FILE_NAME.search(path.name) or _ZONE_LINE.search(text):
            return True
        if path.suffix.lower() in YAML_SUFFIXES:
            is_blank = "." in path.stem and text.strip(" \r\n-") in ("", "{}")
            return is_blank or bool(_RECORD_TYPE.search(text) or _ORIGIN.search(text))
        if path.suffix.lower() == ".json":
            return any(word in text for word in ("ResourceRecords", "rrdatas", '"domains"'))
        if not text.strip():
            return named is not None
        return _is_master_file(text) or has_mostly_entries(text) or has_mostly_entries(textwrap.dedent(text))

    def _read_configuration(self, path: Path) -> set[Path]:
        """Read the zones of an octoDNS configuration, and return the files and directories that they come from."""
        used = set()
        with self._probe.report_errors(str(path)):
            document = next(filter(is_configuration, self._files.load_yaml(path)))
            configuration = Configuration(path, document, self._files)
            for domain in configuration.domains:
                with self._probe.report_errors(f"{path}: zone {domain}"):
                    files = configuration.list_files(domain)
                    used |= {each.resolve() for each, _ in files}
                    used |= {each.parent.resolve() for each, _ in files}
                    self._files.reserve_files(files)
                    self._add(files[0][0] if files else path, configuration.read_zone(domain))
        return used

    def _read_zone_file(self, path: Path) -> None:
        is_master_file = not is_dir(path) and self._files.find_syntax(path) is Syntax.MASTER_FILE
        default_ttl_s = self._default_ttl_s or (None if is_master_file else octodns.DEFAULT_TTL_S)
        reader = SourceReader(default_ttl_s, None, self._files)
        if is_dir(path):
            reader.read_split_zone(path, path.name)
        elif is_master_file:
            self._read_master_file(reader, path)
        elif _ORIGIN.search(self._files.read_text(path)):
            raise ZoneImportError("the file has the lines of a zone file; give it a name that does not end in .yaml")
        else:
            is_unnamed = path.suffix.lower() in YAML_SUFFIXES and "." not in path.stem
            origin = self._domain_in_zone_line(path) if is_unnamed else None
            if is_unnamed and origin is None:
                fix = f"name it DOMAIN.yaml, or add the line `# {ZONE_LINE} DOMAIN`"
                raise ZoneImportError(f"the file has octoDNS records, but names no domain; {fix}")
            reader.read_file(path, origin)
            if not reader.found.zones and not reader.found.errors:
                raise ZoneImportError(
                    "no entry has a type; correct the records, or hide the file if it is no octoDNS zone"
                )
        self._found.errors += reader.found.errors
        for source in reader.found.zones:
            self._add(path, source)

    def _read_master_file(self, reader: SourceReader, path: Path) -> None:
        text = self._files.read_zone(path)
        stated = _ORIGIN.search(text)
        if _NO_RECORDS.fullmatch(text):
            if stated is None:  # A failed download or merge leaves such a file.
                raise ZoneImportError(
                    "the file has no records; restore them, or leave a line with $ORIGIN to have none"
                )
            reader.found.zones.append(SourceZone.for_domain(stated[1]))
            reader.found.zones[-1].is_fragment = True
        elif is_fragment(text) and stated is None:
            origin = origin_from_file_name(path.name) or self._domain_in_zone_line(path)
            if origin is None:
                fix = "start it with $ORIGIN DOMAIN., or hide the file if it is no zone file"
                raise ZoneImportError(f"the file has records, but names no domain; {fix}")
            reader.read_file(path, origin, allows_fragment=True)
        elif stated and self._includes_no_soa(text, stated[1], path):
            reader.found.zones.append(
                read_fragment(text, None, str(path), self._default_ttl_s, path.parent, self._files)
            )
        else:
            reader.read_file(path, None, allows_fragment=True)

    def _includes_no_soa(self, text: str, origin: str, path: Path) -> bool:
        has_include = "$INCLUDE" in text.upper()
        return has_include and all(kind != "SOA" for _, kind, _ in locate_records(text, origin, path, self._files))

    def _zone_line(self, path: Path) -> str:
        names = set() if is_dir(path) else set(_ZONE_LINE.findall(self._files.read_text(path)))
        if len(names) > 1 or "" in names:
            raise ZoneImportError(f"the file must name one Zone, as in `{ZONE_LINE} NAMESPACE/NAME`")
        return next(iter(names), "")

    def _domain_in_zone_line(self, path: Path) -> str | None:
        """Most Zones are named after their domain."""
        name = self._zone_line(path).rpartition("/")[2]
        return name if "." in name else None

    def _add(self, path: Path, source: SourceZone) -> None:
        self._found.zone_files.append(ZoneFile(path, source, self._zone_line(path), self._files))

    def _read_manifests(self, paths: Sequence[Path]) -> None:
        parsed, budget = [], ReadBudget()
        for path in paths:
            for each in parse_file(path, budget):
                if isinstance(each, Document) and not _is_about_dns(each):
                    self._found.ignored.append(each)
                else:
                    parsed.append(each)
                    self._found.paths[each.location] = path
        self._found.documents, errors = prepare_for_apply(parsed)
        self._found.errors += map(str, errors)


def _is_master_file(text: str) -> bool:
    return not is_fragment(text) or bool(_ORIGIN.search(text))


def _is_about_dns(document: Document) -> bool:
    """Return whether a sync applies a manifest. One with a mistake in its apiVersion or its kind is an error instead."""
    version, kind = document.content.get("apiVersion"), document.content.get("kind")
    is_ours = GROUP in str(version) or kind in (*_CORE_KINDS, "Zone", "ZoneClass", "RecordSet")
    return is_ours or not (version and kind)
