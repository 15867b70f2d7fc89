"""Choose the provider that an edited RecordSet should name, in a zone that has moved to a different provider.

Suppose that example.com has moved from Route 53 to Cloudflare. Existing RecordSets still name Route 53 in the immutable
`spec.provider`, and the manager translates them. An edit that both providers can express stays in the same RecordSet.
An edit that only Cloudflare can express, such as turning on the proxy, needs a new RecordSet that names Cloudflare.
"""

from collections.abc import Container
from dataclasses import replace
from itertools import count

from pydantic import ValidationError

from controllers.api.meta import ProviderRef
from controllers.api.record_set import RecordSetSpec
from controllers.api.translation import translate_exactly
from controllers.core.webhook.claims import validate_record_set
from dns_api.operations.change.admission import find_contract
from dns_api.operations.read.manifests import without
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record
from lib.kube.objects import Manifest, ObjectKey


def fit_to_zone(zone: StoredZone, old: Record | None, new: Record, taken: Container[ObjectKey]) -> Record:
    """Return the RecordSet `new`, changed if necessary to name a provider of the zone that can express its content.

    `spec.provider` is immutable. So if the chosen provider differs from the provider of `old`, the result is a new
    RecordSet that replaces `old`. The new RecordSet gets a key that is not in `taken`.
    """
    spec = new.manifest["spec"]
    if new.provider_name != zone.spec.provider.name:
        # `spec.adoption` has no effect if the RecordSet names a provider that the zone has left.
        spec = without(spec, "adoption")
    if _is_publishable(zone, spec):
        return replace(new, manifest=new.manifest | {"spec": spec})
    # Try the active provider first, and then the zone's other providers. A rollback can restore content that was
    # written for any provider that the zone has had.
    providers = (zone.spec.provider, *(each.provider for each in reversed(zone.spec.places)))
    candidates = [without(spec, "adoption") | {"provider": each.dump()} for each in providers]
    if old is not None:
        candidates.append(_translate_unchanged(candidates[0], old, zone.spec.provider))
    # If no provider fits, use the active provider. Admission then reports what that provider does not accept.
    chosen = next((each for each in candidates if _is_publishable(zone, each)), candidates[0])
    manifest = new.manifest | {"spec": chosen}
    if old is not None and chosen["provider"] != old.manifest["spec"]["provider"]:
        manifest = _as_successor(manifest, taken)
    return replace(new, manifest=manifest).with_comment(new.comment)  # A translation drops `options.comment`.


def _is_publishable(zone: StoredZone, spec: Manifest) -> bool:
    try:
        parsed = RecordSetSpec.model_validate(spec)
    except ValidationError:
        return False
    if not parsed.disabled and translate_exactly(parsed, zone.spec.provider) is None:
        return False
    contract = find_contract(parsed.provider.name, parsed.provider.version)
    manifest = {"metadata": {"name": "candidate"}, "spec": spec}
    return contract is None or not validate_record_set(manifest, None, contract, zone.domain)


def _translate_unchanged(spec: Manifest, old: Record, provider: ProviderRef) -> Manifest:
    """Return `spec` with the provider options that the edit did not change translated for `provider`.

    The unchanged options were written for the provider that `old` names. Options that the edit has set stay as they
    are.
    """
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
    return without(manifest, "status") | {"metadata": kept | key._asdict()}
