"""Tests for RecordWithdrawals in `dns-api plan`."""

import json
from typing import Any

import pytest

from tests.dns_api.cli.command import Cli
from tests.support.objects import manifest, record_set, to_yaml, withdrawal

pytestmark = pytest.mark.slow

REJECTED, CHANGED = 1, 2


def lines(cli: Cli, *manifests: dict[str, Any], code: int = CHANGED) -> list[str]:
    result = cli.run("plan", "-f", "-", stdin=to_yaml(*manifests))
    assert (result.code, result.stderr) == (code, ""), result
    return result.stdout.splitlines()


def test_plan_lists_withdrawals_under_their_zone(cli: Cli, namespace: str, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www", "192.0.2.7")))
    cli.ok("wait", "rrset/www")
    old, wrong = withdrawal("old", "www", "192.0.2.7"), withdrawal("wrong", "*", "192.0.2.7")

    assert lines(cli, old) == [
        f"= Zone {namespace}/zone ({served_zone})",
        f"  + www withdrawn from 192.0.2.7, RecordWithdrawal {namespace}/old",
        f"      in use: published by RecordSet {namespace}/www",
        "  1 unchanged",
        "Plan: 1 to create, 0 to change, 0 to delete, 1 unchanged",
    ]
    both = lines(cli, old, record_set("www", "192.0.2.8"))
    assert both[2:6] == [
        "      a.addresses: -192.0.2.7 +192.0.2.8",
        f"  + www withdrawn from 192.0.2.7, RecordWithdrawal {namespace}/old",
        "      unverified: no RecordSet publishes the address; its absence must be confirmed twice on every server, one TTL apart",
        "Plan: 1 to create, 1 to change, 0 to delete",
    ]
    rejected = lines(cli, wrong, code=REJECTED)
    assert rejected[1] == f"  ! * withdrawn from 192.0.2.7, RecordWithdrawal {namespace}/wrong"
    assert rejected[2].startswith("      rejected: NotAllowed: ")
    assert cli.run("withdrawal", "list").stdout == "", "a plan writes nothing"


def test_plan_includes_existing_withdrawals_only_when_affected(cli: Cli, namespace: str, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www", "192.0.2.7")))
    cli.ok("apply", "-f", "-", stdin=to_yaml(withdrawal("old", "www", "192.0.2.7")))
    cli.ok("wait", "recordwithdrawal/old", "--for", "condition=Withdrawn=False", "--timeout", "25s")

    result = cli.run("plan", "-f", "-", "-o", "json", stdin=to_yaml(record_set("www", "192.0.2.8")))
    (zone,) = json.loads(result.stdout)["zones"]
    assert zone["withdrawals"] == [
        {
            "namespace": namespace,
            "name": "old",
            "recordName": "www",
            "address": "192.0.2.7",
            "effect": "none",
            "accepted": {"status": "True", "reason": "Accepted", "message": ""},
            "releaseStatus": "unverified",
            "publishedBy": [],
            "waiver": None,
        }
    ]
    assert "RecordWithdrawal" not in "".join(lines(cli, record_set("api")))

    claim = cli.object("recordwithdrawal/old")
    args = ["--reason", "Gone.", "--reservation", "ipam.example/Hold/edge", "--reservation-uid", "r-1", "--dry-run"]
    dry = json.loads(cli.ok("withdrawal", "waive", "old", *args))
    waiver = manifest("RecordWithdrawalWaiver", "old", dry["spec"])
    assert waiver["spec"]["claimRef"]["uid"] == claim["metadata"]["uid"]
    assert lines(cli, waiver) == [
        f"+ RecordWithdrawalWaiver {namespace}/old",
        *(line for line in lines(cli, waiver) if line.startswith("    ") and "released" not in line),
        f"= Zone {namespace}/zone ({served_zone})",
        f"  = www withdrawn from 192.0.2.7, RecordWithdrawal {namespace}/old",
        f"      released: by RecordWithdrawalWaiver {namespace}/old, though published by RecordSet {namespace}/www",
        "  1 unchanged",
        "Plan: 1 to create, 0 to change, 0 to delete, 1 unchanged",
    ]
