"""The Secret that stores a zone's key ring and private keys. Operators make requests through its annotations."""

import hashlib
from base64 import b64decode, b64encode
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from controllers.api.group import DNSSEC_LABEL, GROUP
from controllers.providers.hosted.dnssec.keys import KeyRing, parse_ring
from lib.kube.objects import ObjectKey, ObjectMeta
from lib.zonemodel.hosted_zone import DEFAULT_SERVER_GROUP

RETIRE_ANNOTATION: Final = f"{GROUP}/retire-keys"
"""The space-separated IDs of the keys to roll over."""
ABANDON_ANNOTATION: Final = f"{GROUP}/abandon-keys"
"""The IDs of lost keys. The zone becomes unsigned, as if disabled, and then gets new keys."""
NO_DS_ANNOTATION: Final = f"{GROUP}/keys-without-ds"
"""The IDs of keys that the operator confirms to have no DS record. It lasts while signing is disabled."""
STATE_ENTRY: Final = "state.json"
STANDBY_ENTRY: Final = "standby.json"
"""A restored or imported state. It replaces the current one if the parent's DS records refer only to its keys,
or if a zone that moves here is signed with them."""
RESTORE_HINT: Final = "Restore it from a backup"
"""The start of the advice for lost keys. `dns-api dnssec reset` looks for it in the Zone's status."""


def secret_name(namespace: str, domain: str, group: str = DEFAULT_SERVER_GROUP) -> str:
    """Return the name of a zone's Secret. A recreated Zone finds its keys, but not one of another namespace or group."""
    readable = "".join(each if each.isalnum() else "-" for each in domain[:30]).strip("-")
    identity = f"{namespace}/{domain}/{group}" if group else f"{namespace}/{domain}"
    digest = hashlib.sha256(identity.encode()).hexdigest()
    return f"{readable or 'zone'}-{digest[:32]}"


@dataclass(frozen=True, slots=True, repr=False)
class KeySecret:
    """A Secret in the key namespace, with decoded data."""

    meta: ObjectMeta
    data: Mapping[str, bytes]

    @classmethod
    def parse(cls, obj: Mapping[str, Any]) -> KeySecret:
        encoded = obj.get("data") or {}
        meta = ObjectMeta.parse(obj, all_annotations=True)
        return cls(meta, {entry: b64decode(text or "") for entry, text in encoded.items()})

    @property
    def ring(self) -> KeyRing | None:
        """The stored state, or None if it is missing or invalid."""
        return parse_ring(self.data.get(STATE_ENTRY, b""))

    @property
    def private_keys(self) -> dict[str, bytes]:
        return {entry: pem for entry, pem in self.data.items() if entry.endswith(".pem")}

    @property
    def standby(self) -> KeyRing | None:
        return parse_ring(self.data.get(STANDBY_ENTRY, b""))


def merge_keys(live: Mapping[str, str], saved: Mapping[str, str]) -> dict[str, str]:
    """Add the base64 data of a saved Secret to that of a live one.

    Private keys are repaired, but a valid state with keys is never rolled back.
    """
    data = dict(live)
    data.update((entry, text) for entry, text in saved.items() if entry.endswith(".pem"))
    if STATE_ENTRY not in saved:
        return data
    live_ring = parse_ring(b64decode(live.get(STATE_ENTRY) or ""))
    if live_ring is None or not live_ring.keys:
        data[STATE_ENTRY] = saved[STATE_ENTRY]
    elif live_ring.accepts_standby:
        data[STANDBY_ENTRY] = saved[STATE_ENTRY]
    return data


def build_secret(
    key: ObjectKey, ring: KeyRing, entries: Mapping[str, bytes], old: ObjectMeta | None = None
) -> dict[str, Any]:
    """Build the manifest of a Secret that stores `ring` and replaces `old`.

    `entries` has the private keys and any standby state. Those that `ring` no longer needs are dropped.
    """
    data = {entry: entries[entry] for entry in _needed_entries(ring, entries) if entry in entries}
    data[STATE_ENTRY] = ring.encode().encode()
    metadata: dict[str, Any] = {**key._asdict(), "labels": {DNSSEC_LABEL: "keys"}}
    if old is not None:
        metadata["labels"] = {**old.labels, **metadata["labels"]}
        metadata["annotations"] = _without_finished_requests(old.annotations, ring)
        metadata["finalizers"] = old.finalizers
        metadata["resourceVersion"] = old.resource_version
    encoded = {entry: b64encode(value).decode() for entry, value in data.items()}
    return {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": encoded}


def _needed_entries(ring: KeyRing, entries: Mapping[str, bytes]) -> list[str]:
    needed = [key.entry for key in ring.keys]
    standby = parse_ring(entries.get(STANDBY_ENTRY, b""))
    if standby is not None and ring.accepts_standby:
        needed += [STANDBY_ENTRY, *(key.entry for key in standby.keys)]
    return needed


def _without_finished_requests(annotations: Mapping[str, str], ring: KeyRing) -> dict[str, str]:
    """Drop requests for keys that have left the ring, which would otherwise apply to a later key with the same tag."""
    remaining = dict(annotations)
    if ring.policy.enabled:  # The parent may get a DS record again.
        remaining.pop(NO_DS_ANNOTATION, None)
    present = {key.id for key in ring.keys}
    for name in (RETIRE_ANNOTATION, ABANDON_ANNOTATION, NO_DS_ANNOTATION):
        ids = present.intersection(remaining.pop(name, "").split())
        if ids:
            remaining[name] = " ".join(sorted(ids))
    return remaining
