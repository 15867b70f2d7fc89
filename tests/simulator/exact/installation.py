"""Draws the zones of a run, and the few names that its steps compete for."""

from dataclasses import dataclass, replace
from typing import Final

from tests.simulator.cluster import INTERNAL_GROUP, Features
from tests.simulator.exact.content import APEX
from tests.simulator.exact.model import ADDRESS_PREFIX, CHILD, HOSTED, Delegation, Model, Zone
from tests.simulator.exact.tenancy import ACME, HOST_TYPES, Grant
from tests.simulator.generated.dice import Dice
from tests.simulator.site import OTHER_TEAM, SHOP

CAPPED: Final = "capped"
TENANTS: Final = (SHOP, OTHER_TEAM, CAPPED, ACME)
DOMAIN: Final = "main.test"
ADDRESSES: Final = tuple(f"{ADDRESS_PREFIX}{number}" for number in range(1, 9))
"""They are few, so that names share them."""
SOURCE_NAMES: Final = ("web-1", "web-2")
SOURCE_KINDS: Final = ("ingress", "service", "gateway")
OUTSIDE_PROVIDERS: Final = ("route53", "cloudflare", "rfc2136", "webhook")
OWNER_ID: Final = "blue"
HAND_MADE, SECOND_OWNERS = "manual", "partner"
"""The names at which a zone in use has foreign records from the start."""
FOREIGN_CUT, FOREIGN_POOL = "office", "pool"
"""A contested zone also has someone else's delegation and, at Route 53, weighted name."""
WILDCARD, CANARY = "*.apps", "canary"
"""In a contested zone, grants list these names for some tenants."""

_ENABLED_SOURCES: Final = frozenset({*SOURCE_KINDS, "dnsendpoint"})
_HOST: Final = ("A", "AAAA", "CNAME", "TXT", "MX", "HTTPS")
_NEIGHBORHOODS: Final = {
    "hostname": {
        "www": _HOST,
        "_acme-challenge.www": ("TXT", "CNAME"),
        "_8443._https.www": ("HTTPS",),
        "x.www": ("A",),
    },
    "subtree": {"shop": ("A", "NS"), "api.shop": _HOST, "*.shop": ("A", "CNAME"), "_acme-challenge.shop": ("TXT",)},
    "deep": {"deep": ("NS", "TXT"), "y.deep": ("NS", "DNAME"), "x.y.deep": ("A", "TXT"), "w.x.y.deep": ("A",)},
    "top": {APEX: ("A", "MX", "TXT", "CAA"), "*": ("A", "TXT"), "api": _HOST, "_sip._tcp": ("SRV",)},
}
"""Names that affect each other, with their types."""
_ALL_TYPES: Final = (*_HOST, "NS", "DS", "DNAME", "SRV", "CAA")
_PATTERNS: Final = (r"[a-z]+", r"shop|.*\.shop", r".*\.(www|deep)", r".*")


@dataclass(frozen=True, slots=True)
class Installation:
    """`names` are those of the main zone, with their types. `options` are the other features that it uses."""

    model: Model
    features: Features
    names: dict[str, tuple[str, ...]]
    options: frozenset[str]
    source_names: tuple[str, ...] = SOURCE_NAMES

    @property
    def is_contested(self) -> bool:
        """Whether the sources of several namespaces compete for the hostnames of a zone in use."""
        return "contested" in self.options

    @property
    def is_in_use(self) -> bool:
        """Whether the main zone has the chart's settings, and is shared with other writers."""
        return "in use" in self.options

    def describe(self) -> str:
        zones = ", ".join(map(str, self.model.zones))
        return f"{DOMAIN} at {self.model.main.provider}: {', '.join(sorted(self.options))}; zones {zones}"


def draw_installation(dice: Dice) -> Installation:
    remote = dice.pick("provider", OUTSIDE_PROVIDERS)
    main = Zone("main", DOMAIN, HOSTED if dice.chance("hosted", 0.5) else remote)
    chances = {"view": 0.5, "reverse": 0.6, "child": 0.4, "keys": 0.4, "health": 0.4, "aliases": 0.5}
    chances |= {"signed": 0.8} if main.provider == HOSTED else {"ownership": 0.5}
    options = frozenset(name for name, chance in chances.items() if dice.chance(name, chance))
    model = Model(main, [Zone(name, f"{name}.test") for name in ("front", "edge") if "aliases" in options])
    if "ownership" in options:
        main.owner_id = OWNER_ID
    if "view" in options:
        model.view = Zone("internal", DOMAIN, group=INTERNAL_GROUP)
        model.view.tenancy.grants = [Grant(OTHER_TEAM, ((r".*", ("A",)),))]
    if "reverse" in options:
        model.reverse = Zone("reverse", "0.18.198.in-addr.arpa")
        model.reverse.tenancy.grants = [
            Grant(each, ((dice.pick(f"addresses of {each}", (".*", ".*[13579]")), ("PTR",)),))
            for each in (SHOP, OTHER_TEAM)
        ]
        # A Zone at another provider could be a private view if its domain has several.
        is_main_selected = main.provider == HOSTED or model.view is None
        model.forward = [main, *model.others] if is_main_selected else list(model.others)
    if "child" in options:
        model.delegation = draw_delegation(dice)
        main.tenancy.children.add(CHILD)
    if main.provider == HOSTED:
        main.tenancy.name_servers.add("ns-main")
    main.tenancy.replaces_in_one_step = main.provider != "webhook"
    main.tenancy.grants = draw_grants(dice)
    providers = () if main.provider == HOSTED else (main.provider,)
    features = Features(providers, _ENABLED_SOURCES, second_manager=True, gateway="keys" in options)
    return Installation(model, features, _draw_names(dice, main), options)


def zone_in_use(seed: int) -> Installation:
    """Return an installation with the chart's settings. Consecutive seeds take turns at the outside providers."""
    provider = OUTSIDE_PROVIDERS[seed % len(OUTSIDE_PROVIDERS)]
    main = Zone("main", DOMAIN, provider, owner_id=OWNER_ID)
    main.tenancy.replaces_in_one_step = provider != "webhook"
    main.tenancy.grants = [Grant(each, ((r"[a-z0-9.-]+", HOST_TYPES),), is_general=True) for each in TENANTS]
    main.tenancy.grants.append(Grant(CAPPED, ((r"www|notes", (*HOST_TYPES, "TXT")),)))
    names: dict[str, tuple[str, ...]] = dict.fromkeys(("www", "api", "shop", "blog"), HOST_TYPES)
    names |= {"notes": ("TXT",), HAND_MADE: ("A", "CNAME"), SECOND_OWNERS: ("A", "CNAME")}
    features = Features((provider,), _ENABLED_SOURCES, second_manager=True, conversion_apis=False)
    return Installation(Model(main, []), features, names, frozenset({"in use", "ownership"}))


def contested_zone(seed: int) -> Installation:
    """Return a zone in use with few hostnames, two of which a child zone can take."""
    base = zone_in_use(seed)
    main = base.model.main
    # An RFC 2136 server or a webhook that had both zones would not show which of them resolvers reach.
    main.child = Zone(CHILD, main.absolute(CHILD), "route53" if main.provider == "route53" else "cloudflare")
    main.child.tenancy.grants = [each for each in main.tenancy.grants if each.is_general]
    main.tenancy.grants += [
        Grant(SHOP, ((rf"[*][.]apps|{CANARY}", HOST_TYPES),)),
        Grant(CAPPED, ((f"{HAND_MADE}|{SECOND_OWNERS}|{CANARY}", HOST_TYPES),)),
    ]
    features = replace(base.features, providers=sorted({main.provider, main.child.provider}), second_manager=False)
    # Tenants write only sources here, as they must without admission. Each provider takes turns in both modes.
    features = replace(features, admission=seed // len(OUTSIDE_PROVIDERS) % 2 == 1)
    source_names = ("web", WILDCARD, f"web.{CHILD}", f"api.{CHILD}")
    return Installation(base.model, features, {}, base.options | {"contested"}, source_names)


def _draw_names(dice: Dice, main: Zone) -> dict[str, tuple[str, ...]]:
    chosen = {dice.pick(f"neighborhood {number}", _NEIGHBORHOODS) for number in range(3)}
    names = {name: types for each in sorted(chosen) for name, types in _NEIGHBORHOODS[each].items()}
    usable = {name: _usable_types(main.provider, types) for name, types in names.items()}
    return {name: types for name, types in usable.items() if types}


def _usable_types(provider: str, types: tuple[str, ...]) -> tuple[str, ...]:
    """Leave out the combinations for which a provider has rules of its own."""
    if provider == HOSTED:
        return types
    if "NS" in types:
        return ("NS",)
    if provider == "cloudflare" and "CNAME" in types:  # It allows a CNAME beside any type but A and AAAA.
        return ("A", "AAAA", "CNAME") if "A" in types else ("TXT",)
    return tuple(each for each in types if each != "HTTPS")


def draw_grants(dice: Dice) -> list[Grant]:
    grants = [
        Grant(ACME, ((r"_acme-challenge(\..*)?", ("TXT",)),)),
        Grant(CAPPED, ((r".*", ("A", "TXT", "MX")),), limit=dice.pick("limit", (1, 2, 3))),
    ]
    for tenant in (SHOP, OTHER_TEAM):
        rules: list[tuple[str, tuple[str, ...]]] = [(r"web-\d", ("A", "AAAA", "CNAME"))]
        for number in range(2):
            about = dice.about(tenant).about(number)
            types = tuple(each for each in _ALL_TYPES if each == "A" or about.chance(each, 0.75))
            rules.append((about.pick_weighted("pattern", dict.fromkeys(_PATTERNS, 1) | {r".*": 2}), types))
        grants.append(Grant(tenant, tuple(rules)))
    return grants


def draw_delegation(dice: Dice) -> Delegation:
    inner = (f"ns{dice.pick('name', (1, 2))}.{CHILD}.{DOMAIN}", dice.pick("address", ("192.0.2.53", "192.0.2.54")))
    outer = ("ns.example.net", None)
    return Delegation(dice.pick("TTL", (60, 70)), dice.pick("servers", ((inner,), (outer,), (inner, outer))))
