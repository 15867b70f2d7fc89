"""The same A records as a whole zone in every import format."""

import json
from collections.abc import Callable, Mapping
from typing import Any, Final

import yaml

type Hosts = Mapping[str, list[str]]
"""The addresses of each relative name."""

_SOA: Final = "ns.example.net. admin.example.net. 1 7200 900 1209600 60"


def _list_sets(domain: str, hosts: Hosts) -> list[tuple[str, str, list[str]]]:
    apex = [(f"{domain}.", "NS", ["ns.example.net."]), (f"{domain}.", "SOA", [_SOA])]
    return apex + [(f"{name}.{domain}.", "A", values) for name, values in hosts.items()]


def _lines(domain: str, hosts: Hosts) -> str:
    ns, soa, *others = _list_sets(domain, hosts)
    return "".join(f"{name}\t60\tIN\t{kind}\t{each}\n" for name, kind, values in (soa, ns, *others) for each in values)


def zone_file(domain: str, hosts: Hosts) -> str:
    records = "".join(f"{name} A {each}\n" for name, values in hosts.items() for each in values)
    return f"$ORIGIN {domain}.\n$TTL 60\n@ SOA {_SOA}\n@ NS ns.example.net.\n{records}"


def cloudflare_export(domain: str, hosts: Hosts) -> str:
    records = _lines(domain, hosts).replace(f"{domain}.", domain, 1)
    return f";;\n;; Domain:     {domain}.\n;; SOA Record\n{records[:-1]} ; cf_tags=cf-proxied:false\n"


def dig_output(domain: str, hosts: Hosts) -> str:
    records = _lines(domain, hosts)
    banner = f"\n; <<>> DiG 9.18.24 <<>> AXFR {domain}\n;; global options: +cmd\n"
    return f"{banner}{records}{records.splitlines()[0]}\n;; XFR size: 9 records (messages 1, bytes 300)\n"


def route53_sets(domain: str, hosts: Hosts) -> list[dict[str, Any]]:
    return [
        {"Name": name, "Type": kind, "TTL": 60, "ResourceRecords": [{"Value": each} for each in values]}
        for name, kind, values in _list_sets(domain, hosts)
    ]


def google_sets(domain: str, hosts: Hosts) -> list[dict[str, Any]]:
    return [
        {"kind": "dns#resourceRecordSet", "name": name, "type": kind, "ttl": 60, "rrdatas": values}
        for name, kind, values in _list_sets(domain, hosts)
    ]


def octodns_zone(hosts: Hosts) -> dict[str, Any]:
    return {name: {"type": "A", "ttl": 60, "values": values} for name, values in hosts.items()}


def dnscontrol_output(domain: str, hosts: Hosts, **settings: object) -> str:
    records = [{"name": name, "type": "A", "ttl": 60, "target": each} for name in hosts for each in hosts[name]]
    return json.dumps({"domains": [{"name": domain, "records": records, **settings}]}, indent=2)


FORMATS: Final[Mapping[str, Callable[[str, Hosts], str]]] = {
    "bind.zone": zone_file,
    "cloudflare.txt": cloudflare_export,
    "dig.txt": dig_output,
    "route53.json": lambda *zone: json.dumps({"ResourceRecordSets": route53_sets(*zone)}, indent=2),
    "route53.yaml": lambda *zone: yaml.safe_dump({"ResourceRecordSets": route53_sets(*zone)}),
    "route53-query.json": lambda *zone: json.dumps(route53_sets(*zone), indent=2),
    "route53-query.yaml": lambda *zone: yaml.safe_dump(route53_sets(*zone)),
    "gcloud.json": lambda *zone: json.dumps(google_sets(*zone), indent=2),
    "gcloud.yaml": lambda *zone: yaml.safe_dump_all(google_sets(*zone)),
    "octodns.yaml": lambda _, hosts: "# Our hosts\n" + yaml.safe_dump(octodns_zone(hosts)),
    "dnscontrol.json": dnscontrol_output,
}
"""A function that writes each format, by a file name for it."""
