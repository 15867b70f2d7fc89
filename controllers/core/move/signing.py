"""Whether a signed zone stays valid when it moves. This module does no I/O.

A resolver can have the DNSKEY set of one place and the records of the other, so both need the same keys (RFC 6781
section 4.3.5). That also holds without a DS record, because resolvers may have a trust anchor.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from dns.dnssectypes import Algorithm

from controllers.api.condition import ConditionType, find_condition
from controllers.api.delegation import DNSKEYS_FIELD, read_cds, read_dnskeys
from controllers.api.meta import ProviderRef
from controllers.api.traits import traits_of
from controllers.core.state.inputs import ZoneInputs, contracts_of
from controllers.core.state.places import name_servers_of

SIGNING_UNKNOWN: Final = "It is not known yet whether the zone is signed. See its conditions."
_UNSIGN: Final = "or turn signing off and wait until the zone is unsigned"


def find_signing_obstacle(current: ZoneInputs, destination: ZoneInputs) -> str | None:
    """Return why a destination that accepts the Zone could never sign it with its present keys."""
    main, zone_class = current.units[0], destination.zone_class
    assert zone_class is not None, "it accepts the Zone"
    # A provider whose first reconciles have all failed has reported only Programmed.
    reported = main.status.zone.conditions if main.status.zone is not None else ()
    has_result = bool(main.status.zone_data) or find_condition(reported, ConditionType.ACCEPTED) is not None
    if _manages_keys(main.spec.provider) and not has_result:
        return SIGNING_UNKNOWN
    keys = read_dnskeys(main.status.zone_data)
    if not keys:
        return None
    problem = f"The zone is signed with DNSSEC, but ZoneClass {zone_class.key}"
    if not _manages_keys(zone_class.spec.provider):
        return None if _reports_keys(destination) else f"{problem} cannot use its keys. Choose another, {_UNSIGN}."

    policy = (zone_class.spec.parameters or {}).get("dnssec") or {}
    if not policy.get("enabled"):
        return f"{problem} does not sign zones. Set dnssec.enabled in its parameters, {_UNSIGN}."
    algorithm = Algorithm.__members__.get(policy.get("algorithm") or "")
    if algorithm is not None and not any(f" {algorithm.value} " in key for key in keys):
        return f"{problem} would change its algorithm to {algorithm.name}. Unset dnssec.algorithm until it has moved."
    return None


def _manages_keys(provider: ProviderRef) -> bool:
    return traits_of(provider.name).manages_dnssec_keys


def _reports_keys(place: ZoneInputs) -> bool:
    _, storage = contracts_of(place)
    schema = storage.version.zone.schemas.status_provider_data
    return schema is not None and DNSKEYS_FIELD in (schema.open_apiv3_schema or {}).get("properties", {})


def find_key_mismatch(current: ZoneInputs, destination: ZoneInputs) -> Iterator[str]:
    """Yield why validation would fail if resolvers used both places, or the parent followed the destination."""
    if not name_servers_of(destination.units):
        return  # Its provider has yet to read the zone, which the backlog waits for.
    old, new = current.units[0].status.zone_data, destination.units[0].status.zone_data
    old_keys, new_keys = read_dnskeys(old), read_dnskeys(new) or frozenset()
    if old_keys and old_keys != new_keys:
        yield (
            f"The destination must sign with the zone's DNSSEC keys ({_tags(old_keys)}), but has {_tags(new_keys)}. "
            + _explain_key_transfer(current, destination)
        )
        return
    yield from _find_ds_mismatch(current, destination)


def _find_ds_mismatch(current: ZoneInputs, destination: ZoneInputs) -> Iterator[str]:
    """Yield how the DS records in a managed parent would change at the switch, while the old place still answers."""
    assert current.zone is not None, "only a Zone can move"
    old, new = current.units[0], destination.units[0]
    keys, old_ds, new_ds = (
        read_dnskeys(old.status.zone_data),
        read_cds(old.status.zone_data),
        read_cds(new.status.zone_data),
    )
    is_unsigned = not keys and (keys is not None or _manages_keys(old.spec.provider))
    gets_ds = current.zone.spec.delegation is not None or _manages_keys(new.spec.provider)
    if is_unsigned and gets_ds and new_ds:
        yield (
            "The destination asks for a DS record, which would make the unsigned answers of the current place invalid. "
            "Turn DNSSEC off at the destination until the zone has moved."
        )
    elif old_ds and new_ds is not None and _tags(old_ds) != _tags(new_ds):
        yield (
            f"The zone asks its parent for DS records of the keys {_tags(old_ds)}, but the destination for "
            f"{_tags(new_ds)}. Publish the same CDS records at both places."
        )


def _explain_key_transfer(current: ZoneInputs, destination: ZoneInputs) -> str:
    old, new = current.units[0].spec, destination.units[0].spec
    zone = old.zone.ref
    if _manages_keys(old.provider) and _manages_keys(new.provider):
        return f"They are copied automatically. If this lasts, see `dns-api dnssec status {zone.key}`."
    if _manages_keys(old.provider):
        return f"Run `dns-api dnssec export {zone.key} --dir keys`, and have that server sign with exactly these."
    if _manages_keys(new.provider):
        group = f" --server-group {new.zone.group}" if new.zone.group else ""
        return f"Run `dns-api dnssec import --namespace {zone.namespace}{group} K*.key` with the files of all of them."
    return "Copy the key files to that server, and have it sign with exactly these."


def _tags(records: Iterable[str]) -> str:
    """List the key tags of DS records or of key descriptions. One key can have DS records with several digests."""
    return ", ".join(sorted({each.partition(" ")[0] for each in records})) or "none"
