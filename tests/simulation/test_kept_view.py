"""After a rollback, the view that Helm has kept takes the sources of a public Zone that has no selector again."""

import pytest

from dns_api.cli.console.cluster import _find_zone_problems
from dns_api.operations.read.objects import StoredZone
from tests.simulation.hostnames import create
from tests.simulation.orphans import PROVIDERS, ZONE
from tests.simulation.tracked_zones import NEW, OLD, publications
from tests.simulation.zone_edits import SETTLE_S, blocked, classes, edit, stored_zone
from tests.simulator.cluster import INTERNAL_GROUP, Features, Object, run_cluster
from tests.simulator.site import HOSTED, PLATFORM, SHOP, Site, View, create_namespaces
from tests.support.advice import find_advised_selector
from tests.support.gateway_move import EDGE, gateway, ingress, route
from tests.support.objects import new_namespace

pytestmark = pytest.mark.slow

INTERNAL_ADDRESS = "10.0.0.7"


def gateways(*names: str) -> Object:
    return {"select": [{"gateways": [{"namespace": EDGE, "name": each} for each in names]}]}


@pytest.mark.parametrize(
    ("provider", "kind"), [*((each, "ingress") for each in (HOSTED, *PROVIDERS)), ("route53", "gateway")]
)
def test_first_advice_restores_the_public_names_and_no_internal_one(provider: str, kind: str) -> None:
    selecting = classes if kind == "ingress" else gateways
    with run_cluster(Features(() if provider == HOSTED else (provider,), frozenset({kind}))) as cluster:
        create_namespaces(cluster)
        cluster.apply(new_namespace(EDGE))
        site, grants = Site(cluster, "example", provider), [{"namespaces": {"from": "All"}}]
        site.create()
        cluster.patch(site.public.zone(), {"spec": {"allowedRecordSets": grants}})

        def expose(label: str, entrance: str, address: str) -> None:
            metadata, hostname = {"namespace": SHOP, "name": label}, f"{label}.{site.domain}"
            if kind == "gateway":
                create(site, gateway(address, entrance))
                create(site, route(metadata, hostname, gateways=(entrance,)))
            else:
                obj = ingress(metadata, hostname, address=address)
                obj["spec"]["ingressClassName"] = entrance
                create(site, obj)
            cluster.world.sleep(SETTLE_S)

        expose("www", "public", OLD)
        lan = View(cluster, "lan", site.domain, group=INTERNAL_GROUP)
        cluster.apply(lan.zone_class(), lan.zone(allowedRecordSets=grants, sources=selecting("internal", "public")))
        edit(site, selecting("public"))
        expose("vault", "internal", INTERNAL_ADDRESS)
        edit(site, None)
        expose("www", "public", NEW)
        expose("fresh", "public", NEW)

        (state,) = (each for each in publications(cluster) if each["state"] == "Frozen")
        status = (blocked(site) or {})["message"]
        doctor = " ".join(cluster.cli.run("doctor").stdout.split())
        question = cluster.cli.run("zone", "confirm", ZONE, stdin="n\n").stdout
        assert "Fix: If the records must stay, change spec.sources as described" in doctor
        console = next(_find_zone_problems(StoredZone.parse(stored_zone(site)))).finding
        for text in (
            status,
            doctor,
            question,
            f"{console.message} {console.fix}",
            f"{state['message']} {state['fix']}",
        ):
            assert f"Zone {PLATFORM}/lan" in text
            assert text.index("spec.sources.select") < text.lower().index("confirm"), text
            assert "undo" not in text.lower()
        for text in (status, doctor, question):
            assert find_advised_selector(text, "public") == classes("public")["select"]

        edit(site, selecting("public"))
        site.public.wait_for("www", NEW)
        site.public.wait_for("fresh", NEW)
        lan.wait_for("vault", INTERNAL_ADDRESS)
        assert site.public.answers("vault") == site.public.answers("absent")
        assert (blocked(site), cluster.world.logged_errors()) == (None, "")


def test_refusal_in_the_other_view_does_not_hide_that_a_name_is_frozen() -> None:
    with run_cluster(Features((), frozenset({"ingress"}))) as cluster:
        create_namespaces(cluster)
        site, grants = Site(cluster, "example", HOSTED), [{"namespaces": {"from": "All"}}]
        site.create()
        cluster.patch(site.public.zone(), {"spec": {"allowedRecordSets": grants}})
        create(site, ingress({"namespace": SHOP, "name": "www"}, f"www.{site.domain}", address=OLD))
        site.public.wait_for("www", OLD)

        # The provider refuses a second Zone for one domain in one server group.
        twin = View(cluster, "twin", site.domain)
        selected = {"select": [{"namespaces": [SHOP]}]}
        cluster.apply(twin.zone_class(), twin.zone(allowedRecordSets=grants, sources=selected))
        cluster.world.sleep(SETTLE_S)

        (state,) = publications(cluster)
        assert state["reason"] == "RemovalNotConfirmed"
        assert f"Zone {PLATFORM}/twin" in state["message"]
