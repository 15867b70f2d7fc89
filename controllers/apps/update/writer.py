"""Atomic changes to several RecordSets.

The first write stores an undo log on its RecordSet, and the last write removes it. In between, the core controller
publishes none of the changes. A log that is found later belongs to a failed update and is rolled back.
"""

import asyncio
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import batched, count
from typing import Any, Final, NamedTuple

from dns.rcode import Rcode
from pydantic import ConfigDict, TypeAdapter

from controllers.api.condition import ConditionStatus
from controllers.api.group import API_VERSION, CORE_FINALIZER, RECORD_SETS
from controllers.api.managed_by import find_adoption_obstacle
from controllers.api.meta import ProviderRef
from controllers.api.proxy import declare_proxy, has_service_label, leaves_proxy_open
from controllers.api.record_set import RecordSet, parse_record_set
from controllers.api.update_key import (
    ADOPTED_ANNOTATION,
    DYNAMIC_LABEL,
    KEY_ANNOTATION,
    UNDO_ANNOTATION,
    VALUES_ANNOTATION,
    UpdateKey,
)
from controllers.apps.update.message import RejectedError
from controllers.apps.update.notes import NOTE_ANNOTATIONS, Comments, Notes, write_notes
from controllers.apps.update.plan import EMPTY, Changes, Content, RRsetKey, Value, type_name
from controllers.apps.update.view import Scope, UpdateContext, digest, dynamic_scopes, object_name, read_content
from lib.base.timestamp import format_time, utc_now
from lib.kube.errors import NotFound
from lib.kube.objects import ObjectKey, ObjectMeta, dump_json
from lib.zonemodel.records import RecordType, decode_rrset, decode_spelling, present_body_fields
from lib.zonemodel.records.rdata import canonical_rdata

_CONCURRENCY: Final = 24


class _UndoEntry(NamedTuple):
    name: str
    code: int
    ttl: int
    writer: str
    values: list[Value]
    comments: Comments = ()

    def to_content(self) -> Content:
        values = {canonical_rdata(self.code, each.rdata): each for each in self.values}
        return Content(self.ttl, values, self.writer, comments=self.comments)


_UNDO_LOG: Final = TypeAdapter(list[_UndoEntry], config=ConfigDict(ser_json_bytes="base64", val_json_bytes="base64"))


def read_undo_log(claim: RecordSet) -> Changes:
    """Decode the undo log on a RecordSet. Raises ValueError."""
    entries = _UNDO_LOG.validate_json(claim.meta.annotations[UNDO_ANNOTATION])
    return {(each.name, each.code): each.to_content() for each in entries}


class PendingError(RejectedError):
    """The Zone is waiting for a controller, for example just after its ZoneClass was edited or restored."""


class Transaction:
    """The writes that apply `changes` to a scope's RecordSets. `before` is the content that they replace.

    One of `claims` that the gateway does not manage yet is adopted by its first write. It is changed in place, so its
    name keeps resolving. The constructor raises RejectedError if a RecordSet cannot represent the records.
    `keys` are the UpdateKeys that make the changes.
    """

    def __init__(
        self,
        context: UpdateContext,
        scope: Scope,
        provider: ProviderRef,
        claims: Collection[RecordSet],
        changes: Changes,
        keys: Collection[UpdateKey] = (),
    ) -> None:
        self._proxied = {each.meta.name: each.spec.proxied for each in keys}
        self._context, self._client, self._scope, self._provider = context, context.client, scope, provider
        self._live = {(each.spec.name, each.spec.type.code): each for each in claims if not each.deleting}
        stored = {key: read_content(self._live[key]) if key in self._live else EMPTY for key in changes}
        self._changes = {key: content for key, content in changes.items() if content != stored[key]}
        self.before = {key: stored[key] for key in self._changes}
        self._upserts = {key: self._build_manifest(key) for key, content in self._changes.items() if content.values}
        self._deletions = [key for key in self._changes if key not in self._upserts]
        self._adopted = {claim.key: claim for claim in self._live.values() if not dynamic_scopes(claim)}

    @property
    def needs_undo_log(self) -> bool:
        """Whether there are several writes. A single one is atomic."""
        return len(self._changes) > 1

    async def check(self) -> None:
        """Raise RejectedError or KubeError if the core controller or admission would reject a part of the change."""
        for claim in self._adopted.values():
            await self._check_adoption(claim)
        now, claims = format_time(utc_now()), []
        for key in self._changes:
            old = self._live.get(key)
            new = parse_record_set(self._upserts[key]) if key in self._upserts else self._live[key]
            meta = old.meta if old else replace(new.meta, creation_timestamp=now)
            meta = replace(meta, generation=meta.generation + 1, deletion_timestamp=now if new is old else None)
            claims.append(replace(new, meta=meta))
        if claims and (problem := self._context.preview(self._scope.zone, claims)):
            status, message = problem
            raise PendingError(message, Rcode.SERVFAIL) if status is ConditionStatus.UNKNOWN else RejectedError(message)
        if len(claims) > 1:  # Unlike the other writes, a deletion cannot be undone in place.
            await self._write_all(self._deletions, dry_run=True)

    async def _check_adoption(self, claim: RecordSet) -> None:
        # The gateway may list RecordSets but not get them.
        selector = f"metadata.name={claim.meta.name}"
        listing = await self._client.list(RECORD_SETS, namespace=claim.meta.namespace, field_selector=selector)
        for stored in listing.items:
            if obstacle := find_adoption_obstacle(stored):
                raise RejectedError(f"{claim.spec.name} {claim.spec.type} cannot be adopted, because {obstacle}.")

    async def commit(self, undo: Changes, holder: ObjectMeta | None = None) -> None:
        """Write the changes. `holder` is the RecordSet that already has the undo log, if any. Raises KubeError."""
        upserts = list(self._upserts)
        if holder is None and self.needs_undo_log:
            entries = [
                _UndoEntry(*key, old.ttl, old.writer, list(old.values.values()), old.comments)
                for key, old in undo.items()
            ]
            marks = {UNDO_ANNOTATION: _UNDO_LOG.dump_json(entries).decode()}
            if upserts:
                self._upserts[upserts[0]]["metadata"]["annotations"].update(marks)
                holder = await self._write(upserts.pop(0))
            else:
                holder = self._live[self._deletions[0]].meta
                await self._annotate(holder, marks)
        # Without a finalizer, the holder takes the log with it, so it is deleted last.
        last = [key for key in self._deletions if holder and self._live[key].key == holder.key]
        for keys in (upserts, [key for key in self._deletions if key not in last], last):
            await self._write_all(keys)
        if holder is not None:
            await self._annotate(holder, {UNDO_ANNOTATION: None})

    async def _write_all(self, keys: list[RRsetKey], *, dry_run: bool = False) -> None:
        for batch in batched(keys, _CONCURRENCY, strict=False):
            writes = [self._write(key, dry_run=dry_run) for key in batch]
            for result in await asyncio.gather(*writes, return_exceptions=True):  # No write may outlive a failure.
                if isinstance(result, BaseException):
                    raise result

    async def _write(self, key: RRsetKey, *, dry_run: bool = False) -> ObjectMeta:
        old, manifest, writer = self._live.get(key), self._upserts.get(key), self._changes[key].writer
        manager, namespace = f"update-key/{writer}"[:128], self._scope.namespace
        if manifest is None:
            meta = self._live[key].meta
            has_new_author = writer not in ("", self.before[key].writer)
            if not dry_run and (has_new_author or meta.key in self._adopted):
                await self._annotate(meta, {KEY_ANNOTATION: writer}, manager)
            with suppress(NotFound):
                await self._client.delete(
                    RECORD_SETS, namespace=namespace, name=meta.name, uid=meta.uid, dry_run=dry_run
                )
            return meta
        if old is None:
            stored = await self._client.create(RECORD_SETS, manifest, field_manager=manager)
        else:
            # An adopted RecordSet may name its Zone without the namespace, and the field is immutable.
            spec = manifest["spec"] | {"zoneRef": old.spec.zone_ref.dump()}
            outdated = {name: None for name in NOTE_ANNOTATIONS if name in old.meta.annotations}
            patch = {
                "metadata": self._patch_metadata(old.meta, outdated | manifest["metadata"]["annotations"]),
                "spec": dict.fromkeys(("ttl", *present_body_fields(old.spec))) | spec,
            }
            stored = await self._client.patch_merge(
                RECORD_SETS, patch, namespace=namespace, name=old.meta.name, field_manager=manager
            )
        return ObjectMeta.parse(stored)

    async def _annotate(
        self, meta: ObjectMeta, annotations: Mapping[str, str | None], manager: str | None = None
    ) -> None:
        patch = {"metadata": self._patch_metadata(meta, annotations)}
        with suppress(NotFound):
            await self._client.patch_merge(
                RECORD_SETS, patch, namespace=meta.namespace, name=meta.name, field_manager=manager
            )

    def _patch_metadata(self, meta: ObjectMeta, annotations: Mapping[str, str | None]) -> dict[str, Any]:
        if meta.key not in self._adopted:
            return {"uid": meta.uid, "annotations": annotations}
        annotations = {**annotations, ADOPTED_ANNOTATION: meta.name}
        return {"uid": meta.uid, "labels": {DYNAMIC_LABEL: "true"}, "annotations": annotations}

    def _choose_ttl_and_proxy(self, key: RRsetKey, provider: ProviderRef) -> dict[str, Any]:
        """Return the `ttl` of a RecordSet's spec, or the `options` that replace that field at Cloudflare.

        A user can turn on the proxy for a name that a router updates. An update cannot express that setting or the
        automatic TTL, so both stay, unless the UpdateKey sets `spec.proxied`.
        """
        (name, code), content, old = key, self._changes[key], self._live.get(key)
        options = (old.spec.options if old is not None else None) or {}
        fields: dict[str, Any] = {} if options.get("ttl") == "Auto" else {"ttl": content.ttl}
        if options:
            fields["options"] = options
        proxied = self._proxied.get(content.writer)
        can_proxy = leaves_proxy_open(provider.name, RecordType(type_name(code)), None) and not has_service_label(name)
        return declare_proxy(fields, proxied=proxied) if proxied is not None and can_proxy else fields

    def _build_manifest(self, key: RRsetKey) -> dict[str, Any]:
        (name, code), content, (namespace, zone) = key, self._changes[key], self._scope
        kind = type_name(code)
        try:
            body = decode_rrset(RecordType(kind), content.rdatas)
            body |= decode_spelling(RecordType(kind), body, content.rdatas)
        except ValueError as error:
            raise RejectedError(f"A RecordSet cannot represent {name} {kind}: {error}") from error
        names = (object_name(zone, name, kind) + (f"-{number}" if number else "") for number in count())
        unused = (each for each in names if self._context.record_sets.get(ObjectKey(namespace, each)) is None)
        origins = {digest(rdata): (value.key, value.expires_at) for rdata, value in content.values.items()}
        texts = {digest(value.rdata): value.text for value in content.values.values() if value.text}
        notes = write_notes(Notes(texts, content.comments))
        metadata = {
            "namespace": namespace,
            "name": self._live[key].meta.name if key in self._live else next(unused),
            "labels": {DYNAMIC_LABEL: "true"},
            "finalizers": [CORE_FINALIZER],  # Otherwise, composition would have to wait for a write that adds it.
            "annotations": {KEY_ANNOTATION: content.writer, VALUES_ANNOTATION: dump_json(origins).decode(), **notes},
        }
        # The field is immutable, and the zone may have moved since the RecordSet was created.
        provider = self._live[key].spec.provider if key in self._live else self._provider
        spec = {
            "zoneRef": zone._asdict(),
            "provider": provider.dump(),
            "name": name,
            "type": kind,
            **self._choose_ttl_and_proxy(key, provider),
        }
        return {"apiVersion": API_VERSION, "kind": RECORD_SETS.kind, "metadata": metadata, "spec": spec | body}
