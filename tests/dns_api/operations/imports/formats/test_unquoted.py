"""Pasted mail policies that lack their quotes."""

import pytest

from dns_api.operations.imports.formats.master_file import read_pasted_text
from lib.zonemodel.records.txt import join_strings
from lib.zonemodel.zonefile.reader import ZoneFileError
from tests.dns_api.operations.zone_files import HEAD

DMARC, SPF, KEY = "v=DMARC1; p=reject", "v=spf1 mx -all", f"k=rsa; p={'A' * 400}"
PROOF = "ca.example; accounturi=https://ca.example/acct/1"


@pytest.mark.parametrize("head", ["", HEAD])
@pytest.mark.parametrize(
    ("line", "value"),
    [
        (f"_dmarc TXT {DMARC}", DMARC),
        (f"_dmarc\t1h\tin\ttxt\t{DMARC}\r", DMARC),
        (f"_dmarc TXT \u201c{DMARC}\u201d", DMARC),
        ("_dmarc TXT v=DMARC1 ; p=reject", "v=DMARC1 ; p=reject"),
        ("_dmarc TXT v=DMARC1;p=reject", "v=DMARC1;p=reject"),
        (r"_dmarc TXT v=DMARC1\; p=reject", DMARC),
        ("_dmarc TXT (\n v=DMARC1;\n p=reject\n)", DMARC),
        (f"spf IN 60 TXT {SPF} ; for the shop", SPF),
        (f"  TXT '{SPF}'", SPF),
        (f"s._domainkey TXT v=DKIM1; {KEY}", f"v=DKIM1; {KEY}"),
        (f"s._domainkey TXT {KEY}", KEY),
        ("_mta-sts TXT v=STSv1; id=1", "v=STSv1; id=1"),
        ("_mta-sts TXT v=STSv1 ; id=1", "v=STSv1 ; id=1"),
        ("s._domainkey TXT k=ed25519; p=AAAA", "k=ed25519; p=AAAA"),
        ("S._DomainKey TXT k=ed25519;", "k=ed25519;"),
        (f"_validation-persist TXT {PROOF}", PROOF),
        (f"  TXT {PROOF}", PROOF),
        ("_validation-persist.shop TXT ca.example ; accounturi=x", "ca.example ; accounturi=x"),
        ("any TXT v=new1;id=2", "v=new1;id=2"),
    ],
)
def test_error_shows_a_quoted_form_that_has_the_whole_value(head: str, line: str, value: str) -> None:
    with pytest.raises(ZoneFileError) as caught:
        read_pasted_text(f"{head}a A 192.0.2.1\n{line}\n", "t.example", "text")
    assert caught.value.line == head.count("\n") + 2
    quoted = caught.value.message.partition("write it as ")[2]
    (rrset,) = read_pasted_text(f"a TXT {quoted}", "t.example", "text").rrsets
    assert join_strings(rrset.rdatas[0]).decode() == value


@pytest.mark.parametrize(
    "line",
    [
        f'a TXT "{DMARC}" ; was TXT {SPF}',
        f'a TXT ( "{DMARC}" )',
        f"; a TXT {DMARC}\na TXT b",
        r"a TXT v=DMARC1\;p=reject ; strict",
        "a TXT verification=abc ; for the shop",
        "a TXT two words",
        "a TXT verification=abc ; owner=shop",
        "a TXT abc; for the shop",
        f'_validation-persist TXT "{PROOF}"',
    ],
)
def test_values_that_lose_nothing_are_read(line: str) -> None:
    assert len(read_pasted_text(line, "t.example", "text").rrsets) == 1
