"""The controllers ask what a provider does (`controllers/api/traits.py`), and not what it is called."""

import ast
import importlib
import re
from collections.abc import Iterator, Mapping
from dataclasses import fields
from typing import Any, Final

import pytest

from controllers.api.meta import ProviderRef
from controllers.api.traits import TRAITS, ProviderTraits
from tests.rules.source import ROOT, sources

MAX_USES: Final = 10
SHORT_NAMES: Final = frozenset(name.partition(".")[0] for name in TRAITS)
DECLARING_MODULES: Final = frozenset(
    {"controllers.api.traits", "controllers.api.group", "controllers.api.identities", "controllers.registry"}
)
"""These modules declare the providers and their resources. Every use of their constants elsewhere is counted."""
type Namespace = dict[str, Any]


def names_provider(value: object) -> bool:
    """Return whether a value is the name of a built-in provider, a reference to one, or a collection with either."""
    if isinstance(value, str):
        return value in TRAITS or value.removesuffix(".") in SHORT_NAMES
    if isinstance(value, ProviderRef):
        return value.name in TRAITS
    if isinstance(value, Mapping):
        return any(map(names_provider, (*value.keys(), *value.values())))
    return isinstance(value, tuple | list | set | frozenset) and any(map(names_provider, value))


def resolve(node: ast.AST, namespace: Namespace) -> object:
    """Return the value of a constant, of an attribute of one, or of an f-string made of those. Otherwise, None."""
    match node:
        case ast.Constant(value=value):
            return value
        case ast.Name(id=name, ctx=ast.Load()):
            return namespace.get(name)
        case ast.Attribute(value=parent, attr=name):
            return getattr(resolve(parent, namespace), name, None)
        case ast.FormattedValue(value=inner):
            return resolve(inner, namespace)
        case ast.JoinedStr(values=parts):
            return "".join(str(resolve(part, namespace)) for part in parts)
        case ast.BinOp(left=left, op=ast.Add(), right=right):
            return f"{resolve(left, namespace)}{resolve(right, namespace)}"
    return None


def is_selecting(node: ast.AST) -> bool:
    """Return whether a node compares its operands, or collects them for a later comparison."""
    if isinstance(node, ast.Call):
        return isinstance(node.func, ast.Attribute) and node.func.attr == "startswith"
    return isinstance(node, ast.Compare | ast.MatchValue | ast.Set | ast.Tuple | ast.List)


def find_uses(node: ast.AST, namespace: Namespace, *, is_selected: bool = False) -> Iterator[int]:
    """Yield the line of each expression that names a provider.

    Every use counts, and not only an operand of `==`, so that a local variable or a helper function hides none.
    """
    value = resolve(node, namespace)
    # A short name such as "webhook" is also an ordinary word, so a literal counts only where it selects something.
    is_plain_word = isinstance(node, ast.Constant) and value not in TRAITS and not is_selected
    if isinstance(node, ast.expr) and names_provider(value) and not is_plain_word:
        yield node.lineno
        return
    for child in ast.iter_child_nodes(node):
        is_key = isinstance(node, ast.Dict) and child in node.keys
        yield from find_uses(child, namespace, is_selected=is_key or is_selecting(node))


def find_uses_in_module(text: str, module_globals: Namespace) -> list[int]:
    """Return the lines that name a provider. A module's constant counts at each use, and not at its definition."""
    tree, namespace = ast.parse(text), dict(module_globals)
    for node in ast.walk(tree):
        # The module's globals lack what a function imports.
        if isinstance(node, ast.ImportFrom) and (node.module or "").startswith(("controllers", "lib.zonemodel")):
            for alias in node.names:
                imported = getattr(importlib.import_module(str(node.module)), alias.name, None)
                namespace.setdefault(alias.asname or alias.name, imported)
    statements = (each for each in tree.body if not defines_name(each, namespace))
    return [line for statement in statements for line in find_uses(statement, namespace)]


def defines_name(statement: ast.stmt, namespace: Namespace) -> bool:
    match statement:
        case ast.Assign(targets=[ast.Name(id=name)]) | ast.AnnAssign(target=ast.Name(id=name)):
            return names_provider(namespace.get(name))
    return False


def test_controllers_rarely_name_a_provider() -> None:
    uses = []
    for source in sources("controllers"):
        if source.module.startswith("controllers.providers") or source.module in DECLARING_MODULES:
            continue
        lines = find_uses_in_module(source.text, vars(importlib.import_module(source.module)))
        uses += [f"{source.path.relative_to(ROOT)}:{line}" for line in lines]
    assert len(uses) <= MAX_USES, "ask traits_of() or the zone tree instead:\n" + "\n".join(uses)


@pytest.mark.parametrize(
    ("definitions", "body", "count"),
    [
        ("", "return name == 'route53.dns.appthrust.io'", 1),
        ("", "return name.partition('.')[0] in ('route53', 'cloudflare')", 2),
        ("", "return name.startswith('hosted.')", 1),
        ("", "return {'cloudflare': 1}.get(name)", 1),
        ("", "match name:\n        case 'rfc2136': return 1", 1),
        ("", "wanted = 'external.dns.appthrust.io'; return name == wanted", 1),
        ("", "from controllers.api.group import EXTERNAL as OTHER; return name == OTHER", 1),
        ("from controllers.api.group import GROUP", "return name == f'webhook.{GROUP}'", 1),
        ("from controllers.api.group import GROUP", "return name == 'webhook.' + GROUP", 1),
        ("from controllers.api.group import HOSTED_ZONES", "return name == HOSTED_ZONES.group", 1),
        ("from controllers.api import group", "return name == group.EXTERNAL", 1),
        (
            "from lib.zonemodel.hosted_zone import GROUP as OURS\nALIAS = OURS",
            "return name == ALIAS or ALIAS < name",
            2,
        ),
        ("CLOUDS = frozenset({'route53.dns.appthrust.io'})", "return name in CLOUDS", 1),
        ("BY_FIELD = {'proxied': ('cloudflare',)}", "return name in BY_FIELD['proxied']", 1),
        ("from controllers.api.traits import TRAITS", "return name in TRAITS", 1),
        ("from controllers.api.traits import traits_of", "return traits_of(name).is_cloud", 0),
        ("", "return {'name': 'webhook', 'help': 'such as hosted.dns.appthrust.io'}", 0),
    ],
)
def test_indirect_uses_of_a_name_are_counted(definitions: str, body: str, count: int) -> None:
    text = f"{definitions}\ndef ask(name):\n    {body}\n"
    namespace: Namespace = {}
    exec(text, namespace)
    assert len(find_uses_in_module(text, namespace)) == count


def test_guide_lists_every_trait() -> None:
    page = (ROOT / "docs/development/writing-a-provider.md").read_text(encoding="utf-8")
    section = page.partition("## Declare the traits")[2].partition("\n## ")[0]
    assert re.findall(r"^\| `(\w+)` \|", section, re.MULTILINE) == [each.name for each in fields(ProviderTraits)]
