"""Start Knot, Unbound and other third-party servers on loopback addresses."""

import socket
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

from tests.controllers.providers.rfc2136.servers import KEY
from tests.interop.signed_network import answers
from tests.server.client import DnsClient
from tests.support.name_servers import ThirdPartyServer
from tests.support.requirements import require
from tools.polling import poll_until
from tools.ports import free_port

TOP, KNOT, OURS, BIND, RESOLVER, NEW_BIND = (DnsClient(f"127.0.1.{host}", 53) for host in range(1, 7))
PRIVATE_ROOT, ON_KNOT, HOSTED, ON_BIND = "corp", "one.corp", "two.one.corp", "three.two.one.corp"
TTL_S = 2
CLOCK_DOMAIN = "clock.example"


def start(stack: ExitStack, folder: Path, config: str, *command: str) -> None:
    (path := folder / f"{command[0]}.conf").write_text(config)
    stack.callback(stack.enter_context(subprocess.Popen([*command, "-c", path], cwd=folder)).kill)


def write_zone(folder: Path, server: DnsClient) -> None:
    folder.mkdir()
    text = f"$TTL {TTL_S}\n@ SOA ns1 hostmaster 1 60 60 600 {TTL_S}\n@ NS ns1\nns1 A {server.host}\nwww A 192.0.2.1\n"
    (folder / "zone").write_text(text)


def start_knot(stack: ExitStack, folder: Path, server: DnsClient, domain: str) -> None:
    write_zone(folder, server)
    knot = ThirdPartyServer("knot", folder, server.port, server.host)
    config = knot.updatable_configuration({domain: folder / "zone"}, KEY)
    stack.enter_context(knot.running(f"{config}    dnssec-signing: on\n"))
    poll_until(lambda: bool(answers(server, domain, "DNSKEY")), f"the keys of {domain}", 30)


def start_unbound(stack: ExitStack, folder: Path) -> None:
    key = next(each for each in answers(TOP, PRIVATE_ROOT, "DNSKEY")[0] if each.flags == 257)
    config = (
        f'server:\n interface: {RESOLVER.host}\n username: ""\n chroot: ""\n pidfile: ""\n use-syslog: no\n'
        f' trust-anchor: "{PRIVATE_ROOT}. IN DNSKEY {key}"\n do-not-query-localhost: no\n do-ip6: no\n'
        f" directory: {folder}\n val-bogus-ttl: 1\n log-servfail: yes\n val-log-level: 2\n"
        f'stub-zone:\n name: "{PRIVATE_ROOT}."\n stub-addr: {TOP.host}\n'
    )
    start(stack, folder, config, "unbound", "-d")


def _is_listening(server: DnsClient) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((server.host, server.port)) == 0


@contextmanager
def unbound(folder: Path, server: DnsClient, ds: str) -> Iterator[DnsClient]:
    """Run a resolver that trusts a DS record and caches nothing, so that every answer is validated again."""
    resolver = DnsClient("127.0.0.1", free_port())
    (config := folder / "unbound.conf").write_text(
        f'server:\n interface: 127.0.0.1@{resolver.port}\n username: ""\n chroot: ""\n pidfile: ""\n use-syslog: no\n'
        f' do-not-query-localhost: no\n do-ip6: no\n cache-max-ttl: 0\n trust-anchor: "{CLOCK_DOMAIN}. DS {ds}"\n'
        f"stub-zone:\n name: .\n stub-addr: {server.host}@{server.port}\n"
        f"stub-zone:\n name: {CLOCK_DOMAIN}\n stub-addr: {server.host}@{server.port}\n"
    )
    with subprocess.Popen([require("unbound"), "-d", "-c", config]) as process:
        try:
            poll_until(lambda: _is_listening(resolver), "Unbound", 60)
            yield resolver
        finally:
            process.kill()
