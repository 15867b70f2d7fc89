"""Changes to the records of a zone that has moved. A RecordSet keeps the provider that it names, which limits its content."""

from __future__ import annotations

from collections.abc import Container
from dataclasses import replace
from functools import cache
from itertools import count

from pydantic import ValidationError

from controllers.api.meta import ProviderRef
from controllers.api.provider import parse_provider
from controllers.api.record_set import RecordSetSpec
from controllers.api.translation import translate_exactly
from controllers.core.providercontract.contract import Contract, ContractCache
from controllers.core.webhook.claims import validate_record_set
from kube.objects import Manifest, ObjectKey
from operations.read.objects import StoredZone
from operations.read.providers import find_registration
from operations.read.store import Record


def fit_to_zone(zone: StoredZone, old: Record | None, new: Record, taken: Container[ObjectKey]) -> Record:
    """Return `new` with one of the zone's providers that can express it.

    If that is not the provider of `old`, the result is another RecordSet, whose key is not `taken`.
    """
    spec = new.manifest["spec"]
    if new.provider_name != zone.spec.provider.name:
        spec = _without_adoption(spec)  # It has no effect at another provider.
    if _is_publishable(zone, spec):
        return replace(new, manifest=new.manifest | {"spec": spec})
    # A rollback can bring content in the terms of any earlier provider.
    providers = (zone.spec.provider, *(each.provider for each in reversed(zone.spec.places)))
    candidates = [_without_adoption(spec) | {"provider": each.dump()} for each in providers]
    if old is not None:
        candidates.append(_translate_unchanged(candidates[0], old, zone.spec.provider))
    # If none fits, admission says what the active provider objects to.
    chosen = next((each for each in candidates if _is_publishable(zone, each)), candidates[0])
    manifest = new.manifest | {"spec": chosen}
    if old is not None and chosen["provider"] != old.manifest["spec"]["provider"]:
        manifest = _as_successor(manifest, taken)
    return replace(new, manifest=manifest)


def _without_adoption(spec: Manifest) -> Manifest:
    return {name: value for name, value in spec.items() if name != "adoption"}


def _is_publishable(zone: StoredZone, spec: Manifest) -> bool:
    try:
        parsed = RecordSetSpec.model_validate(spec)
    except ValidationError:
        return False
    if not parsed.disabled and translate_exactly(parsed, zone.spec.provider) is None:
        return False
    contract = _find_contract(parsed.provider.name, parsed.provider.version)
    manifest = {"metadata": {"name": "candidate"}, "spec": spec}
    return contract is None or not validate_record_set(manifest, None, contract, zone.domain)


@cache
def _find_contract(name: str, version: str) -> Contract | None:
    registration = find_registration(name)
    if registration is None:
        return None
    provider = parse_provider(registration.provider_manifest())
    contract = ContractCache().resolve(provider, ProviderRef(name=name, version=version))
    return contract if isinstance(contract, Contract) else None


def _translate_unchanged(spec: Manifest, old: Record, provider: ProviderRef) -> Manifest:
    """Replace the options that an edit has kept from `old` with what they mean at `provider`."""
    translated = translate_exactly(RecordSetSpec.model_validate(old.manifest["spec"]), provider)
    if translated is None:
        return spec
    options = {}
    for name, value in spec.get("options", {}).items():
        if value != old.options.get(name):
            options[name] = value
        elif translated.options and name in translated.options:
            options[name] = translated.options[name]
    fields = spec | {"options": options or None}
    if "alias" not in options:
        fields.setdefault("ttl", translated.ttl)
    return {name: value for name, value in fields.items() if value is not None}


def _as_successor(manifest: Manifest, taken: Container[ObjectKey]) -> Manifest:
    old = ObjectKey.parse(manifest)
    keys = (old._replace(name=f"{old.name}-{number}") for number in count(2))
    key = next(each for each in keys if each not in taken)
    kept = {name: value for name, value in manifest["metadata"].items() if name in ("labels", "annotations")}
    return {name: value for name, value in manifest.items() if name != "status"} | {"metadata": kept | key._asdict()}
