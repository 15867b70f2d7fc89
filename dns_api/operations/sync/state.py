"""Reading and writing the SyncStates of one directory."""

import hashlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Final, override

from controllers.api.meta import FullRef
from controllers.api.sync_state import MAX_DIGESTS_CHARS, SYNC_STATES, SyncMark, SyncStateSpec
from dns_api.operations.change.proposal import Effect, Step, WriteContext
from dns_api.operations.change.records import Change
from dns_api.operations.change.result import Deed
from dns_api.operations.output.errors import CommandError, StalePlanError
from dns_api.operations.read.objects import parse_required
from dns_api.operations.read.reader import Reader
from lib.base import system
from lib.kube.client import Client
from lib.kube.errors import AlreadyExists, Conflict, Forbidden, NotFound, ResourceNotServed
from lib.kube.objects import Manifest, ObjectKey

FIELD_MANAGER: Final = "dns-api-sync"
FILE: Final = "file "
"""Starts the entry of a SyncState for a file that has declared records."""


@dataclass(frozen=True, slots=True, order=True)
class Target:
    """The records of one namespace in one Zone."""

    zone: ObjectKey
    namespace: str


@dataclass(frozen=True, slots=True)
class State:
    """The content of a SyncState. The one without a `target` is for the manifests that are not RecordSets."""

    directory: ObjectKey
    target: Target | None
    id: str = field(default_factory=lambda: system.token_hex(4))
    digests: Mapping[str, str] = field(default_factory=dict)
    is_stored: bool = False

    @classmethod
    def parse(cls, manifest: Manifest) -> State:
        spec = SyncStateSpec.model_validate(manifest["spec"])
        target = Target(spec.zone_ref.key, spec.record_namespace or "") if spec.zone_ref else None
        digests = dict(line.rpartition(" ")[::2] for line in spec.digests.splitlines())
        return cls(ObjectKey(manifest["metadata"]["namespace"], spec.name), target, spec.id, digests, True)

    @property
    def key(self) -> ObjectKey:
        if self.target is None:
            return self.directory
        suffix = hashlib.sha256(f"{self.target.zone} {self.target.namespace}".encode()).hexdigest()[:10]
        return self.directory._replace(name=f"{self.directory.name}.{suffix}")

    @property
    def release_command(self) -> str:
        """The command after which the records are ordinary ones."""
        return f"dns-api delete syncstate {self.key.name} -n {self.key.namespace}"

    def has_written(self, mark: SyncMark | None) -> bool:
        return mark is not None and (mark.directory, mark.state_id) == (self.directory, self.id)

    def with_digests(self, digests: Mapping[str, str]) -> State:
        return replace(self, digests=digests, is_stored=True)

    def build_spec(self) -> Manifest:
        """Raises CommandError if the digests exceed the size of an object."""
        text = "".join(f"{subject} {digest}\n" for subject, digest in sorted(self.digests.items()))
        if len(text) > MAX_DIGESTS_CHARS:
            where = f"Zone {self.target.zone}" if self.target else "the directory"
            problem = f"the names of the {len(self.digests):,} entries of {where} are more than one sync can track"
            raise CommandError(problem, "split them between directories with different names")
        zone = FullRef(**self.target.zone._asdict()) if self.target else None
        namespace = self.target.namespace if self.target else None
        return SyncStateSpec(
            name=self.directory.name, id=self.id, zone_ref=zone, record_namespace=namespace, digests=text
        ).dump()


async def _list_states(reader: Reader, namespace: str) -> list[State]:
    return [parse_required(State.parse, each) for each in await reader.list_objects(SYNC_STATES, namespace)]


async def read_states(reader: Reader, directory: ObjectKey) -> dict[Target | None, State]:
    """Return the states of a directory. Raises CommandError or KubeError."""
    try:
        states = await _list_states(reader, directory.namespace)
    except ResourceNotServed as error:
        raise CommandError(
            "the API server does not know the kind SyncState", "apply the CRDs of this version"
        ) from error
    return {each.target: each for each in states if each.directory == directory}


async def describe_holder(reader: Reader, mark: SyncMark) -> str | None:
    """Return how to end the claim of the directory that has marked a record, or None if it has ended already."""
    try:
        states = await _list_states(reader, mark.directory.namespace)
    except Forbidden:
        return "ask its team to release the zone"
    state = next((each for each in states if each.has_written(mark)), None)
    return f"if the zone has left that directory, run `{state.release_command}`" if state else None


@dataclass(frozen=True, slots=True)
class SaveState(Step):
    """Replace the state `old` with `new`, or delete it if `new` is None."""

    old: State
    new: State | None
    is_namespace_new: bool = False

    @property
    @override
    def is_empty(self) -> bool:
        return self.old == self.new

    @override
    def deeds(self) -> Sequence[Deed]:
        return ()

    @override
    def effects(self) -> Sequence[Effect]:
        return ()

    @override
    async def validate(self, client: Client, *, is_thorough: bool) -> Sequence[Change]:
        if self.new and not self.old.is_stored and not self.is_namespace_new:
            await client.create(SYNC_STATES, self._build(self.new), dry_run=True)
        return ()

    @override
    async def write(self, context: WriteContext) -> None:
        client, key = context.client, self.old.key._asdict()
        try:
            if self.new is None:
                with suppress(NotFound):
                    await client.delete(SYNC_STATES, **key)
            elif not self.old.is_stored:
                await client.create(SYNC_STATES, self._build(self.new))
            else:
                stored = await client.get(SYNC_STATES, **key)
                if parse_required(State.parse, stored) != self.old:
                    raise self._overtaken()
                await client.update(SYNC_STATES, stored | {"spec": self.new.build_spec()})
        except (AlreadyExists, Conflict) as error:
            raise self._overtaken() from error

    def _overtaken(self) -> StalePlanError:
        return StalePlanError(f"another sync of {self.old.directory.name} has run meanwhile", "repeat the latest one")

    def _build(self, state: State) -> Manifest:
        type_meta = {"apiVersion": SYNC_STATES.api_version, "kind": SYNC_STATES.kind}
        return type_meta | {"metadata": state.key._asdict(), "spec": state.build_spec()}
