"""Tests for the discovery of a local `dns-api up`."""

import os
import shlex
import signal
from pathlib import Path

import pytest

from dns_api.standalone.up import instances
from dns_api.standalone.up.instances import (
    DEFAULT_KUBECONFIG,
    UP_CONTEXT,
    register_instance,
    select_files,
    selection_flag,
)
from lib.kube.config import KubeconfigFiles, read_context
from lib.kube.errors import ConfigError
from tests.dns_api.cli.command import Cli, spawn, write_kubeconfig


@pytest.fixture(autouse=True)
def _no_cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("HOME", str(tmp_path))
    for name in ("KUBECONFIG", "KUBERNETES_SERVICE_HOST"):
        monkeypatch.delenv(name, raising=False)


def select(context: str | None = None) -> tuple[Path, bool]:
    """Return the selected file and whether there was a warning."""
    warnings: list[str] = []
    files = select_files(None, context, warnings.append)
    assert files is not None
    return files.paths[0], bool(warnings)


def test_printed_commands_work_from_another_directory_until_up_dies(tmp_path: Path) -> None:
    args = ("--data-dir", str(tmp_path / "data"), "--api", "127.0.0.1:0", "--dns", "127.0.0.1:0")
    with spawn("up", *args, environment={"HOME": str(tmp_path)}) as process:
        for command in ("zone create", "record add"):
            line = process.stdout.read_until(command)
            assert "--" not in line
            assert "is served" in Cli({}).ok(*shlex.split(line)[1:])
        assert "192.0.2.5" in Cli({"KUBECONFIG": "/absent"}).ok("record", "list", "--context", UP_CONTEXT)
        process.send_signal(signal.SIGKILL)
        process.wait()
    assert "start `dns-api up`" in Cli({}).fails("zone", "list")


def test_configured_cluster_wins_with_a_warning(tmp_path: Path) -> None:
    cluster = write_kubeconfig(tmp_path / ".kube/config")
    assert select() == (cluster, False)
    with register_instance(local := write_kubeconfig(DEFAULT_KUBECONFIG)):
        assert (select(), select("here"), select(UP_CONTEXT)) == ((cluster, True), (cluster, False), (local, False))
        assert selection_flag(local) == ["--context", UP_CONTEXT]
        cluster.write_text("a: [")
        assert select() == (cluster, True)
        cluster.write_text("kind: Config")
        assert select() == (local, False)


def test_only_the_working_directory_decides_between_several(tmp_path: Path) -> None:
    with register_instance(write_kubeconfig(tmp_path / "a")), register_instance(write_kubeconfig(tmp_path / "b")):
        with pytest.raises(ConfigError, match="several"):
            select()
        with register_instance(write_kubeconfig(DEFAULT_KUBECONFIG)):
            assert select() == (DEFAULT_KUBECONFIG, False)


@pytest.mark.parametrize("attack", ["writable", "symlink", "other user"])
def test_files_that_others_control_are_ignored(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, attack: str) -> None:
    path = write_kubeconfig(DEFAULT_KUBECONFIG)
    if attack == "writable":
        path.chmod(0o666)
    elif attack == "symlink":
        path.symlink_to(path.rename(tmp_path / "production"))
    else:
        monkeypatch.setattr(os, "geteuid", lambda: os.getuid() + 1)
    with pytest.raises(ConfigError, match="no API server"):
        select()


def test_discovered_file_cannot_run_a_program() -> None:
    path = write_kubeconfig(DEFAULT_KUBECONFIG, users=[{"name": "u", "user": {"exec": {"command": "false"}}}])
    with pytest.raises(ConfigError, match="more than a server and token"):
        read_context(KubeconfigFiles((path,), "local", discovered=True), None)


def test_system_service_is_the_last_resort(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    kubeconfig = tmp_path / "service" / "kubeconfig"
    monkeypatch.setattr(instances, "SERVICE_KUBECONFIG", kubeconfig)
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    with pytest.raises(ConfigError, match="\n  for a cluster, set --kubeconfig"):
        instances.select_files(None, UP_CONTEXT, print)
    kubeconfig.parent.mkdir()
    kubeconfig.touch()
    kubeconfig.chmod(0o666)
    with pytest.raises(ConfigError, match="as root"):
        instances.select_files(None, UP_CONTEXT, print)
    kubeconfig.chmod(0o600)
    files = instances.select_files(None, UP_CONTEXT, print)
    assert files is not None
    assert (files.paths, files.discovered) == ((kubeconfig,), True)
