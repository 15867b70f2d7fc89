"""The DNSSEC state of one zone that is kept between reconciles."""

from dataclasses import dataclass, field, replace
from typing import Final

from dns.dnssecalgs.base import GenericPrivateKey

from controllers.api.condition import ConditionResult, Reason, condition_false
from controllers.api.move import zone_of_place
from controllers.providers.hosted.dnssec.clock import ClockJump
from controllers.providers.hosted.dnssec.keys import KeyRing, KeyState, Role, ds_record, load_private_key
from controllers.providers.hosted.dnssec.parent import ParentCheck
from controllers.providers.hosted.dnssec.secret import ABANDON_ANNOTATION, NO_DS_ANNOTATION, KeySecret
from controllers.providers.hosted.dnssec.signer import SigningConfig, is_key_rrset
from controllers.providers.hosted.dnssec.status import NextAction, Phase, next_action
from controllers.providers.hosted.zoneunit.publisher import Signing
from controllers.providers.hosted.zoneunit.snapshot import DesiredRecordSet, DesiredRecordSets, NameCache
from lib.kube.objects import ObjectKey

RESERVED: Final = "type: the apex DNSKEY, CDS and CDNSKEY records of a signed zone are generated; delete this RecordSet"

CHECKING_PARENT: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Checking that the parent zone has no DS record before generating keys."
)
AWAITING_KEYS: Final = condition_false(
    Reason.PROVIDER_CHANGE_PENDING, "Waiting for the keys of the zone that is moving."
)
_PAUSED: Final = "Key changes wait until the zone's move is finished or cancelled."


def _reserved_name(item: DesiredRecordSet) -> str | None:
    source = item.source
    return source.name if is_key_rrset(source.name, source.type.code) else None


@dataclass(slots=True)
class ZoneKeys:
    """A zone's key ring and private keys, and what is known about its parent.

    Attributes:
        key: The zone's first ZoneUnit.
        group: The zone's server group. Each group's view of a domain has its own keys.
        private: The usable private keys, by their entry in the Secret.
        signing: The instructions for the publisher.
        problem: Something that needs the operator's attention but does not prevent signing.
        ds_mismatch: Whether the parent's last complete answer had DS records, but none for these keys.
        is_moving: Whether the zone has two places, which must keep the same keys.
        clock_offset_s: The clock's offset when the ring was last checked for jumps, or None before the first time.
        clock_jump: The last jump of the clock, unless it has been reversed.
    """

    key: ObjectKey
    domain: str
    secret_key: ObjectKey
    group: str = ""
    secret: KeySecret | None = None
    ring: KeyRing = field(default_factory=lambda: KeyRing(()))
    private: dict[str, GenericPrivateKey] = field(default_factory=dict, repr=False)
    signing: Signing = field(default_factory=Signing)
    parent_check: ParentCheck | None = None
    problem: str = ""
    ds_mismatch: bool = False
    is_moving: bool = False
    clock_offset_s: float | None = None
    clock_jump: ClockJump | None = None
    _reserved: NameCache = field(default_factory=lambda: NameCache(_reserved_name))

    def load(self, secret: KeySecret | None, ring: KeyRing) -> None:
        """Use a new state. `signing.config` becomes None if the ring is empty or a private key is missing."""
        if (secret, ring) == (self.secret, self.ring):
            return
        self.secret = secret
        self.ring = ring
        self.private = _load_private_keys(ring, secret) if secret else {}
        self.signing.state = ring.encode()
        if ring.keys and not self.missing:
            self.signing.config = SigningConfig.build(self.domain, ring, self.private)
        else:
            self.signing.config = None

    @property
    def missing(self) -> list[str]:
        """The IDs of the keys that sign or will sign, but have no usable private key."""
        needed = self.ring.select(Role.KSK) + self.ring.select(Role.ZSK, KeyState.PUBLISHED, KeyState.ACTIVE)
        return [key.id for key in needed if key.entry not in self.private]

    def requested(self, annotation: str) -> list[str]:
        """Return the key IDs in one of the Secret's annotations."""
        if self.secret is None:
            return []
        return self.secret.meta.annotations.get(annotation, "").split()

    @property
    def parent_ds(self) -> frozenset[str]:
        """The DS records that any of the parent's servers has. Empty if they are unknown."""
        found = self.parent_check.found if self.parent_check else None
        return frozenset[str]().union(*found.answers) if found else frozenset()

    @property
    def is_abandoned(self) -> bool:
        """Whether the operator has given up the current keys with `dns-api dnssec reset`."""
        abandoned = self.requested(ABANDON_ANNOTATION)
        return any(key.id in abandoned for key in self.ring.keys)

    @property
    def failure(self) -> ConditionResult | None:
        """The Zone's Programmed condition if the zone cannot be signed or validated."""
        if self.signing.error is not None:
            return self.signing.error
        if not self.ds_mismatch:
            return None
        message = self._describe_ds_mismatch() if self.ring.keys else self._describe_foreign_ds()
        return condition_false(Reason.EXTERNAL_RESOURCE_MISMATCH, message)

    def _format_import(self) -> str:
        group = f" --server-group {self.group}" if self.group else ""
        return f"`dns-api dnssec import --namespace {self.key.namespace}{group} K*.key`"

    def _describe_foreign_ds(self) -> str:
        return (
            f"The parent has DS records for {self.domain}, but their keys are not here, so no keys were generated and "
            f"the zone is unsigned. Run {self._format_import()} or `dns-api restore` to add those keys, or remove the DS "
            f"records. To sign with new keys in spite of them, run `dns-api dnssec generate {zone_of_place(self.key)}`."
        )

    def _describe_ds_mismatch(self) -> str:
        offered = " and ".join(f"`{ds_record(self.domain, key)}`" for key in self.ring.offered)
        last_resort = f"replace them with {offered}" if offered else "remove them"
        return (
            f"The parent's DS records for {self.domain} match no key, so validation fails. Restore a backup that has "
            f"their keys, run {self._format_import()}, or {last_resort}. "
            "Do not replace them while other name servers sign the domain."
        )

    def next_action(self) -> NextAction | None:
        """Return the phase and the next action, or None if the zone is unsigned and nothing is wrong."""
        failure = self.failure
        if failure is not None and failure.reason is Reason.PROVIDER_CHANGE_PENDING:
            return NextAction(Phase.SIGNING, failure.message)
        problem = failure.message if failure else self.problem
        if not problem:
            return self._next_step()
        if self._is_disabling:
            problem += (
                f" The zone becomes unsigned after its DS records are removed from the parent. {self._parent_note()}"
            )
        return NextAction(Phase.ERROR, problem)

    def _next_step(self) -> NextAction | None:
        if not self.ring.keys:
            return NextAction(Phase.SIGNING, _PAUSED) if self.is_paused else None
        action = next_action(self.ring, self._parent_note())
        if self.is_paused and action.phase is not Phase.WAITING_FOR_DS:
            return NextAction(action.phase, _PAUSED)
        return action

    @property
    def is_paused(self) -> bool:
        """Whether no waiting period runs. Turning signing off goes on, because it depends on the parent alone."""
        return self.is_moving and self.ring.policy.enabled

    @property
    def _is_disabling(self) -> bool:
        return bool(self.ring.keys) and not self.ring.policy.enabled

    def _parent_note(self) -> str:
        check = self.parent_check
        note = check.note if check else ""
        has_answer = check is not None and check.found is not None
        if self._is_disabling and not has_answer and not self.requested(NO_DS_ANNOTATION):
            zone = zone_of_place(self.key)
            note += f" If the domain is private and has no DS record, run `dns-api dnssec confirm-no-ds {zone}`."
        return note.strip()

    def reject_reserved(self, parts: tuple[DesiredRecordSets, ...]) -> tuple[DesiredRecordSets, ...]:
        """Mark the RecordSets that collide with generated records as invalid."""
        if not self.ring.keys:
            return parts
        checked = []
        for items, collisions in zip(parts, self._reserved.get(parts), strict=True):
            # Later steps cache their work by the identity of a part, so an unaffected part must stay the same object.
            checked.append(tuple(map(_reject_if_reserved, items)) if collisions else items)
        return tuple(checked)


def _reject_if_reserved(item: DesiredRecordSet) -> DesiredRecordSet:
    return replace(item, entry=None, error=RESERVED) if _reserved_name(item) else item


def _load_private_keys(ring: KeyRing, secret: KeySecret) -> dict[str, GenericPrivateKey]:
    loaded = {}
    for key in ring.keys:
        private = load_private_key(key, secret.data.get(key.entry, b""))
        if private is not None:
            loaded[key.entry] = private
    return loaded
