"""Commands that go back to an earlier state, and others that an administrator rarely runs."""

import json
from base64 import b64encode
from pathlib import Path
from typing import Any, Final, cast

from lib.base.timestamp import format_now
from tests.controllers.providers.rfc2136.servers import ALGORITHM, KEY_NAME, SECRET
from tests.simulator.backends import RFC2136_PORT
from tests.simulator.generated.dice import Dice
from tests.simulator.generated.model import ABSENT, Answer, Record, Zone
from tests.simulator.generated.run import Run, step
from tests.simulator.generated.steps import edits
from tests.simulator.site import FOREIGN, FOREIGN_ADDRESS, TTL
from tests.support.name_servers import HOST

HISTORY_DELAY_S: Final = 6.0
"""The history collects changes for a while, and has times in seconds."""


def _own_record(run: Run, dice: Dice) -> Record:
    records = [each for each in edits.by_manifest(run) if each.author == each.zone.namespace]
    resting = [each for each in records if "revoked" not in each.zone.events]
    return dice.pick("record", (each for each in resting if each.zone.place.provider != "external"))


def _make_a_mistake(run: Run, dice: Dice, record: Record) -> Answer:
    """Change or delete a record, and return what it was."""
    before = record.history.latest
    is_removal = bool(before) and not record.is_pinned and dice.chance("delete", 0.5)
    edits.write(run, dice, record, ABSENT if is_removal else edits.new_answer(run, record))
    run.settle()
    return before


def _elsewhere(run: Run, record: Record) -> list[Record]:
    return [each for each in edits.editable(run) if each.zone.domain != record.zone.domain]


@step(2, "zone rollback", "zone undo")
def roll_back(run: Run, dice: Dice) -> None:
    record = _own_record(run, dice)
    run.settle()
    run.world.sleep(HISTORY_DELAY_S)
    checkpoint = format_now()
    run.world.sleep(2.0)
    record.history.declare(_make_a_mistake(run, dice, record))
    interruption = edits.draw_interruption(run, dice, _elsewhere(run, record), 2)
    command, arguments = "zone rollback", ("--to", checkpoint)
    if dice.chance("undo", 0.4) and (revision := _find_revision(run, record, checkpoint)):
        command, arguments = "zone undo", ("--revision", str(revision))

    def has_skipped() -> bool:
        """A rollback skips what a source has changed since the checkpoint, and then exits with 3."""
        return run.last_code == 3

    if not run.insist(record.zone, command, *arguments, "--yes", interruption=interruption, is_done=has_skipped):
        return
    # If a killed attempt has saved everything, the next has an empty plan. It neither waits nor reports a rollback.
    has_empty_plan = "Plan: 0 to create, 0 to change, 0 to delete" in run.last_output
    if not has_empty_plan:
        run.expect_done(command, [each for each in run.probes_of(record.zone, record) if each.kind == "record"])


def _find_revision(run: Run, record: Record, since: str) -> int | None:
    """Return the entry of the history that has changed a record after a time, if there is exactly one."""
    result = run.zone_command(record.zone, "zone history", "--name", record.label, "--hide-automated", "-o", "json")
    entries = json.loads(result.stdout)["revisions"] if result.code == 0 else []
    later = [each for each in entries if each["time"][:19] > since[:19]]
    return later[0]["number"] if len(later) == 1 and not later[0]["incomplete"] else None


@step(1.5, "restore")
def restore_zone(run: Run, dice: Dice) -> None:
    record = _own_record(run, dice)
    zone = record.zone
    run.settle()
    file = run.cluster.folder / f"backup-{run.world.now}.json"
    if run.command("backup", str(file)).code != 0:
        run.abandon(zone, "command_can_be_repeated", "backup", "it fails although there are no faults")
        return
    record.history.declare(_make_a_mistake(run, dice, record))
    restore(run, dice, zone, file, "--prune")


def restore(run: Run, dice: Dice, zone: Zone, file: Path, *options: str) -> bool:
    """Restore a zone, and repeat the command if it fails. Return False if it cannot be finished."""
    arguments = ("restore", str(file), "--zone", f"{zone.namespace}/{zone.name}", *options)
    result = run.command(*arguments, interruption=edits.draw_interruption(run, dice, [], 6))
    run.disturb()  # A restore pauses the controllers.
    if result.code != 0:
        result = run.command(*arguments)
        run.disturb()
    # The user follows the advice to wait. The deletion of a zone at a provider takes minutes.
    deadline = run.world.now + 600.0
    while "is terminating; wait until it is deleted" in result.stderr and run.world.now < deadline:
        run.world.sleep(30.0)
        result = run.command(*arguments)
        run.disturb()
    if result.code != 0:
        run.abandon(zone, "command_can_be_repeated", "restore", result.stderr)
    return result.code == 0


@step(0.7, "name-server add", "name-server delete")
def add_and_remove_name_server(run: Run, dice: Dice) -> None:
    """Every public hosted zone gets another NS record. All other answers stay."""
    dice.pick("any", [] if run.moves else run.open_zones)
    run.settle()
    name = "ns2.example.net"
    interruption = edits.draw_interruption(run, dice, edits.editable(run), 3)
    run.command(
        "name-server",
        "add",
        f"{name}=203.0.113.53",
        "--api",
        "203.0.113.1",
        "--update-zones",
        interruption=interruption,
    )
    run.command("name-server", "delete", name, "--update-zones")


@step(1.5, "ownership migrate", "ownership restore", "ownership release")
def change_foreign_ownership(run: Run, dice: Dice) -> None:
    """The record of another owner in a shared zone gets a marker, which is migrated, restored and released."""
    zones = [each for each in run.open_zones if each.place.provider == "rfc2136" and (FOREIGN, "A") in each.records]
    zone = dice.pick("zone", zones)
    target = b64encode(FOREIGN_ADDRESS.encode()).decode()
    marker = f'"heritage=dnsweaver,instance=other,record-target={target},record-type=A,record-version=2"'
    server = cast(Any, run.cluster.backends["rfc2136"]).backend
    server.set_records(zone.domain, f"_dnsweaver.{FOREIGN}.{zone.domain}", "TXT", TTL, marker)
    keys = run.cluster.folder / "tsig.key"
    keys.write_text(f"{ALGORITHM}:{KEY_NAME}:{SECRET}\n")
    options = (
        "--zone",
        zone.domain,
        "--server",
        f"{HOST}:{RFC2136_PORT}",
        "--tsig-keys",
        str(keys),
        "--owner",
        "other",
    )
    for command in (["migrate"], ["restore"], ["release", "--markers"]):
        interruption = edits.draw_interruption(run, dice.about(command), edits.editable(run, [zone]), 3)
        if run.command("ownership", *command, *options, interruption=interruption).code != 0:
            run.command("ownership", *command, *options)
