"""The README's installation of the name servers, refused upgrades, and the secondaries and the rebuild of docs/guides/secondaries.md."""

import os
import re
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Final

import dns.message
import dns.opcode
import dns.query
import dns.tsig
import pytest

from tests.cluster.site import Site, wait_until
from tests.helm.confirmation import find_confirmations
from tests.pods.cloud_install import (
    ADDRESS,
    DOMAIN,
    HOST,
    SHOP,
    check_the_result,
    cluster,
    fill_in,
    succeeds,
    wait_for_state,
)
from tests.pods.cluster import Cluster, is_ready, namespace, on_node
from tests.pods.load import errors, repeated
from tests.readme.shell import Shell, code_blocks, read_section
from tests.support.name_servers import ThirdPartyServer
from tools import node
from tools.chart import CHART, NAMESPACE

__all__ = ["cluster"]

pytestmark = pytest.mark.skipif(not os.environ.get("DNS_API_PODS_CAN_ADD_NODE"), reason="needs the node's network")

GUIDE: Final = "docs/guides/secondaries.md"
SERVICE: Final = f"/api/v1/namespaces/{NAMESPACE}/services/dns-api-server"
PRIMARY, EGRESS = "192.0.2.53", "198.51.100.1"
SECONDARIES: Final = {"knot": "198.51.100.53", "bind": "198.51.100.54"}
NOTIFY_LIMIT_S: Final = 30
"""Far below the SOA's refresh and retry intervals, so only a NOTIFY can explain a change within this time."""


@dataclass(frozen=True, slots=True)
class Reader:
    """A reader who runs the documented commands in a folder that has the chart."""

    cluster: Cluster
    shell: Shell

    def site(self, address: str) -> Site:
        return replace(self.cluster.site, dns_host=address)

    def save_values(self, text: str) -> None:
        (self.shell.folder / "my-values.yaml").write_text(fill_in(text, ""))

    def install(self, command: str) -> str:
        """Run `helm install`, and give the Service the address that it asks for, as a load balancer would."""
        api = self.cluster.api
        with ThreadPoolExecutor() as pool:
            output = pool.submit(self.shell.ok, command)
            wait_until(lambda: output.done() or api.exists(SERVICE), "the Service")
            if api.exists(SERVICE):
                ingress = [{"ip": api.get(SERVICE)["spec"]["loadBalancerIP"]}]
                api.patch(f"{SERVICE}/status", {"status": {"loadBalancer": {"ingress": ingress}}})
            return output.result()


@pytest.fixture
def reader(cluster: Cluster, tmp_path: Path) -> Reader:
    (tmp_path / "helm").symlink_to(CHART)
    return Reader(cluster, Shell(tmp_path, cluster.kubectl.home / "kubeconfig", 53))


@pytest.fixture
def outside() -> Iterator[list[str]]:
    """A network behind the node, which sees the pods at the node's address. Yields the prefix that runs a command there."""
    masquerade = f"POSTROUTING --source {node.ALL_POD_NETWORKS} --out-interface outside --jump MASQUERADE"
    with ExitStack() as stack:
        on_node("ip netns add outside")
        stack.callback(on_node, "ip link delete outside; ip netns delete outside")
        on_node(f"""
            ip link add outside type veth peer name uplink netns outside
            ip address add {EGRESS}/24 dev outside
            ip link set outside up
            for each in {" ".join(SECONDARIES.values())}; do ip -n outside address add $each/24 dev uplink; done
            ip -n outside link set uplink up
            ip -n outside route add default via {EGRESS}
            iptables --table nat --append {masquerade}
        """)
        stack.callback(on_node, f"iptables --table nat --delete {masquerade}")
        yield ["nsenter", "--net=/run/netns/outside"]


def install_as_in_the_readme(reader: Reader) -> tuple[str, str]:
    """Return Helm's notes and the README's query."""
    section = read_section("README.md", "Serve a cluster's names")
    reader.save_values(code_blocks(section, "yaml")[0])
    _push_images, install, query = code_blocks(section, "sh")[0].splitlines()
    return reader.install(install), query


def test_readme_answers_the_name_of_an_ingress(reader: Reader) -> None:
    notes, query = install_as_in_the_readme(reader)
    wait_for_state(reader.cluster, "Live")
    assert reader.shell.ok(query).split() == [ADDRESS]

    (printed_query,) = re.findall(r"^  (dig .*)", notes, re.MULTILINE)
    assert "status: NOERROR" in reader.shell.ok(printed_query)
    delegation = re.findall(r"^  (\S+) (NS|A) (\S+)$", notes, re.MULTILINE)
    assert delegation == [(f"{DOMAIN}.", "NS", f"ns1.{DOMAIN}."), (f"ns1.{DOMAIN}.", "A", PRIMARY)]
    for name, rdtype, value in delegation:
        assert reader.site(PRIMARY).query(name, rdtype) == [value]
    assert not check_the_result(reader.cluster)


def test_refused_upgrades_keep_the_answers_and_the_right_values_repair_the_release(reader: Reader) -> None:
    cluster, site = reader.cluster, reader.site(PRIMARY)
    install_as_in_the_readme(reader)
    wait_for_state(cluster, "Live")
    preset, own = f"--values={CHART}/values-hosted.yaml", f"--values={reader.shell.folder}/my-values.yaml"
    slips = {
        "no-files": ["--set=webhook.failurePolicy=Ignore"],
        # Without the second file, a real cluster cannot pull the images.
        "one-file": [preset, "--set=manager.image.tag=absent,providers.hosted.server.image.tag=absent"],
        "new-first-domain": [preset, own, f"--set=zones[0].domains[0].name=a.test,zones[0].domains[1].name={DOMAIN}"],
    }

    def list_objects() -> str:
        kinds = "deployments,services,apiservices,providers,rolebindings,validatingadmissionpolicybindings"
        return cluster.kubectl.ok("get", kinds, "-A", "-l", "app.kubernetes.io/instance=dns-api", "-o", "name")

    def resolve(_number: int) -> str:
        answers = [site.query(DOMAIN, "NS"), site.query(f"ns1.{DOMAIN}"), site.query(HOST)]
        return "" if answers == [[f"ns1.{DOMAIN}."], [PRIMARY], [ADDRESS]] else str(answers)

    installed = list_objects()
    with repeated(resolve, 0.1) as results:
        for name, flags in slips.items():
            refused = cluster.helm.run("upgrade", "dns-api", str(CHART), *flags)
            assert find_confirmations(refused), refused
            replacement = restart_a_name_server(cluster)
            assert replacement.query(HOST) == [ADDRESS]
            cluster.add_ingress(SHOP, name, [f"{name}.{DOMAIN}"], ADDRESS)
            replacement.wait_for_answer(f"{name}.{DOMAIN}", [ADDRESS])

            succeeds(cluster.helm.run("upgrade", "dns-api", str(CHART), preset, own))
            cluster.wait_for_rollout("manager", "server")
            assert list_objects() == installed
            assert not check_the_result(cluster)
    assert results
    assert errors(results) == []


def restart_a_name_server(cluster: Cluster) -> Site:
    """Delete a ready name server's pod with its cache. Return a site that queries only the replacement."""
    before = {pod["metadata"]["name"] for pod in cluster.pods("server") if is_ready(pod)}
    cluster.kubectl.ok("delete", "pod", min(before))

    def list_replacements() -> list[Site]:
        ready = filter(is_ready, cluster.pods("server"))
        return [cluster.site_of(pod) for pod in ready if pod["metadata"]["name"] not in before]

    wait_until(list_replacements, "a new name server")
    return list_replacements()[0]


def documented_configuration(server: ThirdPartyServer, secret: str) -> str:
    """Return the guide's configuration, with the server's own address and folder."""
    section = read_section(GUIDE, "Configure the secondary").replace("SECRET", secret)
    if server.kind == "knot":
        Path("/var/lib/knot").mkdir(exist_ok=True)  # In the sandbox.
        return server.preamble() + code_blocks(section, "yaml")[0]
    (text,) = code_blocks(section, "text")
    options = re.search(r"^options \{(.*?)^\};", text, re.DOTALL | re.MULTILINE)
    assert options
    return server.preamble(options[1]) + text.replace(options[0], "")


def force_refresh(server: ThirdPartyServer, key: dns.tsig.Key) -> None:
    """Make a secondary ask the primary now, as its refresh timer would, and wait until the transfer is denied."""
    seen = len(server.process.output())
    notify = dns.message.make_query(DOMAIN, "SOA", flags=0)
    notify.set_opcode(dns.opcode.NOTIFY)
    notify.use_tsig(key)
    dns.query.udp(notify, server.host, 5)
    denied = re.compile(rf"{DOMAIN}.*(REFUSED|NOTAUTH)")
    wait_until(lambda: denied.search(server.process.output()[seen:]), f"a denied transfer to {server.kind}")


def test_secondaries_follow_at_once_and_keep_their_data_in_a_rebuild(reader: Reader, outside: list[str]) -> None:
    cluster, shell = reader.cluster, reader.shell
    sites = [reader.site(each) for each in SECONDARIES.values()]

    def secondaries_follow(name: str, expected: list[str] | str) -> None:
        reader.site(PRIMARY).wait_for_answer(name, expected)
        for site in sites:
            site.wait_for_answer(name, expected, NOTIFY_LIMIT_S)

    install_as_in_the_readme(reader)
    create_key, create_secret = code_blocks(read_section(GUIDE, "Create a key"), "sh")[0].splitlines()
    shell.ok(f"{create_key}; {create_secret}")
    algorithm, key_name, secret = (shell.folder / "keys/transfer.key").read_text().strip().split(":")
    (values,) = code_blocks(read_section(GUIDE, "Allow transfers"), "yaml")
    target = f'"{SECONDARIES["knot"]}#{key_name}"'
    reader.save_values(values.replace(target, f'{target}, "{SECONDARIES["bind"]}#{key_name}"'))
    install_without_transfers, upgrade = code_blocks(read_section(GUIDE, "Rebuild the primary"), "sh")
    shell.ok(upgrade)
    cluster.wait_for_rollout("server")
    cluster.kubectl.ok("wait", "zones", "--all", "--for=condition=Programmed", "--timeout=80s")

    with ExitStack() as stack:
        servers = [ThirdPartyServer(kind, shell.folder / kind, 53, host, outside) for kind, host in SECONDARIES.items()]
        for server in servers:
            stack.enter_context(server.running(documented_configuration(server, secret)))
        secondaries_follow(HOST, [ADDRESS])

        cluster.add_ingress(SHOP, "new", [f"new.{DOMAIN}"], ADDRESS)
        secondaries_follow(f"new.{DOMAIN}", [ADDRESS])
        for server in servers:
            assert re.search(rf"notify.*{EGRESS}[@#]", server.process.output()), "NOTIFY must be masqueraded"

        # The Service goes first, so the secondaries see no more of the old cluster than after its loss.
        cluster.reset(SHOP, NAMESPACE)
        cluster.api.create(namespace(NAMESPACE))
        shell.ok(create_secret)
        reader.install(install_without_transfers)
        reader.site(PRIMARY).wait_for_answer(HOST, "NXDOMAIN")
        for server in servers:
            force_refresh(server, dns.tsig.Key(key_name, secret, algorithm))
        assert [each.query(HOST) for each in sites] == [[ADDRESS]] * 2

        cluster.api.create(namespace(SHOP))
        cluster.add_ingress(SHOP, "web", [HOST, f"rebuilt.{DOMAIN}"], ADDRESS)
        wait_for_state(cluster, "Live")
        shell.ok(upgrade)

        def has_new_zone() -> bool:
            assert [each.query(HOST) for each in sites] == [[ADDRESS]] * 2
            return all(each.query(f"rebuilt.{DOMAIN}") == [ADDRESS] for each in sites)

        wait_until(has_new_zone, "the secondaries to copy the rebuilt zone", NOTIFY_LIMIT_S)
        secondaries_follow(f"new.{DOMAIN}", "NXDOMAIN")
