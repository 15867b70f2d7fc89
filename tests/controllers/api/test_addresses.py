"""The addresses and hosts that a RecordSet discloses."""

from typing import Any

import pytest

from controllers.api.addresses import list_targets
from controllers.api.record_set import RecordSetSpec

ALIAS = {"dnsName": "lb.internal."}


@pytest.mark.parametrize(
    ("kind", "fields", "expected"),
    [
        ("A", {"a": {"addresses": ["10.0.0.1"]}}, ["10.0.0.1"]),
        ("A", {"options": {"alias": ALIAS}}, ["lb.internal."]),
        ("A", {"options": {"routing": {"weighted": [{"id": "blue.lan", "alias": ALIAS}]}}}, ["lb.internal."]),
        ("CNAME", {"cname": {"target": "nas.lan"}}, ["nas.lan"]),
        ("MX", {"rdata": ["10 mail.lan."]}, ["mail.lan"]),
        ("SRV", {"rdata": ["0 0 389 dc.corp."]}, ["dc.corp"]),
        ("HTTPS", {"rdata": ["1 web.lan. alpn=h2"]}, ["web.lan"]),
        ("MX", {"rdata": ["nonsense"]}, []),
        ("TXT", {"txt": {"values": ["nas.lan"]}}, []),
    ],
)
def test_targets(kind: str, fields: dict[str, Any], expected: list[str]) -> None:
    common = {"zoneRef": {"name": "zone"}, "provider": {"name": "any", "version": "v1"}, "name": "www", "type": kind}
    assert list_targets(RecordSetSpec.model_validate(common | fields)) == expected
