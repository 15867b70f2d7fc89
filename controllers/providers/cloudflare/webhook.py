"""CloudflareIdentity validation, shared by admission and the controller."""

from typing import Final

from controllers.core.providercontract.extension_kind import ExtensionKind
from controllers.providers.cloudflare.identity.resource import IDENTITY_CONDITIONS, IDENTITY_KIND
from controllers.providers.shared.secret_identity import validate_identity_status, validate_secret_ref
from lib.base.field import Field, FieldError
from lib.kube.objects import ReadOnlyManifest


def validate_spec(new: ReadOnlyManifest, old: ReadOnlyManifest | None) -> list[FieldError]:
    return validate_secret_ref(Field("", new).at("spec.accessToken.secretRef"))


def validate_status(new: ReadOnlyManifest, old: ReadOnlyManifest | None) -> list[FieldError]:
    return validate_identity_status(new, IDENTITY_CONDITIONS)


KINDS: Final = (ExtensionKind(IDENTITY_KIND, validate_spec, validate_status),)
