"""Set up, inspect and damage a fake zone that has ownership tracking."""

from typing import Any
from unittest.mock import AsyncMock

from controllers.api.ownership import OwnershipStatus, TrackingFault
from controllers.providers.shared.lifecycle.model import Item
from controllers.providers.shared.lifecycle.protocol import Intervals
from lib.zonemodel.name import Fqdn
from ownership.codec.snapshot import next_snapshot
from ownership.entry import Entry, build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID, owner_hash, owner_state_name
from ownership.publish import Publisher
from ownership.state import ZoneState, read_state
from tests.controllers.providers.shared.lifecycle.fake import ADDRESS, DOMAIN, PROXIED_NETWORK
from tests.controllers.providers.shared.lifecycle.harness import Cluster, published, run

ME, OTHER = OwnerID("me"), OwnerID("other")
WWW = Fqdn(f"www.{DOMAIN}")
TRACKED = {"mode": "Snapshot", "ownerID": ME}
ORIGIN, OTHER_ORIGIN = f"{PROXIED_NETWORK}77", f"{PROXIED_NETWORK}78"
SHOP: dict[str, Any] = {"record_set_namespace": "shop"}
OTHER_TEAM: dict[str, Any] = {"record_set_namespace": "rival"}


def tracked(*items: Item, **parameters: Any) -> Cluster:
    return published(*items, ownership=TRACKED, **parameters)


def entry(owner: OwnerID, address: str = ADDRESS, **metadata: str) -> Entry:
    return build_entry(owner, WWW, Member(MemberType.A, address), metadata)


def state_of(cluster: Cluster) -> ZoneState:
    return run(read_state(cluster.service.ownership))


def listed(cluster: Cluster, owner: OwnerID = ME) -> set[str]:
    """Return the first label and the value of each of an owner's entries."""
    return {f"{each.fqdn.partition('.')[0]} {each.member.text}" for each in state_of(cluster).get_entries(owner)}


def values(cluster: Cluster) -> list[str]:
    return sorted(record.value for record in cluster.service.records)


def status(cluster: Cluster) -> OwnershipStatus:
    zone = cluster.unit.status.zone
    assert zone is not None
    assert zone.ownership is not None
    return zone.ownership


def fault(cluster: Cluster) -> TrackingFault | None:
    problem = status(cluster).problem
    return problem.reason if problem is not None else None


def orphans(cluster: Cluster) -> list[str]:
    return [f"{each.name.partition('.')[0]} {each.type}" for each in status(cluster).orphans]


def publish_as(cluster: Cluster, owner: OwnerID, *entries: Entry) -> None:
    run(Publisher(cluster.service.ownership, owner).publish(entries))


def run_for(cluster: Cluster, duration_s: float) -> None:
    """Reconcile whenever the controller asks for it."""
    end = cluster.now + duration_s
    delay_s = cluster.reconcile()
    while delay_s is not None and cluster.now + delay_s <= end:
        delay_s = cluster.reconcile(delay_s)
    cluster.now = end


def check_drift(cluster: Cluster) -> None:
    run_for(cluster, 1.2 * Intervals().resync_s)


def rebuild(old: Cluster, *items: Item, **parameters: Any) -> Cluster:
    """Return a cluster without any status, which has adopted the zone and declares these items."""
    cluster = Cluster(ownership=TRACKED, **parameters)
    cluster.service = old.service
    cluster.manifest["metadata"]["uid"] = f"after-{old.unit.meta.uid}"
    assert old.service.zone is not None
    cluster.adopt(old.service.zone.id)
    cluster.apply(*items)
    return cluster


def refuse_writes(cluster: Cluster, error: Exception) -> AsyncMock:
    refusal = AsyncMock(side_effect=error)
    cluster.service.ownership.add_txt = refusal  # type: ignore[method-assign]
    return refusal


def allow_writes(cluster: Cluster) -> None:
    del cluster.service.ownership.add_txt


def find_pages(cluster: Cluster, owner: OwnerID) -> list[Fqdn]:
    return [Fqdn(each) for each in cluster.service.ownership.content.names() if f"-p.{owner_hash(owner)}" in each]


def lose_pages(cluster: Cluster, owner: OwnerID) -> None:
    for name in find_pages(cluster, owner):
        del cluster.service.ownership.content.texts[name]


def add_competing_history(cluster: Cluster, owner: OwnerID) -> None:
    competitor = next_snapshot(None, owner, [entry(owner, "198.51.100.2")], 3500)
    cluster.service.ownership.content.put(owner_state_name(DOMAIN, owner), competitor.encoded.value)


def with_twin(*items: Item, **parameters: Any) -> Cluster:
    """Return a cluster that reports a second one with its ID and its records."""
    first = tracked(*items, **parameters)
    rebuild(first, *items)
    check_drift(first)
    assert fault(first) is TrackingFault.DUPLICATE_OWNER
    return first
