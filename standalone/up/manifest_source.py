"""Loading, applying and watching the manifests passed to `dns-api up -f`.

An invalid manifest does not block other files. Deleting a file does not delete its objects.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import yaml

from kube.client import Client
from kube.discovery import Discovery
from kube.errors import KubeError
from standalone.up.config import FIELD_MANAGER

POLL_INTERVAL_S: Final = 1.0
SUFFIXES: Final = (".yaml", ".yml", ".json")
APPLY_ORDER: Final = ("CustomResourceDefinition", "Namespace", "Provider", "ZoneClass", "Zone")
DEFAULT_NAMESPACE: Final = "default"


@dataclass(frozen=True, slots=True)
class ManifestDocument:
    """A manifest with its file path and 1-based document number."""

    path: Path
    number: int
    content: dict[str, Any]

    @property
    def location(self) -> str:
        return f"{self.path} (document {self.number})"


@dataclass(frozen=True, slots=True)
class ApplyFailure:
    """A manifest that could not be applied, and why."""

    location: str
    message: str

    def __str__(self) -> str:
        return f"{self.location}: {self.message}"


FileVersion = tuple[int, int]
ResultCallback = Callable[[int, Sequence[ApplyFailure]], None]


class ManifestSource:
    """A set of manifest files and directories to apply and watch."""

    def __init__(self, client: Client, paths: Sequence[Path]) -> None:
        self._client = client
        self._discovery = Discovery(client)
        self._paths = paths
        self._seen: dict[Path, FileVersion] = {}

    async def apply_all(self) -> tuple[list[ManifestDocument], list[ApplyFailure]]:
        """Apply all manifests and return the applied documents and the failures."""
        self._seen = self._stat_files()
        return await self._apply_files(list(self._seen))

    async def watch(self, report: ResultCallback) -> None:
        """Poll for new or changed files until cancelled, applying them and passing the results to `report`."""
        while True:
            await asyncio.sleep(POLL_INTERVAL_S)
            current = await asyncio.to_thread(self._stat_files)
            changed = [path for path, version in current.items() if self._seen.get(path) != version]
            self._seen = current
            if changed:
                applied, problems = await self._apply_files(changed)
                report(len(applied), problems)

    def _stat_files(self) -> dict[Path, FileVersion]:
        versions = {}
        for path in list_manifest_files(self._paths):
            try:
                found = path.stat()
            except FileNotFoundError:
                continue
            versions[path] = (found.st_mtime_ns, found.st_size)
        return versions

    async def _apply_files(self, paths: Sequence[Path]) -> tuple[list[ManifestDocument], list[ApplyFailure]]:
        documents: list[ManifestDocument] = []
        problems: list[ApplyFailure] = []
        for path in paths:
            try:
                documents += await asyncio.to_thread(read_manifests, path)
            except ManifestError as error:
                problems.append(ApplyFailure(str(path), str(error)))
        applied, rejected = await self.apply_documents(documents)
        return applied, problems + rejected

    async def apply_documents(
        self, documents: Iterable[ManifestDocument]
    ) -> tuple[list[ManifestDocument], list[ApplyFailure]]:
        """Apply documents in dependency order and return the applied documents and the failures."""
        applied: list[ManifestDocument] = []
        problems: list[ApplyFailure] = []
        for document in sorted(documents, key=_apply_priority):
            problem = await self._apply_document(document)
            if problem is None:
                applied.append(document)
            else:
                problems.append(problem)
        return applied, problems

    async def _apply_document(self, document: ManifestDocument) -> ApplyFailure | None:
        content = document.content
        try:
            ref = await self._discovery.resolve_kind(content["apiVersion"], content["kind"])
            if ref.namespaced:
                content["metadata"].setdefault("namespace", DEFAULT_NAMESPACE)
            await self._client.apply(ref, content, manager=FIELD_MANAGER, force=True, field_validation="Strict")
        except KubeError as error:
            return ApplyFailure(document.location, error.message)
        return None


class ManifestError(ValueError):
    """A manifest file is unreadable or invalid."""


def list_manifest_files(paths: Sequence[Path]) -> list[Path]:
    """Expand each directory in `paths` to its sorted YAML and JSON files, without recursing."""
    found: list[Path] = []
    for path in paths:
        if path.is_dir():
            found += sorted(child for child in path.iterdir() if child.suffix in SUFFIXES and child.is_file())
        else:
            found.append(path)
    return found


def read_manifests(path: Path) -> list[ManifestDocument]:
    """Parse a manifest file, expanding List objects into their items. Raises ManifestError."""
    try:
        text = path.read_text(encoding="utf-8")
        contents = list(yaml.safe_load_all(text))
    except OSError as error:
        raise ManifestError(f"cannot be read: {error.strerror}") from error
    except UnicodeDecodeError as error:
        raise ManifestError(f"invalid UTF-8 at byte {error.start}") from error
    except yaml.MarkedYAMLError as error:
        mark = error.problem_mark
        where = f"line {mark.line + 1}, column {mark.column + 1}: " if mark else ""
        raise ManifestError(f"invalid YAML: {where}{error.problem}") from error
    except yaml.YAMLError as error:
        raise ManifestError(f"invalid YAML: {error}") from error
    return [
        ManifestDocument(path, number, manifest)
        for number, content in enumerate(contents, 1)
        if content is not None
        for manifest in _expand_document(content, number)
    ]


def _expand_document(content: Any, number: int) -> Iterator[dict[str, Any]]:
    if not isinstance(content, dict):
        raise ManifestError(f"document {number} must be a mapping, got {type(content).__name__}")
    if content.get("kind") == "List" and isinstance(content.get("items"), list):
        for item in content["items"]:
            yield from _expand_document(item, number)
        return
    for field in ("apiVersion", "kind"):
        if not isinstance(content.get(field), str):
            raise ManifestError(f"document {number}: {field} is missing")
    metadata = content.get("metadata")
    if not isinstance(metadata, dict) or not isinstance(metadata.get("name"), str):
        raise ManifestError(f"document {number}: metadata.name is missing")
    yield content


def _apply_priority(document: ManifestDocument) -> int:
    kind = document.content["kind"]
    return APPLY_ORDER.index(kind) if kind in APPLY_ORDER else len(APPLY_ORDER)
