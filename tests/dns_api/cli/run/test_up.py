"""Subprocess tests for `dns-api up`."""

import asyncio
import os
import re
import resource
import shlex
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import dns.asyncquery
import dns.message
import dns.rcode
import pytest
import yaml

from dns_api.standalone.up.install import query_address
from server.config import Address
from server.plane.factory import has_native
from tests.dns_api.cli.command import ROOT, TIMEOUT_S, Cli, Process, run_process, spawn, with_defaults
from tests.product.product import EXAMPLE, Product
from tests.server.client import DnsClient
from tests.support.objects import config_map, to_yaml, zone, zone_class
from tools.polling import poll_until
from tools.ports import free_port

pytestmark = pytest.mark.real_process

ANY_PORTS = ["--api", "127.0.0.1:0", "--dns", "127.0.0.1:0"]


@pytest.fixture
def environment(home: Path) -> dict[str, str]:
    return {"HOME": str(home)}


@pytest.fixture
def busy_address() -> Iterator[str]:
    """An address that another program listens on."""
    with socket.socket() as tcp, socket.socket(type=socket.SOCK_DGRAM) as udp:
        tcp.bind(("127.0.0.1", 0))
        tcp.listen()
        udp.bind(tcp.getsockname())
        yield f"127.0.0.1:{tcp.getsockname()[1]}"


@contextmanager
def running(*args: str, environment: dict[str, str]) -> Iterator[Process]:
    with spawn(
        "up", "--dns=127.0.0.1:0", *with_defaults(args, {"--api": "127.0.0.1:0"}), environment=environment
    ) as process:
        process.stdout.read_until("dns-api is up")
        yield process


def test_example_prints_a_working_dig_command(tmp_path: Path, environment: dict[str, str]) -> None:
    with running(EXAMPLE, "--data-dir", str(tmp_path / "d"), environment=environment) as process:
        line = process.stdout.read_until("dig @").strip()
        process.stdout.read_until("Stop with Ctrl-C.")
        cli = Cli({"KUBECONFIG": str(tmp_path / "d/kubeconfig")})
        cli.ok("wait", "zone,rrset")
        match = re.fullmatch(r"dig @(\S+) -p (\d+) (\S+) A", line)
        assert match is not None
        query = dns.message.make_query(match[3], "A")
        answer = asyncio.run(dns.asyncquery.udp(query, match[1], port=int(match[2]), timeout=30))
        assert answer.rcode() == dns.rcode.NOERROR
        assert sorted(item.to_text() for item in answer.answer[0]) == ["192.0.2.10", "192.0.2.11"]
        printed = subprocess.run([*shlex.split(line), "+short"], capture_output=True, text=True, check=True).stdout
        assert sorted(printed.split()) == ["192.0.2.10", "192.0.2.11"]
        process.send_signal(signal.SIGINT)
        assert process.wait() == 0
        assert process.stdout.read_all().endswith("Stopping.")
        warnings = process.stderr.read_all().splitlines()
        assert ["slower Python data plane" in line for line in warnings] == ([] if has_native() else [True]), warnings


@pytest.mark.slow
def test_hosted_example_is_served(tmp_path: Path, environment: dict[str, str]) -> None:
    args = ["--data-dir", str(tmp_path / "d"), "-f", str(ROOT / "examples/hosted")]
    with running(*args, environment=environment) as process:
        assert "15 manifests" in process.stdout.read_until("applied")
        line = process.stdout.read_until("dig @").strip()
        assert "dns-api zone list" in process.stdout.seen[-3]
        cli = Cli({"KUBECONFIG": str(tmp_path / "d/kubeconfig")})
        assert len(cli.ok("wait", "rrset").splitlines()) == 13
        match = re.fullmatch(r"dig @(\S+) -p (\d+) (\S+) (\S+)", line)
        assert match is not None
        answer = asyncio.run(
            dns.asyncquery.udp(dns.message.make_query(match[3], match[4]), match[1], port=int(match[2]), timeout=30)
        )
        assert answer.answer != []
        process.send_signal(signal.SIGTERM)
        assert process.wait() == 0


@pytest.mark.parametrize("address", ["127.0.0.1:0", "0.0.0.0:0"])
@pytest.mark.slow
def test_cli_requires_the_token_and_ca_from_the_kubeconfig(
    tmp_path: Path, address: str, environment: dict[str, str]
) -> None:
    path = tmp_path / "d/kubeconfig"
    args = ["--data-dir", str(tmp_path / "d"), "--api", address]
    with running(*args, environment=environment) as process:
        process.stdout.read_until("Stop with Ctrl-C.")
        cli = Cli({"KUBECONFIG": str(path)})
        assert "default" in cli.ok("get", "ns")
        content = yaml.safe_load(path.read_text(encoding="utf-8"))
        content["users"][0]["user"]["token"] = "wrong"
        path.write_text(yaml.safe_dump(content), encoding="utf-8")
        assert "rejected the credentials" in cli.fails("get", "ns")
        del content["clusters"][0]["cluster"]["certificate-authority-data"]
        path.write_text(yaml.safe_dump(content), encoding="utf-8")
        assert "its certificate could not be verified; check the CA, hostname and expiry" in cli.fails("get", "ns")


@pytest.mark.slow
def test_up_raises_the_open_file_limit_and_tolerates_closed_stdout(tmp_path: Path, environment: dict[str, str]) -> None:
    with_low_limit = ["sh", "-c", 'ulimit -Sn 500 && exec "$@"', "sh"]
    command = [
        *with_low_limit,
        sys.executable,
        "-m",
        "dns_api.cli.main",
        "up",
        *ANY_PORTS,
        "--data-dir",
        str(tmp_path / "d"),
    ]
    process = subprocess.Popen(
        command, cwd=ROOT, env={**os.environ, **environment}, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True
    )
    assert process.stdout is not None
    assert next(line for line in process.stdout if line.startswith("dns-api is up"))
    soft, hard = resource.prlimit(process.pid, resource.RLIMIT_NOFILE)
    assert soft == hard > 500
    process.stdout.close()
    process.terminate()
    stderr = process.communicate(timeout=TIMEOUT_S)[1]
    assert (process.returncode, stderr) == (0, "")


def test_records_survive_sigkill(tmp_path: Path, environment: dict[str, str]) -> None:
    args = ["--data-dir", str(tmp_path / "d")]
    with running(EXAMPLE, *args, environment=environment) as process:
        process.stdout.read_until("Stop with Ctrl-C.")
        Cli({"KUBECONFIG": str(tmp_path / "d/kubeconfig")}).ok("wait", "rrset")
        process.send_signal(signal.SIGKILL)
        process.wait()
    with running(*args, environment=environment) as process:
        host, port = re.findall(r"([\d.]+):(\d+)", process.stdout.read_until("  DNS "))[0]
        process.stdout.read_until("Stop with Ctrl-C.")
        query = dns.message.make_query("example.com", "A")
        answer = asyncio.run(dns.asyncquery.udp(query, host, port=int(port), timeout=30))
        assert len(answer.answer[0]) == 2


@pytest.mark.slow
def test_invalid_manifest_is_reported_and_applied_once_fixed(tmp_path: Path, environment: dict[str, str]) -> None:
    manifests = tmp_path / "m"
    manifests.mkdir()
    (manifests / "good.yaml").write_text(to_yaml(config_map("good")), encoding="utf-8")
    broken = manifests / "broken.yaml"
    broken.write_text("a: [1, 2\n", encoding="utf-8")
    with running("--data-dir", str(tmp_path / "d"), "-f", str(manifests), environment=environment) as process:
        message = process.stdout.read_until("not applied")
        assert f"not applied {broken} (document 1): invalid YAML: line 2" in message
        assert "fix and save the file" in process.stdout.read_until("fix and save")
        cli = Cli({"KUBECONFIG": str(tmp_path / "d/kubeconfig")})
        assert cli.ok("get", "cm", "-o", "name") == "configmap/good\n"
        broken.write_text(to_yaml(config_map("fixed")), encoding="utf-8")
        process.stdout.read_until("applied     1 manifest")
        assert "configmap/fixed" in cli.ok("get", "cm", "-o", "name")


@pytest.mark.slow
def test_edited_manifest_that_takes_a_grant_away_is_reported(tmp_path: Path, environment: dict[str, str]) -> None:
    file, shared = tmp_path / "zone.yaml", zone("example.test")
    shared["spec"]["allowedRecordSets"] = [{"namespaces": {"from": "All"}}]
    file.write_text(to_yaml(zone_class(), shared), encoding="utf-8")
    with running("--data-dir", str(tmp_path / "d"), "-f", str(file), environment=environment) as process:
        process.stdout.read_until("Stop with Ctrl-C.")
        cli = Cli({"KUBECONFIG": str(tmp_path / "d/kubeconfig")})
        assert "is managed by" in cli.fails("zone", "grant", "example.test", "shop", "shop")
        file.write_text(to_yaml(zone_class(), zone("example.test")), encoding="utf-8")
        assert "away from all namespaces: any hostname" in process.stdout.read_until("takes a grant")


@pytest.mark.parametrize("option", ["--api", "--dns", "--http"])
@pytest.mark.slow
def test_port_in_use_is_reported(tmp_path: Path, environment: dict[str, str], busy_address: str, option: str) -> None:
    args = with_defaults(
        [option, busy_address, "--dns=127.0.0.1:0"], {"--api": "127.0.0.1:0", "--data-dir": str(tmp_path / "d")}
    )
    result = run_process("up", *args, environment=environment)
    assert result.code == 1
    assert result.stderr.startswith("error: ")
    assert busy_address in result.stderr
    assert "in use" in result.stderr
    assert option in result.stderr
    assert "Traceback" not in result.stderr
    assert not (tmp_path / "d/kubeconfig").exists()


@pytest.mark.parametrize(("option", "variable"), [("--api", "API"), ("--dns", "DNS")])
@pytest.mark.slow
def test_port_in_use_names_the_variable_of_make_run(
    tmp_path: Path, environment: dict[str, str], busy_address: str, option: str, variable: str
) -> None:
    defaults = {"--api": "127.0.0.1:0", "--dns": "127.0.0.1:0", "--data-dir": str(tmp_path / "d")}
    args = with_defaults([option, busy_address, "--example", str(ROOT / "examples/hosted")], defaults)
    result = run_process("up", *args, environment=environment)
    assert result.code == 1
    assert f"make run {variable}=" in result.stderr
    assert option not in result.stderr


@pytest.mark.slow
def test_invalid_tsig_key_file_is_reported(tmp_path: Path, environment: dict[str, str]) -> None:
    (tmp_path / "keys").write_text("nothing\n", encoding="utf-8")
    args = ["--data-dir", str(tmp_path / "d"), "--tsig-keys", str(tmp_path / "keys")]
    result = run_process("up", *ANY_PORTS, *args, environment=environment)
    assert result.code == 1
    assert result.stderr.splitlines()[-1].startswith(f"error: {tmp_path / 'keys'}: key 1 has invalid syntax; expected ")


def test_locked_data_dir_is_reported(up: Product, environment: dict[str, str]) -> None:
    result = run_process("up", *ANY_PORTS, "--data-dir", str(up.kubeconfig.parent), environment=environment)
    assert result.code == 1
    assert f"is in use by process {up.pid}; stop it or choose another --data-dir" in result.stderr


@pytest.mark.parametrize("place", ["/proc/dns-api", "x" * 300])
def test_unwritable_data_dir_is_reported(tmp_path: Path, environment: dict[str, str], place: str) -> None:
    result = run_process("up", *ANY_PORTS, "--data-dir", str(tmp_path / place), environment=environment)
    assert result.code == 1
    assert result.stderr.startswith("error: data directory ")
    assert "choose a writable directory with --data-dir" in result.stderr


@pytest.mark.parametrize(
    ("args", "error"),
    [
        (
            ["--api", "nowhere"],
            "Invalid value for --api: must be HOST:PORT, such as 127.0.0.1:1053 or [::1]:1053, got 'nowhere'",
        ),
        (["--dns", "::1:53"], "Invalid value for --dns: must be HOST:PORT"),
        (["--http", "127.0.0.1:70000"], "Invalid value for --http: must be HOST:PORT"),
        (["--log-level", "loud"], "'loud' is not one of 'debug', 'info', 'warning', 'error'"),
        (["-f", "/nowhere/at/all"], "Invalid value for -f: /nowhere/at/all: no such file or directory"),
        (["--data-dir", str(ROOT / "README.md")], "README.md is not a directory"),
    ],
)
def test_invalid_flags_are_usage_errors(home: Path, args: list[str], error: str) -> None:
    assert error in Cli({"HOME": str(home)}).fails("up", *args, code=2)


def first_answer(address: str, name: str, kind: str, rdclass: str = "IN") -> str:
    host, _, port = address.rpartition(":")
    return str(DnsClient(host, int(port)).query(name, kind, rdclass=rdclass).answer[0][0])


@pytest.mark.slow
def test_up_applies_server_options(tmp_path: Path, environment: dict[str, str]) -> None:
    with running("--data-dir", str(tmp_path / "d"), "--chaos-version", "custom", environment=environment) as process:
        address = process.stdout.read_until("(UDP and TCP)").split()[1]
        assert first_answer(address, "version.bind", "TXT", rdclass="CH") == '"custom"'


def test_sighup_reloads_zone_files(tmp_path: Path, environment: dict[str, str]) -> None:
    path = tmp_path / "zone"
    template = "$ORIGIN file.test.\n$TTL 60\n@ SOA ns admin {0} 2 3 4 5\n@ NS ns\nns A 192.0.2.{0}\n"
    path.write_text(template.format(1))
    with running("--data-dir", str(tmp_path / "d"), "--zonefile", str(path), environment=environment) as process:
        address = process.stdout.read_until("(UDP and TCP)").split()[1]
        assert first_answer(address, "ns.file.test", "A") == "192.0.2.1"
        path.write_text(template.format(2))
        process.send_signal(signal.SIGHUP)
        poll_until(lambda: first_answer(address, "ns.file.test", "A") == "192.0.2.2", "the reloaded record")
        process.send_signal(signal.SIGTERM)
        assert process.wait() == 0


@pytest.mark.slow
def test_health_checks_pass_on_a_wildcard_address(tmp_path: Path, environment: dict[str, str]) -> None:
    args = ["up", "--api", "127.0.0.1:0", "--dns", f":{free_port()}", "--data-dir", str(tmp_path / "d")]
    with spawn(*args, environment=environment) as process:
        assert "dig @127.0.0.1 " in process.stdout.read_until("dig @")
        cli = Cli({"KUBECONFIG": str(tmp_path / "d/kubeconfig")})
        cli.ok("zone", "create", "home.test")
        cli.ok("record", "add", "www.home.test", "A", "192.0.2.10")
        cli.ok("verify", "home.test")
        cli.ok("doctor")


@pytest.mark.parametrize(
    ("listen", "api_url", "expected"),
    [
        ("192.0.2.53", "https://127.0.0.1:6553", "192.0.2.53"),
        ("0.0.0.0", "https://127.0.0.1:6553", "127.0.0.1"),
        ("0.0.0.0", "https://[::1]:6553", "127.0.0.1"),
        ("::", "https://127.0.0.1:6553", "::1"),
    ],
)
def test_wildcard_is_replaced_with_an_address_that_answers(listen: str, api_url: str, expected: str) -> None:
    assert query_address(Address(listen, 53), api_url) == Address(expected, 53)
