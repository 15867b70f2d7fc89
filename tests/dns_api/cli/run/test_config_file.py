"""The configuration file of `dns-api up`, its reload, and what is said about features that are off."""

import signal
from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest
import yaml

from controllers.api.switches import DYNDNS, HEALTH_CHECK_LIMIT, HEALTH_CHECKS, provider_switch, source_switch
from controllers.apps.registry import SOURCES
from controllers.registry import REGISTRATIONS
from dns_api.cli.run.config_file import settings_of
from dns_api.operations.read.switches import find_off_in_chart
from tests.dns_api.cli.command import ROOT, Cli, load_command
from tests.product.run import Products
from tests.simulator.up import SimulatedUp
from tests.support.objects import manifest, to_yaml
from tools.polling import poll_until

CHECKED = ("record", "set", "www.home.example", "A", "10.0.0.71", "--health-check", "tcp://:8080", "--backup=10.0.0.73")


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("rate_limit = 5", "rate_limit: unknown setting; did you mean rate-limit?"),
        ("no-hosted = true", "write hosted = false"),
        ("check = true", "check: unknown setting"),
        ("[limits]\nrate-limit = 5", "limits: the file has no sections"),
        ("dns = 192.0.2.53:53", "line 1"),
        ("prune = true\nprune = false", "write each setting once"),
        ('route53 = "no"', "route53: must be true or false"),
        ("console = false", "console: must be quoted text"),
        ('api = ["127.0.0.1:1"]', "api: must be a single value"),
        ("rate-limit-exempt = []", "remove the setting"),
        ("udp-payload = 100", "udp-payload: must be at least 512"),
        ("rate-limit = 1.5", "rate-limit: must be an integer"),
        ("endpoint-max-hostnames = 0", "endpoint-max-hostnames: must be at least 1"),
        ('log-level = "loud"', "log-level: "),
        ('dns = "53"', "dns: must be HOST:PORT"),
        ('health-check-networks = ["lan"]', 'health-check-networks: "lan" must be an address'),
        ('filename = "/absent"', "filename: /absent: no such file"),
        ('dyndns = ":8443"', "dyndns: requires all of"),
        ('dyndns = "192.0.2.1:8081"', "except on a loopback address"),
        ('data-dir = "/elsewhere"', "data-dir: a file in the data directory cannot move it"),
    ],
)
def test_bad_setting_names_the_file_the_key_and_the_fix(tmp_path: Path, text: str, expected: str) -> None:
    (tmp_path / "config.toml").write_text(text)
    error = Cli({}).fails("up", "--check", "--data-dir", str(tmp_path), code=2)
    assert f"{tmp_path}/config.toml: " in error
    assert expected in error


def test_flag_overrides_the_file_with_a_warning(tmp_path: Path) -> None:
    file = tmp_path / "up.toml"
    assert "No such file" in Cli({}).fails("up", "--check", "--config", str(file), code=2)
    file.write_text(f'udp-payload = 100\ndata-dir = "{tmp_path}/data"')
    result = Cli({}).run("up", "--check", "--config", str(file), "--udp-payload=1400")
    assert (result.code, "udp-payload is ignored" in result.stderr) == (0, True)
    assert not (tmp_path / "data").exists()
    assert str(file) not in Cli({}).fails("up", "--check", "--config", str(file), "--udp-payload=1", code=2)


@pytest.mark.parametrize("flag", ["--data-dir={}", "--config={}/config.toml"])
@pytest.mark.parametrize(("mode", "members", "code"), [(0o666, [], 2), (0o664, ["guest"], 2), (0o664, [], 0)])
def test_file_that_others_can_write_is_refused(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, flag: str, mode: int, members: list[str], code: int
) -> None:
    monkeypatch.setattr("pwd.getpwuid", lambda _: Mock(pw_name="owner"))  # In a container, the user can have no name.
    monkeypatch.setattr("grp.getgrgid", lambda _: Mock(gr_name="owner", gr_mem=members))
    (tmp_path / "config.toml").touch()
    (tmp_path / "config.toml").chmod(mode)
    result = Cli({}).run("up", "--check", flag.format(tmp_path))
    assert (result.code, "chmod go-w" in result.stderr) == (code, bool(code))


def test_help_fits_on_one_screen() -> None:
    lines = Cli({}).ok("up", "--help").splitlines()
    assert {"--route53", "--cloudflare"} <= set(" ".join(lines).split())
    assert len(lines) <= 24
    assert max(map(len, lines)) <= 80


def test_each_switch_names_a_real_option_and_chart_value() -> None:
    keys = settings_of(load_command("up").commands["up"])
    chart = yaml.safe_load((ROOT / "helm/values.yaml").read_text())
    switches = [HEALTH_CHECKS, HEALTH_CHECK_LIMIT, DYNDNS, *(source_switch(each.name) for each in SOURCES)]
    for switch in (*switches, *(provider_switch(each.name) for each in REGISTRATIONS)):
        assert (switch.key in keys) == (switch != source_switch("node")), "the API server of `up` has no Nodes"
        value = chart
        for step in switch.chart_value.split("."):
            value = value[step]


def test_chart_switches_come_from_its_deployments() -> None:
    arguments = ["--rfc2136-controller-enabled=false", "--hosted-controller-enabled=true", "--x-source-enabled=false"]
    manager = {
        "metadata": {"name": "dns-manager"},
        "spec": {"template": {"spec": {"containers": [{"args": arguments}]}}},
    }
    expected = {"rfc2136", "x-source-enabled", "health-check-networks", "audit-resolver", "update-gateway", "dyndns"}
    assert find_off_in_chart([manager], "dns") == expected
    assert find_off_in_chart([manager], "other") == set()


@pytest.fixture
def up(products: Products) -> Iterator[SimulatedUp]:
    with products.run() as running:
        assert isinstance(running, SimulatedUp)
        yield running


def reload(up: SimulatedUp, text: str, expected: str) -> str:
    """Write the file, send SIGHUP, and return what the process prints."""
    (up.data_dir / "config.toml").write_text(text)
    start = len(up.banner)
    assert up.process is not None
    up.process.send_signal(signal.SIGHUP)
    poll_until(lambda: expected in up.banner[start:], expected)
    return up.banner[start:]


def test_reload_turns_on_what_the_messages_name(up: SimulatedUp, cluster_cli: Cli) -> None:
    cli, advice = cluster_cli, f"in {up.data_dir}/config.toml, set health-check-networks to"
    cli.ok("zone", "create", "home.example")
    assert advice in cli.run(*CHECKED, "--dry-run").stderr
    assert advice in cli.run(*CHECKED).stderr
    assert advice in cli.ok("get", "recordsets", "-o", "json")
    assert "HealthCheckDenied" in cli.run("doctor").stdout
    assert "set dyndns to" in cli.run("key", "create", "router", "--zone=home.example", "--dyndns").stderr
    for command in (("create", "script", "--zone=home.example"), ("show", "script")):
        printed = cli.run("key", *command, "--output=powerdns")
        assert 'set dyndns to "127.0.0.1:8081"' in printed.stderr
        assert printed.stdout.startswith("export PDNS_API_URL=http://127.0.0.1:8081\n")
    cli.ok("key", "delete", "script")
    assert "off, but the key router needs it" in cli.run("doctor").stdout

    output = reload(up, 'health-check-networks = "10.0.0.71"\nrate-limit = 7', "restart")
    assert "Applied: health-check-networks" in output
    assert "Not applied until a restart: rate-limit" in output
    poll_until(lambda: "health checks are disabled" not in cli.ok("record", "list"), "the checks to start")
    assert "10.0.0.73 is not checked" in cli.ok("record", "list")

    assert "keeping the previous settings" in reload(up, "health-check-limit = 0", "health-check-limit: must be")
    assert "is off" not in cli.run(*CHECKED, "--dry-run").stderr
    cli.ok("record", "add", "nas.home.example", "A", "192.0.2.5")
    assert "not allowed" in cli.fails("record", "add", "sub.home.example", "NS", "*.example.")

    assert "restart" not in reload(up, "", "Applied: health-check-networks")
    assert advice in cli.run(*CHECKED).stderr
    assert up.logged_errors() == ""


def test_zone_of_a_provider_that_is_off_says_how_to_turn_it_on(up: SimulatedUp, cluster_cli: Cli) -> None:
    cli = cluster_cli
    cli.ok("zone", "create", "home.example")
    reload(up, "hosted = false", "Applied: hosted")
    assert "set hosted to true" in cli.fails("zone", "create", "other.example")
    spec = cli.object("zoneclass/home.example")["spec"]
    zone = {"domainName": "other.example", "zoneClassRef": {"name": "other"}, "provider": spec["provider"]}
    cli.ok("apply", "-f", "-", stdin=to_yaml(manifest("ZoneClass", "other", spec), manifest("Zone", "other", zone)))
    poll_until(lambda: "set hosted to true" in cli.ok("zone", "show", "other"), "the Zone's status")
    reload(up, "", "Applied: hosted")
    cli.ok("wait", "zone/other")


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ('tsig-keys = ["~/keys"]', "~ is not expanded"),
        ('tsig-keys = ["{}/junk"]', "invalid syntax"),
        ('cookie-secrets = "{}/absent"', "absent"),
        ('zonefile = ["{}/junk"]', "junk:1"),
        ('zone-dir = ["{}/absent"]', "absent"),
        ('tls-listen = ["127.0.0.1:8853"]\ntls-certificate = "{0}/junk"\ntls-key = "{0}/junk"', "junk"),
    ],
)
def test_check_reads_the_files_of_the_name_server(tmp_path: Path, text: str, expected: str) -> None:
    (tmp_path / "junk").write_text("junk\n")
    (tmp_path / "config.toml").write_text(text.format(tmp_path))
    assert expected in Cli({}).fails("up", "--check", "--data-dir", str(tmp_path), code=2)
