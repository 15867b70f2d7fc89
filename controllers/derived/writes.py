"""Writes of generated objects."""

from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from typing import Any, Final

from controllers.api.endpoint import EndpointRecordSet
from controllers.api.endpoint_group import MANAGED_BY_LABEL
from controllers.api.group import RECORD_SETS, with_core_finalizer
from controllers.api.record_set import RecordSet
from lib.kube.client import Client
from lib.kube.errors import BadRequest, Forbidden, Invalid, NotFound, TooLarge
from lib.kube.objects import ResourceRef

REJECTION_ERRORS: Final = (BadRequest, Forbidden, Invalid, NotFound, TooLarge)
"""The errors of a write that an immediate retry would get again."""

type Admit = Callable[[ResourceRef, Mapping[str, Any]], Awaitable[None]]
"""Raises the KubeError with which admission would deny a manifest."""


async def leave_to_api_server(ref: ResourceRef, manifest: Mapping[str, Any]) -> None:
    """Admit any manifest, because the API server will call the webhook."""


async def write_generated(
    client: Client,
    ref: ResourceRef,
    manifest: Mapping[str, Any],
    existing: EndpointRecordSet | RecordSet | None,
    annotations: Iterable[str],
    manager: str | None = None,
) -> None:
    """Write an object, removing the spec fields and those `annotations` that the manifest omits. Raises KubeError.

    Removals use a merge patch, because server-side apply keeps the fields and hostnames of other field managers,
    such as a restore tool. An uncached object is not forced, because another client may just have created it.
    The field `manager` defaults to the manifest's managed-by label.
    """
    manager = manager or manifest["metadata"]["labels"][MANAGED_BY_LABEL]
    if existing is not None:
        meta, spec = existing.meta, existing.spec.dump()
        present = dict.fromkeys(meta.annotations.keys() & annotations)
        patch = _with_removals({"metadata": {"annotations": present}, "spec": spec}, manifest)
        if patch != manifest or set(spec.get("hostnames", ())).difference(manifest["spec"].get("hostnames", ())):
            with suppress(NotFound):
                await client.patch_merge(ref, patch, namespace=meta.namespace, name=meta.name, field_manager=manager)
                return
    if ref == RECORD_SETS:
        manifest = with_core_finalizer(manifest)
    await client.apply(ref, manifest, manager=manager, force=existing is not None)


def _with_removals(old: Any, new: Any) -> Any:
    """Return `new` with a null for each field that only `old` has."""
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return new
    return dict.fromkeys(old) | {name: _with_removals(old.get(name), value) for name, value in new.items()}
