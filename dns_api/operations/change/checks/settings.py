"""Checks for changes to who can edit or copy a zone."""

from collections.abc import AsyncIterator

from dns_api.operations.change.checks.evidence import Evidence
from dns_api.operations.change.concern import Concern, Severity
from dns_api.operations.change.proposal import Fate
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.credentials import list_credentials
from dns_api.operations.read.objects import StoredZone, parse_conditions, servers_of
from dns_api.operations.read.selection import with_domain


async def lost_grants(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if an edit of a Zone takes a grant away, and name the records that are frozen as a result."""
    for old, new in (each.versions for each in evidence.effects if each.versions):
        if old.spec.allowed_record_sets != new.spec.allowed_record_sets:
            from dns_api.operations.change.lost_grants import describe_lost_grants  # Loads RE2.

            async for text in describe_lost_grants(evidence.reader, old, new):
                yield Concern(text)


async def risky_settings(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if a manifest of a ZoneClass opens transfers, or needs a change at the registrar."""
    for effect in evidence.effects:
        if effect.class_versions is None:
            continue
        from controllers.audit import settings  # Loads RE2.

        old, new = effect.class_versions
        before, after = old.spec.parameters if old else None, new.spec.parameters
        if old is not None and effect.fate is not Fate.CREATED:
            for text in settings.find_setting_warnings(effect.zone, before, after):
                yield Concern(text)
        elif is_hosted(effect.zone) and (
            problem := settings.describe_open_transfers(effect.zone.domain, after, before)
        ):
            yield Concern(f"{problem}; {settings.TRANSFER_FIX}")


async def earlier_credentials(evidence: Evidence) -> AsyncIterator[Concern]:
    """Name the keys and tokens that get access to a new Zone, because they were made for an earlier one of its name."""
    created = {each.zone.key for each in evidence.having(Fate.CREATED)}
    for each in (await list_credentials(evidence.reader, created)).found:
        problem = f"{each} already exists for Zone {each.zone}, and gets access to the new zone"
        yield Concern(f"{problem}; if it should not, run `{each.revoke_command}`")


def _is_served(zone: StoredZone) -> bool:
    return bool(zone.status.name_servers) and not zone.deleting and not parse_conditions(zone.manifest).is_rejected


async def second_zones(evidence: Evidence) -> AsyncIterator[Concern]:
    """Reject a new Zone whose domain another Zone has on the same name servers, or in the same account."""
    created = evidence.having(Fate.CREATED)
    stored = await evidence.read_zones(with_domain({each.zone.domain for each in created})) if created else []
    leaving = {each.zone.key for each in evidence.having(Fate.DELETED, Fate.RELEASED)}
    # A Zone that is not served may be waiting for the domain itself, or be about to lose it.
    served = [each for each in stored if _is_served(each) and each.key not in leaving]
    holders = [(each, servers_of(each)) for each in served]
    for effect in created:
        zone = effect.zone
        for other, servers in (each for each in holders if each[0].domain == zone.domain and each[0].key != zone.key):
            if effect.zone_class and (servers.are_shared_with(effect.servers) or other.class_key == zone.class_key):
                problem = f"a zone for {zone.domain} already exists there as {other.key}, so Zone {zone.key} would not be served"
                yield Concern(
                    f"{problem}; use that Zone, or choose another server group for a second view", Severity.REJECTION
                )
        holders.append((zone, effect.servers))
