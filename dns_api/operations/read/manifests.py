"""Reading and writing of manifests as a YAML stream or a JSON List."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from enum import StrEnum
from typing import Any, Final

import orjson
import yaml

from lib.kube.documents import DocumentError, parse_sources
from lib.kube.objects import Manifest, ObjectKey

_LINE_WIDTH: Final = 2**20
"""Disables line folding, which makes TXT values hard to read and search."""


class ManifestFormat(StrEnum):
    YAML = "yaml"
    JSON = "json"


class ManifestError(ValueError):
    """An unreadable or malformed manifest file."""


def dump_manifests(manifests: Sequence[Mapping[str, Any]], output_format: ManifestFormat, comment: str = "") -> str:
    """Serialize manifests. `comment` is included only in YAML output."""
    if output_format is ManifestFormat.JSON:
        items = {"apiVersion": "v1", "kind": "List", "items": manifests}
        return orjson.dumps(items, option=orjson.OPT_INDENT_2).decode() + "\n"
    return comment + dump_yaml(manifests)


def dump_yaml(documents: Sequence[object]) -> str:
    return yaml.dump_all(documents, Dumper=_Dumper, sort_keys=False, width=_LINE_WIDTH, explicit_start=True)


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


class _Dumper(yaml.CSafeDumper):
    """A YAML dumper that never emits anchors or aliases."""

    def ignore_aliases(self, data: object) -> bool:
        return True


_PLAIN: Final = re.compile(r"[A-Za-z].*|[0-9]+(?:\.[0-9]+){3}", re.DOTALL)
_YAML_KEYWORDS: Final = frozenset({"y", "n", "yes", "no", "on", "off", "true", "false", "null"})


def _represent_text(dumper: yaml.CSafeDumper, text: str) -> yaml.ScalarNode:
    """Quote strings that other parsers could read as numbers or booleans, such as `1e3` in kubectl."""
    plain = _PLAIN.fullmatch(text) and text.lower() not in _YAML_KEYWORDS
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style=None if plain else '"')


_Dumper.add_representer(str, _represent_text)


def in_list_order(objects: Iterable[Manifest]) -> list[Manifest]:
    """Sort objects of one kind by namespace and name, and drop repeats."""
    by_key = {ObjectKey.parse(each): each for each in objects}
    return [by_key[key] for key in sorted(by_key)]


def without(obj: Manifest, *fields: str) -> Manifest:
    return {field: value for field, value in obj.items() if field not in fields}


def find_invalid_spec(obj: Mapping[str, Any]) -> str | None:
    """Return the manager's message if an object is invalid and can lack any field of its spec.

    A Zone with a finalizer does not count. It was valid before an edit, and its records are still published.
    """
    from controllers.api.condition import INVALID_SPEC  # Every command imports this module, and many need no models.

    if obj["metadata"].get("finalizers"):
        return None
    conditions = (obj.get("status") or {}).get("conditions") or ()
    return next((each.get("message") for each in conditions if each.get("reason") == INVALID_SPEC), None)


def domain_of(zone: Mapping[str, Any]) -> str:
    """Return the domain in a Zone's manifest. It can be empty if the Zone has bypassed admission."""
    return str(zone["spec"].get("domainName", ""))


def zone_ref_key(record_set: Mapping[str, Any]) -> tuple[str, str]:
    """Return the (namespace, name) of the Zone that a RecordSet manifest references."""
    reference = record_set["spec"]["zoneRef"]
    return reference.get("namespace") or record_set["metadata"]["namespace"], reference["name"]
