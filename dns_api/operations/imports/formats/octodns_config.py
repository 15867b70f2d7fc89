"""An octoDNS configuration file, which lists zones and the sources of their records.

Only sources that read files are supported. Nothing that the file names is run.
"""

import os
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, Final

from controllers.providers.shared.source_zone import SourceZone
from dns_api.operations.change.builder import ZoneImportError
from dns_api.operations.imports.formats.documents import is_null, is_true
from dns_api.operations.imports.formats.input_files import InputFiles, Syntax
from dns_api.operations.imports.formats.master_file import read_master_text
from dns_api.operations.imports.formats.octodns import DEFAULT_TTL_S, Entry, YamlSettings, build_zone, read_entries
from dns_api.operations.imports.formats.scope import ALLOW_FLAG
from dns_api.operations.input.values import parse_name
from lib.base.paths import is_dir, is_file
from lib.zonemodel.records import MAX_TTL_S

type Document = Mapping[str, Any]

_YAML_CLASSES: Final = ("YamlProvider", "SplitYamlProvider")
_AUTO_ARPA: Final = "auto-arpa"
_ZONE_FILE_CLASSES: Final = ("ZoneFileSource", "ZoneFileProvider")


def is_configuration(document: object) -> bool:
    """Tell a configuration from a zone that has records named `providers` and `zones`."""
    if not isinstance(document, dict) or "zones" not in document or not isinstance(document.get("providers"), dict):
        return False
    return "type" not in document["providers"]


@dataclass(frozen=True, slots=True)
class FileSource:
    """A provider that reads the files in `directory`. An empty suffix or name means that there are no such files."""

    directory: Path
    file_suffix: str
    split_suffix: str = ""
    shared_file: str = ""
    settings: YamlSettings | None = None
    """None for master files."""
    may_lack_zones: bool = False

    def list_zones(self, inputs: InputFiles) -> dict[str, list[Path]]:
        """Return the files of each domain."""
        zones: dict[str, list[Path]] = {}
        for path in inputs.list_directory(self.directory):
            suffix = self.split_suffix if is_dir(path) else self.file_suffix
            if suffix and path.name.endswith(suffix) and not path.name.startswith("."):
                files = inputs.list_directory(path, ".yaml") if is_dir(path) else [path]
                zones.setdefault(parse_name(path.name.removesuffix(suffix)), []).extend(files)
        return zones

    def find_files(self, own_files: Sequence[Path]) -> list[Path]:
        """Return a zone's files in the order in which octoDNS loads them. Raises ZoneImportError."""
        shared = [self.directory / self.shared_file] if self.shared_file else []
        files = [*own_files, *shared]
        if not files and not self.may_lack_zones:
            raise ZoneImportError(f"{self.directory} has no file for this zone")
        return sorted(files, key=str)


class Configuration:
    """A parsed configuration. Its methods raise ZoneImportError, ZoneFileError or OSError."""

    def __init__(self, path: Path, document: Document, files: InputFiles) -> None:
        self._files = files
        self._listings: dict[FileSource, dict[str, list[Path]]] = {}
        self._path = path
        self._document = document
        auto_arpa = (document.get("manager") or {}).get("auto_arpa")
        self._has_auto_arpa = is_true(auto_arpa) or isinstance(auto_arpa, dict)
        self._zones = self._expand_zones()

    @property
    def domains(self) -> list[str]:
        return list(self._zones)

    def list_files(self, domain: str) -> list[tuple[Path, Syntax]]:
        """Return the files that `read_zone` reads."""
        files = self._find_files(self._original(domain))
        return [(path, Syntax.MASTER_FILE if settings is None else Syntax.YAML) for path, settings in files]

    def read_zone(self, domain: str) -> SourceZone:
        original = self._original(domain)
        config = self._zones[original]
        zone = self._read_sources(domain, original, config)

        manager = self._document.get("manager") or {}
        listed = (manager.get("processors"), config.get("processors"), manager.get("post_processors"))
        if processors := [name for names in listed for name in names or ()]:
            zone.gap = f"processors are not run, so the live zone may differ: {', '.join(processors)}"
            zone.assumptions.append(zone.gap)
        if self._has_auto_arpa:
            lacks_records = domain.endswith(".arpa") and _AUTO_ARPA in config["sources"]
            messages = zone.assumptions if lacks_records else zone.warnings
            messages.append("auto_arpa is not imported; no PTR records are generated")
            if lacks_records:
                zone.gap = "the source lacks the PTR records of auto_arpa"
        if is_true(manager.get("include_meta")):
            zone.warnings.append("the octodns-meta record is not imported")
        return zone

    def _original(self, domain: str) -> str:
        """An alias is a zone with the same records, and the same targets, as another one. Return that zone."""
        config = self._zones[domain]
        original = parse_name(config["alias"]) if "alias" in config else domain
        if original not in self._zones:
            raise ZoneImportError(f"the zone is an alias of {original}, which is not configured")
        return original

    def _list_zones(self, source: FileSource) -> dict[str, list[Path]]:
        if source not in self._listings:
            self._listings[source] = source.list_zones(self._files)
        return self._listings[source]

    def _find_files(self, domain: str) -> list[tuple[Path, YamlSettings | None]]:
        files: list[tuple[Path, YamlSettings | None]] = []
        for source in self._sources(self._zones[domain]):
            files += ((path, source.settings) for path in source.find_files(self._list_zones(source).get(domain, ())))
        return files

    def _read_sources(self, domain: str, original: str, config: Document) -> SourceZone:
        if not config.get("sources"):
            raise ZoneImportError("the zone has no sources")
        files = self._find_files(original)
        if len(files) == 1 and files[0][1] is None:
            path = files[0][0]
            return read_master_text(self._files.read_zone(path), domain, str(path), path.parent, self._files)
        entries: list[Entry] = []
        for path, settings in files:
            if settings is None:
                raise ZoneImportError(f"{path} cannot be combined with other sources; run `octodns-dump` first")
            entries += read_entries(path, settings, self._files)
        return build_zone(domain, entries, config.get("targets") or None)

    def _expand_zones(self) -> dict[str, Document]:
        """Return each zone's settings. A name that starts with `*` stands for the other zones of its sources."""
        configured = {name: config or {} for name, config in dict(self._document["zones"] or {}).items()}
        zones = {parse_name(name): config for name, config in configured.items() if not name.startswith("*")}
        for name, config in configured.items():
            if name.startswith("*"):
                zones = zones | {each: config for each in self._match_zones(config) if each not in zones}
        return zones

    def _match_zones(self, config: Document) -> Iterator[str]:
        for source in self._sources(config):
            for domain in self._list_zones(source):
                is_host_name = "." in domain  # This leaves out files such as config.yaml.
                if is_host_name and _matches(f"{domain}.", config):
                    yield domain

    def _sources(self, config: Document) -> list[FileSource]:
        """Return the sources of a zone, except the one that octoDNS itself defines if `manager.auto_arpa` is set."""
        names = config.get("sources") or ()
        return [self._source(name) for name in names if name != _AUTO_ARPA or not self._has_auto_arpa]

    def _source(self, name: str) -> FileSource:
        if name not in self._document["providers"]:
            raise ZoneImportError(f"the source {name} is not among the providers")
        provider = self._document["providers"][name]
        kind = str(provider.get("class")).rpartition(".")[2]
        if kind not in (*_YAML_CLASSES, *_ZONE_FILE_CLASSES):
            raise ZoneImportError(f"the source {name} ({kind}) does not read files; run `octodns-dump` first")
        config = {key: _resolve_variable(value) for key, value in provider.items()}
        try:
            return self._build_source(kind, config)
        except ZoneImportError, OSError, ValueError:
            # The file can name any variable, such as a token, and these errors quote values.
            if variables := [f"{key}: {value}" for key, value in provider.items() if _is_variable(value)]:
                raise ZoneImportError(
                    f"the source {name} has an invalid setting; check its variables ({', '.join(variables)}), "
                    f"and allow a path outside the directory that was given with {ALLOW_FLAG} PATH"
                ) from None
            raise

    def _build_source(self, kind: str, config: Document) -> FileSource:
        """Check the settings here, so that no later message quotes an invalid one."""
        directory = self._find_directory(str(config.get("directory", "")))
        if kind in _ZONE_FILE_CLASSES:
            return FileSource(directory, config.get("file_extension", "."))
        source = _yaml_source(directory, config, only_split=kind == "SplitYamlProvider")
        if source.shared_file:
            shared = directory / source.shared_file
            self._files.scope.require(shared)
            if not is_file(shared):
                raise ZoneImportError(f"the shared file {shared} does not exist")
        return source

    def _find_directory(self, text: str) -> Path:
        """Resolve a path that is relative to where octoDNS runs, which the configuration does not say."""
        location = self._path.absolute().parent
        bases: Sequence[Path] = (location, location.parent, Path.cwd())
        if location.is_relative_to(Path.cwd()):  # This is probably the root of the repository.
            bases = (Path.cwd(), *bases)
        for base in bases:
            if is_dir(base / text):
                self._files.scope.require(base / text)
                return base / text
        raise ZoneImportError(f"the directory {text} does not exist; run the command where you run octoDNS")


def _yaml_source(directory: Path, config: Document, *, only_split: bool) -> FileSource:
    def text(key: str) -> str:
        value = str(config.get(key, ""))
        return "" if is_null(value) or value.lower() == "false" else value

    default_ttl_s = int(config.get("default_ttl", DEFAULT_TTL_S))
    if not 0 <= default_ttl_s <= MAX_TTL_S:
        raise ZoneImportError(f"default_ttl must be between 0 and {MAX_TTL_S}")
    settings = YamlSettings(
        default_ttl_s,
        escaped_semicolons=is_true(config.get("escaped_semicolons", True)),
        replaces=is_true(config.get("populate_should_replace")),
    )
    return FileSource(
        directory,
        file_suffix="" if only_split or is_true(config.get("disable_zonefile")) else ".yaml",
        split_suffix=config.get("extension", ".") if only_split else text("split_extension"),
        shared_file=text("shared_filename"),
        settings=settings,
        may_lack_zones=is_true(config.get("ignore_missing_zones")),
    )


def _matches(name: str, config: Document) -> bool:
    if "glob" in config:
        return fnmatchcase(name, config["glob"])
    return re.search(config.get("regex", ""), name) is not None


def _is_variable(value: object) -> bool:
    return isinstance(value, str) and value.startswith("env/")


def _resolve_variable(value: Any) -> Any:
    """Replace `env/NAME` or `env/NAME/DEFAULT` with the value of an environment variable."""
    if not _is_variable(value):
        return value
    name, has_default, default = value.removeprefix("env/").partition("/")
    if name not in os.environ and not has_default:
        raise ZoneImportError(f"the environment variable {name} must be set")
    return os.environ.get(name, default)
