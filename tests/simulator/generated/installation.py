"""Draws the zones and records of a run, and builds their manifests."""

from dataclasses import dataclass, replace
from typing import Final

from controllers.api.endpoint_group import MANAGED_BY_LABEL
from controllers.api.group import RECORD_SETS
from tests.simulator.backends import BACKENDS, RFC2136_PORT
from tests.simulator.cluster import (
    ADDRESSES,
    DNS_PORT,
    INTERNAL_GROUP,
    NAME_SERVERS,
    PRIMARY_PORT,
    Cluster,
    Features,
    Object,
)
from tests.simulator.generated.dice import Dice
from tests.simulator.generated.model import Model, Place, Record, Switch, Zone
from tests.simulator.generated.reachability import CLOUDS, INTERNET, PRIVATE_NETWORK
from tests.simulator.paths import PATHS, SOURCES
from tests.simulator.site import (
    ANCHOR,
    FOREIGN,
    GRANTED_NAMES,
    HOSTED,
    OTHER_TEAM,
    PLATFORM,
    POINTER_GRANT,
    SHOP,
    TTL,
    Change,
    View,
)
from tests.simulator.world import LOOPBACK

PUBLIC: Final = Place(HOSTED, "")
INTERNAL: Final = Place(HOSTED, INTERNAL_GROUP)
CAPPED: Final = "capped"
"""A tenant whose grant allows one record set."""
LOGIN: Final = "login.apps"
"""The name of a record that the shop has in every shared zone."""
BULK_RECORDS: Final = 7
"""More than the change guard lets through at once, in any zone that is drawn."""
PROTECTED_BULK_RECORDS: Final = 10
"""Enough for deletion protection, which lets part of a smaller zone go."""
CHANGE_GUARD: Final = {"maxPercent": 20, "minRecords": 5}
OPEN: Final = "open"
"""The name whose wildcard has a challenge and a source below it."""
WILDCARD_NAME: Final = "nas.wild"
PUBLIC_SERVER_ADDRESSES: Final = ("203.0.113.51", "203.0.113.52")
"""What a class lists for name servers behind NAT. The servers' own addresses are private."""


@dataclass(frozen=True, slots=True)
class Installation:
    """What a run starts with. The zones in `later` are left for a step to create."""

    features: Features
    model: Model
    later: tuple[Zone, ...]
    dice: Dice

    def describe(self) -> list[str]:
        lines = []
        for zone in self.model.zones:
            features = ", ".join(sorted(zone.features | ({"created later"} if zone in self.later else set())))
            reach = f"reachableFrom {zone.reachable_from}, name server {' '.join(zone.server_addresses)}"
            lines.append(f"zone {zone.namespace}/{zone} for {zone.domain} at {zone.place}: {features}; {reach}")
        return lines


def draw_installation(dice: Dice) -> Installation:
    return _Drawing(dice).draw()


class _Drawing:
    def __init__(self, dice: Dice) -> None:
        self._dice = dice
        self._model = Model(PUBLIC)
        self._later: list[Zone] = []
        self._providers = {dice.pick("provider", BACKENDS)}
        if dice.chance("own server", 0.5):
            self._providers.add("rfc2136")
        self._sources = sorted({dice.pick(f"source {each}", (path.name for path in SOURCES)) for each in range(2)})

    def draw(self) -> Installation:
        dice = self._dice
        remote = Place(dice.pick("place", sorted(self._providers)))
        self._add_domain("one", PUBLIC)
        self._add_domain("two", remote if dice.chance("remote", 0.85) else PUBLIC)
        if dice.chance("third", 0.3):
            self._later.append(self._add_zone("three", "three.test", dice.pick("third", self._writable_places())))
        if dice.chance("secondary", 0.2):
            self._add_secondary()
        if dice.chance("reverse", 0.6):
            self._add_reverse()
        for zone in self._model.zones:
            self._draw_reachability(zone)
        self._model.expect_reachability()
        sources = frozenset({"service", "ingress"}).union(*(PATHS[each].features.sources for each in self._sources))
        # A gateway on standby polls its Lease often, and only the records of keys can show that it takes over.
        has_keys = any("keys" in each.features for each in self._model.zones)
        destination = dice.pick("destination of moves", sorted(BACKENDS.keys() - {"external"}))
        providers = sorted({*self._providers, destination})
        features = Features(providers, sources, second_manager=True, gateway=True, second_gateway=has_keys)
        return Installation(features, self._model, tuple(self._later), dice)

    def _draw_reachability(self, zone: Zone) -> None:
        dice = self._dice.about(zone).about("reachability")
        zone.server_addresses = tuple(addresses_of(INTERNAL if zone.included is not None else PUBLIC))
        if not can_declare_reachability(self._model, zone):
            return
        is_at_home = "home" in zone.features
        if not is_at_home and dice.chance("behind NAT", 0.3):
            zone.server_addresses = PUBLIC_SERVER_ADDRESSES
        weights: dict[str | None, float] = {None: 3, INTERNET: 3, PRIVATE_NETWORK: 1}
        if zone.parent is not None:
            weights = {None: 4, INTERNET: 0.1 if is_at_home else 1, PRIVATE_NETWORK: 2}
        if zone.place.provider in CLOUDS:
            del weights[PRIVATE_NETWORK]
        zone.reachable_from = dice.pick_weighted("field", weights)
        if zone.reachable_from == PRIVATE_NETWORK and breaks_chain_of_trust(zone):
            zone.reachable_from = None

    def _writable_places(self) -> list[Place]:
        return [PUBLIC, *(Place(each) for each in sorted(self._providers - {"external"}))]

    def _add_domain(self, name: str, place: Place) -> None:
        dice = self._dice.about(name)
        zone = self._add_zone(name, f"{name}.test", place)
        if place.provider == "external":
            return
        if dice.chance("view", 0.5):
            self._add_view(zone)
        if dice.chance("child", 0.55):
            self._add_child(zone)
        if place != PUBLIC and dice.chance("home", 0.7):
            self._add_home(zone)

    def _add_zone(self, key: str, domain: str, place: Place, owner: str = PLATFORM, parent: Zone | None = None) -> Zone:
        dice = self._dice.about(key)
        zone = Zone(key, domain, owner, place, parent=parent, features={place.provider})
        self._model.zones.append(zone)
        zone.add(Record(zone, ANCHOR, owner, "manifest", is_pinned=True))
        if place.provider == "external":
            return zone
        if owner == PLATFORM and dice.chance("tenants", 0.75):
            zone.features.add("tenants")
            zone.add(Record(zone, LOGIN, SHOP, "manifest", is_pinned=True))
            zone.add(Record(zone, "only", CAPPED, "manifest", is_pinned=True))
        for number in range(3):
            self._add_record(zone, f"name-{number}")
        if dice.chance("health", 0.3):
            zone.features.add("health")
            zone.add(Record(zone, "app", owner, "health", is_pinned=True))
        if dice.chance("guard", 0.2):
            zone.features.add("guard")
        elif dice.chance("protection", 0.25):
            zone.features.add("protection")
        if zone.features & {"guard", "protection"}:
            for number in range(BULK_RECORDS if "guard" in zone.features else PROTECTED_BULK_RECORDS):
                zone.add(Record(zone, f"bulk-{number}", owner, "bulk", is_pinned=True))
        if owner == PLATFORM and dice.chance("automatic", 0.3):
            # `WildcardMonitor` checks the names that these records would take from the wildcard.
            zone.features.add("wildcard")
            zone.add(Record(zone, f"*.{OPEN}", owner, "manifest", is_pinned=True))
            zone.add(Record(zone, f"_acme-challenge.shop.{OPEN}", owner, "manifest", "TXT"))
            zone.add(Record(zone, f"api.store.{OPEN}", owner, dice.pick("source", self._sources)))
        if place == PUBLIC:
            self._add_hosted_features(zone)
        else:
            zone.add(Record(zone, FOREIGN, owner, "foreign"))
            if dice.chance("ownership", 0.5):
                zone.features.add("ownership")
        return zone

    def _add_hosted_features(self, zone: Zone) -> None:
        dice = self._dice.about(zone)
        if can_be_signed(zone) and dice.chance("signed", 0.65):
            zone.features.add("signed")
        if dice.chance("alias", 0.35):
            zone.features.add("alias")
            zone.add(Record(zone, "alias", zone.namespace, "alias", follows=zone.records[ANCHOR, "A"]))

    def _add_record(self, zone: Zone, label: str) -> None:
        dice = self._dice.about(zone).about(label)
        author = (
            dice.pick("author", (zone.namespace, SHOP, OTHER_TEAM)) if "tenants" in zone.features else zone.namespace
        )
        writer = dice.pick_weighted("writer", {"manifest": 5, "source": 3, "key": 2})
        if writer != "manifest":
            zone.features.add(f"{writer}s")
        if writer == "source":
            writer = dice.pick("source", self._sources)
        zone.add(Record(zone, label, author, writer, "AAAA" if dice.chance("IPv6", 0.15) else "A"))

    def _add_view(self, public: Zone) -> None:
        dice = self._dice.about(public).about("view")
        view = Zone(f"{public}-internal", public.domain, PLATFORM, INTERNAL, included=public, features={HOSTED, "view"})
        self._model.zones.append(view)
        public.features.add("view")
        view.add(Record(view, "db.prod", PLATFORM, "manifest", is_pinned=True))
        view.add(Record(view, "vault", PLATFORM, "internal-ingress"))
        if dice.chance("dual stack", 0.5):
            view.add(Record(view, "both", PLATFORM, "manifest", is_pinned=True))
            public.add(Record(public, "both", PLATFORM, "manifest", "AAAA"))
        shared = public.records.get(("name-0", "A"))
        # A source for the name would be placed in both views, and an update would meet the other view's record.
        if shared is not None and shared.writer == "manifest":
            view.add(Record(view, shared.label, PLATFORM, "manifest"))
        if dice.chance("wildcard", 0.4):
            view.features.add("wildcard")
            wildcard = view.add(Record(view, "*.wild", PLATFORM, "manifest", is_pinned=True))
            masked = view.add(Record(view, WILDCARD_NAME, PLATFORM, "wildcard", follows=wildcard))
            below = view.add(Record(view, f"any.{WILDCARD_NAME}", PLATFORM, "wildcard", follows=wildcard))
            below.is_admitted = Switch(True, is_changing=True, can_flicker=True)
            challenge = public.add(Record(public, f"_acme-challenge.{WILDCARD_NAME}", PLATFORM, "manifest", "TXT"))
            masked.masked_by = below.masked_by = challenge
        if dice.chance("later", 0.15):
            self._later.append(view)

    def _add_child(self, parent: Zone) -> None:
        dice = self._dice.about(parent).about("child")
        place = dice.pick_weighted("place", dict.fromkeys(self._writable_places(), 1) | {PUBLIC: 3})
        # Only the namespace of a class may adopt zones, which the other providers need.
        is_tenants = "tenants" in parent.features and place == PUBLIC and dice.chance("owner", 0.4)
        child = self._add_zone(f"{parent}-lab", f"lab.{parent.domain}", place, SHOP if is_tenants else PLATFORM, parent)
        child.features.add("child")
        parent.features.add("parent")
        if dice.chance("later", 0.3):
            self._later.append(child)
            if not is_tenants and dice.chance("covers a name", 0.4):
                parent.add(Record(parent, "db.lab", PLATFORM, "manifest", is_pinned=True))

    def _add_home(self, parent: Zone) -> None:
        """Add a child on private name servers, which a step creates below a domain at another provider."""
        home = Zone(f"{parent}-home", f"home.{parent.domain}", PLATFORM, PUBLIC, parent=parent)
        home.features = {HOSTED, "child", "home", "sources"}
        if self._dice.about(home).chance("undelegated", 0.3):
            home.features.add("undelegated")
        home.add(Record(home, ANCHOR, PLATFORM, "manifest", is_pinned=True))
        home.add(Record(home, "nas", PLATFORM, "ingress"))
        parent.features.add("parent")
        self._model.zones.append(home)
        self._later.append(home)

    def _add_secondary(self) -> None:
        zone = Zone("copy", "copy.test", PLATFORM, PUBLIC, features={HOSTED, "secondary"})
        self._model.zones.append(zone)
        zone.add(Record(zone, "www", PLATFORM, "primary"))

    def _add_reverse(self) -> None:
        model = self._model
        model.reverse = Zone("reverse", "18.198.in-addr.arpa", PLATFORM, PUBLIC, features={HOSTED})
        model.zones.append(model.reverse)
        if self._dice.chance("named zones", 0.5):
            model.reverse.features.add("named")


def can_be_signed(zone: Zone) -> bool:
    """Return whether the zone is hosted, public, and has a parent that the manager can query."""
    has_queryable_parent = zone.parent is None or zone.parent.place.provider in (HOSTED, "rfc2136")
    is_forward_primary = zone.domain.endswith(".test") and not zone.features & {"secondary", "converted"}
    return zone.place == PUBLIC and has_queryable_parent and is_forward_primary


def can_declare_reachability(model: Model, zone: Zone) -> bool:
    """Return whether a run sets `spec.reachableFrom` of a zone. It leaves out views, reverse zones and copies."""
    is_copy = bool(zone.features & {"secondary", "converted"})
    return zone.included is None and zone is not model.reverse and not is_copy


def breaks_chain_of_trust(child: Zone) -> bool:
    """Return whether a zone stays out of its parent although one of them is signed, and so needs the delegation."""
    if child.parent is None or not child.stays_out_of(child.parent):
        return False
    return "signed" in child.features | child.parent.features


def can_have_pointers(model: Model, zone: Zone, *, is_named: bool) -> bool:
    """Return whether the reverse zone can select a zone, by its name or with `all`."""
    if zone.namespace != PLATFORM or zone is model.reverse or "secondary" in zone.features:
        return False
    if zone.included is None and (zone.place == PUBLIC or "was hosted" in zone.events):
        return True
    if zone.reachable_from == PRIVATE_NETWORK:  # The reverse zone may move to a cloud, which would then refuse it.
        return False
    return is_named and zone.place.group is None and len(model.views_of(zone)) == 1


# Manifests


@dataclass(frozen=True, slots=True)
class ZoneView(View):
    """A Zone whose user looks up a RecordSet before editing it, because commands choose their own object names."""

    def record_set(self, change: Change) -> Object:
        record_set = View.record_set(self, change)
        record_set["metadata"]["name"] = record_set["metadata"]["name"].replace("*", "any").replace("_", "")
        for each in self.cluster.list(RECORD_SETS):
            if self._is_declared_by(each, change):
                record_set["metadata"]["name"] = each["metadata"]["name"]
                record_set["spec"]["zoneRef"] = each["spec"]["zoneRef"]  # It is immutable, and has several forms.
                record_set["spec"]["provider"] = each["spec"]["provider"]
        return record_set

    def _is_declared_by(self, record_set: Object, change: Change) -> bool:
        metadata, spec = record_set["metadata"], record_set["spec"]
        is_managed = metadata.get("labels", {}).get(MANAGED_BY_LABEL, "").startswith("dns-api-")
        found = (metadata["namespace"], spec["zoneRef"]["name"], spec["name"], spec["type"])
        is_match = found == (change.author, self.name, change.label, change.type)
        return is_match and not is_managed and "deletionTimestamp" not in metadata


def view_of(cluster: Cluster, zone: Zone) -> ZoneView:
    place = zone.place
    return ZoneView(cluster, zone.name, zone.domain, place.provider, place.group or "", namespace=zone.namespace)


def zone_class(cluster: Cluster, zone: Zone, dice: Dice, name: str, place: Place) -> Object:
    """Return a class with which `zone` is served at `place`."""
    view = replace(view_of(cluster, zone), name=name, provider=place.provider, group=place.group or "")
    manifest = view.zone_class()
    spec = manifest["spec"]
    if "guard" in zone.features:
        spec["changeGuard"] = CHANGE_GUARD
    if "protection" in zone.features:
        spec["deletionProtection"] = True
    if place.provider == HOSTED:
        spec["parameters"]["nameServers"][0]["addresses"] = list(zone.server_addresses)
        spec["parameters"] |= _signing_parameters(zone, dice.about(zone))
    elif "ownership" in zone.features:
        spec["parameters"]["ownership"] = {"mode": "Snapshot", "ownerID": "simulated"}
    return manifest


def addresses_of(place: Place) -> list[str]:
    return [ADDRESSES[name] for name, group in NAME_SERVERS.items() if group == place.group]


def _signing_parameters(zone: Zone, dice: Dice) -> Object:
    """Return the times of a signed zone. Each TTL is sometimes the longest, so that no wait can replace another."""
    if not can_be_signed(zone):
        return {}
    if zone.parent is None:
        parents = [f"{LOOPBACK}:{PRIMARY_PORT}"]
    elif zone.parent.place == PUBLIC:
        parents = [f"{each}:{DNS_PORT}" for each in addresses_of(PUBLIC)]
    else:
        parents = [f"{LOOPBACK}:{RFC2136_PORT}"]
    dnssec = {
        "enabled": "signed" in zone.features,
        "nsec3": dice.chance("nsec3", 0.4),
        "propagationDelay": 0,
        "parentServers": parents,
        "parentCheckInterval": 5,
    }
    soa_ttl_s = dice.pick("SOA TTL", (10, 30, 90))
    return {"dnssec": dnssec, "soa": {"ttl": soa_ttl_s}, "negativeTTL": 10}


def asks_for_delegation_at_first(zone: Zone) -> bool:
    return zone.parent is not None and "undelegated" not in zone.features


def zone_manifest(cluster: Cluster, zone: Zone) -> Object:
    spec: Object = {}
    if "tenants" in zone.features:
        spec["allowedRecordSets"] = grants(SHOP, OTHER_TEAM, CAPPED)
    if zone.domain.endswith(".in-addr.arpa"):
        spec["allowedRecordSets"] = [POINTER_GRANT]
    if asks_for_delegation_at_first(zone):
        spec["delegation"] = {"ttl": TTL}
    if zone.reachable_from is not None:
        spec["reachableFrom"] = zone.reachable_from
    if zone.included is not None:
        spec["include"] = {"name": zone.included.name}
        spec["sources"] = {"select": [{"ingressClasses": ["internal"]}]}
    if "secondary" in zone.features:
        spec["secondary"] = {"primaries": [f"{LOOPBACK}:{PRIMARY_PORT}"]}
    return view_of(cluster, zone).zone(**spec)


def grants(*tenants: str) -> list[Object]:
    """Return grants for names of one label, and for the names below `apps`. Only the shop may have child zones."""
    entries = []
    for tenant in tenants:
        records = [
            {"name": {"pattern": GRANTED_NAMES}, "types": ["A", "AAAA"]},
            {"name": {"pattern": r".+\.apps"}, "types": ["A", "AAAA", "TXT"]},
            {"name": {"pattern": "lab" if tenant == SHOP else "apps"}, "types": ["NS"]},
        ]
        selector = {"matchLabels": {"kubernetes.io/metadata.name": tenant}}
        limit = {"maxRecordSets": 1} if tenant == CAPPED else {}
        entries.append({"namespaces": {"selector": selector}, "records": records, **limit})
    return entries
