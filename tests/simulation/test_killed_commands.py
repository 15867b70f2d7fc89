"""After a command is killed at any of its writes, the zones take changes, or doctor fails with advice that works."""

import json
import shlex
from base64 import b64encode
from itertools import count
from typing import Any, Final, cast

import pytest

from controllers.api.group import ZONE_UNITS, ZONES
from dns_api.operations.backup.items import zone_of_unit
from dns_api.operations.read.objects import StoredZone
from lib.kube.objects import ObjectKey
from tests.controllers.providers.rfc2136.servers import ALGORITHM, KEY_NAME, SECRET
from tests.simulator.cluster import Cluster, Features, run_cluster
from tests.simulator.kills import FILES, PRIMARY_TEXT, ROWS, Killer, Row
from tests.support.advice import find_commands, follow_advice

pytestmark = pytest.mark.slow

BYSTANDER: Final = "bystander.test"
SETTLE_S: Final = 20
"""Longer than the pause of a restore that has written nothing."""
ORDINARY_CHANGE_S: Final = 100
"""Doctor only warns about an object until it has been changing for about this long."""
_READ_ONLY: Final = ("describe", "get", "doctor")


class Round:
    """One run of a row's command, with a domain of its own."""

    def __init__(self, cluster: Cluster, row: Row, number: int) -> None:
        self.cluster, self.domain, folder = cluster, f"z{number}.test", cluster.folder / f"z{number}"
        self._values = {"zone": self.domain, "name": f"z{number}", "folder": folder}
        self._addresses = (f"198.18.{number}.{each}" for each in count(1))
        folder.mkdir()
        (folder / "tsig.key").write_text(f"{ALGORITHM}:{KEY_NAME}:{SECRET}\n")
        for name, text in FILES.items():
            (folder / name).parent.mkdir(exist_ok=True)
            (folder / name).write_text(self.fill(text))
        cluster.primary.add_zone(self.domain, self.fill(PRIMARY_TEXT))
        if "rfc2136" in cluster.backends:
            self._add_zone_of_other_owner()
        for line in row.given:
            cluster.cli.ok(*shlex.split(self.fill(line)))
            cluster.world.sleep(0.5)  # Each command makes a revision of its own.

    def fill(self, text: str) -> str:
        return text.format(**self._values)

    def _add_zone_of_other_owner(self) -> None:
        server = cast(Any, self.cluster.backends["rfc2136"]).backend
        server.add_zone(self.domain, self.fill(PRIMARY_TEXT))
        for label, address in (("www", b"192.0.2.1"), ("mail", b"192.0.2.2")):
            fields = f"instance=other,record-target={b64encode(address).decode()},record-type=A,record-version=2"
            server.set_records(
                self.domain, f"_dnsweaver.{label}.{self.domain}", "TXT", 60, f'"heritage=dnsweaver,{fields}"'
            )

    def find_stuck(self) -> list[ObjectKey]:
        """Return the bystander and those of this round's zones that exist or are published, but take no change."""
        zones = {ObjectKey.parse(each): StoredZone.parse(each) for each in self.cluster.list(ZONES)}
        keys = {*zones, *map(zone_of_unit, self.cluster.list(ZONE_UNITS))}
        own = sorted(key for key in keys if key.name == BYSTANDER or key.name.endswith(self.domain))
        return [key for key in own if key not in zones or not self._takes_change(zones[key])]

    def _takes_change(self, zone: StoredZone) -> bool:
        address, name = next(self._addresses), f"probe.{zone.domain}"
        if zone.spec.secondary:
            self.cluster.primary.set_records(zone.domain, name, "A", 60, address)
            command = ["zone", "retransfer", str(zone.key)]
        else:
            command = ["record", "set", name, "A", address, "--zone", str(zone.key), "--yes"]
        if self.cluster.cli.run(*command, "--timeout", "10s").code:
            return False
        return any(address in self.cluster.query(each, name, "A").to_text() for each in ("ns-0", "ns-internal"))

    def follow_doctor(self, stuck: list[ObjectKey]) -> None:
        """Run the first command that doctor recommends for the manager, or else for a stuck zone."""
        result = self.cluster.cli.run("doctor", "-o", "json")
        assert result.code == 1
        failures = [each for each in json.loads(result.stdout)["findings"] if each["result"] == "failed"]
        subjects = [f"zones/{key}" for key in stuck]
        relevant = [each for each in failures if each["check"] == "manager"]
        relevant += (each for each in failures if each["subject"] in subjects)
        text = "\n".join(f"{each['message']} {each['remedy']}" for each in relevant)
        commands = [each for each in find_commands(text) if each[0] not in _READ_ONLY]
        assert commands, f"doctor has no advice for {stuck}: {failures}"
        follow_advice(self.cluster.cli, f"`dns-api {shlex.join(commands[0])}`", "")


@pytest.mark.parametrize("row", ROWS, ids=lambda row: row.line)
def test_zones_take_changes_after_a_kill_at_each_write(row: Row) -> None:
    providers = ("rfc2136",) if row.line.startswith("ownership") else ()
    with run_cluster(Features(providers=providers)) as cluster:
        cluster.cli.ok("zone", "create", BYSTANDER, "--provider", "hosted", "--name-server", "ns.example.net")
        killer = Killer(cluster)
        for number in count(1):
            current = Round(cluster, row, number)
            if row.without_managers:
                cluster.remove_managers()
            result = killer.run(current.fill(row.line), lambda writes, due=number: len(writes) >= due)  # type: ignore[misc]
            if result is not None:
                assert result.code == 0, result.output
                assert number > 1, "the command has written nothing"
                return
            killed_at = killer.writes[-1]
            if row.without_managers:
                cluster.restore_managers()
            cluster.world.sleep(SETTLE_S)

            if stuck := current.find_stuck():
                cluster.world.sleep(ORDINARY_CHANGE_S)
                current.follow_doctor(stuck)
                cluster.world.sleep(SETTLE_S)
                assert not current.find_stuck(), f"after a kill at {killed_at}"
