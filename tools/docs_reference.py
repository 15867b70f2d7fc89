"""MkDocs hook that replaces `<!-- generate: NAME -->` with reference documentation from the source tree."""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import takewhile
from pathlib import Path
from typing import Any, Final

import typer.main
import yaml

from dns_api.cli.main import COMMANDS, build_app
from dns_api.cli.run.help_sections import format_full_help

ROOT: Final = Path(__file__).resolve().parents[1]
_CONSTRAINTS: Final = {
    "enum": "Values",
    "default": "Default",
    "minimum": "Minimum",
    "maximum": "Maximum",
    "maxLength": "Maximum length",
    "maxItems": "Maximum items",
}


def _escape(text: str) -> str:
    """Join lines, and escape Markdown and HTML syntax outside code spans."""
    return re.sub(
        r"(`[^`]*`)|[<|*\\]|\[(?!\])", lambda match: match[1] or f"&#{ord(match[0])};", " ".join(text.split())
    )


def _table(header: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    return "\n".join(f"| {' | '.join(map(_escape, row))} |" for row in (header, ["---"] * len(header), *rows))


def _manifests(directory: str) -> list[Any]:
    return [yaml.load(path.read_bytes(), yaml.CSafeLoader) for path in sorted((ROOT / directory).glob("*.yaml"))]


def _field_rows(schema: dict[str, Any], prefix: str) -> Iterator[Sequence[str]]:
    for name, field in schema.get("properties", {}).items():
        path = prefix + name
        if path in {"apiVersion", "kind", "metadata"}:
            continue
        item, suffix = (field["items"], "[]") if "items" in field else (field, "")
        notes = [f"{label}: `{json.dumps(field[key])}`." for key, label in _CONSTRAINTS.items() if key in field]
        if name in schema.get("required", ()):
            notes.insert(0, "Required.")
        yield f"`{path}`", item.get("type", "any") + suffix, " ".join([field.get("description", ""), *notes])
        yield from _field_rows(item, f"{path}{suffix}.")


def _schema_blocks(schema: dict[str, Any]) -> Iterator[str]:
    yield _escape(schema.get("description", ""))
    if rows := list(_field_rows(schema, "")):
        yield _table(("Field", "Type", "Description"), rows)


def _api_blocks() -> Iterator[str]:
    for spec in sorted((crd["spec"] for crd in _manifests("crds")), key=lambda spec: spec["names"]["kind"]):
        yield f"## {spec['names']['kind']}"
        for version in spec["versions"]:
            yield f"API version: `{spec['group']}/{version['name']}`. Scope: {spec['scope']}."
            yield from _schema_blocks(version["schema"]["openAPIV3Schema"])


def _provider_blocks() -> Iterator[str]:
    for provider in _manifests("crds/providers"):
        yield f"## {provider['spec']['display']['name']}"
        for version in provider["spec"]["versions"]:
            yield f"`provider: {{name: {provider['metadata']['name']}, version: {version['name']}}}`"
            yield f"Record types: {', '.join(version['recordSet']['supportedTypes'])}."
            for key, kind in {"zoneClass": "ZoneClass", "zone": "Zone", "recordSet": "RecordSet"}.items():
                for name, payload in version.get(key, {}).get("schemas", {}).items():
                    path = "status.provider.data" if name == "statusProviderData" else f"spec.{name}"
                    yield f"### {kind} `{path}`"
                    yield from _schema_blocks(payload["openAPIV3Schema"])


def _command_blocks(parent: Any, name: str) -> Iterator[str]:  # Typer does not export its context type.
    command = parent.command.get_command(parent, name)
    context = command.context_class(command, parent, name)
    yield f"{'###' if parent.parent else '##'} {context.command_path}"
    yield f"```text\n{format_full_help(context)}\n```"
    for subcommand in getattr(command, "commands", ()):
        yield from _command_blocks(context, subcommand)


def _cli_blocks() -> Iterator[str]:
    for name in COMMANDS:
        root = typer.main.get_command(build_app(name))
        yield from _command_blocks(root.context_class(root, info_name="dns-api", terminal_width=100), name)


def _value_rows(node: yaml.Node, values: dict[str, Any], lines: list[str], prefix: str) -> Iterator[Sequence[str]]:
    """Yield a row for each chart value, using the comment above its key as the description."""
    for key, child in node.value:
        above = list(takewhile(lambda line: line.lstrip().startswith("#"), reversed(lines[: key.start_mark.line])))
        comment = " ".join(line.lstrip("# ") for line in reversed(above))
        path, value = prefix + key.value, values[key.value]
        if isinstance(value, dict) and value:
            if comment:
                yield f"`{path}`", "", comment
            yield from _value_rows(child, value, lines, f"{path}.")
        else:
            yield f"`{path}`", f"`{json.dumps(value)}`", comment


def _chart_blocks() -> Iterator[str]:
    text = (ROOT / "helm/values.yaml").read_text(encoding="utf-8")
    root = yaml.compose(text)
    assert root is not None
    rows = _value_rows(root, yaml.safe_load(text), text.splitlines(), "")
    yield _table(("Value", "Default", "Description"), rows)


_GENERATORS: Final[dict[str, Callable[[], Iterator[str]]]] = {
    "api": _api_blocks,
    "providers": _provider_blocks,
    "cli": _cli_blocks,
    "chart": _chart_blocks,
}


def on_page_markdown(markdown: str, **_: object) -> str:
    """Expand the markers in a page. An unknown name fails the build."""
    return re.sub(r"<!-- generate: (\S+) -->", lambda match: "\n\n".join(_GENERATORS[match[1]]()), markdown)
