"""The stored state that tells an edit of a Zone's source settings from a change of a source.

A generated RecordSet has the digest of the settings that last selected it, and its Zone's status has those settings.
If they would still select the source, only an edit of a Zone has left the name out, and its removal needs a confirmation.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from controllers.api.endpoint_group import SELECTED_BY_ANNOTATION
from controllers.api.group import CONFIRM_CHANGE
from controllers.api.record_set import RecordSet
from controllers.api.zone import Zone
from controllers.api.zone_sources import (
    ALL_SOURCES,
    DIGEST_CHARS,
    MATCH_ALL,
    SourceHistory,
    SourceSelector,
    SourceSettings,
)

MAX_STORED_SETTINGS: Final = 8
"""Bounds the size of a Zone's status. A name whose settings are no longer stored stays frozen, whatever its source does."""
NO_SETTINGS: Final = SourceSettings()
"""The settings of a Zone that publishes every source. They are never stored, and a RecordSet has no annotation for them."""
_NO_HISTORY: Final = SourceHistory()


def current_settings(zone: Zone, zones_of_domain: Iterable[Zone], children: Iterable[Zone] = ()) -> SourceSettings:
    """Return the settings that decide which sources a Zone publishes now.

    `children` are the child Zones in other views. Without them, the result is only good for its `selecting` part.
    """
    sources = zone.spec.sources or ALL_SOURCES
    selected_elsewhere: list[SourceSelector] = []
    if not sources.has_selectors:
        for other in sorted(zones_of_domain, key=lambda each: each.key):
            selected_elsewhere += specific_selectors(other)
    child_zones = tuple(sorted({each.spec.domain_name for each in children})) or None
    if sources == ALL_SOURCES and not selected_elsewhere:
        return NO_SETTINGS if child_zones is None else SourceSettings(child_zones=child_zones)
    return SourceSettings(
        sources=sources, selected_elsewhere=tuple(selected_elsewhere) or None, child_zones=child_zones
    )


def specific_selectors(zone: Zone) -> Iterator[SourceSelector]:
    """Yield the selectors by which a Zone takes sources from the others, in a form that needs no default namespace."""
    for selector in (zone.spec.sources or ALL_SOURCES).select or ():
        if selector.gateways:
            namespace = zone.meta.namespace
            refs = (each.model_copy(update={"namespace": each.namespace or namespace}) for each in selector.gateways)
            yield selector.model_copy(update={"gateways": tuple(refs)})
        elif selector != MATCH_ALL:
            yield selector


def stored_settings(zone: Zone) -> tuple[SourceSettings, ...]:
    return (zone.status.source_history or _NO_HISTORY).settings or ()


def selected_by(record_set: RecordSet) -> str:
    """Return the digest of the settings that last selected a generated RecordSet."""
    return record_set.meta.annotations.get(SELECTED_BY_ANNOTATION, NO_SETTINGS.digest)


def find_settings(zone: Zone, digest: str) -> SourceSettings | None:
    """Return a Zone's settings with this digest, or None if they are unknown, for example after a restore."""
    return next((each for each in (NO_SETTINGS, *stored_settings(zone)) if each.digest == digest), None)


def removal_hash(zone: Zone, current: SourceSettings) -> str:
    """Return the value of the annotation that confirms the removal of every name that the `current` settings leave out.

    It is known before the edit, so that both can be in one commit. It does not depend on the names, so no source can
    invalidate it. It changes once it is used, so an annotation that stays behind does not confirm a repetition of the edit.
    """
    used = (zone.status.source_history or _NO_HISTORY).confirmations or 0
    return hashlib.sha256(f"{zone.meta.uid} {current.digest} {used}".encode()).hexdigest()[:DIGEST_CHARS]


def is_removal_confirmed(zone: Zone, current: SourceSettings) -> bool:
    """Return whether the names that a Zone's `current` settings leave out may be deleted."""
    if (zone.status.source_history or _NO_HISTORY).confirmed == current.digest:
        return True
    hashes = {each.strip() for each in zone.meta.annotations.get(CONFIRM_CHANGE, "").split(",")}
    return removal_hash(zone, current) in hashes


def next_history(zone: Zone, current: SourceSettings, is_in_use: Callable[[str], bool]) -> SourceHistory | None:
    """Return a Zone's `status.sourceHistory`. `is_in_use` returns whether any of its RecordSets has a digest."""
    stored = zone.status.source_history or _NO_HISTORY
    selecting = current.selecting
    settings = [] if selecting == NO_SETTINGS else [selecting]
    settings += (each for each in stored.settings or () if each.digest != selecting.digest and is_in_use(each.digest))

    confirmed = current.digest if is_removal_confirmed(zone, current) else None
    confirmations = stored.confirmations
    if confirmed is not None and confirmed != stored.confirmed:
        confirmations = (confirmations or 0) + 1
    history = SourceHistory(
        settings=tuple(settings[:MAX_STORED_SETTINGS]) or None, confirmed=confirmed, confirmations=confirmations
    )
    return None if history == _NO_HISTORY else history
