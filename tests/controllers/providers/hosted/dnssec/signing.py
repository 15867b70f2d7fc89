"""Sign a small zone, and validate the signatures with dnspython."""

from typing import Any

import dns.dnssec
import dns.name
import dns.rdata
import dns.rrset

from controllers.providers.hosted.dnssec.keys import KeyRing, load_private_key
from controllers.providers.hosted.dnssec.rollover import add_keys
from controllers.providers.hosted.dnssec.signer import SigningConfig, ZoneSigner
from controllers.providers.hosted.parameters import DnssecPolicy, Parameters, build_header
from controllers.providers.hosted.zoneunit.snapshot import RecordKey, SnapshotEntry
from lib.zonemodel import rdtype
from lib.zonemodel.hosted_zone import HostedRecordSet
from lib.zonemodel.name import Fqdn

DOMAIN, NOW = Fqdn("z.test"), 1_800_000_000
HEADER = build_header(
    Parameters.model_validate({"nameServers": [{"name": "a.b.z.test", "addresses": ["192.0.2.9"]}]}), DOMAIN
)
BODIES = {"A": {"addresses": ["192.0.2.1"]}, "NS": {"nameServers": ["ns.test"]}, "TXT": {"values": ["x"]}}
ORIGIN = dns.name.from_text(DOMAIN)


def new_signer(**policy: Any) -> ZoneSigner:
    ring, pems = add_keys(KeyRing((), policy=DnssecPolicy(enabled=True, **policy)), (), NOW)
    private = {key.entry: loaded for key in ring.keys if (loaded := load_private_key(key, pems[key.entry]))}
    return ZoneSigner(HEADER, SigningConfig.build(DOMAIN, ring, private))


def entries(*names: str, kind: str = "A", ttl: int = 60) -> dict[RecordKey, SnapshotEntry]:
    records = (
        HostedRecordSet.model_validate({"name": name, "type": kind, "ttl": ttl, kind.lower(): BODIES[kind]})
        for name in names
    )
    return {entry.key: entry for entry in map(SnapshotEntry.from_record, records)}


def signatures(signer: ZoneSigner) -> set[bytes]:
    return {rdata for rrset in signer.rrsets() if rrset.rdtype == rdtype.RRSIG for rdata in rrset.rdatas}


def parse_zone(signer: ZoneSigner) -> dict[tuple[str, str], dns.rrset.RRset]:
    """Return the signed zone's RRsets by relative name and type."""
    zone = {}
    for rrset in signer.rrsets():
        if rrset.rdtype != rdtype.RRSIG:
            owner = dns.name.from_wire(rrset.owner, 0)[0]
            rdatas = [dns.rdata.from_wire("IN", f"TYPE{rrset.rdtype}", each, 0, len(each)) for each in rrset.rdatas]
            zone[str(owner.relativize(ORIGIN)), rdatas[0].rdtype.name] = dns.rrset.from_rdata_list(
                owner, rrset.ttl_s, rdatas
            )
    return zone


def validate(signer: ZoneSigner, now_s: int) -> dict[tuple[str, str], int]:
    """Validate every signature, and return the DNSKEY flags of the key that signs each RRset."""
    zone = parse_zone(signer)
    keys = {dns.dnssec.key_id(key): key for key in zone["@", "DNSKEY"]}
    flags = {}
    for rrset in signer.rrsets():
        name = str(dns.name.from_wire(rrset.owner, 0)[0].relativize(ORIGIN))
        for wire in rrset.rdatas if rrset.rdtype == rdtype.RRSIG else ():
            signature: Any = dns.rdata.from_wire("IN", "RRSIG", wire, 0, len(wire))
            covered = name, signature.type_covered.name
            dns.dnssec.validate_rrsig(zone[covered], signature, {ORIGIN: zone["@", "DNSKEY"]}, now=now_s)
            flags[covered] = keys[signature.key_tag].flags
    return flags
