"""Every `dns-api` command in a message, a template or a runbook is one that the parser accepts."""

import pytest

from tests.rules.commands import Mention, find_in_product, find_in_python, find_in_text, find_problems


def list_problems(mentions: list[Mention]) -> list[str]:
    return [f"{each.location}: dns-api {each.text}: {problem}" for each in mentions for problem in find_problems(each)]


def test_parser_accepts_every_command_that_the_product_prints() -> None:
    mentions = list(find_in_product())
    assert list_problems(mentions) == []
    # The search must reach each kind of file. Otherwise, a change to it could leave nothing to check.
    locations = " ".join(each.location for each in mentions)
    for place in ("dns_api/cli/zone/", "controllers/", "console/templates/login.html", "NOTES.txt", "runbooks.yaml"):
        assert place in locations


@pytest.mark.parametrize(
    ("code", "problem"),
    [
        ('f"retire it with `dns-api name-server remove {name}`"', "no such command: remove"),
        ('"see `dns-api zones list`"', "no such command: zones"),
        ('f"check the pods: dns-api gett pods -n {namespace}"', "no such command: gett"),
        ('f"run `dns-api zone set {zone.key} --nameserver NAME`"', "No such option"),
        ('f"run `dns-api zone set {zone.key} --name-server`"', "requires an argument"),
        ('f"run `dns-api dnssec enable {zone.key} now`"', "unexpected arguments: now"),
        ('"see `dns-api zone list -o xml`"', "xml is not a value of --output"),
        ('"run `dns-api zone retransfer`"', "the Zone is missing"),
        ('"remove them with `dns-api zone confirm --remove-orphans`"', "the Zone is missing"),
        ('f"run `dns-api dnssec enable {request.domain}`"', "is a domain"),
        ('f"run `dns-api record set {name} A --enable --zone {self._domain}`"', "is a domain"),
        ('f"see `dns-api dnssec status {zone.key.name}`"', "without its namespace"),
        ('f"see `dns-api dnssec status {short_name(zone.key)}`"', "without its namespace"),
        ('f"run `dns-api zone create {request.domain}` first"', "add -n"),
        ('command = f"dns-api zone set {key}"\nfix = f"run `{command} --delegated`"', "No such option"),
        ('command = f"dns-api zone set {key}"\ncommand += " --delegated"', "No such option"),
        ('shlex.join(["dns-api", "restore", path, "--zone", zone.domain])', "is a domain"),
    ],
)
def test_mistake_in_python_is_found(code: str, problem: str) -> None:
    (found,) = list_problems(list(find_in_python("example.py", code)))
    assert problem in found


def test_mistake_in_a_template_is_found() -> None:
    page = "<p><code>dns-api restore {file} --zone {zone.domain}</code></p>"
    (found,) = list_problems(list(find_in_text("example.html", page)))
    assert "is a domain" in found


@pytest.mark.parametrize(
    "code",
    [
        'f"run `dns-api zone set {zone.key} {flag}`"',
        'f"see `dns-api describe zone {key.name} -n {key.namespace}`"',
        '"Example: `dns-api zone move example.com --provider hosted`"',
        '"Only `dns-api zone confirm` deletes them."',
    ],
)
def test_correct_command_is_accepted(code: str) -> None:
    mentions = list(find_in_python("example.py", code))
    assert (len(mentions), list_problems(mentions)) == (1, [])
