"""The RFC2136Identity controller, which loads TSIG keys from Secrets.

Ready means that the key was loaded. A server grants access per zone, so each Zone reports whether the key works.
Each identity polls its Secret, because a watch would load every tenant's Secrets into the manager.
"""

import base64
import binascii
from dataclasses import dataclass

import dns.tsig

from controllers.api.condition import Condition, ConditionType, replace_conditions
from controllers.api.group import SECRETS
from controllers.core.providercontract.field import format_errors
from controllers.probe.address import parse_server
from controllers.providers.rfc2136.client import Primary
from controllers.providers.rfc2136.identity.resource import (
    RFC2136_IDENTITIES,
    IdentityReason,
    Rfc2136Identity,
    validate_spec,
)
from controllers.providers.shared.api import READY, IdentityStatus, identity_condition
from controllers.providers.shared.context import ControllerContext
from controllers.providers.shared.reporter import replace_status, report_identity_error
from controllers.providers.shared.secret_identity import describe_forbidden, read_secret_text
from controllers.runtime.controller import Channel, Controller, Requeue, Watches, own_key
from controllers.runtime.writes import send_patches
from lib.kube.client import Client
from lib.kube.errors import Forbidden, NotFound
from lib.kube.informer import Informer
from lib.kube.objects import ObjectKey


class KeyRing:
    """The primary server of each identity whose key is loaded. `changed` publishes an identity when that changes."""

    def __init__(self) -> None:
        self._primaries: dict[ObjectKey, Primary] = {}
        self.changed: Channel[ObjectKey] = Channel()

    def get(self, identity: Rfc2136Identity) -> Primary | None:
        return self._primaries.get(identity.key)

    def put(self, primary: Primary) -> None:
        if self._primaries.get(primary.identity) != primary:
            self._primaries[primary.identity] = primary
            self.changed.publish(primary.identity)

    def remove(self, identity: ObjectKey) -> None:
        if self._primaries.pop(identity, None) is not None:
            self.changed.publish(identity)


@dataclass(frozen=True, slots=True)
class MissingKey:
    """The reason that a key could not be loaded."""

    message: str
    reason: IdentityReason = IdentityReason.TSIG_KEY_UNAVAILABLE


async def load_primary(client: Client, identity: Rfc2136Identity) -> Primary | MissingKey:
    """Read the key of a valid identity. Raises KubeError for failures other than NotFound and Forbidden."""
    tsig = identity.spec.tsig
    if tsig is None:
        return Primary(identity.key, parse_server(identity.spec.server), None)
    location = ObjectKey(identity.key.namespace, tsig.secret_ref.name)
    try:
        secret = await client.get(SECRETS, name=location.name, namespace=location.namespace)
    except NotFound:
        return MissingKey(f"Secret {location} does not exist.", IdentityReason.SECRET_NOT_FOUND)
    except Forbidden:
        return MissingKey(describe_forbidden(location))
    text = read_secret_text(secret, tsig.secret_ref.key)
    if text is None:
        return MissingKey(f"Secret {location} has no key {tsig.secret_ref.key}.")
    try:
        octets = base64.b64decode(text, validate=True)
    except binascii.Error:
        octets = b""
    if not octets:
        return MissingKey(f"Key {tsig.secret_ref.key} in Secret {location} must contain only the secret, in base64.")
    key = dns.tsig.Key(tsig.key_name, octets, tsig.algorithm)
    return Primary(identity.key, parse_server(identity.spec.server), key)


def setup_identity_controller(
    client: Client,
    context: ControllerContext,
    watches: Watches,
    identities: Informer[Rfc2136Identity],
    key_ring: KeyRing,
    poll_s: float,
) -> Controller[ObjectKey]:
    """Create the RFC2136Identity controller and register its watches."""

    async def reconcile(key: ObjectKey) -> Requeue | None:
        identity = identities.get(key)
        if identity is None or identity.deleting:
            key_ring.remove(key)
            return None
        if errors := validate_spec({"spec": identity.spec.dump()}, None):
            key_ring.remove(key)
            message = f"{format_errors(errors)}."
            await report(
                identity, identity_condition(identity, ConditionType.ACCEPTED, IdentityReason.INVALID_IDENTITY, message)
            )
            return None
        loaded = await load_primary(client, identity)
        if isinstance(loaded, MissingKey):
            key_ring.remove(key)
            ready = identity_condition(identity, READY, loaded.reason, loaded.message)
        else:
            key_ring.put(loaded)
            ready = identity_condition(identity, READY, IdentityReason.READY)
        await report(identity, identity_condition(identity, ConditionType.ACCEPTED, IdentityReason.ACCEPTED), ready)
        return Requeue(poll_s)

    async def report(identity: Rfc2136Identity, *desired: Condition) -> None:
        conditions = replace_conditions(identity.status.conditions, desired, context.now_rfc3339())
        status = IdentityStatus(observed_generation=identity.meta.generation, conditions=conditions)
        await send_patches(client, [replace_status(RFC2136_IDENTITIES, identity, status, context.recorder)])

    async def report_error(key: ObjectKey, message: str) -> None:
        await send_patches(client, report_identity_error(RFC2136_IDENTITIES, identities.get(key), message, context))

    controller = Controller("rfc2136-identity", reconcile, report_error=report_error, workers=2)
    watches.watch(identities, own_key, controller)
    return controller
