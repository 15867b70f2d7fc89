"""The grace period, during which a hostname keeps the targets that its source has lost.

Each parent of a route has a period of its own, because the others may belong in another Zone. The kept targets are read
from the EndpointRecordSet. Only the timers are in memory, so a new leader starts them again.

A kept origin gets `lostAt`. With that field, the endpoint controller switches to another parent or source as soon as one
serves the hostname, as `controllers/apps/endpoint/lost.py` describes.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.api.endpoint import MAX_ORIGINS, MAX_TARGETS, EndpointReason, HostnameSpec, Origin, ParentKey
from controllers.apps.endpoint.discovered import own_targets
from controllers.apps.shared.hostnames import SkippedHostname
from controllers.apps.source.plan import DesiredHostname, LossKind, LostParent, skip_without_targets
from controllers.apps.source.zones import SourceZones

Timers = dict[tuple[str, ParentKey], float]
"""The monotonic time at which each period began, by hostname and parent."""

_WHOLE_SOURCE: Final[ParentKey] = (None, None)
_UNDECIDED_PARENTS: Final[ParentKey] = ("", "")
_CONSEQUENCE: Final = "The affected targets are removed within five minutes."


@dataclass(slots=True)
class Notices:
    """What a source's team needs to hear, by hostname.

    Attributes:
        losses: Why a hostname keeps lost targets.
        started: The monotonic time at which the grace period of that loss began, if it has one.
        undecided: The parent that a published hostname has been waiting for, for longer than a grace period.
    """

    losses: dict[str, SkippedHostname] = field(default_factory=dict)
    started: dict[str, float] = field(default_factory=dict)
    undecided: dict[str, SkippedHostname] = field(default_factory=dict)


@dataclass(slots=True)
class GracePeriods:
    """One pass over the hostnames of a source. `resolve` fills in the fields from `timers` on.

    Attributes:
        find_replaced: Returns the lost parents of a route's hostname that no Zone needs any more.
        skipped: The source's explanations, by hostname.
        now: The monotonic time.
        timestamp: The wall-clock time, for the origins that this pass finds to be lost.
        previous: The `timers` of the last pass. One that this pass does not read is reset.
        awaiting_targets: The hostnames that have no targets yet, and the monotonic time at which they stop waiting.
        delay_s: The time until the next period ends.
    """

    zones: SourceZones
    find_replaced: Callable[[HostnameSpec], Sequence[Origin]]
    skipped: Mapping[str, SkippedHostname]
    grace_s: float
    now: float
    timestamp: str
    previous: Timers
    timers: Timers = field(default_factory=dict)
    notices: Notices = field(default_factory=Notices)
    awaiting_targets: dict[str, float] = field(default_factory=dict)
    delay_s: float = math.inf

    def resolve(self, name: str, desired: DesiredHostname, published: HostnameSpec | None) -> HostnameSpec | None:
        """Return what to publish for a hostname, if anything."""
        spec = _build_hostname(name, desired)
        if published is not None and desired.has_content:
            spec = self._keep_discovered(spec, published)
        if published is not None and (kept := self._keep_lost(spec, desired, published)):
            return kept
        if desired.has_content:
            if desired.undecided is not None and not self._is_running(name, _UNDECIDED_PARENTS, self.grace_s):
                self.notices.undecided[name] = desired.undecided
            return spec

        remaining_s = self._remaining_s(name, _WHOLE_SOURCE, self._keep_time_s(desired, published))
        if 0 < remaining_s < math.inf:
            # The object may be replacing another one, whose records stay until this one has targets.
            self.awaiting_targets[name] = self.now + remaining_s
        # A default target waits for the grace period too, so that a restarting load balancer moves no traffic.
        return spec if desired.lacks_only_address and self.zones.may_have_default_targets(name) else None

    def _keep_lost(self, spec: HostnameSpec, desired: DesiredHostname, published: HostnameSpec) -> HostnameSpec | None:
        """Return a hostname with the published targets that it still keeps, or None if it keeps none."""
        name = spec.hostname
        if desired.lost and (kept := self._keep_parents(spec, desired.lost, published)):
            return kept
        never_had_address = desired.lacks_only_address and is_empty(published)
        if desired.has_content or never_had_address:
            return None
        if desired.lost is not None:
            # The last parent's period is over. Waiting for another parent must not keep the records a second time.
            self.timers[name, _WHOLE_SOURCE] = -math.inf
            return None

        keep_s = self._keep_time_s(desired, published)
        if not self._is_running(name, _WHOLE_SOURCE, keep_s):
            return None
        kept = published.model_copy(update={"standby": desired.standby or None})
        if keep_s == math.inf:
            return kept  # The targets are unknown rather than lost.
        self._report(self.skipped.get(name) or skip_without_targets(name), _WHOLE_SOURCE)
        return kept.model_copy(update={"origins": tuple(map(self._mark_lost, published.origins or ())) or None})

    def _mark_lost(self, origin: Origin) -> Origin:
        return origin.model_copy(update={"lost_at": origin.lost_at or self.timestamp})

    def _keep_time_s(self, desired: DesiredHostname, published: HostnameSpec | None) -> float:
        """Return how long a hostname without targets keeps its published state."""
        awaits_first_address = published is not None and published.restored and desired.lost is None
        if desired.targets.unknown or awaits_first_address:
            return math.inf
        return self.grace_s if desired.keep_s is None else desired.keep_s

    def _keep_parents(
        self, spec: HostnameSpec, lost: Sequence[LostParent], published: HostnameSpec
    ) -> HostnameSpec | None:
        """Return a route's hostname with the parents whose period still runs, or None if there are none."""
        is_restored = bool(published.restored) and is_empty(spec)
        running: list[LostParent] = []
        for parent in lost:
            has_deadline = not _has_no_deadline(parent, is_restored=is_restored)
            if not self._is_running(
                spec.hostname, parent.origin.parent_key, self.grace_s if has_deadline else math.inf
            ):
                continue
            is_known_to_be_lost = has_deadline or parent.is_move
            running.append(replace(parent, origin=self._mark_lost(parent.origin)) if is_known_to_be_lost else parent)

        running = self._without_replaced(spec, running, published)
        if not running:
            return None
        for parent in running:
            self._report(parent.cause, parent.origin.parent_key)
        merged = _with_origins(spec, [parent.origin for parent in running], published)
        return merged.model_copy(update={"restored": is_restored or spec.restored})

    def _without_replaced(
        self, spec: HostnameSpec, lost: list[LostParent], published: HostnameSpec
    ) -> list[LostParent]:
        """End the grace period of the parents that no Zone needs, so that the route is not reported as frozen."""
        if not lost or is_empty(spec):
            return lost
        merged = _with_origins(spec, [parent.origin for parent in lost], published)
        replaced = {each.parent_key for each in self.find_replaced(merged)}
        return [each for each in lost if each.origin.parent_key not in replaced]

    def _keep_discovered(self, spec: HostnameSpec, published: HostnameSpec) -> HostnameSpec:
        """Keep the addresses that are lost behind a target annotation. A Zone that ignores it serves them."""
        name = spec.hostname
        before = {each.parent_key: each for each in published.origins or ()}
        origins = list(spec.origins or ())
        for index, origin in enumerate(origins):
            earlier = before.get(origin.parent_key)
            if origin.discovered != () or earlier is None or not earlier.discovered:
                continue
            if not self._is_running(name, origin.parent_key, math.inf if published.restored else self.grace_s):
                continue
            lost_at = None if published.restored else earlier.discovered_lost_at or self.timestamp
            origins[index] = origin.model_copy(update={"discovered": earlier.discovered, "discovered_lost_at": lost_at})
            spec = spec.model_copy(update={"origins": tuple(origins), "restored": published.restored})
            if self.zones.may_ignore_target_annotations(name):
                subject = f"Gateway {origin.gateway}" if origin.gateway else "The source"
                message = f"{subject} has no address for the Zones that ignore target annotations."
                self._report(skip_without_targets(name, message), origin.parent_key)
        return spec

    def _remaining_s(self, name: str, parent: ParentKey, keep_s: float) -> float:
        """Start or continue a timer, and return what is left of `keep_s`."""
        if keep_s == math.inf:
            return math.inf
        since = self.timers.setdefault((name, parent), self.previous.get((name, parent), self.now))
        return keep_s - (self.now - since)

    def _is_running(self, name: str, parent: ParentKey, keep_s: float) -> bool:
        """Return whether a timer has time left, and if so, ask for another pass at its end."""
        remaining_s = self._remaining_s(name, parent, keep_s)
        if remaining_s > 0:
            self.delay_s = min(self.delay_s, remaining_s)
        return remaining_s > 0

    def _report(self, cause: SkippedHostname, parent: ParentKey) -> None:
        """Record a cause. The latest grace period takes precedence, because the others have had their warning."""
        name, notices = cause.hostname, self.notices
        started = self.timers.get((name, parent))
        if started is None:
            notices.losses.setdefault(name, cause)
        elif started > notices.started.get(name, -math.inf):
            notices.started[name] = started
            notices.losses[name] = cause.model_copy(update={"message": f"{cause.message} {_CONSEQUENCE}"})


def is_empty(hostname: HostnameSpec) -> bool:
    return not hostname.targets and not hostname.records


def _has_no_deadline(parent: LostParent, *, is_restored: bool) -> bool:
    """Return whether a parent's addresses are unknown rather than gone, as they also are just after a restore."""
    if parent.kind is LossKind.UNKNOWN:
        return True
    return is_restored and (parent.is_move or parent.cause.reason is EndpointReason.NO_TARGETS)


def _with_origins(spec: HostnameSpec, kept: Sequence[Origin], published: HostnameSpec) -> HostnameSpec:
    """Add some published origins and their targets to a hostname. If they do not fit, it stays as published."""
    parts = {each.parent_key: (each, own_targets(each, spec.targets or ())) for each in spec.origins or ()}
    parts |= {each.parent_key: (each, own_targets(each, published.targets or ())) for each in kept}
    targets = sorted({target for _, own in parts.values() for target in own}, key=lambda each: each.value)
    if len(parts) > MAX_ORIGINS or len(targets) > MAX_TARGETS:
        return published
    # The first parent decides between hostname targets, so the published ones keep their order.
    order = dict.fromkeys((*(each.parent_key for each in published.origins or ()), *parts))
    origins = []
    for origin, own in (parts[key] for key in order if key in parts):
        values = tuple(each.value for each in own) if len(parts) > 1 else None
        origins.append(origin.model_copy(update={"targets": values}))
    return spec.model_copy(update={"targets": tuple(targets), "origins": tuple(origins)})


def _build_hostname(name: str, desired: DesiredHostname) -> HostnameSpec:
    return HostnameSpec(
        hostname=name,
        targets=desired.targets.valid,
        options=desired.options,
        records=desired.records,
        sources=desired.sources,
        standby=desired.standby or None,
        origins=desired.origins,
    )
