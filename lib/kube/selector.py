"""Label selectors in the syntax of `kubectl --selector`: `k=v,k!=v,k in (a,b),k notin (a,b),k,!k`."""

import re
from collections.abc import Mapping
from collections.abc import Set as AbstractSet
from dataclasses import dataclass
from enum import Enum
from functools import lru_cache
from typing import Final

from lib.kube.names import validate_label_value, validate_qualified_name

_SET: Final = re.compile(r"(?P<key>\S+)\s+(?P<operator>in|notin)\s*\((?P<values>[^()]*)\)")
_EQUALITY: Final = re.compile(r"(?P<key>[^=!]++)(?P<operator>==|!=|=)\s*+(?P<value>[^=!]*+)")
_TERM: Final = re.compile(r"((?:\([^()]*+\)|[^,])*+),")


class Operator(Enum):
    """The values are those of `metav1.LabelSelectorOperator`."""

    IN = "In"
    NOT_IN = "NotIn"
    EXISTS = "Exists"
    DOES_NOT_EXIST = "DoesNotExist"


@dataclass(frozen=True, slots=True)
class Requirement:
    """One selector term. As in Kubernetes, `NOT_IN` also matches when the key is absent."""

    key: str
    operator: Operator
    values: AbstractSet[str] = frozenset()
    """In the order in which they were written."""

    def matches(self, value: str | None) -> bool:
        if self.operator is Operator.EXISTS:
            return value is not None
        if self.operator is Operator.DOES_NOT_EXIST:
            return value is None
        return (value in self.values) is (self.operator is Operator.IN)


type Selector = tuple[Requirement, ...]


class SelectorError(ValueError):
    """A term has an invalid key or value. `path` and `problem` are in kube-apiserver's words."""

    def __init__(self, term: str, path: str, invalid: str, messages: list[str]) -> None:
        self.path, self.invalid, self.problem = path, invalid, "; ".join(messages)
        syntax = "key=value, key!=value, key in (a,b), key notin (a,b), key or !key"
        super().__init__(f"{term!r} must be written like {syntax}; {invalid!r} is invalid: {self.problem}")


@lru_cache(maxsize=512)
def parse_label_selector(text: str) -> Selector:
    """Parse a label selector. Empty text has no terms, and so matches everything. Raises SelectorError."""
    terms = _TERM.findall(f"{text},") if text.strip() else []
    return tuple(_parse_term(term.strip()) for term in terms)


def parse_equality(term: str) -> tuple[str, Operator, str] | None:
    """Split `key=value`, `key==value` or `key!=value`, which field selectors also use. Nothing is validated."""
    match = _EQUALITY.fullmatch(term)
    if match is None:
        return None
    return match["key"].strip(), Operator.NOT_IN if match["operator"] == "!=" else Operator.IN, match["value"]


def matches_labels(selector: Selector, labels: Mapping[str, str]) -> bool:
    return all(requirement.matches(labels.get(requirement.key)) for requirement in selector)


def _parse_term(term: str) -> Requirement:
    requirement = _split_term(term)
    if messages := validate_qualified_name(requirement.key):
        raise SelectorError(term, "key", requirement.key, messages)
    for value in sorted(requirement.values):
        if messages := validate_label_value(value):
            raise SelectorError(term, f"values[0][{requirement.key}]", value, messages)
    return requirement


def _split_term(term: str) -> Requirement:
    if match := _SET.fullmatch(term):
        values = dict.fromkeys(value.strip() for value in match["values"].split(","))
        return Requirement(match["key"], Operator.IN if match["operator"] == "in" else Operator.NOT_IN, values.keys())
    if equality := parse_equality(term):
        key, operator, value = equality
        return Requirement(key, operator, frozenset({value}))
    if term.startswith("!"):
        return Requirement(term[1:].strip(), Operator.DOES_NOT_EXIST)
    return Requirement(term, Operator.EXISTS)
