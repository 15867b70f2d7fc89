"""The RFC 2136 provider, which connects a zone to an existing primary server."""

from typing import Final

from controllers.api.group import GROUP, VERSION
from controllers.api.identities import IDENTITY_SECRET_REFS
from controllers.api.meta import ProviderRef

RFC2136: Final = ProviderRef(name=f"rfc2136.{GROUP}", version=VERSION)
RFC2136_IDENTITIES: Final = next(each for each in IDENTITY_SECRET_REFS if each.group == RFC2136.name)
