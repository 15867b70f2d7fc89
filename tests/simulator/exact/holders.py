"""The promises about the holder of a hostname (ADR 0027), which must hold after every batch at a provider."""

from collections.abc import Iterator

from tests.simulator.cluster import Cluster
from tests.simulator.exact.checks import Observations
from tests.simulator.exact.content import Content
from tests.simulator.exact.model import CHILD, Model, Zone
from tests.simulator.exact.tenancy import HOST_TYPES
from tests.simulator.site import TTL


class HolderWatch:
    """Collects what resolvers could see during a change, and compares it with the model before and after.

    Attributes:
        lapsing: The names that may be without records during this change.
    """

    def __init__(self, cluster: Cluster, seen: Observations, zone: Zone) -> None:
        self.is_started = False
        self.lapsing: set[str] = set()
        self._world = cluster.world
        self._seen = seen
        self._zone = zone
        self._history: list[tuple[float, Content]] = []
        self._holders: dict[str, set[str]] = {}
        self._was_delegated = False
        self._cached_until = 0.0

    def observe(self) -> None:
        if not self.is_started:
            return
        now, content = self._world.now, self._seen.records_at(self._zone)
        is_delegated = (CHILD, "NS") in content
        if is_delegated or self._was_delegated:
            self._cached_until = now + TTL - 1  # The product's timestamps have whole seconds.
        self._was_delegated = is_delegated
        if not is_delegated:
            self._history.append((now, content))
        if now < self._cached_until:
            self._history.append((now, self._seen.through_child(self._zone, content)))

    def review(self, after: Model) -> str | None:
        """Return the first promise that was broken since the last review. The zone's model must not have advanced yet."""
        self.observe()
        names = sorted({name for _, content in self._history for name, _ in (*content, *self._zone.content)})
        broken = next((each for name in names for each in self._find_broken(name, after)), None)
        self._history = []
        self.lapsing.clear()
        self._holders = {name: _holders_of(after.main, name) for name in names}
        return broken

    def _find_broken(self, name: str, after: Model) -> Iterator[str]:
        old, new = _answer(self._zone.content, name), _answer(after.main.content, name)
        holders = _holders_of(after.main, name)
        # The sources of one namespace change one after the other, so any of them can be served in between.
        own = {each.target for each in after.sources.values() if each.name == name and each.author in holders}
        has_same_holder = holders == self._holders.get(name)
        is_replaced = not has_same_holder or _types(self._zone.content, name) != _types(after.main.content, name)
        may_lapse = name in self.lapsing or (is_replaced and not self._zone.tenancy.replaces_in_one_step)
        for time, content in self._history:
            found = _answer(content, name)
            problem = f"at {time:.3f}, {name} was {sorted(found)} between {sorted(old)} and {sorted(new)}"
            if old and new and not found and not may_lapse:
                yield f"requested_name_resolves: {problem}"
            if not found <= old | new | own:
                yield f"holder_decides_the_answer: {problem}"
        is_frozen = old != new and _answer(self._history[-1][1], name) == old
        if is_frozen and has_same_holder:
            yield f"holder_decides_the_answer: {name} stays {sorted(old)}, although its holder wants {sorted(new)}"


def _holders_of(zone: Zone, name: str) -> set[str]:
    return {each.author for each in zone.tenancy.published if each.name == name}


def _types(content: Content, name: str) -> list[str]:
    return [each for each in HOST_TYPES if (name, each) in content]


def _answer(content: Content, name: str) -> set[str]:
    return {value.removesuffix(".") for each in _types(content, name) for value in content[name, each].values}
