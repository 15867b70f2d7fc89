import pytest

from dns_api.operations.change.occlusion import ZoneAfterChanges
from dns_api.operations.change.records import Change
from tests.dns_api.operations.objects import content, parsed_zone, record, record_set

WILDCARD = content("*")


@pytest.mark.parametrize(
    ("stored", "added", "expected"),
    [
        ([WILDCARD], [content("shop", "text", "TXT")], ["shop"]),
        ([content("*", "lb.example.net", "CNAME")], [content("shop", "text", "TXT")], ["shop"]),
        ([WILDCARD], [content("_acme-challenge.shop", "text", "TXT")], []),
        ([WILDCARD], [content("_acme-challenge.shop", "acme.example.net", "CNAME")], ["shop"]),
        ([WILDCARD], [content("_acme-challenge.e.d.c.b.a", "text", "TXT")], ["e.d.c.b.a"]),
        ([WILDCARD], [content("_dmarc.shop", "text", "TXT")], ["shop"]),
        ([WILDCARD], [content("a.eu")], ["eu"]),
        ([WILDCARD], [content("shop")], []),
        ([WILDCARD], [content("shop"), content("shop", "text", "TXT")], []),
        ([WILDCARD], [content("mail._domainkey", "text", "TXT")], []),
        ([WILDCARD], [content("@", "text", "TXT")], []),
        ([WILDCARD, content("a.shop")], [content("shop", "text", "TXT")], []),
        ([content("*", "text", "TXT")], [content("shop", "text", "TXT")], []),
        ([content("*.eu")], [content("shop", "text", "TXT")], []),
    ],
)
def test_names_that_lose_the_address_of_a_wildcard(stored, added, expected):
    records = [record(record_set(f"old-{number}", each)) for number, each in enumerate(stored)]
    changes = [Change(None, record(record_set(f"new-{number}", each))) for number, each in enumerate(added)]
    taken = ZoneAfterChanges(records, changes).taken_from_wildcards(parsed_zone())
    assert taken == ({"*": expected} if expected else {})
