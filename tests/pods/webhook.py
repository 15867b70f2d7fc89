"""A minimal external-dns webhook that keeps one zone in memory: `python webhook.py PORT DOMAIN`.

It runs as a sidecar, so it uses only the standard library.
"""

import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any

RECORD_SETS: dict[tuple[str, str], dict[str, Any]] = {}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self._respond({"include": [sys.argv[2]]} if self.path == "/" else list(RECORD_SETS.values()))

    def do_POST(self) -> None:
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if self.path == "/adjustendpoints":
            self._respond(body)
            return
        for each in (*body.get("delete", ()), *body.get("updateOld", ())):
            del RECORD_SETS[each["dnsName"], each["recordType"]]
        for each in (*body.get("create", ()), *body.get("updateNew", ())):
            RECORD_SETS[each["dnsName"], each["recordType"]] = each
        self.send_response(204)
        self.end_headers()

    def _respond(self, body: object) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())


if __name__ == "__main__":
    HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
