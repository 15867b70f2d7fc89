"""Finds the `dns-api` commands that the product prints, and checks them with the real parser."""

import ast
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from enum import EnumType
from typing import Any, Final

import typer
import yaml

from dns_api.cli.main import COMMANDS
from tests.dns_api.cli.command import load_command
from tests.rules.source import ROOT, sources

_FIELD: Final = r"\{[^{}]*\}"
"""A value that the product fills in. It is written as its Python or template expression, as in `{zone.key}`."""
_WORD: Final = re.compile(rf"""(?:{_FIELD}|'[^']*'|"[^"]*"|\S)+""")
_ARGUMENTS: Final = rf"(?:{_FIELD}|[^`();|<\n])+"
_QUOTED: Final = re.compile(rf"(?:`|<code>)dns-api ((?:{_FIELD}|[^`])+?)(?:`|</code>)")
_UNQUOTED: Final = re.compile(rf"(?:^|[:|] |\(|see |run |-- )dns-api ({_ARGUMENTS})", re.MULTILINE)
_PROSE_VERBS: Final = frozenset(
    """
    also always and cannot cluster creates delegates did discovers does has is journal leaves manages need neither only publishes
    reads runs updates uses would
    """.split()  # noqa: SIM905 - a list would take a line for each word
)
"""Words that follow the product's name in a sentence. Any other word must be a command."""
_DOMAIN_FIELD: Final = re.compile(r"domain|fqdn|origin|apex", re.IGNORECASE)
_BARE_NAME_FIELD: Final = re.compile(r"\{[\w.]*\b(key|meta|ref)\.name\}|short_name|format_keys")
_ZONE_METAVAR: Final = re.compile(r"\b(ZONE|OTHER)\b")
_PROVIDER_ZONE_OPTIONS: Final = ("--cloudflare", "--route53", "--webhook")
"""These name a zone at a provider, and not a Zone."""


@dataclass(frozen=True, slots=True)
class Mention:
    """A command in a text. `is_instruction` is set if the text tells the reader to run it."""

    location: str
    text: str
    is_instruction: bool = False

    @property
    def words(self) -> list[str]:
        return _WORD.findall(self.text.partition(" >")[0])


def find_in_text(location: str, text: str) -> Iterator[Mention]:
    """Yield the commands in backticks or HTML code tags, and those that start a text or follow a colon."""
    for found in _QUOTED.finditer(text):
        is_instruction = text[: found.start()].lower().endswith("run ")
        yield Mention(location, found[1], is_instruction)
    for found in _UNQUOTED.finditer(_QUOTED.sub("COMMAND", text)):
        command = found[1].strip().removesuffix(".")
        if command and command.split()[0] not in _PROSE_VERBS:
            yield Mention(location, command)


def find_in_python(path: str, code: str) -> Iterator[Mention]:
    """Yield the commands in a module's strings, including docstrings and lists of arguments."""
    yield from _visit(path, ast.parse(code), {})


def _visit(path: str, node: ast.AST, variables: dict[str, str]) -> Iterator[Mention]:
    """Walk in source order. `variables` has the start of each command that a later string may continue."""
    if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
        variables = dict(variables)
    if isinstance(node, ast.AugAssign) and ast.unparse(node.target) in variables:
        continued = variables[ast.unparse(node.target)] + (_render(node.value, variables) or "")
        yield from find_in_text(f"{path}:{node.lineno}", continued)
        return
    if isinstance(node, ast.Assign) and (value := _render(node.value, variables)):
        is_part_of_command = value.startswith(("dns-api ", "--"))
        if is_part_of_command:
            variables[ast.unparse(node.targets[0])] = value
    if isinstance(node, ast.expr) and (text := _render(node, variables)) is not None:
        yield from find_in_text(f"{path}:{node.lineno}", text)
        return
    for child in ast.iter_child_nodes(node):
        yield from _visit(path, child, variables)


def _render(node: ast.expr, variables: Mapping[str, str]) -> str | None:
    """Return the text of a string, an f-string or a list of arguments, or None for any other expression."""
    if isinstance(node, ast.Constant) and isinstance(node.value, str):
        return node.value
    if isinstance(node, ast.JoinedStr):
        return "".join(_render_part(each, variables) for each in node.values)
    if isinstance(node, ast.List) and node.elts:
        first = _render(node.elts[0], variables) or ""
        if first.partition(" ")[0] == "dns-api":
            return " ".join(_render_part(each, variables) for each in node.elts)
    return None


def _render_part(node: ast.expr, variables: Mapping[str, str]) -> str:
    if isinstance(node, ast.FormattedValue):
        node = node.value
    if (text := _render(node, variables)) is not None:
        return text
    if isinstance(node, ast.Call) and ast.unparse(node.func) == "shlex.join":
        return _render_part(node.args[0], variables)
    expression = ast.unparse(node)
    return variables.get(expression, "{" + re.sub(r"[{}`]", "", expression) + "}")


def find_in_product() -> Iterator[Mention]:
    for source in sources():
        if "dns-api" in source.text:
            yield from find_in_python(str(source.path.relative_to(ROOT)), source.text)
    templates = [*(ROOT / "dns_api/cli/console/templates").rglob("*.html"), *(ROOT / "helm/templates").rglob("*.*")]
    templates += (ROOT / "helm/files").rglob("*.yaml")
    for path in sorted(templates):
        text = re.sub(r"\{\{-? *([\w.]+) *-?\}\}", r"{\1}", path.read_text(encoding="utf-8"))
        yield from find_in_text(str(path.relative_to(ROOT)), text)
    runbook = yaml.safe_load((ROOT / "dns_api/operations/diagnose/runbooks.yaml").read_text(encoding="utf-8"))
    for reason, entry in runbook.items():
        for text in entry.values():
            yield from find_in_text(f"runbooks.yaml:{reason}", text)


def _is_field(word: str) -> bool:
    return re.fullmatch(_FIELD, word) is not None


def find_problems(mention: Mention) -> Iterator[str]:
    """Yield the reasons why a command would fail, or would address another Zone than the message is about."""
    words = mention.words
    if _is_field(words[0]):
        return
    if words[0] not in COMMANDS and not words[0].startswith("-"):
        yield f"no such command: {words[0]}"
        return
    command = load_command(words[0])
    while hasattr(command, "commands") and words and not words[0].startswith("-"):
        name = words.pop(0)
        if _is_field(name):  # Which subcommand this is depends on the caller.
            return
        if name not in command.commands:
            yield f"no such command: {name}"
            return
        command = command.commands[name]
    yield from _check_arguments(command, words, is_instruction=mention.is_instruction)


def _check_arguments(command: Any, words: list[str], *, is_instruction: bool) -> Iterator[str]:
    if "--help" in words or any(each.startswith("--{") for each in words):
        return
    options = {flag: each for each in command.params for flag in each.opts if flag.startswith("-")}
    has_only_options = all(each.startswith("-") for each in words)
    if words and has_only_options and words[-1] in options and not options[words[-1]].is_flag:
        words = [*words, "VALUE"]  # A text such as "use `dns-api zone import --route53`" only names the option.
    context = typer.Context(command)
    try:
        values, extra, _ = command.make_parser(context).parse_args(args=list(words))
    except typer.TyperException as error:
        yield error.format_message()
        return
    # A field at the end can contain more options.
    if unexpected := [each for each in extra if not _is_field(each)]:
        yield f"unexpected arguments: {' '.join(unexpected)}"
    for parameter in command.params:
        given = values.get(parameter.name)
        texts = [given] if isinstance(given, str) else list(given) if isinstance(given, list | tuple) else []
        yield from _check_choices(parameter, texts)
        if not _ZONE_METAVAR.search(parameter.metavar or "") or parameter.opts[0] in _PROVIDER_ZONE_OPTIONS:
            continue
        is_required_argument = parameter.required and parameter.param_type_name == "argument"
        if is_required_argument and not texts and (words or is_instruction):
            yield "the Zone is missing"
        yield from filter(None, map(_check_zone, texts))
    if "--namespace" in options and not values.get(options["--namespace"].name):
        yield from _check_namespace(command, words)


def _check_choices(parameter: Any, texts: list[str]) -> Iterator[str]:
    """Check the values of an option whose type is an enum."""
    annotation = parameter.type_descriptor.annotation
    if not isinstance(annotation, EnumType):
        return
    choices = [each.value.lower() for each in annotation.__members__.values()]  # type: ignore[var-annotated]
    for text in texts:
        if not _is_field(text) and text.lower() not in choices:
            yield f"{text} is not a value of {parameter.opts[0]}"


def _check_zone(text: str) -> str | None:
    """Refuse a field that does not identify a Zone. A literal domain is an example, and is not about any Zone."""
    if _is_field(text) and _DOMAIN_FIELD.search(text):
        return f"{text} is a domain, which several Zones can have; print the Zone's key"
    return None


def _check_namespace(command: Any, words: list[str]) -> Iterator[str]:
    """Check a command without -n, which looks for objects and creates them in the namespace of the reader's context."""
    for word in words:
        if _BARE_NAME_FIELD.search(word):
            yield f"{word} is a name without its namespace; print the key, or add -n"
    creates_known_zone = (
        command.name == "create" and bool(words) and _DOMAIN_FIELD.search(words[0]) and _is_field(words[0])
    )
    if creates_known_zone and not any("placement_flags" in each for each in words):
        yield "the new Zone would be in the reader's default namespace; add -n"
