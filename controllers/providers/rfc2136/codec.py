"""Conversion between record sets and DNS messages."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import dns.name
import dns.rdata
import dns.rdataclass
import dns.rdatatype
import dns.rrset
import dns.update

from controllers.providers.shared.lifecycle.rrset import Edit, RRset, RRsetCodec, remove_values
from lib.zonemodel.name import label_text
from lib.zonemodel.records import CORE_TYPES, RecordType


def read_rrsets(section: Sequence[dns.rrset.RRset]) -> Iterator[RRset]:
    """Yield the record sets in a section of a received message, except types that a RecordSet cannot declare."""
    for rrset in section:
        record_type = RecordType.from_code(rrset.rdtype)
        if record_type is None:
            continue
        rdatas = [rdata.to_wire() or b"" for rdata in rrset]
        name = ".".join(label_text(label) for label in rrset.name.labels if label)
        yield RRset(name, record_type, rrset.ttl, tuple(sorted(rdatas)))


class Rfc2136Codec(RRsetCodec):
    # The prerequisites of `build_update` make the server refuse an edit if another owner has just changed the values.
    abilities = replace(RRsetCodec.abilities, remove_values=remove_values)


def build_update(domain: str, edits: Sequence[Edit]) -> dns.update.UpdateMessage:
    """Build one update that applies only if each record set is still as it was listed (RFC 2136 section 2.4)."""
    update = dns.update.UpdateMessage(dns.name.from_text(domain))
    for edit in edits:
        name = dns.name.from_text(edit.name)
        if edit.old is None:
            update.absent(name, _rdtype(edit.type))
        else:
            update.present(name, *_to_rdatas(edit.old))
            update.delete(name, _rdtype(edit.type))
    edited = {edit.name_and_type for edit in edits}
    # Additions come last, because a server ignores one that conflicts with a record that is yet to be deleted.
    for edit in edits:
        if edit.new is None:
            continue
        name = dns.name.from_text(edit.name)
        for other in _excluded_types(edit.type):
            if (edit.name, other) not in edited:
                update.absent(name, _rdtype(other))
        update.add(name, edit.new.ttl_s, *_to_rdatas(edit.new))
    return update


def _excluded_types(record_type: RecordType) -> Sequence[RecordType]:
    """Return the types whose arrival would make a server drop the addition but report success (section 3.4.2.2).

    No prerequisite says "no other type", so a CNAME is checked against the common ones.
    """
    return CORE_TYPES if record_type is RecordType.CNAME else (RecordType.CNAME,)


def _rdtype(record_type: RecordType) -> dns.rdatatype.RdataType:
    return dns.rdatatype.RdataType.make(record_type.code)


def _to_rdatas(rrset: RRset) -> list[dns.rdata.Rdata]:
    return [dns.rdata.GenericRdata(dns.rdataclass.IN, _rdtype(rrset.type), rdata) for rdata in rrset.rdatas]
