"""Builders for the items and RRsets of the codec for whole record sets."""

from typing import Any

from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.rrset import RRset, RRsetCodec
from lib.zonemodel.records import RecordType
from lib.zonemodel.records.rdata import parse_rdata
from tests.controllers.providers.shared.lifecycle.fake import DOMAIN

CODEC = RRsetCodec()
WWW = f"www.{DOMAIN}"


def rrset(rdtype: str, *texts: str, name: str = WWW, ttl_s: int | None = 60, **fields: Any) -> RRset:
    kind = RecordType(rdtype)
    return RRset(name, kind, ttl_s, tuple(sorted(parse_rdata(kind.code, each) for each in texts)), **fields)


def source(rdtype: str = "A", **fields: Any) -> UnitRecordSet:
    required = {"record_set_namespace": "team", "record_set_name": "www", "observed_generation": 1}
    body = {"a": {"addresses": ["192.0.2.1"]}} if rdtype == "A" else {}
    return UnitRecordSet.model_validate({**required, "name": "www", "type": rdtype, "ttl": 60, **body, **fields})


def item(rdtype: str = "A", **fields: Any) -> Item:
    return CODEC.convert(source(rdtype, **fields), DOMAIN)
