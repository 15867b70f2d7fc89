"""The informers of the Cloudflare provider."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from controllers.providers.cloudflare.identity.resource import CLOUDFLARE_IDENTITIES, CloudflareIdentity, parse_identity
from controllers.providers.cloudflare.session import secret_informer
from controllers.providers.registration import ProviderContext
from kube.informer import Informer
from kube.objects import ObjectKey, ObjectMeta

IDENTITIES_BY_SECRET: Final = "cloudflare/secret"
"""Index of CloudflareIdentities by referenced Secret."""


@dataclass(frozen=True, slots=True)
class CloudflareInformers:
    """Provider-specific informers, run by the manager."""

    identities: Informer[CloudflareIdentity]
    secrets: Informer[ObjectMeta]

    @classmethod
    def create(cls, context: ProviderContext) -> CloudflareInformers:
        """Create the informers and their indexes."""
        identities = Informer(context.client, CLOUDFLARE_IDENTITIES, parse_identity)
        identities.add_index(IDENTITIES_BY_SECRET, _index_by_secret)
        return cls(identities, secret_informer(context.client))


def _index_by_secret(identity: CloudflareIdentity) -> Iterator[ObjectKey]:
    yield ObjectKey(identity.meta.namespace, identity.spec.access_token.secret_ref.name)
