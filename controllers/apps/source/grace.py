"""Keep a hostname's published targets for a grace period after its source object has lost them.

A load balancer controller that restarts may briefly clear the address in an object's status. Suppose that this happens
to the Ingress for `www.example.com`. The EndpointRecordSet of the Ingress keeps the old address for five minutes. If
the address returns in that time, DNS never changes. Otherwise the address is removed.

A route has a separate grace period for each parent (a Gateway or ListenerSet), because the parents may be published in
different Zones. The kept targets are read from the existing EndpointRecordSet. Only the timers are in memory, so a new
leader starts the timers again.

The origin of kept targets gets the field `lostAt`. With that field, the endpoint controller switches to another parent
or source as soon as one serves the hostname, as `controllers/apps/endpoint/lost.py` describes.
"""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from controllers.api.endpoint import MAX_ORIGINS, MAX_TARGETS, EndpointReason, HostnameSpec, Origin, ParentKey
from controllers.apps.endpoint.discovered import own_targets
from controllers.apps.shared.hostnames import SkippedHostname
from controllers.apps.source.node_status import INTERNAL_IP, is_link_local
from controllers.apps.source.plan import DesiredHostname, LossKind, LostParent, skip_without_targets
from controllers.apps.source.zones import SourceZones
from lib.base.private import is_private_target

type Timers = dict[tuple[str, ParentKey], float]
"""The monotonic time at which each grace period of a source object began, by hostname and by parent of the route."""

_WHOLE_SOURCE: Final[ParentKey] = (None, None)
_UNDECIDED_PARENTS: Final[ParentKey] = ("", "")
_CONSEQUENCE: Final = "The affected targets are removed within five minutes."


@dataclass(slots=True)
class Notices:
    """The problems that `GracePeriods` has found, by hostname. They become Events on the source object.

    Attributes:
        losses: Why the hostname keeps targets that the source object no longer has.
        started: The monotonic time at which the grace period for the entry in `losses` began. A hostname is missing
            here if its targets are kept without a time limit.
        undecided: A Gateway or ListenerSet that has neither accepted nor rejected the route for longer than a grace
            period, while other parents serve the hostname.
    """

    losses: dict[str, SkippedHostname] = field(default_factory=dict)
    started: dict[str, float] = field(default_factory=dict)
    undecided: dict[str, SkippedHostname] = field(default_factory=dict)


@dataclass(slots=True)
class GracePeriods:
    """The grace periods of one source object's hostnames, during one reconcile.

    The caller passes the fields up to `previous`, calls `resolve` for each hostname, and reads the other fields.

    Attributes:
        find_replaced: Given a route's hostname, returns the lost parents that other parents replace in every Zone.
        skipped: The planner's explanation for each hostname that cannot be published or updated.
        now: The monotonic time.
        timestamp: The wall-clock time to store in `lostAt` of an origin that has just lost its targets.
        previous: The `timers` of the last reconcile. A timer that this reconcile does not use is dropped, so the next
            loss gets a full grace period.
        awaiting_targets: The hostnames that are waiting for targets, each with the monotonic time at which that ends.
        delay_s: The seconds until the next grace period ends.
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
        """Return a hostname's entry for the EndpointRecordSet, including kept targets, or None to leave it out."""
        spec = _build_hostname(name, desired)
        if published is not None and desired.has_content:
            spec = self._keep_discovered(spec, published)
            if desired.missing_type:
                spec = self._keep_node_addresses(spec, published, desired.missing_type)
        if published is not None and (kept := self._keep_lost(spec, desired, published)):
            return kept
        if desired.has_content:
            if desired.undecided is not None and not self._is_running(name, _UNDECIDED_PARENTS, self.grace_s):
                self.notices.undecided[name] = desired.undecided
            return spec

        remaining_s = self._remaining_s(name, _WHOLE_SOURCE, self._keep_time_s(desired, published))
        if 0 < remaining_s < math.inf:
            # The hostname may be moving to this object from another object in the namespace. This entry makes the
            # endpoint controller keep the existing records while this object waits for an address.
            self.awaiting_targets[name] = self.now + remaining_s
        # List the hostname without targets, so that a Zone can apply its default targets. A hostname that is still in
        # its grace period has returned above, so a restarting load balancer moves no traffic to the default targets.
        return spec if desired.lacks_only_address and self.zones.may_have_default_targets(name) else None

    def _keep_lost(self, spec: HostnameSpec, desired: DesiredHostname, published: HostnameSpec) -> HostnameSpec | None:
        """Return a hostname's entry with the published targets that the source object has lost but may still keep.

        Return None if no target was lost, or if the grace period is over.
        """
        name = spec.hostname
        if desired.lost and (kept := self._keep_parents(spec, desired.lost, published)):
            return kept
        never_had_address = desired.lacks_only_address and is_empty(published)
        if desired.has_content or never_had_address:
            return None
        if desired.lost is not None:
            # None of the route's lost parents is kept any more. Mark the hostname's own timer as expired too. Otherwise
            # `resolve` would start waiting for targets, which keeps the records for a second grace period.
            self.timers[name, _WHOLE_SOURCE] = -math.inf
            return None

        keep_s = self._keep_time_s(desired, published)
        if not self._is_running(name, _WHOLE_SOURCE, keep_s):
            return None
        # The labels of an object that cannot be read are unknown, so a frozen standby remains a standby.
        is_standby = desired.standby or (keep_s == math.inf and published.standby)
        kept = published.model_copy(update={"standby": is_standby or None})
        if keep_s == math.inf:
            # The object may still have these targets, so do not set `lostAt` or warn about their removal.
            return kept
        self._report(self.skipped.get(name) or skip_without_targets(name), _WHOLE_SOURCE)
        return kept.model_copy(update={"origins": tuple(map(self._mark_lost, published.origins or ())) or None})

    def _mark_lost(self, origin: Origin) -> Origin:
        return origin.model_copy(update={"lost_at": origin.lost_at or self.timestamp})

    def _keep_time_s(self, desired: DesiredHostname, published: HostnameSpec | None) -> float:
        """Return for how many seconds a hostname that has no targets keeps its published targets.

        There is no limit if the object's new targets are all invalid, or if the object was restored from a backup and
        has had no address since. `_keep_parents` handles the second case for routes.
        """
        awaits_first_address = published is not None and published.restored and desired.lost is None
        if desired.targets.unknown or awaits_first_address:
            return math.inf
        return self.grace_s if desired.keep_s is None else desired.keep_s

    def _keep_parents(
        self, spec: HostnameSpec, lost: Sequence[LostParent], published: HostnameSpec
    ) -> HostnameSpec | None:
        """Add to a route's hostname the published addresses of each lost parent whose grace period is still running.

        Return None if no lost parent is kept.
        """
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
        """Drop the lost parents whose addresses no Zone publishes any more, because other parents have replaced them.

        Keeping such a parent until its grace period ends would report the hostname as frozen, although DNS is correct.
        """
        if not lost or is_empty(spec):
            return lost
        merged = _with_origins(spec, [parent.origin for parent in lost], published)
        replaced = {each.parent_key for each in self.find_replaced(merged)}
        return [each for each in lost if each.origin.parent_key not in replaced]

    def _keep_discovered(self, spec: HostnameSpec, published: HostnameSpec) -> HostnameSpec:
        """Apply the grace period to the load balancer addresses of an object that also has a `target` annotation.

        If the load balancer loses its address, the hostname still has the annotated targets. But a Zone that ignores
        target annotations publishes the load balancer's address, so the origin keeps that address in `discovered`.
        """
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

    def _keep_node_addresses(self, spec: HostnameSpec, published: HostnameSpec, missing_type: str) -> HostnameSpec:
        """Apply the grace period to a Node that had external and internal addresses, and has lost those of one type.

        The hostname still has targets, but public Zones publish the external addresses, and private Zones the internal.
        """
        (origin,), earlier = spec.origins or (), next(iter(published.origins or ()), None)
        if earlier is None:
            return spec
        if not earlier.internal:
            is_fallback = missing_type != INTERNAL_IP and origin.inferred and earlier.inferred
            return self._keep_public_targets(spec, published, missing_type) if is_fallback else spec
        current = spec.targets if origin.inferred else origin.discovered
        had_external = published.targets if earlier.inferred else earlier.discovered
        had = earlier.internal if missing_type == INTERNAL_IP else had_external
        lost = tuple(each for each in had or () if not is_link_local(each.value))
        timer: ParentKey = (missing_type, None)
        if not lost or lost == current or not self._is_running(spec.hostname, timer, self.grace_s):
            return spec
        self._report(skip_without_targets(spec.hostname, f"The Node has no {missing_type} address."), timer)
        if missing_type == INTERNAL_IP:
            return spec.model_copy(update={"origins": (origin.model_copy(update={"internal": lost}),)})
        if origin.inferred:
            return spec.model_copy(
                update={"targets": lost, "origins": (origin.model_copy(update={"internal": current}),)}
            )
        return spec.model_copy(
            update={"origins": (origin.model_copy(update={"internal": current, "discovered": lost}),)}
        )

    def _keep_public_targets(self, spec: HostnameSpec, published: HostnameSpec, missing_type: str) -> HostnameSpec:
        """Apply the grace period to a hostname, such as a NodePort name, that falls back to internal addresses.

        A public Zone leaves private addresses out, and so would delete the name at once.
        """
        had_public, has_public = (
            not all(is_private_target(target.value) for target in each.targets or ()) for each in (published, spec)
        )
        timer: ParentKey = (missing_type, None)
        if has_public or not had_public or not self._is_running(spec.hostname, timer, self.grace_s):
            return spec
        self._report(skip_without_targets(spec.hostname, f"No Node for the name has an {missing_type} address."), timer)
        return spec.model_copy(update={"targets": published.targets})

    def _remaining_s(self, name: str, parent: ParentKey, keep_s: float) -> float:
        """Start or continue the timer for a hostname and parent, and return how many of `keep_s` seconds remain."""
        if keep_s == math.inf:
            return math.inf
        since = self.timers.setdefault((name, parent), self.previous.get((name, parent), self.now))
        return keep_s - (self.now - since)

    def _is_running(self, name: str, parent: ParentKey, keep_s: float) -> bool:
        """Return whether a grace period has time left.

        If so, lower `delay_s` to reconcile again when the period ends.
        """
        remaining_s = self._remaining_s(name, parent, keep_s)
        if remaining_s > 0:
            self.delay_s = min(self.delay_s, remaining_s)
        return remaining_s > 0

    def _report(self, cause: SkippedHostname, parent: ParentKey) -> None:
        """Store why a hostname keeps lost targets, for the warning on the source object.

        If a hostname has several losses, store the cause whose grace period began last. The user has already been
        warned about the earlier losses.
        """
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
    """Return whether a hostname keeps a parent's published addresses without a time limit.

    That applies if the parent's current addresses are unknown. It also applies to a route that was restored from a
    backup, while the route waits for a Gateway to exist, get an address or replace the previous parent.
    """
    if parent.kind is LossKind.UNKNOWN:
        return True
    return is_restored and (parent.is_move or parent.cause.reason is EndpointReason.NO_TARGETS)


def _with_origins(spec: HostnameSpec, kept: Sequence[Origin], published: HostnameSpec) -> HostnameSpec:
    """Add the `kept` origins, with the targets that they have in `published`, to a route's hostname.

    If the result would exceed the limit on origins or targets, return `published` unchanged.
    """
    parts = {each.parent_key: (each, own_targets(each, spec.targets or ())) for each in spec.origins or ()}
    parts |= {each.parent_key: (each, own_targets(each, published.targets or ())) for each in kept}
    targets = sorted({target for _, own in parts.values() for target in own}, key=lambda each: each.value)
    if len(parts) > MAX_ORIGINS or len(targets) > MAX_TARGETS:
        return published
    # If parents have hostnames as targets, only the first parent's target is used. Keep the order of the published
    # parents, so that losing a parent does not by itself change which target that is.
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
