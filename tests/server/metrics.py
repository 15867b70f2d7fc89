"""Read the metrics of a name server."""

import urllib.request

from tests.server.threaded_server import ThreadedServer


def scrape(server: ThreadedServer) -> dict[str, float]:
    with urllib.request.urlopen(f"http://127.0.0.1:{server.server.http_port}/metrics") as response:
        lines = response.read().decode().splitlines()
    return {
        name: float(value) for name, _, value in (line.rpartition(" ") for line in lines if not line.startswith("#"))
    }
