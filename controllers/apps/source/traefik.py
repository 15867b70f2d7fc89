"""The source for Traefik's IngressRoute, IngressRouteTCP and IngressRouteUDP.

These kinds have no status, so their targets come from the `target` annotation, or else from a Zone's default.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, Final

from controllers.api.endpoint import HostnameSpec
from controllers.api.zone_sources import SourceKind
from controllers.apps.shared.context import AttachedApp, SourceContext, SourceRegistration
from controllers.apps.source.annotations import (
    COMMON_NAMES,
    MAX_LIST_ITEMS,
    Annotations,
    normalize_hostname,
    parse_annotations,
)
from controllers.apps.source.controller import Source, attach_sources
from controllers.apps.source.ingress import read_ingress_class
from controllers.apps.source.plan import (
    AllAnnotations,
    DesiredEndpoint,
    DesiredHostname,
    Published,
    Targets,
    build_origin,
    classify_targets,
    read_all_annotations,
    skip_without_targets,
)
from lib.kube.informer import Informer
from lib.kube.objects import ObjectMeta, ResourceRef

INGRESS_ROUTES: Final = tuple(
    ResourceRef("traefik.io", "v1alpha1", f"{kind.lower()}s", kind)
    for kind in ("IngressRoute", "IngressRouteTCP", "IngressRouteUDP")
)
MAX_RULE_CHARS: Final = 100_000
"""The limit on the total length of all `match` rules in one IngressRoute. Longer rules freeze the object's records."""
_HOST_MATCHERS: Final = frozenset({"host", "hostheader", "hostsni"})
_TOKEN: Final = re.compile(r'`[^`]*`?|"(?:[^"\\]|\\.)*"?|\w+|[!()]')
_NO_TARGET: Final = "Traefik reports no address. Set the annotation external-dns.kubernetes.io/target."


@dataclass(frozen=True, slots=True)
class IngressRoute:
    """The fields of an IngressRoute, IngressRouteTCP or IngressRouteUDP that affect DNS."""

    meta: ObjectMeta
    annotations: Annotations
    hostnames: tuple[str, ...]
    all_annotations: AllAnnotations = None
    class_name: str = ""


def rule_hosts(rule: str) -> Iterator[str]:
    """Yield the hosts in a router rule of Traefik 2 or 3, except the hosts that are negated with `!`."""
    # A stack with an entry for the top level and for each open parenthesis: whether the text inside is negated.
    negated = [False]
    negates_next = False
    matcher = ""
    for token in _TOKEN.findall(rule):
        if token == "!":
            negates_next = not negates_next
        elif token == "(":
            negated.append(negated[-1] != negates_next)
            negates_next = False
        elif token == ")":
            if len(negated) > 1:
                negated.pop()
        elif token[0] not in '`"':
            matcher = token.lower()
        elif matcher in _HOST_MATCHERS and not negated[-1]:
            host = normalize_hostname(token.strip('`"'))
            yield host[1:] if host.startswith("**.") else host  # Like `**`, a DNS wildcard matches at any depth.


def parse_ingress_route(obj: Mapping[str, Any]) -> IngressRoute:
    meta, all_annotations = ObjectMeta.parse(obj), read_all_annotations(obj)
    annotations = parse_annotations(meta.annotations, COMMON_NAMES | {"target"})
    spec = obj.get("spec") or {}
    class_name = read_ingress_class(meta, spec)
    rules = [each["match"] for each in spec.get("routes") or () if each.get("match")]
    if sum(map(len, rules)) > MAX_RULE_CHARS:
        blocked = annotations.blocked_by(f"The rules must have at most {MAX_RULE_CHARS} characters")
        return IngressRoute(meta, blocked, (), all_annotations, class_name)
    hosts = sorted({host for rule in rules for host in rule_hosts(rule)} - {"", "*"})
    if len(hosts) > MAX_LIST_ITEMS:
        annotations = annotations.blocked_by(f"The rules must have at most {MAX_LIST_ITEMS} hosts")
    return IngressRoute(meta, annotations, tuple(hosts[:MAX_LIST_ITEMS]), all_annotations, class_name)


def plan_ingress_route(kind: SourceKind, route: IngressRoute, published: Published) -> DesiredEndpoint:
    """Compute a route's endpoint from the hosts in its rules and its `hostname` annotation."""
    annotations = route.annotations
    names = annotations.select_hostnames(route.hostnames)
    discovered = Targets() if annotations.targets else None
    hostname = DesiredHostname(classify_targets(annotations.targets), annotations.options, discovered=discovered)
    skipped = [] if annotations.targets else [skip_without_targets(each, _NO_TARGET) for each in names]
    desired = DesiredEndpoint(dict.fromkeys(names, hostname), skipped)
    desired = desired.with_origin(build_origin(kind, inferred=False, ingress_class=route.class_name))
    hostnames = {name: _mark_late_class(each, published.get(name)) for name, each in desired.hostnames.items()}
    return annotations.apply(replace(desired, hostnames=hostnames), published)


def _mark_late_class(hostname: DesiredHostname, published: HostnameSpec | None) -> DesiredHostname:
    """Mark a hostname that was published before the manager read the route's class, until that class changes.

    Releases before 0.4.0 stored no class, not even an empty one. If the class now takes the hostname out of a Zone, the
    route has not changed, so `controllers/apps/endpoint/freezing.py` keeps the records.
    """
    (origin,) = hostname.origins or ()
    if published is None or not origin.ingress_class:
        return hostname
    earlier = next(iter(published.origins or ()), None)
    was_unread = earlier is None or earlier.ingress_class is None
    is_marked = earlier is not None and earlier.predates_class and earlier.ingress_class == origin.ingress_class
    if not was_unread and not is_marked:
        return hostname
    return replace(hostname, origins=(origin.model_copy(update={"predates_class": True}),))


def _attach(context: SourceContext) -> AttachedApp:
    sources = [
        Source(
            ref,
            Informer(context.app.client, ref, parse_ingress_route),
            partial(plan_ingress_route, SourceKind(ref.kind)),
        )
        for ref in INGRESS_ROUTES
    ]
    return attach_sources(sources, context)


TRAEFIK_SOURCE: Final = SourceRegistration(
    "traefik",
    "Publish the hostnames of Traefik's IngressRoutes. Requires its CRDs.",
    INGRESS_ROUTES,
    _attach,
    custom_kinds=INGRESS_ROUTES,
)
