"""What a secondary zone publishes and reports, and when it becomes a primary zone."""

from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from typing import Final

from controllers.api.condition import ConditionResult, ConditionType, Reason, condition_false, is_condition_true
from controllers.api.zone import CATALOG_NOT_FOLLOWED, Secondary, describe_read_only, is_following
from controllers.api.zone_unit import UnitRecordSet, ZoneUnit
from controllers.providers.hosted.parameters import ZoneHeader, parse_address_port
from controllers.providers.hosted.secondary.copy import ZoneCopy
from controllers.providers.hosted.secondary.refresher import Refresher, RefreshState, Source
from controllers.providers.hosted.secondary.status import SecondaryStatus
from controllers.providers.hosted.zoneunit.generated import GeneratedZone, Generation
from controllers.providers.hosted.zoneunit.snapshot import RecordKey
from controllers.providers.hosted.zoneunit.view import HostedView, PublishAction, PublishDecision
from controllers.providers.hosted.zoneunit.writer import HostedZoneWriter
from lib.base.text import format_list, pluralize
from lib.base.timestamp import format_time
from lib.kube.client import Client
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import SecondaryState
from lib.zonemodel.snapshot import Snapshot, name_server_addresses

FIRST_TRANSFER: Final = condition_false(Reason.PROVIDER_CHANGE_PENDING, "Waiting for the first transfer.")
REFRESHING: Final = condition_false(Reason.PROVIDER_CHANGE_PENDING, "Refreshing the zone.")
_MAX_NAMES_IN_MESSAGE: Final = 5


class SecondaryZones:
    """The copies of all secondary zones. `notify` is called with a Zone whose copy or transfer state has changed."""

    def __init__(self, client: Client, notify: Callable[[ObjectKey], None], wall_clock: Callable[[], datetime]) -> None:
        self._writer = HostedZoneWriter(client)
        self._wall_clock = wall_clock
        self._refresher = Refresher(client, notify, wall_clock)
        self.controller = self._refresher.controller

    def forget(self, key: ObjectKey) -> None:
        self._refresher.zones.pop(key, None)

    async def generate(self, view: HostedView, main: ZoneUnit, decision: PublishDecision) -> Generation | None:
        """Return what to publish and report, or None if the zone publishes its RecordSets. Raises KubeError."""
        spec = main.spec.zone.secondary
        has_published_copy = view.manifest is not None and view.manifest.spec.secondary is not None
        if not is_following(spec) and not has_published_copy:
            self.forget(view.key)
            return None

        if view.key not in self._refresher.zones:
            self._refresher.zones[view.key] = await self._recover(view, main)
        state = self._refresher.zones[view.key]
        if not is_following(spec):
            # The primary may have changes that no NOTIFY has announced. They would be lost without a last refresh.
            if spec is None and state.source is not None:
                self._refresher.track(view.key, replace(state.source, is_last=True), _notifications(view))
                if state.attempted is None:
                    return _keep_copy(view, state, decision, REFRESHING)
            self._refresher.track(view.key, None, _notifications(view))
            return _delay_conversion(view, state, decision, is_forced=spec is not None)
        assert spec is not None, "only a secondary zone follows a primary"
        # Without a usable ZoneClass, it is unknown which primaries are allowed.
        source = _build_source(main, spec, decision) if decision.action is PublishAction.SERVE else None
        now = self._wall_clock()  # Read first, so that `track` starts the refresh that the result may wait for.
        self._refresher.track(view.key, source, _notifications(view))
        generation = follow_primary(
            main.spec.zone.ref.key, main.spec.zone.domain_name, spec, state, decision.header, now
        )
        # An edit, such as a new primary or a request for a transfer, is not in effect before the refresh that it causes.
        # If Programmed became True now, it would stay True while the name servers load the new copy, because a brief
        # lag is not reported. A command would then stop waiting too early.
        awaits_refresh = source is not None and state.attempted is None and not _is_programmed(main)
        return replace(generation, problem=generation.problem or REFRESHING) if awaits_refresh else generation

    async def _recover(self, view: HostedView, main: ZoneUnit) -> RefreshState:
        """Return the state that an earlier manager has left in the snapshot and the status."""
        if view.manifest is None or view.manifest.spec.secondary is None:
            return RefreshState()
        snapshot = await self._writer.fetch_snapshot(view.manifest)
        if not isinstance(snapshot, Snapshot):
            return RefreshState()
        status = _stored_status(main)
        # Without a status, as after a restore, the copy gets a new lifetime. Serving old data beats an outage.
        refreshed = datetime.fromisoformat(status.last_refresh_time) if status.last_refresh_time else self._wall_clock()
        copy = ZoneCopy.from_snapshot(snapshot)
        return RefreshState(None, copy, refreshed, status.primary, status.tsig_key, retransfer=status.retransfer)


def _is_programmed(main: ZoneUnit) -> bool:
    """Return whether the stored status reports the Zone's current generation as Programmed."""
    stored = main.status.zone.conditions if main.status.zone is not None else ()
    current = (each for each in stored if each.observed_generation == main.spec.zone.observed_generation)
    return is_condition_true(current, ConditionType.PROGRAMMED)


def _stored_status(main: ZoneUnit) -> SecondaryStatus:
    provider = main.status.zone.provider if main.status.zone is not None else None
    data = provider.data if provider is not None else None
    return SecondaryStatus.model_validate((data or {}).get("secondary", {}))


def _build_source(main: ZoneUnit, spec: Secondary, decision: PublishDecision) -> Source:
    zone, ref = main.spec.zone, spec.tsig_secret_ref
    secret = ObjectKey(main.meta.namespace, ref.name) if ref is not None else None
    return Source(
        zone.domain_name,
        spec.primaries,
        decision.allowed_primaries,
        secret,
        zone.observed_generation,
        spec.retransfer,
        spec.refresh,
    )


def _notifications(view: HostedView) -> frozenset[tuple[str, int]]:
    reports = view.manifest.servers if view.manifest is not None else ()
    return frozenset((each.name, each.notifications) for each in reports if each.notifications)


def follow_primary(
    key: ObjectKey, domain: str, spec: Secondary, state: RefreshState, header: ZoneHeader | None, now: datetime
) -> Generation:
    """Return the outcome for a secondary zone. `header` is the one that its ZoneClass would give it."""
    item_message = f"Not published, because {describe_read_only(domain, spec, is_catalog=False, key=str(key))}."
    data = {"secondary": build_status(state).dump()}
    if state.copy is None or state.expires is None:
        return Generation(None, item_message, state.failure or FIRST_TRANSFER, data)

    if state.needs_last_attempt(now):
        return Generation(None, item_message, REFRESHING, data)

    has_expired = state.has_expired(now)
    secondary = SecondaryState(primaries=_hosts(spec.primaries), expired=has_expired)
    zone = _build_zone(state.copy, header, secondary)
    wait_s = None if has_expired else (state.expires - now).total_seconds()
    note = f"It is a catalog zone, and {CATALOG_NOT_FOLLOWED}." if state.copy.is_catalog else ""
    return Generation(zone, item_message, _describe_failure(state, has_expired=has_expired), data, wait_s, note)


def _describe_failure(state: RefreshState, *, has_expired: bool) -> ConditionResult | None:
    assert state.copy is not None, "only a zone with a copy can be served"
    assert state.expires is not None, "a copy has a lifetime"
    if has_expired:
        consequence = f"The copy expired at {format_time(state.expires)}, so queries get SERVFAIL."
    elif state.failure is not None:
        consequence = f"Serial {state.copy.serial} is served until {format_time(state.expires)}."
    else:
        return None
    cause = state.failure or condition_false(Reason.PROVIDER_UNAVAILABLE, "The zone is not being refreshed.")
    return ConditionResult(cause.status, cause.reason, f"{cause.message} {consequence}")


def build_status(state: RefreshState) -> SecondaryStatus:
    return SecondaryStatus(
        serial=state.copy.serial if state.copy is not None else None,
        record_sets=len(state.copy.entries) if state.copy is not None else None,
        is_catalog=True if state.copy is not None and state.copy.is_catalog else None,
        signed_delegations=state.copy.signed_cuts if state.copy is not None else None,
        primary=state.primary,
        tsig_key=state.tsig_key,
        last_refresh_time=format_time(state.refreshed) if state.refreshed is not None else None,
        expire_time=format_time(state.expires) if state.expires is not None else None,
        retransfer=state.retransfer,
        refresh=state.source.refresh if state.source is not None and state.attempted is not None else None,
        error=state.failure.message if state.failure is not None else None,
    )


def _hosts(primaries: Iterable[str]) -> tuple[str, ...]:
    hosts = set()
    for text in primaries:
        with suppress(ValueError):  # The refresh reports it.
            hosts.add(parse_address_port(text).host)
    return tuple(sorted(hosts))


def _build_zone(copy: ZoneCopy, header: ZoneHeader | None, secondary: SecondaryState) -> GeneratedZone | None:
    if header is None:
        return None
    copied = replace(header, soa=copy.soa, name_servers=copy.name_servers)
    return GeneratedZone(copied, copy.entries, copy.serial, secondary)


def _delay_conversion(
    view: HostedView, state: RefreshState, decision: PublishDecision, *, is_forced: bool
) -> Generation | None:
    """Keep serving the last copy of a former secondary zone until its RecordSets can take over without a gap."""
    if decision.action is not PublishAction.SERVE or decision.header is None:
        obstacle = "The ZoneClass cannot be used."  # A frozen zone would publish none of its RecordSets.
    elif is_forced:
        return None
    elif state.copy is None:
        obstacle = "Pages of the published copy are missing."
    else:
        items = (item for part in view.parts for item in part.spec.record_sets)
        obstacle = find_conversion_obstacle(state.copy, items, decision.header)
    if not obstacle:
        return None
    convert = f"dns-api zone convert {view.parts[0].spec.zone.ref.key} --accept-losses"
    fix = f"To go ahead anyway, run `{convert}` or set spec.secondary.forceConversion."
    message = f"The last transferred copy is still published. {obstacle} {fix}"
    return _keep_copy(view, state, decision, condition_false(Reason.EXTERNAL_RESOURCE_MISMATCH, message))


def _keep_copy(
    view: HostedView, state: RefreshState, decision: PublishDecision, problem: ConditionResult
) -> Generation:
    assert view.manifest is not None, "a copy is published"
    assert view.manifest.spec.secondary is not None, "a copy is published"
    zone = _build_zone(state.copy, decision.header, view.manifest.spec.secondary) if state.copy is not None else None
    item_message = "Not published, because the conversion of the zone is incomplete. See the Zone's conditions."
    data = {"secondary": build_status(state).dump()}
    return Generation(zone, item_message, problem, data)


def find_conversion_obstacle(copy: ZoneCopy, items: Iterable[UnitRecordSet], header: ZoneHeader) -> str:
    """Return why replacing a copy with `items` and the ZoneClass's `header` would break answers, or "" if it would not."""
    if copy.is_signed:
        return (
            "The primary signs the zone, and resolvers reject it without those keys while the parent has a DS record."
        )
    declared = {RecordKey(item.name, item.type) for item in items if item.allowed and not item.deletion_requested}
    glue = name_server_addresses(
        Snapshot(header.domain_name, 0, header.soa, header.name_servers, header.transfer, "", {})
    )
    missing = sorted(copy.entries.keys() - declared - glue.keys())
    if not missing:
        return ""
    names = format_list([f"{key.name} {key.type}" for key in missing], _MAX_NAMES_IN_MESSAGE)
    return f"No RecordSet declares {pluralize(len(missing), 'record set')} of it: {names}."
