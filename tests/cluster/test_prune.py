"""A bad prune of the production guide's zone at each cloud, on kube-apiserver with the chart's RBAC rules and no admission."""

import json
import signal
import threading
from contextlib import ExitStack, contextmanager, suppress
from itertools import count

import pytest
import yaml
from urllib3.exceptions import ProtocolError

from controllers.api.group import API_VERSION
from tests.cluster.installation import ValuesInstallation
from tests.cluster.product import ClusterProduct
from tests.cluster.site import Api
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.route53 import harness as route53
from tests.dns_api.cli.command import Cli, with_overrides
from tests.dns_api.standalone.kubectl.command import Command
from tests.effort import effort
from tests.helm.documented import documented_values
from tests.product.availability.cloud import serving_cloudflare, serving_route53
from tests.support.objects import new_namespace
from tools.chart import BIN, CHART, NAMESPACE
from tools.polling import poll_until
from tools.process import ManagedProcess

pytestmark = [pytest.mark.real_process, pytest.mark.timeout(1500)]

TIMEOUT_S = 120
TENANT = "shop"
OWNERS = ("www", "api", "mail")


def chart_values(provider, cloud):
    """Create the zone at the cloud, and return the guide's values for it."""
    values = yaml.safe_load(documented_values(provider))
    (entry,) = values["zones"]
    if provider == "route53":
        cloud._fake.route53.create_hosted_zone(route53.ACCOUNT, {"Name": cloud.domain, "CallerReference": "by hand"})
        (zone_id,) = cloud._fake.route53.zones
        entry["identity"]["accountID"] = route53.ACCOUNT
    else:
        (account,) = cloud._fake.state.accounts
        zone_id = cloud._fake.state.add_zone(account, cloud.domain)
    entry |= {"ownerID": "3f9c01d2a47b5e68", "domains": [{"name": cloud.domain, "zoneID": zone_id}]}
    return values


class Site:
    def __init__(self, provider, cloud, product, manager):
        self.provider, self.cloud, self.manager = provider, cloud, manager
        self.kubectl = Command(BIN / "kubectl", product.data_dir)
        self.cli = Cli({"KUBECONFIG": str(product.kubeconfig)})
        self.api = Api.as_administrator(self.kubectl)
        self.zone_path = f"/apis/{API_VERSION}/namespaces/{NAMESPACE}/zones/{cloud.domain}"

    def manifests(self, namespace):
        spec = {
            "zoneRef": {"namespace": NAMESPACE, "name": self.cloud.domain},
            "provider": {"name": f"{self.provider}.dns.appthrust.io", "version": "v1alpha1"},
            "type": "A",
            "ttl": 300,
            "a": {"addresses": ["192.0.2.1"]},
        }
        kind = {"apiVersion": API_VERSION, "kind": "RecordSet"}
        items = [
            kind | {"metadata": {"namespace": namespace, "name": each}, "spec": spec | {"name": each}}
            for each in OWNERS
        ]
        return json.dumps({"apiVersion": "v1", "kind": "List", "items": items})

    def until_blocked(self, is_blocked):
        poll_until(
            lambda: ("blockedChange" in self.api.get(self.zone_path)["status"]) is is_blocked, "the Zone", TIMEOUT_S
        )

    def until_live(self, namespace):
        self.kubectl.ok("wait", "-n", namespace, "recordsets", "--all", "--for=condition=Programmed", "--timeout=80s")
        self.until_blocked(False)

    def apply(self, namespace):
        self.kubectl.ok("apply", "-f", "-", stdin=self.manifests(namespace))
        self.until_live(namespace)

    def prune(self, namespace):
        self.kubectl.ok("delete", "-f", "-", stdin=self.manifests(namespace))
        self.until_blocked(True)

    @contextmanager
    def killing_manager(self, at_write):
        """Kill and restart the manager when the API server reports the block's nth write. Yield a list of the kills."""
        writes, kills, lock = count(1), [], threading.Lock()

        def follow(response):
            while response.readline():
                with lock:
                    if next(writes) == at_write:
                        kills.append(at_write)
                        self.manager.stop(signal.SIGKILL)
                        self.manager.start()

        with ExitStack() as stack:
            for plural in ("zones", "zoneunits", "recordsets"):
                path = f"/apis/{API_VERSION}/{plural}"
                url = (
                    f"{self.api.url}{path}?watch=1&resourceVersion={self.api.get(path)['metadata']['resourceVersion']}"
                )
                headers = {"Authorization": f"Bearer {self.api.token}"}
                response = self.api.pool.request("GET", url, headers=headers, preload_content=False, timeout=None)
                thread = threading.Thread(target=until_closed, args=(follow, response))
                thread.start()
                stack.callback(response.close)
                stack.callback(thread.join)
                stack.callback(response.shutdown)
            yield kills


def until_closed(follow, response):
    with suppress(ProtocolError):
        follow(response)


@pytest.fixture(params=["route53", "cloudflare"])
def site(request, programs, tmp_path, monkeypatch):
    provider = request.param
    with ExitStack() as stack:
        cloud = stack.enter_context(serving_route53() if provider == "route53" else serving_cloudflare())
        for name, value in cloud.environment.items():
            monkeypatch.setenv(name, value)
        product = ClusterProduct(tmp_path, programs)
        stack.callback(product.plane.stop)
        product.plane.start()
        (values := tmp_path / "my-values.yaml").write_text(json.dumps(chart_values(provider, cloud)))
        installation = ValuesInstallation(product.plane)
        installation.install_values(CHART / f"values-{provider}.yaml", values)
        kubectl = Command(BIN / "kubectl", product.data_dir)
        kubectl.ok(
            "-n", NAMESPACE, "create", "secret", "generic", "cloudflare", f"--from-literal=token={cloudflare.TOKEN}"
        )
        kubectl.ok("apply", "-f", "-", stdin=json.dumps(new_namespace(TENANT)))
        options = ["--route53-change-check-seconds=0.1"]
        if provider == "cloudflare":
            options = [f"--cloudflare-api-url={cloud.environment['CLOUDFLARE_API_URL']}"]
        args = with_overrides(installation.manager_args("manager", None), options)
        manager = ManagedProcess(
            [*product.entry, *args], product.log, {"POD_NAME": "manager", "POD_NAMESPACE": NAMESPACE}
        )
        manager.start()
        stack.callback(manager.stop)
        kubectl.ok("wait", "-n", NAMESPACE, "zones", "--all", "--for=condition=Programmed", "--timeout=80s")
        site = Site(provider, cloud, product, manager)
        stack.callback(site.api.pool.clear)
        yield site


def address_writes(cloud):
    return {change: number for change, number in cloud.change_counts().items() if change[2] == "A"}


@pytest.mark.parametrize("namespace", [NAMESPACE, TENANT])
def test_no_record_is_ever_missing(site, namespace):
    site.apply(namespace)
    published = address_writes(site.cloud)

    site.prune(namespace)
    site.apply(namespace)
    site.prune(namespace)
    site.cli.ok("zone", "undo", f"{NAMESPACE}/{site.cloud.domain}", "--yes")
    site.until_live(namespace)
    assert site.manager.logged_errors() == ""

    for at_write in count(1, effort(4, full=1)):
        with site.killing_manager(at_write) as kills:
            site.prune(namespace)
            site.kubectl.ok("apply", "-f", "-", stdin=site.manifests(namespace))
            site.until_live(namespace)
        if not kills:
            break
    assert at_write > 10
    assert site.cloud.addresses() == {each: {"192.0.2.1"} for each in OWNERS}
    assert address_writes(site.cloud) == published, "the provider has never deleted or written them again"
