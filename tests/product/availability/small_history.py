"""Run the embedded API server with a short watch history."""

import argparse
import asyncio
from pathlib import Path

from dns_api.standalone.apiserver.server import ApiServer
from dns_api.standalone.store.history import StoreLimits
from tests.dns_api.standalone.api_process import serve

EVENTS = 300

if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--data-dir", type=Path, required=True)
    parser.add_argument("--port", type=int, required=True)
    arguments = parser.parse_args()
    limits = StoreLimits(history_events=EVENTS, compact_every_events=50)
    asyncio.run(serve(ApiServer(arguments.data_dir, port=arguments.port, limits=limits), arguments.data_dir))
