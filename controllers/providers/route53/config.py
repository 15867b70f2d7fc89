"""Runtime configuration of the Route 53 provider."""

from dataclasses import dataclass, field
from typing import Final

from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.lifecycle import protocol

GROUP: Final = "route53.dns.appthrust.io"
PROVIDER_NAME: Final = GROUP

REQUESTS_PER_S: Final = 3.0
BURST_REQUESTS: Final = 20
"""All tools of an account share a burst of 50 requests, and then ten per second (Route 53 Developer Guide, "Quotas")."""
MAX_PENDING_CHANGES: Final = 32
"""Enough for a batch every five seconds while each takes two minutes to propagate."""


@dataclass(frozen=True, slots=True)
class Intervals(protocol.Intervals):
    """The lifecycle's intervals, and the time between checks of working credentials."""

    credential_check_s: float = 900.0


@dataclass(frozen=True, slots=True)
class Route53Config:
    """Provider settings.

    An empty `allowed_accounts` allows all AWS accounts. `endpoint_url` overrides the Route 53 and STS endpoints.
    """

    binding: ProviderBinding = field(default_factory=lambda: ProviderBinding.for_provider(PROVIDER_NAME))
    allowed_accounts: frozenset[str] = frozenset()
    requests_per_s: float = REQUESTS_PER_S
    max_pending_changes: int = MAX_PENDING_CHANGES
    endpoint_url: str | None = None
    intervals: Intervals = field(default_factory=Intervals)
