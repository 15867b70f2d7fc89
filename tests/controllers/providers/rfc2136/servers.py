"""BIND, Knot and PowerDNS as primaries on loopback, to which zones can be added while they run."""

import json
import signal
import sqlite3
import subprocess
import urllib.request
from abc import ABC, abstractmethod
from contextlib import closing
from pathlib import Path

import dns.message
import dns.name
import dns.query
import dns.rcode
import dns.rdata
import dns.rdatatype
import dns.tsig
import dns.update

from tests.support.name_servers import HOST, ThirdPartyServer, wait_for
from tests.support.requirements import require
from tools.ports import free_port
from tools.process import ManagedProcess

KEY_NAME, ALGORITHM, SECRET = "dns-api", "hmac-sha256", "c2VjcmV0LW9mLXRoZS10ZXN0LXByaW1hcnktMzJieXQ="
KEY = dns.tsig.Key(KEY_NAME, SECRET, ALGORITHM)
TIMEOUT_S = 60.0
ZONE_TEXT = "$TTL 300\n@ SOA ns.example.net. hostmaster.example.net. 1 3600 600 86400 60\n@ NS ns.example.net.\n"

type Record = tuple[str, str, int, str]
"""Owner name without the trailing dot, type, TTL and RFC 1035 text."""


class Server(ABC):
    """A primary that lets KEY transfer and update every zone. It starts when the first zone is added."""

    process: ManagedProcess

    def __init__(self, folder: Path) -> None:
        folder.mkdir(exist_ok=True)
        self.folder = folder
        self.port = free_port()
        self.domains: list[str] = []

    @abstractmethod
    def _load_zone(self, domain: str) -> None: ...

    def add_zone(self, domain: str) -> None:
        self.domains.append(domain)
        self._load_zone(domain)
        wait_for(lambda: self.records(domain), self.process)

    def stop(self) -> None:
        self.process.stop(signal.SIGKILL)

    def records(self, domain: str) -> set[Record]:
        keys = {KEY.name: KEY}
        messages = dns.query.xfr(HOST, domain, port=self.port, keyring=keys, relativize=False, lifetime=TIMEOUT_S)
        return {
            (rrset.name.to_text(True), dns.rdatatype.to_text(rrset.rdtype), rrset.ttl, _to_text(rdata, message))
            for message in messages
            for rrset in message.answer
            for rdata in rrset
        }

    def set_records(self, domain: str, name: str, rdtype: str, ttl: int, *texts: str) -> None:
        update = dns.update.UpdateMessage(domain, keyring=KEY)
        update.delete(f"{name}.", rdtype)
        for text in texts:
            update.add(f"{name}.", ttl, dns.rdata.from_text("IN", rdtype, text))
        assert dns.query.tcp(update, HOST, TIMEOUT_S, self.port).rcode() == dns.rcode.NOERROR

    def nsupdate(self, domain: str, *commands: str) -> None:
        lines = [f"server {HOST} {self.port}", f"key {ALGORITHM}:{KEY_NAME} {SECRET}", f"zone {domain}", *commands]
        subprocess.run(["nsupdate", "-v"], input="\n".join([*lines, "send\n"]), text=True, check=True)


def _to_text(rdata: dns.rdata.Rdata, message: dns.message.Message) -> str:
    if dns.rdatatype.to_text(rdata.rdtype) not in ("MB", "MG", "MR", "MINFO"):
        return rdata.to_text()
    # dnspython leaves the names in these types compressed.
    wire, names = (message.wire or b"") + (rdata.to_wire() or b""), b""
    offset = len(message.wire or b"")
    while offset < len(wire):
        name, used = dns.name.from_wire(wire, offset)
        names, offset = names + (name.to_wire() or b""), offset + used
    return dns.rdata.GenericRdata(rdata.rdclass, rdata.rdtype, names).to_text()


class _FileServer(Server):
    kind: str
    options = ""

    def __init__(self, folder: Path) -> None:
        super().__init__(folder)
        self._server = ThirdPartyServer(self.kind, folder, self.port)
        self.process = self._server.process

    def _configuration(self) -> str:
        files = {each: self.folder / f"{each}.zone" for each in self.domains}
        return self._server.updatable_configuration(files, KEY, self.options)

    def _load_zone(self, domain: str) -> None:
        (self.folder / f"{domain}.zone").write_text(ZONE_TEXT)
        if len(self.domains) == 1:
            self._server.launch(self._configuration())
        else:
            self._server.config_file.write_text(self._configuration())
            self._server.reload()


class Bind(_FileServer):
    kind = "bind"
    options = "check-names primary ignore;"


class Knot(_FileServer):
    kind = "knot"


class PowerDns(Server):
    """PowerDNS with SQLite. Its HTTP API is at `api_url`."""

    API_KEY = "secret"

    def __init__(self, folder: Path) -> None:
        self._api_port = free_port()
        self.api_url = f"http://{HOST}:{self._api_port}"
        super().__init__(folder)
        self.process = ManagedProcess(self._command(), folder / "log")

    def _command(self) -> list[str]:
        settings = {
            "config-dir": self.folder,
            "socket-dir": self.folder,
            "launch": "gsqlite3",
            "gsqlite3-database": self.folder / "zones.db",
            "local-address": HOST,
            "local-port": self.port,
            "dnsupdate": "yes",
            "8bit-dns": "yes",
            "api": "yes",
            "api-key": self.API_KEY,
            "webserver-port": self._api_port,
            "security-poll-suffix": "",
        }
        return [str(require("pdns_server")), *(f"--{name}={value}" for name, value in settings.items())]

    def start(self) -> None:
        (self.folder / "pdns.conf").touch()
        with closing(sqlite3.connect(self.folder / "zones.db")) as database:
            database.executescript(Path("/usr/share/pdns-backend-sqlite3/schema/schema.sqlite3.sql").read_text())
        self.process.start()
        wait_for(lambda: self._post("tsigkeys", name=KEY_NAME, algorithm=ALGORITHM, key=SECRET), self.process)

    def _load_zone(self, domain: str) -> None:
        if not (self.folder / "zones.db").exists():
            self.start()
        zone = {"name": f"{domain}.", "kind": "Native", "nameservers": ["ns.example.net."]}
        self._post("zones", **zone, master_tsig_key_ids=[f"{KEY_NAME}."])
        self._post(f"zones/{domain}./metadata", kind="TSIG-ALLOW-DNSUPDATE", metadata=[KEY_NAME])

    def _post(self, path: str, **body: object) -> bytes:
        url = f"{self.api_url}/api/v1/servers/localhost/{path}"
        request = urllib.request.Request(url, json.dumps(body).encode(), {"X-API-Key": self.API_KEY})
        with urllib.request.urlopen(request, timeout=TIMEOUT_S) as response:
            return bytes(response.read())


SERVERS: dict[str, type[Server]] = {"bind": Bind, "knot": Knot, "powerdns": PowerDns}
