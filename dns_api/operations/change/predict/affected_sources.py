"""Predict how applying manifests changes the records of sources, such as Ingresses and Services.

A manifest can be a source itself, or can be a Zone, ZoneClass or Namespace that changes what existing sources publish.
"""

from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace

from controllers.api.endpoint import EndpointRecordSet, EndpointRecordSetSpec, parse_endpoint_record_set
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.switches import source_switch
from controllers.api.zone_sources import ALL_SOURCES, ZoneSources
from controllers.apps.endpoint.defaults import defaults_of
from controllers.apps.endpoint.resources import validate_endpoint
from controllers.apps.endpoint.selection import domain_suffixes
from controllers.apps.registry import SOURCES, AppsConfig
from controllers.apps.shared.filters import parse_selector
from controllers.apps.shared.hostnames import read_skipped_hostnames, split_list
from controllers.apps.shared.nodes import NodeSettings
from controllers.apps.source.node import NODE_SOURCE
from controllers.core.preview.zone_diff import ClusterState
from dns_api.operations.change.predict.source_records import (
    Endpoints,
    SourcePrediction,
    predict_endpoints,
    predict_record_sets,
)
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.switches import read_switches
from lib.kube.client import Client
from lib.kube.documents import Document
from lib.kube.errors import NotFound, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey, ResourceRef, without_nulls


@dataclass(slots=True)
class Sources:
    """The EndpointRecordSets before and after a change, and the state of their prediction.

    Attributes:
        namespace: The manager's `--endpoint-recordset-namespace`.
        pending: The keys of the EndpointRecordSets to plan in the next round.
        planned: The keys of the EndpointRecordSets for which some round has found work.
        used: The locations of the manifests whose kinds the source controllers read.
    """

    client: Client
    namespace: str | None
    old: Endpoints
    new: Endpoints
    pending: set[ObjectKey]
    planned: set[ObjectKey] = field(default_factory=set)
    used: Collection[str] = ()

    @classmethod
    async def read(
        cls,
        client: Client,
        before: ClusterState,
        after: ClusterState,
        endpoints: Iterable[Manifest],
        documents: Sequence[Document] = (),
        namespace: str = "",
    ) -> Sources:
        """Predict what becomes of the stored `endpoints`, if the state changes and `documents` are applied.

        `namespace` is the default for the documents. Raises KubeError, or CommandError for a malformed source.
        """
        config = await _read_config(client)
        refs = {ENDPOINT_RECORD_SETS, *(ref for each in SOURCES if each.name in config.sources for ref in each.watches)}
        by_kind = {(ref.group, ref.kind): ref for ref in refs}
        manifests = {}
        for document in documents:
            group, _, version = document.api_version.rpartition("/")
            if ref := by_kind.get((group, document.kind)):
                served = replace(ref, version=version)
                manifests[document.location] = await _as_applied(client, served, document, namespace)

        old = _parse_endpoints(endpoints)
        edited: Endpoints = {}
        if manifests or _settings_for_sources(before) != _settings_for_sources(after):
            edited = await _predict_edited(client, config, before, after, old, list(manifests.values()))
        affected = _find_affected(before, after, old, edited)
        return cls(client, config.record_set_namespace, old, {**old, **edited}, affected, used=manifests.keys())

    async def plan_next_writes(self, state: ClusterState) -> SourcePrediction:
        """Return the endpoint controller's next writes in `state`, and leave the finished sources out from now on."""
        found = await predict_record_sets(self.client, state, self.new, self.pending, self.namespace)
        self.pending = found.unsettled
        self.planned |= found.unsettled
        return found

    def before_change(self) -> Sources:
        """Return the sources that have had work so far, as they are without the change."""
        return Sources(self.client, self.namespace, self.old, self.old, set(self.planned))

    async def plan_first_writes(self, before: ClusterState, after: ClusterState) -> SourcePrediction:
        """Return the writes that the change causes at once, without those that the manager would make anyway."""
        due = await predict_record_sets(self.client, before, self.old, self.pending, self.namespace)
        found = await self.plan_next_writes(after)
        for key, each in due.record_sets.items():
            same = found.record_sets.get(key)
            if same is not None and (same.spec, same.deleting) == (each.spec, each.deleting):
                del found.record_sets[key]
        found.unpublished = sorted(set(found.unpublished).difference(due.unpublished))
        return found


def _settings_for_sources(state: ClusterState) -> dict[ObjectKey, ZoneSources]:
    """Return the `spec.sources` of each Zone whose settings affect the content of EndpointRecordSets.

    These are the Zones that select sources by labels or annotations, or that set default targets. If neither these
    settings nor a source changes, the prediction can use the stored EndpointRecordSets and need not list every source.
    """
    found = {}
    for key, zone in state.zones.items():
        sources = zone.spec.sources or ALL_SOURCES
        reads_metadata = any(each.labels or each.annotations or each.gateway_labels for each in sources.selectors)
        if reads_metadata or defaults_of(zone).targets:
            found[key] = sources
    return found


async def _read_config(client: Client) -> AppsConfig:
    """Return the manager's settings for sources. If they cannot be read, assume that every kind is enabled."""
    switches = await read_switches(client)
    values = switches.values
    sources = {each.name for each in SOURCES if source_switch(each.name).key not in switches.off}
    nodes = None
    with suppress(KeyError, ValueError):
        selector = parse_selector(values.get("node-source-label-selector", ""))
        nodes = NodeSettings(values["node-source-domain"], values["node-source-namespace"], selector)
    if nodes is None:
        sources.discard(NODE_SOURCE.name)
    return AppsConfig(
        nodes=nodes,
        record_set_namespace=values.get("endpoint-recordset-namespace") or None,
        sources=frozenset(sources),
        istio_namespaces=frozenset(split_list(values.get("istio-namespace", ""))),
    )


async def _as_applied(client: Client, ref: ResourceRef, document: Document, namespace: str) -> Manifest:
    """Return a source's manifest with the status and the cluster IP of the live object, if that object exists.

    A manifest lacks the addresses that the cluster assigns, such as a load balancer's, but the records depend on them.
    """
    obj: Manifest = without_nulls(document.content)  # The API server drops them.
    obj["metadata"] = {"namespace": namespace if ref.namespaced else "", **obj["metadata"]}
    live: Manifest = {}
    with suppress(NotFound, ResourceNotServed):
        live = await client.get(ref, **ObjectKey.parse(obj)._asdict())
    if (cluster_ip := live.get("spec", {}).get("clusterIP")) and isinstance(obj.get("spec"), dict):
        obj["spec"] = {"clusterIP": cluster_ip, **obj["spec"]}
    return obj | {"status": live.get("status", {})}


def _parse_endpoints(manifests: Iterable[Manifest]) -> Endpoints:
    endpoints = {}
    for obj in manifests:
        with suppress(ValueError):  # Skip a malformed EndpointRecordSet, as the manager does.
            endpoints[ObjectKey.parse(obj)] = parse_endpoint_record_set(obj)
    return endpoints


async def _predict_edited(
    client: Client,
    config: AppsConfig,
    before: ClusterState,
    after: ClusterState,
    existing: Endpoints,
    manifests: Sequence[Manifest],
) -> Endpoints:
    """Return the EndpointRecordSets that applying the manifests would create, change or remove.

    A removed EndpointRecordSet is returned with an empty list of hostnames.
    """
    old = await predict_endpoints(client, config, replace(after, zones=before.zones), existing)
    new = await predict_endpoints(client, config, after, existing, manifests)
    edited = {key: each for key, each in new.items() if each != old.get(key)}
    for key in old.keys() - new.keys():
        edited[key] = replace(old[key], spec=EndpointRecordSetSpec(hostnames=()))
    for obj in manifests:
        if obj["kind"] == ENDPOINT_RECORD_SETS.kind:
            if errors := validate_endpoint(obj, None):
                raise CommandError(f"{obj['kind']} {ObjectKey.parse(obj)} is invalid: {errors[0]}")
            edited[ObjectKey.parse(obj)] = parse_endpoint_record_set(obj)
    return edited


def _find_affected(before: ClusterState, after: ClusterState, old: Endpoints, edited: Endpoints) -> set[ObjectKey]:
    """Return the keys of the EndpointRecordSets whose records must be planned again.

    These are the `edited` EndpointRecordSets, plus each EndpointRecordSet with a hostname that an edited one also has
    or that is in a changed Zone. If a ZoneClass or Namespace changes, all EndpointRecordSets are affected.
    """
    if (before.zone_classes, before.namespaces) != (after.zone_classes, after.namespaces):
        return {*old, *edited}
    zones = {**before.zones, **after.zones}
    names = {zone.spec.domain_name for key, zone in zones.items() if before.zones.get(key) != after.zones.get(key)}
    for key, each in edited.items():
        names.update(each.spec.hostnames, old.get(key, each).spec.hostnames)
    return {*edited, *(key for key, each in old.items() if not names.isdisjoint(_names_and_domains(each)))}


def _names_and_domains(endpoint: EndpointRecordSet) -> set[str]:
    hostnames = [*endpoint.spec.hostnames, *(each.hostname for each in read_skipped_hostnames(endpoint))]
    return {*hostnames, *(domain for each in hostnames for domain in domain_suffixes(each))}
