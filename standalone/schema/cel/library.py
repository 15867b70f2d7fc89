"""IP addresses, networks and URLs as rules see them.

Owns what parses and what its parts are, in Go's sense where Python's differs. All of them are passed around as text.

Kubernetes quantities (`100m`, `1.5Gi`, `2e3`) as exact decimals.

Owns parsing and a canonical text by which equal quantities compare equal.

Semantic versions (semver.org 2.0.0) as rules compare them.

Owns parsing, normal form and precedence. Build metadata does not count in comparisons.

The functions Kubernetes adds to CEL: lists, regular expressions, addresses, URLs and quantities.

Owns their meaning as plain Python. Addresses, URLs and quantities are passed around as their canonical text. Results
are bounded in size, so that no rule can make the server hold more than it was given.
"""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal, localcontext
from itertools import pairwise
from typing import Any, Final
from urllib.parse import SplitResult, urlsplit

from standalone.schema.formats import Pattern
from standalone.schema.go_format import quote

Address = ipaddress.IPv4Address | ipaddress.IPv6Address
Network = ipaddress.IPv4Interface | ipaddress.IPv6Interface
"""An address with a prefix length: rules keep the address of `10.0.0.5/8` until they ask for the masked one."""


def parse_address(text: str) -> Address:
    """Return the address; raise ValueError for anything else, zones and IPv4-mapped addresses included."""
    try:
        parsed = ipaddress.ip_address(text)
    except ValueError as error:
        raise ValueError(f"IP Address {quote(text)} parse error during conversion from string: {error}") from error
    if isinstance(parsed, ipaddress.IPv6Address) and (parsed.scope_id or parsed.ipv4_mapped):
        raise ValueError(f"IP Address {quote(text)} must not have a zone or be an IPv4-mapped IPv6 address")
    return parsed


def parse_network(text: str) -> Network:
    """Return address and prefix; raise ValueError when either is missing or wrong."""
    if "/" not in text:
        raise ValueError(f"network address parse error during conversion from string: {quote(text)} has no prefix")
    return ipaddress.ip_interface(text)


def parse_url(text: str) -> SplitResult:
    """Return the parts of an absolute URL or an absolute path; raise ValueError for anything else."""
    parts = urlsplit(text)
    if not parts.scheme and not text.startswith("/"):
        raise ValueError(f"URL parse error during conversion from string: {quote(text)} has neither scheme nor root")
    _ = parts.port  # reading it is what finds a port that is no number
    return parts


def as_predicate(parse: Callable[[str], Any]) -> Callable[[str], bool]:
    """Return the predicate that says whether `parse` takes a text."""

    def accepted(text: str) -> bool:
        try:
            parse(text)
        except ValueError:
            return False
        return True

    return accepted


def contains_address(outer: str, inner: str) -> bool:
    return parse_address(inner) in parse_network(outer).network


def contains_network(outer: str, inner: str) -> bool:
    wide, narrow = parse_network(outer).network, parse_network(inner).network
    return wide.version == narrow.version and narrow.prefixlen >= wide.prefixlen and narrow.network_address in wide


def is_link_local_multicast(text: str) -> bool:
    parsed = parse_address(text)
    return parsed in ipaddress.ip_network("224.0.0.0/24" if parsed.version == 4 else "ff02::/16")


def is_global_unicast(text: str) -> bool:
    """Go's meaning: every unicast address but the unspecified, loopback, link-local and broadcast ones."""
    parsed = parse_address(text)
    broadcast = parsed == ipaddress.ip_address("255.255.255.255")
    return not (parsed.is_unspecified or parsed.is_loopback or parsed.is_multicast or parsed.is_link_local or broadcast)


def url_host(text: str) -> str:
    """Return host and port as written, without user information."""
    return parse_url(text).netloc.rpartition("@")[2]


def url_port(text: str) -> str:
    port = parse_url(text).port
    return "" if port is None else str(port)


def url_query(text: str) -> dict[str, list[str]]:
    found: dict[str, list[str]] = {}
    for pair in filter(None, parse_url(text).query.split("&")):
        name, _, value = pair.partition("=")
        found.setdefault(name, []).append(value)
    return found


_QUANTITY_PATTERN: Final = re.compile(
    r"(?P<number>[+-]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+))(?P<suffix>[KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,3})?"
)
_DECIMAL_SUFFIXES: Final = {"n": -9, "u": -6, "m": -3, "": 0, "k": 3, "M": 6, "G": 9, "T": 12, "P": 15, "E": 18}
_BINARY_SUFFIXES: Final = {"Ki": 10, "Mi": 20, "Gi": 30, "Ti": 40, "Pi": 50, "Ei": 60}
_MAX_QUANTITY_LENGTH: Final = 128


def parse_quantity(text: str) -> Decimal:
    """Return the value; raise ValueError when the text is no quantity."""
    match = _QUANTITY_PATTERN.fullmatch(text) if len(text) <= _MAX_QUANTITY_LENGTH else None
    if match is None:
        raise ValueError("quantities must match the regular expression '^([+-]?[0-9.]+)([eEinumkKMGTP]*[-+]?[0-9]*)$'")
    number, suffix = Decimal(match["number"]), match["suffix"] or ""
    with localcontext() as exact:
        exact.prec = 2 * _MAX_QUANTITY_LENGTH
        if suffix in _BINARY_SUFFIXES:
            return number * (1 << _BINARY_SUFFIXES[suffix])
        exponent = _DECIMAL_SUFFIXES[suffix] if suffix in _DECIMAL_SUFFIXES else int(suffix[1:])
        return number.scaleb(exponent)


def format_quantity(value: Decimal) -> str:
    """Return the value as a plain decimal without trailing zeros."""
    text = f"{value.normalize():f}"
    return "0" if text == "-0" else text


_NUMBER: Final = r"(0|[1-9][0-9]*)"
_LABEL: Final = r"(?:0|[1-9][0-9]*|[0-9]*[A-Za-z-][0-9A-Za-z-]*)"
_SEMVER_PATTERN: Final = re.compile(
    rf"{_NUMBER}\.{_NUMBER}\.{_NUMBER}(?:-({_LABEL}(?:\.{_LABEL})*))?(?:\+[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?"
)
_LEADING_ZEROS: Final = re.compile(r"(^|\.)0+(?=[0-9])")


def parse_semver(text: str, normalize: bool = False) -> str:
    """Return the version; `normalize` first drops a leading `v`, adds missing numbers and drops leading zeros.

    Raises ValueError when the text is no version.
    """
    candidate = _normalize_semver(text) if normalize else text
    if _SEMVER_PATTERN.fullmatch(candidate) is None:
        raise ValueError(f"No Major.Minor.Patch elements found in {candidate}")
    return candidate


def is_semver(text: str, normalize: bool = False) -> bool:
    return _SEMVER_PATTERN.fullmatch(_normalize_semver(text) if normalize else text) is not None


def _normalize_semver(text: str) -> str:
    bare = text.removeprefix("v")
    core = re.split(r"[-+]", bare, maxsplit=1)[0]
    parts = [*core.split("."), "0", "0"][: max(3, core.count(".") + 1)]
    return _LEADING_ZEROS.sub(r"\1", ".".join(parts)) + bare[len(core) :]


def semver_components(text: str) -> tuple[int, int, int]:
    """Return major, minor and patch."""
    match = _SEMVER_PATTERN.fullmatch(text)
    if match is None:
        raise ValueError(f"No Major.Minor.Patch elements found in {text}")
    return int(match[1]), int(match[2]), int(match[3])


def compare_semver(left: str, right: str) -> int:
    """Return -1, 0 or 1 by precedence (section 11)."""
    left_key, right_key = _precedence(left), _precedence(right)
    return (left_key > right_key) - (left_key < right_key)


def _precedence(text: str) -> tuple[tuple[int, int, int], bool, list[tuple[bool, int, str]]]:
    match = _SEMVER_PATTERN.fullmatch(text)
    labels = (match[4] or "").split(".") if match is not None and match[4] else []
    ranked = [(False, int(label), "") if label.isdigit() else (True, 0, label) for label in labels]
    return semver_components(text), not labels, ranked


MAX_RESULT_LENGTH: Final = 1 << 20
_ELEMENT_TYPES: Final = ("int", "double", "string", "bool", "bytes", "duration", "timestamp", "list", "map")


@dataclass(frozen=True, slots=True)
class Overload:
    """One signature: type names as `engine` knows them, and the function behind it."""

    parameters: tuple[str, ...]
    result: str
    implementation: Callable[..., Any]
    is_member: bool = True


def _function(parameters: str, result: str, implementation: Callable[..., Any]) -> Overload:
    return Overload(tuple(parameters.split()), result, implementation, is_member=False)


def _member(parameters: str, result: str, implementation: Callable[..., Any]) -> Overload:
    return Overload(tuple(parameters.split()), result, implementation)


def _sum(items: Sequence[Any]) -> Any:
    if not items:
        return 0
    total = items[0]
    for item in items[1:]:
        total = total + item
    return total


def _extreme(choose: Callable[[Sequence[Any]], Any], name: str) -> Callable[[Sequence[Any]], Any]:
    def extreme(items: Sequence[Any]) -> Any:
        if not items:
            raise ValueError(f"{name} called on empty list")
        return choose(items)

    return extreme


def _is_sorted(items: Sequence[Any]) -> bool:
    return all(not later < previous for previous, later in pairwise(items))


def _index_of(items: Sequence[Any], needle: Any) -> int:
    return next((index for index, item in enumerate(items) if item == needle), -1)


def _last_index_of(items: Sequence[Any], needle: Any) -> int:
    return next((index for index in range(len(items) - 1, -1, -1) if items[index] == needle), -1)


def _find_in_text(text: str, needle: str, start: int = 0) -> int:
    _check_index(start, text)
    return text.find(needle, start)


def _find_last_in_text(text: str, needle: str, start: int | None = None) -> int:
    if start is None:
        return text.rfind(needle)
    _check_index(start, text)
    return text.rfind(needle, 0, start + len(needle))


def _check_index(index: int, text: str) -> None:
    if not 0 <= index <= len(text):
        raise ValueError(f"index out of range: {index}")


def _replace(text: str, old: str, new: str, count: int = -1) -> str:
    occurrences = text.count(old) if count < 0 else min(count, text.count(old))
    if len(text) + occurrences * (len(new) - len(old)) > MAX_RESULT_LENGTH:
        raise ValueError(f"replace would make a text longer than {MAX_RESULT_LENGTH} characters")
    return text.replace(old, new, count)


def _find(text: str, expression: str) -> str:
    found = Pattern(expression).find_all(text, limit=1)
    return found[0] if found else ""


def _find_all(text: str, expression: str, limit: int = -1) -> list[str]:
    return Pattern(expression).find_all(text, limit=None if limit < 0 else limit)


def _compare(left: str, right: str) -> int:
    """Compare two quantities or two versions; no text is both, and both are passed around as text."""
    if is_semver(left) and is_semver(right):
        return compare_semver(left, right)
    left_value, right_value = parse_quantity(left), parse_quantity(right)
    return (left_value > right_value) - (left_value < right_value)


def _quantity_operator(calculate: Callable[[Decimal, Decimal], Decimal]) -> Callable[[str, str | int], str]:
    def calculated(left: str, right: str | int) -> str:
        other = parse_quantity(right) if isinstance(right, str) else Decimal(right)
        return format_quantity(calculate(parse_quantity(left), other))

    return calculated


def _quantity_to_int(text: str) -> int:
    value = parse_quantity(text)
    if value != value.to_integral_value():
        raise ValueError("cannot convert value to integer")
    return int(value)


FUNCTIONS: Final[Mapping[str, tuple[Overload, ...]]] = {
    "sum": (_member("list", "dyn", _sum),),
    "min": (_member("list", "dyn", _extreme(min, "min")),),
    "max": (_member("list", "dyn", _extreme(max, "max")),),
    "isSorted": (_member("list", "bool", _is_sorted),),
    "indexOf_": (
        *(_member(f"list {element}", "int", _index_of) for element in _ELEMENT_TYPES),
        _member("string string", "int", _find_in_text),
        _member("string string int", "int", _find_in_text),
    ),
    "lastIndexOf_": (
        *(_member(f"list {element}", "int", _last_index_of) for element in _ELEMENT_TYPES),
        _member("string string", "int", _find_last_in_text),
        _member("string string int", "int", _find_last_in_text),
    ),
    "replace_": (
        _member("string string string", "string", _replace),
        _member("string string string int", "string", _replace),
    ),
    "find": (_member("string string", "string", _find),),
    "findAll": (
        _member("string string", "strings", _find_all),
        _member("string string int", "strings", _find_all),
    ),
    "isIP": (_function("string", "bool", as_predicate(parse_address)),),
    "ip": (
        _function("string", "string", lambda text: str(parse_address(text))),
        _member("string", "string", lambda text: str(parse_network(text).ip)),
    ),
    "ip.isCanonical": (_function("string", "bool", lambda text: str(parse_address(text)) == text),),
    "family": (_member("string", "int", lambda text: parse_address(text).version),),
    "isUnspecified": (_member("string", "bool", lambda text: parse_address(text).is_unspecified),),
    "isLoopback": (_member("string", "bool", lambda text: parse_address(text).is_loopback),),
    "isLinkLocalMulticast": (_member("string", "bool", is_link_local_multicast),),
    "isLinkLocalUnicast": (_member("string", "bool", lambda text: parse_address(text).is_link_local),),
    "isGlobalUnicast": (_member("string", "bool", is_global_unicast),),
    "isCIDR": (_function("string", "bool", as_predicate(parse_network)),),
    "cidr": (_function("string", "string", lambda text: str(parse_network(text))),),
    "containsIP": (_member("string string", "bool", contains_address),),
    "containsCIDR": (_member("string string", "bool", contains_network),),
    "masked": (_member("string", "string", lambda text: str(parse_network(text).network)),),
    "prefixLength": (_member("string", "int", lambda text: parse_network(text).network.prefixlen),),
    "isURL": (_function("string", "bool", as_predicate(parse_url)),),
    "url": (_function("string", "string", lambda text: parse_url(text).geturl()),),
    "getScheme": (_member("string", "string", lambda text: parse_url(text).scheme),),
    "getHost": (_member("string", "string", url_host),),
    "getHostname": (_member("string", "string", lambda text: parse_url(text).hostname or ""),),
    "getPort": (_member("string", "string", url_port),),
    "getEscapedPath": (_member("string", "string", lambda text: parse_url(text).path),),
    "getQuery": (_member("string", "dyn", url_query),),
    "isSemver": (
        _function("string", "bool", is_semver),
        _function("string bool", "bool", is_semver),
    ),
    "semver": (
        _function("string", "string", parse_semver),
        _function("string bool", "string", parse_semver),
    ),
    "major": (_member("string", "int", lambda text: semver_components(text)[0]),),
    "minor": (_member("string", "int", lambda text: semver_components(text)[1]),),
    "patch": (_member("string", "int", lambda text: semver_components(text)[2]),),
    "isQuantity": (_function("string", "bool", as_predicate(parse_quantity)),),
    "quantity": (_function("string", "string", lambda text: format_quantity(parse_quantity(text))),),
    "sign": (_member("string", "int", lambda text: _compare(text, "0")),),
    "isInteger": (_member("string", "bool", as_predicate(_quantity_to_int)),),
    "asInteger": (_member("string", "int", _quantity_to_int),),
    "asApproximateFloat": (_member("string", "double", lambda text: float(parse_quantity(text))),),
    "add": (
        _member("string string", "string", _quantity_operator(Decimal.__add__)),
        _member("string int", "string", _quantity_operator(Decimal.__add__)),
    ),
    "sub": (
        _member("string string", "string", _quantity_operator(Decimal.__sub__)),
        _member("string int", "string", _quantity_operator(Decimal.__sub__)),
    ),
    "isLessThan": (_member("string string", "bool", lambda left, right: _compare(left, right) < 0),),
    "isGreaterThan": (_member("string string", "bool", lambda left, right: _compare(left, right) > 0),),
    "compareTo": (_member("string string", "int", _compare),),
}
