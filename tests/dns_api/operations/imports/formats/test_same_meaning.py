"""One zone with Cloudflare's settings, written in each format that can express it, must give the same plan."""

import json
import pkgutil
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Any

import pytest
import yaml

from controllers.api.meta import ProviderRef
from controllers.providers.cloudflare.live_zone import convert_records
from controllers.providers.shared.source_zone import SourceZone
from dns_api.operations.imports import formats
from dns_api.operations.imports.convergence import plan_records
from dns_api.operations.imports.formats.sources import read_zones
from dns_api.operations.imports.importer import ZoneImport, import_zone
from dns_api.operations.imports.proxy import merge_proxy_settings
from tests.controllers.providers.cloudflare.builders import record, record_id
from tests.dns_api.operations.record_editing import editor
from tests.dns_api.operations.zone_files import HEAD, TARGET
from tests.rules.source import sources


@dataclass(frozen=True)
class Line:
    """One record as Cloudflare stores it. A TTL of 1 is automatic."""

    name: str
    type: str
    value: str
    ttl: int = 1
    proxied: bool | None = None
    tags: tuple[str, ...] = ()
    comment: str = ""
    flattened: bool = False

    @property
    def tool_type(self) -> str:
        """The type in octoDNS and DNSControl, which have no CNAME at the apex."""
        return "ALIAS" if (self.name, self.type) == ("@", "CNAME") else self.type


def read(path: Path, text: str) -> SourceZone:
    path.write_text(text)
    found = read_zones(path)
    assert not found.errors
    return found.zones[0]


def from_api(zone: Sequence[Line], directory: Path) -> SourceZone:
    records = []
    for number, each in enumerate(zone):
        name = f"{each.name}.t.example".removeprefix("@.")
        fields = {"ttl": each.ttl, "proxied": each.proxied, "tags": each.tags, "comment": each.comment}
        settings = {"flatten_cname": each.flattened, "ipv4_only": False}
        records.append(record(number, each.type, name, each.value.removesuffix("."), settings=settings, **fields))
    return convert_records("t.example", records, record_id(99))


def from_export(zone: Sequence[Line], directory: Path) -> SourceZone:
    text = f";; Domain: t.example.\n;; SOA Record\n{HEAD}"
    for each in zone:
        tags = [*each.tags, *(["cf-flatten-cname"] if each.flattened else [])]
        if each.proxied is not None:
            tags.append(f"cf-proxied:{json.dumps(each.proxied)}")
        comment = f"{each.comment} cf_tags={','.join(tags)}" if tags else each.comment
        text += f"{each.name} {each.ttl} IN {each.type} {each.value} ; {comment}\n"
    return read(directory / "export.txt", text)


def from_octodns(zone: Sequence[Line], directory: Path, *, has_flag: bool = False) -> SourceZone:
    document: dict[str, list[object]] = {}
    for each in zone:
        options: dict[str, Any] = {"tags": list(each.tags), "comment": each.comment}
        if each.proxied is not None:
            options["proxied"] = each.proxied
        entry = {"type": each.tool_type, "ttl": each.ttl, "value": each.value, "octodns": {"cloudflare": options}}
        if has_flag and each.ttl == 1:
            entry["ttl"], options["auto-ttl"] = 3600, not each.proxied
        document.setdefault(each.name.removeprefix("@"), []).append(entry)
    return read(directory / "t.example.yaml", yaml.safe_dump(document))


def from_dnscontrol(zone: Sequence[Line], directory: Path) -> SourceZone:
    records = []
    for each in zone:
        meta = {"cloudflare_tags": ",".join(each.tags), "cloudflare_comment": each.comment}
        meta["cloudflare_cname_flatten"] = "on" if each.flattened else "off"
        if each.proxied is not None:
            meta["cloudflare_proxy"] = "on" if each.proxied else "off"
        records.append({"name": each.name, "type": each.tool_type, "ttl": each.ttl, "target": each.value, "meta": meta})
    return read(directory / "ir.json", json.dumps({"domains": [{"name": "t.example", "records": records}]}))


type Reader = Callable[[Sequence[Line], Path], SourceZone]
READERS: dict[str, Reader] = {
    "controllers.providers.cloudflare.live_zone": from_api,
    "dns_api.operations.imports.formats.master_file": from_export,
    "dns_api.operations.imports.formats.octodns": from_octodns,
    "dns_api.operations.imports.formats.octodns:auto-ttl": lambda zone, directory: from_octodns(
        zone, directory, has_flag=True
    ),
    "dns_api.operations.imports.formats.dnscontrol": from_dnscontrol,
}
WITHOUT_SETTINGS = {
    "dns_api.operations.imports.formats.cloudflare": "It is a part of the master file reader.",
    "dns_api.operations.imports.formats.mistakes": "It is a part of the master file reader.",
    "dns_api.operations.imports.formats.recovery": "It is a part of the master file reader.",
    "dns_api.operations.imports.formats.sources": "It only chooses a reader.",
    "dns_api.operations.imports.formats.scope": "It says which files may be read.",
    "dns_api.operations.imports.formats.input_files": "It reads and measures files for the readers.",
    "dns_api.operations.imports.formats.clouds": "Route 53 and Cloud DNS have none of Cloudflare's settings.",
    "dns_api.operations.imports.formats.dig": "It is a part of the master file reader.",
    "dns_api.operations.imports.formats.documents": "It loads YAML and JSON for the readers.",
    "dns_api.operations.imports.formats.octodns_config": "It finds the files for the octoDNS and master file readers.",
    "dns_api.operations.imports.formats.octodns_routing": "It is a part of the octoDNS reader.",
    "dns_api.operations.imports.formats.unsupported": "It names the formats that have no reader.",
    "dns_api.operations.imports.formats.unquoted": "It is a part of the master file reader.",
}

ORIGIN = Line("www", "A", "192.0.2.1", proxied=False)
OTHER = replace(ORIGIN, value="192.0.2.2")
TEXT = Line("@", "TXT", "one")
CNAME = Line("shop", "CNAME", "lb.test.", proxied=False)
EXISTING = "old 1 A 192.0.2.9 ; cf_tags=cf-proxied:true\n"


@dataclass(frozen=True)
class Case:
    """A zone and its plans. A plan starts with "inexact" if a strict import fails."""

    zone: list[Line]
    hosted: list[str]
    cloudflare: list[str]


CASES = {
    "whole zone": Case(
        [replace(ORIGIN, comment="the shop"), replace(TEXT, ttl=120), replace(CNAME, name="@")],
        ['@ 120 TXT "one"', "@ 300 A alias lb.test.", "@ 300 AAAA alias lb.test.", "www 300 A 192.0.2.1 ; the shop"],
        ['@ 120 TXT "one"', "@ auto CNAME lb.test.", "www auto A 192.0.2.1 ; the shop"],
    ),
    "proxy on": Case(
        [replace(ORIGIN, proxied=True)], ["inexact", "www 300 A 192.0.2.1"], ["www auto A 192.0.2.1 (proxied)"]
    ),
    "proxy off": Case([Line("old", "A", "192.0.2.9", proxied=False)], [], ["old auto A 192.0.2.9"]),
    "proxy off with a TTL": Case(
        [Line("old", "A", "192.0.2.9", 60, proxied=False)], ["old 60 A 192.0.2.9"], ["old 60 A 192.0.2.9"]
    ),
    "proxy on text": Case([replace(TEXT, proxied=True, ttl=60)], ['@ 60 TXT "one"'], ['@ 60 TXT "one"']),
    "tags": Case(
        [replace(ORIGIN, tags=("team:web",))], ["inexact", "www 300 A 192.0.2.1"], ["www auto A 192.0.2.1 team:web"]
    ),
    "two TTLs": Case(
        [replace(TEXT, value="two", ttl=3600), TEXT],
        ["inexact", '@ 300 TXT "one"', '@ 300 TXT "two"'],
        ["inexact", '@ auto TXT "one"', '@ auto TXT "two"'],
    ),
    "two fixed TTLs": Case(
        [replace(TEXT, value="two", ttl=3600), replace(TEXT, ttl=60)],
        ["inexact", '@ 60 TXT "one"', '@ 60 TXT "two"'],
        ["inexact", '@ 60 TXT "one"', '@ 60 TXT "two"'],
    ),
    "tags on one value": Case(
        [replace(TEXT, tags=("team:web",)), replace(TEXT, value="two")],
        ["inexact", '@ 300 TXT "one"', '@ 300 TXT "two"'],
        ["inexact", '@ auto TXT "one"', '@ auto TXT "two"'],
    ),
    "proxy on one value": Case(
        [ORIGIN, replace(OTHER, proxied=True)],
        ["inexact", "www 300 A 192.0.2.1", "www 300 A 192.0.2.2"],
        ["inexact", "www auto A 192.0.2.1 (proxied)", "www auto A 192.0.2.2 (proxied)"],
    ),
    "flattening": Case(
        [replace(CNAME, flattened=True)],
        ["inexact", "shop 300 CNAME lb.test."],
        ["inexact", "shop auto CNAME lb.test."],
    ),
    "flattening at the apex": Case(
        [replace(CNAME, name="@", flattened=True)],
        ["@ 300 A alias lb.test.", "@ 300 AAAA alias lb.test."],
        ["@ auto CNAME lb.test."],
    ),
}


def convert(source: SourceZone, provider: str) -> ZoneImport:
    reference = ProviderRef(name=f"{provider}.dns.appthrust.io", version="v1alpha1")
    return import_zone(source, replace(TARGET, provider=reference))


def plan(source: SourceZone, provider: str) -> list[str]:
    zone = editor(EXISTING, provider)
    result = merge_proxy_settings(convert(source, provider), source, zone)
    assert not result.skipped
    lines: list[str] = []
    for change in plan_records(result, zone, prune=False).changes:
        new = change.record
        assert "comment" not in new.options
        notes = [*new.options.get("tags", ()), *([f"; {new.comment}"] if new.comment else [])]
        lines += (" ".join([each.replace(new.fqdn, new.name, 1), *notes]) for each in new.format_lines())
    return sorted(lines) if result.is_exact else ["inexact", *sorted(lines)]


def can_express(reader: str, zone: Sequence[Line]) -> bool:
    """octoDNS has no flattening, and one TTL and one proxy setting for all values of a record set."""
    has_several_values = len({(each.name, each.type) for each in zone}) < len(zone)
    return "octodns" not in reader or not (has_several_values or any(each.flattened for each in zone))


@pytest.mark.parametrize(
    ("name", "reader"), [(name, each) for name in CASES for each in READERS if can_express(each, CASES[name].zone)]
)
def test_every_format_gives_the_same_plan(tmp_path: Path, name: str, reader: str) -> None:
    case = CASES[name]
    source = READERS[reader](case.zone, tmp_path)
    assert plan(source, "hosted") == case.hosted
    assert plan(source, "cloudflare") == case.cloudflare


def test_every_format_has_a_row() -> None:
    modules = {each.name for each in pkgutil.iter_modules(formats.__path__, f"{formats.__name__}.")}
    modules |= {each.module for each in sources("controllers", "dns_api") if "add_settings(" in each.text}
    listed = {each.partition(":")[0] for each in READERS} | WITHOUT_SETTINGS.keys()
    assert modules == listed, "add a new format to READERS, or say in WITHOUT_SETTINGS why it has no row"


@pytest.mark.parametrize("other", [OTHER, replace(OTHER, ttl=60), replace(OTHER, proxied=True)])
def test_adoption_allows_no_update(tmp_path: Path, other: Line) -> None:
    (record_set,) = convert(from_api([ORIGIN, other], tmp_path), "cloudflare").record_sets
    assert record_set["spec"]["adoption"] == {"recordIDs": [record_id(0), record_id(1)]}


def test_settings_for_single_values_in_octodns_are_reported(tmp_path: Path) -> None:
    options = "{cloudflare: {values: [{value: 192.0.2.1, comment: primary}]}}"
    source = read(tmp_path / "t.example.yaml", f"www: {{type: A, ttl: 60, value: 192.0.2.1, octodns: {options}}}")
    assert convert(source, "cloudflare").assumptions == ("www A: Cloudflare settings not imported: values",)
