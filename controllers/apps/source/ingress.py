"""The Ingress source."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from functools import partial
from itertools import islice
from typing import Any, Final

from controllers.apps.shared.context import AttachedApp, SourceContext, SourceRegistration
from controllers.apps.source.annotations import COMMON_NAMES, MAX_LIST_ITEMS, parse_annotations
from controllers.apps.source.controller import Source
from controllers.apps.source.plan import (
    DesiredEndpoint,
    DesiredHostname,
    Published,
    Targets,
    classify_targets,
    load_balancer_targets,
)
from kube.informer import Informer
from kube.objects import ObjectMeta, ResourceRef

INGRESSES: Final = ResourceRef("networking.k8s.io", "v1", "ingresses", "Ingress")


@dataclass(frozen=True, slots=True)
class Ingress:
    """The Ingress fields that affect DNS."""

    meta: ObjectMeta
    class_name: str
    hostnames: tuple[str, ...]
    addresses: Targets


def parse_ingress(obj: Mapping[str, Any]) -> Ingress:
    meta, spec = ObjectMeta.parse(obj), obj.get("spec") or {}
    class_name = spec.get("ingressClassName") or meta.annotations.get("kubernetes.io/ingress.class", "")
    hosts = [rule.get("host") for rule in spec.get("rules") or ()]
    hosts += [host for tls in spec.get("tls") or () for host in tls.get("hosts") or ()]
    # One more than the limit is enough to know that it is exceeded.
    hostnames = tuple(islice(dict.fromkeys(filter(None, hosts)), MAX_LIST_ITEMS + 1))
    return Ingress(meta, class_name, hostnames, load_balancer_targets(obj))


def plan_ingress(classes: Collection[str], ingress: Ingress, published: Published) -> DesiredEndpoint:
    """Compute an Ingress's endpoint. Empty `classes` selects every Ingress."""
    if classes and ingress.class_name not in classes:
        return DesiredEndpoint()
    annotations = parse_annotations(ingress.meta.annotations, COMMON_NAMES | {"target", "ingress-hostname-source"})
    if len(ingress.hostnames) > MAX_LIST_ITEMS:
        annotations = annotations.blocked_by(f"The Ingress must have at most {MAX_LIST_ITEMS} hosts")
    targets = classify_targets(annotations.targets) if annotations.targets else ingress.addresses
    hostnames = annotations.select_hostnames(ingress.hostnames)
    desired = DesiredEndpoint(dict.fromkeys(hostnames, DesiredHostname(targets, annotations.options)))
    return annotations.apply(desired, published)


def _attach(context: SourceContext) -> AttachedApp:
    ingresses = Informer(context.app.client, INGRESSES, parse_ingress)
    return Source(INGRESSES, ingresses, partial(plan_ingress, context.ingress_classes)).attach(context, required=True)


INGRESS_SOURCE: Final = SourceRegistration("ingress", "Publish the hostnames of Ingresses.", (INGRESSES,), _attach)
