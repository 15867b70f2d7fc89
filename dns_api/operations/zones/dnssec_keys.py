"""Operations on the keys of a signed zone. `status` is always the Zone's DNSSEC status."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, override

from controllers.api.group import DNSSEC_LABEL, SECRETS
from controllers.providers.hosted.dnssec.bind import format_key_files
from controllers.providers.hosted.dnssec.keys import Role, load_private_key
from controllers.providers.hosted.dnssec.secret import NO_DS_ANNOTATION, RETIRE_ANNOTATION, KeySecret
from dns_api.operations.change.proposal import Effect, Proposal, Step, WriteContext
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Deed, Result, Verb, done
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.notices import warn
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import dnssec_status
from dns_api.operations.zones.parent import has_automatic_delegation
from lib.base import system
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.objects import ObjectKey


@dataclass(frozen=True, slots=True)
class MarkKeys(Step):
    """A request to the manager about some keys of a zone, which is stored in an annotation of their Secret."""

    zone: StoredZone
    annotation: str
    keys: list[dict[str, Any]]
    deed: Deed

    @property
    @override
    def follows_later(self) -> bool:
        return True

    @property
    @override
    def takes_days(self) -> bool:
        return True

    @override
    def deeds(self) -> Sequence[Deed]:
        return [self.deed]

    @override
    def effects(self) -> Sequence[Effect]:
        return [Effect(self.zone)]

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        return ()

    @override
    async def write(self, context: WriteContext) -> None:
        await self.mark(context.client)

    async def mark(self, client: Client) -> bool:
        return await mark_keys(client, dnssec_status(self.zone.manifest)["secret"], self.annotation, self.keys)


async def is_requested(client: Client, proposal: Proposal) -> bool:
    """Return whether one of this module's proposals has been carried out already. Raises KubeError."""
    (step,) = proposal.steps_of(MarkKeys)
    namespace, _, name = dnssec_status(step.zone.manifest)["secret"].partition("/")
    try:
        metadata = (await client.get(SECRETS, namespace=namespace, name=name))["metadata"]
    except NotFound:
        return False
    return _ids_of(step.keys) <= set(metadata.get("annotations", {}).get(step.annotation, "").split())


def _ids_of(keys: Sequence[Mapping[str, Any]]) -> set[str]:
    return {f"{key['role']}-{key['tag']}" for key in keys}


async def request_at_once(client: Client, proposal: Proposal) -> Result:
    """Carry out one of this module's proposals without a question, and report its warnings. Raises KubeError."""
    (step,) = proposal.steps_of(MarkKeys)
    for text in proposal.warnings:
        warn(text)
    return done(step.deeds() if await step.mark(client) else [], follows_later=True, notes=proposal.notes)


def can_roll_over(status: Mapping[str, Any], role: Role) -> bool:
    states = [key["state"] for key in status.get("keys", ()) if key["role"] == role]
    return bool(states) and status["phase"] not in ("Disabling", "Error") and not {"Published", "Retired"} & {*states}


def propose_rollover(zone: StoredZone, role: Role) -> Proposal:
    """Propose to replace a key. Raises CommandError during another rollover."""
    status = dnssec_status(zone.manifest)
    if not can_roll_over(status, role):
        raise CommandError(f"Zone {zone.key} cannot start a {role} rollover now: {status['nextAction']}")
    keys = [key for key in status["keys"] if key["role"] == role]
    step = MarkKeys(zone, RETIRE_ANNOTATION, keys, Deed(Verb.REQUEST, f"a rollover of {role} {keys[-1]['tag']}"))
    notes = [f"{zone.domain} gets a new {role}, and stays valid throughout. A rollover cannot be taken back."]
    if role is Role.ZSK:
        return Proposal([step], notes=[*notes, "It finishes by itself, and nothing changes at your registrar."])
    if has_automatic_delegation(zone):
        return Proposal([step], notes=[*notes, "The DS record in the parent zone follows automatically."])
    warning = (
        "a new KSK needs a new DS record: when that is offered, replace the DS record at your registrar; "
        f"KSK {keys[-1]['tag']} stays in use until you do"
    )
    return Proposal([step], notes=notes, warnings=[warning])


def awaits_ds_removal(status: Mapping[str, Any]) -> bool:
    return bool(status["phase"] == "Disabling" or "confirm-no-ds" in status["nextAction"])


def propose_no_ds(zone: StoredZone) -> Proposal:
    """Propose to record that nothing refers to the zone's keys. Raises CommandError unless the manager waits for that."""
    status = dnssec_status(zone.manifest)
    if not awaits_ds_removal(status):
        raise CommandError(
            f"Zone {zone.key} is still being signed",
            "stop signing first",
            cli_fix=f"run `dns-api dnssec disable {zone.key}` first",
        )
    deed = Deed(Verb.CONFIRM, f"that no DS record refers to the keys of Zone {zone.key}")
    warning = (
        f"if your registrar, a cache or a resolver's trust anchor still has a DS record for {zone.domain}, "
        "the zone stops resolving for everyone who validates it"
    )
    note = "The zone becomes unsigned after cached keys expire, unless the parent returns a DS record."
    return Proposal([MarkKeys(zone, NO_DS_ANNOTATION, status["keys"], deed)], notes=[note], warnings=[warning])


async def mark_keys(client: Client, secret: str, annotation: str, keys: list[dict[str, Any]]) -> bool:
    """List keys in an annotation of their Secret. Return False if they were listed already."""
    namespace, _, name = secret.partition("/")
    ids = _ids_of(keys)
    try:
        metadata = (await client.get(SECRETS, namespace=namespace, name=name))["metadata"]
    except NotFound:
        metadata = {"namespace": namespace, "name": name, "labels": {DNSSEC_LABEL: "keys"}}
        await client.create(SECRETS, {"apiVersion": "v1", "kind": "Secret", "metadata": metadata})
    roles = tuple(key["role"] for key in keys)
    ids.update(
        each for each in metadata.get("annotations", {}).get(annotation, "").split() if not each.startswith(roles)
    )
    text = " ".join(sorted(ids))
    await client.patch_merge(SECRETS, {"metadata": {"annotations": {annotation: text}}}, namespace=namespace, name=name)
    return bool(text != metadata.get("annotations", {}).get(annotation))


@dataclass(frozen=True, slots=True)
class ExportedKeys:
    """The content of K*.key and K*.private files by name."""

    files: Mapping[str, str]
    warning: str = ""


async def export_keys(client: Client, domain: str, key: ObjectKey) -> ExportedKeys:
    """Read the Secret `key`. Raises CommandError unless every key in it is usable."""
    try:
        return _format_keys(domain, KeySecret.parse(await client.get(SECRETS, **key._asdict())))
    except NotFound:
        raise CommandError(
            f"{domain} has no keys: Secret {key} does not exist; check --namespace and --key-namespace"
        ) from None


def _format_keys(domain: str, secret: KeySecret) -> ExportedKeys:
    ring = secret.ring
    if ring is None or not ring.keys:
        raise CommandError(f"Secret {secret.meta.key} has no valid keys; restore it from a backup")
    files: dict[str, str] = {}
    # A combined signing key has both roles but one pair of files, which must describe it as the KSK.
    for key in (*ring.select(Role.ZSK), *ring.select(Role.KSK)):
        private = load_private_key(key, secret.data.get(key.entry, b""))
        if private is None:
            raise CommandError(
                f"Secret {secret.meta.key} has no usable private key for {key.id}; restore it from a backup"
            )
        files |= format_key_files(domain, key, private, int(system.time()))
    if any(key.is_in_transition for key in ring.keys):
        return ExportedKeys(files, "keys are being introduced or removed; export them again when that has finished")
    return ExportedKeys(files)
