"""The zones that other DNS services have for restored Zones. A backup cannot tell whether they still exist."""

from collections.abc import Container
from dataclasses import dataclass, field
from typing import Final

from controllers.api.condition import ConditionStatus, ConditionType, Reason, find_condition, is_condition_true
from controllers.api.group import ZONE_UNITS, ZONES
from controllers.api.traits import traits_of
from controllers.api.zone_unit import UnitZoneStatus, is_rejected
from dns_api.operations.backup.archive import Objects, read_objects
from dns_api.operations.backup.items import zone_of_unit
from dns_api.operations.output.progress import ProgressCallback
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.objects import StoredZone, select_active_units
from dns_api.operations.read.waiting import wait_for
from lib.kube.client import Client
from lib.kube.objects import Manifest, ObjectKey

REPORT_TIMEOUT_S: Final = 30.0
"""A provider that is slow or down says nothing about the zone, so the restore does not fail after this time."""
_WAS_ADOPTED: Final = (
    "It was adopted, so no new zone replaces it. If `dns-api zone delete` erased it, restore that command's backup."
)


@dataclass(slots=True)
class ProviderReports:
    """What the providers have found. With `can_repair`, a second restore creates some of the zones again."""

    failures: list[str] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    can_repair: bool = False


def needs_new_zone(saved: Manifest, live: Manifest) -> bool:
    """Return whether a restore must forget the provider's zone of a ZoneUnit, so that the provider creates another."""
    traits = traits_of(saved["spec"]["provider"]["name"])
    can_create = bool(traits.creates_zones) and traits.keeps_zone_after_deletion
    return can_create and not saved["spec"]["zone"].get("adoption") and _is_gone(_result_of(live))


def _select_unverified(backup: Objects, live: Objects) -> list[Manifest]:
    """Return the first ZoneUnit of each zone that worked at another DNS service, and is not known to work there now."""
    heads: dict[ObjectKey, list[Manifest]] = {}
    for unit in backup[ZONE_UNITS].values():
        if not unit["spec"].get("part") and zone_of_unit(unit) in backup[ZONES]:
            heads.setdefault(zone_of_unit(unit), []).append(unit)
    unverified = []
    for key, units in heads.items():
        for unit in select_active_units(units):
            traits = traits_of(unit["spec"]["provider"]["name"])
            if not traits.keeps_zone_after_deletion or traits.is_written_by_hand:
                continue
            now = _result_of(live[ZONE_UNITS].get(ObjectKey.parse(unit), {}))
            if (not now.conditions or _find_refusal(now)) and _was_working(backup[ZONES][key]):
                unverified.append(unit)
    return unverified


async def await_reports(
    client: Client, backup: Objects, live: Objects, on_progress: ProgressCallback
) -> ProviderReports:
    """Wait until the providers have looked for the restored zones. `live` is from before the restore. Raises KubeError."""
    saved = {ObjectKey.parse(each): each for each in _select_unverified(backup, live)}
    reports = ProviderReports()
    for unit in await _await_answers(client, saved, on_progress) if saved else ():
        zone, result = StoredZone.parse(backup[ZONES][zone_of_unit(unit)]), _result_of(unit)
        saved_unit = saved[ObjectKey.parse(unit)]
        reports.can_repair |= needs_new_zone(saved_unit, unit)
        if refusal := _find_refusal(result):
            advice = f" {_WAS_ADOPTED}" if _is_gone(result) and saved_unit["spec"]["zone"].get("adoption") else ""
            reports.failures.append(f"Zone {zone.key}: {refusal}{advice}")
        elif zone.status.name_servers and set(result.name_servers) - set(zone.status.name_servers):
            servers = ", ".join(result.name_servers)
            reports.warnings.append(f"Zone {zone.key} has other name servers now; delegate {zone.domain} to {servers}")
    return reports


async def _await_answers(client: Client, keys: Container[ObjectKey], on_progress: ProgressCallback) -> list[Manifest]:
    """Return the ZoneUnits that get an answer in time. A restore writes them without conditions, so none is stale."""
    answered: dict[ObjectKey, Manifest] = {}

    def check(unit: Manifest | None) -> WaitState:
        if unit is not None and _has_answer(_result_of(unit)):
            answered[ObjectKey.parse(unit)] = unit
        return WaitState(unit is None or ObjectKey.parse(unit) in answered)

    def count(done: int, total: int) -> None:
        on_progress("zones checked at their providers", done, total)

    stored = (await read_objects(client, [ZONE_UNITS]))[ZONE_UNITS]
    watched = [each for key, each in stored.items() if key in keys]
    await wait_for(client, ZONE_UNITS, watched, check, REPORT_TIMEOUT_S, count)
    return [answered[key] for key in sorted(answered)]


def _result_of(unit: Manifest) -> UnitZoneStatus:
    return UnitZoneStatus.model_validate(unit.get("status", {}).get("zone", {}))


def _was_working(zone: Manifest) -> bool:
    conditions = StoredZone.parse(zone).status.conditions
    return is_condition_true(conditions, ConditionType.ACCEPTED) and not is_rejected(conditions)


def _is_gone(result: UnitZoneStatus) -> bool:
    programmed = find_condition(result.conditions, ConditionType.PROGRAMMED)
    return programmed is not None and programmed.reason == Reason.EXTERNAL_RESOURCE_NOT_FOUND


def _find_refusal(result: UnitZoneStatus) -> str:
    accepted = find_condition(result.conditions, ConditionType.ACCEPTED)
    programmed = find_condition(result.conditions, ConditionType.PROGRAMMED)
    if accepted is not None and accepted.status is ConditionStatus.FALSE:
        return accepted.message
    return programmed.message if programmed is not None and is_rejected(result.conditions) else ""


def _has_answer(result: UnitZoneStatus) -> bool:
    programmed = find_condition(result.conditions, ConditionType.PROGRAMMED)
    is_found = programmed is not None and programmed.reason in (Reason.PROGRAMMED, Reason.PROVIDER_CHANGE_PENDING)
    return is_found or bool(_find_refusal(result))
