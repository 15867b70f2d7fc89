"""Commands that messages recommend, run as they are printed: each ends its symptom and changes nothing else."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, cast

import pytest

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from lib.kube.objects import ObjectKey
from tests.conformance.drivers import CloudDriver
from tests.controllers.providers.route53.fake.zone import NAME_SERVERS
from tests.simulation.two_views import HOSTED_IN_LAN, PRIMARY, SERVERS, TwoViews, run_two_views
from tests.simulator.site import PLATFORM, SHOP, Change, View
from tests.support.advice import find_commands, follow_advice

pytestmark = pytest.mark.slow

LAN: Final = "platform/lan"
type Step = str | Callable[[TwoViews], None]


@dataclass(frozen=True, slots=True)
class Advice:
    """A message that recommends a command, and the result of running that command.

    Attributes:
        given: The command lines and functions that lead to the situation.
        shown_by: The command line whose output has the message.
        about: A part of the recommended command that tells it from others in the output.
        first: What the message tells the reader to do before the command.
        fill: The reader's values for the placeholders in the command.
        changes: Every record that any zone gains (+) or loses (-).
        zone: The only Zone whose settings may change, or that may be created.
        check: A command line, and a text that its output has only once the symptom has ended. Without it, `shown_by`
            is repeated and must no longer give the advice.
    """

    label: str
    shown_by: str
    about: str
    changes: Sequence[str] = ()
    given: Sequence[Step] = ()
    first: Sequence[Step] = ()
    fill: Mapping[str, str] = field(default_factory=dict)
    zone: str = LAN
    check: tuple[str, str] | None = None


def write_file_without_soa(site: TwoViews) -> None:
    (site.cluster.folder / "part.zone").write_text("www 300 IN A 192.168.1.7\n")


def add_primary(site: TwoViews) -> None:
    text = "@ 60 SOA ns1.example.net. admin 1 60 60 3600 60\n@ 60 NS ns1.example.net.\nwww 60 A 192.168.1.8\n"
    site.cluster.primary.add_zone("copy.test", text)


def offer_ds(site: TwoViews) -> None:
    """Until its DS record is offered, a zone can drop its keys without asking the parent."""
    site.cluster.world.sleep(4000)


def lose_keys(site: TwoViews) -> None:
    status = site.cluster.cli.object("zone", "lan", "-n", PLATFORM)["status"]
    namespace, name = status["provider"]["data"]["dnssec"]["secret"].split("/")
    site.cluster.delete({"apiVersion": "v1", "kind": "Secret", "metadata": ObjectKey(namespace, name)._asdict()})


def declare_zone_that_route53_has(site: TwoViews) -> None:
    backend = cast(CloudDriver, site.cluster.backends["route53"])
    backend.create_zone("shop.test")
    backend.set_addresses("shop.test", "old.shop.test", "203.0.113.9")
    site.ok("zone delete platform/shop.test")
    view = View(site.cluster, "aws", "shop.test", "route53")
    site.cluster.apply(view.zone_class(), view.zone())


def adopt_zone_at_route53(site: TwoViews) -> None:
    adoption = cast(CloudDriver, site.cluster.backends["route53"]).zone_adoption("shop.test")
    site.cluster.apply(View(site.cluster, "aws", "shop.test", "route53").zone(adoption=adoption))


def claim_taken_name(site: TwoViews) -> None:
    site.cluster.apply(View(site.cluster, "lan", "shop.test").record_set(Change(PLATFORM, "nas", "192.168.1.77")))


def lose_record_set(site: TwoViews) -> None:
    """Remove all state of the zone at Route 53 while no manager runs, and declare only its Zone again."""
    cluster = site.cluster
    site.settle()
    cluster.remove_managers()
    adoption = cast(CloudDriver, cluster.backends["route53"]).zone_adoption("cloud.test")
    for ref in (RECORD_SETS, ZONES, ZONE_UNITS):
        for each in cluster.list(ref):
            if each["metadata"]["name"] == "cloud" or each["spec"].get("zoneRef", {}).get("name") == "cloud":
                cluster.patch(each, {"metadata": {"finalizers": None}})
                cluster.delete(each)
    cluster.restore_managers()
    cluster.apply(View(cluster, "cloud", "cloud.test", "route53").zone(adoption=adoption))


def replace_hand_made_record(site: TwoViews) -> None:
    site.cluster.backends["route53"].set_addresses("cloud.test", "old.cloud.test", "203.0.113.9")
    site.cluster.apply(
        View(site.cluster, "cloud", "cloud.test", "route53").record_set(Change(SHOP, "old", "203.0.113.10"))
    )


def perform(site: TwoViews, steps: Sequence[Step]) -> None:
    for step in steps:
        if isinstance(step, str):
            site.ok(step)
        else:
            step(site)
    site.settle()


CREATE_LAN: Final = "zone create shop.test -n platform --name lan"
CREATE_COPY: Final = f"zone create copy.test -n platform --name copy {HOSTED_IN_LAN} {SERVERS} --primary"
PUBLIC_COPY: Final = f"zone create copy.test -n platform --provider hosted {SERVERS}"
SECONDARY: Final = (add_primary, PUBLIC_COPY, f"{CREATE_COPY} {PRIMARY}")
SIGNED: Final = (f"dnssec enable {LAN}", "dnssec enable platform/shop.test")
CHILD_VIEWS: Final = (
    f"zone create lab.shop.test -n platform --provider hosted {SERVERS} --no-delegate",
    f"zone create lab.shop.test -n platform --name lab {HOSTED_IN_LAN} --name-server ns1.example.net --no-delegate",
)
REVERSE: Final = "platform/2.168.192.in-addr.arpa-internal"
GUARD_LAN: Final = f"zone set {LAN} --change-guard 30% --change-guard-min-records 1"
BLOCKED: Final = (
    GUARD_LAN,
    "delete recordset lan-till-a -n shop --no-wait",
    f"record delete nas A --zone {LAN} --no-wait",
)
BLOCKED_DELETIONS: Final = (f"-{LAN} nas.shop.test A 192.168.1.5", f"-{LAN} till.shop.test A 192.168.1.6")
CREATE_LAB: Final = (
    "zone create lab.cloud.test -n platform --name lab --provider hosted "
    "--name-server ns1.lab.cloud.test=192.168.1.53 --name-server ns1.example.net"
)
LIST_LAN: Final = f"record list {LAN}"

ADVICE: Final = (
    Advice(
        "apex NS: set",
        f"record set shop.test NS ns.lan.example. --zone {LAN}",
        "zone set",
        [
            f"+{LAN} shop.test NS ns.lan.example.",
            f"-{LAN} shop.test NS ns1.example.net.",
            f"-{LAN} shop.test NS ns2.example.net.",
        ],
        check=(LIST_LAN, "ns.lan.example"),
    ),
    Advice(
        "apex NS: add",
        f"record add shop.test NS ns3.example.net. ns4.example.net --zone {LAN}",
        "zone set",
        [f"+{LAN} shop.test NS ns3.example.net.", f"+{LAN} shop.test NS ns4.example.net."],
        check=(LIST_LAN, "ns3.example.net"),
    ),
    Advice(
        "apex NS: add a server inside the zone",
        f"record add shop.test NS ns3.shop.test. --zone {LAN}",
        "zone set",
        [f"+{LAN} shop.test NS ns3.shop.test.", f"+{LAN} ns3.shop.test A 192.168.1.53"],
        fill={"ADDRESS": "192.168.1.53"},
        check=(LIST_LAN, "ns3.shop.test"),
    ),
    Advice(
        "apex NS: delete",
        f"record delete shop.test NS ns2.example.net. --zone {LAN}",
        "zone set",
        [f"-{LAN} shop.test NS ns2.example.net."],
        check=(f"zone show {LAN}", "ns1.example.net\n"),
    ),
    Advice(
        "address of a name server",
        f"record delete ns3 A --zone {LAN}",
        "zone set",
        [f"+{LAN} ns3.shop.test A 192.168.1.54", f"-{LAN} ns3.shop.test A 192.168.1.53"],
        given=[f"zone set {LAN} --add --name-server ns3.shop.test=192.168.1.53"],
        fill={"NAME=ADDRESS[,...]": "ns3.shop.test=192.168.1.54"},
        check=(LIST_LAN, "192.168.1.54"),
    ),
    Advice(
        "existing zone: --dnssec",
        f"{CREATE_LAN} --dnssec",
        "dnssec enable",
        [f"+{LAN} is signed"],
        check=(f"dnssec status {LAN}", "KSK"),
    ),
    Advice(
        "existing zone: --delegate",
        "zone create lab.shop.test -n platform --name lab --delegate",
        "zone set",
        [f"+{LAN} lab.shop.test NS ns1.example.net."],
        given=CHILD_VIEWS,
        zone="platform/lab",
    ),
    Advice("existing zone: --reachable-from", f"{CREATE_LAN} --reachable-from private-network", "zone set"),
    Advice(
        "disabled record",
        f"record set nas.shop.test A --disable --zone {LAN}",
        "--enable",
        [f"+{LAN} nas.shop.test A 192.168.1.5"],
        check=(f"trace nas.shop.test --zone {LAN}", "192.168.1.5"),
    ),
    Advice(
        "disabled record of a tenant",
        f"record set till.shop.test A --disable --zone {LAN} -n shop",
        "--enable",
        [f"+{LAN} till.shop.test A 192.168.1.6"],
        check=(f"trace till.shop.test --zone {LAN}", "192.168.1.6"),
    ),
    Advice(
        "trace of a disabled record",
        f"trace nas.shop.test --zone {LAN}",
        "--enable",
        [f"+{LAN} nas.shop.test A 192.168.1.5"],
        given=[f"record set nas.shop.test A --disable --zone {LAN}"],
    ),
    Advice(
        "import without SOA",
        "zone import FOLDER/part.zone --origin new.test --apply -n platform --zone-class lan",
        "zone create",
        ["+platform/new.test new.test NS ns1.example.net.", "+platform/new.test new.test NS ns2.example.net."],
        given=[write_file_without_soa],
        zone="platform/new.test",
    ),
    Advice(
        "import without SOA into a new view",
        f"zone import FOLDER/part.zone --origin cloud.test --apply -n platform --name office {HOSTED_IN_LAN}",
        "zone create",
        ["+platform/office cloud.test NS ns1.example.net.", "+platform/office cloud.test NS ns2.example.net."],
        given=[write_file_without_soa],
        zone="platform/office",
    ),
    Advice(
        "name server that never started",
        f"trace shop.test SOA --zone {LAN}",
        "name-server delete",
        [f"-{LAN} shop.test NS ns3.shop.test.", f"-{LAN} ns3.shop.test A 127.0.0.9"],
        given=["name-server add ns3.shop.test=127.0.0.9 --server-group internal --update-zones"],
    ),
    Advice(
        "doctor on a name server that never started",
        "doctor",
        "name-server delete",
        [f"-{LAN} shop.test NS ns3.shop.test.", f"-{LAN} ns3.shop.test A 127.0.0.9"],
        given=["name-server add ns3.shop.test=127.0.0.9 --server-group internal --update-zones"],
    ),
    Advice("status of an unsigned zone", f"dnssec status {LAN}", "dnssec enable", [f"+{LAN} is signed"]),
    Advice(
        "confirm-no-ds while signing",
        "dnssec confirm-no-ds lan -n platform",
        "dnssec disable",
        [f"-{LAN} is signed"],
        given=SIGNED,
    ),
    Advice(
        "unsigning without a reachable parent",
        f"dnssec status {LAN}",
        "confirm-no-ds",
        given=[*SIGNED, offer_ds, f"dnssec disable {LAN}"],
    ),
    Advice(
        "reset without lost keys",
        "dnssec reset lan -n platform",
        "dnssec rollover",
        given=SIGNED,
        check=(f"dnssec status {LAN}", "ZSK    ECDSAP256SHA256   Published"),
    ),
    # Replacing lost keys takes two commands. The first leads to the advice for the second, which ends the error.
    Advice(
        "lost keys",
        f"dnssec status {LAN}",
        "dnssec reset",
        given=[*SIGNED, offer_ds, lose_keys],
        check=(f"dnssec status {LAN}", "confirm-no-ds"),
    ),
    Advice(
        "lost keys after the reset",
        f"dnssec status {LAN}",
        "confirm-no-ds",
        given=[*SIGNED, offer_ds, lose_keys, TwoViews.settle, f"dnssec reset {LAN}"],
    ),
    Advice(
        "record in a secondary zone",
        "record add new A 192.168.1.9 --zone platform/copy --dry-run",
        "zone convert",
        given=SECONDARY,
        zone="platform/copy",
    ),
    Advice(
        "setting of a secondary zone",
        "zone set platform/copy --negative-ttl 30 --dry-run",
        "zone convert",
        given=SECONDARY,
        zone="platform/copy",
    ),
    Advice(
        "name servers after a conversion",
        "zone convert platform/copy",
        "zone set",
        ["+platform/copy copy.test NS ns.lan.example.", "-platform/copy copy.test NS ns1.example.net."],
        given=SECONDARY,
        fill={"NAME": "ns.lan.example"},
        zone="platform/copy",
        check=("record list platform/copy", "ns.lan.example"),
    ),
    Advice(
        "failed first transfer",
        f"{CREATE_COPY} 127.0.0.1:5399",
        "--primary",
        ["+platform/copy copy.test NS ns1.example.net.", "+platform/copy www.copy.test A 192.168.1.8"],
        given=[add_primary, PUBLIC_COPY],
        fill={"ADDRESS": PRIMARY},
        zone="platform/copy",
        check=("record list platform/copy", "192.168.1.8"),
    ),
    Advice(
        "new catalog",
        f"zone create catalog.test -n platform --name catalog {HOSTED_IN_LAN} --catalog",
        "--allow-transfer",
        fill={"ADDRESS": "192.168.1.99"},
        zone="platform/catalog",
        check=("zone show platform/catalog", "192.168.1.99"),
    ),
    Advice(
        "zone that Route 53 already has",
        "describe zone aws -n platform",
        "zone import",
        given=[declare_zone_that_route53_has],
        first=[adopt_zone_at_route53],
        zone="platform/aws",
        check=("record list platform/aws", "203.0.113.9"),
    ),
    Advice(
        "zone without an owner ID",
        "doctor",
        "--owner-id",
        ["+route53 tracks ownership"],
        fill={"ID": "prod"},
        zone="platform/cloud",
    ),
    Advice(
        "deleted zone",
        "zone delete platform/lab",
        "restore",
        ["+platform/lab lab.shop.test NS ns1.example.net.", "+platform/lab pc.lab.shop.test A 192.168.1.9"],
        given=[*CHILD_VIEWS, "record add pc A 192.168.1.9 --zone platform/lab"],
        zone="platform/lab",
        check=("record list platform/lab", "192.168.1.9"),
    ),
    Advice("change guard: zone list", "zone list -A", "zone confirm", BLOCKED_DELETIONS, given=BLOCKED),
    Advice(
        "change guard: trace", f"trace nas.shop.test --zone {LAN}", "zone confirm", BLOCKED_DELETIONS, given=BLOCKED
    ),
    Advice(
        "change guard: a further deletion",
        f"record delete nas A --zone {LAN}",
        "zone confirm",
        BLOCKED_DELETIONS,
        given=BLOCKED[:-1],
    ),
    Advice(
        "change guard: deleted Zone",
        "describe zone lan -n platform",
        "zone undelete",
        given=[GUARD_LAN, "delete zone lan -n platform --no-wait"],
    ),
    Advice(
        "name without a zone",
        "record add www.new.test A 192.168.1.9 -n platform --dry-run",
        "zone create",
        [f"+route53 new.test NS {server}." for server in NAME_SERVERS],
        fill={"DOMAIN": "new.test"},
        zone="platform/new.test",
    ),
    Advice(
        "orphaned record",
        "zone show platform/cloud",
        "--remove-orphans",
        ["-route53 old.cloud.test A 203.0.113.9"],
        given=["zone set platform/cloud --owner-id prod", "record add old.cloud.test A 203.0.113.9", lose_record_set],
        zone="platform/cloud",
    ),
    Advice(
        "used takeover",
        "doctor",
        "--take-over",
        given=[
            "zone set platform/cloud --allow-all-namespaces",
            "zone set platform/cloud --take-over shop/old",
            replace_hand_made_record,
        ],
        zone="platform/cloud",
    ),
    Advice(
        "misspelled CNAME target",
        "doctor",
        "record set",
        [f"+{LAN} files.shop.test CNAME till.shop.test.", f"-{LAN} files.shop.test CNAME tilll.shop.test."],
        given=[f"record add files CNAME tilll.shop.test. --zone {LAN}"],
    ),
    Advice(
        "renumbering without a reverse zone",
        "record replace 192.168.1.5 192.168.2.5 -n platform --dry-run",
        "zone create",
        [f"+{REVERSE} 2.168.192.in-addr.arpa NS ns{number}.example.net." for number in (1, 2)],
        given=[
            f"zone create 192.168.1.0/24 -n platform --name reverse {HOSTED_IN_LAN} {SERVERS}",
            "record add 192.168.1.5 PTR printer.shop.test. --zone platform/reverse",
        ],
        zone=REVERSE,
    ),
    Advice(
        "unfinished move",
        "zone move platform/blog",
        "--finish",
        ["-platform/blog blog.test NS ns1.example.net."],
        given=[
            f"zone create blog.test -n platform {HOSTED_IN_LAN} {SERVERS} --name blog.test",
            "zone create blog.test -n platform --name blog --provider hosted --name-server ns1.example.net",
            "zone move platform/blog --provider route53",
        ],
        zone="platform/blog",
    ),
    Advice(
        "name server that does not answer",
        f"trace shop.test SOA --zone {LAN}",
        "--remove --name-server ns3",
        [f"-{LAN} shop.test NS ns3.shop.test.", f"-{LAN} ns3.shop.test A 127.0.0.9"],
        given=[f"zone set {LAN} --add --name-server ns3.shop.test=127.0.0.9"],
    ),
    Advice(
        "name server added without its records",
        "name-server add ns3.shop.test=127.0.0.9 --server-group internal --no-update-zones",
        "zone set",
        [f"+{LAN} shop.test NS ns3.shop.test.", f"+{LAN} ns3.shop.test A 127.0.0.9"],
        fill={"ZONE...": LAN},
        check=(LIST_LAN, "127.0.0.9"),
    ),
    Advice(
        "deletion of an included zone",
        "zone delete platform/shop.test",
        "zone include",
        [f"-{LAN} www.shop.test A 203.0.113.6"],
        given=["record add www A 203.0.113.6 --zone platform/shop.test", f"zone include {LAN} shop.test"],
        check=(f"trace www.shop.test --zone {LAN}", "does not exist"),
    ),
    Advice(
        "RecordSet in conflict",
        f"trace nas.shop.test --zone {LAN}",
        "delete recordset",
        given=[claim_taken_name],
    ),
    Advice(
        "private zone on public name servers",
        "doctor",
        "--reachable-from internet",
        given=[
            "zone set platform/shop.test --reachable-from internet",
            "zone set default/lan --reachable-from private-network",
        ],
        zone="default/lan",
    ),
    Advice(
        "token for a namespace without a grant",
        "token create alice --role edit --zone platform/cloud -n shop",
        "zone grant",
        fill={"NAME": "cart"},
        zone="platform/cloud",
        check=("record add cart A 203.0.113.7 --zone platform/cloud -n shop", "is served"),
    ),
    Advice(
        "key for a type that only another namespace is granted",
        f"key create certs --zone {LAN} --acme -n shop",
        "zone grant",
        given=[f"zone grant {LAN} rival _acme-challenge.rival --type TXT"],
        fill={"NAME": "_acme-challenge.till"},
        check=(f"record add _acme-challenge.till TXT proof --zone {LAN} -n shop", "is served"),
    ),
    Advice(
        "wrong delegation",
        "trace lab.shop.test SOA --zone platform/lab",
        "record set",
        [f"+{LAN} lab.shop.test NS ns1.example.net.", f"-{LAN} lab.shop.test NS wrong.example.net."],
        given=[*CHILD_VIEWS, f"record add lab NS wrong.example.net. --zone {LAN}"],
    ),
    Advice(
        "private name server below a public zone: delegate anyway",
        CREATE_LAB,
        "--delegate",
        [
            "+route53 lab.cloud.test NS ns1.example.net.",
            "+route53 lab.cloud.test NS ns1.lab.cloud.test.",
            "+route53 ns1.lab.cloud.test A 192.168.1.53",
        ],
        zone="platform/lab",
        check=("record list platform/cloud", "192.168.1.53"),
    ),
    Advice(
        "private name server below a public zone: keep private",
        CREATE_LAB,
        "private-network",
        zone="platform/lab",
        check=("get zone lab -n platform -o yaml", "reachableFrom: PrivateNetwork"),
    ),
    Advice(
        "deleted Zone that was adopted",
        "describe zone aws -n platform",
        "--keep-records",
        given=[
            declare_zone_that_route53_has,
            TwoViews.settle,
            adopt_zone_at_route53,
            TwoViews.settle,
            "record add www A 203.0.113.7 --zone platform/aws",
            "delete zone aws -n platform --no-wait",
        ],
        zone="platform/aws",
    ),
    Advice(
        "move of a private zone to a public cloud",
        f"zone move {LAN} --provider route53 --dry-run",
        "--reachable-from default",
        given=[f"zone set {LAN} --reachable-from private-network"],
    ),
)


@pytest.mark.parametrize("advice", ADVICE, ids=lambda advice: advice.label)
def test_advice_ends_the_symptom_and_changes_nothing_else(advice: Advice) -> None:
    with run_two_views() as site:
        perform(site, advice.given)
        message = site.run(advice.shown_by).output
        perform(site, advice.first)
        records, settings = site.records(), site.settings()
        if advice.check:
            assert advice.check[1] not in site.run(advice.check[0]).output

        follow_advice(site.cluster.cli, message, advice.about, advice.fill)
        site.settle()

        new_records, new_settings = site.records(), site.settings()
        changes = [*(f"+{each}" for each in new_records - records), *(f"-{each}" for each in records - new_records)]
        assert sorted(changes) == sorted(advice.changes)
        changed_zones = {key for key in settings | new_settings if settings.get(key) != new_settings.get(key)}
        assert changed_zones <= {advice.zone}
        if advice.check:
            assert advice.check[1] in site.run(advice.check[0]).output
        else:
            repeated = site.run(advice.shown_by).output
            assert not [each for each in find_commands(repeated) if advice.about in " ".join(each)], repeated
