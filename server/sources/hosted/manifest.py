"""HostedZone objects as the server keeps them: manifests and pages, trimmed, with a fault instead of an exception.

Owns the reading of one object, its own digest included. Never puts objects together.

A manifest and its pages put together: a whole snapshot, or what is missing, or what is wrong.

Owns the judgement whether a snapshot is the one that its manifest names. Pure; each page was digested once, when it arrived.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

from kube.objects import ObjectKey, ObjectMeta, ResourceRef
from server.sources.hosted.content import EncodedPage, PageLines, SnapshotContent, SnapshotHeader, encode_page
from zonemodel.hosted_zone import (
    GROUP,
    KIND,
    PLURAL,
    VERSION,
    HostedZoneSpec,
    PageRef,
    ServerStatus,
    Transfer,
)
from zonemodel.name import Fqdn, validate_domain_name

HOSTED_ZONES: Final = ResourceRef(GROUP, VERSION, PLURAL, KIND)


@dataclass(frozen=True, slots=True)
class PageObject:
    """One page: `lines` carry the digest that was computed, `fault` says why there are none."""

    key: ObjectKey
    zone: ObjectKey
    lines: EncodedPage | None
    error: str = ""


@dataclass(frozen=True, slots=True)
class Manifest:
    """One manifest: without `head` it cannot be read, and `fault` says why. `inline` is None when the records stand in pages."""

    key: ObjectKey
    uid: str
    resource_version: str
    generation: int
    created: str
    servers: tuple[ServerStatus, ...]
    domain: Fqdn | None = None
    header: SnapshotHeader | None = None
    digest: str = ""
    inline: EncodedPage | None = None
    pages: tuple[PageRef, ...] = ()
    error: str = ""

    @property
    def creation_key(self) -> tuple[str, ObjectKey]:
        """Orders manifests by age, and by name where they were made in the same second."""
        return self.created, self.key


def decode(obj: Mapping[str, Any]) -> Manifest | PageObject:
    """Read an API object; raises ValueError only for one that has no identity."""
    meta = ObjectMeta.parse(obj)
    spec = obj.get("spec") or {}
    if isinstance(page := spec.get("page"), Mapping):
        return _decode_page(meta, page)
    return _decode_manifest(meta, spec, obj.get("status") or {})


def _decode_page(meta: ObjectMeta, page: Mapping[str, Any]) -> PageObject:
    zone = ObjectKey(meta.namespace, str(page.get("zone") or ""))
    try:
        return PageObject(meta.key, zone, encode_page(_record_sets(page), lambda digest: digest == page.get("digest")))
    except ValueError as error:
        return PageObject(meta.key, zone, None, _format_error(error))


def _decode_manifest(meta: ObjectMeta, spec: Mapping[str, Any], status: Mapping[str, Any]) -> Manifest:
    servers = tuple(_valid_status_entries(status))
    identity = (meta.key, meta.uid, meta.resource_version, meta.generation, meta.creation_timestamp, servers)
    try:
        parsed = HostedZoneSpec.model_validate({**spec, "recordSets": ()})
        header = _decode_header(parsed)
        record_sets = _record_sets(spec)
        inline = None
        if record_sets:
            page_digests = [ref.digest for ref in parsed.pages]
            inline = encode_page(
                record_sets, lambda digest: header.digest_with([*page_digests, digest]) == parsed.digest
            )
    except ValueError as error:
        domain = spec.get("domainName")
        return Manifest(*identity, domain=Fqdn(domain) if isinstance(domain, str) else None, error=_format_error(error))
    return Manifest(*identity, header.domain, header, parsed.digest or "", inline, parsed.pages)


def _valid_status_entries(status: Mapping[str, Any]) -> Iterator[ServerStatus]:
    """Yield the status entries that are ones: what others may have written there must not keep a snapshot from being seen."""
    for entry in status.get("servers") or ():
        with suppress(ValueError):
            yield ServerStatus.model_validate(entry)


def _decode_header(spec: HostedZoneSpec) -> SnapshotHeader:
    if spec.domain_name is None or spec.soa is None or spec.serial is None or spec.digest is None:
        raise ValueError("a manifest needs spec.domainName, spec.soa, spec.serial and spec.digest")
    if error := validate_domain_name(spec.domain_name):
        raise ValueError(f"spec.domainName {spec.domain_name!r} {error}")
    return SnapshotHeader(Fqdn(spec.domain_name), spec.serial, spec.soa, spec.name_servers, spec.transfer or Transfer())


def _record_sets(parent: Mapping[str, Any]) -> Sequence[Mapping[str, Any]]:
    value = parent.get("recordSets") or ()
    if not isinstance(value, Sequence):
        raise ValueError(f"recordSets holds a {type(value).__name__}, allowed is a list")
    return value


def _format_error(error: ValueError) -> str:
    return " ".join(str(error).split())[:1024]


@dataclass(frozen=True, slots=True)
class IncompleteSnapshot:
    """Pages that the manifest counts in and that have not arrived: the previous snapshot is served until they do."""

    names: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class RejectedSnapshot:
    """Why a snapshot cannot be served; `message` is what the server reports."""

    message: str


def assemble(
    manifest: Manifest, get_page: Callable[[ObjectKey], PageObject | None]
) -> SnapshotContent | IncompleteSnapshot | RejectedSnapshot:
    """Return the content that a manifest names; `page_at` finds pages by object name in the manifest's namespace."""
    if manifest.header is None:
        return RejectedSnapshot(manifest.error)
    pages: dict[str, PageLines] = {}
    missing = []
    for ref in manifest.pages:
        page = get_page(ObjectKey(manifest.key.namespace, ref.name))
        if page is None:
            missing.append(ref.name)
        elif page.lines is None:
            return RejectedSnapshot(f"page {ref.name} cannot be read: {page.error}")
        elif page.lines.digest != ref.digest:
            return RejectedSnapshot(
                f"page {ref.name} has the digest {page.lines.digest}, the manifest names {ref.digest}"
            )
        else:
            pages[ref.digest] = page.lines.lines
    if missing:
        return IncompleteSnapshot(tuple(missing))
    if manifest.inline is not None:
        pages[manifest.inline.digest] = manifest.inline.lines
    actual = manifest.header.digest_with(pages)
    if actual != manifest.digest:
        return RejectedSnapshot(f"the snapshot has the digest {actual}, the manifest names {manifest.digest}")
    return SnapshotContent(manifest.header, manifest.digest, pages)
