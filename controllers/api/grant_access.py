"""Who may publish what in a Zone, in words, for `zone show`, the plans and the web console."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final, override

from controllers.api.grant_names import Names, parse_pattern
from controllers.api.group import NAMESPACES
from controllers.api.zone import AllowedRecordSets, GrantFrom, GrantNamespaces, Zone
from lib.base.text import pluralize
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.objects import ObjectMeta

NAME_LABEL: Final = "kubernetes.io/metadata.name"
_OPERATORS: Final = {
    "In": "{key} = {values}",
    "NotIn": "{key} other than {values}",
    "Exists": "the label {key}",
    "DoesNotExist": "no label {key}",
}


@dataclass(frozen=True, slots=True)
class Tenant:
    """A namespace that grants can select. `labels` is None if the user may not read them."""

    name: str
    labels: Mapping[str, str] | None
    is_missing: bool = False

    @classmethod
    async def read(cls, client: Client, name: str) -> Tenant:
        """Raises KubeError."""
        try:
            return cls(name, ObjectMeta.parse(await client.get(NAMESPACES, name=name)).labels)
        except NotFound:
            return cls(name, {}, is_missing=True)
        except Forbidden:
            return cls(name, None)

    def is_selected(self, namespaces: GrantNamespaces) -> bool:
        """Return whether a grant is known to apply to this namespace."""
        return not self._is_unknown(namespaces) and namespaces.matches({**(self.labels or {}), NAME_LABEL: self.name})

    def may_be_selected(self, namespaces: GrantNamespaces) -> bool:
        return self._is_unknown(namespaces) or self.is_selected(namespaces)

    def _is_unknown(self, namespaces: GrantNamespaces) -> bool:
        return self.labels is None and any(key != NAME_LABEL for key, _, _ in _requirements(namespaces))


def _requirements(namespaces: GrantNamespaces) -> list[tuple[str, str, Sequence[str]]]:
    """Return the key, operator and values of each condition of a grant's selector."""
    selector = namespaces.selector
    if selector is None:
        return []
    labels = [(key, "In", [value]) for key, value in (selector.match_labels or {}).items()]
    return [*labels, *((each.key, each.operator, each.values or ()) for each in selector.match_expressions or ())]


def list_named(namespaces: GrantNamespaces) -> Sequence[str]:
    """Return the namespaces of a grant that selects by name alone. The result is empty for any other grant."""
    match _requirements(namespaces):
        case [(key, "In", values)] if key == NAME_LABEL:
            return values
        case _:
            return ()


def describe_namespaces(namespaces: GrantNamespaces) -> str:
    if named := list_named(namespaces):
        return f"{'namespaces' if named[1:] else 'namespace'} {', '.join(named)}"
    conditions = [
        _OPERATORS.get(operator, "{key}").format(key=key.replace(NAME_LABEL, "a name"), values=" or ".join(values))
        for key, operator, values in _requirements(namespaces)
    ]
    if conditions:
        return f"namespaces with {' and '.join(conditions)}"
    return "all namespaces" if namespaces.selector is None and namespaces.from_ is GrantFrom.ALL else "no namespace"


@dataclass(frozen=True, slots=True)
class Access:
    """The names to which one grant gives the same types."""

    grant: AllowedRecordSets
    names: Sequence[Names]
    types: Sequence[str]

    @override
    def __str__(self) -> str:
        return f"{self.who}: {self.what}"

    @property
    def namespace(self) -> str | None:
        """The namespace, if the grant is for exactly one."""
        named = list_named(self.grant.namespaces)
        return named[0] if len(named) == 1 else None

    @property
    def who(self) -> str:
        return describe_namespaces(self.grant.namespaces)

    @property
    def what(self) -> str:
        return f"{', '.join(map(str, self.names))} ({'; '.join([', '.join(self.types), *self.restrictions])})"

    @property
    def is_open(self) -> bool:
        return not self.grant.listed

    @property
    def restrictions(self) -> list[str]:
        found = ["only unused names"] if self.is_open else []
        if self.grant.max_record_sets is not None:
            found.append(f"at most {pluralize(self.grant.max_record_sets, 'record set')}")
        return found

    def to_json(self) -> dict[str, Any]:
        return {
            "namespace": self.namespace,
            "who": self.who,
            "names": [str(each) for each in self.names if each.is_plain],
            "patterns": [each.pattern for each in self.names if not each.is_plain],
            "types": list(self.types),
            "open": self.is_open,
            "maxRecordSets": self.grant.max_record_sets,
        }


def list_access(zone: Zone) -> list[Access]:
    """Return what the grants of a Zone allow, in their order."""
    return [each for grant in zone.spec.allowed_record_sets for each in group_access(grant, _list_pairs(grant))]


def _list_pairs(grant: AllowedRecordSets) -> Iterator[tuple[Names, str]]:
    for record in grant.granted:
        yield from ((names, kind) for names in parse_pattern(record.name.pattern) for kind in record.types)


def group_by_types(pairs: Iterable[tuple[Names, str]]) -> dict[tuple[str, ...], list[Names]]:
    """Group pairs of names and a type, so that the names with the same types are together."""
    types_of: dict[Names, set[str]] = {}
    for names, kind in pairs:
        types_of.setdefault(names, set()).add(kind)
    groups: dict[tuple[str, ...], list[Names]] = {}
    for names, types in types_of.items():
        groups.setdefault(tuple(sorted(types)), []).append(names)
    return groups


def group_access(grant: AllowedRecordSets, pairs: Iterable[tuple[Names, str]]) -> list[Access]:
    return [Access(grant, names, types) for types, names in group_by_types(pairs).items()]
