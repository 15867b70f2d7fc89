"""Parse and format label selectors in the syntax of `kubectl --selector`."""

from __future__ import annotations

import re
from typing import Final

from controllers.api.meta import LabelSelector, SelectorOperator, SelectorRequirement

_KEY: Final = r"(?P<key>[A-Za-z0-9][-A-Za-z0-9_./]*)"
_TERMS: Final = (
    (re.compile(rf"{_KEY}\s+in\s*\((?P<values>[^()]*)\)"), SelectorOperator.IN),
    (re.compile(rf"{_KEY}\s+notin\s*\((?P<values>[^()]*)\)"), SelectorOperator.NOT_IN),
    (re.compile(rf"{_KEY}\s*==?\s*(?P<values>[^=!()\s]*)"), SelectorOperator.IN),
    (re.compile(rf"{_KEY}\s*!=\s*(?P<values>[^=!()\s]*)"), SelectorOperator.NOT_IN),
    (re.compile(rf"!\s*{_KEY}"), SelectorOperator.DOES_NOT_EXIST),
    (re.compile(_KEY), SelectorOperator.EXISTS),
)
_COMMA_BETWEEN_TERMS: Final = re.compile(r",(?![^(]*\))")


def parse_selector(text: str) -> LabelSelector | None:
    """Parse a selector in the syntax of `kubectl --selector`. Return None if it is empty. Raises ValueError."""
    if not text.strip():
        return None
    terms = _COMMA_BETWEEN_TERMS.split(text)
    return LabelSelector(match_labels={}, match_expressions=tuple(_parse_term(each.strip()) for each in terms))


def _parse_term(term: str) -> SelectorRequirement:
    for pattern, operator in _TERMS:
        if found := pattern.fullmatch(term):
            listed = found.groupdict().get("values")
            values = () if listed is None else tuple(each.strip() for each in listed.split(","))
            return SelectorRequirement(key=found["key"], operator=operator, values=values)
    raise ValueError(f"{term!r} must be written like key=value, key!=value, key in (a,b), key notin (a,b), key or !key")


def format_selector(selector: LabelSelector) -> str:
    """Return a selector in the syntax that `parse_selector` accepts."""
    terms = [f"{key}={value}" for key, value in selector.match_labels.items()]
    return ",".join(terms + [_format_term(each) for each in selector.match_expressions])


def _format_term(term: SelectorRequirement) -> str:
    if term.operator is SelectorOperator.EXISTS:
        return term.key
    if term.operator is SelectorOperator.DOES_NOT_EXIST:
        return f"!{term.key}"
    is_in = term.operator is SelectorOperator.IN
    if len(term.values) == 1:
        return f"{term.key}{'=' if is_in else '!='}{term.values[0]}"
    return f"{term.key} {'in' if is_in else 'notin'} ({','.join(term.values)})"
