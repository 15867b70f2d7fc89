"""`zone import --apply`: the plan for the records and the ZoneClass, and the flags."""

from dataclasses import replace
from itertools import dropwhile
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import pytest

from controllers.api.group import DESCRIPTION
from controllers.api.record_set import parse_record_set
from controllers.providers.shared.source_zone import SourceZone
from dns_api.operations.change.diff import format_rows
from dns_api.operations.diagnose.comparison import Comparison, desired_record_set
from dns_api.operations.diagnose.verify import IMPORT_SAMPLE_SIZE, sample_record_sets
from dns_api.operations.imports.apply import (
    ImportOptions,
    ImportRecords,
    ProposedImport,
    list_leftovers,
    propose_import,
)
from dns_api.operations.imports.convergence import _breaks_routing, _merge_fields
from dns_api.operations.imports.formats.master_file import read_master_text
from dns_api.operations.imports.header import PatchHeader
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.reader import Reader
from dns_api.operations.zones.creation import CreateZone, _is_accepted
from dns_api.operations.zones.lifecycle import ZoneRequest, parse_provider
from lib.kube.client import Client
from lib.kube.objects import Manifest, ObjectKey
from tests.dns_api.operations.objects import (
    DEDICATED,
    DELETING,
    DOMAIN,
    GITOPS,
    INCLUDED,
    REJECTED,
    ROUTE53,
    SERVED,
    Run,
    build,
    content,
    parsed_zone,
    record,
    record_set,
    refuse,
    report,
    requests,
    status,
    store,
    stored,
    zone,
    zone_class,
)
from tests.lib.kube.fake_api import FakeApi

pytestmark = pytest.mark.usefixtures("own_namespace")

SOA = "@ 60 SOA ns.example.net. admin 7 1 2 3 4\n"
NS = "@ 60 NS ns.example.net.\n"
WWW = "www 60 A 192.0.2.1\n"
GLUE = "ns1.z.test"
UNSUPPORTED = "*.sub 60 NS ns.example.net.\n"
OPTIONS = ImportOptions()
CNAME = content("www", "example.net", "CNAME")
MEMBERS = {"options": {"routing": {"weighted": [{"name": "a", "values": ["192.0.2.2"], "weight": 1}]}}}
CHECKED = {"options": {"routing": {"healthCheck": {"protocol": "TCP", "port": 80}}}}


def read(text: str) -> SourceZone:
    """Read a zone file, which may lack the SOA and NS records, as other formats do."""
    if SOA in text:
        return read_master_text(text, DOMAIN, "file")
    source = read_master_text(SOA + NS + text, DOMAIN, "file")
    return replace(source, rrsets=[each for each in source.rrsets if each.owner != source.origin])


async def plan(client: Client, text: str, *, prune: bool = False, **request: Any) -> ProposedImport:
    return await propose_import(
        Reader(client, "own"), read(text), ZoneRequest(DOMAIN, "own", **request), replace(OPTIONS, prune=prune)
    )


@pytest.fixture
def verify(monkeypatch: pytest.MonkeyPatch) -> AsyncMock:
    """Replace the DNS queries that follow an import with a comparison of nothing."""
    mock = AsyncMock(return_value=Comparison(AsyncMock(servers=[]), []))
    monkeypatch.setattr("dns_api.operations.imports.verification.verify_zone", mock)
    return mock


@pytest.fixture
def file(tmp_path: Path) -> Path:
    (tmp_path / "zones").mkdir()
    path = tmp_path / "zones" / "z.test.zone"
    path.write_text("$ORIGIN z.test.\n" + SOA + NS + WWW)
    return path


@pytest.mark.parametrize(
    ("existing", "text", "prune", "lines", "skipped"),
    [
        (record_set("www"), WWW, True, [], ""),
        (record_set("www", meta={"annotations": {DESCRIPTION: "web"}}), WWW, True, [], ""),
        (record_set("www", meta={"annotations": {DESCRIPTION: "a\nb"}}), WWW[:-1] + " ; a b", True, [], ""),
        (record_set("www"), WWW[:-1] + " ; web", True, ["~ www.z.test A ; web"], ""),
        (record_set("shop/www"), WWW[:-1] + " ; web", True, [], ""),
        (record_set("shop/www"), "www 60 A 192.0.2.2", True, [], "belongs to namespace shop"),
        (record_set("www", meta=GITOPS), "www 60 A 192.0.2.2", True, [], "managed by Flux"),
        (record_set("shop/www", CNAME), WWW, True, [], "belongs to namespace shop"),
        (record_set("www", CNAME), WWW, False, [], "delete it first"),
        (record_set("www", CNAME), WWW, True, ["- www.z.test 60 CNAME example.net.", f"+ www.z.test{WWW[3:-1]}"], ""),
        (record_set("www", content("www", "192.0.2.2") | MEMBERS), WWW, True, [], "routing policy"),
        (record_set("www", meta=INCLUDED), WWW, True, [], ""),
        (
            record_set("ns1", content("ns1", "192.0.2.9")),
            "",
            True,
            [f"- {GLUE} 60 A 192.0.2.9", f"+ {GLUE} 3600 A 192.0.2.53"],
            "",
        ),
        (
            record_set("www", meta=INCLUDED),
            WWW + "www 60 AAAA ::1",
            True,
            ["+ www.z.test 60 AAAA ::1"],
            "",
        ),
        (record_set("www"), "www 60 BOGUS x\n", False, [], "www"),
    ],
)
async def test_only_own_records_are_changed(
    api: FakeApi, client: Client, existing: Manifest, text: str, prune: bool, lines: list[str], skipped: str
) -> None:
    store(api, zone(), zone_class(), existing)
    planned = await plan(client, text, prune=prune)
    assert format_rows(planned.proposal.steps_of(ImportRecords)[0].rows) == lines
    assert [skipped in f"{each.name} {each.detail}" for each in planned.result.skipped] == [True] * bool(skipped)


async def test_included_address_is_copied_if_its_sibling_would_override_it(api: FakeApi, client: Client) -> None:
    store(api, zone(), zone_class(), record_set("www", meta=INCLUDED))
    assert (await plan(client, WWW)).proposal.changes == []
    assert [each.record.type for each in (await plan(client, WWW + "www 60 AAAA ::1")).proposal.changes] == [
        "A",
        "AAAA",
    ]
    store(api, record_set("six", {"name": "www", "type": "AAAA", "ttl": 60, "aaaa": {"addresses": ["::1"]}}, INCLUDED))
    assert len((await plan(client, WWW + "www 60 AAAA ::2")).proposal.changes) == 2
    store(api, record_set("www"))
    assert [each.record.type for each in (await plan(client, WWW + "www 60 AAAA ::2")).proposal.changes] == ["AAAA"]


async def test_health_check_survives_new_values(api: FakeApi, client: Client) -> None:
    store(api, zone(), zone_class(), record_set("www", content("www", "192.0.2.2") | CHECKED))
    (change,) = (await plan(client, WWW)).proposal.changes
    assert change.record.manifest["spec"]["options"] == CHECKED["options"]
    store(api, record_set("www"))
    assert [bool(each.record.alias) for each in (await plan(client, "www 60 ALIAS a.b. type=A")).proposal.changes] == [
        True
    ]


async def test_source_with_an_unreadable_name_is_not_pruned(api: FakeApi, client: Client) -> None:
    store(api, zone(), zone_class())
    text = WWW + f"{'a' * 64} 60 A 192.0.2.1\n"
    assert (await plan(client, text)).result.skipped
    with pytest.raises(CommandError, match="cannot prune"):
        await plan(client, text, prune=True)


@pytest.mark.parametrize(
    ("objects", "request_fields", "error"),
    [
        ([zone(meta=DELETING)], {}, "is being deleted"),
        ([zone()], {"zone_class": "other"}, "exists with ZoneClass own/c"),
        ([zone()], {"name": "z", "server_group": "lan"}, "another server group"),
        ([zone()], {"provider": parse_provider("route53")}, "exists with the provider"),
        ([zone()], {"with_class": True}, "readable hosted class"),
        ([zone(), zone_class(meta=GITOPS)], {"with_class": True}, "managed by Flux"),
        ([zone(), zone_class(), zone("y", domainName="y.test")], {"with_class": True}, "also used by Zone own/y"),
        ([], {"provider": parse_provider("webhook")}, "no ZoneClass of webhook"),
    ],
)
async def test_flags_that_the_zone_cannot_follow_are_refused(
    api: FakeApi, client: Client, objects: list[Manifest], request_fields: Manifest, error: str
) -> None:
    store(api, *objects)
    with pytest.raises(CommandError, match=error):
        await plan(client, SOA + NS, **request_fields)


@pytest.mark.parametrize(
    "request_fields", [{"name": "z"}, {"server_group": "lan", "provider": parse_provider("hosted")}]
)
async def test_flags_may_repeat_the_settings_of_the_zone(
    api: FakeApi, client: Client, request_fields: Manifest
) -> None:
    store(api, zone(state=status(serverGroup="lan")))
    assert not (await plan(client, WWW, **request_fields)).proposal.steps_of(CreateZone)


@pytest.mark.parametrize(
    ("objects", "is_raised"),
    [
        ([zone_class(meta=DEDICATED), build("HostedZone", "z", {"serial": 6})], True),
        ([zone_class(meta=DEDICATED), build("HostedZone", "z", {"serial": 7})], False),
        ([zone_class(meta=DEDICATED | GITOPS)], False),
        ([zone_class()], False),
    ],
)
async def test_serial_is_raised_only_in_the_zones_own_class(
    api: FakeApi, client: Client, objects: list[Manifest], is_raised: bool
) -> None:
    store(api, zone(), *objects)
    assert (await plan(client, SOA + NS)).proposal.steps_of(PatchHeader)[0].parameters == (
        {"soa": {"minSerial": 8}} if is_raised else {}
    )


@pytest.mark.parametrize(
    ("method", "class_meta", "reason"),
    [
        ("PATCH", DEDICATED, "you may not change the settings own/c"),
        ("GET", DEDICATED, "you cannot read the zone's settings"),
        ("", DEDICATED | GITOPS, "are managed by Flux"),
        ("", None, "were not created for this zone"),
    ],
)
async def test_records_are_imported_with_a_warning_if_the_serial_cannot_be_raised(
    api: FakeApi, client: Client, method: str, class_meta: Manifest | None, reason: str
) -> None:
    store(api, zone(), zone_class(meta=class_meta))
    refuse(api, method, "/zoneclasses")
    imported = await plan(client, SOA + NS + WWW)
    (warning,) = (each for each in imported.result.warnings if "minimum serial" in each)
    assert reason in warning
    assert imported.proposal.steps_of(PatchHeader)[0].is_empty
    assert [each.record.name for each in imported.proposal.changes] == ["www"]


@pytest.mark.parametrize(
    ("class_meta", "advice"),
    [
        (None, "to import them, use `zone import --with-zone-class`"),
        (GITOPS, "the settings own/c are managed by Flux, so an import cannot change them"),
    ],
)
async def test_with_zone_class_is_recommended_only_if_it_can_change_the_class(
    api: FakeApi, client: Client, class_meta: Manifest | None, advice: str
) -> None:
    store(api, zone(), zone_class(meta=class_meta))
    imported = await plan(client, SOA + "@ 60 NS other.example.net.\n" + WWW)
    assert f"the SOA and apex NS records come from ZoneClass own/c, not from the source; {advice}" in (
        imported.result.warnings
    )


@pytest.mark.parametrize("is_opened", [False, True])
@pytest.mark.parametrize(
    ("servers", "warned", "skipped"),
    [([GLUE], 0, 0), (["other.example.net"], 1, 0), ([GLUE, "other.example.net"], 0, 1)],
    ids=["all stay", "all are replaced", "one is lost"],
)
async def test_name_server_that_only_the_source_has_is_reported(
    api: FakeApi, client: Client, servers: list[str], warned: int, skipped: int, is_opened: bool
) -> None:
    store(api, zone(), zone_class())
    source = read(SOA + "".join(f"@ 60 NS {each}.\n" for each in servers) + WWW)
    options = ImportOptions(zone=parsed_zone() if is_opened else None)
    result = (await propose_import(Reader(client, "own"), source, ZoneRequest("z.test", "own"), options)).result
    expected = "the NS records will not name other.example.net;"
    assert sum(expected in each for each in result.warnings) == warned
    assert [expected in str(each) for each in list_leftovers(result)] == [True] * skipped
    assert result.is_exact == (not skipped)


async def test_record_outside_the_zone_is_left_undone(api: FakeApi, client: Client) -> None:
    store(api, zone(), zone_class())
    imported = await plan(client, SOA + NS + WWW + "shop.example.net. 60 A 192.0.2.7\n")
    assert list(map(str, list_leftovers(imported.result))) == [
        "shop.example.net. A: outside the zone; give it a name in z.test, or remove it from the source"
    ]


async def test_class_keeps_what_the_source_does_not_define(api: FakeApi, client: Client) -> None:
    store(api, zone(), zone_class(meta=GITOPS, negativeTTL=5, soa={"retry": 6}))
    assert (await plan(client, WWW, with_class=True)).proposal.steps_of(PatchHeader)[0].parameters == {}


async def test_record_set_hides_the_glue_in_the_plan(api: FakeApi, client: Client) -> None:
    store(api, zone(), zone_class())
    (step,) = (await plan(client, "ns1 60 A 192.0.2.9")).proposal.steps_of(ImportRecords)
    assert format_rows(step.rows) == [
        f"- {GLUE} 3600 A 192.0.2.53",
        f"+ {GLUE} 60 A 192.0.2.9",
    ]


@pytest.mark.parametrize(
    ("objects", "text", "request_fields", "warnings"),
    [
        ([], SOA + NS, {}, ["still name ns.example.net"]),
        ([], SOA + NS, {"with_class": True}, []),
        ([], SOA + "@ 60 NS ns1\nns1 60 A 192.0.2.53\n", {}, []),
        ([zone_class()], WWW, {}, []),
        ([zone_class()], SOA + NS, {}, ["not from the source; to import them", "will not name ns.example.net"]),
        ([zone(provider=ROUTE53), zone_class(provider=ROUTE53)], SOA + NS, {}, ["not from the source$"]),
    ],
)
async def test_warnings_about_the_name_servers(
    api: FakeApi, client: Client, objects: list[Manifest], text: str, request_fields: Manifest, warnings: list[str]
) -> None:
    store(api, *objects)
    found = (await plan(client, text, **request_fields)).result.warnings
    assert [expected in f"{each}$" for each, expected in zip(found, warnings, strict=True)] == [True] * len(warnings)


async def test_only_a_new_zone_is_made_to_adopt_the_source(api: FakeApi, client: Client) -> None:
    source, request = read(WWW), ZoneRequest(DOMAIN, "own")
    options = replace(OPTIONS, adopted_id="Z1")
    store(api, zone_class(provider=ROUTE53))
    adoption = (await propose_import(Reader(client, "own"), source, request, options)).zone.spec.adoption
    store(api, zone(provider=ROUTE53))
    with pytest.raises(CommandError, match="does not adopt the source"):
        await propose_import(Reader(client, "own"), source, request, options)
    store(api, zone(provider=ROUTE53, adoption=adoption))
    assert (await propose_import(Reader(client, "own"), source, request, options)).proposal.changes


async def test_new_zone_is_checked_before_it_is_created(api: FakeApi, run: Run, file: Path, verify: AsyncMock) -> None:
    output = await run(f"zone import {file} --apply --dry-run")
    assert "Import into the new Zone own/z.test with the new ZoneClass own/z.test:" in output
    assert (requests(api), requests(api, dry_run=True)[:2]) == ([], ["POST zoneclasses", "POST zones"])
    await run(f"zone import {file} --apply --output-file {file.with_suffix('.yaml')}")
    assert "kind: ZoneClass" in file.with_suffix(".yaml").read_text()
    assert list(stored(api, "RecordSet")) == ["www-a.z.test"]
    assert verify.call_args.args[1].servers == ()


@pytest.mark.parametrize(("flags", "checked"), [("", 2), ("--dry-run", 4)])
async def test_api_server_checks_one_new_record_set_of_each_type(
    api: FakeApi, run: Run, file: Path, verify: AsyncMock, flags: str, checked: int
) -> None:
    store(api, zone(), zone_class())
    file = file.with_name("larger.zone")
    file.write_text(f"$ORIGIN {DOMAIN}.\n{SOA}{NS}{WWW}a 60 A 192.0.2.2\nb 60 A 192.0.2.3\nb 60 TXT text\n")
    await run(f"zone import {file} --apply {flags}")
    assert len(requests(api, dry_run=True)) == checked


async def test_existing_class_gets_the_header_of_the_source(
    api: FakeApi, run: Run, file: Path, verify: AsyncMock
) -> None:
    store(api, zone(), zone_class(), record_set("extra"))
    output = await run(f"zone import {file} --apply --with-zone-class")
    for line in ("- ns1.z.test 3600 A 192.0.2.53", "the serial is at least 8", "Kept: 1 record set"):
        assert line in output
    assert stored(api, "ZoneClass")["c"]["spec"]["parameters"]["nameServers"] == [{"name": "ns.example.net"}]
    store(api, zone(state=REJECTED))
    assert "has not taken effect" in await run(f"zone import {file} --apply", 1)


@pytest.mark.parametrize(("flags", "expected"), [("", "ns1.z.test"), ("--verify-server 192.0.2.1", "192.0.2.1")])
async def test_cloud_zone_is_verified_at_its_own_servers(
    api: FakeApi, run: Run, file: Path, verify: AsyncMock, flags: str, expected: str
) -> None:
    store(api, zone(provider=ROUTE53))
    await run(f"zone import {file} --apply {flags}")
    (server,) = verify.call_args.args[1].servers
    assert expected in repr(server)


async def test_aliases_are_created_once_the_provider_has_the_zone(
    api: FakeApi, run: Run, file: Path, verify: AsyncMock
) -> None:
    store(api, zone_class(provider=ROUTE53))
    source = file.with_name("alias.zone")
    source.write_text("$ORIGIN z.test.\n" + SOA + NS + WWW + "@ 60 ALIAS www type=A\n")
    report(api, "POST", "zones", status(hostedZoneID="Z1"))
    assert "Then: 1 alias record set" in await run(f"zone import {source} --apply")
    assert (len(stored(api, "RecordSet")), verify.call_count) == (2, 1)


async def test_strict_import_writes_no_zone_if_one_is_incomplete(
    api: FakeApi, run: Run, file: Path, verify: AsyncMock
) -> None:
    store(api, zone_class())
    other = file.with_name("zz.test.zone")
    other.write_text("$ORIGIN zz.test.\n" + SOA + NS + UNSUPPORTED)
    assert "Zone zz.test:" in await run(f"zone import {file.parent} --apply --strict", 3)
    assert "Zone zz.test:" not in await run(f"zone import {other} --apply --strict", 3)
    assert requests(api) == []
    output = await run(f"zone import {file.parent} --apply", 3)
    assert ("Zone z.test:" in output, "2 zones: 1 complete, 1 incomplete" in output) == (True, True)
    other.write_text("$ORIGIN zz.test.\n" + SOA + NS)
    await run(f"zone import {file.parent} --apply --strict")


@pytest.mark.parametrize(
    ("flags", "error"),
    [
        ("--prune", "requires --apply"),
        ("--apply --prune --limit 1", "cannot be combined with --limit"),
        ("--server-group lan", "requires --apply"),
        ("--apply --server-group lan --zone-class c", "decides the group"),
        ("--zone-class a/c --zone-class-namespace b", "already has a namespace"),
        ("--provider Not_A_Name/v1", "must be a Provider name"),
        ("--axfr 192.0.2.1", "exactly one of"),
        ("--tsig-keys keys", "a signed transfer requires"),
        ("--tsig-key name", "a signed transfer requires"),
    ],
)
async def test_contradictory_flags_are_refused(run: Run, file: Path, flags: str, error: str) -> None:
    assert error in await run(f"zone import {file} {flags}", 2)


@pytest.mark.parametrize(
    ("flags", "expected"),
    [
        ("--server-group lan", "the new ZoneClass own/z.test-lan"),
        ("--server-group lan --zone-class new --with-zone-class", "the new ZoneClass own/new"),
        ("--zone-class c --zone-class-namespace b", "with ZoneClass b/c"),
        ("--zone-class b/c --provider hosted", "with ZoneClass b/c"),
    ],
)
async def test_flags_choose_the_class(api: FakeApi, run: Run, file: Path, flags: str, expected: str) -> None:
    store(api, zone_class(), zone_class("b/c"))
    assert expected in await run(f"zone import {file} --apply --dry-run {flags}")


def hosts(count: int) -> str:
    return "".join(f"h{number} 60 A 192.0.2.1\n" for number in range(count))


@pytest.mark.usefixtures("verify")
@pytest.mark.parametrize(("flags", "shown"), [("", 50), ("--dry-run", 53)])
async def test_long_plan_is_cut_and_problems_come_last(api: FakeApi, run: Run, flags: str, shown: int) -> None:
    store(api, zone(), zone_class())
    text = f"$ORIGIN z.test.\n{SOA}{NS}{UNSUPPORTED}{hosts(53)}"
    lines = (await run(f"zone import - --apply {flags}", 3, text)).splitlines()
    assert sum(each.startswith("  + ") for each in lines) == shown
    assert any("3 more lines" in each for each in lines) == (shown == 50)
    assert "Plan: 53 to create, 0 to change, 0 to delete" in lines
    last = list(dropwhile(lambda each: not each.startswith("warning: "), lines))
    assert {each.partition(":")[0] for each in last} == {"warning", "skipped"}


@pytest.mark.usefixtures("verify")
@pytest.mark.parametrize("flags", ["", "--apply"])
async def test_problems_of_an_earlier_zone_come_last(run: Run, file: Path, flags: str) -> None:
    file.with_name("a.test.zone").write_text(f"$ORIGIN a.test.\n{SOA}{NS}{UNSUPPORTED}")
    output = await run(f"zone import {file.parent} --with-zone-class {flags}", 3)
    heading, skipped, _ = output.splitlines()[-3:]
    assert (heading, skipped.startswith("skipped: *.sub NS")) == ("Zone a.test:", True)


@pytest.mark.usefixtures("verify")
async def test_both_summaries_count_removed_values(api: FakeApi, run: Run) -> None:
    store(api, zone(), zone_class(), record_set("www"))
    report(api, "PUT", "recordsets", SERVED)
    output = await run("zone import - --origin z.test --apply", stdin="www A 192.0.2.2\n")
    assert "1 to change, 0 to delete; removes 1 value\n" in output
    assert "1 record set imported, 1 value removed\n" in output


async def test_manifests_name_standard_input_as_their_source(run: Run) -> None:
    output = await run("zone import - --origin z.test", stdin="www A 192.0.2.2\n")
    assert "# Zone z.test, converted from standard input.\n" in output


@pytest.mark.parametrize("count", [2, 3])
async def test_large_import_mentions_serving_the_file(run: Run, monkeypatch: pytest.MonkeyPatch, count: int) -> None:
    monkeypatch.setattr("dns_api.cli.zone.apply.LARGE_IMPORT", 3)
    output = await run("zone import - --apply --dry-run", stdin=f"$ORIGIN z.test.\n{SOA}{NS}{hosts(count)}")
    assert ("up --zone-dir" in output) == (count == 3)


async def test_interrupted_import_says_how_far_it_got(run: Run, file: Path, verify: AsyncMock) -> None:
    verify.side_effect = KeyboardInterrupt
    output = await run(f"zone import {file} --apply", 130)
    assert "interrupted in z.test, with 1 of 1 record sets served; repeat the command" in output


async def test_sampled_comparison_names_verify(run: Run, file: Path, verify: AsyncMock) -> None:
    assert "sample" not in await run(f"zone import {file} --apply")
    assert verify.call_args.args[1].written == {ObjectKey("own", "www-a.z.test")}
    verify.return_value = replace(verify.return_value, is_sample=True)
    assert "`dns-api verify z.test -n own` compares all" in await run(f"zone import {file} --apply")


def test_sample_has_every_type_and_a_small_change() -> None:
    addresses = [record_set(f"h{number}") for number in range(10 * IMPORT_SAMPLE_SIZE + 1)]
    text = record_set("text", content("text", "x", "TXT"))
    sample = sample_record_sets([*addresses, text], frozenset({ObjectKey.parse(addresses[7])}))
    assert (len(sample), text in sample, addresses[7] in sample) == (IMPORT_SAMPLE_SIZE + 2, True, True)


async def test_several_zones_cannot_share_a_new_class(run: Run, file: Path) -> None:
    file.with_name("y.test.zone").write_text("$ORIGIN y.test.\n" + SOA + NS)
    assert "Zone y.test:" in await run(f"zone import {file.parent} --zone-class c")
    assert "select one with --origin" in await run(f"zone import {file.parent} --zone-class c --with-zone-class", 2)


async def test_transfer_needs_an_origin(run: Run) -> None:
    assert "requires the zone's domain name" in await run("zone import --axfr 192.0.2.1", 2)


async def test_strict_import_of_one_zone_stops_before_any_write(api: FakeApi, run: Run, file: Path) -> None:
    store(api, zone(), zone_class())
    source = file.with_name("incomplete.zone")
    source.write_text("$ORIGIN z.test.\n" + SOA + NS + WWW + UNSUPPORTED)
    assert "because of --strict" in await run(f"zone import {source} --apply --strict", 3)
    assert requests(api) == []


async def test_export_warns_that_aliases_are_not_standard(api: FakeApi, run: Run) -> None:
    alias = {"name": "www", "type": "A", "options": {"alias": {"dnsName": "example.net"}}}
    store(api, zone(), zone_class(), record_set("www", alias))
    assert "--no-aliases" in await run("zone export z")


async def test_pruned_records_are_not_reported_as_extra(api: FakeApi, client: Client) -> None:
    store(api, zone(), zone_class(), record_set("old"))
    assert [
        len((await plan(client, WWW, prune=each)).proposal.steps_of(ImportRecords)[0].records.extra)
        for each in (False, True)
    ] == [1, 0]


def test_routing_of_the_source_replaces_the_served_one() -> None:
    routed = record(record_set("www", content("www") | MEMBERS))
    assert not _breaks_routing(routed, routed)


def test_numeric_ttl_replaces_an_automatic_one() -> None:
    provider = {"name": "cloudflare.dns.appthrust.io", "version": "v1alpha1"}
    old = record(record_set("www", content("www") | {"provider": provider, "options": {"ttl": "Auto"}}))
    assert _merge_fields(old, record(record_set("www")))["options"] is None


def test_new_zone_needs_only_to_be_accepted() -> None:
    assert _is_accepted(zone(state=status("Programmed"))).reached


@pytest.mark.usefixtures("verify")
async def test_without_strict_the_importable_records_are_written(api: FakeApi, run: Run, file: Path) -> None:
    store(api, zone(), zone_class())
    file.with_name("y.test.zone").write_text("$ORIGIN y.test.\n" + SOA + NS + UNSUPPORTED)
    assert "--strict" not in await run(f"zone import {file.parent} --apply", 3)
    assert len(stored(api, "RecordSet")) == 1


@pytest.mark.parametrize(("observed", "expected"), [({}, '"a" "b"'), ({"splitDifferently": True}, "ab")])
def test_verification_expects_joined_text_only_where_the_provider_kept_it(observed: object, expected: str) -> None:
    manifest = record_set("key", {"name": "key", "type": "TXT", "ttl": 60, "rdata": ['"a" "b"']})
    claim = parse_record_set(manifest | {"status": {"provider": {"data": {"observed": observed}}}})
    at_provider = parsed_zone(provider={"name": "cloudflare.dns.appthrust.io", "version": "v1alpha1"})
    assert desired_record_set(claim, at_provider).values == {expected}
