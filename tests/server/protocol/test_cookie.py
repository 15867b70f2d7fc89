"""Tests for DNS cookies (RFC 7873, RFC 9018)."""

import secrets
import struct
from pathlib import Path

import dns.message
import dns.rcode
import pytest
from hypothesis import given
from hypothesis import strategies as st

from server.protocol.cookie import CookieSecretError, ServerCookies, read_secrets
from server.protocol.edns import OptionHandler
from server.protocol.wire import Transport
from tests.server.client import DnsClient
from tests.server.edns import COOKIE, UNKNOWN, exchange_options, reply_options, with_options
from tests.server.threaded_server import config, run_in_thread
from tools.polling import poll_until

SECRET = bytes.fromhex("e5e973e5a6b2a43f48e7dc849e37bfcf")
LATER_SECRET = bytes.fromhex("445536bcd2513298075a5d379663c962")
CLIENT = b"\x01\x02\x03\x04\x05\x06\x07\x08"


class Clock:
    def __init__(self, now_s: int) -> None:
        self.now_s = now_s

    def __call__(self) -> float:
        return self.now_s


def test_new_cookie_matches_rfc_vector() -> None:
    """RFC 9018 appendix A.1."""
    cookies = ServerCookies([SECRET], Clock(1559731985))
    answer = cookies.answer(bytes.fromhex("2464c4abcf10c957"), "198.51.100.100")
    assert answer == bytes.fromhex("2464c4abcf10c957010000005cf79f111f8130c3eee29480")


def test_renewed_cookie_matches_rfc_vector() -> None:
    """RFC 9018 appendix A.2."""
    theirs = bytes.fromhex("2464c4abcf10c957010000005cf79f111f8130c3eee29480")
    answer = ServerCookies([SECRET], Clock(1559734385)).answer(theirs, "198.51.100.100")
    assert answer == bytes.fromhex("2464c4abcf10c957010000005cf7a871d4a564a1442aca77")


def test_cookie_is_renewed_after_30_minutes_and_expires_after_60() -> None:
    """RFC 9018 section 4.3."""
    clock = Clock(1559731985)
    cookies = ServerCookies([SECRET], clock)
    first = cookies.answer(CLIENT, "198.51.100.100")
    assert first is not None
    clock.now_s += 1800
    assert cookies.answer(first, "198.51.100.100") == first
    clock.now_s += 1
    renewed = cookies.answer(first, "198.51.100.100")
    assert renewed is not None
    assert renewed != first
    assert cookies.is_valid(first, "198.51.100.100")
    clock.now_s += 1800
    assert not cookies.is_valid(first, "198.51.100.100")
    assert cookies.is_valid(renewed, "198.51.100.100")


def test_nonzero_reserved_bytes_are_included_in_hash() -> None:
    """RFC 9018 appendix A.3."""
    clock = Clock(1559728085)
    cookies = ServerCookies([SECRET], clock)
    theirs = bytes.fromhex("fc93fc62807ddb8601abcdef5cf78f71a314227b6679ebf5")
    assert cookies.is_valid(theirs, "203.0.113.203")
    assert not cookies.is_valid(theirs, "203.0.113.204")
    clock.now_s = 1559734700
    assert not cookies.is_valid(theirs, "203.0.113.203")
    answer = cookies.answer(theirs, "203.0.113.203")
    assert answer == bytes.fromhex("fc93fc62807ddb86010000005cf7a9acf73a7810aca2381e")


def test_secret_rollover_accepts_old_cookie_and_issues_new_one() -> None:
    """RFC 9018 section 5 and appendix A.4."""
    old = bytes.fromhex("dd3bdf9344b678b185a6f5cb60fca715")
    theirs = bytes.fromhex("22681ab97d52c298010000005cf7c57926556bd0934c72f8")
    client = "2001:db8:220:1:59de:d0f4:8769:82b8"
    cookies = ServerCookies([LATER_SECRET, old], Clock(1559741961))
    assert cookies.is_valid(theirs, client)
    assert cookies.answer(theirs, client) == bytes.fromhex("22681ab97d52c298010000005cf7c609a6bb79d16625507a")
    assert not ServerCookies([LATER_SECRET], Clock(1559741961)).is_valid(theirs, client)


def test_cookie_timestamp_wraps_around() -> None:
    clock = Clock((1 << 32) - 10)
    cookies = ServerCookies([SECRET], clock)
    made = cookies.answer(CLIENT, "192.0.2.1")
    assert made is not None
    clock.now_s = (1 << 32) + 600
    assert cookies.is_valid(made, "192.0.2.1")
    clock.now_s = (1 << 32) - 10 - 301
    assert not cookies.is_valid(made, "192.0.2.1")
    clock.now_s += 1
    assert cookies.is_valid(made, "192.0.2.1")


@given(st.binary(max_size=50), st.sampled_from(["192.0.2.1", "2001:db8::1"]))
def test_random_cookie_is_invalid_and_is_replaced_when_length_is_legal(cookie: bytes, client: str) -> None:
    cookies = ServerCookies([SECRET])
    answer = cookies.answer(cookie, client)
    assert not cookies.is_valid(cookie, client)
    if len(cookie) != 8 and not 16 <= len(cookie) <= 40:
        assert answer is None
        return
    assert answer is not None
    assert (len(answer), answer[:8]) == (24, cookie[:8])
    assert cookies.is_valid(answer, client)
    assert not cookies.is_valid(answer, "192.0.2.2")


@given(st.lists(st.tuples(st.sampled_from([3, 8, 10, 11, 12, UNKNOWN]), st.binary(max_size=30)), max_size=5), st.data())
def test_arbitrary_options_are_processed_or_raise_value_error(
    options: list[tuple[int, bytes]], data: st.DataObject
) -> None:
    octets = b"".join(struct.pack("!HH", code, len(value)) + value for code, value in options)
    cut = data.draw(st.integers(0, len(octets)))
    replies = OptionHandler(ServerCookies([SECRET]), b"me")
    for each in (octets, octets[:cut]):
        try:
            answer, _ = replies.process(each, "192.0.2.1", data.draw(st.sampled_from(Transport)))
        except ValueError:
            continue
        assert answer.count(struct.pack("!HH", COOKIE, 24)) <= 1


def test_server_cookie_is_issued_over_udp_and_tcp(target: DnsClient) -> None:
    for tcp in (False, True):
        cookie = exchange_options(target, (COOKIE, CLIENT), tcp=tcp)[COOKIE]
        assert (len(cookie), cookie[:9]) == (24, CLIENT + b"\x01")
        assert exchange_options(target, (COOKIE, cookie), tcp=tcp)[COOKIE] == cookie


def test_invalid_server_cookie_is_replaced(target: DnsClient) -> None:
    """RFC 7873 section 5.2.4."""
    for length in (8, 16, 32):
        cookie = exchange_options(target, (COOKIE, CLIENT + secrets.token_bytes(length)))[COOKIE]
        assert (len(cookie), cookie[:8]) == (24, CLIENT)


def test_only_first_cookie_option_is_used(target: DnsClient) -> None:
    assert exchange_options(target, (UNKNOWN, b""), (COOKIE, CLIENT), (COOKIE, bytes(8)))[COOKIE][:8] == CLIENT


@pytest.mark.parametrize("length", [0, 1, 7, 9, 15, 41])
def test_invalid_cookie_length_returns_formerr(length: int, target: DnsClient) -> None:
    """RFC 7873 section 5.2.2."""
    reply = target.send(with_options((COOKIE, bytes(length))))
    assert reply.rcode() == dns.rcode.FORMERR
    assert not reply.answer
    assert COOKIE not in reply_options(reply)


def test_response_has_no_cookie_when_query_has_none(target: DnsClient) -> None:
    assert COOKIE not in exchange_options(target)


@pytest.mark.parametrize(
    ("name", "rdtype", "rcode"),
    [("no.ent.test.", "A", "NXDOMAIN"), ("absent.invalid.", "A", "REFUSED"), ("ent.test.", "ANY", "NOERROR")],
)
def test_error_and_slow_path_responses_include_cookie(name: str, rdtype: str, rcode: str, target: DnsClient) -> None:
    reply = target.send(with_options((COOKIE, CLIENT), name=name, rdtype=rdtype))
    assert dns.rcode.to_text(reply.rcode()) == rcode
    assert len(reply_options(reply)[COOKIE]) == 24


def test_cookie_only_query_returns_cookie(target: DnsClient) -> None:
    """RFC 7873 section 5.4."""
    opt = b"\x00" + struct.pack("!HHIH", 41, 1232, 0, 12) + struct.pack("!HH", COOKIE, 8) + CLIENT
    reply = target.exchange(struct.pack("!6H", 0x1234, 0, 0, 0, 0, 1) + opt)
    assert reply is not None
    message = dns.message.from_wire(reply)
    assert (message.id, message.rcode(), message.question) == (0x1234, dns.rcode.NOERROR, [])
    assert reply_options(message)[COOKIE][:8] == CLIENT


def test_query_without_question_or_cookie_returns_formerr(target: DnsClient) -> None:
    opt = b"\x00" + struct.pack("!HHIH", 41, 1232, 0, 0)
    reply = target.exchange(struct.pack("!6H", 0x1234, 0, 0, 0, 0, 1) + opt)
    assert reply is not None
    assert reply[3] & 0xF == dns.rcode.FORMERR


def test_servers_with_shared_secrets_accept_same_cookies(tmp_path: Path) -> None:
    file = tmp_path / "secrets"
    file.write_text(f"# in use\n{SECRET.hex()}\n\n{LATER_SECRET.hex()} # to come\n")
    with run_in_thread(config(cookie_secrets=file)) as one, run_in_thread(config(cookie_secrets=file)) as other:
        cookie = exchange_options(one.target, (COOKIE, CLIENT))[COOKIE]
        assert exchange_options(other.target, (COOKIE, cookie))[COOKIE] == cookie
        file.write_text(f"{LATER_SECRET.hex()}\n{SECRET.hex()}\n")
        other.reload()
        later = exchange_options(other.target, (COOKIE, cookie))[COOKIE]
        assert later != cookie
        assert ServerCookies([SECRET]).is_valid(cookie, "127.0.0.1")
        assert ServerCookies([LATER_SECRET]).is_valid(later, "127.0.0.1")
        file.write_text("nonsense\n")
        other.reload()
        assert exchange_options(other.target, (COOKIE, later))[COOKIE] == later


@pytest.mark.parametrize(
    ("text", "expected_error"),
    [
        ("", "contains no cookie secret"),
        ("# none\n", "contains no cookie secret"),
        (SECRET.hex() + "\nabc\n", ":2: .* got 3 characters"),
        ("zz" * 16, ":1: a cookie secret must be 32 hexadecimal digits, got 32 characters"),
        (SECRET.hex()[:-2], "got 30 characters"),
        ("\N{SNOWMAN}", "32 hexadecimal digits"),
    ],
)
def test_invalid_secret_file_is_rejected(text: str, expected_error: str, tmp_path: Path) -> None:
    file = tmp_path / "secrets"
    file.write_text(text)
    with pytest.raises(CookieSecretError, match=expected_error):
        read_secrets(file)
    with pytest.raises(CookieSecretError, match="cannot read"):
        read_secrets(tmp_path / "absent")


def test_replaced_secret_file_is_reloaded_without_signal(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Kubernetes updates a mounted Secret by replacing the file."""
    monkeypatch.setattr("server.listeners._TICK_INTERVAL_S", 0.01)
    monkeypatch.setattr("server.listeners._FILE_POLL_INTERVAL_S", 0.01)
    file, next_file = tmp_path / "secrets", tmp_path / "next"
    file.write_text(f"{SECRET.hex()}\n")
    with run_in_thread(config(cookie_secrets=file)) as server:
        assert ServerCookies([SECRET]).is_valid(exchange_options(server.target, (COOKIE, CLIENT))[COOKIE], "127.0.0.1")
        next_file.write_text(f"{LATER_SECRET.hex()}\n")
        next_file.replace(file)
        later = ServerCookies([LATER_SECRET])
        poll_until(
            lambda: later.is_valid(exchange_options(server.target, (COOKIE, CLIENT))[COOKIE], "127.0.0.1"),
            "the new secret",
        )
