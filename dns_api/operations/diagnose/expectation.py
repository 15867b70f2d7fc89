"""The rule that says which DNS answers can be compared with a record. `verify`, the import and `trace` all ask it.

Most name servers answer with the records that they store. Cloudflare does not: for `www A 192.0.2.1` behind its proxy it
answers with its own addresses, and to a zone's CAA records it adds its own. A plain comparison would report such a
healthy zone as broken. docs/development/cloud-fakes.md gives the source of each exception.
"""

from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from controllers.api.proxy import PROXIABLE_TYPES, has_proxied_property
from controllers.api.traits import traits_of
from dns_api.operations.diagnose.directory import ZoneRecords
from dns_api.operations.input.routing import members_of, routing_of
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.store import Record
from lib.zonemodel.name import APEX, Fqdn, is_at_or_below
from lib.zonemodel.records import RecordType


class Match(Enum):
    """How an answer relates to the values of a record set."""

    EXACT = auto()
    SUPERSET = auto()
    """The answer has all of the values, and the provider may add others."""
    NONE = auto()


@dataclass(frozen=True, slots=True)
class Expectation:
    """`reason` says why answers cannot be compared at all, as a clause that follows "because"."""

    match: Match
    reason: str = ""


_EXACT: Final = Expectation(Match.EXACT)
_SUPERSET: Final = Expectation(Match.SUPERSET)
_DERIVED: Final = Expectation(Match.NONE, "the provider derives the records from spec.options")
_PROXIED: Final = Expectation(Match.NONE, "the proxy answers with its own records")
_FLATTENED: Final = Expectation(Match.NONE, "the provider answers with the addresses of the CNAME's target")
_ROUTED: Final = Expectation(Match.NONE, "an alias or another writer's member of the routing policy can answer")
_BYPASSED: Final = Expectation(Match.NONE, "the provider replaces a proxied target with a name that bypasses the proxy")
_BESIDE_CNAME: Final = Expectation(Match.NONE, "the CNAME at the same name can answer instead")


def expect_answers(record: Record, zone: ZoneRecords) -> Expectation:
    """Return how the answers of a zone's name servers can be compared with one of its records."""
    if not record.values:
        return _DERIVED
    if is_hosted(zone.zone):
        return _EXACT
    if record.is_proxied or has_proxied_property(record.options):
        return _PROXIED
    if _is_flattened(record):
        return _FLATTENED
    # Only a Route 53 policy has members here, and each writer declares only its own.
    if members_of(routing_of(record.manifest["spec"])):
        return _ROUTED
    return _expect_at_cloudflare(record, zone) if traits_of(zone.zone.spec.provider.name).has_proxy else _EXACT


def _is_flattened(record: Record) -> bool:
    return record.type is RecordType.CNAME and (record.name == APEX or bool(record.observed.flattened))


def _expect_at_cloudflare(record: Record, zone: ZoneRecords) -> Expectation:
    is_proxied = _leads_to_proxy(record.fqdn, zone)
    if is_proxied and record.type in (*PROXIABLE_TYPES, "HTTPS"):
        return _PROXIED
    cname = zone.find(record.fqdn, "CNAME")
    if cname and record.type is not RecordType.CNAME and not (is_proxied or _is_flattened(cname)):
        return _BESIDE_CNAME
    if record.type in ("MX", "SRV") and any(_leads_to_proxy(_target(each), zone) for each in record.values):
        return _BYPASSED
    # Cloudflare adds what its own certificates need, and its API lists none of those records.
    is_challenge = record.type is RecordType.TXT and record.name.partition(".")[0] == "_acme-challenge"
    return _SUPERSET if record.type is RecordType.CAA or is_challenge else _EXACT


def _leads_to_proxy(name: str, zone: ZoneRecords) -> bool:
    """Return whether a name is proxied. One proxied record is enough, at the name or at the end of its CNAMEs."""
    seen = set()
    while name not in seen and is_at_or_below(Fqdn(name), zone.domain):
        seen.add(name)
        records = zone.answering(name)
        if any(each.is_proxied for each in records):
            return True
        name = next((_target(each.values[0]) for each in records if each.type == "CNAME" and each.values), name)
    return False


def _target(value: str) -> str:
    """Return the host name that ends a CNAME, MX or SRV value."""
    return value.rpartition(" ")[2].lower().removesuffix(".")
