"""What key management needs to know about a zone, taken from the inputs of the zone's reconcile."""

import struct
from base64 import b64decode
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from controllers.api.condition import PROGRAMMED, ConditionType, find_condition
from controllers.api.delegation import read_dnskeys
from controllers.api.zone_unit import ZoneUnit
from controllers.probe.address import Address
from controllers.probe.round import Server
from controllers.providers.hosted.dnssec.keys import KeyRing, parse_ring
from controllers.providers.hosted.dnssec.rrsig import SignatureFields
from controllers.providers.hosted.dnssec.signer import SigningConfig
from controllers.providers.hosted.parameters import DnssecPolicy, ZoneHeader
from controllers.providers.hosted.zoneunit.publisher import EXPIRATION_ANNOTATION, STATE_ANNOTATION, Signing
from controllers.providers.hosted.zoneunit.snapshot import RecordKey, SnapshotHistory
from controllers.providers.hosted.zoneunit.status import compute_rollout
from controllers.providers.hosted.zoneunit.ttl_history import UNSIGNED_UNTIL
from controllers.providers.hosted.zoneunit.view import HostedView, ManifestObject, PublishDecision
from controllers.providers.shared.places import is_on_standby
from lib.kube.objects import ObjectKey
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP


@dataclass(frozen=True, slots=True)
class PublishedZone:
    """The DNSSEC details of a zone's HostedZone.

    Attributes:
        ring: The copy of the key ring that the snapshot was signed with.
        unsigned_until_s: Unix time until which resolvers may cache answers from before the zone was signed.
        first_expiration_s: Unix time at which the first signature expires.
        soa_expiration_s: Unix time at which the SOA's signature expires, or None if there is none.
    """

    is_signed: bool
    ring: KeyRing | None = None
    unsigned_until_s: int = 0
    first_expiration_s: int = 0
    soa_expiration_s: int | None = None

    @classmethod
    def from_manifest(cls, manifest: ManifestObject) -> PublishedZone:
        return cls(
            is_signed=bool(manifest.spec.soa_signatures),
            ring=parse_ring(manifest.meta.annotations.get(STATE_ANNOTATION, "")),
            unsigned_until_s=manifest.time_s(UNSIGNED_UNTIL),
            first_expiration_s=manifest.time_s(EXPIRATION_ANNOTATION),
            soa_expiration_s=_soa_expiration_s(manifest),
        )


def _soa_expiration_s(manifest: ManifestObject) -> int | None:
    for text in manifest.spec.soa_signatures or ():
        with suppress(ValueError, struct.error):  # The publisher repairs a manifest that was edited.
            return SignatureFields.parse(b64decode(text)).expiration_s
    return None


@dataclass(frozen=True, slots=True)
class SignedRollout:
    """A configuration that this manager has published, the zone's latest TTLs, and whether all servers serve each."""

    config: SigningConfig
    zone_ttl_s: int
    dnskey_ttl_s: int
    is_served: bool
    are_ttls_served: bool


@dataclass(frozen=True, slots=True)
class ActivePlace:
    """The place of a moving zone whose keys the standby must use.

    Attributes:
        group: Its server group, or None unless it is hosted.
        dnskeys: The keys that its provider reports, or None if it does not.
        is_current: Whether its provider has reported since the Zone was last edited, for example to start the move.
    """

    group: str | None = None
    published: PublishedZone | None = None
    dnskeys: frozenset[str] | None = None
    is_current: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class ZoneInputs:
    """The inputs of one step of key management.

    Attributes:
        policy: The policy in the ZoneClass, or None while the class or the ZoneUnit is unusable.
        header: The zone's SOA and name servers. It is set whenever `policy` is.
        published: The zone's HostedZone or, until it has one, that of the Zone that it replaces.
        moved_from: The namespace whose keys the zone takes over with its owner's consent, until the zone is published.
        is_moving: Whether the zone has two places.
        follows: The active place, if this one is on standby.
        reports_keys: Whether the ZoneUnit's status lists keys.
        record_keys: The published record sets, or None before the first publication of this leadership term.
    """

    key: ObjectKey
    domain: str
    policy: DnssecPolicy | None
    header: ZoneHeader | None
    group: str = DEFAULT_SERVER_GROUP
    resolvers: tuple[Address, ...] = ()
    endpoints: tuple[Server, ...] = ()
    published: PublishedZone | None = None
    moved_from: str | None = None
    is_moving: bool = False
    follows: ActivePlace | None = None
    rollout: SignedRollout | None = None
    reports_keys: bool = False
    record_keys: Collection[RecordKey] | None = None

    @property
    def was_signed(self) -> bool:
        """Whether resolvers may have seen signatures. The status is the last trace if the HostedZone is lost."""
        if self.published is None:
            return self.reports_keys
        return self.published.is_signed


def gather_inputs(
    view: HostedView, main: ZoneUnit, decision: PublishDecision, history: SnapshotHistory | None, signing: Signing
) -> ZoneInputs:
    """Collect the inputs. `signing` is as the previous reconcile left it."""
    manifest = view.manifest or view.replaced_manifest
    moved_from = main.spec.zone.moved_from if view.manifest is None else None
    return ZoneInputs(
        key=view.key,
        domain=main.spec.zone.domain_name,
        policy=decision.dnssec,
        header=decision.header,
        group=view.group,
        resolvers=decision.resolvers or (),
        endpoints=view.endpoints,
        published=PublishedZone.from_manifest(manifest) if manifest else None,
        moved_from=moved_from.namespace if moved_from else None,
        is_moving=view.other_place is not None or bool(main.spec.zone.standby),
        follows=find_active_place(view),
        rollout=_signed_rollout(view, decision, history, signing) if history else None,
        reports_keys=bool(reported_keys(main)),
        record_keys=(history.entries or {}) if history else None,
    )


def find_active_place(view: HostedView) -> ActivePlace | None:
    """Return the place that this one follows, or None unless it is on standby."""
    own, other = view.parts[0], view.other_place
    if not is_on_standby(own, other):
        return None
    if other is None:  # Its ZoneUnits are being rebuilt.
        return ActivePlace()
    conditions = other.status.zone.conditions if other.status.zone is not None else ()
    programmed = find_condition(conditions, ConditionType.PROGRAMMED)
    return ActivePlace(
        group=other.spec.zone.group if other.spec.provider.name == own.spec.provider.name else None,
        published=PublishedZone.from_manifest(view.other_manifest) if view.other_manifest else None,
        dnskeys=read_dnskeys(other.status.zone_data),
        is_current=programmed is not None and programmed.observed_generation == own.spec.zone.observed_generation,
    )


def _signed_rollout(
    view: HostedView, decision: PublishDecision, history: SnapshotHistory, signing: Signing
) -> SignedRollout | None:
    signer, revision = signing.signer, signing.revision_in(history)
    if signer is None or revision is None:
        return None
    rollout = compute_rollout(view.live, view.manifest, history, decision.min_ready_servers)
    is_served = rollout.record_condition(revision) is PROGRAMMED
    are_ttls_served = rollout.record_condition(history.revision) is PROGRAMMED
    return SignedRollout(signer.config, signer.max_ttl_s, signer.dnskey_ttl_s, is_served, are_ttls_served)


def reported_keys(main: ZoneUnit) -> Sequence[Mapping[str, Any]]:
    """Return the keys in a ZoneUnit's status."""
    return list(main.status.zone_data.get("dnssec", {}).get("keys", ()))
