"""Loading of the manifests that a user names as files, directories or standard input."""

from __future__ import annotations

from collections.abc import Iterable

from lib.kube.documents import DocumentError, parse_sources
from lib.kube.objects import Manifest


class ManifestError(ValueError):
    """An unreadable or malformed manifest file."""


def load_manifests(sources: Iterable[str]) -> list[Manifest]:
    """Load manifests from files, directories or standard input (`-`). Raises ManifestError."""
    manifests = []
    for each in parse_sources(sources, allow_empty=True):
        if isinstance(each, DocumentError):
            raise ManifestError(str(each))
        if not isinstance(each.content.get("kind"), str):
            raise ManifestError(f"{each.location}: must be a Kubernetes manifest, got a mapping without a kind")
        manifests.append(each.content)
    return manifests
