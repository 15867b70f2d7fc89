"""Taking a parent's records along into a new child zone.

The manager holds the child back until it has them all, so they are copied first and deleted once it has taken over.
"""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final, override

from controllers.api.group import DESCRIPTION, RECORD_SETS, ZONES
from controllers.api.proxy import declare_proxy
from controllers.api.reverse import PTR_ANNOTATION
from controllers.api.server_group import group_in
from controllers.api.translation import PORTABLE_TTLS_S
from controllers.api.wildcards import names_in_child
from controllers.api.zone_sources import unsupported_defaults
from controllers.api.zone_tree import Link, Servers, find_link, view_of_delegation
from dns_api.operations.change.builder import record_set_object_name
from dns_api.operations.change.checks.evidence import find_parents
from dns_api.operations.change.diff import Section, compare_changes
from dns_api.operations.change.occlusion import find_answered_below, find_wildcard_above
from dns_api.operations.change.proposal import Effect, Step, Wait, WriteContext
from dns_api.operations.change.records import Change, apply_changes, check_changes, is_served
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.steps import AwaitZone, WriteRecords
from dns_api.operations.change.waiting import lacks_names, unless_blocked, wait_error, wait_unless_blocked
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.conditions import is_waiting_fallback
from dns_api.operations.read.objects import StoredZone, servers_of
from dns_api.operations.read.reader import Reader, fetch_zone
from dns_api.operations.read.store import Record, list_records, short_name
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.zones.creation import CreateZone
from dns_api.operations.zones.parent import wait_for_delegation
from dns_api.operations.zones.sharing import inherit_sharing
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest
from lib.zonemodel.name import APEX, OwnerName, relative_to
from lib.zonemodel.records import RecordType

FIELD_MANAGER: Final = "dns-api-zone"
_KEPT_ANNOTATIONS: Final = (DESCRIPTION, PTR_ANNOTATION)


@dataclass(frozen=True, slots=True)
class TakeRecords(Step):
    """Create the `copies` in a child zone, and make the `deletions` in its parent once resolvers use the child."""

    child: StoredZone
    parent: StoredZone
    copies: Sequence[Change]
    deletions: Sequence[Change]
    repetitions: int = 0
    """How many of the `copies` repeat a wildcard, which the parent keeps."""

    @override
    def deeds(self) -> Sequence[Deed]:
        count = max(len(self.copies) - self.repetitions, len(self.deletions))
        moved = [Deed(Verb.MOVE, f"{pluralize(count, 'record set')} out of {self.parent.domain}")] if count else []
        repeated = [Deed(Verb.SAVE, f"a copy of the wildcard of {self.parent.domain}")] if self.repetitions else []
        return [*moved, *repeated]

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(self.child, self.copies, superseded=self.deletions)]

    @override
    def sections(self) -> Sequence[Section]:
        sides = ((self.child, self.copies), (self.parent, self.deletions))
        return [Section(compare_changes(changes), f"Zone {short_name(zone.key)}") for zone, changes in sides]

    @override
    def manifests(self) -> Sequence[Manifest]:
        return [each.record.manifest for each in self.copies]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        await check_changes(client, [*self.copies, *self.deletions], FIELD_MANAGER)
        return ()

    @override
    async def write(self, context: WriteContext) -> Wait | None:
        client, timeout_s = context.client, context.timeout_s
        child = await fetch_zone(client, self.child.key)
        fallbacks = [each for each in self.copies if each.record.is_fallback]
        others = [each for each in self.copies if not each.record.is_fallback]
        await apply_changes(client, others, FIELD_MANAGER, on_progress=context.on_progress)
        # Some copies may be from an interrupted command.
        moved = {str(each.record) for each in (*self.copies, *self.deletions)}
        copies = [Change(None, each) for each in await _read(client, child) if str(each) in moved]
        await wait_unless_blocked(client, child, copies, timeout_s)
        if _is_delegated(child, servers_of(child), self.parent):
            delegation = wait_for_delegation(client, child, timeout_s)
            if problems := await unless_blocked(client, child, delegation, timeout_s):
                raise wait_error(problems)
        if fallbacks:
            # These come after the records of the sources, because a fallback keeps a name that it gets first.
            if problems := await wait_for(client, ZONES, [child.manifest], is_served, timeout_s):
                raise wait_error(problems)
            await wait_unless_blocked(client, child, await apply_changes(client, fallbacks, FIELD_MANAGER), timeout_s)
        return await WriteRecords([Effect(self.parent, self.deletions)], FIELD_MANAGER).write(context)


async def with_parents_records(reader: Reader, step: CreateZone | AwaitZone) -> list[Step]:
    """Add a step that takes along the records that the user maintains by hand, if there are any. Raises KubeError.

    For a zone that exists, that step continues an interrupted one. A new zone is shared like its parent, so that
    the records of other namespaces' sources can follow, and selects the same sources.
    """
    taking = None
    with suppress(Forbidden):
        if parent := await _find_parent(reader, step):
            step = _with_parents_settings(step, parent) if isinstance(step, CreateZone) else step
            taking = await _plan(reader, step, parent)
    if taking is None:
        return [step]
    return [replace(step, precedes_records=True) if isinstance(step, CreateZone) else step, taking]


async def _find_parent(reader: Reader, step: CreateZone | AwaitZone) -> StoredZone | None:
    child = step.zone
    group = step.server_group if isinstance(step, CreateZone) else group_in(child.provider_data)
    others = [each for each in await reader.list_zones_above([child.domain]) if each.key != child.key]
    parents = find_parents(Effect(child, server_group=group), others)
    if len(parents) != 1 or child.spec.read_only_reason:  # Records of several views must not be mixed.
        return None
    return parents[0]


def _with_parents_settings(step: CreateZone, parent: StoredZone) -> CreateZone:
    *others, zone = step.objects
    spec = zone["spec"] | inherit_sharing(parent, step.zone)
    # The selectors and filters of a public parent leave out the very sources that a private child is for.
    is_private = step.effects()[0].servers.stays_out_of(servers_of(parent))
    if not is_private and (sources := _inherit_sources(parent, step.zone)):
        spec["sources"] = sources if sources.keys() & {"select", "fallback"} else sources | spec.get("sources", {})
    return replace(step, objects=[*others, zone | {"spec": spec}])


def _inherit_sources(parent: StoredZone, child: StoredZone) -> Manifest:
    """Return `spec.sources` for a new child. Without the filters, it would publish what the parent leaves out."""
    if parent.key.namespace != child.key.namespace:
        return {}
    sources = dict(parent.manifest["spec"].get("sources") or {})
    defaults, provider = dict(sources.pop("defaults", {})), child.spec.provider.name
    for name in unsupported_defaults(provider):
        defaults.pop(name, None)
    if provider != parent.spec.provider.name and defaults.get("ttl", 0) not in PORTABLE_TTLS_S:
        defaults.pop("ttl", None)
    return sources | {"defaults": defaults} if defaults else sources


async def _plan(reader: Reader, step: CreateZone | AwaitZone, parent: StoredZone) -> TakeRecords | None:
    child = step.zone
    existing = {str(each): each for each in await _read(reader.client, child)}
    # A record that has been hidden for long must not come back because a script repeats the command.
    may_copy = isinstance(step, CreateZone) or lacks_names(child)
    records = await _read(reader.client, parent)
    originals = find_answered_below(records, child.domain)
    # The parent keeps its wildcard for its other names.
    wildcards = find_wildcard_above(records, parent, child.domain) if may_copy else []
    repeated = (_build_copy(each, child, OwnerName(name)) for each in wildcards for name in names_in_child(each.type))
    taken = {relative_to(each.fqdn, child.domain) for each in originals}
    additions = [
        Change(None, each) for each in repeated if each and str(each) not in existing and each.name not in taken
    ]
    servers = step.effects()[0].servers if isinstance(step, CreateZone) else servers_of(child)
    takes_over = _is_delegated(child, servers, parent) or (is_hosted(child) and is_hosted(parent))
    copies, deletions = _plan_changes(child, originals, existing, may_copy=may_copy, takes_over=takes_over)
    copies += additions
    return TakeRecords(child, parent, copies, deletions, len(additions)) if copies or deletions else None


def _is_delegated(child: StoredZone, servers: Servers, parent: StoredZone) -> bool:
    """Return whether `parent` gets NS records for the child. The child may ask for those only in its other parents."""
    link = find_link(servers_of(parent, group_if_unreadable=servers.group), servers, view_of_delegation(child))
    return child.spec.delegation is not None and link is not Link.NONE


def _plan_changes(
    child: StoredZone,
    originals: Iterable[Record],
    existing: dict[str, Record],
    *,
    may_copy: bool,
    takes_over: bool,
) -> tuple[list[Change], list[Change]]:
    """Copy the `originals` that the child lacks. If the child `takes_over`, delete those that it has with equal values."""
    copies, deletions = [], []
    for original in originals:
        copy = _build_copy(original, child, relative_to(original.fqdn, child.domain))
        if copy is None:
            continue
        if may_copy and str(copy) not in existing:
            copies.append(Change(None, copy))
            existing[str(copy)] = copy
        if takes_over and str(copy) in existing and existing[str(copy)].format_lines() == original.format_lines():
            deletions.append(Change(original, None))
    return copies, deletions


async def _read(client: Client, zone: StoredZone) -> list[Record]:
    records = await list_records(client, [zone], zone.key.namespace)
    published = (each for each in records if not each.is_unpublished or is_waiting_fallback(each.manifest))
    return [each for each in published if not each.meta.deleting and not each.is_for_child_zone]


def _build_copy(original: Record, child: StoredZone, name: OwnerName | None) -> Record | None:
    """Return None if the record is not the user's to move, or cannot be the same in the child."""
    if name is None or original.owner is not None or original.key.namespace != child.key.namespace:
        return None
    # If the parent has moved, the RecordSet may name another provider than its Zone.
    has_foreign_options = (
        bool(original.options or original.is_proxied)
        and original.manifest["spec"]["provider"] != child.spec.provider.dump()
    )
    if has_foreign_options or (name, original.type) == (APEX, RecordType.CNAME):
        return None
    metadata = {
        "namespace": child.key.namespace,
        "name": record_set_object_name(child.key.name, name, original.type),
        "labels": dict(original.meta.labels),
        "annotations": {key: text for key, text in original.meta.annotations.items() if key in _KEPT_ANNOTATIONS},
    }
    spec = {key: value for key, value in original.manifest["spec"].items() if key != "adoption"}
    spec |= {"zoneRef": {"name": child.key.name}, "provider": child.spec.provider.dump(), "name": name}
    if original.is_proxied:  # The child's provider cannot see that the name has inherited or kept the proxy.
        spec = declare_proxy(spec)
    manifest = {"apiVersion": RECORD_SETS.api_version, "kind": RECORD_SETS.kind, "metadata": metadata, "spec": spec}
    copy = Record(manifest, child.domain)
    return copy.as_fallback() if is_waiting_fallback(original.manifest) else copy
