"""Run BIND, Knot and NSD for a test, with all their files in one folder."""

import base64
import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from string import Template

import dns.exception
import dns.message
import dns.query
import dns.tsig

from tests.support.requirements import require
from tools.polling import POLL_INTERVAL_S, TIMEOUT_S
from tools.ports import free_port
from tools.process import ManagedProcess

HOST = "127.0.0.1"
REPORTED_LOG_CHARACTERS = 4000


@dataclass(frozen=True, slots=True)
class _Program:
    """How to run a name server. The last five fields are parts of its configuration, in `string.Template` syntax."""

    binary: str
    arguments: tuple[str, ...]
    stop_signal: signal.Signals
    preamble: str
    key: str
    primary_zone: str
    static_options: str = ""
    static_sections: str = ""


_NSD = _Program(
    "nsd",
    ("-d",),
    signal.SIGTERM,  # NSD has to stop its child processes.
    preamble="""server:
    ip-address: $host@$port
    username: ""
    chroot: ""
    server-count: 1
    zonesdir: "$folder"
    database: ""
    zonelistfile: "$folder/zone.list"
    xfrdfile: "$folder/xfrd.state"
    xfrdir: "$folder"
    pidfile: "$folder/nsd.pid"
    zonefiles-check: yes
    xfrd-reload-timeout: 0
    $options
remote-control:
    control-enable: no
""",
    key='key:\n    name: "$name"\n    algorithm: $algorithm\n    secret: "$secret"\n',
    primary_zone='zone:\n    name: "$zone"\n    zonefile: "$file"\n',
    static_options="rrl-ratelimit: 0\n    minimal-responses: no",
)
_KNOT = _Program(
    "knotd",
    (),
    signal.SIGKILL,
    preamble="""server:
    rundir: "$folder"
    listen: $host@$port
    $options
log:
  - target: stderr
    any: info
database:
    storage: "$folder"
""",
    key="key:\n  - id: $name\n    algorithm: $algorithm\n    secret: $secret\n",
    primary_zone='zone:\n  - domain: $zone\n    file: "$file"\n    zonefile-sync: -1\n',
    static_sections="template:\n  - id: default\n    semantic-checks: off\n    journal-content: none\n",
)
_BIND = _Program(
    "named",
    ("-g", "-n", "1"),
    signal.SIGKILL,
    preamble="""options {
    directory "$folder";
    listen-on port $port { $host; };
    listen-on-v6 { none; };
    pid-file none;
    session-keyfile none;
    recursion no;
    notify no;
    dnssec-validation no;
    empty-zones-enable no;
    $options
};
controls { };
""",
    key='key "$name" { algorithm $algorithm; secret "$secret"; };\n',
    primary_zone='zone "$zone" { type primary; file "$file"; };\n',
    static_options="""minimal-responses no-auth-recursive; zero-no-soa-ttl no;
    check-integrity no; check-sibling no; check-wildcard no;
    check-mx ignore; check-mx-cname ignore; check-srv-cname ignore; check-names primary ignore;""",
)
_PROGRAMS = {"nsd": _NSD, "knot": _KNOT, "bind": _BIND}
KINDS = tuple(_PROGRAMS)


def wait_for(condition: Callable[[], object], process: ManagedProcess) -> None:
    """Wait until a starting or reloading server meets a condition. Fail with its log if it exits or takes too long."""
    deadline = time.monotonic() + TIMEOUT_S
    while time.monotonic() < deadline:
        process.assert_running()
        with suppress(OSError, EOFError, dns.exception.DNSException):
            if condition():
                return
        time.sleep(POLL_INTERVAL_S)
    raise AssertionError(f"timed out: {process.output()[-REPORTED_LOG_CHARACTERS:]}")


class ThirdPartyServer:
    """A name server of one of the KINDS, by default on a free port.

    BIND binds only the configured addresses of an interface, so it cannot use all of 127.0.0.0/8.
    `prefix` is a command that runs the server, such as nsenter.
    """

    def __init__(self, kind: str, folder: Path, port: int = 0, host: str = HOST, prefix: Sequence[str] = ()) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.kind = kind
        self.folder = folder
        self.host = host
        self.port = port or free_port()
        self.config_file = folder / "server.conf"
        self.log_file = folder / "log"
        self._program = _PROGRAMS[kind]
        binary = require(self._program.binary)
        self.process = ManagedProcess(
            [*prefix, binary, *self._program.arguments, "-c", self.config_file], self.log_file
        )

    def preamble(self, options: str = "", key: dns.tsig.Key | None = None) -> str:
        """Return a configuration without zones. `options` are added to the section of global settings."""
        template = Template(self._program.preamble)
        text = template.substitute(folder=self.folder, host=self.host, port=self.port, options=options)
        if key is None:
            return text
        return text + Template(self._program.key).substitute(
            name=key.name.to_text(omit_final_dot=True),
            algorithm=key.algorithm.to_text(omit_final_dot=True),
            secret=base64.b64encode(key.secret).decode(),
        )

    def static_configuration(self, files: Mapping[str, Path]) -> str:
        """Return a configuration that serves a file for each zone, with as few checks of its content as possible."""
        return self.preamble(self._program.static_options) + self._program.static_sections + self._zones(files)

    def updatable_configuration(self, files: Mapping[str, Path], key: dns.tsig.Key, options: str = "") -> str:
        """Return a configuration in which only `key` can transfer and update the zones."""
        assert self.kind != "nsd", "NSD does not accept dynamic updates"
        name = key.name.to_text(omit_final_dot=True)
        if self.kind == "bind":
            access = f'allow-transfer {{ key "{name}"; }}; allow-update {{ key "{name}"; }};'
            return self.preamble(f"{access} {options}", key) + self._zones(files)
        access = f"acl:\n  - id: writer\n    key: {name}\n    action: [transfer, update]\n"
        template = "template:\n  - id: default\n    acl: writer\n"
        return self.preamble(options, key) + access + template + self._zones(files)

    def _zones(self, files: Mapping[str, Path]) -> str:
        template = Template(self._program.primary_zone)
        return "".join(template.substitute(zone=zone or ".", file=file) for zone, file in files.items())

    def launch(self, configuration: str) -> None:
        """Start the process, without waiting for it to answer."""
        self.config_file.write_text(configuration)
        self.process.start()

    def reload(self) -> None:
        """Make the server read its zone files again. BIND and Knot also read their configuration."""
        os.kill(self.process.pid, signal.SIGHUP)

    def stop(self) -> None:
        with suppress(subprocess.TimeoutExpired):  # The process is then killed. Its shutdown is not under test.
            self.process.stop(self._program.stop_signal)

    @contextmanager
    def running(self, configuration: str) -> Iterator[None]:
        """Launch the server. At the end, stop it and print the end of its log, which pytest shows after a failure."""
        self.launch(configuration)
        try:
            yield
        finally:
            self.stop()
            print(self.process.output()[-REPORTED_LOG_CHARACTERS:])

    def wait_until_serving(self, zone: str, serial: int | None = None) -> None:
        """Block until the server answers for a zone, with this SOA serial if one is given."""
        query = dns.message.make_query(zone or ".", "SOA", flags=0)

        def is_serving() -> bool:
            answer = dns.query.tcp(query, self.host, 1.0, self.port).answer
            return bool(answer) and serial in (None, answer[0][0].serial)

        wait_for(is_serving, self.process)
