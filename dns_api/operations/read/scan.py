"""Keep doctor's memory small. With `kubectl exec`, it shares the manager's limit, and exceeding that kills both."""

import os
from collections.abc import AsyncIterator, Mapping
from contextlib import aclosing
from pathlib import Path
from typing import Any, Final

from dns_api.operations.read.manifests import find_invalid_spec
from dns_api.operations.read.reader import Reader
from lib.kube.errors import Forbidden
from lib.kube.objects import ResourceRef

CGROUP: Final = Path("/sys/fs/cgroup")
RESERVE_BYTES: Final = 96 * 2**20
"""Room for one more page of objects, and for the manager to work while doctor runs."""
PAGE_ITEMS: Final = 100


class LowMemoryError(Exception):
    """Continuing could get another process in this container killed."""


def free_bytes(cgroup: Path) -> int | None:
    """Return how far the container is below its memory limit, or None if it has none. Caches count as free."""
    for limit_file, usage_key in (("memory.max", "anon"), ("memory/memory.limit_in_bytes", "total_rss")):
        path = cgroup / limit_file  # cgroup v2, then v1.
        try:
            usage = dict(line.split() for line in path.with_name("memory.stat").read_text().splitlines())
            return int(path.read_text()) - int(usage[usage_key])
        except OSError, KeyError, ValueError:  # Without a limit, memory.max contains "max".
            continue
    return None


def check_free_memory() -> None:
    """Raise LowMemoryError if doctor is a guest in a container that is close to its limit."""
    is_guest = os.getpid() != 1
    free = free_bytes(CGROUP) if is_guest else None
    if free is not None and free < RESERVE_BYTES:
        raise LowMemoryError(
            f"stopped, because this container is within {max(free, 0) // 2**20} MiB of its memory limit"
        )


async def scan(reader: Reader, ref: ResourceRef) -> AsyncIterator[Mapping[str, Any]]:
    """Like `scan_all`, without the objects that the manager ignores as invalid."""
    async for obj in scan_all(reader, ref):
        if find_invalid_spec(obj) is None:
            yield obj


async def scan_all(reader: Reader, ref: ResourceRef, page_items: int = PAGE_ITEMS) -> AsyncIterator[Mapping[str, Any]]:
    """Yield the objects of all namespaces or, without that permission, of the reader's. Holds one page at a time.

    Raises:
        KubeError: A request failed.
        LowMemoryError: There is no room for the next page.
    """
    try:
        async for obj in _scan_namespace(reader, ref, "", page_items):
            yield obj
    except Forbidden:
        async for obj in _scan_namespace(reader, ref, reader.namespace, page_items):
            yield obj


async def _scan_namespace(
    reader: Reader, ref: ResourceRef, namespace: str, page_items: int
) -> AsyncIterator[Mapping[str, Any]]:
    async with aclosing(reader.client.list_pages(ref, namespace=namespace, limit=page_items)) as pages:
        async for page in pages:
            for obj in page.items:
                for entry in obj["metadata"].get("managedFields") or ():
                    entry.pop("fieldsV1", None)  # No check reads it, and it is half of a typical object.
                yield obj
            del page  # Otherwise it stays in memory while the next one is read.
            check_free_memory()
