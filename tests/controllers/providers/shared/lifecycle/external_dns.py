"""Set up a fake zone that contains the TXT registry of external-dns, and import that registry."""

import pytest

from controllers.providers.shared.lifecycle.model import Item, RemoteZone
from tests.controllers.providers.shared.lifecycle.fake import DOMAIN, Record
from tests.controllers.providers.shared.lifecycle.harness import Cluster
from tests.controllers.providers.shared.lifecycle.tracked_zone import TRACKED, run_for

WWW = Record("www")
type Mode = dict[str, str]
in_both_modes = pytest.mark.parametrize("mode", [TRACKED, {}], ids=["tracked", "untracked"])


def registered(label: str = "a-www", owner: str = "prod", resource: str = "ingress/shop/web") -> Record:
    value = f"heritage=external-dns,external-dns/owner={owner},external-dns/resource={resource}"
    return Record(f"{label} {value}", value, f"{label}.{DOMAIN}", "TXT")


def unconnected(mode: Mode, *records: Record, owner: str = "prod") -> Cluster:
    cluster = Cluster(ownership=mode, importRegistries=[{"ownerID": owner}])
    cluster.service.zone = RemoteZone("Z", (), cluster.service.limits)
    cluster.service.records = list(records or (WWW, registered(owner=owner)))
    cluster.adopt("Z")
    return cluster


def imported(mode: Mode, *records: Record, owner: str = "prod") -> Cluster:
    cluster = unconnected(mode, *records, owner=owner)
    run_for(cluster, 60)
    return cluster


def request(cluster: Cluster, wanted: Item) -> str:
    cluster.declare(wanted)
    run_for(cluster, 60)
    return cluster.condition(wanted.key.name).reason


def answers(cluster: Cluster) -> list[str]:
    return sorted(record.value for record in cluster.service.records if record.type != "TXT")
