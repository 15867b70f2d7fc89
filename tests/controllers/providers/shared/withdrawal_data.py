"""A sample withdrawal item of a ZoneUnit."""

from typing import Any, Final

ADDRESS: Final = "192.0.2.1"
WITHDRAWAL: Final[dict[str, Any]] = {
    "claimNamespace": "team",
    "claimName": "old",
    "claimUID": "u-1",
    "claimGeneration": 1,
    "name": "www",
    "type": "A",
    "address": ADDRESS,
}
