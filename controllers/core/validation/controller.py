"""The rules of admission in an installation that has no webhook.

Only administrators and the manager can write our objects there. The manager validates what it generates for a tenant's
source before it writes, and what an administrator has written when it reads.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from functools import partial
from typing import Any

from pydantic import ValidationError

from controllers.api.condition import (
    INVALID_SPEC,
    MAX_MESSAGE_CHARS,
    Condition,
    ConditionStatus,
    ConditionType,
    merge_conditions,
    with_health,
)
from controllers.api.crd import KINDS
from controllers.api.endpoint import RESOLVED, HostnameState
from controllers.api.endpoint_group import ENDPOINT_RECORD_SETS
from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.record_withdrawal import RECORD_WITHDRAWAL_WAIVERS
from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.core.providercontract.field import format_errors
from controllers.core.webhook.claims import validate_waiver, validate_zone, validate_zone_class
from controllers.core.webhook.handler import AdmissionHook
from controllers.core.webhook.moves import require_finished_moves, validate_moves
from controllers.runtime.controller import Channel, Controller, Watches
from lib.base.field import FieldError
from lib.base.timestamp import format_now
from lib.kube.client import Client
from lib.kube.errors import Conflict, NotFound, from_status
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey, ReadOnlyManifest, ResourceRef

type _Key = tuple[ResourceRef, ObjectKey]
type _Validator = Callable[[ReadOnlyManifest], Iterable[FieldError]]


async def admit(hooks: Iterable[AdmissionHook], ref: ResourceRef, manifest: ReadOnlyManifest) -> None:
    """Raise the KubeError with which the webhook would deny the creation of an object, if any."""
    for hook in hooks:
        if hook.resource == ref and hook.subresource is None:
            response = await hook.review(manifest, None)
            if not response["allowed"]:
                raise from_status(response["status"])


class InvalidObjects:
    """A filter that keeps invalid objects out of the caches, and reports each of them in its status.

    The controllers treat such an object as unknown, so its records stay. Create this before the informers run.
    """

    def __init__(
        self,
        client: Client,
        informers: Iterable[Informer[Any]],
        extension_kinds: Iterable[ExtensionKind],
        validate_endpoint: _Validator,
    ) -> None:
        self._client = client
        self._patches: dict[_Key, dict[str, Any]] = {}
        self._found: Channel[_Key] = Channel()
        # The controllers always validate the other kinds, and everything that depends on a Provider.
        validators: dict[ResourceRef, _Validator] = {
            ZONE_CLASSES: lambda obj: validate_zone_class(obj, None, None),
            ZONES: _validate_zone,
            RECORD_WITHDRAWAL_WAIVERS: lambda obj: validate_waiver(obj, None),
            ENDPOINT_RECORD_SETS: validate_endpoint,
        }
        kinds = (*KINDS, *(each.kind for each in extension_kinds))
        # The other kinds have no status, or a schema that rejects whatever cannot be decoded.
        lenient = {each.ref for each in kinds if not each.strict}
        for informer in informers:
            if informer.ref in lenient:
                informer.wrap_decoder(partial(self._decode, informer.ref, validators.get(informer.ref)))

    @contextmanager
    def lead(self) -> Iterator[Controller[_Key]]:
        """Yield the controller that writes the statuses during one leader term."""
        controller = Controller("validation", self._report, workers=1)
        for key in self._patches:
            controller.enqueue(key)
        with closing(Watches()) as watches:
            watches.watch(self._found, lambda key: (key,), controller)
            yield controller

    def _decode(
        self,
        ref: ResourceRef,
        validate: _Validator | None,
        decode: Callable[[ReadOnlyManifest], object],
        obj: ReadOnlyManifest,
    ) -> object:
        key = ref, ObjectKey.parse(obj)
        self._patches.pop(key, None)
        try:
            if validate is not None and (errors := format_errors(validate(obj))):
                raise ValueError(errors)
            return decode(obj)
        except ValueError as error:
            self._schedule_report(key, obj, _build_status(ref, obj, _describe(error)))
            raise

    def _schedule_report(self, key: _Key, obj: ReadOnlyManifest, status: Mapping[str, Any]) -> None:
        if status == obj.get("status"):
            return
        self._patches[key] = {"metadata": {"resourceVersion": obj["metadata"]["resourceVersion"]}, "status": status}
        self._found.publish(key)

    async def _report(self, key: _Key) -> None:
        patch = self._patches.get(key)
        if patch is None:
            return
        ref, name = key
        with suppress(Conflict, NotFound):  # A later version is validated by itself.
            await self._client.patch_merge(ref, patch, **name._asdict(), subresource="status")
        if self._patches.get(key) is patch:
            del self._patches[key]


def _validate_zone(zone: ReadOnlyManifest) -> Iterator[FieldError]:
    yield from validate_zone(zone, None, None)
    yield from validate_moves(zone, None)
    yield from require_finished_moves(zone)


def _describe(error: ValueError) -> str:
    problem = str(error)
    if isinstance(error, ValidationError):
        problem = "; ".join(f"spec.{'.'.join(map(str, each['loc']))}: {each['msg']}" for each in error.errors())
    return f"The object is not reconciled until you correct it: {problem}."[:MAX_MESSAGE_CHARS]


def _build_status(ref: ResourceRef, obj: ReadOnlyManifest, message: str) -> dict[str, Any]:
    status, generation = dict(obj.get("status") or {}), obj["metadata"]["generation"]
    is_endpoint = ref == ENDPOINT_RECORD_SETS
    rejection = Condition(
        type=RESOLVED if is_endpoint else ConditionType.ACCEPTED,
        status=ConditionStatus.FALSE,
        observed_generation=generation,
        reason=INVALID_SPEC,
        message=message,
    )
    before = [Condition.model_validate(each) for each in status.get("conditions", ())]
    conditions = with_health(merge_conditions(before, [rejection], format_now()), generation, before)
    status["conditions"] = [each.dump() for each in conditions]
    # A Zone without this field starts at the destination of its finished moves, so a new one must not get it yet.
    if ref != ZONES or status.get("observedGeneration"):
        status["observedGeneration"] = generation
    if is_endpoint:
        state = HostnameState.FROZEN if status.get("generatedRecordSetCount") else HostnameState.REFUSED
        status |= {"state": state.value, "reason": INVALID_SPEC, "message": message}
    return status
