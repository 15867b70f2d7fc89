"""Killing a command at one of its writes, and the commands that are tested so. `tests/rules` requires a row for each."""

import shlex
from collections.abc import Callable, Coroutine, Sequence
from dataclasses import dataclass
from typing import Any, Final
from unittest.mock import patch

from controllers.api.record_withdrawal import address_label
from tests.dns_api.cli.command import Result
from tests.simulator import faults
from tests.simulator.backends import RFC2136_PORT
from tests.simulator.cluster import PRIMARY_PORT, Cluster
from tests.simulator.world import Process


class _KilledError(Exception):
    """Ends the synchronous part of a command whose process is dead."""


class Killer:
    """Runs commands in a cluster. A killed command loses its sockets at once, so its cleanup code has no effect."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self.writes: list[str] = []
        """The writes that the latest command has sent, without dry runs."""
        faults.on_write(cluster, self._on_write)

    def _on_write(self, sender: Process, request: str) -> None:
        if sender.name == "command" and "dryRun" not in request and "/selfsubject" not in request:
            self.writes.append(request)

    def run(self, line: str, is_due: Callable[[Sequence[str]], bool] = lambda _: False) -> Result | None:
        """Run a command line, and kill it as soon as its writes satisfy `is_due`. Return None if it was killed."""
        world, self.writes = self._cluster.world, []

        def run_process(main: Coroutine[Any, Any, Any]) -> Any:
            process = world.spawn("command", main)
            world.run_until(lambda: process.has_ended or is_due(self.writes))
            if not process.has_ended:
                process.kill()
                raise _KilledError
            assert process.main is not None
            return process.main.result()

        try:
            with patch.object(world, "run", run_process):
                return self._cluster.cli.run(*shlex.split(line), stdin="y\n")
        except _KilledError:
            return None


@dataclass(frozen=True, slots=True)
class Row:
    """A command, and the commands that prepare for it.

    Each kill gets a new domain `{zone}`, a matching label `{name}`, and the `FILES` in the directory `{folder}`.

    Attributes:
        without_managers: Whether the command needs the managers to be stopped. They are started again after the kill.
    """

    line: str
    given: tuple[str, ...] = ()
    without_managers: bool = False


_HEAD: Final = "$ORIGIN {zone}.\n@ 60 SOA ns.example.net. admin 1 3600 600 86400 60\n@ 60 NS ns.example.net.\n"
_RECORD_SET: Final = """---
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordSet
metadata: {{name: {name}-LABEL}}
spec:
  zoneRef: {{name: {zone}}}
  provider: {{name: hosted.dns.appthrust.io, version: v1alpha1}}
  name: LABEL
  type: A
  ttl: 60
  a: {{addresses: [192.0.2.9]}}
"""
_WITHDRAWAL: Final = """
apiVersion: dns.appthrust.io/v1alpha1
kind: RecordWithdrawal
metadata: {{name: {name}, labels: {{dns.appthrust.io/address: "LABEL"}}}}
spec:
  zoneRef: {{name: {zone}}}
  provider: {{name: hosted.dns.appthrust.io, version: v1alpha1}}
  name: old
  address: 192.0.2.7
"""
PRIMARY_TEXT: Final = f"{_HEAD}www 60 A 192.0.2.1\nmail 60 A 192.0.2.2\n"
"""The zone at the primary of secondary zones, and at the server that the ownership commands update."""
FILES: Final = {
    "first.zone": PRIMARY_TEXT,
    "second.zone": f"{_HEAD}www 60 A 192.0.2.3\nmail 60 A 192.0.2.2\nftp 60 A 192.0.2.4\n",
    "git/zone": f"{_HEAD}www 60 A 192.0.2.3\nmail 60 A 192.0.2.2\n",
    "records.yaml": _RECORD_SET.replace("LABEL", "a") + _RECORD_SET.replace("LABEL", "b"),
    "withdrawal.yaml": _WITHDRAWAL.replace("LABEL", address_label("192.0.2.7")),
}

_HOSTED: Final = "--provider hosted --name-server ns.example.net"
_CREATE: Final = f"zone create {{zone}} {_HOSTED}"
_FILLED: Final = (_CREATE, "zone import {folder}/first.zone --apply --yes")
_IMPORT: Final = "zone import {folder}/second.zone --apply --yes"
_CHILD: Final = (
    _CREATE,
    f"zone create lab.{{zone}} {_HOSTED} --delegate",
    "zone set lab.{zone} --delegation-ttl 600 --yes",
    "record add www.lab.{zone} A 192.0.2.1",
)
_SECONDARY: Final = f"{_CREATE} --primary 127.0.0.1:{PRIMARY_PORT}"
_OTHER_CLASS: Final = "zone move {zone} --provider hosted --server-group internal --name-server ns2.example.net --yes"
_OWNERSHIP: Final = f"--zone {{zone}} --server 127.0.0.1:{RFC2136_PORT} --tsig-keys {{folder}}/tsig.key --owner other"
_KEY: Final = "key create {name} --zone {zone}"
_SECOND_ZONE: Final = f"zone create b.{{zone}} {_HOSTED} --no-delegate"
_JOIN: Final = "name-server add {name}.example.net=192.0.2.53"
ROWS: Final = (
    Row("restore {folder}/backup.json --zone {zone} --prune", (*_FILLED, "backup {folder}/backup.json", _IMPORT)),
    Row(
        "restore {folder}/backup.json --zone {zone}",
        (*_FILLED, "backup {folder}/backup.json", "zone delete {zone} --with-records"),
    ),
    Row(f"{_CREATE} --dnssec"),
    Row(f"{_SECONDARY} --tsig-keys {{folder}}/tsig.key"),
    Row(f"zone create lab.{{zone}} {_HOSTED} --yes", (_CREATE, "record add www.lab.{zone} A 192.0.2.1")),
    Row("zone set {zone} b.{zone} --name-server ns2.example.net --yes", (_CREATE, _SECOND_ZONE)),
    Row(f"zone set {{zone}} --primary 127.0.0.1:{PRIMARY_PORT} --tsig-keys {{folder}}/tsig.key", (_SECONDARY,)),
    Row("zone convert {zone}", (_SECONDARY,)),
    Row(_OTHER_CLASS, _FILLED),
    Row("zone move {zone} --cancel --yes", (*_FILLED, f"{_OTHER_CLASS} --no-wait")),
    Row("zone delete {zone} --with-records", _FILLED),
    Row("zone delete {zone} --with-records --revoke", (*_FILLED, _KEY)),
    Row("zone delete {zone} --keep-records --yes", _FILLED),
    Row("zone undelete lab.{zone}", (*_CHILD, "zone delete lab.{zone} --with-records --no-wait")),
    Row("zone undelete {zone}", (*_FILLED, "delete zone {zone} --no-wait")),
    Row("zone import {folder}/first.zone --apply --with-zone-class --yes"),
    Row(_IMPORT, _FILLED),
    Row("sync {folder}/git --name {name} --yes", _FILLED),
    Row("zone rollback {zone} --yes", (*_FILLED, _IMPORT)),
    Row("zone undo {zone} --yes", (*_FILLED, _IMPORT)),
    Row("record set www.{zone} CNAME example.net. --yes", _FILLED),
    Row("record replace 192.0.2.9 192.0.2.10 --zone {zone} --yes", (_CREATE, "apply -f {folder}/records.yaml")),
    Row("apply -f {folder}/records.yaml", (_CREATE,)),
    Row("delete -f {folder}/records.yaml", (_CREATE, "apply -f {folder}/records.yaml")),
    Row(_KEY, (_CREATE,)),
    Row("key delete {name}", (_CREATE, _SECOND_ZONE, f"{_KEY} --zone b.{{zone}}")),
    Row("token create {name} --role edit -n {name} --api 127.0.0.1"),
    Row(f"{_JOIN} --rotate", (_JOIN,)),
    Row("name-server delete {name}.example.net", (_JOIN,)),
    Row(f"ownership migrate {_OWNERSHIP}"),
    Row(f"ownership restore {_OWNERSHIP}", (f"ownership migrate {_OWNERSHIP}",)),
    Row(f"ownership release {_OWNERSHIP} --markers", (f"ownership migrate {_OWNERSHIP}",)),
    Row(
        "withdrawal archive",
        (
            _CREATE,
            "apply -f {folder}/withdrawal.yaml",
            "wait recordwithdrawal/{name} --for Accepted",
            "withdrawal waive {name} --reason test --reservation example.com/Address/edge --reservation-uid 1",
            "wait recordwithdrawal/{name} --for Ready",
        ),
    ),
    Row("uninstall", without_managers=True),
)
