"""Say in a plan whether a change puts a name behind Cloudflare's proxy, or takes the name out from behind it."""

from collections.abc import Iterator, Sequence
from contextlib import suppress

from controllers.api.proxy import PROXIABLE_TYPES, SHARED_PROXY_FIX, ProxyDecision, describe_shared_proxy
from dns_api.operations.change.records import Change
from dns_api.operations.read.store import Record
from lib.kube.objects import ObjectKey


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
    undeclared = {key for key, each in written.items() if "proxied" not in each.options and not each.is_proxied}
    decisions = _predict_decisions(published, list(after.values())) if undeclared else {}
    for record in after.values():
        if record.is_proxied or record.name not in changed_names:
            continue
        if (record.name, record.type) in undeclared and (decision := decisions.get(record.key)) is not None:
            opposite = "off" if decision.proxied else "on"
            yield f"{record} {decision.describe()}; to change that, turn its proxy {opposite}"
        elif other := proxied_after.get(record.name):
            yield f"{describe_shared_proxy(record, other)}; {SHARED_PROXY_FIX}"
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
