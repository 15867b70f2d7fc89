"""Keeping Cloudflare's proxy when records are imported over a proxied name.

Most sources cannot say whether a record is proxied. Such a source must not publish the address of an origin server,
so the name stays proxied. Only a source that marks a record as not proxied turns the proxy off.
"""

from dataclasses import replace

from controllers.api.proxy import leaves_proxy_open
from controllers.providers.shared.source_zone import SourceZone
from dns_api.operations.imports.importer import ChangedRecordSet, ZoneImport
from dns_api.operations.read.store import Record
from dns_api.operations.records.editor import ZoneEditor
from dns_api.operations.records.proxy import with_ttl_and_proxy


def merge_proxy_settings(result: ZoneImport, source: SourceZone, editor: ZoneEditor) -> ZoneImport:
    """Return `result`, the import of `source`, with a proxy setting for each record at a name that is proxied now."""
    merged, changed = [], list(result.changed)
    for manifest in result.record_sets:
        record, spec = Record(manifest, result.domain), manifest["spec"]
        key = record.name, record.type
        stated = source.disabled if record.disabled and source.disabled else source
        if key in stated.unproxied_sets:
            existing = editor.find_served(*key)
            # Without the option, a proxied name would stay proxied, and a new name could inherit a wildcard's proxy.
            # Records that are adopted keep their setting.
            is_new = existing is None and record.adoption is None
            needs_option = is_new or (existing is not None and existing.is_proxied)
            if needs_option and leaves_proxy_open(record.provider_name, record.type, None):
                spec = spec | {"options": {**record.options, "proxied": False}}
        elif editor.keeps_proxy(*key):
            spec = with_ttl_and_proxy(str(record), spec, None, proxied=True)
            if record.ttl and key not in source.default_ttl_sets:
                changed.append(ChangedRecordSet(*key, f"TTL {record.ttl} becomes auto, because the name stays proxied"))
        merged.append(manifest | {"spec": spec})
    return replace(result, record_sets=tuple(merged), changed=tuple(changed))
