"""The writes that return RecordSets to an earlier state. Nothing here does I/O."""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import replace
from functools import cached_property

from controllers.api.group import API_VERSION, DESCRIPTION, RECORD_SETS
from controllers.api.proxy import declare_proxy, leaves_proxy_open
from controllers.api.traits import traits_of
from controllers.api.update_key import ADOPTED_ANNOTATION, DYNAMIC_LABEL, KEY_ANNOTATION, VALUES_ANNOTATION
from controllers.api.zone_history import (
    CONTENT_FIELDS,
    Content,
)
from dns_api.operations.change.records import Change
from dns_api.operations.history.reading import History
from dns_api.operations.history.targets import Target
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.glue import Glue
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import Record
from dns_api.operations.records.editor import ZoneEditor, with_suitable_provider
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import APEX, owner_fqdn


class Planner:
    """A builder of a rollback's changes. Creations come last, because they depend on which RecordSets remain."""

    def __init__(
        self, zone: StoredZone, records: Mapping[ObjectKey, Record], history: History, revision: int, glue: Glue
    ) -> None:
        self.skipped: list[CommandError] = []
        self._zone, self._records, self._revision = zone, records, revision
        # A restored RecordSet replaces a derived record, such as an included copy, so the preview must show that too.
        derived = [each for each in records.values() if each.is_overridable and each.zone_key == zone.key]
        self._without_record_sets = ZoneEditor(zone, derived, zone.key.namespace, glue=glue)
        self._sources = history.sources_at(revision) | history.sources_at(history.latest)
        self._to_disable = history.disabled_at(revision)
        self._holders: defaultdict[str, dict[str, ObjectKey]] = defaultdict(dict)
        for key, item in history.items.items():
            gives_way = key in records and records[key].is_overridable  # A restored RecordSet overrides it.
            if not item.deletion_requested and not item.is_held_deletion and not gives_way:
                self._holders[item.name][item.type] = key
        self._changes: list[Change] = []
        self._targets: dict[ObjectKey, Target] = {}
        self._missing: dict[ObjectKey, Content] = {}
        self._unwanted: dict[ObjectKey, Record] = {}

    def restore(self, key: ObjectKey, target: Target) -> None:
        record = self._find(key)
        published = record if record and not record.disabled else None
        content = target.content
        self._targets[key] = target
        if source := self._source_of(key):
            if not target.keeps_content:
                self.skip(content_in(published) if published else None, content, f"managed by {source}")
        elif target.keeps_content:
            if record and (noted := _with_notes(record, target.notes)).manifest != record.manifest:
                self._add(record, noted)
        elif published and content and _can_hold(published, content) and not target.disabled:
            self._update(published, content, target)
        else:
            if published:
                self._unwanted[key] = published
            elif record and target.is_absent and key not in self._to_disable:
                self._add(record, None)
            if content:
                self._missing[key] = content

    def skip(self, current: Content | None, target: Content | None, reason: str) -> None:
        if current != target and (content := target or current):
            name = owner_fqdn(content["name"], self._zone.domain)
            self.skipped.append(CommandError(f"{name} {content['type']}: {reason}"))

    def finish(self) -> list[Change]:
        for key, content in self._missing.items():
            if not self._targets[key].disabled:
                self._bring_back(key, content)
        for key, content in self._missing.items():
            if self._targets[key].disabled:
                self._bring_back_disabled(key, content)
        for key, record in self._unwanted.items():
            disabled = _with_notes(record, self._targets[key].notes).with_disabled(True)
            self._add(record, disabled if key in self._to_disable else None)
        return self._changes

    def _find(self, key: ObjectKey) -> Record | None:
        """Return a RecordSet, unless it is terminating or its name now belongs to one of another zone."""
        record = self._records.get(key)
        return record if record and record.zone_key == self._zone.key and not record.meta.deleting else None

    def _source_of(self, key: ObjectKey) -> str | None:
        record = self._find(key)
        if record and record.owner and record.owner.is_source:
            return record.owner.name
        if self._targets[key].is_forced:
            return None
        if record and record.owner and DYNAMIC_LABEL in record.meta.labels:
            return self._sources.get(key, record.owner.name)  # The history may have no change by the update key.
        return self._sources.get(key)

    def _bring_back(self, key: ObjectKey, target: Content) -> None:
        """Publish `target` by enabling its RecordSet, by reusing the one that replaced it, or with a new one."""
        record = self._find(key)
        disabled = record if record and _can_hold(record, target) else None
        # A disabled RecordSet still holds its name if the change guard has blocked its disabling.
        holder = self._find_lasting_holder(target, ignored=key if disabled else None)
        successor = self._holders[target["name"]].get(target["type"])
        is_kept = successor is not None and (successor in self._to_disable or successor in self._missing)
        if self._targets[key].is_waiting and not disabled:
            self._create(key, target)
        elif holder == key:
            self.skip(None, target, "it is still being deleted; try again when it is gone")
        elif holder:
            kind = next(kind for kind, each in self._holders[target["name"]].items() if each == holder)
            where = "" if holder.namespace == key.namespace else f" of namespace {holder.namespace}"
            self.skip(None, target, f"the name now has another {kind} record{where}; delete that first")
        elif disabled:
            self._update(disabled, target, self._targets[key])
        elif successor and successor.namespace == key.namespace and not is_kept:
            self._update(self._unwanted.pop(successor), target, self._targets[key])
        else:
            self._create(key, target)

    def _bring_back_disabled(self, key: ObjectKey, content: Content) -> None:
        record = self._find(key)
        if record and _can_hold(record, content):
            self._unwanted.pop(key, None)
            self._update(record, content, self._targets[key])
        elif self._targets[key].is_released:  # A disabled RecordSet adopts nothing, and so would delete nothing.
            self.skip(None, content, "the provider still serves its released records; import and then disable them")
        else:
            self._create(key, content)

    def _find_lasting_holder(self, target: Content, ignored: ObjectKey | None) -> ObjectKey | None:
        """Return a RecordSet that excludes `target`, and that the rollback does not remove."""
        for kind, key in self._holders[target["name"]].items():
            # A provider that allows a CNAME at the apex flattens it.
            is_cname_conflict = "CNAME" in (kind, target["type"]) and target["name"] != APEX
            if (kind == target["type"] or is_cname_conflict) and key != ignored and key not in self._unwanted:
                return key
        return None

    def _update(self, record: Record, content: Content, target: Target) -> None:
        # Cloudflare keeps a comment when the option disappears, so only an empty comment undoes the first one.
        if "comment" in record.options and traits_of(self._zone.spec.provider.name).max_comment_chars:
            content = content | {"options": {"comment": "", **content.get("options", {})}}
        # Removing the option would keep the setting that an edit has declared, because the provider keeps what it finds.
        declared = record.options.get("proxied")
        would_differ = declared is not None and (declared != target.proxied or record.disabled)
        if would_differ and target.proxied is not None and self._leaves_proxy_open(content):
            content = declare_proxy(content, proxied=target.proxied)
        kept = {name: value for name, value in record.manifest["spec"].items() if name not in CONTENT_FIELDS}
        restored = replace(record, manifest=record.manifest | {"spec": kept | content})
        restored = _with_notes(restored, target.notes).with_disabled(target.disabled)
        if restored.manifest != record.manifest:
            self._add(record, restored)

    def _create(self, key: ObjectKey, target: Content) -> None:
        zone, state = self._zone, self._targets[key]
        # The provider would decide as for a new name. It could publish an origin, or put a mail host behind the proxy.
        could_inherit = state.proxied is False and not self._proxied_names.isdisjoint((target["name"], "*"))
        if self._leaves_proxy_open(target) and (state.proxied or could_inherit):
            target = declare_proxy(target, proxied=bool(state.proxied))
        while key in self._records:
            key = key._replace(name=f"{key.name}-{self._revision}")
        ref = {"name": zone.key.name} if key.namespace == zone.key.namespace else zone.key._asdict()
        spec = {"zoneRef": ref, "provider": zone.spec.provider.dump(), **target}
        if state.is_released:
            spec["adoption"] = {"enabled": True, "match": "Any" if state.was_edited else "Exact"}
        labels = dict(state.labels) | ({DYNAMIC_LABEL: "true"} if state.key_name else {})
        metadata = key._asdict() | ({"labels": labels} if labels else {})
        manifest = {"apiVersion": API_VERSION, "kind": RECORD_SETS.kind, "metadata": metadata, "spec": spec}
        record = _with_notes(Record(manifest, zone.domain), state.notes).with_disabled(state.disabled)
        if DYNAMIC_LABEL in labels:
            # The gateway knows its RecordSets by their names, except those that a key has taken over.
            marks = {KEY_ANNOTATION: state.key_name, VALUES_ANNOTATION: state.origins, ADOPTED_ANNOTATION: key.name}
            record = _with_notes(record, marks)
        if DESCRIPTION not in state.notes:
            record = record.with_comment(record.comment or self._replaced_comment(key, target))
        self._add(None, record)

    def _leaves_proxy_open(self, content: Content) -> bool:
        return leaves_proxy_open(self._zone.spec.provider.name, content["type"], content.get("options"))

    @cached_property
    def _proxied_names(self) -> set[str]:
        """The names that are proxied now, with `*` for any wildcard."""
        proxied = (each for each in self._records.values() if each.zone_key == self._zone.key and each.is_proxied)
        return {"*" if each.name.startswith("*") else each.name for each in proxied}

    def _replaced_comment(self, key: ObjectKey, target: Content) -> str:
        """Return the comment of the CNAME that restored addresses replace, or the reverse.

        The revisions of version 0.2.0 have no comments. But a change of type passes the comment on, so its rollback can pass it back.
        """
        for kind, holder in self._holders[target["name"]].items():
            is_swap = {kind, target["type"]} in ({"CNAME", "A"}, {"CNAME", "AAAA"})
            if is_swap and holder in self._unwanted and holder.namespace == key.namespace:
                return self._unwanted[holder].comment
        return ""

    def _add(self, old: Record | None, new: Record | None) -> None:
        new = new and with_suitable_provider(self._zone, old, new, self._records)
        record = Change(old, new).record
        self._changes.append(Change(old, new, self._without_record_sets.find_served(record.name, record.type)))


def _with_notes(record: Record, notes: Mapping[str, str]) -> Record:
    for name, text in notes.items():
        if record.meta.annotations.get(name, "") != text:
            record = record.with_annotation(name, text)
    return record


def content_in(record: Record) -> Content:
    return {name: value for name, value in record.manifest["spec"].items() if name in CONTENT_FIELDS}


def _can_hold(record: Record, content: Content) -> bool:
    """Return whether a RecordSet can be given this content. Its name and type are immutable."""
    return (record.name, record.type) == (content["name"], content["type"])
