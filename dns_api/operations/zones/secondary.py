"""Creation of secondary zones, and changes to their primaries."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from controllers.api.condition import ConditionType
from controllers.api.group import SECRETS, ZONE_CLASSES, ZONES
from controllers.api.zone import CATALOG_NOT_FOLLOWED, is_following
from controllers.api.zone_class import parse_zone_class
from dns_api.operations.change.records import is_served
from dns_api.operations.change.result import Deed, Result, Status, Verb, done
from dns_api.operations.change.steps import patch_settings
from dns_api.operations.output.errors import CommandError, NotInEffectError
from dns_api.operations.output.notices import inform
from dns_api.operations.read.conditions import WaitState
from dns_api.operations.read.connection import RFC2136
from dns_api.operations.read.objects import StoredZone, parse_conditions, parse_required
from dns_api.operations.read.published import secondary_status
from dns_api.operations.read.reader import fetch_zone
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.zones.connection import Connection, parse_connection
from dns_api.operations.zones.lifecycle import ZoneRequest, create_zone, delete_generated_secret, is_dedicated
from dns_api.operations.zones.primaries import allow_list, find_disallowed, parse_primaries
from dns_api.operations.zones.tsig import build_secret, parse_primary_key, store_generated
from lib.base.text import pluralize
from lib.base.timestamp import format_micro_time, utc_now
from lib.kube.client import Client
from lib.kube.errors import Forbidden, KubeError
from lib.kube.objects import Manifest


def is_transferred(zone: Manifest | None) -> WaitState:
    """Check that a secondary zone is served. A failed transfer ends the wait, because it rarely passes by itself."""
    if zone is None or parse_conditions(zone).find_current(ConditionType.PROGRAMMED) is None:
        return is_served(zone)
    error = secondary_status(StoredZone.parse(zone)).get("error")
    return WaitState(False, error, terminal=True) if error else is_served(zone)


async def wait_for_transfer(client: Client, zone: StoredZone, timeout_s: float) -> None:
    """Wait until a secondary zone is served. Raises NotInEffectError if the transfer fails."""
    if problems := await wait_for(client, ZONES, [zone.manifest], is_transferred, timeout_s):
        summary = f"zone {zone.domain} is saved, but the transfer has not succeeded"
        fix = f"it is retried; to change the primary or the key, run `dns-api zone set {zone.key} --primary ADDRESS`"
        raise NotInEffectError("\n  ".join([summary, *problems, fix]))


async def follow_transfer(client: Client, zone: Manifest, deeds: Sequence[Deed], wait_s: float | None) -> Result:
    """Return the result of `deeds` that start a transfer of `zone`, after waiting up to `wait_s` for that transfer."""
    result, stored = done(deeds, follows_later=True), StoredZone.parse(zone)
    if wait_s is None:
        return result
    try:
        await wait_for_transfer(client, stored, wait_s)
        note = describe_transfer(await fetch_zone(client, stored.key))
    except (NotInEffectError, KubeError) as error:
        return replace(result, status=Status.PENDING, error=error)
    return replace(result, status=Status.LIVE if deeds else Status.UNCHANGED, notes=[note])


def describe_transfer(zone: StoredZone) -> str:
    status = secondary_status(zone)
    content = pluralize(status["recordSets"], "record set")
    text = f"zone {zone.domain} is served as a secondary of {status['primary']}: serial {status['serial']}, {content}"
    return f"{text}. It is a catalog zone, and {CATALOG_NOT_FOLLOWED}" if status.get("isCatalog") else text


def describe_primaries(before: StoredZone, after: Manifest) -> list[Deed]:
    """Return what `set_primaries` has changed. A new key changes the revision in the Zone's reference to it."""
    if before.manifest["spec"] == after["spec"]:
        return []
    return [Deed(Verb.SAVE, f"the primary servers of {before.domain} ({', '.join(StoredZone.parse(after).primaries)})")]


def describe_retransfer(zone: StoredZone) -> list[Deed]:
    return [Deed(Verb.REQUEST, f"a full transfer of {zone.domain}")]


def has_tried_transfer(zone: Manifest | None) -> WaitState:
    """Check that a new secondary zone is served, or is accepted and has a transfer error."""
    return (
        WaitState(True)
        if zone is not None and secondary_status(StoredZone.parse(zone)).get("error")
        else is_served(zone)
    )


def with_primaries(request: ZoneRequest, primaries: Sequence[str], key_text: str | None) -> ZoneRequest:
    """Add the servers that the user entered. The RFC 2136 provider updates one, and a hosted zone copies from them.

    Raises CommandError.
    """
    is_connected = request.provider is not None and request.provider.name == RFC2136.name
    if not primaries or not is_connected:
        return replace(request, primaries=primaries)
    key = None if key_text is None else parse_primary_key(key_text)
    return replace(request, connection=parse_connection(only_primary(primaries), key))


def only_primary(primaries: Sequence[str]) -> str:
    """Return the server that receives a connected zone's updates. Raises CommandError if there are several."""
    if len(primaries) > 1:
        raise CommandError(f"updates go to one server, got {', '.join(primaries)}; give only the primary")
    return primaries[0]


async def create_with_key(
    client: Client,
    manifests: Sequence[Manifest],
    key_text: str | None,
    connection: Connection | None = None,
    *,
    dry_run: bool = False,
) -> StoredZone:
    """Like `create_zone`, but first store a secondary zone's TSIG key, and add a reference to the Zone's manifest."""
    if key_text is None or connection:
        return await create_zone(client, manifests, connection, dry_run=dry_run)

    zone = manifests[-1]
    secret = _build_secret(StoredZone.parse(zone), key_text)
    zone["spec"]["secondary"]["tsigSecretRef"] = {"name": secret["metadata"]["name"]}
    await create_zone(client, manifests, dry_run=True)
    await store_generated(client, SECRETS, secret, dry_run=dry_run)  # The first transfer already needs it.
    try:
        return await create_zone(client, manifests, dry_run=dry_run)
    except KubeError:
        if not dry_run:
            await delete_generated_secret(client, StoredZone.parse(zone))
        raise


async def set_primaries(
    client: Client,
    zone: StoredZone,
    primaries: Sequence[str],
    key_text: str | None = None,
    *,
    remove_key: bool = False,
    dry_run: bool = False,
) -> Manifest:
    """Replace the primaries of a secondary zone, its TSIG key, or both. Return the Zone.

    Empty `primaries` and a `key_text` of None keep the current values. Raises CommandError or KubeError.
    """
    domain, current = zone.domain, zone.manifest["spec"].get("secondary")
    if current is None:
        raise CommandError(
            f"{domain} is a primary zone; to make it a secondary, delete it and create it with --primary"
        )
    changes: Manifest = {"primaries": parse_primaries(primaries or current["primaries"])}
    if remove_key and key_text is not None:
        raise CommandError("the TSIG key cannot be both replaced and removed", "choose one")
    secret = None if key_text is None else _build_secret(zone, key_text)
    await _allow_primaries(client, zone, changes["primaries"], dry_run=dry_run)
    if secret is not None:
        stored = (await store_generated(client, SECRETS, secret, dry_run=dry_run))["metadata"]
        changes["tsigSecretRef"] = {"name": stored["name"], "revision": stored.get("resourceVersion")}
    if remove_key:
        changes["tsigSecretRef"] = None
    changed = await patch_settings(client, ZONES, zone.key, {"secondary": changes}, dry_run=dry_run)
    if remove_key and not dry_run:
        await delete_generated_secret(client, zone)
    return changed


def describe_key_removal(zone: StoredZone) -> str:
    return (
        f"without a TSIG key, the transfers of {zone.domain} are not authenticated, "
        "and they fail unless the primary allows them by address"
    )


async def request_retransfer(client: Client, zone: StoredZone, *, dry_run: bool = False) -> Manifest:
    """Ask for a full transfer, whatever the primary's serial is. Return the Zone. Raises CommandError or KubeError."""
    if zone.spec.secondary is None:
        raise CommandError(f"{zone.domain} is a primary zone; only a secondary zone is transferred")
    patch = {"spec": {"secondary": {"retransfer": format_micro_time(utc_now())}}}
    return await client.patch_merge(ZONES, patch, **zone.key._asdict(), dry_run=dry_run)


async def refresh_copy(client: Client, zone: StoredZone, timeout_s: float) -> tuple[StoredZone, str]:
    """Have the manager transfer a secondary zone if its primary has a newer one. Raises KubeError.

    Return the Zone afterwards, and why its copy may be out of date. That is empty if a primary has confirmed the copy.
    """
    if not is_following(zone.spec.secondary):
        return zone, find_refresh_problem(zone)
    request = format_micro_time(utc_now())
    await _set_refresh(client, zone, request)

    def is_answered(obj: Manifest | None) -> WaitState:
        return WaitState(obj is None or secondary_status(StoredZone.parse(obj)).get("refresh") == request)

    inform(f"asking the primary of {zone.domain} for its newest zone")
    has_timed_out = bool(await wait_for(client, ZONES, [zone.manifest], is_answered, timeout_s))
    zone = await fetch_zone(client, zone.key)
    # Server-side apply could not remove spec.secondary later while another field manager has a field in it.
    await _set_refresh(client, zone, None)
    return zone, find_refresh_problem(zone) or ("No refresh has finished in time." if has_timed_out else "")


async def _set_refresh(client: Client, zone: StoredZone, request: str | None) -> None:
    await client.patch_merge(ZONES, {"spec": {"secondary": {"refresh": request}}}, **zone.key._asdict())


def find_refresh_problem(zone: StoredZone) -> str:
    """Return why the copy of a secondary zone is known not to follow its primary, or empty text."""
    if not is_following(zone.spec.secondary):
        return "The Zone has already stopped following its primary."
    return str(secondary_status(zone).get("error", ""))


async def _allow_primaries(client: Client, zone: StoredZone, primaries: Sequence[str], *, dry_run: bool) -> None:
    """Update the allow list of the zone's own ZoneClass. That of a shared class is the platform's decision."""
    key = zone.class_key
    with suppress(Forbidden):  # The Zone's status then reports a primary that is not allowed.
        zone_class = parse_required(parse_zone_class, await client.get(ZONE_CLASSES, **key._asdict()))
        if (message := find_disallowed(zone_class, primaries)) is None:
            return
        if not is_dedicated(zone_class, zone.domain):
            raise CommandError(message)
        spec = {"parameters": {"allowedPrimaries": allow_list(primaries)}}
        await patch_settings(client, ZONE_CLASSES, key, spec, dry_run=dry_run)


def _build_secret(zone: StoredZone, key_text: str) -> Manifest:
    return build_secret(zone.key, zone.domain, parse_primary_key(key_text))
