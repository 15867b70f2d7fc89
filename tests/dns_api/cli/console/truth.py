"""A shared zone with a healthy, a broken, a held and an unhealthy record, and a token for each role."""

import asyncio
import json
import socket
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

import dns.message
import dns.query
import dns.rcode
import pytest

from dns_api.operations.access.tokens import TokenRequest, create_token
from dns_api.standalone.tokens import Role
from lib.kube.config import connect
from tests.dns_api.cli.command import Cli
from tests.product.claim import claim
from tests.product.harness import routed
from tests.product.product import Up
from tests.product.run import Products
from tests.support.objects import new_namespace, record_set, to_yaml, zone, zone_class
from tools.polling import poll_until

ROLES: Final = ("owner", "admin", "edit", "view")
DOWN, BACKUP = "127.0.0.11", "127.0.0.12"


@pytest.fixture
def up(products: Products) -> Iterator[Up]:
    """Each test has its own installation, because the owner's Diagnostics page covers all namespaces."""
    with products.run("--console", "127.0.0.1:0", "--health-check-networks", "127.0.0.0/24") as product:
        yield product


@dataclass
class Scene:
    """The Zone `zone` of `namespace`, in which the namespace `team` may use the names at and below `shop`."""

    cli: Cli
    up: Up
    url: str
    namespace: str
    domain: str
    closed_port: int

    @property
    def team(self) -> str:
        return f"{self.namespace}-shop"

    @property
    def path(self) -> str:
        return f"/zones/{self.namespace}/zone"

    async def run(self, *args: str, stdin: str | None = None) -> str:
        return await asyncio.to_thread(self.cli.ok, *args, stdin=stdin)

    async def sign_in_url(self, role: str) -> str:
        """Return the link for the owner, for a token of the zone, or for the `tenant`."""
        if role == "owner":
            return self.url
        name = f"{role}-{self.namespace}"
        wanted = TokenRequest(name, Role.EDIT, self.team, api="127.0.0.1")
        if role != "tenant":
            wanted = TokenRequest(name, Role(role), zone=f"{self.namespace}/zone", api="127.0.0.1")
        async with connect(self.up.kubeconfig) as client:
            return f"{self.url.partition('?')[0]}?token={(await create_token(client, wanted)).text}"

    def dig(self, name: str) -> str | set[str]:
        """Return the addresses of a name, or the response code of a failure."""
        query = dns.message.make_query(f"{name}.{self.domain}", "A")
        reply = dns.query.tcp(query, self.up.dns.host, 60, self.up.dns.port)
        if reply.rcode():
            return dns.rcode.to_text(reply.rcode())
        return {each.to_text() for each in reply.answer[-1]}

    def statuses(self) -> dict[str, str]:
        rows = json.loads(self.cli.ok("record", "list", self.domain, "-o", "json"))
        return {each["name"].removesuffix(f".{self.domain}"): each["status"] for each in rows}

    def add_faults(self) -> None:
        check = {"protocol": "TCP", "port": self.closed_port, "intervalSeconds": 1, "failureThreshold": 1}
        records = [
            claim("typo", "CNAME", f"secrt.{self.domain}").manifest(),
            routed(claim("down", "A", DOWN).manifest(), healthCheck=check, backup=[BACKUP]),
            claim("front", "CNAME", f"down.{self.domain}").manifest(),
            record_set("held", "192.0.2.2"),
            *(record_set(f"host{number}") for number in range(10)),
        ]
        self.cli.ok("apply", "-f", "-", stdin=to_yaml(*records))
        self.cli.ok("wait", "zone,rrset")
        poll_until(lambda: self.statuses()["down"] == "Unhealthy", "the health checks to fail")
        self.cli.ok("wait", "zone,rrset")

    def hold_an_edit(self) -> None:
        self.cli.ok("apply", "-f", "-", stdin=to_yaml(_local_class(changeGuard={"maxPercent": 1})))
        self.cli.ok("wait", "zoneclass/class", "--for", "condition=Accepted")
        self.cli.ok("apply", "-f", "-", stdin=to_yaml(record_set("held", "192.0.2.99")))
        poll_until(lambda: "blockedChange" in self.cli.object("zone", "zone")["status"], "the edit to be held")


def _local_class(**spec: object) -> dict[str, object]:
    """A class whose name server has the address that a first installation publishes."""
    servers = [{"name": "localhost"}]
    return zone_class(spec={"parameters": {"nameServers": servers}, **spec})


@pytest.fixture
def scene(cli: Cli, up: Up, url: str, namespace: str, domain: str) -> Iterator[Scene]:
    with socket.socket() as unused:  # A port that is bound, but on which nothing listens, refuses connections.
        unused.bind((DOWN, 0))
        made = Scene(cli, up, url, namespace, domain, unused.getsockname()[1])
        manifests = new_namespace(made.team), _local_class(), zone(domain), record_set("www"), record_set("secret")
        cli.ok("apply", "-f", "-", stdin=to_yaml(*manifests))
        cli.ok("wait", "zone,rrset")
        cli.ok("zone", "grant", "zone", made.team, "shop")
        yield made


async def wait_for_findings(cli: Cli, name: str, *causes: str) -> None:
    """Wait until the status of a RecordSet has findings with exactly these causes."""

    def matches() -> bool:
        audit = cli.object("recordset", name)["status"].get("audit", {})
        return tuple(each["cause"] for each in audit.get("findings", ())) == causes

    await asyncio.to_thread(poll_until, matches, f"the findings {causes}")
