"""Creation and adoption of Cloudflare zones.

Zones are managed by ID. Lookups by name only detect conflicts and recover from a lost create response.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any, Final

from controllers.api.condition import ACCEPTED, PROGRAMMED, ConditionResult, Reason, condition_false
from controllers.api.zone_unit import UnitZone, ZoneUnitStatus
from controllers.providers.cloudflare.codec import FULL_ZONE_TYPE, CloudflareZone, is_valid_id
from controllers.providers.cloudflare.contract import Parameters, ZoneAdoption, parse_payload
from controllers.providers.cloudflare.errors import CloudflareError, NotFoundError
from controllers.providers.cloudflare.session import Account
from controllers.providers.cloudflare.zoneunit.state import Intents
from controllers.providers.shared.api import CreationPolicy
from controllers.providers.shared.status import ProviderFields

USABLE_STATUSES: Final = frozenset({"pending", "active"})
MOVED: Final = "moved"
CREATION_DENIED: Final = "The ZoneClass does not allow creating zones. Set spec.adoption.zoneID to adopt one."

SaveIntents = Callable[[Intents], Awaitable[None]]


@dataclass(frozen=True, slots=True)
class ZoneSyncResult:
    """The result of syncing a zone. `remote_zone` is set only if this Zone manages it.

    `adopted` and `created` refer to this reconcile. `missing` means that it was deleted or belongs to another
    Zone.
    """

    programmed: ConditionResult
    intents: Intents
    accepted: ConditionResult = ACCEPTED
    remote_zone: CloudflareZone | None = None
    adopted: bool = False
    created: bool = False
    missing: bool = False
    failure: CloudflareError | None = None

    @property
    def usable(self) -> bool:
        return self.remote_zone is not None and self.programmed.accepted


def managed_zone_id(status: ZoneUnitStatus) -> str | None:
    """Return the zone ID saved in the main ZoneUnit's status."""
    provider = status.zone.provider if status.zone is not None else None
    zone = (provider.data or {}).get("zone") if provider is not None else None
    value = zone.get("id") if isinstance(zone, dict) else None
    return value if is_valid_id(value) else None


def recorded_account_id(status: ZoneUnitStatus) -> str | None:
    """Return the account ID saved in the main ZoneUnit's status."""
    provider = status.zone.provider if status.zone is not None else None
    value = (provider.state or {}).get("account") if provider is not None else None
    return value if is_valid_id(value) else None


def account_mismatch_message(zone_id: str) -> str:
    return f"Cloudflare zone {zone_id} belongs to another account. Use a token for that account."


def zone_data(remote_zone: CloudflareZone) -> ProviderFields:
    """Build the Zone's `status.provider.data`."""
    zone: dict[str, Any] = {"id": remote_zone.id, "status": remote_zone.status, "type": remote_zone.type}
    return {"zone": zone}


async def ensure_zone(
    account: Account,
    zone: UnitZone,
    managed_id: str | None,
    parameters: Parameters,
    intents: Intents,
    save_intents: SaveIntents,
    recorded_account: str | None = None,
) -> ZoneSyncResult:
    """Observe, adopt or create the Cloudflare zone.

    `managed_id` and `recorded_account` come from the status. Cloudflare errors are returned in the result;
    `save_intents` may raise KubeError.
    """
    adoption = parse_payload(ZoneAdoption, zone.adoption, "adoption") if zone.adoption is not None else None
    if isinstance(adoption, str) or (adoption is not None and not is_valid_id(adoption.zone_id)):
        problem = adoption if isinstance(adoption, str) else "adoption.zoneID: must be 32 lowercase hexadecimal digits"
        condition = condition_false(Reason.INVALID_ADOPTION, f"spec.{problem}.")
        return ZoneSyncResult(condition_false(Reason.PROVIDER_INVALID_REQUEST, condition.message), intents, condition)
    adopted_id = adoption.zone_id if adoption is not None else None
    if managed_id is not None and adopted_id not in (None, managed_id):
        message = f"This Zone already manages Cloudflare zone {managed_id}, but spec.adoption.zoneID differs."
        condition = condition_false(Reason.MANAGED_RESOURCE_MISMATCH, message)
        return ZoneSyncResult(condition_false(Reason.EXTERNAL_RESOURCE_MISMATCH, message), intents, condition)
    if managed_id is not None and recorded_account not in (None, account.id):
        reason = Reason.EXTERNAL_RESOURCE_MISMATCH if adopted_id is not None else Reason.PROVIDER_CONFLICT
        return ZoneSyncResult(condition_false(reason, account_mismatch_message(managed_id)), intents)
    try:
        target = managed_id or adopted_id
        if target is not None:
            return await _observe_zone(
                account, zone, target, intents, adopted=adopted_id is not None, new=managed_id is None
            )
        return await _create_zone(account, zone, parameters, intents, save_intents)
    except CloudflareError as error:
        return ZoneSyncResult(condition_false(error.reason, f"{error.message}."), intents, failure=error)


async def _observe_zone(
    account: Account, zone: UnitZone, zone_id: str, intents: Intents, *, adopted: bool, new: bool
) -> ZoneSyncResult:
    try:
        remote_zone = await account.client.get_zone(zone_id)
    except NotFoundError:
        condition = condition_false(Reason.EXTERNAL_RESOURCE_NOT_FOUND, f"Cloudflare has no zone {zone_id}.")
        return ZoneSyncResult(condition, intents, missing=True)
    mismatch = check_zone_match(remote_zone, zone.domain_name, account.id)
    if mismatch is not None:
        reason = Reason.EXTERNAL_RESOURCE_MISMATCH if adopted else Reason.PROVIDER_CONFLICT
        return ZoneSyncResult(condition_false(reason, mismatch), intents)
    condition = evaluate_zone_status(remote_zone, adopted=adopted)
    if new and remote_zone.status == MOVED:
        return ZoneSyncResult(condition, intents)
    return ZoneSyncResult(condition, intents.with_zone(None), remote_zone=remote_zone, adopted=new)


async def _create_zone(
    account: Account, zone: UnitZone, parameters: Parameters, intents: Intents, save_intents: SaveIntents
) -> ZoneSyncResult:
    if parameters.zone_creation_policy is CreationPolicy.DENY and intents.zone_since is None:
        denied = condition_false(Reason.DENIED_BY_POLICY, CREATION_DENIED)
        return ZoneSyncResult(
            condition_false(Reason.EXTERNAL_RESOURCE_NOT_FOUND, "No zone is adopted, and zone creation is denied."),
            intents,
            denied,
        )
    listing = await account.client.list_zones_by_name(zone.domain_name, account.id)
    matching = [each for each in listing.zones if intents.matches_zone(each)]
    if len(listing.zones) == 1 and matching:
        return ZoneSyncResult(
            evaluate_zone_status(matching[0], adopted=False),
            intents.with_zone(None),
            remote_zone=matching[0],
            created=True,
        )
    if listing.zones:
        message = (
            f"Cloudflare zone {zone.domain_name} already exists. Adopt it with spec.adoption.zoneID, or delete it."
        )
        return ZoneSyncResult(condition_false(Reason.PROVIDER_CONFLICT, message), intents)
    new_intents = intents.with_zone(intents.zone_since or listing.listed_at)
    await save_intents(new_intents)
    try:
        remote_zone = await account.client.create_zone(zone.domain_name, account.id)
    except CloudflareError as error:
        # A rejected request created nothing, but an earlier request's intent must be kept.
        remaining = intents if error.outcome_known else new_intents
        return ZoneSyncResult(condition_false(error.reason, f"{error.message}."), remaining, failure=error)
    mismatch = check_zone_match(remote_zone, zone.domain_name, account.id)
    if mismatch is not None:
        return ZoneSyncResult(condition_false(Reason.PROVIDER_CONFLICT, mismatch), new_intents)
    return ZoneSyncResult(
        evaluate_zone_status(remote_zone, adopted=False),
        new_intents.with_zone(None),
        remote_zone=remote_zone,
        created=True,
    )


def check_zone_match(remote_zone: CloudflareZone, domain: str, account_id: str) -> str | None:
    """Return an error message if the zone has the wrong domain, account or type."""
    if remote_zone.name != domain:
        return f"Zone {remote_zone.id} at Cloudflare is {remote_zone.name}, not {domain}."
    if remote_zone.account_id != account_id:
        return account_mismatch_message(remote_zone.id)
    if remote_zone.type != FULL_ZONE_TYPE:
        return f"Cloudflare zone {remote_zone.id} must have type {FULL_ZONE_TYPE}, got {remote_zone.type}."
    return None


def evaluate_zone_status(remote_zone: CloudflareZone, *, adopted: bool) -> ConditionResult:
    """Map Cloudflare's zone status to a Programmed condition."""
    if remote_zone.status in USABLE_STATUSES:
        return PROGRAMMED
    if remote_zone.status == MOVED:
        reason = Reason.EXTERNAL_RESOURCE_MISMATCH if adopted else Reason.PROVIDER_CONFLICT
        return condition_false(reason, "Cloudflare reports that the domain has moved to other name servers.")
    state = remote_zone.status or "unknown"
    return condition_false(Reason.PROVIDER_CHANGE_PENDING, f"The zone is {state} at Cloudflare.")
