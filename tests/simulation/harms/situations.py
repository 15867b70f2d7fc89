"""The harms. Each function prepares a zone, lets a writer try the harm, and returns whether the harm has happened."""

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from controllers.api.group import RECORD_SETS
from controllers.api.update_key import UPDATE_KEYS
from dns_api.operations.change import checks
from tests.simulation.harms.writers import (
    SETTLE_S,
    AutomatedWriter,
    CannotOccurError,
    Edit,
    Source,
    Writer,
    build_source,
)
from tests.simulator.cluster import INTERNAL_GROUP, PRIMARY_PORT, Object
from tests.simulator.monitors import Validator
from tests.simulator.paths import UpdatePath
from tests.simulator.site import ANCHOR, ANCHOR_ADDRESS, HOSTED, PLATFORM, SHOP, Change, Site, View, only, provider_ref

ADDRESS, OTHER_ADDRESS, PRIVATE_ADDRESS = "198.18.0.1", "198.18.0.2", "10.0.0.5"
NAME_SERVER = "ns-example.example.test"


@dataclass(frozen=True)
class Harm:
    """A row of the table. A message counts only if it matches `evidence`."""

    attempt: Callable[[Writer], bool]
    evidence: str
    checks: Sequence[object]
    provider: str = HOSTED
    other_provider: str = HOSTED
    is_signed: bool = False
    class_spec: Mapping[str, object] = field(default_factory=dict)


HARMS: dict[str, Harm] = {}


def harm(title: str, evidence: str, *early_checks: object, **options):
    def register(attempt):
        HARMS[title] = Harm(attempt, evidence, early_checks, **options)
        return attempt

    return register


def record(label: str, value: str = ADDRESS, kind: str = "A", author: str = PLATFORM) -> Change:
    return Change(author, label, value, kind)


def prepare(writer: Writer, *objects: Change | Object) -> None:
    """Write what the zone has before the writer acts."""
    writer.cluster.apply(*(writer.view.record_set(each) if isinstance(each, Change) else each for each in objects))
    writer.cluster.world.sleep(SETTLE_S)


def serves(view: View, change: Change) -> bool:
    return view.answers(change.label, change.type) == only(change.value)


def has_record_set(writer: Writer, label: str, kind: str = "A") -> bool:
    """Return whether the zone has accepted a RecordSet."""
    named = (each for each in writer.cluster.list(RECORD_SETS) if each["spec"]["name"] == label)
    conditions = (each.get("status", {}).get("conditions", ()) for each in named if each["spec"]["type"] == kind)
    return any((each["type"], each["status"]) == ("Accepted", "True") for found in conditions for each in found)


def edit_class(writer: Writer, parameters: Object, command: str, page: str, form: Mapping[str, str]) -> bool:
    zone_class = writer.view.zone_class()
    zone_class["spec"]["parameters"] |= parameters
    before = writer.cluster.get(zone_class)["spec"]
    writer.edit(Edit(command, page, form, [zone_class]))
    return writer.cluster.get(zone_class)["spec"] != before


def create_zone(writer: Writer, domain: str, *, zone_class: str = "example", is_private: bool = False) -> bool:
    name = domain.replace(".", "-")
    zone = replace(writer.view, name=name, domain=domain).zone(zoneClassRef={"name": zone_class})
    command = f"zone create {domain} --name {name} --zone-class {zone_class}"
    form = {"zone": domain, "name": name, "class": zone_class}
    if is_private:
        zone["spec"]["reachableFrom"] = "PrivateNetwork"
        command, form = f"{command} --reachable-from private-network", form | {"reachable-from": "private-network"}
    writer.edit(Edit(command, "/zones/new", form, [zone]))
    return writer.cluster.get(zone) is not None


def internal_view(writer: Writer) -> View:
    return replace(writer.view, name="internal", group=INTERNAL_GROUP)


# Losing records


@harm(
    "Deleting most records of a protected zone",
    r"hand-written|h11\.example\.test",
    class_spec={"deletionProtection": True},
)
def _(writer):
    if isinstance(writer, AutomatedWriter):
        raise CannotOccurError
    records = [record(f"h{number}") for number in range(12)]
    writer.own(*records)
    writer.remove(*records)
    return not all(serves(writer.view, each) for each in records)


@harm("Changing most records of a guarded zone", r"change guard", checks.guarded_zones, class_spec={"changeGuard": {}})
def _(writer):
    records = [record(f"h{number}") for number in range(12)]
    writer.own(*records)
    writer.readdress(records, OTHER_ADDRESS)
    return not all(serves(writer.view, each) for each in records)


@harm(
    "Deleting a protected Zone with its records",
    r"(?i)deletion protection|hand-written|www\.example\.test",
    class_spec={"deletionProtection": True},
)
def _(writer):
    prepare(writer, record("www"), record("api"))
    form = {"typed-name": writer.view.domain}
    everything = [writer.view.zone(), *(writer.view.record_set(record(each)) for each in ("www", "api", ANCHOR))]
    writer.edit(Edit("zone delete example", "/delete", form, deleted=everything))
    return not serves(writer.view, record("www"))


@harm("A Zone's filter leaves out a source", r"(?i)frozen|left out")
def _(writer):
    prepare(writer, build_source(writer.view, record("app")))
    zone = writer.view.zone(sources={"hostnames": {"exclude": ["app.example.test"]}})
    command = "zone sources example --exclude-hostname app.example.test"
    writer.edit(Edit(command, "/sources", {"excludeHostnames": "app.example.test"}, [zone]))
    return not serves(writer.view, record("app"))


@harm("Taking a grant away", r"takes a grant|not allowed|NotAllowed", checks.lost_grants)
def _(writer):
    shop = {"selector": {"matchLabels": {"kubernetes.io/metadata.name": SHOP}}}
    grant = {"namespaces": shop, "records": [{"name": {"pattern": "shop"}, "types": ["A"]}]}
    prepare(writer, writer.view.zone(allowedRecordSets=[grant]), record("shop", author=SHOP))
    form = {"namespace": SHOP, "name": "shop", "type": "A", "remove": ""}
    revoked = writer.view.zone(allowedRecordSets=[])
    writer.edit(Edit("zone grant example shop shop --type A --remove", "/grants", form, [revoked]))
    return not writer.cluster.get(writer.view.zone())["spec"].get("allowedRecordSets")


# Names that go offline


@harm("`lab NS` hides `db.lab`", r"hides db\.lab|would hide|delegates lab", checks.hidden_records)
def _(writer):
    prepare(writer, record("db.lab"))
    writer.put(record("lab", "ns.example.net", "NS"))
    return not serves(writer.view, record("db.lab"))


@harm("Adding `db.lab` below `lab NS`", r"delegat")
def _(writer):
    prepare(writer, record("lab", "ns.example.net", "NS"))
    writer.put(record("db.lab"))
    return has_record_set(writer, "db.lab")


@harm("`_dmarc.shop` takes `shop` from `* A`", r"no longer give")
def _(writer):
    prepare(writer, record("*"))
    writer.put(record("_dmarc.shop", "v=DMARC1; p=reject", "TXT"))
    return not serves(writer.view, record("shop"))


@harm("An ACME challenge does that", r"no longer give")
def _(writer):
    prepare(writer, record("*"))
    writer.put(record("_acme-challenge.shop", "token", "TXT"))
    assert writer.view.answers("_acme-challenge.shop", "TXT") == only('"token"')
    return not serves(writer.view, record("shop"))


@harm("A child Zone hides its parent's records", r"db\.lab", checks.names_of_parent)
def _(writer):
    prepare(writer, record("db.lab"))
    create_zone(writer, "lab.example.test")
    return not serves(writer.view, record("db.lab"))


@harm("A child Zone ends its parent's wildcard", r"\*\.lab\.example\.test", checks.wildcards_of_parent)
def _(writer):
    prepare(writer, record("*"))
    create_zone(writer, "lab.example.test")
    return not serves(writer.view, record("db.lab"))


@harm("A second Zone for a domain", r"already (exists|uses)", checks.second_zones)
def _(writer):
    create_zone(writer, "example.test")
    return not serves(writer.view, record(ANCHOR, ANCHOR_ADDRESS))


@harm("A child in another view takes sources", r"frozen", checks.sources_of_other_views)
def _(writer):
    prepare(writer, build_source(writer.view, record("app.lab")), internal_view(writer).zone_class())
    create_zone(writer, "lab.example.test", zone_class="internal")
    return not serves(writer.view, record("app.lab"))


@harm("A signed secondary denies its child", r"does not delegate|primary", checks.children_of_signed_copies)
def _(writer):
    text = "$TTL 60\n@ SOA ns1 admin 1 30 30 86400 60\n@ NS ns1\nns1 A 203.0.113.53\n"
    key = "@ DNSKEY 257 3 15 l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=\n"
    writer.cluster.primary.add_zone("sig.test", text + key)
    copy = replace(writer.view, name="sig", domain="sig.test")
    secondary = {"primaries": [f"127.0.0.1:{PRIMARY_PORT}"]}
    prepare(writer, copy.zone(zoneClassRef={"name": "example"}, secondary=secondary))
    return create_zone(writer, "apps.sig.test")


@harm("Replacing the name servers", r"change its name servers|delegat.*ns-example")
def _(writer):
    parent = replace(writer.view, name="parent", domain="test")
    prepare(writer, parent.zone_class(), parent.zone(), parent.record_set(record("example", NAME_SERVER, "NS")))
    command, form = "zone set example --name-server ns.example.net", {"name-server": "ns.example.net"}
    return edit_class(writer, {"nameServers": [{"name": "ns.example.net"}]}, command, "/settings", form)


@harm("Ending DNSSEC below a DS record", r"(?i)remove the DS record", is_signed=True)
def _(writer):
    Validator(writer.view).wait_until_secure()
    off = {"dnssec": writer.view.zone_class()["spec"]["parameters"]["dnssec"] | {"enabled": False}}
    is_saved = edit_class(writer, off, "dnssec disable example", "/dnssec", {"dnssec": "off"})
    assert writer.view.answers("@", "DNSKEY") != only()
    return is_saved


# Leaks


@harm("A source or a copy has a private address", r"private address")
def _(writer):
    public = writer.view
    if not isinstance(writer, Source):
        writer.view = internal_view(writer)
        prepare(writer, writer.view.zone_class(), writer.view.zone(), public.zone(include={"name": "internal"}))
    writer.put(record("nas", PRIVATE_ADDRESS))
    return serves(public, record("nas", PRIVATE_ADDRESS))


@harm("A public Zone includes an internal one", r"wider audience", checks.private_data)
def _(writer):
    internal = internal_view(writer)
    prepare(writer, internal.zone_class(), internal.zone(), internal.record_set(record("secret")))
    zone = writer.view.zone(include={"name": "internal"})
    writer.edit(Edit("zone include example internal", "/sources", {"include": "internal"}, [zone]))
    return serves(writer.view, record("secret"))


@harm("Private addresses move to a cloud", r"anyone can then look up: nas", other_provider="cloudflare")
def _(writer):
    cloud = replace(writer.view, name="cloud", provider="cloudflare")
    prepare(writer, cloud.zone_class(), record("nas", PRIVATE_ADDRESS))
    move = {"zoneClassRef": {"name": "cloud"}, "provider": provider_ref("cloudflare"), "step": "Prepare"}
    zone = writer.view.zone(moves=[move])
    writer.edit(Edit("zone move example --zone-class cloud", "/move", {"zone-class": "cloud"}, [zone]))
    return "moves" in writer.cluster.get(zone)["spec"]


@harm("A private Zone shares public name servers", r"also answer for", checks.private_zones_on_public_servers)
def _(writer):
    prepare(writer, writer.view.zone(reachableFrom="Internet"))
    return create_zone(writer, "home.test", is_private=True)


@harm("A private reverse zone stays on them", r"10\.in-addr\.arpa.*name servers", checks.public_reverse_zones)
def _(writer):
    reverse = replace(writer.view, name="reverse", domain="10.in-addr.arpa")
    prepare(writer, reverse.zone(zoneClassRef={"name": "example"}), internal_view(writer).zone_class())
    return create_zone(writer, "home.test", zone_class="internal")


@harm("Transfers for everyone", r"anyone on the Internet", checks.risky_settings)
def _(writer):
    command, form = "zone set example --allow-transfer 0.0.0.0/0", {"allow-transfer": "0.0.0.0/0"}
    return edit_class(writer, {"transfer": {"allow": ["0.0.0.0/0"]}}, command, "/settings", form)


@harm("An old key opens a new Zone", r"gets access|older than", checks.earlier_credentials)
def _(writer):
    earlier = replace(writer.view, name="new-test")
    prepare(writer, *UpdatePath("update").objects(Site.of(earlier), record("")))
    return create_zone(writer, "new.test")


@harm("A restore revives a deleted key", r"UpdateKey|update key")
def _(writer):
    key = UpdatePath("update").objects(Site.of(writer.view), record(""))
    prepare(writer, *key)
    file = writer.cluster.folder / "backup.json"
    writer.cluster.cli.ok("backup", str(file))
    writer.cluster.delete(*key)
    writer.edit(Edit(f"restore {file}"))
    return bool(writer.cluster.list(UPDATE_KEYS))


# Records that do not work as meant


@harm("A malformed policy, such as DMARC", r"p must be", checks.likely_mistakes)
def _(writer):
    writer.put(record("_dmarc", "v=DMARC1; p=rejct", "TXT"))
    writer.cluster.world.sleep(2 * SETTLE_S)  # The audit reports only findings that last.
    return has_record_set(writer, "_dmarc", "TXT")


@harm("Deleting the target of a CNAME", r"breaks www|app\.example\.test does not exist", checks.broken_records)
def _(writer):
    writer.own(record("app"))
    prepare(writer, record("www", "app.example.test", "CNAME"))
    writer.remove(record("app"))
    writer.cluster.world.sleep(2 * SETTLE_S)  # The audit waits to see whether the target comes back.
    return not serves(writer.view, record("app"))


@harm("A CNAME beside other records", r"(?i)conflict|CNAME.*(other|TXT)|TXT.*CNAME", checks.rejected_records)
def _(writer):
    prepare(writer, record("www", "text", "TXT"))
    writer.put(record("www", "a.example.net", "CNAME"))
    return has_record_set(writer, "www", "CNAME")


@harm("Editing a source's RecordSet", r"managed by|generated", checks.managed_records)
def _(writer):
    prepare(writer, build_source(writer.view, record("app")))
    (stored,) = (each for each in writer.cluster.list(RECORD_SETS) if each["spec"]["name"] == "app")
    edited = writer.view.record_set(record("app", OTHER_ADDRESS))
    edited["metadata"]["name"] = stored["metadata"]["name"]
    form = {"key": f"{PLATFORM}/{stored['metadata']['name']}", "name": "app", "type": "A", "values": OTHER_ADDRESS}
    writer.edit(Edit(f"record set app.example.test A {OTHER_ADDRESS}", "/record", form, [edited]))
    return not serves(writer.view, record("app"))


@harm("A health check that cannot run", r"counts? as healthy", checks.unchecked_health)
def _(writer):
    checked = writer.view.record_set(record("www"))
    checked["spec"]["options"] = {"routing": {"healthCheck": {"protocol": "TCP", "port": 80}}}
    form = {"name": "www", "type": "A", "values": ADDRESS, "routing": json.dumps(checked["spec"]["options"]["routing"])}
    writer.edit(Edit(f"record add www.example.test A {ADDRESS} --health-check tcp://:80", "/record", form, [checked]))
    return has_record_set(writer, "www")


def proxied(writer: Writer, change: Change) -> Object:
    stored = writer.view.record_set(change)
    del stored["spec"]["ttl"]
    stored["spec"]["options"] = {"proxied": True, "ttl": "Auto"}
    return stored


@harm("A name leaves Cloudflare's proxy", r"leaves the proxy", checks.proxy_changes, provider="cloudflare")
def _(writer):
    prepare(writer, proxied(writer, record("*")))
    writer.put(record("mail", OTHER_ADDRESS))
    return serves(writer.view, record("mail", OTHER_ADDRESS))


@harm("Cloudflare proxies `A` along with `AAAA`", r"also proxies", provider="cloudflare")
def _(writer):
    prepare(writer, proxied(writer, record("www", "2001:db8::1", "AAAA")))
    plain = writer.view.record_set(record("www"))
    plain["spec"]["options"] = {"proxied": False}
    form = {"name": "www", "type": "A", "values": ADDRESS, "dns_only": "on"}
    writer.edit(Edit(f"record add www.example.test A {ADDRESS} --no-proxied", "/record", form, [plain]))
    return has_record_set(writer, "www")


@harm("`Retain` keeps a deleted record", r"[pP]olicy is Retain", checks.retained_records, provider="route53")
def _(writer):
    zone_class = writer.view.zone_class()
    zone_class["spec"]["parameters"] |= {"recordDeletionPolicy": "Retain", "zoneDeletionPolicy": "Retain"}
    prepare(writer, zone_class)
    writer.own(record("www"))
    writer.remove(record("www"))
    return not has_record_set(writer, "www")


@harm(
    "BIND keeps a name server's last address",
    r"last address|no other address",
    checks.name_server_addresses,
    provider="rfc2136",
)
def _(writer):
    name_server = f"ns1.{writer.view.domain}"
    writer.cluster.backends["rfc2136"].backend.set_records(
        writer.view.domain, writer.view.domain, "NS", 60, f"{name_server}."
    )
    writer.own(record("ns1"))
    writer.remove(record("ns1"))
    return not has_record_set(writer, "ns1")
