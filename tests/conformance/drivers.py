"""One driver per provider: it starts the provider's backend, and reads and edits it without the controllers."""

import asyncio
import re
import socket
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, AsyncExitStack, contextmanager, suppress
from dataclasses import replace
from typing import Any

import dns.flags
import dns.message
import dns.name
import dns.rcode
import dns.rdata
import dns.zone
import dns.zonefile
import pytest

from controllers.api.group import DNSSEC_NAMESPACE, ENDPOINT_SLICES, HOSTED_ZONES
from controllers.providers.cloudflare.config import ApiEndpoint, CloudflareConfig
from controllers.providers.cloudflare.registration import enable_cloudflare
from controllers.providers.external.config import ExternalConfig
from controllers.providers.external.registration import enable_external
from controllers.providers.hosted.config import SERVER_SERVICE, HostedConfig, Intervals
from controllers.providers.hosted.registration import enable_hosted
from controllers.providers.registration import EnabledProvider
from controllers.providers.route53.config import Route53Config
from controllers.providers.route53.registration import enable_route53
from dns_api.standalone.up.config import SERVER_NAME, SYSTEM_NAMESPACE
from dns_api.standalone.up.install import publish_server_endpoint
from lib.kube.client import Client
from server.config import ServerConfig
from tests.controllers.probe.fake_network import SOA, authoritative_reply
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.cloudflare.fake.errors import ApiError
from tests.controllers.providers.cloudflare.fake.errors import FaultKind as CloudflareFault
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.route53 import harness as route53
from tests.controllers.providers.route53.fake.errors import Fault, invalid_batch
from tests.controllers.providers.route53.fake.errors import FaultKind as AwsFault
from tests.controllers.providers.route53.fake.server import FakeAws, serving
from tests.controllers.providers.route53.fake.zone import HostedZone
from tests.product import claim
from tests.server.async_server import ANY_PORT, WAIT_TIMEOUT_S, run_server
from tests.server.client import query_udp

type Object = dict[str, Any]
type RRset = set[tuple[int, str]]
"""The TTL and canonical text of each record."""
type Record = tuple[str, str, int, str]
"""Owner name without the trailing dot, type, TTL and RFC 1035 text."""
TTL = 60


def rrset(rdtype: str, *texts: str, ttl: int = TTL) -> RRset:
    """Canonicalize record data with dnspython, independently of the product's codecs."""
    parsed = (dns.rdata.from_text("IN", rdtype, each, origin=dns.name.root, relativize=False) for each in texts)
    return {(ttl, each.to_text()) for each in parsed}


class Driver(ABC):
    """Access to one provider's backend. Names have no trailing dot."""

    name: str

    def __init__(self, runner: asyncio.Runner, client: Client) -> None:
        self._run = runner.run
        self._client = client

    @abstractmethod
    async def start(self, stack: AsyncExitStack) -> EnabledProvider | None:
        """Start the backend and return the provider configured to use it, or None if it runs outside the manager."""

    @abstractmethod
    def class_spec(self, policy: str) -> Object:
        """Return the provider-specific ZoneClass fields for the deletion policy "delete" or "retain"."""

    @abstractmethod
    def has_zone(self, domain: str) -> bool: ...

    @abstractmethod
    def lookup(self, domain: str, name: str, rdtype: str) -> RRset: ...

    @abstractmethod
    def set_addresses(self, domain: str, name: str, *addresses: str) -> None:
        """Replace the A records of a name out of band."""

    @abstractmethod
    def revision(self) -> object:
        """Return a value that changes with every write to the backend."""

    @abstractmethod
    def outage(self) -> AbstractContextManager[None]: ...

    def credentials(self) -> list[Object]:
        """Return the manifests that the ZoneClasses need. Each is named after the provider."""
        return []

    def choose_domain(self, unused: str) -> str:
        """Return the domain for a test, which is the `unused` one unless the backend has only one zone."""
        return unused

    def required_adoption(self) -> Object | None:
        """Return the `spec.adoption` that every Zone needs, if any."""
        return None

    def release_zone(self) -> None:
        """Delete what a test has left in a zone that the next one uses too."""
        return

    def prepare_zone(self, domain: str) -> None:
        """Create the zone if the provider only uses existing ones."""
        return

    def supports(self, rdtype: str) -> bool:
        """Return whether the backend can store a type that the Provider advertises."""
        return True

    def apply_manual_changes(self, obj: Object) -> bool:
        """Make the edits that the provider leaves to an operator, and return whether there were any."""
        return False


class SharedZoneDriver(Driver):
    """A backend whose zones are shared with other writers, and whose records can be adopted."""

    @abstractmethod
    def zones(self) -> Iterator[tuple[str, set[Record]]]: ...

    @abstractmethod
    def record_adoption(self, domain: str, name: str) -> Object:
        """Return the `spec.adoption` for the A records of a name."""

    @abstractmethod
    def intercept_batches(self, patch: pytest.MonkeyPatch, rejected: str, after: Callable[[], None]) -> None:
        """Reject the batches that create the address `rejected`, and call `after` whenever a batch is applied."""

    @abstractmethod
    def disconnect_next_batch(self, *, applied: bool) -> None:
        """Close the connection of the next batch, before or after applying it."""


class CloudDriver(SharedZoneDriver):
    """A backend at which the provider can also create, adopt and delete zones."""

    @abstractmethod
    def create_zone(self, domain: str) -> Object:
        """Create a zone out of band and return the `spec.adoption` for it."""

    @abstractmethod
    def zone_adoption(self, domain: str) -> Object:
        """Return the `spec.adoption` for a zone that exists."""

    @abstractmethod
    def delete_zone(self, domain: str) -> None: ...

    def has_zone(self, domain: str) -> bool:
        return domain in dict(self.zones())

    def lookup(self, domain: str, name: str, rdtype: str) -> RRset:
        records = (each for each in dict(self.zones()).get(domain, ()) if each[:2] == (name, rdtype))
        return {each for _, _, ttl, text in records for each in rrset(rdtype, text, ttl=ttl)}


class Route53Driver(CloudDriver):
    name = "route53"

    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        patch = stack.enter_context(pytest.MonkeyPatch.context())
        for name in ("AWS_PROFILE", "AWS_SESSION_TOKEN"):
            patch.delenv(name, raising=False)
        for name, value in route53.runtime_credentials().items():
            patch.setenv(name, value)
        self._aws = stack.enter_context(serving(FakeAws()))
        patch.setenv("AWS_ENDPOINT_URL", self._aws.url)  # Commands use these credentials too.
        self._aws.identities.add_user(route53.KEY_ID, route53.SECRET, route53.ACCOUNT)
        intervals = replace(route53.INTERVALS, change_poll_s=0.01)
        return enable_route53(Route53Config(requests_per_s=2000.0, endpoint_url=self._aws.url, intervals=intervals))

    def class_spec(self, policy: str) -> Object:
        return {"identityRef": {"name": policy}, "parameters": {"zoneDeletionPolicy": policy.title()}}

    def zones(self) -> Iterator[tuple[str, set[Record]]]:
        for zone in list(self._aws.route53.zones.values()):
            yield zone.name.rstrip("."), route53_records(each.to_response() for each in zone.sorted())

    def create_zone(self, domain: str) -> Object:
        request = {"Name": domain, "CallerReference": domain, "HostedZoneConfig": {}}
        with self._aws.lock:
            self._aws.route53.create_hosted_zone(route53.ACCOUNT, request)
            return self.zone_adoption(domain)

    def zone_adoption(self, domain: str) -> Object:
        return {"hostedZoneId": self._zone(domain).id}

    def delete_zone(self, domain: str) -> None:
        with self._aws.lock:
            del self._aws.route53.zones[self._zone(domain).id]

    def record_adoption(self, domain: str, name: str) -> Object:
        return {"enabled": True}

    def set_addresses(self, domain: str, name: str, *addresses: str) -> None:
        # A deletion must state the record set exactly.
        records = [(TTL, each) for each in addresses] or sorted(self.lookup(domain, name, "A"))
        record_set = route53.api_record_set(name, "A", *(text for _, text in records), ttl=records[0][0])
        with self._aws.lock:
            self._zone(domain).apply([("UPSERT" if addresses else "DELETE", record_set)])

    def revision(self) -> object:
        return self._aws.count()

    def outage(self) -> AbstractContextManager[None]:
        return self._aws.faults.persistent(AwsFault.UNAVAILABLE)

    def intercept_batches(self, patch: pytest.MonkeyPatch, rejected: str, after: Callable[[], None]) -> None:
        original = HostedZone.apply

        def apply(zone: HostedZone, changes: list[Any]) -> None:
            if rejected in str([each for each in changes if each[1]["Type"] != "TXT"]):
                raise invalid_batch(["Invalid Resource Record"])
            original(zone, changes)
            after()

        patch.setattr(HostedZone, "apply", apply)

    def disconnect_next_batch(self, *, applied: bool) -> None:
        self._aws.faults.inject(
            Fault(AwsFault.CUT_AFTER if applied else AwsFault.CUT_BEFORE, "ChangeResourceRecordSets")
        )

    def _zone(self, domain: str) -> HostedZone:
        (zone,) = (each for each in self._aws.route53.zones.values() if each.name == f"{domain}.")
        return zone


def route53_records(record_sets: Iterable[Object]) -> set[Record]:
    """Convert ResourceRecordSets. An alias becomes one record with its target and a TTL of 0."""
    records = set()
    for each in record_sets:
        name = _from_octal(each["Name"]).rstrip(".")
        values = [value["Value"] for value in each.get("ResourceRecords", ())] or [each["AliasTarget"]["DNSName"]]
        records |= {(name, each["Type"], int(each.get("TTL", 0)), _from_octal(value)) for value in values}
    return records


def route53_answers(zone: HostedZone) -> set[Record]:
    """Return the records that a name server of the fake answers with. Aliases are not resolved."""
    return route53_records(each.to_response() for each in zone.sorted() if each.alias is None)


def _from_octal(text: str) -> str:
    """Convert Route 53's octal escapes to the decimal escapes of RFC 1035."""
    return re.sub(
        r"\\([0-7]{3})", lambda match: f"\\{int(match[1], 8):03d}", text.replace("\\052", "*").replace("\\057", "/")
    )


class CloudflareDriver(CloudDriver):
    name = "cloudflare"

    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        self._api = await stack.enter_async_context(FakeCloudflare())
        self._state = self._api.state
        self._account = self._state.add_account()
        self._state.add_token(cloudflare.TOKEN, self._account)
        intervals = replace(
            cloudflare.INTERVALS, rejection_retry_s=600.0, retry_s=0.4, max_retry_s=600.0, secret_poll_s=1.0
        )
        return enable_cloudflare(
            CloudflareConfig(address=ApiEndpoint(self._api.url), intervals=intervals, rate_limit=cloudflare.RATE_LIMIT)
        )

    def class_spec(self, policy: str) -> Object:
        return {"identityRef": {"name": policy}, "parameters": {"zoneDeletionPolicy": policy.title()}}

    def zones(self) -> Iterator[tuple[str, set[Record]]]:
        for zone_id, zone in self._state.zones.items():
            records = {
                (each["name"], each["type"], each["ttl"], f"{each.get('priority', '')} {each['content']}".strip())
                for each in self._state.records[zone_id].values()
            }
            yield zone["name"], records

    def create_zone(self, domain: str) -> Object:
        return {"zoneID": self._state.add_zone(self._account, domain, status="active")}

    def zone_adoption(self, domain: str) -> Object:
        return {"zoneID": self._zone_id(domain)}

    def delete_zone(self, domain: str) -> None:
        del self._state.zones[self._zone_id(domain)]

    def record_adoption(self, domain: str, name: str) -> Object:
        records = self._state.records[self._zone_id(domain)].values()
        return {"recordIDs": [each["id"] for each in records if (each["name"], each["type"]) == (name, "A")]}

    def set_addresses(self, domain: str, name: str, *addresses: str) -> None:
        zone_id, remaining = self._zone_id(domain), list(addresses)
        for record_id in self.record_adoption(domain, name)["recordIDs"]:
            if remaining:
                self._state.records[zone_id][record_id]["content"] = remaining.pop()
            else:
                del self._state.records[zone_id][record_id]
        for address in remaining:
            self._state.add_record(zone_id, type="A", name=name, content=address, ttl=TTL)

    def revision(self) -> object:
        return len(self._api.writes)

    @contextmanager
    def outage(self) -> Iterator[None]:
        self._api.fail(CloudflareFault.SERVER_ERROR, times=10**9)
        try:
            yield
        finally:
            self._api.faults.clear()

    def intercept_batches(self, patch: pytest.MonkeyPatch, rejected: str, after: Callable[[], None]) -> None:
        original = self._state.batch

        def batch(token: Any, zone_id: str, body: Object) -> Object:
            written = [each for verb in ("posts", "puts", "patches") for each in body.get(verb) or ()]
            if any(each.get("content") == rejected for each in written):
                raise ApiError(400, 9005, "Content for A record is invalid.")
            result = original(token, zone_id, body)
            after()
            return result

        patch.setattr(self._state, "batch", batch)

    def disconnect_next_batch(self, *, applied: bool) -> None:
        self._api.fail(CloudflareFault.AFTER_HANG_UP if applied else CloudflareFault.HANG_UP, lambda call: call.writes)

    def _zone_id(self, domain: str) -> str:
        (zone_id,) = (key for key, zone in self._state.zones.items() if zone["name"] == domain)
        return zone_id


class NameServerDriver(Driver):
    """A backend that is observed with DNS queries."""

    _port: int

    def query(self, name: str, rdtype: str) -> dns.message.Message:
        query = dns.message.make_query(name, rdtype, flags=0, use_edns=0)
        return self._run(query_udp(query, "127.0.0.1", WAIT_TIMEOUT_S, self._port))

    def has_zone(self, domain: str) -> bool:
        return bool(self.lookup(domain, domain, "SOA"))

    def lookup(self, domain: str, name: str, rdtype: str) -> RRset:
        reply = self.query(name, rdtype)
        return {
            (each.ttl, rdata.to_text())
            for each in (*reply.answer, *reply.authority)
            if (each.name.to_text(True), each.rdtype.name) == (name, rdtype)
            for rdata in each
        }


class HostedDriver(NameServerDriver):
    name = "hosted"

    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        config = ServerConfig((ANY_PORT,), name=SERVER_NAME, client=self._client)
        self._port = (await stack.enter_async_context(run_server(config))).ports[0]
        await publish_server_endpoint(self._client, "127.0.0.1", self._port)
        return enable_hosted(
            HostedConfig(
                SYSTEM_NAMESPACE,
                intervals=Intervals(outage_s=1.0, served_check_s=None),
                dnssec_namespace=DNSSEC_NAMESPACE,
            )
        )

    def class_spec(self, policy: str) -> Object:
        return {"parameters": claim.zone_class()["spec"]["parameters"]}

    def set_addresses(self, domain: str, name: str, *addresses: str) -> None:
        (zone,) = (each for each in self._hosted_zones() if each["spec"].get("domainName") == domain)
        owner = name.removesuffix(f".{domain}")
        records = [each for each in zone["spec"]["recordSets"] if (each["name"], each["type"]) != (owner, "A")]
        if addresses:
            records.append({"name": owner, "type": "A", "ttl": TTL, "a": {"addresses": addresses}})
        key = {field: zone["metadata"][field] for field in ("namespace", "name")}
        self._run(self._client.patch_merge(HOSTED_ZONES, {"spec": {"recordSets": records}}, **key))

    def revision(self) -> object:
        return {each["metadata"]["uid"]: each["metadata"]["generation"] for each in self._hosted_zones()}

    @contextmanager
    def outage(self) -> Iterator[None]:
        self._run(self._client.delete(ENDPOINT_SLICES, namespace=SYSTEM_NAMESPACE, name=SERVER_SERVICE))
        try:
            yield
        finally:
            self._run(publish_server_endpoint(self._client, "127.0.0.1", self._port))

    def _hosted_zones(self) -> list[Object]:
        return list(self._run(self._client.list(HOSTED_ZONES)).items)


class ExternalDriver(NameServerDriver):
    """A third party's name server, and an operator who copies `status.provider.data.pending` into its zones."""

    name = "external"

    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        patch = stack.enter_context(pytest.MonkeyPatch.context())
        patch.setattr("controllers.probe.prober.MIN_INTERVAL_S", 0.05)
        patch.setattr("controllers.probe.prober.INITIAL_RETRY_S", 0.5)
        self._zones: dict[str, dns.zone.Zone] = {}
        self._available = True
        self._socket = stack.enter_context(socket.socket(type=socket.SOCK_DGRAM))
        self._socket.bind(("127.0.0.1", 0))
        self._port = self._socket.getsockname()[1]
        loop = asyncio.get_running_loop()
        loop.add_reader(self._socket, self._answer_all)
        stack.callback(loop.remove_reader, self._socket)
        return enable_external(ExternalConfig(queries_per_s=10_000.0))

    def class_spec(self, policy: str) -> Object:
        servers, deletion = [f"127.0.0.1:{self._port}"], "Observe" if policy == "delete" else "Forget"
        # Keep the default probeTimeout. One event loop builds, answers and parses the 64 concurrent queries of a
        # round, and that work counts against each query's timeout. A short timeout fails on a busy machine.
        return {"parameters": {"nameServers": servers, "deletionPolicy": deletion}}

    def set_addresses(self, domain: str, name: str, *addresses: str) -> None:
        self._zones[domain].delete_rdataset(f"{name}.", "A")
        for address in addresses:
            self._edit(f"{name}. {TTL} IN A {address}")

    def revision(self) -> object:
        return [each.to_text() for each in self._zones.values()]

    @contextmanager
    def outage(self) -> Iterator[None]:
        self._available = False
        try:
            yield
        finally:
            self._available = True

    def apply_manual_changes(self, obj: Object) -> bool:
        if obj["kind"] == "Zone" and (domain := obj["spec"]["domainName"]) not in self._zones:
            self._zones[domain] = dns.zone.from_text(f"{SOA}@ NS ns1.example.", f"{domain}.", relativize=False)
            return True
        pending = obj.get("status", {}).get("provider", {}).get("data", {}).get("pending", ())
        return sum(map(self._edit, pending)) > 0

    def _edit(self, line: str) -> bool:
        text = line.removeprefix("; remove: ")
        (change,) = dns.zonefile.read_rrsets(text, rdclass=None, default_ttl=TTL)
        zone = self._enclosing_zone(change.name)
        assert zone is not None, f"{line} is outside every zone"
        before = set(zone.get_rdataset(change.name, change.rdtype) or ())
        with zone.writer() as transaction:
            (transaction.add if text == line else transaction.delete)(change)
        return before != set(zone.get_rdataset(change.name, change.rdtype) or ())

    def _enclosing_zone(self, name: dns.name.Name) -> dns.zone.Zone | None:
        return next((zone for domain, zone in self._zones.items() if f".{name}".lower().endswith(f".{domain}.")), None)

    def _answer_all(self) -> None:
        # The controllers share this event loop. With one answer in each iteration, the last queries would time out.
        with suppress(BlockingIOError):
            while True:
                self._answer(*self._socket.recvfrom(65535, socket.MSG_DONTWAIT))

    def _answer(self, wire: bytes, peer: tuple[str, int]) -> None:
        reply = dns.message.make_response(dns.message.from_wire(wire))
        (question,) = reply.question
        zone = self._enclosing_zone(question.name)
        if zone is None:
            reply.set_rcode(dns.rcode.REFUSED)
        elif question.name not in zone and (wildcard := zone.get_rrset(f"*.{question.name.parent()}", question.rdtype)):
            wildcard.name = question.name
            reply.flags |= dns.flags.AA
            reply.answer.append(wildcard)
        else:
            authoritative_reply(zone, question.name, question.rdtype, reply)
        if self._available:
            self._socket.sendto(reply.to_wire(), peer)
