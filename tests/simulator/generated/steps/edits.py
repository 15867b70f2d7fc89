"""Changes to single records, through every writer."""

from collections.abc import Iterable
from contextlib import suppress
from typing import Final

import yaml

from controllers.api.sync_state import SYNC_STATES
from lib.kube.errors import KubeError
from tests.simulator.cluster import Object
from tests.simulator.generated.dice import Dice, NoCandidateError
from tests.simulator.generated.findings import Finding
from tests.simulator.generated.installation import BULK_RECORDS
from tests.simulator.generated.model import ABSENT, Answer, Record, Zone
from tests.simulator.generated.run import Interruption, Run, step
from tests.simulator.paths import INTERNAL_INGRESS, PATHS, RECORD_SET, SOURCES, Path
from tests.simulator.site import PLATFORM, TTL, Change, Site, active_class_name
from tests.simulator.web_servers import BACKUP, BLUE, CHECK, GREEN, start_web_server

SOURCE_WRITERS: Final = {each.name: each for each in SOURCES} | {"internal-ingress": INTERNAL_INGRESS}
EDITABLE: Final = ("manifest", "key", "primary", *SOURCE_WRITERS)
_WAIT: Final = ("--timeout", "20s")


def editable(run: Run, zones: Iterable[Zone] | None = None) -> list[Record]:
    """Return the records that their authors can edit now."""
    wanted = run.model.zones if zones is None else list(zones)
    return [each for each in run.open_records if each.zone in wanted and each.writer in EDITABLE and each.is_editable]


def by_manifest(run: Run) -> list[Record]:
    return [each for each in editable(run) if each.writer == "manifest"]


def new_answer(run: Run, record: Record) -> Answer:
    value = run.new_value(record.type)
    run.model.origins[value] = record
    return frozenset({value})


def write(run: Run, dice: Dice, record: Record, answer: Answer) -> bool:
    """Ask for one value, or for ABSENT, without a command. Return whether the request was acknowledged."""
    version = record.history.propose(answer)
    version.is_acknowledged = send(run, dice, record, answer)
    return version.is_acknowledged


def send(run: Run, dice: Dice, record: Record, answer: Answer) -> bool:
    """Send the request of `write`, and leave it to the caller to tell the model."""
    zone = record.zone
    if record.writer == "primary":
        run.cluster.primary.set_records(zone.domain, record.name, record.type, TTL, *answer)
        return True
    path = _path_of(record, dice)
    view = run.view(zone)
    change = Change(record.author, record.label, min(answer, default="192.0.2.0"), record.type)
    had_zone = run.stored(zone) is not None
    request = path.publish if answer else path.remove
    is_acknowledged = request(Site.of(view), change)
    outcome = "" if is_acknowledged else " (not acknowledged)"
    run.note(f"  {record.author} sets {record} to {min(answer, default='nothing')} by {path.name}{outcome}")
    # A RecordSet for a Zone that is gone says so in its status, which counts as a refusal.
    return is_acknowledged and (had_zone or record.writer in SOURCE_WRITERS)


def _path_of(record: Record, dice: Dice) -> Path:
    if record.writer in SOURCE_WRITERS:
        return SOURCE_WRITERS[record.writer]
    if record.writer == "key":
        return PATHS[dice.pick("protocol", ("update", "dyndns", "powerdns"))]
    return PATHS["token"] if dice.chance("token", 0.2) else RECORD_SET


def publish_first_value(run: Run, dice: Dice, record: Record) -> None:
    if record.writer in ("health", "alias"):
        record.history.declare(_healthy_answer(run) if record.writer == "health" else ABSENT)
        run.retry(lambda: run.cluster.apply(_special_record_set(run, record)))
    elif record.writer in (*EDITABLE, "bulk"):
        write(run, dice, record, new_answer(run, record))


def _special_record_set(run: Run, record: Record) -> Object:
    record_set = run.view(record.zone).record_set(Change(record.author, record.label, BLUE))
    spec = record_set["spec"]
    if record.follows is None:
        spec["a"]["addresses"].append(GREEN)
        spec["options"] = {"routing": {"healthCheck": CHECK, "backup": [BACKUP]}}
    else:
        del spec["a"]
        spec["options"] = {"alias": {"dnsName": record.follows.name}}
    return record_set


def repeat_edit(run: Run, record: Record) -> None:
    """Write a record whose last edit has an unknown outcome."""
    values = record.history.latest or new_answer(run, record)
    write(run, Dice(f"retry {record}"), record, frozenset({min(values)}))


def edit(run: Run, dice: Dice, records: list[Record]) -> bool:
    record = dice.pick("record", records)
    is_removal = not record.is_pinned and dice.chance("remove", 0.2)
    return write(run, dice, record, ABSENT if is_removal else new_answer(run, record))


def draw_interruption(run: Run, dice: Dice, records: list[Record], writes: int) -> Interruption | None:
    """Draw what happens to a command that makes up to `writes` writes: nothing, its death, or an edit of `records`."""
    at_write = dice.pick("write", range(1, writes + 1))
    kind = dice.pick_weighted("interruption", {"none": 2, "kill": 1, "edit": 1})

    def edit_meanwhile() -> None:
        with suppress(NoCandidateError, KubeError):
            edit(run, dice.about("meanwhile"), records)
        run.world.sleep(dice.pick("delay", (0.0, 0.1, 2.0)))

    if kind == "none" or run.compares_previews:
        return None
    return Interruption(at_write, edit_meanwhile if kind == "edit" else None)


@step(22)
def edit_record(run: Run, dice: Dice) -> None:
    edit(run, dice, editable(run))


@step(3)
def edit_several_records(run: Run, dice: Dice) -> None:
    zone = dice.pick("zone", run.open_zones)
    for number in range(4):
        edit(run, dice.about(number), editable(run, run.model.views_of(zone)))


def run_record_command(run: Run, dice: Dice, record: Record, answer: Answer, *arguments: str) -> None:
    """Run a command that changes one record and waits until that is served."""
    others = [each for each in editable(run, [record.zone]) if each is not record]
    was_certain = record.history.is_certain
    version = record.history.propose(answer)
    result = run.command(*arguments, zone=record.zone, interruption=draw_interruption(run, dice, others, 2))
    version.is_acknowledged = result.code == 0
    if version.is_acknowledged and was_certain:
        run.expect_done(
            " ".join(arguments[:2]),
            [each for each in run.probes_of(record.zone, record) if answer or each.kind == "record"],
        )


def target_of(record: Record) -> list[str]:
    zone = record.zone
    return [record.name, record.type, "--zone", f"{zone.namespace}/{zone.name}", "-n", record.author, *_WAIT]


def _in_writable_zones(run: Run) -> list[Record]:
    return [each for each in by_manifest(run) if each.zone.place.provider != "external"]


@step(4, "record set", "record add", "record delete")
def edit_with_command(run: Run, dice: Dice) -> None:
    record = dice.pick("record", _in_writable_zones(run))
    history = record.history
    verb = dice.pick_weighted("verb", {"set": 2, "add": 2, "delete": 1, "disable": 0.5})
    is_published = history.is_certain and bool(history.latest)
    if verb == "add" and is_published:
        added = new_answer(run, record)
        run_record_command(run, dice, record, history.latest | added, "record", "add", *target_of(record), *added)
    elif verb in ("delete", "disable") and is_published and not record.is_pinned:
        if verb == "disable":
            run_record_command(run, dice, record, ABSENT, "record", "set", *target_of(record), "--disable")
            run.world.sleep(dice.pick("disabled for", (0.0, 3.0)))
        run_record_command(run, dice, record, ABSENT, "record", "delete", *target_of(record))
        if verb == "disable" and not history.is_certain:
            run.calm_down()  # A later manifest would not enable the RecordSet again.
            write(run, dice, record, ABSENT)
    else:
        answer = new_answer(run, record)
        run_record_command(run, dice, record, answer, "record", "set", *target_of(record), *answer, "--ttl", str(TTL))


@step(2, "record set")
def change_ttl(run: Run, dice: Dice) -> None:
    """Only the TTL changes. Copies and PTR records follow it, and key rollovers must allow for it."""
    record = dice.pick("record", _in_writable_zones(run))
    run.settle()
    ttl_s = dice.pick("TTL", (120, 240))
    if not record.history.latest or run.command("record", "set", *target_of(record), "--ttl", str(ttl_s)).code != 0:
        return
    run.settle()
    for probe in run.model.probes():
        if probe.record is not record or ABSENT in probe.final() or str(probe) in run.checker.muted:
            continue
        if probe.place.provider == "external":  # Nothing asks its operator to change a TTL.
            continue
        ttls = run.checker.ttls_of(probe)
        if ttls != {ttl_s}:
            message = f"the TTLs are {ttls}, and not {ttl_s}"
            run.report(Finding("command_does_what_it_says", f"TTL of {probe}", message, probe.zones, "TTL", record))


@step(1.5, "record replace")
def replace_address(run: Run, dice: Dice) -> None:
    published = [each for each in _in_writable_zones(run) if each.history.is_certain and each.history.latest]
    record = dice.pick("record", (each for each in published if each.type != "TXT"))
    old = min(record.history.latest)
    (new,) = new_answer(run, record)
    answer = record.history.latest - {old} | {new}
    run_record_command(run, dice, record, answer, "record", "replace", old, new, "--yes", *_WAIT)


@step(2, "apply", "delete")
def edit_with_file(run: Run, dice: Dice) -> None:
    record = dice.pick("record", _in_writable_zones(run))
    answer = new_answer(run, record)
    manifest = run.view(record.zone).record_set(Change(record.author, record.label, min(answer), record.type))
    file = run.cluster.folder / "record.yaml"
    file.write_text(yaml.safe_dump(manifest))
    if not record.is_pinned and dice.chance("delete", 0.4):
        run_record_command(run, dice, record, ABSENT, "delete", "-f", str(file), *_WAIT)
        return
    version = record.history.propose(answer)
    result = run.command("apply", "-f", str(file), "--force", interruption=draw_interruption(run, dice, [], 1))
    stored = run.cluster.get(manifest)
    version.is_acknowledged = result.code == 0 and stored is not None and "deletionTimestamp" not in stored["metadata"]


@step(1.5, "zone import", "sync")
def import_record(run: Run, dice: Dice) -> None:
    own = [
        each for each in by_manifest(run) if each.author == each.zone.namespace and each.zone.place.group is not None
    ]
    record = dice.pick("record", own)
    zone = record.zone
    stored = run.stored(zone)
    assert stored is not None
    answer = new_answer(run, record)
    if zone.place.provider != "external" and dice.chance("sync", 0.3):
        sync_record(run, dice, record, answer)
        return
    file = run.cluster.folder / "import.zone"
    file.write_text(
        f"$ORIGIN {zone.domain}.\n$TTL {TTL}\n@ SOA ns.example.net. admin 1 3600 600 86400 60\n"
        f"@ NS ns.example.net.\n{record.label} {record.type} {min(answer)}\n"
    )
    target = [
        "--name",
        zone.name,
        "--zone-class",
        f"{PLATFORM}/{active_class_name(stored)}",
        "-n",
        zone.namespace,
    ]
    run_record_command(run, dice, record, answer, "zone", "import", str(file), "--apply", *target, *_WAIT)


def sync_record(run: Run, dice: Dice, record: Record, answer: Answer) -> None:
    """A new directory takes over one record of a zone, and leaves the others alone."""
    zone, folder = record.zone, run.cluster.folder / "git"
    folder.mkdir(exist_ok=True)
    (folder / "records.zone").write_text(
        f"; dns-api-zone: {zone.namespace}/{zone.name}\n$ORIGIN {zone.domain}.\n"
        f"{record.label} {TTL} {record.type} {min(answer)}\n"
    )
    # The model does not know the directory. With the state of an earlier step, this sync would delete that record.
    for state in run.cluster.list(SYNC_STATES):
        run.cluster.delete(state)
    run_record_command(
        run, dice, record, answer, "sync", str(folder), "--name", "git", "-n", zone.namespace, "--yes", *_WAIT
    )


@step(3, "zone confirm")
def change_many_records(run: Run, dice: Dice) -> None:
    """The change guard must hold back all of the edits or deletions until they are confirmed."""
    guarded = (each for each in run.open_zones if "guard" in each.features)
    # A child that has lost its parent's consent accepts no edit, so there would be nothing to confirm.
    zone = dice.pick("zone", (each for each in guarded if not each.records["bulk-0", "A"].is_frozen))
    run.settle()
    records = [zone.records[f"bulk-{number}", "A"] for number in range(BULK_RECORDS)]
    is_deletion = dice.chance("deletion", 0.4)
    answers = [ABSENT if is_deletion else new_answer(run, each) for each in records]
    for record, answer in zip(records, answers, strict=True):
        send(run, dice, record, answer)
    run.world.sleep(15.0)
    for record, answer in zip(records, answers, strict=True):
        record.history.declare(answer)
    if run.zone_command(zone, "zone confirm", "--yes", interruption=draw_interruption(run, dice, [], 1)).code == 0:
        run.expect_done("zone confirm", run.probes_of(zone, *records))
    if is_deletion:
        run.settle()
        for record in records:
            write(run, dice, record, new_answer(run, record))


@step(3, "zone undo")
def prune_and_take_back(run: Run, dice: Dice) -> None:
    """A mass deletion is held, and applying the RecordSets again or an undo leaves no gap. The model never hears of it."""
    protected = (each for each in run.open_zones if each.features & {"guard", "protection"})
    zone = dice.pick("zone", (each for each in protected if not each.records["bulk-0", "A"].is_frozen))
    run.settle()
    records = [each for (label, _), each in zone.records.items() if label.startswith("bulk-")]
    if not all(each.history.is_certain and each.history.latest for each in records):
        return
    view = run.view(zone)
    manifests = [view.record_set(Change(each.author, each.label, min(each.history.latest))) for each in records]
    run.cluster.delete(*manifests)
    run.world.sleep(dice.pick("killed after", (0.0, 0.3, 0.6)))
    if dice.chance("kill", 0.3):
        run.cluster.processes[run.cluster.leader].kill()
    run.world.poll_until(lambda: not any(map(run.cluster.get, manifests)), "the RecordSets to go")
    run.world.sleep(dice.pick("held for", (0.0, 20.0)))
    if dice.chance("undo", 0.5):
        run.zone_command(zone, "zone undo", "--blocked", "--yes")
    for record in records:
        write(run, dice, record, record.history.latest)


# Health checks


def _healthy_answer(run: Run) -> Answer:
    return frozenset(run.web_servers.keys() - {BACKUP} or {BACKUP})


@step(4)
def stop_or_start_web_server(run: Run, dice: Dice) -> None:
    checked = [each for each in run.model.records if each.writer == "health"]
    dice.pick("any", checked)
    address = dice.pick("server", (BLUE, GREEN))
    if address in run.web_servers:
        run.note(f"  stop {address}")
        run.web_servers.pop(address).kill()
    else:
        run.note(f"  start {address}")
        run.web_servers[address] = start_web_server(run.world, address)
    for record in (each for each in checked if each.history.latest):
        # The checks of two servers are independent, so close changes can be noticed in any order.
        if len(record.history.versions) > 1 or run.has_fault("kill"):
            for each in ({BLUE}, {GREEN}, {BLUE, GREEN}, {BACKUP}):
                record.history.propose(frozenset(each))
        record.history.declare(_healthy_answer(run))


def allow_unsaved_health(run: Run) -> None:
    """A leader that stops between publishing a failover and saving it leaves its successor with the previous answer."""
    for history in (each.history for each in run.model.records if each.writer == "health"):
        if len(history.versions) > 1 and history.is_certain:
            latest = history.latest
            history.propose(history.versions[0].answer)
            history.declare(latest)


def allow_unchecked_addresses(zone: Zone) -> None:
    """A RecordSet that is created, also by a move or a restore, starts with all of its addresses."""
    for record in (each for each in zone.records.values() if each.writer == "health"):
        latest = record.history.latest
        for each in ({BLUE}, {GREEN}, {BLUE, GREEN}):
            record.history.propose(frozenset(each))
        record.history.declare(latest)
