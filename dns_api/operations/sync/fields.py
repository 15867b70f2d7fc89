"""The three-way comparison of a manifest that is no RecordSet, field by field. Nothing here reads or writes.

Suppose that Git has a Zone with two grants, and someone revokes one with a command. A commit that only adds a label
then leaves the grants alone, because their digest in the directory is still that of the last sync. A list is one field.
"""

import base64
import json
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from dns_api.operations.change.manifests import overlay
from dns_api.operations.read.digests import digest_of
from lib.kube.objects import Manifest

type Path = tuple[str, ...]
NO_DIGEST: Final = "-"
"""Stands for the digest of a Secret's value, from which everyone with the role view could guess a weak password."""


def content_of(manifest: Manifest) -> Manifest:
    """Return what a manifest declares, in the form in which the API server stores it."""
    content = {name: each for name, each in manifest.items() if name not in ("apiVersion", "kind", "status")}
    content["metadata"] = {
        name: each for name, each in content.get("metadata", {}).items() if name in ("labels", "annotations")
    }
    if isinstance(texts := content.pop("stringData", None), dict):
        encoded = {name: base64.b64encode(str(each).encode()).decode() for name, each in texts.items()}
        content["data"] = overlay(content.get("data"), encoded)
    return content


def _list_fields(value: Any, path: Path = ()) -> Iterator[tuple[Path, Any]]:
    if isinstance(value, dict) and (value or path[:1] == ("metadata",)):
        for name, inner in value.items():
            yield from _list_fields(inner, (*path, name))
    elif value is not None:
        yield path, value


def digest_fields(manifest: Manifest) -> dict[str, str]:
    """Return the digest of each declared field, by its path as JSON."""
    is_secret = manifest["kind"] == "Secret"
    fields = _list_fields(content_of(manifest))
    return {json.dumps(path): NO_DIGEST if is_secret else digest_of(value) for path, value in fields}


def _get(value: Any, path: Path) -> Any:
    for name in path:
        value = value.get(name) if isinstance(value, dict) else None
    return value


@dataclass(slots=True)
class FieldPlan:
    """What to do with a stored object.

    Attributes:
        patch: A merge patch with the fields that the directory has changed or removed.
        edited: The fields that stay as someone has edited them.
    """

    patch: Manifest = field(default_factory=dict)
    edited: list[str] = field(default_factory=list)

    def set(self, path: Path, value: Any) -> None:
        section = self.patch
        for name in path[:-1]:
            section = section.setdefault(name, {})
        section[path[-1]] = value


def compare_fields(manifest: Manifest, live: Manifest, last: Mapping[str, str], *, overwrite: bool) -> FieldPlan:
    """Compare a manifest with the stored object, and with the digests that its fields had at the last sync."""
    plan, content, digests = FieldPlan(), content_of(manifest), digest_fields(manifest)
    for path, value in _list_fields(content):
        stored, before, digest = _get(live, path), last.get(json.dumps(path)), digests[json.dumps(path)]
        # The API server adds defaults, so a stored value that has all of the declared one counts as equal.
        differs = overlay(stored, value) != stored
        if before not in (None, digest):
            differs = value != stored
        if differs and before == digest != NO_DIGEST and not overwrite:
            plan.edited.append(".".join(path))
        elif differs:
            plan.set(path, value)
    for removed in (tuple(json.loads(each)) for each in last if each not in digests):
        # An empty object can turn a feature on, so the outermost one that has left the manifest is removed whole.
        outermost = 3 if removed[0] == "metadata" else 2
        paths = (removed[:length] for length in range(min(outermost, len(removed)), len(removed) + 1))
        gone = next((each for each in paths if _get(content, each) is None), None)
        if gone and _get(live, gone) is not None:
            plan.set(gone, None)
    return plan
