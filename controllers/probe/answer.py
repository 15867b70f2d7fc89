"""Construction of probe questions and classification of authoritative responses.

Record values are canonical text, so equal records compare equal. Wildcards are probed with a random label,
because an existing name would prevent wildcard synthesis (RFC 4592 section 3.3.1).
"""

from dataclasses import dataclass
from enum import Enum
from typing import Final, override

import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdata
import dns.rdataclass
import dns.rdatatype
import dns.rrset

from lib.zonemodel.name import MAX_NAME_OCTETS, Fqdn, OwnerName, owner_fqdn
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.model import labels_text

MAX_CNAME_CHAIN: Final = 16
MAX_RECORDS: Final = 512
"""Maximum RRset size. A larger RRset is reported as TOO_MANY instead of being truncated."""
MAX_NAME_SERVERS: Final = 64
"""Maximum size of the apex NS RRset, which is stored and compared for every server."""
_ADDRESS_TYPES: Final = frozenset({dns.rdatatype.A, dns.rdatatype.AAAA})
_LAME_RCODES: Final = frozenset({dns.rcode.REFUSED, dns.rcode.NOTAUTH})


class AnswerKind(Enum):
    """The outcome of a query."""

    DATA = "data"  # records of the queried name and type
    NO_DATA = "no data"  # the name exists but has no records of this type
    NO_NAME = "no name"  # NXDOMAIN
    ALIAS = "alias"  # a CNAME in response to a query for another type
    REFERRAL = "referral"  # the name is in a delegated child zone
    LAME = "lame"  # the server is not authoritative for the zone
    FAILED = "failed"  # an error RCODE or a malformed response
    NO_RESPONSE = "silent"  # the query timed out
    UNROUTABLE = "unroutable"  # this host has no route to the address
    NOT_QUERIED = "unasked"  # the server was not queried

    @property
    def is_answer(self) -> bool:
        """Whether the server responded as an authority for the zone."""
        return self in _AUTHORITATIVE_OUTCOMES


_AUTHORITATIVE_OUTCOMES: Final = frozenset(
    {AnswerKind.DATA, AnswerKind.NO_DATA, AnswerKind.NO_NAME, AnswerKind.ALIAS, AnswerKind.REFERRAL}
)


@dataclass(frozen=True, slots=True)
class Question:
    """A lowercase absolute name without the trailing dot, and a numeric record type. `dnssec_ok` asks for signatures."""

    name: str
    type: int
    dnssec_ok: bool = False
    checking_disabled: bool = False
    """Asks a resolver not to validate (RFC 4035 section 3.2.2)."""

    @override
    def __str__(self) -> str:
        return f"{self.name} {dns.rdatatype.to_text(dns.rdatatype.RdataType(self.type))}"


@dataclass(frozen=True, slots=True)
class Answer:
    """The result of one query. `rcode` is the RCODE, or a pseudo-code such as TIMEOUT.

    `values` holds the records of the queried type and `ttl_s` the largest TTL. For ALIAS, `chain` lists the CNAME
    targets and `values` the records at its end. For REFERRAL, `cut` is the delegated name, `values` its name
    servers and `glue` the queried name's glue addresses (RFC 9471). `txt_records` has TXT data in zone file syntax,
    which unlike `values` keeps string boundaries.
    """

    outcome: AnswerKind
    rcode: str
    values: frozenset[str] = frozenset()
    ttl_s: int | None = None
    chain: tuple[str, ...] = ()
    cut: str | None = None
    glue: frozenset[str] = frozenset()
    txt_records: frozenset[str] = frozenset()

    @property
    def code(self) -> str:
        """The RCODE, or the outcome's name for a NOERROR response that is not authoritative."""
        return self.outcome.name if self.rcode == "NOERROR" and not self.outcome.is_answer else self.rcode


TIMED_OUT: Final = Answer(AnswerKind.NO_RESPONSE, "TIMEOUT")
DEADLINE_EXCEEDED: Final = Answer(AnswerKind.NO_RESPONSE, "OVERDUE")
"""The round's deadline expired, so it is unknown whether the server would have answered."""
NO_ROUTE: Final = Answer(AnswerKind.UNROUTABLE, "UNREACHABLE")
MALFORMED: Final = Answer(AnswerKind.FAILED, "MALFORMED")
NOT_AUTHORITATIVE: Final = Answer(AnswerKind.LAME, "NOERROR")
TOO_MANY: Final = Answer(AnswerKind.FAILED, "TOOMANY")
NO_ADDRESS: Final = Answer(AnswerKind.NOT_QUERIED, "NOADDRESS")
NOT_QUERIED: Final = Answer(AnswerKind.NOT_QUERIED, "NOTASKED")


def parse_answer(message: dns.message.Message, question: Question, zone: str) -> Answer:
    """Classify a response from a server that should be authoritative for `zone`."""
    code = message.rcode()
    rcode = dns.rcode.to_text(code)
    if code in _LAME_RCODES:
        return Answer(AnswerKind.LAME, rcode)
    if code not in (dns.rcode.NOERROR, dns.rcode.NXDOMAIN):
        return Answer(AnswerKind.FAILED, rcode)
    if not message.flags & dns.flags.AA:
        return _parse_referral(message, question, zone, rcode)
    return _parse_authoritative(message, question, zone, rcode)


def _parse_authoritative(message: dns.message.Message, question: Question, zone: str, rcode: str) -> Answer:
    """Classify a NOERROR or NXDOMAIN response that has the AA flag."""
    chain, ttl_s = _follow_cnames(message, question)
    final_name = chain[-1] if chain else question.name
    records: list[dns.rdata.Rdata] = []
    if (rrset := _find_rrset(message.answer, final_name, question.type)) is not None:
        if len(rrset) > _max_records(question, zone):
            return TOO_MANY
        records = list(rrset)
        ttl_s = max(ttl_s or 0, rrset.ttl)

    values = frozenset(map(format_rdata, records))
    if chain:
        return Answer(AnswerKind.ALIAS, rcode, values, ttl_s, chain)
    if not records:
        name_exists = message.rcode() != dns.rcode.NXDOMAIN
        return Answer(AnswerKind.NO_DATA if name_exists else AnswerKind.NO_NAME, rcode)
    if question.type == dns.rdatatype.TXT:
        return Answer(AnswerKind.DATA, rcode, values, ttl_s, txt_records=frozenset(each.to_text() for each in records))
    return Answer(AnswerKind.DATA, rcode, values, ttl_s)


def _max_records(question: Question, zone: str) -> int:
    is_apex_ns = question.type == dns.rdatatype.NS and question.name == zone
    return MAX_NAME_SERVERS if is_apex_ns else MAX_RECORDS


def format_rdata(rdata: dns.rdata.Rdata) -> str:
    """Return the canonical text of a record, or its presentation format if the type has no record model."""
    record_type = RecordType.from_code(rdata.rdtype)
    if record_type is None or rdata.rdclass != dns.rdataclass.IN:
        return rdata.to_text()
    return record_type.model.canonical_text(rdata)


def format_name(name: dns.name.Name) -> str:
    """Format a name in lowercase without the trailing dot. The root is the empty string."""
    return labels_text(name.labels).removesuffix(".")


def is_within(name: str, zone: str) -> bool:
    """Return whether a name is at or below the zone's apex. An escaped dot does not separate labels."""
    if not zone or name == zone:
        return True
    below = name.removesuffix(f".{zone}")
    return below != name and (len(below) - len(below.rstrip("\\"))) % 2 == 0


def _normalize_name(text: str) -> str:
    if "\\" in text:  # dnspython has other escapes than format_name, with whose results this one is compared.
        return format_name(dns.name.from_text(text))
    lowered = text.lower()
    return lowered if lowered == "." else lowered.removesuffix(".")


def _follow_cnames(message: dns.message.Message, question: Question) -> tuple[tuple[str, ...], int | None]:
    """Return the chain of CNAME targets and its largest TTL. The chain is empty for a CNAME query."""
    chain: list[str] = []
    ttl_s: int | None = None
    name = question.name
    aliases = {format_name(each.name): each for each in reversed(message.answer) if _is_cname(each)}
    while question.type != dns.rdatatype.CNAME and len(chain) < MAX_CNAME_CHAIN:
        alias = aliases.get(name)
        if alias is None:
            break
        name = _normalize_name(alias[0].to_text())
        ttl_s = max(ttl_s or 0, alias.ttl)
        chain.append(name)
    return tuple(chain), ttl_s


def _is_cname(rrset: dns.rrset.RRset) -> bool:
    return rrset.rdtype == dns.rdatatype.CNAME and rrset.rdclass == dns.rdataclass.IN


def _parse_referral(message: dns.message.Message, question: Question, zone: str, rcode: str) -> Answer:
    """Classify a non-authoritative response. Anything but a referral to a child zone means that the server is lame."""
    for rrset in message.authority:
        owner = format_name(rrset.name)
        below = rrset.rdtype == dns.rdatatype.NS and owner != zone and is_within(owner, zone)
        if below and is_within(question.name, owner):
            if len(rrset) > MAX_RECORDS:
                return TOO_MANY
            values = frozenset(format_rdata(each) for each in rrset)
            is_delegation_query = owner == question.name and question.type == dns.rdatatype.NS
            outcome = AnswerKind.DATA if is_delegation_query else AnswerKind.REFERRAL
            glue = (
                _find_rrset(message.additional, question.name, question.type)
                if question.type in _ADDRESS_TYPES
                else None
            )
            return Answer(outcome, rcode, values, rrset.ttl, cut=owner, glue=frozenset(map(format_rdata, glue or ())))
    return Answer(AnswerKind.LAME, rcode)


def _find_rrset(section: list[dns.rrset.RRset], name: str, rdtype: int) -> dns.rrset.RRset | None:
    for rrset in section:
        if rrset.rdtype == rdtype and rrset.rdclass == dns.rdataclass.IN and format_name(rrset.name) == name:
            return rrset
    return None


MAX_NAME_CHARS: Final = MAX_NAME_OCTETS - 2
"""Maximum length of a name as text. The wire format adds the first length octet and the root label."""


@dataclass(frozen=True, slots=True)
class ProbeRecord:
    """A relative name and numeric record type to probe.

    Set `proof` to verify a withdrawal: a wildcard is then also queried literally, and in-zone CNAMEs are
    followed.
    """

    name: str
    type: int
    proof: bool = False


def build_question(name: str, type_code: int, domain: Fqdn, label: str) -> Question:
    """Build the question for a relative name. A wildcard's `*` is replaced by `label`, truncated to fit."""
    queried = name
    if name == "*" or name.startswith("*."):
        remaining = MAX_NAME_CHARS - len(owner_fqdn(OwnerName(name), domain)) + 1
        queried = f"{label[: max(remaining, 1)]}{name[1:]}"
    return Question(owner_fqdn(OwnerName(queried), domain), type_code)


def build_questions(record: ProbeRecord, domain: Fqdn, label: str) -> list[Question]:
    """Build the questions for a record, using the round's random `label` for wildcards."""
    queried = [build_question(record.name, record.type, domain, label)]
    if record.proof and record.name.startswith("*"):
        queried.append(Question(owner_fqdn(OwnerName(record.name), domain), record.type))
    return queried


def cname_question(answer: Answer, question: Question, zone: str) -> Question | None:
    """Return the follow-up question for an in-zone CNAME target that the response did not resolve, if any."""
    if answer.outcome is not AnswerKind.ALIAS or answer.values or not is_within(answer.chain[-1], zone):
        return None
    return Question(answer.chain[-1], question.type)
