"""Build RecordSet manifests and, independently with dnspython, the DNS records that they should produce."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import dns.name
import dns.rdata
import dns.rdataclass
import dns.rdatatype
import dns.rdtypes.ANY.TXT

from tests.support import objects

NAME_SERVERS = ("ns1.example.net", "ns2.example.net")
ZONE_CLASS, ZONE = "class", "zone"
STRING_OCTETS = 255

Record = tuple[str, int, str, str]


@dataclass(frozen=True, slots=True)
class Claim:
    """A RecordSet. `values` use presentation format, without trailing dots or TXT quotes."""

    owner: str
    type: str
    values: tuple[str, ...]
    ttl: int = 60

    @property
    def name(self) -> str:
        """The object's name."""
        owner = self.owner.replace("@", "apex").replace("*", "any").replace("_", "x")
        return f"{owner}-{self.type.lower()}"

    def manifest(self, *, name: str | None = None, zone: str = ZONE) -> dict[str, Any]:
        body = _body(self.type, self.values)
        return objects.typed_record_set(name or self.name, self.owner, self.type, body, ttl=self.ttl, zone=zone)

    def fqdn(self, domain: str) -> str:
        return f"{domain}." if self.owner == "@" else f"{self.owner}.{domain}."

    def records(self, domain: str, owner: str | None = None) -> set[Record]:
        """Return the expected records. `owner` overrides the name for wildcard answers."""
        name = owner or self.fqdn(domain)
        return {(name, self.ttl, self.type, _rdata(self.type, value).to_digestable().hex()) for value in self.values}


def claim(owner: str, rdtype: str, *values: str, ttl: int = 60) -> Claim:
    return Claim(owner, rdtype, values, ttl)


def zone_class(name: str = ZONE_CLASS, **parameters: Any) -> dict[str, Any]:
    servers = [{"name": server} for server in NAME_SERVERS]
    return objects.zone_class(name, spec={"parameters": {"nameServers": servers, "negativeTTL": 30, **parameters}})


def records_of(claims: Iterable[Claim], domain: str) -> set[Record]:
    return {record for each in claims for record in each.records(domain)}


def _body(rdtype: str, values: tuple[str, ...]) -> dict[str, Any]:
    match rdtype:
        case "A" | "AAAA":
            return {"addresses": list(values)}
        case "TXT":
            return {"values": list(values)}
        case "CNAME":
            return {"target": values[0]}
        case "NS":
            return {"nameServers": list(values)}
        case "MX":
            pairs = [value.split() for value in values]
            return {"records": [{"preference": int(first), "exchange": host} for first, host in pairs]}
        case "CAA":
            triples = [value.split(" ", 2) for value in values]
            return {"records": [{"flags": int(flags), "tag": tag, "value": text} for flags, tag, text in triples]}
    raise ValueError(f"unsupported record type {rdtype}")


def _rdata(rdtype: str, value: str) -> dns.rdata.Rdata:
    match rdtype:
        case "TXT":
            octets = value.encode()
            strings = [octets[at : at + STRING_OCTETS] for at in range(0, len(octets), STRING_OCTETS)]
            return dns.rdtypes.ANY.TXT.TXT(dns.rdataclass.IN, dns.rdatatype.TXT, strings)
        case "CAA":
            flags, tag, text = value.split(" ", 2)
            value = f'{flags} {tag} "{text}"'
    return dns.rdata.from_text("IN", rdtype, value, origin=dns.name.root, relativize=False)
