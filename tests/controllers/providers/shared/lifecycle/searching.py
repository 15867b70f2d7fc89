"""A fake DNS service that can read single names, and a cluster that uses it."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from controllers.providers.shared.lifecycle.abilities import PartialListing
from controllers.providers.shared.lifecycle.model import Item, Listing, RemoteZone
from tests.controllers.providers.shared.lifecycle.fake import DOMAIN, FakeService
from tests.controllers.providers.shared.lifecycle.harness import Cluster


@dataclass
class SearchableService(FakeService):
    searched: set[str] = field(default_factory=set)

    async def list_names(
        self, zone: RemoteZone, names: Collection[str], expected_ids: Sequence[tuple[str, ...]]
    ) -> Listing:
        self._begin("list_names")
        self.searched |= {name.removesuffix(f".{DOMAIN}") for name in names}
        return Listing([record for record in self.records if record.name in names])


class SearchingCluster(Cluster):
    service: SearchableService

    def __init__(self, *items: Item, **parameters: Any) -> None:
        super().__init__(**parameters)
        self.service = SearchableService()
        self.service.more_abilities["partial_listing"] = PartialListing(self.service.list_names, records_per_page=100)
        self.provider = replace(self.provider, requests_per_s=3.0)
        self.restart()
        self.apply(*items)
        self.service.calls.clear()
        self.service.searched.clear()

    @property
    def has_listed(self) -> bool:
        return "list_records" in self.service.calls
