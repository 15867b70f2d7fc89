"""Zone files mean what they meant to the server that wrote them, and other formats are named."""

import io
from pathlib import Path

import pytest

from controllers.providers.shared.source_zone import SourceZone, type_name
from dns_api.operations.imports.formats.master_file import read_pasted_text
from dns_api.operations.imports.formats.sources import read_piped_zones, read_zones
from lib.zonemodel.records.model import name_text
from lib.zonemodel.zonefile.reader import ZoneFileError

HEAD = "@ IN SOA ns.example.net. admin.example.net. 1 900 600 86400 3600\n@ NS ns.example.net.\n"
WINDOWS = f""";
;  Database file export.txt for {{}}.
;

{HEAD}@ 0 WINS L2 C900 ( 192.0.2.9 )
old 604800 A 192.0.2.11
www A 192.0.2.80
pc [AGE:3636449]\t1200\tA\t192.0.2.42
\t[AGE:3636449]\tAAAA\t2001:db8::42
bad [AGE:3636449] 1200 A 192.0.2
_ldap._tcp [AGE:3636525]\t600\tSRV\t0 100 389\tdc.example.net.
"""


def list_ttls(zone: SourceZone) -> dict[str, int]:
    ttls = {f"{zone.relative(each.owner)} {type_name(each.rdtype)}": each.ttl_s for each in zone.rrsets}
    return {key: ttl_s for key, ttl_s in ttls.items() if not key.startswith("@")}


def write(path: Path, text: str) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    return path


@pytest.mark.parametrize("title", ["shop.example zone", "Default zone scope in zone shop.example"])
def test_windows_file(tmp_path: Path, title: str) -> None:
    text = WINDOWS.format(title).replace("\n", "\r\n")
    (from_file,) = read_zones(write(tmp_path / "export.txt", text)).zones
    (piped,) = read_piped_zones(io.BytesIO(text.encode("utf-16"))).zones
    for zone in (from_file, piped, read_pasted_text(text, "shop.example", "form")):
        assert name_text(zone.origin) == "shop.example"
        assert list_ttls(zone) == {"old A": 604800, "www A": 3600, "pc A": 1200, "pc AAAA": 3600, "_ldap._tcp SRV": 600}
        assert [(each.name, each.type) for each in zone.skipped] == [("@", "WINS"), ("bad", "A")]


def test_minimum_of_an_invalid_soa_record_is_still_the_default() -> None:
    text = HEAD.replace(" 1 900", " x 900") + "old 604800 A 192.0.2.1\nwww A 192.0.2.2\n"
    assert list_ttls(read_pasted_text(text, "shop.example", "form")) == {"old A": 604800, "www A": 3600}


@pytest.mark.parametrize("origin", [None, "shop.example"])
@pytest.mark.parametrize("head", ["", HEAD], ids=["fragment", "whole"])
def test_origin_without_a_dot(origin: str | None, head: str) -> None:
    zone = read_pasted_text(
        f"$ORIGIN Shop.example\n{head}new 5 A 192.0.2.7\n$ORIGIN lab\npc 5 A 192.0.2.8", origin, "f"
    )
    assert (name_text(zone.origin), list_ttls(zone)) == ("shop.example", {"new A": 5, "pc.lab A": 5})


@pytest.mark.parametrize(("head", "name"), [("", "pc.lab"), (HEAD, "pc.lab.shop.example")])
def test_later_origin_repeats_the_domain_only_where_a_name_server_did_that(head: str, name: str) -> None:
    zone = read_pasted_text(f"{head}a 5 A 192.0.2.7\n$ORIGIN lab.shop.example\npc 5 A 192.0.2.8", "shop.example", "f")
    assert list_ttls(zone) == {"a A": 5, f"{name} A": 5}


@pytest.mark.parametrize(
    ("file", "origin", "domain"),
    [
        ("rev", "192.0.2.0/24", "2.0.192.in-addr.arpa"),
        ("rev", "192.0.2.64/26", "64/26.2.0.192.in-addr.arpa"),
        ("rev", "2001:db8::/32", "8.b.d.0.1.0.0.2.ip6.arpa"),
        ("zone", "B\u00fccher.example.", "xn--bcher-kva.example"),
        ("db.example.com", None, "example.com"),
        ("example.com.dns", None, "example.com"),
        ("db.example.com", "example.org", "example.org"),
    ],
)
@pytest.mark.parametrize("head", ["", HEAD], ids=["fragment", "whole"])
def test_origin_is_named_as_elsewhere(tmp_path: Path, head: str, file: str, origin: str | None, domain: str) -> None:
    (zone,) = read_zones(write(tmp_path / file, f"{head}1 PTR a.example.net.\n"), origin).zones
    assert name_text(zone.origin) == domain


def test_network_with_several_zones_is_refused(tmp_path: Path) -> None:
    assert "has 2 reverse zones" in read_zones(write(tmp_path / "rev", HEAD), "192.0.2.0/23").errors[0]


def test_include_starts_at_the_servers_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path = write(tmp_path / "master/zones/shop.cf", f"{HEAD}$INCLUDE master/common/a.cf\n")
    write(tmp_path / "master/common/a.cf", "a A 192.0.2.1\n$INCLUDE master/common/b.cf\n")
    write(tmp_path / "master/common/b.cf", "b A 192.0.2.2\n")
    assert list_ttls(read_zones(path, allowed=[tmp_path]).zones[0]) == {"a A": 3600, "b A": 3600}

    monkeypatch.chdir(tmp_path)
    assert list_ttls(read_zones(path.parent, allowed=[Path("master")]).zones[0]) == {"a A": 3600, "b A": 3600}
    (error,) = read_zones(path).errors
    assert f"in {path.parent}" in error
    assert "--allow-read" in error

    write(tmp_path / "master/zones/master/common/a.cf", "other A 192.0.2.3\n")
    assert "it can mean" in read_zones(path, allowed=[tmp_path]).errors[0]


@pytest.mark.parametrize(
    ("text", "title"),
    [
        ("# hosts\n127.0.0.1 localhost\n::1 localhost ip6-localhost\n192.0.2.1 ns ns.lan\n", "a hosts file"),
        ("192.0.2.5 nas.lan\n", "a hosts file"),
        ("cname=www.lan,nas.lan\naddress=/tv.lan/192.0.2.6\n", "Pi-hole"),
        ("! list\n||ads.example^\nads.example.net\n", "a list of domains"),
        ("name,type,value\nwww,A,192.0.2.1\n", "a CSV file"),
        ('"Host name";"Type";"Value"\n"www";"A";"192.0.2.1"\n', "a CSV file"),
        ("+www.shop.example:192.0.2.1:300\n", "tinydns"),
        ('server:\n  local-data: "a.lan. A 192.0.2.1"\n  local-data: "b.lan. A 192.0.2.2"\n', "Unbound"),
        ('zone "shop.example" {\n  type master;\n};\n', "a configuration of BIND"),
        ("PK\x03\x04\x14\x00\x06", "binary data"),
        ('[dns]\nhosts = [\n  "192.0.2.5 nas.lan"\n]\n', "no line has the form"),
    ],
)
def test_other_formats_are_named(tmp_path: Path, text: str, title: str) -> None:
    path = write(tmp_path / "custom.list", text)
    with pytest.raises(ZoneFileError) as pasted:
        read_pasted_text(text, "shop.example", "form")
    results = [
        read_zones(path),
        read_zones(path, "lan"),
        read_zones(tmp_path),
        read_piped_zones(io.BytesIO(text.encode())),
    ]
    for (error,) in [*(each.errors for each in results), [str(pasted.value)]]:
        assert all(each in error for each in (title, "not supported", "octoDNS")), error


def test_mistyped_record_is_not_taken_for_another_format() -> None:
    with pytest.raises(ZoneFileError, match="unknown record type 'CNMAE'"):
        read_pasted_text("www CNMAE shop.example.", "shop.example", "form")
