"""Loading and reloading of TSIG keys (RFC 8945 section 6). Errors and logs never include a secret."""

import asyncio
import base64
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

import structlog

from lib.base.files import MAX_SETTINGS_BYTES, read_text
from lib.base.paths import is_dir, is_file
from lib.zonemodel.name import WireName, to_wire
from lib.zonemodel.presentation import format_name
from lib.zonemodel.protocol.tsig import TsigAlgorithm, TsigKey

_KEY_SYNTAX: Final = (
    'ALGORITHM:NAME:BASE64 or key "NAME" { algorithm ALGORITHM; secret "BASE64"; }; or a key section of Knot or NSD'
)
_STATEMENT: Final = re.compile(r'key\s+"?([^\s"{;]+)"?\s*\{([^}]*)\}\s*;?')
_COMMENT: Final = re.compile(r'("[^"]*"|secret:[ \t]*[^\s"#]+)|/\*.*?\*/|(?:(?<![^\s;{}])//|#)[^\n]*', re.DOTALL)
"""`//` inside a token or a secret, which the group matches, is Base64 data and not a comment."""
_CLAUSE: Final = re.compile(r'(algorithm|secret)\s+("[^"]*"|[^\s";]+)\s*;')
_ATTRIBUTE: Final = re.compile(r'(?<!\S)(-[ \t]+)?([a-z][\w-]*):(?![^\s"])[ \t]*("[^"]*"|\S*[^\s:](?!\S))?')
"""`NAME: VALUE` in a configuration of Knot or NSD. A section has no value, and Knot starts each item with a dash."""
_TOKEN: Final = re.compile(r'"[^"]*"|[{};]|[^\s{};]+')
_KEY_ATTRIBUTES: Final = ("id", "name", "algorithm", "secret", "comment", "include")


class KeyFileError(Exception):
    """An unreadable or invalid TSIG key file."""


SERVER_ALGORITHMS: Final = (TsigAlgorithm.HMAC_SHA256, TsigAlgorithm.HMAC_SHA384, TsigAlgorithm.HMAC_SHA512)
"""The algorithms that the name server accepts. The weaker ones are only for the servers of the RFC 2136 provider."""
_ALGORITHMS: Final = {f"hmac-{each.hash_name}": each for each in SERVER_ALGORITHMS}


type Keyring = Mapping[WireName, TsigKey]


def read_keys(paths: Sequence[Path]) -> Keyring:
    """Read the keys from files and directories, indexed by name. Raises KeyFileError."""
    keys: dict[WireName, TsigKey] = {}
    origin: dict[WireName, Path] = {}
    for path in list_key_files(paths):
        for key in parse_keys(_read_key_file(path), str(path)):
            if keys.setdefault(key.name, key) != key:
                other = f"conflicts with the key of the same name in {origin[key.name]}"
                raise KeyFileError(f"{path}: the key {format_name(key.name)} {other}")
            origin.setdefault(key.name, path)
    return keys


def parse_keys(text: str, source: str) -> Iterator[TsigKey]:
    """Parse keys as BIND, Knot or NSD write them, or as ALGORITHM:NAME:BASE64.

    Raises KeyFileError if the text is invalid or has no key.
    """
    stripped = _COMMENT.sub(lambda match: match[1] or " ", text)
    number = 0
    for match in _STATEMENT.finditer(stripped):
        clauses = {name: value.strip('"') for name, value in _CLAUSE.findall(match[2])}
        number += 1
        yield _parse_key(match[1], clauses.get("algorithm", ""), clauses.get("secret", ""), f"{source}: key {number}")
    remainder = _STATEMENT.sub(" ", stripped)
    if number:
        remainder = _drop_other_statements(remainder, source)
    lines = remainder.split()
    if sections := _read_key_sections(remainder):
        lines = [each for each in lines if each.lower().startswith("hmac-") and ":" in each]
    for section in sections:
        number += 1
        yield _parse_key_section(section, f"{source}: key {number}")
    for line in lines:
        number += 1
        algorithm, first, rest = line.partition(":")
        name, second, secret = rest.partition(":")
        if not first or not second:
            raise KeyFileError(f"{source}: key {number} has invalid syntax; expected {_KEY_SYNTAX}")
        yield _parse_key(name, algorithm, secret, f"{source}: key {number}")
    if not number:
        raise KeyFileError(f"{source}: no key found; expected {_KEY_SYNTAX}")


def _drop_other_statements(text: str, source: str) -> str:
    """Remove the blocks that a BIND file has beside its keys, such as `server` and `options`. Raises KeyFileError."""
    kept: list[str] = []
    statement: list[str] = []
    depth = 0
    for token in _TOKEN.findall(text):
        if not statement and ":" in token:
            kept.append(token)  # ALGORITHM:NAME:BASE64
            continue
        statement.append(token)
        depth += (token == "{") - (token == "}")
        if token != ";" or depth:
            continue
        if statement[0] == "include":
            raise KeyFileError(f"{source}: `include` is not followed; remove it, and name the included file too")
        # A block with a secret is a key with a typing mistake, which the caller reports.
        if "{" not in statement or "secret" in statement or statement[0] == "key":
            kept += statement
        statement = []
    return " ".join([*kept, *statement])


def _read_key_sections(text: str) -> list[dict[str, str]]:
    """Return the attributes of each key in a configuration of Knot or NSD, and ignore its other sections."""
    keys: list[dict[str, str]] = []
    is_in_section = False
    for dash, attribute, value in _ATTRIBUTE.findall(text):
        if attribute == "key" and not value:
            is_in_section = True
            keys.append({})
        elif attribute not in _KEY_ATTRIBUTES:
            is_in_section = False
        elif is_in_section:
            if dash:
                keys.append({})
            keys[-1][attribute] = value.strip('"')
    return [each for each in keys if each]


def _parse_key_section(section: Mapping[str, str], location: str) -> TsigKey:
    if "secret" not in section:
        raise KeyFileError(f"{location} has no secret; write it in the same file, because `include:` is not followed")
    algorithm = section.get("algorithm", "sha256").lower()  # NSD has that default, and can omit the prefix.
    name = section.get("id") or section.get("name", "")
    return _parse_key(name, f"hmac-{algorithm.removeprefix('hmac-')}", section["secret"], location)


def _parse_key(name: str, algorithm: str, secret: str, location: str) -> TsigKey:
    parsed_algorithm = _ALGORITHMS.get(algorithm.lower().removesuffix("."))
    if parsed_algorithm is None:
        raise KeyFileError(f"{location} has unsupported algorithm {algorithm!r}; use one of {', '.join(_ALGORITHMS)}")
    try:
        octets = base64.b64decode("".join(secret.split()), validate=True)
    except ValueError as error:
        raise KeyFileError(f"{location} has a secret that is not Base64: {error}") from error
    if not octets:
        raise KeyFileError(f"{location} has an empty secret")
    try:
        return TsigKey(parse_key_name(name), parsed_algorithm, octets)
    except ValueError as error:
        raise KeyFileError(f"{location} has an invalid name: {error}") from error


def parse_key_name(text: str) -> WireName:
    """Convert a key name to lowercase wire format. Raises ValueError for an invalid name or the root."""
    name = to_wire(text.lower())
    if len(name) == 1:
        raise ValueError("the name is empty")
    return name


def list_key_files(paths: Sequence[Path]) -> Iterator[Path]:
    """Expand directories into files. Raises KeyFileError if a directory is unreadable.

    Hidden entries are skipped because Kubernetes uses them for the versions of a mounted Secret.
    """
    for path in paths:
        if is_dir(path):
            try:
                files = sorted(each for each in path.iterdir() if not each.name.startswith(".") and is_file(each))
            except OSError as error:
                raise KeyFileError(f"cannot read the key directory {path}: {error.strerror}") from error
            yield from files
        else:
            yield path


def _read_key_file(path: Path) -> str:
    try:
        return read_text(path, MAX_SETTINGS_BYTES)
    except OSError as error:
        raise KeyFileError(f"cannot read the key file {path}: {error.strerror}") from error


_POLL_INTERVAL_S: Final = 10.0

log = structlog.get_logger(__name__)


class KeyStore:
    """The current TSIG keys, reloaded when their files change."""

    def __init__(self, paths: Sequence[Path] = ()) -> None:
        self._paths = tuple(paths)
        self._last_stamps: object = None
        self.keyring: Keyring = {}
        self.reload_handlers: list[Callable[[], None]] = []

    def load(self) -> None:
        """Load all keys. On KeyFileError, the previous keys remain in use."""
        stamps = self._file_stamps()
        self.keyring = read_keys(self._paths)
        self._last_stamps = stamps

    def get(self, name: WireName) -> TsigKey | None:
        return self.keyring.get(name)

    def reload(self) -> None:
        """Reload all keys, or log an error and keep the previous ones."""
        if not self._paths:
            return
        try:
            self.load()
        except KeyFileError as error:
            log.error("Cannot reload TSIG keys; keeping the previous ones.", reason=str(error))
        else:
            log.info("Reloaded TSIG keys.", keys=len(self.keyring))
            for handler in self.reload_handlers:
                handler()

    async def run(self) -> None:
        """Poll the key files for changes until cancelled."""
        while self._paths:
            await asyncio.sleep(_POLL_INTERVAL_S)
            if await asyncio.to_thread(self._file_stamps) != self._last_stamps:
                self.reload()
                self._last_stamps = self._file_stamps()  # Log an invalid file only once.

    def _file_stamps(self) -> object:
        try:
            return [(path, path.stat().st_mtime_ns, path.stat().st_size) for path in list_key_files(self._paths)]
        except OSError, KeyFileError:
            return None
