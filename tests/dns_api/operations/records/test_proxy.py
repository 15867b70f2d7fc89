"""Edits of records that Cloudflare proxies, or that have an automatic TTL."""

import pytest

from dns_api.operations.change.proxy_warnings import find_proxy_warnings
from dns_api.operations.input.values import InputError, Ttl
from lib.zonemodel.records import RecordType
from tests.dns_api.operations.record_editing import WWW, editor, import_text, lines

ON = " ; cf_tags=cf-proxied:true\n"
A, AAAA, CNAME = "www 120 A 192.0.2.1", "www 120 AAAA 2001:db8::1", "www 120 CNAME old.test."
VALUES = {"A": "192.0.2.2", "AAAA": "2001:db8::2", "CNAME": "new.test.", "TXT": "text"}


@pytest.mark.parametrize(
    ("existing", "kind", "ttl", "proxied", "expected"),
    [
        (CNAME + ON, "A", None, None, ("auto", True)),
        (CNAME + ON, "AAAA", "auto", None, ("auto", True)),
        (f"{A}\n{AAAA}{ON}", "CNAME", None, None, ("auto", True)),
        (f"{A}\n{AAAA}{ON}", "A", None, None, ("120", False)),
        (A + ON, "A", None, None, ("auto", True)),
        (A + ON, "AAAA", None, None, ("auto", True)),
        (A + ON, "TXT", None, None, ("300", False)),
        (A + ON, "A", None, False, ("auto", False)),
        (CNAME + ON, "A", 60, False, ("60", False)),
        (A, "A", None, True, ("auto", True)),
        (A, "CNAME", None, None, ("120", False)),
        ("www 1 A 192.0.2.1", "CNAME", None, None, ("auto", False)),
        ("www 1 A 192.0.2.1", "A", 60, None, ("60", False)),
        ("", "TXT", "auto", None, ("auto", False)),
    ],
)
def test_settings_change_only_on_request(
    existing: str, kind: str, ttl: Ttl | None, proxied: bool | None, expected: tuple[str, bool]
) -> None:
    record = editor(existing, "cloudflare").set(WWW, RecordType(kind), [VALUES[kind]], ttl, proxied=proxied)[0].record
    assert (record.ttl_text, record.is_proxied) == expected
    assert record.has_automatic_ttl == (record.ttl is None)


def test_alias_keeps_the_proxy_and_the_plan_shows_it() -> None:
    assert lines(editor(A + ON, "cloudflare").set_alias(WWW, "new.test")) == [
        "+ www auto CNAME new.test. (proxied)",
        "- www auto A 192.0.2.1 (proxied)",
    ]


@pytest.mark.parametrize(
    ("provider", "existing", "kind", "ttl", "proxied", "message"),
    [
        ("cloudflare", A + ON, "A", 60, None, "fixed TTL"),
        ("cloudflare", CNAME + ON, "A", 60, None, "fixed TTL"),
        ("cloudflare", "", "A", 60, True, "fixed TTL"),
        ("cloudflare", "", "TXT", None, True, "not TXT"),
        ("route53", "", "A", None, True, "provider is route53"),
        ("hosted", "", "A", "auto", None, "no automatic TTL"),
    ],
)
def test_impossible_settings_are_explained(
    provider: str, existing: str, kind: str, ttl: Ttl | None, proxied: bool | None, message: str
) -> None:
    with pytest.raises(InputError, match=message):
        editor(existing, provider).set(WWW, RecordType(kind), [VALUES[kind]], ttl, proxied=proxied)


def test_ttl_of_a_selection_follows_the_same_rules() -> None:
    zone = editor(f"{A}{ON}txt 60 TXT a", "cloudflare")
    address, text = zone.records
    assert zone.set_ttl(text, "auto").record.has_automatic_ttl
    with pytest.raises(InputError, match="fixed TTL"):
        zone.set_ttl(address, 60)


@pytest.mark.parametrize(
    ("existing", "proxied", "expected"),
    [
        (CNAME + ON, False, "origin becomes public"),
        (A + ON, False, "origin becomes public"),
        (A + ON + AAAA + ON, False, "also proxies www.t.example A while"),
        (AAAA, True, "also proxies www.t.example AAAA while"),
        (CNAME + ON, None, ""),
        (CNAME, True, ""),
        (A, False, ""),
    ],
)
def test_lost_or_mixed_proxy_gets_a_warning(existing: str, proxied: bool | None, expected: str) -> None:
    zone = editor(existing, "cloudflare")
    warnings = find_proxy_warnings(zone.records, zone.set(WWW, RecordType.A, [VALUES["A"]], proxied=proxied))
    assert [expected in each for each in warnings] == ([True] if expected else [])


@pytest.mark.parametrize(
    ("provider", "tag", "count"), [("cloudflare", ON, 0), ("cloudflare", "", 1), ("hosted", ON, 1)]
)
def test_unproxied_tunnel_gets_a_warning(provider: str, tag: str, count: int) -> None:
    warnings = import_text(f"www CNAME id.cfargotunnel.com.{tag}", provider).warnings
    assert sum("Tunnel" in each for each in warnings) == count
