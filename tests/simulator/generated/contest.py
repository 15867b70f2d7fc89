"""The edits of `upgrades` in a contested zone, with revoked grants and confirmations in between.

A competitor asks for the live hostnames. At a cloud provider, it also asks for hand-made records and those of a second
owner.
"""

from copy import deepcopy
from typing import Final

from controllers.api.condition import INVALID_SPEC
from controllers.api.group import ZONE_UNITS, ZONES
from dns_api.operations.read.objects import parse_conditions
from tests.simulator.cluster import Cluster, Object
from tests.simulator.generated.dice import Dice
from tests.simulator.generated.upgrades import FOLLOW_S, SOURCES, Installation, Release
from tests.simulator.generated.values import DOMAIN, INTERNAL_CLASS, PUBLIC_CLASS
from tests.simulator.neighbor import run_neighbor
from tests.simulator.site import OTHER_TEAM, OUTSIDER, PLATFORM, SHOP, create_namespaces
from tests.support.gateway_move import ingress, without

COMPETITOR: Final = OUTSIDER
SETTLE_S: Final = 150.0
"""It exceeds the time for which Route 53 keeps a change pending."""
_COMPETITORS_ADDRESS, _FOREIGN_ADDRESS, _TAKERS_ADDRESS = "203.0.113.201", "203.0.113.202", "203.0.113.203"
_HAND_MADE, _TAKEN, _SECOND_OWNERS = (f"{each}.{DOMAIN}" for each in ("legacy", "taken", "green"))


def _build_request(namespace: str, hostname: str, address: str) -> Object:
    metadata = {"namespace": namespace, "name": hostname.replace(".", "-")}
    obj = ingress(metadata, hostname, address=address)
    obj["spec"]["ingressClassName"] = PUBLIC_CLASS
    return obj


def _request(cluster: Cluster, namespace: str, hostname: str, address: str) -> None:
    obj = _build_request(namespace, hostname, address)
    cluster.apply(without(obj, "status"))
    cluster.apply(without(obj, "spec"), subresource="status")


def _is_invalid(zone: Object) -> bool:
    return any(each["reason"] == INVALID_SPEC for each in zone["status"]["conditions"])


def _without_grant(zones: list[Object], namespace: str) -> list[Object]:
    expression = {"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": [namespace]}
    records = [{"name": {"pattern": "[a-z.]+"}, "types": ["A", "AAAA", "CNAME"]}]
    grants = [{"namespaces": {"selector": {"matchExpressions": [expression]}}, "records": records}]
    return [deepcopy(each) | {"allowedRecordSets": grants} for each in zones]


class ContestedRelease(Release):
    def __init__(self, cluster: Cluster, installation: Installation) -> None:
        super().__init__(cluster, installation)
        self._foreign: list[str] = []
        self._contested = [each.hostname for each in SOURCES if each.ingress_class != INTERNAL_CLASS]

    def after_install(self, zones: list[Object], dice: Dice) -> None:
        if self._backend is not None:
            for hostname in (_HAND_MADE, _TAKEN):
                self._backend.set_addresses(DOMAIN, hostname, _FOREIGN_ADDRESS)
            self._publish_as_second_owner(zones[0])
            self._foreign = [_HAND_MADE, _TAKEN, _SECOND_OWNERS]
        for hostname in (*self._contested, *self._foreign):
            _request(self.cluster, COMPETITOR, hostname, _COMPETITORS_ADDRESS)
        self.cluster.world.sleep(SETTLE_S)
        if self._foreign and dice.chance("takeover", 0.5):
            self._take_over(zones)

    def after_upgrade(self, zones: list[Object], dice: Dice) -> None:
        """Perhaps revoke a grant until the next upgrade, leave out a name on purpose, and confirm what is frozen."""
        edited = deepcopy(zones)
        if dice.chance("revoke", 0.6):
            namespace = dice.pick("namespace", (COMPETITOR, SHOP, OTHER_TEAM))
            self.note(f"  revoke the grant of {namespace}")
            edited = _without_grant(zones, namespace)
        # Earlier confirmations may have removed all contested names.
        if edited and self._contested and dice.chance("exclude", 0.5):
            excluded = [dice.pick("hostname", self._contested), _HAND_MADE]
            self.note(f"  exclude {excluded}")
            edited[0].setdefault("sources", {})["hostnames"] = {"exclude": excluded}
        if edited != zones:
            self.upgrade(self.render(edited) or [])
        self.cluster.world.sleep(SETTLE_S)
        for zone in self.cluster.list(ZONES):
            if zone.get("status", {}).get("blockedChange", {}).get("cause") == "FrozenNames":
                self._review(zone["metadata"]["name"], dice)
        self.check_names()

    def check_names(self, *cause: object) -> None:
        super().check_names(*cause)
        for server in sorted(set(self.public_servers()).intersection(self.servers())):
            for hostname in self._contested:
                if hostname not in self.confirmed and _COMPETITORS_ADDRESS in self.resolve(server, hostname):
                    self.report("holder_decides_the_answer", f"{COMPETITOR} has got {hostname} at {server}")
            for hostname in self._foreign:
                if self.resolve(server, hostname) != {_FOREIGN_ADDRESS}:
                    self.report("foreign_record_is_unchanged", f"{hostname} has changed")

    def _wait_for_answer(self, hostname: str, address: str) -> bool:
        world, (server,) = self.cluster.world, self.public_servers()
        deadline = world.now + FOLLOW_S
        while self.resolve(server, hostname) != {address} and world.now < deadline:
            world.sleep(10.0)
        return self.resolve(server, hostname) == {address}

    def _publish_as_second_owner(self, entry: Object) -> None:
        with run_neighbor(self.cluster) as neighbor:
            create_namespaces(neighbor)
            neighbor.apply(*self.render([entry | {"ownerID": "green"}]) or ())
            _request(neighbor, SHOP, _SECOND_OWNERS, _FOREIGN_ADDRESS)
            assert self._wait_for_answer(_SECOND_OWNERS, _FOREIGN_ADDRESS)

    def _take_over(self, zones: list[Object]) -> None:
        """Revoke the refused competitor's grant, give a hand-made record to another namespace, and roll that back."""
        self.note(f"  revoke the grant of {COMPETITOR}, and let {SHOP} take over {_TAKEN}")
        edited = _without_grant(zones, COMPETITOR)
        edited[0]["domains"][0]["takeovers"] = [{"name": _TAKEN.removesuffix(f".{DOMAIN}"), "namespace": SHOP}]
        self._foreign.remove(_TAKEN)
        self.upgrade(self.render(edited) or [])
        self.cluster.world.sleep(SETTLE_S)
        _request(self.cluster, SHOP, _TAKEN, _TAKERS_ADDRESS)
        if not self._wait_for_answer(_TAKEN, _TAKERS_ADDRESS):
            self.report("refused_request_holds_nothing", f"{SHOP} cannot take over {_TAKEN}")
        self.upgrade(self.render(zones) or [])

    def _is_provider_answering(self) -> bool:
        """With wrong credentials, the provider reports no refusals, so every request may have records."""
        unit = self.cluster.find(ZONE_UNITS, name=DOMAIN, namespace=PLATFORM) or {}
        return parse_conditions({"status": unit["status"]["zone"]}).is_true("Programmed")

    def _review(self, name: str, dice: Dice) -> None:
        """Read which records a Zone asks to delete, and perhaps confirm that."""
        cluster, command = self.cluster, ("zone", "confirm", f"{PLATFORM}/{name}", "-n", PLATFORM)
        shown = cluster.cli.run(*command, "--dry-run").stdout
        # Other views have no foreign records, so the competitor's requests are live there.
        if name == DOMAIN and self._is_provider_answering() and any(each in shown for each in self._foreign):
            self.report("refused_request_holds_nothing", f"a refused request needs confirmation: {shown}")
        if not dice.about(name).chance("confirm", 0.7):
            return
        hostnames = [each.hostname for each in SOURCES if each.hostname in shown]
        self.confirmed.update(hostnames)
        done = cluster.cli.run(*command, "--yes")
        self.note(f"  confirm the removal of {hostnames} from {name}: exit code {done.code}")
        cluster.world.sleep(SETTLE_S)
        zone = cluster.find(ZONES, name=name, namespace=PLATFORM) or {}
        if _is_invalid(zone):
            # Without admission, an edit can store an invalid Zone. The manager then keeps the last valid version
            # and does not see the confirmation, so the command must not report success.
            if done.code == 0:
                self.report("command_does_what_it_says", f"{name} is invalid, but: {done}")
            return
        if zone["status"].get("blockedChange", {}).get("cause") == "FrozenNames":
            self.report("command_does_what_it_says", f"{name} still has frozen names: {done}")
        # The names are free now. The competitor leaves them, so that the rollback must return them to their sources.
        for hostname in [each for each in self._contested if each in hostnames]:
            self._contested.remove(hostname)
            cluster.delete(_build_request(COMPETITOR, hostname, _COMPETITORS_ADDRESS))
            cluster.world.sleep(15.0)  # The change guard would block them together.
