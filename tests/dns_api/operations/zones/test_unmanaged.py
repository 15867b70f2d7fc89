"""Which of a server's records count as the content of a moving zone."""

import dns.rdata

from controllers.providers.shared.lifecycle.rrset import RRset
from dns_api.operations.zones.unmanaged import without_name_servers
from lib.zonemodel.records import RecordType


def rrset(name: str, kind: str, text: str) -> RRset:
    return RRset(name, RecordType(kind), 300, (dns.rdata.from_text("IN", kind, text).to_digestable(),))


def test_only_the_addresses_of_the_apex_name_servers_belong_to_the_server() -> None:
    own = [rrset("a.test", "NS", "ns.a.test."), rrset("ns.a.test", "A", "192.0.2.53")]
    content = [
        rrset("ns.a.test", "TXT", "rack-1"),
        rrset("lab.a.test", "NS", "ns.lab.a.test."),
        rrset("ns.lab.a.test", "A", "192.0.2.54"),
    ]
    assert without_name_servers([*own, *content], "a.test") == [own[0], *content]
