"""What users have declared, and the exact content of each zone. It follows the guides, and imports nothing of the product."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass, field
from ipaddress import ip_address, ip_network
from typing import Final, Protocol

from tests.simulator.exact.content import (
    APEX,
    Content,
    Key,
    RRset,
    ancestors,
    cut_above,
    is_at_or_below,
    look_up,
    wildcard_below,
)
from tests.simulator.exact.tenancy import AUTOMATIC_TTL, OWNER, Claim, Spec, Tenancy

HOSTED: Final = "hosted"
ADDRESS_PREFIX: Final = "198.18.0."
"""The addresses that the reverse zone covers."""
CHILD: Final = "lab"
SHARED_ROUTE: Final = "shared route"
"""The kind of a source that is attached to the owner's Gateway."""
MAX_CHAIN: Final = 8
_HIDDEN_BY_ADDRESSES: Final = ("A", "AAAA", "HTTPS", "CNAME")


@dataclass(eq=False)
class Zone:
    """One Zone. `content` is the result of the last `Model.advance`.

    Attributes:
        at_provider: What the provider has in spite of the RecordSets, such as foreign records. None stands for no records.
        alias_addresses: The last addresses that each alias has found.
        passing_addresses: The addresses that each alias may have found between the edits of the current change.
        has_held_records: Whether a source's former records stay, because their replacement is refused.
        owner_id: The ID under which its records are tracked, if they are.
        child: A zone that can be split off. That must change no answer, so this zone's model keeps its names.
    """

    name: str
    domain: str
    provider: str = HOSTED
    group: str = ""
    tenancy: Tenancy = field(default_factory=Tenancy)
    default_ttl_s: int = 66
    excluded_network: str | None = None
    filtered_ttl_s: int | None = None
    source_ttl_s: int | None = None
    at_provider: dict[Key, RRset | None] = field(default_factory=dict)
    alias_addresses: dict[Key, frozenset[str]] = field(default_factory=dict)
    passing_addresses: dict[Key, set[frozenset[str]]] = field(default_factory=dict)
    content: Content = field(default_factory=dict)
    has_held_records: bool = False
    owner_id: str | None = None
    child: Zone | None = None

    def __str__(self) -> str:
        return self.name

    def absolute(self, name: str) -> str:
        return self.domain if name == APEX else f"{name}.{self.domain}"

    def relative(self, name: str) -> str:
        return APEX if name == self.domain else name.removesuffix(f".{self.domain}")


@dataclass(frozen=True, slots=True)
class Source:
    """An object that asks for a name in the main domain. `target` is an address or a hostname.

    Attributes:
        is_declared: Whether an annotation has the target, and not the load balancer.
        is_internal: Whether the internal view selects it.
        is_solver: Whether it has the label of cert-manager's HTTP-01 solver.
    """

    author: str
    kind: str
    name: str
    target: str
    ttl_s: int | None = None
    is_declared: bool = False
    is_internal: bool = False
    weight: int | None = None
    is_solver: bool = False
    is_proxied: bool = False

    @property
    def is_route(self) -> bool:
        return self.kind in ("gateway", SHARED_ROUTE)

    @property
    def type(self) -> str:
        if self.target[0].isalpha():
            return "CNAME"
        return "AAAA" if ":" in self.target else "A"


@dataclass(frozen=True, slots=True)
class Entry:
    """A DNSEndpoint that asks for one record in the main zone, of a type other than A, AAAA and CNAME."""

    author: str
    name: str
    type: str
    value: str
    ttl_s: int = 60


@dataclass(frozen=True, slots=True)
class Delegation:
    """The child zone of the main domain. `servers` has each name server with its address, if it is inside the child."""

    ttl_s: int
    servers: tuple[tuple[str, str | None], ...]


@dataclass(frozen=True, slots=True)
class Pointee:
    """A name that has an address."""

    name: str
    author: str
    choice: str
    ttl_s: int
    zone: str


class Observer(Protocol):
    """A source for what the product has chosen, where the documentation allows several results."""

    def is_accepted(self, zone: Zone, claim: Claim) -> bool: ...

    def has_copy(self, view: Zone, claim: Claim) -> bool: ...

    def stand_ins(self, zone: Zone) -> Collection[Key]: ...

    def pointer_of(self, reverse: Zone, name: str) -> str | None: ...

    def addresses_of(self, zone: Zone, name: str) -> frozenset[str]: ...


def _repeat_wildcards(content: Content, stand_ins: Collection[Key]) -> Content:
    """Give each stand-in the records of the nearest wildcard above it. WildcardMonitor checks which ones must exist."""
    repeated = {}
    for name, rdtype in stand_ins:
        wildcards = ((wildcard_below(each), rdtype) for each in ancestors(name.removeprefix("*.")))
        if (wildcard := next((each for each in wildcards if each in content), None)) is not None:
            repeated[name, rdtype] = content[wildcard]
    return repeated


@dataclass
class Model:
    """An installation.

    Attributes:
        others: Hosted zones of the owner, for aliases and their targets.
        forward: The zones that `reverse` selects.
        sources: By the name of their object.
        entries: By the name of their DNSEndpoint.
        first_sources: The object that has had each author's name the longest, and so wins if targets cannot be merged.
        healthy: The addresses, of both families, of the hostname that has health checks.
        pointees: The name that each address points to.
        candidates: The names that each address was allowed to point to after the last change.
        gateway_target: The target of every SHARED_ROUTE.
    """

    main: Zone
    others: list[Zone]
    view: Zone | None = None
    reverse: Zone | None = None
    forward: list[Zone] = field(default_factory=list)
    delegation: Delegation | None = None
    sources: dict[str, Source] = field(default_factory=dict)
    entries: dict[str, Entry] = field(default_factory=dict)
    first_sources: dict[tuple[str, str], str] = field(default_factory=dict)
    healthy: frozenset[str] = frozenset()
    pointees: dict[str, Pointee] = field(default_factory=dict)
    candidates: dict[str, list[Pointee]] = field(default_factory=dict)
    gateway_target: str = f"{ADDRESS_PREFIX}1"

    @property
    def zones(self) -> list[Zone]:
        return [each for each in (self.main, self.view, *self.others, self.reverse) if each is not None]

    def advance(self, observer: Observer) -> None:
        """Compute the content of all zones from the declarations and the previous content."""
        old_keys = set(self.main.content)
        for zone in self.zones:
            if zone in (self.main, self.view):
                self._generate_claims(zone)
            zone.tenancy.admit(lambda claim, zone=zone: observer.is_accepted(zone, claim))  # type: ignore[misc]
            zone.content = self._content_of(zone.tenancy.published)
        if self.view is not None:
            self.view.content |= self._content_of(list(self._copies(self.view, observer)))
        for zone in (each for each in (self.main, self.view) if each is not None):
            zone.content = self._delegation_in(zone) | zone.content
            zone.content = _repeat_wildcards(zone.content, observer.stand_ins(zone)) | zone.content
        for zone in self.others:
            self._resolve_aliases(zone, observer, old_keys)
        if self.reverse is not None:
            self._add_pointers(self.reverse, observer)
        self.main.content |= {key: each.records for key, each in self.main.tenancy.unmanaged.items()}
        for key, records in self.main.at_provider.items():
            self.main.content.pop(key, None)
            if records is not None:
                self.main.content[key] = records

    def _content_of(self, claims: list[Claim]) -> Content:
        content = {}
        for claim in claims:
            spec = claim.published
            assert spec is not None
            values = spec.values - {spec.drained}
            if spec.is_checked:
                values = frozenset(each for each in self.healthy if (":" in each) == (claim.type == "AAAA"))
                if not values:
                    continue
            if spec.alias is None:
                content[claim.key] = RRset(AUTOMATIC_TTL if spec.is_proxied else spec.ttl_s, values)
        return content

    # Sources (docs/reference/sources.md)

    def _sources_by_precedence(self) -> list[Source]:
        """A source stays the first of its name until it leaves. The oldest of the others follows it."""
        remaining = {(each.author, each.name, name) for name, each in self.sources.items()}
        self.first_sources = {key: name for key, name in self.first_sources.items() if (*key, name) in remaining}
        for name, each in self.sources.items():
            self.first_sources.setdefault((each.author, each.name), name)
        names = sorted(self.sources, key=lambda name: name not in self.first_sources.values())
        return [self.sources[name] for name in names]

    def _generate_claims(self, zone: Zone) -> None:
        wanted: dict[tuple[str, str, str], Spec] = {}
        selected = [each for each in self._sources_by_precedence() if each.is_internal == (zone is self.view)]
        for author, name in dict.fromkeys((each.author, each.name) for each in selected):
            sharing = [each for each in selected if (each.author, each.name) == (author, name)]
            used = _choose_sources(zone, sharing)
            wanted |= {(author, name, rdtype): spec for rdtype, spec in _merge(zone, used).items()}
        frozen = self._add_entries(wanted) if zone is self.main else set()
        wanted = {key: spec for key, spec in wanted.items() if key[:2] not in frozen}
        claims = zone.tenancy.claims
        requested = [Claim(*key, spec) for key, spec in wanted.items()]
        zone.has_held_records = False
        for claim in [each for each in claims if each.writer == "source"]:
            if (claim.author, claim.name) in frozen:
                continue
            if spec := wanted.pop((claim.author, *claim.key), None):
                claim.spec = spec
            elif _awaits_evicted_replacement(zone.tenancy, claim, requested):
                zone.has_held_records = True
            else:
                zone.tenancy.remove(claim)
        for (author, name, rdtype), spec in wanted.items():
            # One edit of the Zone can select the sources of two namespaces. Either RecordSet can then be created first.
            is_contested = any(other != author and other_name == name for other, other_name, _ in wanted)
            claims.append(Claim(author, name, rdtype, spec, writer="source", may_have_lost_turn=is_contested))

    def _add_entries(self, wanted: dict[tuple[str, str, str], Spec]) -> set[tuple[str, str]]:
        """Add the granted entries to `wanted`, and return each author and name whose records are frozen.

        A new entry without a grant is left out, and affects no other record. But suppose that an existing record has
        lost its grant. While the sources of its namespace request any refused type at the name, all their records
        there are frozen, even one that they no longer request.
        """
        tenancy = self.main.tenancy
        requested = set(wanted)
        for entry in self.entries.values():
            key = entry.author, entry.name, entry.type
            requested.add(key)
            if tenancy.is_granted(*key):
                wanted[key] = Spec(frozenset({entry.value}), entry.ttl_s)
        refused = {key[:2] for key in requested if not tenancy.is_granted(*key)}
        revoked = {(each.author, each.name) for each in tenancy.claims if _is_revoked_source_record(tenancy, each)}
        return refused & revoked

    # Views (docs/reference/derived-records.md)

    def _copies(self, view: Zone, observer: Observer) -> Iterator[Claim]:
        own = view.tenancy.published
        for claim in self.main.tenancy.published:
            if any(_hides(each, claim) for each in own) or view.tenancy.is_evicted(claim):
                continue
            may_conflict = claim.author != OWNER and any(each.hostnames & claim.hostnames for each in own)
            # No copy is made that an override would have to replace, even if that is in conflict with something else.
            may_conflict = may_conflict or any(_hides(each, claim) for each in view.tenancy.claims)
            may_conflict = may_conflict or self._is_below_delegation_of_another(claim)
            if not may_conflict or observer.has_copy(view, claim):
                yield claim

    def _is_below_delegation_of_another(self, claim: Claim) -> bool:
        """Return whether a delegation hides the record. A view refuses a new copy of it, which changes no answer."""
        cuts = (each for each in self.main.tenancy.published if each.type == "NS" and each.author != claim.author)
        return any(is_at_or_below(claim.name, each.name) for each in cuts)

    # Delegations (docs/reference/derived-records.md)

    def _delegation_in(self, parent: Zone) -> Content:
        if self.delegation is None:
            return {}
        ttl_s = max(self.delegation.ttl_s, parent.tenancy.minimum_ttl_s)
        content = {(CHILD, "NS"): RRset(ttl_s, frozenset(f"{name}." for name, _ in self.delegation.servers))}
        for name, address in self.delegation.servers:
            if address is not None:
                content[parent.relative(name), "A"] = RRset(ttl_s, frozenset({address}))
        return content

    # Aliases (docs/reference/provider-behavior.md)

    def _resolve_aliases(self, zone: Zone, observer: Observer, old_keys: set[Key]) -> None:
        """Give the aliases their addresses. `old_keys` are the record sets of the main zone before the change."""
        aliases = {each.key: each.published for each in zone.tenancy.published if each.published and each.spec.alias}
        zone.alias_addresses = {key: found for key, found in zone.alias_addresses.items() if key in aliases}
        for key, spec in aliases.items():
            assert spec.alias is not None
            if addresses := self.resolve(spec.alias):
                zone.alias_addresses[key] = addresses
            else:
                # An alias keeps its last addresses. If a deletion makes room for a waiting RecordSet, those can be the
                # addresses that the target had between the deletion and the admission.
                remaining = {each: records for each, records in self.main.content.items() if each in old_keys}
                between = self.resolve(spec.alias, main_content=remaining)
                candidates = {between, *zone.passing_addresses.get(key, ())} - {frozenset()}
                if candidates and (served := observer.addresses_of(zone, key[0])) in candidates:
                    zone.alias_addresses[key] = served
            if key in zone.alias_addresses:
                zone.content[key] = RRset(spec.ttl_s, zone.alias_addresses[key])
        zone.passing_addresses.clear()

    def resolve(self, name: str, main_content: Content | None = None) -> frozenset[str]:
        """Return the IPv4 addresses to which the public hosted zones lead, or would lead with `main_content`."""
        hosted = [each for each in (self.main, *self.others) if each.provider == HOSTED]
        for _ in range(MAX_CHAIN):
            zone = next((each for each in hosted if is_at_or_below(name, each.domain)), None)
            if zone is None:
                break
            content = main_content if zone is self.main and main_content is not None else zone.content
            reply = look_up(content, zone.relative(name), "A")
            if reply.records is None or reply.kind == "referral":
                break
            if reply.kind == "A":
                return reply.records.values
            name = min(reply.records.values).removesuffix(".")
        return frozenset()

    # PTR records (docs/reference/derived-records.md)

    def _add_pointers(self, reverse: Zone, observer: Observer) -> None:
        previous, self.pointees = self.pointees, {}
        earlier, self.candidates = self.candidates, {}
        for address, names in self._names_by_address().items():
            label = address.removeprefix(ADDRESS_PREFIX)
            granted = self.candidates[address] = [
                each for each in names if self._may_point(reverse, each.author, label)
            ]
            if not granted or (label, "PTR") in reverse.content:
                continue
            allowed = _allowed_pointees(granted, previous.get(address))
            allowed += _pointees_in_any_order(granted, earlier.get(address, []), previous.get(address))
            observed = observer.pointer_of(reverse, label)
            chosen = next((each for each in allowed if (each and each.name) == observed), allowed[0])
            if chosen is not None:
                self.pointees[address] = chosen
                reverse.content[label, "PTR"] = RRset(chosen.ttl_s, frozenset({chosen.name}))

    def forward_addresses(self) -> set[tuple[Claim, str]]:
        """Return each published address of the forward zones with its RecordSet, even if a delegation hides it."""
        claims = (each for zone in self.forward for each in zone.tenancy.published if each.type == "A")
        return {(each, address) for each in claims if each.published for address in each.published.values}

    def pointer_requests(self) -> set[tuple[str, str]]:
        """Return each name and address for which a PTR record is both wanted and granted."""
        if self.reverse is None:
            return set()
        return {
            (each.name, address)
            for address, names in self._names_by_address().items()
            for each in names
            if each.choice != "never"
            and self._may_point(self.reverse, each.author, address.removeprefix(ADDRESS_PREFIX))
        }

    def _may_point(self, reverse: Zone, author: str, label: str) -> bool:
        if author in self.main.tenancy.unlabeled:
            return False
        return author == OWNER or any(
            each.author == author and each.covers(label, "PTR") for each in reverse.tenancy.grants
        )

    def _names_by_address(self) -> dict[str, list[Pointee]]:
        found: dict[str, list[Pointee]] = {}
        for zone in self.forward:
            for claim in zone.tenancy.published:
                spec = claim.published
                assert spec is not None
                if claim.type != "A" or claim.name.startswith("*") or cut_above(zone.content, claim.name):
                    continue
                name = Pointee(f"{zone.absolute(claim.name)}.", claim.author, claim.spec.pointer, spec.ttl_s, zone.name)
                for address in (each for each in spec.values if each.startswith(ADDRESS_PREFIX)):
                    found.setdefault(address, []).append(name)
        return found


def _choose_sources(zone: Zone, sources: list[Source]) -> list[Source]:
    """Return the published sources of one namespace and name, in which other kinds come before routes."""
    admitted = [each for each in sources if not _is_excluded(zone, each)]
    active = [each for each in admitted if not each.is_solver] or admitted
    routes = _prefer_declared([each for each in active if each.is_route])
    others = _prefer_declared([each for each in active if not each.is_route])
    sharing, later = (others, routes) if others else (routes, [])
    targets = {each.target for each in sharing if each.type != "CNAME"}
    if sharing and sharing[0].type == "CNAME":
        targets = {sharing[0].target}
    return [each for each in (*sharing, *later) if each.target in targets]


def _prefer_declared(sources: list[Source]) -> list[Source]:
    return [each for each in sources if each.is_declared] or sources


def _merge(zone: Zone, used: list[Source]) -> dict[str, Spec]:
    """Return the record sets for the published sources of one namespace and name, by type."""
    is_proxied = zone.provider == "cloudflare" and any(each.is_proxied for each in used)
    ttl_s = min((each.ttl_s for each in used if each.ttl_s), default=zone.source_ttl_s or zone.default_ttl_s)
    specs = {}
    for rdtype in sorted({each.type for each in used}):
        suffix = "." if rdtype == "CNAME" else ""
        values = frozenset(each.target + suffix for each in used if each.type == rdtype)
        specs[rdtype] = Spec(values, ttl_s, is_proxied=is_proxied)
    return specs


def _awaits_evicted_replacement(tenancy: Tenancy, old: Claim, requested: list[Claim]) -> bool:
    """Return whether a source's records stay, because the zone refuses the type to which it has changed."""
    if old.published is None or not tenancy.is_allowed(old):
        return False
    at_name = [each for each in requested if (each.author, each.name) == (old.author, old.name)]
    replacements = [each for each in at_name if "CNAME" in (each.type, old.type)]
    return bool(replacements) and all(map(tenancy.is_evicted, replacements))


def _is_revoked_source_record(tenancy: Tenancy, claim: Claim) -> bool:
    """Return whether a RecordSet was generated for a source, and has lost its grant since."""
    if claim.writer != "source" or tenancy.is_granted(claim.author, *claim.key):
        return False
    # The model also has claims for targets that were never granted, but an entry gets a claim only with a grant.
    is_from_entry = claim.type not in ("A", "AAAA", "CNAME")
    return is_from_entry or claim.published is not None


def _is_excluded(zone: Zone, source: Source) -> bool:
    if zone.filtered_ttl_s is not None and source.ttl_s == zone.filtered_ttl_s:
        return True
    if zone.excluded_network is None or source.type != "A":
        return False
    return ip_address(source.target) in ip_network(zone.excluded_network)


def _hides(own: Claim, included: Claim) -> bool:
    if own.name != included.name:
        return False
    if own.type in ("A", "AAAA"):
        return included.type in _HIDDEN_BY_ADDRESSES
    return own.type == "CNAME" or included.type in (own.type, "CNAME")


def _allowed_pointees(names: list[Pointee], previous: Pointee | None) -> list[Pointee | None]:
    """Return the names to which an address may point. None stands for no PTR record."""
    wanted = {(each.zone, each.author) for each in names if each.choice != "never"}
    if previous is not None and (previous.zone, previous.author) in wanted:
        names = [each for each in names if each.zone == previous.zone]
    authors = {each.author for each in names}
    if any(each.author == OWNER and each.choice == "prefer" for each in names):
        authors = {OWNER}
    elif previous is not None and previous.author in authors:
        authors = {previous.author}
    elif OWNER in authors:
        authors = {OWNER}
    allowed: list[Pointee | None] = []
    for author in sorted(authors):
        usable = [each for each in names if each.author == author and each.choice != "never"]
        best = [each for each in usable if each.choice == "prefer"] or usable
        # A name that passes to another tenant is deleted first, so the name has no claim to the PTR record afterwards.
        is_same_tenant = previous is not None and previous.author == author
        kept = [each for each in best if previous is not None and is_same_tenant and each.name == previous.name]
        allowed += kept or best or [None]
    if allowed == [None] and authors != {OWNER}:  # A tenant that wants no record need not keep the address.
        allowed += [each for each in names if each.choice != "never"]
    return allowed


def _pointees_in_any_order(
    names: list[Pointee], earlier: list[Pointee], previous: Pointee | None
) -> Iterator[Pointee | None]:
    """Yield the results if one change, such as a rollback, has given an address to several names. Any can be first."""
    known = {(each.zone, each.name) for each in earlier}
    arrived = [each for each in names if (each.zone, each.name) not in known]
    if len(arrived) < 2:
        return
    for first in arrived:
        present = [each for each in names if each is first or each not in arrived]
        for holder in _allowed_pointees(present, previous):
            yield from _allowed_pointees(names, holder)
