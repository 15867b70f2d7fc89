"""Follow the move from BIND into a cluster, with a real BIND. `dns-api up` runs the objects that the chart renders."""

from pathlib import Path

import pytest

from tests.readme.shell import Shell, code_blocks, read_page
from tests.readme.tutorials import run_bind, run_up
from tools.chart import CHART, NAMESPACE
from tools.polling import poll_until
from tools.ports import free_port

pytestmark = [pytest.mark.slow, pytest.mark.real_process]

PAGE = read_page("docs/guides/migrate-from-bind.md")
BIND, CLUSTER = "198.51.100.53", "192.0.2.53"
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


def test_zones_move_and_an_ingress_takes_an_imported_name(tmp_path: Path) -> None:
    _, copy, check, hand_over, convert, go_back = code_blocks(PAGE, "sh")
    port = free_port()
    (values,) = code_blocks(PAGE, "yaml")
    values = values.replace(f"allow: [{BIND}], notify: [{BIND}]", f"allow: [127.0.0.1], notify: ['127.0.0.1:{port}']")
    values = values.replace("    transfer:", "    allowedPrimaries: [127.0.0.1]\n    transfer:")

    with run_up(tmp_path) as (shell, _):

        def run(commands: str) -> str:
            commands = commands.replace(f"@{CLUSTER}", "@127.0.0.1 -p 1053").replace(CLUSTER, "127.0.0.1:1053")
            return shell.ok(commands.replace(BIND, f"127.0.0.1:{port}"))

        def ask(question: str, server_port: int = 1053) -> str:
            return shell.ok(f"dig +short +tries=1 +time=1 @127.0.0.1 -p {server_port} {question} || true").strip()

        install(shell, values)
        primaries = declare_primaries(tmp_path, "example.com", "example.org", "example.net")
        with run_bind(tmp_path / "primary", port, primaries):
            run(copy)
            run(convert)
        for domain in ("example.com", "example.org", "example.net"):
            assert ask(f"{domain} MX") == f"10 mail.{domain}."
        assert ask("ns3.example.com") == CLUSTER

        values = values.replace("    transfer:", "    soa: {minSerial: 2026010200}\n    transfer:")
        install(shell, values.replace("allowedRecordSets: []", "allowedRecordSets: [{namespaces: {from: All}}]"))
        poll_until(lambda: int(ask("example.com SOA").split()[2]) >= 2026010200, "the higher serial")

        secondary = code_blocks(PAGE, "text")[0].replace(CLUSTER, f"127.0.0.1 port {shell.dns_port}")
        with run_bind(tmp_path / "secondary", port, secondary):
            add, verify = check.splitlines()
            run(add)
            poll_until(lambda: ask("moved.example.com TXT", port) == '"yes"', "the transfer")
            run(verify)

        shell.ok("kubectl create namespace shop")
        target = "--annotation=external-dns.kubernetes.io/target=192.0.2.81"
        shell.ok(f"kubectl -n shop create ingress web --rule=shop.example.com/=web:80 {target}")
        poll_until(lambda: "RecordSetConflict" in shell.ok("kubectl -n shop get ers -o json"), "the wait")
        assert ask("shop.example.com") == "192.0.2.80"
        run(hand_over)
        assert ask("shop.example.com") == "192.0.2.81"

        run(go_back)
        assert "moved.example.com." in (tmp_path / "example.com.zone").read_text()
