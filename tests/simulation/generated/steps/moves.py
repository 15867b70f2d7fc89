"""Moving a zone, as its guide describes. Other steps happen between the start and the end of a move."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Final

from controllers.api.group import RECORD_SETS, ZONES
from controllers.api.update_key import UPDATE_KEYS
from tests.simulation.generated.dice import Dice
from tests.simulation.generated.installation import PUBLIC, can_have_pointers, zone_class
from tests.simulation.generated.model import Place, Zone
from tests.simulation.generated.run import Run, step
from tests.simulation.generated.steps import edits, zones
from tests.simulation.generated.steps.tenants import attack_zone
from tests.simulation.site import FOREIGN, PLATFORM, Site, manifest, provider_ref

_DURING_A_MOVE: Final = frozenset({"moving", "moving in place", "move finishing"})


def _destinations(run: Run, zone: Zone) -> list[Place]:
    places = [zone.place] if zone.place.group is not None else [PUBLIC]
    # Other providers have neither our keys nor aliases. A signed child's class names its parent's servers.
    family = (zone, *run.model.children_of(zone))
    needs_its_place = any("signed" in each.features for each in family) or "alias" in zone.features
    if needs_its_place:
        return [each for each in places if each == zone.place]
    if zone.place == PUBLIC and "rfc2136" in run.cluster.backends:
        places.append(Place("rfc2136"))
    return places


def _can_move(run: Run, zone: Zone) -> bool:
    is_plain = (
        zone.included is None and zone is not run.model.reverse and not zone.features & {"secondary", "converted"}
    )
    is_ours = zone.namespace == PLATFORM and zone.place.provider != "external"
    return is_plain and is_ours and "move" not in zone.features and bool(_destinations(run, zone))


@step(3.5, "zone move")
def start_move(run: Run, dice: Dice) -> None:
    zone = dice.pick("zone", (each for each in run.open_zones if _can_move(run, each)))
    place = dice.pick("place", _destinations(run, zone))
    cluster, class_name = run.cluster, f"next-{zone}"
    if backend := cluster.backends.get(place.provider):
        backend.prepare_zone(zone.domain)
    run.retry(partial(cluster.apply, zone_class(cluster, zone, run.installation.dice, class_name, place)))
    zones.set_foreign_record(run, zone)  # The command rightly refuses to leave it behind.
    zone.features.add("move")
    zone.events.add("moving")
    if place == zone.place:
        zone.events.add("moving in place")
    if place == PUBLIC and zone.place != PUBLIC and not zone.has_pointers.target:
        zone.has_pointers.turn(None)  # With `all`, the reverse zone selects the new Zone.
    before = {each["metadata"]["name"] for each in cluster.list(ZONES)}
    interruption = edits.draw_interruption(run, dice, edits.editable(run, [zone]), 2)
    options = ("--zone-class", f"{PLATFORM}/{class_name}", "--yes")

    def successors() -> list[str]:
        return sorted({each["metadata"]["name"] for each in cluster.list(ZONES)} - before)

    if not run.insist(zone, "zone move", *options, interruption=interruption, is_done=lambda: bool(successors())):
        return
    (name,) = successors()
    run.moves[zone] = Zone(name, zone.domain, zone.namespace, place)
    if "tenants" in zone.features and dice.chance("attack", 0.3):
        attack_zone(run, dice, zone)
    _copy_tenants_records(run, zone)


def _copy_tenants_records(run: Run, zone: Zone) -> None:
    """Tenants add a copy of each RecordSet that they wrote, with the new `zoneRef` and `provider`."""
    successor = run.moves[zone]
    wanted = {(each.author, each.label, each.type) for each in zone.records.values() if each.writer == "manifest"}
    for each in run.cluster.list(RECORD_SETS):
        metadata, spec = each["metadata"], each["spec"]
        is_wanted = (
            metadata["namespace"],
            spec["name"],
            spec["type"],
        ) in wanted and "deletionTimestamp" not in metadata
        if is_wanted and spec["zoneRef"]["name"] == zone.name and metadata["namespace"] != zone.namespace:
            zone_ref = {"namespace": successor.namespace, "name": successor.name}
            copy = spec | {"zoneRef": zone_ref, "provider": provider_ref(successor.place.provider)}
            name = f"{metadata['name']}-copy"
            run.retry(partial(run.cluster.apply, manifest("RecordSet", metadata["namespace"], name, copy)))


@step(9, "zone move")
def end_move(run: Run, dice: Dice) -> None:
    end(run, dice, dice.pick("zone", (each for each in run.moves if each.is_open)))


def end(run: Run, dice: Dice, zone: Zone) -> None:
    """Finish a move, or cancel it. The command may refuse to finish, but then it must be able to cancel."""
    run.settle()
    if dice.chance("finish", 0.85) and _finish(run, dice, zone):
        return
    successor = run.moves[zone]
    interruption = edits.draw_interruption(run, dice.about("cancel"), edits.editable(run, [zone]), 6)
    options = ["--cancel", "--force", "--yes"]
    if successor.place != zone.place:
        options.append("--delete-records")
    if run.insist(zone, "zone move", *options, interruption=interruption, is_done=lambda: not run.stored(successor)):
        del run.moves[zone]
        if zone.has_pointers.target is None:
            zone.has_pointers.turn(False)
        run.settle()
        zone.events -= _DURING_A_MOVE


def _finish(run: Run, dice: Dice, zone: Zone) -> bool:
    """Return False if the command has refused before it changed anything."""
    successor, old = run.moves[zone], replace(zone)
    options = ["--finish", "--yes", "--timeout", "5m"]
    if run.zone_command(old, "zone move", *options, "--dry-run").code != 0:
        # With other tenants' records, `--force` is documented to take them over.
        has_guests = any(each.author != zone.namespace for each in zone.records.values())
        options.append("--force")
        if has_guests:
            return False
    _expect_new_place(run, zone, successor.place)
    interruption = edits.draw_interruption(run, dice, edits.editable(run, [zone]), 20)
    result = run.zone_command(old, "zone move", *options, interruption=interruption)
    if result.code != 0:
        run.calm_down()
        run.confirm_blocked_changes()
        result = run.zone_command(old if run.stored(old) else successor, "zone move", *options)
    del run.moves[zone]
    zone.name = successor.name
    zone.leaving = None
    zone.events.add("moved")
    if result.code != 0 and "is not being moved" not in result.stderr:
        run.abandon(zone, "command_can_be_repeated", "zone move", " ".join(result.stderr.split())[-700:])
        return True
    run.monitors.watch(Site.of(run.view(zone)))
    _clean_up(run, dice, zone, old)
    run.settle()
    zone.events -= _DURING_A_MOVE
    return True


def _expect_new_place(run: Run, zone: Zone, place: Place) -> None:
    """The registrar now has the new name servers, so clients get their answers."""
    zone.events.add("move finishing")
    for key, record in list(zone.records.items()):
        if record.writer in ("class", "foreign"):  # They have no RecordSet, and stay behind.
            del zone.records[key]
            zone.refused.discard(key)
    edits.allow_unchecked_addresses(zone)
    if place != zone.place:
        zone.has_pointers.turn(None)
        zone.features.add(place.provider)
    zone.leaving = zone.place
    zone.place = place


def _clean_up(run: Run, dice: Dice, zone: Zone, old: Zone) -> None:
    """Tenants remove their old manifests, keys make room for new ones, and the forward zone is selected again."""
    for each in run.cluster.list(UPDATE_KEYS):
        if each["spec"]["zoneRef"]["name"] == old.name:
            run.retry(partial(run.cluster.delete, each))
    for each in run.cluster.list(RECORD_SETS):
        spec = each["spec"]
        is_attack = (spec["name"], spec["type"]) in zone.refused or spec["name"] == FOREIGN
        if spec["zoneRef"]["name"] == old.name and each["metadata"]["namespace"] != zone.namespace and not is_attack:
            run.retry(partial(run.cluster.delete, each))
    reverse = run.model.reverse
    if reverse is None or not reverse.is_open:
        return
    is_named = "named" in reverse.features
    candidates = [each for each in run.model.zones if can_have_pointers(run.model, each, is_named=is_named)]
    selected = candidates
    if is_named:
        # A zone that is still moving has two Zones, and so cannot be named.
        resting = [each for each in candidates if each.is_open and each not in run.moves]
        selected = [each for each in resting if each.has_pointers.target is not False]
    zones.apply_reverse_selection(run, dice.about("reverse"), selected)
