"""Prerequisites and update operations (RFC 2136 sections 3.2 and 3.4)."""

from dataclasses import replace
from unittest.mock import Mock

import dns.rdata
import dns.rdataclass
import pytest
from dns.rdatatype import RdataType

from controllers.apps.update.message import Record, RejectedError
from controllers.apps.update.plan import Changes, Content, Value, check_prerequisites, plan_updates
from tests.controllers.apps.update.harness import KEY

SOA = "a. b. 1 1 1 1 1"


def record(text: str) -> Record:
    """Parse `name ttl CLASS TYPE [data]`."""
    name, ttl, rdclass, kind, *data = text.split(maxsplit=4)
    rdata = dns.rdata.from_text("IN", kind, data[0]).to_wire() if data else b""
    return Record(name, RdataType.make(kind), dns.rdataclass.from_text(rdclass), int(ttl), rdata or b"")


def content(kind: str, data: str, *, read_only: bool = False) -> Content:
    rdata = record(f"x 60 IN {kind} {data}").rdata
    return Content(60, {rdata: Value(rdata, "" if read_only else "key")}, read_only=read_only)


ZONE: dict[str, dict[int, Content]] = {
    "@": {
        RdataType.SOA: content("SOA", SOA, read_only=True),
        RdataType.NS: replace(content("NS", "ns.", read_only=True), generated=True),
    },
    "ns": {RdataType.A: replace(content("A", "192.0.2.53", read_only=True), generated=True)},
    "old": {RdataType.CNAME: replace(content("CNAME", "a.", read_only=True), adoptable=True)},
    "www": {RdataType.A: content("A", "192.0.2.1")},
    "link": {RdataType.CNAME: content("CNAME", "a.")},
    "text": {RdataType.TXT: content("TXT", "a")},
    "static": {RdataType.A: content("A", "192.0.2.1", read_only=True)},
    "alias": {RdataType.A: Content(1, read_only=True)},
}


def read(name: str) -> dict[int, Content]:
    return ZONE.get(name, {})


@pytest.mark.parametrize(
    ("text", "rcode"),
    [
        ("www 0 ANY ANY", None),
        ("www 0 ANY A", None),
        ("www 0 IN A 192.0.2.1", None),
        ("link 0 IN CNAME A.", None),
        ("www 0 NONE TXT", None),
        ("new 0 NONE ANY", None),
        ("new 0 ANY ANY", "NXDOMAIN"),
        ("www 0 ANY TXT", "NXRRSET"),
        ("www 0 IN A 192.0.2.2", "NXRRSET"),
        ("text 0 IN TXT A", "NXRRSET"),
        ("www 0 NONE ANY", "YXDOMAIN"),
        ("www 0 NONE A", "YXRRSET"),
        ("www 1 ANY A", "FORMERR"),
        ("www 0 ANY A 192.0.2.1", "FORMERR"),
        ("www 0 CH A", "FORMERR"),
        ("www 0 IN A", "FORMERR"),
    ],
)
def test_prerequisite(text: str, rcode: str | None) -> None:
    if rcode is None:
        check_prerequisites([record(text)], read)
        return
    with pytest.raises(RejectedError) as caught:
        check_prerequisites([record(text)], read)
    assert caught.value.rcode.name == rcode


@pytest.mark.parametrize("name", ["@", "new"])
def test_prerequisites_that_cannot_match_are_not_decoded(name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("controllers.apps.update.plan.canonical_rdata", decode := Mock())
    with pytest.raises(RejectedError) as caught:
        check_prerequisites([record(f"{name} 0 IN NS {target}") for target in ("ns.", "a.", "b.")], read)
    assert (caught.value.rcode.name, decode.call_count) == ("NXRRSET", 0)


def plan(*texts: str) -> tuple[Changes, list[Record]]:
    ignored: list[Record] = []
    return plan_updates(map(record, texts), read, KEY, 1000, ignored.append), ignored


@pytest.mark.parametrize(
    ("texts", "sizes"),
    [
        (["www 60 IN A 192.0.2.2"], {"www A": 2}),
        (["www 60 IN A 192.0.2.1"], {}),
        (["www 90 IN A 192.0.2.1"], {"www A": 1}),
        (["www 0 NONE A 192.0.2.1"], {"www A": 0}),
        (["www 0 NONE A 192.0.2.2"], {}),
        (["www 0 ANY A"], {"www A": 0}),
        (["www 0 ANY TXT"], {}),
        (["www 0 ANY ANY", "www 60 IN CNAME a."], {"www A": 0, "www CNAME": 1}),
        (["link 60 IN CNAME b."], {"link CNAME": 1}),
        (["@ 0 ANY ANY"], {}),
        (["static 0 ANY A", "static 60 IN A 192.0.2.1"], {}),
        (["alias 60 IN TXT x"], {"alias TXT": 1}),
    ],
)
def test_net_changes(texts: list[str], sizes: dict[str, int]) -> None:
    changes, ignored = plan(*texts)
    assert {f"{name} {RdataType(code).name}": len(each.values) for (name, code), each in changes.items()} == sizes
    assert ignored == []


@pytest.mark.parametrize(
    "text",
    [
        "@ 0 ANY NS",
        "@ 0 ANY SOA",
        f"@ 0 NONE SOA {SOA}",
        "www 60 IN CNAME a.",
        "alias 60 IN CNAME a.",
        "link 60 IN TXT x",
    ],
)
def test_ignored_update(text: str) -> None:
    assert plan(text) == ({}, [record(text)])


@pytest.mark.parametrize(
    "text", ["static 0 ANY A", "static 90 IN A 192.0.2.1", "alias 0 ANY A", f"new 60 IN SOA {SOA}"]
)
def test_unmanaged_records_cannot_change(text: str) -> None:
    with pytest.raises(RejectedError, match=r"not managed|is an alias"):
        plan(text)


@pytest.mark.parametrize(
    ("text", "lifetime_s", "expires_at"),
    [
        ("_acme-challenge.a 60 IN TXT x", 5, 1005),
        ("_acme-challenge.a 60 IN TXT x", 0, 0),
        ("_acme-challenge.a 60 IN CNAME a.", 5, 0),
        ("_validation-persist.a 60 IN TXT x", 5, 0),
        ("a 60 IN TXT x", 5, 0),
    ],
)
def test_only_challenges_expire(text: str, lifetime_s: int, expires_at: int) -> None:
    key = replace(KEY, spec=KEY.spec.model_copy(update={"challenge_lifetime_seconds": lifetime_s}))
    (changed,) = plan_updates([record(text)], read, key, 1000, lambda _: None).values()
    assert [each.expires_at for each in changed.values.values()] == [expires_at]


@pytest.mark.parametrize(
    ("names", "stated_s", "lifetime_s"),
    [
        (("_acme-challenge", "_acme-challenge.*"), None, 3600),
        (("*",), None, 0),
        (("_acme-challenge.app", "app"), None, 0),
        (("*",), 3600, 3600),
        (("_acme-challenge.*",), 0, 0),
    ],
)
def test_only_a_key_for_challenges_has_a_default_lifetime(
    names: tuple[str, ...], stated_s: int | None, lifetime_s: int
) -> None:
    key = replace(KEY, spec=KEY.spec.model_copy(update={"names": names, "challenge_lifetime_seconds": stated_s}))
    (changed,) = plan_updates([record("_acme-challenge.app 60 IN TXT x")], read, key, 1000, lambda _: None).values()
    assert [each.expires_at for each in changed.values.values()] == [lifetime_s and 1000 + lifetime_s]


ADOPTER = replace(KEY, spec=KEY.spec.model_copy(update={"adopt": True}))


@pytest.mark.parametrize(
    ("texts", "with_adopt", "without"),
    [
        (["old 60 IN CNAME a."], 0, 0),
        (["old 60 IN CNAME A."], 1, 0),
        (["old 90 IN CNAME a."], 1, None),
        (["old 0 NONE CNAME a."], 1, None),
        (["static 0 ANY A"], None, None),
    ],
)
def test_adoption(texts: list[str], with_adopt: int | None, without: int | None) -> None:
    for key, expected in ((ADOPTER, with_adopt), (KEY, without)):
        if expected is None:
            with pytest.raises(RejectedError, match="spec.adopt" if "old" in texts[0] else "not managed"):
                plan_updates(map(record, texts), read, key, 0, print)
        else:
            changes = plan_updates(map(record, texts), read, key, 0, print)
            assert [each.read_only for each in changes.values()] == [False] * expected


@pytest.mark.parametrize("added", [["@ 300 IN NS ns.", "ns 300 IN A 192.0.2.53"], []])
def test_zone_synchronizer_may_rewrite_the_apex_ns_set(added: list[str]) -> None:
    """DNSControl brackets its changes with a placeholder, and uses its own TTL or declares no name servers at all."""
    texts = ["@ 3600 IN NS placeholder.", "@ 0 NONE NS ns.", *added, "new 60 IN TXT x", "@ 0 NONE NS placeholder."]
    changes, ignored = plan(*texts)
    assert (list(changes), len(ignored)) == ([("new", RdataType.TXT)], max(len(added), 1))


@pytest.mark.parametrize("text", ["@ 60 IN NS other.", "ns 0 ANY A", "ns 60 IN A 192.0.2.1"])
def test_generated_records_cannot_change(text: str) -> None:
    with pytest.raises(RejectedError, match="ZoneClass"):
        plan(text)
