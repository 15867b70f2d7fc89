"""Tests for response rate limiting."""

import time
from functools import partial

import dns.edns
import dns.flags
import dns.message
import dns.rcode
import pytest
from hypothesis import given
from hypothesis import strategies as st
from structlog.testing import capture_logs

from dns_api.cli.run.server import LimitOptions
from server.answer.rate_limit import RateLimitLog, ResponseKind, ResponseRateLimiter, RrlAction, classify_response
from server.config import RateLimitConfig
from server.protocol.address import NetworkSet
from tests.server.edns import COOKIE, NSID, reply_options, with_options
from tests.server.threaded_server import ThreadedServer, config, run_in_thread

NO_NETWORKS = NetworkSet()
LOW = RateLimitConfig(responses_per_s=5, slip=2, exempt=NO_NETWORKS)


fast_and_slow_path = pytest.mark.parametrize("options", [(), ((NSID, b""),)], ids=["fast", "slow"])


def limiter_of(server: ThreadedServer) -> ResponseRateLimiter:
    limiter = server.server.listeners.limiter
    assert limiter is not None
    return limiter


def freeze_window(server: ThreadedServer) -> None:
    """Reset the limiter and keep it in the same one-second window for the rest of the test."""
    limiter = limiter_of(server)

    def step() -> None:
        limiter.tick()
        limiter.tick = lambda: None  # type: ignore[method-assign]

    server.read(step)


def replies(server: ThreadedServer, query: dns.message.Message, times: int) -> list[dns.message.Message | None]:
    octets = query.to_wire()
    assert octets is not None
    found = (server.target.exchange(octets) for _ in range(times))
    return [None if each is None else dns.message.from_wire(each) for each in found]


@fast_and_slow_path
def test_responses_over_limit_are_slipped_or_dropped(options: tuple[tuple[int, bytes], ...]) -> None:
    with run_in_thread(config(rate_limit=LOW)) as server:
        freeze_window(server)
        found = replies(server, with_options(*options), 11)
        assert all(each is not None and each.answer for each in found[:5])
        rest = found[5:]
        assert sum(each is None for each in rest) == 3
        for each in rest:
            if each is not None:
                assert each.flags & dns.flags.TC
                assert not each.answer
        assert server.read(lambda: (limiter_of(server).dropped, limiter_of(server).slipped)) == (3, 3)


@pytest.mark.parametrize("cookies", [[], [dns.edns.GenericOption(dns.edns.OptionType.COOKIE, bytes(8))]])
def test_slipped_responses_are_counted_by_the_rcode_sent(cookies: list[dns.edns.Option]) -> None:
    query = dns.message.make_query("no.ent.test.", "A", options=cookies)
    with run_in_thread(config(rate_limit=RateLimitConfig(responses_per_s=5, slip=1, exempt=NO_NETWORKS))) as server:
        freeze_window(server)
        slipped = dns.rcode.BADCOOKIE if cookies else dns.rcode.NOERROR
        replies(server, query, 8)
        server.wait_until(lambda: server.server.counters.udp[slipped] == 3, "three slipped responses")
        server.wait_until(lambda: server.server.counters.udp[dns.rcode.NXDOMAIN] == 5, "five full responses")


def test_limit_does_not_affect_other_response_kinds_or_tcp() -> None:
    with run_in_thread(config(rate_limit=LOW)) as server:
        freeze_window(server)
        replies(server, dns.message.make_query("short.ent.test.", "A", flags=0), 8)
        for name, rdtype, rcode in (
            ("no.ent.test.", "A", dns.rcode.NXDOMAIN),
            ("short.ent.test.", "MX", dns.rcode.NOERROR),
            ("absent.invalid.", "A", dns.rcode.REFUSED),
            ("x.inside.cut.test.", "A", dns.rcode.NOERROR),
        ):
            reply = server.target.query(name, rdtype)
            assert (reply.rcode(), reply.flags & dns.flags.TC) == (rcode, 0)
        for _ in range(20):
            assert server.target.query("short.ent.test.", "A", tcp=True).answer


@fast_and_slow_path
def test_valid_cookie_bypasses_rate_limit(options: tuple[tuple[int, bytes], ...]) -> None:
    with run_in_thread(config(rate_limit=RateLimitConfig(responses_per_s=5, slip=1, exempt=NO_NETWORKS))) as server:
        freeze_window(server)
        query = partial(with_options, *options)
        first = query((COOKIE, b"12345678"))
        found = replies(server, first, 8)
        assert all(each is not None for each in found)
        last = found[-1]
        assert last is not None
        assert last.rcode() == dns.rcode.BADCOOKIE
        assert not last.answer
        cookie = reply_options(last)[COOKIE]
        for each in replies(server, query((COOKIE, cookie)), 20):
            assert each is not None
            assert each.answer
        forged = cookie[:-1] + bytes((cookie[-1] ^ 1,))
        assert all(each is not None and not each.answer for each in replies(server, query((COOKIE, forged)), 3))


def test_slip_zero_drops_all_limited_responses() -> None:
    with run_in_thread(config(rate_limit=RateLimitConfig(responses_per_s=2, slip=0, exempt=NO_NETWORKS))) as server:
        freeze_window(server)
        found = replies(server, dns.message.make_query("no.ent.test.", "A", flags=0), 5)
        assert [each is None for each in found] == [False, False, True, True, True]


def test_rate_limit_resets_every_second() -> None:
    with run_in_thread(config(rate_limit=LOW)) as server:
        query = dns.message.make_query("short.ent.test.", "A", flags=0)
        replies(server, query, 6)
        limiter = limiter_of(server)
        server.wait_until(lambda: not limiter.exceeded, "a new second")
        (found,) = replies(server, query, 1)
        assert found is not None
        assert found.answer


@pytest.mark.parametrize("limit", [RateLimitConfig(), RateLimitConfig(responses_per_s=0)])
@pytest.mark.slow
@pytest.mark.pure_python
def test_loopback_is_not_limited_by_default_or_when_disabled(limit: RateLimitConfig) -> None:
    with run_in_thread(config(rate_limit=limit)) as server:
        for _ in range(3000):
            assert server.target.query("short.ent.test.", "A").answer


ANSWER = b"\0\0\x84\0\0\1\0\1\0\0\0\0"
NODATA = b"\0\0\x84\0\0\1\0\0\0\1\0\0"
REFERRAL = b"\0\0\x80\0\0\1\0\0\0\2\0\0"
NXDOMAIN = b"\0\0\x84\3\0\1\0\0\0\1\0\0"
REFUSED = b"\0\0\x80\5\0\1\0\0\0\0\0\0"


@pytest.mark.parametrize(
    ("reply", "kind"),
    [
        (ANSWER, ResponseKind.ANSWER),
        (NODATA, ResponseKind.NODATA),
        (REFERRAL, ResponseKind.REFERRAL),
        (NXDOMAIN, ResponseKind.NXDOMAIN),
        (NXDOMAIN[:7] + b"\1" + NXDOMAIN[8:], ResponseKind.NXDOMAIN),
        (REFUSED, ResponseKind.ERROR),
    ],
)
def test_response_kind_is_derived_from_header(reply: bytes, kind: ResponseKind) -> None:
    assert classify_response(reply) is kind


def test_rate_limit_applies_per_network_prefix() -> None:
    limiter = ResponseRateLimiter(LOW)
    for number in range(6):
        limiter.count(f"192.0.2.{number}", ANSWER)
    assert limiter.is_limited("192.0.2.200", ANSWER)
    assert not limiter.is_limited("192.0.3.1", ANSWER)
    assert not limiter.is_limited("192.0.2.1", NODATA)
    for number in range(6):
        limiter.count(f"2001:db8:0:{number:x}::1", ANSWER)
    assert limiter.is_limited("2001:db8:0:ff::9", ANSWER)
    assert not limiter.is_limited("2001:db8:0:100::9", ANSWER)


def test_exempt_client_does_not_exempt_its_network() -> None:
    limiter = ResponseRateLimiter(RateLimitConfig(responses_per_s=5, exempt=NetworkSet.parse(["192.0.2.1"])))
    for _ in range(100):
        limiter.count("192.0.2.1", ANSWER)
    assert not limiter.exceeded
    for _ in range(6):
        limiter.count("192.0.2.2", ANSWER)
    assert limiter.is_limited("192.0.2.2", ANSWER)
    assert not limiter.is_limited("192.0.2.1", ANSWER)


@given(st.integers(0, 5), st.integers(1, 60))
def test_exactly_every_nth_limited_response_slips(slip: int, times: int) -> None:
    limiter = ResponseRateLimiter(RateLimitConfig(slip=slip))
    actions = [limiter.next_action() for _ in range(times)]
    assert actions.count(RrlAction.SLIP) == (times // slip if slip else 0)
    assert (limiter.slipped, limiter.dropped) == (
        times // slip if slip else 0,
        times - (times // slip if slip else 0),
    )


@pytest.mark.parametrize(("ipv4", "ipv6"), [(33, 56), (20, 56), (24, 0), (24, 129)])
def test_prefix_length_must_be_multiple_of_8(ipv4: int, ipv6: int) -> None:
    with pytest.raises(ValueError, match="must be a multiple of 8"):
        RateLimitConfig(ipv4_prefix=ipv4, ipv6_prefix=ipv6)


def test_defaults_exempt_cluster_resolvers_and_limit_public_clients() -> None:
    private = ["10.244.0.5", "172.31.0.5", "192.168.0.5", "100.64.0.5", "169.254.20.10", "fd00::5"]
    public = ["198.51.100.7", "172.32.0.5", "100.128.0.5", "2001:db8::5"]
    defaults = LimitOptions().rate
    with run_in_thread(config(rate_limit=defaults)) as server:
        freeze_window(server)
        for limiter in (ResponseRateLimiter(defaults), limiter_of(server)):
            for client in (private + public) * (3000 // limiter.stride):
                limiter.count(client, ANSWER)
            assert [client for client in private + public if limiter.is_limited(client, ANSWER)] == public


def test_the_server_logs_when_limiting_starts() -> None:
    limit = RateLimitConfig(responses_per_s=1, slip=1, exempt=NO_NETWORKS)
    with capture_logs() as logs, run_in_thread(config(rate_limit=limit)) as server:
        deadline_s = time.monotonic() + 30
        while not any("limiting started" in each["event"] for each in logs):
            assert time.monotonic() < deadline_s
            replies(server, dns.message.make_query("short.ent.test.", "A"), 5)


def test_each_period_of_limiting_is_logged_once() -> None:
    limiter, log = ResponseRateLimiter(LOW), RateLimitLog()
    with capture_logs() as logs:
        for second in range(100):
            if second in (5, 6, 20, 90):
                limiter.next_action()
            log.tick(limiter)
    assert [(each["log_level"], each["limited"]) for each in logs] == [("warning", 1), ("info", 3), ("warning", 1)]
