"""Choosing a zone and editing its records, without an API server."""

from typing import Any
from unittest.mock import AsyncMock

import pytest

from controllers.api.endpoint_group import ENDPOINT_MANAGER, MANAGED_BY_LABEL
from dns_api.operations.input.values import InputError, parse_domain
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.store import Record, find_owner, infer_zone
from dns_api.operations.records.editor import ZoneEditor
from lib.zonemodel.name import Fqdn
from lib.zonemodel.records import RecordType, decode_rrset
from lib.zonemodel.records.rdata import parse_rdata
from tests.dns_api.operations.objects import parsed_zone
from tests.dns_api.operations.record_editing import WWW


def test_existing_values_keep_their_case() -> None:
    kind, value = RecordType.PTR, r"My\032Printer._ipp._tcp.z.test."
    spec = {"name": WWW, "type": kind, **decode_rrset(kind, [parse_rdata(kind.code, value)])}
    old = Record({"metadata": {"namespace": "n", "name": "r"}, "spec": spec}, Fqdn("z.test"))
    (change,) = ZoneEditor(parsed_zone(domainName="z.test"), [old], "n").add(WWW, kind, ["other"])
    assert set(change.record.values) == {value, "other.z.test."}


def test_networks_become_reverse_zones() -> None:
    assert parse_domain("192.0.2.0/24") == "2.0.192.in-addr.arpa"
    assert parse_domain("2001:db8::/32") == "8.b.d.0.1.0.0.2.ip6.arpa"
    assert parse_domain("192.0.2.128/25") == "128/25.2.0.192.in-addr.arpa"
    with pytest.raises(InputError, match="4 reverse zones"):
        parse_domain("10.0.0.0/22")
    with pytest.raises(InputError, match="is an address"):
        parse_domain("192.0.2.1")


async def test_refused_zone_of_another_tenant_is_not_inferred() -> None:
    client = AsyncMock()
    client.list.return_value.items = parent, child = [
        {
            "metadata": {"namespace": namespace, "name": "zone"},
            "spec": {"domainName": domain, "zoneClassRef": {"name": "c"}, "provider": {"name": "p", "version": "v1"}},
            "status": {"conditions": [{"type": "Accepted", "status": accepted, "reason": "Decided"}]},
        }
        for namespace, domain, accepted in (("platform", "z.test", "True"), ("tenant", "www.z.test", "False"))
    ]
    assert (await infer_zone(Reader(client, "default"), "www.z.test")).manifest == parent
    assert (await infer_zone(Reader(client, "tenant"), "www.z.test")).manifest == child


@pytest.mark.parametrize(
    ("marks", "owner", "can_force"),
    [
        ({"labels": {MANAGED_BY_LABEL: ENDPOINT_MANAGER}}, "EndpointRecordSet", False),
        ({"annotations": {"argocd.argoproj.io/tracking-id": "a"}}, "Argo CD", True),
        ({"managedFields": [{"manager": "dns-api-up"}]}, "dns-api up -f", True),
    ],
)
def test_managed_records_are_refused(marks: dict[str, Any], owner: str, can_force: bool) -> None:
    manifest = {"metadata": {"namespace": "n", "name": "r", **marks}, "spec": {"name": WWW, "type": "A"}}
    zone, records = parsed_zone(domainName="z.test"), [Record(manifest, Fqdn("z.test"), find_owner(manifest))]
    with pytest.raises(CommandError, match=f"managed by {owner}"):
        ZoneEditor(zone, records, "n", force=not can_force).delete(WWW, RecordType.A)
    if can_force:
        assert ZoneEditor(zone, records, "n", force=True).delete(WWW, RecordType.A)
