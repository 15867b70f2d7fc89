"""The checks for harmful settings. Nobody reads the warnings of a sync, and one-pod installations have no admission."""

from collections.abc import AsyncIterator
from datetime import timedelta
from typing import Final

from controllers.api.group import ZONE_CLASSES
from controllers.api.traits import traits_of
from controllers.api.zone_class import parse_zone_class
from controllers.audit.settings import TRANSFER_FIX, UNNAMED_ZONES, describe_open_transfers
from dns_api.operations.diagnose.doctor.report import warning
from dns_api.operations.diagnose.doctor.zones import scan_zones
from dns_api.operations.diagnose.finding import Finding
from dns_api.operations.read.credentials import list_credentials
from dns_api.operations.read.objects import parse_each
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.scan import scan
from lib.base.timestamp import parse_time, utc_now

_ONE_SYNC: Final = timedelta(hours=1)
"""A GitOps tool can create a key before the key's Zone."""
_NEW_ZONE: Final = timedelta(days=7)
"""After that, an older key counts as wanted. The finding could otherwise be ended only by replacing the key."""


async def check_transfers(reader: Reader) -> AsyncIterator[Finding]:
    """Warn about each ZoneClass that lets a large part of the Internet transfer its zones."""
    async for obj in scan(reader, ZONE_CLASSES):
        for zone_class in parse_each(parse_zone_class, [{**obj, "kind": ZONE_CLASSES.kind}]):
            is_hosted = traits_of(zone_class.spec.provider.name).has_server_groups
            if is_hosted and (problem := describe_open_transfers(UNNAMED_ZONES, zone_class.spec.parameters)):
                subject = f"{ZONE_CLASSES.plural}/{zone_class.key}"
                yield warning("transfers", subject, problem, f"in spec.parameters.transfer.allow, {TRANSFER_FIX}")


async def check_earlier_credentials(reader: Reader) -> AsyncIterator[Finding]:
    """Warn about the keys and tokens of a new Zone that were made for an earlier Zone of that name."""
    times = {zone.key: parse_time(zone.meta.creation_timestamp) async for zone in scan_zones(reader)}
    new = {key: time for key, time in times.items() if time is not None and utc_now() - time < _NEW_ZONE}
    for each in (await list_credentials(reader, new)).found:
        if (created := parse_time(each.created)) is not None and new[each.zone] - created > _ONE_SYNC:
            problem = f"{each} is older than this Zone, and has access to it"
            yield warning("credentials", str(each.zone), problem, f"if it should not, run `{each.revoke_command}`")
