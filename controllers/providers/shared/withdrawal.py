"""Compute the status of RecordWithdrawals from the answers of a zone's name servers.

A RecordWithdrawal asks for proof that a name no longer resolves to an address. The proof is two probes in which every
name server answers without the address. The probes must be at least one TTL apart, and at least 60 seconds, so that
cached answers have expired.

Suppose that `www` had 192.0.2.1 with a TTL of 300 seconds. At 12:00, a probe finds for the first time that no server
returns the address. A second such probe can set `Withdrawn=True` at 12:05 at the earliest. If any server returns the
address in between, the verification starts again. The interval is longer if resolvers may have cached the address with
a longer TTL. For example, the external provider waits for at least the ZoneClass's `unknownTTL`, an hour by default.

An unfinished verification also starts again after a restart, because the interval is measured on a monotonic clock. Any
verification starts again if the RecordWithdrawal or the ZoneClass changes, or a name server is added. A probe that
fails does not restart the verification.
"""

import hashlib
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from math import ceil
from typing import Annotated, Any, Final

import dns.rdatatype
from pydantic import Field

from controllers.api.condition import Condition, ConditionStatus, replace_conditions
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
from controllers.providers.shared.ttl_history import address_hints
from lib.base.model import Model
from lib.base.text import format_list
from lib.base.timestamp import format_micro_time, format_time
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.model import ATOMIC_LIST

MIN_TTL_S: Final = 60
MAX_EVIDENCE_AGE_S: Final = 600
MAX_SERVERS_IN_MESSAGE: Final = 5
MAX_STORED_SERVERS: Final = 16
"""The most name servers that a withdrawal's state lists by name.

A longer list is replaced by one digest of all the names, to keep the ZoneUnit's status small.
"""
LONG_CHAIN_RCODE: Final = "CHAIN"
REFERRAL_RCODE: Final = "REFERRAL"
_PSEUDO_RCODE_DESCRIPTIONS: Final = {
    LONG_CHAIN_RCODE: "the CNAME chain is too long",
    REFERRAL_RCODE: "the name is delegated to another zone",
    "LAME": "the server is not authoritative for the zone",
    "NOADDRESS": "the server has no address",
    "UNRESOLVED": "the server's addresses could not all be resolved",
    "NOTASKED": "the server was not queried",
    "TOOMANY": "a probe size limit was exceeded",
    "BEHIND": "the server has not loaded the latest snapshot",
}
"""Explanations for the codes that a withdrawal's status shows instead of a DNS RCODE when a probe proves nothing."""

_C, _R = WithdrawalCondition, WithdrawalReason
_T, _F, _U = ConditionStatus.TRUE, ConditionStatus.FALSE, ConditionStatus.UNKNOWN


class ServerEvidence(Model):
    """The response of one name server."""

    server: Annotated[str, Field(description="Name server that was queried.")]
    rcode: Annotated[str, Field(description="RCODE of the response, or a code for why the query failed.")]
    observed_time: Annotated[
        str, Field(description="Time of the query (RFC 3339).", json_schema_extra={"format": "date-time"})
    ]


class Evidence(Model):
    """The response codes that a zone's name servers returned in a probe, as shown in a RecordWithdrawal's status."""

    servers: Annotated[
        tuple[ServerEvidence, ...],
        Field(
            max_length=MAX_SERVERS, description="Response of each name server. The list is truncated if there are many."
        ),
        ATOMIC_LIST,
    ] = ()
    serial: Annotated[int | None, Field(ge=0, description="SOA serial of the zone when it was queried.")] = None


@dataclass(frozen=True, slots=True)
class ServerObservation:
    """What one name server returned for the name in a RecordWithdrawal.

    `answered` is false if the query proves nothing, as after a timeout or a referral. `ttl_s` is set only if the
    server still serves the address.
    """

    server: str
    rcode: str
    answered: bool
    serves_address: bool = False
    ttl_s: int | None = None


@dataclass(frozen=True, slots=True)
class WithdrawalObservation:
    """The result of querying all of a zone's name servers once for one RecordWithdrawal.

    `started_s` and `ended_s` are readings of a monotonic clock. `clock` identifies that clock, because readings from
    different processes cannot be compared. `cached_s` is how long after the probe resolvers may still cache the
    address. The provider estimates that time from the zone's current and earlier TTLs, and from `unknownTTL`.
    """

    servers: Sequence[ServerObservation]
    started: datetime
    ended: datetime
    serial: int | None = None
    started_s: float = 0.0
    ended_s: float = 0.0
    clock: str = ""
    cached_s: int = 0

    @property
    def publishing(self) -> list[ServerObservation]:
        return [server for server in self.servers if server.serves_address]

    @property
    def unanswered(self) -> list[ServerObservation]:
        return [server for server in self.servers if not server.answered]


@dataclass(frozen=True, slots=True)
class _ObservationState:
    """The progress of verifying one RecordWithdrawal, as stored in the ZoneUnit's status.

    `clean_since` is the time of the first probe in which all `servers` answered without the address. `since_ms` is the
    same moment on the monotonic clock that `clock` identifies. `ttl_s` is the longest TTL known for the address.
    """

    clean_since: datetime | None = None
    since_ms: int = 0
    clock: str = ""
    servers: frozenset[str] = frozenset()
    ttl_s: int = 0
    verified: bool = False

    @property
    def wait_s(self) -> int:
        return max(self.ttl_s, MIN_TTL_S)


type WithdrawalResult = tuple[ConditionStatus, WithdrawalReason, str]


def build_withdrawal_status(
    item: UnitWithdrawal,
    previous: UnitWithdrawalStatus | None,
    zone_class: ClassBinding,
    observation: WithdrawalObservation | None,
    now: datetime,
) -> UnitWithdrawalStatus:
    """Return the next status of a RecordWithdrawal, given its `previous` status and the latest probe, if any.

    Passing the same observation again changes nothing, so one probe cannot count as two.
    """
    same = previous is not None and _matches_claim(previous, item, zone_class)
    state = (
        _parse_state(previous) if previous is not None and previous.claim_uid == item.claim_uid else _ObservationState()
    )
    if not same:
        state = _ObservationState(ttl_s=state.ttl_s)
    previous_state = state
    state, withdrawn = _evaluate_withdrawn(item, previous_state, observation)
    ready, override = _evaluate_release(item, withdrawn)
    desired = [_build_condition(_C.WITHDRAWN, withdrawn, item), _build_condition(_C.READY, ready, item)]
    if override is not None:
        desired.append(_build_condition(_C.OVERRIDE_ACCEPTED, override, item))
    old = previous.conditions if same and previous is not None else ()
    stored = previous.provider.data if same and previous is not None and previous.provider is not None else None
    evidence = _build_evidence(observation, stored, has_progressed=state != previous_state)
    return UnitWithdrawalStatus(
        claim_namespace=item.claim_namespace,
        claim_name=item.claim_name,
        claim_uid=item.claim_uid,
        claim_generation=item.claim_generation,
        zone_class=zone_class,
        waiver=item.waiver,
        conditions=replace_conditions(old, desired, format_time(now)),
        provider=WithdrawalProviderData(data=evidence, state=_dump_state(state)),
    )


def build_withdrawal_statuses(
    items: Iterable[UnitWithdrawal],
    previous: Iterable[UnitWithdrawalStatus],
    zone_class: ClassBinding | None,
    observations: Mapping[str, WithdrawalObservation],
    now: datetime,
) -> tuple[UnitWithdrawalStatus, ...]:
    """Return the statuses of all RecordWithdrawals of a zone. `observations` is keyed by their UIDs.

    Each status records the ZoneClass generation for which it is valid. So the result is empty if the ZoneClass is
    missing.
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
    """Return the new verification state and the Withdrawn condition."""
    if not item.allowed:
        return _ObservationState(ttl_s=state.ttl_s), (
            _U,
            _R.RECONCILING,
            "Name servers are not queried because the claim is not accepted.",
        )
    if observation is None:
        return state, (_U, _R.RECONCILING, "Querying the zone's name servers.")
    if publishing := observation.publishing:
        ttl_s = max(state.ttl_s, *(server.ttl_s or 0 for server in publishing))
        message = (
            f"{len(publishing)} of {len(observation.servers)} servers still serve {item.address} "
            f"for {item.name}: {format_list([each.server for each in publishing], MAX_SERVERS_IN_MESSAGE)}."
        )
        return _ObservationState(ttl_s=ttl_s), (_F, _R.STILL_PUBLISHED, message)
    if not observation.servers:
        return state, (_U, _R.DNS_PROBE_FAILED, "No name servers were found for the zone.")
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
        ttl_s = max(state.ttl_s, observation.cached_s)
        state = _ObservationState(ended, ceil(observation.ended_s * 1000), observation.clock, servers, ttl_s)
    count = len(observation.servers)
    if state.verified or observation.started_s * 1000 >= state.since_ms + state.wait_s * 1000:
        message = f"None of {count} servers returned the address in two probes at least {state.wait_s} s apart."
        return replace(state, verified=True), (_T, _R.VERIFIED, message)
    assert state.clean_since is not None, "clean_since was set above"
    after = format_time(state.clean_since + timedelta(seconds=state.wait_s))
    return state, (
        _U,
        _R.RECONCILING,
        f"None of {count} servers returned the address; waiting for a second probe after {after}.",
    )


def _compact_servers(servers: frozenset[str]) -> frozenset[str]:
    """Return the server names, or one digest if there are too many to store."""
    if len(servers) <= MAX_STORED_SERVERS:
        return servers
    return frozenset({f"sha256:{hashlib.sha256(' '.join(sorted(servers)).encode()).hexdigest()}"})


def _format_unanswered(unanswered: Sequence[ServerObservation], count: int) -> str:
    """List the servers that did not answer and explain any non-standard failure codes."""
    listing = ", ".join(f"{server.server} {server.rcode}" for server in unanswered[:MAX_SERVERS_IN_MESSAGE])
    pseudo_rcodes = {server.rcode for server in unanswered[:MAX_SERVERS_IN_MESSAGE]} & _PSEUDO_RCODE_DESCRIPTIONS.keys()
    legend = "; ".join(f"{each}: {_PSEUDO_RCODE_DESCRIPTIONS[each]}" for each in sorted(pseudo_rcodes))
    message = f"{len(unanswered)} of {count} servers gave no answer: {listing}."
    return f"{message} {legend}." if legend else message


def _evaluate_release(
    item: UnitWithdrawal, withdrawn: WithdrawalResult
) -> tuple[WithdrawalResult, WithdrawalResult | None]:
    """Return a RecordWithdrawal's Ready condition, and its OverrideAccepted condition if it has a waiver."""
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


def _build_evidence(
    observation: WithdrawalObservation | None, stored: dict[str, Any] | None, *, has_progressed: bool
) -> dict[str, Any] | None:
    """Return the name servers' response codes to show in a withdrawal's status.

    The `stored` evidence is kept if it is recent, has the same codes, and the verification has not progressed. That
    saves a status write. A new SOA serial is no reason to replace the evidence, because every edit of the zone would
    then rewrite all its withdrawals.
    """
    if observation is None:
        return stored
    observed = sorted(observation.servers, key=lambda server: (server.answered, server.server))[:MAX_SERVERS]
    if stored is not None and not has_progressed and _is_fresh(stored, observed, observation):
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
    if not same:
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
    return ProbeRecord(item.name, RecordType(item.type.value).code, proof=True)


def hint_probe_for(item: UnitWithdrawal) -> ProbeRecord:
    """Return the query for the HTTPS records at a withdrawal's name, whose IP hints may still have the address.

    A provider that knows the zone's content does not need this query.
    """
    return ProbeRecord(item.name, RecordType.HTTPS.code, proof=True)


def build_observation(item: UnitWithdrawal, probe_round: ProbeRound) -> WithdrawalObservation | None:
    """Return what each name server answered for a withdrawal in a round of probes.

    Return None if the round did not query the withdrawal's name.
    """
    questions = build_questions(probe_key_for(item), Fqdn(probe_round.zone), probe_round.label)
    hints = build_questions(hint_probe_for(item), Fqdn(probe_round.zone), probe_round.label)
    questions += [each for each in hints if each in probe_round.questions]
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
    """Yield an observation with `answered=False` for each name server that was not queried.

    Such a server may still serve the address, so it must keep the withdrawal from being verified.
    """
    for server in probe_round.servers:
        if server.unqueried is not None:
            name, answer = server.unqueried
            yield ServerObservation(name, answer.rcode, answered=False)
    omitted = probe_round.unqueried_servers()
    yield from (ServerObservation(name, NOT_QUERIED.rcode, answered=False) for name in omitted[:MAX_SERVERS])


def _apex_answer(probe_round: ProbeRound, address: Address) -> Answer | None:
    """Return a server's answer to the NS query for the zone's apex.

    Return None if the round does not use that query to look for further name servers.
    """
    if probe_round.names is None:
        return None
    return probe_round.answers.get(address, {}).get(Question(probe_round.zone, dns.rdatatype.NS), NOT_QUERIED)


def _routable_addresses(probe_round: ProbeRound) -> Iterable[tuple[str, Address]]:
    """Yield a label and an address for each name server address to which the manager has a route.

    If a server has no such address, its first address is yielded, so that the server counts as not answering.
    """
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
    """Return one server's answer to `question`, followed by its answers for each CNAME target inside the zone.

    A target that was not queried appears as NOT_QUERIED.
    """
    answers = probe_round.answers.get(address, {})
    chain = [answers[question]]
    for _ in range(MAX_CNAME_HOPS):
        target = cname_question(chain[-1], question, probe_round.zone)
        if target is None:
            return chain
        question = target
        chain.append(answers.get(question) or NOT_QUERIED)
    if cname_question(chain[-1], question, probe_round.zone) is not None:
        # The chain is too long or loops, so its final target is unknown.
        chain.append(LONG_CHAIN)
    return chain


def _has_address(answer: Answer, address: str) -> bool:
    """Return whether an answer contains `address`, as a record's value or as an IP hint in an HTTPS record.

    A referral never counts, because its values are the name servers of another zone.
    """
    if answer.outcome is AnswerKind.REFERRAL:
        return False
    return any(address in (value, *address_hints(value)) for value in answer.values)


def _find_failure(answers: list[Answer], apex: Answer | None) -> Answer | None:
    """Return the first of a server's answers that proves nothing about the address, or None if all are conclusive.

    `apex` is the server's answer to the NS query for the zone. `apex` is returned too if that query failed or found no
    records, because the server may then not serve the zone.
    """
    for answer in answers:
        if not _is_conclusive(answer):
            return answer
    return apex if apex is not None and apex.outcome is not AnswerKind.DATA else None


def _observe_server(server: str, address: str, chains: list[list[Answer]], apex: Answer | None) -> ServerObservation:
    answers = [answer for chain in chains for answer in chain]
    serves_address = any(_has_address(chain[-1], address) for chain in chains)
    failed = _find_failure(answers, apex)
    ttl_s = max((answer.ttl_s or 0 for answer in answers), default=0) if serves_address else None
    rcode = answers[0].rcode
    if failed is not None:
        rcode = REFERRAL_RCODE if failed.outcome is AnswerKind.REFERRAL else failed.code
    return ServerObservation(server, rcode, answered=failed is None, serves_address=serves_address, ttl_s=ttl_s)


def _is_conclusive(answer: Answer) -> bool:
    """Return whether an answer shows what the name resolves to. A failed query or a referral does not."""
    return answer.outcome.is_answer and answer.outcome is not AnswerKind.REFERRAL


def _min_serial(probe_round: ProbeRound) -> int | None:
    answers = probe_round.apex(dns.rdatatype.SOA)
    return min((int(value.split()[2]) for _, answer in answers for value in answer.values), default=None)
