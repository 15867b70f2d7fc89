"""Builders for record sets with routing policies."""

from typing import Any

from controllers.api.zone_unit import UnitRecordSet
from controllers.providers.route53.codec import Route53Record
from controllers.providers.route53.record_group import desired_sets
from controllers.providers.route53.records import Route53Records
from controllers.providers.shared.lifecycle.model import Item
from lib.zonemodel.name import Fqdn
from tests.controllers.providers.route53.harness import DOMAIN
from tests.controllers.providers.route53.in_memory_harness import item
from tests.support.objects import Object

ONE, TWO = "192.0.2.1", "192.0.2.2"
CODEC = Route53Records()


def routed(*addresses: str, ttl: int | None = 60, **routing: Any) -> Object:
    body = {"addresses": list(addresses)} if addresses else None
    fields = item("www", ONE) | {"a": body, "ttl": ttl, "options": {"routing": routing}}
    return {name: value for name, value in fields.items() if value is not None}


def convert(fields: Object) -> Item:
    return CODEC.convert(UnitRecordSet.model_validate(fields), Fqdn(DOMAIN))


def sets(fields: Object) -> tuple[Route53Record, ...]:
    converted = convert(fields)
    assert not converted.error
    return desired_sets(converted)


def weighted(name: str, weight: int = 1, address: str = ONE, ttl: int = 60) -> Object:
    return routed(address, ttl=ttl, weighted=[{"id": name, "weight": weight}])
