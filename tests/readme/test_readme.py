"""Run the examples in the README and the tutorials against `dns-api up`.

tests/interop/check_tutorials.py covers the steps that need a certificate authority or a real control plane.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.cli.command import spawn
from tests.readme.shell import Shell, code_blocks, matches, read_page
from tests.support.name_servers import ThirdPartyServer
from tools.polling import poll_until
from tools.ports import free_port
from tools.process import ROOT

EXAMPLE = ("--example", str(ROOT / "examples/hosted"))


@contextmanager
def run_up(folder: Path, *options: str) -> Iterator[tuple[Shell, str]]:
    """Yield a shell, and the startup output with the default ports."""
    (folder / "examples").symlink_to(ROOT / "examples")
    listeners = (f"--{name}=127.0.0.1:0" for name in ("api", "dns", "console"))
    with spawn("up", *listeners, *options, environment={"HOME": str(folder)}, folder=folder) as up:
        up.stdout.read_until("Ctrl-C")
        banner = "\n".join(up.stdout.seen)
        ports = {
            re.findall(rf"{name} +\S+:(\d+)", banner)[0]: default
            for name, default in (("DNS", "5353"), ("API", "6443"), ("console", "8053"))
        }
        shell = Shell(folder, folder / ".dns-api/kubeconfig", int(next(iter(ports))))
        yield shell, re.sub(r"\d+", lambda number: ports.get(number[0], number[0]), banner)


@contextmanager
def run_bind(folder: Path, port: int, zone: str) -> Iterator[None]:
    bind = ThirdPartyServer("bind", folder, port)
    with bind.running(bind.preamble() + zone):
        poll_until(lambda: " running\n" in bind.process.output(), "BIND")
        yield


@pytest.mark.slow
def test_getting_started(tmp_path: Path) -> None:
    page = read_page("docs/getting-started.md")
    with run_up(tmp_path, *EXAMPLE) as (shell, banner):
        assert matches(code_blocks(page, "text")[0], banner), banner
        follow_with_signing(shell, page)


@pytest.mark.slow
def test_kubectl(tmp_path: Path) -> None:
    with run_up(tmp_path, *EXAMPLE) as (shell, _):
        shell.follow(read_page("docs/tutorials/kubectl.md"))


def test_readme_shows_the_first_steps_of_getting_started() -> None:
    steps = code_blocks(read_page("docs/getting-started.md"), "console")
    assert code_blocks(read_page("README.md"), "console") == steps[:1]


def follow_home_lab(shell: Shell) -> None:
    follow_with_signing(shell, read_page("docs/tutorials/home-lab.md"))


def follow_with_signing(shell: Shell, page: str) -> None:
    """Follow a page that signs home.example, but keep the queries for the parent's DS records on loopback."""
    before, after = page.split("## Sign the zone")
    shell.follow(before)
    patch = '{"spec": {"parameters": {"resolvers": ["127.0.0.1:5353"]}}}'
    shell.ok(f"kubectl patch zoneclass home.example --type merge -p '{patch}'")
    shell.follow(after)


@pytest.mark.slow
def test_home_lab(tmp_path: Path) -> None:
    with run_up(tmp_path) as (shell, _):
        follow_home_lab(shell)


def apply_tutorial_zone(shell: Shell, page: str) -> None:
    """Run the commands of the Ingress tutorial that apply only the zone of its values."""
    (shell.folder / "helm").symlink_to(ROOT / "helm")
    (shell.folder / "my-values.yaml").write_text(code_blocks(page, "yaml")[0])
    shell.ok(code_blocks(page, "sh")[1])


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
        shell.follow(read_page("docs/tutorials/public-and-internal.md").replace("5354", port))


@pytest.mark.slow
def test_move_from_bind(tmp_path: Path) -> None:
    with run_up(tmp_path) as (shell, _):
        port = free_port()
        page = read_page("docs/tutorials/move-from-bind.md").replace("5454", str(port))
        primary, secondary = code_blocks(page, "text")
        before, after = page.split("## Make BIND a secondary")
        with run_bind(tmp_path / "primary", port, primary.replace("/etc/bind", f"{ROOT}/examples/zonefile")):
            shell.follow(before)
        with run_bind(tmp_path / "secondary", port, secondary.replace("5353", str(shell.dns_port))):
            shell.follow(after)


@pytest.mark.slow
def test_documented_manifests_pass_admission(tmp_path: Path) -> None:
    manifests = [
        document
        for page in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md"))
        for block in code_blocks(read_page(page), "yaml")
        if re.match("apiVersion: (?!kustomize|cert-manager|traefik)", block)
        for document in block.split("---\n")
    ]
    providers = [each for each in manifests if "\nkind: Provider\n" in each]
    others = [each for each in manifests if each not in providers]
    with run_up(tmp_path, *EXAMPLE) as (shell, _):
        shell.ok("kubectl create namespace team && kubectl create namespace dns")
        shell.ok(f"kubectl apply --server-side --force-conflicts -f '{ROOT}/crds/providers'")
        shell.ok("kubectl create -f -", "---\n".join(providers))  # Admission looks them up.
        # The guide's Zone has the same name as the running example.
        stdin = "---\n".join(others).replace("metadata: {name: example.com}", "metadata: {name: other}")
        shell.ok("kubectl create --dry-run=server -f -", stdin)
