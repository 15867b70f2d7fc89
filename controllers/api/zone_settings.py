"""A zone's settings as its history keeps them: the spec of the Zone and of its ZoneClass, field by field."""

import hashlib
import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from controllers.api.group import ZONE_CLASSES, ZONES
from controllers.api.zone import Zone
from controllers.api.zone_class import ZoneClass
from lib.base.model import Model, encode_canonical

MAX_VALUE_BYTES: Final = 8 * 1024
_DIGEST: Final = "sha256:"
_REQUESTS: Final = {"secondary": {"refresh", "retransfer"}}
"""Fields of a Zone that start a task, and set nothing."""
_SECRET: Final = re.compile(rb'(?:secret|password|token|credentials?|apikey)":|://[^/"]*@', re.IGNORECASE)
"""The built-in providers only refer to Secrets, but the parameters of another provider can contain anything."""

type Settings = Mapping[str, Any]
"""Values by their kind and path, which is a field of the spec, or a parameter as in `ZoneClass.parameters.soa`."""


class SettingChange(Model):
    """An edit of one field. `old` or `new` is None if the field was absent. `author` and `user` are as for records."""

    path: str
    old: Any = None
    new: Any = None
    author: str = ""
    user: str | None = None

    @property
    def kind(self) -> str:
        return self.path.partition(".")[0]

    @property
    def field(self) -> str:
        """The path within the spec. It is empty for a ZoneClass in another namespace."""
        return self.path.partition(".")[2]


def is_withheld(value: Any) -> bool:
    """Return whether the history has only the digest of a value, because that is large, secret or not the reader's."""
    return isinstance(value, str) and value.startswith(_DIGEST)


def read_zone_settings(zone: Zone) -> Settings:
    spec = zone.spec.declared.model_dump(mode="json", by_alias=True, exclude_defaults=True, exclude=_REQUESTS)
    return dict(_list_values(ZONES.kind, spec))


def read_class_settings(zone: Zone, zone_class: ZoneClass) -> Settings:
    """Whoever can read the Zone's namespace can read its history, so a class elsewhere is only one digest."""
    spec = zone_class.spec.dump()
    if zone_class.meta.namespace != zone.meta.namespace:
        return {ZONE_CLASSES.kind: _digest(encode_canonical(spec))}
    parameters = {f"parameters.{name}": value for name, value in spec.pop("parameters", {}).items()}
    return dict(_list_values(ZONE_CLASSES.kind, spec | parameters))


def select_kind(settings: Settings, kind: str) -> Settings:
    return {path: value for path, value in settings.items() if path.partition(".")[0] == kind}


def compare_settings(old: Settings, new: Settings) -> list[SettingChange]:
    paths = sorted(path for path in old.keys() | new.keys() if old.get(path) != new.get(path))
    return [SettingChange(path=path, old=old.get(path), new=new.get(path)) for path in paths]


def _list_values(kind: str, fields: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    for name, value in fields.items():
        text = encode_canonical({name: value})
        yield f"{kind}.{name}", _digest(text) if len(text) > MAX_VALUE_BYTES or _SECRET.search(text) else value


def _digest(text: bytes) -> str:
    # It is too short to confirm a guess of the value.
    return _DIGEST + hashlib.sha256(text).hexdigest()[:6]
