"""Lists call a record Live only if it works, and give the same advice as doctor and trace."""

import json
import re
import shlex

import pytest

from tests.dns_api.cli.command import Cli

pytestmark = pytest.mark.slow


def add(cli: Cli, zone: str, *lines: str) -> None:
    for each in lines:
        result = cli.run("record", "add", *each.split(), "--zone", zone, "--yes")
        assert result.code == (3 if "is saved, but hidden" in result.stdout else 0), result


def faults(cli: Cli, zone: str) -> dict[str, tuple[str, str]]:
    """Return the status and the fix by relative name."""
    listed = json.loads(cli.ok("record", "list", zone, "-o", "json"))
    return {
        each["name"].removesuffix(f".{zone}"): (each["status"], each["problem"]["fix"])
        for each in listed
        if each["status"] != "Live"
    }


def commands(fix: str) -> list[list[str]]:
    return [shlex.split(each) for each in re.findall("`dns-api ([^`]+)`", fix)]


def assert_same_advice(cli: Cli, name: str, fix: str) -> None:
    assert fix in cli.run("trace", name).stdout.splitlines()[-1]
    assert fix in [each["remedy"] for each in json.loads(cli.run("doctor", "-o", "json").stdout)["findings"]]


@pytest.mark.parametrize("target", ["nass", "gone", "wiki"], ids=["typo", "missing", "loop"])
def test_mx_behind_a_broken_cname_is_never_deleted(cli: Cli, served_zone: str, target: str) -> None:
    add(cli, served_zone, "nas A 10.0.0.5", "mail MX 10 wiki", "wiki CNAME next", f"next CNAME {target}")
    status, fix = faults(cli, served_zone)["mail"]
    assert (status, "MX" in fix) == ("Broken", False)
    assert "Degraded" in cli.ok("zone", "list")
    rows = {each["domain"]: each for each in json.loads(cli.ok("zone", "list", "-o", "json"))}
    assert (rows[served_zone]["status"], rows[served_zone]["recordSets"]) == ("Degraded", 4)
    assert_same_advice(cli, f"mail.{served_zone}", fix)
    cli.ok(*commands(fix.replace("ADDRESS", "10.0.0.6"))[0])
    cli.ok(*commands(faults(cli, served_zone)["mail"][1])[0])  # An MX record must not point to a CNAME at all.
    assert faults(cli, served_zone) == {}
    assert "Degraded" not in cli.ok("zone", "list")


def test_hidden_records_are_marked_but_glue_is_not(cli: Cli, domain: str) -> None:
    cli.ok("zone", "create", domain)
    cli.ok("zone", "create", f"lab.{domain}", "--no-delegate")
    add(
        cli,
        domain,
        "db.lab A 10.0.0.1 --ttl 77",
        "ns.sub A 192.0.2.1",
        f"sub NS ns.sub.{domain}.",
        "www.sub A 10.0.0.2",
    )
    add(cli, domain, f"db CNAME db.lab.{domain}.")
    found = faults(cli, domain)
    assert {name: status for name, (status, _) in found.items()} == {
        "db": "Broken",
        "db.lab": "Hidden",
        "www.sub": "Hidden",
    }
    assert_same_advice(cli, f"db.lab.{domain}", found["db.lab"][1])
    for command in commands(found["db.lab"][1]):
        cli.ok(*command)
    assert set(faults(cli, domain)) == {"www.sub"}
    assert " 77 " in cli.ok("record", "list", f"lab.{domain}")


@pytest.mark.parametrize("command", ["record add lab.{} NS ns.example.net.", "zone create lab.{}"])
def test_plan_names_the_records_that_manifests_would_hide(cli: Cli, domain: str, command: str) -> None:
    cli.ok("zone", "create", domain)
    add(cli, domain, "db.lab A 10.0.0.1", "sub NS ns.example.net.", "www.sub A 10.0.0.2")
    manifests = cli.ok(*command.format(domain).split(), "--dry-run", "-o", "yaml")
    report = json.loads(cli.run("plan", "-f", "-", "-o", "json", stdin=manifests).stdout)
    (warning,) = report["warnings"]
    assert f"hides db.lab.{domain} A" in warning
    assert "www.sub" not in warning


@pytest.mark.parametrize(
    ("existing", "added", "warning"),
    [
        ("db.lab A 10.0.0.1", "lab NS ns.example.net.", "hides db.lab."),
        ("db.lab A 10.0.0.1", "lab DNAME example.net.", "hides db.lab."),
        ("* A 10.0.0.1", "lab TXT proof", "no longer give an address to lab."),
        ("* A 10.0.0.1", "_token.lab TXT proof", "no longer give an address to lab."),
    ],
)
@pytest.mark.parametrize("command", ["record add {line} --zone {domain}", "zone import - --apply --origin {domain}"])
def test_record_that_takes_another_name_offline_needs_a_confirmation(
    cli: Cli, domain: str, command: str, existing: str, added: str, warning: str
) -> None:
    cli.ok("zone", "create", domain)
    add(cli, domain, existing)
    added = added.replace(" ", f".{domain}. ", 1)
    before, arguments = cli.ok("record", "list", domain), command.format(line=added, domain=domain).split()
    result = cli.run(*arguments, stdin=f"{added}\n" if "-" in arguments else "")
    assert (result.code, cli.ok("record", "list", domain)) == (1, before)
    assert result.stderr.index(warning) < result.stderr.index("This affects names that are in use. Continue?"), result
    if "DNAME" not in added:  # The controller refuses a DNAME above other records.
        cli.run(*arguments, "--yes", stdin=added)  # An import goes on to report that the hidden record does not answer.
        assert f" {added.split()[1]} " in cli.ok("record", "list", domain)


def test_file_with_the_wildcard_and_the_new_name_needs_no_confirmation(cli: Cli, domain: str) -> None:
    cli.ok("zone", "create", domain)
    add(cli, domain, "* A 10.0.0.1")
    result = cli.run("zone", "import", "-", "--apply", "--origin", domain, stdin="* A 10.0.0.1\nlab TXT proof\n")
    assert (result.code, "no longer give an address to lab." in result.stderr) == (0, True), result


def test_numbers_in_names_are_sorted_by_value(cli: Cli, served_zone: str) -> None:
    add(cli, served_zone, *(f"{each} A 10.0.0.1" for each in ("web10", "21", "web2", "5")))
    rows = [each for each in cli.ok("record", "list", served_zone).splitlines() if "10.0.0.1" in each]
    assert [each.partition(".")[0] for each in rows] == ["5", "21", "web2", "web10"]
