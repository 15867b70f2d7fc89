"""The providers' servers in the simulated network. They are the conformance suite's fakes, with default intervals."""

import asyncio
import json
import re
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, AsyncExitStack, ExitStack, contextmanager
from pathlib import Path
from random import Random
from typing import Any, Final, cast
from unittest.mock import patch

from aiohttp import web

from controllers.api.group import RECORD_SETS, ZONE_UNITS
from controllers.providers.cloudflare.config import ApiEndpoint, CloudflareConfig
from controllers.providers.cloudflare.registration import enable_cloudflare
from controllers.providers.external.config import ExternalConfig
from controllers.providers.external.registration import enable_external
from controllers.providers.registration import EnabledProvider
from controllers.providers.rfc2136.config import Rfc2136Config
from controllers.providers.rfc2136.registration import enable_rfc2136
from controllers.providers.route53.config import Route53Config
from controllers.providers.route53.registration import enable_route53
from controllers.providers.webhook.config import WebhookConfig, load_endpoints
from controllers.providers.webhook.registration import enable_webhook
from dns_api.standalone.store.record import Event
from tests.conformance.drivers import TTL, CloudflareDriver, Object, Route53Driver, SharedZoneDriver
from tests.conformance.existing_zones import ExistingZoneDriver, Rfc2136Driver, WebhookDriver
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.route53 import harness as route53
from tests.controllers.providers.route53.fake.name import parse_name
from tests.controllers.providers.webhook.services import FakeWebhook
from tests.simulator.primary import FakePrimary
from tests.support.name_servers import HOST

RFC2136_PORT, RFC2136_PROXY_PORT, WEBHOOK_PORT, EXTERNAL_PORT = 5301, 5302, 5303, 5304
SHORT_PENDING_S: Final = 7.0
"""One poll finds a Route 53 change PENDING, and the next one INSYNC."""
REAL_PENDING_S: Final = (10.0, 120.0)
"""The range that users of Route 53 report."""


class Route53Backend(Route53Driver):
    """botocore blocks, so this fake is the only one on a real socket. The world stands still during each request.

    Attributes:
        before_write: Called once, before the next change of records is applied.
    """

    before_write: Callable[[], None] | None = None

    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        await super().start(stack)
        self._aws.route53.pending_s = lambda: SHORT_PENDING_S
        self.on_write(self._begin_write)
        return enable_route53(Route53Config(endpoint_url=self._aws.url))

    def credentials(self) -> list[Object]:
        return [route53.identity()]

    def class_spec(self, policy: str) -> Object:
        return super().class_spec(policy) | {"identityRef": {"name": self.name}}

    def _begin_write(self) -> None:
        hook, self.before_write = self.before_write, None
        if hook is not None:
            hook()

    def propagate_slowly(self, seed: int) -> None:
        """Keep each further change PENDING for as long as the real service might."""
        durations = Random(seed)
        self._aws.route53.pending_s = lambda: durations.uniform(*REAL_PENDING_S)

    def limit_pages(self, record_sets: int) -> None:
        self._aws.route53.page_limit = record_sets

    def set_quota(self, domain: str, record_sets: int) -> None:
        self._zone(domain).quota = record_sets

    def room(self, domain: str) -> int:
        """Return how many more record sets the quota allows."""
        return self._zone(domain).quota - len(self._zone(domain).records)

    def add_record(self, domain: str, name: str, rdtype: str, value: str, **more: Any) -> None:
        """Create a record set out of band. `more` are other fields of the ResourceRecordSet."""
        with self._aws.lock:
            self._zone(domain).apply([("CREATE", route53.api_record_set(name, rdtype, value, ttl=TTL, **more))])

    def delete_text(self, domain: str, name: str) -> None:
        """Delete the TXT records of a name out of band."""
        with self._aws.lock:
            del self._zone(domain).records[parse_name(name), "TXT", ""]

    def add_text(self, domain: str, name: str, text: str) -> None:
        with self._aws.lock:
            self._zone(domain).apply([("CREATE", route53.api_record_set(name, "TXT", f'"{text}"', ttl=TTL))])

    def changes(self) -> dict[str, bool]:
        """Return the ID of each change, and whether a client has been told that it is INSYNC."""
        return {each.id: each.is_confirmed for each in self._aws.route53.changes.values()}

    def on_listing(self, callback: Callable[[], None]) -> AbstractContextManager[object]:
        """Call `callback` before each listing of records within a block, in the fake's thread."""
        list_record_sets = self._aws.route53.list_record_sets

        def observed(*args: Any, **options: Any) -> object:
            callback()
            return list_record_sets(*args, **options)

        return patch.object(self._aws.route53, "list_record_sets", observed)

    def on_write(self, callback: Callable[[], None]) -> None:
        """Call `callback` before each change of records, in the fake's thread."""
        change = self._aws.route53.change_record_sets

        def observed(account: str, zone_id: str, request: dict[str, Any]) -> dict[str, Any]:
            callback()
            return change(account, zone_id, request)

        self._aws.route53.change_record_sets = observed  # type: ignore[method-assign]


class CloudflareBackend(CloudflareDriver):
    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        await super().start(stack)
        return enable_cloudflare(CloudflareConfig(address=ApiEndpoint(self._api.url)))

    def credentials(self) -> list[Object]:
        return [cloudflare.secret(), cloudflare.identity(self.name)]

    def class_spec(self, policy: str) -> Object:
        return super().class_spec(policy) | {"identityRef": {"name": self.name}}

    def add_record(self, domain: str, name: str, rdtype: str, value: str) -> None:
        """Create a record out of band."""
        self._state.add_record(self._zone_id(domain), type=rdtype, name=name, content=value.removesuffix("."), ttl=TTL)

    def unproxied(self, domain: str) -> list[tuple[str, str, str]]:
        """Return the name, type and content of each record that clients get as it is."""
        records = self._state.records[self._zone_id(domain)].values()
        return [(each["name"], each["type"], each["content"]) for each in records if not each["proxied"]]

    def set_quota(self, _domain: str, records: int) -> None:
        self._state.quotas[self._state.plan] = records

    def room(self, domain: str) -> int:
        """Return how many more records the quota allows."""
        return self._state.quotas[self._state.plan] - len(self._state.records[self._zone_id(domain)])

    def delete_text(self, domain: str, name: str) -> None:
        """Delete the TXT records of a name out of band."""
        records = self._state.records[self._zone_id(domain)]
        for record_id in [key for key, each in records.items() if (each["name"], each["type"]) == (name, "TXT")]:
            del records[record_id]

    def add_text(self, domain: str, name: str, text: str) -> None:
        self._state.add_record(self._zone_id(domain), type="TXT", name=name, content=f'"{text}"', ttl=TTL)


class Rfc2136Backend(Rfc2136Driver):
    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        primary = FakePrimary(RFC2136_PORT)
        await stack.enter_async_context(primary.serving())
        self.kind, self.backend, self._port = "fake", cast(Any, primary), RFC2136_PROXY_PORT
        stack.callback((await asyncio.start_server(self._forward, HOST, self._port)).close)
        return enable_rfc2136(Rfc2136Config())


class WebhookBackend(WebhookDriver):
    """The protocol has no transactions, so a request can also fail after a part of it was applied."""

    applies_half_of_next_batch = False

    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        self.backend = FakeWebhook(Path(), ExitStack())
        server = web.Server(self._forward, access_log=None)
        stack.callback((await asyncio.get_running_loop().create_server(server, HOST, WEBHOOK_PORT)).close)
        endpoint = {"name": "main", "url": f"http://{HOST}:{WEBHOOK_PORT}", "namespaces": ["*"]}
        return enable_webhook(WebhookConfig(load_endpoints(json.dumps([endpoint | {"types": self.backend.types}]))))

    async def _write(self, request: web.BaseRequest, body: Object) -> web.Response:
        if not self.applies_half_of_next_batch:
            return await super()._write(request, body)
        self.applies_half_of_next_batch = False
        await super()._write(request, {kind: changes[: (len(changes) + 1) // 2] for kind, changes in body.items()})
        return web.Response(status=500)


_PENDING_LINE: Final = re.compile(r"(?:; remove: )?(\S+)\s+(?:\d+\s+)?(?:IN\s+)?(\S+)\s+(.+)")


class ExternalBackend(ExistingZoneDriver):
    """A third party's name server. Its operator enters what a status lists as pending."""

    name = "external"

    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        primary = FakePrimary(EXTERNAL_PORT)
        await stack.enter_async_context(primary.serving())
        self.backend = cast(Any, primary)
        return enable_external(ExternalConfig())

    def class_spec(self, policy: str) -> Object:
        return {"parameters": {"nameServers": [f"{HOST}:{EXTERNAL_PORT}"], "deletionPolicy": "Observe"}}

    @contextmanager
    def outage(self) -> Iterator[None]:
        """Keep the operator away."""
        self._missed: list[Object] = []
        with super().outage():
            yield
        for each in self._missed:
            self._follow(each)

    def on_api_write(self, event: Event) -> None:
        if event.record.key.plural == ZONE_UNITS.plural:
            self._follow_copies(event.record.object())
        if event.record.key.plural != RECORD_SETS.plural:
            return
        record_set = event.record.object()
        reporter = record_set.get("status", {}).get("provider", {}).get("name", record_set["spec"]["provider"]["name"])
        if reporter.startswith(f"{self.name}."):
            self._follow(record_set)

    def _follow_copies(self, unit: Object) -> None:
        """During a move, the changes for the other place are listed in its ZoneUnits."""
        if unit["spec"]["provider"]["name"].startswith(f"{self.name}.") and unit["spec"]["zone"].get("standby"):
            for result in unit.get("status", {}).get("recordSets", ()):
                self._follow({"status": result})

    def _follow(self, record_set: Object) -> None:
        if not self._available:
            self._missed.append(record_set)
            return
        for line in record_set.get("status", {}).get("provider", {}).get("data", {}).get("pending", ()):
            owner, rdtype, text = _PENDING_LINE.findall(line)[0]
            name = owner.removesuffix(".")
            domain = next(each for each in self._domains if name.endswith(f".{each}"))
            texts = {each for _, each in self.lookup(domain, name, rdtype)}
            texts = texts - {text} if line.startswith(";") else texts | {text}
            self.backend.set_records(domain, name, rdtype, TTL, *sorted(texts))


PREVIOUS_OWNER: Final = "prod"
IMPORTING: Final = {"importRegistries": [{"ownerID": PREVIOUS_OWNER}]}
"""The parameters of a ZoneClass that replaces the external-dns of `register`."""


def register(backend: SharedZoneDriver, domain: str, label: str, namespace: str) -> str:
    """Write external-dns's entry for the A records of a name out of band, and return its text.

    No source lists the kind of its object, so the records are not released.
    """
    name = f"a-{label}.{domain}"
    text = (
        f"heritage=external-dns,external-dns/owner={PREVIOUS_OWNER},external-dns/resource=httpproxy/{namespace}/{label}"
    )
    add_text(backend, domain, name, text)
    return text


def add_text(backend: SharedZoneDriver, domain: str, name: str, text: str) -> None:
    if isinstance(backend, Route53Backend | CloudflareBackend):
        backend.add_text(domain, name, text)
    else:
        assert isinstance(backend, ExistingZoneDriver)
        backend.backend.set_records(domain, name, "TXT", TTL, f'"{text}"')


BACKENDS: Final[dict[str, type[SharedZoneDriver]]] = {
    each.name: each for each in (Route53Backend, CloudflareBackend, Rfc2136Backend, WebhookBackend, ExternalBackend)
}
"""The backend of each provider other than the hosted one, whose servers are part of the cluster."""
