"""Trace and lists do not call a name fine on the strength of a check that says otherwise, or that has not run."""

import json
from unittest.mock import AsyncMock

import pytest

from controllers.probe.address import Address
from controllers.probe.answer import Answer, AnswerKind
from dns_api.operations.diagnose.observer import Observer
from tests.dns_api.cli.command import Cli

pytestmark = pytest.mark.slow


def test_last_line_has_the_old_answer_of_a_named_resolver(
    cli: Cli, served_zone: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    name, resolver = f"status.{served_zone}", Address("127.0.0.1", 5399)
    cli.ok("record", "add", name, "A", "192.0.2.88")
    cached = Answer(AnswerKind.DATA, "NOERROR", frozenset({"192.0.2.16"}))
    monkeypatch.setattr(Observer, "ask_resolver", AsyncMock(return_value=(resolver, cached)))
    conclusion = cli.run("trace", name, "--resolver", str(resolver)).stdout.splitlines()[-1]
    assert f"the clients of the resolver {resolver} still get A 192.0.2.16" in conclusion
    assert " changed the record at 20" in conclusion


def test_record_whose_health_check_may_not_run_is_not_live(cli: Cli, served_zone: str) -> None:
    cli.ok("record", "add", f"www.{served_zone}", "A", "10.0.0.71", "--health-check", "tcp://:80")
    rows = json.loads(cli.ok("record", "list", served_zone, "-o", "json"))
    assert [each["status"] for each in rows if each["type"] == "A"] == ["Unchecked"]
