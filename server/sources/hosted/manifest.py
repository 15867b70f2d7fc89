"""Decoding of HostedZone objects (manifests and pages) and their assembly into verified snapshots."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

from lib.kube.objects import ObjectKey, ObjectMeta, ResourceRef
from lib.zonemodel.hosted_zone import (
    AWAITS_CUT_ANNOTATION,
    GROUP,
    KIND,
    PLURAL,
    VERSION,
    HostedZoneSpec,
    PageRef,
    ServerStatus,
    Transfer,
)
from lib.zonemodel.name import Fqdn, validate_domain_name
from server.sources.hosted.content import EncodedPage, PageLines, SnapshotContent, SnapshotHeader, encode_page

HOSTED_ZONES: Final = ResourceRef(GROUP, VERSION, PLURAL, KIND)


@dataclass(frozen=True, slots=True)
class PageObject:
    """A HostedZone that contains one page of record sets. If it is invalid, `lines` is None and `error` is set."""

    key: ObjectKey
    zone: ObjectKey
    lines: EncodedPage | None
    error: str = ""


@dataclass(frozen=True, slots=True)
class Manifest:
    """A HostedZone that describes a snapshot. If it is invalid, `header` is None and `error` is set.

    `inline` contains any record sets stored in the manifest itself rather than in pages.
    """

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
    awaits_cut: bool = False

    @property
    def creation_key(self) -> tuple[str, ObjectKey]:
        """A sort key that orders manifests by creation time, then by name."""
        return self.created, self.key


def decode(obj: Mapping[str, Any]) -> Manifest | PageObject:
    """Decode a HostedZone. An invalid spec sets `error`; only invalid metadata raises ValueError."""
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
        header = decode_header(parsed)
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
    awaits_cut = AWAITS_CUT_ANNOTATION in meta.annotations
    return Manifest(*identity, header.domain, header, parsed.digest or "", inline, parsed.pages, awaits_cut=awaits_cut)


def _valid_status_entries(status: Mapping[str, Any]) -> Iterator[ServerStatus]:
    """Yield the valid status entries. A malformed entry from another writer must not block the snapshot."""
    for entry in status.get("servers") or ():
        with suppress(ValueError):
            yield ServerStatus.model_validate(entry)


def decode_header(spec: HostedZoneSpec) -> SnapshotHeader:
    if spec.domain_name is None or spec.soa is None or spec.serial is None or spec.digest is None:
        raise ValueError("a HostedZone manifest requires spec.domainName, spec.soa, spec.serial and spec.digest")
    if error := validate_domain_name(spec.domain_name):
        raise ValueError(f"spec.domainName {spec.domain_name!r} {error}")
    return SnapshotHeader(
        Fqdn(spec.domain_name),
        spec.serial,
        spec.soa,
        spec.name_servers,
        spec.transfer or Transfer(),
        spec.soa_signatures,
        spec.secondary,
    )


def _record_sets(parent: Mapping[str, Any]) -> Sequence[Mapping[str, Any]]:
    value = parent.get("recordSets") or ()
    if not isinstance(value, Sequence):
        raise ValueError(f"recordSets must be a list, got {type(value).__name__}")
    return value


def _format_error(error: ValueError) -> str:
    return " ".join(str(error).split())[:1024]


@dataclass(frozen=True, slots=True)
class IncompleteSnapshot:
    """The names of referenced pages that have not arrived yet. The previous snapshot is served meanwhile."""

    names: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class RejectedSnapshot:
    """An invalid snapshot, with the message to report in status."""

    message: str


def assemble(
    manifest: Manifest, get_page: Callable[[ObjectKey], PageObject | None]
) -> SnapshotContent | IncompleteSnapshot | RejectedSnapshot:
    """Combine a manifest with its pages and verify all digests."""
    if manifest.header is None:
        return RejectedSnapshot(manifest.error)
    pages: dict[str, PageLines] = {}
    missing = []
    for ref in manifest.pages:
        page = get_page(ObjectKey(manifest.key.namespace, ref.name))
        if page is None:
            missing.append(ref.name)
        elif page.lines is None:
            return RejectedSnapshot(f"page {ref.name} is invalid: {page.error}")
        elif page.lines.digest != ref.digest:
            return RejectedSnapshot(
                f"page {ref.name} has digest {page.lines.digest}, but the manifest expects {ref.digest}"
            )
        else:
            pages[ref.digest] = page.lines.lines
    if missing:
        return IncompleteSnapshot(tuple(missing))
    if manifest.inline is not None:
        pages[manifest.inline.digest] = manifest.inline.lines
    actual = manifest.header.digest_with(pages)
    if actual != manifest.digest:
        return RejectedSnapshot(f"the snapshot has digest {actual}, but the manifest expects {manifest.digest}")
    return SnapshotContent(manifest.header, manifest.digest, pages)


def assemble_all(objects: Iterable[Mapping[str, Any]]) -> dict[ObjectKey, SnapshotContent | None]:
    """Return the snapshot of each manifest among HostedZone objects, oldest first. An unusable one is None."""
    decoded = [decode(each) for each in objects]
    pages = {each.key: each for each in decoded if isinstance(each, PageObject)}
    manifests = sorted((each for each in decoded if isinstance(each, Manifest)), key=lambda each: each.creation_key)
    results = {each.key: None if each.awaits_cut else assemble(each, pages.get) for each in manifests}
    return {key: result if isinstance(result, SnapshotContent) else None for key, result in results.items()}
