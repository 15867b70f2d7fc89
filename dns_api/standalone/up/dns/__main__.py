"""The entry point of the name server process."""

import asyncio
import signal
import socket

from lib.base.log_import import import_structlog

import_structlog()

# ruff: noqa: E402
from dns_api.standalone.up.dns.channel import Channel
from dns_api.standalone.up.dns.confinement import confine
from dns_api.standalone.up.dns.groups import DnsSettings, GroupServers
from lib.base.child import wait_for_parent
from lib.base.event_loop import run_event_loop
from server.plane.factory import is_native_enabled


async def serve(settings: DnsSettings, connection: socket.socket) -> None:
    """Do what the parent asks until it closes the connection."""
    channel = Channel(*await asyncio.open_connection(sock=connection), is_parent=False)
    servers = GroupServers(settings, channel)
    try:
        await channel.run(
            {
                "start_early": servers.start_early,
                "start_degraded": servers.start_degraded,
                "connect": servers.connect,
                "reload": servers.reload,
                "count_traffic": servers.count_traffic,
                "ping": _answer_ping,
                "stop": servers.stop,
            }
        )
    finally:
        await servers.close()


async def _answer_ping() -> None:
    """Show the parent that the event loop runs."""


def main() -> None:
    # A service manager can signal both processes. The parent decides on the order in which they stop.
    for signum in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(signum, signal.SIG_IGN)
    settings, connection = wait_for_parent()
    settings.prepare_process()
    is_native_enabled()  # Loads the extension, which can be a link to a directory that will be unreadable.
    confine(settings)
    run_event_loop(serve(settings, connection))


if __name__ == "__main__":
    main()
