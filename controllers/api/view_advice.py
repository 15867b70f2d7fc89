"""Explain to a Zone's owner why another view has frozen some of the Zone's names, and how to keep the names.

Suppose that the public Zone for example.com has no selector, and a new private view selects the Ingress classes
`internal` and `nginx`. The public Zone loses the Ingresses of class `nginx`, so their names are frozen. If Helm keeps
the private Zone after a rollback, there is no edit left to undo. Deleting the private Zone, or selecting every source
in the public Zone, would publish the internal names. So the advice is to give the public Zone a narrow selector.

The advice has only a placeholder for that selector, because only the Zone's owner knows which classes are public. A
selector is not derived from the frozen sources: tenants control the sources, and an internal source may have been
public before the private view existed. An earlier selector is not suggested either, because it may have been rolled
back for listing an internal class.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import Final

from controllers.api.source_history import NO_SETTINGS, find_settings, specific_selectors
from controllers.api.zone import Zone
from controllers.api.zone_sources import ALL_SOURCES, SourceSettings, ZoneSources
from lib.base.text import format_list

MAX_LISTED_ZONES: Final = 3
_EXAMPLE: Final = "[{ingressClasses: [PUBLIC_CLASS]}]"


def advise_selector(zone: Zone, views: Iterable[Zone], selected_by: Collection[str]) -> str | None:
    """Return advice for a Zone whose names are frozen because another Zone of the domain now selects their sources.

    Return None if that cannot be the cause: `zone` has selectors of its own, or no view has gained a selector.

    Args:
        views: The other Zones of the domain.
        selected_by: The digests of the source settings that last selected the frozen RecordSets.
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
    """Return advice for a Zone whose names are frozen because they now belong to child Zones in other views."""
    names = format_list([f"Zone {each.key}" for each in children], MAX_LISTED_ZONES)
    cause = f"These names now belong to {names} in another view, which the clients of Zone {zone.key} cannot reach."
    if any(each.meta.namespace != zone.meta.namespace for each in children):
        # Do not suggest `coverChildZones`, because that field has no effect on a child Zone in another namespace.
        return f"{cause} To keep the names, add a Zone for that domain to this view. Otherwise, confirm their deletion."
    return (
        f"{cause} To keep the names, set spec.sources.coverChildZones in Zone {zone.key}, which then also publishes "
        "the internal sources that it selects there, so a public Zone needs spec.sources.select too. "
        "Otherwise, confirm their deletion."
    )


def _has_taken_sources(view: Zone, earlier: SourceSettings) -> bool:
    """Return whether `view` has gained a selector since another Zone's `earlier` source settings were recorded."""
    return any(each not in (earlier.selected_elsewhere or ()) for each in specific_selectors(view))


def _without_selectors(sources: ZoneSources | None) -> ZoneSources:
    return (sources or ALL_SOURCES).model_copy(update={"select": None, "fallback": None})
