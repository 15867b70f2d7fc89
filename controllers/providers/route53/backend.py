"""The lifecycle's `Backend` for Route 53, and the provider's description."""

from collections.abc import Callable, Collection, Sequence
from concurrent.futures import Executor
from contextlib import suppress
from dataclasses import dataclass
from functools import lru_cache
from typing import Final, override

from controllers.api.zone_unit import UnitZone
from controllers.providers.route53.alias import order_by_target
from controllers.providers.route53.client import RECORDS_PER_PAGE, HostedZone, Route53Api
from controllers.providers.route53.codec import MAX_BATCH, ChangeAction, Route53Record
from controllers.providers.route53.config import MAX_PENDING_CHANGES
from controllers.providers.route53.contract import (
    Parameters,
    SameNamePolicy,
    ZoneType,
    desired_tags,
    evaluate_parameters,
    owner_tags,
    parse_adopted_zone_id,
)
from controllers.providers.route53.errors import (
    BatchRejectedError,
    CallerReferenceUsedError,
    NotFoundError,
    PermissionDeniedError,
    RejectedError,
)
from controllers.providers.route53.identity.resource import ROUTE53_IDENTITIES, Route53Identity
from controllers.providers.route53.ownership_backend import Route53Backend, delete_ownership_records
from controllers.providers.route53.permissions import Denials, Permission
from controllers.providers.route53.records import Route53Records
from controllers.providers.route53.routing import Route53Routing
from controllers.providers.route53.session import CredentialChain, SessionCache
from controllers.providers.route53.state import OPERATIONS, Route53Format
from controllers.providers.shared.lifecycle.abilities import BackendAbilities, PartialListing
from controllers.providers.shared.lifecycle.errors import ChangeRejectedError, CreationTokenUsedError
from controllers.providers.shared.lifecycle.events import ZoneEvents
from controllers.providers.shared.lifecycle.model import BatchLimits, Change, Listing, Receipt, RemoteZone, ZoneSearch
from controllers.providers.shared.lifecycle.protocol import ApiProvider, Backend, Identities, Intervals
from controllers.providers.shared.lifecycle.state import ZoneChange, ZoneOperation
from controllers.runtime.recorder import EventType
from lib.base import system
from lib.base.ratelimit import KeyedRateLimiter
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn

COMMENT: Final = "Managed by dns-api"
LIMITS: Final = BatchLimits(MAX_BATCH, MAX_BATCH, "1,000 values or 32,000 characters")
MAX_REMEMBERED_ZONES: Final = 10_000


def describe_provider(
    get_identity: Callable[[ObjectKey], Route53Identity | None],
    sessions: SessionCache,
    limiters: KeyedRateLimiter,
    executor: Executor,
    intervals: Intervals,
    now: Callable[[], float] = system.monotonic,
    max_pending_changes: int = MAX_PENDING_CHANGES,
) -> ApiProvider:
    """Describe Route 53 to the lifecycle. All zones share the sessions, per-account rate limiters and threads."""

    @lru_cache(maxsize=MAX_REMEMBERED_ZONES)
    def denials_for(chain: CredentialChain, zone: ObjectKey) -> Denials:
        return Denials(now)

    def connect(chain: CredentialChain, parameters: Parameters, spec: UnitZone, events: ZoneEvents) -> Backend:
        client = Route53Api(chain, sessions, limiters.for_key(chain.spec.account_id), executor)
        denials = denials_for(chain, ObjectKey(spec.ref.namespace, spec.ref.name))
        return HostedZoneBackend(client, parameters, spec, events, denials)

    return ApiProvider(
        name="route53",
        title="Route 53",
        codec=Route53Records(),
        identities=Identities(ROUTE53_IDENTITIES.kind, get_identity, lambda each: CredentialChain(each.key, each.spec)),
        parse_parameters=evaluate_parameters,
        adopted_zone_id=lambda spec: parse_adopted_zone_id(spec.adoption),
        connect=connect,
        intervals=intervals,
        state_format=Route53Format(),
        zone_adoption_field="spec.adoption.hostedZoneId",
        record_adoption_field="spec.adoption.enabled",
        unsaved_parameters=frozenset({"tags"}),
        caches_zone=True,  # all zones of an account share a few requests per second
        requests_per_s=limiters.policy.rate_per_s,
        max_pending_changes=max_pending_changes,
        checks_type_conflicts=False,
        routing=Route53Routing,
    )


@dataclass(frozen=True, slots=True)
class HostedZoneBackend(Backend):
    """The Route 53 requests for one Zone. The creation token is the CallerReference of CreateHostedZone."""

    client: Route53Api
    parameters: Parameters
    spec: UnitZone
    events: ZoneEvents
    denials: Denials

    @property
    @override
    def abilities(self) -> BackendAbilities:
        return BackendAbilities(
            zones=self,
            zone_settings=self,
            propagation=self,
            partial_listing=PartialListing(self.list_names, RECORDS_PER_PAGE),
            ownership=self.ownership_backend,
            find_by_name=self.find_by_name,
        )

    @property
    @override
    def account_id(self) -> str:
        return self.client.account_id

    @override
    async def get_zone(self, zone_id: str) -> RemoteZone | None:
        try:
            return self._to_remote(await self._read_zone(zone_id))
        except NotFoundError:
            return None

    async def _read_zone(self, zone_id: str) -> HostedZone:
        if not self.denials.should_try(Permission.GET_HOSTED_ZONE):
            with suppress(PermissionDeniedError):  # The role may have been given the full policy instead.
                return await self.client.find_listed_zone(zone_id)
        try:
            zone = await self.client.get_zone(zone_id)
        except PermissionDeniedError:
            # If this fails too, the Zone reports the error, and the next attempt starts with GetHostedZone again.
            zone = await self.client.find_listed_zone(zone_id)
            self.denials.record_denied(Permission.GET_HOSTED_ZONE, self.events)
        else:
            self.denials.record_allowed(Permission.GET_HOSTED_ZONE)
        return zone

    async def find_by_name(self) -> list[str]:
        # The role of an external-dns installation may list all zones, but not search them by name.
        wanted = self.spec.domain_name, self.parameters.zone_type is ZoneType.PRIVATE
        return [zone.id for zone in await self.client.list_zones() if (zone.name, zone.private) == wanted]

    async def find_zone(self, creation_token: str | None) -> ZoneSearch:
        new_token = f"dns-api-{system.token_hex(16)}"
        same_name = [zone for zone in await self.client.list_zones_by_name(self.spec.domain_name) if not zone.private]
        for zone in same_name:
            if zone.caller_reference == creation_token:
                return ZoneSearch(new_token, created=await self.get_zone(zone.id))  # listings omit the name servers
        if same_name and self.parameters.same_name_zone_policy is SameNamePolicy.DENY:
            return ZoneSearch(new_token, conflict=_describe_existing(same_name[0], self.spec.ref.key))
        if creation_token is None:
            return ZoneSearch(new_token, conflict=await self._check_not_tagged(same_name))
        return ZoneSearch(new_token)

    async def create_zone(self, creation_token: str) -> tuple[RemoteZone, str | None]:
        try:
            zone, change_id = await self.client.create_zone(self.spec.domain_name, creation_token, COMMENT)
        except CallerReferenceUsedError as error:
            created = (await self.find_zone(creation_token)).created
            if created is None:
                raise CreationTokenUsedError(error.message) from error
            return created, None  # a delayed earlier request created it
        self._emit_submitted(ZoneOperation.CREATE, zone.id, change_id)
        return self._to_remote(zone), change_id

    async def delete_zone(self, zone: RemoteZone) -> str | None:
        try:
            if (owner := self.parameters.ownership.owner) is not None:
                await delete_ownership_records(self.client, zone.id, Fqdn(self.spec.domain_name), owner)
            change_id = await self.client.delete_zone(zone.id)
        except NotFoundError:
            return None
        self._emit_submitted(ZoneOperation.DELETE, zone.id, change_id)
        return change_id

    async def configure_zone(self, zone: RemoteZone, *, created: bool, is_new: bool) -> None:
        if is_new:
            # A new hosted zone must get its tags, which identify it if the Zone's status is lost. Later, a failure
            # to repair the tags must not stop changes to the records.
            await self._sync_tags(zone.id, overwrite=True)
            return
        if not self.denials.should_try(Permission.TAGS):
            return
        try:
            # The writers of a shared zone must not keep overwriting each other's tags.
            await self._sync_tags(zone.id, overwrite=created or self.parameters.ownership.owner is None)
        except PermissionDeniedError:
            self.denials.record_denied(Permission.TAGS, self.events)
        except RejectedError as error:
            message = f"Failed to tag hosted zone {zone.id}; check the limit of 50 tags. {error.message}"
            self.events.on_zone("Route53HostedZoneNotTagged", message, EventType.WARNING)
        else:
            self.denials.record_allowed(Permission.TAGS)

    @override
    async def list_records(self, zone: RemoteZone, expected_ids: Sequence[tuple[str, ...]]) -> Listing:
        observed = await self.client.list_records(zone.id)
        return Listing([record for records in observed.values() for record in records])

    async def list_names(
        self, zone: RemoteZone, names: Collection[str], expected_ids: Sequence[tuple[str, ...]]
    ) -> Listing:
        records: list[Route53Record] = []
        for name in sorted(names):
            records += await self.client.list_names(zone.id, [name])
        return Listing(records)

    @override
    async def apply(self, zone: RemoteZone, changes: Sequence[Change]) -> Receipt:
        changes = order_by_target(changes, zone.id)
        try:
            change_id = await self.client.submit_batch(zone.id, [each for change in changes for each in change.request])
        except BatchRejectedError as error:
            raise ChangeRejectedError(error.rejection, error.reason, error.message) from error
        for change in changes:
            message = f"{change.request[-1].action} was submitted as change {change_id}."
            self.events.on_record_set(change.item.key, "Route53RecordSetChangeSubmitted", message)
        created_ids = {change.item.key: _created_ids(change) for change in changes if change.created}
        return Receipt(created_ids, change_id, is_proof=True)

    async def is_pending(self, change_id: str) -> bool:
        """Without GetChange, no change counts as pending. The lifecycle still confirms each one with a listing."""
        if not self.denials.should_try(Permission.GET_CHANGE):
            return False
        try:
            is_pending = await self.client.is_pending(change_id)
        except NotFoundError:  # old change IDs expire
            return False
        except PermissionDeniedError:
            self.denials.record_denied(Permission.GET_CHANGE, self.events)
            return False
        self.denials.record_allowed(Permission.GET_CHANGE)
        return is_pending

    def ownership_backend(self, zone: RemoteZone) -> Route53Backend:
        return Route53Backend(self.client, zone.id, Fqdn(self.spec.domain_name))

    def on_zone_change_done(self, zone_id: str, change: ZoneChange) -> None:
        if Permission.GET_CHANGE in self.denials:
            return  # Route 53 has not said that it is in sync.
        message = f"{self._describe(change.operation, zone_id)} is in sync: change {change.change_id}."
        self.events.on_zone("Route53HostedZoneChangeInSync", message)

    def on_record_change_done(self, record_set: ObjectKey, change_id: str) -> None:
        if Permission.GET_CHANGE in self.denials:
            return
        self.events.on_record_set(record_set, "Route53RecordSetChangeInSync", f"Change {change_id} is in sync.")

    async def _check_not_tagged(self, same_name: Sequence[HostedZone]) -> str | None:
        """Report a hosted zone that is tagged for this Zone, left by a lost status or an earlier Zone of that name."""
        expected_tags = owner_tags(self.spec).items()
        for zone in same_name:
            if expected_tags <= (await self.client.list_tags(zone.id)).items():
                return (
                    f"Hosted zone {zone.id} is tagged for this Zone but is not recorded in its status. "
                    "Set spec.adoption.hostedZoneId to adopt it."
                )
        return None

    async def _sync_tags(self, zone_id: str, *, overwrite: bool) -> None:
        desired, current = desired_tags(self.parameters, self.spec), await self.client.list_tags(zone_id)
        if not overwrite:
            desired |= current
        await self.client.add_tags(zone_id, {key: value for key, value in desired.items() if current.get(key) != value})

    def _to_remote(self, zone: HostedZone) -> RemoteZone:
        mismatch = None
        zone_type = ZoneType.PRIVATE if zone.private else ZoneType.PUBLIC
        if zone_type is not self.parameters.zone_type:
            mismatch = (
                f"Hosted zone {zone.id} is {zone_type.lower()}. "
                f"To adopt it, create the Zone with a ZoneClass that has zoneType {zone_type}."
            )
        elif zone.name != self.spec.domain_name:
            mismatch = f"The name of hosted zone {zone.id} does not match spec.domainName."
        return to_remote(zone, mismatch)

    def _emit_submitted(self, operation: ZoneOperation, zone_id: str, change_id: str) -> None:
        message = f"{self._describe(operation, zone_id)} was submitted as change {change_id}."
        self.events.on_zone("Route53HostedZoneChangeSubmitted", message)

    def _describe(self, operation: ZoneOperation, zone_id: str) -> str:
        return f"{OPERATIONS[operation]} of hosted zone {zone_id} for {self.spec.domain_name}"


def _describe_existing(zone: HostedZone, key: ObjectKey) -> str:
    return (
        f"The AWS account already has a public hosted zone with this name. To adopt it, set spec.adoption.hostedZoneId "
        f"(zoneID in the chart's values) to {zone.id}. To adopt its records too, "
        f"run `dns-api zone import --route53 {zone.id} -n {key.namespace} --name {key.name} --apply`."
    )


def to_remote(zone: HostedZone, mismatch: str | None = None) -> RemoteZone:
    name_servers = () if zone.private else zone.name_servers  # Those in a private zone's NS records are placeholders.
    return RemoteZone(zone.id, name_servers, LIMITS, {"hostedZoneID": zone.id}, mismatch)


def _created_ids(change: Change) -> tuple[str, ...]:
    return tuple(each.record.id for each in change.request if each.action is ChangeAction.CREATE)
