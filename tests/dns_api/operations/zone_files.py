"""Sample zone files, and helpers that import them and compare them with an export."""

import json
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from controllers.api.meta import NamespacedRef, ProviderRef
from dns_api.operations.change.builder import ImportTarget
from dns_api.operations.imports.importer import ZoneImport, import_zone
from dns_api.operations.read.store import Record
from lib.zonemodel.name import WireName
from lib.zonemodel.rrset import ZoneData
from lib.zonemodel.zonefile.codec import parse_zone_text
from tests.dns_api.cli.command import documents, run_import
from tests.support import objects

ZONES = Path(__file__).parent / "imports/zones"
HEAD = "$ORIGIN t.example.\n$TTL 300\n@ SOA ns1.example.net. hostmaster 7 7200 900 1209600 60\n@ NS ns1.example.net.\n"
TARGET = ImportTarget(
    "t.example", None, NamespacedRef(name="hosted"), ProviderRef(name="hosted.dns.appthrust.io", version="v1alpha1")
)
CLOUDFLARE = """;;
;; Domain:     t.example.
;; SOA Record
t.example\t3600\tIN\tSOA\ta.ns.example.net. dns.example.net. 2050000000 10000 2400 604800 3600

;; NS Records
t.example.\t86400\tIN\tNS\ta.ns.example.net.
web.t.example.\t1\tIN\tA\t192.0.2.1 ; cf_tags=team:web,cf-proxied:false
cdn.t.example.\t1\tIN\tA\t192.0.2.2 ; the shop cf_tags=cf-proxied:true
t.example.\t1\tIN\tCNAME\tweb.t.example. ; home page cf_tags=cf-proxied:false
t.example.\t120\tIN\tTXT\t"a; b"
"""
TEXT, NS_TYPE, SOA_TYPE = 16, 2, 6


def imported(body: str, limit: int | None = None) -> ZoneImport:
    return import_zone(parse_zone_text(HEAD + body, None, "t.zone"), TARGET, limit)


def specs(found: ZoneImport) -> list[dict[str, Any]]:
    return [each["spec"] for each in found.record_sets]


@dataclass
class Imported:
    code: int
    report: str
    manifests: list[dict[str, Any]]

    @property
    def records(self) -> list[Record]:
        found = [each for each in self.manifests if each["kind"] == "RecordSet"]
        return [Record(each, each["spec"]["zoneRef"]["name"]) for each in found]

    @property
    def lines(self) -> list[str]:
        return sorted(line for each in self.records for line in each.format_lines())

    @property
    def specs(self) -> dict[str, Any]:
        return {f"{each.name} {each.type}": each.manifest["spec"] for each in self.records}

    @property
    def comments(self) -> dict[str, str]:
        return {f"{each.name} {each.type}": each.comment for each in self.records if each.comment}


def import_files(root: Path, files: Mapping[str, object], *flags: str, path: str = "", provider: str = "") -> Imported:
    """Write files, as JSON unless they are text, and import `path` or else the first one."""
    for name, content in files.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(content if isinstance(content, str) else json.dumps(content, indent=2))
    if provider:
        flags += (f"--provider={provider}.dns.appthrust.io/v1alpha1",)
    result = run_import(root / (path or next(iter(files))), *flags)
    return Imported(result.code, result.stderr, documents(result))


def zone(name: str = "z", domain: str = "example.com", **metadata: Any) -> dict[str, Any]:
    return objects.zone(domain, name, "c", **metadata)


def zone_class(**parameters: object) -> dict[str, Any]:
    return objects.zone_class("c", spec={"parameters": {"nameServers": [{"name": "ns1.example.net"}], **parameters}})


def record(
    name: str, kind: str, body: Mapping[str, Any], zone_name: str = "z", ttl: int = 300, **metadata: Any
) -> dict[str, Any]:
    object_name = f"{name.replace('@', 'apex')}-{kind.lower()}"
    return objects.typed_record_set(object_name, name, kind, body, ttl=ttl, zone=zone_name, **metadata)


def address(name: str, **options: Any) -> dict[str, Any]:
    return record(name, "A", {"addresses": ["192.0.2.1"]}, **options)


def comparable(data: ZoneData) -> dict[tuple[WireName, int], tuple[int, frozenset[bytes]]]:
    """Index a zone's RRsets, lowercasing the names in record data."""
    return {
        (each.owner, each.rdtype): (
            each.ttl_s,
            frozenset(rdata if each.rdtype in {TEXT, 257} else rdata.lower() for rdata in each.rdatas),
        )
        for each in data.rrsets
    }
