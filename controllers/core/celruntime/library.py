"""The functions of kro's CEL environment (v0.9) that the engine lacks, with their cost models.

The engine cannot pass opaque values to Python, so IP addresses and CIDRs are strings in canonical form.
"""

import hashlib
import json
import math
import re
import struct
from collections.abc import Callable, Mapping
from functools import partial, reduce
from ipaddress import IPv4Interface, IPv6Interface, ip_interface
from itertools import product
from typing import Any, Final, NamedTuple

import cel_expr_python.cel as engine

from controllers.core.celruntime.cost import CostEstimate, CostFunc
from controllers.core.celruntime.shape import (
    ANY,
    MAX_TEXT_BYTES,
    SCALAR_BOUND,
    VALUE_OVERHEAD_BYTES,
    SizeBound,
    convert_input,
    merge_bound,
    text_bound,
)

_OMITTED: Final = b"\xffomit"
"""The value of `omit()`. No input can equal it, because JSON has no bytes."""
_MAX_EXACT_FLOAT: Final = 2**53


def to_json(value: Any) -> Any:
    """Remove omitted fields and items, and convert whole doubles to integers as Go's JSON encoder does.

    Raises:
        TypeError: JSON cannot represent the value.
    """
    match value:
        case dict() if all(isinstance(key, str) for key in value):
            return {key: to_json(item) for key, item in value.items() if not _is_omitted(item)}
        case dict():
            raise TypeError("JSON map keys must be strings; convert them with string()")
        case list():
            return [to_json(item) for item in value if not _is_omitted(item)]
        case float() if math.isfinite(value):
            return int(value) if value.is_integer() and abs(value) <= _MAX_EXACT_FLOAT else value
        case None | int() | str():
            return value
    raise TypeError(f"{value!s:.64} cannot be represented as JSON; convert it with string() or base64.encode()")


def _is_omitted(value: Any) -> bool:
    return isinstance(value, bytes | bytearray) and value == _OMITTED


def _unmarshal(text: str) -> Any:
    return convert_input(json.loads(text, parse_int=float), ANY, "the result of json.unmarshal")


def _marshal(value: Any) -> str:
    """Encode JSON like Go, with sorted keys and HTML escapes, so that hashes of the result agree."""
    text = json.dumps(to_json(value), ensure_ascii=False, allow_nan=False, sort_keys=True, separators=(",", ":"))
    return text.translate({ord(char): f"\\u{ord(char):04x}" for char in "<>&\u2028\u2029"})


def _splice(removed: int) -> Callable[..., list[Any]]:
    def splice(items: list[Any], index: int, *inserted: Any) -> list[Any]:
        if not 0 <= index <= len(items) - removed:
            raise ValueError(f"index {index} is out of range for a list of size {len(items)}")
        return [*items[:index], *inserted, *items[index + removed :]]

    return splice


# Digests are bytearrays because the engine truncates a bytes object at the first NUL.
def _sha256(text: str) -> bytearray:
    return bytearray(hashlib.sha256(text.encode()).digest())


def _md5(text: str) -> bytearray:
    return bytearray(hashlib.md5(text.encode(), usedforsecurity=False).digest())


def _fnv64a(text: str) -> bytearray:
    value = reduce(lambda state, octet: (state ^ octet) * 0x100000001B3 % 2**64, text.encode(), 0xCBF29CE484222325)
    return bytearray(value.to_bytes(8))


def _seeded_int(low: int, high: int, seed: str) -> int:
    if low >= high:
        raise ValueError(f"the minimum of random.seededInt must be below the maximum, got {low} and {high}")
    return low + int.from_bytes(_sha256(seed)[:8]) % (high - low)


def _seeded_string(length: int, seed: str) -> str:
    """Return the same string as kro, which repeats after eight characters."""
    if not 0 < length <= MAX_TEXT_BYTES:
        raise ValueError(f"the length of random.seededString must be between 1 and {MAX_TEXT_BYTES}, got {length}")
    period = "".join("0123456789abcdefghijklmnopqrstuvwxyz"[word % 36] for word in struct.unpack(">8I", _sha256(seed)))
    return (period * length)[:length]


def _ip(text: str) -> IPv4Interface | IPv6Interface:
    return _cidr(f"{text}/0")


def _cidr(text: str) -> IPv4Interface | IPv6Interface:
    """Parse an address with a prefix length. Like Kubernetes, reject netmasks, scope IDs and IPv4-mapped addresses."""
    if not re.fullmatch("[^/%]+/(0|[1-9][0-9]*)", text) or getattr(parsed := ip_interface(text), "ipv4_mapped", None):
        raise ValueError(f"invalid IP address or CIDR {text[:64]!r}")
    return parsed


def _is_cidr(text: str) -> bool:
    try:
        _cidr(text)
    except ValueError:
        return False
    return True


def _contains_cidr(outer: str, inner: str) -> bool:
    first, second = _cidr(outer).network, _cidr(inner).network
    return second.network_address in first and second.prefixlen >= first.prefixlen


def _spliced_bound(bounds: list[SizeBound]) -> SizeBound:
    return merge_bound([bounds[0], SizeBound(0, 1, bounds[-1].weight, bounds[-1])])


def _decoded_bound(bounds: list[SizeBound]) -> SizeBound:
    octets = bounds[0].octets
    return SizeBound(octets, octets, VALUE_OVERHEAD_BYTES * (octets + 1))


class _Function(NamedTuple):
    """A function. `signature` lists the parameter types and then the result type, after a dot for a method."""

    signature: str
    implementation: Callable[..., Any]
    bound: Callable[[list[SizeBound]], SizeBound] = lambda _: SCALAR_BOUND

    def cost(self, bounds: list[SizeBound]) -> CostEstimate:
        """Charge for copying the arguments and the result between the engine and Python."""
        result = self.bound(bounds)
        return CostEstimate(20_000 + 20 * sum(each.weight for each in (*bounds, result)), result)


_FUNCTIONS: Final = {
    "omit": _Function("any", lambda: _OMITTED),
    "merge": _Function(".object object map", lambda first, second: first | second, merge_bound),
    "json.unmarshal": _Function("string any", _unmarshal, _decoded_bound),
    "json.marshal": _Function("any string", _marshal, lambda bounds: text_bound(6 * bounds[0].weight)),
    "lists.setAtIndex": _Function("list int any list", _splice(1), _spliced_bound),
    "lists.insertAtIndex": _Function("list int any list", _splice(0), _spliced_bound),
    "lists.removeAtIndex": _Function("list int list", _splice(1), _spliced_bound),
    "hash.sha256": _Function("string bytes", _sha256, lambda _: text_bound(32)),
    "hash.md5": _Function("string bytes", _md5, lambda _: text_bound(16)),
    "hash.fnv64a": _Function("string bytes", _fnv64a, lambda _: text_bound(8)),
    "random.seededInt": _Function("int int string int", _seeded_int),
    "random.seededString": _Function("int string string", _seeded_string, lambda _: text_bound(MAX_TEXT_BYTES)),
    "isSorted": _Function(".list bool", lambda items: items == sorted(items)),
    "sum": _Function(".list any", sum),
    "min": _Function(".list any", min, lambda bounds: bounds[0].item),
    "max": _Function(".list any", max, lambda bounds: bounds[0].item),
    "ip": _Function("string string", lambda text: str(_ip(text).ip), lambda _: text_bound(39)),
    "family": _Function(".string int", lambda text: _ip(text).version),
    "isLoopback": _Function(".string bool", lambda text: _ip(text).ip.is_loopback),
    "isUnspecified": _Function(".string bool", lambda text: _ip(text).ip.is_unspecified),
    "isCIDR": _Function("string bool", _is_cidr),
    "cidr": _Function("string string", lambda text: str(_cidr(text)), lambda _: text_bound(43)),
    "prefixLength": _Function(".string int", lambda text: _cidr(text).network.prefixlen),
    "containsIP": _Function(".string string bool", lambda cidr, text: _ip(text).ip in _cidr(cidr).network),
    "containsCIDR": _Function(".string string bool", _contains_cidr),
}
LIBRARY_COSTS: Final[Mapping[str, CostFunc]] = {name: function.cost for name, function in _FUNCTIONS.items()}

_RUNTIME_TYPES: Final = {
    "object": ("map",),
    "any": ("null", "bool", "int", "uint", "double", "string", "bytes", "list", "map"),
}
"""Types that are dynamic for the checker. At run time, the engine needs an overload for each concrete type."""


def declare_library(*, typed: bool) -> list[Any]:
    """Declare the functions for the type checker if `typed` is set, otherwise for evaluation."""
    declarations = []
    for name, (signature, implementation, _) in _FUNCTIONS.items():
        *parameters, result = signature.lstrip(".").split()
        choices = product(*((each,) if typed else _RUNTIME_TYPES.get(each, (each,)) for each in parameters))
        overloads = [
            engine.Overload(
                f"kro_{name}_{index}",
                engine.Type.Map(engine.Type.STRING, engine.Type.DYN) if result == "map" else _engine_type(result),
                [_engine_type(each) for each in types],
                is_member=signature.startswith("."),
                impl=partial(_call_checked, implementation),
            )
            for index, types in enumerate(choices)
        ]
        declarations.append(engine.FunctionDecl(name, overloads))
    return declarations


def _call_checked(implementation: Callable[..., Any], *arguments: Any) -> Any:
    """Call a function, and reject a result that the engine would silently truncate at a NUL character."""
    pending = [result := implementation(*arguments)]
    while pending:
        match value := pending.pop():
            case dict():
                pending += [*value, *value.values()]
            case list():
                pending += value
            case str() if "\0" in value:
                raise ValueError("the result contains a NUL character")
    return result


def _engine_type(name: str) -> Any:
    return engine.Type.DYN if name in _RUNTIME_TYPES else getattr(engine.Type, name.upper())
