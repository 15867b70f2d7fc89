"""The conformance checks that a provider passes with only the required methods of `Codec` and `Backend`."""

import inspect
from collections.abc import Callable, Iterator
from contextlib import AsyncExitStack, contextmanager
from ipaddress import IPv4Address

import dns.rdata
import pytest

from controllers.api.group import PROVIDERS
from controllers.providers.registration import EnabledProvider
from controllers.providers.shared.lifecycle.abilities import CodecAbilities
from controllers.providers.shared.lifecycle.protocol import Intervals
from controllers.providers.shared.lifecycle.rrset import RRset, RRsetCodec
from lib.kube.errors import Invalid
from lib.zonemodel.records import RecordType
from tests.conformance import contract
from tests.conformance.drivers import TTL, Driver, Object
from tests.conformance.existing_zones import INTERVALS
from tests.conformance.harness import Harness, start_harness
from tests.conformance.minimal_provider import Service, enable_minimal, provider_manifest
from tests.conformance.scenario import Scenario

pytestmark = pytest.mark.slow

CHECKS = (
    contract.test_every_advertised_type_is_created_updated_and_deleted,
    contract.test_ttl_change_is_applied,
    contract.test_conflicting_record_set_takes_over_after_the_first_is_deleted,
    contract.test_cname_replaces_addresses_only_once_it_resolves,
    contract.test_drift_is_corrected,
    contract.test_restart_writes_nothing_and_applies_missed_changes,
    contract.test_outage_is_reported_and_changes_resume_afterwards,
    contract.test_retain_policy_applies_after_the_class_is_deleted,
    contract.test_foreign_records_at_other_names_are_preserved,
    contract.test_foreign_records_at_the_same_name_are_a_conflict,
    contract.test_records_are_adopted_only_if_they_match,
)


class MinimalDriver(Driver):
    name = "minimal"

    async def start(self, stack: AsyncExitStack) -> EnabledProvider:
        self._service = Service()
        await self._client.apply(PROVIDERS, provider_manifest(), manager="test")
        return enable_minimal(self._service, Intervals(**INTERVALS))

    def class_spec(self, policy: str) -> Object:
        return {"parameters": {}}

    def prepare_zone(self, domain: str) -> None:
        self._service.zones[domain] = {}

    def has_zone(self, domain: str) -> bool:
        return domain in self._service.zones

    def lookup(self, domain: str, name: str, rdtype: str) -> set[tuple[int, str]]:
        found = self._service.zones[domain].get((name, rdtype))
        if found is None:
            return set()
        assert found.ttl_s is not None
        return {(found.ttl_s, dns.rdata.from_wire("IN", rdtype, each, 0, len(each)).to_text()) for each in found.rdatas}

    def set_addresses(self, domain: str, name: str, *addresses: str) -> None:
        rrsets = self._service.zones[domain]
        rrsets.pop((name, "A"), None)
        if addresses:
            rdatas = sorted(IPv4Address(each).packed for each in addresses)
            rrsets[name, "A"] = RRset(name, RecordType.A, TTL, tuple(rdatas))

    def record_adoption(self, domain: str, name: str) -> Object:
        return {"enabled": True}

    def revision(self) -> object:
        return self._service.writes

    @contextmanager
    def outage(self) -> Iterator[None]:
        self._service.is_available = False
        try:
            yield
        finally:
            self._service.is_available = True


@pytest.fixture(scope="module")
def harness(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Harness]:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("tests.conformance.harness.DRIVERS", (MinimalDriver,))
        patch.setattr(RRsetCodec, "abilities", CodecAbilities())  # A codec written from scratch has none.
        with start_harness(tmp_path_factory.mktemp("api")) as harness:
            harness.apply(provider_manifest())  # Admission was not running when the driver installed the Provider.
            yield harness


@pytest.fixture
def case(harness: Harness) -> Iterator[Scenario]:
    case = Scenario(harness, harness.drivers[MinimalDriver.name])
    yield case
    case.clean_up()


@pytest.mark.parametrize("check", CHECKS)
def test_shared_check(harness: Harness, case: Scenario, check: Callable[..., None]) -> None:
    fixtures = {"harness": harness, "case": case, "shared": case.driver}
    check(**{name: fixtures[name] for name in inspect.signature(check).parameters})


def test_ownership_tracking_is_rejected(harness: Harness, case: Scenario) -> None:
    with pytest.raises(Invalid, match="ownership"):
        harness.apply(case.use_class(ownership={"mode": "Snapshot", "ownerID": "team"}))
