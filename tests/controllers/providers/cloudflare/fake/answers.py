"""The records that Cloudflare's name servers answer with, which differ from those that its API lists.

docs/development/cloud-fakes.md gives the source of each rule.
"""

import hashlib
from collections.abc import Iterator

from tests.controllers.providers.cloudflare.fake.record import PROXIABLE, Record, txt_strings
from tests.controllers.providers.cloudflare.fake.state import State
from tests.support import record_server

AUTO_TTL_S = 300
PROXY_RECORDS = (("A", "198.51.100.201"), ("AAAA", "2001:db8:cf::1"), ("HTTPS", '1 . alpn="h3,h2"'))
OUTSIDE_ADDRESS = "198.51.100.202"
"""The address of every name outside the zone."""
OWN_CAA = ('0 issue "pki.goog; cansignhttpexchanges=yes"', '0 issuewild "letsencrypt.org"')


def served_records(state: State, zone_id: str) -> Iterator[record_server.Record]:
    domain, servers = state.domain(zone_id), state.zones[zone_id]["name_servers"]
    stored = list(state.records[zone_id].values())
    yield domain, "SOA", 1800, f"{servers[0]}. dns.cloudflare.test. 1 10000 2400 604800 1800"
    yield from ((domain, "NS", 86400, f"{each}.") for each in servers)
    yield f"_acme-challenge.{domain}", "TXT", AUTO_TTL_S, '"for-the-edge-certificate"'
    for record in stored:
        name, kind = record["name"], record["type"]
        ttl_s = AUTO_TTL_S if record["ttl"] == 1 else record["ttl"]
        if (name, kind) == (domain, "NS"):
            continue
        if kind in (*PROXIABLE, "HTTPS") and any(each["proxied"] for each in _follow(name, stored)):
            yield from ((name, each, AUTO_TTL_S, text) for each, text in PROXY_RECORDS)
        elif kind == "CNAME" and (name == domain or record["settings"].get("flatten_cname")):
            addresses = [(each["type"], each["content"]) for each in _follow(name, stored) if each["type"] != "CNAME"]
            yield from ((name, each, ttl_s, text) for each, text in addresses or [("A", OUTSIDE_ADDRESS)])
        else:
            yield from _bypass_proxy((name, kind, ttl_s, _presentation_text(record)), domain, stored)
        if kind == "CAA":
            yield from ((name, kind, ttl_s, each) for each in OWN_CAA)


def _follow(name: str, stored: list[Record]) -> list[Record]:
    """Return the A, AAAA and CNAME records of a name, and of the names in the zone that its CNAMEs lead to."""
    names, found = [name], []
    for each in names:
        records = [record for record in stored if record["name"] == each and record["type"] in PROXIABLE]
        names += [
            record["content"] for record in records if record["type"] == "CNAME" and record["content"] not in names
        ]
        found += records
    return found


def _bypass_proxy(served: record_server.Record, domain: str, stored: list[Record]) -> Iterator[record_server.Record]:
    """Replace a proxied target of an MX or SRV record with a generated name that has the origin's addresses."""
    name, kind, ttl_s, text = served
    start, _, target = text.rpartition(" ")
    behind = _follow(target, stored) if kind in ("MX", "SRV") else []
    if not any(each["proxied"] for each in behind):
        yield served
        return
    generated = f"_dc-{kind.lower()}.{hashlib.sha256(target.encode()).hexdigest()[:12]}.{domain}"
    yield name, kind, ttl_s, f"{start} {generated}"
    yield from ((generated, each["type"], AUTO_TTL_S, each["content"]) for each in behind if each["type"] != "CNAME")


def _presentation_text(record: Record) -> str:
    if record["type"] == "TXT":
        strings = ("".join(f"\\{octet:03d}" for octet in each) for each in txt_strings(record["content"]))
        return " ".join(f'"{each}"' for each in strings)
    return f"{record.get('priority', '')} {record['content']}".strip()
