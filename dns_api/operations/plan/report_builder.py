"""Read the cluster's objects and build the report that `dns-api plan` prints for a set of manifests."""

from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any

from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import NAMESPACES, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.record_set import parse_record_set
from controllers.api.record_withdrawal import RECORD_WITHDRAWALS
from controllers.core.preview.zone_diff import ClusterState, DryRunPlan, PlanAction, make_plan
from dns_api.operations.change.predict.consequences import MAX_ROUNDS, predict_consequences
from dns_api.operations.change.predict.exposure import find_exposures
from dns_api.operations.change.predict.name_server_redirects import reject_name_server_redirects
from dns_api.operations.change.predict.scope import read_scope
from dns_api.operations.change.predict.state import PARSERS, Objects
from dns_api.operations.plan.manifest_checks import review_plan
from dns_api.operations.plan.report import PlanReport, Rejection
from dns_api.operations.plan.simulated_apply import AdmittedManifest, DryRun, IgnoredManifest
from dns_api.operations.read.glue import glue_of
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record
from lib.base.ratelimit import map_concurrently
from lib.kube.client import Client
from lib.kube.discovery import Discovery
from lib.kube.documents import Document, DocumentError, select_definitions
from lib.kube.errors import Forbidden, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey, ResourceRef
from lib.zonemodel.name import Fqdn

if TYPE_CHECKING:
    from dns_api.operations.change.predict.affected_sources import Sources


async def list_objects(reader: Reader) -> Objects:
    """List the objects of every kind that affects the composition of zones, in all namespaces."""

    async def one(ref: ResourceRef) -> dict[ObjectKey, dict[str, Any]]:
        return {ObjectKey.parse(obj): obj for obj in await reader.list_objects(ref)}

    found = await map_concurrently(one, list(PARSERS), len(PARSERS))
    return dict(zip(PARSERS, found, strict=True))


async def list_related(reader: Reader, documents: Sequence[Document], namespace: str) -> Objects:
    """List the objects that a plan for `documents` needs. `namespace` is the default for the documents.

    If all documents are complete RecordSets, read only their zones and the related objects. Otherwise list everything,
    because a different kind, such as a Zone or a Namespace, can change what any source publishes.
    """
    if not documents or not all(map(_is_whole_record_set, documents)):
        return await list_objects(reader)
    manifests = []
    for content in (each.content for each in documents):
        metadata = {"name": content["metadata"]["name"], "namespace": content["metadata"].get("namespace") or namespace}
        manifests.append({"metadata": metadata, "spec": content["spec"]})
    listed = await read_scope(reader, manifests, with_audit=True)
    return {ref: {ObjectKey.parse(each): each for each in objects} for ref, objects in listed.items()}


def _is_whole_record_set(document: Document) -> bool:
    """Return whether a document is a RecordSet that is complete enough to show which zones and names it affects.

    The document has not been validated yet. It can also omit fields, which server-side apply takes from the live
    object.
    """
    if (document.api_version, document.kind) != (RECORD_SETS.api_version, RECORD_SETS.kind):
        return False
    try:
        parsed = parse_record_set(document.content)
    except ValueError, TypeError, AttributeError:
        return False
    # The parser accepts malformed record values, but the names that such values point to cannot be determined.
    if parsed.spec.invalid_fields:
        return False
    return _zone_key(document, "") is not None and None not in document.content["spec"].values()


async def find_unserved(client: Client, documents: list[Document]) -> AsyncIterator[DocumentError]:
    """Yield an error for each manifest whose kind the API server does not know, and no CRD in `documents` defines."""
    discovery = Discovery(client)
    known: dict[tuple[str, str], ResourceNotServed | None] = {(ref.api_version, ref.kind): None for ref in PARSERS}
    known |= {kind: None for document in documents for kind in _crd_kinds(document)}
    for document in documents:
        kind = document.api_version, document.kind
        if kind not in known:
            known[kind] = await _check_served(discovery, *kind)
        if (rejection := known[kind]) is not None:
            yield DocumentError(document.location, (rejection.message,), document.display_name)


async def _check_served(discovery: Discovery, api_version: str, kind: str) -> ResourceNotServed | None:
    try:
        await discovery.resolve_kind(api_version, kind)
    except ResourceNotServed as error:
        return error
    return None


def _crd_kinds(document: Document) -> list[tuple[str, str]]:
    """Return the (apiVersion, kind) pairs that a document defines, if it is a well-formed CRD."""
    spec = document.content.get("spec")
    if document.kind != "CustomResourceDefinition" or not isinstance(spec, Mapping):
        return []
    try:
        return [(f"{spec['group']}/{each['name']}", str(spec["names"]["kind"])) for each in spec["versions"]]
    except LookupError, TypeError:
        return []


async def build_report(
    reader: Reader,
    dry_run: DryRun,
    documents: list[Document],
    load_errors: list[DocumentError],
    unserved: list[DocumentError],
    namespace: str,
) -> PlanReport:
    before = dry_run.before
    selected, conflicts = select_definitions(documents, namespace)
    locations = {each.location for each in selected}
    unserved = [each for each in unserved if each.location in locations]
    rejected = {each.location for each in unserved}
    outcomes = await dry_run.run([each for each in selected if each.location not in rejected])
    admitted = [each for each in outcomes if isinstance(each, AdmittedManifest)]

    def keys_of(ref: ResourceRef) -> list[ObjectKey]:
        return [each.key for each in admitted if each.ref is ref]

    others = [each for each in outcomes if isinstance(each, IgnoredManifest)]
    sources = await _follow_sources(reader.client, dry_run, admitted, others, namespace)
    after = sources.state
    plan = make_plan(
        before,
        after,
        named=keys_of(RECORD_SETS),
        named_zones=keys_of(ZONES),
        named_withdrawals=keys_of(RECORD_WITHDRAWALS),
    )
    unchecked = _find_unchecked(dry_run.after, admitted) if dry_run.is_filtered else {}
    plan = replace(plan, zones=tuple(each for each in plan.zones if each.key not in unchecked.values()))
    plan = _name_sources(reject_name_server_redirects(plan, after), sources.origins)
    errors = [*conflicts, *unserved, *(each for each in outcomes if isinstance(each, DocumentError))]
    rejections = [*map(Rejection, load_errors), *_assign_to_zones(errors, documents, namespace)]
    # For a change of only RecordSets, some Zones were read in part, and one round finds all that follows directly.
    max_rounds = 1 if all(map(_is_whole_record_set, documents)) else MAX_ROUNDS
    consequences = await predict_consequences(before, after, plan, sources.remaining, max_rounds)
    derived = consequences.list_changes(shown={each.key for zone in plan.zones for each in zone.record_sets})
    exposures = find_exposures(consequences, entered={key for ref, key in dry_run.writes if ref is RECORD_SETS})
    plan, concerns = await review_plan(reader, dry_run, after, plan, exposures)
    glue = _find_replaced_glue(plan, before)
    return PlanReport(plan, admitted, sources.ignored, rejections, glue, derived, concerns, unchecked, sources.notes)


@dataclass(frozen=True, slots=True)
class _SourceEffects:
    """The predicted reaction of sources, such as Ingresses, to the applied manifests.

    Attributes:
        state: The cluster after the RecordSets of the sources have been updated.
        ignored: The manifests that affect neither zones nor sources.
        origins: The source of each RecordSet that changes, such as `Ingress shop/web`.
        remaining: The sources, from which further changes can follow once other controllers have acted.
    """

    state: ClusterState
    ignored: Sequence[IgnoredManifest]
    origins: Mapping[ObjectKey, str] = field(default_factory=dict)
    notes: Sequence[str] = ()
    remaining: Sources | None = None


async def _follow_sources(
    client: Client,
    dry_run: DryRun,
    admitted: Sequence[AdmittedManifest],
    others: Sequence[IgnoredManifest],
    namespace: str,
) -> _SourceEffects:
    after = dry_run.after
    changed = {each.ref for each in admitted if each.created or each.changes}
    if not others and changed.isdisjoint({ZONES, ZONE_CLASSES, NAMESPACES}):
        return _SourceEffects(after, others)
    from dns_api.operations.change.predict.affected_sources import Sources  # Slow to import.

    documents = [each.document for each in others]
    try:
        sources = await Sources.read(client, dry_run.before, after, await _list_endpoints(client), documents, namespace)
    except Forbidden:
        return _SourceEffects(after, others, notes=["their records are not predicted, because you cannot list them"])
    found = await sources.plan_first_writes(dry_run.before, after)
    ignored = [each for each in others if each.document.location not in sources.used]
    notes = [
        f"{each.source} would not publish {each.hostname}: {each.reason}: {each.message}" for each in found.unpublished
    ]
    for key, frozen in sorted(found.frozen.items()):
        records = f"{frozen.hostname} {frozen.record_set.spec.type} of {found.sources[key]}"
        notes.append(f"{records} is left out of Zone {frozen.zone.key}, and stays published until that is confirmed")
    return _SourceEffects(found.apply_to(after), ignored, found.sources, notes, sources)


async def _list_endpoints(client: Client) -> list[Manifest]:
    with suppress(ResourceNotServed):
        return (await client.list(ENDPOINT_RECORD_SETS, allow_filtered=True)).items
    return []


def _name_sources(plan: DryRunPlan, origins: Mapping[ObjectKey, str]) -> DryRunPlan:
    zones = []
    for zone in plan.zones:
        record_sets = tuple(replace(each, origin=origins.get(each.key, each.origin)) for each in zone.record_sets)
        zones.append(replace(zone, record_sets=record_sets))
    return replace(plan, zones=tuple(zones))


def _find_unchecked(state: ClusterState, admitted: list[AdmittedManifest]) -> dict[str, ObjectKey]:
    """Find the manifests whose effect cannot be predicted, because the user cannot see their Zone or its ZoneClass.

    Return the key of each such manifest's Zone, by the location of the manifest.
    """
    unchecked = {}
    for each in admitted:
        key = _zone_key(each.document, each.key.namespace)
        if key is None:
            continue
        zone = state.zones.get(key)
        needed = key if zone is None else zone.spec.zone_class_ref.resolve_key(key.namespace)
        if ObjectKey("", needed.namespace) not in state.namespaces:
            unchecked[each.document.location] = key
    return unchecked


def _find_replaced_glue(plan: DryRunPlan, state: ClusterState) -> dict[ObjectKey, Record]:
    replaced = {}
    for diff in plan.zones:
        zone = state.zones.get(diff.key)
        if zone is None:
            continue
        zone_class = state.zone_classes.get(zone.spec.zone_class_ref.resolve_key(zone.key.namespace))
        glue = glue_of(zone_class, Fqdn(zone.spec.domain_name))
        for each in diff.record_sets:
            if each.action is PlanAction.CREATE and (each.owner, each.type) in glue:
                replaced[each.key] = glue[each.owner, each.type]
    return replaced


def _assign_to_zones(errors: list[DocumentError], documents: list[Document], namespace: str) -> list[Rejection]:
    by_location = {document.location: document for document in documents}
    return [Rejection(each, _zone_key(by_location[each.location], namespace)) for each in errors]


def _zone_key(document: Document, namespace: str) -> ObjectKey | None:
    """Return the key of the Zone that a manifest defines or refers to, or None. The manifest may be invalid."""
    metadata, spec = document.content["metadata"], document.content.get("spec")
    own = metadata.get("namespace") or namespace
    if document.kind == ZONES.kind:
        return ObjectKey(own, metadata["name"])
    ref = spec.get("zoneRef") if isinstance(spec, Mapping) else None
    if document.kind not in (RECORD_SETS.kind, RECORD_WITHDRAWALS.kind) or not isinstance(ref, Mapping):
        return None
    name, other = ref.get("name"), ref.get("namespace")
    if not isinstance(name, str) or not isinstance(other, str | None):
        return None
    return ObjectKey(other or own, name)
