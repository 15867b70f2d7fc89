"""The check for harmful settings. Nobody reads the warnings of a sync, and one-pod installations have no admission."""

from __future__ import annotations

from collections.abc import AsyncIterator

from controllers.api.group import ZONE_CLASSES
from controllers.api.traits import traits_of
from controllers.api.zone_class import parse_zone_class
from controllers.audit.settings import TRANSFER_FIX, UNNAMED_ZONES, describe_open_transfers
from dns_api.operations.diagnose.doctor.report import warning
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.read.objects import parse_each
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.scan import scan


async def check_transfers(reader: Reader) -> AsyncIterator[Finding]:
    """Warn about each ZoneClass that lets a large part of the Internet transfer its zones."""
    async for obj in scan(reader, ZONE_CLASSES):
        for zone_class in parse_each(parse_zone_class, [{**obj, "kind": ZONE_CLASSES.kind}]):
            is_hosted = traits_of(zone_class.spec.provider.name).has_server_groups
            if is_hosted and (problem := describe_open_transfers(UNNAMED_ZONES, zone_class.spec.parameters)):
                subject = f"{ZONE_CLASSES.plural}/{zone_class.key}"
                yield warning("transfers", subject, problem, f"in spec.parameters.transfer.allow, {TRANSFER_FIX}")
