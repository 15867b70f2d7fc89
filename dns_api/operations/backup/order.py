"""The order in which a restore writes the objects of one kind.

Of two objects that ask for one name, the older one gets it. A restored object has a new creation time, so the restore
creates such rivals one after another, oldest first. It can write RecordSets together if they cannot be rivals.
"""

from collections.abc import Iterable, Iterator
from itertools import groupby

from controllers.api.group import RECORD_SETS
from lib.kube.objects import Manifest, ResourceRef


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
