"""No command passes control characters from other people's objects to the terminal."""

import json

import pytest
import structlog
import yaml

from controllers.api.group import SERVICES
from dns_api.cli.run.logs import _escape_fields
from dns_api.operations.read.conditions import ConditionGoal
from lib.base import system
from lib.kube.config import connect
from tests.dns_api.cli.command import Cli
from tests.product.product import Up
from tests.support.objects import config_map, record_set, to_yaml

# Clear the screen, set the clipboard, overwrite the line, an 8-bit CSI, DEL, reverse the text, and an invisible tag.
HOSTILE = "a\x1b[2J\x1b]52;c;eA==\x07\r\x08\x9b2J\x7f\u202e\U000e0041z"
FORGED = "\nforged line"


def assert_harmless(output: str) -> None:
    assert output.replace("\n", "").isprintable(), ascii(output)
    assert FORGED not in output


def test_text_logs_are_escaped() -> None:
    event = _escape_fields(None, "info", {"event": HOSTILE + FORGED, "name": HOSTILE, "exception": f"{HOSTILE}\n  at"})
    line = structlog.dev.ConsoleRenderer(colors=False)(None, "info", event)
    assert_harmless(line)
    assert line.endswith("\n  at")


def test_annotations_and_data_are_escaped_without_loss(cli: Cli) -> None:
    text = HOSTILE + FORGED
    cli.ok("apply", "-f", "-", stdin=to_yaml(config_map("c", {"key": text}, annotations={"note": text})))
    assert_harmless(cli.ok("describe", "configmap/c"))
    for name, parse in (("json", json.loads), ("yaml", yaml.safe_load)):
        assert_harmless(output := cli.ok("get", "configmap/c", "-o", name))
        assert parse(output)["data"]["key"] == text


@pytest.mark.parametrize("args", [("get", "zone", HOSTILE), ("get", HOSTILE), ("get", f"--{HOSTILE}")])
def test_errors_are_escaped(cli: Cli, args: tuple[str, ...]) -> None:
    assert_harmless(cli.run(*args).stderr)


def test_object_names_in_manifests_are_escaped(cli: Cli) -> None:
    for command in ("apply", "plan"):
        result = cli.run(command, "-f", "-", stdin=to_yaml(record_set(HOSTILE + FORGED, owner="www")))
        assert_harmless(result.stdout + result.stderr)
        assert "\\u001b[2J" in result.stdout + result.stderr


@pytest.mark.slow
def test_records_their_owners_and_their_authors_are_escaped(cli: Cli, served_zone: str) -> None:
    cli.ok("key", "create", "author", "--zone", served_zone)  # Without a key, the record would have no owner.
    author = {"dns.appthrust.io/update-key": HOSTILE + FORGED}
    manifest = record_set("txt", labels={"dns.appthrust.io/dynamic-update": "true"}, annotations=author)
    del manifest["spec"]["a"]
    manifest["spec"] |= {"type": "TXT", "rdata": [r'"\027[2J\010forged line\226\128\174"']}
    cli.ok("apply", "-f", "-", stdin=to_yaml(manifest))
    cli.ok("wait", "recordset/txt")
    for args in (
        ("record", "list"),
        ("record", "delete", f"txt.{served_zone}", "TXT"),
        ("describe", "recordset/txt"),
        ("zone", "history", served_zone),
        ("zone", "rollback", served_zone, "--to=0", "--dry-run"),
    ):
        result = cli.run(*args)
        assert_harmless(result.stdout + result.stderr)
        assert "[2J" in result.stdout + result.stderr, args


def test_condition_messages_are_escaped(cli: Cli, up: Up) -> None:
    condition = {"type": "Programmed", "status": "False", "reason": "Other", "message": HOSTILE + FORGED}
    condition["lastTransitionTime"] = "2026-01-01T00:00:00Z"
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "s"}, "spec": {"ports": [{"port": 80}]}}
    cli.ok("apply", "-f", "-", stdin=to_yaml(service))

    async def set_status() -> None:
        async with connect(up.kubeconfig) as client:
            patch = {"status": {"conditions": [condition]}}
            await client.patch_merge(SERVICES, patch, namespace=str(cli.namespace), name="s", subresource="status")

    system.run(set_status())
    assert_harmless(described := cli.ok("describe", "service/s"))
    assert "\\u001b[2J" in described
    state = ConditionGoal("Programmed").evaluate(cli.object("service/s"))
    assert_harmless(state.message)
