"""Reading the zones in a file or directory, whose format is recognized from its content."""

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, BinaryIO, Final

from controllers.providers.shared.source_zone import SourceZone
from dns_api.operations.change.builder import ZoneImportError
from dns_api.operations.imports.formats import dnscontrol, octodns
from dns_api.operations.imports.formats.input_files import PIPED, STANDARD_INPUT, YAML_SUFFIXES, InputFiles, Syntax
from dns_api.operations.imports.formats.master_file import (
    is_fragment,
    read_master_text,
    read_pasted_text,
)
from dns_api.operations.imports.formats.octodns_config import Configuration, is_configuration
from dns_api.operations.imports.formats.scope import ReadScope
from dns_api.operations.imports.formats.unsupported import SUPPORTED_FORMATS, require_master_format
from dns_api.operations.input.values import parse_domain
from dns_api.operations.output.errors import CommandError
from lib.base.paths import is_dir, is_file
from lib.zonemodel.name import validate_domain_name
from lib.zonemodel.records.model import name_text
from lib.zonemodel.zonefile.budget import LimitError
from lib.zonemodel.zonefile.reader import ZoneFileError

_INCLUDE: Final = re.compile(r'^\$INCLUDE\s+"?([^\s";]+)', re.MULTILINE | re.IGNORECASE)
NOT_A_ZONE: Final = re.compile(
    r"\.(jnl|jbk|key|keys|private|state|conf|md|sh|py|bak|orig)$|~$|^(dsset-|named\.conf|README|LICENSE|Makefile)"
)
_ZONE_FILE_NAME: Final = re.compile(r"(?:db\.)?(.*?)(?:\.(?:zone|db|txt|hosts|dns))?(?:\.signed)?\.?")
_WINDOWS_HEADER: Final = re.compile(
    r"^;  Database file .{1,300}? for (?:(\S+) zone|.{1,100} in zone (\S+))\.[ \t]*$", re.MULTILINE
)
"""The comment with which Windows DNS starts a file. Nothing else in such a file names the zone."""
_MALFORMED: Final = (KeyError, TypeError, ValueError, AttributeError, re.error)
"""What a reader raises if a document has an unexpected shape."""


@dataclass(slots=True)
class FoundZones:
    """The result of reading. Each of `errors` stands for a zone or file that is lost, and `notes` for no data."""

    zones: list[SourceZone] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)


def read_zones(
    path: Path, origin: str | None = None, default_ttl_s: int | None = None, allowed: Sequence[Path] = ()
) -> FoundZones:
    """Read every zone in a file or directory. An unreadable zone does not affect the others, unless it exceeds a limit.

    `origin` names the zone of a file that does not name it, and otherwise selects one zone.
    `default_ttl_s` is for fragments, and for octoDNS zones that are read without their configuration.
    Only the directory tree of `path` and those in `allowed` are read.
    """
    try:
        origin = _parse_origin(origin)
    except CommandError as error:
        return FoundZones(errors=[f"invalid origin {origin!r}: {error}"])
    reader = SourceReader(default_ttl_s, origin, InputFiles(ReadScope.around(path, allowed)))
    with reader.stop_at_limit(), reader.report_errors(str(path)):
        if is_dir(path):
            reader.read_directory(path)
        else:
            reader.read_named_file(path, origin)
    return _finish(reader.found, origin, str(path))


def read_piped_zones(
    stream: BinaryIO, origin: str | None = None, default_ttl_s: int | None = None, allowed: Sequence[Path] = ()
) -> FoundZones:
    """Read the content of standard input like `read_zones`. It can name only the files that `allowed` has."""
    try:
        origin = _parse_origin(origin)
    except CommandError as error:
        return FoundZones(errors=[f"invalid origin {origin!r}: {error}"])
    reader = SourceReader(default_ttl_s, origin, InputFiles(ReadScope(tuple(map(Path.resolve, allowed))), stream))
    with reader.stop_at_limit(), reader.report_errors(STANDARD_INPUT):
        reader.read_piped(origin)
    return _finish(reader.found, origin, STANDARD_INPUT)


def _parse_origin(text: str | None) -> str | None:
    """Parse a domain or a network, which DNSControl's `!VIEW` can follow. Raises CommandError."""
    if not text:
        return None
    domain, mark, view = text.partition("!")
    return parse_domain(domain) + mark + view


def _finish(found: FoundZones, origin: str | None, name: str) -> FoundZones:
    if origin:
        _select(found, origin, name)
    _drop_ambiguous(found)
    if not found.zones and not found.errors:
        found.errors.append(f"{name} contains no zones; the supported formats are {SUPPORTED_FORMATS}")
    return found


def _select(found: FoundZones, origin: str, name: str) -> None:
    domain, has_view, view = origin.partition("!")
    selected = [each for each in found.zones if name_text(each.origin) == domain]
    if has_view:
        selected = [each for each in selected if each.view == view]
    if selected:
        found.errors = []  # They concern other zones.
    elif found.zones:
        found.errors.append(f"{name} has no zone {origin}; it has {', '.join(each.label for each in found.zones)}")
    found.zones = selected


def _drop_ambiguous(found: FoundZones) -> None:
    for origin, count in Counter(each.origin for each in found.zones).items():
        if count == 1:
            continue
        views = [f"{name_text(origin)}!{each.view}" for each in found.zones if each.origin == origin]
        fix = f"choose one of {', '.join(views)} with --origin" if len(set(views)) > 1 else "import one file at a time"
        found.errors.append(f"the zone {name_text(origin)} is defined {count} times; {fix}")
        found.zones = [each for each in found.zones if each.origin != origin]


class SourceReader:
    """A reader that collects the zones and errors of some files in `found`."""

    def __init__(self, default_ttl_s: int | None, selected: str | None, files: InputFiles) -> None:
        self._files = files
        self.found = FoundZones()
        self._octodns = octodns.YamlSettings(default_ttl_s)
        self._selected = selected

    @contextmanager
    def stop_at_limit(self) -> Iterator[None]:
        try:
            yield
        except LimitError as error:
            self.found = FoundZones(errors=[str(error)])

    @contextmanager
    def report_errors(self, subject: str) -> Iterator[None]:
        try:
            yield
        except LimitError:
            raise
        except ZoneFileError as error:
            self.found.errors.append(str(error))
        except (ZoneImportError, CommandError, OSError) as error:
            self.found.errors.append(str(error) if subject in str(error) else f"{subject}: {error}")
        except _MALFORMED as error:
            self.found.errors.append(f"{subject}: the file has an unexpected structure: {error!r}")

    def read_named_file(self, path: Path, origin: str | None) -> None:
        self._files.reserve_files([(path, self._files.find_syntax(path))])
        self.read_file(path, origin, allows_fragment=True)

    def read_piped(self, origin: str | None) -> None:
        syntax = self._files.find_syntax(PIPED)
        if syntax is Syntax.MASTER_FILE:
            text = self._files.read_zone(PIPED)
            self._files.reserve_zone(text, STANDARD_INPUT, None)
            ttl_s = self._octodns.default_ttl_s
            self._add_zone(PIPED, origin, lambda domain: read_pasted_text(text, domain, STANDARD_INPUT, ttl_s))
        else:
            self.read_named_file(PIPED, origin)

    def read_file(self, path: Path, origin: str | None, *, allows_fragment: bool = False) -> None:
        """Read one file. Only one that the user names can be a fragment: in a directory, it is more likely damaged."""
        syntax = self._files.find_syntax(path)
        if syntax is not Syntax.MASTER_FILE:
            load = self._files.load_yaml if syntax is Syntax.YAML else self._files.load_json
            self._read_documents(path, load(path), origin, is_yaml=syntax is Syntax.YAML)
            return
        text = self._files.read_zone(path)
        if is_fragment(text):
            if allows_fragment:
                ttl_s = self._octodns.default_ttl_s
                self._add_zone(path, origin, lambda domain: read_pasted_text(text, domain, str(path), ttl_s))
                return
            require_master_format(text, str(path))
        self._add_zone(path, origin, lambda domain: read_master_text(text, domain, str(path), path.parent, self._files))

    def _add_zone(self, path: Path, origin: str | None, read: Callable[[str | None], SourceZone]) -> None:
        """Call `read` with the origin of a master file, which may rely on a name server's configuration for it."""
        try:
            zone = read(origin)
        except ZoneFileError as error:
            header = _WINDOWS_HEADER.search(self._files.read_text(path)[:1000])
            stated = (header[1] or header[2]) if header else None
            named = None if NOT_A_ZONE.search(path.name) else origin_from_file_name(path.name)
            lacks_origin = origin is None and error.lacks_origin
            if not lacks_origin or not (stated or named):
                raise
            zone = read(stated or named)
            if not stated:
                zone.warnings.append(f"the origin {named} is taken from the name of {path}")
        self.found.zones.append(zone)

    def _read_documents(self, path: Path, documents: Sequence[Any], origin: str | None, *, is_yaml: bool) -> None:
        first = documents[0] if documents else {}
        items = [item for each in documents for item in (each if isinstance(each, list) else [each])]
        if zone := _read_cloud_listing(items, origin):
            self.found.zones.append(zone)
        elif is_configuration(first):
            self._read_configuration(Configuration(path, first, self._files))
        elif is_yaml:
            self._read_octodns_file(path, documents, origin)
        elif isinstance(first, dict) and "domains" in first:
            for domain in (domain for each in documents for domain in each["domains"] or ()):
                with self.report_errors(f"{path}: {domain['name']}"):
                    self.found.zones.append(dnscontrol.read_domain(domain))
        else:
            problem = "the format is unknown; expected the JSON output of the AWS CLI, gcloud or DNSControl"
            raise ZoneImportError(f"{problem}; the supported formats are {SUPPORTED_FORMATS}")

    def _read_octodns_file(self, path: Path, documents: Sequence[Any], origin: str | None) -> None:
        """Read a file of an octoDNS zone. Without an `origin`, the file name determines the domain."""
        entries = list(octodns.list_entries(documents, str(path), self._octodns))
        is_part = str(path) != STANDARD_INPUT and self.is_split_zone(path.absolute().parent)
        if is_part and origin is None:
            raise ZoneImportError("the file is one part of a split octoDNS zone; import its directory")
        if entries and not any("type" in each.data for each in entries):
            self.found.notes.append(f"{path} is not read, because it has no DNS records")
            return
        if origin is None and "." not in path.stem:
            raise ZoneImportError("the file is not named after a domain; import its directory, or set --origin")
        zone = octodns.build_zone(origin or path.stem, entries)
        if is_part:
            zone.gap = f"{path} is only one part of a split octoDNS zone"
        self.found.zones.append(zone)

    def _read_configuration(self, configuration: Configuration) -> None:
        if self._octodns.default_ttl_s is not None:
            raise ZoneImportError("the configuration determines the default TTL; omit --default-ttl")
        selected = [each for each in configuration.domains if each == (self._selected or "").lower().removesuffix(".")]
        domains = selected or configuration.domains
        for domain in domains:
            with _ignore_errors():
                self._files.reserve_files(configuration.list_files(domain))
        for domain in domains:
            with self.report_errors(f"zone {domain}"):
                self.found.zones.append(configuration.read_zone(domain))

    def read_directory(self, directory: Path) -> None:
        if self.is_split_zone(directory):
            self._files.reserve_files(self.list_files([directory]))
            self.read_split_zone(directory, self._selected or directory.name)
            return
        paths = [each for each in self._files.list_directory(directory) if not each.name.startswith(".")]
        configurations = [each for each in paths if self.is_configuration_file(each)]
        if len(configurations) > 1:
            raise ZoneImportError(f"there are several octoDNS configurations; name one, such as {configurations[0]}")
        if configurations:
            self.read_named_file(configurations[0], None)
            return

        included = {each for path in paths for each in self.included_files(path)}
        paths = [each for each in paths if each.resolve() not in included]
        self._files.reserve_files(self.list_files(paths))
        for path in paths:
            with self.report_errors(str(path)):
                self._read_entry(path)

    def list_files(self, entries: Iterable[Path]) -> list[tuple[Path, Syntax]]:
        """Return the files that `_read_entry` reads for these entries of a directory."""
        files: list[tuple[Path, Syntax]] = []
        for path in entries:
            with _ignore_errors():
                if self.is_split_zone(path):
                    files += ((each, Syntax.YAML) for each in self._files.list_directory(path, ".yaml"))
                elif _may_be_zone(path):
                    files.append((path, self._files.find_syntax(path)))
        return files

    def is_split_zone(self, path: Path) -> bool:
        """Return whether a directory holds one octoDNS zone, by the convention of naming it `DOMAIN.`."""
        return path.name.endswith(".") and is_dir(path) and bool(self._files.list_directory(path, ".yaml"))

    def is_configuration_file(self, path: Path) -> bool:
        if path.suffix.lower() in YAML_SUFFIXES and is_file(path):
            with _ignore_errors():
                # Parsing every zone here would delay the refusal of a directory that is too large.
                may_be = any(word in self._files.read_text(path) for word in ("providers", "!include"))
                return may_be and any(map(is_configuration, self._files.load_yaml(path)))
        return False

    def included_files(self, path: Path) -> list[Path]:
        included = []
        with _ignore_errors():
            for name in set(_INCLUDE.findall(self._files.read_text(path))) if _may_be_zone(path) else ():
                with _ignore_errors():
                    included.append(self._files.find_include(path.parent, name).resolve())
        return included

    def _read_entry(self, path: Path) -> None:
        if self.is_split_zone(path):
            self.read_split_zone(path, path.name)
        elif not _may_be_zone(path):
            self.found.notes.append(f"{path} is not read, because it does not look like a zone file")
        else:
            self.read_file(path, None)

    def read_split_zone(self, directory: Path, domain: str) -> None:
        paths = self._files.list_directory(directory, ".yaml")
        entries = [each for path in paths for each in octodns.read_entries(path, self._octodns, self._files)]
        self.found.zones.append(octodns.build_zone(domain, entries))


def origin_from_file_name(name: str) -> str | None:
    """Return the domain in a name such as db.example.org or example.org.zone, if there is one."""
    match = _ZONE_FILE_NAME.fullmatch(name.lower())
    domain = match[1] if match else ""
    # A name such as db.192.0.2 abbreviates a reverse zone, and the order of its numbers is only a convention.
    is_domain = "." in domain and not domain.rpartition(".")[2].isdigit()
    return domain if is_domain and not validate_domain_name(domain) else None


def _read_cloud_listing(items: Sequence[Any], origin: str | None) -> SourceZone | None:
    """Read the output of the AWS CLI or of gcloud. Return None if the items are something else."""
    if not _has_field(items[:1], "ResourceRecordSets") and _has_field(items, "ResourceRecords"):
        items = [{"ResourceRecordSets": items}]  # The result of `--query ResourceRecordSets`.
    is_route53 = _has_field(items[:1], "ResourceRecordSets")
    if not is_route53 and not _is_google_list(items):
        return None
    from dns_api.operations.imports.formats import clouds  # Slow to import.

    return clouds.read_route53(items, origin) if is_route53 else clouds.read_google(items, origin)


def _has_field(items: Sequence[Any], name: str) -> bool:
    return any(isinstance(each, dict) and name in each for each in items)


def _is_google_list(items: Sequence[Any]) -> bool:
    # In an octoDNS zone, a key named `type` would hold records instead of text. Other hosts' lists have a type too.
    typed = [each for each in items if isinstance(each, dict) and isinstance(each.get("type"), str)]
    return _has_field(typed, "rrdatas") or _has_field(typed, "routingPolicy")


def _may_be_zone(path: Path) -> bool:
    return is_file(path) and not NOT_A_ZONE.search(path.name)


@contextmanager
def _ignore_errors() -> Iterator[None]:
    """For a look at a file before it is read as a zone, which then reports the same error."""
    try:
        yield
    except LimitError:
        raise
    except (ZoneImportError, CommandError, OSError, *_MALFORMED):
        pass
