"""Every command and console page that writes has a row in the test that compares its result with DNS."""

import ast
import json
from pathlib import Path

import jsonschema
import pytest

from dns_api.cli.console.command import VIEWS
from dns_api.cli.main import COMMANDS
from tests.dns_api.cli.command import Cli, load_command, run_process, write_kubeconfig
from tests.rules.source import ROOT
from tests.simulation.writes import ROWS, read_schema

COMMANDS_WITHOUT_ROW = {
    "It only reads.": """
        describe doctor get migrate plan trace verify wait dnssec:status key:list key:show name-server:list
        ownership:show ownership:verify record:list token:list withdrawal:list zone:history zone:list zone:show
    """,
    "It writes only local files.": "backup dnssec:export zone:export",
    "It runs a daemon.": "console manager server up update-gateway",
}
"""The other commands, by the reason. A name without a colon stands for all its subcommands."""
READING_PAGES = {
    "//",
    "//history",
    "//outcome",
    "//progress",
    "//trace",
    "//traffic",
    "",
    "/backup",
    "/export",
    "/history",
}
"""The other routes, as `Row.page` spells them."""


def name_of(line: str) -> str:
    name, *rest = line.split()
    return f"{name}:{rest[0]}" if hasattr(load_command(name).commands[name], "commands") else name


def test_every_command_has_a_row_or_a_reason() -> None:
    exempt = {name for names in COMMANDS_WITHOUT_ROW.values() for name in names.split()}
    with_row = {name_of(row.command) for row in ROWS if row.command}
    commands = set()
    for name in COMMANDS:
        subcommands = getattr(load_command(name).commands[name], "commands", ())
        commands |= {f"{name}:{each}" for each in subcommands} if subcommands and name not in exempt else {name}
    assert commands == exempt | with_row
    assert not exempt & with_row


def test_every_page_has_a_row_or_only_reads() -> None:
    zone = next(each for each in VIEWS if each.endswith("/undelete")).removesuffix("/undelete")
    routes = {each.removeprefix(zone) if each.startswith(zone) else f"/{each}" for each in VIEWS}
    assert routes == READING_PAGES | {row.page for row in ROWS if row.page}


def test_only_the_review_makes_a_message_green() -> None:
    def may_be_green(node: ast.AST) -> bool:
        if not isinstance(node, ast.Call) or ast.unparse(node.func) != "Redirect":
            return False
        return len(node.args) > 3 or any(each.arg == "is_success" for each in node.keywords)

    files = (ROOT / "dns_api/cli/console").glob("*.py")
    assert [each.name for each in files if any(map(may_be_green, ast.walk(ast.parse(each.read_text()))))] == [
        "review.py"
    ]


@pytest.mark.slow
@pytest.mark.parametrize("line", sorted({name_of(row.command): row.command for row in ROWS if row.command}.values()))
def test_unreachable_server_gives_a_result(line: str, tmp_path: Path) -> None:
    (tmp_path / "import.txt").write_text("$ORIGIN z.test.\n@ 60 SOA ns admin 1 2 3 4 5\n@ 60 NS ns.example.net.\n")
    (tmp_path / "git").mkdir()
    (tmp_path / "git/records").write_text("$ORIGIN z.test.\nnew 60 A 192.0.2.1\n")
    (tmp_path / "new.yaml").write_text("{apiVersion: v1, kind: Namespace, metadata: {name: a}}")
    fields = {"z": "z.test", "dir": tmp_path, "hosted": "", "primary": "192.0.2.1"}
    cli = Cli({"KUBECONFIG": str(write_kubeconfig(tmp_path / "kubeconfig")), "HOME": str(tmp_path)})

    args = [*line.format(**fields).split(), "-o", "json"]
    reads_missing_file_first = line.startswith(("restore", "dnssec import"))

    # Only a process has the entry point that reports an unreadable file.
    run = run_process(*args, environment=cli.environment) if reads_missing_file_first else cli.run(*args)

    result = json.loads(run.stdout)["result"]
    jsonschema.validate(result, read_schema())
    assert (run.code, result["exitCode"], result["changed"]) == (1, 1, False)
    assert result["error"].splitlines()[0] in run.stderr
    assert result["status"] == ("rejected" if reads_missing_file_first else "failed"), result


@pytest.mark.parametrize("args", ["plan -f a.yaml --namespce b", "plan", "plan -f a.yaml -o xml", "plan -f a.yaml b"])
def test_usage_error_of_plan_is_not_taken_for_changes(args: str) -> None:
    assert "Usage:" in Cli({}).fails(*args.split(), code=1)
