"""AdmissionReview (admission.k8s.io/v1) handlers for each resource and subresource.

The webhook server and the embedded API server share these handlers. They have no side effects, so dry runs need
no special handling.
"""

from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum
from functools import partial
from typing import Any, Final, Protocol

import orjson
import structlog

from controllers.api.derived import has_source_beside_it
from controllers.api.group import PROVIDERS, RECORD_SETS, ZONE_CLASSES, ZONE_UNITS, ZONES
from controllers.api.move import zone_name_of
from controllers.api.provider import Provider
from controllers.api.record_withdrawal import RECORD_WITHDRAWAL_WAIVERS, RECORD_WITHDRAWALS
from controllers.api.zone import Zone, format_provider_hint
from controllers.api.zone_unit import ZoneUnit
from controllers.audit.records import record_set_warnings
from controllers.core.providercontract.contract import ContractCache
from controllers.core.providercontract.extension_kind import ExtensionKind, ObjectValidator
from controllers.core.providercontract.field import is_subdomain
from controllers.core.webhook.claims import (
    Resolution,
    provider_ref,
    tenant_warnings,
    validate_record_set,
    validate_waiver,
    validate_withdrawal,
    validate_zone,
    validate_zone_class,
)
from controllers.core.webhook.moves import validate_moves
from controllers.core.webhook.provider import validate_provider
from controllers.core.webhook.status import (
    validate_record_set_status,
    validate_waiver_status,
    validate_withdrawal_status,
    validate_zone_class_status,
    validate_zone_status,
)
from controllers.core.webhook.zone_unit import validate_zone_unit, validate_zone_unit_delete, validate_zone_unit_status
from lib.base.fairness import next_stage
from lib.base.field import Field, FieldError
from lib.kube.decoding import UNREADABLE_REASON, is_readable
from lib.kube.objects import ObjectKey, ReadOnlyManifest, ResourceRef, find_oversized_metadata
from lib.zonemodel.name import Fqdn, owner_fqdn

API_VERSION: Final = "admission.k8s.io/v1"
KIND: Final = "AdmissionReview"
MAX_REPORTED_ERRORS: Final = 200
MAX_TRACKED_FIELDS: Final = 4096


class Operation(StrEnum):
    """The operation of an admission request."""

    CREATE = "CREATE"
    UPDATE = "UPDATE"
    DELETE = "DELETE"
    CONNECT = "CONNECT"


class ReviewError(ValueError):
    """A request body that is not a valid AdmissionReview."""


@dataclass(frozen=True, slots=True)
class AdmissionRequest:
    """A parsed admission request. `new` is None for DELETE and `old` is None for CREATE."""

    uid: str
    operation: Operation
    group: str
    kind: str
    namespace: str
    name: str
    new: Mapping[str, Any] | None
    old: Mapping[str, Any] | None
    has_uid_precondition: bool = False

    @property
    def object(self) -> Mapping[str, Any]:
        """The new object, or an empty mapping for DELETE."""
        return self.new or {}


def parse_request(review: Mapping[str, Any]) -> AdmissionRequest:
    """Parse an AdmissionReview. Raise ReviewError if it is malformed."""
    if review.get("apiVersion") != API_VERSION or review.get("kind") != KIND:
        result = f"{review.get('apiVersion')!r}, {review.get('kind')!r}"
        raise ReviewError(f"apiVersion and kind: must be {API_VERSION} and {KIND}, got {result}")
    request = _get_object(review, "request")
    uid = request.get("uid")
    if not isinstance(uid, str) or not uid:
        raise ReviewError(f"request.uid: must be a non-empty string, got {uid!r}")
    kind = _get_object(request, "kind")
    operation = _parse_operation(request.get("operation"))
    new, old = request.get("object"), request.get("oldObject")
    needed = "oldObject" if operation is Operation.DELETE else "object"
    if not isinstance(request.get(needed), dict):
        raise ReviewError(f"request.{needed}: must be an object, got {type(request.get(needed)).__name__}")
    return AdmissionRequest(
        uid=uid,
        operation=operation,
        group=str(kind.get("group") or ""),
        kind=str(kind.get("kind") or ""),
        namespace=str(request.get("namespace") or ""),
        name=str(request.get("name") or ""),
        new=new if isinstance(new, dict) else None,
        old=old if isinstance(old, dict) else None,
        has_uid_precondition=bool(Field("", request).at("options.preconditions.uid").text),
    )


def allow(uid: str, warnings: Sequence[str] = ()) -> dict[str, Any]:
    return _build_review({"uid": uid, "allowed": True, **({"warnings": list(warnings)} if warnings else {})})


def deny(request: AdmissionRequest, errors: Sequence[FieldError]) -> dict[str, Any]:
    """Return a 422 Invalid response that lists the errors."""
    reported = errors[:MAX_REPORTED_ERRORS]
    rest = len(errors) - len(reported)
    lines = [f"- {error}" for error in reported] + ([f"- and {rest} more"] if rest else [])
    count = "1 error" if len(errors) == 1 else f"{len(errors)} errors"
    causes = [{"reason": error.reason.value, "message": error.message, "field": error.field} for error in reported]
    message = f"{request.kind} {request.name or 'without a name'} has {count}:\n" + "\n".join(lines)
    return _build_denial(request, 422, "Invalid", message, causes=causes)


def forbid(request: AdmissionRequest, message: str) -> dict[str, Any]:
    """Return a 403 Forbidden response."""
    return _build_denial(request, 403, "Forbidden", message)


def deny_retryable(request: AdmissionRequest, message: str) -> dict[str, Any]:
    """Return a 503 ServiceUnavailable response that asks the client to retry."""
    return _build_denial(request, 503, "ServiceUnavailable", message, retryAfterSeconds=1)


def _build_denial(request: AdmissionRequest, code: int, reason: str, message: str, **details: object) -> dict[str, Any]:
    status = {
        "apiVersion": "v1",
        "kind": "Status",
        "metadata": {},
        "status": "Failure",
        "message": message,
        "reason": reason,
        "details": {"name": request.name, "group": request.group, "kind": request.kind, **details},
        "code": code,
    }
    return _build_review({"uid": request.uid, "allowed": False, "status": status})


def _build_review(response: Mapping[str, Any]) -> dict[str, Any]:
    return {"apiVersion": API_VERSION, "kind": KIND, "response": response}


def _get_object(parent: Mapping[str, Any], field: str) -> Mapping[str, Any]:
    value = parent.get(field)
    if not isinstance(value, dict):
        raise ReviewError(f"{field}: must be an object, got {type(value).__name__}")
    return value


def _parse_operation(value: object) -> Operation:
    try:
        return Operation(str(value))
    except ValueError:
        raise ReviewError(f"request.operation: must be one of {', '.join(Operation)}, got {value!r}") from None


class LookupUnavailableError(Exception):
    """A temporary failure to read a referenced object. The request is denied as retryable."""


class ObjectReader(Protocol):
    """A reader of referenced objects. It must confirm a cache miss with the API server before returning None."""

    async def provider(self, name: str) -> Provider | None:
        """Return the Provider of that name. Raises LookupUnavailableError."""

    async def zone(self, key: ObjectKey) -> Zone | None:
        """Return the Zone of that key. Raises LookupUnavailableError."""


class NullReader:
    """A reader whose lookups always fail, for callers that only list the hooks."""

    async def provider(self, name: str) -> Provider | None:
        raise LookupUnavailableError(f"cannot read Provider {name}: no API client is configured")

    async def zone(self, key: ObjectKey) -> Zone | None:
        raise LookupUnavailableError(f"cannot read Zone {key}: no API client is configured")


_log = structlog.get_logger(__name__)

type Handler = Callable[[Mapping[str, Any]], Awaitable[dict[str, Any]]]
type _Responder = Callable[[AdmissionRequest], Awaitable[dict[str, Any]]]
type Validator = Callable[[AdmissionRequest], Awaitable[list[FieldError]]]
type Warner = Callable[[str, ReadOnlyManifest, ReadOnlyManifest | None], Sequence[str]]

UPDATES: Final = frozenset({Operation.UPDATE})
DELETES: Final = frozenset({Operation.DELETE})
WRITES: Final = frozenset({Operation.CREATE, Operation.UPDATE})


@dataclass(frozen=True, slots=True)
class AdmissionHook:
    """An admission handler and the resource, subresource and operations that it validates."""

    resource: ResourceRef
    subresource: str | None
    operations: frozenset[Operation]
    handler: Handler

    @property
    def path(self) -> str:
        """URL path of the hook below the webhook server."""
        path = f"/validate/{self.resource.group}/{self.resource.version}/{self.resource.plural}"
        return f"{path}/{self.subresource}" if self.subresource else path

    async def review(self, new: ReadOnlyManifest, old: ReadOnlyManifest | None) -> dict[str, Any]:
        """Return the response to a write, without an API server. `old` is None for a creation."""
        ref = self.resource
        request = {
            "uid": "in-process",
            "kind": {"group": ref.group, "version": ref.version, "kind": ref.kind},
            "operation": Operation.CREATE if old is None else Operation.UPDATE,
            "namespace": new["metadata"].get("namespace", ""),
            "name": new["metadata"]["name"],
            "object": new,
            "oldObject": old,
        }
        review = await self.handler({"apiVersion": API_VERSION, "kind": KIND, "request": request})
        return dict(review["response"])


class AdmissionHandlers:
    """The admission handlers for the core kinds and for provider-specific kinds.

    `cached_unit` reads a ZoneUnit from a cache that may lag. `is_terminating` returns whether a namespace is being
    deleted, and raises LookupUnavailableError. `warn` returns the warnings about a Zone or ZoneClass, from its kind and
    its new and old versions.
    """

    def __init__(
        self,
        reader: ObjectReader,
        extension_kinds: Iterable[ExtensionKind] = (),
        cached_unit: Callable[[ObjectKey], ZoneUnit | None] = lambda _: None,
        is_terminating: Callable[[str], Awaitable[bool]] | None = None,
        warn: Warner = lambda *_: (),
    ) -> None:
        self._warn = warn
        self._is_terminating = is_terminating
        self._cached_unit = cached_unit
        self._reader = reader
        self._extension_kinds = tuple(extension_kinds)
        self._contracts = ContractCache()

    def hooks(self) -> tuple[AdmissionHook, ...]:
        served, storage = self._resolve, self._resolve_storage
        return (
            _spec_hook(PROVIDERS, _adapt_validator(lambda new, _: validate_provider(new))),
            _spec_hook(ZONE_CLASSES, _with_contract(validate_zone_class, served), warn=self._warn),
            _status_hook(ZONE_CLASSES, _adapt_validator(lambda new, _: validate_zone_class_status(new))),
            _spec_hook(ZONES, self._validate_zone, warn=self._warn),
            _status_hook(ZONES, _with_contract(validate_zone_status, self._resolve_reporter)),
            AdmissionHook(RECORD_SETS, None, WRITES, partial(_handle_review, self._validate_record_set)),
            _status_hook(RECORD_SETS, _with_contract(validate_record_set_status, self._resolve_reporter)),
            AdmissionHook(ZONE_UNITS, None, WRITES | DELETES, self._unit_handler()),
            _status_hook(ZONE_UNITS, _with_contract(validate_zone_unit_status, storage)),
            # Withdrawals and waivers have metadata rules, so metadata-only updates are validated too.
            _spec_hook(RECORD_WITHDRAWALS, self._validate_withdrawal, section=None),
            _status_hook(RECORD_WITHDRAWALS, _with_contract(validate_withdrawal_status, storage)),
            _spec_hook(RECORD_WITHDRAWAL_WAIVERS, _adapt_validator(validate_waiver), section=None),
            _status_hook(RECORD_WITHDRAWAL_WAIVERS, _adapt_validator(lambda new, _: validate_waiver_status(new))),
            *_extension_hooks(self._extension_kinds),
            *(
                AdmissionHook(own.kind.ref, None, WRITES | DELETES, partial(_handle_review, self._validate_publication))
                for own in self._extension_kinds
                if own.publishes_zone
            ),
        )

    async def _validate_publication(self, request: AdmissionRequest) -> dict[str, Any]:
        """Reject an object that would publish a domain that its Zone does not hold."""
        if request.operation is Operation.DELETE:
            old = Field("", request.old)
            name = old.at("spec.page.zone").text or old.at("metadata.name").text or ""
            return await self._protect_from_namespace_deletion(
                request, ObjectKey(request.namespace, zone_name_of(name))
            )
        domain, previous = (Field("", each).at("spec.domainName").text for each in (request.new, request.old))
        if domain in (None, previous):
            return allow(request.uid)
        key = ObjectKey(request.namespace, request.name)
        zone = await self._reader.zone(key._replace(name=zone_name_of(key.name)))
        problem = f"{request.kind} {key} requires an accepted Zone {key} for {domain}"
        if zone is None or zone.spec.domain_name != domain:
            return forbid(request, f"{problem}. Create that Zone; the manager generates the {request.kind}.")
        unit = self._cached_unit(key)
        if unit is None or unit.spec.zone.domain_name != domain:
            # Retryable, because this replica's cache may be behind the leader's.
            return deny_retryable(request, f"{problem}. Check the Zone's Accepted condition.")
        return allow(request.uid)

    async def _validate_zone(self, request: AdmissionRequest) -> list[FieldError]:
        errors = validate_zone(request.object, request.old, await self._resolve(request))
        return errors + list(validate_moves(request.object, request.old))

    async def _validate_record_set(self, request: AdmissionRequest) -> dict[str, Any]:
        if _poses_as_generated(request):
            problem = f"RecordSet {request.name} was not generated for a source, so it cannot get the labels of one"
            return forbid(request, f"{problem}. To hand its name over, create the source and delete the RecordSet.")
        if request.operation not in WRITES or _is_unchanged("spec", request):
            return allow(request.uid)
        resolution, zone = await self._resolve(request), await self._lookup_zone(request)
        domain = zone.spec.domain_name if zone else None
        await next_stage()
        if errors := validate_record_set(request.object, request.old, resolution, domain):
            for index, error in enumerate(errors):
                if zone and error.field == "spec.provider" and request.old is None:  # A tenant cannot read the Zone.
                    errors[index] = replace(error, allowed=f"{error.allowed}; {format_provider_hint(zone)}")
            return deny(request, errors)
        await next_stage()
        # A client prints the warnings of many manifests together, without saying which object each is about.
        spec = request.object["spec"]
        subject = f"{owner_fqdn(spec['name'], Fqdn(domain)) if domain else spec['name']} {spec['type']}"
        warnings = [f"{subject}: {each}" for each in record_set_warnings(request.object, domain)]
        if zone is not None:
            warnings += tenant_warnings(request.object, request.namespace, zone)
        return allow(request.uid, warnings)

    async def _validate_withdrawal(self, request: AdmissionRequest) -> list[FieldError]:
        resolution = None if _is_unchanged("spec", request) else await self._resolve(request)
        return validate_withdrawal(request.object, request.old, resolution)

    def _unit_handler(self) -> Handler:
        validate = _make_responder("spec", _with_contract(validate_zone_unit, self._resolve_storage))

        async def respond(request: AdmissionRequest) -> dict[str, Any]:
            is_delete = request.operation is Operation.DELETE
            return await (self._validate_unit_delete(request) if is_delete else validate(request))

        return partial(_handle_review, respond)

    async def _validate_unit_delete(self, request: AdmissionRequest) -> dict[str, Any]:
        ref = Field("", request.old).at("spec.zone.ref")
        namespace, name = ref.child("namespace").text, ref.child("name").text
        zone = await self._reader.zone(ObjectKey(namespace, name)) if namespace and name else None
        is_active = zone is not None and not zone.deleting
        error = validate_zone_unit_delete(request.old or {}, is_active, names_uid=request.has_uid_precondition)
        if error:
            return forbid(request, error)
        return await self._protect_from_namespace_deletion(request, zone.key) if zone else allow(request.uid)

    async def _protect_from_namespace_deletion(self, request: AdmissionRequest, key: ObjectKey) -> dict[str, Any]:
        """Keep an object that serves a Zone while its namespace is emptied, because the Zone may have to wait.

        Kubernetes empties a namespace without preconditions and retries. The controllers, which delete these objects
        once the Zone is done, name the UID.
        """
        if request.has_uid_precondition or self._is_terminating is None or not is_subdomain(key.name):
            return allow(request.uid)
        if await self._reader.zone(key) is None or not await self._is_terminating(key.namespace):
            return allow(request.uid)
        return forbid(request, f"this {request.kind} stays until Zone {key} is deleted; see the Zone's conditions")

    async def _resolve(self, request: AdmissionRequest) -> Resolution:
        ref = provider_ref(request.object)
        return self._contracts.resolve(await self._reader.provider(ref.name), ref) if ref else None

    async def _resolve_storage(self, request: AdmissionRequest) -> Resolution:
        ref = provider_ref(request.object)
        return self._contracts.storage(await self._reader.provider(ref.name), ref.name) if ref else None

    async def _resolve_reporter(self, request: AdmissionRequest) -> Resolution:
        """Resolve the provider that a status comes from. After a move, that is not the one in the spec."""
        name = Field("", request.object).at("status.provider.name").text
        if not name or not is_subdomain(name):
            return await self._resolve_storage(request)
        return self._contracts.storage(await self._reader.provider(name), name)

    async def _lookup_zone(self, request: AdmissionRequest) -> Zone | None:
        """Return a RecordSet's Zone, or None if it does not exist."""
        zone_ref = Field("", request.object).at("spec.zoneRef")
        namespace, name = zone_ref.child("namespace").text or request.namespace, zone_ref.child("name").text
        if not namespace or not name or not is_subdomain(name):
            return None
        return await self._reader.zone(ObjectKey(namespace, name))


def _poses_as_generated(request: AdmissionRequest) -> bool:
    """Return whether an update adds the labels that exempt a RecordSet from deletion protection."""
    if request.old is None or request.new is None:
        return False
    before, after = (each.get("metadata", {}).get("labels") or {} for each in (request.old, request.new))
    return has_source_beside_it(request.namespace, after) and not has_source_beside_it(request.namespace, before)


def _make_responder(section: str | None, validate: Validator, warn: Warner | None = None) -> _Responder:
    """Return a function that runs `validate` when `section` changes, or on every write if `section` is None.

    Skipping unchanged sections allows finalizers to be removed after the Provider has been deleted.
    """

    async def respond(request: AdmissionRequest) -> dict[str, Any]:
        if request.operation not in WRITES or (section is not None and _is_unchanged(section, request)):
            return allow(request.uid)
        if errors := await validate(request):
            return deny(request, errors)
        return allow(request.uid, warn(request.kind, request.object, request.old) if warn is not None else ())

    return respond


async def _handle_review(respond: _Responder, review: Mapping[str, Any]) -> dict[str, Any]:
    """Call `respond` and turn a failed lookup into a retryable denial."""
    await next_stage()
    request = parse_request(review)
    if problem := _find_excess(request):
        message = f"{request.kind} {request.name} cannot be stored: {problem}."
        return _build_denial(request, 422, "Invalid", message)
    try:
        return await respond(request)
    except LookupUnavailableError as error:
        _log.warning("admission.lookup_unavailable", kind=request.kind, name=request.name, error=str(error))
        return deny_retryable(
            request, f"{request.kind} {request.name} cannot be validated right now; try again: {error}"
        )


def _find_excess(request: AdmissionRequest) -> str | None:
    """Return why the written object is too much for the controllers to read or write, or None if it is not.

    An object that is already stored in that state stays writable, so that it can be repaired and finalized.
    """
    if request.new is None:
        return None
    problem = _describe_excess(request.kind, request.new)
    if problem is None:
        return None
    was_excessive = request.old is not None and _describe_excess(request.kind, request.old) is not None
    return None if was_excessive and _is_unchanged("spec", request) else problem


def _describe_excess(kind: str, obj: Mapping[str, Any]) -> str | None:
    if not is_readable(obj):
        return UNREADABLE_REASON
    metadata = obj.get("metadata")
    if not isinstance(metadata, dict):
        return None
    if problem := find_oversized_metadata(metadata, all_annotations=True):
        return problem
    if kind != RECORD_SETS.kind:
        return None
    # The API server merges these at every write. A shared zone waits for the writes of each tenant's finalizers and status.
    tracked_fields = orjson.dumps(metadata.get("managedFields")).count(b'":{')
    if tracked_fields > MAX_TRACKED_FIELDS:
        return f"metadata.managedFields: must list at most {MAX_TRACKED_FIELDS} fields, got {tracked_fields}"
    return None


def _extension_hooks(kinds: Iterable[ExtensionKind]) -> Iterator[AdmissionHook]:
    for extension in kinds:
        if extension.validate_spec is not None:
            yield _spec_hook(extension.kind.ref, _adapt_validator(extension.validate_spec))
        if extension.validate_status is not None:
            yield _status_hook(extension.kind.ref, _adapt_validator(extension.validate_status))


def _spec_hook(
    ref: ResourceRef, validate: Validator, section: str | None = "spec", warn: Warner | None = None
) -> AdmissionHook:
    return AdmissionHook(ref, None, WRITES, partial(_handle_review, _make_responder(section, validate, warn)))


def _status_hook(ref: ResourceRef, validate: Validator) -> AdmissionHook:
    return AdmissionHook(ref, "status", UPDATES, partial(_handle_review, _make_responder("status", validate)))


def _with_contract(
    validate: Callable[[ReadOnlyManifest, ReadOnlyManifest | None, Resolution], list[FieldError]],
    resolve: Callable[[AdmissionRequest], Awaitable[Resolution]],
) -> Validator:
    async def run(request: AdmissionRequest) -> list[FieldError]:
        return validate(request.object, request.old, await resolve(request))

    return run


def _adapt_validator(validate: ObjectValidator) -> Validator:
    async def run(request: AdmissionRequest) -> list[FieldError]:
        return list(validate(request.object, request.old))

    return run


def _is_unchanged(section: str, request: AdmissionRequest) -> bool:
    return request.old is not None and request.object.get(section) == request.old.get(section)
