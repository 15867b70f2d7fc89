"""Checks for changes to who can edit or copy a zone."""

from __future__ import annotations

from collections.abc import AsyncIterator

from dns_api.operations.change.checks.evidence import Evidence
from dns_api.operations.change.concern import Concern
from dns_api.operations.change.proposal import Fate
from dns_api.operations.read.credentials import list_credentials


async def lost_grants(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn if an edit of a Zone takes a grant away, and name the records that are frozen as a result."""
    for old, new in (each.versions for each in evidence.effects if each.versions):
        if old.spec.allowed_record_sets != new.spec.allowed_record_sets:
            from dns_api.operations.change.lost_grants import describe_lost_grants  # Loads RE2.

            async for text in describe_lost_grants(evidence.reader, old, new):
                yield Concern(text)


async def earlier_credentials(evidence: Evidence) -> AsyncIterator[Concern]:
    """Name the keys and tokens that get access to a new Zone, because they were made for an earlier one of its name."""
    created = {each.zone.key for each in evidence.having(Fate.CREATED)}
    for each in (await list_credentials(evidence.reader, created)).found:
        problem = f"{each} already exists for Zone {each.zone}, and gets access to the new zone"
        yield Concern(f"{problem}; if it should not, run `{each.revoke_command}`")
