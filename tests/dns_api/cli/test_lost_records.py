"""The advice about a record that loses its target or its grant, run as it is printed."""

import pytest

from tests.dns_api.cli.command import Cli
from tests.support.advice import follow_advice

pytestmark = pytest.mark.slow


def test_deletion_of_a_target_does_not_advise_to_create_it(cli: Cli, served_zone: str) -> None:
    text = "mail 60 A 192.0.2.1\n@ 60 MX 10 mail\n@ 60 MX 20 mx.example.net.\n"
    cli.ok("zone", "import", "-", "--origin", served_zone, "--apply", stdin=text)
    deletion = ("record", "delete", f"mail.{served_zone}", "A", "--dry-run")
    warning = cli.run(*deletion).stderr
    assert f"MX: it would lose its target mail.{served_zone}" in warning
    assert "record add" not in warning
    follow_advice(cli, warning, "record delete")
    assert "breaks" not in cli.run(*deletion).stderr
    assert "mx.example.net" in cli.ok("record", "list", served_zone)


def test_trace_of_a_frozen_record_has_the_command_that_grants_it(cli: Cli, served_zone: str, namespace: str) -> None:
    team, zone, name = f"{namespace}-shop", f"{namespace}/zone", f"shop.{served_zone}"
    cli.ok("apply", "-f", "-", stdin=f"{{apiVersion: v1, kind: Namespace, metadata: {{name: {team}}}}}")
    cli.ok("zone", "grant", zone, team, "shop", "--yes")
    cli.ok("record", "add", name, "A", "192.0.2.7", "--zone", zone, "-n", team)
    cli.ok("zone", "grant", zone, team, "shop", "--remove", "--yes")
    cli.in_namespace(team).ok("wait", "recordsets", "--for", "condition=Accepted=False")
    follow_advice(cli, cli.run("trace", name).output, "zone grant")
    assert f"namespace {team}: shop (A)" in cli.ok("zone", "show", "zone")
