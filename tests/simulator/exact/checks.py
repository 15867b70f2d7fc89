"""Reads what the name servers and providers have, and compares it with the model."""

from collections.abc import Collection, Iterator
from functools import lru_cache
from typing import Final

import dns.dnssec
import dns.message
import dns.name
import dns.rcode
import dns.rdata
import dns.rrset
from dns.rdatatype import RdataType

from controllers.api.group import RECORD_SETS
from dns_api.operations.read.objects import parse_conditions
from tests.product.harness import condition, is_programmed
from tests.simulator.cluster import Cluster, Object
from tests.simulator.exact import manifests
from tests.simulator.exact.content import (
    APEX,
    NO_DATA,
    NO_NAME,
    Content,
    Key,
    Reply,
    RRset,
    cut_above,
    is_at_or_below,
    look_up,
    proven_types,
)
from tests.simulator.exact.model import CHILD, HOSTED, Model, Zone
from tests.simulator.exact.tenancy import OWNER, Claim

SERVERS: Final = {"": "ns-0", "internal": "ns-internal"}
"""The name server that stands for each server group."""
EVENLY_SPLIT: Final = "either"
"""The name of a record set whose answers are random. They are validated, but not compared."""
_OWNERSHIP_LABELS: Final = ("_dnsweaver", "_dns-api", "_dw-p.", "_da-p.")
SIGNER_TYPES: Final = frozenset({"RRSIG", "NSEC", "NSEC3PARAM", "DNSKEY", "CDS", "CDNSKEY"})


class Observations:
    """Asks the questions that concern the names of a run.

    Attributes:
        questions: By the name of the Zone. A step adds the names and types that it declares.
        ignored: The record sets at a provider whose fate the model does not know.
    """

    def __init__(self, cluster: Cluster) -> None:
        self.questions: dict[str, set[Key]] = {}
        self.ignored: set[Key] = set()
        self._cluster = cluster

    def asked(self, zone: Zone) -> list[Key]:
        questions = sorted(self.questions[zone.name])
        if zone.provider != HOSTED or zone.group:
            return questions
        # The public name servers answer from the child itself.
        return [each for each in questions if not f".{each[0]}".endswith(f".{CHILD}")]

    def messages(self, zone: Zone, server: str | None = None) -> dict[Key, dns.message.Message]:
        server = server or SERVERS[zone.group]
        return {key: self._cluster.query(server, zone.absolute(key[0]), key[1]) for key in self.asked(zone)}

    def replies(self, zone: Zone) -> dict[Key, Reply]:
        if zone.provider == HOSTED:
            return {key: _reply_of(each) for key, each in self.messages(zone).items() if key[0] != EVENLY_SPLIT}
        content = self.listing(zone)
        return {key: look_up(content, *key) for key in self.asked(zone)}

    def serial(self, zone: Zone) -> int:
        return int(self._cluster.query(SERVERS[zone.group], zone.domain, "SOA").answer[0][0].serial)

    def listing(self, zone: Zone) -> Content:
        """Return the records that resolvers reach at a provider, following the delegation to the zone's `child`."""
        content = self.records_at(zone)
        return self.through_child(zone, content) if zone.child and (CHILD, "NS") in content else content

    def through_child(self, zone: Zone, content: Content) -> Content:
        """Return a zone's content as a resolver sees it that knows the delegation."""
        assert zone.child is not None
        outside = {key: each for key, each in content.items() if not is_at_or_below(key[0], CHILD)}
        inside = self.records_at(zone.child).items()
        return outside | {(zone.relative(zone.child.absolute(name)), rdtype): each for (name, rdtype), each in inside}

    def records_at(self, zone: Zone) -> Content:
        """Return the records at a provider, except for its own and those for ownership tracking."""
        content: Content = {}
        for owner, rdtype, ttl_s, text in dict(self._cluster.backends[zone.provider].zones()).get(zone.domain, ()):
            key = (zone.relative(owner), rdtype)
            if key in ((APEX, "SOA"), (APEX, "NS")) or any(each in owner for each in _OWNERSHIP_LABELS):
                continue
            known = content.get(key, RRset(ttl_s, frozenset()))
            # The records of a set must agree on the TTL.
            content[key] = RRset(ttl_s if known.ttl_s == ttl_s else -1, known.values | {parse_value(rdtype, text)})
        return content

    def changed_foreign_records(self, zone: Zone) -> Iterator[str]:
        foreign = {key: each.records for key, each in zone.tenancy.unmanaged.items() if each.tenant is None}
        listing = self.listing(zone) if foreign else {}
        for key, records in foreign.items():
            if listing.get(key) != records:
                yield f"{' '.join(key)} is {listing.get(key)}, and not {records}"

    # The choices of the product, for the model

    def is_accepted(self, zone: Zone, claim: Claim) -> bool:
        return any(_is_accepted(each) for each in self._stored(zone, claim, claim.author))

    def has_copy(self, view: Zone, claim: Claim) -> bool:
        return any(_is_accepted(each) for each in self._stored(view, Claim(OWNER, *claim.key, claim.spec), OWNER))

    def stand_ins(self, zone: Zone) -> list[Key]:
        stored = (each for each in self._cluster.list(RECORD_SETS) if each["spec"]["zoneRef"]["name"] == zone.name)
        repeating = (each for each in stored if "dns-api-wildcard" in each["metadata"].get("labels", {}).values())
        return [(each["spec"]["name"], each["spec"]["type"]) for each in repeating if _is_accepted(each)]

    def pointer_of(self, reverse: Zone, name: str) -> str | None:
        records = _reply_of(self._cluster.query(SERVERS[""], reverse.absolute(name), "PTR")).records
        return min(records.values) if records else None

    def addresses_of(self, zone: Zone, name: str) -> frozenset[str]:
        records = _reply_of(self._cluster.query(SERVERS[""], zone.absolute(name), "A")).records
        return records.values if records else frozenset()

    def _stored(self, zone: Zone, claim: Claim, namespace: str) -> Iterator[Object]:
        for each in self._cluster.list(RECORD_SETS):
            metadata, spec = each["metadata"], each["spec"]
            found = (metadata["namespace"], spec["zoneRef"]["name"], spec["name"], spec["type"])
            if zone.child is not None and spec["zoneRef"]["name"] == CHILD:
                found = (metadata["namespace"], zone.name, f"{spec['name']}.{CHILD}", spec["type"])
            if found == (namespace, zone.name, *claim.key) and claim.object_name in ("", metadata["name"]):
                yield each

    # Comparisons

    def differences(self, model: Model) -> Iterator[str]:
        """Yield what is not as the model has it. The answers come first, because users notice those."""
        for zone in model.zones:
            yield from self._wrong_records(zone)
        for zone in model.zones:
            yield from self._wrong_conditions(model, zone)
        # A deletion waits for a replacement that the provider or the Zone rejects.
        if not model.main.at_provider and not model.main.has_held_records:
            for each in self._cluster.list(RECORD_SETS):
                if "deletionTimestamp" in each["metadata"]:
                    yield f"the deletion of {each['metadata']['name']} does not end: {each.get('status')}"
                # Disabled records keep their name, like deleted ones, until Route 53 has confirmed their removal.
                elif (
                    each["spec"].get("disabled") and not is_programmed(each) and not parse_conditions(each).is_rejected
                ):
                    yield f"the removal of the disabled {each['metadata']['name']} does not end: {each.get('status')}"
        if model.main.provider == HOSTED:
            yield from self._wrong_proofs(model.main)

    def _wrong_records(self, zone: Zone) -> Iterator[str]:
        if zone.provider == HOSTED:
            for key, found in self.replies(zone).items():
                if found != (wanted := look_up(zone.content, *key)):
                    yield f"{' '.join(key)} in {zone} is {found}, and not {wanted}"
            return
        listing = self.listing(zone)
        for key in sorted((listing.keys() | zone.content.keys()) - self.ignored):
            if listing.get(key) != zone.content.get(key):
                yield f"{' '.join(key)} in {zone} is {listing.get(key)}, and not {zone.content.get(key)}"

    def _wrong_conditions(self, model: Model, zone: Zone) -> Iterator[str]:
        for claim in zone.tenancy.claims:
            if claim.writer != "manifest" or claim.spec.is_disabled:
                continue
            stored = self._cluster.get(manifests.record_set(self._cluster, zone, claim))
            if stored is None:
                yield f"the RecordSet {claim} is gone"
                continue
            is_current = claim.published is not None and zone.tenancy.is_allowed(claim)
            has_failed = claim.key in zone.at_provider or (claim.spec.alias and not model.resolve(claim.spec.alias))
            is_live = _is_accepted(stored) and is_programmed(stored)
            is_below_cut = cut_above(zone.content, claim.name) not in (None, claim.name)
            if zone.provider == "rfc2136" and claim.type == "NS" and is_below_cut:
                has_failed = not is_live  # It waits for an answer, which a delegation hides unless it came later.
            # A request that the provider refuses is accepted, until another one needs its name.
            is_acceptance_wrong = _is_accepted(stored) != is_current and not claim.is_refused
            if is_acceptance_wrong or is_live != (is_current and not has_failed):
                conditions = stored.get("status", {}).get("conditions", ())
                reported = [
                    f"{each['type']}={each['status']} {each['reason']}: {each['message']}" for each in conditions
                ]
                yield f"{claim} in {zone} ({is_current=}, {has_failed=}) reports {reported}"

    def _wrong_proofs(self, zone: Zone) -> Iterator[str]:
        rrsets = {each.name: each for reply in self.messages(zone).values() for each in _denials(reply)}
        if rrsets:
            yield from wrong_links(zone, rrsets.values())


def wrong_links(zone: Zone, rrsets: Collection[dns.rrset.RRset], *, is_whole_chain: bool = False) -> Iterator[str]:
    """Compare NSEC or NSEC3 records with the chain that the content needs."""
    is_hashed = any(each.rdtype == RdataType.NSEC3 for each in rrsets)
    unasked = [(APEX, "SOA"), (APEX, "NS"), *((name, "A") for name in zone.tenancy.name_servers)]
    content = zone.content | dict.fromkeys(unasked, RRset(0, frozenset()))
    types = proven_types(content, has_empty_names=is_hashed)
    names = {_chain_owner(zone.absolute(each), zone.domain, is_hashed): each for each in types}
    owners = sorted(names)
    if is_whole_chain and len(rrsets) < len(owners):
        yield f"the chain of {zone} has {len(rrsets)} links, and not {len(owners)}"
    for rrset in rrsets:
        owner, words = rrset.name, rrset[0].to_text().split()
        following = dns.name.from_text(f"{words[4]}.{zone.domain}" if is_hashed else words[0])
        listed = set(words[5:] if is_hashed else words[1:]) - SIGNER_TYPES
        if owner not in names:
            yield f"{rrset} proves a name that {zone} does not have"
        elif following != (wanted := owners[(owners.index(owner) + 1) % len(owners)]):
            yield f"{rrset} for {names[owner]} does not lead to {names[wanted]}"
        elif listed != types[names[owner]]:
            yield f"{rrset} for {names[owner]} does not list {sorted(types[names[owner]])}"


def gaps(
    zone: Zone,
    before: Content,
    seen: list[dict[Key, Reply]],
    touched: Collection[Key] = (),
    interrupted: Collection[Key] = (),
) -> Iterator[str]:
    """Yield the replies during a change that were neither old nor new, for the names that had records all along.

    The change concerned the `touched` names, even if they have no records before and after it. Nothing declared the
    `interrupted` names between two writes of the change, so those names may have no records for a moment.
    """
    has_same_names = before.keys() == zone.content.keys()
    for key in sorted({key for replies in seen for key in replies}):
        old, new = look_up(before, *key), look_up(zone.content, *key)
        is_own = _is_own(before, key, old) and _is_own(zone.content, key, new)
        is_untouched = old == new and has_same_names and key not in touched
        if not is_own and not is_untouched:
            continue  # Such a name passes through the states of its neighbors, such as a wildcard or a delegation.
        for reply in (each[key] for each in seen if key in each):
            if key in interrupted and not reply.records:
                continue
            if _without_ttl(reply) not in (_without_ttl(old), _without_ttl(new)):
                yield f"{' '.join(key)} in {zone} was {reply} between {old} and {new}"


def _is_own(content: Content, key: Key, reply: Reply) -> bool:
    return (key[0], reply.kind) in content


def _without_ttl(reply: Reply) -> object:
    return reply.records and (reply.kind, reply.records.values)


def _is_accepted(record_set: Object) -> bool:
    return (condition(record_set, "Accepted") or {}).get("status") == "True"


def _denials(reply: dns.message.Message) -> list[dns.rrset.RRset]:
    return [each for each in reply.authority if each.rdtype in (RdataType.NSEC, RdataType.NSEC3)]


@lru_cache(maxsize=1024)
def _chain_owner(name: str, domain: str, is_hashed: bool) -> dns.name.Name:
    return dns.name.from_text(f"{dns.dnssec.nsec3_hash(name, None, 0, 1)}.{domain}" if is_hashed else name)


def _reply_of(message: dns.message.Message) -> Reply:
    name = message.question[0].name
    for rrset in message.answer:
        if rrset.name == name and rrset.rdtype != RdataType.RRSIG:
            return Reply(rrset.rdtype.name, RRset(rrset.ttl, frozenset(map(_value_of, rrset))))
    for rrset in message.authority:
        if rrset.rdtype == RdataType.NS:
            return Reply("referral", RRset(rrset.ttl, frozenset(map(_value_of, rrset))))
    rcode = message.rcode()
    return {dns.rcode.NOERROR: NO_DATA, dns.rcode.NXDOMAIN: NO_NAME}.get(rcode, Reply(rcode.name))


@lru_cache(maxsize=1024)
def parse_value(rdtype: str, text: str) -> str:
    return _value_of(dns.rdata.from_text("IN", rdtype, text, origin=dns.name.root, relativize=False))


def _value_of(rdata: dns.rdata.Rdata) -> str:
    if rdata.rdtype == RdataType.TXT:
        return b"".join(rdata.strings).decode()  # type: ignore[attr-defined]
    return rdata.to_text()
