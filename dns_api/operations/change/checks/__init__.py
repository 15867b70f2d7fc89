"""The checks that warn about a change, or reject it, before the change is written.

Suppose that a change adds `lab NS` to example.com, which already has `www.lab A`. The check `hidden_records` warns that
the delegation hides `www.lab`. A check sees only the effects of a change. So the warning is the same whether the change
comes from an import, a rollback or the console.

`kubectl apply` runs none of these checks. So a check only calls a rule in `controllers/` or `lib/` early, which the
manager applies to every writer. Read `evidence.py` first, for what a check can see. To add a check, write its function
in this package, list the function in `CHECKS`, and give its harm a row in docs/reference/safeguards.md.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from typing import Final

from dns_api.operations.change.checks.delegation import children_of_signed_copies
from dns_api.operations.change.checks.deletions import (
    beyond_undo,
    guarded_zones,
    name_server_addresses,
    retained_records,
)
from dns_api.operations.change.checks.evidence import Evidence
from dns_api.operations.change.checks.hidden import (
    hidden_records,
    names_of_parent,
    sources_of_other_views,
    wildcards_of_parent,
)
from dns_api.operations.change.checks.private import private_data, private_zones_on_public_servers, public_reverse_zones
from dns_api.operations.change.checks.records import (
    broken_records,
    likely_mistakes,
    managed_records,
    proxy_changes,
    rejected_records,
    unchecked_health,
)
from dns_api.operations.change.checks.settings import earlier_credentials, lost_grants, risky_settings, second_zones
from dns_api.operations.change.concern import Concern

CHECKS: Final[Sequence[Callable[[Evidence], AsyncIterator[Concern]]]] = (
    retained_records,
    name_server_addresses,
    hidden_records,
    names_of_parent,
    sources_of_other_views,
    wildcards_of_parent,
    likely_mistakes,
    proxy_changes,
    broken_records,
    unchecked_health,
    managed_records,
    children_of_signed_copies,
    public_reverse_zones,
    private_zones_on_public_servers,
    rejected_records,
    second_zones,
    lost_grants,
    risky_settings,
    guarded_zones,
    private_data,
    earlier_credentials,
    beyond_undo,
)


async def run_checks(evidence: Evidence) -> list[Concern]:
    return [concern for check in CHECKS async for concern in check(evidence)]
