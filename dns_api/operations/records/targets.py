"""Targets that can mean two names.

A target with a dot is a full name, so `go CNAME app.eu` leads to the domain app.eu. But if the zone has a record
`app.eu`, the user has probably meant that one. Either guess would publish a wrong name for someone, so the user must
choose.
"""

from collections.abc import Sequence
from contextlib import suppress

from controllers.api.group import RECORD_SETS
from dns_api.operations.input.values import InputError, parse_name, split_target
from dns_api.operations.read.manifests import zone_ref_key
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.reader import Reader
from dns_api.operations.read.selection import in_zones, with_records_at
from dns_api.operations.read.store import Record
from lib.kube.errors import Forbidden
from lib.zonemodel.name import is_at_or_below


class AmbiguousTargetError(InputError):
    """`choices` has the values to enter instead, by the name that they lead to."""

    def __init__(self, target: str, choices: dict[str, list[str]]) -> None:
        inside, outside = choices
        problem = f"{target} can mean {inside} in this zone, or the outside name {outside}"
        super().__init__("values", problem, f"write `{inside}` or `{outside}.`, with the final dot")
        self.choices = choices


async def require_clear_targets(
    reader: Reader, zone: StoredZone, kind: str, values: Sequence[str], existing: Sequence[Record] = ()
) -> None:
    """Raise AmbiguousTargetError if a new target is both a full name and a relative name that the zone has.

    `existing` are the records that get the values. A target that they have already was chosen earlier.
    """
    chosen = {split_target(each.type, value)[1] for each in existing for value in each.values}
    chosen |= {f"{each.alias.removesuffix('.')}." for each in existing}
    names = {index: name for index, value in enumerate(values) if (name := _dotted_name(kind, value, zone))}
    names = {index: name for index, name in names.items() if f"{name}." not in chosen}
    if not names:
        return
    taken = set[str]()
    with suppress(Forbidden):
        where = with_records_at(set(names.values()), among=in_zones([zone.key]))
        listed = await reader.list_visible(RECORD_SETS, zone.key.namespace, where=where)
        taken = {each["spec"]["name"] for each in listed if zone_ref_key(each) == zone.key}
    for index, name in names.items():
        if name in taken:
            before, typed, after = split_target(kind, values[index])
            choices = {
                each: [*values[:index], " ".join([*before, f"{each}.", *after]), *values[index + 1 :]]
                for each in (f"{name}.{zone.domain}", name)
            }
            raise AmbiguousTargetError(typed, choices)


def _dotted_name(kind: str, value: str, zone: StoredZone) -> str:
    """Return the target of a value if it has a dot inside, none at its end, and is not a name in the zone."""
    typed = split_target(kind, value)[1]
    with suppress(InputError):
        if "." in typed and not typed.endswith(".") and not is_at_or_below(name := parse_name(typed), zone.domain):
            return name
    return ""
