"""The advice for a Zone whose sources another view has taken, with a selector or with a child Zone.

Suppose that a private view selects the classes `internal` and `nginx`, and that Helm keeps it after a rollback. The
public Zone then has no edit left to undo. Deleting the private Zone, or selecting everything, would publish the
internal names. So the advice is a narrow selector for the public Zone.

Only the Zone's owner knows which classes are public. A selector is therefore never derived from the sources, which
tenants control, and among which an internal one may have been public before its view was added. Nor is an earlier
selector offered: it may have been rolled back because it listed an internal class.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import Final

from controllers.api.source_history import NO_SETTINGS, find_settings, specific_selectors
from controllers.api.zone import Zone
from controllers.api.zone_sources import (
    ALL_SOURCES,
    SourceSettings,
    ZoneSources,
)
from kube.text import format_list

MAX_LISTED_ZONES: Final = 3
_EXAMPLE: Final = "[{ingressClasses: [PUBLIC_CLASS]}]"


def advise_selector(zone: Zone, views: Iterable[Zone], selected_by: Collection[str]) -> str | None:
    """Return sentences with the cause of frozen names and the fix, or None if no other view can be the cause.

    Args:
        views: The other Zones of the domain.
        selected_by: The digests of the settings that last selected the frozen RecordSets.
    """
    sources = zone.spec.sources or ALL_SOURCES
    if sources.has_selectors:
        return None
    earlier = [find_settings(zone, each) for each in selected_by]
    takers = [view for view in views if any(_has_taken_sources(view, each or NO_SETTINGS) for each in earlier)]
    if not takers:
        return None
    names = format_list(sorted(f"Zone {each.key}" for each in takers), MAX_LISTED_ZONES)
    advice = (
        f"Zone {zone.key} has no selector, so it loses the sources selected by {names}. "
        f"To keep the names, make Zone {zone.key} list its public Ingress classes or Gateways in spec.sources.select "
        f"(sources.select in Helm's values), as in {_EXAMPLE}. Cover its other public sources too, "
        "such as Services, but no internal ones."
    )
    if any(each is not None and _without_selectors(each.sources) != _without_selectors(sources) for each in earlier):
        return f"{advice} Other fields of its spec.sources have changed too, and may leave out names."
    return advice


def advise_on_children(zone: Zone, children: Sequence[Zone]) -> str:
    """Return sentences with the cause and the fix for the names that child Zones in other views have frozen."""
    names = format_list([f"Zone {each.key}" for each in children], MAX_LISTED_ZONES)
    cause = f"These names now belong to {names} in another view, which the clients of Zone {zone.key} cannot reach."
    if any(each.meta.namespace != zone.meta.namespace for each in children):
        # `coverChildZones` has no effect on another tenant's Zone.
        return f"{cause} To keep the names, add a Zone for that domain to this view. Otherwise, confirm their deletion."
    return (
        f"{cause} To keep the names, set spec.sources.coverChildZones in Zone {zone.key}, which then also publishes "
        "the internal sources that it selects there. Otherwise, confirm their deletion."
    )


def _has_taken_sources(view: Zone, earlier: SourceSettings) -> bool:
    """Return whether a view has a selector that took nothing from the Zone under its `earlier` settings."""
    return any(each not in (earlier.selected_elsewhere or ()) for each in specific_selectors(view))


def _without_selectors(sources: ZoneSources | None) -> ZoneSources:
    return (sources or ALL_SOURCES).model_copy(update={"select": None, "fallback": None})
