"""Changes to one record that decide about others: glue, delegations by hand, and PTR records."""

from functools import partial

from tests.simulator.generated.dice import Dice
from tests.simulator.generated.installation import PUBLIC
from tests.simulator.generated.model import ABSENT, Record, Zone
from tests.simulator.generated.run import Run, step
from tests.simulator.generated.steps import edits
from tests.simulator.hostile import with_metadata
from tests.simulator.site import OTHER_TEAM, Change


def _is_plain(run: Run, zone: Zone) -> bool:
    """Return whether the owner can add any record to a zone now."""
    is_frozen = any(each.is_frozen and each.author == zone.namespace for each in zone.records.values())
    is_writable = zone.place.provider != "external" and "secondary" not in zone.features
    return is_writable and not is_frozen and zone is not run.model.reverse


@step(1.5)
def renumber_name_server(run: Run, dice: Dice) -> None:
    """A RecordSet replaces the addresses of a child's name server, and the glue in the parent follows."""
    servers = [each for each in run.open_records if each.writer == "class" and each.zone.parent is not None]
    record = dice.pick("server", (each for each in servers if _is_plain(run, each.zone) and each.zone.move is None))
    address = dice.pick("address", (each for each in record.zone.server_addresses if {each} != record.history.latest))
    record.history.declare(frozenset({address}))
    record.zone.events.add("renumbered")
    run.note(f"  {record.author} sets {record} to {address}")
    manifest = run.view(record.zone).record_set(Change(record.author, record.label, address))
    run.retry(partial(run.cluster.apply, manifest))
    run.settle()


@step(2)
def delegate_by_hand(run: Run, dice: Dice) -> None:
    """An NS RecordSet hides a name for a while. In a signed zone, the name must then be signed again."""
    zones = [each for each in run.open_zones if _is_plain(run, each) and each.place == PUBLIC]
    zone = dice.pick("zone", zones)
    record = zone.records.get(("host.sub", "A"))
    if record is None:
        record = zone.add(Record(zone, "host.sub", zone.namespace, "hidden"))
    edits.write(run, dice, record, edits.new_answer(run, record))
    run.settle()
    cut = run.view(zone).record_set(Change(zone.namespace, "sub", "ns.example.net", "NS"))
    run.note(f"  delegate sub in {zone}, and undo that")
    for is_visible, request in ((False, run.cluster.apply), (True, run.cluster.delete)):
        record.is_admitted.turn(is_visible)
        request(cut)
        run.settle()


def _with_pointers(run: Run) -> list[Record]:
    records = [each for each in edits.by_manifest(run) if each.type == "A" and each.zone.has_pointers.target]
    return [each for each in records if _is_plain(run, each.zone)]


@step(1, "record set")
def refuse_pointer(run: Run, dice: Dice) -> None:
    record = dice.pick("record", _with_pointers(run))
    run.settle()
    if not record.history.latest:
        return
    for choice in ("never", "auto"):
        record.has_pointer.turn(choice == "auto")
        run.command("record", "set", *edits.target_of(record), "--ptr", choice, zone=record.zone)
        run.settle()


@step(1.5)
def claim_pointer(run: Run, dice: Dice) -> None:
    """Another tenant gives an address a second name and prefers it. The PTR record stays with the first."""
    shared = [each for each in _with_pointers(run) if "tenants" in each.zone.features and each.author != OTHER_TEAM]
    record = dice.pick("record", shared)
    run.settle()
    if record.history.latest == ABSENT:
        return
    twin = run.view(record.zone).record_set(Change(OTHER_TEAM, "twin", min(record.history.latest)))
    run.note(f"  {OTHER_TEAM} gives the address of {record} another name, and removes it")
    run.cluster.apply(with_metadata(twin, {"annotations": {"dns.appthrust.io/ptr": "prefer"}}))
    run.settle()
    run.cluster.delete(twin)
    run.settle()
