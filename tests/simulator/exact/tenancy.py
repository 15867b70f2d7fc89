"""Decides which RecordSets of a zone are published, as docs/concepts/multi-tenancy.md describes it."""

import re
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Final

from tests.simulator.exact.content import APEX, Key, RRset, ancestors, is_at_or_below, wildcard_below

OWNER: Final = "platform"
"""The namespace of the Zones."""
ACME: Final = "acme"
"""The namespace of a central ACME client."""
CHALLENGE: Final = "_acme-challenge."
HOST_TYPES: Final = ("A", "AAAA", "CNAME")
AUTOMATIC_TTL: Final = 1
"""The TTL that Cloudflare lists for a proxied record."""

type Verdict = bool | None
"""Whether a RecordSet must be published. None means that the documentation allows both."""


@dataclass(frozen=True, slots=True)
class Spec:
    """The mutable part of a RecordSet.

    Attributes:
        pointer: The choice for its PTR records: `auto`, `prefer` or `never`.
        alias: The full name whose addresses it has.
        drained: The value that has the weight 0, or an empty string for equal weights. With None, it has no weights.
        inherits_proxy: It is proxied although its manifest does not say so.
    """

    values: frozenset[str]
    ttl_s: int
    is_disabled: bool = False
    pointer: str = "auto"
    alias: str | None = None
    is_checked: bool = False
    drained: str | None = None
    is_proxied: bool = False
    inherits_proxy: bool = False

    def __str__(self) -> str:
        marks = {
            "disabled": self.is_disabled,
            "checked": self.is_checked,
            "proxied": self.is_proxied,
            f"ptr={self.pointer}": self.pointer != "auto",
        }
        marks |= {f"alias={self.alias}": bool(self.alias), f"drained={self.drained}": bool(self.drained)}
        shortened = [each[:50] for each in sorted(self.values)]
        return " ".join([str(self.ttl_s), str(shortened), *(mark for mark, is_set in marks.items() if is_set)])


@dataclass(eq=False)
class Claim:
    """A RecordSet. `writer` is `manifest`, `source` or `key`, and `published` is the spec that the zone has accepted.

    Attributes:
        is_refused: Whether unmanaged records keep it from being published.
        may_have_lost_turn: Whether they ever have, whether it has been created again in another zone, or whether its
            eviction may have been lifted before its records were gone.
            It is also set if the same change has created another namespace's RecordSet at the name.
    """

    author: str
    name: str
    type: str
    spec: Spec
    writer: str = "manifest"
    object_name: str = ""
    published: Spec | None = None
    is_refused: bool = False
    may_have_lost_turn: bool = False

    def __str__(self) -> str:
        return f"{self.name} {self.type} of {self.author} {self.object_name or self.writer}"

    @property
    def key(self) -> Key:
        return self.name, self.type

    @property
    def hostnames(self) -> set[str]:
        """The hostnames that it shares with other record sets."""
        if self.name.startswith(CHALLENGE):
            hostname = self.name.removeprefix(CHALLENGE)
            return set() if self.author in (ACME, OWNER) else {hostname, f"*.{hostname}"}
        if self.type == "HTTPS":
            return {re.sub(r"^_\d+\._https\.", "", self.name)}
        return {self.name} if self.type in HOST_TYPES else set()


@dataclass(frozen=True, slots=True)
class Grant:
    """`rules` are pairs of a pattern and types. One that `is_general` is a part of `from: All`, and allows no adoption."""

    author: str
    rules: tuple[tuple[str, tuple[str, ...]], ...]
    limit: int | None = None
    is_general: bool = False

    def covers(self, name: str, rdtype: str) -> bool:
        return any(re.fullmatch(pattern, name) and rdtype in types for pattern, types in self.rules)


@dataclass(frozen=True, slots=True)
class Eviction:
    author: str
    name: str | None = None
    type: str | None = None

    def applies_to(self, claim: Claim) -> bool:
        if claim.author != self.author:
            return False
        if self.type is not None:
            return claim.type == self.type and self.name in (None, claim.name)
        return self.name in (None, claim.name, *claim.hostnames)


@dataclass(frozen=True, slots=True)
class Unmanaged:
    """Records at a provider that none of our RecordSets has published. They are foreign, unless they have a `tenant`.

    Attributes:
        tenant: The namespace of an orphan, which our snapshot lists.
    """

    records: RRset
    tenant: str | None = None


@dataclass
class Tenancy:
    """The RecordSets of one zone, oldest first, and its policy.

    Attributes:
        unlabeled: The namespaces that have lost the label by which their grants select them.
        name_servers: The names of the zone's own name servers.
        children: The names of the owner's child Zones.
        leaving: The RecordSets whose records are being removed.
    """

    claims: list[Claim] = field(default_factory=list)
    grants: list[Grant] = field(default_factory=list)
    evictions: list[Eviction] = field(default_factory=list)
    unlabeled: set[str] = field(default_factory=set)
    name_servers: set[str] = field(default_factory=set)
    children: set[str] = field(default_factory=set)
    minimum_ttl_s: int = 0
    is_frozen: bool = False
    replaces_in_one_step: bool = True
    leaving: list[Claim] = field(default_factory=list)
    unmanaged: dict[Key, Unmanaged] = field(default_factory=dict)

    @property
    def published(self) -> list[Claim]:
        return [each for each in self.claims if each.published is not None]

    @property
    def orphans(self) -> list[Key]:
        return [key for key, each in self.unmanaged.items() if each.tenant is not None]

    def remove(self, claim: Claim) -> None:
        self.claims.remove(claim)
        if claim.published is not None:
            self.leaving.append(claim)

    def admit(self, is_accepted: Callable[[Claim], bool]) -> None:
        """Update what is published. `is_accepted` decides where the documentation does not."""
        for claim in self.published:
            if self.is_evicted(claim) or claim.spec.is_disabled:
                claim.published = None
                self.leaving.append(claim)
            elif self.is_allowed(claim):
                self._publish(claim)
        # A namespace keeps a hostname while its records go, so its replacement comes before those of others.
        self._admit_waiting([each for each in self.claims if not self._is_newcomer(each)], is_accepted)
        heirs = [each for each in self.claims if self.is_equal_request(each, self.leaving)]
        self._admit_waiting(heirs, is_accepted)
        self._admit_waiting(self.claims, is_accepted)
        # Where a replacement takes two steps, the same order holds once the records have gone.
        self.leaving = [each for each in self.leaving if self.is_allowed(each)]
        holders = [each for each in self.claims if not self._is_newcomer(each)]
        self.leaving.clear()
        self._admit_waiting([each for each in heirs if each in holders], is_accepted)
        self._admit_waiting(holders, is_accepted)
        self._admit_waiting(heirs, is_accepted)
        self._admit_waiting(self.claims, is_accepted)

    def is_equal_request(self, claim: Claim, held: list[Claim]) -> bool:
        """Return whether the sources of a claim's namespace ask for exactly the answer that `held` gives its name."""
        own = (each for each in self.claims if (each.author, each.name) == (claim.author, claim.name))
        requested = {each.type: each.spec.values for each in own}
        answer = {each.type: each.spec.values for each in held if each.name == claim.name}
        return claim.writer == "source" and self.is_allowed(claim) and requested == answer

    def _admit_waiting(self, claims: list[Claim], is_accepted: Callable[[Claim], bool]) -> None:
        waiting = [each for each in claims if each.published is None]
        # A request that has given way after a refusal may have lost its turn, so the age does not decide at its name.
        unordered = {each.name for each in waiting if each.may_have_lost_turn}
        waiting.sort(key=lambda each: each.name in unordered and not is_accepted(each))
        for claim in waiting:
            claim.is_refused = self._is_refused(claim)
            claim.may_have_lost_turn |= claim.is_refused
            verdict = not claim.is_refused and self.verdict(claim)
            if verdict and self._conflicts_with_own_refused_request(claim):
                verdict = None
            if verdict or (verdict is None and is_accepted(claim)):
                self._publish(claim)
                for key in self.unmanaged_in_the_way(claim.key):
                    del self.unmanaged[key]

    def unmanaged_in_the_way(self, key: Key) -> list[Key]:
        """Return the unmanaged record sets that cannot exist beside a new one."""
        name, rdtype = key
        at_name = [each for each in self.unmanaged if each[0] == name]
        return [each for each in at_name if each == key or "CNAME" in (rdtype, each[1])]

    def _is_refused(self, claim: Claim) -> bool:
        """Return whether unmanaged records stop a RecordSet, which then reserves nothing (docs/reference/ownership.md)."""
        for key in self.unmanaged_in_the_way(claim.key):
            tenant = self.unmanaged[key].tenant
            is_adopted = tenant is not None and key == claim.key and claim.author == OWNER
            if tenant != claim.author and not is_adopted:
                return True
        holders = {self.unmanaged[key].tenant for key in self.orphans if key[0] == claim.name and key[1] in HOST_TYPES}
        is_others_hostname = claim.type in HOST_TYPES and bool(holders) and claim.author not in holders
        return (is_others_hostname or self._is_held_by_someone_else(claim)) and claim.author != OWNER

    def _is_held_by_someone_else(self, claim: Claim) -> bool:
        live = (each for each in (*self.published, *self.leaving) if each.type in HOST_TYPES)
        if any((each.author, each.name) == (claim.author, claim.name) for each in live):
            return False
        if self.replaces_in_one_step and self.is_equal_request(claim, self.leaving):
            return False
        deciding = {(claim.name, each) for each in HOST_TYPES}
        if not self.may_adopt(claim):
            deciding |= {(each, "NS") for each in (claim.name, *ancestors(claim.name))}
        elif claim.type not in HOST_TYPES:
            return False  # A grant that lists the name allows other types beside foreign addresses.
        return any(key in deciding and each.tenant is None for key, each in self.unmanaged.items())

    def _conflicts_with_own_refused_request(self, claim: Claim) -> bool:
        """A refused request gives way only to another namespace."""
        own = (
            each for each in self.claims if each.is_refused and (each.author, each.name) == (claim.author, claim.name)
        )
        return any("CNAME" in (claim.type, each.type) for each in own)

    def may_adopt(self, claim: Claim) -> bool:
        grants = self._grants_for(claim.author, *claim.key)
        return claim.author == OWNER or any(not each.is_general for each in grants)

    def _is_newcomer(self, claim: Claim) -> bool:
        for hostname in claim.hostnames:
            holders = {each.author for each in (*self.published, *self.leaving) if hostname in each.hostnames}
            if holders and claim.author not in holders:
                return True
        return False

    @property
    def _occupants(self) -> list[Claim]:
        """The RecordSets whose names are not free yet."""
        return self.published if self.replaces_in_one_step else [*self.published, *self.leaving]

    def _replace_other_family(self, claim: Claim) -> None:
        """New addresses replace an orphan of their tenant that has the other family, unless a RecordSet asks for it."""
        key = claim.name, {"A": "AAAA", "AAAA": "A"}.get(claim.type, "")
        if key not in self.unmanaged or self.unmanaged[key].tenant != claim.author:
            return
        before = claim.published or (self.unmanaged[claim.key].records if claim.key in self.unmanaged else None)
        keeps_targets = before is not None and before.values <= claim.spec.values
        if not keeps_targets and not any(each.key == key for each in self.claims if each.author == claim.author):
            del self.unmanaged[key]

    def _publish(self, claim: Claim) -> None:
        self._replace_other_family(claim)
        claim.published = replace(claim.spec, ttl_s=max(claim.spec.ttl_s, self.minimum_ttl_s))

    def is_evicted(self, claim: Claim) -> bool:
        return any(each.applies_to(claim) for each in self.evictions)

    def is_allowed(self, claim: Claim) -> bool:
        if self.is_frozen or self.is_evicted(claim):
            return False
        return self.is_granted(claim.author, *claim.key)

    def is_granted(self, author: str, name: str, rdtype: str) -> bool:
        return author == OWNER or bool(self._grants_for(author, name, rdtype))

    def verdict(self, claim: Claim) -> Verdict:
        """Return whether a RecordSet that is not published yet can join those that are."""
        if claim.spec.is_disabled or not self.is_allowed(claim) or not self._has_room(claim):
            return False
        rules = (self._name_rule, self._hostname_rule, self._dname_rule, self._delegation_rule, self._wildcard_rule)
        verdicts = [rule(claim) for rule in rules]
        if False in verdicts:
            return False
        return None if None in verdicts else True

    def _grants_for(self, author: str, name: str, rdtype: str) -> list[Grant]:
        if author in self.unlabeled:
            return []
        return [each for each in self.grants if each.author == author and each.covers(name, rdtype)]

    def _has_room(self, claim: Claim) -> bool:
        if claim.author == OWNER:
            return True
        own = [each for each in self.published if each.author == claim.author]
        for grant in self._grants_for(claim.author, *claim.key):
            if grant.limit is None or sum(grant.covers(*each.key) for each in own) < grant.limit:
                return True
        return False

    def _others(self, claim: Claim) -> list[Claim]:
        return [each for each in self._in_the_way(claim) if each.author != claim.author]

    def _in_the_way(self, claim: Claim) -> list[Claim]:
        return [*self.published, *(each for each in self.leaving if each.key != claim.key)]

    def _name_rule(self, claim: Claim) -> Verdict:
        types = {each.type for each in self._occupants if each.name == claim.name}
        if claim.type in types:
            return False
        if types and "CNAME" in (claim.type, *types):
            return False
        return claim.author == OWNER or claim.name not in self.name_servers

    def _hostname_rule(self, claim: Claim) -> Verdict:
        if claim.author == OWNER:
            return True
        verdict: Verdict = True
        for hostname in claim.hostnames:
            holders = {each.author for each in self._occupants if hostname in each.hostnames}
            if holders and claim.author not in holders:
                return False
            if len(holders) > 1:
                verdict = None
        return verdict

    def _dname_rule(self, claim: Claim) -> Verdict:
        for other in self._in_the_way(claim):
            for dname, record in ((claim, other), (other, claim)):
                is_excluded = dname.name in ancestors(record.name) or record.key == (dname.name, "NS")
                if dname.type == "DNAME" and is_excluded:
                    return False
        return True

    def _delegation_rule(self, claim: Claim) -> Verdict:
        if claim.author != OWNER and any(is_at_or_below(claim.name, each) for each in self.children):
            return False
        verdict: Verdict = True
        for other in self._others(claim):
            hides_other = claim.type == "NS" and is_at_or_below(other.name, claim.name)
            is_hidden = other.type == "NS" and is_at_or_below(claim.name, other.name)
            is_owners_ds = (claim.author, claim.key) == (OWNER, (other.name, "DS"))
            if is_owners_ds or not (hides_other or is_hidden):
                continue
            if claim.author != OWNER or self.is_allowed(other):
                return False
            verdict = None  # The owner can override records whose grant it has revoked.
        return verdict

    def _wildcard_rule(self, claim: Claim) -> Verdict:
        """A name makes its ancestors exist, so another namespace's wildcard no longer matches them."""
        if claim.author == OWNER:
            return True
        served = (*self.published, *self.leaving)  # A replacement in one step creates no name.
        existing = {APEX, *(name for each in served for name in (each.name, *ancestors(each.name)))}
        created = [each for each in ancestors(claim.name) if each not in existing]
        if not created:
            return True
        encloser = next(each for each in ancestors(claim.name) if each in existing)
        wildcards = [each for each in self._others(claim) if each.name == wildcard_below(encloser)]
        if not wildcards:
            return True
        return all(self._grants_for(claim.author, created[-1], each.type) for each in wildcards)
