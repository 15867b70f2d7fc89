"""The Ingress source."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import partial
from itertools import islice
from typing import Any, Final

from controllers.api.zone_sources import SourceKind
from controllers.apps.shared.context import AttachedApp, SourceContext, SourceRegistration
from controllers.apps.shared.filters import NO_FILTER, SourceFilter
from controllers.apps.source.annotations import COMMON_NAMES, MAX_LIST_ITEMS, parse_annotations
from controllers.apps.source.controller import Source
from controllers.apps.source.plan import (
    DesiredEndpoint,
    DesiredHostname,
    Published,
    Targets,
    build_origin,
    classify_targets,
    load_balancer_targets,
)
from kube.informer import Informer
from kube.objects import ObjectMeta, ResourceRef

INGRESSES: Final = ResourceRef("networking.k8s.io", "v1", "ingresses", "Ingress")
SOLVER_LABEL: Final = "acme.cert-manager.io/http01-solver"
MAX_CLASS_CHARS: Final = 253


@dataclass(frozen=True, slots=True)
class Ingress:
    """The Ingress fields that affect DNS."""

    meta: ObjectMeta
    class_name: str
    hostnames: tuple[str, ...]
    addresses: Targets
    ignored: bool = False


def parse_ingress(obj: Mapping[str, Any], source_filter: SourceFilter = NO_FILTER) -> Ingress:
    meta, spec = ObjectMeta.parse(obj), obj.get("spec") or {}
    class_name = spec.get("ingressClassName") or meta.annotations.get("kubernetes.io/ingress.class", "")
    hosts = [rule.get("host") for rule in spec.get("rules") or ()]
    if not source_filter.ignore_ingress_tls:
        hosts += [host for tls in spec.get("tls") or () for host in tls.get("hosts") or ()]
    # One more than the limit is enough to know that it is exceeded.
    hostnames = tuple(islice(dict.fromkeys(filter(None, hosts)), MAX_LIST_ITEMS + 1))
    return Ingress(meta, class_name, hostnames, load_balancer_targets(obj), source_filter.ignores(obj))


def plan_ingress(classes: Collection[str], ingress: Ingress, published: Published) -> DesiredEndpoint:
    """Compute an Ingress's endpoint. Empty `classes` selects every Ingress."""
    if classes and ingress.class_name not in classes:
        return DesiredEndpoint()
    annotations = parse_annotations(ingress.meta.annotations, COMMON_NAMES | {"target", "ingress-hostname-source"})
    if len(ingress.hostnames) > MAX_LIST_ITEMS:
        annotations = annotations.blocked_by(f"The Ingress must have at most {MAX_LIST_ITEMS} hosts")
    targets = classify_targets(annotations.targets) if annotations.targets else ingress.addresses
    hostnames = annotations.select_hostnames(ingress.hostnames)
    # A solver exists only during a renewal, and must not change where an existing hostname points.
    is_solver = SOLVER_LABEL in ingress.meta.labels
    hostname = DesiredHostname(targets, annotations.options, standby=is_solver)
    class_name = ingress.class_name[:MAX_CLASS_CHARS] or None
    origin = build_origin(SourceKind.INGRESS, ingress.meta, inferred=not annotations.targets, ingress_class=class_name)
    desired = DesiredEndpoint(dict.fromkeys(hostnames, hostname)).with_origin(origin)
    return annotations.apply(desired, published)


def _attach(context: SourceContext) -> AttachedApp:
    ingresses = Informer(context.app.client, INGRESSES, partial(parse_ingress, source_filter=context.filter))
    return Source(INGRESSES, ingresses, partial(plan_ingress, context.ingress_classes)).attach(context, required=True)


INGRESS_SOURCE: Final = SourceRegistration("ingress", "Publish the hostnames of Ingresses.", (INGRESSES,), _attach)
