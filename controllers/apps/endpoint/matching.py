"""The evaluation of a Zone's source selectors and hostname patterns.

Labels and annotations can be large or secret, and can change often, so an EndpointRecordSet has no copy of them. Its
source evaluates the Zones' label selectors and records only the results. A missing result is unknown, never a mismatch.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from enum import IntEnum
from typing import Final

from controllers.api.endpoint import Origin
from controllers.api.meta import LabelSelector, NamespacedRef, selector_matches
from controllers.api.zone_sources import ANY, SourceSelector

LABELS: Final = "labels"
ANNOTATIONS: Final = "annotations"
"""The subjects of a label selector. The subject for a Gateway's labels is its namespace/name."""


class Match(IntEnum):
    """The result of a selector. `min` combines requirements, and `max` alternatives."""

    NO = 0
    UNKNOWN = 1
    YES = 2


@dataclass(frozen=True, slots=True)
class SourceMetadata:
    """What is known of a source's metadata. `labels` is set if the EndpointRecordSet is its own source."""

    namespace: str
    results: Mapping[str, bool]
    labels: Mapping[str, str] | None = None

    def match(self, subject: str, selector: LabelSelector) -> Match:
        if self.labels is None:
            result = self.results.get(result_key(subject, selector))
        else:
            result = subject == LABELS and selector_matches(selector, self.labels)
        if result is None:
            return Match.UNKNOWN
        return Match.YES if result else Match.NO


def result_key(subject: str, selector: LabelSelector) -> str:
    """Return the key in `spec.selectorResults`. It changes with the selector, so an old result is never applied."""
    expressions = [(each.key, each.operator.value, each.values) for each in selector.match_expressions]
    text = repr((sorted(selector.match_labels.items()), expressions))
    return f"{subject}:{hashlib.sha256(text.encode()).hexdigest()[:20]}"


def label_selectors(selector: SourceSelector, gateways: Iterable[str]) -> Iterator[tuple[str, LabelSelector]]:
    """Yield the subjects and label selectors that apply to a source with these Gateways."""
    if selector.labels is not None:
        yield LABELS, selector.labels
    if selector.annotations is not None:
        yield ANNOTATIONS, selector.annotations
    if selector.gateway_labels is not None:
        yield from ((each, selector.gateway_labels) for each in gateways)


def match_origin(selector: SourceSelector, zone_namespace: str, origin: Origin, metadata: SourceMetadata) -> Match:
    """Evaluate one selector for a source, or for one Gateway of a route."""
    listed = (
        (selector.kinds, origin.kind),
        (selector.namespaces, metadata.namespace),
        (selector.ingress_classes, origin.ingress_class),
        (selector.service_types, origin.service_type),
        (selector.parent_kinds, origin.parent_kind),
    )
    if any(allowed and value not in allowed for allowed, value in listed):
        return Match.NO
    gateway = origin.gateway or ""
    if (selector.gateways or selector.gateway_labels) and not gateway:
        return Match.NO
    if selector.gateways and not any(_names_gateway(each, zone_namespace, gateway) for each in selector.gateways):
        return Match.NO
    return min((metadata.match(*each) for each in label_selectors(selector, [gateway])), default=Match.YES)


def _names_gateway(ref: NamespacedRef, zone_namespace: str, gateway: str) -> bool:
    namespace, _, name = gateway.partition("/")
    return (ref.namespace or zone_namespace) in (ANY, namespace) and ref.name in (ANY, name)
