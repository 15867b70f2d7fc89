"""Check that the links, paths and commands in the documentation exist."""

import re
from functools import cache
from pathlib import Path

import pytest

from tools.process import ROOT

PAGES = [*ROOT.glob("*.md"), ROOT / "examples/README.md", *(ROOT / "docs").rglob("*.md")]
SOURCE_DIRS = (
    "bench|cli|config|controllers|crds|docs|examples|helm|kube|ownership|server|standalone|tests|tools|zonemodel"
)


def find_all(pattern: str) -> list[tuple[Path, re.Match[str]]]:
    matches = [
        (page, match)
        for page in PAGES
        for match in re.finditer(pattern, page.read_text(encoding="utf-8").replace("\\\n", ""), re.MULTILINE)
    ]
    assert matches
    return matches


def github_anchors(page: Path) -> set[str]:
    headings = re.findall(r"^#+ (.+)$", page.read_text(encoding="utf-8"), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


@cache
def reference(name: str) -> str:
    return (ROOT / f"docs/reference/{name}.md").read_text(encoding="utf-8")


def test_links_resolve() -> None:
    for page, match in find_all(r"\]\(([^)#:]*)#?([^):]*)\)"):
        target = page.parent / match[1] if match[1] else page
        assert target.exists(), (page, match[0])
        assert not match[2] or match[2] in github_anchors(target), (page, match[0])


def test_source_paths_exist() -> None:
    paths = find_all(rf"`((?:{SOURCE_DIRS})/[\w./-]*)`")
    assert [(page.name, match[1]) for page, match in paths if not (ROOT / match[1]).exists()] == []


def test_make_targets_exist() -> None:
    rules = re.findall(r"^([a-z][\w -]*):", (ROOT / "Makefile").read_text(encoding="utf-8"), re.MULTILINE)
    assert {match[1] for _, match in find_all(r"(?:`|^    )make ([a-z0-9-]+)[`\s]")} <= set(" ".join(rules).split())


def test_cli_flags_exist() -> None:
    help_by_command = {section.split()[0]: section for section in reference("cli").split("\n## dns-api ")[1:]}
    flag = re.compile(r"--[a-z][\w-]*")
    for page, match in find_all(rf"dns-api ({'|'.join(help_by_command)}) ([^`|\n]*)"):
        assert set(flag.findall(match[2])) <= set(flag.findall(help_by_command[match[1]])), (page, match[0])


def test_index_links_to_every_page() -> None:
    docs = ROOT / "docs"
    indexes = (docs / "README.md", docs / "adr/README.md", ROOT / "CONTRIBUTING.md")
    links = [(page, page.parent / match[1]) for page, match in find_all(r"\]\((.+?)\)") if page in indexes]
    assert set(docs.rglob("*.md")) - {target for _, target in links} == {docs / "README.md"}
    for_users = {target.parent.name for page, target in links if page == docs / "README.md"}
    assert for_users.isdisjoint({"adr", "development"})


@pytest.mark.parametrize(
    ("page", "pattern"),
    [
        ("api", r"\| `spec.mx.records\[\].preference` \| integer \| \w"),
        ("providers", r"\| `nameServers` \| object\[\] \| .* Required. Maximum items: `32`"),
        ("cli", r"Usage: dns-api zone import"),
        ("chart", r"\| `manager.drainDelaySeconds` \| `5` \| \w"),
    ],
)
def test_generated_reference_includes_nested_items(page: str, pattern: str) -> None:
    assert re.search(pattern, reference(page))


@pytest.mark.parametrize("page", ["api", "providers"])
def test_each_kind_and_provider_starts_with_a_manifest(page: str) -> None:
    """`test_documented_manifests_pass_admission` sends these manifests to the API server."""
    sections = reference(page).split("\n## ")[1:]
    assert len(sections) == len(list((ROOT / ("crds" if page == "api" else "crds/providers")).glob("*.yaml")))
    for section in sections:
        title, text = section.split("\n\n", 1)
        assert re.match(rf"```yaml\napiVersion: \S+\nkind: {title if page == 'api' else 'ZoneClass'}\n", text), title
