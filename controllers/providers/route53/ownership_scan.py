"""Which parts of a hosted zone a search for ownership snapshots can skip.

Route 53 has no filters, but a listing can start at any name. It sorts names by their reversed labels in ASCII order
(API reference, ListResourceRecordSets). In the names of manifests and pages, the label next to the zone is a
hexadecimal hash or a fixed word, so they can appear only at some places in that order.
"""

import re
from typing import Final

from ownership.naming import OWNER_HASH_DIGITS, Layout

_HEX_DIGITS: Final = "0123456789abcdef"
_STATE_LABELS: Final = tuple(layout.state_label for layout in Layout)
_PLAIN_NAME: Final = re.compile(r"[a-z0-9_.-]+")
"""Other characters are escaped, which changes their place in the order."""


def skip_to_snapshots(zone: str, name: str) -> str | None:
    """Return where to continue a listing that has reached `name`, or None if no manifest or page can follow."""
    if name == zone or not _PLAIN_NAME.fullmatch(name):
        return name
    label = name.removesuffix(f".{zone}").rpartition(".")[2]
    leading_digits = len(label) - len(label.lstrip(_HEX_DIGITS))
    if leading_digits >= OWNER_HASH_DIGITS or label.startswith(_STATE_LABELS):
        return name
    # A hyphen sorts before the dot that ends a label, so a skip from `_dnsweaver` to `_dnsweaver-state` would go back.
    if any(each.startswith(f"{label}-") for each in _STATE_LABELS):
        return name
    hash_prefixes = [label[:length] + digit for length in range(leading_digits + 1) for digit in _HEX_DIGITS]
    later = [start for start in (*hash_prefixes, *_STATE_LABELS) if start > label]
    return f"{min(later)}.{zone}" if later else None
