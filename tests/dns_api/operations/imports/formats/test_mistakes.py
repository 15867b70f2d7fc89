"""A file with several mistakes gets one error that has them all."""

import pytest

from dns_api.operations.imports.formats.master_file import read_pasted_text
from dns_api.operations.imports.formats.mistakes import split_errors
from lib.zonemodel.zonefile.reader import ZoneFileError

SOA = "@ 60 SOA ns admin 1 2 3 4 5\n"
POLICY = "_dmarc 60 TXT v=DMARC1; p=reject\n"


@pytest.mark.parametrize(
    ("text", "lines"),
    [
        ("a A bad\nb MX bad\n", [1, 2]),
        (f"{POLICY}a A bad\nb A 192.0.2.1\n@ TXT v=spf1 mx -all\n", [1, 2, 4]),
        (f"{SOA}a 60 A bad\n{POLICY}", [2, 3]),
        (f"{SOA}a 60 A bad\nb 60 ALIAS a\n$TTL never\n", [2, 4]),
    ],
)
def test_every_line_is_named(text: str, lines: list[int]) -> None:
    with pytest.raises(ZoneFileError) as raised:
        read_pasted_text(text, "example.com", "db")
    assert [each.line for each in split_errors(raised.value)] == lines
    assert [each.split(":")[1] for each in str(raised.value).splitlines()] == list(map(str, lines))
