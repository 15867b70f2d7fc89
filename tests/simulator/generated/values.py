"""Random edits of the chart's `zones`. Their fields and types come from the values schema."""

import json
import re
from collections.abc import Iterator
from copy import deepcopy
from typing import Any, Final

from tests.simulator.cluster import INTERNAL_GROUP, Object
from tests.simulator.generated.dice import Dice
from tests.simulator.generated.reachability import INTERNET, PRIVATE_NETWORK
from tests.simulator.site import HOSTED, OTHER_TEAM, SHOP
from tools.chart import CHART

DOMAIN: Final = "example.test"
CHILD: Final = f"dev.{DOMAIN}"
PUBLIC_CLASS, INTERNAL_CLASS = "nginx", "internal"
LABEL: Final = "tier"
SCHEMA: Final[Object] = json.loads((CHART / "values.schema.json").read_text())

_NETWORKS: Final = ("private", "203.0.113.0/24", "2001:db8::/32")
_PATTERNS: Final = (r"www\..*", r".*\.dev\..*", ".*")
_WORDS_BY_FIELD: Final = {
    "ingressClasses": (PUBLIC_CLASS, INTERNAL_CLASS),
    "namespaces": (SHOP, OTHER_TEAM),
    "excludeNetworks": _NETWORKS,
    "include": _PATTERNS,
    "exclude": _PATTERNS,
    "key": (LABEL,),
    "values": ("web", "data"),
    "matchLabels": ("web", "data"),
    # A hostname that does not exist would end a name's resolution because the user has asked for that.
    "targets": ("203.0.113.99",),
}
"""The strings with which a field distinguishes the sources. Any other field gets one of _WORDS that fits its pattern."""
_WORDS: Final = ("other", DOMAIN, CHILD, "192.0.2.53", "192.0.2.0/24", "A", "Z0", "0" * 12, "0" * 32)
_WEIGHTS: Final = {"sources": 12.0, "domains": 4.0, "select": 3.0}
"""Every other field has the weight 1."""


def lan_entry(name: str, selector: Object) -> Object:
    return {
        "name": name,
        "provider": HOSTED,
        "parameters": {"serverGroup": INTERNAL_GROUP, "nameServers": [{"name": "ns.example.net"}]},
        "allowedRecordSets": [{"namespaces": {"from": "All"}}],
        "sources": {"select": [selector]},
        "domains": [{"name": DOMAIN}],
    }


def home_entry(address: str, settings: Object) -> Object:
    """Return an entry for a child in the default server group. `settings` are further fields of its domain."""
    parameters = {"nameServers": [{"name": f"ns1.{CHILD}", "addresses": [address]}]}
    entry = lan_entry("home", {"ingressClasses": [PUBLIC_CLASS]})
    return entry | {"parameters": parameters, "domains": [{"name": CHILD, **settings}]}


def entry_schema(provider: str) -> Object:
    """Return the schema of an entry, with the identity and parameters of its provider."""
    common = SCHEMA["properties"]["zones"]["items"]
    own = SCHEMA["definitions"].get(provider, {}).get("properties", {})
    detailed = {name: own[name] for name in ("identity", "parameters") if name in own}
    return {**common, "properties": common["properties"] | detailed}


def resolve(schema: Object) -> Object:
    if "$ref" in schema:
        return resolve(SCHEMA["definitions"][schema["$ref"].rpartition("/")[2]])
    return resolve(schema["anyOf"][0]) if "anyOf" in schema else schema


def words_for(field: str, schema: Object) -> list[str]:
    return [each for each in _WORDS_BY_FIELD.get(field, _WORDS) if re.search(schema.get("pattern", ""), each)]


def edit(zones: list[Object], dice: Dice) -> list[Object]:
    """Return the entries with one mistake or change. The chart may refuse it. Raises NoCandidateError."""
    edited = deepcopy(zones)
    kinds = {
        "add a field": (8.0, _add_field),
        "misspell": (5.0, _misspell),
        "drop": (3.0, _drop),
        "add an entry": (2.0, _add_entry),
        "add an internal child": (1.5, _add_internal_child),
        "add a child at home": (4.0, _add_child_at_home),
        "change reachableFrom": (12.0 if _list_children(edited) else 1.0, _change_reachability),
        "rename an entry": (1.5, _rename_entry),
        "rename a field": (1.0, _rename_field),
        "add a domain": (1.0, _add_domain),
    }
    if _list_delegated(edited):
        kinds["turn delegate off"] = (12.0, _turn_delegate_off)
    _, apply = kinds[dice.pick_weighted("edit", {name: weight for name, (weight, _) in kinds.items()})]
    apply(edited, dice)
    return edited


def _places(value: Any, path: str = "") -> Iterator[tuple[str, Any, Any]]:
    """Yield the path, the container and the key of everything inside a value."""
    if isinstance(value, dict | list):
        for key in list(value) if isinstance(value, dict) else range(len(value)):
            yield f"{path}/{key}", value, key
            yield from _places(value[key], f"{path}/{key}")


def _pick_place(zones: list[Object], dice: Dice, kind: type = object) -> tuple[Any, Any]:
    places = {path: (parent, key) for path, parent, key in _places(zones) if isinstance(parent[key], kind)}
    return places[dice.pick_weighted("place", {path: 4.0 if "/sources" in path else 1.0 for path in places})]


def _pick_entry(zones: list[Object], dice: Dice) -> Object:
    return zones[dice.pick("entry", range(len(zones)))]


def _misspell(zones: list[Object], dice: Dice) -> None:
    parent, key = _pick_place(zones, dice, str)
    first, second, rest = parent[key][:1], parent[key][1:2], parent[key][2:]
    parent[key] = second + first + rest


def _drop(zones: list[Object], dice: Dice) -> None:
    parent, key = _pick_place(zones, dice)
    del parent[key]


def _rename_field(zones: list[Object], dice: Dice) -> None:
    """Put a value under another field that the schema has beside it, such as `fallback` for `select`."""
    entry = _pick_entry(zones, dice)
    found = _find_renames(entry, entry_schema(entry.get("provider", "")), "")
    renames = {path: (parent, old, new) for path, parent, old, new in found}
    parent, old, new = renames[dice.pick("rename", renames)]
    parent[new] = parent.pop(old)


def _find_renames(value: Any, schema: Object, path: str) -> Iterator[tuple[str, Any, str, str]]:
    schema = resolve(schema)
    if isinstance(value, list):
        for index, each in enumerate(value):
            yield from _find_renames(each, schema.get("items", {}), f"{path}/{index}")
    elif isinstance(value, dict):
        fields = schema.get("properties", {})
        for old in (each for each in value if each in fields):
            for new in (each for each in fields if each not in value and fields[each] == fields[old]):
                yield f"{path}/{old}/{new}", value, old, new
            yield from _find_renames(value[old], fields[old], f"{path}/{old}")


def _rename_entry(zones: list[Object], dice: Dice) -> None:
    _pick_entry(zones, dice)["name"] = "renamed"


def _add_entry(zones: list[Object], dice: Dice) -> None:
    selector = dice.pick("classes", ((INTERNAL_CLASS,), (INTERNAL_CLASS, PUBLIC_CLASS)))
    zones.append(lan_entry("added", {"ingressClasses": list(selector)}))


def _add_internal_child(zones: list[Object], dice: Dice) -> None:
    classes = dice.pick("classes", ((INTERNAL_CLASS,), (INTERNAL_CLASS, PUBLIC_CLASS)))
    zones.append(lan_entry("added-child", {"ingressClasses": list(classes)}) | {"domains": [{"name": CHILD}]})


def _add_child_at_home(zones: list[Object], dice: Dice) -> None:
    address = dice.pick_weighted("address", {"192.168.1.53": 3.0, "192.0.2.53": 1.0})
    settings: Object = {"delegate": dice.chance("delegate", 0.5)}
    if declared := dice.pick_weighted("reachableFrom", {None: 3.0, PRIVATE_NETWORK: 2.0, INTERNET: 1.0}):
        settings["reachableFrom"] = declared
    zones.append(home_entry(address, settings))


def _list_children(zones: list[Object]) -> list[Object]:
    return [domain for entry in zones for domain in entry.get("domains", ()) if domain.get("name") == CHILD]


def _change_reachability(zones: list[Object], dice: Dice) -> None:
    domains = _list_children(zones) or _pick_entry(zones, dice).get("domains", [])
    domain = domains[dice.pick("domain", range(len(domains)))]
    previous = domain.pop("reachableFrom", None)
    if declared := dice.pick("value", (each for each in (None, INTERNET, PRIVATE_NETWORK) if each != previous)):
        domain["reachableFrom"] = declared


def _add_domain(zones: list[Object], dice: Dice) -> None:
    _pick_entry(zones, dice).setdefault("domains", []).append({"name": CHILD, "delegate": True})


def _list_delegated(zones: list[Object]) -> list[Object]:
    return [domain for entry in zones for domain in entry.get("domains", ()) if domain.get("delegate")]


def _turn_delegate_off(zones: list[Object], dice: Dice) -> None:
    delegated = _list_delegated(zones)
    delegated[dice.pick("domain", range(len(delegated)))]["delegate"] = False


def _add_field(zones: list[Object], dice: Dice) -> None:
    entry = _pick_entry(zones, dice)
    _extend(entry, entry_schema(entry.get("provider", "")), "", dice)


def _extend(value: Any, schema: Object, field: str, dice: Dice) -> Any:
    """Return `value`, which may be None, with one more field or another value somewhere inside."""
    schema, dice = resolve(schema), dice.about(field)
    if "enum" in schema:
        return dice.pick("value", schema["enum"])
    match schema.get("type"):
        case "object":
            return _extend_object({} if value is None else value, schema, field, dice)
        case "array" if value:
            index = dice.pick("item", range(len(value)))
            value[index] = _extend(value[index], schema["items"], field, dice)
            return value
        case "array":
            return [_extend(None, schema["items"], field, dice)]
        case "boolean":
            return not value
        case "integer":
            return dice.pick("value", (schema.get("minimum", 0), max(60, schema.get("minimum", 0))))
        case _:
            return dice.pick("value", words_for(field, schema))


def _extend_object(value: Object, schema: Object, field: str, dice: Dice) -> Object:
    fields = schema.get("properties", {})
    if isinstance(schema.get("additionalProperties"), dict):
        return value | {LABEL: _extend(None, schema["additionalProperties"], field, dice)}
    if not fields:
        return value
    chosen = dice.pick_weighted("field", {each: _WEIGHTS.get(each, 1.0) for each in fields})
    missing = [each for each in schema.get("required", ()) if each not in value and each != chosen]
    for name in (chosen, *missing):
        value[name] = _extend(value.get(name), fields[name], name, dice)
    return value
