"""What the observer has seen, as frozen values. The rules need nothing else."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, override

from controllers.probe.address import Address
from controllers.probe.answer import Answer, AnswerKind
from dns_api.operations.diagnose.directory import ZoneRecords, owner_of
from dns_api.operations.diagnose.zone_servers import ServerState, Target, Verdict, ZoneServers, published_names
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.name_servers import NameServerInfo
from dns_api.operations.read.objects import SharedZone, StoredZone
from dns_api.operations.read.store import ObjectStatus, Record, summarize_status
from lib.zonemodel.audit import is_validation_name

MAX_REDIRECTIONS: Final = 11
"""The default limit of Unbound and BIND."""
NEGATIVE: Final = (AnswerKind.NO_NAME, AnswerKind.NO_DATA)

type Answers = Mapping[str, Answer]
"""One server's answers by record type."""


@dataclass(frozen=True, slots=True)
class Authority:
    """A zone on the path. `records` is None unless it is a Zone that the user can read.

    Attributes:
        targets: The servers that answer for the zone, current ones first.
        is_delegated: Whether a resolver is known to get here by following delegations.
    """

    domain: str
    records: ZoneRecords | None
    targets: Sequence[Target] = ()
    is_delegated: bool = True

    @override
    def __str__(self) -> str:
        return self.domain or "the root"

    @property
    def owner(self) -> str:
        return f"Zone {self.records.key}" if self.records else f"the operator of {self}"

    @property
    def forwarding_address(self) -> Address:
        """The address for a resolver's settings. One that no NS record leads to can be a pod's, or 127.0.0.1."""
        published = [each for each in self.targets if each.is_published]
        return (published or self.targets)[0].address

    def find(self, name: str, record_type: str) -> Record | None:
        return self.records.find(name, record_type) if self.records else None

    def find_unconfirmed(self, domain: str) -> Record | None:
        """Return the NS RecordSet for a child if it is pending or refused, and so says nothing about the answers."""
        record = self.find(domain, "NS")
        return record if record and record.status in (ObjectStatus.PENDING, ObjectStatus.NOT_LIVE) else None

    def owner_of(self, name: str, record_type: str) -> str:
        record = self.find(name, record_type)
        return owner_of(record) if record else self.owner

    @property
    def editable(self) -> ZoneRecords | None:
        """The records, if the `record` commands change what the zone serves."""
        return self.records if self.records and self.records.is_editable else None


@dataclass(frozen=True, slots=True)
class Referral:
    """What a parent has for a child. `is_shared` means that the parent's server has the child too, and gives no referral."""

    names: frozenset[str] = frozenset()
    glue: Mapping[str, Sequence[str]] = field(default_factory=dict)
    is_shared: bool = False


@dataclass(frozen=True, slots=True)
class DnssecState:
    """The chain of trust from a parent to a zone.

    Attributes:
        ds: The parent's DS records with a known digest type, or None if it was not asked or did not answer.
        signature_errors: Why a server's answers are invalid, whatever the parent has.
        matches_ds: Whether the answers of all servers validate with `ds`.
    """

    ds: frozenset[str] | None = None
    is_signed: bool = False
    is_parent_signed: bool = False
    signature_errors: Mapping[Target, str] = field(default_factory=dict)
    matches_ds: bool = True


@dataclass(frozen=True, slots=True)
class ZoneObservation:
    """One zone, as its parent and its servers present it.

    Attributes:
        records: None unless it is a Zone that the user can read.
        referral: None if the parent could not be asked.
        own: The servers that the zone itself and its provider name.
        delegated: The servers that the parent names. Empty if they have nothing to do with the Zone.
        views: All Zones with this domain.
        joined: The name servers that were added to the installation.
        is_disowned: Whether a signed parent on the same servers proves that it has no such child.
        is_forwarded: Whether the resolver finds the zone without a delegation. None if the user may not ask it.
    """

    domain: str
    records: ZoneRecords | None
    parent: Authority | None = None
    referral: Referral | None = None
    own: ZoneServers = field(default_factory=ZoneServers)
    delegated: ZoneServers = field(default_factory=ZoneServers)
    states: Sequence[ServerState] = ()
    tcp_errors: Mapping[Target, str] = field(default_factory=dict)
    dnssec: DnssecState = field(default_factory=DnssecState)
    views: Sequence[StoredZone] = ()
    joined: Sequence[NameServerInfo] = ()
    is_disowned: bool = False
    is_forwarded: bool | None = False

    @property
    def zone(self) -> StoredZone | None:
        """The Zone, if it says which servers it has."""
        return self.records.zone if self.records and published_names(self.records.zone) else None

    @property
    def owner(self) -> str:
        return Authority(self.domain, self.records).owner

    @property
    def is_pending(self) -> bool:
        """Whether the Zone's status says that it is not live."""
        if self.records is None or isinstance(self.records.zone, SharedZone):
            return False
        return summarize_status(self.records.zone.manifest) != ObjectStatus.LIVE

    @property
    def is_private(self) -> bool:
        return self.records is not None and self.records.is_private

    @property
    def is_served(self) -> bool:
        return self.zone is not None or not self.is_pending

    @property
    def delegated_names(self) -> frozenset[str]:
        return self.referral.names if self.referral else frozenset()

    @property
    def is_delegated_to_standby(self) -> bool:
        """Whether the parent names servers of a moving Zone's other place, which has the same records, and no strangers."""
        move = self.zone.status.move if self.zone is not None else None
        if move is None or move.standby is None or not move.uses_both_places:
            return False
        others = self.delegated_names.difference(self.own.hosts)
        return bool(others) and others.issubset(move.standby.name_servers)

    @property
    def is_misdirected(self) -> bool:
        """Whether the parent delegates the domain, but to none of the Zone's servers."""
        if self.zone is None or not self.delegated_names:
            return False
        return self.delegated_names.isdisjoint(self.own.hosts) and self.own.targets.keys().isdisjoint(
            self.delegated.targets
        )

    @property
    def is_delegated(self) -> bool:
        """Whether a resolver that has reached the parent gets to this zone."""
        if self.delegated_names:
            return not self.is_misdirected
        return self.referral is not None and self.referral.is_shared and not self.is_disowned

    def servers_that_are(self, verdict: Verdict) -> list[Target]:
        return [each.target for each in self.states if each.verdict is verdict]

    def is_registered(self, target: Target) -> bool:
        """Return whether a server belongs to the installation."""
        return target.is_direct and self.zone is not None and is_hosted(self.zone)

    @property
    def authority(self) -> Authority:
        targets = (*self.servers_that_are(Verdict.CURRENT), *self.servers_that_are(Verdict.STALE))
        is_reached = self.is_delegated and self.parent is not None and self.parent.is_delegated
        return Authority(self.domain, self.records, targets, is_reached)


@dataclass(frozen=True, slots=True)
class Lookup:
    """What is declared and what is answered at one name.

    Attributes:
        types: The types that were asked for.
        wants_all_types: Whether the user asked about the name as a whole.
        answers: The answers to go on with. Empty if no server gave a usable one.
        by_server: The answers of each of the zone's servers. Empty if there is none to ask.
        resolver: The resolver that was asked instead of them and replied, with its `resolver_answers`.
        is_confined: Whether the user's limits kept the resolver from being asked.
    """

    name: str
    authority: Authority | None
    records: Sequence[Record]
    types: Sequence[str]
    wants_all_types: bool = False
    answers: Answers = field(default_factory=dict)
    by_server: Mapping[str, Answers] = field(default_factory=dict)
    resolver: Address | None = None
    resolver_answers: Answers = field(default_factory=dict)
    is_confined: bool = False

    @property
    def zone(self) -> ZoneRecords | None:
        return self.authority.records if self.authority else None

    @property
    def is_private(self) -> bool:
        return self.zone is not None and self.zone.is_private

    @property
    def target(self) -> str | None:
        return _cname_target(self.answers)

    @property
    def data(self) -> dict[str, frozenset[str]]:
        return data_of(self.answers)

    @property
    def is_denied(self) -> bool:
        """Whether it is certain that the name has none of the types."""
        return bool(self.answers) and all(each.outcome in NEGATIVE for each in self.answers.values())

    def find(self, *types: str) -> Record | None:
        return next((each for each in self.records if each.type in types), None)

    @property
    def redirection(self) -> Link:
        """The CNAME or DNAME record that leads to `target`."""
        record = self.find("CNAME", "DNAME")
        return Link(self, record.type if record else "CNAME", record)


@dataclass(frozen=True, slots=True)
class Link:
    """A record that leads to another name. `value` is set if it is one of several that the record set can have."""

    source: Lookup
    kind: str
    record: Record | None
    value: str = ""

    @override
    def __str__(self) -> str:
        return f"the {self.kind} record of {self.source.name}"

    @property
    def owner(self) -> str:
        if self.record is not None:
            return owner_of(self.record)
        return self.source.authority.owner if self.source.authority else f"the operator of {self.source.name}"


@dataclass(frozen=True, slots=True)
class Chain:
    """The CNAME records from a name to one that has none.

    Attributes:
        traced_name: The name that the user asked about.
        origin: The alias, MX or SRV record that led to the first name, or None if that is `traced_name`.
        zones_above: The Zones above the one that answers for the last name, the closest first.
    """

    traced_name: str
    lookups: Sequence[Lookup]
    types: Sequence[str]
    origin: Link | None
    zones_above: Sequence[ZoneRecords]

    @property
    def end(self) -> Lookup:
        return self.lookups[-1]

    @property
    def last_link(self) -> Link | None:
        return self.lookups[-2].redirection if len(self.lookups) > 1 else self.origin

    @property
    def may_dangle(self) -> bool:
        """Whether the end exists only while a certificate is being validated."""
        link = self.last_link
        return link is not None and link.kind == "CNAME" and is_validation_name(self.traced_name)


@dataclass(frozen=True, slots=True)
class EndlessChain:
    """A link that resolvers do not follow, because it makes a loop or the chain is too long."""

    link: Link
    target: str
    is_loop: bool


@dataclass(frozen=True, slots=True)
class ClientAnswers:
    """What clients get for a name that starts in `authority` and has records of the type `kind`.

    Attributes:
        resolved: The first resolver that replied, and its answer.
        forwarded: What the zone's servers answer to a forwarder.
        chosen_resolvers: The resolvers that the user named. Empty if this machine's resolvers were asked, or none.
    """

    chain: Chain
    authority: Authority
    kind: str
    has_views: bool
    resolved: tuple[Address, Answer] | None
    forwarded: Sequence[Answer]
    chosen_resolvers: Sequence[Address]


type Observation = ZoneObservation | Lookup | Chain | EndlessChain | ClientAnswers


def _cname_target(answers: Answers) -> str | None:
    for kind, answer in answers.items():
        if kind == "CNAME" and answer.outcome is AnswerKind.DATA:
            return min(answer.values)
        if answer.outcome is AnswerKind.ALIAS:
            return answer.chain[0]
    return None


def data_of(answers: Answers) -> dict[str, frozenset[str]]:
    if target := _cname_target(answers):
        return {"CNAME": frozenset({target})}
    return {kind: each.values for kind, each in answers.items() if each.outcome is AnswerKind.DATA}


def is_usable(answers: Answers) -> bool:
    """Return whether there are records, or a denial for every type. An error such as SERVFAIL means unknown."""
    return bool(data_of(answers)) or all(each.outcome in NEGATIVE for each in answers.values())
