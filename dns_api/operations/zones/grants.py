"""Grant names in a Zone to one namespace, and remove them, for the CLI and the web console.

Only the grants that select this one namespace by name are edited, and in them only the patterns that list plain names.
Every other entry of `spec.allowedRecordSets` is written back as it was read.
"""

import copy
import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Final, override

from controllers.api.condition import ConditionType
from controllers.api.grant_access import NAME_LABEL, Access, Tenant, group_by_types, list_access, list_named
from controllers.api.grant_names import Extent, Names, parse_pattern
from controllers.api.group import NAMESPACES, ZONES
from controllers.api.pattern import MAX_PATTERN_CHARS
from controllers.api.zone import DELEGATING_TYPES, AllowedRecordSets
from dns_api.operations.change.diff import Row
from dns_api.operations.change.proposal import Effect, Proposal, Step, WriteContext
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.steps import PatchZone
from dns_api.operations.input.values import InputError, parse_type
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.objects import StoredZone, parse_conditions
from dns_api.operations.read.store import find_owner, relative_name, require_writable
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.zones.eviction import describe_eviction, evictions_of
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists
from lib.kube.names import validate_dns1123_label
from lib.kube.objects import Manifest
from lib.zonemodel.hostname import PROOF_LABELS

DEFAULT_TYPES: Final = ("A", "AAAA", "CNAME", "TXT")


@dataclass(frozen=True, slots=True)
class GrantRequest:
    """The names and types to grant or to remove. Without `types`, that is the default types, or all for a removal."""

    namespace: str
    names: Sequence[Names]
    types: Sequence[str]

    @classmethod
    def parse(cls, zone: StoredZone, namespace: str, names: Sequence[str], types: Sequence[str]) -> GrantRequest:
        """Build a request from user input. An entry of `types` can have several, with commas. Raises CommandError."""
        if validate_dns1123_label(namespace):
            raise InputError("namespace", f"{namespace!r} is not the name of a namespace")
        if namespace == zone.key.namespace:
            raise InputError("namespace", f"{namespace} is the Zone's own namespace, which needs no grant")
        if not names or not all(each.strip() for each in names):
            raise InputError("name", "the name is empty", "give a name such as shop or *.shop, or @ for the apex")
        parsed = dict.fromkeys(Names.of(relative_name(each, zone)) for each in names)
        kinds = {str(parse_type(each)) for text in types for each in text.split(",")}
        return cls(namespace, list(parsed), sorted(kinds))

    def select(self, types: Sequence[str]) -> list[str]:
        """Return those of `types` that a removal is about."""
        return [each for each in types if not self.types or each in self.types]


@dataclass(frozen=True, slots=True)
class CreateNamespace(Step):
    """Create the namespace of a new team."""

    name: str

    @override
    def deeds(self) -> Sequence[Deed]:
        return [Deed(Verb.CREATE, f"the namespace {self.name}")]

    @override
    def effects(self) -> Sequence[Effect]:
        return ()

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()

    @override
    async def write(self, context: WriteContext) -> None:
        manifest = {"apiVersion": "v1", "kind": NAMESPACES.kind, "metadata": {"name": self.name}}
        with suppress(AlreadyExists):
            await context.client.create(NAMESPACES, manifest)


async def propose_grant(
    client: Client, zone: StoredZone, request: GrantRequest, *, force: bool, creates_namespace: bool = False
) -> Proposal:
    """Propose to let a namespace publish names, and optionally to create it. Raises CommandError or KubeError."""
    require_writable(zone)
    request = replace(request, types=request.types or DEFAULT_TYPES)
    step = await _build_step(client, zone, request.namespace, _with_grant(zone, request), force=force)
    tenant = await Tenant.read(client, request.namespace)
    steps: list[Step] = [step]
    notes, warnings = list[str](), list[str]()
    if tenant.is_missing and creates_namespace:
        steps.insert(0, CreateNamespace(tenant.name))
        notes.append(f"This also creates the namespace {tenant.name}.")
    elif tenant.is_missing:
        warnings.append(f"namespace {tenant.name} does not exist yet; the grant applies to whoever gets that namespace")
    warnings += _find_evictions(zone, request, tenant)
    if step.is_empty:
        return Proposal(steps, notes=[f"Namespace {tenant.name} already has that grant.", *notes], warnings=warnings)
    warnings += _find_overlaps(zone, request, tenant)
    return Proposal(steps, notes=[*_explain(zone, request), *notes], warnings=warnings)


async def propose_grant_removal(client: Client, zone: StoredZone, request: GrantRequest, *, force: bool) -> Proposal:
    """Propose to take names or types out of a namespace's grants. The review names the records that this freezes.

    A name that another grant still covers is reported as left undone. Raises CommandError if that leaves nothing to do,
    or KubeError.
    """
    step = await _build_step(client, zone, request.namespace, _without_grant(zone, request), force=force)
    tenant = await Tenant.read(client, request.namespace)
    covered = list(_find_still_covered(step.result, request, tenant))
    if covered and step.is_empty:
        raise CommandError("\n  ".join(["nothing can be removed", *(each.plain for each in covered)]))
    kept = [each.what for each in list_access(step.result) if tenant.is_selected(each.grant.namespaces)]
    notes = [f"Namespace {tenant.name} has no such grant."] if step.is_empty else []
    notes.append(f"Namespace {tenant.name} keeps {'; '.join(kept) or 'no grant'} in {zone.domain}.")
    return Proposal([step], notes=notes, skipped=covered)


async def _build_step(
    client: Client, zone: StoredZone, namespace: str, grants: list[Manifest], *, force: bool
) -> PatchZone:
    patch = {} if grants == _copy_grants(zone) else {"allowedRecordSets": grants or None}
    if patch and (owner := find_owner(zone.manifest)):
        advice = f"{owner.cli_hint or owner.hint} (`--dry-run -o yaml` prints the new allowedRecordSets)"
        replace(owner, cli_hint=advice).require_editable(f"Zone {zone.key}", force)
    step = await PatchZone.build(client, zone, patch, force=force)
    old, new = (
        [each.what for each in list_access(version) if each.namespace == namespace] for version in (zone, step.result)
    )
    rows = [Row(f"Grant to {namespace}", "", old, new)] if old != new else []
    return replace(step, rows=rows, until=None if step.is_empty else _wait_until_enforced)


async def _wait_until_enforced(client: Client, zone: StoredZone, timeout_s: float) -> list[str]:
    """Wait until the manager has composed the zone with its new grants. Until then, it would apply the old ones."""

    def evaluate(found: Manifest | None) -> WaitState:
        is_current = found is not None and parse_conditions(found).find_current(ConditionType.ACCEPTED) is not None
        return WaitState(is_current, "the manager has not read the new grants")

    return await wait_for(client, ZONES, [zone.manifest], evaluate, timeout_s)


def _copy_grants(zone: StoredZone) -> list[Manifest]:
    return copy.deepcopy(list(zone.manifest["spec"].get("allowedRecordSets") or ()))


def _is_own(grant: Manifest, namespace: str) -> bool:
    return list(list_named(AllowedRecordSets.model_validate(grant).namespaces)) == [namespace]


def _with_grant(zone: StoredZone, request: GrantRequest) -> list[Manifest]:
    grants = _copy_grants(zone)
    own = [each for each in list_access(zone) if each.namespace == request.namespace and not each.is_open]
    # A name is added even below a wider one, so that `api.shop` can be granted before `*.shop` is removed.
    listed = {(names, kind) for each in own for names in each.names for kind in each.types}
    missing = [(names, kind) for names in request.names for kind in request.types if (names, kind) not in listed]
    if not missing:
        return grants
    unrestricted = (each for each in grants if not each.get("open") and each.get("maxRecordSets") is None)
    grant = next((each for each in unrestricted if _is_own(each, request.namespace)), None)
    if grant is None:
        grant = {"namespaces": {"selector": {"matchLabels": {NAME_LABEL: request.namespace}}}}
        grants.append(grant)
    for types, group in group_by_types(missing).items():
        for names in group:
            _append(grant.setdefault("records", []), names, types)
    return grants


def _append(records: list[Manifest], names: Names, types: Sequence[str]) -> None:
    """Add names to the records of a grant. They share a pattern if they can, because a Zone has only 128."""
    for record in records:
        pattern = record["name"]["pattern"]
        joined = f"{pattern}|{names.pattern}"
        is_list = all(each.extent is not Extent.PATTERN for each in parse_pattern(pattern))
        # A pattern that mentions `_acme-challenge` may answer other teams' challenges at every name that it matches.
        has_proof = any(label in joined for label in PROOF_LABELS)
        if set(record["types"]) == set(types) and is_list and not has_proof and len(joined) <= MAX_PATTERN_CHARS:
            record["name"]["pattern"] = joined
            return
    records.append({"name": {"pattern": names.pattern}, "types": list(types)})


def _without_grant(zone: StoredZone, request: GrantRequest) -> list[Manifest]:
    grants = []
    for grant in _copy_grants(zone):
        if _is_own(grant, request.namespace) and grant.get("records"):
            grant["records"] = [rest for each in grant["records"] for rest in _subtract(each, request)]
            if not grant["records"]:
                continue
        grants.append(grant)
    return grants


def _subtract(record: Manifest, request: GrantRequest) -> list[Manifest]:
    """Return the entries of `records` that allow what `record` does, except for the names and types to remove."""
    listed, types = parse_pattern(record["name"]["pattern"]), record["types"]
    removed_types = request.select(types)
    if not removed_types or set(listed).isdisjoint(request.names):
        return [record]
    rest: list[Manifest] = []
    for names in listed:
        if kept := [each for each in types if names not in request.names or each not in removed_types]:
            _append(rest, names, kept)
    return rest


def _find_still_covered(zone: StoredZone, request: GrantRequest, tenant: Tenant) -> Iterator[CommandError]:
    for access in list_access(zone):
        types = request.select(access.types)
        if not types or not tenant.may_be_selected(access.grant.namespaces):
            continue
        # A narrower name of the namespace's own, such as `api.shop` below `*.shop`, is a grant that is meant to stay.
        wider = [
            each
            for each in access.names
            for names in request.names
            if each.includes(names) or (each.overlaps(names) and not (each.is_plain and access.namespace))
        ]
        if not wider:
            continue
        covered = ", ".join(str(names) for names in request.names if any(each.overlaps(names) for each in wider))
        cause = replace(access, names=list(dict.fromkeys(wider)))
        verb = "can still" if tenant.is_selected(access.grant.namespaces) else "may still be able to"
        yield CommandError(
            f"namespace {tenant.name} {verb} publish {covered} ({', '.join(types)}) under the grant to {cause}",
            _advise_on_wider(cause),
        )


def _advise_on_wider(access: Access) -> str:
    if access.namespace and all(each.is_plain for each in access.names):
        return "grant the names that should stay, and remove the wider one"
    if access.grant.records is None:
        return "stop allowing all namespaces, or evict the name"
    return "change that grant in the Zone's manifest, or evict the name"


def _find_evictions(zone: StoredZone, request: GrantRequest, tenant: Tenant) -> Iterator[str]:
    """Yield the evictions that keep the namespace from using its grant."""
    for entry in evictions_of(zone):
        has_name = entry.name is None or any(each.has(entry.name) for each in request.names)
        if entry.namespace == tenant.name and has_name and entry.type in (None, *request.types):
            words = ["dns-api", "zone", "evict", str(zone.key), tenant.name, "--lift"]
            words += [f"--{flag}={value}" for flag, value in (("name", entry.name), ("type", entry.type)) if value]
            yield f"the eviction of {describe_eviction(entry)} overrides the grant; end it with `{shlex.join(words)}`"


def _find_overlaps(zone: StoredZone, request: GrantRequest, tenant: Tenant) -> Iterator[str]:
    for access in list_access(zone):
        shared = [each for each in access.names if any(map(each.overlaps, request.names))]
        if not shared:
            continue
        other = replace(access, names=shared)
        if not tenant.may_be_selected(access.grant.namespaces):
            if not access.is_open:
                yield f"this overlaps the grant to {other}; a name belongs to the team that publishes it first"
        elif access.grant.max_record_sets is not None and request.select(access.types):
            yield f"the new grant has no limit, so its names are no longer limited by the grant to {other}"


def _explain(zone: StoredZone, request: GrantRequest) -> Iterator[str]:
    for names in request.names:
        if names.extent is Extent.BELOW:
            yield f"{names} means {names.describe(zone.domain)}, at any depth."
    if delegating := sorted(DELEGATING_TYPES.intersection(request.types)):
        yield f"With {' and '.join(delegating)}, the namespace also controls all names below the granted ones."
