"""Start the servers that the tutorials need, and follow the tutorials in a shell."""

import re
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.dns_api.cli.command import spawn
from tests.readme.shell import Shell, code_blocks, read_page
from tests.support.name_servers import ThirdPartyServer
from tools.polling import poll_until
from tools.process import ROOT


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
            for name, default in (("DNS", "1053"), ("API", "6553"), ("console", "8053"))
        }
        shell = Shell(folder, folder / ".dns-api/kubeconfig", int(next(iter(ports))))
        yield shell, re.sub(r"\d+", lambda number: ports.get(number[0], number[0]), banner)


@contextmanager
def run_bind(folder: Path, port: int, zone: str) -> Iterator[None]:
    bind = ThirdPartyServer("bind", folder, port)
    with bind.running(bind.preamble() + zone):
        poll_until(lambda: " running\n" in bind.process.output(), "BIND")
        yield


def follow_home_lab(shell: Shell) -> None:
    follow_with_signing(shell, read_page("docs/tutorials/home-lab.md"))


def follow_with_signing(shell: Shell, page: str) -> None:
    """Follow a page that signs home.example, but keep the queries for the parent's DS records on loopback."""
    before, after = page.split("## Sign the zone")
    shell.follow(before)
    patch = '{"spec": {"parameters": {"resolvers": ["127.0.0.1:1053"]}}}'
    shell.ok(f"kubectl patch zoneclass home.example --type merge -p '{patch}'")
    shell.follow(after)


def apply_tutorial_zone(shell: Shell, page: str) -> None:
    """Run the commands of the Ingress tutorial that apply only the zone of its values."""
    (shell.folder / "helm").symlink_to(ROOT / "helm")
    (shell.folder / "my-values.yaml").write_text(code_blocks(page, "yaml")[0])
    shell.ok(code_blocks(page, "sh")[1])
