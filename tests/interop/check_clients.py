"""The recipes for DHCP, routers and Terraform, with the real clients, after a move from BIND."""

import json
import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.interop.kea import run_kea
from tests.interop.recipes import DHCP, DHCP_SETTINGS, GUIDE, dig, wait_until_registered
from tests.readme.shell import Shell, code_blocks, read_page, read_section
from tests.readme.tutorials import run_bind, run_up
from tools.certificates import CertificateAuthority, KeyPairFiles
from tools.conda_tools import PREFIX
from tools.polling import poll_until
from tools.ports import free_port
from tools.process import ROOT

ROUTER = read_section(GUIDE, "Routers")
TERRAFORM = read_section(GUIDE, "Terraform and OpenTofu")
IMPORTED_LEASES = {"laptop": "192.0.2.101", "phone": "192.0.2.102"}
MOVED_LEASES = {"laptop": "192.0.2.103", "tablet": "192.0.2.102"}
"""The laptop moves to another address, and a new client gets the one that the phone had."""
BURST_OF_LEASES = {f"host{number}": f"192.0.2.{110 + number}" for number in range(10)}
FORWARD, REVERSE = "example.org", "2.0.192.in-addr.arpa"
TOFU_PACKAGES = ("opentofu==1.11.5", "terraform-provider-dns==3.5.0")


@pytest.fixture(scope="module")
def dyndns_port() -> int:
    return free_port()


@pytest.fixture(scope="module")
def shell(tmp_path_factory: pytest.TempPathFactory, dyndns_port: int) -> Iterator[Shell]:
    """An installation with the zones of a BIND server that Kea and nsupdate have changed."""
    folder, authority = tmp_path_factory.mktemp("clients"), CertificateAuthority()
    pair = KeyPairFiles(folder)
    authority.write(pair, 2, "127.0.0.1")
    (folder / "ca.pem").write_bytes(authority.pem)
    dyndns = (
        f"--dyndns=127.0.0.1:{dyndns_port}",
        f"--dyndns-certificate={pair.certificate}",
        f"--dyndns-key={pair.key}",
    )
    with run_up(folder, *dyndns) as (shell, _):
        move_from_bind(shell)
        yield shell


def move_from_bind(shell: Shell) -> None:
    folder, port = shell.folder, free_port()
    (folder / FORWARD).write_text(read_page("examples/zonefile/example.org.zone"))
    (folder / REVERSE).write_text("@ 60 SOA ns1.example.org. root 1 7200 900 1209600 60\n@ 60 NS ns1.example.org.\n")
    rules = "allow-update { 127.0.0.1; }; allow-transfer { 127.0.0.1; };"
    zones = "".join(
        f'zone "{zone}" {{ type primary; file "{folder / zone}"; {rules} }};' for zone in (FORWARD, REVERSE)
    )

    def domain(zone: str) -> dict[str, Any]:
        return {"ddns-domains": [{"name": f"{zone}.", "dns-servers": [{"ip-address": "127.0.0.1", "port": port}]}]}

    ddns = {
        "DhcpDdns": {"forward-ddns": domain(FORWARD), "reverse-ddns": domain(REVERSE), "dns-server-timeout": 10_000}
    }
    command = re.findall(r"\$ (dns-api zone import .*)", read_page("docs/guides/migrate-from-bind.md"))[0]
    with run_bind(folder / "bind", port, zones), run_kea(folder / "old-kea", ddns, DHCP_SETTINGS) as kea:
        kea.request_leases(IMPORTED_LEASES)
        shell.ok("nsupdate", f"server 127.0.0.1 {port}\nupdate add home.example.org 60 A 203.0.113.1\nsend\n")
        for zone in (FORWARD, REVERSE):
            shell.ok(f"dig +noall +answer +onesoa @127.0.0.1 -p {port} {zone} AXFR > moved.zone")
            adapted = re.sub(r"examples/\S+", f"moved.zone --origin {zone}", command)
            shell.ok(adapted.replace("example-org", zone.replace(".", "-")))
            shell.ok(f"dns-api verify {zone} --server 127.0.0.1:{port}")


def stored_versions(shell: Shell) -> str:
    kinds = "recordsets,updatekeys,hostedzones"
    return shell.ok(f"kubectl get {kinds} -o jsonpath='{{.items[*].metadata.generation}} {{..recentUpdates}}'")


def run_ddclient(shell: Shell, config: str, address: str) -> str:
    """Run ddclient without a cache, so that it always sends the address."""
    config = re.sub("use=if.*", f"use=ip, ip={address}", config).replace("1053", str(shell.dns_port))
    (shell.folder / "ddclient.conf").write_text(f"ssl_ca_file=ca.pem\n{config}")
    (shell.folder / "ddclient.conf").chmod(0o600)
    return shell.ok("rm -f ddclient.cache; ddclient -foreground -daemon 0 -file ddclient.conf -cache ddclient.cache")


def run_inadyn(shell: Shell, config: str, address: str) -> str:
    config = config.replace("}", f'  checkip-command = "echo {address}"\n}}')
    settings = 'allow-ipv6 = true\nverify-address = false\nca-trust-file = "ca.pem"\n'
    (shell.folder / "inadyn.conf").write_text(settings + config)
    return shell.ok("/usr/sbin/inadyn --once --force --foreground -l debug --no-pidfile --cache-dir=. -f inadyn.conf")


def test_ddclient_changes_an_imported_record_with_nsupdate(shell: Shell) -> None:
    shell.ok(code_blocks(ROUTER, "sh")[0])
    assert "SUCCESS" in run_ddclient(shell, code_blocks(ROUTER, "ini")[1], "203.0.113.2")
    assert dig(shell, "home.example.org A") == ["203.0.113.2"]


def test_ddclient_and_inadyn_use_dyndns2(shell: Shell, dyndns_port: int) -> None:
    shell.follow(ROUTER)
    password = shell.ok("dns-api key show router -o dyndns").split()[-1]
    shell.ok("dns-api wait updatekey/router --for=condition=Accepted")
    page = ROUTER.replace("dyn.example.org:8443", f"127.0.0.1:{dyndns_port}").replace("PASSWORD", password)
    clients = ((run_ddclient, code_blocks(page, "ini")[0]), (run_inadyn, code_blocks(page, "nginx")[0]))
    for number, (run, config) in enumerate(clients, start=10):
        addresses = {"A": f"203.0.113.{number}", "AAAA": f"2001:db8::{number}"}
        for address in addresses.values():
            assert "good" in run(shell, config, address)
            before = stored_versions(shell)
            assert "nochg" in run(shell, config, address)
            assert stored_versions(shell) == before
        assert {kind: dig(shell, f"home.example.org {kind}")[0] for kind in addresses} == addresses


@pytest.fixture
def own_shell(tmp_path: Path) -> Iterator[Shell]:
    """An installation like that of `shell`, without the keys and leases of an earlier test."""
    with run_up(tmp_path) as (shell, _):
        move_from_bind(shell)
        yield shell


def create_kea_keys(shell: Shell) -> dict[str, Any]:
    """Follow the guide, and return the configuration that it prints for kea-dhcp-ddns."""
    shell.ok(code_blocks(DHCP, "sh")[0])
    shell.ok("dns-api wait updatekey/dhcp updatekey/dhcp-reverse --for=condition=Accepted")
    ddns: dict[str, Any] = json.loads((shell.folder / "kea-dhcp-ddns.conf").read_text())
    return ddns


def test_kea_changes_imported_leases_and_registers_a_burst(own_shell: Shell) -> None:
    with run_kea(own_shell.folder / "kea", create_kea_keys(own_shell), DHCP_SETTINGS) as kea:
        for leases in (MOVED_LEASES, BURST_OF_LEASES):
            kea.request_leases(leases)
            wait_until_registered(own_shell, leases)
    own_shell.ok(code_blocks(DHCP, "sh")[1])


def test_default_timeout_of_kea_gives_no_name_the_address_of_another_client(own_shell: Shell) -> None:
    """After 100 ms, Kea repeats an update or gives up on it. Records can then be missing or out of date."""
    shell = own_shell
    ddns = create_kea_keys(shell)
    del ddns["DhcpDdns"]["dns-server-timeout"]
    with run_kea(shell.folder / "kea", ddns, DHCP_SETTINGS) as kea:
        kea.request_leases(MOVED_LEASES)
        kea.request_leases(BURST_OF_LEASES)
        # The first update of a new name is applied even if Kea does not wait for the response.
        poll_until(lambda: dig(shell, "host0.lan.example.org A"), "a name of the burst")
        kea.request_leases({"laptop": "192.0.2.150", "host0": "192.0.2.151"}, from_other_clients=True)
        # The updates of a zone are applied in order, so none of the earlier ones is left after this one.
        kea.request_leases({"last": "192.0.2.152"})
        poll_until(lambda: dig(shell, "last.lan.example.org A") == ["192.0.2.152"], "the last update")
    shell.ok("kubectl wait recordsets --all --for=condition=Programmed")

    current_leases = IMPORTED_LEASES | MOVED_LEASES | BURST_OF_LEASES
    for name, address in current_leases.items():
        own_addresses = {address, IMPORTED_LEASES.get(name)}
        assert set(dig(shell, f"{name}.lan.example.org A")) <= own_addresses, name


def install_tofu() -> Path:
    """Install OpenTofu and the provider from conda-forge. The installer can abort at exit, so it gets its own process."""
    prefix = PREFIX / "opentofu"
    script = f"import os, tools.conda_tools as c; c.download_or_exit({TOFU_PACKAGES}, c.PREFIX / 'opentofu', ''); os._exit(0)"
    subprocess.run([sys.executable, "-c", script], cwd=ROOT, check=True)
    return prefix


def test_opentofu_changes_an_imported_record_and_plans_nothing_afterwards(shell: Shell) -> None:
    prefix = install_tofu()
    # The package has the directory layout of Terraform's registry, which is not OpenTofu's default.
    config = code_blocks(TERRAFORM, "hcl")[0].replace('"hashicorp/dns"', '"registry.terraform.io/hashicorp/dns"')
    (shell.folder / "main.tf").write_text(config)
    shell.ok(code_blocks(TERRAFORM, "sh")[0])
    tofu = f". ./terraform.env; {prefix}/bin/tofu"
    shell.ok(f"{tofu} init -plugin-dir={prefix}/plugins")
    assert "1 imported, 1 added, 1 changed" in shell.ok(f"{tofu} apply -auto-approve -no-color")
    assert dig(shell, "www.example.org CNAME lists.example.org MX") == ["Shop.Example.NET.", "10 ASPMX.L.EXAMPLE.NET."]
    shell.ok(f"{tofu} plan -detailed-exitcode")
    # A target in the zone itself could be compressed into the case of the question.
    (shell.folder / "main.tf").write_text(config.replace("Shop.Example.NET.", "Home.Example.ORG."))
    shell.ok(f"{tofu} apply -auto-approve")
    shell.ok(f"{tofu} plan -detailed-exitcode")
    shell.ok(f"{tofu} destroy -auto-approve")
    assert dig(shell, "www.example.org CNAME lists.example.org MX") == []
