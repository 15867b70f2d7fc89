"""Manifests as a YAML stream or a JSON List."""

import re
from collections.abc import Mapping, Sequence
from enum import StrEnum
from typing import Any, Final, override

import orjson
import yaml

_LINE_WIDTH: Final = 2**20
"""Disables line folding, which makes TXT values hard to read and search."""


class ManifestFormat(StrEnum):
    YAML = "yaml"
    JSON = "json"


def dump_manifests(manifests: Sequence[Mapping[str, Any]], output_format: ManifestFormat, comment: str = "") -> str:
    """Serialize manifests. `comment` is included only in YAML output."""
    if output_format is ManifestFormat.JSON:
        items = {"apiVersion": "v1", "kind": "List", "items": manifests}
        return orjson.dumps(items, option=orjson.OPT_INDENT_2).decode() + "\n"
    return comment + dump_yaml(manifests)


def dump_yaml(documents: Sequence[object]) -> str:
    return yaml.dump_all(documents, Dumper=_Dumper, sort_keys=False, width=_LINE_WIDTH, explicit_start=True)


class _Dumper(yaml.CSafeDumper):
    """A YAML dumper that never emits anchors or aliases."""

    @override
    def ignore_aliases(self, data: object) -> bool:
        return True


_PLAIN: Final = re.compile(r"[A-Za-z].*|[0-9]+(?:\.[0-9]+){3}", re.DOTALL)
_YAML_KEYWORDS: Final = frozenset({"y", "n", "yes", "no", "on", "off", "true", "false", "null"})


def _represent_text(dumper: yaml.CSafeDumper, text: str) -> yaml.ScalarNode:
    """Quote strings that other parsers could read as numbers or booleans, such as `1e3` in kubectl."""
    plain = _PLAIN.fullmatch(text) and text.lower() not in _YAML_KEYWORDS
    return dumper.represent_scalar("tag:yaml.org,2002:str", text, style=None if plain else '"')


_Dumper.add_representer(str, _represent_text)
