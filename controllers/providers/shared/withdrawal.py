"""Results of withdrawals: from what was seen in one look at all servers to what the ledger says.

Pure. Owns the proof. An address is withdrawn when every server has answered and none gave it, in two looks at least one TTL apart: until
then somebody may still hold the answer of before. That time is measured with a clock that nobody puts, so both looks are of one process;
a proof that is complete outlives it, half of one does not. What is only not known proves nothing and loses nothing either. Notes for the
next look stand in the private state of the result itself, and begin anew when the claim, its class or the servers are others.

What one round says about a withdrawal: whether any server gives the address for the name, by whatever way.

Pure. Aliases are followed inside the zone, one server at a time, and a wildcard counts by what it makes of a name that nobody has used.
An alias out of the zone ends the search: what stands there is not this zone's doing.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from math import ceil
from typing import Annotated, Any, Final

import dns.rdatatype
from pydantic import Field

from controllers.api.condition import Condition, ConditionStatus, merge_conditions
from controllers.api.record_withdrawal import (
    MAX_SERVERS,
    ClassBinding,
    UnitWithdrawal,
    UnitWithdrawalStatus,
    WithdrawalCondition,
    WithdrawalProviderData,
    WithdrawalReason,
)
from controllers.probe.address import Address
from controllers.probe.answer import (
    NOT_QUERIED,
    Answer,
    AnswerKind,
    ProbeRecord,
    Question,
    build_questions,
    cname_question,
)
from controllers.probe.prober import MAX_CNAME_HOPS
from controllers.probe.round import ProbeRound
from kube.timestamp import format_micro_time, format_time
from zonemodel.model import Model
from zonemodel.name import Fqdn
from zonemodel.records import RecordType

MIN_TTL_S: Final = 60
MAX_TTL_S: Final = 3600
MAX_EVIDENCE_AGE_S: Final = 600
MAX_SERVERS_IN_MESSAGE: Final = 5
MAX_STORED_SERVERS: Final = 16
"""So many servers are noted by name; more of them by a digest, so that a ledger has room for the notes of all its withdrawals."""
LONG_CHAIN_RCODE: Final = "CHAIN"
REFERRAL_RCODE: Final = "REFERRAL"
_PSEUDO_RCODE_DESCRIPTIONS: Final = {
    LONG_CHAIN_RCODE: "the chain of aliases is too long",
    REFERRAL_RCODE: "the name is delegated to servers of another zone",
    "LAME": "the server does not have the zone",
    "NOADDRESS": "the server has no address",
    "UNRESOLVED": "no resolver tells all addresses of the server",
    "NOTASKED": "nobody has asked the server",
    "TOOMANY": "there is more than is asked for or read",
    "BEHIND": "the server has not got the newest snapshot",
}
"""What stands where a server gave no RCODE, and is not plain by itself."""

_C, _R = WithdrawalCondition, WithdrawalReason
_T, _F, _U = ConditionStatus.TRUE, ConditionStatus.FALSE, ConditionStatus.UNKNOWN


class ServerEvidence(Model):
    """What one server said."""

    server: Annotated[str, Field(description="The server that was asked.")]
    rcode: Annotated[str, Field(description="RCODE of its answer, or why there was none.")]
    observed_time: Annotated[
        str, Field(description="When it was asked (RFC 3339).", json_schema_extra={"format": "date-time"})
    ]


class Evidence(Model):
    """What a withdrawal's result rests on."""

    servers: Annotated[
        tuple[ServerEvidence, ...],
        Field(
            max_length=MAX_SERVERS,
            description="What each server said, of the first ones when there are many.",
            json_schema_extra={"x-kubernetes-list-type": "atomic"},
        ),
    ] = ()
    serial: Annotated[int | None, Field(ge=0, description="Serial of the zone that the servers had.")] = None


@dataclass(frozen=True, slots=True)
class ServerObservation:
    """One server's word on a name: its RCODE, whether it gave the address, and with which TTL; `answered` when it spoke at all."""

    server: str
    rcode: str
    answered: bool
    serves_address: bool = False
    ttl_s: int | None = None


@dataclass(frozen=True, slots=True)
class WithdrawalObservation:
    """One look at all servers, for one withdrawal; without a server nothing is known.

    `began_s` and `ended_s` are of the clock with that name, which is never put.
    """

    servers: Sequence[ServerObservation]
    started: datetime
    ended: datetime
    serial: int | None = None
    started_s: float = 0.0
    ended_s: float = 0.0
    clock: str = ""

    @property
    def publishing(self) -> list[ServerObservation]:
        return [server for server in self.servers if server.serves_address]

    @property
    def unanswered(self) -> list[ServerObservation]:
        return [server for server in self.servers if not server.answered]


@dataclass(frozen=True, slots=True)
class _ObservationState:
    """What is kept from one look to the next: since when all of `servers` are clean, and the TTL that was seen last.

    `clean_since` is for people; `since_ms` is the same moment on the clock with that name. With `proven` the second look has been had.
    """

    clean_since: datetime | None = None
    since_ms: int = 0
    clock: str = ""
    servers: frozenset[str] = frozenset()
    ttl_s: int = 0
    verified: bool = False

    @property
    def wait_s(self) -> int:
        return min(max(self.ttl_s, MIN_TTL_S), MAX_TTL_S)


WithdrawalResult = tuple[ConditionStatus, WithdrawalReason, str]


def build_withdrawal_status(
    item: UnitWithdrawal,
    previous: UnitWithdrawalStatus | None,
    zone_class: ClassBinding,
    observation: WithdrawalObservation | None,
    now: datetime,
) -> UnitWithdrawalStatus:
    """Return the result for one withdrawal; `before` is what stands in the ledger, `sighting` the newest look, None before the first.

    Given the same look again, it returns an equal result.
    """
    same = previous is not None and _matches_claim(previous, item, zone_class)
    state = _parse_state(previous) if same and previous is not None else _ObservationState()
    state, withdrawn = _evaluate_withdrawn(item, state, observation)
    ready, override = _evaluate_release(item, withdrawn)
    desired = [_build_condition(_C.WITHDRAWN, withdrawn, item), _build_condition(_C.READY, ready, item)]
    if override is not None:
        desired.append(_build_condition(_C.OVERRIDE_ACCEPTED, override, item))
    kinds = {each.type for each in desired}
    old = [each for each in previous.conditions if each.type in kinds] if same and previous is not None else []
    stored = previous.provider.data if same and previous is not None and previous.provider is not None else None
    return UnitWithdrawalStatus(
        claim_namespace=item.claim_namespace,
        claim_name=item.claim_name,
        claim_uid=item.claim_uid,
        claim_generation=item.claim_generation,
        zone_class=zone_class,
        waiver=item.waiver,
        conditions=merge_conditions(old, desired, format_time(now)),
        provider=WithdrawalProviderData(data=_build_evidence(observation, stored), state=_dump_state(state)),
    )


def build_withdrawal_statuses(
    items: Iterable[UnitWithdrawal],
    previous: Iterable[UnitWithdrawalStatus],
    zone_class: ClassBinding | None,
    observations: Mapping[str, WithdrawalObservation],
    now: datetime,
) -> tuple[UnitWithdrawalStatus, ...]:
    """Return the results for all withdrawals of a ledger; `sightings` go by the UID of the claim.

    Without a class nothing can be told that would be bound to it.
    """
    if zone_class is None:
        return ()
    stored = {each.key: each for each in previous}
    return tuple(
        build_withdrawal_status(item, stored.get(item.key), zone_class, observations.get(item.claim_uid), now)
        for item in items
    )


def _matches_claim(result: UnitWithdrawalStatus, item: UnitWithdrawal, zone_class: ClassBinding) -> bool:
    same_claim = (result.claim_uid, result.claim_generation) == (item.claim_uid, item.claim_generation)
    return same_claim and result.zone_class == zone_class


def _evaluate_withdrawn(
    item: UnitWithdrawal, state: _ObservationState, observation: WithdrawalObservation | None
) -> tuple[_ObservationState, WithdrawalResult]:
    """Return what is to be noted, and Withdrawn."""
    if not item.allowed:
        return _ObservationState(), (_U, _R.RECONCILING, "Nothing is observed, since the claim is not accepted.")
    if observation is None:
        return state, (_U, _R.RECONCILING, "The servers are being asked.")
    if publishing := observation.publishing:
        ttl_s = max(server.ttl_s or 0 for server in publishing)
        message = f"{len(publishing)} of {len(observation.servers)} servers give {item.address} for {item.name}: {_format_servers(publishing)}."
        return _ObservationState(ttl_s=ttl_s), (_F, _R.STILL_PUBLISHED, message)
    if not observation.servers:
        return state, (_U, _R.DNS_PROBE_FAILED, "No server of the zone is known.")
    if unanswered := observation.unanswered:
        return state, (_U, _R.DNS_PROBE_FAILED, _format_unanswered(unanswered, len(observation.servers)))
    return _evaluate_absence(state, observation)


def _evaluate_absence(
    state: _ObservationState, observation: WithdrawalObservation
) -> tuple[_ObservationState, WithdrawalResult]:
    servers = _compact_servers(frozenset(server.server for server in observation.servers))
    same_servers = state.clean_since is not None and servers <= state.servers
    if not same_servers or (state.clock != observation.clock and not state.verified):
        ended = max(observation.started, observation.ended)
        state = _ObservationState(ended, ceil(observation.ended_s * 1000), observation.clock, servers, state.ttl_s)
    count = len(observation.servers)
    if state.verified or observation.started_s * 1000 >= state.since_ms + state.wait_s * 1000:
        message = f"None of {count} servers gives the address, in two looks {state.wait_s} s apart or more."
        return replace(state, verified=True), (_T, _R.VERIFIED, message)
    assert state.clean_since is not None, "noted above"
    after = format_time(state.clean_since + timedelta(seconds=state.wait_s))
    return state, (
        _U,
        _R.RECONCILING,
        f"None of {count} servers gives the address; it is proven by a look after {after}.",
    )


def _compact_servers(servers: frozenset[str]) -> frozenset[str]:
    """Return the servers as they are noted: a few by name, which may become fewer, many by a digest of them all."""
    if len(servers) <= MAX_STORED_SERVERS:
        return servers
    return frozenset({f"sha256:{hashlib.sha256(' '.join(sorted(servers)).encode()).hexdigest()}"})


def _format_unanswered(unanswered: Sequence[ServerObservation], count: int) -> str:
    """Return the sentence about servers that gave no answer, and what those words mean that are no RCODEs."""
    listing = ", ".join(f"{server.server} {server.rcode}" for server in unanswered[:MAX_SERVERS_IN_MESSAGE])
    pseudo_rcodes = {server.rcode for server in unanswered[:MAX_SERVERS_IN_MESSAGE]} & _PSEUDO_RCODE_DESCRIPTIONS.keys()
    legend = "; ".join(f"{each}: {_PSEUDO_RCODE_DESCRIPTIONS[each]}" for each in sorted(pseudo_rcodes))
    message = f"{len(unanswered)} of {count} servers gave no answer: {listing}."
    return f"{message} {legend}." if legend else message


def _evaluate_release(
    item: UnitWithdrawal, withdrawn: WithdrawalResult
) -> tuple[WithdrawalResult, WithdrawalResult | None]:
    """Return Ready, and OverrideAccepted when there is a waiver."""
    status, reason, message = withdrawn
    ready: WithdrawalResult = (_F, _R.NOT_WITHDRAWN, message)
    if not item.allowed:
        ready = (_F, _R.NOT_ACCEPTED, "The claim is not accepted.")
    elif status is _T:
        ready = (_T, _R.WITHDRAWN, message)
    elif reason is _R.DNS_PROBE_FAILED:
        ready = (_F, _R.DNS_PROBE_FAILED, message)
    waiver = item.waiver
    if waiver is None or not item.allowed:
        return ready, None
    if waiver.namespace != item.claim_namespace:
        return ready, (
            _F,
            _R.WAIVER_MISMATCH,
            f"Waiver {waiver.namespace}/{waiver.name} is not in the claim's namespace.",
        )
    waiver_message = f"Released by RecordWithdrawalWaiver {waiver.namespace}/{waiver.name}."
    override: WithdrawalResult = (_T, _R.OPERATOR_AUTHORIZED_RELEASE, waiver_message)
    return (ready if status is _T else override), override


def _build_condition(kind: WithdrawalCondition, result: WithdrawalResult, item: UnitWithdrawal) -> Condition:
    status, reason, message = result
    return Condition(
        type=kind, status=status, observed_generation=item.claim_generation, reason=reason, message=message
    )


def _format_servers(servers: Sequence[ServerObservation]) -> str:
    more = f" and {len(servers) - MAX_SERVERS_IN_MESSAGE} more" if len(servers) > MAX_SERVERS_IN_MESSAGE else ""
    return ", ".join(server.server for server in servers[:MAX_SERVERS_IN_MESSAGE]) + more


def _build_evidence(observation: WithdrawalObservation | None, stored: dict[str, Any] | None) -> dict[str, Any] | None:
    """Return the evidence of a look; that of an earlier one which says the same stays, until it has become old."""
    if observation is None:
        return stored
    observed = sorted(observation.servers, key=lambda server: (server.answered, server.server))[:MAX_SERVERS]
    if stored is not None and _is_fresh(stored, observed, observation):
        return stored
    observed_time = format_time(observation.ended)
    servers = tuple(
        ServerEvidence(server=server.server, rcode=server.rcode, observed_time=observed_time) for server in observed
    )
    return Evidence(servers=servers, serial=observation.serial).dump()


def _is_fresh(
    stored: dict[str, Any], observed: Sequence[ServerObservation], observation: WithdrawalObservation
) -> bool:
    previous = Evidence.model_validate(stored)
    same = [(each.server, each.rcode) for each in previous.servers] == [
        (server.server, server.rcode) for server in observed
    ]
    if not same or previous.serial != observation.serial:
        return False
    oldest = min((each.observed_time for each in previous.servers), default=None)
    return oldest is None or (observation.ended - datetime.fromisoformat(oldest)).total_seconds() < MAX_EVIDENCE_AGE_S


def _parse_state(result: UnitWithdrawalStatus) -> _ObservationState:
    state = (result.provider.state if result.provider is not None else None) or {}
    since = state.get("cleanSince")
    return _ObservationState(
        datetime.fromisoformat(since) if isinstance(since, str) else None,
        int(state.get("cleanSinceMilliseconds") or 0),
        str(state.get("clock") or ""),
        frozenset(state.get("servers") or ()),
        int(state.get("ttlSeconds") or 0),
        state.get("proven") is True,
    )


def _dump_state(observed: _ObservationState) -> dict[str, Any] | None:
    state: dict[str, Any] = {}
    if observed.clean_since is not None:
        state = {
            "cleanSince": format_micro_time(observed.clean_since),
            "cleanSinceMilliseconds": observed.since_ms,
            "clock": observed.clock,
            "servers": sorted(observed.servers),
        }
    if observed.verified:
        state["proven"] = True
    if observed.ttl_s:
        state["ttlSeconds"] = observed.ttl_s
    return state or None


LONG_CHAIN: Final = Answer(AnswerKind.FAILED, LONG_CHAIN_RCODE)


def probe_key_for(item: UnitWithdrawal) -> ProbeRecord:
    """Return what is to be found out for a withdrawal."""
    return ProbeRecord(item.name, RecordType(item.type.value).code, proof=True)


def build_observation(item: UnitWithdrawal, probe_round: ProbeRound) -> WithdrawalObservation | None:
    """Return what the round says about a withdrawal, None when it was not asked about."""
    questions = build_questions(probe_key_for(item), Fqdn(probe_round.zone), probe_round.label)
    servers = []
    for server, address in _routable_addresses(probe_round):
        answers = probe_round.answers.get(address, {})
        if any(question not in answers for question in questions):
            return None
        chains = [_resolve_cname_chain(question, probe_round, address) for question in questions]
        servers.append(_observe_server(server, item.address, chains, _apex_answer(probe_round, address)))
    servers += _unqueried_servers(probe_round)
    return WithdrawalObservation(
        tuple(servers),
        probe_round.started,
        probe_round.ended,
        _min_serial(probe_round),
        probe_round.started_s,
        probe_round.ended_s,
        probe_round.clock,
    )


def _unqueried_servers(probe_round: ProbeRound) -> Iterator[ServerObservation]:
    """Yield what stands for servers that may well give the address: nobody has asked them."""
    for server in probe_round.servers:
        if server.unqueried is not None:
            name, answer = server.unqueried
            yield ServerObservation(name, answer.rcode, answered=False)
    omitted = probe_round.unqueried_servers()
    yield from (ServerObservation(name, NOT_QUERIED.rcode, answered=False) for name in omitted[:MAX_SERVERS])


def _apex_answer(probe_round: ProbeRound, address: Address) -> Answer | None:
    """Return what an address says of the name servers at the apex, None where it does not matter who else there is."""
    if probe_round.names is None:
        return None
    return probe_round.answers.get(address, {}).get(Question(probe_round.zone, dns.rdatatype.NS), NOT_QUERIED)


def _routable_addresses(probe_round: ProbeRound) -> Iterable[tuple[str, Address]]:
    """Yield every address that there is a way to; of a server without one, its first."""
    for server in probe_round.servers:
        multihomed = len(server.addresses) > 1
        apex = Question(probe_round.zone, dns.rdatatype.SOA)
        routable = [
            each for each in server.addresses if not _is_unroutable(probe_round, each, apex)
        ] or server.addresses[:1]
        yield from ((f"{server.name} ({each})" if multihomed else server.name, each) for each in routable)


def _is_unroutable(probe_round: ProbeRound, address: Address, apex: Question) -> bool:
    answer = probe_round.answers.get(address, {}).get(apex)
    return answer is not None and answer.outcome is AnswerKind.UNROUTABLE


def _resolve_cname_chain(question: Question, probe_round: ProbeRound, address: Address) -> list[Answer]:
    """Return a server's answers from the name along its aliases; a missing link is an answer that never came."""
    answers = probe_round.answers.get(address, {})
    chain = [answers[question]]
    for _ in range(MAX_CNAME_HOPS):
        target = cname_question(chain[-1], question, probe_round.zone)
        if target is None:
            return chain
        question = target
        chain.append(answers.get(question) or NOT_QUERIED)
    if cname_question(chain[-1], question, probe_round.zone) is not None:
        # What is at the end of a chain that goes on and on is not known, and it may go in a circle.
        chain.append(LONG_CHAIN)
    return chain


def _observe_server(server: str, address: str, chains: list[list[Answer]], apex: Answer | None) -> ServerObservation:
    answers = [answer for chain in chains for answer in chain]
    serves_address = any(
        address in chain[-1].values and chain[-1].outcome is not AnswerKind.REFERRAL for chain in chains
    )
    failed = next((answer for answer in answers if not _is_conclusive(answer)), None)
    if failed is None and apex is not None and apex.outcome is not AnswerKind.DATA:
        failed = apex
    ttl_s = max((answer.ttl_s or 0 for answer in answers), default=0) if serves_address else None
    rcode = answers[0].rcode
    if failed is not None:
        rcode = REFERRAL_RCODE if failed.outcome is AnswerKind.REFERRAL else failed.code
    return ServerObservation(server, rcode, answered=failed is None, serves_address=serves_address, ttl_s=ttl_s)


def _is_conclusive(answer: Answer) -> bool:
    """A name that is delegated away is answered by others: from here it is not known what it points at."""
    return answer.outcome.is_answer and answer.outcome is not AnswerKind.REFERRAL


def _min_serial(probe_round: ProbeRound) -> int | None:
    """Return the serial that the servers have, the smallest when they differ."""
    answers = probe_round.apex(dns.rdatatype.SOA)
    return min((int(value.split()[2]) for _, answer in answers for value in answer.values), default=None)
