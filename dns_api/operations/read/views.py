"""What makes a Zone one view of its domain: its server group and the Zone that it includes."""

import asyncio
from contextlib import suppress
from typing import Final

from controllers.api.condition import Reason
from controllers.api.derived import AUTOMATIC_ANNOTATION, INCLUDED, WILDCARD
from controllers.api.group import NAMESPACES, ZONES
from controllers.api.server_group import group_in
from controllers.api.zone import Zone, parse_zone
from dns_api.operations.input.values import InputError
from dns_api.operations.output.errors import NotInEffectError
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader, fetch_zones
from dns_api.operations.read.selection import with_domain
from dns_api.operations.read.store import ObjectStatus, StoredRecordSet, list_units
from lib.kube.client import Client
from lib.kube.errors import Forbidden
from lib.kube.objects import Manifest, ObjectKey, ObjectMeta

NONE: Final = "none"
POLL_INTERVAL_S: Final = 0.2


def server_group_of(zone: StoredZone) -> str:
    """Return the server group in a Zone's status, which is empty for the default group."""
    return group_in(zone.provider_data)


async def build_include_patch(client: Client, zone: StoredZone, name: str | None) -> Manifest:
    """Return the spec patch that includes the Zone `name`, or none. Raises InputError unless it can be included."""
    if name is None:
        return {"include": None}
    others = [each.meta.name for each in await list_other_views(client, zone)]
    name = name.removeprefix(f"{zone.meta.namespace}/")
    if name not in others:
        choices = f"choose one of {', '.join(others)}" if others else "create one first"
        raise InputError("include", f"{name} is not another Zone for {zone.domain} in the namespace; {choices}")
    return {"include": {"name": name}}


async def list_other_views(client: Client, zone: StoredZone) -> list[StoredZone]:
    """Return the other Zones that have a Zone's namespace and domain."""
    zones = await fetch_zones(client, zone.key.namespace, with_domain([zone.domain]))
    return [each for each in zones if each.key != zone.key]


async def wait_for_included_records(client: Client, zone: StoredZone, timeout_s: float) -> list[str]:
    """Wait until a Zone serves what it includes. Return the reasons why some records are left out.

    Raises CommandError after `timeout_s`.
    """
    with suppress(TimeoutError):
        async with asyncio.timeout(timeout_s):
            while (problems := await _check_included_records(client, zone.manifest)) is None:  # noqa: ASYNC110 - polls the API
                await asyncio.sleep(POLL_INTERVAL_S)
            return problems
    describe = f"dns-api describe zone {zone.key.name} -n {zone.key.namespace}"
    raise NotInEffectError(f"the change is saved but has not taken effect; see `{describe}`")


async def _check_included_records(client: Client, manifest: Manifest) -> list[str] | None:
    """Return the problems of a Zone's copies, or None while some are pending."""
    # These modules are slow to import.
    from controllers.api.record_set import parse_record_set
    from controllers.api.zone_unit import parse_zone_unit
    from controllers.apps.include.plan import Tenancy, ZoneState, find_include_problem, plan_include
    from controllers.apps.include.wildcard import with_stand_ins

    zone = parse_zone(manifest)
    source_key = ObjectKey(zone.meta.namespace, zone.spec.include.name) if zone.spec.include else zone.key
    listed = await Reader(client, zone.meta.namespace).list_record_sets([zone.key, source_key])
    members = [each for each in map(StoredRecordSet, listed) if each.zone_key == zone.key]
    derived = [each for each in members if each.derivation in (INCLUDED, WILDCARD)]
    statuses = {
        str(each.key): each.status_text for each in derived if AUTOMATIC_ANNOTATION not in each.meta.annotations
    }
    if zone.spec.include is None:
        return None if statuses else []
    source = parse_zone(await client.get(ZONES, **source_key._asdict()))
    if problem := find_include_problem(zone, source):
        return [problem]

    async def read(each: Zone) -> ZoneState:
        claims = {ObjectKey.parse(obj): parse_record_set(obj) for obj in listed if zone_ref_key(obj) == each.key}
        return ZoneState(each, claims, [parse_zone_unit(unit) for unit in await list_units(client, each.key)])

    target, included = await read(zone), await read(source)
    copies = plan_include(target, included, Tenancy.from_units(included.units))
    plan = with_stand_ins(copies, target, included, (await _read_limited_namespaces(client, zone)).get)
    in_progress = {ObjectStatus.PENDING, ObjectStatus.DELETING, Reason.PROVIDER_CHANGE_PENDING}
    if plan.writes or plan.deletions or not in_progress.isdisjoint(statuses.values()):
        return None
    failures = [f"RecordSet {key}: {status}" for key, status in statuses.items() if status != ObjectStatus.LIVE]
    return plan.problems + failures


async def _read_limited_namespaces(client: Client, zone: Zone) -> dict[ObjectKey, ObjectMeta]:
    """Return the namespaces if their labels decide which of a Zone's limits apply, and the user can list them."""
    if any(grant.max_record_sets is not None for grant in zone.spec.allowed_record_sets):
        with suppress(Forbidden):
            return {each.key: each for each in map(ObjectMeta.parse, (await client.list(NAMESPACES)).items)}
    return {}
