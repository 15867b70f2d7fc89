"""Names with arbitrary octets, which the product only reads from the wire."""

from lib.zonemodel.name import WireName


def from_labels(labels: list[bytes]) -> WireName:
    """Encode labels, leftmost first, as a wire-format name."""
    return WireName(b"".join(bytes((len(label),)) + label for label in labels) + b"\0")
