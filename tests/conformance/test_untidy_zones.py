"""Import, edits, export and `verify` on a zone that other people have made, with the real commands, on every provider.

`make test-cloud` runs this too. It then uses the account's name servers, unless DNS_API_CLOUD_SERVER names another.
"""

import asyncio
import json
import os
from collections.abc import Iterator, Sequence
from contextlib import AsyncExitStack
from pathlib import Path

import dns.name
import dns.rdata
import pytest

from controllers.api.group import RECORD_SETS
from tests.conformance.accounts import SERVER_ENV, AccountDriver, CloudflareAccount, Route53Account
from tests.conformance.drivers import CloudflareDriver, Object, Route53Driver, SharedZoneDriver, route53_answers, rrset
from tests.conformance.existing_zones import Rfc2136Driver, WebhookDriver
from tests.conformance.harness import DRIVERS, OWNER, PLATFORM, Harness, start_harness
from tests.conformance.scenario import Scenario
from tests.conformance.untidy_zones import DNS_SD, EDITS, ZONES, Untidy, to_cloudflare, to_route53
from tests.controllers.providers.cloudflare import harness as cloudflare
from tests.controllers.providers.cloudflare.fake.answers import served_records
from tests.controllers.providers.rfc2136.servers import ALGORITHM, KEY_NAME, SECRET
from tests.dns_api.cli.command import Result, run_process, write_kubeconfig
from tests.support.name_servers import HOST
from tests.support.record_server import serve_records

pytestmark = pytest.mark.slow

EXIT_SKIPPED = 3

everywhere = pytest.mark.parametrize("provider", [each.name for each in DRIVERS if each.name in ZONES])
on_fake_cloudflare = pytest.mark.parametrize("provider", [each.name for each in DRIVERS if each is CloudflareDriver])


class Site(Scenario):
    """A provider's untidy zone, and a user of the command line. `stored` has the records that the backend accepted."""

    driver: SharedZoneDriver

    def __init__(self, harness: Harness, provider: str, folder: Path, stack: AsyncExitStack) -> None:
        super().__init__(harness, harness.drivers[provider])
        self.folder, self._stack = folder, stack
        self.zone["metadata"]["name"] = self.domain
        kubeconfig = write_kubeconfig(folder / "kubeconfig", harness._installation.api.url)
        self._environment = {"KUBECONFIG": str(kubeconfig), "HOME": os.environ.get("HOME", str(folder))}
        self.stored: Sequence[Untidy] = ZONES[provider]
        self._source = [f"--{provider}", self.domain]
        self.server = os.environ.get(SERVER_ENV, "")

    def fill(self) -> None:
        driver, domain = self.driver, self.domain
        if isinstance(driver, WebhookDriver):  # The AWS provider of external-dns does not list CAA records.
            self.stored = [each for each in self.stored if each.type in driver.backend.types]
        match driver:
            case CloudflareAccount():
                self.stored = [each for each in self.stored if driver.add(to_cloudflare(each, domain), each.is_paid)]
            case Route53Account():
                driver.add(
                    [to_route53(each, domain, driver.required_adoption()["hostedZoneId"]) for each in self.stored]
                )
            case CloudflareDriver():
                driver._state.plan = "enterprise"
                zone_id = driver.create_zone(domain)["zoneID"]
                for each in self.stored:
                    driver._state.add_record(zone_id, **to_cloudflare(each, domain))
                self._environment |= {"CLOUDFLARE_API_TOKEN": cloudflare.TOKEN, "CLOUDFLARE_BASE_URL": driver._api.url}
                self._serve(lambda: served_records(driver._state, zone_id))
            case Route53Driver():
                zone_id = driver.create_zone(domain)["hostedZoneId"]
                driver._zone(domain).apply([("CREATE", to_route53(each, domain, zone_id)) for each in self.stored])
                self._serve(lambda: route53_answers(driver._zone(domain)))
            case Rfc2136Driver() | WebhookDriver():
                for each in self.stored:
                    driver.backend.set_records(domain, each.name(domain), each.type, each.ttl_s, *each.texts(domain))
        if isinstance(driver, Rfc2136Driver):
            key = self.folder / "key"
            key.write_text(f'key "{KEY_NAME}" {{ algorithm {ALGORITHM}; secret "{SECRET}"; }};')
            self.server = f"{HOST}:{driver.backend.port}"
            self._source = ["--axfr", self.server, "--origin", domain, "--tsig-keys", str(key)]
        elif isinstance(driver, WebhookDriver):
            self._source = ["--webhook", f"{domain}@{driver.url}", "--provider", "webhook"]
            self._serve(lambda: [*self.records(), (domain, "SOA", 300, "ns.example.net. a.example.net. 1 2 3 4 5")])

    def _serve(self, read) -> None:
        self.server = self.harness._run(self._stack.enter_async_context(serve_records(self.domain, read)))

    def records(self) -> set[tuple[str, str, int, str]]:
        return dict(self.driver.zones())[self.domain]

    def run(self, *arguments: str) -> Result:
        command = asyncio.to_thread(run_process, *arguments, "-n", OWNER, environment=self._environment)
        return self.harness._run(command)

    def ok(self, *arguments: str) -> Result:
        result = self.run(*arguments)
        assert result.code == 0, f"{arguments}:\n{result.stdout}{result.stderr}"
        return result

    def import_zone(self) -> Result:
        zone_class = f"{PLATFORM}/{self.driver.name}-retain"
        server = ["--verify-server", self.server] if self.server else []
        result = self.run("zone", "import", *self._source, "--apply", "--zone-class", zone_class, *server)
        assert result.code == EXIT_SKIPPED, result.stdout + result.stderr
        return result

    def export(self) -> str:
        result = self.run("zone", "export", self.domain)
        assert result.code in (0, EXIT_SKIPPED), result.stderr  # It names the records that the import has skipped.
        return result.stdout

    def verify(self) -> tuple[int, dict[tuple[str, str], str]]:
        """Return the exit code, and the result for each name and type."""
        server = self.server or self.get(self.zone)["status"]["nameServers"][0]
        result = self.run("verify", self.domain, "--server", server, "-o", "json")
        answers = json.loads(result.stdout)["answers"]
        return result.code, {(each["name"], each["type"]): each["result"] for each in answers}

    def record_sets(self) -> list[Object]:
        return [
            each for each in self.harness.list_objects(RECORD_SETS) if each["spec"]["zoneRef"]["name"] == self.domain
        ]

    def clean_up(self) -> None:
        try:
            if self.harness.get(self.zone) is not None:
                self.ok("zone", "delete", self.domain, "--keep-records", "--yes")
        finally:
            self.driver.release_zone()

    @property
    def managed(self) -> dict[tuple[str, str], Untidy]:
        return {(each.name(self.domain), each.type): each for each in self.stored if not each.skipped}


@pytest.fixture(scope="module")
def harness(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Harness]:
    with start_harness(tmp_path_factory.mktemp("api")) as harness:
        harness.record_history = True
        harness.restart_manager()
        yield harness


@pytest.fixture
def site(harness: Harness, provider: str, tmp_path: Path) -> Iterator[Site]:
    stack = AsyncExitStack()
    site = Site(harness, provider, tmp_path, stack)
    try:
        site.fill()
        yield site
    finally:
        harness._run(stack.aclose())
        if isinstance(site.driver, AccountDriver):
            site.clean_up()


def read_export(site: Site) -> set[tuple[str, str, str]]:
    """Return the owner, type and data of each record in an export. dnspython's zones refuse a CNAME beside other types."""
    origin, records = dns.name.from_text(site.domain), set()
    for line in site.export().splitlines():
        if line and line[0] not in ";$" and " ALIAS " not in line:
            owner, _, _, kind, data = line.split(None, 4)
            text = dns.rdata.from_text("IN", kind, data, origin=origin, relativize=False).to_text()
            records.add((dns.name.from_text(owner, origin).to_text(True), kind, text))
    return records


def with_lowercase_servers(records: set[tuple[str, str, int, str]]) -> set[tuple[str, str, int, str]]:
    """PowerDNS compresses the names in a transfer, which gives an NS record the case of a name that precedes it."""
    return {(name, kind, ttl_s, text.lower() if kind == "NS" else text) for name, kind, ttl_s, text in records}


@everywhere
def test_untidy_zone_is_imported_as_it_is_then_edited_exported_and_verified(site: Site) -> None:
    before, revision = site.records(), site.driver.revision()
    report = site.import_zone().stderr
    site.wait_until_programmed(*site.record_sets())
    assert {
        (site.fqdn(each["spec"]["name"]), each["spec"]["type"]) for each in site.record_sets()
    } == site.managed.keys()
    for each in (each for each in site.stored if each.skipped):
        lines = (line for line in report.splitlines() if each.skipped in line)
        assert any(each.owner in line.replace("the apex", "@") and each.type in line for line in lines), report
    assert "0 to create, 0 to change" in site.import_zone().stdout
    site.reconcile()
    assert site.records() == before
    if site.driver.name != "route53":  # There, the revision counts reads too.
        assert site.driver.revision() == revision

    compared = {key: "ok" for key, each in site.managed.items() if each.is_compared}
    assert site.verify() == (0, compared)
    exported = read_export(site)
    for name, kind in (key for key, each in site.managed.items() if DNS_SD in each.values):
        assert (name, kind, DNS_SD) in exported
    assert {each[:2] for each in exported} >= compared.keys()

    # A further value keeps the others as they are. Routing, aliases and CNAMEs can only get new values.
    plain = {key: each for key, each in site.managed.items() if not each.fields.get("SetIdentifier")}
    for (name, kind), each in plain.items():
        replaces = kind == "CNAME" or "alias" in each.fields
        site.ok("record", "set" if replaces else "add", name, kind, EDITS[kind], "--no-wait")
    for name in (site.domain, *(name for name, kind in plain if kind == "CNAME" and site.driver.name == "cloudflare")):
        site.ok("record", "add", name, "TXT", '"a new" "value"', "--no-wait")
    site.wait_until_programmed(*site.record_sets())
    after = site.records()
    for (name, kind), each in plain.items():
        values = {text for _, text in site.driver.lookup(site.domain, name, kind)}
        assert {text for _, text in rrset(kind, EDITS[kind])} <= values, (name, kind)
        if kind == "TXT" and DNS_SD in each.values:
            assert DNS_SD in values
    untouched = {each for each in before if each[:2] not in plain and each[:2] != (site.domain, "TXT")}
    assert with_lowercase_servers(untouched) <= with_lowercase_servers(after)
    assert site.verify()[0] == 0
    assert {(name, kind, EDITS[kind]) for name, kind in plain if kind == "TXT"} <= read_export(site)


@everywhere
def test_strings_of_an_imported_value_can_be_joined(site: Site) -> None:
    site.import_zone()
    name = next(name for (name, _), each in site.managed.items() if DNS_SD in each.values)
    site.ok("record", "set", name, "TXT", "txtvers=1path=/a")
    assert {text for _, text in site.driver.lookup(site.domain, name, "TXT")} == {'"txtvers=1path=/a"'}


@on_fake_cloudflare
def test_verify_still_finds_what_differs_at_cloudflare(site: Site) -> None:
    site.import_zone()
    stored = site.driver._state.records[site.driver._zone_id(site.domain)].values()
    changes = {
        (f"plain.{site.domain}", "A"): "192.0.2.66",
        (site.domain, "CAA"): '0 issue "other.example.net"',
        (f"printer._http._tcp.{site.domain}", "TXT"): '"txtvers=1path=/a"',
        (f"host.{site.domain}", "CNAME"): "other.example.net",
    }
    with site.harness.manager_stopped():
        for each in stored:
            each["content"] = changes.get((each["name"], each["type"]), each["content"])
        code, results = site.verify()
    assert (code, {key for key, result in results.items() if result != "ok"}) == (1, changes.keys())


@on_fake_cloudflare
def test_export_keeps_the_settings_and_imports_again(site: Site) -> None:
    site.import_zone()
    path = site.folder / "export.zone"
    path.write_text(site.export())
    assert "cf_tags=production,team:web" in path.read_text()
    assert "cf-flatten-cname" in path.read_text()
    revision = site.driver.revision()
    again = site.ok("zone", "import", str(path), "--apply", "--verify-server", site.server)
    assert ("0 to create, 0 to change" in again.stdout, site.driver.revision()) == (True, revision), again


@pytest.mark.parametrize("provider", [each.name for each in DRIVERS if each in (CloudflareDriver, Route53Driver)])
def test_undo_of_the_import_leaves_the_untidy_zone_as_it_was(site: Site) -> None:
    before = site.records()
    site.import_zone()
    site.ok("zone", "undo", site.domain, "--yes")
    assert (site.records(), site.record_sets()) == (before, [])


@pytest.mark.parametrize("provider", [each.name for each in DRIVERS if each is Route53Driver])
def test_undo_of_a_deletion_brings_back_aliases_and_routed_records(site: Site) -> None:
    def read():  # A record that is created again has the usual spelling of its names and hexadecimal digits.
        return {(*each[:3], each[3].lower().removesuffix(".")) for each in site.records()}

    before = read()
    site.import_zone()
    manifests = site.folder / "records.json"
    manifests.write_text("\n---\n".join(map(json.dumps, site.record_sets())))
    site.ok("delete", "-f", str(manifests))
    assert site.record_sets() == []
    site.ok("zone", "undo", site.domain, "--yes")
    assert read() == before
