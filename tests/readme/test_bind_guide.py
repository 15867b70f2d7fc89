"""Follow the move from BIND with a real BIND. For a cluster, `dns-api up` runs the objects that the chart renders."""

from pathlib import Path

import pytest

from tests.readme.shell import Shell, code_blocks, read_page
from tests.readme.tutorials import run_bind, run_up
from tools.chart import CHART, NAMESPACE
from tools.polling import poll_until
from tools.ports import free_port
from tools.process import ROOT

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

PAGE = read_page("docs/guides/migrate-from-bind.md")
BIND, DNS_API = "198.51.100.53", "192.0.2.53"
_, COPY, CHECK, HAND_OVER, CONVERT, GO_BACK = code_blocks(PAGE, "sh")
ZONE_FILE = f"""\
$TTL 300
@ SOA ns1.example.com. hostmaster.example.com. 2026010100 3600 600 1209600 300
@ NS ns1.example.com.
@ MX 10 mail
ns1 A {BIND}
mail A 192.0.2.25
shop A 192.0.2.80
"""


def declare_primaries(folder: Path, *domains: str) -> str:
    (folder / "zone").write_text(ZONE_FILE)
    return "".join(f'zone "{each}" {{ type primary; file "{folder}/zone"; }};\n' for each in domains)


def install(shell: Shell, values: str) -> None:
    options = f"-n {NAMESPACE} -f '{CHART}/values-hosted.yaml' -f - --show-only templates/zones/zones.yaml"
    shell.ok("kubectl apply --server-side -f -", shell.ok(f"helm template dns-api '{CHART}' {options}", values))
    shell.ok(f"dns-api wait zones -n {NAMESPACE}")


def localize(commands: str, bind_port: int) -> str:
    """Replace the guide's addresses with those of the test's servers."""
    commands = commands.replace(f"@{DNS_API}", "@127.0.0.1 -p 1053").replace(DNS_API, "127.0.0.1:1053")
    commands = commands.replace(f"--allow-transfer {BIND}", "--allow-transfer 127.0.0.1")
    return commands.replace(BIND, f"127.0.0.1:{bind_port}")


def query(shell: Shell, question: str, port: int = 1053) -> str:
    return shell.ok(f"dig +short +tries=1 +time=1 @127.0.0.1 -p {port} {question} || true").strip()


def make_bind_a_secondary(shell: Shell, port: int, options: str = "") -> None:
    (secondary,) = code_blocks(PAGE, "text")
    add, verify = localize(CHECK, port).splitlines()
    with run_bind(shell.folder / "secondary", port, secondary.replace(DNS_API, f"127.0.0.1 port {shell.dns_port}")):
        shell.ok(f"{add} {options}")
        poll_until(lambda: query(shell, "moved.example.org TXT", port) == '"yes"', "the transfer")
        shell.ok(verify)


def go_back(shell: Shell, port: int) -> None:
    shell.ok(localize(GO_BACK, port))
    assert "moved.example.org." in (shell.folder / "example.org.zone").read_text()


def test_zone_moves_to_one_machine(tmp_path: Path) -> None:
    port = free_port()
    primary = f'zone "example.org" {{ type primary; file "{ROOT}/examples/zonefile/example.org.zone"; }};\n'
    with run_up(tmp_path) as (shell, _):
        with run_bind(tmp_path / "primary", port, primary):
            shell.follow(localize(PAGE, port))
        make_bind_a_secondary(shell, port)
        go_back(shell, port)


def test_zones_move_into_a_cluster_and_an_ingress_takes_an_imported_name(tmp_path: Path) -> None:
    port = free_port()
    (values,) = code_blocks(PAGE, "yaml")
    values = values.replace(f"allow: [{BIND}], notify: [{BIND}]", f"allow: [127.0.0.1], notify: ['127.0.0.1:{port}']")
    values = values.replace("    transfer:", "    allowedPrimaries: [127.0.0.1]\n    transfer:")

    with run_up(tmp_path) as (shell, _):
        install(shell, values)
        primaries = declare_primaries(tmp_path, "example.com", "example.org", "example.net")
        with run_bind(tmp_path / "primary", port, primaries):
            shell.ok(localize(COPY, port))
            shell.ok(localize(CONVERT, port))
        for domain in ("example.com", "example.org", "example.net"):
            assert query(shell, f"{domain} MX") == f"10 mail.{domain}."
        assert query(shell, "ns3.example.com") == DNS_API

        values = values.replace("    transfer:", "    soa: {minSerial: 2026010200}\n    transfer:")
        install(shell, values.replace("allowedRecordSets: []", "allowedRecordSets: [{namespaces: {from: All}}]"))
        poll_until(lambda: int(query(shell, "example.com SOA").split()[2]) >= 2026010200, "the higher serial")

        make_bind_a_secondary(shell, port, f"-n {NAMESPACE}")

        shell.ok("kubectl create namespace shop")
        target = "--annotation=external-dns.kubernetes.io/target=192.0.2.81"
        shell.ok(f"kubectl -n shop create ingress web --rule=shop.example.com/=web:80 {target}")
        poll_until(lambda: "RecordSetConflict" in shell.ok("kubectl -n shop get ers -o json"), "the wait")
        assert query(shell, "shop.example.com") == "192.0.2.80"
        shell.ok(HAND_OVER)
        assert query(shell, "shop.example.com") == "192.0.2.81"

        go_back(shell, port)
