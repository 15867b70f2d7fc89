"""The buttons for the commands in a message, and the pages that they open."""

import pytest
from yarl import URL

from dns_api.cli.console.fixes import _locate_record
from dns_api.cli.console.remedies import parse_commands, split_advice
from dns_api.cli.console.server import _find_token
from dns_api.operations.read.store import Record
from tests.product.claim import claim


@pytest.mark.parametrize(
    ("advice", "text", "labels"),
    [
        ("create it with `dns-api record add a.z.test A ADDRESS --zone n/z`", "create it", ["Add a.z.test A"]),
        ("run `dns-api record set a.z.test A --enable --zone n/z`", "enable a.z.test A", ["Enable a.z.test A"]),
        ("correct it: `dns-api record set z.test TXT 'a b' --zone n/z`", "correct it", ["Change z.test to a b"]),
        ("Run `dns-api doctor`.", "Open Diagnostics.", ["Open Diagnostics"]),
        (
            "remove it with `dns-api zone set n/z --remove --name-server a` and `dns-api zone set n/z --remove --name-server b`",
            "remove it",
            ["Remove a", "Remove b"],
        ),
        ("run `dns-api restore FILE`", "run `dns-api restore FILE`", []),
        ("run `dns-api zone confirm ../x`", "run `dns-api zone confirm ../x`", []),
        ("run `dns-api record add 'a`", "run `dns-api record add 'a`", []),
    ],
)
def test_commands_become_buttons(advice: str, text: str, labels: list[str]) -> None:
    reworded, remedies = split_advice(advice)
    assert (reworded, [each.label for each in remedies]) == (text, labels)


@pytest.mark.parametrize(
    ("command", "query"),
    [
        ("add new.z.test A ADDRESS", {"name": "new.z.test", "type": "A", "values": ""}),
        ("delete www.z.test CNAME", {"key": "www", "delete": "1"}),
        ("set www.z.test A ADDRESS", {"key": "www", "type": "A", "values": ""}),
        ("delete mx.z.test MX '10 A.z.test.'", {"key": "mx", "type": "MX", "values": "20 b.z.test."}),
        (
            "add mx.z.test MX '10 c.z.test.' && dns-api record delete mx.z.test MX '10 a.z.test.'",
            {"key": "mx", "type": "MX", "values": "20 b.z.test.\n10 c.z.test."},
        ),
    ],
)
def test_a_fix_keeps_the_other_values(command: str, query: dict[str, str]) -> None:
    manifests = {
        "www": claim("www", "CNAME", "gone.z.test").manifest(),
        "mx": claim("mx", "MX", "10 a.z.test", "20 b.z.test").manifest(),
    }
    records = [
        Record(each | {"metadata": {"namespace": "n", "name": name}}, "z.test") for name, each in manifests.items()
    ]
    found = dict(URL(_locate_record(parse_commands(f"dns-api record {command}"), records)).query)
    assert {name: text.removeprefix("n/") for name, text in found.items()} == query


@pytest.mark.parametrize(
    "text",
    [
        "t.1",
        " t.1\n",
        '"t.1"',
        "    token: t.1",
        'token: "t.1"',
        '"token": "t.1",',
        "Bearer t.1",
        "http://h/?token=t.1",
    ],
)
def test_token_is_found_in_what_people_paste(text: str) -> None:
    assert _find_token(text) == "t.1"
