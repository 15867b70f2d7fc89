"""The Node source, which publishes each Node as `NODE.DOMAIN`.

A kubelet can annotate its own Node, so the hostnames in annotations are not trusted. Suppose that the domain is
`nodes.example.com`, and that the cluster has the Nodes `red` and `blue`:

- Only `red` can publish `red.nodes.example.com` and the names below it, such as `*.red.nodes.example.com`.
- Both Nodes can publish `ingress.nodes.example.com`, which then has the addresses of both. If only `blue` is cordoned or not
  ready, that name has only the addresses of `red`.
- Neither can publish `www.example.com`, `nodes.example.com` or `*.nodes.example.com`.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from controllers.api.endpoint import EndpointReason, EndpointRecordSet
from controllers.api.group import NODES
from controllers.api.meta import selector_matches
from controllers.api.reverse import PTR_ANNOTATION
from controllers.api.zone_sources import SourceKind
from controllers.apps.endpoint.selection import domain_suffixes
from controllers.apps.shared.context import AttachedApp, SourceContext, SourceRegistration
from controllers.apps.shared.hostnames import SkippedHostname
from controllers.apps.shared.nodes import NodeSettings
from controllers.apps.source.annotations import COMMON_NAMES, Annotations, parse_annotations
from controllers.apps.source.controller import Source
from controllers.apps.source.node_status import EXTERNAL_IP, INTERNAL_IP, is_cordoned, is_ready, list_node_addresses
from controllers.apps.source.plan import (
    KEEP,
    AllAnnotations,
    DesiredEndpoint,
    DesiredHostname,
    Published,
    Targets,
    build_origin,
    classify_targets,
    parse_targets,
    read_all_annotations,
)
from controllers.apps.source.writer import endpoint_key
from controllers.runtime.controller import old_and_new
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey, ObjectMeta

HOSTNAME_INDEX: Final = "hostname"
"""Finds the Nodes that have a hostname as their own name."""
REQUEST_INDEX: Final = "request"
"""Finds the Nodes whose annotations request a hostname, or a name below it."""
_MAX_HOSTNAME_CHARS: Final = 253
_NO_ANNOTATIONS: Final = Annotations()
_NO_TARGETS: Final = Targets()
_PTR_IGNORED: Final = f"{PTR_ANNOTATION} has no effect on a Node. Remove it, and configure the reverse Zone instead."


@dataclass(frozen=True, slots=True)
class Node:
    """The Node fields that affect DNS. A heartbeat changes none of them, so it causes no reconcile.

    A Node that does not match the selector has only its identity, which reserves its name. `is_standby` says that
    the Node is cordoned or not ready. Only annotated hostnames can be shared, so it is false for a Node without any.
    """

    meta: ObjectMeta
    is_selected: bool = False
    annotations: Annotations = _NO_ANNOTATIONS
    external: Targets = _NO_TARGETS
    internal: Targets = _NO_TARGETS
    all_annotations: AllAnnotations = None
    is_standby: bool = False


def parse_node(obj: Mapping[str, Any], settings: NodeSettings) -> Node:
    full = ObjectMeta.parse(obj)
    meta = ObjectMeta(full.name, uid=full.uid, creation_timestamp=full.creation_timestamp)
    if settings.selector is not None and not selector_matches(settings.selector, full.labels):
        return Node(meta)
    annotations = parse_annotations(full.annotations, COMMON_NAMES | {"target"})
    if PTR_ANNOTATION in full.annotations:
        # A kubelet chooses its own addresses, so the annotation would let it ask for a record in any reverse Zone.
        annotations = replace(annotations, ignored=(*annotations.ignored, _PTR_IGNORED))
    kept = {key: value for key, value in full.annotations.items() if key != PTR_ANNOTATION}
    addresses = list_node_addresses(obj)

    def of_type(address_type: str) -> Targets:
        return parse_targets((address for kind, address in addresses if kind == address_type), ())

    return Node(
        replace(meta, labels=full.labels, annotations=kept, deletion_timestamp=full.deletion_timestamp),
        is_selected=True,
        annotations=_NO_ANNOTATIONS if annotations == _NO_ANNOTATIONS else annotations,
        external=of_type(EXTERNAL_IP),
        internal=of_type(INTERNAL_IP),
        all_annotations=read_all_annotations(obj),
        is_standby=bool(annotations.hostnames) and (is_cordoned(obj) or not is_ready(obj)),
    )


class NodePlanner:
    """The planner for Nodes. It owns their informer."""

    def __init__(self, context: SourceContext, settings: NodeSettings) -> None:
        self._settings = settings
        self._endpoints = context.endpoints
        # The selector is not passed to the API server, because the names of all Nodes are reserved.
        self._nodes = Informer(context.app.client, NODES, lambda obj: parse_node(obj, settings))
        self._nodes.add_index(HOSTNAME_INDEX, lambda node: [settings.hostname_of(node.meta.name)])
        self._nodes.add_index(REQUEST_INDEX, self._list_requested)
        self.source = Source(NODES, self._nodes, self.plan, {self._nodes: self._map_rivals}, settings.namespace)

    def plan(self, node: Node, published: Published) -> DesiredEndpoint:
        """Plan a Node's own name and its annotated hostnames."""
        if not node.is_selected:
            return DesiredEndpoint()
        annotations = node.annotations
        addresses = node.external if node.external.valid or not node.internal.valid else node.internal
        targets = classify_targets(annotations.targets) if annotations.targets else addresses
        request = DesiredHostname(targets, annotations.options, discovered=addresses if annotations.targets else None)
        if bool(node.external.valid) != bool(node.internal.valid):
            request = replace(request, missing_type=INTERNAL_IP if node.external.valid else EXTERNAL_IP)

        own_name = self._settings.hostname_of(node.meta.name)
        hostnames, skipped = {}, []
        for name in dict.fromkeys((own_name, *annotations.hostnames)):
            if problem := self._find_problem(node, name):
                skipped.append(_skip(name, problem))
            elif not node.is_standby or self._find_holder(name) is not None:
                hostnames[name] = request
            else:
                # A Zone uses a standby only if no other source has targets, so a shared name never loses its last Node.
                hostnames[name] = replace(request, standby=True)
        former = self._find_former_names(node, own_name)
        for name in former:
            hostnames[name] = KEEP
            problem = f"The domain of Nodes is now {self._settings.domain}. This name goes once {own_name} is live."
            skipped.insert(0, _skip(name, problem))

        origin = build_origin(SourceKind.NODE, inferred=not annotations.targets)
        if node.internal.valid and node.internal.valid != addresses.valid:
            origin = origin.model_copy(update={"internal": node.internal.valid})
        # An invalid annotation freezes the published names. It must not let a Node keep a name that it may not have.
        allowed = {
            name: each for name, each in published.items() if name in former or not self._find_problem(node, name)
        }
        return annotations.apply(DesiredEndpoint(hostnames, skipped).with_origin(origin), allowed)

    def _find_problem(self, node: Node, hostname: str) -> str | None:
        """Return why a Node may not publish a hostname, or None if it may."""
        domain = self._settings.domain
        if not self._settings.contains(hostname):
            return f"A Node can publish only names below {domain}."
        holder = self._find_holder(hostname)
        if holder is not None:
            return None if holder == node.meta.name else f"The name belongs to Node {holder}."
        # A wildcard would answer for the Nodes that have no record. A CNAME at a name such as `_acme-challenge` would
        # let the kubelet prove control of the whole domain.
        if any(label.startswith(("*", "_")) for label in hostname.removesuffix(f".{domain}").split(".")):
            own_name = self._settings.hostname_of(node.meta.name)
            return f"A Node can publish a wildcard, or a label that starts with an underscore, only below {own_name}."
        return None

    def _find_holder(self, hostname: str) -> str | None:
        """Return the Node whose own name is the hostname or its nearest ancestor, if there is one.

        The Nodes `red` and `red.nodes.example.com` have the same own name. The older Node gets it.
        """
        for name in domain_suffixes(hostname):
            if nodes := self._nodes.by_index(HOSTNAME_INDEX, name):
                return min((each.meta.creation_timestamp, each.meta.name) for each in nodes)[1]
            # A Node that could never be decoded, for example because it has too many labels, still has its name.
            for node in (name, name.removesuffix(f".{self._settings.domain}")):
                if self._settings.contains(name) and ObjectKey("", node) in self._nodes.undecodable:
                    return node
        return None

    def _find_former_names(self, node: Node, own_name: str) -> list[str]:
        """Return the names from before a change of the domain that must stay, because the new name is not live yet.

        Without this, a mistyped domain or a missing grant would delete the records of every Node.
        """
        endpoint = self._endpoints.get(endpoint_key(NODES, node.meta.key, self._settings.namespace))
        if endpoint is None or _is_live(endpoint, own_name):
            return []
        with_records = {each.hostname for each in endpoint.status.hostnames if each.record_sets}
        return [each for each in endpoint.spec.hostnames if each in with_records and not self._settings.contains(each)]

    def _list_requested(self, node: Node) -> Iterator[str]:
        for hostname in (self._settings.hostname_of(node.meta.name), *node.annotations.hostnames):
            yield from filter(self._settings.contains, domain_suffixes(hostname[-_MAX_HOSTNAME_CHARS:]))

    def _map_rivals(self, change: Change[Node]) -> list[ObjectKey]:
        """Return the Nodes that request the name of a Node which has joined or left."""
        if len({each.meta.uid for each in old_and_new(change)}) == 1 and change.old and change.new:
            return []
        hostname = self._settings.hostname_of(change.key.name)
        return [each for each in self._nodes.keys_by_index(REQUEST_INDEX, hostname) if each != change.key]


def _is_live(endpoint: EndpointRecordSet, hostname: str) -> bool:
    states = (each.publication for each in endpoint.status.hostnames if each.hostname == hostname)
    return any(each is not None and each.is_live for each in states)


def _skip(hostname: str, message: str) -> SkippedHostname:
    reason: Final = EndpointReason.INVALID_HOSTNAME
    return SkippedHostname(hostname=hostname[:_MAX_HOSTNAME_CHARS], reason=reason, message=message)


def _attach(context: SourceContext) -> AttachedApp:
    if context.nodes is None:
        raise ValueError("the node source needs a domain")
    return NodePlanner(context, context.nodes).source.attach(context)


NODE_SOURCE: Final = SourceRegistration("node", "Publish each Node below --node-source-domain.", (NODES,), _attach)
