"""Apply a user's choice of TTL and of Cloudflare's proxy to a record, and say in a plan what happens to the proxy."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final

from controllers.api.proxy import PROXIABLE_TYPES, ProxyDecision
from controllers.api.traits import traits_of
from kube.objects import ObjectKey
from operations.read.store import Record
from operations.read.values import AUTO_TTL, InputError, Ttl
from zonemodel.records import RecordType

if TYPE_CHECKING:
    from operations.change.records import Change

_AUTOMATIC_TTL_OPTIONS: Final = {"ttl": "Auto"}


def require_supported(provider: str, kind: RecordType, ttl: Ttl | None, *, proxied: bool | None) -> None:
    """Raise InputError if the user asks for a proxy or an automatic TTL that the provider or the type lacks."""
    traits, short_name = traits_of(provider), provider.partition(".")[0]
    if proxied and not traits.has_proxy:
        problem = f"only Cloudflare's proxy can be turned on, and the zone's provider is {short_name}"
        raise InputError("proxied", problem, cli_fix="omit --proxied")
    if proxied and kind not in PROXIABLE_TYPES:
        problem = f"only A, AAAA and CNAME records can be proxied, not {kind}"
        raise InputError("proxied", problem, "turn the proxy off", cli_fix="omit --proxied")
    if ttl == AUTO_TTL and not traits.has_automatic_ttl:
        raise InputError("ttl", f"the {short_name} provider has no automatic TTL", "give a TTL such as 300, 5m or 1h")


def with_ttl_and_proxy(
    subject: str, spec: Mapping[str, Any], ttl: Ttl | None, *, proxied: bool | None
) -> dict[str, Any]:
    """Return the fields of a RecordSet's spec with another TTL and proxy setting. None keeps a setting.

    Turning the proxy on also selects the automatic TTL. Turning the proxy off keeps that TTL.

    Raises:
        InputError: `ttl` is a number, and the record `subject` would be proxied.
    """
    fields = dict(spec)
    options = dict(fields.pop("options", None) or {})
    if proxied is not None:
        options["proxied"] = proxied

    if isinstance(ttl, int):
        if options.get("proxied"):
            raise InputError(
                "ttl",
                f"{subject} cannot have a fixed TTL while it is proxied, because Cloudflare then chooses the TTL",
                "use the TTL auto, or turn the proxy off",
                cli_fix="omit --ttl, or turn the proxy off with --no-proxied",
            )
        options.pop("ttl", None)
        fields["ttl"] = ttl
    elif proxied or ttl == AUTO_TTL:
        options |= _AUTOMATIC_TTL_OPTIONS
        fields.pop("ttl", None)
    return fields | {"options": options} if options else fields


def find_proxy_warnings(published: Sequence[Record], changes: Sequence[Change]) -> Iterator[str]:
    """Yield what the changes do to the proxy of their names, in a zone at Cloudflare that has the records `published`."""
    after = {(each.name, each.type): each for each in published if each.type in PROXIABLE_TYPES}
    for old in (each.old for each in changes if each.old and not each.old.is_unpublished):
        after.pop((old.name, old.type), None)
    written = {(each.new.name, each.new.type): each.new for each in changes if each.new and not each.new.disabled}
    after |= written

    changed_names = {each.record.name for each in changes}
    proxied_before = {each.name for each in published if each.is_proxied}
    proxied_after = {each.name: each for each in after.values() if each.is_proxied}
    undeclared = [each for each in written.values() if "proxied" not in each.options and not each.is_proxied]
    decisions = _predict_decisions(published, list(after.values())) if undeclared else {}
    for record in after.values():
        if record.is_proxied or record.name not in changed_names:
            continue
        if record in undeclared and (decision := decisions.get(record.key)) is not None:
            opposite = "off" if decision.proxied else "on"
            yield f"{record} {decision.describe()}; to change that, turn its proxy {opposite}"
        elif other := proxied_after.get(record.name):
            yield f"Cloudflare also proxies {record} while {other} is proxied; give both the same setting"
        elif record.name in proxied_before:
            yield f"{record} is no longer proxied, so its origin becomes public"


def _predict_decisions(published: Sequence[Record], after: Sequence[Record]) -> dict[ObjectKey, ProxyDecision | None]:
    """Return what the provider will choose for the records `after`, unless hand-made records change the result."""
    if not any(each.is_proxied for each in (*published, *after)):
        return {}
    # The provider is slow to import.
    from controllers.core.state.parts import build_item
    from controllers.providers.cloudflare.codec import CloudflareRecord
    from controllers.providers.cloudflare.proxy import CloudflareProxy
    from controllers.providers.cloudflare.records import CloudflareRecords
    from controllers.providers.shared.lifecycle.model import Item, Listing

    def convert(records: Sequence[Record]) -> Iterator[tuple[Record, Item]]:
        for each in records:
            with suppress(ValueError):  # Other checks report a malformed RecordSet.
                yield each, CloudflareRecords().convert(build_item(each.parsed, each.manifest["spec"]), each.domain)

    listed = []
    for record, item in convert(published):
        values = tuple(each.value for each in item.desired.records) if item.desired else ()
        listed.append(
            CloudflareRecord(str(item.key), item.name, record.type, values, 1, record.is_proxied, "", (), None)
        )
    items = CloudflareProxy().decide([item for _, item in convert(after)], Listing(listed), {})
    return {each.key: each.proxy for each in items}
