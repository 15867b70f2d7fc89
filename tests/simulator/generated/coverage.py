"""What generated runs have to reach: every command that changes DNS, every pair of features, and some situations."""

from collections.abc import Iterator
from enum import StrEnum
from itertools import combinations
from typing import Any, Final

from dns_api.cli.main import COMMANDS
from tests.dns_api.cli.command import load_command
from tests.simulator.backends import BACKENDS
from tests.simulator.generated.model import Model
from tests.simulator.site import HOSTED

type Pair = tuple[str, str]


class Situation(StrEnum):
    """A situation that a run counts, because its check would pass unnoticed if the generator never drew it.

    A preview counts only if it shows a change, and if that change was compared with the published records.
    """

    PREVIEW_OF_RECORDS = "preview of an edit of records"
    PREVIEW_OF_SETTINGS = "preview of an edit of a Zone"
    PREVIEW_OF_ZONE = "preview of a new or deleted Zone"
    PREVIEW_OF_OTHER_ZONE = "preview of records in another Zone"
    SAFE_HANDOVER = "safe handover"
    UNSAFE_HANDOVER = "unsafe handover"
    ROUTE_IN_OTHER_VIEW = "route that serves only another view"


_READING: Final = (
    *("zone list", "zone show", "zone history", "zone export", "record list", "name-server list", "token list"),
    *(
        "key list",
        "key show",
        "dnssec status",
        "dnssec export",
        "withdrawal list",
        "ownership show",
        "ownership verify",
    ),
    *("plan", "get", "describe", "wait", "trace", "verify", "doctor", "backup"),
    "migrate external-dns",
)
LEAVE_DNS_ALONE: Final = {
    **dict.fromkeys(_READING, "It only reads, or writes local files."),
    **dict.fromkeys(("up", "server", "manager", "update-gateway"), "It starts a component that every run has."),
    **dict.fromkeys(("token create", "token delete", "key create", "key delete"), "It changes only credentials."),
    **dict.fromkeys(("withdrawal archive", "withdrawal waive"), "A withdrawal only observes records."),
    "uninstall": "It removes only finalizers, and refuses to while a manager runs.",
    "console": "It starts a web server, whose pages call the same operations as the commands.",
}
"""The commands that need no step, and why. Any other command counts as one that changes DNS."""

_PROVIDERS: Final = (HOSTED, *BACKENDS)
_FEATURES: Final = (
    *("signed", "alias", "ownership", "view", "wildcard", "parent", "child", "reverse"),
    *("tenants", "sources", "keys", "health", "guard", "move", "delete"),
)
_ONLY_HOSTED: Final = ("signed", "alias")
_UNSUPPORTED: Final[dict[str, tuple[str, ...]]] = {
    HOSTED: ("ownership",),
    "external": (*_ONLY_HOSTED, "ownership", "keys", "health", "parent"),
}


def all_commands() -> Iterator[str]:
    def walk(name: str, command: Any) -> Iterator[str]:
        if not hasattr(command, "commands"):
            yield name
        for word, subcommand in getattr(command, "commands", {}).items():
            yield from walk(f"{name} {word}", subcommand)

    for name in COMMANDS:
        yield from walk(name, load_command(name).commands[name])


def changing_commands() -> set[str]:
    return set(all_commands()) - LEAVE_DNS_ALONE.keys()


def valid_pairs() -> set[Pair]:
    """Return the pairs of features that the product allows in one domain."""
    pairs = set(combinations(sorted(_FEATURES), 2))
    pairs -= {_pair("ownership", each) for each in _ONLY_HOSTED}
    for provider in _PROVIDERS:
        unsupported = _UNSUPPORTED.get(provider, _ONLY_HOSTED)
        pairs |= {_pair(provider, each) for each in _FEATURES if each not in unsupported}
    return pairs


def pairs_in(model: Model) -> set[Pair]:
    """Return the pairs of features that have met in a domain. The provider of an internal view does not count."""
    pairs: set[Pair] = set()
    for zone in model.zones:
        was_created = zone.exists.target or "deleted" in zone.events
        if zone.included is not None or not was_created:
            continue
        of_views = {name for each in model.views_of(zone) if each is not zone for name in each.features}
        pairs |= set(combinations(sorted(zone.features | (of_views - {HOSTED})), 2))
    return pairs


def _pair(first: str, second: str) -> Pair:
    return min(first, second), max(first, second)
