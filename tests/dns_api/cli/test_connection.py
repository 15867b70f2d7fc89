"""Tests for kubeconfig lookup and connection errors in the client commands."""

import base64
import os
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from lib.kube.config import find_files, read_context
from lib.kube.errors import ConfigError
from tests.dns_api.cli.command import ROOT, Cli, run_process, write_kubeconfig
from tests.product.product import Up

HEAVY_MODULES = {
    "kubernetes",
    "structlog",
    "rich",
    "uvloop",
    "dns",
    "prometheus_client",
    "controllers",
    "lib.zonemodel",
    "server",
}


@pytest.fixture
def unused_url() -> str:
    """An address on which nothing listens."""
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return f"http://127.0.0.1:{probe.getsockname()[1]}"


def test_kubeconfig_sources_are_tried_in_precedence_order(tmp_path: Path) -> None:
    home = tmp_path / "home"
    environ = {"HOME": str(home)}
    with pytest.raises(ConfigError, match=r"no API server configured: .*\n.*set --kubeconfig"):
        find_files(None, environ)
    at_home = write_kubeconfig(home / ".kube/config")
    assert find_files(None, environ).paths == (at_home,)  # type: ignore[union-attr]
    pod = {**environ, "KUBERNETES_SERVICE_HOST": "10.0.0.1", "KUBERNETES_SERVICE_PORT": "443"}
    assert find_files(None, pod) is None
    named = write_kubeconfig(tmp_path / "named")
    listed = {**pod, "KUBECONFIG": f"{tmp_path / 'absent'}:{named}"}
    assert find_files(None, listed).paths == (named,)  # type: ignore[union-attr]
    assert find_files(at_home, listed).paths == (at_home,)  # type: ignore[union-attr]


def test_unreadable_kubeconfig_raises_config_error(tmp_path: Path) -> None:
    unreadable = tmp_path / ("x" * 300)  # Makes stat() fail even for root.
    for given, environ in (
        (unreadable, {}),
        (None, {"KUBECONFIG": str(unreadable)}),
        (None, {"HOME": str(unreadable)}),
    ):
        with pytest.raises(ConfigError, match=r"^kubeconfig .*: cannot be read: File name too long"):
            find_files(given, environ)


def test_explicit_kubeconfig_must_exist(tmp_path: Path) -> None:
    write_kubeconfig(tmp_path / ".kube/config")
    environ = {"HOME": str(tmp_path)}
    with pytest.raises(ConfigError, match=r"--kubeconfig: file not found: .*nix"):
        find_files(tmp_path / "nix", environ)
    with pytest.raises(ConfigError, match="KUBECONFIG: file not found: /nix; correct or unset"):
        find_files(None, {**environ, "KUBECONFIG": "/nix"})


def test_first_kubeconfig_wins_when_merging(tmp_path: Path) -> None:
    one = write_kubeconfig(tmp_path / "1", "http://one")
    other = {"name": "there", "context": {"cluster": "d"}}
    two = write_kubeconfig(
        tmp_path / "2", "http://two", contexts=[other], clusters=[{"name": "d", "cluster": {"server": "http://d"}}]
    )
    files = find_files(None, {"KUBECONFIG": f"{one}:{two}"})
    assert files is not None
    assert read_context(files, None).server == "http://one"
    assert (read_context(files, "there").server, read_context(files, "there").namespace) == ("http://d", "default")
    with pytest.raises(ConfigError, match="context 'nowhere' not found; available: here, there"):
        read_context(files, "nowhere")


@pytest.mark.parametrize(
    ("content", "error"),
    [
        ("a: [", "invalid YAML"),
        ("- 1", "must be a mapping, got a list"),
        ("kind: Config", "current-context is missing"),
        ("current-context: x", "context 'x' not found; available: none"),
        ("current-context: x\ncontexts: [{name: x, context: {cluster: c}}]", "cluster 'c' not found"),
        (
            "current-context: x\ncontexts: [{name: x, context: {cluster: c}}]\nclusters: [{name: c, cluster: {a: b}}]",
            "cluster 'c': server: must be http://HOST:PORT or https://HOST:PORT, got None",
        ),
    ],
)
def test_invalid_kubeconfig_error_names_the_file_and_field(cli: Cli, tmp_path: Path, content: str, error: str) -> None:
    path = tmp_path / "broken"
    path.write_text(content, encoding="utf-8")
    stderr = cli.fails("get", "zones", "--kubeconfig", str(path))
    assert stderr.startswith("error: kubeconfig ")
    assert str(path) in stderr
    assert error in stderr


def test_invalid_ca_data_is_reported(tmp_path: Path, cli: Cli) -> None:
    for data in ("%", base64.b64encode(b"no certificate").decode()):
        cluster = {"server": "https://127.0.0.1:1", "certificate-authority-data": data}
        path = write_kubeconfig(tmp_path / "k", clusters=[{"name": "c", "cluster": cluster}])
        stderr = cli.fails("get", "zones", "--kubeconfig", str(path))
        assert "certificate-authority-data: invalid certificate" in stderr


@pytest.mark.parametrize(
    "args",
    [
        ["get", "zones"],
        ["describe", "zone/x"],
        ["delete", "zone/x"],
        ["wait", "zone/x"],
        ["apply", "-f", str(ROOT / "examples" / "hosted")],
    ],
)
def test_unreachable_api_server_is_reported_once(home: Path, tmp_path: Path, unused_url: str, args: list[str]) -> None:
    path = write_kubeconfig(tmp_path / "k", unused_url)
    stderr = Cli({"HOME": str(home)}).fails(*args, "--kubeconfig", str(path))
    assert stderr.startswith(f"error: cannot connect to the API server {unused_url} ({path})\n")
    assert "select another server with --kubeconfig or KUBECONFIG" in stderr
    assert stderr.count("error: ") == 1


def test_stopped_local_server_error_suggests_dns_api_up(tmp_path: Path, home: Path, unused_url: str) -> None:
    write_kubeconfig(tmp_path / ".dns-api/kubeconfig", unused_url)
    result = run_process("get", "zones", environment={"HOME": str(home)}, folder=tmp_path)
    assert result.code == 1
    assert f"cannot connect to the API server {unused_url} (.dns-api/kubeconfig from `dns-api up`)" in result.stderr
    assert "start it with `dns-api up`" in result.stderr
    assert f"cannot connect to {unused_url.removeprefix('http://')}: Connection refused\n" in result.stderr


@pytest.mark.real_process
def test_kubeconfig_in_the_working_directory_is_used(up: Up, tmp_path: Path, home: Path) -> None:
    (tmp_path / ".dns-api").mkdir()
    shutil.copy(up.kubeconfig, tmp_path / ".dns-api")
    result = run_process("get", "ns", "default", environment={"HOME": str(home)}, folder=tmp_path)
    assert (result.code, result.stderr) == (0, "")
    assert "default" in result.stdout


def test_context_namespace_is_the_default(up: Up, cli: Cli, namespace: str, tmp_path: Path) -> None:
    content = yaml.safe_load(up.kubeconfig.read_text(encoding="utf-8"))
    content["contexts"][0]["context"]["namespace"] = namespace
    path = tmp_path / "k"
    path.write_text(yaml.safe_dump(content), encoding="utf-8")
    within = Cli({"KUBECONFIG": str(path)})
    assert within.run("get", "zones").stderr == f"no zones found in namespace {namespace}\n"
    assert within.in_namespace("other").run("get", "zones").stderr == "no zones found in namespace other\n"


def test_kubeconfig_with_token_file_is_supported(up: Up, tmp_path: Path) -> None:
    content = yaml.safe_load(up.kubeconfig.read_text(encoding="utf-8"))
    (tmp_path / "token").write_text(content["users"][0]["user"]["token"], encoding="utf-8")
    content["users"][0]["user"] = {"tokenFile": str(tmp_path / "token")}
    path = tmp_path / "k"
    path.write_text(yaml.safe_dump(content), encoding="utf-8")
    assert "default" in Cli({}).ok("get", "ns", "--kubeconfig", str(path))


@pytest.mark.parametrize("command", ["get", "apply", "describe", "delete", "wait"])
@pytest.mark.slow
def test_client_commands_do_not_import_heavy_modules(command: str, tmp_path: Path) -> None:
    script = f"import sys\nfrom dns_api.cli.main import build_app\nbuild_app({command!r})\nprint(*sys.modules)"
    environment = {**os.environ, "PYTHONPATH": str(ROOT)}
    process = subprocess.run(
        [sys.executable, "-c", script], env=environment, cwd=tmp_path, capture_output=True, text=True, check=True
    )
    assert HEAVY_MODULES & set(process.stdout.split()) == set()
