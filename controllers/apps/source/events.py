"""Record Events on a source object, so that `kubectl describe` shows whether each of its hostnames is published.

The states come from the status of the object's EndpointRecordSet. Suppose that an Ingress requests `www` and `api`. If
both hostnames go live, the Ingress gets one `HostnameLive` Event that names both. If `api` has a problem, the Ingress
gets an Event about `api`, which is repeated every 30 minutes while the problem lasts.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from controllers.api.condition import ORDINARY_CHANGE_S
from controllers.api.endpoint import LEFT_OUT_BY_CHOICE, EndpointReason, EndpointRecordSet, HostnameState, Publication
from controllers.api.grant_advice import merge_grant_advice, without_granted_name
from controllers.apps.endpoint.status.state import explain
from controllers.apps.shared.context import AppContext
from controllers.apps.source.grace import Notices
from controllers.runtime.controller import Blocked
from controllers.runtime.recorder import EventType
from lib.base.text import format_list
from lib.base.timestamp import parse_time
from lib.kube.objects import ObjectKey, ObjectReference

REPEAT_S: Final = 1800.0
"""How often the Event about a lasting problem is repeated. API servers delete an Event after an hour."""
MAX_PROBLEMS: Final = 5
"""The limit on Events about one source object's problems. Hostnames with the same problem share one Event."""
MAX_LISTED_HOSTNAMES: Final = 5

type States = Mapping[str, Publication]


@dataclass(frozen=True, slots=True)
class _StateEvent:
    state: HostnameState
    message: str
    type: EventType = EventType.WARNING

    @property
    def reason(self) -> str:
        return f"Hostname{self.state}"


_BLOCKED: Final = _StateEvent(
    HostnameState.WAITING,
    "DNS does not follow this object, because the manager cannot write to the API server. "
    "Ask the operator to follow the runbook for DnsApiCannotWrite.",
)

type _Sent = dict[_StateEvent, float]
"""The Events already recorded on one source object, each with the monotonic time at which it was last recorded."""


class HostnameEvents:
    """A recorder of Events about the hostnames of one kind of source object. Create one for each leader term."""

    def __init__(self, context: AppContext) -> None:
        self._context = context
        self._term_start = context.wall_clock().replace(microsecond=0)
        self._sent: dict[ObjectKey, tuple[ObjectReference, _Sent]] = {}
        self._last_warned: dict[ObjectKey, float] = {}
        """For each source object, the start time of the latest grace period about which a warning has been recorded."""

    def record(self, owner: ObjectReference, endpoint: EndpointRecordSet, notices: Notices) -> float:
        """Record the Events that are due on a source object. Return the seconds until the next is due, or infinity.

        A hostname in `notices.losses` has lost targets, and is reported as Frozen whatever the EndpointRecordSet's
        status says. So the user gets the warning once, when the grace period starts, even if the status is stale.
        """
        states = {each.hostname: each.publication for each in endpoint.status.hostnames if each.publication}
        states = {name: each for name, each in states.items() if each.reason not in LEFT_OUT_BY_CHOICE}
        key = ObjectKey(owner.namespace, owner.name)
        regarding, sent = self._sent.get(key, (owner, {}))
        if regarding != owner:
            # The object was deleted and created again under the same name, so it has no Events yet.
            sent = {}
            self.forget(key)
        self._sent[key] = owner, sent
        for name, cause in notices.undecided.items():
            if name in states and states[name].is_live:
                message = f"{cause.message} Only the other parents are published."
                states[name] = explain(HostnameState.WAITING, cause.reason, message)
        frozen = {
            name: explain(HostnameState.FROZEN, each.reason, each.message)
            for name, each in notices.losses.items()
            if name in states
        }
        self._skip_warned(key, frozen, notices.started, sent)
        if endpoint.status.observed_generation == endpoint.meta.generation:
            return self._record_on(owner, states | frozen, sent)
        for event in list(_describe(frozen))[:MAX_PROBLEMS]:
            self._repeat_if_due(owner, event, sent, self._context.clock())
        # The status is stale. No timer is needed, because the next status write requeues the source object.
        return math.inf

    def _skip_warned(self, key: ObjectKey, frozen: States, started: Mapping[str, float], sent: _Sent) -> None:
        """Suppress further warnings about a grace period that has already had a warning, by marking them as sent.

        For example, a Gateway loses its address and is deleted a minute later. The cause in the message changes, but
        the grace period is the same, so the route gets no second Event.
        """
        last_warned = self._last_warned.get(key, -math.inf)
        periods = {name: started[name] for name in frozen if name in started}
        warned = {name: frozen[name] for name, start in periods.items() if start <= last_warned}
        for event in _describe(warned):
            sent.setdefault(event, self._context.clock())
        if periods:
            self._last_warned[key] = max(last_warned, *periods.values())

    def record_blocked(self, owner: ObjectReference, blocked: Blocked[ObjectKey]) -> None:
        """Warn on a source object that the manager cannot write its changes to the API server.

        Nothing is recorded until the writes have failed for ORDINARY_CHANGE_S.
        """
        if blocked.duration_s < ORDINARY_CHANGE_S:
            return
        key, now = ObjectKey(owner.namespace, owner.name), self._context.clock()
        regarding, sent = self._sent.get(key, (owner, {}))
        if regarding == owner and now < sent.get(_BLOCKED, -math.inf) + ORDINARY_CHANGE_S:
            # A failure is reported separately for each hostname of the object. Record only the first report, because
            # the recorder limits the number of Events for one object.
            return
        message = f"{_BLOCKED.message} Cause: {blocked.message}"
        self._context.recorder.event(owner, EventType.WARNING, "EndpointWriteFailed", message)
        # Forget the Events recorded so far. When writes work again, the hostnames' states are then recorded again, and
        # this warning is no longer the object's latest Event.
        self._sent[key] = owner, {_BLOCKED: now}

    def forget(self, owner: ObjectKey) -> None:
        self._sent.pop(owner, None)
        self._last_warned.pop(owner, None)

    def _record_on(self, regarding: ObjectReference, states: States, sent: _Sent) -> float:
        now = self._context.clock()
        ends_problem = any(each.state is not HostnameState.LIVE for each in sent)
        waits_s = {name: wait_s for name, each in states.items() if (wait_s := self._remaining_wait_s(each)) > 0}
        live = {name: each for name, each in states.items() if each.is_live}
        problems = {name: each for name, each in states.items() if name not in live and name not in waits_s}

        current = list(_describe(problems))[:MAX_PROBLEMS]
        repeats_s = [self._repeat_if_due(regarding, event, sent, now) for event in current]
        if waits_s:
            # Some hostnames are in the middle of an ordinary change. Delay the Event about live hostnames until that
            # change ends, so that one Event lists all of them.
            _drop(sent, _superseded(sent, current)[:-MAX_PROBLEMS])
            return min([*waits_s.values(), *repeats_s])

        for event in _describe(live):
            current.append(event)
            if event not in sent:
                self._announce(regarding, event, live, ends_problem=ends_problem)
                sent[event] = now
        _drop(sent, _superseded(sent, current))
        return min(repeats_s, default=math.inf)

    def _repeat_if_due(self, regarding: ObjectReference, problem: _StateEvent, sent: _Sent, now: float) -> float:
        """Record the Event for a problem, at most once in REPEAT_S. Return the seconds until the Event is due again."""
        if now >= sent.get(problem, -math.inf) + REPEAT_S:
            self._context.recorder.event(regarding, problem.type, problem.reason, problem.message)
            sent[problem] = now
        return sent[problem] + REPEAT_S - now

    def _announce(self, regarding: ObjectReference, event: _StateEvent, live: States, *, ends_problem: bool) -> None:
        # Record the Event only if a hostname went live recently and during this leader's term, or if a problem has
        # ended. Otherwise, each new leader would record an Event for every source object in the cluster.
        is_recent = any(self._age_s(each) < min(ORDINARY_CHANGE_S, self._term_age_s()) for each in live.values())
        has_remark = any(each.message for each in live.values())
        if ends_problem or (is_recent and has_remark):
            self._context.recorder.event(regarding, event.type, event.reason, event.message)
        elif is_recent:
            self._context.recorder.routine_event(regarding, event.reason, event.message)

    def _remaining_wait_s(self, publication: Publication) -> float:
        """Return for how many more seconds a hostname's state is too recent to report. Zero or less means report now.

        Every ordinary change passes through Waiting, so that state gets an Event only after ORDINARY_CHANGE_S.
        """
        if publication.reason in (EndpointReason.AWAITING_HANDOVER, EndpointReason.HANDOVER_UNSAFE):
            return 0.0  # This wait does not end by itself, and the user who added the source is looking for the cause.
        # SourceUnknown is delayed like Waiting. After a Zone's selector is edited, every source object has that reason
        # until it has been matched against the new selector.
        if publication.state is not HostnameState.WAITING and publication.reason != EndpointReason.SOURCE_UNKNOWN:
            return 0.0
        return ORDINARY_CHANGE_S - self._age_s(publication)

    def _term_age_s(self) -> float:
        # Status timestamps are rounded down to whole seconds. Add a second, so that a hostname that went live in the
        # first second of this leader's term counts as part of the term.
        return (self._context.wall_clock() - self._term_start).total_seconds() + 1

    def _age_s(self, publication: Publication) -> float:
        since = parse_time(publication.since)
        return math.inf if since is None else (self._context.wall_clock() - since).total_seconds()


def _superseded(sent: _Sent, current: Sequence[_StateEvent]) -> list[_StateEvent]:
    return [each for each in sent if each not in current]


def _drop(sent: _Sent, events: Iterable[_StateEvent]) -> None:
    for each in events:
        del sent[each]


def _describe(states: States) -> Iterator[_StateEvent]:
    """Yield one Event for each group of hostnames with the same state and explanation.

    Events for the state Waiting come last, so they are dropped first if the caller limits the number of Events.
    """
    groups: dict[tuple[HostnameState, str], list[str]] = {}
    explanations: dict[str, str] = {}
    for name, each in sorted(states.items(), key=lambda item: (item[1].state is HostnameState.WAITING, item[0])):
        remark = f". {each.message}" if each.message else ""
        explanations[name] = remark if each.is_live else f" ({each.reason}): {each.message} Fix: {each.fix}"
        # Hostnames that lack the same grant share an Event too. Otherwise, they would crowd out all other problems.
        groups.setdefault((each.state, without_granted_name(explanations[name])), []).append(name)
    for (state, _), names in groups.items():
        explanation = merge_grant_advice([explanations[name] for name in names[:MAX_LISTED_HOSTNAMES]])
        subject = f"{format_list(names, MAX_LISTED_HOSTNAMES)} {'is' if len(names) == 1 else 'are'}"
        is_unsafe = states[names[0]].reason == EndpointReason.HANDOVER_UNSAFE
        is_normal = state in (HostnameState.LIVE, HostnameState.WAITING) and not is_unsafe
        kind = EventType.NORMAL if is_normal else EventType.WARNING
        yield _StateEvent(state, f"{subject} {state.lower()}{explanation or '.'}", kind)
