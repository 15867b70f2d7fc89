"""Helpers for signed zones with short TTLs."""

from collections.abc import Callable
from typing import Any

import dns.dnssec
import dns.query
import dns.rdatatype
import dns.zone

from controllers.api.group import ZONES
from dns_api.operations.read.store import dnssec_status
from tests.product.claim import ZONE, zone_class
from tests.product.harness import Harness, Object


def signed_class(harness: Harness, name: str = "class", **policy: Any) -> Object:
    timing = {
        "propagationDelay": 0,
        "parentCheckInterval": 1,
        "parentServers": [f"{harness.server.host}:{harness.server.port}"],
    }
    return zone_class(
        name, soa={"ttl": 1}, transfer={"allow": ["0.0.0.0/0"]}, dnssec={"enabled": True, **timing, **policy}
    )


async def until_status(harness: Harness, predicate: Callable[[Object], object], name: str = ZONE) -> Object:
    return dnssec_status(await harness.until_exists(ZONES, name, lambda obj: bool(predicate(dnssec_status(obj)))))


async def until_phase(harness: Harness, phase: str | None, name: str = ZONE) -> Object:
    return await until_status(harness, lambda status: status.get("phase") == phase, name)


def transfer(harness: Harness) -> dns.zone.Zone:
    messages = dns.query.xfr(
        harness.server.host, harness.domain, port=harness.server.port, relativize=False, lifetime=30
    )
    return dns.zone.from_xfr(messages, relativize=False)


def validate(harness: Harness) -> None:
    """Validate every RRset of a zone that has no delegations."""
    zone = transfer(harness)
    keys = zone.find_rrset("@", "DNSKEY")
    for name, records in zone.iterate_rdatasets():
        if records.rdtype != dns.rdatatype.RRSIG:
            dns.dnssec.validate((name, records), zone.find_rrset(name, "RRSIG", records.rdtype), {keys.name: keys})
