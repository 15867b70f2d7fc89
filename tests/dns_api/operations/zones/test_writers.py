"""Whose each record set in a listing is."""

import pytest

from dns_api.operations.imports.formats.master_file import read_pasted_text
from dns_api.operations.read.store import Record
from dns_api.operations.zones.writers import Origin, find_writers
from lib.kube.objects import Manifest
from lib.zonemodel.name import Fqdn
from ownership.entry import build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from tests.dns_api.operations.objects import DOMAIN, SERVED, content, record, record_set, status

WWW = "www A 192.0.2.1\n"
ENTRY = "heritage=external-dns,external-dns/owner=prod"
REGISTRY = f'TXT "{ENTRY}"\n'
DECLARED = [record(record_set("www", content("www")))]


def marker(owner: str) -> str:
    entry = build_entry(OwnerID(owner), Fqdn(f"www.{DOMAIN}"), Member(MemberType.A, "192.0.2.1"))
    return f'{entry.name}. TXT "{entry.value}"\n'


def origin_of(text: str, label: str, kind: str, records: list[Record]) -> Origin:
    source = read_pasted_text(text, DOMAIN, "listing", 60)
    return find_writers(source, records, "ours")[f"{label}.{DOMAIN}", kind].origin


@pytest.mark.parametrize(
    ("text", "label", "kind", "expected"),
    [
        (WWW, "www", "A", Origin.HAND_MADE),
        (f"{WWW}a-www {REGISTRY}", "www", "A", Origin.OTHER_WRITER),
        (f"{WWW}a-www {REGISTRY}", "a-www", "TXT", Origin.OTHER_WRITER),
        (f"{WWW}www MX 10 mail\na-www {REGISTRY}", "www", "MX", Origin.HAND_MADE),
        (f'{WWW}a-www TXT "heritage=another"\n', "www", "A", Origin.HAND_MADE),
        (WWW + marker("theirs"), "www", "A", Origin.OTHER_WRITER),
        (f"{WWW}www MX 10 mail\n{marker('theirs')}", "www", "MX", Origin.HAND_MADE),
        (WWW + marker("ours"), "www", "A", Origin.HAND_MADE),
        (WWW + marker("theirs"), "_dnsweaver.www", "TXT", Origin.BOOKKEEPING),
        ('www MX 10 mail\n_dnsweaver.www TXT "heritage=dnsweaver"\n', "www", "MX", Origin.OTHER_WRITER),
        ('_dnsweaver-catalog-0 TXT "www"\n', "_dnsweaver-catalog-0", "TXT", Origin.BOOKKEEPING),
        ('_dnsweaver-catalog-x TXT "www"\n', "_dnsweaver-catalog-x", "TXT", Origin.HAND_MADE),
        ('_dnsweaver-state TXT "damaged"\n', "_dnsweaver-state", "TXT", Origin.BOOKKEEPING),
        ('_acme-challenge.www TXT "token"\n', "_acme-challenge.www", "TXT", Origin.OTHER_WRITER),
        ("_acme-challenge.www CNAME acme.example.net.\n", "_acme-challenge.www", "CNAME", Origin.HAND_MADE),
    ],
)
def test_listing_reveals_the_writer(text: str, label: str, kind: str, expected: Origin) -> None:
    assert origin_of(text, label, kind, []) is expected


@pytest.mark.parametrize("claim", [f"a-www {REGISTRY}", marker("theirs")])
def test_declared_record_set_is_ours_although_another_writer_lists_it(claim: str) -> None:
    assert origin_of(WWW + claim, "www", "A", DECLARED) is Origin.OURS


@pytest.mark.parametrize(
    ("label", "declared_value", "state", "expected"),
    [
        pytest.param("team.a-www", ENTRY, SERVED, Origin.HAND_MADE, id="published imitation"),
        pytest.param("a-www", ENTRY, status("Programmed"), Origin.OTHER_WRITER, id="copy of a real entry"),
        pytest.param("a-www", "other", SERVED, Origin.OTHER_WRITER, id="other value beside a real entry"),
    ],
)
def test_tenant_can_neither_forge_nor_hide_a_registry_entry(
    label: str, declared_value: str, state: Manifest, expected: Origin
) -> None:
    tenants = record(record_set("team/text", content(label, declared_value, "TXT"), state=state))
    assert origin_of(f"{WWW}{label} {REGISTRY}", "www", "A", [tenants]) is expected
