"""Presentation format of names and types, for messages and logs."""

import dns.name
import dns.rdatatype


def format_name(wire: bytes) -> str:
    """Convert an uncompressed wire-format name to text with a trailing dot."""
    return dns.name.from_wire(wire, 0)[0].to_text()


def format_type(number: int) -> str:
    """Return a type's mnemonic, or TYPEnnn if it has none (RFC 3597 section 5)."""
    return dns.rdatatype.to_text(dns.rdatatype.RdataType.make(number))
