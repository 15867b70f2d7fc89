"""Build changes to the RecordSets of a zone, write them, and wait until they are served.

Suppose that `www` has an A record, and a user sets `www` to a CNAME. `ZoneEditor.set` returns two changes: create the
CNAME, and delete the A record. `apply_changes` creates the CNAME first. It deletes the A record only after the core
controller has seen the CNAME, so that the provider can swap the two records without a gap.
"""

from __future__ import annotations

import shlex
from collections.abc import Container, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from itertools import count
from typing import Any, Final

from controllers.api.condition import Reason
from controllers.api.derived import competes_with
from controllers.api.group import (
    CHANGED_BY_ANNOTATION,
    DELETED_BY_ANNOTATION,
    FALLBACK_ANNOTATION,
    RECORD_SETS,
    with_core_finalizer,
)
from controllers.api.include import COPY_PREFIX, overrides
from controllers.api.proxy import PROXIABLE_TYPES
from controllers.api.reverse import PtrChoice
from controllers.api.routing import ROUTING
from controllers.api.traits import traits_of
from controllers.api.ttl import DEFAULT_TTL_S
from kube.client import Client
from kube.errors import AlreadyExists, Conflict, Forbidden, Invalid, KubeError, NotFound
from kube.objects import Manifest, ObjectKey
from kube.ratelimit import map_concurrently
from operations.change.builder import build_record_set
from operations.change.manifests import FIELD_MANAGER as APPLY_MANAGER
from operations.change.proxy import require_supported, with_ttl_and_proxy
from operations.change.rejection import explain_rejection
from operations.output.errors import CommandError, StalePlanError
from operations.output.progress import ProgressCallback, counted, ignore_progress
from operations.read.apex import is_hosted
from operations.read.conditions import ConditionGoal, DeletionGoal, WaitState, pending_reasons
from operations.read.glue import Glue
from operations.read.objects import StoredZone, at_active_place, parse_conditions, parse_meta
from operations.read.proxy import has_proxy
from operations.read.routing import NO_EDIT, RoutingEdit, edit_routing
from operations.read.store import ObjectStatus, Record, StoredRecordSet, require_writable, summarize_status
from operations.read.values import InputError, Ttl, parse_value
from operations.read.waiting import wait_for
from zonemodel.hostname import hostnames_of
from zonemodel.name import APEX, OwnerName, is_at_or_below, owner_fqdn
from zonemodel.records import BODY_FIELDS, RecordType, decode_rrset
from zonemodel.records.model import name_text
from zonemodel.records.rdata import canonical_rdata
from zonemodel.zonefile.codec import single_line

REPLACEMENT_TIMEOUT_S: Final = 60
ALIAS_GRACE_S: Final = 15
MAX_CONCURRENT_WRITES: Final = 16
ADDRESSES: Final = (RecordType.A, RecordType.AAAA)
_UNCOPIED_ANNOTATIONS: Final = (
    FALLBACK_ANNOTATION,
    CHANGED_BY_ANNOTATION,
    DELETED_BY_ANNOTATION,
    "kubectl.kubernetes.io/last-applied-configuration",
)
_INTERCHANGEABLE: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.CNAME})


@dataclass(frozen=True, slots=True)
class Change:
    """The creation (no `old`), update or deletion (no `new`) of one RecordSet.

    If `new` has a different key than `old`, then `new` is a separate RecordSet that replaces `old`. That is needed to
    change an immutable field.

    `glue` has the records that the zone serves at this name and type while there is no RecordSet for them. These are
    name server addresses from the ZoneClass, or derived records such as the copies from an included Zone.
    """

    old: Record | None
    new: Record | None
    glue: Record | None = None

    @property
    def record(self) -> Record:
        return next(each for each in (self.new, self.old) if each)

    @property
    def served_before(self) -> Record | None:
        return self.old or self.glue

    @property
    def removes_records(self) -> bool:
        """Whether the change deletes or disables a RecordSet."""
        return self.new is None or (self.new.disabled and self.old is not None and not self.old.disabled)

    @property
    def removed_values(self) -> int:
        """The number of values that the record set loses. The target of an alias counts as one value."""
        old, new = self.served_before, self.new
        if old is None:
            return 0
        if old.alias:
            keeps_target = new is not None and new.alias.removesuffix(".") == old.alias.removesuffix(".")
            return 0 if keeps_target else 1
        if new is None:
            return len(old.rdatas)
        kept = {canonical_rdata(new.type.code, each) for each in new.rdatas}
        return sum(canonical_rdata(old.type.code, each) not in kept for each in old.rdatas)

    def with_ptr_choice(self, choice: PtrChoice | None) -> Change:
        """Return this change, with the new record's setting for automatic PTR records replaced by `choice`.

        None keeps the current setting. Raises InputError if the record cannot have automatic PTR records.
        """
        if choice is None or self.new is None:
            return self
        if choice is not PtrChoice.AUTO and (self.new.type not in ADDRESSES or self.new.alias):
            raise InputError("ptr", "only A and AAAA records with addresses get automatic PTR records")
        return replace(self, new=self.new.with_ptr_choice(choice))

    def with_comment(self, text: str | None) -> Change:
        """Return this change with `text` as the new record's local comment. None keeps the comment."""
        return self if text is None or self.new is None else replace(self, new=self.new.with_comment(text))


class ZoneEditor:
    """A builder that turns a user's edits of one zone, such as adding a value, into a list of `Change` values.

    The methods write nothing, and raise CommandError if an edit is not possible. New RecordSets go into `namespace`.
    `force` allows changes to records that a GitOps tool or update key manages.
    """

    def __init__(
        self,
        zone: StoredZone,
        records: Sequence[Record],
        namespace: str,
        *,
        glue: Glue | None = None,
        force: bool = False,
        default_ttl_s: int = DEFAULT_TTL_S,
    ) -> None:
        self.default_ttl_s = default_ttl_s
        self._zone, self._namespace, self._force = zone, namespace, force
        self._domain, self._glue = zone.domain, glue or {}
        self._keys = {each.key for each in records}
        self._by_name: dict[str, list[Record]] = {}
        # Keep included records and automatic PTR records separate. A new RecordSet overrides such a derived record, so
        # the derived record must not be edited or reported as a conflict.
        self._derived: Glue = {(each.name, each.type): each for each in records if each.is_overridable}
        for each in sorted(records, key=lambda each: (each.disabled, each.is_rejected)):
            if each.is_overridable:
                continue
            if each.status is not ObjectStatus.DELETING and (each.key.namespace == namespace or not each.is_rejected):
                self._by_name.setdefault(each.name, []).append(each)

    @property
    def records(self) -> list[Record]:
        """The zone's RecordSets, as far as they matter for an edit.

        Left out are terminating RecordSets, the rejected RecordSets of other namespaces, and derived records that a new
        RecordSet would override.
        """
        return [each for records in self._by_name.values() for each in records]

    def records_at(self, name: str) -> Sequence[Record]:
        """Return those of `records` that have a name."""
        return self._by_name.get(name, ())

    def find_source_record(self, name: str, kind: RecordType) -> Record | None:
        """Return a record with which a source, such as an Ingress, decides the answer for a name and type."""
        published = (each for each in self.records_at(name) if each.is_for_source and not each.is_rejected)
        competing = [each for each in published if competes_with(kind, each.type)]
        return min(competing, key=lambda each: each.type is not kind, default=None)

    def may_hold_beside(self, record: Record) -> bool:
        """Return whether the editor's namespace may have records at the hostname of `record`."""
        return self._namespace in (self._zone.key.namespace, record.key.namespace)

    def is_own(self, record: Record) -> bool:
        """Return whether a record is in the editor's namespace, and no source, tool or controller manages it."""
        return record.key.namespace == self._namespace and record.owner is None

    def derives(self, record: Record) -> bool:
        """Return whether the manager generates a record like this in this zone, or could generate one.

        That is so if a derived record has the same name and type, if the Zone includes another Zone, or if this is a
        PTR record in a Zone with automatic PTR records. An import skips such a record if the export marked it as
        derived.
        """
        served, spec = self.find_served(record.name, record.type), self._zone.manifest["spec"]
        if served is not None and served.derivation is not None:
            return True
        return "include" in spec or ("reverse" in spec and record.type is RecordType.PTR)

    def find_served(self, name: str, kind: RecordType) -> Record | None:
        """Return the records at a name and type, wherever they come from, or None.

        A RecordSet comes first, then name server addresses from the ZoneClass, and then derived records.
        """
        return self.find(name, kind) or self._glue.get((name, kind)) or self._derived.get((name, kind))

    def find(self, name: str, kind: RecordType) -> Record | None:
        """Return the RecordSet that an edit of this name and type should change, or None if a new one is needed.

        A disabled RecordSet of a different namespace is ignored, because a disabled RecordSet does not reserve its
        name.
        """
        candidates = (each for each in self._by_name.get(name, ()) if each.type is kind)
        return next((each for each in candidates if not each.disabled or each.key.namespace == self._namespace), None)

    def find_published(self, name: str, kind: RecordType) -> Record | None:
        """Return the records that the zone publishes at a name and type, or None.

        If the RecordSet there is disabled, return the name server addresses or derived records that are served instead.
        """
        found = self.find_served(name, kind)
        if found and found.disabled:
            return self._glue.get((name, kind)) or self._derived.get((name, kind))
        return found

    def set_disabled(self, name: OwnerName, kinds: Sequence[RecordType], disabled: bool) -> list[Change]:
        """Disable or enable the RecordSets of these types at a name, and keep their values."""
        changes = []
        for kind in kinds:
            self._refuse_setting(name, kind)
            same = [each for each in self._by_name.get(name, ()) if each.type is kind]
            same.sort(key=lambda each: (each.disabled == disabled, each.key.namespace != self._namespace))
            if record := same[0] if same else self.find_served(name, kind):
                changes.append(self.switch(record, disabled))
        if not changes:
            raise InputError(
                "name", f"{self._domain} has no such record at {name}", cli_fix="see `dns-api record list`"
            )
        return changes

    def switch(self, record: Record, disabled: bool) -> Change:
        """Disable or enable one RecordSet."""
        if record.disabled and not disabled:
            for other in (self.find(record.name, record.type), *self.excluded_by(record.name, record.type)):
                if other and not other.disabled and not other.is_rejected:
                    raise InputError("name", f"{record} cannot be enabled while {other} is; disable or delete that")
        return self._change(record, record.with_disabled(disabled))

    def add(
        self,
        name: OwnerName,
        kind: RecordType,
        values: Sequence[str],
        ttl: Ttl | None = None,
        routing: RoutingEdit = NO_EDIT,
        *,
        proxied: bool | None = None,
    ) -> list[Change]:
        """Return the changes that add `values` to the record set at a name and type, and keep its existing values."""
        self._refuse_setting(name, kind, values, "--add")
        old = self.find_served(name, kind)
        kept = old.values if old and not old.is_gap_filler else ()
        changes = self.set(name, kind, [*values, *kept], ttl, routing, proxied=proxied)
        if replaced := next((each.old for each in changes if each.old and (not each.new or each.old.alias)), None):
            raise _cannot_add("type", f"{replaced} exists and excludes this record")
        return changes

    def set(
        self,
        name: OwnerName,
        kind: RecordType,
        values: Sequence[str],
        ttl: Ttl | None = None,
        routing: RoutingEdit = NO_EDIT,
        *,
        proxied: bool | None = None,
    ) -> list[Change]:
        """Return the changes that make `values` the only values at a name and type.

        Setting a CNAME also deletes the A and AAAA records at the name. Setting an address also deletes a CNAME.
        If `ttl` or `proxied` is None, the name keeps that setting, even if its type changes.
        """
        require_writable(self._zone)
        self._refuse_setting(name, kind, values)
        require_supported(self._zone.spec.provider.name, kind, ttl, proxied=proxied)
        old = self.find(name, kind)
        if old and old.is_fallback and (held := self.find_source_record(name, kind)) and held.owner:
            held.owner.require_editable(str(held), self._force)  # An edit of the fallback would change no answer.
        body = self._build_body(name, kind, values, old)
        replaced = [] if old else self.excluded_by(name, kind)
        if not old:
            self._require_replaceable(name, kind, replaced)

        settings = self._kept_settings(name, kind, replaced)
        if edited := edit_routing(kind, old.manifest["spec"] if old else None, body, routing):
            settings["options"][ROUTING] = edited
        if proxied is None and self.keeps_proxy(name, kind):
            proxied = True
        elif proxied is None and old and old.is_proxied and isinstance(ttl, int):
            proxied = True  # The provider keeps the proxy on and would ignore the TTL, so refuse the TTL below.
        elif proxied is False and (kind not in PROXIABLE_TYPES or not has_proxy(self._zone)):
            proxied = None
        settings = with_ttl_and_proxy(f"{owner_fqdn(name, self._domain)} {kind}", settings, ttl, proxied=proxied)
        change = self.put(name, kind, {"ttl": settings.get("ttl"), **body, "options": settings.get("options")})
        # When a CNAME replaces addresses or the reverse, keep the comment. A comment usually describes the name, and
        # not the record type.
        if replaced and not old:
            change = change.with_comment(replaced[0].comment)
        return [change, *map(self.remove, replaced)]

    def _kept_settings(self, name: OwnerName, kind: RecordType, replaced: Sequence[Record]) -> dict[str, Any]:
        """Return the `ttl` and `options` that new values take over from the previous records, without routing."""
        previous = self.find(name, kind)
        if previous is None:
            # After a move, a replaced record can have the options of a provider that the new record does not name.
            provider = self._zone.spec.provider.name
            previous = next((each for each in replaced if each.provider_name == provider), None)
        options = options_without_alias(previous)
        options.pop(ROUTING, None)
        if previous and not previous.alias:
            return {"ttl": previous.ttl, "options": options}  # The TTL is None if the provider chooses it.
        ttl_s = _inherited_ttl([self.find_served(name, kind), *replaced]) or self.default_ttl_s
        return {"ttl": ttl_s, "options": options}

    def keeps_proxy(self, name: OwnerName, kind: RecordType) -> bool:
        """Return whether new values at a name and type get `options.proxied: true` if the user does not choose.

        An existing record set keeps its option. A new A, AAAA or CNAME record set gets the option if the name is proxied
        now, so that a replacement of a proxied CNAME with an A record is declared as proxied too.
        """
        if kind not in PROXIABLE_TYPES or not has_proxy(self._zone):
            return False
        if old := self.find(name, kind):
            return old.options.get("proxied") is True
        published = (self.find_published(name, each) for each in PROXIABLE_TYPES)
        return any(each.is_proxied for each in published if each)

    def _require_replaceable(self, name: OwnerName, kind: RecordType, others: Sequence[Record]) -> None:
        """Raise InputError unless a new record of type `kind` may replace the conflicting records `others`.

        A CNAME and A or AAAA records may replace each other, because both give the name its addresses. Other records,
        such as MX, are never deleted implicitly. Nor can the name of one of the zone's name servers become a CNAME.
        """
        if kind is RecordType.CNAME and (glue := self._glue_at(name)):
            raise InputError("type", f"{glue[0].fqdn} is a name server of the zone, so it cannot be a CNAME")
        for other in others:
            if not _are_interchangeable(kind, other.type):
                raise InputError("type", f"a CNAME cannot share its name with other records; delete {other} first")

    def set_alias(
        self,
        name: OwnerName,
        target: str,
        ttl: Ttl | None = None,
        kinds: Sequence[RecordType] = ADDRESSES,
        *,
        proxied: bool | None = None,
    ) -> list[Change]:
        """Return the changes that make a name answer with the addresses of `target`.

        The alias replaces any A, AAAA or CNAME records at the name.
        """
        target = name_text(parse_value(RecordType.CNAME, target, self._domain))
        if target == owner_fqdn(name, self._domain):
            raise InputError("values", f"{target} cannot be an alias of itself")
        predecessors = [each for kind in (*kinds, RecordType.CNAME) if (each := self.find(name, kind))]
        ttl_s = ttl if isinstance(ttl, int) else _inherited_ttl(predecessors)
        wanted = {}
        for kind in kinds:
            require_supported(self._zone.spec.provider.name, kind, ttl, proxied=proxied)
            fields = self._build_alias(name, kind, target, ttl_s or self.default_ttl_s)
            if ttl and fields["ttl"] is None:
                raise InputError("ttl", "the provider gives an alias the TTL of its target; omit the TTL")
            wanted[RecordType(fields.pop("type"))] = fields

        # Some providers express an alias as a CNAME, which they flatten into addresses. One CNAME is then enough.
        if RecordType.CNAME in wanted:
            return self.set(name, RecordType.CNAME, [f"{target}."], ttl, proxied=proxied)
        cnames = [each for each in predecessors if each.type is RecordType.CNAME and not each.disabled]
        return [*(self._put_alias(name, kind, fields) for kind, fields in wanted.items()), *map(self.remove, cnames)]

    def _put_alias(self, name: OwnerName, kind: RecordType, fields: Manifest) -> Change:
        """Return the change that turns the record set at a name and type into an alias with the spec `fields`.

        The existing record's options are kept. But if that record had values of its own, its weights and health checks
        are dropped with the values.
        """
        old = self.find(name, kind)
        options = options_without_alias(old) | fields["options"]
        if old and not old.alias:
            options.pop(ROUTING, None)
        return self.put(name, kind, fields | {"options": options})

    def _build_alias(self, name: OwnerName, kind: RecordType, target: str, ttl: int) -> dict[str, Any]:
        """Return the spec fields with which the zone's provider expresses an alias to `target`.

        If the name already has an alias to the same target, the settings of that alias are kept.
        """
        from controllers.providers.shared.record_style import AliasRequest, UnsupportedAliasError
        from operations.read.providers import record_style  # The registry is slow to import.

        old = self.find(name, kind)
        settings = {}
        if old and old.alias.removesuffix(".") == target:
            settings = old.options["alias"]
        style = record_style(self._zone.spec.provider.name)
        try:
            return style.build_alias(AliasRequest(kind, target, ttl, at_active_place(self._zone.manifest), settings))
        except UnsupportedAliasError as error:
            raise InputError("values", str(error)) from error

    def add_alias(
        self, name: OwnerName, target: str, ttl: Ttl | None = None, *, proxied: bool | None = None
    ) -> list[Change]:
        """Return the changes that create an alias. Raises InputError if the alias would replace existing records."""
        changes = self.set_alias(name, target, ttl, proxied=proxied)
        for each in changes:
            old = each.served_before
            if old and (each.new is None or (old.alias, old.rdatas) != (each.new.alias, each.new.rdatas)):
                raise _cannot_add("type", f"{old} exists and excludes this alias")
        return changes

    def find_aliases(self, name: OwnerName) -> list[Record]:
        return [each for each in self._by_name.get(name, ()) if each.alias]

    def delete_alias(self, name: OwnerName, targets: Sequence[str] = ()) -> list[Change]:
        """Return the changes that delete the aliases at a name.

        With `targets`, delete only aliases to these targets.
        """
        wanted = {name_text(parse_value(RecordType.CNAME, each, self._domain)) for each in targets}
        aliases = [each for each in self.find_aliases(name) if not wanted or each.alias.removesuffix(".") in wanted]
        if not aliases:
            raise InputError("name", f"{self._domain} has no such alias at {name}", cli_fix="see `dns-api record list`")
        return list(map(self.remove, aliases))

    def _refuse_setting(self, name: OwnerName, kind: RecordType, values: Sequence[str] = (), mode: str = "") -> None:
        """Refuse an edit of the apex NS records, and recommend the `zone set` command that has the same effect.

        `mode` is `--add` or `--remove`. Without it, that command replaces all name servers.
        """
        if (name, kind) != (APEX, RecordType.NS):
            return
        require_writable(self._zone)
        if not is_hosted(self._zone):
            raise InputError("name", "the zone's own NS records belong to its provider", "change them there")
        options = [mode] if mode else []
        for value in values:
            host = name_text(parse_value(kind, value, self._domain))
            has_glue = any(each.fqdn == host for each in self._glue.values())
            needs_address = mode != "--remove" and is_at_or_below(host, self._domain) and not has_glue
            options += ["--name-server", f"{host}=ADDRESS" if needs_address else host]
        fix = f"change them with `dns-api zone set {self._zone.key} {shlex.join(options)}`"
        if not values:
            fix = "see `dns-api zone set --help`"
        raise InputError("name", "the zone's own NS records are a setting", "change its name servers", cli_fix=fix)

    def excluded_by(self, name: OwnerName, kind: RecordType) -> list[Record]:
        """Return the records of other types that cannot exist together with a record of this name and type."""
        others = [each for each in (*self._by_name.get(name, ()), *self._glue_at(name)) if each.type is not kind]
        excluded = [each for each in others if RecordType.CNAME in (kind, each.type) and not each.disabled]
        # A provider either rejects a CNAME at the apex, or flattens the CNAME into addresses. A flattened CNAME
        # conflicts only with A and AAAA records, and not with MX or TXT.
        if name == APEX:
            return [each for each in excluded if _are_interchangeable(kind, each.type)]
        return excluded

    def _glue_at(self, name: str) -> list[Record]:
        return [each for each in self._glue.values() if each.name == name]

    def _build_body(
        self, name: OwnerName, kind: RecordType, values: Sequence[str], old: Record | None
    ) -> Mapping[str, Any]:
        """Parse and validate `values`, and return the fields of a RecordSet's spec that store them."""
        rdatas = self._parse(kind, values, old)
        if not rdatas or "" in values:
            raise InputError("values", f"the {kind} record needs a value")
        if kind in ("CNAME", "DNAME") and len(rdatas) > 1:
            raise _cannot_add("values", f"a name can have only one {kind}")
        if kind is RecordType.CNAME and name_text(*rdatas) == (fqdn := owner_fqdn(name, self._domain)):
            raise InputError("values", f"{fqdn} cannot be a CNAME to itself; give the name that it should lead to")
        if old and set(old.rdatas) == set(rdatas.values()):
            # The values have not changed. Keep them in the order and spelling of the stored RecordSet.
            return {field: old.manifest["spec"].get(field) for field in BODY_FIELDS}
        try:
            return decode_rrset(kind, rdatas.values())
        except ValueError as error:
            raise InputError("values", f"invalid {kind} value: {error}") from error

    def delete(self, name: OwnerName, kind: RecordType, values: Sequence[str] = ()) -> list[Change]:
        """Return the changes that delete `values` from a record set. Without `values`, delete the whole record set."""
        self._refuse_setting(name, kind, values, "--remove")
        if (old := self.find_served(name, kind)) is None:
            scope = " that you can read" if not self._zone.is_readable else ""
            raise InputError(
                "name", f"{self._domain} has no {kind} record at {name}{scope}", cli_fix="see `dns-api record list`"
            )
        present = {canonical_rdata(kind.code, wire): text for wire, text in zip(old.rdatas, old.values, strict=True)}
        removed = self._parse(kind, values, old)
        if not removed.keys() <= present.keys():
            raise InputError("values", f"{old} has no such value; its values are {', '.join(old.values)}")
        kept = [text for wire, text in present.items() if values and wire not in removed]
        return self.set(name, kind, kept) if kept else [self.remove(old)]

    def put(self, name: OwnerName, kind: RecordType, fields: Mapping[str, Any]) -> Change:
        """Return the change that creates or updates the RecordSet at a name and type, with the given spec `fields`.

        The old TTL and values are always dropped, and a field whose value is None is removed. Unlike `set`, this does
        not look for conflicting records of other types.
        """
        if old := self.find(name, kind):
            return self.update(old, fields)
        return Change(None, self.build(name, kind, fields), self.find_served(name, kind))

    def update(self, old: Record, fields: Mapping[str, Any]) -> Change:
        """Return the change that gives a RecordSet the spec `fields`, as `put` does."""
        spec = {**old.manifest["spec"], **dict.fromkeys(("ttl", *BODY_FIELDS)), **fields}
        manifest = {**old.manifest, "spec": {key: value for key, value in spec.items() if value is not None}}
        return self._change(old, replace(old, manifest=manifest))

    def build(self, name: OwnerName, kind: RecordType, fields: Mapping[str, Any]) -> Record:
        """Return a new RecordSet with an unused object name, whatever exists at the DNS name."""
        zone = self._zone.key
        manifest = build_record_set(name, kind, fields, zone.name, self._namespace, self._zone.spec.provider)
        if zone.namespace != self._namespace:
            manifest["spec"]["zoneRef"]["namespace"] = zone.namespace
        usual, numbers = manifest["metadata"]["name"], count(2)
        # The usual object name can be in use, for example by a RecordSet that is still terminating. Append a number.
        while ObjectKey.parse(manifest) in self._keys:
            manifest["metadata"]["name"] = f"{usual}-{next(numbers)}"
        return Record(manifest, self._domain)

    def copy_to(self, name: OwnerName, record: Record) -> Record:
        """Return a new RecordSet at the DNS name `name`, with the content, labels and annotations of `record`.

        Raises InputError if the copy would replace or conflict with a record at that name.
        """
        require_writable(self._zone)
        self._refuse_setting(name, record.type)
        self._require_free(name, record)
        fqdn = owner_fqdn(name, self._domain)
        targets = record.values if record.type is RecordType.CNAME else [record.alias]
        if fqdn in (each.removesuffix(".") for each in targets):
            raise InputError("name", f"{record} leads to {fqdn}, so it cannot have that name")

        created = self.put(name, record.type, {}).record
        # Do not copy `adoption`. The user asked to take over the provider's records at the old name, not at the new
        # name.
        spec = {field: value for field, value in record.manifest["spec"].items() if field != "adoption"}
        annotations = {key: text for key, text in record.meta.annotations.items() if key not in _UNCOPIED_ANNOTATIONS}
        metadata = created.manifest["metadata"] | {"labels": dict(record.meta.labels), "annotations": annotations}
        return replace(created, manifest=created.manifest | {"metadata": metadata, "spec": spec | {"name": name}})

    def _require_free(self, name: OwnerName, record: Record) -> None:
        """Raise InputError if a copy of `record` at `name` would replace another record, or conflict with one."""
        if same_type := self.find_served(name, record.type):
            fix = "choose another name, or delete that record first"
            has_same_values = set(same_type.rdatas) == set(record.rdatas) and same_type.alias == record.alias
            if has_same_values:  # An interrupted rename leaves the same values at both names.
                fix = f"it has the same values, so to finish a rename, delete {record} once {same_type} is Live"
            raise InputError("name", f"{same_type} already exists", fix)
        derived = (each for each in self._derived.values() if each.name == name)
        overridden = [each for each in derived if overrides(record.type, each.type)]
        if excluded := self.excluded_by(name, record.type) or overridden:
            problem = f"{excluded[0]} already exists, and cannot share its name with this {record.type} record"
            raise InputError("name", problem, "choose another name")

    def set_ttl(self, record: Record, ttl: Ttl) -> Change:
        """Return the change that sets a record's TTL and keeps its values. This works for an alias too."""
        require_supported(self._zone.spec.provider.name, record.type, ttl, proxied=None)
        spec = with_ttl_and_proxy(str(record), record.manifest["spec"], ttl, proxied=None)
        return self._change(record, replace(record, manifest=record.manifest | {"spec": spec}))

    def set_comment(self, change: Change, text: str | None) -> Change:
        """Return `change` with the comment that a user has entered. None keeps the comment, and "" removes it.

        A provider that stores comments gets as much of the text as it accepts, so that it never rejects the record
        because of the comment. The whole text then stays as the local comment.
        """
        if text is None or (new := change.new) is None:
            return change
        # After a move, a RecordSet can still name the previous provider, and have a comment for that provider.
        provider = new.provider_name if "comment" in new.options else self._zone.spec.provider.name
        if limit := traits_of(provider).max_comment_chars:
            line = single_line(text)
            published = line if len(line) <= limit else f"{line[: limit - 1]}…"
            spec = new.manifest["spec"] | {"options": {**new.options, "comment": published}}
            new = replace(new, manifest=new.manifest | {"spec": spec})
            new = with_suitable_provider(self._zone, change.old, new, self._keys)
        return replace(change, new=new.with_comment(text))

    def remove(self, record: Record) -> Change:
        return self._change(record, None)

    def _change(self, old: Record, new: Record | None) -> Change:
        if old.owner:
            old.owner.require_editable(str(old), self._force)
        new = new and with_suitable_provider(self._zone, old, new, self._keys)
        return Change(old, new, self._glue.get((old.name, old.type)))

    def _parse(self, kind: RecordType, values: Sequence[str], old: Record | None) -> dict[bytes, bytes]:
        # Reuse the stored form of values that the record already has. Parsing the text again would change their case.
        stored = dict(zip(old.values, old.rdatas, strict=True)) if old else {}
        wires = [stored.get(each) or parse_value(kind, each, self._domain) for each in values]
        return {canonical_rdata(kind.code, wire): wire for wire in wires}


def _cannot_add(field: str, problem: str) -> InputError:
    return InputError(field, problem, "edit or delete the existing record", cli_fix="replace it with `record set`")


def with_suitable_provider(zone: StoredZone, old: Record | None, new: Record, taken: Container[ObjectKey]) -> Record:
    """Return the RecordSet to write for an edit, which is `new` unless the zone has moved to a different provider.

    After a move, `new` can name an earlier provider that cannot express the edited content. The result is then a
    replacement RecordSet that names a suitable provider, and whose key is not in `taken`.
    """
    # A tenant cannot read the Zone's `spec.moves`, and knows only the active provider. For a tenant, a RecordSet that
    # names a different provider is the only sign of a move.
    has_moved = bool(zone.spec.moves) if zone.is_readable else new.provider_name != zone.spec.provider.name
    if not has_moved:
        return new
    from operations.change.former_providers import fit_to_zone  # Slow to import, and few zones move.

    return fit_to_zone(zone, old, new, taken)


def split_replacements(changes: Sequence[Change]) -> list[Change]:
    """Split each change that replaces a RecordSet with a differently named one into a creation and a deletion."""
    writes = []
    for each in changes:
        if each.old and each.new and each.old.key != each.new.key:
            writes += [Change(None, each.new), Change(each.old, None)]
        else:
            writes.append(each)
    return writes


def _are_interchangeable(one: RecordType, other: RecordType) -> bool:
    return {one, other} <= _INTERCHANGEABLE


def _inherited_ttl(predecessors: Sequence[Record | None]) -> int | None:
    """Return the TTL of the first record that has one."""
    for record in predecessors:
        if record and record.ttl:
            return record.ttl
    return None


def options_without_alias(record: Record | None) -> dict[str, Any]:
    """Return the provider options that still apply when a record gets new values."""
    options = record.options if record else {}
    return {name: value for name, value in options.items() if name != "alias"}


def options_for_numeric_ttl(record: Record | None) -> dict[str, Any]:
    """Return the provider options that still apply when a record gets new values and a TTL in seconds."""
    options = options_without_alias(record)
    if record is None or not options:
        return options
    from operations.read.providers import record_style  # The registry is slow to import, and few records have options.

    return record_style(record.provider_name).without_automatic_ttl(options)


async def _write(client: Client, change: Change, manager: str | None = None, *, dry_run: bool = False) -> Change:
    """Write one change, and return the change with the RecordSet as the API server has stored it.

    If the write conflicts with a controller's update of the status, it is retried. If someone has edited the RecordSet
    since `change.old` was read, raise StalePlanError.
    """
    record = change.record
    while True:
        try:
            if change.new is None:
                await _delete(client, record, manager, dry_run=dry_run)
                return change
            if change.old:
                stored = await client.update(RECORD_SETS, record.manifest, dry_run=dry_run, field_manager=manager)
            else:
                stored = await _create(client, record.manifest, manager, dry_run=dry_run)
            return replace(change, new=replace(record, manifest=stored))
        except Invalid as error:
            raise explain_rejection(error, record) from error
        except (AlreadyExists, Conflict) as error:
            rebased = await _rebase(client, record, change.old) if change.old else None
            if rebased is None:
                raise StalePlanError(f"{record} changed after the plan was made", "try again") from error
            record = rebased


async def _rebase(client: Client, record: Record, old: Record) -> Record | None:
    """Prepare to retry a write that got a Conflict: return `record` with the RecordSet's current metadata.

    Return None if a retry is not safe, because the RecordSet was recreated or its spec or labels were edited since
    `old` was read, or because someone else has also edited the comment or the PTR choice that `record` changes.
    """
    stored = await client.get(RECORD_SETS, **record.key._asdict())
    rebased = replace(record, manifest=record.manifest | {"metadata": stored["metadata"]})
    read, live = record.meta, rebased.meta
    is_edited = (read.uid, read.generation, read.labels) != (live.uid, live.generation, live.labels)
    if is_edited or read.resource_version == live.resource_version:
        return None
    if record.comment != old.comment:
        if rebased.comment not in (old.comment, record.comment):
            return None
        rebased = rebased.with_comment(record.comment)
    if record.ptr_choice != old.ptr_choice:
        if rebased.ptr_choice not in (old.ptr_choice, record.ptr_choice):
            return None
        rebased = rebased.with_ptr_choice(record.ptr_choice)
    return rebased


async def _delete(client: Client, record: Record, manager: str | None, *, dry_run: bool) -> None:
    key, version = record.key._asdict(), record.meta.resource_version
    if manager and not dry_run:
        patch = {"metadata": {"resourceVersion": version, "annotations": {DELETED_BY_ANNOTATION: manager}}}
        # The annotation only names the author in the zone's history. If it cannot be set, delete anyway.
        with suppress(Forbidden, Invalid, NotFound):
            version = parse_meta(await client.patch_merge(RECORD_SETS, patch, **key)).resource_version
    with suppress(NotFound):
        await client.delete(RECORD_SETS, **key, resource_version=version, dry_run=dry_run)


async def _create(client: Client, manifest: Manifest, manager: str | None, *, dry_run: bool) -> Manifest:
    # Use server-side apply, so that the field manager of `dns-api apply` owns the fields. A later `dns-api apply` would
    # otherwise need --force to change them.
    if manager == APPLY_MANAGER:
        return await client.apply(RECORD_SETS, with_core_finalizer(manifest), manager=manager, dry_run=dry_run)
    return await client.create(RECORD_SETS, manifest, dry_run=dry_run, field_manager=manager)


def find_overridden_copies(record_sets: Sequence[Manifest], new: Sequence[Record]) -> list[Manifest]:
    """Return the copies of included records that the manager deletes once the `new` records exist."""
    types: dict[object, list[RecordType]] = {}
    for each in (each for each in new if not each.disabled):
        types.setdefault((each.zone_key, each.name), []).append(each.type)
    copies = (each for each in map(StoredRecordSet, record_sets) if each.is_included)
    return [
        dict(copy.manifest)
        for copy in copies
        for own in types.get((copy.zone_key, copy.name), ())
        if overrides(own, copy.type)
    ]


async def apply_changes(
    client: Client,
    changes: Sequence[Change],
    manager: str | None = None,
    *,
    on_progress: ProgressCallback = ignore_progress,
) -> list[Change]:
    """Write changes and return them as stored. Raises StalePlanError after a concurrent edit.

    Deletions come last. If a new CNAME replaces an A record, the CNAME then already exists when the A record is
    deleted, and the provider can swap the two in one step.
    """
    changes = split_replacements(changes)
    writes = [each for each in changes if each.new]
    write = counted(partial(_write, client, manager=manager), "record sets saved", len(writes), on_progress)
    written = await map_concurrently(write, writes, MAX_CONCURRENT_WRITES)
    deletions = [each for each in changes if not each.new]
    await _delete_predecessors(client, deletions, [each.record for each in written if not each.old], manager)
    return written + deletions


async def check_changes(client: Client, changes: Sequence[Change], manager: str | None = None) -> list[Change]:
    """Send changes to the API server as a dry run, and return them as the API server would store them.

    Raises CommandError or KubeError if the API server would reject a change.
    """
    check = partial(_write, client, manager=manager, dry_run=True)
    return await map_concurrently(check, split_replacements(changes), MAX_CONCURRENT_WRITES)


async def _delete_predecessors(
    client: Client, deletions: Sequence[Change], created: Sequence[Record], manager: str | None
) -> None:
    """Make the `deletions`, after waiting until the `created` RecordSets at the same names are ready to replace them.

    A new RecordSet is ready if it is accepted, or has RecordSetConflict, which the deletion is expected to end. After
    any other rejection or a timeout, keep the old records and raise CommandError.
    """
    vacated = {each.record.fqdn for each in deletions}
    waiting = [each for each in created if each.fqdn in vacated]
    try:
        manifests = [each.manifest for each in waiting]
        if unmet := await wait_for(client, RECORD_SETS, manifests, _can_take_over, REPLACEMENT_TIMEOUT_S):
            raise CommandError(f"the existing records are kept because of {unmet[0]}")
        for deletion in deletions:
            await _write(client, deletion, manager)
            waiting = [each for each in waiting if each.fqdn != deletion.record.fqdn]
    except (CommandError, KubeError):
        # Delete the new RecordSets whose predecessors still exist. Otherwise, such a RecordSet would take over the name
        # unexpectedly, whenever someone deletes the old records.
        for record in waiting:
            await _write(client, Change(record, None))
        raise


async def discard_rejected(client: Client, changes: Sequence[Change]) -> list[Record]:
    """Delete and return the RecordSets that `changes` created and that have been rejected.

    A rejected RecordSet that stays could take effect unexpectedly later, for example when a conflict ends.
    """
    created = [each.record for each in changes if not each.old]
    rejected = []
    for record in created:
        stored = await client.get(RECORD_SETS, **record.key._asdict())
        if parse_conditions(stored).is_rejected and summarize_status(stored) != ObjectStatus.FALLBACK:
            rejected.append(record)
    return [(await _write(client, Change(each, None))).record for each in rejected]


def _can_take_over(obj: Manifest | None) -> WaitState:
    ready = ConditionGoal("Accepted").evaluate(obj).reached
    return WaitState(True) if ready or (obj and summarize_status(obj) == Reason.RECORD_SET_CONFLICT) else is_served(obj)


def is_served(obj: Manifest | None) -> WaitState:
    """Return the state of a wait for a Zone or RecordSet to be served. A rejection or deletion ends the wait."""
    if obj is None:
        return WaitState(False, "it was deleted", terminal=True)
    status = summarize_status(obj)
    if status in (ObjectStatus.DISABLED, ObjectStatus.FALLBACK):
        return WaitState(True)
    reason = next(iter(pending_reasons(obj, plain=True)), status)
    if status == Reason.NOT_ALLOWED_BY_ZONE:  # A tenant cannot look up the grants in the Zone.
        reason += " Ask the Zone's owner which names and types your namespace can use."
    # A RecordSet that overrides an included record is in conflict until the manager has deleted the copy of that
    # record. This conflict is temporary, so keep waiting.
    is_overriding = status == Reason.RECORD_SET_CONFLICT and f"/{COPY_PREFIX}" in reason
    return WaitState(status == ObjectStatus.LIVE, reason, parse_conditions(obj).is_rejected and not is_overriding)


async def wait_for_changes(
    client: Client, changes: Sequence[Change], timeout_s: float, on_progress: ProgressCallback = ignore_progress
) -> list[str]:
    """Wait until the result of `apply_changes` is served. Returns a message for each RecordSet that is not."""
    deleted = [each.record.manifest for each in changes if not each.new]
    vacated = {name for each in changes if each.removes_records for name in _name_and_hostnames(each.record.manifest)}

    unresolved: list[Manifest] = []

    def check(obj: Manifest | None) -> WaitState:
        if obj and _is_unresolved_alias(obj):
            unresolved.append(obj)
            return WaitState(True)
        # A new RecordSet is in conflict until the RecordSet that it replaces is gone. Keep waiting in that case.
        waiting = (
            obj
            and not vacated.isdisjoint(_name_and_hostnames(obj))
            and summarize_status(obj) == Reason.RECORD_SET_CONFLICT
        )
        return replace(is_served(obj), terminal=False) if waiting else is_served(obj)

    unserved = await wait_for(
        client, RECORD_SETS, [each.new.manifest for each in changes if each.new], check, timeout_s, on_progress
    )
    # Give the aliases whose target did not resolve a short extra wait, because the target may have been created by the
    # same changes. If not, the target probably does not exist, and the full timeout would not help.
    unserved += await wait_for(client, RECORD_SETS, unresolved, is_served, min(timeout_s, ALIAS_GRACE_S))
    return unserved or await wait_for(client, RECORD_SETS, deleted, DeletionGoal().evaluate, timeout_s)


def _is_unresolved_alias(obj: Manifest) -> bool:
    is_alias = "alias" in obj["spec"].get("options", {})
    return is_alias and summarize_status(obj) == Reason.PROVIDER_UNAVAILABLE


def _name_and_hostnames(obj: Manifest) -> tuple[str, ...]:
    spec = obj["spec"]
    return spec["name"], *hostnames_of(spec["name"], spec["type"])
