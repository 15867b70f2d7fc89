"""End-to-end tests for `dns-api withdrawal` on a hosted zone."""

import json

import pytest
import yaml

from controllers.api.record_withdrawal import address_label
from tests.dns_api.cli.command import Cli
from tests.support.objects import PROVIDER, manifest, record_set, to_yaml
from tools.polling import poll_until

pytestmark = pytest.mark.slow

WAIVE = (
    "--reason",
    "The service is retired.",
    "--reservation",
    "ipam.example/Hold/team/edge",
    "--reservation-uid",
    "r-1",
)


def withdrawal(name: str, owner: str, address: str) -> str:
    spec = {"zoneRef": {"name": "zone"}, "provider": PROVIDER, "name": owner, "address": address}
    return to_yaml(
        manifest("RecordWithdrawal", name, spec, labels={"dns.appthrust.io/address": address_label(address)})
    )


def wait(cli: Cli, name: str, goal: str) -> None:
    cli.ok("wait", f"recordwithdrawal/{name}", "--for", f"condition={goal}", "--timeout", "25s")


def publish_and_delete(cli: Cli, *ttls_s: int) -> None:
    record = record_set("www", "192.0.2.7")
    for ttl_s in ttls_s:
        record["spec"]["ttl"] = ttl_s
        cli.ok("apply", "-f", "-", stdin=to_yaml(record))
        cli.ok("wait", "rrset/www")
    cli.ok("delete", "rrset/www")


def row(cli: Cli) -> list[str]:
    return cli.run("withdrawal", "list").stdout.splitlines()[1].split()


def test_published_address_is_released_only_while_a_waiver_exists(cli: Cli, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("www", "192.0.2.7")))
    cli.ok("wait", "rrset/www")
    cli.ok("apply", "-f", "-", stdin=withdrawal("old", "www", "192.0.2.7"))
    wait(cli, "old", "Withdrawn=False")
    result = cli.run("withdrawal", "list")
    assert result.code == 1
    header, line = result.stdout.splitlines()
    assert header.split() == ["NAME", "ZONE", "OWNER", "ADDRESS", "ACCEPTED", "WITHDRAWN", "READY", "REASON"]
    zone = f"{cli.namespace}/zone"
    assert line.split() == ["old", zone, "www", "192.0.2.7", "True", "False", "False", "NotWithdrawn"]

    dry = json.loads(cli.ok("withdrawal", "waive", "old", *WAIVE, "--dry-run"))
    assert dry["spec"]["reservationRef"]["namespace"] == "team"
    assert row(cli)[6] == "False"
    assert "for 192.0.2.7 at www\ndo not reuse the address until" in cli.ok("withdrawal", "waive", "old", *WAIVE)
    wait(cli, "old", "Ready")
    assert row(cli)[4:] == ["True", "False", "True", "OperatorAuthorizedRelease"]
    assert cli.run("withdrawal", "list").code == 0
    cli.ok("delete", "recordwithdrawalwaiver/old")
    wait(cli, "old", "Ready=False")

    cli.ok("delete", "rrset/www")
    wait(cli, "old", "Withdrawn=Unknown")
    found = cli.object("recordwithdrawal/old")
    assert found["status"]["provider"]["data"]["servers"]


def test_waiver_references_the_withdrawal_by_name_and_uid(cli: Cli, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=withdrawal("old", "www", "192.0.2.7"))
    assert "does not exist" in cli.fails("withdrawal", "waive", "nothing", *WAIVE)
    assert "must be GROUP/KIND/NAME" in cli.fails(
        "withdrawal", "waive", "old", "--reason", "x", "--reservation", "edge", "--reservation-uid", "r", code=2
    )
    cli.ok("withdrawal", "waive", "old", *WAIVE, "--waiver", "release")
    waiver = cli.object("recordwithdrawalwaiver/release")
    claim = cli.object("recordwithdrawal/old")
    assert waiver["spec"]["claimRef"] == {"name": "old", "uid": claim["metadata"]["uid"]}
    cli.ok("wait", "recordwithdrawalwaiver/release", "--for", "Accepted")


def test_rejected_withdrawal_cannot_be_waived(cli: Cli, served_zone: str) -> None:
    cli.ok("apply", "-f", "-", stdin=withdrawal("star", "*", "192.0.2.7"))
    wait(cli, "star", "Accepted=False")
    message = cli.fails("withdrawal", "waive", "star", *WAIVE)
    assert f"RecordWithdrawal {cli.namespace}/star is not accepted (NotAllowed: " in message
    assert "so a waiver would have no effect" in message
    assert "not found" in cli.fails("get", "recordwithdrawalwaiver/star")
    assert "is not accepted" in cli.fails("withdrawal", "waive", "star", *WAIVE, "--dry-run")


def test_late_withdrawal_waits_for_the_ttl_before_it_was_lowered(cli: Cli, served_zone: str) -> None:
    publish_and_delete(cli, 7200, 60)
    cli.ok("apply", "-f", "-", stdin=withdrawal("old", "www", "192.0.2.7"))
    poll_until(lambda: "second probe" in str(cli.object("zoneunit/zone")["status"]), "the first probe")
    status = cli.object("zoneunit/zone")["status"]
    assert status["withdrawals"][0]["provider"]["state"]["ttlSeconds"] == 7200


def test_archive_prints_and_deletes_only_ready_withdrawals(cli: Cli, served_zone: str) -> None:
    for name in ("pending", "old"):
        cli.ok("apply", "-f", "-", stdin=withdrawal(name, name, "192.0.2.7"))
    cli.ok("withdrawal", "waive", "old", *WAIVE)
    wait(cli, "old", "Ready")
    for flags in (["--dry-run"], []):
        archived = yaml.safe_load_all(cli.ok("withdrawal", "archive", *flags))
        assert [each["kind"] for each in archived] == ["RecordWithdrawal", "RecordWithdrawalWaiver"]
    assert row(cli)[0] == "pending"
    assert "not found" in cli.fails("get", "recordwithdrawalwaiver/old")


def test_list_is_empty_without_withdrawals(cli: Cli) -> None:
    assert cli.ok("withdrawal", "list") == ""


def test_unpublished_address_is_verified_as_withdrawn(cli: Cli, served_zone: str) -> None:
    publish_and_delete(cli, 60)
    cli.ok("apply", "-f", "-", stdin=withdrawal("old", "www", "192.0.2.7"))
    # Verification takes a minute, plus another probe round if a query times out under load.
    cli.ok("wait", "recordwithdrawal/old", "--for", "condition=Withdrawn", "--timeout", "600s")
    assert row(cli)[4:] == ["True", "True", "True", "Withdrawn"]
