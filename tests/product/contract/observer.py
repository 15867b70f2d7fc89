"""Read the state to compare with the model, from the API and over DNS."""

from collections.abc import Iterator

import dns.message
import dns.rcode

from controllers.api.group import RECORD_SETS, ZONE_UNITS, ZONES
from tests.product.claim import Claim, Record, claim
from tests.product.contract.in_process import InProcessProduct
from tests.product.contract.model import HOMES, Key, Model, ObservedItem, ObservedState, Status
from tests.product.harness import Object
from tests.server.client import TIMEOUT_S, query_udp, records

LABELS, TYPES, NUMBERS = ("a", "b"), ("A", "TXT", "CNAME"), (0, 1)
KEYS = {
    (key.namespace, key.name): key
    for zone, namespaces in (("one", ("owner", "team")), ("two", ("team",)))
    for namespace in namespaces
    for label in LABELS
    for kind in TYPES
    for number in NUMBERS
    for key in (Key(namespace, zone, label, kind, number),)
}


def domain_of(zone: str) -> str:
    return f"{zone}.test"


def claim_of(key: Key, value: int) -> Claim:
    match key.type:
        case "A":
            return claim(key.label, "A", f"192.0.{value // 256}.{value % 256}")
        case "TXT":
            return claim(key.label, "TXT", f"{value}")
    return claim(key.label, "CNAME", f"target-{value}.example.net")


async def observe(instance: InProcessProduct) -> ObservedState:
    zones = {obj["metadata"]["name"]: _conditions(obj) for obj in (await instance.client.list(ZONES)).items}
    claims = {_key(obj["metadata"]): _conditions(obj) for obj in (await instance.client.list(RECORD_SETS)).items}
    items: dict[Key, ObservedItem] = {}
    for unit in (await instance.client.list(ZONE_UNITS)).items:
        for each in unit["spec"].get("recordSets", ()):
            key = KEYS[each["recordSetNamespace"], each["recordSetName"]]
            assert key not in items, f"{key} appears twice in the ZoneUnit"
            items[key] = ObservedItem(
                _value(each),
                each["observedGeneration"],
                each.get("allowed", True),
                each.get("deletionRequested", False),
            )
    return ObservedState(zones, claims, items)


async def wrong_answers(instance: InProcessProduct, model: Model, seen: ObservedState) -> list[str]:
    """Query every name and type in the accepted zones and describe the incorrect answers."""
    return [
        wrong
        for zone in HOMES
        if model.is_open(zone)
        for label in LABELS
        for kind in TYPES
        for wrong in await _wrong_answer(instance, model, seen, zone, label, kind)
    ]


async def _wrong_answer(
    instance: InProcessProduct, model: Model, seen: ObservedState, zone: str, label: str, kind: str
) -> Iterator[str]:
    query = dns.message.make_query(f"{label}.{domain_of(zone)}", kind, flags=0)
    reply = await query_udp(query, instance.target.host, TIMEOUT_S, instance.target.port)
    answer = {record for record in records(reply.answer) if record[0].startswith(f"{label}.")}
    owner = next((key for key in seen.items if (key.zone, key.label, key.type) in _answering(zone, label, kind)), None)
    possible = [set[Record]()] if owner is None else list(_possible(model, seen, owner))
    if answer not in possible or reply.rcode() not in (dns.rcode.NOERROR, dns.rcode.NXDOMAIN):
        return iter(
            [
                f"{label}.{domain_of(zone)} {kind} is answered {dns.rcode.to_text(reply.rcode())} {answer}, it should be one of {possible}"
            ]
        )
    return iter(())


def _answering(zone: str, label: str, kind: str) -> set[tuple[str, str, str]]:
    return {(zone, label, kind), (zone, label, "CNAME")}


def _possible(model: Model, seen: ObservedState, owner: Key) -> Iterator[set[Record]]:
    """Yield the valid answers. A disallowed RecordSet keeps its last served value, if it had one."""
    if model.is_granted(owner):
        values = {seen.items[owner].value}
    else:
        values = model.possible_values(owner)
        if owner not in model.owned:
            yield set()
    for value in values:
        yield claim_of(owner, value).records(domain_of(owner.zone))


def _key(metadata: Object) -> Key:
    return KEYS[metadata["namespace"], metadata["name"]]


def _conditions(obj: Object) -> dict[str, Status]:
    generation = obj["metadata"]["generation"]
    return {
        each["type"]: (each["status"], each["reason"])
        for each in obj.get("status", {}).get("conditions", ())
        if each["observedGeneration"] == generation and each["type"] not in ("Stalled", "Reconciling")
    }


def _value(item: Object) -> int:
    match item["type"]:
        case "A":
            third, fourth = item["a"]["addresses"][0].split(".")[2:]
            return int(third) * 256 + int(fourth)
        case "TXT":
            return int(item["txt"]["values"][0])
    return int(item["cname"]["target"].removeprefix("target-").partition(".")[0])
