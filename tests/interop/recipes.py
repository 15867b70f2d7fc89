"""Read the configurations that the guides give for DHCP servers and forwarders, and check their effect."""

import json
import re

from tests.readme.shell import Shell, code_blocks, read_page, read_section
from tools.polling import poll_until

GUIDE = "docs/guides/update-keys.md"
DHCP = read_section(GUIDE, "DHCP servers")
DHCP_SETTINGS = json.loads(code_blocks(DHCP, "json")[0])
CLUSTER_SERVER, CLUSTER_DNS, UPSTREAM = "10.96.0.53", "10.96.0.10", "10.96.0.99"


def dig(shell: Shell, question: str) -> list[str]:
    return shell.ok(f"dig +short @127.0.0.1 -p 1053 {question}").splitlines()


def wait_until_registered(shell: Shell, leases: dict[str, str]) -> None:
    questions = " ".join(f"{name}.lan.example.org A -x {address}" for name, address in leases.items())
    expected = [each for name, address in leases.items() for each in (address, f"{name}.lan.example.org.")]
    poll_until(lambda: dig(shell, questions) == expected, "all A and PTR records", limit_s=20)
    shell.ok("kubectl wait recordsets --all --for=condition=Programmed")


def documented(page: str, start: str) -> str:
    """Return the code block of a documentation page that begins with `start`."""
    blocks: list[str] = re.findall(r"^```\w+\n(.*?)^```", read_page(f"docs/{page}"), re.DOTALL | re.MULTILINE)
    (block,) = (each for each in blocks if each.startswith(start))
    return block
