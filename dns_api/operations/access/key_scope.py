"""The names and types of an update key, as people type them. Nothing here does I/O."""

import re
from collections.abc import Sequence
from typing import Final

from dns_api.operations.input.values import InputError, parse_name
from lib.zonemodel.name import APEX, is_at_or_below
from lib.zonemodel.records import MAX_LISTED_TYPES, RecordType

_MAX_NAMES: Final = 64
_MAX_NAME_CHARS: Final = 253
_PATTERN: Final = re.compile(r"@|[a-z0-9_*/\\-]+([.][a-z0-9_*/-]+)*")


def parse_key_names(texts: Sequence[str], domains: Sequence[str]) -> dict[str, list[str]]:
    """Return the relative names for each domain. Raises InputError.

    `Home` and `home.` apply in every zone of the key. `home.example.com` applies only in the zone that contains it.
    """
    names: dict[str, list[str]] = {domain: [] for domain in domains}
    for text in texts:
        name = _parse(text)
        home = max((each for each in domains if is_at_or_below(name, each)), key=len, default=None)
        if home is not None:
            names[home].append(name.removesuffix(home).removesuffix(".") or APEX)
        elif text.strip().endswith(".") and "." in name:
            fix = "leave out the final dot for a name inside it"
            raise InputError("names", f"{name} is outside the zone {' and '.join(domains)}", fix)
        else:
            for each in names.values():
                each.append(name)
    for domain, relative in names.items():
        if texts and not relative:  # An empty list would stand for all names.
            raise InputError("names", f"none of the names is in {domain}", "add one, or leave out that zone")
        if len(set(relative)) > _MAX_NAMES:
            raise InputError("names", f"a key can list {_MAX_NAMES} names", "use a wildcard such as *.lan")
    return {domain: list(dict.fromkeys(relative)) for domain, relative in names.items()}


def _parse(text: str) -> str:
    try:
        name = parse_name(text)
    except InputError as error:
        raise InputError("names", error.problem) from error
    if len(name) > _MAX_NAME_CHARS or not _PATTERN.fullmatch(name):
        raise InputError(
            "names", f"{text!r} is not a name", "enter names such as home, *.lan, or @ for the zone itself"
        )
    return name


def parse_key_types(texts: Sequence[str]) -> list[str]:
    """Return record types in uppercase, or `*` for all. Raises InputError."""
    types = []
    for text in texts:
        kind = "*" if text.strip() == "*" else RecordType.parse(text.strip().upper())
        if kind is None:
            raise InputError(
                "types", f"{text!r} is not a record type", "use types such as A, AAAA or TXT, or * for all"
            )
        types.append(str(kind))
    if len(set(types)) > MAX_LISTED_TYPES:
        raise InputError("types", f"a key can list {MAX_LISTED_TYPES} types", "use * for all")
    return list(dict.fromkeys(types))
