"""Sequences of user actions in which features of `dns-api up` meet. They use only commands and DNS."""

import json
import re
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

import dns.query
import dns.tsig
import dns.xfr
import dns.zone
import pytest

from controllers.core.zoneunit.pacing import SHARE_OBJECTS
from tests.dns_api.cli.command import Cli, Result
from tests.product.update.client import Updater
from tests.simulator.up import SimulatedUp
from tests.simulator.world import active_world
from tests.support.objects import PROVIDER, manifest, new_namespace
from tools.polling import eventually

pytestmark = pytest.mark.slow

type Object = dict[str, Any]

DOMAIN: Final = "combined.test"
OWNER, SHOP, BLOG = "platform", "shop", "blog"
"""The Zone's namespace, and two that share a grant for the names below `apps`."""
GLUE, HOME = "ns1 3600 A 192.0.2.53", "www 300 A 192.0.2.1"
API_V4, API_V6 = "api.apps 300 A 192.0.2.1", "api.apps 300 AAAA 2001:db8::1"
GENERATED_TYPES: Final = frozenset({"SOA", "NS", "RRSIG", "NSEC", "NSEC3", "NSEC3PARAM", "DNSKEY", "CDS", "CDNSKEY"})
KSK_FLAGS: Final = 257
DAY_S: Final = 86_400


def lines_of(zone: dns.zone.Zone) -> set[str]:
    """Return the records of a zone, without its name server and what a signer generates."""
    records = (each for each in zone.iterate_rdatas() if each[2].rdtype.name not in GENERATED_TYPES)
    assert zone.origin is not None
    lines = {f"{name.relativize(zone.origin)} {ttl} {rdata.rdtype.name} {rdata}" for name, ttl, rdata in records}
    return lines - {GLUE}


def record_set(namespace: str, name: str, label: str, rdtype: str, body: Object) -> Object:
    zone_ref = {"name": DOMAIN} if namespace == OWNER else {"name": DOMAIN, "namespace": OWNER}
    spec = {"zoneRef": zone_ref, "provider": PROVIDER, "name": label, "type": rdtype, "ttl": 300, rdtype.lower(): body}
    return manifest("RecordSet", name, spec, namespace=namespace)


def as_stream(*manifests: Object) -> str:
    return "\n---\n".join(map(json.dumps, manifests))


class Site:
    """An installation with one zone, as its users see it."""

    def __init__(self, up: SimulatedUp, folder: Path) -> None:
        self.up = up
        self.folder = folder
        self._cli = Cli({"KUBECONFIG": str(up.kubeconfig)})
        self._file_serial = 2026010100
        self._last_served: tuple[int, set[str]] | None = None
        self._key_signing_keys: set[str] = set()

    def create_zone(self) -> None:
        self.apply(*map(new_namespace, (OWNER, SHOP, BLOG)))
        self.import_lines(HOME)
        self.ok("zone", "set", DOMAIN, "--allow-transfer", "127.0.0.1", "--yes")
        tenants = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": [SHOP, BLOG]}
        records = {"name": {"pattern": r".*\.apps"}, "types": ["A", "AAAA"]}
        grant = {"namespaces": {"selector": {"matchExpressions": [tenants]}}, "records": [records]}
        spec = self.read("get", "zone", DOMAIN)["spec"] | {"allowedRecordSets": [grant]}
        self.apply(manifest("Zone", DOMAIN, spec, namespace=OWNER))
        self.ok("wait", f"zone/{DOMAIN}")

    # Commands

    def run(self, *args: str, namespace: str | None = OWNER, stdin: str | None = None) -> Result:
        return self._cli.run(*args, *(("-n", namespace) if namespace else ()), stdin=stdin)

    def ok(self, *args: str, namespace: str | None = OWNER, stdin: str | None = None) -> str:
        result = self.run(*args, namespace=namespace, stdin=stdin)
        assert result.code == 0, result
        return result.stdout

    def read(self, *args: str, namespace: str | None = OWNER) -> Any:
        return json.loads(self.ok(*args, "-o", "json", namespace=namespace))

    def apply(self, *manifests: Object) -> None:
        self.ok("apply", "--force", "-f", "-", namespace=None, stdin=as_stream(*manifests))

    def set_record(self, line: str, *flags: str, namespace: str = OWNER) -> None:
        name, ttl, rdtype, value = line.split(maxsplit=3)
        self.ok("record", "set", f"{name}.{DOMAIN}", rdtype, value, f"--ttl={ttl}", *flags, namespace=namespace)

    def find_record_set(self, line: str) -> Object:
        name, _, rdtype, _ = line.split(maxsplit=3)
        stored = self.read("get", "recordsets", "-A", namespace=None)["items"]
        (found,) = (each for each in stored if (each["spec"]["name"], each["spec"]["type"]) == (name, rdtype))
        return dict(found)

    def delete_record_set(self, line: str, *flags: str) -> None:
        metadata = self.find_record_set(line)["metadata"]
        self.ok("delete", f"recordset/{metadata['name']}", *flags, namespace=metadata["namespace"])

    def import_lines(self, *lines: str) -> None:
        self._file_serial += 1
        head = (f"$ORIGIN {DOMAIN}.", f"@ 3600 SOA ns1 hostmaster {self._file_serial} 7200 900 86400 60", "@ NS ns1")
        text = "".join(f"{each}\n" for each in (*head, GLUE, *lines))
        self.ok("zone", "import", "-", "--with-zone-class", "--apply", stdin=text)

    def revision(self) -> int:
        return int(self.read("zone", "history", DOMAIN, "--limit", "1")["latest"])

    def roll_back(self, revision: int) -> str:
        """Return all output of the command."""
        result = self.run("zone", "rollback", DOMAIN, f"--to={revision}", "--yes")
        assert result.code == (3 if "  skipped " in result.stdout else 0), result
        return result.stdout + result.stderr

    def back_up(self) -> None:
        self.ok("backup", str(self.folder / "backup.json"), namespace=None)

    def restore(self) -> None:
        self.ok("restore", str(self.folder / "backup.json"), "--prune", f"--zone={DOMAIN}", namespace=None)
        self.ok("wait", f"zone/{DOMAIN}")  # The command returns before the controllers resume.

    def create_key(self, name: str, *flags: str, namespace: str = OWNER) -> tuple[Updater, str]:
        """Return a client with a new update key, and the warnings of the command."""
        result = self.run("key", "create", name, "--zone", f"{OWNER}/{DOMAIN}", *flags, namespace=namespace)
        secret = re.search(r'secret "(.*)"', result.stdout)
        assert secret, result
        self.ok("wait", f"updatekey/{name}", "--for=condition=Accepted", namespace=namespace)
        return Updater(self.up.dns.port, DOMAIN, dns.tsig.Key(f"{name}.{namespace}", secret[1])), result.stderr

    # DNS

    def update(self, client: Updater, *lines: str) -> str:
        """Send a dynamic update, and return its RCODE."""
        return self.up.dns.send(client.build(*lines), tcp=True).rcode().name

    def transfer(self) -> dns.zone.Zone:
        messages = dns.query.xfr(self.up.dns.host, DOMAIN, port=self.up.dns.port, relativize=False)
        try:
            return dns.zone.from_xfr(messages, relativize=False)
        except dns.xfr.TransferError as error:
            raise AssertionError(error) from error

    # Checks

    def assert_served(self, *lines: str) -> None:
        """The zone has exactly these records, without any waiting."""
        assert lines_of(self.transfer()) == set(lines)

    def check_everything(self, *lines: str) -> None:
        """Wait for these records. Then the list, an export, the serial and the signatures must fit them."""
        eventually(lambda: self.assert_served(*lines))
        eventually(lambda: self._assert_live(len(lines)))
        self.check_serial_and_signatures()
        exported = self.ok("zone", "export", DOMAIN)
        assert lines_of(dns.zone.from_text(exported, DOMAIN, relativize=False)) == set(lines)
        before = self._generations()
        self.ok("zone", "import", "-", "--strict", "--apply", "--with-zone-class", "--prune", stdin=exported)
        assert self._generations() == before, "importing the export has changed objects"

    def check_serial_and_signatures(self) -> None:
        zone = self.transfer()
        serial, lines = zone.get_soa().serial, lines_of(zone)
        if self._last_served is not None:
            last_serial, last_lines = self._last_served
            assert serial > last_serial or (serial, lines) == (last_serial, last_lines)
        self._last_served = serial, lines

        keys = {str(each) for each in zone.get_rdataset("@", "DNSKEY") or () if each.flags == KSK_FLAGS}
        assert keys >= self._key_signing_keys, "a KSK that the parent may refer to is gone"
        self._key_signing_keys = keys
        if keys:
            path = self.folder / "signed.zone"
            zone.to_file(str(path), relativize=False)
            command = ["dnssec-verify", "-q", "-o", DOMAIN, str(path)]
            done = subprocess.run(command, capture_output=True, text=True, check=False)
            assert done.returncode == 0, done.stderr

    def sign(self) -> None:
        self.ok("dnssec", "enable", DOMAIN)
        self.check_serial_and_signatures()
        assert self._key_signing_keys

    def _assert_live(self, count: int) -> None:
        rows = self.ok("record", "list", "-A", namespace=None).splitlines()[1:]
        states = [row.split()[3] for row in rows if " zone settings " not in row and not row.startswith("ns1.")]
        assert states == ["Live"] * count, rows

    def _generations(self) -> dict[str, int]:
        objects = self.read("get", "recordsets,zones,zoneclasses", "-A", namespace=None)["items"]
        return {each["metadata"]["uid"]: each["metadata"]["generation"] for each in objects}


@pytest.fixture
def site(virtual_time: None, tmp_path: Path) -> Iterator[Site]:
    """A zone that was imported with the record HOME."""
    world = active_world()
    assert world is not None
    # dnssec-verify reads the real clock, so the simulation takes place yesterday.
    world.wall_offset_s = (time.time() // DAY_S - 1) * DAY_S - world.time()
    up = SimulatedUp(world, tmp_path, options=("--endpoint-deletion-delay", "0"))
    up.start()
    created = Site(up, tmp_path)
    created.create_zone()
    yield created
    up.stop()
    assert world.logged_errors() == ""


def test_rollback_among_tenants(site: Site) -> None:
    site.set_record(API_V4, namespace=SHOP)
    site.set_record(API_V6)
    shared = site.revision()

    # Both return, although the tenant's record is refused if the other one is there first.
    for line in (API_V4, API_V6):
        site.delete_record_set(line)
    site.roll_back(shared)
    site.assert_served(HOME, API_V4, API_V6)

    # Another tenant's record that is rolled back gives up the hostname.
    for line in (API_V4, API_V6):
        site.delete_record_set(line)
    site.set_record(API_V6, namespace=BLOG)
    site.roll_back(shared)
    site.assert_served(HOME, API_V4, API_V6)
    assert site.find_record_set(API_V4)["metadata"]["namespace"] == SHOP

    # One that stays keeps it, and the rest of the zone is still rolled back.
    for line in (API_V4, API_V6, HOME):
        site.delete_record_set(line)
    client, _ = site.create_key("client", namespace=BLOG)
    assert site.update(client, f"add {API_V6}") == "NOERROR"
    site.roll_back(shared)
    site.assert_served(HOME, API_V6)
    site.check_everything(HOME, API_V6)


def test_signed_zone_through_settings_undeletion_handover_and_restore(site: Site) -> None:
    site.set_record(API_V4, namespace=SHOP)
    site.sign()
    site.back_up()

    servers = (f"--name-server=ns1.{DOMAIN}", "--name-server=ns2.example.net")
    output = site.ok("zone", "set", DOMAIN, *servers, "--negative-ttl=30", "--yes")
    assert re.findall(r"^ *([-+]) \S+ \d+ NS (.*)$", output, re.MULTILINE) == [("+", "ns2.example.net.")]
    zone = site.transfer()
    assert {str(each) for each in zone.find_rdataset("@", "NS")} == {f"ns1.{DOMAIN}.", "ns2.example.net."}
    assert zone.get_soa().minimum == 30
    site.check_everything(HOME, API_V4)

    site.ok("delete", f"zone/{DOMAIN}", "--no-wait")
    site.assert_served(HOME, API_V4)
    site.ok("zone", "undelete", DOMAIN)
    site.assert_served(HOME, API_V4)
    site.ok("wait", f"zone/{DOMAIN}")
    site.check_everything(HOME, API_V4)

    hand_over_and_back(site, HOME, API_V4)
    site.check_everything(HOME, API_V4)

    site.delete_record_set(API_V4)
    site.restore()
    site.check_everything(HOME, API_V4)


def hand_over_and_back(site: Site, *lines: str) -> None:
    """Give the zone to a Zone in another namespace, and back. It keeps its records and keys throughout."""
    successor = "successor"

    def copy_of(obj: Object) -> Object:
        return manifest(obj["kind"], obj["metadata"]["name"], obj["spec"], namespace=obj["metadata"]["namespace"])

    def moved(obj: Object) -> Object:
        name, namespace = obj["metadata"]["name"], obj["metadata"]["namespace"]
        if namespace == OWNER:
            return manifest(obj["kind"], name, obj["spec"], namespace=successor)
        spec = obj["spec"] | {"zoneRef": {"namespace": successor, "name": DOMAIN}}
        return manifest(obj["kind"], f"moved-{name}", spec, namespace=namespace)

    record_sets = site.read("get", "recordsets", "-A", namespace=None)["items"]
    home = [copy_of(each) for each in (site.read("get", "zone", DOMAIN), *record_sets)]
    away = [moved(each) for each in home]
    site.apply(new_namespace(successor), moved(site.read("get", "zoneclass", DOMAIN)))
    for old, new in ((home, away), (away, home)):
        old_zone, new_namespace_name = old[0], new[0]["metadata"]["namespace"]
        site.apply(*new)
        consent = {"dns.appthrust.io/move-to": f"{new_namespace_name}/{DOMAIN}"}
        site.apply(old_zone | {"metadata": old_zone["metadata"] | {"annotations": consent}})
        site.ok("delete", "-f", "-", namespace=None, stdin=as_stream(*old))
        site.assert_served(*lines)
        site.ok("wait", f"zone/{DOMAIN}", namespace=new_namespace_name)
        site.check_serial_and_signatures()


def test_routing_in_a_signed_zone(site: Site) -> None:
    """A single member and a health check that is not allowed to run both leave the answer unchanged."""
    site.sign()
    for routing in ("{weighted: [{id: all, weight: 1}], healthCheck: {protocol: HTTP}}", "off"):
        site.set_record(HOME, "--routing", routing)
        site.assert_served(HOME)
        site.check_serial_and_signatures()
    site.check_everything(HOME)


def test_only_an_update_decides_the_spelling_of_its_records(site: Site) -> None:
    alias, mail = "cdn 300 CNAME Cdn.Example.org.", "@ 300 MX 20 ASPMX.L.EXAMPLE.COM."
    stored_mail = "@ 300 MX 20 aspmx.l.example.com."
    site.import_lines(mail)
    client, _ = site.create_key("client")
    assert site.update(client, f"add {alias}") == "NOERROR"

    # Another spelling of another writer's record has no effect.
    for lines in ([f"add {mail}"], ["delete @ MX", f"add {mail}"]):
        assert site.update(client, *lines) in ("NOERROR", "REFUSED")
        site.assert_served(HOME, alias, stored_mail)
    site.import_lines(alias)
    site.check_everything(HOME, alias, stored_mail)


def test_adopted_record_belongs_to_its_key_until_a_restore(site: Site) -> None:
    edited, updated = "www 300 A 192.0.2.2", "www 60 A 192.0.2.3"
    original = site.revision()
    site.set_record(edited)
    site.back_up()

    client, warnings = site.create_key("client")
    assert "warning" in warnings, "the key cannot change the existing record"
    assert site.update(client, "delete www A", f"add {updated}") == "REFUSED"
    site.assert_served(edited)
    adopter, _ = site.create_key("adopter", "--adopt")
    assert site.update(adopter, "delete www A", f"add {updated}") == "NOERROR"
    site.check_everything(updated)

    assert_rejected(site, record_set(OWNER, "rival", "www", "A", {"addresses": ["192.0.2.1"]}))
    site.assert_served(updated)

    assert site.update(adopter, "delete www A") == "NOERROR"
    assert f"skipped www.{DOMAIN} A: managed by update-key" in site.roll_back(original)
    site.assert_served()

    site.restore()
    site.check_everything(edited)
    site.roll_back(original)
    site.assert_served(HOME)


def assert_rejected(site: Site, obj: Object) -> None:
    """The plan predicts a rejection, and either admission or the controller makes it."""
    name, stream = f"recordset/{obj['metadata']['name']}", as_stream(obj)
    assert site.run("plan", "--force", "-f", "-", stdin=stream).code == 1
    if site.run("apply", "--force", "-f", "-", stdin=stream).code == 0:
        site.ok("wait", name, "--for=condition=Accepted=False")
        site.ok("delete", name)


def test_plan_knows_the_address_of_the_name_server(site: Site) -> None:
    site.delete_record_set(GLUE)  # The ZoneClass has the address too.
    assert_rejected(site, record_set(OWNER, "alias", "ns1", "CNAME", {"target": "cdn.example.org"}))

    address = record_set(OWNER, "address", "ns1", "A", {"addresses": ["192.0.2.54"]})
    plan = json.loads(site.run("plan", "-f", "-", "-o", "json", stdin=as_stream(address)).stdout)
    (entry,) = (each for zone in plan["zones"] for each in zone["recordSets"] if each["effect"] != "none")
    assert (entry["effect"], entry["replaces"]) == ("create", [f"ns1.{DOMAIN} 3600 A 192.0.2.53"])


def test_burst_of_a_tenant_survives_restart_rollback_and_restore(site: Site) -> None:
    """Each of these operations changes more records than a tenant may in one reconcile."""
    names = [f"bulk-{number}" for number in range(2 * SHARE_OBJECTS + 1)]
    burst = [f"{each}.apps 300 A 192.0.2.1" for each in names]
    site.sign()
    before = site.revision()

    site.apply(*(record_set(SHOP, each, f"{each}.apps", "A", {"addresses": ["192.0.2.1"]}) for each in names))
    site.up.kill()
    site.up.start()
    site.check_everything(HOME, *burst)

    site.back_up()
    site.roll_back(before)
    site.assert_served(HOME)
    site.check_everything(HOME)
    site.restore()
    site.check_everything(HOME, *burst)


@pytest.mark.parametrize("is_protected", [True, False])
def test_undeletion_with_a_source(site: Site, is_protected: bool) -> None:
    """With deletion protection, all records stay meanwhile. That includes one that is deleted along with the Zone."""
    site.ok("zone", "set", DOMAIN, "--deletion-protection" if is_protected else "--no-deletion-protection", "--yes")
    for address in ("192.0.2.2", "192.0.2.1"):
        annotations = {"hostname": f"api.apps.{DOMAIN}", "target": address, "ttl": "300"}
        annotations = {f"external-dns.alpha.kubernetes.io/{name}": value for name, value in annotations.items()}
        metadata = {"namespace": SHOP, "name": "api", "annotations": annotations}
        spec = {"type": "LoadBalancer", "ports": [{"port": 80}]}
        site.apply({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec})
        site.check_everything(HOME, f"api.apps 300 A {address}")

    def assert_zone_reports(text: str) -> None:
        assert text in json.dumps(site.read("get", "zone", DOMAIN)["status"])

    site.ok("delete", f"zone/{DOMAIN}", "--no-wait")
    eventually(lambda: assert_zone_reports("undelete"))
    if is_protected:
        site.delete_record_set(HOME, "--no-wait")
        eventually(lambda: assert_zone_reports("deletion protection"))
    site.assert_served(HOME, API_V4)
    site.ok("zone", "undelete", DOMAIN)
    site.assert_served(HOME, API_V4)
    site.ok("wait", f"zone/{DOMAIN}")
    site.check_everything(HOME, API_V4)
