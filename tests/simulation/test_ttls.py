"""The TTLs of a ZoneClass and of a provider, for each kind of writer."""

from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from controllers.api.group import RECORD_SETS
from lib.kube.errors import KubeError
from tests.product.harness import condition, is_programmed
from tests.simulator import faults
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.paths import PATHS
from tests.simulator.site import HOSTED, PLATFORM, SHOP, Site, create_namespaces

pytestmark = pytest.mark.slow

LABELS = ("ingress", "command", "update")


@contextmanager
def running_site(provider: str) -> Iterator[Site]:
    providers = () if provider == HOSTED else (provider,)
    with run_cluster(Features(providers, frozenset({"service", "ingress"}), gateway=True)) as cluster:
        create_namespaces(cluster)
        site = Site(cluster, "example", provider)
        site.create()
        yield site
        assert cluster.world.logged_errors() == ""


def publish_all(site: Site) -> None:
    """Publish an Ingress and a command without a TTL, and a dynamic update with a TTL of 60."""
    for name in ("ingress", "update"):
        assert PATHS[name].publish(site, site.change(SHOP, name))
    site.cluster.cli.ok("record", "add", f"command.{site.domain}", "A", "192.0.2.7", "-n", PLATFORM)


def observe(site: Site) -> list[tuple[int, int, bool]]:
    """Return, for each of LABELS, the declared TTL, the served one, and whether there is a warning."""
    cluster = site.cluster
    cluster.world.sleep(5.0)
    record_sets = {each["spec"]["name"]: each for each in cluster.list(RECORD_SETS)}
    observed = []
    for label in LABELS:
        record_set, name = record_sets[label], f"{label}.{site.domain}"
        assert is_programmed(record_set), record_set["status"]
        if site.public.provider == HOSTED:
            served_s = cluster.query("ns-0", name, "A").answer[0].ttl
        else:
            ((served_s, _),) = cluster.backends[site.public.provider].lookup(site.domain, name, "A")
        assert record_set["status"].get("ttl", record_set["spec"]["ttl"]) == served_s
        observed.append((record_set["spec"]["ttl"], served_s, condition(record_set, "Warning") is not None))
    return observed


def test_every_writer_gets_the_ttl_of_the_webhook() -> None:
    with running_site("webhook") as site:
        faults.raise_provider_ttls(site.cluster, "webhook", 3600)
        publish_all(site)
        assert observe(site) == [(300, 3600, True), (300, 3600, True), (60, 3600, True)]


def test_every_writer_follows_the_ttls_of_the_class() -> None:
    with running_site(HOSTED) as site:

        def set_ttls(ttl: dict[str, int] | None) -> None:
            site.cluster.patch(site.public.zone_class(), {"spec": {"ttl": ttl}})

        with pytest.raises(KubeError, match=r"spec\.ttl\.default"):
            set_ttls({"default": 60, "minimum": 600})
        set_ttls({"default": 900, "minimum": 600})
        publish_all(site)
        assert observe(site) == [(900, 900, False), (900, 900, False), (60, 600, True)]
        site.cluster.cli.ok("verify", site.public.name, "-n", PLATFORM)
        set_ttls({"default": 1800, "minimum": 1200})
        assert observe(site) == [(1800, 1800, False), (900, 1200, True), (60, 1200, True)]
        set_ttls(None)
        assert observe(site) == [(300, 300, False), (900, 900, False), (60, 60, False)]
