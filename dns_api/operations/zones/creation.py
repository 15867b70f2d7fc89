"""The step that creates a zone."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import override

from controllers.api.grant_advice import advise_manifest_instead
from controllers.api.group import ZONES
from controllers.api.server_group import group_of_class
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_tree import Servers
from dns_api.operations.change.proposal import Effect, Fate, Step, Wait, WriteContext
from dns_api.operations.change.records import Change, is_served
from dns_api.operations.change.result import Deed, Verb
from dns_api.operations.change.waiting import unless_blocked, wait_error
from dns_api.operations.read.conditions import ConditionGoal, WaitState
from dns_api.operations.read.objects import StoredZone, parse_conditions, parse_required
from dns_api.operations.read.reader import fetch_zone
from dns_api.operations.read.store import format_keys
from dns_api.operations.read.waiting import wait_for
from dns_api.operations.zones.connection import CloudConnection, describe_account, is_turned_away
from dns_api.operations.zones.deletion import Deletion, delete_zone, finish_deletion, is_name_taken
from dns_api.operations.zones.lifecycle import ZoneRequest, build_zone, read_future_class
from dns_api.operations.zones.parent import choose_delegation, wait_for_delegation
from dns_api.operations.zones.second_view import choose_view_settings
from dns_api.operations.zones.secondary import create_with_key, has_tried_transfer, wait_for_transfer
from dns_api.operations.zones.settings import is_signed
from dns_api.operations.zones.sharing import allows_all_namespaces
from lib.kube.client import Client
from lib.kube.objects import Manifest


@dataclass(frozen=True, slots=True)
class CreateZone(Step):
    """Create a Zone, and the class and credentials that it needs. A Zone that is rejected is deleted again.

    Attributes:
        objects: The result of `build_zone`.
        zone_class: The new or existing class of the Zone, or None if the user cannot read the class.
        key_text: The TSIG key of a secondary zone.
        precedes_records: Later steps write to the zone, so this one waits until it is accepted.
        account_notes: The lines of the plan that name the cloud account, and the sources of a second view.
    """

    request: ZoneRequest
    objects: Sequence[Manifest]
    zone_class: ZoneClass | None
    key_text: str | None = field(default=None, repr=False)
    precedes_records: bool = False
    account_notes: Sequence[str] = ()
    is_second_view: bool = False

    @classmethod
    async def build(
        cls, client: Client, request: ZoneRequest, *, delegate: bool | None, key_text: str | None = None
    ) -> CreateZone:
        """Choose the class. With a `delegate` of None, the zone is delegated if a parent can do that.

        Raises CommandError or KubeError, or ZoneImportError if `request.apex` is needed and invalid.
        """
        *classes, zone = await build_zone(client, request)
        if request.reachable_from is not None:
            zone["spec"]["reachableFrom"] = request.reachable_from.value
        parsed = parse_required(StoredZone.parse, zone)
        zone_class = await read_future_class(client, parsed, classes)
        zone["spec"] |= await choose_delegation(client, parsed, zone_class, delegate)
        created = StoredZone.parse(zone)
        servers = Servers.of_zone(created, group_of_class(zone_class), zone_class)
        view_settings, view_notes = await choose_view_settings(client, created, servers)
        zone["spec"] |= view_settings
        notes = await describe_account(client, parsed, request.connection)
        return cls(
            request,
            [*classes, zone],
            zone_class,
            key_text,
            account_notes=[*notes, *view_notes],
            is_second_view=bool(view_settings),
        )

    @property
    def server_group(self) -> str:
        return group_of_class(self.zone_class)

    @property
    def zone(self) -> StoredZone:
        return StoredZone.parse(self.objects[-1])

    @property
    def creates_class(self) -> bool:
        return len(self.objects) > 1

    @override
    def __str__(self) -> str:
        name, class_name = format_keys([self.zone.key, self.zone.class_key])
        is_child = not self.is_second_view
        sharing = ", open to all namespaces like its parent" if is_child and allows_all_namespaces(self.zone) else ""
        sources = " and its parent's source settings" if is_child and self.zone.spec.sources else ""
        return f"Zone {name} with {'the new ' if self.creates_class else ''}ZoneClass {class_name}{sources}{sharing}"

    @override
    def deeds(self) -> Sequence[Deed]:
        return [Deed(Verb.CREATE, str(self))]

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone, fate=Fate.CREATED, server_group=self.server_group, zone_class=self.zone_class)]

    @override
    def manifests(self) -> Sequence[Manifest]:
        if isinstance(connection := self.request.connection, CloudConnection):
            return [connection.build_identity(self.zone), *self.objects]
        return self.objects

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        await create_with_key(client, self.objects, self.key_text, self.request.connection, dry_run=True)
        return ()

    @override
    async def write(self, context: WriteContext) -> Wait | None:
        zone = await create_with_key(context.client, self.objects, self.key_text, self.request.connection)
        if self.precedes_records:
            await wait_for_new_zone(context.client, zone, _is_accepted, context.timeout_s)
            return None
        return partial(self._wait, context.client, zone)

    async def _wait(self, client: Client, zone: StoredZone, timeout_s: float) -> None:
        await unless_blocked(client, zone, self._wait_until_live(client, zone, timeout_s), timeout_s)

    async def _wait_until_live(self, client: Client, zone: StoredZone, timeout_s: float) -> None:
        if self.request.primaries:
            await wait_for_new_zone(client, zone, has_tried_transfer, timeout_s)
            await wait_for_transfer(client, zone, timeout_s)
            return
        await wait_for_new_zone(client, zone, is_signed if self.request.dnssec else is_served, timeout_s)
        if self.zone.spec.delegation is not None:  # The zone is usable without it, and its status shows a problem.
            await wait_for_delegation(client, zone, timeout_s)


def describe_network(text: str, domains: Sequence[str]) -> list[str]:
    """Return a note if what the user entered takes several zones, as a /22 does."""
    return [f"{text} needs {len(domains)} reverse zones: {', '.join(domains)}"] if len(domains) > 1 else []


def _is_accepted(zone: Manifest | None) -> WaitState:
    return WaitState(True) if ConditionGoal("Accepted").evaluate(zone).reached else is_served(zone)


def _is_hopeless(zone: StoredZone) -> bool:
    return is_turned_away(zone) or is_name_taken(zone)


async def wait_for_new_zone(
    client: Client, zone: StoredZone, check: Callable[[Manifest | None], WaitState], timeout_s: float
) -> StoredZone:
    """Return the Zone once it passes `check`. Raises CommandError otherwise, after deleting it if it was rejected."""

    def check_unless_turned_away(obj: Manifest | None) -> WaitState:
        return replace(is_served(obj), terminal=True) if obj and _is_hopeless(StoredZone.parse(obj)) else check(obj)

    problems = await wait_for(client, ZONES, [zone.manifest], check_unless_turned_away, timeout_s)
    zone = await fetch_zone(client, zone.key)
    if not problems:
        return zone
    is_discarded = parse_conditions(zone.manifest).is_rejected or _is_hopeless(zone)
    if is_discarded:
        await delete_zone(client, Deletion(zone))
        problems = [advise_manifest_instead(each, zone.key) for each in problems]
        problems += await finish_deletion(client, zone, timeout_s)
    raise wait_error(problems, discarded=is_discarded)
