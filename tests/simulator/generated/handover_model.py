"""Which source each view publishes for a hostname, and which routes must get the warning `HandoverUnsafe`.

The rules are those of "Selectors" and "Routes beside other sources" in docs/reference/sources.md. This module imports
nothing of the product.
"""

from dataclasses import dataclass, field
from typing import Final

ROUTE: Final = "HTTPRoute"


@dataclass(frozen=True, slots=True)
class Source:
    """An object that requests the hostname.

    Attributes:
        traffic: The class of an Ingress, or the Gateway of a route. A Service has neither.
    """

    name: str
    kind: str
    traffic: str | None
    address: str

    @property
    def is_route(self) -> bool:
        return self.kind == ROUTE


@dataclass(frozen=True, slots=True)
class Selector:
    """One entry of `select` or `fallback`. A field that is None matches every source."""

    kind: str | None = None
    traffic: str | None = None

    def __str__(self) -> str:
        return " ".join(each for each in (self.traffic, self.kind) if each) or "all"

    def matches(self, source: Source) -> bool:
        return self.kind in (None, source.kind) and self.traffic in (None, source.traffic)


ALL: Final = Selector()


@dataclass(frozen=True, slots=True)
class Settings:
    """The `spec.sources` of a Zone."""

    select: tuple[Selector, ...] = ()
    fallback: tuple[Selector, ...] = ()
    excluded_address: str | None = None

    def __str__(self) -> str:
        select = ", ".join(map(str, self.select))
        fallback = ", ".join(map(str, self.fallback))
        return f"select [{select}], fallback [{fallback}], excluded address {self.excluded_address}"


@dataclass
class Hostname:
    """One hostname of one namespace. `zones` has the settings of each view of the domain, by the name of its Zone."""

    zones: dict[str, Settings] = field(default_factory=dict)
    sources: list[Source] = field(default_factory=list)

    @property
    def routes(self) -> list[Source]:
        return [each for each in self.sources if each.is_route]

    @property
    def other_sources(self) -> list[Source]:
        return [each for each in self.sources if not each.is_route]

    def addresses_in(self, zone: str) -> frozenset[str]:
        return frozenset(each.address for each in self._published_in(zone))

    def zones_in_warning(self, route: Source) -> set[str]:
        """Return the Zones that a route's warning must name. The route must have no warning if there are none."""
        if self.serves_only_other_views(route):
            return set()
        return {zone for zone in self.zones if self.publishes_other_source(zone) and not self._accepts_a_route(zone)}

    def serves_only_other_views(self, route: Source) -> bool:
        """Return whether a route is published, but only in Zones that publish no other kind of source.

        That is how views give different answers, so nobody is expected to move the hostname.
        """
        accepting = [zone for zone in self.zones if self._accepts(zone, route)]
        return bool(accepting) and not any(map(self.publishes_other_source, accepting))

    def publishes_other_source(self, zone: str) -> bool:
        return any(not each.is_route for each in self._published_in(zone))

    def _accepts_a_route(self, zone: str) -> bool:
        return any(self._accepts(zone, each) for each in self.routes)

    def _published_in(self, zone: str) -> list[Source]:
        """Selected sources come before those of the fallback. Within each group, other kinds come before routes."""
        accepted = [each for each in self.sources if self._accepts(zone, each)]
        selected = [each for each in accepted if self._selects(zone, each)]
        candidates = selected or accepted
        other_kinds = [each for each in candidates if not each.is_route]
        return other_kinds or candidates

    def _accepts(self, zone: str, source: Source) -> bool:
        """Return whether a Zone would publish a source if it were the only one."""
        settings = self.zones[zone]
        if source.address == settings.excluded_address:
            return False
        return self._selects(zone, source) or any(each.matches(source) for each in settings.fallback)

    def _selects(self, zone: str, source: Source) -> bool:
        if selectors := self.zones[zone].select:
            return any(each.matches(source) for each in selectors)
        # A Zone without selectors gets the sources that no other Zone names. The selector for all sources names none.
        naming = [each for settings in self.zones.values() for each in settings.select if each != ALL]
        return not any(each.matches(source) for each in naming)
