"""Tests for CHAOS-class version and identity queries (RFC 4892)."""

import dns.flags
import dns.message
import dns.rcode
import dns.rdataclass
import pytest

from server.answer.chaos import ChaosConfig
from server.protocol.address import NetworkSet
from tests.server.client import DnsClient
from tests.server.threaded_server import config, run_in_thread

LOCALHOST = NetworkSet.parse(["127.0.0.1"])
OTHER_NETWORKS = NetworkSet.parse(["192.0.2.0/24", "2001:db8::/32"])


def query_chaos(target: DnsClient, name: str, rdtype: str = "TXT", *, tcp: bool = False) -> dns.message.Message:
    return target.query(name, rdtype, rdclass=dns.rdataclass.CH, tcp=tcp)


def text(reply: dns.message.Message) -> str:
    (rrset,) = reply.answer
    assert rrset.rdclass == dns.rdataclass.CH
    assert rrset.ttl == 0
    (rdata,) = rrset
    return str(rdata)


@pytest.mark.parametrize("tcp", [False, True])
def test_version_and_identity_are_served_under_bind_and_server_names(tcp: bool) -> None:
    with run_in_thread(config(chaos=ChaosConfig("v1", "pod-7", LOCALHOST))) as server:
        for name in ("version.bind.", "VERSION.server."):
            assert text(query_chaos(server.target, name, tcp=tcp)) == '"v1"'
        for name in ("id.server.", "HostName.BIND."):
            reply = query_chaos(server.target, name, tcp=tcp)
            assert text(reply) == '"pod-7"'
            assert reply.flags & dns.flags.AA
            assert text(query_chaos(server.target, name, "ANY", tcp=tcp)) == '"pod-7"'


def test_non_txt_chaos_query_returns_nodata() -> None:
    with run_in_thread(config(chaos=ChaosConfig("v1", "", LOCALHOST))) as server:
        reply = query_chaos(server.target, "version.bind.", "A")
        assert (reply.rcode(), reply.answer) == (dns.rcode.NOERROR, [])


@pytest.mark.parametrize(
    ("chaos", "name"),
    [
        (ChaosConfig("v1", "pod-7", OTHER_NETWORKS), "version.bind."),
        (ChaosConfig("v1", "pod-7", NetworkSet()), "id.server."),
        (ChaosConfig("", "pod-7", LOCALHOST), "version.server."),
        (ChaosConfig("v1", "", LOCALHOST), "hostname.bind."),
        (ChaosConfig("v1", "pod-7", LOCALHOST), "authors.bind."),
        (ChaosConfig("v1", "pod-7", LOCALHOST), "x.version.bind."),
    ],
)
def test_chaos_query_is_refused_when_unauthorized_or_unconfigured(chaos: ChaosConfig, name: str) -> None:
    with run_in_thread(config(chaos=chaos)) as server:
        reply = query_chaos(server.target, name)
        assert (reply.rcode(), reply.answer) == (dns.rcode.REFUSED, [])


def test_version_bind_is_refused_in_class_in(target: DnsClient) -> None:
    assert target.query("version.bind.", "TXT").rcode() == dns.rcode.REFUSED


def test_chaos_allows_only_loopback_by_default() -> None:
    assert "127.0.0.1" in ChaosConfig().allow
    assert "::1" in ChaosConfig().allow
    assert "192.0.2.1" not in ChaosConfig().allow
    assert "::ffff:127.0.0.1" not in ChaosConfig().allow


def test_oversized_chaos_text_is_rejected() -> None:
    with pytest.raises(ValueError, match="must be at most 255 octets"):
        ChaosConfig("v" * 256)


@pytest.mark.parametrize("name", ["192.0.2.300", "2001:db8::/129", "example.com", "192.0.2.1/24"])
def test_invalid_network_is_rejected(name: str) -> None:
    with pytest.raises(ValueError, match="must be an address or a network"):
        NetworkSet.parse([name])
