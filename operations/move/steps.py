"""Moving a zone to another provider, class or server group.

A move is a second Zone for the domain that includes the first. Its annotations hold the state, and every step can be
repeated, so any client can resume after any interruption:

    annotation      state                                            next step
    MOVE_FROM       Both publish, and the old Zone has the records.  `finish_move` or `cancel_move`
    + MOVE_FINISH   The old Zone is being retired.                   `finish_move`
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from itertools import count
from typing import Any, Final

import orjson

from controllers.api.derived import REVERSE, TENANT_LABEL
from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL
from controllers.api.group import CONFIRM_CHANGE, DESCRIPTION, MOVE_FINISH, MOVE_FROM, RECORD_SETS, ZONE_CLASSES, ZONES
from controllers.api.include import INCLUDED_FROM_ANNOTATION
from controllers.api.provider import parse_provider as parse_provider_object
from controllers.api.record_set import RecordSetSpec
from controllers.api.server_group import group_of_class
from controllers.api.update_key import DYNAMIC_LABEL, KEY_ANNOTATION, UPDATE_KEYS
from controllers.api.zone_class import ZoneClass, parse_zone_class
from controllers.apps.include.plan import translate
from controllers.core.providercontract.contract import Contract, ContractCache
from controllers.core.webhook.claims import validate_record_set
from controllers.providers.shared.api import AdoptionMatch
from kube.client import Client
from kube.errors import AlreadyExists, Forbidden, Invalid, NotFound, ResourceNotServed
from kube.objects import ObjectKey, ObjectMeta
from kube.ratelimit import map_concurrently
from kube.text import format_list
from operations.change.builder import record_set_object_name, zone_object_name
from operations.change.records import MAX_CONCURRENT_WRITES
from operations.move.checks import Side, breaks_dnssec, compare_answers, is_delegated_to, needs_signing, read_side
from operations.output.errors import CommandError
from operations.output.notices import warn
from operations.read.apex import is_hosted
from operations.read.conditions import ConditionGoal, DeletionGoal, WaitState, pending_reasons
from operations.read.glue import glue_of, read_zone_class
from operations.read.location import describe_location, provider_of
from operations.read.manifests import Manifest, zone_ref_key
from operations.read.objects import StoredZone
from operations.read.providers import find_registration, record_style
from operations.read.reader import Reader, fetch_zone
from operations.read.registrar import Delegation
from operations.read.store import (
    Record,
    choose_zone,
    derivation_in,
    find_owner,
    get_zone,
    is_for_child_zone,
    is_included,
    is_rejected,
    list_records,
    require_writable,
    source_in,
)
from operations.read.values import InputError
from operations.read.views import list_other_views
from operations.read.waiting import wait_for
from operations.zones.connection import ServerConnection
from operations.zones.deletion import Deletion, delete_zone, describe_effect, finish_deletion, release_zone
from operations.zones.lifecycle import ZoneRequest, build_zone, create_zone
from operations.zones.parent import hand_over_delegation, has_automatic_delegation
from operations.zones.reverse import find_reverse_zones
from operations.zones.saved import as_new, find_unsaved_namespaces, save_zone
from operations.zones.undelete import annotate_zone
from zonemodel.name import Fqdn

MAX_LISTED: Final = 10
POLL_INTERVAL_S: Final = 0.5
_NO_SOURCES: Final = {"select": [{"labels": {"matchExpressions": [{"key": MOVE_FROM, "operator": "Exists"}]}}]}
"""Two Zones without selectors would be ambiguous. The records of sources reach the new Zone as copies instead."""
_DNSSEC_FIX: Final = (
    "sign both places with the same keys (`dns-api dnssec import` or `export`), "
    "or remove the DS records from the parent and wait for their TTL"
)


@dataclass(frozen=True, slots=True)
class Move:
    """A move in progress. Once it is finishing, `old` may be only what the new Zone has recorded about it."""

    old: StoredZone
    new: StoredZone
    is_finishing: bool = False
    erases_old: bool = False


@dataclass(frozen=True, slots=True)
class MovePlan:
    """The objects that start a move, and what the user must know first."""

    manifests: Sequence[Manifest]
    summary: str
    notes: Sequence[str]
    connection: ServerConnection | None


@dataclass(slots=True)
class MoveReport:
    """The state of a move.

    Attributes:
        problems: Why the new place cannot take over yet. The user can overrule them.
        errors: Like `problems`, but they cannot be overruled.
        to_change: What others must do before the move can finish.
        delegation: What to enter at the registrar. None while that is not safe, or if nothing changes.
    """

    old: Side
    new: Side
    is_in_place: bool
    problems: list[str] = field(default_factory=list)
    errors: list[str] = field(default_factory=list)
    to_change: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    delegation: Delegation | None = None

    @property
    def is_ready(self) -> bool:
        return not self.problems and not self.errors

    @property
    def is_delegated_automatically(self) -> bool:
        return has_automatic_delegation(self.old.zone) or has_automatic_delegation(self.new.zone)

    @property
    def summary(self) -> str:
        if not self.is_ready:
            return f"{self.old.domain} is not ready to be served by {self.new.location}."
        if self.is_in_place:
            return f"The same servers keep serving {self.old.domain}, so the delegation needs a change only if their names do."
        return f"{self.old.domain} has the same answers at {self.old.location} and at {self.new.location}."


async def get_moving_zone(client: Client, text: str, namespace: str) -> StoredZone:
    """Find a Zone as `get_zone` does. A domain with several Zones is enough if just one move of it is in progress."""
    destinations = [each for each in await Reader(client, namespace).list_zones() if MOVE_FROM in each.meta.annotations]
    for each in destinations:
        if each.key == ObjectKey(namespace, text):  # Both sides mean the same move, so no view is chosen.
            return each
    try:
        return await get_zone(client, text, namespace)
    except InputError:
        moving = choose_zone(destinations, text, namespace)
        if moving is None:
            raise
        return moving


async def find_move(client: Client, zone: StoredZone) -> Move | None:
    """Return the move that a Zone is either side of. Raises CommandError if its objects were changed by hand."""
    zones = {each.meta.name: each for each in (zone, *await list_other_views(client, zone))}
    for name, new in zones.items():
        old_name = new.meta.annotations.get(MOVE_FROM)
        if old_name is None or zone.meta.name not in (name, old_name):
            continue
        if MOVE_FINISH in new.meta.annotations:
            return _read_finishing(new, old_name)
        if old_name not in zones:
            raise CommandError(f"Zone {old_name}, which was moving to Zone {name}, no longer exists; restore it first")
        return Move(zones[old_name], new)
    return None


def _read_finishing(new: StoredZone, old_name: str) -> Move:
    try:
        saved = orjson.loads(new.meta.annotations[MOVE_FINISH])
        metadata = {"namespace": new.meta.namespace, "name": old_name, "uid": saved["uid"]}
        spec = saved["spec"] | {"domainName": new.domain}
        return Move(
            StoredZone.parse({"metadata": metadata, "spec": spec}),
            new,
            is_finishing=True,
            erases_old=saved["erase"] is True,
        )
    except (ValueError, KeyError, TypeError):
        raise CommandError(f"the annotation {MOVE_FINISH} of Zone {new.key} is invalid; remove it") from None


async def _list_records(client: Client, zone: StoredZone) -> list[Record]:
    key = zone.key
    listed = await Reader(client, key.namespace).list_record_sets([key], complete=True)
    return await list_records(client, [zone], key.namespace, listed)


def _published(records: Sequence[Record]) -> list[Record]:
    return [
        each for each in records if each.status != "Deleting" and not each.disabled and not is_rejected(each.manifest)
    ]


# Starting


async def plan_move(client: Client, old: StoredZone, request: ZoneRequest) -> MovePlan:
    """Plan the new Zone for the class, provider or group in `request`. Raises CommandError if the zone cannot move."""
    require_writable(old)
    if request.primaries:
        raise CommandError(
            "a zone cannot become a secondary by moving; to publish it on that server, use the provider rfc2136"
        )
    if old.deleting:
        raise CommandError(f"zone {request.domain} is being deleted; run `dns-api zone undelete` first")
    if old.spec.include is not None:
        raise CommandError(f"Zone {old.key} includes another Zone, whose records cannot move with it")
    side = await read_side(client, old, _published(await _list_records(client, old)))
    *classes, new = await build_zone(client, replace(request, name=await _choose_name(client, old, request)))
    destination = StoredZone.parse(new)
    if destination.class_key == old.class_key:
        raise CommandError(f"zone {request.domain} already uses ZoneClass {old.class_key}; choose another")

    must_sign = await needs_signing(side)
    if classes and is_hosted(destination):
        _adapt_class(classes[0], side, must_sign=must_sign, has_default_servers=not request.name_servers)
    target = classes[0] if classes else await client.get(ZONE_CLASSES, **destination.class_key._asdict())
    zone_class = parse_zone_class(_as_stored(target))
    _check_target(side, destination, zone_class, must_sign=must_sign)

    adoption = _adoption_of(destination)
    new["metadata"]["annotations"] = {MOVE_FROM: old.meta.name}
    new["spec"] |= {
        name: old.manifest["spec"][name] for name in ("allowedRecordSets", "evictions") if name in old.manifest["spec"]
    }
    new["spec"] |= {"sources": _NO_SOURCES, "include": {"name": old.meta.name}}
    notes = [
        *_find_losses(side, destination),
        *await _find_changes(client, side, destination, side.records),
    ]
    notes += await _move_pointers(client, side, new)
    if adoption is not None:
        new["spec"]["include"]["adoption"] = adoption
        notes.append("records that the new place already has with the same name and type are replaced")
    if must_sign:
        notes.append(f"the zone is signed; before you change the delegation, {_DNSSEC_FIX}")
    await create_zone(client, [*classes, new], request.connection, dry_run=True)
    location = await describe_location(client, destination, zone_class)
    summary = f"Publish {request.domain} at {location} too. It stays at {side.location} until you finish the move."
    return MovePlan([*classes, new], summary, notes, request.connection)


async def _move_pointers(client: Client, old: Side, new: Manifest) -> list[str]:
    """Let a moved reverse zone keep its forward zones, which are not in its new view. Return notes for the user."""
    if (reverse := old.zone.manifest["spec"].get("reverse")) is None:
        return [
            f"Zone {key} takes PTR records from this zone; afterwards, check that `dns-api zone show {key}` selects it"
            for key in await find_reverse_zones(client, old.zone.key)
        ]
    pointers = (each.manifest for each in old.records if derivation_in(each.manifest) is REVERSE)
    names = sorted({source.name for each in pointers if (source := source_in(each))})
    if reverse.get("zones") or not names:
        new["spec"]["reverse"] = reverse
        return []
    new["spec"]["reverse"] = {"zones": names}
    return [f"automatic PTR records then come only from {format_list(names, MAX_LISTED)}"]


def _as_stored(manifest: Manifest) -> Manifest:
    return manifest | {"metadata": {"uid": "", "resourceVersion": "", **manifest["metadata"]}}


async def _choose_name(client: Client, old: StoredZone, request: ZoneRequest) -> str:
    """Return a name that no Zone or class has, and no RecordSet refers to, because those would come to life."""
    reader = Reader(client, request.namespace)
    taken = {ObjectKey.parse(each) for each in await reader.list_objects(ZONES, request.namespace)}
    taken |= {ObjectKey(*zone_ref_key(each)) for each in await reader.list_visible(RECORD_SETS)}
    if not request.zone_class:  # A new class gets the name of its Zone.
        taken |= {ObjectKey.parse(each) for each in await reader.list_objects(ZONE_CLASSES, request.namespace)}
    provider = request.provider.name.partition(".")[0] if request.provider else "moved"
    label = request.class_key.name if request.zone_class else request.server_group or provider
    names = (request.domain if n == 0 else f"{request.domain}-{label}{n if n > 1 else ''}" for n in count())
    candidates = (zone_object_name(Fqdn(each)) for each in names)
    return next(each for each in candidates if ObjectKey(old.meta.namespace, each) not in taken)


def _adapt_class(zone_class: Manifest, old: Side, *, must_sign: bool, has_default_servers: bool) -> None:
    """Give a generated class the zone's safeguards and signing, and a name server whose name is not in use."""
    parameters = zone_class["spec"]["parameters"]
    if must_sign:
        parameters["dnssec"] = parameters.get("dnssec", {}) | {"enabled": True}
    if old.zone_class is not None:
        before = old.zone_class.spec.dump()
        zone_class["spec"] |= {name: before[name] for name in ("ttl", "changeGuard") if name in before}
    used = old.name_servers | {each.fqdn for each in old.records}
    first = parameters["nameServers"][0]
    if has_default_servers and first["name"] == f"ns1.{old.domain}":
        first["name"] = next(name for n in count(1) if (name := f"ns{n}.{old.domain}") not in used)


def _check_target(old: Side, new: StoredZone, zone_class: ZoneClass, *, must_sign: bool) -> None:
    if must_sign and is_hosted(new) and not (zone_class.spec.parameters or {}).get("dnssec", {}).get("enabled"):
        problem = f"the move would break DNSSEC, because ZoneClass {zone_class.key} does not sign zones"
        raise CommandError(f"{problem}; choose one that does, or remove the DS records from the parent first")
    if _is_same_place(old.zone_class, zone_class) and provider_of(new) in ("route53", "cloudflare"):
        raise CommandError("both classes use the same account; change the zone's settings with `dns-api zone set`")
    glue = glue_of(zone_class, old.domain)
    for record in old.records:
        wanted = glue.get((record.name, record.type))
        if wanted is not None and set(wanted.rdatas) != set(record.rdatas):
            raise CommandError(f"{record} has other addresses than the new name server; choose another --name-server")


def _is_same_place(old: ZoneClass | None, new: ZoneClass | None) -> bool:
    """Return whether two classes publish through the same servers, where only one Zone at a time can have the domain."""
    if old is None or new is None or old.spec.controller_name != new.spec.controller_name:
        return False
    if old.spec.identity_ref is not None:
        return (old.meta.namespace, old.spec.identity_ref) == (new.meta.namespace, new.spec.identity_ref)
    registration = find_registration(old.spec.provider.name)
    if registration is not None and (name := registration.class_parameter):
        return (old.spec.parameters or {}).get(name) == (new.spec.parameters or {}).get(name)
    return group_of_class(old) == group_of_class(new)


def _adoption_of(new: StoredZone) -> Manifest | None:
    """Return the adoption of the copies. An existing zone may have outdated records, for example from before a move."""
    registration = find_registration(new.spec.provider.name)
    if registration is None or not registration.finds_zones_by_domain:
        return None
    return {"enabled": True, "match": AdoptionMatch.ANY.value}


def _find_losses(old: Side, new: StoredZone) -> list[str]:
    """Return what the new place cannot express, and what would stay behind."""
    zone, contract = new, None
    if registration := find_registration(zone.spec.provider.name):
        contract = ContractCache().resolve(parse_provider_object(registration.provider_manifest()), zone.spec.provider)
    losses = []
    for record in old.records:
        spec = record.manifest["spec"]
        copy = translate(RecordSetSpec.model_validate(spec), zone)
        if is_for_child_zone(record.manifest):
            continue  # The manager writes it to both Zones.
        if copy is None:
            losses.append(f"{record} cannot move, because {provider_of(new)} lacks a feature that it uses")
        elif isinstance(contract, Contract) and (
            errors := validate_record_set(
                {"metadata": {"name": "copy"}, "spec": copy.dump()}, None, contract, old.domain
            )
        ):
            losses.append(f"{record} cannot move: {errors[0]}")
        elif not copy.options and record_style(spec["provider"]["name"]).rewrites_answers(spec):
            losses.append(f"{record} will be answered with its own values instead of those that its provider chooses")
    if is_hosted(old.zone):
        hosts = sorted({each.fqdn for each in glue_of(old.zone_class, old.domain).values()})
        losses += (f"the addresses of name server {each} do not move; add them if other zones use it" for each in hosts)
    elif old.listing is None:
        losses.append(f"records at {old.location} that were never imported do not move; see `dns-api zone import`")
    return losses + _find_unimported(old)


def _find_unimported(old: Side) -> list[str]:
    if names := old.find_undeclared(old.records):
        return [f"only {old.location} has {format_list(names, MAX_LISTED)}; import them with `dns-api zone import`"]
    return []


def _is_from_source(record: Record) -> bool:
    return (record.meta.labels).get(MANAGED_BY_LABEL) == ENDPOINT_MANAGER


def _is_derived_again(record: Record) -> bool:
    """Return whether the manager derives a record for the new Zone too, instead of copying it."""
    return is_for_child_zone(record.manifest) or derivation_in(record.manifest) is REVERSE


def _is_dynamic(record: Record) -> bool:
    return DYNAMIC_LABEL in (record.meta.labels)


async def _find_changes(client: Client, old: Side, new: StoredZone, copied: Sequence[Record]) -> list[str]:
    """Return what other people and tools must change. `copied` are the records that the new Zone does not declare."""
    key, target = old.zone.key, new.key
    fields = f"zoneRef {target} and provider {new.spec.provider.name}"
    by_author: dict[str, list[str]] = {}
    for record in copied:
        if _is_from_source(record) or _is_derived_again(record):
            continue  # The manager writes them again.
        if record.key.namespace != key.namespace:
            by_author.setdefault(f"namespace {record.key.namespace}", []).append(record.key.name)
        elif record.owner is not None and not _is_dynamic(record):
            by_author.setdefault(record.owner.name, []).append(record.key.name)
    changes = [
        f"{author} must add a copy of RecordSet {format_list(names, MAX_LISTED)} with {fields}"
        for author, names in by_author.items()
    ]
    if owner := find_owner(old.zone.manifest):
        changes.append(f"{owner.name} would create Zone {key} again; replace its manifest with one for Zone {target}")
    with suppress(Forbidden, ResourceNotServed):
        for each in await Reader(client, key.namespace).list_visible(UPDATE_KEYS):
            if zone_ref_key(each) == key:
                changes.append(f"the update key {ObjectKey.parse(each)} must be created again for Zone {target}")
    return changes


async def start_move(client: Client, old: StoredZone, plan: MovePlan) -> Move:
    return Move(old, await create_zone(client, plan.manifests, plan.connection))


# Checking


async def _poll(is_done: Callable[[], Awaitable[bool]], timeout_s: float) -> bool:
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            while not await is_done():  # noqa: ASYNC110 - polls the API
                await asyncio.sleep(POLL_INTERVAL_S)
            return True
    return False


def _find_unpublished(new: StoredZone, old: Sequence[Record], copies: Sequence[Record], *, in_place: bool) -> list[str]:
    """Return the records that the new Zone lacks. In place, it can only accept them until the old Zone is gone."""
    by_key = {(each.name, each.type): each for each in _published(copies)}
    goal = ConditionGoal("Accepted" if in_place else "Programmed")
    problems = [] if in_place else [f"Zone {new.key}: {each}" for each in pending_reasons(new.manifest)]
    for record in old:
        copy = by_key.get((record.name, record.type))
        if copy is None:
            problems.append(f"{record} is missing from the new Zone")
        elif not (state := goal.evaluate(copy.manifest)).reached:
            problems.append(f"{record}: {state.message}")
    return problems


def _find_portable(records: Sequence[Record], new_zone: StoredZone) -> list[Record]:
    """Return the records that the new Zone will publish, as a copy or because it derives them too."""
    target = new_zone
    written = [each for each in records if not derivation_in(each.manifest)]
    copied = [each for each in written if translate(RecordSetSpec.model_validate(each.manifest["spec"]), target)]
    return [*copied, *filter(_is_derived_again, records)]


def _signs(zone_class: ZoneClass | None) -> bool:
    if zone_class is None:
        return False
    parameters = zone_class.spec.parameters or {}
    return bool(parameters.get("dnssec", {}).get("enabled"))


async def check_move(client: Client, move: Move, timeout_s: float = 0.0) -> MoveReport:
    """Wait up to `timeout_s` for the new Zone to publish what it can, and then compare both places."""
    old = await read_side(client, move.old, _published(await _list_records(client, move.old)))
    key = move.new.key
    in_place = _is_same_place(old.zone_class, await read_zone_class(client, move.new))
    portable = _find_portable(old.records, move.new)

    async def is_published() -> bool:
        zone = await fetch_zone(client, key)
        return is_rejected(zone.manifest) or not _find_unpublished(
            zone, portable, await _list_records(client, zone), in_place=in_place
        )

    await _poll(is_published, timeout_s)
    zone = await fetch_zone(client, key)
    new = await read_side(client, zone, await _list_records(client, zone))
    report = MoveReport(old, new, in_place, _find_unpublished(zone, old.records, new.records, in_place=in_place))
    if is_rejected(zone.manifest):
        report.errors += pending_reasons(zone.manifest)
    if in_place:
        is_broken = is_hosted(zone) and not _signs(new.zone_class) and await needs_signing(old)
    else:
        report.problems = report.problems or await compare_answers(old, new, old.records)
        is_broken = await breaks_dnssec(old, new)
        report.problems += _find_unimported(old)
        if extra := new.find_undeclared(new.records):
            report.notes.append(
                f"only {new.location} has {format_list(extra, MAX_LISTED)}; delete them there if outdated"
            )
    if is_broken:
        report.errors.append(f"changing the delegation would break DNSSEC; {_DNSSEC_FIX}")
    declared = {(each.name, each.type) for each in _published(new.records) if not is_included(each.manifest)}
    copied = [each for each in old.records if (each.name, each.type) not in declared]
    report.to_change = await _find_changes(client, old, zone, copied)
    if report.is_ready and not in_place and not report.is_delegated_automatically:
        report.delegation = new.delegation
    return report


async def _check_retirement(retired: Side, kept: Side, *, in_place: bool, erase: bool, force: bool) -> list[str]:
    """Return the effect of giving up one side. Raises CommandError if resolvers or the other side still need it."""
    if in_place:
        if erase:
            raise CommandError("both Zones use the same servers, so the records cannot be deleted at only one")
        return ["The same servers keep answering."]
    shares_servers = not retired.name_servers.isdisjoint(kept.name_servers) and not is_hosted(kept.zone)
    if erase and not is_hosted(retired.zone) and (shares_servers or not retired.addresses.isdisjoint(kept.addresses)):
        raise CommandError("both Zones have a name server in common, which would lose the records; keep them instead")
    if has_automatic_delegation(retired.zone) or has_automatic_delegation(kept.zone):
        return [f"The parent Zone will delegate to {kept.location}. The other servers answer until its TTL has passed."]
    is_delegated = await is_delegated_to(retired, kept)
    if is_delegated and not force:
        raise CommandError(f"{retired.domain} is still delegated to {retired.location}; change that, or use --force")
    if is_delegated is None:
        return ["The delegation could not be checked. Make sure that no resolver uses those servers any more."]
    return [
        "If you changed the delegation less than its TTL ago, often two days, some resolvers still use those servers."
    ]


# Finishing


async def plan_finish(client: Client, report: MoveReport, *, erase: bool, force: bool) -> list[str]:
    """Return the effects of finishing a move. Raises CommandError if that is not safe."""
    obstacles = report.errors if force else [*report.errors, *report.problems, *report.to_change]
    if obstacles:
        hint = "" if report.errors else "; fix these problems, or accept them with --force"
        raise CommandError("\n  ".join([f"the move cannot finish{hint}", format_list(obstacles, MAX_LISTED, "\n  ")]))
    old = report.old
    await client.delete(ZONES, **old.zone.key._asdict(), dry_run=True)
    lines = await _check_retirement(old, report.new, in_place=report.is_in_place, erase=erase, force=force)
    if report.is_in_place:
        return lines
    return [await describe_effect(client, old.zone, old.zone_class, keep_records=not erase), *lines]


async def finish_move(
    client: Client, move: Move, timeout_s: float, *, erase: bool = False, force: bool = False
) -> None:
    """Retire the old Zone and make the copies the new Zone's own records. Raises CommandError on timeout."""
    if not move.is_finishing:
        await hand_over_delegation(client, move.old, move.new, timeout_s)
        # The originals are deleted below, including those that were rejected or that the new place cannot express.
        records = await _list_records(client, move.old)
        unsaved = await find_unsaved_namespaces(client, move.old, records)
        keeps_records = not erase and not is_hosted(move.old)
        await save_zone(client, move.old, records, unsaved, keeps_records=keeps_records)
        spec = {
            name: value
            for name, value in move.old.manifest["spec"].items()
            if name in ("provider", "zoneClassRef", "sources")
        }
        saved = {"uid": move.old.meta.uid, "spec": spec, "erase": erase and not is_hosted(move.old)}
        # Grants and evictions may have changed since the move began.
        rules = {name: move.old.manifest["spec"].get(name) for name in ("allowedRecordSets", "evictions")}
        patched = await _patch_zone(client, move.new, {MOVE_FINISH: orjson.dumps(saved).decode()}, rules)
        move = _read_finishing(patched, move.old.meta.name)

    # The copies stay as they are once the manager has seen the old Zone's deletion, so they can then be taken over.
    await _stop_old_zone(client, move, timeout_s)
    originals = await _list_records(client, move.old)
    await _take_over_copies(client, move, originals)
    moved = [each for each in originals if not each.disabled or await _copy_disabled(client, move, each)]
    deleted = await _delete_originals(client, moved)
    sources = move.old.manifest["spec"].get("sources")
    await _patch_zone(client, move.new, {}, {"sources": {"select": None, **sources} if sources else None})
    problems = await finish_deletion(client, move.old, timeout_s)
    problems = problems or await wait_for(client, RECORD_SETS, deleted, DeletionGoal().evaluate, timeout_s)
    if problems:
        raise CommandError(f"the old Zone is not deleted yet; repeat the command to continue\n  {problems[0]}")

    # The copies that are left stand for the records of sources. Each is swapped for its successor in one step.
    async def has_successors() -> bool:
        return not await _find_orphans(client, move.new)

    if not await _poll(has_successors, timeout_s) and not force:
        orphans = format_list(await _find_orphans(client, move.new), MAX_LISTED)
        raise CommandError(
            f"nothing declares {orphans} in the new Zone yet; repeat the command, or drop them with --force"
        )
    for view in await list_other_views(client, move.new):
        if view.included_name == move.old.meta.name:
            await _patch_zone(client, view, {}, {"include": {"name": move.new.meta.name}})
    await _patch_zone(client, move.new, {MOVE_FROM: None, MOVE_FINISH: None}, {"include": None})


async def _patch_zone(client: Client, zone: StoredZone, annotations: dict[str, Any], spec: Manifest) -> StoredZone:
    patch = {"metadata": {"uid": zone.meta.uid, "annotations": annotations}, "spec": spec}
    return StoredZone.parse(await client.patch_merge(ZONES, patch, **zone.key._asdict()))


async def _stop_old_zone(client: Client, move: Move, timeout_s: float) -> None:
    key, uid = move.old.key, move.old.meta.uid
    try:
        live = await fetch_zone(client, key)
    except NotFound:
        return
    if live.meta.uid != uid:
        raise CommandError(f"Zone {key} was created again during the move; delete it, and repeat the command")
    if not move.erases_old:
        await release_zone(client, live, timeout_s)
        return
    await client.delete(ZONES, **key._asdict(), uid=uid)
    await annotate_zone(client, live, CONFIRM_CHANGE)

    def is_seen(zone: Manifest | None) -> WaitState:
        if zone is None:
            return WaitState(True)
        meta = ObjectMeta.parse(zone)
        is_current = zone.get("status", {}).get("observedGeneration") == meta.generation
        return WaitState(meta.deleting and is_current, "the manager has not seen its deletion; repeat the command")

    if problems := await wait_for(client, ZONES, [live.manifest], is_seen, timeout_s):
        raise CommandError(problems[0])


async def _take_over_copies(client: Client, move: Move, originals: Sequence[Record]) -> None:
    """Turn copies into ordinary RecordSets in place, so that the provider has nothing to change."""
    # A RecordSet that lost a conflict has the same name and type, but must not decide what becomes of the winner's copy.
    by_key = {
        (each.key.namespace, each.name, each.type): each
        for each in originals
        if not _is_from_source(each) and not each.disabled
    }
    registration = find_registration(move.new.spec.provider.name)

    async def take_over(copy: Record) -> None:
        tenant = copy.meta.labels.get(TENANT_LABEL) or copy.key.namespace
        original = by_key.get((tenant, copy.name, copy.type))
        if original is None:
            return
        labels: dict[str, str | None] = {MANAGED_BY_LABEL: None, TENANT_LABEL: None}
        annotations = {INCLUDED_FROM_ANNOTATION: None, DESCRIPTION: original.comment or None}
        if _is_dynamic(original) and original.key.namespace == copy.key.namespace:
            labels[DYNAMIC_LABEL] = original.meta.labels[DYNAMIC_LABEL]
            annotations[KEY_ANNOTATION] = original.meta.annotations.get(KEY_ANNOTATION)
        patch: Manifest = {"metadata": {"labels": labels, "annotations": annotations}}
        if "adoption" in copy.manifest["spec"] and registration is not None:
            patch["spec"] = {"adoption": dict(registration.record_adoption or {}) or None}
        await client.patch_merge(RECORD_SETS, patch, **copy.key._asdict())

    copies = [each for each in await _list_records(client, move.new) if is_included(each.manifest)]
    await map_concurrently(take_over, copies, MAX_CONCURRENT_WRITES)


def _translate_disabled(move: Move, record: Record) -> RecordSetSpec | None:
    """Return a disabled record's spec in the new Zone, or None if it must stay where it is for its owner to move."""
    if record.key.namespace != move.new.meta.namespace:
        return None
    spec = translate(RecordSetSpec.model_validate(record.manifest["spec"]), move.new)
    return spec.model_copy(update={"adoption": None}) if spec is not None else None


async def _copy_disabled(client: Client, move: Move, record: Record) -> bool:
    """Copy a disabled record, which is not included because it is not published. Returns whether the new Zone has it."""
    spec = _translate_disabled(move, record)
    if spec is not None:
        key = record.key._replace(name=record_set_object_name(move.new.meta.name, record.name, record.type))
        manifest = as_new(RECORD_SETS, record.manifest) | {"spec": spec.dump()}
        manifest["metadata"]["name"] = key.name
        with suppress(AlreadyExists, Invalid):
            await client.create(RECORD_SETS, manifest)
        # The name may belong to another RecordSet with the same DNS name and type.
        with suppress(NotFound):
            if RecordSetSpec.model_validate((await client.get(RECORD_SETS, **key._asdict()))["spec"]) == spec:
                return True
    warn(f"the disabled record {record} does not move, and stays in RecordSet {record.key}")
    return False


async def _delete_originals(client: Client, originals: Sequence[Record]) -> list[Manifest]:
    deleted: list[Manifest] = []

    async def delete(record: Record) -> None:
        with suppress(NotFound, Forbidden):  # Another team deletes its own.
            await client.delete(RECORD_SETS, **record.key._asdict())
            deleted.append(record.manifest)

    await map_concurrently(delete, originals, MAX_CONCURRENT_WRITES)
    return deleted


async def _find_orphans(client: Client, new: StoredZone) -> list[str]:
    records = await _list_records(client, new)
    declared = {(each.name, each.type) for each in records if not is_included(each.manifest)}
    return [str(each) for each in records if (each.name, each.type) not in declared]


# Cancelling


async def plan_cancel(client: Client, move: Move, *, erase: bool, force: bool) -> tuple[Deletion, list[str]]:
    """Return the deletion of the new Zone, and its effects. Raises CommandError if that is not safe."""
    if move.is_finishing:
        raise CommandError("the old Zone is already being retired; finish the move, and then move the zone back")
    old = await read_side(client, move.old, await _list_records(client, move.old))
    new = await read_side(client, move.new, await _list_records(client, move.new))
    in_place = _is_same_place(old.zone_class, new.zone_class)
    lines = await _check_retirement(new, old, in_place=in_place, erase=erase, force=force)
    if not in_place:
        lines.insert(0, await describe_effect(client, new.zone, new.zone_class, keep_records=not erase))
    if own := [str(each) for each in new.records if not derivation_in(each.manifest)]:
        lines.append(f"These record sets of the new Zone are deleted: {format_list(own, MAX_LISTED)}.")
    return Deletion(move.new, new.records, keeps_records=not erase and not is_hosted(move.new)), lines


async def cancel_move(client: Client, move: Move, deletion: Deletion, timeout_s: float) -> None:
    await hand_over_delegation(client, move.new, move.old, timeout_s)  # An attempt to finish may have passed it on.
    await delete_zone(client, deletion, timeout_s)
    if problems := await finish_deletion(client, deletion.zone, timeout_s):
        raise CommandError(f"the new Zone is not deleted yet; repeat the command to continue\n  {problems[0]}")
