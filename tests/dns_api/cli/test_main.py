"""Tests for the CLI entry point."""

import importlib
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from importlib.metadata import version
from types import ModuleType
from typing import Any

import pytest
import structlog
import typer.main

from dns_api.cli.main import COMMANDS, build_app, main
from tests.dns_api.cli.command import Cli, load_command


@pytest.fixture(autouse=True)
def logs() -> Iterator[None]:
    """Restore the global logging configuration, which in-process commands modify."""
    before = structlog.get_config()
    yield
    structlog.configure(**before)


def test_help_lists_commands_without_importing_them() -> None:
    script = """
import sys
from dns_api.cli.main import main
try:
    main(["--help-all"])
finally:
    print(sorted(name for name in sys.modules if name.startswith("dns_api.cli.")))
"""
    done = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True)
    for name in COMMANDS:
        assert f" {name} " in done.stdout
    assert "dns_api.cli.main" in done.stdout
    assert "dns_api.cli.run.up" not in done.stdout


def test_short_help_leaves_out_daemons_and_repairs(capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["--help"])
    output = capsys.readouterr().out
    listed = {line.split()[0] for line in output.splitlines() if line.startswith("  ")}
    assert {"up", "zone", "record", "doctor"} <= listed
    assert listed.isdisjoint({"server", "manager", "update-gateway", "ownership", "withdrawal", "uninstall"})
    assert "--help-all" in output


def listed_subcommands(text: str) -> list[str]:
    return re.findall(r"^  ([a-z-]+)  ", text.partition("Commands:")[2], re.MULTILINE)


@pytest.mark.parametrize(
    ("group", "everyday"),
    [
        (
            "zone",
            ["create", "list", "show", "set", "grant", "delete", "history", "undo", "rollback", "import", "export"],
        ),
        ("dnssec", ["enable", "disable", "status", "rollover"]),
    ],
)
def test_only_full_help_lists_rare_subcommands(group: str, everyday: list[str]) -> None:
    short_help = Cli({}).ok(group, "--help")
    assert listed_subcommands(short_help) == everyday
    assert f"dns-api {group} --help-all" in short_help
    assert listed_subcommands(Cli({}).ok(group, "--help-all")) == list(load_command(group).commands[group].commands)


@pytest.mark.parametrize("name", COMMANDS)
def test_every_command_has_help(name: str) -> None:
    assert f"dns-api {name}" in Cli({}).ok(name, "--help")


def test_version_and_short_help_flags_exit_successfully(capsys: pytest.CaptureFixture[str]) -> None:
    for args, message in ((["--version"], f"dns-api {version('dns-api')}\n"), (["wait", "-h"], "Wait until objects")):
        with pytest.raises(SystemExit) as exc_info:
            main(args)
        assert exc_info.value.code == 0
        assert message in capsys.readouterr().out


@pytest.mark.parametrize(
    "args",
    [
        ["server", "--kubeconfig", "x" * 300],
        ["manager", "--kubeconfig", "x" * 300],
        ["up", "-f", "x" * 300],
    ],
)
def test_file_error_is_printed_without_a_traceback(args: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit) as exc_info:
        main(args)
    assert exc_info.value.code == 1
    subject = f"kubeconfig {args[-1]}: cannot be read" if "--kubeconfig" in args else args[-1]
    assert capsys.readouterr().err.splitlines()[-1].startswith(f"error: {subject}: File name too long")


def test_unexpected_network_error_propagates(monkeypatch: pytest.MonkeyPatch) -> None:
    def broken(_name: str) -> ModuleType:
        raise ConnectionResetError

    monkeypatch.setattr(importlib, "import_module", broken)
    with pytest.raises(ConnectionResetError):
        main(["up"])


def test_interrupt_during_startup_exits_with_code_130(monkeypatch: pytest.MonkeyPatch) -> None:
    def interrupted(_name: str) -> ModuleType:
        raise KeyboardInterrupt

    monkeypatch.setattr(importlib, "import_module", interrupted)
    with pytest.raises(SystemExit) as exc_info:
        main(["up"])
    assert exc_info.value.code == 130


def test_pid_1_exits_on_sigterm_during_startup(monkeypatch: pytest.MonkeyPatch) -> None:
    """The kernel does not deliver unhandled signals to PID 1."""
    monkeypatch.setattr("os.getpid", lambda: 1)
    monkeypatch.setattr(
        "dns_api.cli.main.build_app", lambda *_: lambda _, **_named: signal.raise_signal(signal.SIGTERM)
    )
    before = signal.signal(signal.SIGTERM, signal.SIG_IGN)
    try:
        with pytest.raises(SystemExit, match="143"):
            main(["server"])
    finally:
        signal.signal(signal.SIGTERM, before)


def test_missing_internal_module_is_not_treated_as_a_missing_extra(monkeypatch: pytest.MonkeyPatch) -> None:
    def missing(name: str) -> ModuleType:
        raise ModuleNotFoundError(f"No module named {name!r}", name="cli.lost")

    monkeypatch.setattr(importlib, "import_module", missing)
    with pytest.raises(ModuleNotFoundError):
        main(["up"])


@pytest.mark.parametrize("name", COMMANDS)
def test_output_flag_always_selects_a_format(name: str) -> None:
    root: Any = typer.main.get_command(build_app(name))
    group = root.commands[name]
    for command in (group, *getattr(group, "commands", {}).values()):
        for option in command.params:
            if {"-o", "--output", "--format"} & set(option.opts):
                assert {"-o", "--output"} <= set(option.opts)
                assert option.help.startswith("Output format")
