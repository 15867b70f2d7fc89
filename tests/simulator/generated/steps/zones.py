"""The life of a zone, and the settings that connect it to others."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Final

from controllers.api.group import ZONE_CLASSES
from dns_api.operations.backup.zone_backup import backup_name
from dns_api.operations.read.objects import StoredZone
from tests.simulator.cluster import Object
from tests.simulator.generated.checks import REGISTRY
from tests.simulator.generated.dice import Dice
from tests.simulator.generated.findings import Finding
from tests.simulator.generated.installation import (
    INTERNAL,
    PUBLIC,
    asks_for_delegation_at_first,
    breaks_chain_of_trust,
    can_declare_reachability,
    can_have_pointers,
    zone_class,
    zone_manifest,
)
from tests.simulator.generated.model import ABSENT, Record, Switch, Zone
from tests.simulator.generated.reachability import CLOUDS, INTERNET, PRIVATE_NETWORK
from tests.simulator.generated.run import Run, step
from tests.simulator.generated.steps import edits
from tests.simulator.generated.steps.operations import restore
from tests.simulator.generated.steps.tenants import attack_zone, withdraw_attacks
from tests.simulator.paths import SecondaryPath
from tests.simulator.site import FOREIGN, FOREIGN_ADDRESS, HOSTED, PLATFORM, TTL, Site, active_class_name

_REACHABLE_FROM: Final = {INTERNET: "internet", PRIVATE_NETWORK: "private-network", None: "default"}
"""The argument of `--reachable-from` for each value of the field."""
_FOLLOW_S: Final = 45.0
"""The time in which a parent that still follows a source would get its new address."""

# Creation


def prepare(run: Run, zone: Zone) -> None:
    """Create what must exist before the Zone does, and tell the model that it is coming."""
    cluster = run.cluster
    if backend := cluster.backends.get(zone.place.provider):
        backend.prepare_zone(zone.domain)
    if "secondary" in zone.features:
        cluster.primary.add_zone(zone.domain, SecondaryPath.ZONE_TEXT)
    elif zone.place == PUBLIC:
        server = zone.add(Record(zone, run.view(zone).name_server, zone.namespace, "class"))
        server.history.declare(frozenset(zone.server_addresses))
        if zone.parent is None and zone.domain.endswith(REGISTRY):
            cluster.primary.set_records(REGISTRY, zone.domain, "NS", TTL, f"{server.name}.")
    run.retry(partial(cluster.apply, zone_class(cluster, zone, run.installation.dice, zone.name, zone.place)))
    zone.is_delegated.turn(asks_for_delegation_at_first(zone))
    run.model.expect_reachability()
    zone.exists.turn(True)
    zone.is_including.turn(zone.included is not None)
    expect_pointers(run, zone)


def expect_pointers(run: Run, zone: Zone) -> None:
    """A reverse zone that selects all forward zones also takes new ones."""
    reverse = run.model.reverse
    if reverse is not None and "named" not in reverse.features and reverse.exists.target:
        zone.has_pointers.turn(can_have_pointers(run.model, zone, is_named=False))


def fill(run: Run, dice: Dice, zone: Zone) -> None:
    """Publish the first records of a zone that is live."""
    zone.is_open = True
    if "secondary" not in zone.features:
        run.monitors.watch(Site.of(run.view(zone)))
    for record in zone.records.values():
        edits.publish_first_value(run, dice.about(record), record)
    zone.shows_hidden.turn(False)
    edits.allow_unchecked_addresses(zone)
    set_foreign_record(run, zone, FOREIGN_ADDRESS)


def set_foreign_record(run: Run, zone: Zone, *addresses: str) -> None:
    record = zone.records.get((FOREIGN, "A"))
    # A refused request for the name would rightly succeed once the record is gone.
    if record is not None and not addresses and (FOREIGN, "A") in zone.refused:
        withdraw_attacks(run, zone)
        run.settle()
    if record is not None and record.history.latest != frozenset(addresses):
        record.history.declare(frozenset(addresses))
        run.cluster.backends[zone.place.provider].set_addresses(zone.domain, record.name, *addresses)


@step(7, "zone create")
def create_zone(run: Run, dice: Dice) -> None:
    _create_one_of(run, dice, [each for each in run.installation.later if "home" not in each.features])


@step(12, "zone create")
def create_child_at_home(run: Run, dice: Dice) -> None:
    _create_one_of(run, dice, [each for each in run.installation.later if "home" in each.features])


def _create_one_of(run: Run, dice: Dice, zones: list[Zone]) -> None:
    waiting = [each for each in zones if "created" not in each.events]
    zone = dice.pick("zone", (each for each in waiting if all(map(_is_at_rest(run), _needed_by(zone=each)))))
    zone.events.add("created")
    covered = zone.parent.records.get(("db.lab", "A")) if zone.parent is not None else None
    if covered is not None:
        run.settle()
    # With a command, the manifest that follows could not take back a delegation that the command has asked for.
    prefers_command = run.compares_previews or dice.chance("command", 0.7)
    uses_command = prefers_command and "undelegated" not in zone.features
    options = _choose_reachability(dice, zone) if uses_command else []
    source = _publish_in_parent(run, dice, zone)
    prepare(run, zone)
    manifest = zone_manifest(run.cluster, zone)
    if covered is not None:
        if not uses_command:  # The parent must go on answering for as long as the child lacks the name.
            run.cluster.apply(manifest)
            run.world.sleep(30.0)
        covered.is_abandoned = (
            True  # The model cannot follow a name into another zone. tests/simulation/test_split.py does.
        )
    if uses_command:
        arguments = ["--name", zone.name, "--zone-class", f"{PLATFORM}/{zone.name}", "-n", zone.namespace, "--yes"]
        interruption = edits.draw_interruption(run, dice, edits.editable(run, _needed_by(zone)), 2)
        result = run.command("zone", "create", zone.domain, *arguments, *options, zone=zone, interruption=interruption)
        if result.code == 0:
            _check_stored_reachability(run, zone, "zone create")
            run.expect_done("zone create", [each for each in run.probes_of(zone) if each.kind == "record"])
    run.calm_down()
    if stored := run.stored(zone):
        manifest["spec"]["zoneClassRef"] = stored["spec"][
            "zoneClassRef"
        ]  # It is immutable, and the command has its own form.
    run.cluster.apply(manifest)
    if covered is not None:
        edits.send(run, dice, covered, ABSENT)
    if source is not None:
        _readdress_in_child(run, dice, source, zone)
    run.settle()
    fill(run, dice, zone)


def _choose_reachability(dice: Dice, zone: Zone) -> list[str]:
    """Return the options of `zone create` that say who reaches a zone, and tell the model what the command will store."""
    if zone.reachable_from is not None:
        # A parent about which nothing is known gets private glue only on request.
        is_unknown = zone.parent is not None and zone.parent.reachability is None
        return ["--reachable-from", _REACHABLE_FROM[zone.reachable_from], *["--delegate"] * is_unknown]
    if zone.parent is None:
        return []
    if zone.place.provider == "rfc2136":  # The command cannot know the addresses of such a server.
        return ["--delegate"]
    if zone.reachability != PRIVATE_NETWORK:
        return []
    # The name servers have private addresses. Without an option, the command declares such a child private.
    # It makes an exception if a public parent lists the same name servers, but each class of a run has names of its own.
    is_delegation_needed = breaks_chain_of_trust(zone)
    if is_delegation_needed or dice.chance("delegate", 0.25):
        return ["--delegate"]
    zone.reachable_from = PRIVATE_NETWORK
    return []


def _check_stored_reachability(run: Run, zone: Zone, command: str) -> None:
    stored = (run.stored(zone) or {})["spec"].get("reachableFrom")
    if stored != zone.reachable_from:
        message = f"`{command}` has stored {stored}, and not {zone.reachable_from}"
        run.report(Finding("command_does_what_it_says", f"reachableFrom of {zone}", message, (zone,), command))


def _publish_in_parent(run: Run, dice: Dice, child: Zone) -> Record | None:
    """If a new child will stay out of its parent, first let the parent publish an Ingress below the child's domain."""
    parent = child.parent
    if parent is None or "home" not in child.features:
        return None
    future = replace(child, is_delegated=Switch(asks_for_delegation_at_first(child)))
    # A parent that is public only by default freezes nothing. tests/simulation/test_public_defaults.py covers that.
    if not future.stays_out_of(parent) or parent.is_public_by_default:
        return None
    record = parent.add(Record(parent, "tv.home", PLATFORM, "ingress"))
    edits.write(run, dice, record, edits.new_answer(run, record))
    run.settle()
    record.is_admitted.turn(None)  # The name is frozen until the next confirmation, and is then deleted.
    return record


def _readdress_in_child(run: Run, dice: Dice, source: Record, child: Zone) -> None:
    """Give the Ingress a new address. The child must get it, and the parent must keep the old address or have none."""
    moved = Record(child, "tv", PLATFORM, "ingress")
    run.view(child).wait_for(moved.label, *source.history.latest)
    run.world.sleep(2.0)  # The watch of the Zones can lag behind that of the Ingresses.
    answer = edits.new_answer(run, moved)
    edits.send(run, dice, source, answer)
    run.view(child).wait_for(moved.label, *answer)
    run.world.sleep(_FOLLOW_S + run.world.propagation_s)
    edits.send(run, dice, source, ABSENT)
    source.is_admitted.turn(False)
    run.settle()
    del source.zone.records[source.label, source.type]


def _needed_by(zone: Zone) -> list[Zone]:
    return [each for each in (zone.parent, zone.included) if each is not None]


def _is_at_rest(run: Run) -> Callable[[Zone], bool]:
    return lambda zone: zone.is_open and zone not in run.moves and "revoked" not in zone.events


# Deletion


@step(3, "zone delete", "zone undelete", "restore")
def delete_zone(run: Run, dice: Dice) -> None:
    """Delete a zone, and usually get it back at once. If the command dies, its user can also change their mind."""
    zone = dice.pick("zone", (each for each in run.open_zones if _can_be_deleted(run, each)))
    run.settle()
    for record in zone.records.values():
        if record.writer in edits.SOURCE_WRITERS:  # The model does not know when their records return.
            edits.write(run, dice, record, ABSENT)
    if zone.place.provider in ("route53", "cloudflare"):
        set_foreign_record(run, zone)  # It would rightly block the deletion of the zone at the provider.
    run.settle()
    others = edits.editable(run, (each for each in run.model.zones if each is not zone))
    backup = run.cluster.folder / "dns-api/backups" / backup_name(StoredZone.parse(run.stored(zone) or {}))
    zone.is_open = False
    zone.features.add("delete")
    zone.events.add("deleted")
    zone.exists.turn(False)
    zone.shows_hidden.turn(None)
    for view in _including(run, zone):
        view.is_including.turn(None)  # Its copies stay if the Zone goes before they do.
    interruption = edits.draw_interruption(run, dice, others, 16)
    options = ("--with-records", "--force", "--timeout", "10m")
    if interruption is not None and interruption.action is None and dice.chance("change of mind", 0.5):
        run.zone_command(zone, "zone delete", *options, interruption=interruption)
    elif run.insist(zone, "zone delete", *options, interruption=interruption, is_done=lambda: not run.stored(zone)):
        run.expect_done("zone delete", run.probes_of(zone))
        run.settle()
        if dice.chance("for good", 0.2):
            return
    else:
        return
    _bring_back(run, dice.about("undelete"), zone, backup)


def _can_be_deleted(run: Run, zone: Zone) -> bool:
    has_children = any(each.exists.target for view in run.model.views_of(zone) for each in run.model.children_of(view))
    is_moving = any(each in run.moves for each in (*run.model.views_of(zone), *_needed_by(zone)))
    # What is frozen cannot be created again.
    is_restricted = any("revoked" in each.events for each in (zone, *_needed_by(zone)))
    if "renumbered" in zone.events:  # The model does not know that the addresses of the class return meanwhile.
        return False
    is_ours = zone.place.provider != "external" and "secondary" not in zone.features
    has_children = has_children or "child waiting" in zone.events
    return is_ours and not has_children and not is_moving and not is_restricted


def _including(run: Run, zone: Zone) -> list[Zone]:
    return [each for each in run.model.zones if each.included is zone and each.is_including.target is not False]


def _bring_back(run: Run, dice: Dice, zone: Zone, backup: Path) -> None:
    if "tenants" in zone.features and dice.chance("attack", 0.4):
        attack_zone(run, dice, zone)
        run.world.sleep(2.0)
    zone.exists.turn(True)
    zone.shows_hidden.turn(False)
    edits.allow_unchecked_addresses(zone)
    for view in _including(run, zone):
        view.is_including.turn(True)
    is_terminating = "deletionTimestamp" in (run.stored(zone) or {}).get("metadata", {})
    # A cancellation alone leaves the names that are already deleted to whoever waits for them.
    was_attacked = any(attacked is zone for attacked, _ in run.attacks)
    if is_terminating and not was_attacked and dice.chance("cancel first", 0.5):
        # The restore below finishes an interrupted cancellation too.
        run.zone_command(zone, "zone undelete", interruption=edits.draw_interruption(run, dice.about("cancel"), [], 6))
    # Without a backup, the command was killed before it changed anything.
    if not backup.exists() or restore(run, dice, zone, backup):
        run.settle()
        zone.is_open = not zone.is_abandoned


# Settings


def _change_setting(run: Run, dice: Dice, zone: Zone, command: str, *arguments: str) -> bool:
    records = edits.editable(run, [zone, *_needed_by(zone)])
    return run.insist(zone, command, *arguments, interruption=edits.draw_interruption(run, dice, records, 2))


@step(1.5, "zone include")
def switch_include(run: Run, dice: Dice) -> None:
    # The included Zone's grants are the view's consent to a tenant's child.
    views = [each for each in run.open_zones if each.included and not _has_tenants_child(run, each.included)]
    view = dice.pick("view", (each for each in views if all(map(_is_at_rest(run), run.model.views_of(each)))))
    assert view.included is not None
    is_wanted = not view.is_including.target
    view.is_including.turn(is_wanted)
    arguments = [view.included.name if is_wanted else "none", "--force"]
    # A view that has moved to a provider may be public. The command then asks before it includes a Zone that is not.
    if (
        is_wanted
        and view.place.provider != HOSTED
        and (view.included.reachability != INTERNET or view.included.is_public_by_default)
    ):
        arguments.append("--yes")
    _change_setting(run, dice, view, "zone include", *arguments)


def _has_tenants_child(run: Run, zone: Zone) -> bool:
    return any(each.namespace != zone.namespace for each in run.model.children_of(zone))


@step(1, "zone sources")
def switch_address_filter(run: Run, dice: Dice) -> None:
    """Keep the address of one source out of a zone, or let it in again."""
    records = [each for each in edits.editable(run) if each.writer in edits.SOURCE_WRITERS]
    record = dice.pick("record", records)
    run.settle()
    for address in record.history.latest:
        record.is_admitted.turn(False)
        if _change_setting(run, dice, record.zone, "zone sources", "--exclude-network", address, "--force", "--yes"):
            run.settle()
            record.is_admitted.turn(True)
            _change_setting(
                run, dice.about("undo"), record.zone, "zone sources", "--exclude-network", "none", "--force"
            )


@step(1, "zone set")
def switch_delegation(run: Run, dice: Dice) -> None:
    children = [each for each in run.open_zones if each.parent is not None]
    unsigned = [each for each in children if not _needs_to_ask(each)]
    resting = [each for each in unsigned if all(map(_is_at_rest(run), (each, *_needed_by(each))))]
    child = dice.pick("child", (each for each in resting if each.is_delegated.target or not _is_declared_out(each)))
    is_wanted = not child.is_delegated.target
    child.is_delegated.turn(is_wanted)
    run.model.expect_reachability()
    _change_setting(run, dice, child, "zone set", "--delegate" if is_wanted else "--no-delegate", "--yes", "--force")


def _needs_to_ask(child: Zone) -> bool:
    """Return whether validation fails unless a child asks for a delegation.

    A signed child would lose its DS record. A signed parent would deny the child, except on the child's own name servers.
    """
    apart = (each for each in _needed_by(child) if each.place != PUBLIC or child.place != PUBLIC)
    return any("signed" in each.features for each in (child, *apart))


def _is_declared_out(child: Zone) -> bool:
    """Return whether a child's own field keeps it out of its parent. `--delegate` may then clear the field."""
    return child.parent is not None and child.reachable_from == PRIVATE_NETWORK and child.stays_out_of(child.parent)


@step(5, "zone set")
def change_reachability(run: Run, dice: Dice) -> None:
    """Set or remove `spec.reachableFrom`. That can add or remove the delegation of the zone, or those of its children."""
    declarable = [each for each in run.open_zones if can_declare_reachability(run.model, each)]
    resting = [each for each in declarable if all(map(_is_at_rest(run), _family_of(run, each)))]
    zone = dice.pick_weighted("zone", {each: 1 if each.parent is None else 3 for each in resting})
    value = dice.pick("value", (each for each in _REACHABLE_FROM if _can_declare(run, zone, each)))
    zone.reachable_from = value
    run.model.expect_reachability()
    uses_command = run.compares_previews or dice.chance("command", 0.6)
    if not uses_command:
        run.note(f"  set reachableFrom of {zone} to {value}")
        run.retry(partial(run.cluster.patch, run.view(zone).zone(), {"spec": {"reachableFrom": value}}))
    elif _change_setting(run, dice, zone, "zone set", "--reachable-from", _REACHABLE_FROM[value], "--yes", "--force"):
        _check_stored_reachability(run, zone, "zone set")


def _family_of(run: Run, zone: Zone) -> list[Zone]:
    relatives = (*run.model.parents_of(zone), *run.model.children_of(zone))
    return [zone, *(each for each in relatives if each.exists.target)]


def _can_declare(run: Run, zone: Zone, value: str | None) -> bool:
    if value == zone.reachable_from:
        return False
    is_named_by_reverse_zone = zone.has_pointers.target and zone.place != PUBLIC
    if value == PRIVATE_NETWORK and (zone.place.provider in CLOUDS or is_named_by_reverse_zone):
        return False
    changed = replace(zone, reachable_from=value)
    children = [replace(each, parent=changed) for each in run.model.children_of(zone)]
    # A child that a later step creates will ask for a delegation, so that only its own field can make it private.
    affected = [each for each in (changed, *children) if each.reachable_from == PRIVATE_NETWORK]
    return not any(map(breaks_chain_of_trust, affected))


@step(1.5, "zone set")
def select_forward_zones(run: Run, dice: Dice) -> None:
    reverse = dice.pick("zone", (each for each in run.open_zones if each is run.model.reverse))
    reverse.features.discard("named")
    if dice.chance("named", 0.6):
        reverse.features.add("named")
    apply_reverse_selection(run, dice, draw_forward_zones(run, dice))


def draw_forward_zones(run: Run, dice: Dice) -> list[Zone]:
    assert run.model.reverse is not None
    is_named = "named" in run.model.reverse.features
    zones = [each for each in run.model.zones if can_have_pointers(run.model, each, is_named=is_named)]
    if is_named:
        return [each for each in zones if each.is_open and dice.chance(f"select {each}", 0.8)]
    return zones


def apply_reverse_selection(run: Run, dice: Dice, selected: list[Zone]) -> None:
    reverse = run.model.reverse
    assert reverse is not None
    for zone in run.model.zones:
        if zone.has_pointers.target != (zone in selected):
            zone.has_pointers.turn(zone in selected)
    for zone in selected:
        zone.features.add("reverse")
    words = ["all"]
    if "named" in reverse.features:
        words = [f"{each.namespace}/{each.name}" for each in selected] or ["none"]
    options = [part for word in words for part in ("--reverse-from", word)]
    _change_setting(run, dice, reverse, "zone set", *options, "--yes", "--force")


def stored_class(run: Run, zone: Zone) -> Object:
    stored = run.stored(zone)
    assert stored is not None
    found = run.cluster.find(ZONE_CLASSES, namespace=PLATFORM, name=active_class_name(stored))
    assert found is not None
    return found | {"metadata": {"namespace": PLATFORM, "name": found["metadata"]["name"]}}


@step(1)
def create_class_again_in_public(run: Run, dice: Dice) -> None:
    """An internal view must stay where it is when its class loses its server group."""
    view = dice.pick("view", (each for each in run.open_zones if each.place == INTERNAL and each.move is None))
    run.calm_down()
    original = stored_class(run, view)
    original.pop("status", None)
    parameters = {name: value for name, value in original["spec"]["parameters"].items() if name != "serverGroup"}
    for manifest in (original | {"spec": original["spec"] | {"parameters": parameters}}, original):
        run.cluster.delete(original)
        run.world.poll_until(lambda: run.cluster.get(original) is None, "the class to go")
        run.cluster.apply(manifest)
        run.world.sleep(3.0)


# Secondary zones


def _secondary(run: Run, dice: Dice) -> Zone:
    return dice.pick("zone", (each for each in run.open_zones if each.records.get(("www", "A")) and _is_copy(each)))


def _is_copy(zone: Zone) -> bool:
    return zone.records["www", "A"].writer == "primary"


@step(2, "zone retransfer")
def reset_primary(run: Run, dice: Dice) -> None:
    """The primary starts again with the serial 1."""
    zone = _secondary(run, dice)
    record = zone.records["www", "A"]
    answer = edits.new_answer(run, record)
    record.history.declare(answer)
    run.cluster.primary.add_zone(zone.domain, f"{SecondaryPath.ZONE_TEXT}www A {min(answer)}\n")
    if _change_setting(run, dice, zone, "zone retransfer"):
        run.expect_done("zone retransfer", run.probes_of(zone))


@step(2, "zone convert")
def convert_secondary(run: Run, dice: Dice) -> None:
    zone = _secondary(run, dice)
    run.settle()
    zone.is_open = False
    zone.features.discard("secondary")
    zone.features.add("converted")
    expect_pointers(run, zone)

    def is_primary() -> bool:
        return "secondary" not in (run.stored(zone) or {})["spec"]

    interruption = edits.draw_interruption(run, dice, edits.editable(run), 3)
    if run.insist(zone, "zone convert", "--force", "--yes", interruption=interruption, is_done=is_primary):
        zone.records["www", "A"].writer = "manifest"
        zone.is_open = True
