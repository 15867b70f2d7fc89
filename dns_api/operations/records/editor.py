"""What `record add`, `set`, `delete`, `disable` and `enable` do to a zone's RecordSets. Nothing here writes.

Suppose that `www` has an A record, and a user sets `www` to a CNAME. `ZoneEditor.set` returns two changes: create the
CNAME, and delete the A record. `dns_api.operations.change` reviews and writes them.
"""

import shlex
from collections.abc import Container, Iterable, Mapping, Sequence
from dataclasses import replace
from itertools import count
from typing import Any, Final

from controllers.api.action import ACTION_ANNOTATION
from controllers.api.deletion_protection import CONFIRM_DELETION
from controllers.api.derived import competes_with
from controllers.api.group import (
    CHANGED_BY_ANNOTATION,
    DELETED_BY_ANNOTATION,
    FALLBACK_ANNOTATION,
    KEEP_RECORDS,
)
from controllers.api.include import overrides
from controllers.api.proxy import PROXIABLE_TYPES
from controllers.api.routing import ROUTING
from controllers.api.sync_state import SYNC_ANNOTATION
from controllers.api.traits import traits_of
from controllers.api.ttl import DEFAULT_TTL_S
from dns_api.operations.change.builder import build_record_set
from dns_api.operations.change.records import ADDRESSES, Change
from dns_api.operations.input.routing import NO_EDIT, RoutingEdit, edit_routing
from dns_api.operations.input.values import InputError, Ttl, parse_value
from dns_api.operations.read.apex import is_hosted
from dns_api.operations.read.glue import Glue
from dns_api.operations.read.objects import StoredZone, at_active_place
from dns_api.operations.read.proxy import has_proxy
from dns_api.operations.read.store import ObjectStatus, Record, require_writable
from dns_api.operations.records.proxy import require_supported, with_ttl_and_proxy
from lib.base.text import fit
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.name import APEX, OwnerName, is_at_or_below, owner_fqdn
from lib.zonemodel.records import BODY_FIELDS, RecordType, decode_rrset
from lib.zonemodel.records.model import name_text
from lib.zonemodel.records.rdata import RdataModel, canonical_rdata
from lib.zonemodel.records.txt import join_strings
from lib.zonemodel.zonefile.codec import single_line

_UNCOPIED_ANNOTATIONS: Final = (
    ACTION_ANNOTATION,
    CONFIRM_DELETION,
    KEEP_RECORDS,
    FALLBACK_ANNOTATION,
    CHANGED_BY_ANNOTATION,
    DELETED_BY_ANNOTATION,
    SYNC_ANNOTATION,
    "kubectl.kubernetes.io/last-applied-configuration",
)
_INTERCHANGEABLE: Final = frozenset({RecordType.A, RecordType.AAAA, RecordType.CNAME})
_EXCLUDED_BY_ANY_CNAME: Final = _INTERCHANGEABLE | {RecordType.NS}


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
        self._held = {(each.name, each.type) for each in records if each.is_held_deletion}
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
        from dns_api.operations.read.providers import record_style  # The registry is slow to import.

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
        # conflicts only with A and AAAA records, and not with MX or TXT. Cloudflare applies that rule to every name.
        if name == APEX or traits_of(self._zone.spec.provider.name).flattens_cnames:
            return [each for each in excluded if {kind, each.type} <= _EXCLUDED_BY_ANY_CNAME]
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
        if old and kind is RecordType.TXT and _resplits_text(old, rdatas.values()):
            return {"rdata": RdataModel(kind.code).build_body(sorted(rdatas.values()))}
        try:
            return decode_rrset(kind, rdatas.values())
        except ValueError as error:
            raise InputError("values", f"invalid {kind} value: {error}") from error

    def delete(self, name: OwnerName, kind: RecordType, values: Sequence[str] = ()) -> list[Change]:
        """Return the changes that delete `values` from a record set. Without `values`, delete the whole record set."""
        self._refuse_setting(name, kind, values, "--remove")
        if (old := self.find_served(name, kind)) is None:
            if (name, kind) in self._held:
                problem = f"the deletion of {self._domain}'s {kind} record at {name} is held already"
                raise InputError("name", problem, cli_fix=f"to go ahead, run `dns-api zone confirm {self._zone.key}`")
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

    def build(
        self, name: OwnerName, kind: RecordType, fields: Mapping[str, Any], taken: Container[ObjectKey] = ()
    ) -> Record:
        """Return a new RecordSet, whatever exists at the DNS name. Its object name is neither in use nor `taken`."""
        zone = self._zone.key
        manifest = build_record_set(name, kind, fields, zone.name, self._namespace, self._zone.spec.provider)
        if zone.namespace != self._namespace:
            manifest["spec"]["zoneRef"]["namespace"] = zone.namespace
        usual, numbers = manifest["metadata"]["name"], count(2)
        # The usual object name can be in use, for example by a RecordSet that is still terminating. Append a number.
        while (key := ObjectKey.parse(manifest)) in self._keys or key in taken:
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
            published = fit(line, limit)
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


def _resplits_text(old: Record, rdatas: Iterable[bytes]) -> bool:
    """Return whether an edit divides a TXT value into other strings, as from `"a" "b"` to `"ab"`.

    Such a value needs `rdata`. For `txt.values`, a provider compares only the text, and would see nothing to change.
    """
    texts = set(map(join_strings, old.rdatas))
    return any(each not in old.rdatas and join_strings(each) in texts for each in rdatas)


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
    from dns_api.operations.records.former_providers import fit_to_zone  # Slow to import, and few zones move.

    return fit_to_zone(zone, old, new, taken)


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
    from dns_api.operations.read.providers import (
        record_style,  # The registry is slow to import, and few records have options.
    )

    return record_style(record.provider_name).without_automatic_ttl(options)
