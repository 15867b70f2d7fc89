"""The limits on NSEC3 parameters, for every source of zones. A name server hashes names for each negative answer."""

from typing import Final

MAX_ITERATIONS: Final = 50
"""RFC 9276 requires 0. Older zones still use a few, but validators treat a zone with many as unsigned (appendix A)."""
MAX_SALT_OCTETS: Final = 32
"""With such a salt, an iteration still hashes only one SHA-1 block."""


def find_excess(nsec3param: bytes) -> str | None:
    """Return what makes the RDATA of an NSEC3PARAM record too expensive to serve, or None."""
    fix = "sign the zone with 0 iterations and no salt (RFC 9276 section 3.1)"
    iterations, salt_octets = int.from_bytes(nsec3param[2:4]), int.from_bytes(nsec3param[4:5])
    if iterations > MAX_ITERATIONS:
        return f"{iterations} NSEC3 iterations; the maximum is {MAX_ITERATIONS}, so {fix}"
    if salt_octets > MAX_SALT_OCTETS:
        return f"an NSEC3 salt of {salt_octets} octets; the maximum is {MAX_SALT_OCTETS}, so {fix}"
    return None
