"""Key management as part of a hosted zone's reconcile.

Each step is stored in the Secret before it is published, and its waiting period starts only after the name servers
report it. An interruption can therefore only lengthen a step. The HostedZone carries a copy of the state, which exposes a
lost Secret and overrides one that was restored from an older backup.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field, replace
from typing import Any, Final

from dns.dnssecalgs.base import GenericPrivateKey

from controllers.api.condition import PROGRAMMED, ConditionResult, Reason, condition_false
from controllers.api.group import SECRETS
from controllers.api.zone_unit import ZoneUnit
from controllers.providers.hosted.dnssec.keys import (
    ABANDON_ANNOTATION,
    NO_DS_ANNOTATION,
    RESTORE_HINT,
    RETIRE_ANNOTATION,
    STANDBY_ENTRY,
    STATE_ENTRY,
    KeyRing,
    KeySecret,
    KeyState,
    KeyUnavailableError,
    Role,
    build_secret,
    ds_record,
    load_private_key,
    parse_ring,
    secret_name,
)
from controllers.providers.hosted.dnssec.parent import ParentCheck, ParentMonitor, ParentRequest
from controllers.providers.hosted.dnssec.rollover import add_keys, advance, end_of_life_s
from controllers.providers.hosted.dnssec.signer import KEY_TYPES, SigningConfig
from controllers.providers.hosted.dnssec.status import build_status
from controllers.providers.hosted.parameters import parse_address_port
from controllers.providers.hosted.zoneunit.publisher import EXPIRATION_ANNOTATION, STATE_ANNOTATION, Signing
from controllers.providers.hosted.zoneunit.snapshot import (
    DesiredRecordSet,
    DesiredRecordSets,
    NameCache,
    RecordKey,
    SnapshotHistory,
)
from controllers.providers.hosted.zoneunit.status import compute_rollout
from controllers.providers.hosted.zoneunit.ttl_history import UNSIGNED_UNTIL
from controllers.providers.hosted.zoneunit.view import HostedView, ManifestObject, PublishAction, PublishDecision
from controllers.providers.shared.context import ControllerContext
from controllers.runtime.metrics import DNSSEC_ERROR, SIGNATURE_EXPIRY
from kube.client import Client
from kube.errors import AlreadyExists, Conflict, KubeError, RetryableError
from kube.informer import Change, Informer
from kube.mutation_cache import MutationCache
from kube.objects import ObjectKey
from zonemodel.name import APEX, ancestors
from zonemodel.records import RecordType

PROPAGATION_DELAY_S: Final = 300
RETRY_S: Final = 30.0
MAX_NSEC3_DOMAIN_CHARS: Final = 220
RESERVED: Final = "type: the apex DNSKEY, CDS and CDNSKEY records of a signed zone are generated; delete this RecordSet"


def _reserved_name(item: DesiredRecordSet) -> str | None:
    return APEX if item.source.name == APEX and item.source.type.code in KEY_TYPES else None


@dataclass(slots=True)
class ZoneKeys:
    """The cached DNSSEC state of one zone. `problem` is one that does not prevent signing."""

    domain: str
    secret_key: ObjectKey
    secret: KeySecret | None = None
    ring: KeyRing = field(default_factory=lambda: KeyRing(()))
    private: dict[str, GenericPrivateKey] = field(default_factory=dict, repr=False)
    signing: Signing = field(default_factory=Signing)
    check: ParentCheck | None = None
    problem: str = ""
    ds_mismatch: bool = False
    reserved: NameCache = field(default_factory=lambda: NameCache(_reserved_name))

    def load(self, secret: KeySecret | None, ring: KeyRing) -> None:
        """Use a new state. `signing.config` becomes None if a private key is missing."""
        if (secret, ring) == (self.secret, self.ring):
            return
        self.secret, self.ring = secret, ring
        loaded = {key.entry: load_private_key(key, secret.data.get(key.entry, b"")) for key in ring.keys if secret}
        self.private = {entry: key for entry, key in loaded.items() if key is not None}
        self.signing.config = (
            SigningConfig.build(self.domain, ring, self.private) if ring.keys and not self.missing else None
        )
        self.signing.state = ring.encode()

    @property
    def missing(self) -> list[str]:
        needed = self.ring.select(Role.KSK) + self.ring.select(Role.ZSK, KeyState.PUBLISHED, KeyState.ACTIVE)
        return [key.id for key in needed if key.entry not in self.private]

    @property
    def failure(self) -> ConditionResult | None:
        """The Zone's Programmed condition if the zone cannot be signed or validated."""
        if self.signing.error or not self.ds_mismatch:
            return self.signing.error
        offered = " and ".join(f"`{ds_record(self.domain, key)}`" for key in self.ring.offered)
        return condition_false(
            Reason.EXTERNAL_RESOURCE_MISMATCH,
            f"The parent's DS records for {self.domain} match no key, so validation fails. Restore a backup that has "
            f"their keys, run `dns-api dnssec import`, or {f'replace them with {offered}' if offered else 'remove them'}. "
            "Do not replace them while other name servers sign the domain.",
        )

    def requested(self, annotation: str) -> list[str]:
        return self.secret.meta.annotations.get(annotation, "").split() if self.secret else []

    def stored(self, entry: str) -> KeyRing | None:
        return parse_ring(self.secret.data.get(entry, b"")) if self.secret else None

    def reject_reserved(self, parts: tuple[DesiredRecordSets, ...]) -> tuple[DesiredRecordSets, ...]:
        """Mark the RecordSets that collide with generated records as invalid."""
        return tuple(
            tuple(replace(item, entry=None, error=RESERVED) if _reserved_name(item) else item for item in items)
            if names and self.ring.keys
            else items
            for items, names in zip(parts, self.reserved.get(parts), strict=True)
        )


class KeyManager:
    """The keys of all zones during one leadership term. Without a `namespace`, no zone can be signed."""

    def __init__(self, client: Client, context: ControllerContext, namespace: str, parents: ParentMonitor) -> None:
        self._client = client
        self._context = context
        self._namespace = namespace
        self.parents = parents
        self.secrets = Informer(client, SECRETS, KeySecret.parse, namespace=namespace)
        self._written: MutationCache[KeySecret] = MutationCache(context.now)
        self._zones: dict[ObjectKey, ZoneKeys] = {}

    def zones_for_secret(self, change: Change[KeySecret]) -> list[ObjectKey]:
        if change.new is None:
            self._written.forget(change.key)
        return [key for key, zone in self._zones.items() if zone.secret_key == change.key]

    def forget(self, key: ObjectKey) -> None:
        """Drop a zone's cached state. Its Secret stays, because the parent may still have the DS record."""
        self.parents.forget(key)
        if self._zones.pop(key, None):
            with suppress(KeyError):
                DNSSEC_ERROR.remove(str(key))

    def export_expiry(self, view: HostedView) -> None:
        """Export the expiry of the published signatures, even if the zone cannot be reconciled."""
        if view.manifest and (expiration_s := view.manifest.time_s(EXPIRATION_ANNOTATION)):
            SIGNATURE_EXPIRY.labels(str(view.key)).set_function(lambda: expiration_s - self._now_s())
        else:
            with suppress(KeyError):
                SIGNATURE_EXPIRY.remove(str(view.key))

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Watch the Secrets. Only the leader holds private keys, and missing permissions do not affect unsigned zones."""
        task = asyncio.create_task(self.secrets.run()) if self._namespace else None
        try:
            if task:
                await self.secrets.attempted.wait()
            yield
        finally:
            SIGNATURE_EXPIRY.clear()
            for key in list(self._zones):
                self.forget(key)
            if task:
                task.cancel()
                await asyncio.wait([task])

    async def prepare(
        self, view: HostedView, main: ZoneUnit, decision: PublishDecision, history: SnapshotHistory | None
    ) -> ZoneKeys | None:
        """Take the steps that are due and return how to sign the zone, or None if DNSSEC does not apply to it."""
        domain, manifest = main.spec.zone.domain_name, view.manifest
        key = ObjectKey(self._namespace, secret_name(view.key.namespace, domain))
        cached = self.secrets.get(key)
        secret = self._written.latest(key, cached.meta if cached else None, cached)
        stored = parse_ring(secret.data.get(STATE_ENTRY, b"")) if secret else None
        copy = parse_ring(manifest.meta.annotations.get(STATE_ANNOTATION, "")) if manifest else None
        ring = max(filter(None, (stored, copy)), key=lambda each: each.revision, default=KeyRing(()))
        was_signed = bool(manifest.spec.soa_signatures if manifest else _reported_keys(main))
        applies = was_signed or (ring.keys and ring.revision) or (decision.dnssec and decision.dnssec.enabled)
        if not applies or decision.action is PublishAction.CONFLICT:
            self.forget(view.key)
            if secret and stored and not stored.keys and decision.dnssec:
                with suppress(KubeError):  # An empty key ring does no harm.
                    await self._client.delete(SECRETS, **key._asdict(), resource_version=secret.meta.resource_version)
            return None
        zone = self._zones.get(view.key)
        if zone is None or zone.secret_key != key:
            zone = self._zones[view.key] = ZoneKeys(domain, key)
        zone.load(secret, ring)
        zone.problem, zone.signing.error = "", None
        try:
            self._require_access()
            if not (stored or copy or zone.requested(ABANDON_ANNOTATION)) and (was_signed or secret):
                raise KeyUnavailableError(f"Secret {key} is missing or has no valid {STATE_ENTRY}. {RESTORE_HINT}")
            await self._step(zone, view, decision, history)
            if zone.missing:
                raise KeyUnavailableError(
                    f"Secret {key} has no usable private key for {', '.join(zone.missing)}. {RESTORE_HINT}"
                )
        except KeyUnavailableError as error:
            zone.signing.error = condition_false(Reason.EXTERNAL_RESOURCE_NOT_FOUND, f"Cannot sign the zone. {error}")
        return zone

    def report(self, main: ZoneUnit, zone: ZoneKeys, manifest: ManifestObject | None) -> dict[str, Any]:
        """Update the error metric and return the DNSSEC part of `status.provider.data`."""
        problem = zone.failure.message if zone.failure else zone.problem
        expiration_s = manifest.time_s(EXPIRATION_ANNOTATION) if manifest else 0
        DNSSEC_ERROR.labels(str(main.key)).set(bool(problem))
        if not zone.ring.keys and not problem:
            return {}
        note = zone.check.note if zone.check else ""
        if not (zone.ring.policy.enabled or zone.requested(NO_DS_ANNOTATION) or (zone.check and zone.check.found)):
            note += f" If the domain is private and has no DS record, run `dns-api dnssec confirm-no-ds {main.key}`."
        if problem and zone.ring.keys and not zone.ring.policy.enabled:
            problem += f" The zone becomes unsigned after its DS records are removed from the parent. {note}"
        status = build_status(zone.domain, zone.ring, str(zone.secret_key), expiration_s, note, problem).dump()
        return {"dnssec": status | {"keys": status["keys"] or _reported_keys(main)}}

    def wait_s(self, zone: ZoneKeys) -> float | None:
        """Return the delay until the next timed step. Servers and parent checks trigger the other steps."""
        now_s, signer = self._now_s(), zone.signing.signer
        times_s = [key.due_s or end_of_life_s(zone.ring, key) for key in zone.ring.keys]
        waits_s = [each + 1 - now_s for each in times_s if each and each + 1 > now_s]
        if zone.signing.error or zone.problem:
            waits_s.append(RETRY_S)
        if signer and not zone.signing.error:
            waits_s.append(max(signer.refresh_s - now_s, 1.0))
        return min(waits_s, default=None)

    def _now_s(self) -> float:
        return self._context.wall_clock().timestamp()

    def _require_access(self) -> None:
        if not self._namespace:
            raise KeyUnavailableError(
                "The manager has no namespace for keys. Set providers.hosted.dnssec.enabled in the Helm chart, "
                "or --hosted-dnssec-namespace."
            )
        if not self.secrets.synced.is_set() or self.secrets.persistent_error:
            raise KeyUnavailableError(
                f"The manager cannot read Secrets in namespace {self._namespace}. Check its Role."
            )

    async def _step(
        self, zone: ZoneKeys, view: HostedView, decision: PublishDecision, history: SnapshotHistory | None
    ) -> None:
        policy, ring, now_s = decision.dnssec, zone.ring, int(self._now_s())
        if policy is None:  # A frozen zone keeps its keys and refreshes its signatures.
            return
        if policy.nsec3 and len(zone.domain) > MAX_NSEC3_DOMAIN_CHARS:
            policy = policy.model_copy(update={"nsec3": False})
            zone.problem = "The domain is too long for NSEC3, so it uses NSEC. Unset dnssec.nsec3 in the ZoneClass."
        if not policy.enabled or any(key.id in zone.requested(ABANDON_ANNOTATION) for key in ring.keys):
            # Removing the whole `dnssec` block must not change how the zone is signed or where its parent is.
            policy = (policy if policy.model_dump(exclude_defaults=True) else ring.policy).model_copy(
                update={"enabled": False}
            )
        elif zone.missing:
            return
        if ring.offered and view.manifest and not view.manifest.spec.soa_signatures:
            # The Secret was restored after the zone became unsigned, so unsigned records may be cached.
            keys = (
                replace(key, state=KeyState.PUBLISHED, due_s=None) if key.role is Role.KSK else key for key in ring.keys
            )
            ring = replace(ring, keys=tuple(keys), policy=policy)
        elif policy.dump() != ring.policy.dump():
            ring = replace(ring, policy=policy, unsign_s=None)
        elif ring.keys:
            ring = self._advance(zone, view, decision, history)
        pems: Mapping[str, bytes] = {}
        if policy.enabled:
            ring, pems = add_keys(ring, zone.requested(RETIRE_ANNOTATION), now_s)
        if ring != zone.ring or (zone.secret and zone.stored(STATE_ENTRY) != ring):
            await self._save(zone, replace(ring, revision=max(ring.revision + 1, now_s)), pems)

    def _advance(
        self, zone: ZoneKeys, view: HostedView, decision: PublishDecision, history: SnapshotHistory | None
    ) -> KeyRing:
        ring, header, now_s = zone.ring, decision.header, int(self._now_s())
        assert header is not None, "a zone with a policy has a header"
        policy, signer, revision = ring.policy, zone.signing.signer, zone.signing.revision_in(history)
        served = False
        if history and signer and revision is not None:
            rollout = compute_rollout(view.live, view.manifest, history, decision.min_ready_servers)
            served = rollout.record_condition(revision) is PROGRAMMED
            zone_ttl = ring.zone_ttl.observe(signer.max_ttl_s, now_s)
            if view.manifest:
                zone_ttl = replace(zone_ttl, until_s=max(zone_ttl.until_s, view.manifest.time_s(UNSIGNED_UNTIL)))
            ring = replace(ring, zone_ttl=zone_ttl, dnskey_ttl=ring.dnskey_ttl.observe(signer.dnskey_ttl_s, now_s))
        if not served and not zone.missing:
            return ring
        request = ParentRequest(
            frozenset(ds_record(zone.domain, key) for key in ring.offered)
            if ring.offered or not policy.enabled
            else None,
            frozenset(server.name for server in header.name_servers),
            tuple(map(parse_address_port, policy.parent_servers)),
            decision.resolvers or (),
            view.endpoints,
            policy.parent_check_interval,
            waiting=not policy.enabled or any(key.state is not KeyState.ACTIVE for key in ring.select(Role.KSK)),
            confirmed_absent=not policy.enabled and bool(zone.requested(NO_DS_ANNOTATION)),
        )
        previous = zone.check.request if zone.check else request
        if (previous.servers, previous.resolvers) != (request.servers, request.resolvers):
            zone.ds_mismatch = False  # It outlasts failed checks, but says nothing about another parent.
        zone.check = self.parents.request(view.key, request)
        parent, delay_s = zone.check.found, policy.propagation_delay
        if parent:
            zone.ds_mismatch = any(parent.answers) and not any(parent.matches(*ring.select(Role.KSK)))
        if parent and zone.ds_mismatch:
            if (standby := zone.stored(STANDBY_ENTRY)) and all(parent.matches(*standby.select(Role.KSK))):
                return replace(ring, keys=tuple(replace(key, due_s=None) for key in standby.keys))
            if offered := ring.offered:  # A rollover would change the DS record to publish, and reject standby keys.
                keys = (replace(key, state=KeyState.READY) if key in offered else key for key in ring.keys)
                return replace(ring, keys=tuple(replace(key, due_s=None) for key in keys))
        if delay_s is None:
            delay_s = PROPAGATION_DELAY_S + (header.soa.refresh if header.transfer.allow else 0)
        advanced = advance(ring, parent, now_s, delay_s)
        if history and advanced.offered and (child := self._undelegated_child(zone, history)):
            zone.problem = zone.problem or (
                f"With a DS record for this zone, the hosted zone {child} fails validation. Add an NS RecordSet for it."
            )
            return advanced if ring.offered else ring
        return advanced

    def _undelegated_child(self, zone: ZoneKeys, history: SnapshotHistory) -> str | None:
        """Return a child zone that resolves only because it shares our servers. The signed zone denies that it exists."""
        for _, unit in self._context.informers.zone_units.items():  # noqa: PERF102 - not a dict
            domain = unit.spec.zone.domain_name
            name = domain.removesuffix(f".{zone.domain}")
            if name != domain and unit.spec.provider == self._context.binding.provider:
                cuts = (RecordKey(each, RecordType.NS) for each in (name, *ancestors(name)))
                if (history.entries or {}).keys().isdisjoint(cuts):
                    return domain
        return None

    async def _save(self, zone: ZoneKeys, ring: KeyRing, pems: Mapping[str, bytes]) -> None:
        old = zone.secret
        manifest = build_secret(zone.secret_key, ring, {**(old.data if old else {}), **pems}, old.meta if old else None)
        try:
            secret = KeySecret.parse(await (self._client.update if old else self._client.create)(SECRETS, manifest))
        except (RetryableError, Conflict, AlreadyExists):
            raise
        except KubeError as error:  # The existing keys can still refresh signatures.
            zone.problem = f"Cannot write Secret {zone.secret_key} (HTTP {error.code}). Check the namespace and the manager's Role."
            if not zone.ring.revision:
                raise KeyUnavailableError(zone.problem) from error
            return
        self._written.record(zone.secret_key, secret.meta.resource_version, secret)
        zone.load(secret, parse_ring(secret.data[STATE_ENTRY]) or ring)


def _reported_keys(main: ZoneUnit) -> list[Any]:
    """Return the keys in the status, which are the last trace of signing if both the Secret and the HostedZone are lost."""
    provider = main.status.zone.provider if main.status.zone else None
    return list((provider.data or {}).get("dnssec", {}).get("keys", ())) if provider else []
