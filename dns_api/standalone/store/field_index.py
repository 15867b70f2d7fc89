"""An index of one resource's objects by the values of their selectable fields."""

from collections.abc import Iterable, Set

from dns_api.standalone.store.record import Key
from lib.kube.objects import share_text


class FieldIndex:
    """A write only marks its object as `stale`. A reader indexes those first, so unused indexes cost no decoding."""

    def __init__(self, keys: Iterable[Key]) -> None:
        self.stale = set(keys)
        self._terms: dict[Key, tuple[str, ...]] = {}
        self._keys: dict[str, set[Key]] = {}

    def find(self, term: str) -> Set[Key]:
        return self._keys.get(term, frozenset())

    def put(self, key: Key, terms: Iterable[str]) -> None:
        """Replace the terms of an object, each of which has the form `path=value`."""
        self.remove(key)
        self._terms[key] = tuple(map(share_text, set(terms)))
        for term in self._terms[key]:
            self._keys.setdefault(term, set()).add(key)

    def remove(self, key: Key) -> None:
        self.stale.discard(key)
        for term in self._terms.pop(key, ()):
            self._keys[term].remove(key)
            if not self._keys[term]:
                del self._keys[term]
