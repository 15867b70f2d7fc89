"""Checks for a new zone that resolvers will not reach."""

from collections.abc import AsyncIterator

from controllers.api.delegation import is_denied_by_copy
from dns_api.operations.change.checks.evidence import Evidence
from dns_api.operations.change.concern import Concern
from dns_api.operations.change.proposal import Fate


async def children_of_signed_copies(evidence: Evidence) -> AsyncIterator[Concern]:
    """Warn about a new Zone below a signed secondary zone that does not delegate it. Only the primary can do that."""
    for child in evidence.having(Fate.CREATED):
        for parent in await evidence.read_parents(child):
            if is_denied_by_copy(parent.provider_data, parent.domain, child.zone.domain):
                problem = f"the signed zone {parent.domain} does not delegate {child.zone.domain}"
                fix = f"add NS records for it at the primary of {parent.domain}"
                yield Concern(f"{problem}, so validating resolvers will reject its names; {fix}")
