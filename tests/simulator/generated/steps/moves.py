"""Moving a zone, by command or by manifest. Other steps happen while both places answer."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from typing import Final

from tests.simulator.cluster import Object
from tests.simulator.generated.dice import Dice
from tests.simulator.generated.installation import INTERNAL, PUBLIC, zone_class
from tests.simulator.generated.model import Move, Place, Record, Zone
from tests.simulator.generated.reachability import CLOUDS, PRIVATE_NETWORK
from tests.simulator.generated.run import CONVERGENCE_S, Run, step
from tests.simulator.generated.steps import disruptions, edits, tenants, zones
from tests.simulator.site import PLATFORM, TTL, provider_ref

_CREATE_ZONES: Final = ("route53", "cloudflare")
"""The other providers adopt an existing zone, which only the namespace of their class may do."""
_LOOK_ALIKE: Final = frozenset({"rfc2136", "webhook", "external"})
"""These fakes have the same NS records, so the product rightly suspects that they are one server."""
_PHASES: Final = {"Prepare": "Ready", "Finish": "Finished", "Cancel": "Cancelled"}


def _destinations(run: Run, zone: Zone) -> Iterator[Place]:
    yield zone.place
    # Other providers have neither our keys nor aliases. A signed child's class names its parent's servers.
    is_signed = any("signed" in each.features for each in (zone, *run.model.children_of(zone.included or zone)))
    has_alias = "alias" in (zone.included or zone).features
    if is_signed or has_alias or "wildcard" in zone.features or _meets_relative(run, zone, zone.place):
        return
    if _lacks_delegation(run, zone):
        return
    hosted = PUBLIC if zone.included is None else INTERNAL
    for place in (hosted, *map(Place, run.cluster.backends)):
        if place == zone.place or not _keeps_delegations(run, zone, place) or _joins_leaving_zone(run, zone, place):
            continue
        if place == hosted or _can_use_provider(run, zone, place):
            yield place


def _keeps_delegations(run: Run, zone: Zone, place: Place) -> bool:
    """Return whether the same parents delegate to the same children after a move. Otherwise the field must change first."""
    if zone.reachable_from == PRIVATE_NETWORK and place.provider in CLOUDS:
        return False
    children = [each for each in run.model.children_of(zone.included or zone) if each.exists.target]
    pairs = [(zone, parent) for parent in run.model.parents_of(zone)] + [(child, zone) for child in children]
    for child, parent in pairs:
        if child.reachable_from != PRIVATE_NETWORK:
            continue
        if child.move is not None or parent.move is not None:  # The result would depend on which move ends first.
            return False
        moved = replace(zone, place=place)
        stays_out_afterwards = moved.stays_out_of(parent) if child is zone else child.stays_out_of(moved)
        if stays_out_afterwards != child.stays_out_of(parent):
            return False
    return True


def _lacks_delegation(run: Run, zone: Zone) -> bool:
    """Return whether a zone or its child resolves only because both are on the same name servers, so they must not part."""
    for child in (zone, *run.model.children_of(zone)):
        are_together = child.parent is not None and child.may_be_at(PUBLIC) and child.parent.may_be_at(PUBLIC)
        if are_together and child.exists.target and not child.is_delegated.target:
            return True
    return False


def _joins_leaving_zone(run: Run, zone: Zone, place: Place) -> bool:
    """Return whether a zone would join a relative that is moving away from the name servers, without a delegation.

    The child would then resolve only because both are on those servers, so the relative's move could not finish.
    """
    pairs = [(zone, zone.parent), *((child, child) for child in run.model.children_of(zone))]
    for child, relative in pairs:
        is_leaving = relative is not None and relative.move is not None and relative.move.origin == place
        if is_leaving and child.exists.target and not child.is_delegated.target:
            return True
    return False


def _can_use_provider(run: Run, zone: Zone, place: Place) -> bool:
    provider = place.provider
    # Each backend has one zone for a domain.
    is_taken = any(provider in each.features for each in run.model.views_of(zone) if each is not zone)
    if is_taken or f"records kept at {place}" in zone.events or _meets_relative(run, zone, place):
        return False
    if provider == "external":  # Its operator enters only simple records.
        return provider in zone.features
    if zone is run.model.reverse:
        return provider in ("rfc2136", "route53")
    return zone.namespace == PLATFORM or provider in _CREATE_ZONES


def _meets_relative(run: Run, zone: Zone, place: Place) -> bool:
    """Return whether a parent and its child meet at a provider that does not keep them apart during a move."""
    parents = run.model.views_of(zone.parent) if zone.parent is not None else []
    relatives = (*parents, *run.model.children_of(zone.included or zone))
    return place.provider in _LOOK_ALIKE and any(each.features & _LOOK_ALIKE for each in relatives)


def _can_move(zone: Zone) -> bool:
    is_frozen = zone.namespace != PLATFORM and zone.parent is not None and "revoked" in zone.parent.events
    return zone.move is None and not is_frozen and not zone.features & {"secondary", "converted"}


@step(9, "zone move")
def start_move(run: Run, dice: Dice) -> None:
    # Many zones can only change their class, which has few steps.
    movable = {each: len(list(_destinations(run, each))) ** 2 for each in run.open_zones if _can_move(each)}
    zone = dice.pick_weighted("zone", movable)
    place = dice.pick_weighted("place", {each: 1 if each == zone.place else 4 for each in _destinations(run, zone)})
    run.note(f"  move {zone} from {zone.place} to {place}")
    finished = [each for each in _entries(run, zone) if each.get("step") == "Finish"]
    move = Move(zone.place, place, f"{zone}-{run.step_number}")
    _prepare_destination(run, zone, move)
    zone.move = move
    run.model.expect_reachability()
    zone.features.add("move")
    entry = {"zoneClassRef": {"namespace": PLATFORM, "name": move.class_name}, "provider": provider_ref(place.provider)}
    if _request(run, dice, zone, [*finished, entry | {"step": "Prepare"}]):
        move.second = place
        zone.features.add(place.provider)
        run.checker.check_everything()


def _prepare_destination(run: Run, zone: Zone, move: Move) -> None:
    cluster, place = run.cluster, move.destination
    manifest = zone_class(cluster, replace(zone, place=place), run.installation.dice, move.class_name, place)
    if place != zone.place:
        zones.set_foreign_record(run, zone)  # It would rightly keep the provider from deleting the zone.
        edits.allow_unchecked_addresses(zone)
        if place.group is None:
            cluster.backends[place.provider].prepare_zone(zone.domain)
    elif "signed" in zone.features:  # Earlier steps may have changed the policy.
        manifest["spec"]["parameters"]["dnssec"] = zones.stored_class(run, zone)["spec"]["parameters"]["dnssec"]
        # A move is refused if it would change the algorithm, and a requested change may not have begun.
        manifest["spec"]["parameters"]["dnssec"].pop("algorithm", None)
    run.retry(partial(cluster.apply, manifest))


@step(12, "zone move")
def end_move(run: Run, dice: Dice) -> None:
    end(run, dice, dice.pick("zone", (each for each in run.moves if each.is_open)))


def end(run: Run, dice: Dice, zone: Zone) -> None:
    """Finish a move, or cancel it."""
    move = zone.move
    assert move is not None
    finishes = dice.chance("finish", 0.8)
    given_up = move.origin if finishes else move.destination
    *earlier, entry = _entries(run, zone)
    entry["step"] = "Finish" if finishes else "Cancel"
    if move.origin != move.destination and given_up.provider != "external":
        look_alike = {move.origin.provider, move.destination.provider} <= _LOOK_ALIKE
        if dice.chance("delete records", 0.8) and not look_alike:
            entry["deleteRecords"] = True
        else:
            zone.events.add(f"records kept at {given_up}")
    move.second = None
    if finishes:
        _expect_switch(run, zone, move)
    move.is_cancelled = not finishes
    run.model.expect_reachability()
    if not _request(run, dice, zone, [*earlier, entry]):
        return
    if finishes and zone.place == PUBLIC:
        server = zone.add(Record(zone, f"ns-{move.class_name}", zone.namespace, "class"))
        server.history.declare(frozenset(zone.server_addresses))
    run.settle()
    zone.move = None
    run.checker.forget_place(zone, given_up)


def _expect_switch(run: Run, zone: Zone, move: Move) -> None:
    """The registrar has the new name servers. An automatic delegation to the old ones stays in caches for its TTL."""
    for key, record in list(zone.records.items()):
        is_left_behind = record.writer == "foreign" and move.origin != move.destination
        if record.writer == "class" or is_left_behind:
            del zone.records[key]
            zone.refused.discard(key)
    is_delegated = any(each.exists.target and zone.is_delegated_in(each) for each in run.model.parents_of(zone))
    is_changing = any(each.is_changing for each in (zone.is_delegated, *zone.is_let_in.values()))
    if is_delegated and not is_changing:
        move.second = move.origin
        run.cluster.user.loop.call_later(TTL, setattr, move, "second", None)
    zone.place = move.destination
    if PUBLIC in (move.origin, move.destination):
        zone.events.add("was hosted")
    if zone.place == PUBLIC and not zone.has_pointers.target:
        zones.expect_pointers(run, zone)


def _entries(run: Run, zone: Zone) -> list[Object]:
    return list((run.stored(zone) or {})["spec"].get("moves", ()))


def _request(run: Run, dice: Dice, zone: Zone, entries: list[Object]) -> bool:
    """Ask for the last of the `entries` amid faults, edits and attacks. Return whether it has been carried out."""
    if dice.chance("kill", 0.4):
        disruptions.kill_component(run, dice, max_writes=40)
    records = edits.editable(run, run.model.views_of(zone))
    # The command rightly refuses to finish until the operator's latest change has been seen.
    waits_for_operator = zone.move is not None and zone.move.destination.provider == "external"
    if dice.chance("command", 0.5) and not waits_for_operator:
        interruption = edits.draw_interruption(run, dice, records, 2)
        if not run.insist(zone, "zone move", *_options(entries[-1]), interruption=interruption):
            return False
    else:
        run.note(f"  set the last move of {zone} to {entries[-1]}")
        run.retry(partial(run.cluster.patch, run.view(zone).zone(), {"spec": {"moves": entries}}))
    for number in range(2 if records else 0):
        run.world.sleep(dice.about(number).pick("pause", (0.0, 0.02, 0.1, 1.0)))
        edits.edit(run, dice.about(number), records)
    if "tenants" in zone.features and dice.chance("attack", 0.5):
        tenants.attack_zone(run, dice, zone)
    return _wait_for_phase(run, zone, _PHASES[entries[-1]["step"]])


def _options(entry: Object) -> list[str]:
    options = ["--yes", "--timeout", "15m"]
    if entry["step"] == "Prepare":
        return [*options, "--zone-class", f"{PLATFORM}/{entry['zoneClassRef']['name']}"]
    if entry.get("deleteRecords"):
        options.append("--delete-records")
    return [*options, f"--{entry['step'].lower()}"]


def _wait_for_phase(run: Run, zone: Zone, phase: str) -> bool:
    def status() -> Object:
        stored = run.stored(zone) or {}
        is_current = stored["status"].get("observedGeneration") == stored["metadata"]["generation"]
        return dict(stored["status"].get("move", {})) if is_current else {}

    run.world.sleep(2.0)
    run.calm_down()
    deadline = run.world.now + CONVERGENCE_S
    while status().get("phase") != phase:
        if run.world.now > deadline:
            run.abandon(zone, "everything_converges", "move", f"the phase is not {phase}: {status()}")
            return False
        run.confirm_blocked_changes()
        run.world.sleep(2.0)
    return True
