"""One zone for each provider with the ordinary contents of a zone that other people have made.

The records go straight to the backend, so none of our validation sees them. docs/development/cloud-fakes.md gives the
source for each. Values are in the backend's own syntax, and `{domain}` stands for the zone's domain.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from tests.conformance.drivers import Object


@dataclass(frozen=True)
class Untidy:
    """A record set, or at Cloudflare one record.

    Attributes:
        fields: Further fields for the provider's API.
        skipped: A part of the reason for which an import leaves it out, if it does.
        is_compared: Whether `verify` can compare it with the answers.
        is_paid: Whether only a paid plan allows it.
    """

    owner: str
    type: str
    values: Sequence[str] = ()
    ttl_s: int = 3600
    fields: Mapping[str, Any] = field(default_factory=dict)
    skipped: str = ""
    is_compared: bool = True
    is_paid: bool = False

    def name(self, domain: str) -> str:
        return domain if self.owner == "@" else f"{self.owner}.{domain}"

    def texts(self, domain: str) -> list[str]:
        return [each.format(domain=domain) for each in self.values]


ORIGIN, OTHER_ORIGIN = "93.184.215.14", "93.184.215.15"
"""Cloudflare refuses to proxy some reserved ranges, so these addresses are public. No test connects to them."""
DNS_SD: Final = '"txtvers=1" "path=/a"'
DKIM: Final = f'"v=DKIM1; k=rsa; " "p={"A" * 200}" "{"B" * 200}"'
_PROXIED: Final = {"proxied": True}
_SRV: Final = {"priority": 1, "weight": 2, "port": 5060, "target": "sip.example.net"}
_HTTPS: Final = {"data": {"priority": 1, "target": ".", "value": 'alpn="h2"'}}

CLOUDFLARE: Final = (
    Untidy("@", "NS", ["ns1.old-host.example"], skipped="the NS records at the apex"),
    Untidy("@", "CNAME", ["pages.example.net"], is_compared=False),
    Untidy("@", "HTTPS", fields=_HTTPS),
    Untidy("@", "MX", ["mx.example.net"], fields={"priority": 10}),
    Untidy("@", "CAA", fields={"data": {"flags": 0, "tag": "issue", "value": "ca.example.net"}}),
    Untidy("@", "TXT", ['"v=spf1 -all"'], ttl_s=1),
    Untidy("@", "TXT", ['"site-verification=abc"']),
    Untidy("plain", "A", ["192.0.2.7"], fields={"comment": "made by hand"}),
    Untidy("tagged", "A", ["192.0.2.8"], fields={"tags": ["production", "team:web"]}, is_paid=True),
    Untidy("quick", "A", ["192.0.2.9"], ttl_s=30, is_paid=True),
    Untidy("www", "A", [ORIGIN], 1, _PROXIED, is_compared=False),
    Untidy("www", "AAAA", ["2001:db8::7"], is_compared=False),
    Untidy("www", "HTTPS", fields=_HTTPS, is_compared=False),
    Untidy("half", "A", [ORIGIN], 1, _PROXIED, is_compared=False),
    Untidy("half", "A", [OTHER_ORIGIN], 1, is_compared=False),
    Untidy("blog", "CNAME", ["www.{domain}"], is_compared=False),
    Untidy("shop", "MX", ["www.{domain}"], fields={"priority": 0}, is_compared=False),
    Untidy(
        "flat",
        "CNAME",
        ["cdn.example.net"],
        fields={"settings": {"flatten_cname": True}},
        is_compared=False,
        is_paid=True,
    ),
    Untidy("_sip._tcp", "CNAME", ["_sip._tcp.example.net"]),
    Untidy("_sip._tcp", "SRV", fields={"data": _SRV}, is_compared=False),
    Untidy("host", "CNAME", ["host.example.net"]),
    Untidy("host", "SSHFP", fields={"data": {"algorithm": 4, "type": 2, "fingerprint": "ab" * 32}}, is_compared=False),
    Untidy("printer._http._tcp", "TXT", [DNS_SD]),
    Untidy("s1._domainkey", "TXT", [DKIM]),
    Untidy("unquoted", "TXT", ["saved without quotes"]),
    Untidy("_acme-challenge", "TXT", ['"token"'], skipped="an ACME client writes"),
    Untidy("lab", "NS", ["ns1.example.net"]),
    Untidy("old.lab", "TXT", ['"left behind"'], skipped="occluded"),
)

_TARGETS: Final = {
    "A": "192.0.2.7",
    "AAAA": "2001:db8::7",
    "CAA": '0 issue "ca.example.net"',
    "HTTPS": '1 . alpn="h2"',
    "MX": "10 mx.example.net",
    "NAPTR": '10 20 "s" "SIP+D2U" "" _sip._udp.example.net.',
    "PTR": "host.example.net",
    "SPF": '"v=spf1 -all"',
    "SRV": "1 2 5060 sip.example.net",
    "SSHFP": f"4 2 {'AB' * 32}",
    "SVCB": "1 svc.example.net.",
    "TLSA": f"3 1 1 {'AB' * 32}",
    "TXT": DNS_SD,
}
_OTHER_ALIAS: Final = "only A and AAAA aliases"


def _alias(owner: str, kind: str, target: str, skipped: str = "", **more: Any) -> Untidy:
    return Untidy(
        owner, kind, [f"{target}.{{domain}}."], fields={"alias": True, **more}, skipped=skipped, is_compared=False
    )


ROUTE53: Final = (
    *(Untidy("target", kind, [value]) for kind, value in _TARGETS.items()),
    *(_alias("alias", kind, "target", "" if kind in ("A", "AAAA") else _OTHER_ALIAS) for kind in _TARGETS),
    Untidy("cdn", "CNAME", ["CDN.Example.NET"]),
    _alias("www", "CNAME", "cdn", _OTHER_ALIAS),
    _alias("@", "A", "target"),
    _alias("@", "MX", "target", _OTHER_ALIAS),
    Untidy("*.apps", "A", ["192.0.2.8"], ttl_s=172800),
    Untidy("uncached", "A", ["192.0.2.9"], ttl_s=0, skipped="unsupported TTL"),
    Untidy("s1._domainkey", "TXT", [DKIM, r'"caf\303\251"']),
    Untidy("canary", "CNAME", ["a.example.net"], 60, {"SetIdentifier": "a", "Weight": 1}, skipped="routing"),
    _alias("canary", "CNAME", "cdn", "routing", SetIdentifier="b", Weight=1),
    Untidy("split", "A", ["192.0.2.1"], 60, {"SetIdentifier": "a", "Weight": 1}, is_compared=False),
    _alias("split", "A", "target", SetIdentifier="b", Weight=3),
    Untidy("lab", "NS", ["ns1.example.net"]),
    Untidy("old.lab", "TXT", ['"left behind"'], skipped="occluded"),
)

_STANDARD: Final = (
    Untidy("@", "MX", ["10 Mail.Example.NET."]),
    Untidy("@", "TXT", ['"v=spf1 " "-all"', r'"caf\195\169"']),
    Untidy("@", "CAA", ['0 issue "ca.example.net; account=1"', '128 tbs "unknown"']),
    Untidy("nomail", "MX", ["0 ."]),
    Untidy("www", "CNAME", ["CDN.Example.NET."], ttl_s=5),
    Untidy("*.apps", "A", ["192.0.2.8"], ttl_s=604800),
    Untidy("printer._http._tcp", "TXT", [DNS_SD]),
    Untidy("printer._http._tcp", "SRV", ["0 0 80 Printer.Example.NET."]),
    Untidy("s1._domainkey", "TXT", [DKIM]),
    Untidy("sip", "NAPTR", [r'10 20 "u" "E2U+sip" "!^(.*)$!sip:\\1@example.net!" .']),
    Untidy("lab", "NS", ["ns1.lab.{domain}."]),
    Untidy("ns1.lab", "A", ["192.0.2.53"]),
    Untidy("old.lab", "TXT", ['"left behind"'], skipped="occluded"),
)
RFC2136: Final = (
    *_STANDARD,
    Untidy("uncached", "A", ["192.0.2.9"], ttl_s=0, skipped="unsupported TTL"),
    Untidy("laptop", "HINFO", ['"PC" "Linux"']),
    Untidy(r"front\032desk._http._tcp", "TXT", ['""']),
)
WEBHOOK: Final = (*_STANDARD, Untidy("default", "A", ["192.0.2.9"], ttl_s=0))
"""The protocol's TTL of 0 means that the service has not said which TTL it uses."""

ZONES: Final = {"cloudflare": CLOUDFLARE, "route53": ROUTE53, "rfc2136": RFC2136, "webhook": WEBHOOK}

EDITS: Final = {
    "A": "93.184.215.99",
    "AAAA": "2606:2800:21f::99",
    "CAA": '0 issue "edited.example.net"',
    "CNAME": "edited.example.net.",
    "HINFO": '"edited" "Linux"',
    "HTTPS": '2 edited.example.net. alpn="h2"',
    "MX": "99 edited.example.net.",
    "NAPTR": '99 20 "s" "SIP+D2U" "" edited.example.net.',
    "NS": "edited.example.net.",
    "PTR": "edited.example.net.",
    "SPF": '"v=spf1 mx -all"',
    "SRV": "9 9 99 edited.example.net.",
    "SSHFP": f"4 2 {'cd' * 32}",
    "SVCB": "2 edited.example.net.",
    "TLSA": f"3 1 1 {'cd' * 32}",
    "TXT": '"edited=1" "path=/b"',
}
"""A further value for each type."""


def to_cloudflare(record: Untidy, domain: str) -> Object:
    content = {"content": record.texts(domain)[0]} if record.values else {}
    return {"name": record.name(domain), "type": record.type, "ttl": record.ttl_s, **content, **record.fields}


def to_route53(record: Untidy, domain: str, zone_id: str) -> Object:
    fields, texts = dict(record.fields), record.texts(domain)
    if fields.pop("alias", False):
        fields["AliasTarget"] = {"HostedZoneId": zone_id, "DNSName": texts[0], "EvaluateTargetHealth": False}
    else:
        fields |= {"TTL": record.ttl_s, "ResourceRecords": [{"Value": each} for each in texts]}
    return {"Name": record.name(domain), "Type": record.type, **fields}
