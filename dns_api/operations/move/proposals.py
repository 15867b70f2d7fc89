"""Starting, finishing and cancelling a move (ADR 0023). Each proposal can be made again after an interruption.

All raise CommandError or KubeError. A Zone that a tool manages is refused with the lines for its manifest, unless
`is_preview` promises that the proposal will not be applied.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from controllers.api.delegation import read_dnskeys
from controllers.api.move import Move, MovePhase, MoveStep
from controllers.api.traits import traits_of
from controllers.api.zone import count_switched, pending_move
from controllers.api.zone_tree import Servers, declared_reach, explain_contradiction
from controllers.core.state.grant import evaluate_zone_grant
from dns_api.operations.change.predict.moves import predict_move
from dns_api.operations.change.proposal import Effect, Proposal, Step
from dns_api.operations.change.records import Change
from dns_api.operations.change.steps import PatchZone, WriteRecords
from dns_api.operations.move.destination import (
    Destination,
    choose_destination,
    deletes_zones,
    find_lost_settings,
    has_same_identity,
)
from dns_api.operations.move.outside import MAX_LISTED, Outside, describe_stale, describe_unimported
from dns_api.operations.move.places import Side, read_active, read_future, read_standby
from dns_api.operations.move.report import report_move, require_move
from dns_api.operations.move.steps import CreateClass, DeclareMove
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.manifests import ManifestFormat, dump_manifests
from dns_api.operations.read.apex import published_by_key
from dns_api.operations.read.glue import glue_of
from dns_api.operations.read.moves import describe_move, is_moving
from dns_api.operations.read.objects import StoredZone, servers_of
from dns_api.operations.read.providers import find_registration
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record, find_owner, short_name
from dns_api.operations.read.switches import require_provider
from dns_api.operations.read.views import server_group_of
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.zones.connection import describe_account
from dns_api.operations.zones.deletion import describe_effect
from dns_api.operations.zones.lifecycle import ZoneRequest, read_namespace_labels
from dns_api.operations.zones.parent import has_automatic_delegation, removal_wait_s
from lib.base.text import format_list
from lib.kube.client import Client
from lib.kube.objects import Manifest

FIELD_MANAGER: Final = "dns-api-move"


async def propose_start(
    reader: Reader, zone: StoredZone, request: ZoneRequest, *, erase: bool = False, is_preview: bool = False
) -> Proposal:
    """Propose to publish a zone at the destination in `request` too."""
    client = reader.client
    old, outside = await read_active(client, zone), await Outside.open(reader, zone)
    destination = await choose_destination(reader, old, outside.records, request)
    new = destination.side
    await require_provider(client, new.zone.spec.provider.name)
    if reason := explain_contradiction(new.zone.spec.provider.name, declared_reach(zone)):
        fix = f"to make it public, first run `dns-api zone set {zone.key} --reachable-from default`"
        raise CommandError(f"zone {zone.domain} is declared to be on a private network, but {reason}; {fix}")
    _require_own_name_servers(new, outside.records)
    await _require_valid_signatures(outside, old, new)
    move = _choose_entry(zone, destination).model_copy(update={"delete_records": erase or None})

    steps: list[Step] = [CreateClass(new.zone, destination.new_class, request.connection)]
    notes = [f"Publish {zone.domain} at {new.location} too. It stays at {old.location} until you finish the move."]
    notes += await describe_account(client, new.zone, request.connection)
    if addresses := _keep_name_servers(old, new, outside.records, await reader.list_zones()):
        steps.append(WriteRecords([Effect(zone, addresses)], FIELD_MANAGER))
        notes.append("Other zones use name servers inside this one, so their addresses become records.")
    warnings = [*find_lost_settings(old, new), *await _compare_contents(outside, old, destination)]
    if servers_of(zone).is_public and not Servers.of_zone_in(new.zone, new.zone_class).is_public:
        command = f"dns-api zone set {zone.key} --reachable-from internet"
        warnings.append(f"at {new.location}, the zone is protected from private addresses only if you run `{command}`")
    switched = (zone.spec.moves or ())[: count_switched(zone.spec, zone.status)]
    patch = {"moves": [each.dump() for each in (*switched, move)], **_keep_parent(old, new)}
    return await _declare(reader, zone, patch, Proposal(steps, notes=notes, warnings=warnings), is_preview=is_preview)


def _choose_entry(zone: StoredZone, destination: Destination) -> Move:
    """Return the entry of a move that is repeated, or else a new one. Only one move can be in progress."""
    pending, status = pending_move(zone), zone.status.move
    is_open = pending is not None and pending.step is MoveStep.PREPARE
    if (
        pending
        and is_open
        and pending.zone_class_ref.resolve_key(zone.meta.namespace) == destination.side.zone.class_key
    ):
        return pending
    is_refused = status is not None and status.phase is MovePhase.REFUSED
    if is_moving(zone) and not is_refused:
        fix = "finish or cancel that move first" if is_open else "wait until that move has ended"
        raise CommandError(f"zone {zone.domain} is already being moved; {fix}\n  {describe_move(zone)}")
    return destination.move


def _keep_parent(old: Side, new: Side) -> Manifest:
    """Return the patch that keeps an automatic delegation in its view, which by default is that of the zone's servers."""
    delegation, group = old.zone.spec.delegation, server_group_of(old.zone)
    if delegation is None or delegation.server_group is not None or group == server_group_of(new.zone):
        return {}
    return {"delegation": delegation.dump() | {"serverGroup": group}}


def _require_own_name_servers(new: Side, records: Sequence[Record]) -> None:
    """Refuse a name server whose addresses a RecordSet would replace."""
    published = published_by_key(records)
    for key, glue in glue_of(new.zone_class, new.zone.domain).items():
        if key in published and set(published[key].rdatas) != set(glue.rdatas):
            raise CommandError(f"{published[key]} has other addresses than the new name server", "choose another name")


async def _require_valid_signatures(outside: Outside, old: Side, new: Side) -> None:
    """Refuse a signed zone whose provider does not report its keys. The controller checks all others."""
    old_traits, new_traits = traits_of(old.zone.spec.provider.name), traits_of(new.zone.spec.provider.name)
    reports_keys = old_traits.manages_dnssec_keys or read_dnskeys(old.zone.provider_data) is not None
    # A hosted class that signs compares its keys with the parent's DS records itself.
    checks_parent = new_traits.manages_dnssec_keys and new.parameters.get("dnssec", {}).get("enabled")
    if reports_keys or checks_parent or has_same_identity(old, new):
        return
    if await outside.is_validated():
        raise CommandError(
            f"the parent has DS records for {old.zone.domain}, so the move would break DNSSEC",
            "remove them and wait for their TTL, or import the keys and choose a hosted class that signs",
        )


def _keep_name_servers(old: Side, new: Side, records: Sequence[Record], zones: Sequence[StoredZone]) -> list[Change]:
    """Return RecordSets for the addresses that only the old class publishes, and that other zones depend on."""
    zone = old.zone
    used = {name for each in zones if each.domain != zone.domain for name in each.status.name_servers}
    staying = {name for name, _ in glue_of(new.zone_class, zone.domain)}
    editor = ZoneEditor(zone, records, zone.meta.namespace)
    changes = []
    for glue in glue_of(old.zone_class, zone.domain).values():
        if glue.fqdn in used and glue.name not in staying and editor.find(glue.name, glue.type) is None:
            changes += editor.set(glue.name, glue.type, glue.values, glue.ttl)
    return changes


async def _compare_contents(outside: Outside, old: Side, destination: Destination) -> list[str]:
    """Return warnings about the records that only one of the places would have."""
    new, warnings = destination.side, list[str]()
    if has_same_identity(old, new):
        return warnings
    is_declared = traits_of(old.zone.spec.provider.name).has_only_declared_records
    if not is_declared:
        warnings += await describe_unimported(outside.reader.client, old, await outside.find_undeclared(old))
    if destination.move.record_adoption:
        warnings.append(f"at {new.location}, records with the same name and type are replaced, and all others stay")
        if (stale := await outside.find_undeclared(new)) and stale.hand_made:
            warnings.append(describe_stale(new, stale.hand_made))
    return warnings


async def propose_finish(reader: Reader, zone: StoredZone, *, erase: bool, is_preview: bool = False) -> Proposal:
    """Propose to give up the old place. With `erase`, its records are deleted."""
    report, pending = await report_move(reader, zone), pending_move(zone)
    if pending is not None and pending.step is MoveStep.CANCEL:
        raise CommandError(f"the move of {zone.domain} was cancelled", "start it again")
    if report.is_open and not report.is_ready:
        raise _move_error("the move cannot finish yet", report.problems or [report.summary])
    patch = _end_last_move(zone, MoveStep.FINISH, erase=erase)
    active, standby = await read_active(reader.client, zone), await read_standby(reader.client, zone)
    proposal = Proposal()
    if standby is not None and pending is not None:
        proposal = await _give_up(reader, zone, active, standby, erase=erase)
        # The first place is described by the spec itself.
        entry = patch["moves"][-2] if len(patch["moves"]) > 1 else patch
        entry |= await _remember_zone(reader.client, active, erase=erase)
    elif standby is not None:
        proposal = Proposal(notes=[await _describe_fate(reader.client, standby, erase=erase)])
    warnings = [*report.warnings, *proposal.warnings]
    if pending is not None:  # Either class can have changed since the start.
        warnings += find_lost_settings(active, await read_future(reader.client, zone, pending, None))
    proposal = replace(proposal, warnings=warnings, delay_s=removal_wait_s(zone))
    return await _declare(reader, zone, patch, proposal, is_preview=is_preview)


async def propose_cancel(reader: Reader, zone: StoredZone, *, erase: bool, is_preview: bool = False) -> Proposal:
    """Propose to give up the destination. With `erase`, its records are deleted."""
    require_move(zone)
    if zone.spec.moves and pending_move(zone) is None:
        raise CommandError(f"the move of {zone.domain} has taken effect and cannot be cancelled", "move the zone back")
    patch = _end_last_move(zone, MoveStep.CANCEL, erase=erase)
    proposal = Proposal()
    if standby := await read_standby(reader.client, zone):
        proposal = await _give_up(reader, zone, standby, await read_active(reader.client, zone), erase=erase)
        patch["moves"][-1] |= await _remember_zone(reader.client, standby, erase=erase)
    return await _declare(reader, zone, patch, proposal, is_preview=is_preview)


def _end_last_move(zone: StoredZone, step: MoveStep, *, erase: bool) -> Manifest:
    """Return the patch for the Zone's spec. A move that has ended stays as it is."""
    if not zone.spec.moves:
        raise CommandError(f"the move of {zone.domain} was cancelled in its manifest", "start it again")
    *earlier, last = zone.spec.moves
    if is_moving(zone):
        last = last.model_copy(update={"step": step, "delete_records": erase or None})
    elif erase and not last.delete_records:
        raise CommandError("the move has ended, and the records were kept", "delete them at the provider")
    return {"moves": [each.dump() for each in (*earlier, last)]}


async def _give_up(reader: Reader, zone: StoredZone, leaving: Side, staying: Side, *, erase: bool) -> Proposal:
    """Return the remarks about giving up a place. Raises CommandError if resolvers are still sent there."""
    fate = await _describe_fate(reader.client, leaving, erase=erase)
    if has_automatic_delegation(zone):
        return Proposal(notes=[fate, f"The parent Zone will delegate to {staying.location}."])
    outside = await Outside.open(reader, zone)
    is_delegated = await outside.is_delegated_to(leaving, staying)
    if is_delegated:
        fix = f"delegate it to {staying.location}, and wait for the TTL"
        raise CommandError(f"{zone.domain} is still delegated to {leaving.location}", fix)
    if is_delegated is None:
        warning = f"the delegation could not be checked; make sure that no resolver uses {leaving.location}"
        return Proposal(notes=[fate], warnings=[warning])
    return Proposal(notes=[fate, "Resolvers keep a previous delegation for its TTL, which is often two days."])


async def _describe_fate(client: Client, side: Side, *, erase: bool) -> str:
    return await describe_effect(client, side.zone, side.zone_class, keep_records=not erase)


async def _remember_zone(client: Client, side: Side, *, erase: bool) -> Manifest:
    """Return the `adoption` field for a place that is given up. Its status goes, and moving back needs the zone's ID."""
    zone, registration = side.zone, find_registration(side.zone.spec.provider.name)
    if registration is None or side.zone_class is None or zone.spec.adoption or (erase and deletes_zones(side)):
        return {}
    adoption = registration.adoption_of(zone.provider_data)
    if adoption is None:
        return {}
    # A class that forbids adoption would stop accepting the Zone.
    adopting = replace(zone, spec=zone.spec.model_copy(update={"adoption": adoption}))
    labels = await read_namespace_labels(client, zone.meta.namespace)
    return {"adoption": adoption} if evaluate_zone_grant(adopting, side.zone_class, labels).accepted else {}


async def _declare(
    reader: Reader, zone: StoredZone, patch: Manifest, before: Proposal, *, is_preview: bool
) -> Proposal:
    """Add the patch of the Zone's spec to a proposal, unless the controller would refuse the move."""
    step = (await PatchZone.build(reader.client, zone, patch, force=True)).showing("Move", _describe_entry)
    goal = MoveStep(patch["moves"][-1]["step"])
    proposal = replace(before, steps=[*before.steps, DeclareMove(step, goal)])
    if goal is not MoveStep.CANCEL:
        obstacles = await predict_move(reader, zone.key, proposal.manifests)
        if obstacles:
            raise _move_error(f"zone {zone.domain} cannot move", obstacles)
        if obstacles is None:
            unchecked = "no permission to check the move in advance; the manager refuses it if it is not safe"
            proposal = replace(proposal, warnings=[*proposal.warnings, unchecked])

    owner = find_owner(zone.manifest)
    if owner is None or step.is_empty:
        return proposal
    lines = [f"Zone {zone.key} is managed by {owner.name}; put this into its manifest:", *_as_yaml([{"spec": patch}])]
    if before.manifests:
        lines += ["and add these objects:", *_as_yaml(before.manifests)]
    if any(each.connection for each in before.steps_of(CreateClass)):
        lines.append(
            "The class also needs an identity of the same name, with the account or the server and its TSIG key."
        )
    if is_preview:
        return replace(proposal, notes=[*proposal.notes, *lines])
    raise CommandError("\n".join([*lines, *(f"warning: {each}" for each in proposal.warnings)]))


def _as_yaml(manifests: Sequence[Manifest]) -> list[str]:
    return [f"  {line}" for line in dump_manifests(manifests, ManifestFormat.YAML).removeprefix("---\n").splitlines()]


def _describe_entry(zone: StoredZone) -> str:
    if not zone.spec.moves:
        return "none"
    move = zone.spec.moves[-1]
    text = f"to ZoneClass {short_name(move.zone_class_ref.resolve_key(zone.meta.namespace))}, {move.step.lower()}"
    return f"{text}, delete the records" if move.delete_records else text


def _move_error(summary: str, problems: Sequence[str]) -> CommandError:
    return CommandError("\n  ".join([summary, format_list(list(map(escape_line, problems)), MAX_LISTED, "\n  ")]))
