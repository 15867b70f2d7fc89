"""Label selectors (`k=v,k!=v,k in (a,b),k notin (a,b),k,!k`) and field selectors (`path=v,path!=v`)."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import Enum
from functools import lru_cache
from typing import Any

import orjson

from dns_api.standalone.apiserver.conversion import decode_record
from dns_api.standalone.apiserver.metadata.names import validate_label_value, validate_qualified_name
from dns_api.standalone.resource import Resource
from dns_api.standalone.schema.go_format import quote
from dns_api.standalone.status import bad_request
from dns_api.standalone.store.record import Record
from lib.kube.client import MAX_SEARCH_TEXTS
from lib.kube.objects import field_text

_SET = re.compile(r"(?P<key>\S+)\s+(?P<operator>in|notin)\s*\((?P<values>[^()]*)\)")
_EQUALITY = re.compile(r"(?P<key>[^=!]++)(?P<operator>==|!=|=)\s*+(?P<value>[^=!]*+)")
# `|(?!)` never matches. Before Python 3.11.5, a possessive group without it can keep a partial match (gh-106052).
_TERM = re.compile(r"((?:\([^()]*+\)|[^,]|(?!))*+),")
MAX_TERMS = 64
"""Each term is evaluated for every object of a list, and for every event of a watch."""


class Operator(Enum):
    IN = "in"
    NOT_IN = "notin"
    EXISTS = "exists"
    DOES_NOT_EXIST = "absent"


@dataclass(frozen=True, slots=True)
class Requirement:
    """One selector term. As in Kubernetes, `NOT_IN` also matches when the key is absent."""

    key: str
    operator: Operator
    values: frozenset[str] = frozenset()

    def matches(self, value: str | None) -> bool:
        if self.operator is Operator.EXISTS:
            return value is not None
        if self.operator is Operator.DOES_NOT_EXIST:
            return value is None
        return (value in self.values) is (self.operator is Operator.IN)


Selector = tuple[Requirement, ...]
Matcher = Callable[[Record], bool]


@lru_cache(maxsize=512)
def parse_label_selector(text: str) -> Selector:
    """Parse a label selector. Raises ApiError 400 if it is invalid."""
    return tuple(_parse_label_requirement(term.strip()) for term in _split_terms(text))


@lru_cache(maxsize=512)
def parse_field_selector(text: str) -> Selector:
    """Parse a field selector. Raises ApiError 400 if it is invalid."""
    requirements = []
    for term in filter(None, re.split(r"(?<!\\),", text)):
        match = _EQUALITY.fullmatch(term.strip())
        if match is None:
            raise bad_request(f"invalid selector: '{text}'; can't understand '{term}'")
        value = re.sub(r"\\(.)", r"\1", match["value"])
        operator = Operator.NOT_IN if match["operator"] == "!=" else Operator.IN
        requirements.append(Requirement(match["key"].rstrip(), operator, frozenset({value})))
    return tuple(requirements)


def build_matcher(resource: Resource, label_selector: str, field_selector: str) -> Matcher | None:
    """Combine both selectors into a predicate, or return None if both are empty. Raises ApiError 400."""
    labels = parse_label_selector(label_selector)
    fields = parse_field_selector(field_selector)
    if len(labels) + len(fields) > MAX_TERMS:
        raise bad_request(f"the selectors of a request can have at most {MAX_TERMS} terms")
    selectable = {
        "metadata.name",
        *(("metadata.namespace",) if resource.namespaced else ()),
        *resource.selectable_fields,
    }
    for requirement in fields:
        if requirement.key not in selectable:
            raise bad_request(f"field label not supported: {requirement.key}")
    if not labels and not fields:
        return None
    required = max(map(_required_json, fields), key=len, default=b"")

    def matches(record: Record) -> bool:
        if required not in record.body:  # This rules out most objects without decoding them.
            return False
        return matches_labels(labels, record.labels) and _matches_fields(fields, resource, record)

    return matches


def _required_json(requirement: Requirement) -> bytes:
    """Return bytes that every object which meets a field requirement contains."""
    (value,) = requirement.values
    may_be_unquoted = value in ("", "true", "false") or value.lstrip("-").isdigit()
    if requirement.operator is not Operator.IN or may_be_unquoted or not value.isascii():
        return b""
    return orjson.dumps(value)


def build_search(search: str) -> Matcher | None:
    """Return the predicate for `SEARCH_PARAMETER`, or None if it is empty. Raises ApiError 400."""
    texts = search.encode(errors="replace").splitlines()
    if len(texts) > MAX_SEARCH_TEXTS:
        raise bad_request(f"a search can have at most {MAX_SEARCH_TEXTS} texts")
    if not texts:
        return None
    return lambda record: any(map(record.body.lower().__contains__, texts))


def restrict(matches: Matcher | None, is_permitted: Matcher | None) -> Matcher | None:
    """Combine two predicates, of which None matches everything."""
    if matches is None or is_permitted is None:
        return matches or is_permitted
    return lambda record: is_permitted(record) and matches(record)


def matches_labels(selector: Selector, labels: Mapping[str, str]) -> bool:
    return all(requirement.matches(labels.get(requirement.key)) for requirement in selector)


def get_selected_name(field_selector: str) -> str | None:
    """Return the name that a `metadata.name=` selector requires, if any."""
    for requirement in parse_field_selector(field_selector):
        if requirement.key == "metadata.name" and requirement.operator is Operator.IN:
            return next(iter(requirement.values))
    return None


def get_indexed_term(resource: Resource, field_selector: str) -> str | None:
    """Return one of the results of `index_terms` that every selected object has, if the selector requires any."""
    for requirement in parse_field_selector(field_selector):
        if requirement.key in resource.selectable_fields and requirement.operator is Operator.IN:
            return f"{requirement.key}={next(iter(requirement.values))}"
    return None


def index_terms(resource: Resource, record: Record) -> list[str]:
    obj = decode_record(resource, record)
    return [f"{path}={field_text(obj, path)}" for path in resource.selectable_fields]


def _matches_fields(selector: Selector, resource: Resource, record: Record) -> bool:
    obj: dict[str, Any] | None = None
    for requirement in selector:
        if requirement.key == "metadata.name":
            value: str | None = record.key.name
        elif requirement.key == "metadata.namespace":
            value = record.key.namespace
        else:
            obj = decode_record(resource, record) if obj is None else obj
            value = field_text(obj, requirement.key)
        if not requirement.matches(value):
            return False
    return True


def _split_terms(text: str) -> list[str]:
    return _TERM.findall(f"{text},") if text.strip() else []


def _parse_label_requirement(term: str) -> Requirement:
    if match := _SET.fullmatch(term):
        values = frozenset(value.strip() for value in match["values"].split(","))
        return _validate_requirement(Requirement(match["key"], Operator(match["operator"]), values))
    if match := _EQUALITY.fullmatch(term):
        operator = Operator.NOT_IN if match["operator"] == "!=" else Operator.IN
        return _validate_requirement(Requirement(match["key"].strip(), operator, frozenset({match["value"].strip()})))
    if term.startswith("!"):
        return _validate_requirement(Requirement(term[1:].strip(), Operator.DOES_NOT_EXIST))
    return _validate_requirement(Requirement(term, Operator.EXISTS))


def _validate_requirement(requirement: Requirement) -> Requirement:
    key = requirement.key
    if messages := validate_qualified_name(key):
        raise bad_request(f"unable to parse requirement: key: Invalid value: {quote(key)}: {'; '.join(messages)}")
    for value in sorted(requirement.values):
        if messages := validate_label_value(value):
            where = f"values[0][{key}]: Invalid value: {quote(value)}"
            raise bad_request(f"unable to parse requirement: {where}: {'; '.join(messages)}")
    return requirement
