"""Every command and console page that writes. `test_results.py` runs the rows, and `tests/rules` requires one for each.

Each row gets a cluster of its own. In its zone `{z}`, `www` has the address 192.0.2.1. See `Site.fill` for the other fields.
"""

import json
import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Any, Final

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from controllers.api.record_withdrawal import ADDRESS_LABEL, address_label
from dns_api.operations.change.action import as_one_action
from tests.dns_api.cli.command import Result, load_command
from tests.ownership.master_files import TEXT
from tests.readme.shell import code_blocks, read_section
from tests.simulator.cluster import PRIMARY_PORT, Cluster, Features, run_cluster
from tests.simulator.promises import create_at_provider
from tests.simulator.site import PLATFORM, SHOP, View, create_namespaces, wait_until_programmed
from tests.support.objects import PROVIDER, manifest, record_set, to_yaml

HOSTED: Final = "--provider hosted --name-server ns.example.net"
HEAD: Final = "@ 60 SOA ns.example.net. admin 5 36000 600 864000 60\n@ 60 NS ns.example.net.\n"
ACTION: Final = "0123456789ab"
_WITHOUT_NAMESPACE: Final = ("token", "name-server", "ownership", "restore", "backup", "uninstall")


@cache
def read_schema() -> Any:
    return json.loads(code_blocks(read_section("docs/guides/scripts.md", "Schema"), "json")[0])


def find_command(line: str) -> Any:
    name, *rest = line.split()
    command = load_command(name).commands[name]
    return command.commands[rest[0]] if hasattr(command, "commands") else command


@dataclass
class Site:
    """The zone and the files of one row."""

    cluster: Cluster
    domain: str
    folder: Path

    @classmethod
    @contextmanager
    def prepare(cls, row: Row) -> Iterator[Site]:
        with run_cluster(Features(row.providers, sources=frozenset(), conversion_apis=False)) as cluster:
            create_namespaces(cluster)
            site = cls(cluster, "site.test", cluster.folder / "files")
            site.folder.mkdir()
            if row.has_zone:
                site.ok("zone create {z} {hosted}")
                site.ok("record add www.{z} A 192.0.2.1")
            for each in row.given:
                site.ok(each) if isinstance(each, str) else each(site)
            yield site

    def fill(self, text: str) -> str:
        fields = {"z": self.domain, "dir": self.folder, "hosted": HOSTED, "primary": f"127.0.0.1:{PRIMARY_PORT}"}
        return text.format(www=f"{PLATFORM}/www-a.{self.domain}", **fields)

    def run(self, line: str) -> Result:
        cli = self.cluster.cli if line.startswith(_WITHOUT_NAMESPACE) else self.cluster.cli.in_namespace(PLATFORM)
        return cli.run(*shlex.split(self.fill(line)))

    def ok(self, line: str) -> None:
        result = self.run(line)
        assert result.code == 0, result

    def answers(self, name: str, kind: str) -> set[str]:
        found = (each for each in self.cluster.query("ns-0", name, kind).answer if each.rdtype.name == kind)
        return {each.to_text() for rrset in found for each in rrset}

    def write(self, name: str, text: str) -> None:
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(text)


def write_files(site: Site) -> None:
    site.write("import.txt", f"$ORIGIN {site.domain}.\n{HEAD}www 300 A 192.0.2.1\nnew 300 A 192.0.2.2\n")
    site.write("git/records", f"$ORIGIN {site.domain}.\nnew 300 A 192.0.2.2\n")
    site.write("bad.txt", f"$ORIGIN {site.domain}.\n{HEAD}new 300 A 192.0.2.2\n*.sub 300 NS ns.example.net.\n")
    declared = record_set("new", "192.0.2.2")
    declared["spec"]["zoneRef"]["name"] = site.domain
    site.write("new.yaml", to_yaml(declared))
    site.write("owned.zone", "".join(each for each in TEXT.splitlines(True) if "_dnsweaver.old" not in each))


def add_primary(site: Site) -> None:
    site.cluster.primary.add_zone(site.domain, f"{HEAD}www 60 A 192.0.2.1\n")


def block_a_deletion(site: Site) -> None:
    site.ok("zone set {z} --change-guard 1 --change-guard-min-records 0 --yes")
    assert "needs confirmation" in site.run("record delete www.{z} A").stderr


def add_withdrawal(site: Site) -> None:
    spec = {"zoneRef": {"name": site.domain}, "provider": PROVIDER, "name": "www", "address": "192.0.2.1"}
    labels = {ADDRESS_LABEL: address_label("192.0.2.1")}
    withdrawal = manifest("RecordWithdrawal", site.domain, spec, labels=labels, namespace=PLATFORM)
    site.cluster.apply(withdrawal)


def settle(site: Site) -> None:
    site.cluster.world.sleep(10)


def add_as_action(site: Site) -> None:
    with as_one_action(ACTION):
        site.ok("record add new.{z} A 192.0.2.2")


def offer_ds(site: Site) -> None:
    """Until its DS record is offered, a zone can drop its keys without asking the parent."""
    site.cluster.world.sleep(4000)


def lose_keys(site: Site) -> None:
    namespace, name = json.loads(site.run("dnssec status {z} -o json").stdout)[0]["secret"].split("/")
    site.cluster.delete({"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": namespace, "name": name}})
    settle(site)


def export_keys(site: Site) -> None:
    """Leave the key files of the domain, and no Zone or Secret."""
    site.ok("dnssec enable {z}")
    site.ok("dnssec export {z} --dir {dir}/keys")
    ksk = next(each for each in (site.folder / "keys").glob("*.key") if " 257 " in each.read_text())
    for suffix in (".key", ".private"):
        ksk.with_suffix(suffix).rename(site.folder / f"K{suffix}")


def add_stale_ds(site: Site) -> None:
    site.ok("zone create sub.{z} {hosted} --no-delegate")
    site.ok("record add sub NS ns.example.net. --zone {z}")
    site.ok(f"record add sub DS '1 13 2 {'ab' * 32}' --zone {{z}}")
    assert site.run("dnssec enable sub.{z}").code == 1


def leave_orphan(site: Site) -> None:
    cluster, view = site.cluster, View(site.cluster, site.domain, site.domain, "route53")
    zone, zone_class = view.zone(**create_at_provider(view)), view.zone_class()
    zone_class["spec"].setdefault("parameters", {})["ownership"] = {"mode": "Snapshot", "ownerID": "prod"}
    cluster.apply(zone_class, zone)
    wait_until_programmed(cluster, zone)
    site.ok("record add old.{z} A 192.0.2.9")
    cluster.world.sleep(90)
    cluster.remove_managers()
    for ref in (RECORD_SETS, ZONES, ZONE_UNITS):
        for each in cluster.list(ref):
            cluster.patch(each, {"metadata": {"finalizers": None}})
            cluster.delete(each)
    cluster.restore_managers()
    cluster.apply(zone)
    cluster.world.poll_until(lambda: "removalToken" in str(cluster.get(zone)), lambda: "the orphan")


def stop_managers(site: Site) -> None:
    site.cluster.remove_managers()


@dataclass(frozen=True, slots=True)
class Row:
    """One change, as a command, as a page, or as both.

    Attributes:
        page: The route below the zone's, or one that starts with two slashes.
        given: The commands and functions to run first.
        answers: What DNS answers afterwards, by name and type.
        second: The status when the change is repeated. Where each run is a new request, it is that of the first run.
        second_command: What is run the second time, if not `command`.
        page_status, second_page: Replace `status` and `second` for the page. A page that is `waiting` has stopped to
            wait, which it does after a few seconds.
        says: A part of the page's message.
    """

    name: str
    command: str = ""
    page: str = ""
    form: Mapping[str, str] = field(default_factory=dict)
    given: Sequence[str | Callable[[Site], None]] = ()
    answers: Mapping[str, str] = field(default_factory=dict)
    status: str = "live"
    exit_code: int = 0
    second: str = "unchanged"
    second_command: str = ""
    page_status: str = ""
    second_page: str = ""
    says: str = ""
    has_undo: bool = False
    has_zone: bool = True
    providers: Sequence[str] = ()


WWW, NEW, GONE = {"www.{z} A": "192.0.2.1"}, {"new.{z} A": "192.0.2.2"}, {"www.{z} A": ""}
SECONDARY: Final = (add_primary, "zone create {z} {hosted} --primary {primary}")
PARENT: Final = "zone create test {hosted} --no-delegate --yes"
CHILD: Final = ("zone create sub.{z} {hosted} --no-delegate",)
TENANT: Final = ("zone set {z} --allow-all-namespaces --yes", f"record add new.{{z}} A 192.0.2.2 -n {SHOP}")
WAIVER: Final = {"reason": "Retired.", "reservation": "ipam.example/Hold/edge", "uid": "r-1"}
WAIVE: Final = "withdrawal waive {z} --reason Retired. --reservation ipam.example/Hold/edge --reservation-uid r-1"
OWNERSHIP: Final = "--zone-file {dir}/owned.zone --owner prod"
MIGRATED: Final = (write_files, f"ownership migrate {OWNERSHIP}")
JOIN: Final = "name-server add ns.{z}=192.0.2.53 --api localhost"
ROWS: Final = (
    Row(
        "add",
        "record add new.{z} A 192.0.2.2",
        "/record",
        {"name": "new", "type": "A", "values": "192.0.2.2"},
        answers=NEW,
        has_undo=True,
        says="The change is live.",
    ),
    Row(
        "set",
        "record set www.{z} A 192.0.2.3",
        "/record",
        {"key": "{www}", "name": "www", "ttl": "300", "values": "192.0.2.3"},
        answers={"www.{z} A": "192.0.2.3"},
        has_undo=True,
    ),
    Row(
        "delete",
        "record delete www.{z} A --ignore-not-found",
        "/record",
        {"key": "{www}", "delete": ""},
        answers=GONE,
        has_undo=True,
    ),
    Row(
        "delete a value",
        "record delete www.{z} A 192.0.2.2 --ignore-not-found",
        given=["record add www.{z} A 192.0.2.2"],
        answers=WWW,
    ),
    Row(
        "delete an alias",
        "record delete app.{z} ALIAS www.{z} --ignore-not-found",
        given=["record add app.{z} ALIAS www.{z}"],
        answers={"app.{z} A": ""},
    ),
    Row(
        "rename",
        "",
        "/record",
        {"key": "{www}", "name": "web", "type": "A", "values": "192.0.2.1"},
        answers=GONE | {"web.{z} A": "192.0.2.1"},
        has_undo=True,
    ),
    Row(
        "disable",
        "record set www.{z} A --disable",
        "/selection",
        {"select:{www}": "", "disable": ""},
        answers=GONE,
        has_undo=True,
        says="It is no longer served.",
    ),
    Row(
        "add to disabled",
        "record add www.{z} A 192.0.2.99",
        "/record",
        {"name": "www", "type": "A", "values": "192.0.2.99"},
        ["record set www.{z} A --disable"],
        GONE,
        "pending",
        3,
        has_undo=True,
        says="not served",
    ),
    Row(
        "add hidden",
        "record add new.sub A 192.0.2.2 --zone {z}",
        "/record",
        {"name": "new.sub", "type": "A", "values": "192.0.2.2"},
        CHILD,
        {"new.sub.{z} A": ""},
        "pending",
        3,
        has_undo=True,
        says="not served",
    ),
    Row(
        "dismiss",
        "record set www.{z} A --dismiss TargetMissing",
        "//doctor",
        {"namespace": PLATFORM, "name": "www-a.{z}", "cause": "TargetMissing"},
        answers=WWW,
    ),
    Row(
        "replace",
        "record replace 192.0.2.1 192.0.2.4 --yes",
        "//search",
        {"value": "192.0.2.1", "new": "192.0.2.4"},
        answers={"www.{z} A": "192.0.2.4"},
        has_undo=True,
    ),
    Row(
        "import",
        "zone import {dir}/import.txt --apply",
        "/import",
        {"text": "new 300 A 192.0.2.2"},
        [write_files],
        NEW,
        has_undo=True,
    ),
    Row(
        "import with leftovers",
        "zone import {dir}/bad.txt --apply",
        "/import",
        {"text": "new 300 A 192.0.2.2\n*.sub 300 NS ns.example.net."},
        [write_files],
        NEW,
        exit_code=3,
        has_undo=True,
        says="Left undone: *.sub NS",
    ),
    Row(
        "import a zone",
        "zone import {dir}/import.txt --apply --with-zone-class",
        given=[write_files],
        answers=NEW,
        has_zone=False,
    ),
    Row("sync", "sync {dir}/git --name git", given=[write_files], answers=NEW),
    Row("undo", "zone undo {z} --revision 1 --yes", "/undo", {"revision": "1"}, [settle], GONE, has_undo=True),
    Row(
        "undo everywhere",
        f"zone undo --action {ACTION} --yes",
        "//undo",
        {"action": ACTION},
        [add_as_action, settle],
        {"new.{z} A": ""},
        has_undo=True,
    ),
    Row("rollback", "zone rollback {z} --to 0 --yes", "/rollback", {"to": "0"}, [settle], GONE, has_undo=True),
    Row("confirm", "zone confirm {z} --yes", "/approve", {}, [block_a_deletion], GONE),
    Row(
        "orphans",
        "zone confirm {z} --remove-orphans --yes",
        "/orphans",
        {},
        [leave_orphan],
        has_zone=False,
        providers=["route53"],
        page_status="waiting",
    ),
    Row(
        "create",
        "zone create {z} {hosted}",
        second_command="zone create {z}",
        page="//zones/new",
        form={"zone": "{z}", "servers": "ns.example.net"},
        answers={"{z} NS": "ns.example.net."},
        has_zone=False,
        second_page="rejected",
    ),
    Row("delete zone", "zone delete {z} --yes", "/delete", {"typed-name": "{z}"}, answers=GONE, second="rejected"),
    Row(
        "release",
        "zone delete {z} --keep-records --yes",
        "/release",
        {"typed-name": "{z}"},
        answers=GONE,
        second="rejected",
    ),
    Row(
        "undelete",
        "zone undelete {z}",
        "/undelete",
        {},
        [PARENT, "zone set {z} --delegate --yes", "zone delete {z} --yes --no-wait"],
        WWW,
        second="rejected",
    ),
    Row(
        "settings",
        "zone set {z} --name-server ns2.example.net --yes",
        "/settings",
        {"name-server": "ns2.example.net"},
        answers={"{z} NS": "ns2.example.net."},
    ),
    Row(
        "delegate",
        "zone set {z} --delegation-ttl 60 --delegate --yes --no-wait",
        "/delegation",
        {"delegation": "on"},
        [PARENT],
        status="pending",
    ),
    Row(
        "share",
        "zone set {z} --allow-all-namespaces --yes",
        "/sharing",
        {"allow-all-namespaces": "on"},
        answers=WWW,
        status="pending",
    ),
    Row(
        "grant",
        f"zone grant {{z}} {SHOP} shop --type A",
        "/grants",
        {"namespace": SHOP, "name": "shop", "type": "A"},
        answers=WWW,
    ),
    Row("sources", "zone sources {z} --select all", "/sources", {"select": "all"}, answers=WWW, status="pending"),
    Row("include", "zone include other {z}", given=["zone create {z} {hosted} --name other --server-group internal"]),
    Row("evict", f"zone evict {{z}} {SHOP} --yes", "/evictions", {"namespace": SHOP}, TENANT, {"new.{z} A": ""}),
    Row(
        "move",
        "zone move {z} --server-group internal --name-server ns.example.net --yes",
        "/move",
        {"server-group": "internal", "name-server": "ns.example.net"},
        answers=WWW,
    ),
    Row(
        "primaries",
        "zone set {z} --primary {primary} --primary 127.0.0.2",
        "/primaries",
        {"primaries": "{primary}\n127.0.0.2"},
        SECONDARY,
        WWW,
        has_zone=False,
    ),
    Row("retransfer", "zone retransfer {z}", "/retransfer", {}, SECONDARY, WWW, second="live", has_zone=False),
    Row("convert", "zone convert {z}", "/convert", {}, SECONDARY, WWW, second="rejected", has_zone=False),
    Row("sign", "dnssec enable {z}", "/dnssec", {"dnssec": "on"}, answers=WWW, page_status="pending"),
    Row("unsign", "dnssec disable {z}", "/dnssec", {"dnssec": "off"}, ["dnssec enable {z}"], WWW, "pending"),
    Row(
        "rollover",
        "dnssec rollover {z}",
        "/dnssec",
        {"rollover": "ZSK"},
        ["dnssec enable {z}"],
        WWW,
        "pending",
        second="rejected",
    ),
    Row(
        "no ds",
        "dnssec confirm-no-ds {z}",
        "/dnssec",
        {"no-ds": ""},
        ["dnssec enable {z}", offer_ds, "dnssec disable {z}"],
        WWW,
        "pending",
    ),
    Row("reset", "dnssec reset {z}", given=["dnssec enable {z}", offer_ds, lose_keys], status="pending"),
    Row("generate", "dnssec generate sub.{z}", given=[add_stale_ds], status="pending", second="rejected"),
    Row("import keys", f"dnssec import {{dir}}/K.key -n {SHOP}", given=[export_keys], second="rejected"),
    Row("apply", "apply -f {dir}/new.yaml", given=[write_files], answers=NEW, status="pending"),
    Row("delete object", "delete rrset/www-a.{z} --ignore-not-found", answers=GONE),
    Row(
        "restore",
        "restore {dir}/backup --zone platform/{z}",
        given=["backup {dir}/backup", "record delete www.{z} A"],
        answers=WWW,
        status="pending",
    ),
    Row(
        "create key",
        "key create {z} --zone {z} --client certbot --server 192.0.2.53:53",
        "/keys",
        {"name": "{z}", "client": "nsupdate"},
        second="rejected",
    ),
    Row(
        "delete key",
        "key delete {z} --ignore-not-found",
        "/keys",
        {"revoke": "platform/{z}"},
        ["key create {z} --zone {z}"],
    ),
    Row("delete any key", "", "//keys", {"revoke": "platform/{z}"}, ["key create {z} --zone {z}"]),
    Row(
        "create token",
        "token create alice --role edit --api localhost",
        "//tokens",
        {"name": "alice", "role": "edit", "api": "localhost"},
        second="rejected",
        has_zone=False,
    ),
    Row(
        "delete token",
        "token delete alice --ignore-not-found",
        "//tokens",
        {"revoke": "alice"},
        ["token create alice --role edit --api localhost"],
        has_zone=False,
    ),
    Row("add server", f"{JOIN} --update-zones", answers={"ns.{z} A": "192.0.2.53"}, second="rejected"),
    Row(
        "delete server",
        "name-server delete ns.{z} --no-update-zones",
        "//servers",
        {"revoke": "ns.{z}"},
        [f"{JOIN} --no-update-zones"],
        second="rejected",
    ),
    Row("withdraw", "", "/withdrawals", {"name": "old", "address": "192.0.2.9"}, second="live"),
    Row(
        "waive",
        WAIVE,
        "/withdrawals",
        WAIVER | {"waive": "platform/{z}"},
        [add_withdrawal, settle],
        WWW,
        second="rejected",
    ),
    Row("archive", "withdrawal archive", given=[add_withdrawal, settle, WAIVE, settle]),
    Row("migrate markers", f"ownership migrate {OWNERSHIP}", given=[write_files], has_zone=False),
    Row("restore markers", f"ownership restore {OWNERSHIP}", given=MIGRATED, has_zone=False),
    Row("release markers", f"ownership release {OWNERSHIP}", given=MIGRATED, has_zone=False),
    Row("uninstall", "uninstall", given=[stop_managers], answers=WWW),
)
