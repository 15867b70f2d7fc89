"""One test's Zone on one provider."""

from collections.abc import Callable

from controllers.api.group import RECORD_SETS
from controllers.runtime.recorder import EVENTS
from tests.conformance.drivers import TTL, Driver, Object, RRset
from tests.conformance.harness import OWNER, Harness, key_of, zone, zone_class
from tests.support.events import is_shown_for_name
from tests.support.installation import current_condition


class Scenario:
    """`zone` is a manifest for an unused domain. It is not applied yet, and its class has the Delete policy."""

    def __init__(self, harness: Harness, driver: Driver) -> None:
        self.harness = harness
        self.driver = driver
        self._unique_name = harness.new_domain()
        self.domain = driver.choose_domain(self._unique_name)
        driver.prepare_zone(self.domain)
        self.zone = zone(OWNER, driver.name, self.domain, adoption=driver.required_adoption())

    def use_class(self, policy: str = "delete", **parameters: object) -> Object:
        """Point the Zone at a ZoneClass of its own, and return that manifest without applying it."""
        manifest = zone_class(self.driver, self._unique_name, policy)
        manifest["spec"]["parameters"] |= parameters
        self.zone["spec"]["zoneClassRef"] = key_of(manifest)
        return manifest

    def record_set(self, owner: str, rdtype: str, body: Object, **fields: object) -> Object:
        name = f"{owner.replace('_', 'u').replace('/', 's').replace('@', 'apex').replace('*', 'wildcard')}-{rdtype.lower()}.{self.domain}"
        records = body if "rdata" in body else {rdtype.lower(): body}
        spec = {"zoneRef": key_of(self.zone), "provider": self.zone["spec"]["provider"], "name": owner, "type": rdtype}
        return {
            "apiVersion": RECORD_SETS.api_version,
            "kind": RECORD_SETS.kind,
            "metadata": {"namespace": OWNER, "name": name},
            "spec": {**spec, "ttl": TTL, **records, **fields},
        }

    def a(self, owner: str, *addresses: str, **fields: object) -> Object:
        return self.record_set(owner, "A", {"addresses": addresses}, **fields)

    def fqdn(self, owner: str) -> str:
        return self.domain if owner == "@" else f"{owner}.{self.domain}"

    def lookup(self, owner: str, rdtype: str = "A") -> RRset:
        return self.driver.lookup(self.domain, self.fqdn(owner), rdtype)

    def set_addresses(self, owner: str, *addresses: str) -> None:
        self.driver.set_addresses(self.domain, self.fqdn(owner), *addresses)

    def get(self, manifest: Object) -> Object:
        obj = self.harness.get(manifest)
        assert obj is not None, f"{key_of(manifest)} does not exist"
        return obj

    def publish(self, *manifests: Object) -> None:
        self.harness.apply(*manifests)
        self.wait_until_programmed(*manifests)

    def remove(self, *manifests: Object) -> None:
        self.harness.delete(*manifests)
        self._converge(manifests, lambda obj: obj is None)

    def reconcile(self) -> None:
        self.harness.request_reconcile(self.zone)
        self.harness.wait_until_idle()

    def wait_until_programmed(self, *manifests: Object) -> None:
        self._converge(manifests, lambda obj: _condition(obj, "Programmed") == "True/Programmed")

    def expect(self, manifest: Object, *states: str, condition: str = "Programmed") -> None:
        """Wait, without manual changes, until the current generation has one of these "status/reason" pairs."""
        for _ in self.harness.poll(lambda: (states, self.get(manifest).get("status"))):
            if _condition(self.get(manifest), condition) in states:
                return

    def expect_event(self, manifest: Object, reason: str) -> None:
        for _ in self.harness.poll(lambda: f"no {reason} event"):
            events = [each for each in self.harness.list_objects(EVENTS) if each["reason"] == reason]
            if any(is_shown_for_name(each, manifest["metadata"]["name"]) for each in events):
                return

    def clean_up(self) -> None:
        owned = [
            each for each in self.harness.list_objects(RECORD_SETS) if each["spec"]["zoneRef"] == key_of(self.zone)
        ]
        try:
            self.remove(*owned, self.zone)
        finally:
            self.driver.release_zone()

    def _converge(self, manifests: tuple[Object, ...], is_done: Callable[[Object | None], bool]) -> None:
        objects: list[Object | None] = []
        for _ in self.harness.poll(lambda: [each and (key_of(each), each.get("status")) for each in objects]):
            objects[:] = [obj for obj in self.harness.get_all(manifests) if not is_done(obj)]
            if not objects:
                return
            if sum(self.driver.apply_manual_changes(each) for each in objects if each):
                self.harness.request_reconcile(self.zone)


def _condition(obj: Object | None, condition: str) -> str | None:
    found = current_condition(obj, condition) if obj else None
    return f"{found['status']}/{found['reason']}" if found else None
