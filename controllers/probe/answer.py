"""What one authoritative server says to one question, read from its message.

Pure. Owns the difference between "no", "something else", "not mine to say" and "no answer". Values are canonical texts, so that two
of them are equal exactly when the records are: addresses parsed, names in lowercase, strings of TXT joined.

What is to be found out about a name of a zone, and the questions that this takes.

Pure. A wildcard is asked for under a label that nobody has used before: what counts is what it makes of names, and no name of its own
may stand in the way (RFC 4592 section 3.3.1).
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import Final

import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdata
import dns.rdataclass
import dns.rdatatype
import dns.rrset

from zonemodel.name import MAX_NAME_OCTETS, Fqdn, OwnerName, owner_fqdn
from zonemodel.records import TYPES_BY_CODE

MAX_CNAME_CHAIN: Final = 16
MAX_RECORDS: Final = 512
"""So many records of one type at one name are read; whoever has more is not judged by a part of them."""
MAX_NAME_SERVERS: Final = 64
"""So many name servers of the zone itself: what each of many servers says of them is kept, and compared."""
_ADDRESS_TYPES: Final = frozenset({dns.rdatatype.A, dns.rdatatype.AAAA})
_LAME_RCODES: Final = frozenset({dns.rcode.REFUSED, dns.rcode.NOTAUTH})


class AnswerKind(Enum):
    """The kinds of answers."""

    DATA = "data"  # records of the asked type at the asked name
    NO_DATA = "no data"  # the name is there, the type is not
    NO_NAME = "no name"  # NXDOMAIN
    ALIAS = "alias"  # a CNAME at the asked name, for another type
    REFERRAL = "referral"  # the name is delegated away below the apex
    LAME = "lame"  # the server does not speak for the zone
    FAILED = "failed"  # SERVFAIL and the like, or a message that cannot be read
    SILENT = "silent"  # nothing came in time
    UNROUTABLE = "unroutable"  # this host has no way to the address
    UNASKED = "unasked"  # there is such a server, and nobody asked it

    @property
    def is_answer(self) -> bool:
        """True when the server has spoken for the zone."""
        return self in _AUTHORITATIVE_OUTCOMES


_AUTHORITATIVE_OUTCOMES: Final = frozenset(
    {AnswerKind.DATA, AnswerKind.NO_DATA, AnswerKind.NO_NAME, AnswerKind.ALIAS, AnswerKind.REFERRAL}
)


@dataclass(frozen=True, slots=True)
class Question:
    """A name, absolute and in lowercase without its last dot, and the number of a type."""

    name: str
    type: int

    def __str__(self) -> str:
        return f"{self.name} {dns.rdatatype.to_text(dns.rdatatype.RdataType(self.type))}"


@dataclass(frozen=True, slots=True)
class Answer:
    """One answer; `rcode` is its RCODE, or the outcome's own word when there was no message.

    `values` are the records of the asked type, for ALIAS those at the end of the chain as far as the server told it, and `chain` the
    names along it. For REFERRAL `cut` is the delegated name, `values` are its name servers and `glue` the addresses that the server gives
    with them for the asked name (RFC 9471). `ttl_s` is the largest TTL among them.
    """

    outcome: AnswerKind
    rcode: str
    values: frozenset[str] = frozenset()
    ttl_s: int | None = None
    chain: tuple[str, ...] = ()
    cut: str | None = None
    glue: frozenset[str] = frozenset()

    @property
    def code(self) -> str:
        """The RCODE, unless it stands for an answer that was none."""
        return self.outcome.name if self.rcode == "NOERROR" and not self.outcome.is_answer else self.rcode


TIMED_OUT: Final = Answer(AnswerKind.SILENT, "TIMEOUT")
DEADLINE_EXCEEDED: Final = Answer(AnswerKind.SILENT, "OVERDUE")
"""The round took too long: whether the server would have answered is not known."""
NO_ROUTE: Final = Answer(AnswerKind.UNROUTABLE, "UNREACHABLE")
MALFORMED: Final = Answer(AnswerKind.FAILED, "MALFORMED")
NOT_AUTHORITATIVE: Final = Answer(AnswerKind.LAME, "NOERROR")
TOO_MANY: Final = Answer(AnswerKind.FAILED, "TOOMANY")
NO_ADDRESS: Final = Answer(AnswerKind.UNASKED, "NOADDRESS")
NOT_QUERIED: Final = Answer(AnswerKind.UNASKED, "NOTASKED")


def parse_answer(message: dns.message.Message, question: Question, zone: str) -> Answer:
    """Read the message of a server that ought to be authoritative for `zone`."""
    code = message.rcode()
    rcode = dns.rcode.to_text(code)
    if code in _LAME_RCODES:
        return Answer(AnswerKind.LAME, rcode)
    if code not in (dns.rcode.NOERROR, dns.rcode.NXDOMAIN):
        return Answer(AnswerKind.FAILED, rcode)
    if not message.flags & dns.flags.AA:
        return _parse_referral(message, question, zone, rcode)
    chain, ttl_s = _follow_cnames(message, question)
    end = chain[-1] if chain else question.name
    found = _find_rrset(message.answer, end, question.type)
    if found is not None:
        apex = question.type == dns.rdatatype.NS and question.name == zone
        if len(found) > (MAX_NAME_SERVERS if apex else MAX_RECORDS):
            return TOO_MANY
        ttl_s = max(ttl_s or 0, found.ttl)
    values = frozenset(format_rdata(each) for each in found or ())
    if chain:
        return Answer(AnswerKind.ALIAS, rcode, values, ttl_s, chain)
    if values:
        return Answer(AnswerKind.DATA, rcode, values, ttl_s)
    return Answer(AnswerKind.NO_NAME if code == dns.rcode.NXDOMAIN else AnswerKind.NO_DATA, rcode)


def format_rdata(rdata: dns.rdata.Rdata) -> str:
    """Return the canonical text of a record, or its presentation format if the type has no record model."""
    record_type = TYPES_BY_CODE.get(rdata.rdtype)
    if record_type is None or rdata.rdclass != dns.rdataclass.IN:
        return rdata.to_text()
    return record_type.model.canonical_text(rdata)


def format_name(name: dns.name.Name) -> str:
    """Return a name as questions spell it; the root is the empty text."""
    return name.to_text(omit_final_dot=True).lower().removesuffix(".")


def is_within(name: str, zone: str) -> bool:
    """Say whether a name is the zone's apex or lies below it; a dot that is escaped is part of a label."""
    if not zone or name == zone:
        return True
    below = name.removesuffix(f".{zone}")
    return below != name and (len(below) - len(below.rstrip("\\"))) % 2 == 0


def _normalize_name(text: str) -> str:
    lowered = text.lower()
    return lowered if lowered == "." else lowered.removesuffix(".")


def _follow_cnames(message: dns.message.Message, question: Question) -> tuple[tuple[str, ...], int | None]:
    """Return the names that CNAMEs lead over, and the largest TTL of those; none when CNAME is what was asked for."""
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
    """A server of the zone refers to name servers of names below the apex only; any other referral means that it is not one."""
    for rrset in message.authority:
        owner = format_name(rrset.name)
        below = rrset.rdtype == dns.rdatatype.NS and owner != zone and is_within(owner, zone)
        if below and is_within(question.name, owner):
            if len(rrset) > MAX_RECORDS:
                return TOO_MANY
            values = frozenset(format_rdata(each) for each in rrset)
            at_the_cut = owner == question.name and question.type == dns.rdatatype.NS
            outcome = AnswerKind.DATA if at_the_cut else AnswerKind.REFERRAL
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
"""Of a name in text, without its last dot: on the wire it has the first label's length and the root more."""


@dataclass(frozen=True, slots=True)
class ProbeRecord:
    """A relative name and the number of a type.

    With `proof`, every way counts that leads from the name to data: the star of a wildcard is asked for as it is written too, and aliases
    are followed inside the zone.
    """

    name: str
    type: int
    proof: bool = False


def build_question(name: str, type_code: int, domain: Fqdn, label: str) -> Question:
    """Return the question about a relative name; `label`, or as much of it as fits into a name, stands for the star of a wildcard."""
    queried = name
    if name == "*" or name.startswith("*."):
        remaining = MAX_NAME_CHARS - len(owner_fqdn(OwnerName(name), domain)) + 1
        queried = f"{label[: max(remaining, 1)]}{name[1:]}"
    return Question(owner_fqdn(OwnerName(queried), domain), type_code)


def build_questions(record: ProbeRecord, domain: Fqdn, label: str) -> list[Question]:
    """Return the questions about a subject, in a round with that label."""
    queried = [build_question(record.name, record.type, domain, label)]
    if record.proof and record.name.startswith("*"):
        queried.append(Question(owner_fqdn(OwnerName(record.name), domain), record.type))
    return queried


def cname_question(answer: Answer, question: Question, zone: str) -> Question | None:
    """Return the question that an alias leads to and that its server has not answered along with it, None when there is none."""
    if answer.outcome is not AnswerKind.ALIAS or answer.values or not is_within(answer.chain[-1], zone):
        return None
    return Question(answer.chain[-1], question.type)
