"""Instrumented Route 53 and Cloudflare fakes. They run in threads, so a test can kill a manager mid-request."""

import asyncio
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Protocol

from controllers.api.group import RECORD_SETS, SECRETS, ZONE_CLASSES, ZONES
from controllers.providers.cloudflare.identity.resource import CLOUDFLARE_IDENTITIES
from controllers.providers.route53.identity.resource import ROUTE53_IDENTITIES
from lib.zonemodel.name import Fqdn
from ownership.entry import build_entry
from ownership.member import Member, MemberType
from ownership.naming import OwnerID
from ownership.publish import Publisher
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.cloudflare.fake.errors import ApiError, FaultKind
from tests.controllers.providers.cloudflare.fake.errors import Call as CloudflareCall
from tests.controllers.providers.cloudflare.fake.server import FakeCloudflare
from tests.controllers.providers.route53 import harness as route53
from tests.controllers.providers.route53.fake.server import WRITES, FakeAws, serving
from tests.helm.rbac_proxy import background_loop
from tests.ownership.fake_zone import FakeBackend, run

type Object = dict[str, Any]
type Change = tuple[str, str, str]
"""Action, record name and record type."""
REFS = {
    each.kind: each for each in (SECRETS, CLOUDFLARE_IDENTITIES, ROUTE53_IDENTITIES, ZONE_CLASSES, ZONES, RECORD_SETS)
}
FOREIGN = "foreign"


class Cloud(Protocol):
    """One provider with its fake."""

    @property
    def args(self) -> tuple[str, ...]:
        """Manager flags that enable only this provider."""

    @property
    def domain(self) -> str: ...

    @property
    def environment(self) -> dict[str, str]: ...

    def claims(self) -> list[Object]:
        """Return the manifests needed for an empty Zone."""

    def address(self, owner: str, address: str) -> Object:
        """Return a RecordSet of one address."""

    def add_foreign_record(self) -> None:
        """Add a record to the zone out of band."""

    def listen(self, callback: Callable[[bool], None]) -> None:
        """Call `callback(is_write)` before handling each record request."""

    def change_counts(self) -> Counter[Change]:
        """Return how many times each change was applied."""

    def rejected_writes(self) -> list[object]:
        """Return the writes that the API rejected."""

    def addresses(self) -> dict[str, set[str]]:
        """Return the zone's A record addresses by name."""

    def records(self) -> set[str]:
        """Return each record as `NAME. TTL TYPE VALUE`. Cloudflare's proxied records end with ` proxied`."""


class Route53:
    """A fake Route 53 backend."""

    args = (
        "--no-hosted-controller-enabled",
        "--route53-controller-enabled",
        "--no-cloudflare-controller-enabled",
        "--route53-change-check-seconds=0.2",
    )
    domain = route53.DOMAIN

    def __init__(self, fake: FakeAws) -> None:
        self._fake = fake
        fake.identities.add_user(route53.KEY_ID, route53.SECRET, route53.ACCOUNT)

    @property
    def environment(self) -> dict[str, str]:
        return route53.runtime_credentials() | {"AWS_ENDPOINT_URL": self._fake.url}

    def claims(self) -> list[Object]:
        return [route53.identity(), route53.zone_class(), route53.zone()]

    def address(self, owner: str, address: str) -> Object:
        return route53.a(owner, address)

    def add_foreign_record(self) -> None:
        change = {
            "Action": "CREATE",
            "ResourceRecordSet": route53.api_record_set(f"{FOREIGN}.{self.domain}.", "A", "192.0.2.99"),
        }
        (zone_id,) = self._fake.route53.zones
        self._fake.route53.change_record_sets(route53.ACCOUNT, zone_id, {"ChangeBatch": {"Changes": [change]}})

    def listen(self, callback: Callable[[bool], None]) -> None:
        original = self._fake.handle

        def answer(operation: str, *rest: Any) -> bytes:
            if operation in ("ListResourceRecordSets", "ChangeResourceRecordSets"):
                callback(operation in WRITES)
            return original(operation, *rest)

        self._fake.handle = answer  # type: ignore[method-assign, assignment]  # The fake has no request hook.

    def change_counts(self) -> Counter[Change]:
        return Counter(
            (change["Action"], change["ResourceRecordSet"]["Name"], change["ResourceRecordSet"]["Type"])
            for call in self._fake.calls
            if call.operation == "ChangeResourceRecordSets"
            for change in call.request["ChangeBatch"]["Changes"]
        )

    def rejected_writes(self) -> list[object]:
        return [call for call in self._fake.calls if call.operation in WRITES and call.code]

    def addresses(self) -> dict[str, set[str]]:
        (zone_id,) = self._fake.route53.zones
        answer = self._fake.route53.list_record_sets(route53.ACCOUNT, zone_id, {"maxitems": "300"})
        return {
            each["Name"].removesuffix(f".{self.domain}."): {value["Value"] for value in each["ResourceRecords"]}
            for each in answer["ResourceRecordSets"]
            if each["Type"] == "A"
        }

    def records(self) -> set[str]:
        (zone_id,) = self._fake.route53.zones
        answer = self._fake.route53.list_record_sets(route53.ACCOUNT, zone_id, {"maxitems": "300"})
        return {
            f"{each['Name']} {each['TTL']} {each['Type']} {value['Value']}"
            for each in answer["ResourceRecordSets"]
            for value in each["ResourceRecords"]
        }


class Cloudflare:
    """A fake Cloudflare backend."""

    args = ("--no-hosted-controller-enabled", "--no-route53-controller-enabled", "--cloudflare-controller-enabled")
    domain = cloudflare.DOMAIN

    def __init__(self, fake: FakeCloudflare) -> None:
        self._fake = fake
        self._done: Counter[Change] = Counter()
        self._rejected: list[object] = []
        fake.state.add_token(cloudflare.TOKEN, fake.state.add_account())
        original = fake.state.batch

        def batch(token: Any, zone_id: str, body: Any) -> dict[str, Any]:
            names = {key: (each["name"], each["type"]) for key, each in fake.state.records[zone_id].items()}
            try:
                result = original(token, zone_id, body)
            except ApiError as error:
                self._rejected.append((error, body))
                raise
            for verb in ("deletes", "patches", "puts"):
                self._done.update((verb, *names[each["id"]]) for each in body.get(verb) or ())
            self._done.update(("posts", each["name"], each["type"]) for each in body.get("posts") or ())
            return result

        fake.state.batch = batch  # type: ignore[method-assign]  # The fake has no batch hook.

    @property
    def environment(self) -> dict[str, str]:
        return {"CLOUDFLARE_API_URL": self._fake.url}

    def claims(self) -> list[Object]:
        return [cloudflare.secret(), cloudflare.identity(), cloudflare.zone_class(), cloudflare.zone()]

    def address(self, owner: str, address: str) -> Object:
        return cloudflare.a(owner, address)

    def add_foreign_record(self) -> None:
        (zone_id,) = self._fake.state.zones
        self._fake.state.add_record(
            zone_id, name=f"{FOREIGN}.{self.domain}", type="A", content="192.0.2.99", ttl=300, proxied=False
        )

    def listen(self, callback: Callable[[bool], None]) -> None:
        def on_call(call: CloudflareCall) -> bool:
            if "/dns_records" in call.path and not call.writes:
                callback(False)
            return False

        self._fake.fail(FaultKind.HANG_UP, on_call)  # The predicate only observes; it never matches.
        self._fake.before_write = lambda _: callback(True)  # Runs after the request body has been read.

    @contextmanager
    def failing(self, kind: FaultKind) -> Iterator[None]:
        """Fail every request until the context exits."""
        fault = self._fake.fail(kind, times=2**31)
        try:
            yield
        finally:
            self._fake.faults.remove(fault)

    def keep_one_address(self, owner: str) -> None:
        """From now on, store only one A record of a name, and still report success."""
        state, original = self._fake.state, self._fake.state.batch

        def batch(token: Any, zone_id: str, body: Any) -> dict[str, Any]:
            result, records = original(token, zone_id, body), state.records[zone_id]
            _, *dropped = [key for key, each in records.items() if each["name"] == f"{owner}.{self.domain}"] or [""]
            state.records[zone_id] = {key: each for key, each in records.items() if key not in dropped}
            return result

        state.batch = batch  # type: ignore[method-assign]  # The fake has no batch hook.

    def assign(self, name: str, address: str, owner: OwnerID) -> None:
        """Add another owner's snapshot, which lists one A record."""
        zone = FakeBackend(zone=Fqdn(self.domain))
        entry = build_entry(owner, Fqdn(f"{name}.{self.domain}"), Member(MemberType.A, address))
        run(Publisher(zone, owner).add([entry]))
        (zone_id,) = self._fake.state.zones
        for txt_name in zone.content.names():
            (value,) = zone.content.texts[Fqdn(txt_name)]
            self._fake.state.add_record(zone_id, name=txt_name, type="TXT", content=value.decode(), ttl=300)

    def change_counts(self) -> Counter[Change]:
        return self._done

    def rejected_writes(self) -> list[object]:
        return self._rejected

    def addresses(self) -> dict[str, set[str]]:
        (zone_id,) = self._fake.state.zones
        found: dict[str, set[str]] = {}
        for each in self._fake.state.records[zone_id].values():
            if each["type"] == "A":
                found.setdefault(each["name"].removesuffix(f".{self.domain}"), set()).add(each["content"])
        return found

    def records(self) -> set[str]:
        (zone_id,) = self._fake.state.zones
        return {
            f"{each['name']}. {each['ttl']} {each['type']} {each['content']}{' proxied' if each.get('proxied') else ''}"
            for each in list(self._fake.state.records[zone_id].values())
        }


@contextmanager
def serving_route53() -> Iterator[Cloud]:
    """Serve Route 53 in a thread."""
    with serving(FakeAws()) as fake:
        yield Route53(fake)


@contextmanager
def serving_cloudflare() -> Iterator[Cloud]:
    """Serve Cloudflare in a thread."""
    with background_loop() as loop:
        fake = FakeCloudflare()
        asyncio.run_coroutine_threadsafe(fake.__aenter__(), loop).result(30)
        try:
            yield Cloudflare(fake)
        finally:
            asyncio.run_coroutine_threadsafe(fake.__aexit__(), loop).result(30)
