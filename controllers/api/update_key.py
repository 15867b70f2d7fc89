"""The UpdateKey kind, which authorizes dynamic updates (RFC 2136), and the metadata of the resulting RecordSets."""

from collections.abc import Mapping
from fnmatch import fnmatchcase
from typing import Annotated, Any, Final, Literal

from pydantic import Field

from controllers.api.condition import Conditions, ObservedGeneration
from controllers.api.group import GROUP, VERSION
from controllers.api.meta import ApiObject, NamespacedRef, make_parser
from lib.base.model import Model
from lib.kube.objects import ObjectKey, ResourceRef
from lib.zonemodel.hostname import CHALLENGE_LABEL
from lib.zonemodel.records import MAX_LISTED_TYPES, MAX_TTL_S, RecordType
from lib.zonemodel.records.model import ATOMIC_LIST

UPDATE_KEYS: Final = ResourceRef(GROUP, VERSION, "updatekeys", "UpdateKey")

MAX_KEY_ZONES: Final = 256
"""The maximum number of UpdateKeys that one credential covers: the main key, and the keys whose `partOf` names it."""

CHALLENGE_LIFETIME_S: Final = 3600

DYNDNS_PATH: Final = "/nic/update"
"""The URL path that dyndns2 clients request."""

DYNAMIC_LABEL: Final = f"{GROUP}/dynamic-update"
"""The label of the RecordSets that the update gateway manages."""
ADOPTED_ANNOTATION: Final = f"{GROUP}/update-adopted"
"""The annotation of an existing RecordSet that a dynamic update has taken over.

The value must be the RecordSet's object name, so the annotation has no effect on a copy under another name.
"""
KEY_ANNOTATION: Final = f"{GROUP}/update-key"
"""The annotation of a RecordSet that names the UpdateKey that last changed it."""
VALUES_ANNOTATION: Final = f"{GROUP}/update-values"
"""The annotation of a RecordSet that stores, for each record, the UpdateKey that added it and its expiry time."""
NOTES_ANNOTATION: Final = f"{GROUP}/update-notes"
"""The annotation of a RecordSet with the comments and original spellings that a PowerDNS API client expects back."""
UNDO_ANNOTATION: Final = f"{GROUP}/update-undo"
"""The annotation of a RecordSet that stores how to roll back a dynamic update that is not completely written.

While the annotation exists, the core controller publishes no changes to the RecordSets that the update gateway manages
for that namespace and zone. That does not delay a revoked grant, or the deletion of the Zone or the namespace.
"""
DYNAMIC_METADATA: Final = frozenset(
    {DYNAMIC_LABEL, ADOPTED_ANNOTATION, KEY_ANNOTATION, VALUES_ANNOTATION, NOTES_ANNOTATION}
)
"""The label and annotations without which a RecordSet is a hand-written one."""


class KeySecretRef(Model):
    """A reference to one entry of a Secret in the UpdateKey's namespace."""

    name: Annotated[str, Field(max_length=253, pattern="^[a-z0-9][a-z0-9.-]*$", description="Name of the Secret.")]
    key: Annotated[str, Field(description="Entry that contains the base64 text of at least 16 random bytes.")] = (
        "secret"
    )


class Dyndns(Model):
    """Settings for updates over HTTPS with the dyndns2 protocol."""

    password_key: Annotated[
        str, Field(description="Entry of the key's Secret that contains the password, of at least 16 characters.")
    ] = "password"
    ttl: Annotated[
        int, Field(ge=1, le=MAX_TTL_S, description="TTL in seconds of a new record. An existing one keeps its TTL.")
    ] = 60


class Powerdns(Model):
    """Settings for the PowerDNS-compatible HTTP API. Its API key is NAME.NAMESPACE:PASSWORD."""

    password_key: Annotated[
        str, Field(description="Entry of the key's Secret that contains the password, of at least 16 characters.")
    ] = "api-password"


class UpdateKeySpec(Model):
    """The desired state of an UpdateKey."""

    zone_ref: Annotated[NamespacedRef, Field(description="Zone that the key can update.")]
    secret_ref: Annotated[
        KeySecretRef, Field(description="Secret in the same namespace that contains the TSIG secret.")
    ]
    part_of: Annotated[
        str | None,
        Field(
            max_length=253,
            description="Name of an UpdateKey in the same namespace with the same secretRef. "
            "Clients of that key can also use this one, so that one credential covers several zones.",
        ),
    ] = None
    algorithm: Annotated[Literal["hmac-sha256", "hmac-sha384", "hmac-sha512"], Field(description="TSIG algorithm.")] = (
        "hmac-sha256"
    )
    names: Annotated[
        tuple[Annotated[str, Field(max_length=253, pattern=r"^(@|[a-z0-9_*/\\-]+([.][a-z0-9_*/-]+)*)$")], ...],
        Field(
            min_length=1,
            max_length=64,
            description="Allowed names, relative to the zone. @ is the apex, and * matches any characters, including dots.",
        ),
        ATOMIC_LIST,
    ]
    types: Annotated[
        tuple[Annotated[str, Field(pattern=f"^([*]|{'|'.join(RecordType)}|TYPE[1-9][0-9]*)$")], ...],
        Field(min_length=1, max_length=MAX_LISTED_TYPES, description="Allowed record types, or * for all types."),
        ATOMIC_LIST,
    ]
    max_records: Annotated[
        int, Field(ge=0, le=10_000, description="Maximum number of records that the key can have in the zone.")
    ] = 1000
    requests_per_second: Annotated[
        int, Field(ge=1, le=1000, description="Sustained request rate. A burst can be ten times as large.")
    ] = 20
    challenge_lifetime_seconds: Annotated[
        int | None,
        Field(
            ge=0,
            le=2**31 - 1,
            description="Time until an _acme-challenge TXT record is deleted. 0 disables expiry. "
            "If unset, it is 3600 for a key whose names all start with _acme-challenge, and 0 for any other key.",
        ),
    ] = None
    proxied: Annotated[
        bool | None,
        Field(
            description="Whether Cloudflare proxies the A, AAAA and CNAME records that the key writes. "
            "If unset, a name keeps its setting, and a new name with the target of a proxied wildcard is proxied."
        ),
    ] = None
    adopt: Annotated[
        bool,
        Field(
            description="Whether updates can take over RecordSets of this namespace, except those of a source or a GitOps tool."
        ),
    ] = False
    respond_when: Annotated[
        Literal["Served", "Stored"],
        Field(
            description="When an update is answered: once every name server serves it, or once it is checked and stored durably."
        ),
    ] = "Served"
    dyndns: Annotated[
        Dyndns | None, Field(description="If set, the key also accepts address updates with the dyndns2 protocol.")
    ] = None
    powerdns: Annotated[
        Powerdns | None, Field(description="If set, the key can also use the PowerDNS-compatible HTTP API.")
    ] = None

    @property
    def challenge_lifetime_s(self) -> int:
        """The seconds until the key's challenges expire, or 0 for never.

        An ACME client may crash before it cleans up. But a client that manages a whole zone, such as Terraform, means
        its `_acme-challenge` records to last.
        """
        if self.challenge_lifetime_seconds is not None:
            return self.challenge_lifetime_seconds
        return CHALLENGE_LIFETIME_S if all(each.startswith(CHALLENGE_LABEL) for each in self.names) else 0

    def allows(self, name: str, record_type: str | None = None) -> bool:
        """Return whether `spec.names` allows a relative name and, if a record type is given, `spec.types` allows it."""
        has_type = record_type is None or "*" in self.types or record_type in self.types
        return has_type and any(fnmatchcase(name, pattern) for pattern in self.names)


class RecentUpdate(Model):
    """A recent dynamic update, stored so that a replay is not applied again."""

    signed_at: Annotated[int, Field(description="Unix time of the signature.")]
    digest: Annotated[str, Field(description="Digest of the signature.")]
    unconfirmed: Annotated[bool | None, Field(description="Whether the update is not known to have succeeded.")] = None


class UpdateKeyStatus(Model):
    """The observed state of an UpdateKey."""

    observed_generation: ObservedGeneration = None
    conditions: Conditions = ()
    recent_updates: Annotated[
        tuple[RecentUpdate, ...],
        Field(description="Latest updates, used to detect replays after a restart."),
        ATOMIC_LIST,
    ] = ()


UpdateKey = ApiObject[UpdateKeySpec, UpdateKeyStatus]
parse_update_key = make_parser(UpdateKeySpec, UpdateKeyStatus)


def is_part_of(part: UpdateKey, key: UpdateKey) -> bool:
    """Return whether a client that signs with `key` may also use the permissions of the UpdateKey `part`.

    That requires `part` to name `key` in `spec.partOf`, and both to refer to the same Secret. The client gains no new
    permission, because with that Secret it could sign under the name of `part` anyway.
    """
    return part.spec.part_of == key.meta.name != part.meta.name and part.spec.secret_ref == key.spec.secret_ref


def uses_http(spec: Mapping[str, Any]) -> bool:
    """Return whether an UpdateKey enables dyndns2 or the PowerDNS API, which need the gateway's HTTP listener."""
    return spec.get("dyndns") is not None or spec.get("powerdns") is not None


def tsig_name(key: ObjectKey) -> str:
    """Return the TSIG name of an UpdateKey. Namespaces contain no dots, so names cannot collide between tenants."""
    return f"{key.name}.{key.namespace}"
