"""Generate the references for the API, the provider fields, the commands and the chart.

Each page is written by hand, except between `<!-- generate: NAME -->` and `<!-- end -->`. `tools/generate.py` rewrites
those parts from the CRDs, `reference_examples.yaml`, the commands' help and the comments in `helm/values.yaml`.
"""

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
PAGES: Final = tuple(ROOT / f"docs/reference/{name}.md" for name in ("api", "providers", "cli", "chart"))
EXAMPLES: Final = ROOT / "tools/reference_examples.yaml"
_PROVIDER_EXAMPLE_SUFFIX: Final = "-example"
_GENERATED_PART: Final = re.compile(r"(<!-- generate: (\S+) -->\n).*?(<!-- end -->)", re.DOTALL)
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

    def escape(match: re.Match[str]) -> str:
        if match[1]:
            return match[1]
        return "&lt;" if match[0] == "<" else f"\\{match[0]}"

    return re.sub(r"(`[^`]*`)|[<|*\\]|\[(?!\])", escape, " ".join(text.split()))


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


def _read_examples() -> tuple[dict[str, str], dict[str, str]]:
    """Return the code blocks for the kinds and for the providers, each by name and in the order of the file."""
    kinds, providers = {}, {}
    for text in EXAMPLES.read_text(encoding="utf-8").split("---\n")[1:]:
        manifest, block = yaml.safe_load(text), f"```yaml\n{text}```"
        if manifest["metadata"]["name"].endswith(_PROVIDER_EXAMPLE_SUFFIX):
            providers[manifest["spec"]["provider"]["name"]] = block
        else:
            kinds[manifest["kind"]] = block
    return kinds, providers


def _api_blocks() -> Iterator[str]:
    examples, _ = _read_examples()
    specs = {crd["spec"]["names"]["kind"]: crd["spec"] for crd in _manifests("crds")}
    if missing := specs.keys() - examples.keys():
        raise SystemExit(f"error: {EXAMPLES} has no manifest of kind {', '.join(sorted(missing))}. Add one.")
    yield "Kinds: " + ", ".join(f"[{kind}](#{kind.lower()})" for kind in examples) + "."
    for kind, example in examples.items():
        yield f"## {kind}"
        yield example
        for version in specs[kind]["versions"]:
            yield f"API version: `{specs[kind]['group']}/{version['name']}`. Scope: {specs[kind]['scope']}."
            yield from _schema_blocks(version["schema"]["openAPIV3Schema"])


def _provider_blocks() -> Iterator[str]:
    _, examples = _read_examples()
    providers = {each["metadata"]["name"]: each for each in _manifests("crds/providers")}
    # A provider that is still being written has no example yet, and comes last.
    for provider_name in dict.fromkeys([*examples, *providers]):
        provider = providers[provider_name]
        yield f"## {provider['spec']['display']['name']}"
        if provider_name in examples:
            yield examples[provider_name]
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


def _command_list_blocks() -> Iterator[str]:
    rows = ["| Command | Purpose |", "| --- | --- |"]
    for name in COMMANDS:
        root: Any = typer.main.get_command(build_app(name))
        command = root.get_command(root.context_class(root), name)
        rows.append(f"| [`{name}`](#dns-api-{name}) | {_escape(command.get_short_help_str(limit=200))} |")
    yield "\n".join(rows)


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
    "commands": _command_list_blocks,
    "cli": _cli_blocks,
    "chart": _chart_blocks,
}


def render_reference(page: Path) -> str:
    """Return a page with its generated parts up to date."""

    def render(match: re.Match[str]) -> str:
        blocks = filter(None, _GENERATORS[match[2]]())
        return match[1] + "\n" + "\n\n".join(blocks) + "\n\n" + match[3]

    return _GENERATED_PART.sub(render, page.read_text(encoding="utf-8"))
