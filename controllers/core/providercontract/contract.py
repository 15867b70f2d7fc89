"""Which version of a Provider is meant: the one helper that admission, the composer and the providers' controllers share.

Owns the InvalidProvider decision. Never compiles or validates a payload.

`Contract`: one version of a Provider, compiled, as admission and composition use it.

Owns what the version says of claims, and the cache of compiled versions. Never resolves references, never reads an API.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from typing import Final

from controllers.api.meta import ProviderRef
from controllers.api.provider import ConversionWebhook, Provider, ProviderVersion
from controllers.core.providercontract.compiler import (
    STATUS_DATA,
    CelConversion,
    ClaimKind,
    CompiledVersion,
    RuleSet,
    compile_version,
)
from controllers.core.providercontract.schema import CompiledSchema
from zonemodel.field import Field, FieldError, FieldErrorType
from zonemodel.records import RecordType


@dataclass(frozen=True, slots=True)
class UnresolvedVersion:
    """Why no version is meant: the field of the reference that is wrong (`name` or `version`), and what is allowed."""

    field: str
    found: str
    allowed: str

    @property
    def message(self) -> str:
        return f"spec.provider.{self.field}: found {self.found}, allowed: {self.allowed}"


def resolve_version(provider: Provider | None, ref: ProviderRef) -> ProviderVersion | UnresolvedVersion:
    """Return the served version that a reference names; `provider` is the Provider of that name, None when there is none."""
    if provider is None:
        return provider_not_found(ref.name)
    version = find_version(provider, ref.version)
    return version if version is not None and version.served else version_not_served(provider, ref)


def version_not_served(provider: Provider, ref: ProviderRef) -> UnresolvedVersion:
    """Return the answer for a version that a Provider does not serve or does not have."""
    served = (
        ", ".join(version.name for version in provider.spec.versions if version.served)
        or "none, for no version is served"
    )
    exists = find_version(provider, ref.version) is not None
    actual = f'"{ref.version}", which is {"no longer served" if exists else "no version of it"}'
    return UnresolvedVersion("version", actual, f"a served version of {ref.name}: {served}")


def provider_not_found(name: str) -> UnresolvedVersion:
    """Return the answer for a Provider that does not exist."""
    return UnresolvedVersion("name", f'"{name}", which does not exist', "the name of an installed Provider")


def find_version(provider: Provider, name: str) -> ProviderVersion | None:
    """Return the version of that name, served or not."""
    return next((version for version in provider.spec.versions if version.name == name), None)


def storage_version(provider: Provider | None) -> ProviderVersion | None:
    """Return the version that ledgers are written in, or None when there is not exactly one."""
    versions = [version for version in provider.spec.versions if version.storage] if provider is not None else []
    return versions[0] if len(versions) == 1 else None


CACHE_SIZE: Final = 256


@dataclass(frozen=True, slots=True)
class Contract:
    """One version of a Provider; build it with `compile_contract`."""

    provider: str
    version: ProviderVersion
    _compiled: CompiledVersion

    @property
    def label(self) -> str:
        """The version as messages name it."""
        return f"{self.provider}/{self.version.name}"

    @property
    def pair_rules(self) -> RuleSet | None:
        """Rules and toggles over two record sets of one owner name, None when there are none."""
        return self._compiled.pair_rules

    def rule_set(self, target: ClaimKind) -> RuleSet | None:
        """Return the rules and toggles over a kind of claim, None when there are none."""
        return self._compiled.rule_sets.get(target)

    def conversion(self, target: ClaimKind) -> CelConversion | None:
        """Return the expression that converts a kind's payloads to the storage version, when the version has one."""
        return self._compiled.conversions.get(target)

    def webhook(self, target: ClaimKind) -> ConversionWebhook | None:
        """Return the webhook that converts a kind's payloads to the storage version, when the version has one."""
        declared = {
            ClaimKind.ZONE_CLASS: self.version.zone_class.conversion,
            ClaimKind.ZONE: self.version.zone.conversion,
            ClaimKind.RECORD_SET: self.version.record_set.conversion,
        }[target]
        return declared.to_storage.webhook if declared is not None else None

    def validate_type(self, record_type: Field) -> Iterator[FieldError]:
        """Object to a record type that the version does not support."""
        supported = [supported_type.value for supported_type in self.version.record_set.supported_types]
        if record_type.text in list(RecordType) and record_type.text not in supported:
            allowed = f"a type that {self.label} supports: {', '.join(supported)}"
            yield record_type.error(allowed, FieldErrorType.NOT_SUPPORTED)

    def validate_payload(
        self, target: ClaimKind, name: str, spec: Field, *, required: bool = False
    ) -> Iterator[FieldError]:
        """Object to the payload `name` of a claim's spec.

        An absent payload is judged as an empty object when it is `required`; one that the version has no schema for is refused.
        """
        yield from self._validate(self._compiled.schemas.get((target, name)), spec.child(name), required)

    def validate_status_data(self, target: ClaimKind, data: Field) -> Iterator[FieldError]:
        """Object to the public provider data in a status."""
        yield from self._validate(self._compiled.schemas.get((target, STATUS_DATA)), data, required=False)

    def validate_withdrawal_data(self, data: Field) -> Iterator[FieldError]:
        """Object to the public evidence in the status of a withdrawal."""
        yield from self._validate(self._compiled.withdrawal_schema, data, required=False)

    def declares_reason(self, target: ClaimKind, kind: str, status: str, reason: str) -> bool:
        """Say whether the version declares a condition reason of its own."""
        declared = self.version.zone if target is ClaimKind.ZONE else self.version.record_set
        return any(
            (
                additional_condition_reason.condition_type,
                additional_condition_reason.status.value,
                additional_condition_reason.reason,
            )
            == (kind, status, reason)
            for additional_condition_reason in declared.additional_condition_reasons
        )

    def _validate(self, schema: CompiledSchema | None, payload: Field, required: bool) -> Iterator[FieldError]:
        if schema is not None:
            if payload.present or required:
                yield from schema.validate(payload if payload.present else Field(payload.path, {}))
        elif payload.present and payload.value != {}:
            yield payload.error(f"nothing; {self.label} has no schema for it", FieldErrorType.INVALID_PROVIDER)


@lru_cache(maxsize=16)
def _compile(version_json: str, label: str) -> CompiledVersion:
    """Compile a version once for admission and the controller, each of which has its own `Contracts`."""
    return compile_version(Field("", json.loads(version_json)), label)


def compile_contract(provider: str, version: ProviderVersion) -> Contract | UnresolvedVersion:
    """Return a version compiled; it is unresolved when it has faults, for which admission would have refused the Provider."""
    label = f"{provider}/{version.name}"
    compiled = _compile(json.dumps(version.dump()), label)
    if compiled.errors:
        return UnresolvedVersion(
            "version", f'"{version.name}", which is broken: {compiled.errors[0]}', "a version without faults"
        )
    return Contract(provider, version, compiled)


class ContractCache:
    """Compiled versions, each compiled once for as long as its Provider says the same."""

    def __init__(self) -> None:
        self._compiled: dict[tuple[str, str], tuple[ProviderVersion, Contract | UnresolvedVersion]] = {}

    def resolve(self, provider: Provider | None, ref: ProviderRef) -> Contract | UnresolvedVersion:
        """Return the contract that a reference means; `provider` is the Provider of that name, None when there is none."""
        version = resolve_version(provider, ref)
        return version if isinstance(version, UnresolvedVersion) else self._get(ref.name, version)

    def find(self, provider: Provider | None, ref: ProviderRef) -> Contract | UnresolvedVersion:
        """Return the contract of a version that a ledger may still be written in, served or not."""
        if provider is None:
            return provider_not_found(ref.name)
        version = find_version(provider, ref.version)
        return self._get(ref.name, version) if version is not None else version_not_served(provider, ref)

    def storage(self, provider: Provider | None, name: str) -> Contract | UnresolvedVersion:
        """Return the contract that ledgers and statuses under the Provider `name` are written in."""
        if provider is None:
            return provider_not_found(name)
        version = storage_version(provider)
        if version is None:
            return UnresolvedVersion(
                "name", f'"{name}", which has not exactly one storage version', "a Provider with exactly one"
            )
        return self._get(name, version)

    def _get(self, provider: str, version: ProviderVersion) -> Contract | UnresolvedVersion:
        key = (provider, version.name)
        cached = self._compiled.get(key)
        if cached is not None and (cached[0] is version or cached[0] == version):
            return cached[1]
        compiled = compile_contract(provider, version)
        self._compiled.pop(key, None)
        if len(self._compiled) >= CACHE_SIZE:
            self._compiled.pop(next(iter(self._compiled)))
        self._compiled[key] = (version, compiled)
        return compiled
