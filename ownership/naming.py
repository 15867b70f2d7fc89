"""DNS names of ownership manifests, pages and markers."""

import hashlib
from collections.abc import Collection
from enum import Enum
from typing import Final, NewType

from lib.zonemodel.name import Fqdn, to_wire
from ownership.errors import FormatError

OwnerID = NewType("OwnerID", str)
"""The instance ID of a record owner. It is empty in legacy single-owner zones."""

MAX_OWNER_OCTETS: Final = 63
COMMON_PREFIX: Final = "_d"
"""What the names of all manifests, pages and markers start with."""
MARKER_LABEL: Final = "_dnsweaver"
CATALOG_PREFIX: Final = "_dnsweaver-catalog-"
OWNER_HASH_DIGITS: Final = 16
PAGE_HASH_DIGITS: Final = 32
TENANT_TAG_DIGITS: Final = 20
"""Too many for a tenant to find a namespace name that has another's tag."""

_MAX_QUOTED_CHARS: Final = 60


class Layout(Enum):
    """The labels under which a snapshot is stored. An owner has at most one snapshot in each layout."""

    STANDARD = "_dnsweaver-state", "_dw-p"
    EXTENDED = "_dns-api-state", "_da-p"
    """For entries that dnsweaver rejects. A single one in a standard snapshot makes the whole zone unreadable to it."""

    def __init__(self, state_label: str, page_label: str) -> None:
        self.state_label, self.page_label = state_label, page_label

    @classmethod
    def of(cls, state_name: Fqdn) -> Layout:
        """Return the layout that a manifest name belongs to."""
        return cls.EXTENDED if state_name.startswith(f"{cls.EXTENDED.state_label}.") else cls.STANDARD


def is_portable_owner_id(owner: OwnerID) -> bool:
    """Return whether dnsweaver accepts the owner ID."""
    return "=" not in owner and len(owner.encode()) <= MAX_OWNER_OCTETS


def parse_writer_id(owner: str) -> OwnerID:
    """Validate an owner ID that is to receive entries. Raises FormatError."""
    if not is_portable_owner_id(parse_owner_id(owner)):
        raise FormatError(f"owner ID must have at most {MAX_OWNER_OCTETS} octets and no '=', got {quote(owner)}")
    return OwnerID(owner)


def parse_owner_id(owner: str) -> OwnerID:
    """Validate an existing owner's ID, which may predate the limits of `parse_writer_id`. Raises FormatError."""
    for character in owner:
        if character == "," or not character.isprintable():
            message = f"owner ID must be printable text without commas, got {quote(owner)}"
            raise FormatError(message)
    return OwnerID(owner)


def owner_hash(owner: OwnerID) -> str:
    """Return the hash that identifies an owner in DNS names."""
    return hashlib.sha256(owner.encode()).hexdigest()[:OWNER_HASH_DIGITS]


def tenant_tag(zone: Fqdn, namespace: str) -> str:
    """Return the opaque value that identifies a namespace in entries. It survives a rebuild and a new owner ID."""
    return hashlib.sha256(f"{namespace}@{zone}".encode()).hexdigest()[:TENANT_TAG_DIGITS]


def shared_state_name(zone: Fqdn, layout: Layout = Layout.STANDARD) -> Fqdn:
    """Return the manifest name that all owners share when the backend cannot list names."""
    return Fqdn(f"{layout.state_label}.{zone}")


def owner_state_name(zone: Fqdn, owner: OwnerID, layout: Layout = Layout.STANDARD) -> Fqdn:
    """Return the per-owner manifest name, used when the backend can list names."""
    return Fqdn(f"{layout.state_label}.{owner_hash(owner)}.{zone}")


def state_names(zone: Fqdn, owners: Collection[OwnerID]) -> list[Fqdn]:
    """Return every name at which the manifests of `owners` can be stored."""
    shared = [shared_state_name(zone, layout) for layout in Layout]
    return shared + [owner_state_name(zone, owner, layout) for owner in owners for layout in Layout]


def page_name(zone: Fqdn, owner: OwnerID, digest: str, layout: Layout = Layout.STANDARD) -> Fqdn:
    """Return the DNS name at which a page is stored."""
    return Fqdn(f"{layout.page_label}.{owner_hash(owner)}.{digest[:PAGE_HASH_DIGITS]}.{zone}")


def marker_name(fqdn: Fqdn) -> str:
    """Return the marker name for `fqdn`. It can exceed the DNS length limit, which snapshots allow."""
    return f"{MARKER_LABEL}.{fqdn}"


def state_hash(name: Fqdn, zone: Fqdn) -> str | None:
    """Return the owner hash in a manifest name, "" for the shared name, or None for any other name."""
    layout = Layout.of(name)
    if name == shared_state_name(zone, layout):
        return ""
    digits = name.removeprefix(f"{layout.state_label}.").removesuffix(f".{zone}")
    return digits if name == f"{layout.state_label}.{digits}.{zone}" and _is_hex(digits, OWNER_HASH_DIGITS) else None


def is_ownership_name(name: Fqdn, zone: Fqdn) -> bool:
    """Return whether `name` is reserved for a manifest, page, marker or the catalog of markers."""
    return is_snapshot_name(name, zone) or is_marker_name(name, zone) or _is_catalog_name(name, zone)


def _is_catalog_name(name: Fqdn, zone: Fqdn) -> bool:
    label, _, parent = name.partition(".")
    return parent == zone and label.startswith(CATALOG_PREFIX) and label.removeprefix(CATALOG_PREFIX).isdecimal()


def is_snapshot_name(name: Fqdn, zone: Fqdn) -> bool:
    """Return whether `name` is reserved for a manifest or page."""
    is_page = name.startswith(tuple(f"{each.page_label}." for each in Layout)) and name.endswith(f".{zone}")
    return is_page or state_hash(name, zone) is not None


def is_marker_name(name: Fqdn, zone: Fqdn) -> bool:
    """Return whether `name` is a legacy marker name in `zone`."""
    return name.startswith(f"{MARKER_LABEL}.") and name.endswith(f".{zone}")


def parse_marker_name(name: str) -> Fqdn:
    """Return the record name that a marker name refers to. Raises FormatError if it is not canonical."""
    fqdn = name.removeprefix(f"{MARKER_LABEL}.")
    if fqdn == name:
        raise FormatError(f"marker name must start with {MARKER_LABEL}., got {quote(name)}")
    if not fqdn or fqdn.endswith(".") or fqdn != fqdn.lower() or not _is_visible_ascii(fqdn):
        raise FormatError(f"marker name must be lowercase ASCII without spaces or a trailing dot, got {quote(name)}")
    try:
        to_wire(fqdn)
    except ValueError as error:
        raise FormatError(f"invalid marker name {quote(name)}: {_truncate(str(error))}") from error
    return Fqdn(fqdn)


def quote(text: str) -> str:
    """Quote and truncate untrusted text for an error message."""
    return _truncate(repr(text[: _MAX_QUOTED_CHARS + 1]))


def _truncate(text: str) -> str:
    return text if len(text) <= _MAX_QUOTED_CHARS else f"{text[:_MAX_QUOTED_CHARS]}…"


def _is_visible_ascii(text: str) -> bool:
    return text.isascii() and all("!" <= character <= "~" for character in text)


def _is_hex(text: str, digits: int) -> bool:
    return len(text) == digits and not text.strip("0123456789abcdef")
