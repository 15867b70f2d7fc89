"""Record the source settings that selected each generated RecordSet, to protect names from edits of a Zone.

Suppose that example.com selects the Ingress class `public`, and then stops selecting the Ingress for `www`. If the
Ingress has switched to another class, `www` is deleted without a confirmation. If the Zone was edited to select the
misspelled class `pulbic`, `www` stays frozen until the Zone's owner corrects the edit or confirms the deletion.

To distinguish the two cases, each generated RecordSet has the digest of the settings that last selected its source, and
the Zone's `status.sourceHistory` stores those settings. If the stored settings still select the Ingress, the edit of
the Zone is the cause. See ADR 0031.
"""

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
"""The maximum number of source settings in `status.sourceHistory`, which bounds the size of a Zone's status.

If the settings that last selected a frozen name are dropped, the name stays frozen even if its source changes.
"""
NO_SETTINGS: Final = SourceSettings()
"""The source settings of a Zone that publishes every source.

They are not stored in the Zone's status. A RecordSet without `SELECTED_BY_ANNOTATION` was selected by these settings.
"""
_NO_HISTORY: Final = SourceHistory()


def current_settings(zone: Zone, zones_of_domain: Iterable[Zone], children: Iterable[Zone] = ()) -> SourceSettings:
    """Return the settings that currently decide which sources a Zone publishes.

    Besides the Zone's own `spec.sources`, other Zones matter. A Zone without selectors loses the sources that one of
    the `zones_of_domain` selects. A Zone also loses the names in `children`, its child Zones in other views. A caller
    that omits `children` may use only the `selecting` property of the result.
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
    """Yield the entries of `spec.sources.select` that take sources away from the domain's Zones without selectors.

    An empty selector matches every source but takes none away, so it is skipped. Gateway references get an explicit
    namespace, so that the selectors mean the same in the settings of a Zone in another namespace.
    """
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
    """Return the digest of the Zone's source settings under which a generated RecordSet's source was last selected."""
    return record_set.meta.annotations.get(SELECTED_BY_ANNOTATION, NO_SETTINGS.digest)


def find_settings(zone: Zone, digest: str) -> SourceSettings | None:
    """Return the source settings with this digest in a Zone's status, or None if missing, as after a restore."""
    return next((each for each in (NO_SETTINGS, *stored_settings(zone)) if each.digest == digest), None)


def removal_hash(zone: Zone, current: SourceSettings) -> str:
    """Return the `confirm-change` value for deleting all names that the `current` source settings leave out.

    The hash depends on the settings and not on the names. So the Zone's owner can commit the hash together with the
    edit of the Zone, and a change to a source cannot invalidate the hash. The hash also depends on the number of
    earlier confirmations, so that a forgotten annotation does not confirm the same edit a second time.
    """
    used = (zone.status.source_history or _NO_HISTORY).confirmations or 0
    return hashlib.sha256(f"{zone.meta.uid} {current.digest} {used}".encode()).hexdigest()[:DIGEST_CHARS]


def is_removal_confirmed(zone: Zone, current: SourceSettings) -> bool:
    """Return whether the deletion of the names that a Zone's `current` source settings leave out is confirmed.

    The confirmation is either in the Zone's `confirm-change` annotation, or already recorded in the Zone's status.
    """
    stored = zone.status.source_history or _NO_HISTORY
    # A confirmation from before release 0.4.0 must not delete the names that the class of a Traefik route leaves out.
    if stored.confirmed == current.digest and stored.covers_route_classes:
        return True
    hashes = {each.strip() for each in zone.meta.annotations.get(CONFIRM_CHANGE, "").split(",")}
    return removal_hash(zone, current) in hashes


def next_history(zone: Zone, current: SourceSettings, is_in_use: Callable[[str], bool]) -> SourceHistory | None:
    """Return the next value of a Zone's `status.sourceHistory`, or None if there is nothing to store.

    The history has the `current` source settings, any confirmation of them, and the earlier settings that are still
    needed. `is_in_use` returns whether one of the Zone's RecordSets refers to the settings with a given digest.
    """
    stored = zone.status.source_history or _NO_HISTORY
    selecting = current.selecting
    settings = [] if selecting == NO_SETTINGS else [selecting]
    settings += (each for each in stored.settings or () if each.digest != selecting.digest and is_in_use(each.digest))

    confirmed = current.digest if is_removal_confirmed(zone, current) else None
    confirmations = stored.confirmations
    if confirmed is not None and (confirmed != stored.confirmed or not stored.covers_route_classes):
        confirmations = (confirmations or 0) + 1
    history = SourceHistory(
        settings=tuple(settings[:MAX_STORED_SETTINGS]) or None,
        confirmed=confirmed,
        covers_route_classes=confirmed is not None or None,
        confirmations=confirmations,
    )
    return None if history == _NO_HISTORY else history
