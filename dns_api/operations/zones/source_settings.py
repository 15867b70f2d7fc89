"""The text form of a Zone's `spec.sources`, which the CLI and the console show and edit as lists."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from controllers.api.meta import LabelSelector
from controllers.api.zone_sources import AddressFamily, ParentKind, ServiceType, SourceKind
from controllers.apps.shared.filters import format_selector, parse_selector
from dns_api.operations.input.values import DEFAULT, InputError, parse_ttl
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.views import NONE
from lib.kube.objects import Manifest

ALL: Final = "all"
SOURCE_FIELDS: Final = (
    "select",
    "fallback",
    "excludeNetworks",
    "includeHostnames",
    "excludeHostnames",
    "defaults",
    "options",
)
_LIST_TERMS: Final = {
    "kind": "kinds",
    "namespace": "namespaces",
    "ingress-class": "ingressClasses",
    "service-type": "serviceTypes",
    "gateway": "gateways",
    "parent-kind": "parentKinds",
}
_SELECTOR_TERMS: Final = {"labels": "labels", "annotations": "annotations", "gateway-labels": "gatewayLabels"}
_TERMS: Final = (*_LIST_TERMS, *_SELECTOR_TERMS)
_SELECTOR_START: Final = re.compile(rf"(?:^|\s)({'|'.join(_SELECTOR_TERMS)})=")
_SYNTAX: Final = f"one of {', '.join(f'{each}=' for each in _TERMS)} with a value, or {ALL}"
_HOSTNAME_LISTS: Final = {"includeHostnames": "include", "excludeHostnames": "exclude"}
DEFAULTS: Final = {
    "proxied": "proxied",
    "targets": "targets",
    "override-addresses": "overrideAddresses",
    "ttl": "ttl",
    "address-families": "addressFamilies",
    "alias": "alias",
}
OPTIONS: Final = {
    "ignore-ingress-tls": "ignoreIngressTLS",
    "ignore-target-annotations": "ignoreTargetAnnotations",
    "cover-child-zones": "coverChildZones",
}
_CHOICES: Final = {
    "kinds": SourceKind,
    "serviceTypes": ServiceType,
    "parentKinds": ParentKind,
    "addressFamilies": AddressFamily,
}


def parse_source_selector(text: str) -> dict[str, Any]:
    """Parse terms such as `kind=HTTPRoute gateway=edge labels=dns=public`. Raises ValueError.

    A term can list alternatives with commas. Label selectors must come last, because they can contain spaces.
    """
    if text.strip() == ALL:
        return {}
    terms, *rest = _SELECTOR_START.split(text)
    selector: dict[str, Any] = {}
    for term in terms.split():
        name, _, listed = term.partition("=")
        if name not in _LIST_TERMS:
            raise ValueError(f"{term!r} must be {_SYNTAX}")
        selector.setdefault(_LIST_TERMS[name], []).extend(_parse_list(_LIST_TERMS[name], listed))
    for name, value in zip(rest[::2], rest[1::2], strict=True):
        parsed = parse_selector(value)
        if parsed is None:
            raise ValueError(f"{name}= needs a selector, such as {name}=dns=public")
        expressions = selector.setdefault(_SELECTOR_TERMS[name], {}).setdefault("matchExpressions", [])
        expressions += (each.dump() for each in parsed.match_expressions)
    if not selector:
        raise ValueError(f"a selector must be {_SYNTAX}")
    return selector


def _parse_list(field: str, text: str) -> list[Any]:
    if field == "gateways":
        return [_parse_gateway(each) for each in text.split(",")]
    spellings = {each.lower(): each.value for each in _CHOICES.get(field, ())}
    return [spellings.get(each.lower(), each) for each in text.split(",")]


def _parse_gateway(text: str) -> dict[str, str]:
    namespace, _, name = text.rpartition("/")
    return {"namespace": namespace, "name": name} if namespace else {"name": name}


def format_source_selector(selector: Mapping[str, Any]) -> str:
    """Return the text that `parse_source_selector` accepts for a selector."""
    gateways = ["/".join(filter(None, (each.get("namespace"), each["name"]))) for each in selector.get("gateways", ())]
    lists = {**selector, "gateways": gateways}
    terms = [f"{name}={','.join(lists[field])}" for name, field in _LIST_TERMS.items() if lists.get(field)]
    for name, field in _SELECTOR_TERMS.items():
        if field in selector:
            terms.append(f"{name}={format_selector(LabelSelector.model_validate(selector[field]))}")
    return " ".join(terms) or ALL


def _parse_default(text: str) -> tuple[str, Any]:
    name, _, value = text.partition("=")
    if name not in DEFAULTS:
        raise ValueError(f"{text!r} must be NAME=VALUE with one of the names {', '.join(DEFAULTS)}")
    field = DEFAULTS[name]
    if field in ("targets", "addressFamilies"):
        return field, _parse_list(field, value)
    if field == "ttl":
        return field, parse_ttl(value)
    if value not in ("true", "false"):
        raise ValueError(f"{name} must be true or false, got {value!r}")
    return field, value == "true"


def _format_default(value: object) -> str:
    return ",".join(value) if isinstance(value, list) else str(value).lower()


def format_sources(zone: StoredZone) -> dict[str, list[str]]:
    """Return the entries of each of SOURCE_FIELDS as text."""
    sources = zone.manifest["spec"].get("sources") or {}
    hostnames, defaults = sources.get("hostnames", {}), sources.get("defaults", {})
    return {
        **{name: list(map(format_source_selector, sources.get(name, ()))) for name in ("select", "fallback")},
        "excludeNetworks": [NONE] if sources.get("excludeNetworks") == [] else list(sources.get("excludeNetworks", ())),
        **{name: list(hostnames.get(field, ())) for name, field in _HOSTNAME_LISTS.items()},
        "defaults": [f"{name}={_format_default(defaults[key])}" for name, key in DEFAULTS.items() if key in defaults],
        "options": [name for name, field in OPTIONS.items() if sources.get(field)],
    }


def build_sources_patch(zone: StoredZone, edits: Mapping[str, Sequence[str]]) -> Manifest:
    """Return the spec patch that replaces the given SOURCE_FIELDS. Raises InputError."""
    stored = zone.manifest["spec"].get("sources") or {}
    patch: dict[str, Any] = {}
    for name, texts in edits.items():
        # Without `excludeNetworks`, a public Zone leaves out private addresses, so an empty list is a value of its own.
        entries = [] if list(texts) == [DEFAULT if name == "excludeNetworks" else NONE] else list(texts)
        if entries == format_sources(zone)[name]:
            continue  # Keep the form that the author chose.
        try:
            patch |= _replace_field(stored | patch, name, entries)
        except (ValueError, InputError) as error:
            raise InputError(name, str(error)) from error
    if "hostnames" in patch and not any(patch["hostnames"].values()):
        patch["hostnames"] = None
    result = stored | patch
    return {"sources": patch if any(result.values()) or result.get("excludeNetworks") is not None else None}


def _replace_field(sources: Mapping[str, Any], name: str, entries: list[str]) -> dict[str, Any]:
    """Return a merge patch for `sources`. Raises ValueError or InputError."""
    if name in _HOSTNAME_LISTS:
        return {"hostnames": {**sources.get("hostnames", {}), _HOSTNAME_LISTS[name]: entries or None}}
    if name == "options":
        if unknown := sorted(set(entries) - OPTIONS.keys()):
            raise ValueError(f"{unknown[0]!r} must be one of {', '.join(OPTIONS)}")
        return {field: option in entries or None for option, field in OPTIONS.items()}
    if not entries:
        return {name: None}
    if name == "defaults":
        defaults = dict(map(_parse_default, entries))
        if len(defaults) < len(entries):
            raise ValueError("each default can be given only once; separate several values with commas")
        return {name: dict.fromkeys(sources.get(name, ())) | defaults}
    if name == "excludeNetworks":
        return {name: [] if entries == [NONE] else entries}
    return {name: list(map(parse_source_selector, entries))}
