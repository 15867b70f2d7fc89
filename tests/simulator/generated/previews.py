"""Compares the preview of a generated command with the change in what all zones publish."""

import re
from collections.abc import Sequence
from typing import Final

from tests.simulator.cluster import NAME_SERVERS, Cluster
from tests.simulator.generated.coverage import Situation
from tests.simulator.generated.model import Model, Place, Zone
from tests.simulator.published import Line, find_wrong_lines, is_header, read_published, read_shown

PROMISE: Final = "command_shows_its_change"
SITUATIONS: Final = {
    **dict.fromkeys(("record add", "record set", "record delete", "record replace"), Situation.PREVIEW_OF_RECORDS),
    **dict.fromkeys(("zone import", "zone rollback"), Situation.PREVIEW_OF_RECORDS),
    **dict.fromkeys(("zone include", "zone sources", "zone set", "zone evict"), Situation.PREVIEW_OF_SETTINGS),
    **dict.fromkeys(("zone create", "zone delete"), Situation.PREVIEW_OF_ZONE),
}
"""The commands whose previews are compared, and what each counts as in the coverage of a run."""
_UNKNOWN_SERVERS: Final = "(known when the zone is live)"
_STAND_IN: Final = re.compile(r"(\*\.)?(shop|store)\.open\.")
"""The stand-ins of automatic records. They change no answer, so a preview need not list them."""
_WEBHOOK: Final = Place("webhook")
_CHOSEN_BY_PROVIDER: Final = ("alias", "health")
"""The writers of records whose addresses are chosen while they are served, so that no preview can know them."""


class Preview:
    """The dry run of a command on `zone`, and the records that were published at that time."""

    def __init__(self, cluster: Cluster, model: Model, zone: Zone, arguments: Sequence[str]) -> None:
        self._cluster = cluster
        self._model = model
        self._zone = zone
        self.command = " ".join(arguments[:2])
        self._before = self._read_published()
        self.result = cluster.run_patiently(*arguments, "--dry-run")

    def find_wrong_lines(self) -> list[str]:
        """Return the differences between the preview and the change since then."""
        after = self._read_published()
        output = self.result.stdout
        return list(
            find_wrong_lines(output, self._zone.name, self._before, after, lambda each: self._is_exempt(each, after))
        )

    def list_changed_zones(self) -> set[str]:
        """Return the names of the Zones in which the preview shows a change."""
        removed, added = read_shown(self.result.stdout, self._zone.name)
        return {each.zone for each in removed | added if not self._is_exempt(each, self._before)}

    def _read_published(self) -> set[Line]:
        names = {}
        for zone in self._model.zones:
            # The copy of a moving zone counts as the zone itself.
            places = [zone.place] if zone.move is None else [zone.move.origin, zone.move.destination]
            for place in places:
                names[_first_server_of(place), zone.domain] = zone.name
        return read_published(self._cluster, names)

    def _is_exempt(self, line: Line, after: set[Line]) -> bool:
        lines = self._before | after
        creates_or_deletes_zone = SITUATIONS[self.command] is Situation.PREVIEW_OF_ZONE
        if creates_or_deletes_zone and is_header(line, self._zone.name, lines):
            return True
        if (
            _STAND_IN.match(line.name)
            or self._is_chosen_by_provider(line)
            or self._is_announced_without_servers(line, after)
        ):
            return True
        # The deletion of a Zone lists every RecordSet that it deletes, even if the Zone has not published it.
        if self.command == "zone delete" and line.zone == self._zone.name and line not in lines:
            return self._is_refused_or_evicted(line.value)
        return any(_is_mixed_up_by_webhook(line, child) for child in self._model.zones)

    def _is_chosen_by_provider(self, line: Line) -> bool:
        if line.type not in ("A", "AAAA"):
            return False
        return any(each.name == line.name and each.writer in _CHOSEN_BY_PROVIDER for each in self._model.records)

    def _is_announced_without_servers(self, line: Line, after: set[Line]) -> bool:
        """Return whether a line belongs to a published delegation whose name servers the preview could not know yet."""
        _, added = read_shown(self.result.stdout, self._zone.name)
        if line._replace(value=_UNKNOWN_SERVERS) not in added:
            return False
        if line.value != _UNKNOWN_SERVERS:
            return line in after
        return any((each.zone, each.name, each.type) == (line.zone, line.name, "NS") for each in after)

    def _is_refused_or_evicted(self, value: str) -> bool:
        if value in self._model.refused_values or f"{value}." in self._model.refused_values:
            return True
        origin = self._model.origins.get(value)
        return origin is not None and origin.is_admitted.target is False


def _is_mixed_up_by_webhook(line: Line, child: Zone) -> bool:
    """Return whether a line may belong to either a child or its parent, because one webhook lists both zones as one."""
    parent = child.parent
    if parent is None or not (child.may_be_at(_WEBHOOK) and parent.may_be_at(_WEBHOOK)):
        return False
    if line.zone == child.name:
        return (line.name, line.type) == (child.domain, "NS")
    return line.zone == parent.name and f".{line.name}".endswith(f".{child.domain}")


def _first_server_of(place: Place) -> str:
    if place.group is None:
        return place.provider
    return next(server for server, group in NAME_SERVERS.items() if group == place.group)
