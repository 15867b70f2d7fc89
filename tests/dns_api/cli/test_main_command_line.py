"""Tests for help output, shell completion and flag validation messages."""

import re

import pytest
import typer
from typer.core import TyperOption

from dns_api.cli.main import COMMANDS, main
from tests.dns_api.cli.command import Cli, load_command


@pytest.mark.parametrize("name", COMMANDS)
def test_help_has_whole_sentences_and_no_python_type_names(name: str, capsys: pytest.CaptureFixture[str]) -> None:
    for subcommand in ("", *_subcommands(name)):
        with pytest.raises(SystemExit):
            main([name, *subcommand.split(), "--help"])
        output = capsys.readouterr().out
        assert "Usage: " in output
        for arg in ("<str", "<list", "<int", "<float", "<path"):
            assert arg not in output
        # In the usage and in the list of arguments, an ellipsis after a placeholder means repetition.
        assert not re.findall(r"^.*[a-z,'`]\.\.\.$", output, re.MULTILINE)


def _subcommands(name: str) -> list[str]:
    group = load_command(name)
    command = group.get_command(typer.Context(group), name)
    return [*getattr(command, "commands", ())]


@pytest.mark.parametrize("name", COMMANDS)
def test_delete_is_the_only_verb_for_deleting(name: str) -> None:
    assert {name, *_subcommands(name)}.isdisjoint({"remove", "rm", "revoke", "drop", "destroy", "erase", "purge"})


@pytest.mark.parametrize("name", COMMANDS)
def test_second_value_of_any_single_option_is_a_usage_error(name: str) -> None:
    top = load_command(name).commands[name]
    for subcommand, command in getattr(top, "commands", {"": top}).items():
        for option in command.params:
            if not isinstance(option, TyperOption) or option.multiple:
                continue
            flag = max(option.opts, key=len)
            if not option.is_flag:
                args, problem = [f"{flag}=1", option.opts[-1], "2"], f"{flag} takes one value"
            elif option.secondary_opts:
                args, problem = [flag, option.secondary_opts[0]], "contradict each other"
            else:
                continue
            # With --help, a command that wrongly accepts the line does not run.
            assert problem in Cli({}).fails(name, *subcommand.split(), *args, "--help", code=1 if name == "plan" else 2)


@pytest.mark.parametrize(
    "line",
    [
        "apply -h -f a -f b",
        "get -h -A -A",
        "server -h --no-register --no-register",
        "server -h --name --name",
        "record add -h --ttl 1 -- a TXT --ttl --ttl",
    ],
)
def test_repetition_that_loses_no_input_is_accepted(line: str) -> None:
    assert "Usage: " in Cli({}).ok(*line.split())


@pytest.mark.parametrize(
    ("line", "offered"),
    [
        ("dns-api wa", ["wait"]),
        ("dns-api get --all", ["--all-namespaces"]),
        ("dns-api describe record", ["recordsets", "recordwithdrawals", "recordwithdrawalwaivers"]),
        ("dns-api get zones -o ", ["table", "wide", "yaml", "json", "name"]),
        ("dns-api zone ex", ["export"]),
    ],
)
def test_shell_completion_offers_commands_flags_and_types(
    line: str, offered: list[str], capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("_DNS_API_COMPLETE", "complete_bash")
    monkeypatch.setenv("COMP_WORDS", line)
    monkeypatch.setenv("COMP_CWORD", str(line.count(" ")))
    with pytest.raises(SystemExit):
        main([])
    assert capsys.readouterr().out.split() == offered


@pytest.mark.parametrize(
    ("args", "error"),
    [
        (["get", "zones", "-o", "xml"], "'xml' is not one of 'table', 'wide', 'yaml', 'json', 'name'."),
        (["server", "--tcp-idle", "soon"], "must be a number, got 'soon'"),
        (["server", "--tcp-connections", "0"], "must be at least 1, got '0'"),
        (["server", "--udp-sockets", "many"], "must be an integer, got 'many'"),
        (
            ["wait", "zones", "--timeout", "-1s"],
            "Invalid value for --timeout: must be a duration, such as 30s, 5m, 1h30m or 7d, got '-1s'",
        ),
    ],
)
def test_invalid_flag_error_states_the_expected_value(
    args: list[str], error: str, capsys: pytest.CaptureFixture[str]
) -> None:
    with pytest.raises(SystemExit) as exc_info:
        main(args)
    assert exc_info.value.code == 2
    stderr = capsys.readouterr().err
    assert error in stderr
    assert "Value error" not in stderr
