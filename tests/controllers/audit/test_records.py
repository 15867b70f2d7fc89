"""Tests for the warnings about valid RecordSets."""

import pytest

from controllers.audit.records import record_set_warnings


def warnings(**spec: object) -> list[str]:
    return list(record_set_warnings({"spec": {"name": "www", **spec}}, "t.example"))


@pytest.mark.parametrize(
    ("values", "expected"),
    [
        (['( "v=DKIM1; " "p=abc" )'], "zone file syntax"),
        (["\u201cv=spf1 mx -all\u201d"], "write it without such characters: 'v=spf1 mx -all'"),
        (["\u2018site-verification=1\u2019"], "curly quote U+2018"),
        (["'MS=ms1'"], "from the clipboard"),
        (["\ufeffMS=ms1"], "invisible character U+FEFF"),
        (["MS=\u200bms1"], ": 'MS=ms1'"),
        (["token=1\u00a0"], "no-break space"),
        (["token=1\n"], "U+000A"),
        (["note=Zo\u00eb\u2019s printer"], None),
        (["( a b )"], "zone file syntax"),
        (['"quoted"'], "zone file syntax"),
        (['a" "b'], "zone file syntax"),
        (["www 300 IN TXT a"], "zone file syntax"),
        (["v=DMARC1\\; p=none"], "zone file syntax"),
        (["v=spf1 a -all", "V=SPF1 mx -all"], "several SPF policies"),
        (["v=spf1 include:a.test", "include:b.test -all"], "split into separate records"),
        (["v=spf1 mx", "~all"], "split into separate records"),
        (["v=spf1 include:a.testinclude:b.test -all"], "no space"),
        (["v=spf1 mx-all"], "no space"),
        (["v=spf1 a ip4:192.0.2.1 include:a.test -all", "apple-domain-verification=1", "mxid=1"], None),
        (["include:b.test", "a catch-all"], None),
        (['{"a": "b"}', "v=spf10", "v=spf1"], None),
    ],
)
def test_text(values: list[str], expected: str | None) -> None:
    found = warnings(type="TXT", txt={"values": values})
    assert [str(expected) in each for each in found] == ([True] if expected else [])


def caa_warnings(tag: str) -> list[str]:
    return warnings(type="CAA", caa={"records": [{"flags": 0, "tag": tag, "value": "ca.test"}]})


@pytest.mark.parametrize(
    ("meant", "typos"),
    [
        ("issue", "isue isseu issues issuer ssue iszue"),
        ("issuewild", "isuewild issuewlid issuewildcard"),
        ("issuemail", "issuemal issueemail"),
        ("contactemail", "contactmail contactemial"),
    ],
)
def test_misspelled_caa_tag_is_corrected(meant: str, typos: str) -> None:
    for tag in typos.split():
        assert caa_warnings(tag)[0].endswith(f"resembles {meant}; correct the record: '0 {meant} ca.test'")


def test_registered_and_private_caa_tags_are_accepted() -> None:
    tags = "issue issuewild issuemail issuevmc contactphone auth path policy tbs issueca issuetls myissue xiodefv2"
    assert [tag for tag in tags.split() if caa_warnings(tag)] == []


def test_strings_of_a_record_are_joined() -> None:
    assert warnings(type="TXT", rdata=['"v=spf1 mx " "-all"']) == []
    assert len(warnings(type="TXT", rdata=['"v=spf1 mx" "-all"'])) == 1
    assert warnings(type="TXT", rdata=['"\\255"']) == []


@pytest.mark.parametrize("name", ["_dmarc", "_dmarc.sub", "s1._domainkey"])
def test_mail_policy_needs_one_record(name: str) -> None:
    valid = "v=DKIM1; p=" if "domainkey" in name else "v=DMARC1; p=none"
    assert warnings(name=name, type="TXT", txt={"values": [valid]}) == []
    assert "exactly one record" in warnings(name=name, type="TXT", txt={"values": ["a", "b"]})[0]


@pytest.mark.parametrize(
    ("spec", "expected"),
    [
        ({"type": "CNAME", "cname": {"target": "www.t.example"}}, "points to itself"),
        ({"type": "A", "options": {"alias": {"dnsName": "www.t.example."}}}, "points to itself"),
        ({"type": "CNAME", "cname": {"target": "web.t.example.t.example"}}, '"web.t.example"?'),
        ({"type": "MX", "mx": {"records": [{"preference": 1, "exchange": "t.example.t.example"}] * 2}}, '"t.example"?'),
        ({"type": "NS", "ns": {"nameServers": ["ns.t.example.t.example"]}}, "repeats the domain"),
        ({"type": "CNAME", "cname": {"target": "web.t.example"}}, None),
    ],
)
def test_target(spec: dict[str, object], expected: str | None) -> None:
    assert [str(expected) in each for each in warnings(**spec)] == ([True] if expected else [])


@pytest.mark.parametrize("domain", [None, "t.example"])
@pytest.mark.parametrize(
    "spec",
    [
        {"type": "MX", "mx": {"records": [{"preference": 0, "exchange": "."}]}},
        {"type": "SRV", "name": "_imap._tcp", "rdata": ["0 0 0 ."]},
        {"type": "HTTPS", "rdata": ["1 . alpn=h2"]},
    ],
)
def test_root_as_target_is_no_typo(spec: dict[str, object], domain: str | None) -> None:
    assert record_set_warnings({"spec": {"name": "www", **spec}}, domain) == []
