"""Server-side apply of manifests, in the order of their dependencies."""

import asyncio
from collections.abc import AsyncGenerator, Mapping, Sequence, Set
from contextlib import suppress
from dataclasses import dataclass
from itertools import groupby
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

from dns_api.operations.output.errors import format_api_error, parse_causes
from dns_api.operations.read.warning_headers import defer_warnings, report_warnings
from lib.kube.client import Client
from lib.kube.discovery import Discovery
from lib.kube.documents import Document, DocumentError, select_definitions
from lib.kube.errors import (
    BadRequest,
    ConfigError,
    Forbidden,
    Invalid,
    KubeError,
    NotFound,
    ResourceNotServed,
    Unauthorized,
    Unavailable,
)
from lib.kube.objects import ObjectKey, ResourceRef

if TYPE_CHECKING:
    from dns_api.operations.change.action import Action

FIELD_MANAGER: Final = "dns-api-apply"
MAX_CONCURRENT_APPLIES: Final = 16
ESTABLISHED_ATTEMPTS: Final = 50
ESTABLISHED_POLL_S: Final = 0.1
TIMESTAMP_RESOLUTION_S: Final = 1.0
_CRD_KIND: Final = "CustomResourceDefinition"
_COMPARED_METADATA: Final = frozenset({"finalizers", "ownerReferences"})


@dataclass(frozen=True, slots=True)
class ApplyOptions:
    """The settings for applying manifests.

    `namespace` is used for manifests that name no namespace. With `enforce_namespace`, a manifest that names a
    different namespace is rejected.
    """

    namespace: str
    enforce_namespace: bool = False
    dry_run: bool = False
    force: bool = False

    def resolve_namespace(self, ref: ResourceRef, metadata: dict[str, Any]) -> str | None:
        """Set the default namespace in `metadata`, in place. Return an error if the manifest's namespace is wrong."""
        if not ref.namespaced:
            found = metadata.pop("namespace", None)
            return f"metadata.namespace: must not be set, because {ref.kind} is cluster-scoped" if found else None
        found = metadata["namespace"] = metadata.get("namespace") or self.namespace
        if self.enforce_namespace and found != self.namespace:
            return f"metadata.namespace: must match --namespace {self.namespace!r}, got {found!r}"
        return None


@dataclass(frozen=True, slots=True)
class Write:
    """The creation (no `old`), update or deletion (no `new`) of an object, as the API server stores it."""

    ref: ResourceRef
    old: dict[str, Any] | None
    new: dict[str, Any] | None

    @property
    def manifest(self) -> dict[str, Any]:
        return next(each for each in (self.new, self.old) if each)


@dataclass(frozen=True, slots=True)
class ApplyResult:
    """A successful apply. `verb` is created, configured or unchanged."""

    display_name: str
    verb: str
    write: Write


def format_object_name(ref: ResourceRef, name: str) -> str:
    """Format a name as kubectl does: `zone.dns.appthrust.io/example`."""
    kind = ref.kind.lower()
    return f"{kind}.{ref.group}/{name}" if ref.group else f"{kind}/{name}"


async def apply_documents(
    client: Client, documents: Sequence[Document], settings: ApplyOptions
) -> AsyncGenerator[ApplyResult | DocumentError]:
    """Apply manifests in dependency order, concurrently within each stage, and yield each result.

    Raises KubeError if the server is unreachable or authentication fails.
    """
    applier = _Applier(client, settings)
    semaphore = asyncio.Semaphore(MAX_CONCURRENT_APPLIES)

    async def apply_one(document: Document) -> ApplyResult | DocumentError:
        async with semaphore:
            return await applier.apply(document)

    documents, conflicts = select_definitions(documents, settings.namespace)
    for conflict in conflicts:
        yield conflict
    order = attrgetter("stage", "was_rejected")
    for (_, was_rejected), stage in groupby(sorted(documents, key=order), key=order):
        if was_rejected and not settings.dry_run:
            # These manifests were exported with Accepted=False, for example after losing a conflict. The oldest object
            # wins a conflict, and creation timestamps have a resolution of one second. Wait that long, so that the
            # previous winners are older and win again.
            await asyncio.sleep(TIMESTAMP_RESOLUTION_S)

        with defer_warnings() as warnings:
            tasks = [asyncio.create_task(apply_one(document)) for document in stage]
        try:
            for task in tasks:
                yield await task
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
            report_warnings(warnings)


class _Applier:
    def __init__(self, client: Client, settings: ApplyOptions) -> None:
        self._client = client
        self._settings = settings
        self._discovery = Discovery(client)
        self._discovery_lock = asyncio.Lock()
        self._defined: set[tuple[str, str]] = set()
        self._action: Action | None = None

    async def apply(self, document: Document) -> ApplyResult | DocumentError:
        try:
            async with self._discovery_lock:
                ref = await self._resolve_resource(document)
            if message := self._settings.resolve_namespace(ref, document.content["metadata"]):
                return DocumentError(document.location, (message,), document.display_name)
            return await self._apply(ref, document)
        except KubeError as error:
            _raise_if_fatal(error)
            return DocumentError(document.location, tuple(format_api_error(error)), document.display_name)

    async def _resolve_resource(self, document: Document) -> ResourceRef:
        """Look up the API resource of a manifest's kind. If this run has just applied the kind's CRD, wait for it."""
        kind = (document.api_version.partition("/")[0], document.kind)
        for _ in range(ESTABLISHED_ATTEMPTS - 1 if kind in self._defined else 0):
            with suppress(ResourceNotServed):
                return await self._discovery.resolve_kind(document.api_version, document.kind)
            await asyncio.sleep(ESTABLISHED_POLL_S)
        return await self._discovery.resolve_kind(document.api_version, document.kind)

    async def _apply(self, ref: ResourceRef, document: Document) -> ApplyResult | DocumentError:
        content, key = document.content, ObjectKey.parse(document.content)
        name, before = format_object_name(ref, key.name), None
        with suppress(NotFound):
            before = await self._client.get(ref, namespace=key.namespace, name=key.name)
        if before is not None and before.get("kind") == "RecordSet":
            content = _keep_core_finalizer(before, content)
        if ref.kind == "RecordSet" or (ref.kind in ("Zone", "ZoneClass") and before is not None):
            content = await self._stamp(ref, before, content)
        try:
            after = await self._client.apply(
                ref,
                content,
                manager=FIELD_MANAGER,
                force=self._settings.force,
                dry_run=self._settings.dry_run,
                field_validation="Strict",
            )
        except KubeError as error:
            _raise_if_fatal(error)
            return DocumentError(document.location, tuple(await self._collect_errors(ref, content, error)), name)
        if ref.kind == _CRD_KIND and not self._settings.dry_run:
            self._defined.add((content["spec"]["group"], content["spec"]["names"]["kind"]))
        return ApplyResult(name, _verb(before, after, content), Write(ref, before, dict(after)))

    async def _stamp(self, ref: ResourceRef, live: Mapping[str, Any] | None, content: dict[str, Any]) -> dict[str, Any]:
        """Mark a manifest as part of this run, so that the history shows the run as one entry."""
        # Imported lazily to keep CLI startup fast.
        from controllers.api.action import ACTION_ANNOTATION, notes_in
        from dns_api.operations.change.action import current_action

        spec, given = content.get("spec"), content["metadata"].get("annotations") or {}
        if not isinstance(spec, dict) or not isinstance(given, dict):
            return content  # The API server reports the mistake.
        stored = (live["metadata"].get("annotations") or {}) if live else {}
        # An exported manifest can have the annotation of an earlier action.
        annotations = {name: value for name, value in given.items() if name != ACTION_ANNOTATION}
        self._action = self._action or current_action()
        result = {"metadata": {"annotations": notes_in(stored) | notes_in(given)}, "spec": _predict_spec(live, spec)}
        stamp = self._action.stamp(result, live, FIELD_MANAGER)["metadata"]["annotations"].get(ACTION_ANNOTATION)
        if live is None or ACTION_ANNOTATION not in stored or _owns(live, "annotations", f"f:{ACTION_ANNOTATION}"):
            stamp = stamp or stored.get(ACTION_ANNOTATION)  # Omitting our own annotation would remove it.
        elif self._settings.dry_run:
            stamp = None
        elif stamp:  # Replacing the annotation of another command would be a conflict, so remove that first.
            with suppress(Forbidden, Invalid, NotFound):
                removal = {"metadata": {"annotations": {ACTION_ANNOTATION: None}}}
                await self._client.patch_merge(ref, removal, **ObjectKey.parse(live)._asdict())
        if stamp:
            annotations[ACTION_ANNOTATION] = stamp
        if annotations == given:
            return content
        return content | {"metadata": content["metadata"] | {"annotations": annotations}}

    async def _collect_errors(self, ref: ResourceRef, content: Mapping[str, Any], error: KubeError) -> list[str]:
        """Return all errors for a manifest that the API server has rejected.

        The API server stops at unknown fields, before it validates any values. So send a second request, a dry run that
        ignores unknown fields, to report the invalid values at the same time.
        """
        found = list(format_api_error(error))
        if not (isinstance(error, BadRequest | Unavailable) and parse_causes(error)):
            return found
        try:
            await self._client.create(ref, content, dry_run=True, field_validation="Ignore")
        except Invalid as further:
            known = {cause.field for cause in parse_causes(error)}
            values = [cause for cause in parse_causes(further) if cause.field and cause.field not in known]
            found += [f"{cause.field}: {cause.message}" for cause in values]
        except KubeError:
            pass  # Report only the original error.
        return found


def _keep_core_finalizer(live: Mapping[str, Any], content: dict[str, Any]) -> dict[str, Any]:
    """Add the core controller's finalizer to a manifest if `dns-api apply` owns that finalizer on the live object.

    That is the case after an import. Server-side apply removes the fields that a field manager owns but no longer
    sends, so applying the manifest as it is would remove the finalizer.
    """
    from controllers.api.group import CORE_FINALIZER, with_core_finalizer  # Imported lazily to keep CLI startup fast.

    listed = content["metadata"].get("finalizers") or []
    is_well_formed = isinstance(listed, list) and all(isinstance(each, str) for each in listed)
    owns_finalizer = _owns(live, "finalizers", f'v:"{CORE_FINALIZER}"')
    return with_core_finalizer(content) if is_well_formed and owns_finalizer else content


def _owns(live: Mapping[str, Any], section: str, entry: str) -> bool:
    """Return whether an earlier apply has set an entry in a section of an object's metadata."""
    return any(
        entry in each.get("fieldsV1", {}).get("f:metadata", {}).get(f"f:{section}", {})
        for each in live["metadata"].get("managedFields") or ()
        if (each.get("manager"), each.get("operation")) == (FIELD_MANAGER, "Apply")
    )


def _raise_if_fatal(error: KubeError) -> None:
    """Re-raise connection and authentication errors, which affect every manifest."""
    if isinstance(error, ConfigError | Unauthorized) or (isinstance(error, Unavailable) and not error.code):
        raise error


def _verb(before: Mapping[str, Any] | None, after: Mapping[str, Any], content: Mapping[str, Any]) -> str:
    if before is None:
        return "created"
    named = _COMPARED_METADATA & content["metadata"].keys() | {"labels", "annotations"}
    return "unchanged" if _comparable_content(before, named) == _comparable_content(after, named) else "configured"


def _comparable_content(obj: Mapping[str, Any], named: Set[str]) -> dict[str, Any]:
    """Return an object without its status, and with only the metadata fields in `named`.

    Controllers can update the omitted fields at any time. Such an update must not make an apply count as "configured".
    """
    metadata = {name: value for name, value in obj["metadata"].items() if name in named}
    return {name: value for name, value in obj.items() if name != "status"} | {"metadata": metadata}


def _predict_spec(live: Mapping[str, Any] | None, spec: dict[str, Any]) -> Any:
    if live is None:
        return spec
    return live["spec"] | spec if live["kind"] == "RecordSet" else overlay(live["spec"], spec)


def overlay(stored: Any, given: Any) -> Any:
    """Return about what applying `given` makes of `stored`, which also has the defaults that the API server has added."""
    if isinstance(stored, dict) and isinstance(given, dict):
        return stored | {name: overlay(stored.get(name), each) for name, each in given.items()}
    if isinstance(stored, list) and isinstance(given, list) and len(stored) == len(given):
        return list(map(overlay, stored, given, strict=True))
    return given
