"""Loading, applying and watching the manifests passed to `dns-api up -f`.

An invalid manifest does not block other files, but it suspends pruning.
"""

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from controllers.api.group import ZONES
from dns_api.standalone.store.errors import DataDirError
from dns_api.standalone.up.config import FIELD_MANAGER
from dns_api.standalone.up.prune import Pruner
from lib.kube.client import Client
from lib.kube.discovery import Discovery
from lib.kube.documents import (
    Document,
    DocumentError,
    Identity,
    ReadBudget,
    list_manifest_files,
    parse_file,
    prepare_for_apply,
    reject_conflicts,
)
from lib.kube.errors import KubeError, NotFound, add_quoting_hint
from lib.kube.objects import Manifest, ObjectMeta

POLL_INTERVAL_S: Final = 1.0
DEFAULT_NAMESPACE: Final = "default"


@dataclass(frozen=True, slots=True)
class ManifestDocument(Document):
    """A manifest and the file that contains it."""

    path: Path


type FileVersion = tuple[int, int]
type ResultCallback = Callable[[int, Sequence[DocumentError]], None]
type ZoneEditCallback = Callable[[Manifest, Manifest], Awaitable[None]]
"""Takes a Zone as it was before a manifest was applied, and as it is now."""


class ManifestSource:
    """A set of manifest files and directories to apply and watch."""

    def __init__(
        self, client: Client, paths: Sequence[Path], pruner: Pruner, on_zone_edit: ZoneEditCallback | None = None
    ) -> None:
        self._on_zone_edit = on_zone_edit
        self._client = client
        self._discovery = Discovery(client)
        self._paths = paths
        self._pruner = pruner
        self._seen: dict[Path, FileVersion | None] = {}
        self._uids: dict[Path, set[str]] = {}
        self._defined: dict[Path, set[Identity]] = {}
        self._failed: set[Path] = set()
        self._terminating: list[ManifestDocument] = []

    async def apply_all(self) -> tuple[list[ManifestDocument], list[DocumentError]]:
        """Apply all manifests and return the applied documents and the failures."""
        self._seen = self._stat_files()
        return await self._apply_files(list(self._seen))

    async def watch(self, report: ResultCallback, report_pruning: Callable[[Sequence[str]], None]) -> None:
        """Poll until cancelled. Apply changed files, and prune once no file has changed for one interval."""
        prune_due, reported = True, set[str]()
        while True:
            await asyncio.sleep(POLL_INTERVAL_S)
            previous, self._seen = self._seen, await asyncio.to_thread(self._stat_files)
            if previous != self._seen:
                changed = [
                    path
                    for path, version in self._seen.items()
                    if (path, version) not in previous.items() or path in self._failed
                ]
                applied, problems = await self._apply_files(changed)
                if changed:
                    report(len(applied), problems)
                prune_due = True
                continue
            # An object whose manifest came back during its deletion must be created again afterwards.
            terminating, self._terminating = self._terminating, []
            if problems := (await self._apply_documents(terminating))[1]:
                report(0, problems)
            if prune_due:
                messages = await self._prune()
                report_pruning([message for message in messages if message not in reported])
                prune_due, reported = self._pruner.pending, set(messages)

    async def _prune(self) -> list[str]:
        if failed := self._failed & self._seen.keys():
            return [f"not pruned  fix {min(failed)} to resume pruning"] if self._pruner.enabled else []
        declared = {uid for uids in self._uids.values() for uid in uids}
        files = [path for path, uids in self._uids.items() if uids]
        # An empty directory may be a volume that is not mounted.
        empty = [root for root in self._paths if not any(path.is_relative_to(root) for path in files)]
        return await self._pruner.prune(self._paths, declared, f"{empty[0]} contains no manifests" if empty else "")

    def _stat_files(self) -> dict[Path, FileVersion | None]:
        versions: dict[Path, FileVersion | None] = {}
        for path in list_manifest_files(self._paths, exclude=self._pruner.path.parent):
            try:
                found = path.stat()
                versions[path] = (found.st_ctime_ns, found.st_size)
            except OSError:
                versions[path] = None
        return versions

    async def _apply_files(self, paths: Sequence[Path]) -> tuple[list[ManifestDocument], list[DocumentError]]:
        read = await asyncio.to_thread(self._read_files, paths)
        unchanged = self._seen.keys() - read.keys()
        self._uids = {path: self._uids[path] if path in unchanged else set() for path in self._seen}
        self._terminating = [document for document in self._terminating if document.path in unchanged]
        found = [document for documents, errors in read.values() if not errors for document in documents]
        # A typing mistake in www.yaml must not let `www copy.yaml` take its place.
        unread = {identity: path for path, (_, errors) in read.items() if errors for identity in self._defined[path]}
        documents, conflicts = reject_conflicts(found, DEFAULT_NAMESPACE)
        for each in documents:
            if rival := unread.get(each.identity(DEFAULT_NAMESPACE)):
                message = f"{rival} also defines the object and has errors, so neither is used; remove one of them"
                conflicts.append(DocumentError(each.location, (message,), each.display_name))
        documents = [each for each in documents if each.identity(DEFAULT_NAMESPACE) not in unread]
        problems = [*(error for _, errors in read.values() for error in errors), *conflicts]
        conflicting = {each.location for each in conflicts}
        self._failed = {path for path, (_, errors) in read.items() if errors}
        self._failed.update(document.path for document in found if document.location in conflicting)
        applied, rejected = await self._apply_documents(documents)
        try:
            await self._pruner.save()
        except (OSError, DataDirError) as error:
            problems.append(DocumentError(str(self._pruner.path), (str(error),)))
        return applied, problems + rejected

    def _read_files(self, paths: Sequence[Path]) -> dict[Path, tuple[list[ManifestDocument], list[DocumentError]]]:
        """Read the changed files, and the other files that define one of the same objects, to compare them."""
        budget, read = ReadBudget(), {}
        self._defined = {path: found for path, found in self._defined.items() if path in self._seen}
        while paths:
            identities: set[Identity] = set()
            for path in paths:
                documents, errors = read[path] = read_manifests(path, budget)
                # A malformed document may be one of the objects that the file had before.
                earlier = self._defined.get(path, set()) if errors else set()
                self._defined[path] = earlier | {each.identity(DEFAULT_NAMESPACE) for each in documents}
                identities |= self._defined[path]
            paths = [path for path, found in self._defined.items() if path not in read and found & identities]
        return read

    async def _apply_documents(
        self, documents: Iterable[ManifestDocument]
    ) -> tuple[list[ManifestDocument], list[DocumentError]]:
        """Apply documents in dependency order and return the applied documents and the failures."""
        applied: list[ManifestDocument] = []
        problems: list[DocumentError] = []
        for document in sorted(documents, key=lambda each: each.stage):
            problem = await self._apply_document(document)
            if problem is None:
                applied.append(document)
            else:
                problems.append(problem)
        return applied, problems

    async def _apply_document(self, document: ManifestDocument) -> DocumentError | None:
        content = document.content
        try:
            ref = await self._discovery.resolve_kind(content["apiVersion"], content["kind"])
            if ref.namespaced:
                content["metadata"].setdefault("namespace", DEFAULT_NAMESPACE)
            previous = await self._read_zone(content)
            obj = await self._client.apply(ref, content, manager=FIELD_MANAGER, force=True, field_validation="Strict")
        except KubeError as error:
            self._failed.add(document.path)
            return DocumentError(document.location, (add_quoting_hint(error.message),))
        if previous and self._on_zone_edit:
            await self._on_zone_edit(previous, obj)
        if document.path in self._uids:
            meta = ObjectMeta.parse(obj)
            self._uids[document.path].add(meta.uid)
            self._pruner.record(ref, meta, document.path)
            if meta.deleting:
                self._terminating.append(document)
        return None

    async def _read_zone(self, content: Manifest) -> Manifest | None:
        """Return the stored Zone that a manifest defines, if there is one. Raises KubeError."""
        metadata = content["metadata"]
        if (content["apiVersion"], content["kind"]) == (ZONES.api_version, ZONES.kind):
            with suppress(NotFound):
                return await self._client.get(ZONES, namespace=metadata["namespace"], name=metadata["name"])
        return None


def read_manifests(path: Path, budget: ReadBudget | None = None) -> tuple[list[ManifestDocument], list[DocumentError]]:
    """Return a file's manifests, and the errors for those that are malformed."""
    documents, errors = prepare_for_apply(parse_file(path, budget or ReadBudget()))
    return [ManifestDocument(each.location, each.content, path) for each in documents], errors
