"""`dns-api sync` with the chart's admission and roles on a real control plane."""

import json
from functools import partial

import dns.message
import dns.query
import pytest
import yaml

from tests.cluster import harness
from tests.cluster.installation import SETTINGS, Installation
from tests.cluster.product import ClusterProduct
from tests.conformance.drivers import route53_answers
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.route53 import harness as route53
from tests.dns_api.cli.command import Cli
from tests.simulator.site import manifest, provider_ref
from tests.support.pull_requests import Repository, live_through_pull_requests
from tools.polling import poll_until

pytestmark = pytest.mark.real_process
NAMESPACE = "default"


@pytest.fixture
def cluster(tmp_path, programs, monkeypatch):
    installation = partial(
        Installation,
        settings=(
            *SETTINGS,
            "people.aggregateClusterRoles=true",
        ),
    )
    monkeypatch.setattr(harness, "ClusterProduct", partial(ClusterProduct, installation=installation))
    with harness.run_cluster(tmp_path, programs) as cluster:
        yield cluster


def as_account(cluster, folder, namespace, role, *, is_cluster_wide=False):
    name, path = f"{namespace}-{role}", folder / f"{namespace}-{role}"
    cluster.kubectl.ok("create", "serviceaccount", name, "-n", namespace)
    binding = ["clusterrolebinding"] if is_cluster_wide else ["rolebinding", "-n", namespace]
    cluster.kubectl.ok("create", *binding, name, f"--clusterrole={role}", f"--serviceaccount={namespace}:{name}")
    cluster.product.plane.write_kubeconfig(path, cluster.product.plane.account_token(namespace, name))
    config = yaml.safe_load(path.read_text())
    config["contexts"][0]["context"]["namespace"] = namespace
    path.write_text(json.dumps(config))
    cli = Cli({"KUBECONFIG": str(path), "HOME": str(folder)})
    poll_until(lambda: cli.run("get", "syncstates").code == 0, "the role to apply")
    return cli


def declare(provider, class_spec):
    common = {"provider": provider_ref(provider)}
    class_spec = common | class_spec | {"controllerName": f"{provider}.dns.appthrust.io/controller"}
    zone_spec = common | {"domainName": f"{provider}.test", "zoneClassRef": {"name": provider}}
    return [manifest("ZoneClass", NAMESPACE, provider, class_spec), manifest("Zone", NAMESPACE, provider, zone_spec)]


def test_pull_requests_of_the_platform_and_of_a_team(cluster, tmp_path):
    def addresses(domain, label):
        name = f"{label}.{domain}"
        if domain == "route53.test":
            (zone,) = cluster.aws.route53.zones.values()
            return {each[3] for each in route53_answers(zone) if each[:2] == (name, "A")}
        if domain == "cloudflare.test":
            (records,) = cluster.cloudflare.state.records.values()
            return {each["content"] for each in records.values() if (each["name"], each["type"]) == (name, "A")}
        reply = dns.query.udp(dns.message.make_query(name, "A"), "127.0.0.1", 5, cluster.dns_port)
        return {str(each) for rrset in reply.answer for each in rrset}

    def named(obj, name):
        return obj | {"metadata": {"namespace": NAMESPACE, "name": name}}

    owner = Cli({"KUBECONFIG": str(cluster.product.kubeconfig), "HOME": str(tmp_path)})
    planner = as_account(cluster, tmp_path, NAMESPACE, "view", is_cluster_wide=True)
    repository = Repository(tmp_path / "dns", owner, planner)
    cluster.apply(named(cloudflare.secret(), cloudflare.SECRET))
    cluster.apply(named(route53.identity(), "aws"), named(cloudflare.identity(), "cf"))
    zones = {
        "hosted.test": declare("hosted", {"parameters": {"nameServers": [{"name": "ns1.example.net"}]}}),
        "route53.test": declare("route53", {"identityRef": {"name": "aws"}}),
        "cloudflare.test": declare("cloudflare", {"identityRef": {"name": "cf"}}),
    }
    live_through_pull_requests(repository, zones, addresses)

    cluster.kubectl.ok("create", "namespace", "shop")
    owner.ok("zone", "grant", "hosted.test", "shop", "cart", "pay")
    team = Repository(tmp_path / "team", *(as_account(cluster, tmp_path, "shop", each) for each in ("edit", "view")))
    team.write("names", "; dns-api-zone: default/hosted\n$ORIGIN hosted.test.\ncart A 192.0.2.70\n")
    team.merge()
    team.edit("names", "", "pay A 192.0.2.71\n")
    team.merge()
    assert addresses("hosted.test", "pay") == {"192.0.2.71"}
