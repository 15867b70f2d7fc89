"""Predict how applying manifests changes the records of sources, such as Ingresses and Services.

A manifest can be a source itself, or can be a Zone, ZoneClass or Namespace that changes what existing sources publish.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from controllers.api.endpoint import EndpointRecordSet, EndpointRecordSetSpec, parse_endpoint_record_set
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.switches import source_switch
from controllers.api.zone_sources import ALL_SOURCES, ZoneSources
from controllers.apps.endpoint.defaults import defaults_of
from controllers.apps.endpoint.resources import validate_endpoint
from controllers.apps.endpoint.selection import domain_suffixes
from controllers.apps.registry import SOURCES, AppsConfig
from controllers.apps.shared.hostnames import read_skipped_hostnames, split_list
from controllers.core.preview.dry_run import ClusterState
from kube.client import Client
from kube.documents import Document
from kube.errors import NotFound, ResourceNotServed
from kube.objects import Manifest, ObjectKey, ResourceRef
from operations.change.predict.sources import Endpoints, SourcePrediction, predict_endpoints, predict_record_sets
from operations.output.errors import CommandError
from operations.read.switches import read_switches


async def predict_source_changes(
    client: Client, before: ClusterState, after: ClusterState, documents: Sequence[Document], namespace: str
) -> tuple[SourcePrediction, set[str]]:
    """Predict the changes to the RecordSets of sources that applying the manifests would cause.

    Changes that the manager would make even without the manifests are left out. Also return the locations of the
    `documents` whose kinds the source controllers read. `namespace` is the default for the documents.

    Raises KubeError, or CommandError for a malformed source.
    """
    config = await _read_config(client)
    refs = {ENDPOINT_RECORD_SETS, *(ref for each in SOURCES if each.name in config.sources for ref in each.watches)}
    by_kind = {(ref.group, ref.kind): ref for ref in refs}
    manifests = {}
    for document in documents:
        group, _, version = document.api_version.rpartition("/")
        if ref := by_kind.get((group, document.kind)):
            manifests[document.location] = await _as_applied(client, replace(ref, version=version), document, namespace)

    old = await _list_endpoints(client)
    edited: Endpoints = {}
    if manifests or _settings_for_sources(before) != _settings_for_sources(after):
        edited = await _predict_edited(client, config, before, after, old, list(manifests.values()))
    new = {**old, **edited}
    keys = _find_affected(before, after, old, edited)
    due = await predict_record_sets(client, before, old, keys, config.record_set_namespace)
    found = await predict_record_sets(client, after, new, keys, config.record_set_namespace)
    for key, each in due.record_sets.items():
        same = found.record_sets.get(key)
        if same is not None and (same.spec, same.deleting) == (each.spec, each.deleting):
            del found.record_sets[key]
    found.unpublished = sorted(set(found.unpublished).difference(due.unpublished))
    return found, set(manifests)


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
    return AppsConfig(
        record_set_namespace=values.get("endpoint-recordset-namespace") or None,
        sources=frozenset(each.name for each in SOURCES if source_switch(each.name).key not in switches.off),
        istio_namespaces=frozenset(split_list(values.get("istio-namespace", ""))),
    )


async def _as_applied(client: Client, ref: ResourceRef, document: Document, namespace: str) -> Manifest:
    """Return a source's manifest with the status and the cluster IP of the live object, if that object exists.

    A manifest lacks the addresses that the cluster assigns, such as a load balancer's, but the records depend on them.
    """
    obj = dict(document.content)
    obj["metadata"] = {"namespace": namespace if ref.namespaced else "", **obj["metadata"]}
    live: Manifest = {}
    with suppress(NotFound, ResourceNotServed):
        live = await client.get(ref, **ObjectKey.parse(obj)._asdict())
    if (cluster_ip := live.get("spec", {}).get("clusterIP")) and isinstance(obj.get("spec"), dict):
        obj["spec"] = {"clusterIP": cluster_ip, **obj["spec"]}
    return obj | {"status": live.get("status", {})}


async def _list_endpoints(client: Client) -> Endpoints:
    endpoints = {}
    with suppress(ResourceNotServed):
        for obj in (await client.list(ENDPOINT_RECORD_SETS, allow_filtered=True)).items:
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
    names = {zone.spec.domain_name for key, zone in after.zones.items() if zone != before.zones.get(key)}
    for key, each in edited.items():
        names.update(each.spec.hostnames, old.get(key, each).spec.hostnames)
    return {*edited, *(key for key, each in old.items() if not names.isdisjoint(_names_and_domains(each)))}


def _names_and_domains(endpoint: EndpointRecordSet) -> set[str]:
    hostnames = [*endpoint.spec.hostnames, *(each.hostname for each in read_skipped_hostnames(endpoint))]
    return {*hostnames, *(domain for each in hostnames for domain in domain_suffixes(each))}
