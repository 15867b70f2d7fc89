"""Find the private zones that anyone can query, because their name servers also serve a public zone.

Suppose that one server group has example.com with the name server 203.0.113.53, and home.example with 192.168.1.53.
The group answers for both zones at every address, so a client on the Internet can look up the addresses of the LAN.

Commands, admission and doctor all ask this module. It does no I/O.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from controllers.api.zone_tree import Servers
from lib.kube.objects import ObjectKey


class ServedZone(NamedTuple):
    """A Zone with its name servers. Without the ZoneClass, `Servers` cannot tell that those are on loopback."""

    key: ObjectKey
    servers: Servers


@dataclass(frozen=True, slots=True)
class ExposedZone:
    """A private Zone, and one of the public Zones on its name servers."""

    private: ServedZone
    public: ServedZone

    def describe(self, *, names_public: bool = True) -> str:
        """Return the problem. Turn `names_public` off if the reader may not learn of the public Zone."""
        public = f"the public Zone {self.public.key}" if names_public else "a public Zone"
        return f"the name servers of {public} also answer for the private Zone {self.private.key}"

    def advise(self, *, names_public: bool = True) -> str:
        key = self.private.key
        fix = (
            f"to hide Zone {key}, create or move it with --server-group; "
            f"if it is public too, run `dns-api zone set {key} --reachable-from internet`"
        )
        if not names_public or not self.public.servers.is_inferred:
            return fix
        return f"{fix}; if neither is, run `dns-api zone set {self.public.key} --reachable-from private-network`"


def find_exposed_zones(zones: Sequence[ServedZone]) -> list[ExposedZone]:
    """Return each private Zone on the name servers of a public Zone, with the last such public Zone in `zones`.

    A zone whose own name servers have only loopback addresses does not count, because it is a trial on one machine.
    """
    public = {each.servers: each for each in zones if each.servers.is_public and each.servers.group is not None}
    private = (each for each in zones if each.servers.is_private and not each.servers.is_on_loopback)
    return [ExposedZone(each, public[each.servers]) for each in private if each.servers in public]


def find_newly_exposed_zones(stored: Sequence[ServedZone], written: Iterable[ServedZone]) -> list[ExposedZone]:
    """Return the private Zones that a write exposes, and that were not exposed before.

    `stored` has the Zones as they are. `written` has those that the write creates or changes, as they will be. An edit
    of a ZoneClass changes each Zone of that class.
    """
    changed = {each.key: each for each in written}
    known = {each.private.key for each in find_exposed_zones(stored)}
    # The changed Zones come last, so that they are named in preference to another public Zone.
    after = [*(each for each in stored if each.key not in changed), *changed.values()]
    return [each for each in find_exposed_zones(after) if each.private.key not in known]
