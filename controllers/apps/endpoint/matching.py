"""Evaluate the selectors in a Zone's `spec.sources` for one source.

An EndpointRecordSet has no copy of its source's labels and annotations, which can be large or secret, and can change
often. Instead, the source controller evaluates the Zones' label selectors, and stores the results in
`spec.selectorResults`.

Suppose that a Zone is edited to select the label `expose=public`. Until the source controller has evaluated the new
selector for an Ingress, the EndpointRecordSet has no result for that selector. The match is then UNKNOWN. If it were
NO, the Ingress would count as left out although it may have the label.
"""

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
"""LABELS and ANNOTATIONS are *subjects*: they name the metadata of the source that a label selector is applied to.

To select by the labels of a route's Gateway, the subject is the Gateway's `namespace/name`.
"""


class Match(IntEnum):
    """The result of evaluating a selector. The values are ordered so that `min` acts as AND, and `max` acts as OR."""

    NO = 0
    UNKNOWN = 1
    YES = 2


@dataclass(frozen=True, slots=True)
class SourceMetadata:
    """The data against which label selectors are evaluated for one source.

    Attributes:
        results: The results that the source controller has stored in `spec.selectorResults`.
        labels: The labels of a hand-written EndpointRecordSet, which has no source controller. If they are set,
            selectors are evaluated directly against these labels.
    """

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
    """Return the key under which `spec.selectorResults` stores the result of a label selector.

    The key has a hash of the selector. So after an edit of the selector, the result for the old selector is not found.
    """
    expressions = [(each.key, each.operator.value, each.values) for each in selector.match_expressions]
    text = repr((sorted(selector.match_labels.items()), expressions))
    return f"{subject}:{hashlib.sha256(text.encode()).hexdigest()[:20]}"


def label_selectors(selector: SourceSelector, gateways: Iterable[str]) -> Iterator[tuple[str, LabelSelector]]:
    """Yield each label selector within `selector`, with the name of the metadata that it is to be applied to.

    That name is LABELS or ANNOTATIONS for the source's own metadata, or the `namespace/name` of one of `gateways`.
    """
    if selector.labels is not None:
        yield LABELS, selector.labels
    if selector.annotations is not None:
        yield ANNOTATIONS, selector.annotations
    if selector.gateway_labels is not None:
        yield from ((each, selector.gateway_labels) for each in gateways)


def match_origin(selector: SourceSelector, zone_namespace: str, origin: Origin, metadata: SourceMetadata) -> Match:
    """Return whether a source, or one Gateway of a route, meets all requirements of one selector in `spec.sources`."""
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
