"""Overrides in a view that includes another Zone."""

from collections.abc import Callable, Iterator

import pytest

from controllers.api.group import RECORD_SETS
from tests.simulator.cluster import Features, Object, run_cluster
from tests.simulator.paths import PATHS
from tests.simulator.site import PLATFORM, Answers, Change, Site, create_namespaces, only

pytestmark = pytest.mark.slow
PROMPT_S = 5.0
"""Much less than the time for which a deletion can wait for a copy."""


@pytest.fixture
def site() -> Iterator[Site]:
    with run_cluster(Features(gateway=True)) as cluster:
        create_namespaces(cluster)
        created = Site(cluster, "example", internal=True)
        created.create()
        yield created
        assert cluster.world.logged_errors() == ""


def delete(site: Site, record_set: Object) -> None:
    site.cluster.delete(record_set)


def disable(site: Site, record_set: Object) -> None:
    site.cluster.patch(record_set, {"spec": {"disabled": True}})


@pytest.mark.parametrize("remove", [delete, disable])
@pytest.mark.parametrize("is_cname", [False, True], ids=["address", "cname"])
def test_included_record_returns_without_a_gap(
    site: Site, remove: Callable[[Site, Object], None], is_cname: bool
) -> None:
    cluster, view = site.cluster, site.views[1]
    public, target = site.change(PLATFORM, "www"), site.change(PLATFORM, "target")
    override = view.record_set(
        Change(PLATFORM, "www", f"target.{site.domain}", "CNAME") if is_cname else Change(PLATFORM, "www", target.value)
    )
    cluster.apply(site.public.record_set(public), view.record_set(target), override)
    view.wait_for("www", target.value)
    cluster.world.sleep(PROMPT_S)
    seen: Answers = set()
    cluster.zone_listeners.append(lambda *_: seen.update(view.answers("www")))

    remove(site, override)
    cluster.world.sleep(PROMPT_S)

    assert view.answers("www") == only(public.value)
    assert seen <= only(target.value) | only(public.value)


def test_deletion_does_not_wait_while_another_override_hides_the_record(site: Site) -> None:
    cluster, view = site.cluster, site.views[1]
    own = site.change(PLATFORM, "www")
    cluster.apply(view.record_set(own), view.record_set(site.change(PLATFORM, "www", "AAAA")))
    cluster.apply(site.public.record_set(site.change(PLATFORM, "www")))
    view.wait_for("www", own.value)
    cluster.world.sleep(PROMPT_S)

    cluster.delete(view.record_set(own))
    cluster.world.sleep(PROMPT_S)

    assert view.answers("www") == only()


@pytest.mark.parametrize(("old_type", "new_type"), [("A", "CNAME"), ("CNAME", "A"), ("A", "A")])
def test_replaced_override_does_not_wait_for_a_copy(site: Site, old_type: str, new_type: str) -> None:
    cluster, view = site.cluster, site.views[1]

    def override(label: str, rdtype: str) -> tuple[Object, str]:
        target = site.change(PLATFORM, label)
        cluster.apply(view.record_set(target))
        value = f"{label}.{site.domain}" if rdtype == "CNAME" else target.value
        record_set = view.record_set(Change(PLATFORM, "www", value, rdtype))
        record_set["metadata"]["name"] = label
        return record_set, target.value

    old, old_address = override("old", old_type)
    new, new_address = override("new", new_type)
    cluster.apply(old, site.public.record_set(site.change(PLATFORM, "www")))
    view.wait_for("www", old_address)
    cluster.world.sleep(PROMPT_S)
    seen: Answers = set()
    cluster.zone_listeners.append(lambda *_: seen.update(view.answers("www")))

    cluster.apply(new)
    cluster.delete(old)
    cluster.world.sleep(PROMPT_S)

    assert view.answers("www") == only(new_address)
    assert seen <= only(old_address) | only(new_address)


def test_deletion_ends_if_the_copy_never_comes(site: Site) -> None:
    cluster, view = site.cluster, site.views[1]
    own = site.change(PLATFORM, "www")
    cluster.apply(view.record_set(own), site.public.record_set(site.change(PLATFORM, "www")))
    view.wait_for("www", own.value)
    # The view then takes the included Zone for another one, and stops copying.
    cluster.patch(view.zone(), {"metadata": {"annotations": {"dns.appthrust.io/follows": "example/other/"}}})
    cluster.world.sleep(PROMPT_S)

    cluster.delete(view.record_set(own))
    cluster.world.sleep(PROMPT_S)
    assert view.answers("www") == only(own.value)
    view.wait_for("www")


def test_waiting_record_does_not_join_an_override_that_stays(site: Site) -> None:
    cluster, view = site.cluster, site.views[1]
    override = view.record_set(Change(PLATFORM, "www", "target.example.net", "CNAME"))
    cluster.apply(override)
    view.wait_for("www", "target.example.net.", rdtype="CNAME")
    cluster.apply(site.public.record_set(site.change(PLATFORM, "www")))
    cluster.apply(view.record_set(Change(PLATFORM, "www", "text", "TXT")))
    cluster.world.sleep(PROMPT_S)

    disable(site, override)
    cluster.world.sleep(0.02)
    cluster.patch(override, {"spec": {"disabled": False}})
    cluster.world.sleep(PROMPT_S)

    other = site.change(PLATFORM, "other")
    cluster.apply(view.record_set(other))
    view.wait_for("other", other.value)


@pytest.mark.parametrize("path", ["update", "powerdns"])
def test_dynamic_update_deletes_an_override(site: Site, path: str) -> None:
    cluster, view = site.cluster, site.views[1]
    own, public = site.change(PLATFORM, "www"), site.change(PLATFORM, "www")
    assert PATHS[path].publish(Site.of(view), own)
    cluster.apply(site.public.record_set(public))
    cluster.world.sleep(PROMPT_S)
    seen: Answers = set()
    cluster.zone_listeners.append(lambda *_: seen.update(view.answers("www")))

    assert PATHS[path].remove(Site.of(view), own)

    view.wait_for("www", public.value)
    assert seen <= only(own.value) | only(public.value)


def test_own_wildcard_keeps_answering_when_the_include_ends(site: Site) -> None:
    def named(prefix: str) -> list[Object]:
        return [each for each in cluster.list(RECORD_SETS) if each["metadata"]["name"].startswith(prefix)]

    cluster, view = site.cluster, site.internal
    assert view is not None
    wildcard = view.record_set(Change(PLATFORM, "wild", "10.0.0.1"))
    wildcard["spec"]["name"] = "*.wild"
    cluster.apply(wildcard, site.public.record_set(Change(PLATFORM, "deep.nas.wild", "token", "TXT")))
    cluster.world.sleep(PROMPT_S)
    seen: Answers = set()
    cluster.zone_listeners.append(lambda *_: seen.update(view.answers("nas.wild")))

    # While the copy is held, no stand-in may go.
    (copy,) = (each for each in named("included-") if each["spec"]["type"] == "TXT")
    cluster.patch(copy, {"metadata": {"finalizers": [*copy["metadata"]["finalizers"], "example.com/slow"]}})
    cluster.patch(view.zone(), {"spec": {"include": None}})
    cluster.world.sleep(PROMPT_S)
    assert len(named("wildcard-")) == 4

    cluster.patch(copy, {"metadata": {"finalizers": None}})
    cluster.world.sleep(PROMPT_S)

    assert seen == only("10.0.0.1")
    assert not named("wildcard-")
