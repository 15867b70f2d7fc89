"""A record with a target gets the same review from the records around it as from the whole zone."""

from __future__ import annotations

from pathlib import Path
from unittest.mock import patch

import pytest

from dns_api.operations.diagnose.references import Neighborhood
from tests.simulation.test_command_cost import run_installation

pytestmark = pytest.mark.slow

CASES = [
    ("add new.a.example CNAME host", "", False),
    ("add new.a.example CNAME example.net", "", False),
    ("set www.a.example CNAME example.net", "", False),
    ("add mail.a.example MX 10 host", "", False),
    ("add host.a.example MX 10 example.net", "", True),
    ("add new.a.example CNAME hots", "host.a.example", True),
    ("add new.a.example CNAME gone.b.example", "does not exist", True),
    ("add mail.a.example MX 10 www", "CNAME", True),
    ("add mail.a.example MX 10 text", "has no address", True),
    ("add later.a.example CNAME host", "CNAME", True),
    ("add far.a.example CNAME host", "CNAME", True),
    ("add x.lab.a.example CNAME host", "below the delegation", True),
]
"""The command, a part of its warnings, and whether the audit reads the zone."""


def test_review_is_that_of_the_whole_zone(tmp_path: Path) -> None:
    with run_installation(tmp_path) as site:
        site.run("zone delete 10.0.0.0/16 --yes")
        records = ["host A 192.0.2.1", "text TXT hello", "www CNAME host", "lab NS ns.example.net.", "m MX 10 later"]
        site.add_zone("a", *records)
        site.add_zone("b", "m MX 10 far.a.example.")
        for command, text, reads_zone in CASES:
            arguments = ("record", *command.split(), "--dry-run")
            with patch.object(Neighborhood, "add_change", autospec=True, side_effect=Neighborhood.add_change) as read:
                result = site.cli.run(*arguments)
            assert (text in result.stderr, read.called) == (True, reads_zone), (command, result)
            with patch("dns_api.operations.change.surroundings._writes_pointer", return_value=False):
                assert site.cli.run(*arguments) == result, command
