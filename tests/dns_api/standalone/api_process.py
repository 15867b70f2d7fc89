"""Run only the API server: `python -m tests.dns_api.standalone.api_process --data-dir DIR [--host ADDRESS] [--port N]`.

Writes DIR/kubeconfig, prints the URL when ready, and stops on SIGINT or SIGTERM.
"""

import argparse
import asyncio
import logging
import signal
import sys
from pathlib import Path

import structlog

from dns_api.standalone.apiserver.server import ApiServer, ListenError
from dns_api.standalone.store.errors import DataDirError
from dns_api.standalone.up.kubeconfig import write_kubeconfig
from lib.base.log_stream import nonblocking_stderr


async def serve(server: ApiServer, data_dir: Path) -> None:
    stop = asyncio.Event()
    loop = asyncio.get_running_loop()
    for signum in (signal.SIGINT, signal.SIGTERM):
        loop.add_signal_handler(signum, stop.set)
    async with server:
        write_kubeconfig(
            data_dir / "kubeconfig", server.url, ca_pem=server.security.ca_pem, token=server.security.token
        )
        print(server.url, flush=True)
        await stop.wait()


def main() -> int:
    """Run the server and return the process exit code."""
    parser = argparse.ArgumentParser(prog="python -m tests.dns_api.standalone.api_process", description=__doc__)
    parser.add_argument("--data-dir", type=Path, required=True, help="Directory in which to store objects.")
    parser.add_argument("--host", default="127.0.0.1")
    parser.add_argument("--port", type=int, default=0, help="Port to listen on; 0 selects a free port.")
    arguments = parser.parse_args()
    structlog.configure(
        wrapper_class=structlog.make_filtering_bound_logger(logging.INFO),
        logger_factory=structlog.WriteLoggerFactory(file=nonblocking_stderr()),
        processors=[
            structlog.processors.add_log_level,
            structlog.processors.TimeStamper(fmt="iso", utc=True),
            structlog.processors.format_exc_info,  # The default renderer would also log local variables.
            structlog.dev.ConsoleRenderer(colors=False),
        ],
    )
    try:
        asyncio.run(serve(ApiServer(arguments.data_dir, arguments.host, arguments.port), arguments.data_dir))
    except ListenError as error:
        print(f"error: {error}; choose another one with --host or --port", file=sys.stderr)
        return 1
    except DataDirError as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
