"""Describe the edits of a Zone and its ZoneClass."""

from collections.abc import Iterator
from typing import Final

from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from controllers.api.zone_settings import (
    Settings,
    compare_settings,
    read_class_settings,
    read_zone_settings,
    select_kind,
)
from controllers.core.history.authors import Authors, find_manager, find_stamp
from controllers.core.history.pending import SettingsEdit
from lib.kube.objects import ObjectMeta

_CLASS_KEY: Final = "class"


def read_settings(zone: Zone, zone_class: ZoneClass | None, earlier: Settings) -> Settings:
    """Return a zone's settings. While its ZoneClass is missing, those of the class stay as they were."""
    if zone_class is None:
        return {
            **{path: each for path, each in earlier.items() if not path.startswith(f"{ZONES.kind}.")},
            **read_zone_settings(zone),
        }
    return {**read_zone_settings(zone), **read_class_settings(zone, zone_class), _CLASS_KEY: str(zone_class.key)}


def describe_edits(
    authors: Authors, old: Settings, new: Settings, zone: Zone, zone_class: ZoneClass | None
) -> Iterator[SettingsEdit]:
    """Yield an edit for each of the two objects that has changed.

    A zone that gets its first ZoneClass, or another one in a move, has no edit of that class.
    """
    yield from _describe(authors, old, new, ZONES.kind, zone.meta)
    if zone_class is not None and old.get(_CLASS_KEY) == new[_CLASS_KEY]:
        is_local = zone_class.meta.namespace == zone.meta.namespace
        meta = zone_class.meta if is_local else ObjectMeta(zone_class.meta.name)
        yield from _describe(authors, old, new, ZONE_CLASSES.kind, meta)


def _describe(authors: Authors, old: Settings, new: Settings, kind: str, meta: ObjectMeta) -> Iterator[SettingsEdit]:
    if changes := compare_settings(select_kind(old, kind), select_kind(new, kind)):
        stamp = find_stamp(meta, str(meta.generation))
        author = stamp.client if stamp else find_manager(meta, {each.field.partition(".")[0] for each in changes})
        origin = {"author": authors.check(author), "user": authors.find_user(meta)}
        yield SettingsEdit([each.model_copy(update=origin) for each in changes], stamp)
