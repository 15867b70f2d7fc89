"""Key management as part of a hosted zone's reconcile.

Each step is stored in the Secret before it is published, and its waiting period starts only after the name servers
report it. An interruption can therefore only lengthen a step. The HostedZone carries a copy of the state, which exposes a
lost Secret and overrides one that was restored from an older backup.

While a zone has two places, no key is added and no waiting period runs. The standby signs only with the keys of the
active place, which it copies if that is hosted too.
"""

import asyncio
from collections.abc import AsyncIterator, Collection, Mapping
from contextlib import asynccontextmanager, suppress
from dataclasses import replace
from typing import Any, Final

import structlog

from controllers.api.condition import Reason, condition_false
from controllers.api.delegation import CDS_FIELD, DELETE_DS, DNSKEYS_FIELD
from controllers.api.group import SECRETS
from controllers.api.move import zone_of_place
from controllers.api.zone_tree import Servers
from controllers.api.zone_unit import ZoneUnit
from controllers.providers.hosted.dnssec.clock import (
    ClockJump,
    ClockWatcher,
    apply_jump,
    jump_across_restart,
    trust_clock,
)
from controllers.providers.hosted.dnssec.inputs import (
    ActivePlace,
    PublishedZone,
    SignedRollout,
    ZoneInputs,
    find_active_place,
    gather_inputs,
    reported_keys,
)
from controllers.providers.hosted.dnssec.keys import KeyRing, KeyState, Role, ds_record
from controllers.providers.hosted.dnssec.parent import ParentCheck, ParentMonitor, ParentRequest
from controllers.providers.hosted.dnssec.rollover import (
    add_keys,
    advance,
    end_of_life_s,
    restart_waits,
    set_state,
    set_unannounced,
)
from controllers.providers.hosted.dnssec.secret import (
    ABANDON_ANNOTATION,
    NO_DS_ANNOTATION,
    RESTORE_HINT,
    RETIRE_ANNOTATION,
    STATE_ENTRY,
    KeySecret,
    build_secret,
    secret_name,
)
from controllers.providers.hosted.dnssec.status import Phase, build_status
from controllers.providers.hosted.dnssec.zone_keys import AWAITING_KEYS, CHECKING_PARENT, ZoneKeys
from controllers.providers.hosted.parameters import DnssecPolicy, parse_address_port
from controllers.providers.hosted.zoneunit.publisher import EXPIRATION_ANNOTATION, Signing
from controllers.providers.hosted.zoneunit.snapshot import RecordKey, SnapshotHistory
from controllers.providers.hosted.zoneunit.ttl_history import MAX_CACHE_TTL_S
from controllers.providers.hosted.zoneunit.view import HostedView, ManifestObject, PublishAction, PublishDecision
from controllers.providers.shared.context import ANCESTOR_INDEX, ControllerContext
from controllers.providers.shared.gauges import DNSSEC_ERROR, SIGNATURE_EXPIRY
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists, Conflict, KubeError, RetryableError
from lib.kube.informer import Change, Informer
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import ancestors
from lib.zonemodel.records import RecordType

_log = structlog.get_logger(__name__)

PROPAGATION_DELAY_S: Final = 300
RETRY_S: Final = 30.0
MAX_NSEC3_DOMAIN_CHARS: Final = 220
"""A longer domain leaves no room for the label that holds the hash."""


class KeyUnavailableError(Exception):
    """A zone cannot be signed. The message describes the fix."""


class KeyManager:
    """The keys of all zones during one leadership term. Without a `namespace`, no zone can be signed."""

    def __init__(self, client: Client, context: ControllerContext, namespace: str, parents: ParentMonitor) -> None:
        self._client = client
        self._context = context
        self._namespace = namespace
        self.parents = parents
        self.clock = ClockWatcher(context.wall_clock, context.now)
        self.secrets = Informer(client, SECRETS, KeySecret.parse, namespace=namespace)
        self._zones: dict[ObjectKey, ZoneKeys] = {}

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Watch the Secrets and the clock.

        Only the leader holds private keys, and missing permissions do not affect unsigned zones.
        """
        tasks = []
        try:
            if self._namespace:
                tasks.append(asyncio.create_task(self.secrets.run()))
                tasks.append(asyncio.create_task(self.clock.run()))
                await self.secrets.attempted.wait()
            yield
        finally:
            SIGNATURE_EXPIRY.clear()
            for key in list(self._zones):
                self.forget(key)
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)

    def zones_for_secret(self, change: Change[KeySecret]) -> list[ObjectKey]:
        # A standby place follows the Secret of another server group.
        return [key for key, zone in self._zones.items() if zone.secret_key == change.key or zone.is_moving]

    def zones_for_clock_jump(self, jump: ClockJump) -> list[ObjectKey]:
        _log.warning("system clock jumped", seconds=jump.size_s, signed_zones=len(self._zones))
        return list(self._zones)

    def has_keys(self, key: ObjectKey) -> bool:
        """Return whether DNSSEC applied to a zone when it was last prepared."""
        return key in self._zones

    def forget(self, key: ObjectKey) -> None:
        """Drop a zone's cached state. Its Secret stays, because the parent may still have the DS record."""
        self.parents.forget(key)
        if self._zones.pop(key, None):
            DNSSEC_ERROR.remove(key)

    async def release(self, view: HostedView) -> None:
        """Forget a terminating zone. If it lives on in another server group that has its keys, delete them here.

        A later view in this group would otherwise sign with them.
        """
        self.forget(view.key)
        active = find_active_place(view)
        if active is None or active.group is None or view.conflicting_zones:
            return
        domain = view.parts[0].spec.zone.domain_name
        own = self.secrets.get(self._secret_key(view.key.namespace, domain, view.group))
        kept = self.secrets.get(self._secret_key(view.key.namespace, domain, active.group))
        if own is not None and kept is not None and own.private_keys.items() <= kept.private_keys.items():
            await self._delete(own)

    async def prepare(
        self, view: HostedView, main: ZoneUnit, decision: PublishDecision, history: SnapshotHistory | None
    ) -> ZoneKeys | None:
        """Bring a zone's keys up to date before it is published. Return how to sign it, or None if DNSSEC does not apply.

        This has side effects: through `reconcile`, it can generate keys, create or update the zone's Secret, and delete
        that Secret once it holds no keys.

        Raises:
            KubeError: Writing the Secret failed in a way that a retry can fix.
        """
        if decision.action is PublishAction.CONFLICT:  # The Zone that serves the domain may use the same Secret.
            self.forget(view.key)
            return None
        zone = self._zones.get(view.key)
        signing = zone.signing if zone else Signing()
        return await self.reconcile(gather_inputs(view, main, decision, history, signing))

    async def reconcile(self, inputs: ZoneInputs) -> ZoneKeys | None:
        """Take the steps that are due and return how to sign the zone, or None if DNSSEC does not apply to it.

        Raises:
            KubeError: Writing the Secret failed in a way that a retry can fix. Other failures are in the result.
        """
        secret_key = self._secret_key(inputs.key.namespace, inputs.domain, inputs.group)
        secret = self.secrets.get(secret_key)
        handed_over = self._find_handed_over_secret(inputs, secret)
        ring = _newest_ring(handed_over or secret, inputs.published)
        if not _dnssec_applies(ring, inputs):
            self.forget(inputs.key)
            if secret is not None and inputs.policy is not None:
                await self._delete_if_empty(secret)
            return None

        zone = self._zones.get(inputs.key)
        if zone is None or zone.secret_key != secret_key:  # A Zone can be recreated with another domain.
            zone = self._zones[inputs.key] = ZoneKeys(inputs.key, inputs.domain, secret_key, inputs.group)
        zone.load(secret, ring or KeyRing(()))
        zone.is_moving = inputs.is_moving
        zone.problem = ""
        zone.signing.error = None
        try:
            self._require_access()
            if inputs.follows is not None and inputs.follows.group is not None:
                await self._copy_keys(zone, inputs, inputs.follows)
            else:
                if ring is None:
                    _require_first_use(zone, inputs)
                await self._manage_keys(zone, inputs, handed_over)
            _require_private_keys(zone)
        except KeyUnavailableError as error:
            zone.signing.error = condition_false(Reason.EXTERNAL_RESOURCE_NOT_FOUND, f"Cannot sign the zone. {error}")
        return zone

    def report(self, main: ZoneUnit, zone: ZoneKeys, manifest: ManifestObject | None) -> dict[str, Any]:
        """Update the error metric and return the DNSSEC part of `status.provider.data`."""
        action = zone.next_action()
        DNSSEC_ERROR.set(main.key, action is not None and action.phase is Phase.ERROR)
        if action is None:
            return {}
        expiration_s = manifest.time_s(EXPIRATION_ANNOTATION) if manifest else 0
        status = build_status(zone.domain, zone.ring, action, str(zone.secret_key), expiration_s)
        if zone.clock_jump is not None:
            status = status.model_copy(update={"clock_warning": zone.clock_jump.warning(self._now_s())})
        data = status.dump()
        if zone.signing.error and not zone.ring.keys:  # The status may be the last trace that the zone was signed.
            data["keys"] = reported_keys(main)
        is_disabling = bool(zone.ring.keys) and not zone.ring.policy.enabled
        # Until a key is offered, the parent may have the DS record of imported keys, which must stay.
        cds = [DELETE_DS] if is_disabling else list(status.ds)
        published = PublishedZone.from_manifest(manifest).ring if manifest else None
        fields = {"dnssec": data, CDS_FIELD: cds, DNSKEYS_FIELD: sorted((published or zone.ring).dnskeys)}
        return {name: value for name, value in fields.items() if value}

    def export_expiry(self, view: HostedView) -> None:
        """Export the expiry of the published signatures, even if the zone cannot be reconciled."""
        expiration_s = view.manifest.time_s(EXPIRATION_ANNOTATION) if view.manifest else 0
        if expiration_s:
            SIGNATURE_EXPIRY.set_function(view.key, lambda: expiration_s - self._now_s())
        else:
            SIGNATURE_EXPIRY.remove(view.key)

    def wait_s(self, zone: ZoneKeys) -> float | None:
        """Return the delay until the next timed step. Servers and parent checks trigger the other steps."""
        now_s = self._now_s()
        waits_s: list[float] = []
        for key in zone.ring.keys:
            due_s = key.due_s or end_of_life_s(zone.ring, key)
            if due_s is not None and due_s >= now_s:
                waits_s.append(due_s + 1 - now_s)  # A step is taken in the first second after its time.
        signer = zone.signing.signer
        if zone.signing.error or zone.problem:
            waits_s.append(RETRY_S)
        if signer is not None and zone.signing.error is None:
            waits_s.append(max(signer.refresh_s - now_s, 1))
        return min(waits_s, default=None)

    def _now_s(self) -> int:
        return int(self._context.wall_clock().timestamp())

    def _secret_key(self, namespace: str, domain: str, group: str) -> ObjectKey:
        return ObjectKey(self._namespace, secret_name(namespace, domain, group))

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

    async def _delete_if_empty(self, secret: KeySecret) -> None:
        """Delete the Secret that remains after signing was disabled."""
        # An unreadable state can belong to private keys that are still needed, and imported keys wait to be used.
        ring = secret.ring
        if ring is not None and not ring.keys:
            await self._delete(secret)

    async def _delete(self, secret: KeySecret) -> None:
        with suppress(KubeError):  # No zone depends on this, so it must not hold one up.
            meta = secret.meta
            await self._client.delete(SECRETS, **meta.key._asdict(), resource_version=meta.resource_version)

    def _find_handed_over_secret(self, inputs: ZoneInputs, own: KeySecret | None) -> KeySecret | None:
        """Return the Secret of the namespace that the zone is moving from, unless it has been copied already."""
        if inputs.moved_from is None:
            return None
        source = self.secrets.get(self._secret_key(inputs.moved_from, inputs.domain, inputs.group))
        if source is None or source.ring is None or not source.ring.is_in_use:
            return None
        own_ring = own.ring if own else None
        if own_ring is not None and own_ring.continues(source.ring):
            return None
        return source

    async def _manage_keys(self, zone: ZoneKeys, inputs: ZoneInputs, handed_over: KeySecret | None) -> None:
        if handed_over is not None:
            await self._replace_keys(zone, zone.ring, handed_over.data)
        if inputs.follows is not None and not await self._match_keys(zone, inputs, inputs.follows):
            zone.signing.error = AWAITING_KEYS
        elif await self._follow_clock(zone, inputs):
            await self._step(zone, inputs)

    async def _replace_keys(
        self, zone: ZoneKeys, ring: KeyRing, private_keys: Mapping[str, bytes], retire: Collection[str] = ()
    ) -> None:
        """Store a ring instead of any that remains from an earlier Zone or stay, which must not be used if this fails."""
        if not await self._save(zone, replace(ring, revision=zone.ring.revision), private_keys, retire):
            raise KeyUnavailableError(zone.problem)

    async def _copy_keys(self, zone: ZoneKeys, inputs: ZoneInputs, active: ActivePlace) -> None:
        """Give a standby the state of the hosted place that it follows, so that it can take over at any moment."""
        assert active.group is not None, "it is hosted"
        # The active place watches the parent and the clock for both.
        self.parents.forget(zone.key)
        zone.ds_mismatch = False
        zone.clock_offset_s = self.clock.offset_s()

        source = self.secrets.get(self._secret_key(inputs.key.namespace, inputs.domain, active.group))
        ring = _newest_ring(source, active.published)
        if source is not None and ring is not None and ring.is_in_use:
            # A rollover that was requested during the move takes place after it.
            requested = source.meta.annotations.get(RETIRE_ANNOTATION, "").split()
            retire = [key.id for key in ring.keys if key.id in requested]
            if not _is_copy(zone, ring, source, retire):
                await self._replace_keys(zone, ring, source.private_keys, retire)
        elif active.published is not None and not active.published.is_signed:
            if zone.ring.is_in_use:
                await self._replace_keys(zone, KeyRing(()), {})
        elif not (inputs.was_signed and zone.ring.keys):
            zone.signing.error = AWAITING_KEYS

    async def _match_keys(self, zone: ZoneKeys, inputs: ZoneInputs, active: ActivePlace) -> bool:
        """Give a standby the keys that another provider signs with, if they are here. Return whether it can be published."""
        if zone.ring.is_in_use and not inputs.was_signed and not active.is_current:
            return False  # The keys are from an earlier stay, and an old report cannot tell whether they still apply.
        wanted = active.dnskeys
        if wanted is None or wanted == zone.ring.dnskeys:
            return True
        imported = zone.secret.standby if zone.secret else None
        if imported is not None and imported.dnskeys == wanted:
            await self._replace_keys(zone, replace(zone.ring, keys=imported.keys), {})
            return True
        if inputs.was_signed:
            return True  # Resolvers may depend on these signatures. The move reports the difference.
        if not wanted and zone.ring.is_in_use:  # The zone has become unsigned since it was last here.
            await self._replace_keys(zone, KeyRing(()), {})
        return not wanted

    async def _follow_clock(self, zone: ZoneKeys, inputs: ZoneInputs) -> bool:
        """Adapt the ring to a jump of the clock. Return False if that cannot be stored, so its times are unreliable."""
        if zone.missing and zone.ring.policy.enabled:  # Nothing is signed or timed until the keys are back.
            return True
        ring, now_s, offset_s = zone.ring, self._now_s(), self.clock.offset_s()
        if not ring.is_in_use:
            jump = None
        elif zone.clock_offset_s is None:
            jump = jump_across_restart(ring, inputs.published, now_s)
        else:
            jump = self.clock.jump_since(zone.clock_offset_s)

        last_jump = zone.clock_jump
        if jump is not None:
            self.parents.forget(zone.key)  # The time of the last check is by the old clock.
            ring = apply_jump(ring, jump)
            if last_jump is not None and last_jump.is_undone_by(jump, ring.policy.signature_validity):
                ring = trust_clock(ring, now_s)
                last_jump = None
            else:
                last_jump = jump
        elif ring.clock_margin.until_s is not None and now_s > ring.clock_margin.until_s:
            ring = trust_clock(ring, now_s)
            last_jump = None

        if ring != zone.ring and not await self._save(zone, ring, {}):
            return False
        zone.clock_offset_s = offset_s
        zone.clock_jump = last_jump
        return True

    async def _step(self, zone: ZoneKeys, inputs: ZoneInputs) -> None:
        """Compute the next state of the key ring, and store it if it differs."""
        if inputs.policy is None:  # A frozen zone keeps its keys and refreshes its signatures.
            return
        policy = _effective_policy(zone, inputs.policy)
        if policy.enabled and zone.missing:  # Nothing can be published until the keys are restored or abandoned.
            return
        needs_first_keys = policy.enabled and not zone.ring.keys
        if needs_first_keys and not self._may_generate_first_keys(zone, inputs, policy):
            return

        ring = zone.ring
        if _may_have_been_unsigned(ring, inputs):
            # Unsigned answers may be cached, so a DS record is no safer than for new keys.
            ring = set_state(ring, ring.select(Role.KSK), KeyState.PUBLISHED)
            ring = replace(ring, policy=policy)
        elif policy.dump() != ring.policy.dump():
            # A policy changes what is published, so keys move on only after the name servers serve the result.
            ring = replace(ring, policy=policy, unsign_s=None)
        elif ring.keys:
            ring = self._advance(zone, inputs)

        new_private_keys: Mapping[str, bytes] = {}
        if policy.enabled and not inputs.is_moving:
            ring, new_private_keys = add_keys(ring, zone.requested(RETIRE_ANNOTATION), self._now_s())
            if needs_first_keys and not inputs.was_signed:
                ring = set_unannounced(ring, True)

        is_secret_outdated = zone.secret is not None and zone.secret.ring != ring
        if ring != zone.ring or is_secret_outdated:
            await self._save(zone, ring, new_private_keys)

    def _may_generate_first_keys(self, zone: ZoneKeys, inputs: ZoneInputs, policy: DnssecPolicy) -> bool:
        """Return whether the parent was checked and showed no DS record. If not, say why in `zone`.

        A parent that does not answer is no obstacle, because a private domain has none.
        """
        check = self._check_parent(zone, inputs, policy)
        if check.saw_ds:
            zone.ds_mismatch = True
        if zone.ds_mismatch:
            if inputs.was_signed:  # The keys were lost and given up, but the last signed version still validates.
                raise KeyUnavailableError("Remove the DS records from the parent zone. The zone then gets new keys.")
            return False
        if not check.is_done:
            zone.signing.error = CHECKING_PARENT
        return check.is_done

    def _advance(self, zone: ZoneKeys, inputs: ZoneInputs) -> KeyRing:
        """Return the ring after the transitions that the name servers and the parent allow."""
        ring, now_s = zone.ring, self._now_s()
        if zone.is_paused:
            ring = restart_waits(ring)
        is_served = False
        rollout = inputs.rollout
        if rollout is not None and rollout.config == zone.signing.config:
            is_served = rollout.is_served
            if not zone.is_paused:  # The place that the zone has left may still serve higher TTLs.
                ring = _observe_ttls(ring, rollout, inputs, now_s)
        # Lost keys can never be served again. They get here only to be removed, which depends on the parent alone.
        if not is_served and not zone.missing:
            return ring

        check = self._check_parent(zone, inputs, ring.policy)
        if check.saw_ds:  # Someone may have computed it from the DNSKEY record.
            ring = set_unannounced(ring, False)
        if ring.is_unannounced and not ring.policy.enabled:
            # As for the first keys, a parent that does not answer is no obstacle.
            return replace(ring, keys=()) if check.is_done else ring
        parent = check.found
        if parent is not None and (inputs.published is None or inputs.published.unsigned_until_s):
            parent = replace(parent, lacks_domain=False)  # Resolvers that forward the domain have unsigned answers.
        if parent is not None and zone.ds_mismatch:
            standby = zone.secret.standby if zone.secret else None
            if standby is not None and parent.all_refer_to(*standby.select(Role.KSK)):
                return restart_waits(replace(ring, keys=standby.keys))
            if ring.offered:
                # Pause. A rollover would change the DS record to publish, and Active keys would reject standby keys.
                return restart_waits(set_state(ring, ring.offered, KeyState.READY))

        advanced = advance(ring, parent, now_s, _propagation_delay_s(ring.policy, inputs))
        if zone.is_paused:
            return restart_waits(advanced)
        return self._protect_children(zone, inputs, ring, advanced)

    def _protect_children(self, zone: ZoneKeys, inputs: ZoneInputs, ring: KeyRing, advanced: KeyRing) -> KeyRing:
        """Return `advanced`, or `ring` if that step would make a child zone fail validation."""
        child = self._find_undelegated_child(inputs) if advanced.offered else None
        if child is None:
            return advanced
        zone.problem = zone.problem or (
            f"With a DS record for this zone, the hosted zone {child} fails validation. "
            "Add an NS RecordSet for it, or turn its delegation on."
        )
        # Hold back the first DS record. If one is offered already, stopping its rollovers would not help the child.
        return advanced if ring.offered else ring

    def _check_parent(self, zone: ZoneKeys, inputs: ZoneInputs, policy: DnssecPolicy) -> ParentCheck:
        """Keep the parent polled, update `zone.ds_mismatch`, and return the latest result."""
        request = replace(_build_parent_request(zone, inputs, policy), ignored_ds=self._ds_of_other_groups(zone))
        previous = zone.parent_check
        if previous is not None and not previous.request.has_same_parent(request):
            zone.ds_mismatch = False  # It outlasts failed checks, but says nothing about another parent.
        # A new zone is not served until its first check ends, and the checks of others can each take until their timeout.
        zone.parent_check = self.parents.request(zone.key, request, is_urgent=not zone.ring.keys)
        parent = zone.parent_check.found
        if parent is not None:
            zone.ds_mismatch = parent.has_records and not parent.any_refers_to(*zone.ring.select(Role.KSK))
        return zone.parent_check

    def _ds_of_other_groups(self, zone: ZoneKeys) -> frozenset[str]:
        """Return the DS records for the keys that other server groups sign the same domain with."""
        others = [each for each in self._zones.values() if each.domain == zone.domain and each is not zone]
        if not others:
            return frozenset()
        return _ds_records(others) - _ds_records([zone])  # The same keys may have been imported into both.

    def _find_undelegated_child(self, inputs: ZoneInputs) -> str | None:
        """Return a child zone that resolves only because it shares our servers. The signed zone denies that it exists."""
        domain, record_keys = inputs.domain, inputs.record_keys
        if record_keys is None:
            return None
        servers = Servers(self._context.binding.provider.name, inputs.group, zone_class=None)
        for unit in self._context.informers.zone_units.by_index(ANCESTOR_INDEX, domain):
            if not servers.are_shared_with(Servers.of_unit(unit.spec)):
                continue
            child = unit.spec.zone.domain_name
            name = child.removesuffix(f".{domain}")
            is_delegated = any(RecordKey(cut, RecordType.NS) in record_keys for cut in (name, *ancestors(name)))
            if not is_delegated:
                return child
        return None

    async def _save(
        self, zone: ZoneKeys, ring: KeyRing, new_private_keys: Mapping[str, bytes], retire: Collection[str] = ()
    ) -> bool:
        """Store a ring under a new revision, and use it only if that succeeds. Return whether it did.

        `retire` has the IDs of keys whose rollover is to be requested.
        """
        # Taking the time keeps revisions increasing after the state was lost or restored from a backup.
        ring = replace(ring, revision=max(ring.revision + 1, self._now_s()))
        old = zone.secret
        entries = {**old.data, **new_private_keys} if old else new_private_keys
        manifest = build_secret(zone.secret_key, ring, entries, old.meta if old else None)
        if retire:
            manifest["metadata"].setdefault("annotations", {})[RETIRE_ANNOTATION] = " ".join(retire)
        try:
            if old is None:
                stored = await self._client.create(SECRETS, manifest)
            else:
                stored = await self._client.update(SECRETS, manifest)
        except RetryableError, Conflict, AlreadyExists:
            raise
        except KubeError as error:
            zone.problem = (
                f"Cannot write Secret {zone.secret_key} (HTTP {error.code}). "
                "Check the namespace and the manager's Role."
            )
            if zone.ring.revision == 0:
                raise KeyUnavailableError(zone.problem) from error
            return False  # The existing keys can still refresh signatures.
        secret = KeySecret.parse(stored)
        zone.load(secret, secret.ring or ring)
        return True


def _ds_records(zones: Collection[ZoneKeys]) -> frozenset[str]:
    keys = [(zone.domain, key) for zone in zones for key in zone.ring.select(Role.KSK)]
    return frozenset(ds_record(domain, key, digest) for domain, key in keys for digest in ("SHA256", "SHA384"))


def _is_copy(zone: ZoneKeys, ring: KeyRing, source: KeySecret, retire: Collection[str]) -> bool:
    """Return whether a standby's Secret has the active place's `ring`, its requests, and the keys that `source` can give."""
    own = zone.secret
    if own is None or own.ring != replace(ring, revision=zone.ring.revision):
        return False
    unusable = [key.entry for key in ring.keys if key.entry not in zone.private]
    can_repair = any(source.data.get(entry) not in (None, own.data.get(entry)) for entry in unusable)
    return not can_repair and set(retire) <= set(zone.requested(RETIRE_ANNOTATION))


def _newest_ring(secret: KeySecret | None, zone: PublishedZone | None) -> KeyRing | None:
    """Return the state in the Secret or its copy in the HostedZone, whichever is newer, or None if neither is valid."""
    stored = secret.ring if secret else None
    published = zone.ring if zone else None
    rings = [ring for ring in (stored, published) if ring is not None]
    return max(rings, key=lambda ring: ring.revision, default=None)


def _dnssec_applies(ring: KeyRing | None, inputs: ZoneInputs) -> bool:
    """Return whether a zone is to be signed, or must stay signed because the parent may have a DS record."""
    if inputs.was_signed:
        return True
    if ring is not None and ring.is_in_use:
        return True
    if inputs.follows is not None and inputs.follows.dnskeys:
        return True
    return inputs.policy is not None and inputs.policy.enabled


def _require_first_use(zone: ZoneKeys, inputs: ZoneInputs) -> None:
    """Check that a zone without a valid state never had keys. New ones would not match the parent's DS record."""
    if zone.requested(ABANDON_ANNOTATION):
        return
    if inputs.was_signed or zone.secret is not None:
        raise _lost_keys_error(zone, f"is missing or has no valid {STATE_ENTRY}")


def _require_private_keys(zone: ZoneKeys) -> None:
    if zone.missing:
        ids = ", ".join(zone.missing)
        raise _lost_keys_error(zone, f"has no usable private key for {ids}")


def _lost_keys_error(zone: ZoneKeys, problem: str) -> KeyUnavailableError:
    reset = f"dns-api dnssec reset {zone_of_place(zone.key)}"
    return KeyUnavailableError(f"Secret {zone.secret_key} {problem}. {RESTORE_HINT}, or run `{reset}`.")


def _effective_policy(zone: ZoneKeys, configured: DnssecPolicy) -> DnssecPolicy:
    """Return the policy to follow. If it differs from the configured one in a surprising way, set `zone.problem`."""
    policy = configured
    if policy.nsec3 and len(zone.domain) > MAX_NSEC3_DOMAIN_CHARS:
        policy = policy.model_copy(update={"nsec3": False})
        zone.problem = "The domain is too long for NSEC3, so it uses NSEC. Unset dnssec.nsec3 in the ZoneClass."
    if policy.enabled and not zone.is_abandoned:
        return policy
    # Removing the whole `dnssec` block must not change how the zone is signed or where its parent is.
    if not policy.model_dump(exclude_defaults=True):
        policy = zone.ring.policy
    return policy.model_copy(update={"enabled": False})


def _may_have_been_unsigned(ring: KeyRing, inputs: ZoneInputs) -> bool:
    """Return whether a ring offers DS records although the zone is published without signatures, or has been away."""
    is_returning = inputs.follows is not None and not inputs.was_signed
    is_published_unsigned = inputs.published is not None and not inputs.published.is_signed
    return (is_published_unsigned or is_returning) and bool(ring.offered)


def _observe_ttls(ring: KeyRing, rollout: SignedRollout, inputs: ZoneInputs, now_s: int) -> KeyRing:
    zone_ttl_s, dnskey_ttl_s = rollout.zone_ttl_s, rollout.dnskey_ttl_s
    if not rollout.are_ttls_served:  # A name server that is behind still answers with a TTL that was lowered since.
        zone_ttl_s = max(zone_ttl_s, ring.zone_ttl.ttl_s)
        dnskey_ttl_s = max(dnskey_ttl_s, ring.dnskey_ttl.ttl_s)
    zone_ttl = ring.zone_ttl.observe(zone_ttl_s, now_s)
    unsigned_until_s = inputs.published.unsigned_until_s if inputs.published else 0
    if unsigned_until_s <= now_s + MAX_CACHE_TTL_S:  # A later time was recorded before the clock went back.
        zone_ttl = replace(zone_ttl, until_s=max(zone_ttl.until_s, unsigned_until_s))
    return replace(ring, zone_ttl=zone_ttl, dnskey_ttl=ring.dnskey_ttl.observe(dnskey_ttl_s, now_s))


def _propagation_delay_s(policy: DnssecPolicy, inputs: ZoneInputs) -> int:
    assert inputs.header is not None, "a zone with a policy has a header"
    if policy.propagation_delay is not None:
        return policy.propagation_delay
    if inputs.header.transfer.allow:  # A secondary that misses a NOTIFY catches up at its next refresh.
        return PROPAGATION_DELAY_S + inputs.header.soa.refresh
    return PROPAGATION_DELAY_S


def _build_parent_request(zone: ZoneKeys, inputs: ZoneInputs, policy: DnssecPolicy) -> ParentRequest:
    ring = zone.ring
    is_settled = policy.enabled and {key.state for key in ring.select(Role.KSK)} == {KeyState.ACTIVE}
    return ParentRequest(
        ds=frozenset(ds_record(zone.domain, key) for key in ring.offered),
        servers=tuple(map(parse_address_port, policy.parent_servers)),
        resolvers=inputs.resolvers,
        endpoints=inputs.endpoints,
        interval_s=policy.parent_check_interval,
        waiting=not is_settled,
        confirmed_absent=not policy.enabled and bool(zone.requested(NO_DS_ANNOTATION)),
    )
