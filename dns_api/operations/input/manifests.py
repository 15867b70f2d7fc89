"""Loading of the manifests that a user names as files, directories or standard input."""

from collections.abc import Iterable

from lib.kube.documents import Document, DocumentError, parse_sources, select_definitions
from lib.kube.objects import Manifest


class ManifestError(ValueError):
    """An unreadable or malformed manifest file."""


def load_manifests(sources: Iterable[str], namespace: str | None = None) -> list[Manifest]:
    """Load manifests from files, directories or standard input (`-`). Raises ManifestError.

    If any manifest or the caller names a namespace, the other manifests get `namespace` or "default", as in an apply.
    """
    named: list[Document] = []
    unnamed: list[Document] = []
    for each in parse_sources(sources, allow_empty=True):
        if isinstance(each, DocumentError):
            raise ManifestError(str(each))
        if not isinstance(each.content.get("kind"), str):
            raise ManifestError(f"{each.location}: must be a Kubernetes manifest, got a mapping without a kind")
        match each.content:
            case {"apiVersion": str(), "metadata": {"name": str()} as metadata} if isinstance(
                metadata.get("namespace"), str | None
            ):
                named.append(each)
            case _:
                unnamed.append(each)
    selected, conflicts = select_definitions(named, namespace or "default")
    if conflicts:
        raise ManifestError(str(conflicts[0]))
    metadatas = [each.content["metadata"] for each in selected]
    if namespace or any(each.get("namespace") for each in metadatas):
        for each_metadata in metadatas:
            each_metadata["namespace"] = each_metadata.get("namespace") or namespace or "default"
    return [each.content for each in (*selected, *unnamed)]
