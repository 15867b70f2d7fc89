"""A local simulation of `dns-api apply` on a copy of the cluster's objects.

Each manifest is validated in the API server's order: field ownership, schema, admission. Unlike in a server-side dry
run, each manifest sees the objects of the earlier manifests. So a RecordSet can be checked against a Zone that the same
run creates.
"""

import copy
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cache
from typing import Final

from controllers.api.action import ACTION_ANNOTATION
from controllers.api.crd import KINDS, build_crd
from controllers.api.group import NAMESPACES, PROVIDERS, ZONES
from controllers.api.meta import ApiObject
from controllers.api.provider import Provider
from controllers.api.zone import Zone
from controllers.core.preview.zone_diff import ClusterState, FieldChange, diff_fields
from controllers.core.webhook.handler import AdmissionHandlers, AdmissionHook
from dns_api.operations.change.manifests import FIELD_MANAGER, ApplyOptions, Write, format_object_name
from dns_api.operations.change.predict.state import PARSERS, Objects, ParsedObjects
from dns_api.operations.output.errors import format_api_error
from dns_api.standalone.apiserver.metadata.object_meta import update_generation
from dns_api.standalone.apiserver.metadata.validation import validate_object_meta
from dns_api.standalone.fields.apply import ApplyConflictError, server_side_apply, validate_types
from dns_api.standalone.fields.merge_schema import MergeSchema, derive_merge_schema
from dns_api.standalone.openapi.builtin import get_builtin_schema
from dns_api.standalone.schema.structural import StructuralSchema, parse_node
from dns_api.standalone.status import ApiError
from lib.kube.documents import Document, DocumentError
from lib.kube.errors import Conflict, StatusCause, add_quoting_hint
from lib.kube.objects import Manifest, ObjectKey, ObjectMeta, ResourceRef

_BUILTIN_SOURCES: Final = (
    ("v1", "Service"),
    ("networking.k8s.io/v1", "Ingress"),
    ("discovery.k8s.io/v1", "EndpointSlice"),
)


@cache
def _load_schema(ref: ResourceRef) -> StructuralSchema:
    """Return the schema of a bundled CRD or of a built-in kind."""
    for kind in KINDS:
        if kind.ref == ref:
            return StructuralSchema.parse(build_crd(kind)["spec"]["versions"][0]["schema"]["openAPIV3Schema"])
    return StructuralSchema(parse_node(get_builtin_schema(ref.group, ref.version, ref.kind)))


def _validate_types(schema: MergeSchema, content: Manifest) -> list[str]:
    return [add_quoting_hint(each.removeprefix(".")) for each in validate_types(schema, content)]


@cache
def _load_source_schema(api_version: str, kind: str) -> MergeSchema:
    """Return the schema of a built-in kind of source. For any other kind, it describes only the metadata."""
    group, _, version = api_version.rpartition("/")
    untyped = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
    schema = get_builtin_schema(group, version, kind) if (api_version, kind) in _BUILTIN_SOURCES else untyped
    return derive_merge_schema(StructuralSchema(parse_node(schema)))


def _find_wrong_types(document: Document) -> list[str]:
    """Check a manifest that may be a source. Unknown fields pass, because the cluster's version may have them."""
    errors = _validate_types(_load_source_schema(document.api_version, document.kind), document.content)
    return [each for each in errors if ": expected " in each]


def _validate_object(ref: ResourceRef, schema: StructuralSchema, obj: Manifest, live: Manifest | None) -> list[str]:
    """Prune and default `obj` in place, and return its unknown fields and its metadata and schema errors."""
    unknown = [f"{path}: unknown field" for path in schema.prune(obj, live)]
    schema.default(obj, live)
    errors = validate_object_meta(ref.group, ref.plural, obj, live) + schema.validate(obj, live)
    return merge_errors(unknown, (error.message for error in errors))


async def run_admission(hook: AdmissionHook | None, obj: Manifest, live: Manifest | None) -> list[str]:
    """Call the admission hook, if any, and return its errors."""
    if hook is None:
        return []
    response = await hook.review(obj, live)
    if response["allowed"]:
        return []
    causes = response["status"].get("details", {}).get("causes", ())
    return [f"{cause['field']}: {cause['message']}" for cause in causes] or [response["status"]["message"]]


def merge_errors(first: Iterable[str], second: Iterable[str]) -> list[str]:
    """Merge `field: message` errors, dropping those in `second` for fields already reported in `first`."""
    errors = list(dict.fromkeys(first))
    fields = {error.partition(": ")[0] for error in errors}
    return errors + [error for error in dict.fromkeys(second) if error.partition(": ")[0] not in fields]


_REFS: Final = {(ref.api_version.rpartition("/")[0], ref.kind): ref for ref in PARSERS}


@dataclass(frozen=True, slots=True)
class AdmittedManifest:
    """A manifest that passed validation. `changes` is empty if the object is up to date."""

    document: Document
    ref: ResourceRef
    key: ObjectKey
    created: bool
    changes: tuple[FieldChange, ...]


@dataclass(frozen=True, slots=True)
class IgnoredManifest:
    """A manifest whose kind does not affect zones."""

    document: Document


class DryRun:
    """One simulated `dns-api apply`, with the cluster state `before` and `after` the apply.

    `writes` has the objects that the apply changes. `unreadable` lists the existing objects that could not be parsed,
    and that the simulation ignores.
    """

    def __init__(self, objects: Objects, settings: ApplyOptions, now: str, *, is_filtered: bool = False) -> None:
        """Start the simulation from the listed objects. `now` is the RFC 3339 creation timestamp for new objects.

        `is_filtered` means that `objects` covers only the namespaces in which the user has a role.
        """
        self.is_filtered = is_filtered
        self._objects = {ref: dict(objects.get(ref, {})) for ref in PARSERS}
        self._settings = settings
        self._now = now
        self._parsed = ParsedObjects()
        self.writes: dict[tuple[ResourceRef, ObjectKey], Write] = {}
        self.unreadable: list[tuple[ResourceRef, str]] = []
        for ref, found in self._objects.items():
            for key, obj in found.items():
                self._parse(ref, key, obj)
        self.before = self._parsed.snapshot()
        self._hooks = {hook.resource: hook for hook in AdmissionHandlers(self).hooks() if hook.subresource is None}

    @property
    def after(self) -> ClusterState:
        """The cluster state including all admitted manifests."""
        return self._parsed.snapshot()

    async def run(self, documents: Sequence[Document]) -> list[AdmittedManifest | IgnoredManifest | DocumentError]:
        """Return the result for each manifest, in apply order. Each object must have only one."""
        return [await self._admit(each) for each in sorted(documents, key=lambda each: each.stage)]

    async def provider(self, name: str) -> Provider | None:
        """Look up a Provider for the admission handlers."""
        found: Provider | None = self._parsed.by_resource[PROVIDERS].get(ObjectKey("", name))
        return found

    async def zone(self, key: ObjectKey) -> Zone | None:
        """Look up a Zone for the admission handlers."""
        found: Zone | None = self._parsed.by_resource[ZONES].get(key)
        return found

    async def _admit(self, document: Document) -> AdmittedManifest | IgnoredManifest | DocumentError:
        ref = _REFS.get((document.api_version.rpartition("/")[0], document.kind))
        if ref is None:
            if errors := _find_wrong_types(document):
                return DocumentError(document.location, tuple(errors), document.display_name)
            return IgnoredManifest(document)
        content = copy.deepcopy(document.content)
        name = format_object_name(ref, content["metadata"]["name"])
        errors = self._resolve_namespace(ref, content["metadata"])
        if errors:
            return DocumentError(document.location, tuple(errors), name)
        key = ObjectKey.parse(content)
        live = self._objects[ref].get(key)
        errors, obj = await self._validate(ref, content, live)
        if errors or obj is None:
            return DocumentError(document.location, tuple(errors), name)
        changes = tuple(_diff(live or {}, obj))
        if changes or live is None:
            self._objects[ref][key] = obj
            if not self._parse(ref, key, obj):
                return DocumentError(document.location, (self.unreadable.pop()[1],), name)
            self.writes[ref, key] = Write(ref, live, obj)
        return AdmittedManifest(document, ref, key, live is None, changes)

    def _resolve_namespace(self, ref: ResourceRef, metadata: Manifest) -> list[str]:
        """Default the namespace in place and return any errors."""
        if error := self._settings.resolve_namespace(ref, metadata):
            return [error]
        if not (namespace := metadata.get("namespace")):
            return []
        meta: ObjectMeta | None = self._parsed.by_resource[NAMESPACES].get(ObjectKey("", namespace))
        if meta is None:
            problem = "is not one in which you have a role" if self.is_filtered else "does not exist"
            return [f"metadata.namespace: namespace {namespace!r} {problem}"]
        if meta.deleting and ObjectKey(namespace, metadata["name"]) not in self._objects[ref]:
            return [f"metadata.namespace: namespace {namespace!r} is being deleted"]
        return []

    async def _validate(
        self, ref: ResourceRef, content: Manifest, live: Manifest | None
    ) -> tuple[list[str], Manifest | None]:
        """Return all errors in a manifest, and the object that applying the manifest to `live` would produce.

        The object is None if the manifest cannot be merged with `live`.
        """
        schema, hook = _load_schema(ref), self._hooks.get(ref)
        try:
            obj = self._apply(ref, _with_stored_action(content, live), live, schema)
        except ApplyConflictError as conflict:
            causes = tuple(StatusCause(cause["field"], cause["reason"], cause["message"]) for cause in conflict.causes)
            return list(format_api_error(Conflict(conflict.message, causes=causes))), None
        except ApiError as error:
            # The manifest cannot be merged, and a real API server would report only that. Run admission anyway, so that
            # the user sees all errors at once.
            undeclared = _validate_types(derive_merge_schema(schema), content)
            return merge_errors(undeclared or [error.message], await run_admission(hook, content, live)), None
        found = _validate_object(ref, schema, obj, live)
        return merge_errors(found, await run_admission(hook, obj, live)), obj

    def _apply(self, ref: ResourceRef, content: Manifest, live: Manifest | None, schema: StructuralSchema) -> Manifest:
        obj = copy.deepcopy(
            server_side_apply(
                live,
                content,
                manager=FIELD_MANAGER,
                force=self._settings.force,
                schema=schema,
                api_version=ref.api_version,
                kind=ref.kind,
                subresource="",
                now=self._now,
            )
        )
        obj.pop("status", None)
        if live is None:
            obj["metadata"] |= {"creationTimestamp": self._now, "generation": 1}
        else:
            update_generation(live, obj, has_status=True)
            obj |= {"status": live["status"]} if "status" in live else {}
        return obj

    def _parse(self, ref: ResourceRef, key: ObjectKey, obj: Manifest) -> bool:
        try:
            parsed = PARSERS[ref](obj)
        except ValueError as error:
            self.unreadable.append((ref, f"cannot parse {ref.kind} {key}: {' '.join(str(error).split())}"))
            return False
        if isinstance(parsed, ApiObject):
            # The controllers' parser drops the annotations of other tools. Keep them here, because a plan shows changes
            # to any annotation.
            parsed = replace(parsed, meta=ObjectMeta.parse(obj, all_annotations=True))
        self._parsed.by_resource[ref][key] = parsed
        return True


def _with_stored_action(content: Manifest, live: Manifest | None) -> Manifest:
    """Keep the annotation that names a RecordSet's latest action. `dns-api apply` maintains it, so it is no difference."""
    stamp = (live["metadata"].get("annotations") or {}).get(ACTION_ANNOTATION) if live else None
    given = content["metadata"].get("annotations") or {}
    if stamp is None or not isinstance(given, dict):
        return content
    return content | {"metadata": content["metadata"] | {"annotations": given | {ACTION_ANNOTATION: stamp}}}


def _diff(live: Manifest, obj: Manifest) -> Iterator[FieldChange]:
    yield from diff_fields(live.get("spec"), obj.get("spec"), "spec")
    for name in ("labels", "annotations"):
        before, after = (each.get("metadata", {}).get(name) for each in (live, obj))
        yield from diff_fields(before, after, f"metadata.{name}")
