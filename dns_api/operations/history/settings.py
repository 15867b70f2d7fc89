"""The edits of settings in the history: how they are shown, and the command that sets an earlier value."""

import json
import shlex
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from typing import Any, Final

from controllers.api.grant_access import list_access
from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.zone import AllowedRecordSets, ZoneSpec
from controllers.api.zone_history import BURST_GAP_S, EVICTION, RecordChange
from controllers.api.zone_settings import SettingChange, Settings, compare_settings, is_withheld, read_zone_settings
from dns_api.operations.change.diff import Row
from dns_api.operations.change.proposal import Proposal
from dns_api.operations.change.setting import (
    DELETION_PROTECTION,
    DNSSEC,
    NONE,
    OFF,
    SETTINGS,
    Setting,
    edit_spec,
    normalize,
)
from dns_api.operations.change.steps import PatchZone
from dns_api.operations.history.entries import Entry
from dns_api.operations.history.rollback import Present
from dns_api.operations.input.values import DEFAULT, InputError
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from lib.kube.client import Client
from lib.kube.objects import Manifest
from lib.zonemodel.name import OwnerName, owner_fqdn

_GRANTS: Final = "allowedRecordSets"


def compare_setting(change: SettingChange, zone: StoredZone) -> list[Row]:
    """Return the rows that a plan would show for an edit."""
    label = change.field or change.kind
    if is_withheld(change.old) or is_withheld(change.new):
        return [Row(label, "", (), (), ["has changed; the history does not keep its value"])]
    if change.kind == ZONE_CLASSES.kind and (known := _find_known(change)):
        old, new = _as_spec(change, change.old), _as_spec(change, change.new)
        return [Row(each.label, "", each.shown(old), each.shown(new)) for each in known]
    if (change.kind, change.field) == (ZONES.kind, _GRANTS):
        row = Row("Grant", "", _format_grants(zone, change.old), _format_grants(zone, change.new))
        if row.is_changed:
            return [row]
    return [Row(label, "", *([] if each is None else [_as_json(each)] for each in (change.old, change.new)))]


def refuse_settings(
    changes: Sequence[SettingChange], zone: StoredZone, current: Settings | None
) -> Iterator[CommandError]:
    """Yield an error for each edit that an undo leaves alone, with its earlier value and the way to take it back."""
    for change in changes:
        rows = compare_setting(change, zone)
        earlier = "; ".join(f"{row.name} was {', '.join(row.old) or 'not set'}" for row in rows)
        problem = f"an undo does not change the settings of {zone.domain}"
        if is_withheld(change.old) or is_withheld(change.new):
            yield CommandError(
                f"{problem}, and the history lacks the earlier value of {rows[0].name}", "restore it from a backup"
            )
        elif change.field == "moves":
            yield CommandError(
                f"{problem}, such as its move", "move it back", cli_fix=f"see `dns-api zone move {zone.key}`"
            )
        else:
            now = change.new if current is None else current.get(change.path)
            yield CommandError(f"{problem}: {earlier}", _advise(change, zone, now))


def _advise(change: SettingChange, zone: StoredZone, now: Any) -> str:
    """Return how to take back an edit of a setting whose value is `now`, without the later edits of it."""
    if is_withheld(now):
        return "it has been edited since, so set it by hand"
    try:
        wanted, remark = _reverse(change.old, change.new, now), ""
    except ValueError:
        wanted, remark = change.old, ", which also replaces a later edit"
    if wanted == now:
        return "that edit is no longer in effect"
    return (
        f"take that back with `{_format_command(change.model_copy(update={'old': wanted, 'new': now}), zone)}`{remark}"
    )


def _reverse(old: Any, new: Any, now: Any) -> Any:
    """Return `now` without the difference between `old` and `new`. Raises ValueError if a later edit is in the way."""
    if old in (new, now):
        return now
    if now == new:
        return old
    if all(isinstance(value, dict | None) for value in (old, new, now)):
        return _reverse_mapping(old or {}, new or {}, now or {})
    if all(isinstance(value, list | None) for value in (old, new, now)):
        return _reverse_list(old or [], new or [], now or []) or None
    raise ValueError("the same value has been edited again")


def _reverse_mapping(old: dict[str, Any], new: dict[str, Any], now: dict[str, Any]) -> dict[str, Any]:
    merged = {name: _reverse(old.get(name), new.get(name), now.get(name)) for name in old | new | now}
    return {name: value for name, value in merged.items() if value is not None}


def _reverse_list(old: list[Any], new: list[Any], now: list[Any]) -> list[Any]:
    added = [item for item in new if item not in old]
    if any(item not in now for item in added):
        raise ValueError("the same value has been edited again")
    kept = [item for item in now if item not in added]
    returning = [item for item in old if item not in new and item not in now]
    return kept + returning


def refuse_evictions(changes: Iterable[RecordChange], zone: StoredZone) -> Iterator[CommandError]:
    """Yield an error for each deletion that an eviction has caused. No write of its RecordSet could take that back."""
    for change in (each for each in changes if each.author == EVICTION):
        for each in zone.spec.evictions or ():
            if each.namespace == (change.tenant or change.namespace) and each.covers(change.name, change.type):
                options = [*(["--name", each.name] if each.name else ()), *(["--type", each.type] if each.type else ())]
                command = shlex.join(["dns-api", "zone", "evict", str(zone.key), each.namespace, *options, "--lift"])
                problem = f"{owner_fqdn(OwnerName(change.name), zone.domain)} {change.type} is evicted"
                yield CommandError(problem, "lift the eviction", cli_fix=f"let it return with `{command}`")


async def find_admitting_entry(reader: Reader, zone: StoredZone, entries: Sequence[Entry]) -> Entry | None:
    """Return the edit of settings that the latest manual entries only follow from.

    A grant publishes the RecordSets that a tenant had created in vain. They are then later entries than the grant, but
    someone who takes back "the latest action" means the grant, and not that they be deleted.
    """
    manual = [each for each in entries if each.is_manual]
    index = max((number for number, each in enumerate(manual) if each.settings), default=len(manual))
    steps = [step for each in manual[index + 1 :] for step in each.steps]
    if not steps or any(each.old or not each.is_published for each in steps):
        return None
    edit = manual[index]
    if (datetime.fromisoformat(manual[-1].time) - datetime.fromisoformat(edit.time)).total_seconds() > BURST_GAP_S:
        return None
    records = (await Present.read(reader.client, zone, {each.namespace for each in steps})).records
    created = (records[each.key].meta.creation_timestamp for each in steps if each.key in records)
    is_foreign = all(each.namespace != zone.key.namespace for each in steps)
    return edit if is_foreign and all(each[:19] < edit.time[:19] for each in created) else None


async def propose_patch(client: Client, zone: StoredZone, text: str, *, force: bool) -> Proposal:
    """Propose a JSON merge patch of a Zone's spec, such as the one in a refusal. Raises CommandError or KubeError."""
    try:
        patch = json.loads(text)
    except ValueError as error:
        raise InputError("patch", f"--patch is not valid JSON: {error}") from error
    fields = {each.alias for each in ZoneSpec.model_fields.values()}
    if not isinstance(patch, dict) or patch.keys() - fields:
        raise InputError(
            "patch", "--patch must be an object with fields of a Zone's spec", 'write it like {"sources":null}'
        )
    step = await PatchZone.build(client, zone, patch, force=force)
    changes = compare_settings(read_zone_settings(zone), read_zone_settings(step.result))
    return replace(step, rows=[row for each in changes for row in compare_setting(each, zone)]).propose()


def _format_command(change: SettingChange, zone: StoredZone) -> str:
    patch = _nest(change.field, _undo_patch(change.old, change.new))
    if change.kind == ZONES.kind:
        return shlex.join(["dns-api", "zone", "set", str(zone.key), "--patch", _as_json(patch)])
    known, old = _find_known(change), _as_spec(change, change.old)
    if known == [DNSSEC]:
        return f"dns-api dnssec {'enable' if DNSSEC.stored(old) else 'disable'} {zone.key}"
    if known:
        options = (word for each in known for word in _as_options(each, old))
        return shlex.join(["dns-api", "zone", "set", str(zone.key), *options])
    namespace, name = zone.class_key
    return shlex.join(
        ["kubectl", "patch", "zoneclass", name, "-n", namespace, "--type=merge", "-p", _as_json({"spec": patch})]
    )


def _find_known(change: SettingChange) -> list[Setting]:
    """Return the settings of `dns-api zone set` that an edit consists of, or nothing if it has changed more than those."""
    old, new = _as_spec(change, change.old), _as_spec(change, change.new)
    # A provider may have another shape under the same name.
    with suppress(InputError, AttributeError, KeyError, TypeError):
        changed = [each for each in SETTINGS.values() if each.texts(old) != each.texts(new)]
        edited = edit_spec(new, {each.name: _as_texts(each, old) for each in changed})
        if _without_empty(edited) == _without_empty(old) and (DNSSEC not in changed or len(changed) == 1):
            return changed
    return []


def _as_texts(setting: Setting, spec: Manifest) -> list[str]:
    return setting.texts(spec) or [NONE if setting.is_list else OFF if setting.default == OFF else DEFAULT]


def _as_options(setting: Setting, spec: Manifest) -> list[str]:
    if setting is DELETION_PROTECTION:
        return [f"--{'' if setting.stored(spec) else 'no-'}{setting.name}"]
    return [word for text in _as_texts(setting, spec) for word in (f"--{setting.name}", text)]


def _as_spec(change: SettingChange, value: Any) -> Manifest:
    return normalize(_nest(change.field, value)) if value is not None else {}


def _nest(path: str, value: Any) -> Manifest:
    first, _, rest = path.partition(".")
    return {first: {rest: value} if rest else value}


def _without_empty(value: Any) -> Any:
    if not isinstance(value, dict):
        return value
    return {name: kept for name, each in value.items() if (kept := _without_empty(each))}


def _undo_patch(old: Any, new: Any) -> Any:
    """Return the JSON merge patch that turns `new` into `old`."""
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return old
    return {name: _undo_patch(old.get(name), new.get(name)) for name in old | new if old.get(name) != new.get(name)}


def _format_grants(zone: StoredZone, grants: Sequence[Any] | None) -> list[str]:
    parsed = tuple(map(AllowedRecordSets.model_validate, grants or ()))
    return list(map(str, list_access(replace(zone, spec=zone.spec.model_copy(update={"allowed_record_sets": parsed})))))


def _as_json(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False)
