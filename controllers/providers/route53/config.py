"""Runtime configuration of the Route 53 provider."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Final

from controllers.providers.shared.api import ProviderBinding

GROUP: Final = "route53.dns.appthrust.io"
PROVIDER_NAME: Final = GROUP

REQUESTS_PER_S: Final = 5.0
"""The per-account request limit (Route 53 Developer Guide, "Quotas")."""


@dataclass(frozen=True, slots=True)
class Intervals:
    """Requeue and retry intervals.

    Attributes:
        resync_s: Resync period of an unchanged zone.
        change_poll_s: Time between GetChange calls for a pending change.
        rejection_retry_s: Delay before retrying a rejected change.
        retry_s: Initial backoff after a transient failure. It doubles up to `max_retry_s`.
        outage_s: How long a record stays Programmed while the API is unavailable.
        credential_check_s: Time between checks of working credentials.
    """

    resync_s: float = 600.0
    change_poll_s: float = 5.0
    rejection_retry_s: float = 300.0
    retry_s: float = 2.0
    max_retry_s: float = 300.0
    outage_s: float = 30.0
    credential_check_s: float = 900.0


@dataclass(frozen=True, slots=True)
class Route53Config:
    """Provider settings.

    An empty `allowed_accounts` allows all AWS accounts. `endpoint_url` overrides the Route 53 and STS endpoints.
    """

    binding: ProviderBinding = field(default_factory=lambda: ProviderBinding.for_provider(PROVIDER_NAME))
    allowed_accounts: frozenset[str] = frozenset()
    requests_per_s: float = REQUESTS_PER_S
    endpoint_url: str | None = None
    intervals: Intervals = field(default_factory=Intervals)
