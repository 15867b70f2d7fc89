"""The order in which a restore writes the objects of one kind.

Of two objects that ask for one name, the older one gets it. A restored object has a new creation time, so the restore
creates such rivals one after another, oldest first. It can write RecordSets together if they cannot be rivals.
Creation times have whole seconds, so the RecordSets that ask for one name are also written a second apart.
"""

from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import Final

from controllers.api.group import RECORD_SETS
from dns_api.operations.read.manifests import zone_ref_key
from lib.kube.objects import Manifest, ObjectKey, ResourceRef
from lib.zonemodel.hostname import hostnames_of

ROUND_PAUSE_S: Final = 1.0
MAX_ROUNDS: Final = 5
"""A tenant can make any number of requests for one name, which must not keep the controllers paused."""


def in_rounds(ref: ResourceRef, objects: Iterable[Manifest]) -> list[list[Manifest]]:
    """Split objects so that each RecordSet is in a later round than its older rivals. Pause between the rounds."""
    if ref != RECORD_SETS:
        return [list(objects)]
    rounds: dict[int, list[Manifest]] = {}
    # For each name that is asked for: the latest round that has a request, and who made it.
    latest: dict[tuple[object, str], tuple[int, object]] = {}
    # This is the order in which the core controller ranks them.
    ranked = sorted(objects, key=lambda obj: (_creation_time(obj), ObjectKey.parse(obj)))
    cnames = {(zone_ref_key(each), each["spec"]["name"]) for each in ranked if each["spec"]["type"] == "CNAME"}
    for each in ranked:
        key, spec, zone = ObjectKey.parse(each), each["spec"], zone_ref_key(each)
        # The RecordSets of one namespace can share a hostname, but not a name and type. A CNAME competes with every type.
        contested = "CNAME" if (zone, spec["name"]) in cnames else spec["type"]
        claims: dict[tuple[object, str], object] = {(zone, f"{spec['name']} {contested}"): key}
        claims |= {(zone, hostname): key.namespace for hostname in hostnames_of(spec["name"], spec["type"])}
        earlier = [(*latest[claim], asker) for claim, asker in claims.items() if claim in latest]
        number = min(max((found + (other != asker) for found, other, asker in earlier), default=0), MAX_ROUNDS - 1)
        latest |= {claim: (number, asker) for claim, asker in claims.items()}
        rounds.setdefault(number, []).append(each)
    return [rounds[number] for number in sorted(rounds)]


def in_creation_order(ref: ResourceRef, objects: Iterable[Manifest]) -> Iterator[list[Manifest]]:
    """Yield groups of objects, oldest first. The objects of one group can be written in any order."""
    oldest_first = sorted(objects, key=_creation_time)
    if ref != RECORD_SETS:
        yield from ([each] for each in oldest_first)
        return
    group, namespaces, names = list[Manifest](), set[str](), set[str]()
    for _, found in groupby(oldest_first, key=_creation_time):
        same_age = list(found)
        new_namespaces = {each["metadata"]["namespace"] for each in same_age}
        new_names = {each["spec"]["name"] for each in same_age}
        # Two namespaces can also compete through different names, such as `www` and `_acme-challenge.www`.
        if group and (len(namespaces | new_namespaces) > 1 or not names.isdisjoint(new_names)):
            yield group
            group, namespaces, names = [], set(), set()
        group += same_age
        namespaces |= new_namespaces
        names |= new_names
    if group:
        yield group


def _creation_time(obj: Manifest) -> str:
    return str(obj["metadata"]["creationTimestamp"])
