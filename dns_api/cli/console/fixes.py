"""Find the form or plan for a fix that changes a record. The command of the fix names the record, but not its object."""

import re
from collections.abc import Sequence
from contextlib import suppress
from urllib.parse import urlencode

from controllers.api.group import RECORD_SETS
from dns_api.cli.console.cluster import Cluster, zone_path
from dns_api.cli.console.remedies import Command, parse_commands
from dns_api.operations.change.records import ADDRESSES
from dns_api.operations.input.values import InputError, is_alias, parse_value
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.store import Record, StoredRecordSet
from lib.kube.objects import ObjectKey
from lib.zonemodel.records import RecordType


async def locate_fix(cluster: Cluster, text: str) -> str:
    """Return the path of the page for the commands of a Remedy. Raises CommandError or KubeError."""
    commands = parse_commands(text)
    match commands[0].words if commands else ():
        case ["record", _, _, _, *_]:
            zone = await cluster.read_zone(_parse_key(commands[0].flags.get("--zone", "")))
            return zone_path(zone) + _locate_record(commands, await cluster.records(zone))
        case ["delete" | "describe" as verb, _, name]:
            key = _parse_key(f"{commands[0].flags.get('-n')}/{name}")
            stored = StoredRecordSet(await cluster.client.get(RECORD_SETS, **key._asdict()))
            page = f"/record?key={key}&delete=1" if verb == "delete" else f"?{urlencode({'q': stored.name})}"
            return f"/zones/{stored.zone_key}{page}"
        case _:
            raise _invalid_link()


def _invalid_link() -> CommandError:
    return CommandError("This link is invalid. Select the fix on the page that shows the problem.")


def _parse_key(text: str) -> ObjectKey:
    if not re.fullmatch("[a-z0-9-]+/[a-z0-9][a-z0-9.-]*", text):
        raise _invalid_link()
    return ObjectKey(*text.split("/"))


def _locate_record(commands: Sequence[Command], records: Sequence[Record]) -> str:
    first = commands[0]
    _, verb, name, kind, *_ = first.words
    record = _find_record(first, records)
    if record is None:
        if verb == "delete" or "--enable" in first.flags:
            raise CommandError(f"{name} {kind} no longer exists, so there is nothing to fix.")
        return "/record?" + urlencode({"name": name, "type": kind, "values": "\n".join(first.values)})
    if "--enable" in first.flags:
        return "/selection?" + urlencode({f"select:{record.key}": 1, "enable": 1})
    if len(first.words) == 4 and verb == "set":  # It changes an option, such as the health check.
        return f"/record?key={record.key}"
    values = list(record.values)
    for command in commands:
        values = _apply(command, record, values)
    if not values and verb == "delete":
        return f"/record?key={record.key}&delete=1"
    return "/record?" + urlencode({"key": record.key, "type": kind, "values": "\n".join(values)})


def _find_record(command: Command, records: Sequence[Record]) -> Record | None:
    """Prefer the record of the command's type, and a published one. `set` also replaces a CNAME with an address."""
    _, verb, name, kind, *_ = command.words
    at_name = [each for each in records if each.fqdn == name and command.flags.get("-n") in (None, each.key.namespace)]
    found = [each for each in at_name if (each.alias if is_alias(kind) else each.type == kind)]
    if not found and verb == "set" and kind in ADDRESSES:
        found = [each for each in at_name if each.type is RecordType.CNAME]
    wants_disabled = "--enable" in command.flags
    return min(found, key=lambda each: (each.disabled != wants_disabled, each.is_rejected), default=None)


def _apply(command: Command, record: Record, values: list[str]) -> list[str]:
    match command.words[1:2]:
        case ["add"]:
            return [*values, *command.values]
        case ["delete"] if command.values:
            removed = {_identify(record, each) for each in command.values}
            return [each for each in values if _identify(record, each) not in removed]
        case _:
            return command.values


def _identify(record: Record, value: str) -> bytes | str:
    with suppress(InputError):
        return parse_value(record.type, value, record.domain)
    return value
