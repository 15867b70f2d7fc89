"""Zones survive import, apply and zone transfer."""

import json
import secrets
from contextlib import suppress
from pathlib import Path

import dns.zone
import pytest
from hypothesis import HealthCheck, Phase, given, settings
from hypothesis import strategies as st

from dns_api.operations.imports.zone_transfer import TransferError, resolve_server, transfer_zone
from tests.dns_api.cli.command import documents, run_import
from tests.dns_api.standalone.kubectl.command import Command
from tests.effort import effort
from tests.product.product import Up
from tests.support.data import DATA
from tools.polling import poll_until

pytestmark = pytest.mark.real_process

LABELS = st.text("ab0_", min_size=1, max_size=4)
STRINGS = st.binary(max_size=20).map(lambda data: '"' + "".join(f"\\{octet:03}" for octet in data) + '"')
TTLS = st.integers(1, 2**31 - 1)
RECORDS = st.one_of(
    st.ip_addresses(v=4).map("A {}".format),
    st.lists(STRINGS, min_size=1, max_size=3).map(" ".join).map("TXT {}".format),
    st.builds("{} {}.test.".format, st.sampled_from(["CNAME", "NS", "PTR", "DNAME", "MX 1", "SRV 1 2 3"]), LABELS),
    st.integers(1, 65535).map("HTTPS 1 . port={}".format),
    STRINGS.map("CAA 0 issue {}".format),
    st.binary(max_size=8).map(lambda data: f"TYPE65280 \\# {len(data)} {data.hex()}"),
)


def split_serial(text: str) -> tuple[int, set[object]]:
    zone = dns.zone.from_text(text, relativize=False)
    return zone.get_soa().serial, {
        (name, ttl, rdata.replace(serial=0) if rdata == zone.get_soa() else rdata)
        for name, ttl, rdata in zone.iterate_rdatas()
    }


def assert_survives(product: Up, kubectl: Command, path: Path) -> None:
    domain, address = path.stem, f"127.0.0.1:{product.dns.port}"
    flags = ("--strict", "--with-zone-class", "--zone-class", domain, "-n", str(kubectl.namespace))
    apply = (*flags, "--apply", "--timeout", "30s", "--kubeconfig", product.kubeconfig)
    applied = run_import(path, *apply)
    assert applied.code == 0, applied
    assert " matched, 0 failed" in applied.stdout
    patch = {"spec": {"parameters": {"transfer": {"allow": ["127.0.0.1"]}}}}
    kubectl.ok("patch", "zoneclass", domain, "--type=merge", "-p", json.dumps(patch))

    def transfer() -> str:
        with suppress(TransferError):
            return transfer_zone(domain, resolve_server(address), None, 5)
        return ""

    poll_until(lambda: bool(transfer()), "a zone transfer", 20)
    (old_serial, expected), (serial, served) = split_serial(path.read_text()), split_serial(transfer())
    assert served == expected
    assert 0 < (serial - old_serial) % 2**32 < 2**31
    axfr = ("--axfr", address, "--origin", domain)
    assert sorted(map(str, documents(run_import(*axfr, *flags))[1:])) == sorted(
        map(str, documents(run_import(path, *flags))[1:])
    )
    repeated = run_import(*axfr, *apply, "--prune")
    assert repeated.code == 0, repeated
    assert "Plan: 0 to create, 0 to change, 0 to delete" in repeated.stdout
    assert split_serial(transfer()) == (serial, expected)


@pytest.mark.parametrize("domain", ["office.example", "2.0.192.in-addr.arpa"])
@pytest.mark.slow
@pytest.mark.cluster
def test_migration_zone_is_served_unchanged(product: Up, kubectl: Command, domain: str) -> None:
    assert_survives(product, kubectl, DATA / "migration" / f"{domain}.zone")


@pytest.mark.slow
@pytest.mark.cluster
@settings(
    max_examples=effort(3, full=50), deadline=None, phases=[Phase.generate], suppress_health_check=list(HealthCheck)
)
@given(
    serial=st.sampled_from([3_000_000_000, 1, 2**32 - 1]),
    ns_ttl=TTLS,
    records=st.dictionaries(LABELS, st.tuples(TTLS, RECORDS), min_size=8, max_size=16),
)
def test_generated_zone_is_served_unchanged(
    product: Up, kubectl: Command, tmp_path: Path, serial: int, ns_ttl: int, records: dict[str, tuple[int, str]]
) -> None:
    path = tmp_path / f"z{secrets.token_hex(4)}.test.zone"
    head = f"$ORIGIN {path.stem}.\n@ 900 SOA ns.test. admin {serial} 7200 900 86400 60\n@ {ns_ttl} NS ns.test.\n"
    path.write_text(head + "".join(f"{name} {ttl} {data}\n" for name, (ttl, data) in records.items()))
    assert_survives(product, kubectl, path)


@pytest.mark.slow
@pytest.mark.cluster
def test_zone_with_nul_octets_is_served_unchanged(product: Up, kubectl: Command, tmp_path: Path) -> None:
    path = tmp_path / f"z{secrets.token_hex(4)}.test.zone"
    lines = [
        f"$ORIGIN {path.stem}.",
        "@ 900 SOA ns.test. admin 1 7200 900 86400 60",
        "@ 900 NS ns.test.",
        r'caa 60 CAA 0 issue "a\000b"',
        r'txt 60 TXT "a\000b"',
        r'naptr 60 NAPTR 1 1 "u" "a\000b" "" .',
        r'https 60 HTTPS 1 . key65000="a\000b"',
    ]
    path.write_text("\n".join(lines) + "\n")
    assert_survives(product, kubectl, path)
