"""A dict whose copies share their entries, so that editing a copy of a large dict costs only as much as the edit."""

from collections.abc import ItemsView, Iterable, Iterator, Mapping, MutableMapping, ValuesView
from typing import Any, Final, NamedTuple, override

MAX_OVERLAY_ENTRIES: Final = 256


class _Layers[K, V](NamedTuple):
    """Shared entries, which are never modified, and one dict's changes to them. None marks a removal."""

    base: dict[K, V]
    overlay: dict[K, V | None]


class OverlayDict[K, V](MutableMapping[K, V]):
    """A modifiable copy of `source`. Values must not be None.

    If `source` is an OverlayDict too, its entries are copied only when many changes have accumulated, or when something
    iterates over them anyway. Several threads may read one that is no longer modified.
    """

    def __init__(self, source: Mapping[K, V]) -> None:
        self._length = len(source)
        if not isinstance(source, OverlayDict):
            self._layers: _Layers[K, V] = _Layers(dict(source), {})
            return
        if len(source._layers.overlay) > MAX_OVERLAY_ENTRIES:
            source._flatten()
        base, overlay = source._layers
        self._layers = _Layers(base, dict(overlay))

    @override
    def get(self, key: K, default: Any = None) -> Any:
        base, overlay = self._layers
        value = overlay[key] if key in overlay else base.get(key)
        return default if value is None else value

    @override
    def __getitem__(self, key: K) -> V:
        value: V | None = self.get(key)
        if value is None:
            raise KeyError(key)
        return value

    @override
    def __contains__(self, key: Any) -> bool:
        return self.get(key) is not None

    @override
    def __setitem__(self, key: K, value: V) -> None:
        old = self.get(key)
        if old is None:
            self._length += 1
        if old is not value:
            self._layers.overlay[key] = value

    @override
    def __delitem__(self, key: K) -> None:
        if key not in self:
            raise KeyError(key)
        self._length -= 1
        self._layers.overlay[key] = None

    @override
    def __len__(self) -> int:
        return self._length

    @override
    def __iter__(self) -> Iterator[K]:
        return iter(self._flatten())

    @override
    def items(self) -> ItemsView[K, V]:
        return _Items(self)

    @override
    def values(self) -> ValuesView[V]:
        return _Values(self)

    def _flatten(self) -> dict[K, V]:
        """Merge the overlay into a new base, and return that."""
        base, overlay = self._layers
        if not overlay:
            return base
        merged = dict(base)
        for key, value in overlay.items():
            if value is None:
                merged.pop(key, None)
            else:
                merged[key] = value
        self._layers = _Layers(merged, {})  # One assignment, so that a reader in another thread sees matching layers.
        return merged


def keys_to_compare[K, V](old: Mapping[K, V], new: Mapping[K, V]) -> Iterable[K]:
    """Return the keys of `old` that `new` may lack or have another value for. They are few if the two share their entries."""
    if isinstance(old, OverlayDict) and isinstance(new, OverlayDict):
        before, after = old._layers, new._layers
        if before.base is after.base:
            return [key for key in before.overlay | after.overlay if key in old]
    return old


class _Items[K, V](ItemsView[K, V]):
    """A live view that does not look up every key, unlike the default."""

    _mapping: OverlayDict[K, V]

    @override
    def __iter__(self) -> Iterator[tuple[K, V]]:
        return iter(self._mapping._flatten().items())


class _Values[V](ValuesView[V]):
    _mapping: OverlayDict[Any, V]

    @override
    def __iter__(self) -> Iterator[V]:
        return iter(self._mapping._flatten().values())
