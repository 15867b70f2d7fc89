"""Doctor's check of the name servers' Services."""

from typing import Any

import pytest

from dns_api.operations.diagnose.doctor.report import RESULTS
from dns_api.operations.diagnose.doctor.services import check_services
from dns_api.operations.read.installation import NAME_PREFIX_LABEL
from lib.kube.client import Client
from tests.lib.kube.fake_api import FakeApi
from tests.lib.kube.fake_api_fixtures import api, client
from tools.chart import NAMESPACE

__all__ = ["api", "client"]

SERVICES = "/api/v1/services"
ASSIGNED = [{"ip": "192.0.2.53"}]


def service(
    ingress: object = (), udp: int | None = None, tcp: int | None = None, name: str = "dns-api-server", **spec: object
) -> dict[str, Any]:
    ports = [{"name": key, "nodePort": port} for key, port in (("dns", udp), ("dns-tcp", tcp), ("dns-tls", 30853))]
    return {
        "metadata": {"namespace": NAMESPACE, "name": name},
        "spec": {"type": "LoadBalancer", "ports": ports, **spec},
        "status": {"loadBalancer": {"ingress": ingress}},
    }


@pytest.mark.parametrize(
    ("stored", "results"),
    [
        (service(type="ClusterIP"), []),
        (service(), ["failed"]),
        (service([{"ports": [{"port": 53, "error": "MixedProtocolNotSupported"}]}]), ["failed"]),
        (service(externalIPs=["192.0.2.53"]), ["warning"]),
        (service(ASSIGNED), ["ok"]),
        (service([{"hostname": "lb.example.net"}], 30053, 30053), ["ok"]),
        (service(ASSIGNED, 30053), ["warning"]),
        (service([], 30053, 31000), ["failed", "warning"]),
        (service([], 30053, 30053, type="NodePort"), ["ok"]),
        (service([], 30053, 31000, type="NodePort"), ["failed"]),
    ],
)
async def test_address_and_node_ports(api: FakeApi, client: Client, stored: dict[str, Any], results: list[str]) -> None:
    api.put(SERVICES, stored)
    assert [RESULTS[each.status] async for each in check_services(client, NAMESPACE)] == results


async def test_all_groups_of_a_renamed_installation_are_checked(api: FakeApi, client: Client) -> None:
    provider = {"metadata": {"name": "hosted", "labels": {NAME_PREFIX_LABEL: "dns"}}}
    api.put("/apis/dns.appthrust.io/v1alpha1/providers", provider)
    own = {"dns-server", "dns-server-group-lan"}
    for name in (*own, "dns-api-server", "dns-server-metrics", "web-group-lan"):
        api.put(SERVICES, service(name=name))
    assert {each.subject.partition("/")[2] async for each in check_services(client, NAMESPACE)} == own
