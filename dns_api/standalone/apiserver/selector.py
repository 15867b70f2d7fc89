"""The filters of list and watch requests: label selectors, field selectors (`path=v,path!=v`) and text search."""

import re
from collections.abc import Callable
from functools import lru_cache

import orjson

from dns_api.standalone.apiserver.conversion import decode_record
from dns_api.standalone.resource import Resource
from dns_api.standalone.schema.go_format import quote
from dns_api.standalone.status import bad_request
from dns_api.standalone.store.record import Record, SelectableFields, read_selectable
from lib.kube.client import MAX_SEARCH_TEXTS
from lib.kube.selector import (
    Operator,
    Requirement,
    Selector,
    SelectorError,
    matches_labels,
    parse_equality,
    parse_label_selector,
)

MAX_TERMS = 64
"""Each term is evaluated for every object of a list, and for every event of a watch."""

type Matcher = Callable[[Record], bool]


@lru_cache(maxsize=512)
def parse_field_selector(text: str) -> Selector:
    """Parse a field selector. Raises ApiError 400 if it is invalid."""
    requirements = []
    for term in filter(None, re.split(r"(?<!\\),", text)):
        equality = parse_equality(term.strip())
        if equality is None:
            raise bad_request(f"invalid selector: '{text}'; can't understand '{term}'")
        key, operator, escaped = equality
        requirements.append(Requirement(key, operator, frozenset({re.sub(r"\\(.)", r"\1", escaped)})))
    return tuple(requirements)


def build_matcher(resource: Resource, label_selector: str, field_selector: str) -> Matcher | None:
    """Combine both selectors into a predicate, or return None if both are empty. Raises ApiError 400."""
    try:
        labels = parse_label_selector(label_selector)
    except SelectorError as error:
        invalid = f"{error.path}: Invalid value: {quote(error.invalid)}"
        raise bad_request(f"unable to parse requirement: {invalid}: {error.problem}") from error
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


def get_selected_name(field_selector: str) -> str | None:
    """Return the name that a `metadata.name=` selector requires, if any."""
    for requirement in parse_field_selector(field_selector):
        if requirement.key == "metadata.name" and requirement.operator is Operator.IN:
            return next(iter(requirement.values))
    return None


def get_indexed_terms(resource: Resource, field_selector: str) -> list[str]:
    """Return the results of `index_terms` that every selected object has."""
    required = (each for each in parse_field_selector(field_selector) if each.operator is Operator.IN)
    return [f"{each.key}={next(iter(each.values))}" for each in required if each.key in resource.selectable_fields]


def index_terms(resource: Resource, record: Record) -> list[str]:
    return [f"{path}={value}" for path, value in zip(*_read_fields(resource, record), strict=True)]


def _read_fields(resource: Resource, record: Record) -> SelectableFields:
    known = record.selectable
    if known and (known.paths, record.api_version) == (resource.selectable_fields, resource.api_version):
        return known
    return read_selectable(decode_record(resource, record), resource.selectable_fields)


def _matches_fields(selector: Selector, resource: Resource, record: Record) -> bool:
    fields: SelectableFields | None = None
    for requirement in selector:
        if requirement.key == "metadata.name":
            value = record.key.name
        elif requirement.key == "metadata.namespace":
            value = record.key.namespace
        else:
            fields = fields or _read_fields(resource, record)
            value = fields.values[fields.paths.index(requirement.key)]
        if not requirement.matches(value):
            return False
    return True
