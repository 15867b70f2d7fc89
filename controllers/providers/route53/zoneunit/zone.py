"""Creation, adoption and deletion of hosted zones.

Ownership is established by ID or saved CallerReference, never by name. Unhandled AWS errors raise Route53Error.
"""

from __future__ import annotations

import secrets
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.condition import ACCEPTED, ConditionResult, Reason, condition_false
from controllers.api.zone_unit import UnitZone
from controllers.providers.route53.client import HostedZone, Route53Api
from controllers.providers.route53.contract import (
    Parameters,
    SameNamePolicy,
    desired_tags,
    owner_tags,
    parse_adopted_zone_id,
)
from controllers.providers.route53.errors import (
    AccessDeniedError,
    CallerReferenceUsedError,
    NotFoundError,
    RejectedError,
)
from controllers.providers.route53.zoneunit.events import ProviderEvents
from controllers.providers.route53.zoneunit.state import ProviderState, ZoneChange, ZoneOperation
from controllers.providers.shared.api import CreationPolicy, DeletionPolicy
from controllers.providers.shared.ownership import OWNED_BY_ANOTHER_ZONE

SaveState = Callable[[ProviderState], Awaitable[None]]

RETAINED_BY_POLICY: Final = "zoneDeletionPolicy is Retain"
COMMENT: Final = "Managed by dns-api"
CREATING: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Route 53 is propagating the new hosted zone to its name servers."
)
DELETING: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Route 53 is propagating the deletion of the hosted zone."
)
CREATE_RETRY: Final = condition_false(Reason.PROVIDER_CHANGE_PENDING, "The hosted zone is about to be created.")
CREATION_DENIED: Final = condition_false(
    Reason.DENIED_BY_POLICY,
    "The ZoneClass does not allow creating hosted zones. Set spec.adoption.hostedZoneId to adopt one.",
)
NAME_IN_USE: Final = condition_false(
    Reason.PROVIDER_CONFLICT,
    "The AWS account already has a public hosted zone with this name. Set spec.adoption.hostedZoneId to adopt it.",
)
_TAGGED_ZONE_EXISTS: Final = (
    "Hosted zone {} is tagged for this Zone but is not recorded in its status. "
    "Set spec.adoption.hostedZoneId to adopt it."
)


@dataclass(frozen=True, slots=True)
class ZoneSyncResult:
    """The result of syncing a hosted zone. `zone` is set only if its record sets can be synced.

    `programmed` is None if the zone is in sync. `deleted` means that this Zone has nothing left to clean up.
    """

    state: ProviderState
    zone: HostedZone | None = None
    programmed: ConditionResult | None = None
    accepted: ConditionResult = ACCEPTED
    deleted: bool = False


class HostedZoneSyncer:
    """The lifecycle operations for one Zone's hosted zone.

    `save` persists provider state. `acquire` reserves a hosted zone ID, or returns False if another Zone owns it.
    """

    def __init__(
        self,
        client: Route53Api,
        zone: UnitZone,
        events: ProviderEvents,
        save: SaveState,
        acquire: Callable[[str], bool],
    ) -> None:
        self._client = client
        self._spec = zone
        self._events = events
        self._save = save
        self._acquire = acquire

    async def ensure(self, parameters: Parameters, state: ProviderState) -> ZoneSyncResult:
        """Observe, adopt or create the hosted zone."""
        try:
            adopted = parse_adopted_zone_id(self._spec.adoption)
        except ValueError as error:
            return ZoneSyncResult(state, accepted=condition_false(Reason.INVALID_ADOPTION, f"spec.{error}."))
        managed_id = state.hosted_zone_id
        if managed_id is not None and adopted not in (None, managed_id):
            message = f"This Zone already manages hosted zone {managed_id}, but spec.adoption specifies {adopted}."
            return ZoneSyncResult(state, accepted=condition_false(Reason.MANAGED_RESOURCE_MISMATCH, message))
        if account_mismatch := self._check_account(state):
            return account_mismatch
        zone_id = managed_id or adopted
        if zone_id is None:
            return await self._create(parameters, state)
        try:
            zone = await self._client.get_zone(zone_id)
        except NotFoundError:
            if state.created and adopted is None:
                return await self._create(parameters, ProviderState())
            message = f"The AWS account has no hosted zone {zone_id}."
            return ZoneSyncResult(
                state, programmed=condition_false(Reason.EXTERNAL_RESOURCE_NOT_FOUND, message), deleted=True
            )
        if mismatch := self._check_zone_match(zone):
            return ZoneSyncResult(state, programmed=condition_false(Reason.EXTERNAL_RESOURCE_MISMATCH, mismatch))
        if not self._acquire(zone.id):
            return ZoneSyncResult(state, programmed=OWNED_BY_ANOTHER_ZONE, deleted=True)
        if managed_id is None:
            state = replace(
                state, hosted_zone_id=zone.id, account=self._client.account_id, created=False, caller_reference=None
            )
            await self._save(state)
            self._events.zone_adopted(zone.id)
        try:
            # The writers of a shared zone must not keep overwriting each other's tags.
            await self._sync_tags(parameters, zone, overwrite=state.created or parameters.ownership.owner is None)
        except (AccessDeniedError, RejectedError) as error:
            if state.created:
                raise
            self._events.zone_not_tagged(zone.id, error.message)
        return await self._poll_change(zone, replace(state, account=self._client.account_id))

    async def finalize(self, policy: DeletionPolicy, state: ProviderState) -> ZoneSyncResult:
        """Apply the deletion policy. The result has `deleted` set when cleanup is complete."""
        if policy is DeletionPolicy.RETAIN:
            if state.hosted_zone_id is not None:
                self._events.zone_retained(state.hosted_zone_id, RETAINED_BY_POLICY)
            return ZoneSyncResult(state, deleted=True)
        if account_mismatch := self._check_account(state):
            return account_mismatch  # NoSuchHostedZone from another account would not prove deletion
        change = state.zone_change
        if change is not None and change.operation is ZoneOperation.DELETE:
            return await self._poll_deletion(change, state)
        zone = await self._find_zone_to_delete(state)
        if zone is None or not self._acquire(zone.id):
            return ZoneSyncResult(state, deleted=True)
        if mismatch := self._check_zone_match(zone):
            return ZoneSyncResult(state, programmed=condition_false(Reason.EXTERNAL_RESOURCE_MISMATCH, mismatch))
        try:
            change_id = await self._client.delete_zone(zone.id)
        except NotFoundError:
            return ZoneSyncResult(state, deleted=True)
        state = replace(state, zone_change=ZoneChange(ZoneOperation.DELETE, zone.id, change_id))
        await self._save(state)
        self._events.zone_submitted(ZoneOperation.DELETE, zone.id, change_id)
        return ZoneSyncResult(state, programmed=DELETING)

    async def _create(self, parameters: Parameters, state: ProviderState) -> ZoneSyncResult:
        if parameters.zone_creation_policy is CreationPolicy.DENY:
            return ZoneSyncResult(state, accepted=CREATION_DENIED)
        same_name = [zone for zone in await self._client.list_zones_by_name(self._spec.domain_name) if not zone.private]
        created = next((zone for zone in same_name if zone.caller_reference == state.caller_reference), None)
        if created is not None:
            return await self._record_creation(state, created, None)
        if same_name and parameters.same_name_zone_policy is SameNamePolicy.DENY:
            return ZoneSyncResult(state, programmed=NAME_IN_USE)
        if state.caller_reference is None:
            if tagged := await self._find_tagged_zone(same_name):
                return ZoneSyncResult(
                    state, programmed=condition_false(Reason.PROVIDER_CONFLICT, _TAGGED_ZONE_EXISTS.format(tagged.id))
                )
            state = replace(state, caller_reference=f"dns-api-{secrets.token_hex(16)}")
            await self._save(state)
        reference = state.caller_reference
        assert reference is not None, "the caller reference was set above"
        try:
            zone, change_id = await self._client.create_zone(self._spec.domain_name, reference, COMMENT)
        except CallerReferenceUsedError:
            if created := await self._find_by_caller_reference(state):
                return await self._record_creation(state, created, None)  # a delayed earlier request created it
            # The reference belongs to a deleted hosted zone and cannot be reused.
            await self._save(replace(state, caller_reference=None))
            return ZoneSyncResult(replace(state, caller_reference=None), programmed=CREATE_RETRY)
        return await self._record_creation(state, zone, change_id)

    async def _find_tagged_zone(self, same_name: list[HostedZone]) -> HostedZone | None:
        """Find a hosted zone tagged for this Zone, left by lost status or an earlier Zone with the same name."""
        expected_tags = owner_tags(self._spec).items()
        for zone in same_name:
            if expected_tags <= (await self._client.list_tags(zone.id)).items():
                return zone
        return None

    async def _record_creation(self, state: ProviderState, zone: HostedZone, change_id: str | None) -> ZoneSyncResult:
        change = ZoneChange(ZoneOperation.CREATE, zone.id, change_id) if change_id is not None else None
        state = replace(
            state, hosted_zone_id=zone.id, account=self._client.account_id, created=True, zone_change=change
        )
        await self._save(state)
        if change is not None:
            self._events.zone_submitted(change.operation, zone.id, change.change_id)
        return ZoneSyncResult(state, programmed=CREATING)

    async def _sync_tags(self, parameters: Parameters, zone: HostedZone, *, overwrite: bool) -> None:
        desired, current = desired_tags(parameters, self._spec), await self._client.list_tags(zone.id)
        if not overwrite:
            desired |= current
        missing = {key: value for key, value in desired.items() if current.get(key) != value}
        if missing:
            await self._client.add_tags(zone.id, missing)

    async def _poll_change(self, zone: HostedZone, state: ProviderState) -> ZoneSyncResult:
        change = state.zone_change
        if change is None:
            return ZoneSyncResult(state, zone)
        if await self._is_pending(change):
            return ZoneSyncResult(state, programmed=CREATING)
        self._events.zone_in_sync(change.operation, zone.id, change.change_id)
        return ZoneSyncResult(replace(state, zone_change=None), zone)

    async def _poll_deletion(self, change: ZoneChange, state: ProviderState) -> ZoneSyncResult:
        if await self._is_pending(change):
            return ZoneSyncResult(state, programmed=DELETING)
        self._events.zone_in_sync(change.operation, change.hosted_zone_id, change.change_id)
        self._events.zone_deleted(change.hosted_zone_id)
        return ZoneSyncResult(state, deleted=True)

    async def _is_pending(self, change: ZoneChange) -> bool:
        try:
            return await self._client.is_pending(change.change_id)
        except NotFoundError:  # old change IDs expire
            return False

    async def _find_zone_to_delete(self, state: ProviderState) -> HostedZone | None:
        """Find the hosted zone by saved ID or CallerReference. `spec.adoption` is ignored as it may have failed."""
        zone_id = state.hosted_zone_id
        if zone_id is None:
            created = await self._find_by_caller_reference(state)
            if created is None:
                return None
            zone_id = created.id
        try:
            return await self._client.get_zone(zone_id)
        except NotFoundError:
            return None

    def _check_account(self, state: ProviderState) -> ZoneSyncResult | None:
        """Return a failed result if the hosted zone is not in the identity's account."""
        if state.hosted_zone_id is None or state.account in (None, self._client.account_id):
            return None
        message = f"Hosted zone {state.hosted_zone_id} is not in the AWS account of the ZoneClass's identity."
        return ZoneSyncResult(state, programmed=condition_false(Reason.EXTERNAL_RESOURCE_MISMATCH, message))

    async def _find_by_caller_reference(self, state: ProviderState) -> HostedZone | None:
        if state.caller_reference is None:
            return None
        zones = await self._client.list_zones_by_name(self._spec.domain_name)
        return next((zone for zone in zones if zone.caller_reference == state.caller_reference), None)

    def _check_zone_match(self, zone: HostedZone) -> str | None:
        if zone.private:
            return f"Hosted zone {zone.id} is private. Only public hosted zones are supported."
        if zone.name != self._spec.domain_name:
            return f"The name of hosted zone {zone.id} does not match spec.domainName."
        return None
