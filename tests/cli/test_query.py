"""Tests for `dns-api query`."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from server.config import TlsConfig, ZoneFile
from tests.cli.command import Cli
from tests.server.async_server import ANY_PORT
from tests.server.certificate import write_certificate
from tests.server.threaded_server import ThreadedServer, config, run_in_thread

ZONE = """\
$ORIGIN shop.test.
$TTL 300
@ IN SOA ns1 admin 7 7200 900 1209600 60
@ IN NS ns1
ns1 IN A 192.0.2.1
www IN A 192.0.2.2
www IN A 192.0.2.3
long IN TXT "{long}" "{long}" "{long}" "{long}" "{long}" "{long}"
""".format(long="x" * 250)


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[ThreadedServer]:
    folder = tmp_path_factory.mktemp("server")
    (folder / "shop.zone").write_text(ZONE)
    tls = TlsConfig((ANY_PORT,), *write_certificate(folder, 1))
    with run_in_thread(config(zone_files=(ZoneFile(folder / "shop.zone"),), nsid=b"one", tls=tls)) as found:
        yield found


@pytest.fixture
def server_arg(server: ThreadedServer) -> str:
    return f"@{server.server.addresses[0]}"


def query(*args: str) -> tuple[int, str, str]:
    result = Cli({}).run("query", *args)
    return result.code, result.stdout, result.stderr


def query_lines(*args: str) -> list[str]:
    code, out, err = query(*args)
    assert code == 0, err
    return out.splitlines()


def test_query_prints_the_full_reply(server_arg: str) -> None:
    lines = query_lines("www.shop.test", server_arg)
    assert lines[0].startswith(";; NOERROR, flags: qr aa, id: ")
    assert lines[1] == ";; EDNS: version 0, flags: none, payload: 1232 octets"
    assert lines[2:8] == [
        "",
        ";; QUESTION",
        "www.shop.test. IN A",
        "",
        ";; ANSWER",
        "www.shop.test. 300 IN A 192.0.2.2",
    ]
    assert lines[-1].startswith(";; 74 octets from ")
    assert " over UDP in " in lines[-1]


def test_short_prints_only_record_data(server_arg: str) -> None:
    assert query_lines("www.shop.test", server_arg, "--short") == ["192.0.2.2", "192.0.2.3"]
    assert query_lines("-s", server_arg[1:], "shop.test.", "NS", "--short") == ["ns1.shop.test."]


@pytest.mark.parametrize(("option", "transport"), [("--tcp", "TCP"), ("--no-edns", "UDP"), ("--dnssec", "UDP")])
def test_transport_and_edns_flags_affect_the_query(option: str, transport: str, server_arg: str) -> None:
    lines = query_lines("www.shop.test", server_arg, option)
    assert f" over {transport} in " in lines[-1]
    assert any("EDNS" in line for line in lines) is (option != "--no-edns")
    assert any("flags: do" in line for line in lines) is (option == "--dnssec")


def test_tls_certificate_is_verified_only_with_tls_ca(server: ThreadedServer, tmp_path: Path) -> None:
    address = f"@{server.server.tls_addresses[0]}"
    assert " over TLS in " in query_lines("www.shop.test", address, "--tls")[-1]
    other, _ = write_certificate(tmp_path, 2)
    code, _, err = query("www.shop.test", address, "--tls", "--tls-ca", str(other))
    assert code == 1
    assert err.startswith("error: no reply from 127.0.0.1:")


def test_truncated_reply_is_retried_over_tcp(server_arg: str) -> None:
    assert " over TCP in " in query_lines("long.shop.test", "TXT", server_arg)[-1]
    lines = query_lines("long.shop.test", "TXT", server_arg, "--keep-truncated")
    assert "tc" in lines[0]
    assert " over UDP in " in lines[-1]


def test_query_supports_nsid_and_chaos(server_arg: str) -> None:
    assert ";;   NSID one" in query_lines("www.shop.test", server_arg, "--nsid")
    assert query_lines("version.bind", "CH", "TXT", server_arg, "--short") == ['"dns-api"']


def test_unreachable_or_invalid_server_is_reported() -> None:
    code, _, err = query("www.shop.test", "@127.0.0.1:9", "--tcp", "--timeout", "1")
    assert (code, err) == (1, "error: no reply from 127.0.0.1:9 over TCP: Connection refused\n")
    code, _, err = query("www.shop.test", "@192.0.2.1:port")
    assert code == 1
    assert "must be HOST[:PORT]" in err
    code, _, err = query("www.shop.test", "@nowhere.invalid")
    assert code == 1
    assert "cannot resolve server nowhere.invalid" in err


@pytest.mark.parametrize(
    "args", [["www.shop.test", "NONSENSE"], ["a..b"], [], ["www.shop.test", "A", "AAAA"], ["x", "--file", "absent"]]
)
def test_invalid_arguments_exit_with_code_2(args: list[str]) -> None:
    code, _, err = query(*args)
    assert code == 2
    assert "Error" in err


def test_compare_succeeds_for_identical_servers(server_arg: str, tmp_path: Path) -> None:
    (tmp_path / "shop.zone").write_text(ZONE)
    with run_in_thread(config(zone_files=(ZoneFile(tmp_path / "shop.zone"),))) as other:
        assert query_lines("www.shop.test", server_arg, "--compare", str(other.server.addresses[0])) == [
            "1 question: 1 same, 0 different"
        ]


def test_compare_prints_a_diff(server: ThreadedServer, server_arg: str, tmp_path: Path) -> None:
    (tmp_path / "shop.zone").write_text(ZONE.replace("192.0.2.3", "192.0.2.99").replace("$TTL 300", "$TTL 600"))
    questions = tmp_path / "questions"
    questions.write_text("# all\nwww.shop.test A\n\ngone.shop.test MX ; missing\nshop.test NS\n")
    with run_in_thread(config(zone_files=(ZoneFile(tmp_path / "shop.zone"),))) as other:
        other_address = str(other.server.addresses[0])
        code, out, _ = query(server_arg, "--file", str(questions), "--compare", other_address, "--ignore-ttl")
        assert (code, out.splitlines()) == (
            1,
            [
                "www.shop.test. A",
                f"--- {server.server.addresses[0]}",
                f"+++ {other_address}",
                "-answer: www.shop.test. 0 IN A 192.0.2.3",
                "+answer: www.shop.test. 0 IN A 192.0.2.99",
                "3 questions: 2 same, 1 different",
            ],
        )
        code, out, _ = query(server_arg, "shop.test", "NS", "--compare", other_address)
        assert code == 1
        assert "-answer: shop.test. 300 IN NS ns1.shop.test." in out
        code, out, _ = query(server_arg, "gone.test", "--compare", other_address)
        assert (code, out) == (0, "1 question: 1 same, 0 different\n")


def test_file_flag_sends_one_query_per_line(server_arg: str, tmp_path: Path) -> None:
    file = tmp_path / "questions"
    file.write_text("www.shop.test\nshop.test NS\n")
    assert query_lines("--file", str(file), server_arg, "--short") == ["192.0.2.2", "192.0.2.3", "ns1.shop.test."]
    file.write_text("www.shop.test\n\nshop.test NONSENSE\n")
    code, _, err = query("--file", str(file), server_arg)
    assert code == 2
    assert "questions:3: unknown record type 'NONSENSE'" in " ".join(err.split())
