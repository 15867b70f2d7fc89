"""Runtime configuration of the RFC 2136 provider."""

from dataclasses import dataclass, field
from typing import Final

from controllers.providers.shared.api import ProviderBinding
from controllers.providers.shared.lifecycle import protocol

NAME: Final = "rfc2136"
GROUP: Final = f"{NAME}.dns.appthrust.io"
BINDING: Final = ProviderBinding.for_provider(GROUP)


@dataclass(frozen=True, slots=True)
class Intervals(protocol.Intervals):
    """The lifecycle's intervals, and the time between reads of an identity's Secret."""

    resync_s: float = 300.0
    change_poll_s: float = 0.5
    rejection_retry_s: float = 60.0
    max_retry_s: float = 60.0
    secret_poll_s: float = 10.0


@dataclass(frozen=True, slots=True)
class Rfc2136Config:
    binding: ProviderBinding = BINDING
    intervals: Intervals = field(default_factory=Intervals)
