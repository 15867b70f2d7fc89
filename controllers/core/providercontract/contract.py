"""Resolution of a provider reference to a compiled, cached Provider version."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import Final

from cachetools import FIFOCache

from controllers.api.group import GROUP
from controllers.api.meta import ProviderRef
from controllers.api.provider import ConversionWebhook, Provider, ProviderVersion
from controllers.api.switches import provider_switch
from controllers.core.providercontract.compiler import (
    STATUS_DATA,
    CelConversion,
    ClaimKind,
    CompiledVersion,
    RuleSet,
    compile_version,
)
from controllers.core.providercontract.schema import CompiledSchema
from lib.base.field import Field, FieldError, FieldErrorType
from lib.zonemodel.records import RecordType


@dataclass(frozen=True, slots=True)
class UnresolvedVersion:
    """A provider reference that cannot be resolved. `field` is the invalid part: `name` or `version`."""

    field: str
    found: str
    allowed: str

    @property
    def message(self) -> str:
        return str(FieldError(f"spec.provider.{self.field}", self.found, self.allowed))


def resolve_version(provider: Provider | None, ref: ProviderRef) -> ProviderVersion | UnresolvedVersion:
    """Return the served version that `ref` refers to. `provider` is None if the Provider does not exist."""
    if provider is None:
        return provider_not_found(ref.name)
    version = find_version(provider, ref.version)
    return version if version is not None and version.served else version_not_served(provider, ref)


def version_not_served(provider: Provider, ref: ProviderRef) -> UnresolvedVersion:
    """Return the error for a version that is unknown or not served."""
    served = ", ".join(version.name for version in provider.spec.versions if version.served) or "none"
    exists = find_version(provider, ref.version) is not None
    actual = f'"{ref.version}", which {"is no longer served" if exists else "does not exist"}'
    return UnresolvedVersion("version", actual, f"a served version of {ref.name} ({served})")


def provider_not_found(name: str) -> UnresolvedVersion:
    allowed = "the name of an installed Provider"
    if name.endswith(f".{GROUP}"):  # `dns-api up` installs all built-in Providers, so this is a cluster.
        allowed += f" (for a built-in one, {provider_switch(name).advice(None)})"
    return UnresolvedVersion("name", f'"{name}", which does not exist', allowed)


def find_version(provider: Provider, name: str) -> ProviderVersion | None:
    """Return the version of that name, served or not."""
    return next((version for version in provider.spec.versions if version.name == name), None)


def storage_version(provider: Provider | None) -> ProviderVersion | None:
    """Return the version that ZoneUnits use, or None unless exactly one is marked as storage."""
    versions = [version for version in provider.spec.versions if version.storage] if provider is not None else []
    return versions[0] if len(versions) == 1 else None


CACHE_SIZE: Final = 256


@dataclass(frozen=True, slots=True)
class Contract:
    """A compiled Provider version, created by `compile_contract`."""

    provider: str
    version: ProviderVersion
    _compiled: CompiledVersion

    @property
    def label(self) -> str:
        """The `provider/version` string used in messages."""
        return f"{self.provider}/{self.version.name}"

    @property
    def pair_rules(self) -> RuleSet | None:
        """The rules for two record sets with the same DNS name, if any."""
        return self._compiled.pair_rules

    def rule_set(self, target: ClaimKind) -> RuleSet | None:
        return self._compiled.rule_sets.get(target)

    def conversion(self, target: ClaimKind) -> CelConversion | None:
        """Return the CEL conversion to the storage version, if any."""
        return self._compiled.conversions.get(target)

    def webhook(self, target: ClaimKind) -> ConversionWebhook | None:
        """Return the webhook that converts to the storage version, if any."""
        declared = {
            ClaimKind.ZONE_CLASS: self.version.zone_class.conversion,
            ClaimKind.ZONE: self.version.zone.conversion,
            ClaimKind.RECORD_SET: self.version.record_set.conversion,
        }[target]
        return declared.to_storage.webhook if declared is not None else None

    def validate_type(self, record_type: Field) -> Iterator[FieldError]:
        """Reject a record type that this version does not support."""
        declared, kind = self.version.record_set, RecordType.parse(record_type.text)
        if kind is not None and not declared.supports(kind):
            allowed = f"a type that {self.label} supports ({declared.type_names})"
            yield record_type.error(allowed, FieldErrorType.NOT_SUPPORTED)

    def validate_rdata(self, record_type: str, rdata: Field) -> Iterator[FieldError]:
        """Reject `rdata` for a type of which this version supports only the typed body."""
        declared = self.version.record_set
        if rdata.present and declared.supports(record_type) and not declared.supports_rdata(record_type):
            allowed = f"spec.{record_type.lower()} instead; {self.label} does not support rdata for {record_type}"
            yield rdata.error(allowed, FieldErrorType.FORBIDDEN)

    def validate_name(self, name: Field) -> Iterator[FieldError]:
        """Reject a name with escapes, unless this version decodes them. It would publish another name."""
        if "\\" in (name.text or "") and not self.version.record_set.escaped_names:
            reason = f"{self.label} does not support DNS-SD instance names with spaces or other escaped characters"
            yield name.error(f"a name without escapes; {reason}", FieldErrorType.NOT_SUPPORTED)

    def validate_payload(
        self, target: ClaimKind, name: str, spec: Field, *, required: bool = False
    ) -> Iterator[FieldError]:
        """Validate the payload `name` of a spec against its schema.

        A missing payload is validated as `{}` if it is `required`. A payload that has no schema is rejected.
        """
        yield from self._validate(self._compiled.schemas.get((target, name)), spec.child(name), required)

    def validate_status_data(self, target: ClaimKind, data: Field) -> Iterator[FieldError]:
        """Validate `status.provider.data` of a Zone or RecordSet."""
        yield from self._validate(self._compiled.schemas.get((target, STATUS_DATA)), data, required=False)

    def validate_withdrawal_data(self, data: Field) -> Iterator[FieldError]:
        """Validate `status.provider.data` of a RecordWithdrawal."""
        yield from self._validate(self._compiled.withdrawal_schema, data, required=False)

    def declares_reason(self, target: ClaimKind, kind: str, status: str, reason: str) -> bool:
        """Return whether the reason is listed in `additionalConditionReasons`."""
        declared = self.version.zone if target is ClaimKind.ZONE else self.version.record_set
        return any(
            (entry.condition_type, entry.status.value, entry.reason) == (kind, status, reason)
            for entry in declared.additional_condition_reasons
        )

    def _validate(self, schema: CompiledSchema | None, payload: Field, required: bool) -> Iterator[FieldError]:
        if schema is not None:
            if payload.present or required:
                yield from schema.validate(payload if payload.present else Field(payload.path, {}))
        elif payload.present and payload.value != {}:
            yield payload.error(f"no value ({self.label} has no schema for it)", FieldErrorType.INVALID_PROVIDER)


@lru_cache(maxsize=16)
def _compile(version_json: str, label: str) -> CompiledVersion:
    """Share compiled versions between the webhook and the controller, which have separate ContractCaches."""
    return compile_version(Field("", json.loads(version_json)), label)


def compile_contract(provider: str, version: ProviderVersion) -> Contract | UnresolvedVersion:
    """Compile a version. An invalid version, which can exist only if admission was bypassed, is unresolved."""
    label = f"{provider}/{version.name}"
    compiled = _compile(json.dumps(version.dump()), label)
    if compiled.errors:
        return UnresolvedVersion(
            "version", f'"{version.name}", which does not compile: {compiled.errors[0]}', "a valid Provider version"
        )
    return Contract(provider, version, compiled)


class ContractCache:
    """A cache of compiled Provider versions. An entry is recompiled when its version changes."""

    def __init__(self) -> None:
        self._compiled: FIFOCache[tuple[str, str], tuple[ProviderVersion, Contract | UnresolvedVersion]] = FIFOCache(
            CACHE_SIZE
        )

    def resolve(self, provider: Provider | None, ref: ProviderRef) -> Contract | UnresolvedVersion:
        """Return the contract of a served version. `provider` is None if the Provider does not exist."""
        version = resolve_version(provider, ref)
        return version if isinstance(version, UnresolvedVersion) else self._get(ref.name, version)

    def find(self, provider: Provider | None, ref: ProviderRef) -> Contract | UnresolvedVersion:
        """Return the contract of a version even if it is not served, because a ZoneUnit may still use it."""
        if provider is None:
            return provider_not_found(ref.name)
        version = find_version(provider, ref.version)
        return self._get(ref.name, version) if version is not None else version_not_served(provider, ref)

    def storage(self, provider: Provider | None, name: str) -> Contract | UnresolvedVersion:
        """Return the contract of the Provider's storage version."""
        if provider is None:
            return provider_not_found(name)
        version = storage_version(provider)
        if version is None:
            return UnresolvedVersion("name", f'"{name}"', "a Provider with exactly one storage version")
        return self._get(name, version)

    def _get(self, provider: str, version: ProviderVersion) -> Contract | UnresolvedVersion:
        key = (provider, version.name)
        cached = self._compiled.get(key)
        if cached is not None and (cached[0] is version or cached[0] == version):
            return cached[1]
        compiled = compile_contract(provider, version)
        self._compiled[key] = (version, compiled)
        return compiled
