"""Cloudflare's settings in exports, and in imports over existing records."""

from dataclasses import replace

import pytest

from controllers.providers.cloudflare.config import BINDING
from controllers.providers.cloudflare.live_zone import Settings
from dns_api.operations.imports.convergence import plan_records
from dns_api.operations.imports.exporter import ExportOptions, export_zone
from dns_api.operations.imports.formats.cloudflare import format_comment, parse_comment
from dns_api.operations.imports.formats.master_file import read_pasted_text
from dns_api.operations.imports.fragment import merge_fragment
from dns_api.operations.imports.importer import import_zone
from dns_api.operations.imports.proxy import merge_proxy_settings
from lib.zonemodel.zonefile.codec import single_line
from tests.dns_api.operations.record_editing import editor, import_text
from tests.dns_api.operations.zone_files import HEAD, TARGET, specs

ON, OFF = " ; cf_tags=cf-proxied:true\n", " ; cf_tags=cf-proxied:false\n"
AT_CLOUDFLARE = replace(TARGET, provider=BINDING.provider)
OPTIONS = ExportOptions(server_names=("ns.test",))


@pytest.mark.parametrize(
    ("text", "expected", "is_reported"),
    [
        ("www A 192.0.2.2", ("auto", True), False),
        ("www 60 A 192.0.2.2", ("auto", True), True),
        ("www AAAA 2001:db8::1", ("auto", True), False),
        (f"{HEAD}www CNAME a.test.", ("auto", True), True),
        (f"www 1 A 192.0.2.1{OFF}", ("auto", False), False),
        (f"www A 192.0.2.1{OFF}", ("auto", False), False),
        (f"www 60 A 192.0.2.1{OFF}", ("60", False), False),
        (f"{HEAD}www CNAME a.test.{OFF}", ("300", False), False),
        (f"new 1 A 192.0.2.1{ON}", ("auto", True), False),
        ("www TXT a", ("300", False), False),
    ],
)
def test_import_turns_the_proxy_off_only_if_the_source_says_so(
    text: str, expected: tuple[str, bool], is_reported: bool
) -> None:
    zone, source = editor(f"www 1 A 192.0.2.1{ON}", "cloudflare"), read_pasted_text(text, "t.example", "text")
    result = merge_fragment(import_zone(source, AT_CLOUDFLARE), source.default_ttl_sets, zone)
    result = merge_proxy_settings(result, source, zone)
    record = plan_records(result, zone, prune=not source.is_fragment).changes[0].record
    assert (record.ttl_text, record.is_proxied) == expected
    assert bool(result.changed) == is_reported


def test_line_from_cloudflare_gets_a_usable_ttl_elsewhere() -> None:
    result = import_zone(read_pasted_text(f"www 1 A 192.0.2.1{ON}", "t.example", "text"), TARGET)
    assert specs(result)[0]["ttl"] == 300
    assert "no longer proxied" in result.changed[0].detail


@pytest.mark.parametrize(
    "body",
    ["@ 1 MX 10 a.test.", "@ 300 MX 10 a.test.", f"@ 1 CNAME a.test.{ON}", f"a 1 A 192.0.2.1{ON}a 1 A 192.0.2.2{ON}"],
)
def test_last_line_of_an_export_has_all_its_settings(body: str) -> None:
    original = import_text(body, "cloudflare")
    line = export_zone(original.manifests, OPTIONS, 1).format_file().splitlines()[-1]
    assert " 300 IN " in line
    (pasted,) = specs(import_zone(read_pasted_text(line, "t.example", "text"), AT_CLOUDFLARE))
    assert pasted.get("options") == specs(original)[0].get("options")


def test_apex_cname_is_exported_as_an_alias_would_be() -> None:
    manifests = import_text("@ CNAME a.test.\n@ MX 10 a.test.", "cloudflare").manifests
    assert "apex" in export_zone(manifests, OPTIONS, 1).alias_warning
    standard = export_zone(manifests, replace(OPTIONS, aliases=False), 1)
    words = standard.format_file().split()
    assert "MX" in words
    assert "CNAME" not in words
    assert (len(standard.skipped), standard.alias_warning) == (1, "")


@pytest.mark.parametrize("comment", ["", "the shop", "cf_tags=cf-proxied:true", "see cf_ttl=auto"])
@pytest.mark.parametrize("tags", [(), ("a:", "b:c"), ('a:x,  "y" \\ cf_tags=cf-proxied:true',)])
@pytest.mark.parametrize("auto_ttl", [False, True])
def test_comments_and_tags_cannot_pass_for_settings(comment: str, tags: tuple[str, ...], auto_ttl: bool) -> None:
    settings = Settings(auto_ttl=auto_ttl, tags=tags, comment=comment)
    assert parse_comment(single_line(format_comment(settings))) == settings
