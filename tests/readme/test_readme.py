"""Run the examples in the README and the tutorials against `dns-api up`.

tests/interop/check_tutorials.py covers the steps that need a certificate authority or a real control plane.
"""

import json
import re
from pathlib import Path

import pytest

from tests.readme.shell import code_blocks, matches, read_page
from tests.readme.tutorials import apply_tutorial_zone, follow_home_lab, follow_with_signing, run_up
from tools.ports import free_port
from tools.process import ROOT

EXAMPLE = ("--example", str(ROOT / "examples/hosted"))
# `dns-api up` does not have the kinds of these projects.
FOREIGN_GROUPS = "kustomize|cert-manager|traefik|gateway.networking|networking.istio|externaldns"


@pytest.mark.slow
def test_getting_started(tmp_path: Path) -> None:
    page = read_page("docs/getting-started.md")
    with run_up(tmp_path, *EXAMPLE) as (shell, banner):
        assert matches(code_blocks(page, "text")[0], banner), banner
        follow_with_signing(shell, page)
        shell.ok("dns-api wait zones home.example")
        statuses = {each["domain"]: each["status"] for each in json.loads(shell.ok("dns-api zone list -o json"))}
        assert statuses == {"example.com": "Live", "example.org": "Live", "home.example": "Live"}


@pytest.mark.slow
def test_kubectl(tmp_path: Path) -> None:
    with run_up(tmp_path, *EXAMPLE) as (shell, _):
        shell.follow(read_page("docs/tutorials/kubectl.md"))


def test_readme_shows_the_first_steps_of_getting_started() -> None:
    steps = code_blocks(read_page("docs/getting-started.md"), "console")
    assert code_blocks(read_page("README.md"), "console") == steps[:1]


@pytest.mark.slow
def test_home_lab(tmp_path: Path) -> None:
    with run_up(tmp_path) as (shell, _):
        follow_home_lab(shell)


@pytest.mark.slow
def test_ingress(tmp_path: Path) -> None:
    page = read_page("docs/tutorials/ingress.md")
    with run_up(tmp_path) as (shell, _):
        apply_tutorial_zone(shell, page)
        shell.follow(page)


@pytest.mark.slow
def test_public_and_internal(tmp_path: Path) -> None:
    port = str(free_port())
    with run_up(tmp_path, f"--server-group=internal=127.0.0.1:{port}") as (shell, _):
        shell.follow(read_page("docs/tutorials/public-and-internal.md").replace("1054", port))


@pytest.mark.slow
def test_documented_manifests_pass_admission(tmp_path: Path) -> None:
    manifests = [
        document
        for page in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md"))
        for block in code_blocks(read_page(page), "yaml")
        if block.startswith("apiVersion: ")
        for document in block.split("---\n")
        if not re.match(f"apiVersion: ({FOREIGN_GROUPS})", document)
    ]
    providers = [each for each in manifests if "\nkind: Provider\n" in each]
    snapshots = [each for each in manifests if "\nkind: HostedZone\n" in each]
    others = [each for each in manifests if each not in providers + snapshots]
    with run_up(tmp_path, *EXAMPLE) as (shell, _):
        shell.ok("kubectl create namespace team && kubectl create namespace dns")
        shell.ok(f"kubectl apply --server-side --force-conflicts -f '{ROOT}/crds/providers'")
        shell.ok("kubectl create -f -", "---\n".join(providers))  # Admission looks them up.
        # The guide's Zone has the same name as the running example.
        stdin = "---\n".join(others).replace("metadata: {name: example.com}", "metadata: {name: other}")
        shell.ok("kubectl create --dry-run=server -f -", stdin)
        # A HostedZone needs an accepted Zone, for which the manager has written one already.
        shell.ok("kubectl replace --dry-run=server -f -", "---\n".join(snapshots))
