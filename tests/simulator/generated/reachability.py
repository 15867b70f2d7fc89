"""Whether a zone is public or private. Like the model, this follows the documentation and imports nothing of the product."""

from collections.abc import Collection
from typing import Final

INTERNET, PRIVATE_NETWORK = "Internet", "PrivateNetwork"
"""The values of `spec.reachableFrom`."""
CLOUDS: Final = ("route53", "cloudflare")
"""The generated runs have no private zones at these providers."""
PROMISE: Final = "private_child_stays_out_of_public_parent"
PRIVATE_PREFIXES: Final = ("10.", "192.168.")
"""The private networks from which the generated runs take addresses."""


def find_reachability(
    provider: str, declared: str | None, server_addresses: Collection[str], *, asks_for_delegation: bool
) -> str | None:
    """Return INTERNET, PRIVATE_NETWORK, or None if nothing says who can reach a zone.

    Args:
        declared: The Zone's `spec.reachableFrom`.
        server_addresses: The addresses that the ZoneClass lists for the name servers. Those of a named server group
            are private in the generated runs.
    """
    if provider in CLOUDS:
        return INTERNET
    if declared is not None:
        return declared
    is_private = [each.startswith(PRIVATE_PREFIXES) for each in server_addresses]
    if not is_private or not all(is_private):
        return INTERNET
    return None if asks_for_delegation else PRIVATE_NETWORK
