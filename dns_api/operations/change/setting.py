"""The settings of a zone as people read and type them, and their place in a ZoneClass. Nothing here does I/O."""

import re
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass
from enum import Enum, auto
from ipaddress import ip_address, ip_network
from typing import Any, Final

import dns.exception

from controllers.api.identities import CLASS_PARAMETERS
from controllers.api.zone_class import ChangeGuard
from controllers.providers.hosted.config import PROVIDER_NAME as HOSTED
from controllers.providers.hosted.parameters import DEFAULT_NEGATIVE_TTL_S, parse_parameters
from dns_api.operations.input.values import DEFAULT, InputError, parse_name
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.tracking import track_ownership
from lib.base.address import is_address
from lib.kube.objects import Manifest
from lib.zonemodel.hosted_zone import SOATimers
from lib.zonemodel.zonefile.duration import parse_duration
from ownership.errors import FormatError
from ownership.naming import parse_writer_id

NONE: Final = "none"
OFF: Final = "off"
_POLICIES: Final = ("Delete", "Retain")


class ListMode(Enum):
    """What happens to the current entries of a setting that is a list."""

    REPLACE = auto()
    ADD = auto()
    REMOVE = auto()


@dataclass(frozen=True, slots=True)
class Setting:
    """One setting of a ZoneClass.

    Attributes:
        name: The name of its command-line flag and form field.
        path: Its place in the spec.
        parse: Converts text to the stored value, or to one entry of a list. None removes the field. Raises ValueError.
        default: What applies while the field is absent, for display.
        choices: The only valid texts, if there are few.
        is_shared: Whether the setting applies to every provider that has a ZoneClass parameter of this name.
            Any other parameter is offered only for hosted zones, because `nameServers`, for example, differs by provider.
    """

    name: str
    label: str
    path: tuple[str, ...]
    parse: Callable[[str], Any]
    default: str
    hint: str = ""
    format: Callable[[Any], str] = str
    is_list: bool = False
    choices: tuple[str, ...] = ()
    is_shared: bool = False

    @property
    def is_hosted_only(self) -> bool:
        return self.path[0] == "parameters" and not self.is_shared

    def applies_to(self, zone: StoredZone) -> bool:
        provider = zone.spec.provider.name
        if self.is_shared:
            return self.path[1] in CLASS_PARAMETERS.get(provider, ())
        return not self.is_hosted_only or provider == HOSTED

    def stored(self, spec: Manifest) -> Any:
        """Return the value in a ZoneClass's spec, or None."""
        value: Any = spec
        for step in self.path:
            value = (value or {}).get(step)
        return value

    def texts(self, spec: Manifest) -> list[str]:
        """Return the entries in the form that `parse` accepts. The result is empty if the default applies."""
        value = self.stored(spec)
        if value is None:
            return []
        return [self.format(each) for each in (value if self.is_list else [value])]

    def shown(self, spec: Manifest) -> list[str]:
        return self.texts(spec) or [self.default]

    def store(self, spec: Manifest, value: Any) -> None:
        *parents, field = self.path
        if value is not None:
            for step in parents:
                spec = spec.setdefault(step, {})
            spec[field] = value
        elif self.stored(spec) is not None:
            for step in parents:
                spec = spec[step]
            del spec[field]


def _parse_name_server(text: str) -> Manifest:
    """Parse NAME[=ADDRESS,...]. Without `=`, the result has no `addresses`, and with nothing after it, they are empty."""
    name, equals, addresses = text.partition("=")
    if is_address(name):
        raise ValueError("a name server needs a name; write it like ns1.example.com=192.0.2.53")
    server: Manifest = {"name": parse_name(name)}
    if equals:
        server["addresses"] = [_canonical_address(each.strip()) for each in addresses.split(",") if each.strip()]
    return server


def _format_name_server(server: Manifest | str) -> str:
    if isinstance(server, str):  # Other providers have a parameter of the same name that lists addresses.
        return server
    return f"{server['name']}={','.join(server.get('addresses') or ())}".removesuffix("=")


def _canonical_address(text: str) -> str:
    """Return one spelling per address, network or key. Invalid text is left for the provider's validation."""
    with suppress(ValueError):
        return str(ip_network(text) if "/" in text else ip_address(text))
    return text.lower().removesuffix(".")


def _parse_mailbox(text: str) -> str:
    user, at, domain = text.partition("@")
    if at and "." in user:
        raise ValueError("the part before the @ cannot contain a dot; use an address such as hostmaster@example.com")
    return parse_name(f"{user}.{domain}" if at else text)


def parse_seconds(text: str) -> int:
    try:
        return parse_duration(text)
    except dns.exception.DNSException, ValueError:
        raise ValueError("enter a duration such as 300, 5m, 1h or 2w") from None


def _parse_count(text: str) -> int:
    if not re.fullmatch("[0-9]{1,10}", text):
        raise ValueError("enter a whole number")
    return int(text)


def _parse_percent(text: str) -> int | None:
    if text == "off":
        return None
    if text == "on":
        return ChangeGuard().max_percent
    if not re.fullmatch("(100|[1-9][0-9]?)%?", text):
        raise ValueError("enter a percentage from 1 to 100, or off")
    return int(text.removesuffix("%"))


def _parse_switch(text: str) -> bool:
    if text not in ("on", "off"):
        raise ValueError("enter on or off")
    return text == "on"


def _parse_policy(text: str) -> str:
    if text.capitalize() not in _POLICIES:
        raise ValueError("enter Delete or Retain")
    return text.capitalize()


def _parse_ownership(text: str) -> Manifest | None:
    if text == OFF:
        return None
    try:
        return track_ownership(parse_writer_id(text))
    except FormatError as error:
        raise ValueError(str(error)) from error


def _format_ownership(value: Manifest) -> str:
    return str(value.get("ownerID", OFF)) if value.get("mode") == "Snapshot" else OFF


def _format_switch(value: bool) -> str:
    return "on" if value else "off"


def _soa(name: str, label: str, field: str, parse: Callable[[str], Any], default: object, hint: str = "") -> Setting:
    return Setting(name, label, ("parameters", "soa", field), parse, str(default), hint)


_TIMERS: Final = SOATimers()
NAME_SERVERS: Final = Setting(
    "name-server",
    "Name servers",
    ("parameters", "nameServers"),
    _parse_name_server,
    NONE,
    "One per line. A name inside the zone needs its addresses: `ns1.example.com=192.0.2.53,2001:db8::53`.",
    _format_name_server,
    is_list=True,
)
ALLOW_TRANSFER: Final = Setting(
    "allow-transfer",
    "Allow transfers",
    ("parameters", "transfer", "allow"),
    _canonical_address,
    NONE,
    "Secondary servers that may copy the zone. One address, network or `key:NAME` per line.",
    is_list=True,
)
NOTIFY: Final = Setting(
    "notify",
    "Notify",
    ("parameters", "transfer", "notify"),
    _canonical_address,
    NONE,
    "Secondary servers to tell about each change. One address per line, with an optional port. Append `#NAME` to sign with a key.",
    is_list=True,
)
SOA_PRIMARY: Final = _soa("soa-primary", "SOA primary", "mname", parse_name, "the first name server")
NEGATIVE_TTL: Final = Setting(
    "negative-ttl", "Negative TTL", ("parameters", "negativeTTL"), parse_seconds, str(DEFAULT_NEGATIVE_TTL_S)
)
_SOA_MINIMUM: Final = _soa(NEGATIVE_TTL.name, NEGATIVE_TTL.label, "minimum", parse_seconds, "")
"""The other spelling of the negative TTL."""
SOA_SETTINGS: Final = (
    SOA_PRIMARY,
    _soa("soa-contact", "SOA contact", "rname", _parse_mailbox, "hostmaster in the zone"),
    _soa("soa-refresh", "SOA refresh", "refresh", parse_seconds, _TIMERS.refresh),
    _soa("soa-retry", "SOA retry", "retry", parse_seconds, _TIMERS.retry),
    _soa("soa-expire", "SOA expire", "expire", parse_seconds, _TIMERS.expire),
    _soa("soa-ttl", "SOA TTL", "ttl", parse_seconds, _TIMERS.ttl),
    _soa("ns-ttl", "NS TTL", "nsTTL", parse_seconds, "the SOA TTL"),
    NEGATIVE_TTL,
    _soa("min-serial", "Minimum serial", "minSerial", _parse_count, NONE),
)
CHANGE_GUARD: Final = Setting(
    "change-guard",
    "Change guard",
    ("changeGuard", "maxPercent"),
    _parse_percent,
    "off",
    "Asks for approval when one change affects more than this share of the record sets, such as 30%.",
    "{}%".format,
)
GUARD_MIN_RECORDS: Final = Setting(
    "change-guard-min-records",
    "Guarded zone size",
    ("changeGuard", "minRecords"),
    _parse_count,
    str(ChangeGuard().min_records),
    "Zones with fewer record sets are not guarded.",
)
DELETION_PROTECTION: Final = Setting(
    "deletion-protection",
    "Deletion protection",
    ("deletionProtection",),
    _parse_switch,
    "off",
    "Keeps the records published until you confirm, if their Zone or namespace is deleted with another tool.",
    _format_switch,
    choices=("on", "off"),
)
RECORD_DELETION_POLICY: Final = Setting(
    "record-deletion-policy",
    "Record deletion policy",
    ("parameters", "recordDeletionPolicy"),
    _parse_policy,
    "Delete",
    "With Retain, records that you delete here stay at the provider.",
    choices=_POLICIES,
    is_shared=True,
)
ZONE_DELETION_POLICY: Final = Setting(
    "zone-deletion-policy",
    "Zone deletion policy",
    ("parameters", "zoneDeletionPolicy"),
    _parse_policy,
    "Retain",
    "With Retain, a zone that you delete here stays at the provider.",
    choices=_POLICIES,
    is_shared=True,
)
OWNER_ID: Final = Setting(
    "owner-id",
    "Owner ID",
    ("parameters", "ownership"),
    _parse_ownership,
    OFF,
    "Notes in the zone which records belong to this installation, so that it can be rebuilt. "
    "Choose a random ID that no other uses: anyone who guesses it can list the names.",
    _format_ownership,
    is_shared=True,
)
DNSSEC: Final = Setting(
    "dnssec", "DNSSEC", ("parameters", "dnssec", "enabled"), _parse_switch, "off", "", _format_switch
)
SETTINGS: Final = {
    each.name: each
    for each in (
        *(NAME_SERVERS, ALLOW_TRANSFER, NOTIFY),
        *SOA_SETTINGS,
        *(CHANGE_GUARD, GUARD_MIN_RECORDS, DELETION_PROTECTION, RECORD_DELETION_POLICY, ZONE_DELETION_POLICY),
        *(OWNER_ID, DNSSEC),
    )
}

type Edits = Mapping[str, Sequence[str]]
"""The text that the user entered, by the name of the setting."""


def is_up_to_primary(setting: Setting, zone: StoredZone) -> bool:
    """Return whether a zone is a secondary that gets a setting by transfer instead of from its ZoneClass."""
    return (
        zone.spec.secondary is not None and setting.is_hosted_only and setting.name not in ("allow-transfer", "notify")
    )


def settings_of(zone: StoredZone) -> dict[str, Setting]:
    """Return the settings that a Zone's provider has, by name."""
    return {name: each for name, each in SETTINGS.items() if each.applies_to(zone) and not is_up_to_primary(each, zone)}


def normalize(spec: Manifest) -> Manifest:
    """Return a copy of a ZoneClass's spec in which each setting has one spelling."""
    spec = deepcopy(spec)
    if (minimum := _SOA_MINIMUM.stored(spec)) is not None:
        _SOA_MINIMUM.store(spec, None)
        NEGATIVE_TTL.store(spec, minimum)
    return spec


def edit_spec(spec: Manifest, edits: Edits, mode: ListMode = ListMode.REPLACE) -> Manifest:
    """Return a ZoneClass's spec with the edits. Raises InputError, whose field is the name of the setting."""
    edited = normalize(spec)
    for name, texts in edits.items():
        setting = SETTINGS[name]
        value = _edit_list(setting, edited, texts, mode) if setting.is_list else _parse_single(setting, texts)
        setting.store(edited, value)
    _complete_guard(edited, edits)
    if (RECORD_DELETION_POLICY.stored(edited), ZONE_DELETION_POLICY.stored(edited)) == ("Retain", "Delete"):
        problem = "the records cannot be retained if their zone is deleted; retain the zone too"
        raise InputError(ZONE_DELETION_POLICY.name, problem)
    if SOA_PRIMARY.name not in edits and _has_lost_primary(spec, edited):
        SOA_PRIMARY.store(edited, None)
    return edited


def _parse(setting: Setting, text: str) -> Any:
    try:
        return setting.parse(text.strip())
    except (ValueError, InputError) as error:
        raise InputError(setting.name, f"{setting.label}: {text!r} is not valid; {error}") from error


def _parse_single(setting: Setting, texts: Sequence[str]) -> Any:
    text = "".join(texts).strip()
    return None if text in ("", DEFAULT) else _parse(setting, text)


def _identity(entry: Manifest | str) -> str:
    return entry["name"] if isinstance(entry, dict) else _canonical_address(entry)


def _edit_list(setting: Setting, spec: Manifest, texts: Sequence[str], mode: ListMode) -> list[Any] | None:
    current = {_identity(each): each for each in setting.stored(spec) or ()}
    given = _parse_entries(setting, texts, current)
    if mode is ListMode.REMOVE:
        if unknown := [each for each in given if each not in current]:
            entries = ", ".join(setting.shown(spec))
            raise InputError(setting.name, f"{setting.label}: {unknown[0]} is not in the list, which has {entries}")
        result = [each for identity, each in current.items() if identity not in given]
    else:
        result = list((current | given if mode is ListMode.ADD else given).values())
    if setting is NAME_SERVERS and not result:
        raise InputError(setting.name, "a zone needs at least one name server; add the new one first")
    return result or None


def _parse_entries(setting: Setting, texts: Sequence[str], current: Mapping[str, Any]) -> dict[str, Any]:
    if list(texts) == [NONE]:
        return {}
    entries: dict[str, Any] = {}
    for text in texts:
        entry = _parse(setting, text)
        identity = _identity(entry)
        if identity in entries or identity == NONE:
            raise InputError(setting.name, f"{setting.label}: {identity} conflicts with another entry; remove one")
        if setting is NAME_SERVERS:  # A name alone keeps the addresses that the server has.
            entry = {field: value for field, value in (current.get(identity, {}) | entry).items() if value}
        entries[identity] = entry
    return entries


def _complete_guard(spec: Manifest, edits: Edits) -> None:
    """Remove a change guard that has no percentage, because the API server would fill in the default and enable it."""
    if CHANGE_GUARD.stored(spec) is not None:
        return
    if GUARD_MIN_RECORDS.name in edits and GUARD_MIN_RECORDS.stored(spec) is not None:
        raise InputError(GUARD_MIN_RECORDS.name, "the change guard is off; set its percentage too")
    spec.pop("changeGuard", None)


def _has_lost_primary(old: Manifest, new: Manifest) -> bool:
    """Return whether the SOA record names a server that the edit removes. Dynamic updates would still go there."""
    if SOA_PRIMARY.stored(new) is None:
        return False
    before, after = ({each["name"] for each in NAME_SERVERS.stored(spec) or ()} for spec in (old, new))
    return SOA_PRIMARY.stored(new) in before - after


def validate_hosted(spec: Manifest) -> None:
    """Raise InputError unless the hosted provider accepts the parameters of a ZoneClass."""
    errors = parse_parameters(spec.get("parameters"))
    if not isinstance(errors, tuple):
        return
    error = errors[0]
    for setting in SETTINGS.values():
        if error.field.startswith(f"spec.{'.'.join(setting.path)}"):
            raise InputError(setting.name, f"{setting.label}: {error.found} is not valid; enter {error.allowed}")
    raise InputError("", f"the ZoneClass has an invalid setting that must be fixed in its manifest: {error}")
