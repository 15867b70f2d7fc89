"""Two `dns-api up` processes publish the same Ingress hostname on one BIND server."""

import base64
import json
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any

import dns.message
import dns.query

from controllers.api.endpoint_group import ADOPTION_ANNOTATION
from controllers.providers.rfc2136.identity.resource import RFC2136_IDENTITIES
from tests.controllers.providers.rfc2136.servers import KEY_NAME, SECRET, Bind
from tests.dns_api.cli.command import Cli
from tests.product.harness import condition, is_programmed
from tests.product.product import Product
from tests.simulator.site import manifest, provider_ref
from tests.support.name_servers import HOST
from tools.polling import TIMEOUT_S, poll_until

DOMAIN, NAME, NAMESPACE = "example.com", "www.example.com", "default"
OLD, NEW = "192.0.2.1", "192.0.2.2"
CONFLICT_RETRY_S = 60.0


class Installation:
    def __init__(self, folder: Path, owner: str) -> None:
        (folder / owner).mkdir()
        self.owner = owner
        self.product = Product(folder / owner, options=("--rfc2136",))
        self.cli = Cli({"KUBECONFIG": str(self.product.kubeconfig)})

    def apply(self, *manifests: dict[str, Any]) -> None:
        self.cli.ok("apply", "-f", "-", stdin="\n---\n".join(map(json.dumps, manifests)))

    def connect(self, bind: Bind) -> None:
        server, provider = f"{HOST}:{bind.port}", provider_ref("rfc2136")
        secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": NAMESPACE, "name": "bind"}}
        tsig = {"keyName": KEY_NAME, "secretRef": {"name": "bind", "key": "secret"}}
        identity = {"server": server, "tsig": tsig}
        zone_class = {
            "provider": provider,
            "controllerName": "rfc2136.dns.appthrust.io/controller",
            "identityRef": {"name": "bind"},
            "parameters": {"nameServers": [server], "ownership": {"mode": "Snapshot", "ownerID": self.owner}},
        }
        zone = {"domainName": DOMAIN, "provider": provider, "zoneClassRef": {"name": "bind"}}
        adopting_zone = manifest("Zone", NAMESPACE, "example", zone)
        adopting_zone["metadata"]["annotations"] = {ADOPTION_ANNOTATION: "enabled"}
        self.apply(
            secret | {"data": {"secret": base64.b64encode(SECRET.encode()).decode()}},
            manifest(RFC2136_IDENTITIES.kind, NAMESPACE, "bind", identity, RFC2136_IDENTITIES.api_version),
            manifest("ZoneClass", NAMESPACE, "bind", zone_class),
            adopting_zone,
        )
        poll_until(lambda: all(map(is_programmed, self.list("zones"))), f"the Zone of {self.owner}")

    def list(self, plural: str) -> list[dict[str, Any]]:
        return list(json.loads(self.cli.ok("get", plural, "-A", "-o", "json"))["items"])

    def declare(self, address: str) -> None:
        ingress = manifest("Ingress", NAMESPACE, "www", {"rules": [{"host": NAME}]}, "networking.k8s.io/v1")
        ingress["metadata"]["annotations"] = {"external-dns.alpha.kubernetes.io/target": address}
        self.apply(ingress)

    def publish(self, address: str) -> None:
        def is_published() -> bool:
            found = self.list("recordsets")
            return [each["spec"]["a"]["addresses"] for each in found if is_programmed(each)] == [[address]]

        self.declare(address)
        poll_until(is_published, f"{self.owner} to publish {address}", CONFLICT_RETRY_S + TIMEOUT_S)

    def delete(self) -> None:
        self.cli.ok("delete", "ingress", "www", "-n", NAMESPACE)
        poll_until(lambda: not self.list("recordsets"), f"the deletion of {self.owner} to end", 2 * TIMEOUT_S)

    def wait_for_conflict(self, text: str) -> None:
        def is_reported() -> bool:
            conditions = (condition(each, "Programmed") or {} for each in self.list("recordsets"))
            return any(each.get("reason") == "ProviderConflict" and text in each["message"] for each in conditions)

        poll_until(is_reported, f"{self.owner} to report {text!r}")


def resolve(bind: Bind) -> tuple[str, ...]:
    reply = dns.query.tcp(dns.message.make_query(NAME, "A"), HOST, TIMEOUT_S, bind.port)
    return tuple(str(each) for rrset in reply.answer for each in rrset)


@contextmanager
def collecting_answers(bind: Bind) -> Iterator[set[tuple[str, ...]]]:
    answers: set[tuple[str, ...]] = set()
    done = threading.Event()

    def collect() -> None:
        while not done.wait(0.05):
            answers.add(resolve(bind))

    with ThreadPoolExecutor() as pool:
        collecting = pool.submit(collect)
        try:
            yield answers
        finally:
            done.set()
        collecting.result()


def test_name_resolves_while_either_installation_wants_it(tmp_path: Path) -> None:
    bind = Bind(tmp_path / "bind")
    blue, green = both = Installation(tmp_path, "blue"), Installation(tmp_path, "green")
    with ExitStack() as stack:
        stack.callback(bind.stop)
        bind.add_zone(DOMAIN)
        for each in both:
            each.product.start()
            stack.callback(each.product.stop)
            each.connect(bind)

        # Commands run in this interpreter, one at a time. The controllers take longer than that to react.
        for each in both:
            each.declare(OLD)
        for each in both:
            each.publish(OLD)
        assert resolve(bind) == (OLD,)
        for each in both:
            each.cli.ok("delete", "ingress", "www", "-n", NAMESPACE)
        poll_until(lambda: not any(each.list("recordsets") for each in both), "both deletions to end", 2 * TIMEOUT_S)
        assert resolve(bind) == ()

        blue.publish(OLD)
        with collecting_answers(bind) as answers:
            green.declare(NEW)
            green.wait_for_conflict("belongs to 'blue'")
            green.publish(OLD)
            green.product.kill()
            blue.delete()
            green.product.start()
            green.publish(NEW)
        assert answers - {(NEW,)} == {(OLD,)}
        assert resolve(bind) == (NEW,)
        green.delete()
        assert resolve(bind) == ()
        assert [each.product.logged_errors() for each in both] == ["", ""]
