"""The conformance harness for a provider in another process. docs/reference/provider-contract.md explains its settings."""

import asyncio
import os
import shlex
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import AsyncExitStack, contextmanager
from copy import deepcopy
from pathlib import Path

import dns.rdata
import dns.zone
import yaml

from controllers.api.group import RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.record_set import parse_record_set
from lib.kube.config import connect
from lib.kube.discovery import Discovery
from lib.kube.objects import ResourceRef
from lib.zonemodel.records import encode_bodies
from tests.conformance.drivers import TTL, Driver, Object, RRset, rrset
from tests.conformance.harness import OWNER, PLATFORM, Harness, key_of
from tests.conformance.scenario import Scenario
from tests.support.installation import REFS, current_condition
from tests.support.objects import new_namespace
from tools.process import ROOT, ManagedProcess

EXAMPLE = ROOT / "examples" / "provider"
COMMAND = os.environ.get("DNS_API_PROVIDER_COMMAND")
MANIFESTS = os.environ.get("DNS_API_PROVIDER_MANIFESTS")
DUMP_COMMAND = os.environ.get("DNS_API_PROVIDER_DUMP")
QUIET_S = 0.3

type Content = dict[tuple[str, str], RRset]
"""The records of a zone by owner name and type."""


def read_manifests(command: str | None, path: str | None) -> tuple[Object, Object, list[Object]]:
    """Return the Provider, the ZoneClass and the other objects, for the given settings.

    Raises:
        ValueError: The command has no manifests, or they do not have exactly one Provider and one ZoneClass.
    """
    if command and not path:
        raise ValueError("DNS_API_PROVIDER_COMMAND is set; set DNS_API_PROVIDER_MANIFESTS too")
    file = Path(path) if path else EXAMPLE / "provider.yaml"
    objects = [each for each in yaml.safe_load_all(file.read_text(encoding="utf-8")) if each]

    def take(kind: str) -> Object:
        found: list[Object] = [each for each in objects if each["kind"] == kind]
        if len(found) != 1:
            raise ValueError(f"{file} has {len(found)} objects of kind {kind}; it needs exactly one")
        objects.remove(found[0])
        return found[0]

    return take("Provider"), take("ZoneClass"), objects


def parse_dump(text: str, domain: str) -> Content:
    """Return the records in a zone file. Comments, order and repeated records, such as an AXFR's last SOA, do not count."""
    zone = dns.zone.from_text(text, f"{domain}.", relativize=False, check_origin=False)
    return {
        (name.to_text(True), records.rdtype.name): {(records.ttl, each.to_text()) for each in records}
        for name, records in zone.iterate_rdatasets()
    }


class ProcessDriver(Driver):
    """A provider's process and its backend. `provider`, `zone_class` and `prerequisites` are its manifests."""

    name = "process"

    def __init__(self, kubeconfig: Path, folder: Path) -> None:
        self.provider, self.zone_class, self.prerequisites = read_manifests(COMMAND, MANIFESTS)
        self._directory = folder / "zones"
        self._directory.mkdir()
        self._environment = {"KUBECONFIG": str(kubeconfig), "ZONE_DIRECTORY": str(self._directory)}
        command = shlex.split(COMMAND) if COMMAND else [sys.executable, "-I", str(EXAMPLE / "provider.py")]
        self.process = ManagedProcess(command, folder / "provider.log", self._environment)
        self._should_run = False
        self._domains: list[str] = []
        self._parsed: tuple[str, Content] = ("", {})

    async def start(self, stack: AsyncExitStack) -> None:
        self.process.start()
        self._should_run = True
        stack.callback(self.process.stop)

    def assert_not_crashed(self) -> None:
        if self._should_run:
            self.process.assert_running()

    def class_spec(self, policy: str) -> Object:
        # The checks delete whole zones, which a class for real use protects.
        return {"parameters": {}, **deepcopy(self.zone_class["spec"]), "deletionProtection": False}

    def prepare_zone(self, domain: str) -> None:
        self._domains = [domain]

    def has_zone(self, domain: str) -> bool:
        return bool(self._read_zone(domain))

    def content(self, domain: str) -> Content:
        """Return a zone's records, except for those that the provider adds at the apex."""
        added = {(domain, "SOA"), (domain, "NS")}
        return {key: records for key, records in self._read_zone(domain).items() if key not in added}

    def lookup(self, domain: str, name: str, rdtype: str) -> RRset:
        return self.content(domain).get((name, rdtype), set())

    def set_addresses(self, domain: str, name: str, *addresses: str) -> None:
        path = self._directory / f"{domain}.zone"
        kept = [line for line in path.read_text().splitlines() if not line.startswith(f"{name}. ")]
        path.write_text("\n".join([*kept, *(f"{name}. {TTL} IN A {address}" for address in addresses), ""]))

    def revision(self) -> object:
        return [self._read_zone(domain) for domain in self._domains]

    @contextmanager
    def outage(self) -> Iterator[None]:
        """Stop the provider's process."""
        self._should_run = False
        self.process.stop()
        try:
            yield
        finally:
            self.process.start()
            self._should_run = True

    def _read_zone(self, domain: str) -> Content:
        text = self._dump(domain)
        if text != self._parsed[0]:
            self._parsed = text, parse_dump(text, domain)
        return self._parsed[1]

    def _dump(self, domain: str) -> str:
        self.assert_not_crashed()
        if DUMP_COMMAND:
            command = [*shlex.split(DUMP_COMMAND), domain]
            return subprocess.check_output(command, env=os.environ | self._environment, text=True)
        try:
            return (self._directory / f"{domain}.zone").read_text()
        except FileNotFoundError:
            return ""


class ProcessHarness(Harness):
    """A handle on a running installation, whose controllers can be observed only through the API."""

    driver: ProcessDriver

    def restart_manager(self) -> None:
        with self.manager_stopped():
            pass
        self.wait_for_provider()

    def wait_for_provider(self) -> None:
        """Wait until the provider accepts a new ZoneClass. One that is still starting would pass any check for silence."""
        probe = self.build_class(f"probe-{next(self._numbers)}")
        self.apply(probe)
        for _ in self.poll(lambda: f"ZoneClass {key_of(probe)} is not accepted; see {self.driver.process.log}"):
            if self.reason(probe, "Accepted") == "Accepted":
                break
        self.delete(probe)
        self.wait_until_idle()

    def build_class(self, name: str) -> Object:
        spec = {**self.driver.class_spec("delete"), "allowedZones": {"namespaces": {"from": "All"}}}
        return {**self.driver.zone_class, "metadata": {"namespace": PLATFORM, "name": name}, "spec": spec}

    def install(self, manifest: Object) -> None:
        """Apply an object of any kind. The default namespace is that of the ZoneClasses."""
        ref = self._run(Discovery(self._client).resolve_kind(manifest["apiVersion"], manifest["kind"]))
        if ref.namespaced:
            manifest = {**manifest, "metadata": {"namespace": PLATFORM, **manifest["metadata"]}}
        self._run(self._client.apply(ref, manifest, manager="test", force=True))
        if manifest["kind"] == "CustomResourceDefinition":
            # The next object may be of this kind, which is served only after a delay.
            self._wait_until_established(ref, manifest["metadata"]["name"])

    def _wait_until_established(self, ref: ResourceRef, name: str) -> None:
        for _ in self.poll(lambda: f"CustomResourceDefinition {name} is not established"):
            conditions = self._run(self._client.get(ref, name=name)).get("status", {}).get("conditions") or ()
            if any((each["type"], each["status"]) == ("Established", "True") for each in conditions):
                return

    def poll(self, describe: Callable[[], object]) -> Iterator[None]:
        """Fail at once, with the end of its log, if the provider exits."""
        for _ in super().poll(describe):
            self.driver.assert_not_crashed()
            yield

    @contextmanager
    def manager_stopped(self) -> Iterator[None]:
        """Stop the provider, which is the controller under test."""
        with self.driver.outage():
            yield

    def patch_status(self, obj: Object, status: Object) -> None:
        self._run(self._client.patch_merge(REFS[obj["kind"]], {"status": status}, subresource="status", **key_of(obj)))

    async def _wait_until_idle(self) -> None:
        async with asyncio.timeout(60):
            before: object = None
            while (versions := await self._read_versions()) != before:
                before = versions
                await asyncio.sleep(QUIET_S)

    async def _read_versions(self) -> list[str]:
        listings = [await self._client.list(ref) for ref in (ZONE_CLASSES, ZONES, ZONE_UNITS, RECORD_SETS)]
        return [each["metadata"]["resourceVersion"] for listing in listings for each in listing.items]

    async def connect(self, stack: AsyncExitStack, kubeconfig: Path) -> None:
        self._client = await stack.enter_async_context(connect(kubeconfig, field_manager="test"))


@contextmanager
def attach_provider(
    kubeconfig: Path, folder: Path, provider_kubeconfig: Path | None = None
) -> Iterator[ProcessHarness]:
    """Install and run the provider. Its ZoneClass is the one that `Scenario.zone` refers to."""
    with asyncio.Runner() as runner:
        harness, stack = ProcessHarness(runner), AsyncExitStack()
        driver = harness.driver = ProcessDriver(provider_kubeconfig or kubeconfig, folder)
        try:
            runner.run(harness.connect(stack, kubeconfig))
            for name in (PLATFORM, OWNER):
                harness.apply(new_namespace(name))
            for each in driver.prerequisites:
                harness.install(each)
            harness.apply(driver.provider, harness.build_class(f"{driver.name}-delete"))
            runner.run(driver.start(stack))
            yield harness
        finally:
            runner.run(stack.aclose())


class ProcessScenario(Scenario):
    """A scenario that compares the backend with the Programmed RecordSets after every step."""

    driver: ProcessDriver

    def __init__(self, harness: ProcessHarness) -> None:
        super().__init__(harness, harness.driver)
        self.zone["spec"]["provider"] = self.driver.zone_class["spec"]["provider"]
        self.has_drifted = False

    def set_addresses(self, owner: str, *addresses: str) -> None:
        self.has_drifted = True
        super().set_addresses(owner, *addresses)

    def record_sets(self) -> list[Object]:
        return [each for each in self.harness.list_objects(RECORD_SETS) if each["spec"]["zoneRef"] == key_of(self.zone)]

    def units(self) -> list[Object]:
        listed = self.harness.list_objects(ZONE_UNITS)
        return [each for each in listed if each["spec"]["zone"]["ref"] == key_of(self.zone)]

    def wait_until_merged(self, *records: Object) -> None:
        """Wait until the zone has one ZoneUnit and all its `records`, and check that the example never deleted it."""
        for _ in self.harness.poll(lambda: self.get(self.zone)["status"]):
            if len(self.units()) == 1 and len(self.driver.content(self.domain)) == len(records):
                break
        self.wait_until_programmed(self.zone, *records)
        assert f"deleted zone {self.domain}" not in self.driver.process.output()

    def assert_backend_is_programmed(self) -> None:
        """Compare the backend with the status. Only a RecordSet whose change is still in progress may differ."""
        before = self._record_sets_by_key()
        content = self.driver.content(self.domain)
        after = self._record_sets_by_key()
        for key in {*before, *after, *content}:
            claims = after.get(key, [])
            if claims != before.get(key, []) or any(map(_is_changing, claims)):
                continue
            programmed = [each for each in claims if has_condition(each, "Programmed", "True")]
            if programmed or not any(has_condition(each, "Programmed") for each in claims):
                assert content.get(key) == next(map(_records_of, programmed), None), key

    def _record_sets_by_key(self) -> dict[tuple[str, str], list[Object]]:
        found: dict[tuple[str, str], list[Object]] = {}
        for each in self.record_sets():
            found.setdefault((self.fqdn(each["spec"]["name"]), each["spec"]["type"]), []).append(each)
        return found

    def _converge(self, manifests: tuple[Object, ...], is_done: Callable[[Object | None], bool]) -> None:
        super()._converge(manifests, is_done)
        if not self.has_drifted:
            self.assert_backend_is_programmed()


def has_condition(obj: Object, kind: str, status: str | None = None) -> bool:
    """Return whether an object has a current condition, with the given status if there is one."""
    found = current_condition(obj, kind)
    return found is not None and status in (None, found["status"])


def _is_changing(claim: Object) -> bool:
    is_decided = has_condition(claim, "Programmed", "True") or has_condition(claim, "Accepted", "False")
    # A RecordSet that lost a conflict takes over as soon as the winner is gone, and its status follows.
    is_waiting = (current_condition(claim, "Accepted") or {}).get("reason") == "RecordSetConflict"
    return "deletionTimestamp" in claim["metadata"] or is_waiting or not is_decided


def _records_of(claim: Object) -> RRset:
    spec = parse_record_set(claim).spec
    wires = encode_bodies(spec, spec.type)
    texts = (dns.rdata.from_wire("IN", str(spec.type), wire, 0, len(wire)).to_text() for wire in wires)
    return rrset(spec.type, *texts, ttl=spec.ttl or 0)
