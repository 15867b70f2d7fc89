"""The example zone of `make run`, which is created once and is an ordinary zone from then on.

The file `example` in the data directory records the progress:

| File      | Installation                             | Action at startup                         | File afterwards |
|-----------|------------------------------------------|-------------------------------------------|-----------------|
| absent    | has no Zones, and has never applied `-f` | Write `started`, then create the objects. | `finished`      |
| absent    | is in use                                | Create nothing.                           | `finished`      |
| started   | any                                      | Create the objects that are missing.      | `finished`      |
| finished  | any                                      | Create nothing.                           | `finished`      |
"""

import asyncio
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

from controllers.api.group import ZONES
from dns_api.standalone.store.data_dir import write_private
from dns_api.standalone.up.config import FIELD_MANAGER
from dns_api.standalone.up.manifest_source import DEFAULT_NAMESPACE, ManifestDocument, read_manifests
from dns_api.standalone.up.prune import Pruner
from lib.base.paths import exists
from lib.kube.client import Client
from lib.kube.discovery import Discovery
from lib.kube.documents import DocumentError, list_manifest_files
from lib.kube.errors import Conflict, KubeError, NotFound
from lib.kube.objects import ObjectKey, ResourceRef

APPLY_FIELD_MANAGER: Final = "dns-api-apply"
"""The field manager of `dns-api apply`. Sharing it lets that command change the example without a conflict."""
PROGRESS_FILE: Final = "example"
_STARTED: Final = b"started\n"
_FINISHED: Final = b"finished\n"
_MAX_CONFLICTS: Final = 10


class Example:
    """The manifests in `directory`, as objects of the installation in `data_dir`."""

    def __init__(self, client: Client, directory: Path, data_dir: Path, pruner: Pruner) -> None:
        self._client = client
        self._discovery = Discovery(client)
        self._directory = directory
        self._progress_file = data_dir / PROGRESS_FILE
        self._pruner = pruner

    async def set_up(self) -> tuple[list[ManifestDocument], list[DocumentError]]:
        """Create the example if it is due, and return the created documents and the failures.

        No existing object's spec is changed. After a failure, the next call continues.

        Raises:
            DataDirUnusableError: The progress cannot be saved.
        """
        documents, problems = await asyncio.to_thread(self._read_documents)
        if problems:
            return [], problems
        is_due = await self._is_due()
        if is_due:
            await self._save_progress(_STARTED)
        created: list[ManifestDocument] = []
        for document in documents:
            try:
                ref = await self._discovery.resolve_kind(document.api_version, document.content["kind"])
                if await self._get(ref, document) is not None:
                    await self._release(ref, document)
                elif is_due:
                    await self._client.apply(
                        ref, document.content, manager=APPLY_FIELD_MANAGER, field_validation="Strict"
                    )
                    created.append(document)
            except KubeError as error:
                problems.append(DocumentError(document.location, (error.message,)))
        if not problems:
            await self._save_progress(_FINISHED)
        return created, problems

    def _read_documents(self) -> tuple[list[ManifestDocument], list[DocumentError]]:
        documents: list[ManifestDocument] = []
        problems: list[DocumentError] = []
        for path in list_manifest_files([self._directory], exclude=self._progress_file.parent):
            found, errors = read_manifests(path)
            documents += [] if errors else found
            problems += errors
        for document in documents:
            document.content["metadata"].setdefault("namespace", DEFAULT_NAMESPACE)
        return sorted(documents, key=lambda each: each.stage), problems

    async def _is_due(self) -> bool:
        if exists(self._progress_file):
            return self._read_progress() == _STARTED
        # An installation that got the example from `up -f` has no progress file, and may have deleted the example.
        if exists(self._pruner.path):
            return False
        return not (await self._client.list(ZONES)).items

    def _read_progress(self) -> bytes:
        try:
            return self._progress_file.read_bytes()
        except OSError:
            return b""

    async def _save_progress(self, progress: bytes) -> None:
        if self._read_progress() != progress:
            await asyncio.to_thread(write_private, self._progress_file, progress)

    async def _get(self, ref: ResourceRef, document: ManifestDocument) -> dict[str, Any] | None:
        key = ObjectKey.parse(document.content)
        try:
            return await self._client.get(ref, name=key.name, namespace=key.namespace)
        except NotFound:
            return None

    async def _release(self, ref: ResourceRef, document: ManifestDocument) -> None:
        """Make an object editable that `up -f` applied from the example's manifests.

        Commands refuse to change an object that has the field manager of `up -f`, because they expect that the manifest
        is applied again.
        """
        # The controllers have just started, so a status update can come between reading and writing the object.
        for _ in range(_MAX_CONFLICTS):
            with suppress(Conflict):
                return await self._replace_field_manager(ref, document)
        return await self._replace_field_manager(ref, document)

    async def _replace_field_manager(self, ref: ResourceRef, document: ManifestDocument) -> None:
        obj = await self._get(ref, document)
        if obj is None:
            return
        metadata = obj["metadata"]
        applied_from = self._pruner.file_of(metadata["uid"])
        # The user's own manifests can declare an object of the same name. The directories are not compared, because
        # the checkout may have been moved.
        if applied_from is not None and applied_from.name != document.path.name:
            return
        entries = metadata.get("managedFields", [])
        managers = {entry["manager"] for entry in entries}
        if FIELD_MANAGER not in managers:
            return
        released = [entry for entry in entries if entry["manager"] != FIELD_MANAGER]
        if APPLY_FIELD_MANAGER not in managers:  # A field manager can have only one entry.
            released += [
                each | {"manager": APPLY_FIELD_MANAGER} for each in entries if each["manager"] == FIELD_MANAGER
            ]
        patch = {"metadata": {"resourceVersion": metadata["resourceVersion"], "managedFields": released}}
        await self._client.patch_merge(ref, patch, name=metadata["name"], namespace=metadata.get("namespace", ""))
