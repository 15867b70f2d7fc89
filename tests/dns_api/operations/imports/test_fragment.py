"""Importing lines without an SOA record into a zone that has records."""

import pytest

from dns_api.operations.imports.apply import ImportOptions, ProposedImport, propose_import
from dns_api.operations.imports.formats.master_file import read_pasted_text
from dns_api.operations.read.reader import Reader
from dns_api.operations.zones.lifecycle import ZoneRequest
from lib.kube.client import Client
from lib.kube.objects import Manifest
from tests.dns_api.operations.objects import DOMAIN, INCLUDED, Run, content, record_set, store, zone, zone_class
from tests.lib.kube.fake_api import FakeApi

pytestmark = pytest.mark.usefixtures("own_namespace")

KEY = "s._domainkey"
SOA = "@ 60 SOA ns.example.net. admin 7 1 2 3 4\n"


def existing(name: str, kind: str, *values: str, meta: Manifest | None = None) -> Manifest:
    return record_set("old", {"name": name, "type": kind, "ttl": 60, "rdata": list(values)}, meta)


async def paste(client: Client, text: str, default_ttl_s: int | None = None) -> ProposedImport:
    source = read_pasted_text(text, DOMAIN, "text", default_ttl_s)
    return await propose_import(Reader(client, "own"), source, ZoneRequest(DOMAIN, "own"), ImportOptions())


@pytest.mark.parametrize(
    ("name", "kind", "kept", "replaced", "pasted"),
    [
        ("@", "TXT", ['"site-verification=abc"'], [], '"v=spf1 mx -all"'),
        ("@", "TXT", ['"site-verification=abc"'], ['"V=SPF1 " "a -all"'], '"v=spf1 mx -all"'),
        ("@", "TXT", ['"v=spf1 -all"', '"a" "b"', r'"\255"'], [], '"site-verification=abc"'),
        ("@", "TXT", ['"v=spf1 -all"'], [], '"v=spf10"'),
        ("@", "TXT", ['"p=1"'], [], '"p=2"'),
        ("_dmarc", "TXT", ['"v=spf1 -all"'], ['"v=DMARC1; p=none"'], '"v = DMARC1; p=reject"'),
        (KEY, "TXT", ['"note"'], ['"k=rsa; p=AAAA"'], '"v=DKIM1; " "p=BBBB"'),
        (KEY, "TXT", [], ['"v=DKIM1; p=AAAA"'], '"p=BBBB"'),
        ("@", "CAA", ['0 issue "a.example"'], [], '0 issue "b.example"'),
        ("@", "MX", [], ["10 a.example.", "20 b.example."], "10 c.example."),
    ],
)
async def test_pasted_value_replaces_only_its_own_kind(
    api: FakeApi, client: Client, name: str, kind: str, kept: list[str], replaced: list[str], pasted: str
) -> None:
    store(api, zone(), zone_class(), existing(name, kind, *kept, *replaced))
    proposal = (await paste(client, f"{name} {kind} {pasted}\n")).proposal
    (change,) = proposal.changes
    assert sorted(change.record.values) == sorted([*kept, pasted])
    assert proposal.removed_values == len(replaced)
    store(api, change.record.manifest)
    assert (await paste(client, f"{name} {kind} {pasted}\n")).proposal.changes == []


async def test_override_of_an_included_record_keeps_its_values(api: FakeApi, client: Client) -> None:
    store(api, zone(), zone_class(), existing("@", "TXT", '"a"', meta=INCLUDED))
    (change,) = (await paste(client, "@ TXT b\n")).proposal.changes
    assert (change.old, sorted(change.record.values)) == (None, ['"a"', '"b"'])


async def test_whole_zone_replaces_text_values(api: FakeApi, client: Client) -> None:
    store(api, zone(), zone_class(), existing("@", "TXT", '"a"'))
    proposal = (await paste(client, f"{SOA}@ 60 TXT b\n")).proposal
    assert (proposal.changes[0].record.values, proposal.removed_values) == (('"b"',), 1)


@pytest.mark.parametrize(
    ("text", "default_ttl_s", "expected_s"),
    [
        ("www A 192.0.2.2", None, 60),
        ("www A 192.0.2.2", 900, 60),
        ("www ALIAS example.net. type=A", None, 60),
        ("www 300 A 192.0.2.2", None, 300),
        ("$TTL 300\nwww A 192.0.2.2", None, 300),
        ("www A 192.0.2.2\nwww 7200 A 192.0.2.3", None, 7200),
        ("new A 192.0.2.2", None, 300),
        ("new ALIAS example.net. type=A", 900, 900),
    ],
)
async def test_line_without_a_ttl_keeps_the_existing_ttl(
    api: FakeApi, client: Client, text: str, default_ttl_s: int | None, expected_s: int
) -> None:
    store(api, zone(), zone_class(), record_set("www"))
    imported = await paste(client, f"{text}\n", default_ttl_s)
    assert [each.record.ttl for each in imported.proposal.changes] == [expected_s]
    assert imported.result.warnings == ()


async def test_line_without_a_ttl_keeps_an_automatic_ttl(api: FakeApi, client: Client) -> None:
    provider = {"name": "cloudflare.dns.appthrust.io", "version": "v1alpha1"}
    automatic = content("www") | {"provider": provider, "options": {"ttl": "Auto"}}
    del automatic["ttl"]
    store(api, zone(provider=provider), zone_class(provider=provider), record_set("www", automatic))
    (change,) = (await paste(client, "www A 192.0.2.2\n")).proposal.changes
    assert (change.record.ttl, change.record.options) == (None, {"ttl": "Auto"})


async def test_manifests_come_with_a_warning_that_they_do_not_merge(run: Run) -> None:
    assert "replace whole record sets" in await run(f"zone import - --origin {DOMAIN}", stdin="@ TXT a\n")
    assert "warning" not in await run(f"zone import - --origin {DOMAIN}", stdin="@ A 192.0.2.1\n")
