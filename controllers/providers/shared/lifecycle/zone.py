"""Create, adopt and delete a zone at the DNS service.

A service can have several zones for one domain, so a Zone manages only the zone whose ID is saved in its ZoneUnit.
Suppose that the Zone example.com is new. `ZoneManager` saves a creation token, creates the zone, and saves the
zone's ID. If the response is lost, the backend recognizes the new zone with the help of the token, so the next
reconcile does not create a second zone.

Failed requests raise ProviderError, and failed status writes raise KubeError.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Final

from controllers.api.condition import ACCEPTED, PROGRAMMED, ConditionResult, Reason, condition_false, condition_unknown
from controllers.api.zone_unit import UnitZone
from controllers.providers.shared.api import BY_NAME, CreationPolicy
from controllers.providers.shared.lifecycle.abilities import ZoneAdministration
from controllers.providers.shared.lifecycle.errors import CreationTokenUsedError, ProviderError
from controllers.providers.shared.lifecycle.events import ADOPTED, DELETED, ZoneEvents
from controllers.providers.shared.lifecycle.model import RemoteZone
from controllers.providers.shared.lifecycle.ownership.tracker import check_other_owners
from controllers.providers.shared.lifecycle.protocol import ApiProvider, Backend, Parameters
from controllers.providers.shared.lifecycle.state import ZoneChange, ZoneOperation, ZoneState
from controllers.providers.shared.lifecycle.store import StatusStore
from controllers.providers.shared.ownership import OWNED_BY_ANOTHER_ZONE

PAUSED: Final = condition_unknown(Reason.RECONCILING, "Changes are paused until the Zone is accepted.")
CREATING: Final = condition_false(Reason.PROVIDER_CHANGE_PENDING, "The zone is being created.")
DELETING: Final = condition_false(Reason.PROVIDER_CHANGE_PENDING, "The zone is being deleted.")


@dataclass(frozen=True, slots=True)
class ZoneOutcome:
    """The result of reading, creating, adopting or deleting a zone, including the conditions to report on the Zone.

    Attributes:
        zone: The zone at the service, if this Zone manages it. Records can be created and updated only if `programmed`
            is also True.
        is_gone: The Zone has nothing at the service, so its RecordSets have no records to delete.
        retry_s: When to requeue, if that is not the usual delay after a rejection.
    """

    programmed: ConditionResult = PROGRAMMED
    accepted: ConditionResult = ACCEPTED
    zone: RemoteZone | None = None
    is_gone: bool = False
    retry_s: float | None = None

    @property
    def usable_zone(self) -> RemoteZone | None:
        return self.zone if self.programmed.accepted else None


_DESTINATION_IN_USE: Final = condition_false(
    Reason.PROVIDER_CONFLICT,
    "This or another Zone already manages that zone at the provider. Cancel the move. "
    "To change only the credentials, edit the identity.",
)


@dataclass(frozen=True, slots=True)
class ZoneManager:
    """The operations on the zone that one Zone object manages at the DNS service.

    `acquire` reserves a zone ID for this Zone, or returns False if another Zone manages that zone.
    """

    provider: ApiProvider
    backend: Backend
    parameters: Parameters
    spec: UnitZone
    store: StatusStore
    events: ZoneEvents
    acquire: Callable[[str], bool]

    @property
    def _owned_elsewhere(self) -> ZoneOutcome:
        # The usual message advises deleting the Zone. During a zone move, that would also take the zone offline at the
        # provider that still serves it. So the destination of a move advises canceling the move instead.
        return ZoneOutcome(_DESTINATION_IN_USE if self.spec.standby else OWNED_BY_ANOTHER_ZONE, is_gone=True)

    @property
    def _zones(self) -> ZoneAdministration:
        zones = self.backend.abilities.zones
        if zones is None:
            raise ProviderError("This provider cannot create or delete zones.")
        return zones

    async def ensure(self, *, configure: bool) -> ZoneOutcome:
        """Read the zone that this Zone manages. If there is none yet, adopt or create a zone.

        With `configure`, also repair the settings of an existing zone, such as its tags.
        """
        try:
            adopted_id = self._adopted_zone_id()
        except ValueError as error:
            return _not_accepted(Reason.INVALID_ADOPTION, f"spec.{error}.")
        managed_id = self.store.zone.zone_id
        if adopted_id == BY_NAME:
            if managed_id is None:
                return await self._adopt_by_name()
            adopted_id = managed_id  # A zone with the same name that is created later must not take its place.
        if managed_id is None:
            return await (self._create() if adopted_id is None else self._adopt(adopted_id))
        if adopted_id not in (None, managed_id):
            message = f"This Zone already manages zone {managed_id}, but spec.adoption specifies {adopted_id}."
            return _not_accepted(Reason.MANAGED_RESOURCE_MISMATCH, message)

        mismatch_reason = self.provider.mismatch_reason if adopted_id is None else Reason.EXTERNAL_RESOURCE_MISMATCH
        outcome = await self.observe(managed_id, mismatch_reason)
        if outcome.zone is not None:
            return await self._maintain(outcome.zone, configure=configure)
        was_deleted = outcome.programmed.reason is Reason.EXTERNAL_RESOURCE_NOT_FOUND
        if was_deleted and self.store.zone.recreate and adopted_id is None:
            self.store.forget_zone()
            return await self._create()
        return outcome

    async def observe(self, zone_id: str, mismatch_reason: Reason = Reason.EXTERNAL_RESOURCE_MISMATCH) -> ZoneOutcome:
        """Read a zone, and check that this Zone may manage it."""
        if self._is_in_another_account():
            return self._wrong_account(mismatch_reason)
        zone = await self.backend.get_zone(zone_id)
        if zone is None:
            has_own_ids = self.provider.adopted_zone_id is not None
            missing = zone_id if has_own_ids else f"{self.spec.domain_name}. Create the zone there first"
            message = f"{self.provider.title} has no zone {missing}."
            return ZoneOutcome(condition_false(Reason.EXTERNAL_RESOURCE_NOT_FOUND, message), is_gone=True)
        if zone.mismatch is not None:
            return ZoneOutcome(condition_false(mismatch_reason, zone.mismatch))
        if not self.acquire(zone.id):
            return self._owned_elsewhere
        return ZoneOutcome(zone=zone)

    async def delete(self) -> ZoneOutcome:
        """Take the next step in deleting the zone. The deletion is complete when the outcome has `is_gone`.

        Only a zone that the status identifies is deleted. The ID in `spec.adoption` is ignored, because the adoption
        may never have succeeded, and the zone would then be someone else's.
        """
        state = self.store.zone
        if state.zone_id is None:
            return await self._delete_unconfirmed_zone()
        if state.zone_change is not None and state.zone_change.operation is ZoneOperation.DELETE:
            return await self._await_deletion(state.zone_id, state.zone_change)
        outcome = await self.observe(state.zone_id)
        if outcome.zone is None:
            return outcome
        if (owner := self.parameters.ownership.owner) is not None:
            blocked = await check_other_owners(self.backend.abilities.ownership(outcome.zone), owner)
            if blocked is not None:
                return ZoneOutcome(blocked)
        change_id = await self._zones.delete_zone(outcome.zone)
        if change_id is None:
            return self._deleted(state.zone_id)
        await self.store.save_zone(replace(state, zone_change=ZoneChange(ZoneOperation.DELETE, change_id)))
        return self._pending(DELETING)

    def _adopted_zone_id(self) -> str | None:
        if self.provider.adopted_zone_id is not None:
            return self.provider.adopted_zone_id(self.spec)
        # The account is part of the ID because separate servers can each have a zone for the domain.
        return self.store.zone.zone_id or f"{self.spec.domain_name}@{self.backend.account_id}"

    async def _adopt_by_name(self) -> ZoneOutcome:
        find_by_name = self.backend.abilities.find_by_name
        assert find_by_name is not None, "only a provider that can search returns BY_NAME"
        found = await find_by_name()
        if len(found) == 1:
            return await self._adopt(found[0])
        subject = f"for {self.spec.domain_name} that the ZoneClass allows"
        if not found:
            message = f"{self.provider.title} has no zone {subject}. Create it there, or remove spec.adoption."
            return ZoneOutcome(condition_false(Reason.EXTERNAL_RESOURCE_NOT_FOUND, message), is_gone=True)
        message = f"{self.provider.title} has {len(found)} zones {subject}. Choose one with {self.provider.zone_adoption_field}."
        return ZoneOutcome(condition_false(Reason.EXTERNAL_RESOURCE_MISMATCH, message))

    async def _adopt(self, zone_id: str) -> ZoneOutcome:
        outcome = await self.observe(zone_id)
        zone = outcome.zone
        if zone is None:
            return outcome
        if zone.unusable is not None:
            return ZoneOutcome(zone.unusable)
        await self._save_new_zone(zone, ZoneState())
        self.events.on_zone(ADOPTED, f"Adopted {self._describe(zone.id)}.")
        return await self._maintain(zone)

    async def _create(self) -> ZoneOutcome:
        token = self.store.zone.creation_token
        is_denied = self.parameters.zone_creation_policy is CreationPolicy.DENY
        # If a creation token is saved, search for the zone even though the policy denies creation. An earlier request
        # may have created the zone before the policy changed.
        if is_denied and token is None:
            return self._creation_denied()
        search = await self._zones.find_zone(token)
        if search.created is not None:
            return await self._accept_created(search.created, None)
        if is_denied:
            return self._creation_denied()
        if search.conflict is not None:
            return ZoneOutcome(condition_false(Reason.PROVIDER_CONFLICT, search.conflict))

        is_first_attempt = token is None
        if token is None:
            token = search.new_token
            await self.store.save_zone(ZoneState(creation_token=token), is_intent=True)
        try:
            zone, change_id = await self._zones.create_zone(token)
        except CreationTokenUsedError:
            self.store.forget_zone()
            return self._pending(CREATING)
        except ProviderError as error:
            # The only request with this creation token has definitely failed, so discard the token. If it were kept, a
            # zone that someone else creates later could be mistaken for the result of that request.
            if is_first_attempt and not error.outcome_unknown:
                self.store.forget_zone()
            raise
        return await self._accept_created(zone, change_id)

    async def _accept_created(self, zone: RemoteZone, change_id: str | None) -> ZoneOutcome:
        if zone.mismatch is not None:
            return ZoneOutcome(condition_false(Reason.PROVIDER_CONFLICT, zone.mismatch))
        if not self.acquire(zone.id):
            return self._owned_elsewhere
        change = ZoneChange(ZoneOperation.CREATE, change_id) if change_id is not None else None
        await self._save_new_zone(zone, replace(self.store.zone, recreate=True, zone_change=change))
        return await self._maintain(zone)

    async def _save_new_zone(self, zone: RemoteZone, state: ZoneState) -> None:
        """Write the ID of a created or adopted zone to the status immediately.

        This must happen before any record is changed. Otherwise, a crash could lose the ID, and with it the way to find
        those records.
        """
        self.store.observe_zone(zone)
        await self.store.save_zone(replace(state, zone_id=zone.id, account=self.backend.account_id))

    async def _maintain(self, zone: RemoteZone, *, configure: bool = True) -> ZoneOutcome:
        """Apply the ZoneClass's settings to a managed zone, and report it as pending while its creation propagates."""
        self.store.observe_zone(zone)
        # Always set the account, because a status that the Go implementation of dns-api wrote does not have it.
        self.store.zone = state = replace(self.store.zone, account=self.backend.account_id)
        settings = self.backend.abilities.zone_settings
        if configure and settings is not None:
            await settings.configure_zone(zone, created=state.recreate, is_new=state.zone_change is not None)
        if state.zone_change is not None:
            if not await self._confirm_change(zone.id, state.zone_change):
                return self._pending(CREATING)
            self.store.zone = replace(state, zone_change=None)
        return ZoneOutcome(zone.unusable or PROGRAMMED, zone=zone)

    async def _delete_unconfirmed_zone(self) -> ZoneOutcome:
        """Finish the deletion of a Zone that has a creation token but no zone ID.

        The request to create the zone may have succeeded although its response was lost. Search for that zone, and
        delete it if it exists.
        """
        search = await self._zones.find_zone(self.store.zone.creation_token)
        if search.created is not None:
            if not self.acquire(search.created.id):
                return self._owned_elsewhere
            await self._save_new_zone(search.created, self.store.zone)
            return await self.delete()
        if search.may_appear:
            return ZoneOutcome(DELETING, retry_s=self.provider.intervals.grace_s)
        return ZoneOutcome(is_gone=True)

    async def _await_deletion(self, zone_id: str, change: ZoneChange) -> ZoneOutcome:
        if self._is_in_another_account():
            return self._wrong_account(Reason.EXTERNAL_RESOURCE_MISMATCH)
        if not await self._confirm_change(zone_id, change):
            return self._pending(DELETING)
        return self._deleted(zone_id)

    async def _confirm_change(self, zone_id: str, change: ZoneChange) -> bool:
        """Return whether a creation or deletion has propagated, and emit its Event if so."""
        propagation = self.backend.abilities.propagation
        if propagation is None:
            return True
        if await propagation.is_pending(change.change_id):
            return False
        propagation.on_zone_change_done(zone_id, change)
        return True

    def _is_in_another_account(self) -> bool:
        return self.store.zone.account not in (None, self.backend.account_id)

    def _wrong_account(self, reason: Reason) -> ZoneOutcome:
        message = f"Zone {self.store.zone.zone_id} belongs to another account. Use an identity for that account."
        return ZoneOutcome(condition_false(reason, message))

    def _creation_denied(self) -> ZoneOutcome:
        message = f"The ZoneClass does not allow creating zones. Set {self.provider.zone_adoption_field} to adopt one."
        return _not_accepted(Reason.DENIED_BY_POLICY, message)

    def _pending(self, condition: ConditionResult) -> ZoneOutcome:
        return ZoneOutcome(condition, retry_s=self.provider.intervals.change_poll_s)

    def _deleted(self, zone_id: str) -> ZoneOutcome:
        self.events.on_zone(DELETED, f"Deleted {self._describe(zone_id)}.")
        return ZoneOutcome(is_gone=True)

    def _describe(self, zone_id: str) -> str:
        return f"{self.provider.title} zone {zone_id} for {self.spec.domain_name}"


def _not_accepted(reason: Reason, message: str) -> ZoneOutcome:
    return ZoneOutcome(PAUSED, condition_false(reason, message))
