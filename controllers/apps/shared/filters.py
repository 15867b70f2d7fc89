"""Convert the label selectors of manifests from and to the syntax of `kubectl --selector`."""

from controllers.api.meta import LabelSelector, SelectorOperator, SelectorRequirement
from lib.kube.selector import parse_label_selector


def parse_selector(text: str) -> LabelSelector | None:
    """Parse a selector in the syntax of `kubectl --selector`. Return None if it is empty. Raises ValueError."""
    expressions = tuple(
        SelectorRequirement(key=each.key, operator=SelectorOperator(each.operator.value), values=tuple(each.values))
        for each in parse_label_selector(text)
    )
    return LabelSelector(match_labels={}, match_expressions=expressions) if expressions else None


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
