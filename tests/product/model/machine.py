"""The things that users do, as the actions of a Hypothesis state machine.

An action asks the model what must happen, does it to the installation, and stores the new model in `self.zone`. If the
product says that a change is served, the action checks that at once. `check_everything` runs after every action.
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

import dns.tsig
from hypothesis import note
from hypothesis import strategies as st
from hypothesis.stateful import initialize, invariant

from kube.objects import ObjectKey
from tests.cli.command import Result
from tests.product.model import checks, documents
from tests.product.model.actions import ActionMachine, action
from tests.product.model.faults import Fault, tolerated_faults
from tests.product.model.installation import Installation, Object, as_stream, records_of
from tests.product.model.zone import (
    ADDRESS_TYPES,
    DOMAIN,
    GLUE,
    NAME_SERVER,
    OWNER,
    TENANTS,
    Entry,
    Key,
    Records,
    RefusedError,
    RRset,
    Via,
    Writer,
    Zone,
    apply_update,
    lowercase_targets,
)
from tests.support.objects import new_namespace
from tools.polling import eventually

# There are few names and values, so that features meet at the same records.
NAMES = ("www", "api.apps", "@", "*.apps", NAME_SERVER)
VALUES = {
    "A": ("192.0.2.1", "192.0.2.2", "198.51.100.3"),
    "CNAME": ("web.example.net.", "Cdn.Example.org."),
    "AAAA": ("2001:db8::1", "2001:db8::2"),
    "TXT": ('"v=spf1 -all"', r'"Semi;colon \"quoted\""'),
    "MX": ("10 mail.example.net.", "20 ASPMX.L.EXAMPLE.COM."),
}
TTLS = (300, 60, 3600)
NEW_OWNER = "successor"
EXIT_SKIPPED = 3


class Change(NamedTuple):
    """A record set that somebody in `namespace` wants to publish."""

    namespace: str
    key: Key
    rrset: RRset


@st.composite
def changes(draw: st.DrawFn, types: tuple[str, ...] = ("A", *VALUES)) -> Change:
    key = Key(draw(st.sampled_from(NAMES)), draw(st.sampled_from(types)))
    limit = 1 if key.type == "CNAME" else 2
    values = draw(st.frozensets(st.sampled_from(VALUES[key.type]), min_size=1, max_size=limit))
    # Tenants mostly stay inside their grant, because a refused step changes nothing.
    namespaces = (*TENANTS, OWNER) if key.name.endswith(".apps") else (*[OWNER] * 7, TENANTS[0])
    return Change(draw(st.sampled_from(namespaces)), key, RRset(draw(st.sampled_from(TTLS)), values))


@st.composite
def zone_files(draw: st.DrawFn) -> Records:
    """Draw the records of a valid zone file."""
    writer = Writer(OWNER, Via.HAND)
    entries = {each.key: Entry(each.rrset, writer) for each in draw(st.lists(changes(), min_size=2, max_size=6))}
    # The name server's addresses would also go into the ZoneClass, which the model keeps constant.
    for kind in ("A", "AAAA"):
        entries.pop(Key(NAME_SERVER, kind), None)
    return Zone().put_if_possible(entries).declared


picks = st.integers(0, 11)
"""Selects one of the existing record sets or revisions."""


class UpdateKey(NamedTuple):
    tsig: dns.tsig.Key
    output: str
    """What `key create` printed."""
    existing: frozenset[Key]
    """The records that its namespace had written by hand at that time."""


@dataclass(frozen=True)
class Backup:
    path: str
    zone: Zone
    keys: dict[str, UpdateKey]
    revisions: dict[int, Zone]
    signing: Signing


@dataclass(frozen=True)
class Signing:
    """`keys` are the KSKs that were last served. A zone stays signed for some time after signing is disabled."""

    enabled: bool = False
    keys: frozenset[str] = field(default_factory=frozenset)


class Operations(ActionMachine):
    def __init__(self, tolerated: frozenset[Fault] | None = None) -> None:
        super().__init__()
        self.tolerated = tolerated_faults() if tolerated is None else tolerated
        self.zone = Zone()
        self.keys: dict[str, UpdateKey] = {}
        self.revisions: dict[int, Zone] = {}
        self.adopted: set[Key] = set()
        self.signing = Signing()
        self.backup: Backup | None = None
        self.file_serial = 2026010100
        self.last_served: tuple[int, Records] | None = None
        self.up = Installation()

    def teardown(self) -> None:
        logged_errors = self.up.close()
        self.report("\n".join(self.up.transcript))
        assert logged_errors == ""

    def report(self, transcript: str) -> None:
        note(transcript)

    # Checks

    @invariant()
    def check_everything(self) -> None:
        eventually(lambda: checks.assert_programmed(self.up, self.zone))
        checks.assert_served(self.up, self.zone)
        self._check_signatures_and_serial()
        exported = checks.assert_exported(self.up, self.zone)
        checks.assert_import_changes_nothing(self.up, exported)
        self.revisions[self._history()["latest"]] = self.zone

    def _check_signatures_and_serial(self) -> None:
        transfer = self.up.transfer()
        keys = checks.key_signing_keys(transfer)
        if keys:
            checks.assert_validates(self.up, transfer)
        if self.signing.enabled:
            assert keys, "the zone is not signed"
            assert keys >= self.signing.keys, "a KSK that the parent may refer to is gone"
            self.signing = Signing(True, frozenset(keys))

        serial, records = transfer.get_soa().serial, records_of(transfer)
        if self.last_served:
            last_serial, last_records = self.last_served
            advance = (serial - last_serial) % 2**32  # RFC 1982
            assert advance < 2**31, f"the serial went back from {last_serial} to {serial}"
            assert advance or records == last_records, "the records changed, but the serial did not"
        self.last_served = serial, records

    def _history(self) -> Object:
        return dict(self.up.read("zone", "history", DOMAIN, "-n", OWNER, "--limit", "1"))

    def _expect(self, operation: Callable[[], Zone]) -> Zone | None:
        """Return the model after an operation, or None if it must be refused."""
        try:
            return operation()
        except RefusedError as error:
            self.up.transcript.append(f"# must be refused: {error}")
            return None

    def _accept(self, result: Result, expected: Zone | None) -> None:
        """Check a command that prints its changes and returns when they are served."""
        assert result.code == (1 if expected is None else 0), result
        checks.assert_served(self.up, expected or self.zone)
        checks.assert_shown(result.stdout, self.zone, expected or self.zone)
        self.zone = expected or self.zone

    # Creating the zone

    # The filter discards Hypothesis's first example, which would only repeat the simplest step.
    @initialize(records=st.one_of(zone_files(), st.none()).filter(lambda records: records is None or len(records) > 1))
    def create_zone(self, records: Records | None) -> None:
        """Create the zone with `zone create`, or import `records`. Then allow transfers and share it."""
        self.up.install()
        self.up.apply(*map(new_namespace, (OWNER, *TENANTS)))
        if records is None:
            self.up.ok("zone", "create", DOMAIN, "--name-server", f"{NAME_SERVER}.{DOMAIN}=192.0.2.53")
        else:
            assert self._import(records, "--strict").code == 0
            writer = Writer(OWNER, Via.HAND)
            self.zone = Zone(
                {key: Entry(lowercase_targets(key, each), writer) for key, each in {**GLUE, **records}.items()}
            )
        self.up.ok("zone", "set", DOMAIN, "--allow-transfer", "127.0.0.1", "--yes")
        zone = self.up.read("get", "zone", DOMAIN, "-n", OWNER)
        zone["spec"]["allowedRecordSets"] = documents.grants()
        self.up.apply(documents.declared_fields(zone))
        self.up.ok("wait", f"zone/{DOMAIN}")
        eventually(self.up.assert_transferable)

    # `dns-api record`

    @action(3, change=changes(), preview=st.booleans())
    def add_record(self, change: Change, preview: bool) -> None:
        namespace, key, rrset = change
        expected = self._expect(
            lambda: self.zone.add_values(Writer(namespace, Via.HAND), key, lowercase_targets(key, rrset))
        )
        self._edit("add", namespace, key, [*sorted(rrset.values), f"--ttl={rrset.ttl}"], expected, preview=preview)

    @action(3, change=changes(), preview=st.booleans())
    def set_record(self, change: Change, preview: bool) -> None:
        namespace, key, rrset = change
        expected = self._expect(
            lambda: self.zone.set_values(Writer(namespace, Via.HAND), key, lowercase_targets(key, rrset))
        )
        self._edit("set", namespace, key, [*sorted(rrset.values), f"--ttl={rrset.ttl}"], expected, preview=preview)

    @action(2, pick=picks, whole=st.booleans(), preview=st.booleans())
    def delete_record(self, pick: int, whole: bool, preview: bool) -> None:
        """Delete a served record set, or its first value, in the namespace that has it."""
        key = sorted(self.zone.served)[pick % len(self.zone.served)]
        namespace = self.zone.entries[key].writer.namespace if key in self.zone.entries else OWNER
        values = sorted(self.zone.served[key].values)
        named = [] if whole else values[:1]
        writer = Writer(namespace, Via.HAND)
        expected = self._expect(lambda: self.zone.delete_values(writer, key, frozenset(named or values)))
        self._edit("delete", namespace, key, named, expected, preview=preview)

    @action(1, when=lambda self: self._routable(), pick=picks)
    def add_and_remove_routing(self, pick: int) -> None:
        """A single member and a health check that is not allowed to run both leave the answer unchanged."""
        key = (keys := self._routable())[pick % len(keys)]
        rrset, writer = self.zone.entries[key]
        command = ("record", "set", key.fqdn, key.type, *sorted(rrset.values), f"--ttl={rrset.ttl}", "--timeout=60s")
        for routing in ("{weighted: [{id: all, weight: 1}], healthCheck: {protocol: HTTP}}", "off"):
            self.up.ok(*command, "--routing", routing, namespace=writer.namespace)
            checks.assert_served(self.up, self.zone)
            self._check_signatures_and_serial()

    def _routable(self) -> list[Key]:
        return sorted(key for key in self.zone.only(Via.HAND).entries if key.type in ("A", "AAAA"))

    def _edit(
        self, verb: str, namespace: str, key: Key, args: list[str], expected: Zone | None, *, preview: bool
    ) -> None:
        command = ("record", verb, key.fqdn, key.type, *args, "--timeout=60s")
        if preview:
            result = self.up.run(*command, "--dry-run", namespace=namespace)
            assert result.code == (1 if expected is None else 0), result
            checks.assert_shown(result.stdout, self.zone, expected or self.zone)
        self._accept(self.up.run(*command, namespace=namespace), expected)

    # Manifests

    @action(3, change=changes())
    def apply_manifest(self, change: Change) -> None:
        """Plan and apply a RecordSet. One that is rejected is deleted again, so that it does not take over later."""
        namespace, key, rrset = change
        writer, rrset = Writer(namespace, Via.HAND), lowercase_targets(key, rrset)
        expected = self._expect(lambda: self.zone.put(writer, key, rrset))
        name = self._object_name(key) if key in self.zone.keys_of(writer) else self._unused_object_name(namespace, key)
        stream = as_stream(documents.record_set(namespace, name, key, rrset))

        plan = self.up.run("plan", "--force", "-f", "-", "-o", "json", namespace=namespace, stdin=stream, quiet=True)
        assert (plan.code == 1) == (expected is None), plan
        applied = self.up.run("apply", "--force", "-f", "-", namespace=namespace, stdin=stream)
        if expected is not None:
            assert applied.code == 0, applied
            self.up.ok("wait", f"recordset/{name}", namespace=namespace)
            checks.assert_served(self.up, expected)
            checks.assert_planned(json.loads(plan.stdout), self.zone, expected)
            self.zone = expected
        elif applied.code == 0:
            self.up.ok("wait", f"recordset/{name}", "--for=condition=Accepted=False", namespace=namespace)
            checks.assert_served(self.up, self.zone)
            self.up.ok("delete", f"recordset/{name}", namespace=namespace)

    @action(1, when=lambda self: self.zone.only(Via.HAND, Via.UPDATE).entries, pick=picks)
    def delete_object(self, pick: int) -> None:
        entries = self.zone.only(Via.HAND, Via.UPDATE).entries
        key = sorted(entries)[pick % len(entries)]
        self.up.ok("delete", f"recordset/{self._object_name(key)}", namespace=entries[key].writer.namespace)
        self.zone = self.zone.remove(entries[key].writer, [key])
        checks.assert_served(self.up, self.zone)

    def _object_name(self, key: Key) -> str:
        (name,) = (each["metadata"]["name"] for each in self.up.record_sets() if checks.key_of(each) == key)
        return str(name)

    def _unused_object_name(self, namespace: str, key: Key) -> str:
        """A RecordSet that a key has adopted keeps its name. A manifest with that name would edit it, not compete."""
        name = documents.object_name(key)
        if key in self.adopted:
            taken = {ObjectKey.parse(each) for each in self.up.record_sets()}
            while ObjectKey(namespace, name) in taken:
                name += "-new"
        return name

    # Sources

    @action(3, change=changes(tuple(sorted(ADDRESS_TYPES))))
    def publish_service(self, change: Change) -> None:
        """Create a Service for a hostname, or change its targets."""
        namespace, key, rrset = change
        writer, rrset = Writer(namespace, Via.SOURCE), lowercase_targets(key, rrset)
        earlier = [each for each in self.zone.keys_of(writer) if each.name == key.name]
        expected = self._expect(lambda: self.zone.remove(writer, earlier).put(writer, key, rrset))
        # A refused source reports the reason at no particular time, so there would be nothing to wait for.
        if expected is not None:
            self.up.apply(documents.service(namespace, key, rrset))
            self.zone = expected

    @action(1, when=lambda self: self.zone.only(Via.SOURCE).entries, pick=picks)
    def delete_service(self, pick: int) -> None:
        keys = sorted(self.zone.only(Via.SOURCE).entries)
        self._delete_service(keys[pick % len(keys)])

    def _delete_service(self, key: Key) -> None:
        writer = self.zone.entries[key].writer
        self.up.ok("delete", f"service/{documents.service_name(key)}", namespace=writer.namespace)
        self.zone = self.zone.remove(writer, [key])

    # Dynamic updates

    @action(4, change=changes(), replace=st.booleans())
    def update_add(self, change: Change, replace: bool, adopt: bool = False) -> None:
        self._update(change.namespace, change.key, delete=replace, add=change.rrset, adopt=adopt)

    @action(3, when=lambda self: self.zone.entries, pick=picks, keep=st.booleans(), adopt=st.booleans())
    def update_existing(self, pick: int, keep: bool, adopt: bool) -> None:
        """Replace or delete a record set that exists, as ddclient and DHCP servers do."""
        key = sorted(self.zone.entries)[pick % len(self.zone.entries)]
        add = RRset(120, frozenset(VALUES[key.type][-1:])) if keep else None
        self._update(self.zone.entries[key].writer.namespace, key, delete=True, add=add, adopt=adopt)

    def _update(self, namespace: str, key: Key, *, delete: bool, add: RRset | None, adopt: bool) -> None:
        update_key, writer = self._update_key(namespace, adopt), Writer(namespace, Via.UPDATE)
        wanted = apply_update(self.zone.served, key, delete=delete, add=add).get(key)
        rcode = self.up.update(update_key.tsig, key, delete=delete, add=add)
        if wanted == self.zone.served.get(key):
            assert rcode in ("NOERROR", "REFUSED"), "an update without effect may be refused if it is not allowed"
            return

        zone = self.zone.adopt(writer, key) if adopt else self.zone
        if zone != self.zone:
            self.adopted.add(key)
        if wanted and zone.serves(key, wanted) and key not in zone.keys_of(writer):
            assert rcode in ("NOERROR", "REFUSED"), "another spelling of another writer's records has no effect"
            return

        if key in GLUE and key not in zone.keys_of(writer):
            expected = None
        elif wanted:
            expected = self._expect(lambda: zone.put(writer, key, wanted))
        else:
            expected = self._expect(lambda: zone.remove(writer, [key]))
        assert rcode == ("REFUSED" if expected is None else "NOERROR"), f"the response is {rcode}"
        is_locked_out = key in update_key.existing and key in self.zone.keys_of(Writer(namespace, Via.HAND))
        if is_locked_out and not adopt:
            assert "warning" in update_key.output, f"the key cannot change {key}, and `key create` did not say so"
        self.zone = expected or self.zone
        checks.assert_served(self.up, self.zone)

    def _update_key(self, namespace: str, adopt: bool) -> UpdateKey:
        """Return a key of a namespace, creating it on first use."""
        name, options = ("adopter", ["--adopt"]) if adopt else ("client", [])
        tsig_name = f"{name}.{namespace}"
        if tsig_name not in self.keys:
            result = self.up.run("key", "create", name, "--zone", f"{OWNER}/{DOMAIN}", *options, namespace=namespace)
            secret = re.search(r'secret "(.*)"', result.stdout)
            assert secret, result
            existing = frozenset(self.zone.keys_of(Writer(namespace, Via.HAND)))
            self.keys[tsig_name] = UpdateKey(dns.tsig.Key(tsig_name, secret[1]), result.stderr, existing)
        self.up.ok("wait", f"updatekey/{name}", "--for=condition=Accepted", namespace=namespace)
        return self.keys[tsig_name]

    # Tenancy

    def _tenants_keys(self) -> list[Key]:
        """Return the tenants' record sets, except those that would lose their hostname while they are evicted."""
        return sorted(
            key
            for key, (_, writer) in self.zone.entries.items()
            if writer.namespace != OWNER and not self.zone.shares_hostname(writer, key)
        )

    @action(2, when=lambda self: self._tenants_keys(), pick=picks)
    def evict_and_lift(self, pick: int) -> None:
        """Evict a tenant's record set, and then let it return."""
        keys = self._tenants_keys()
        key = keys[pick % len(keys)]
        writer = self.zone.entries[key].writer
        command = ("zone", "evict", DOMAIN, writer.namespace, "--name", key.name, "--type", key.type, "--timeout=60s")
        self.up.ok(*command, "--yes")
        checks.assert_served(self.up, self.zone.remove(writer, [key]))
        self.up.ok(*command, "--lift")

    # Import and rollback

    @action(3, records=zone_files(), prune=st.booleans())
    def import_again(self, records: Records, prune: bool) -> None:
        """Import the zone from its former server, where the records and the serial have changed."""
        stored = {key: lowercase_targets(key, rrset) for key, rrset in {**GLUE, **records}.items()}
        expected = self.zone.import_records(stored, prune=prune)
        is_complete = all(expected.serves(key, rrset) for key, rrset in stored.items())
        result = self._import(records, *(["--prune"] if prune else []))
        assert result.code == (0 if is_complete else EXIT_SKIPPED), result
        checks.assert_served(self.up, expected)
        checks.assert_shown(result.stdout, self.zone, expected)
        self.zone = expected

    def _import(self, records: Records, *flags: str) -> Result:
        self.file_serial += 1
        path = self.up.write_file("source.zone", documents.zone_file(self.file_serial, records))
        return self.up.run("zone", "import", path, "--with-zone-class", "--apply", "--timeout=60s", *flags)

    @action(3, when=lambda self: len(self.revisions) > 1, pick=picks)
    def roll_back(self, pick: int) -> None:
        earliest = self._history()["earliest"]
        reachable = sorted((number for number in self.revisions if number >= earliest), reverse=True)
        self.roll_back_to(reachable[(pick + 1) % len(reachable)])

    def roll_back_to(self, number: int) -> None:
        result = self.up.run("zone", "rollback", DOMAIN, f"--to={number}", "--yes", "--timeout=60s")
        # A RecordSet that a key adopted is left alone even after the key has deleted it. That depends on the names of
        # objects, which the model does not have, so it accepts the command's word for these records only.
        output = result.stdout + result.stderr
        skipped = [key for key in self.adopted if f"skipped {key.fqdn} {key.type}: managed by update-key" in output]
        self._accept(result, self.zone.roll_back(self.revisions[number], skipped))

    # Zone settings and the life cycle of the Zone

    @action(2, second_server=st.booleans(), negative_ttl=st.sampled_from([30, 60]), notify=st.booleans())
    def change_settings(self, second_server: bool, negative_ttl: int, notify: bool) -> None:
        """The plan shows exactly the records that change, and they are served when the command returns."""
        servers = [f"{NAME_SERVER}.{DOMAIN}", *(["ns2.example.net"] if second_server else [])]
        flags = [f"--name-server={each}" for each in servers]
        flags += [f"--negative-ttl={negative_ttl}", f"--notify={'127.0.0.1:9' if notify else 'none'}"]
        before = checks.name_server_records(self.up.transfer())
        output = self.up.ok("zone", "set", DOMAIN, *flags, "--yes", "--timeout=60s")
        transfer = self.up.transfer()
        after = checks.name_server_records(transfer)
        assert after[Key("@", "NS")].values == {f"{each}." for each in servers}
        assert transfer.get_soa().minimum == negative_ttl
        assert checks.Diff.shown_in(output) == checks.Diff.between(before, after)

    def is_protected(self) -> bool:
        return bool(self.up.read("zone", "show", DOMAIN, "-n", OWNER)["settings"]["deletion-protection"] == ["on"])

    @action(1)
    def toggle_deletion_protection(self) -> None:
        was_protected = self.is_protected()
        self.up.ok("zone", "set", DOMAIN, f"--{'no-' if was_protected else ''}deletion-protection", "--yes")
        assert self.is_protected() != was_protected

    @action(2, when=lambda self: self.zone.only(Via.HAND).entries)
    def delete_and_undelete(self) -> None:
        """Delete the Zone by mistake. If it is protected, a record that is deleted with it stays published too."""
        self.up.ok("delete", f"zone/{DOMAIN}", "--no-wait")
        remaining = self.zone.only(Via.HAND, Via.UPDATE)
        if self.is_protected():
            remaining = self.zone
            eventually(lambda: self._assert_zone_reports("undelete"))
            key, (_, writer) = min(self.zone.only(Via.HAND).entries.items())
            self.up.ok("delete", f"recordset/{self._object_name(key)}", "--no-wait", namespace=writer.namespace)
            eventually(lambda: self._assert_zone_reports("deletion protection"))
        self._assert_reaches(remaining, was=self.zone)
        self.up.ok("zone", "undelete", DOMAIN, "--timeout=60s")
        self._assert_reaches(self.zone, was=remaining)
        self.up.ok("wait", f"zone/{DOMAIN}")
        self._forget_history()

    def _assert_reaches(self, zone: Zone, *, was: Zone) -> None:
        """Wait for the records of sources to change. If none must, there can be no interruption."""
        if zone != was:
            eventually(lambda: checks.assert_served(self.up, zone))
        checks.assert_served(self.up, zone)

    def _assert_zone_reports(self, text: str) -> None:
        assert text in json.dumps(self.up.read("get", "zone", DOMAIN, "-n", OWNER)["status"])

    def _forget_history(self) -> None:
        """Stop predicting rollbacks to earlier revisions, because a new Zone object may start a new history."""
        self.revisions = {}

    @action(1, when=lambda self: self.zone.entries and self.zone.only(Via.HAND) == self.zone)
    def move_and_return(self) -> None:
        """Hand the zone to a Zone in another namespace, and back. It keeps its records and keys throughout."""
        zone_class, zone = (self.up.read("get", kind, DOMAIN, "-n", OWNER) for kind in ("zoneclass", "zone"))
        home = [documents.declared_fields(each) for each in (zone, *self.up.record_sets())]
        away = [documents.moved(each, NEW_OWNER) for each in home]
        self.up.apply(new_namespace(NEW_OWNER), documents.moved(zone_class, NEW_OWNER))
        for old, new in ((home, away), (away, home)):
            self.up.apply(*new)
            handover = {"dns.appthrust.io/move-to": f"{new[0]['metadata']['namespace']}/{DOMAIN}"}
            self.up.apply(old[0] | {"metadata": old[0]["metadata"] | {"annotations": handover}})
            self.up.ok("delete", "-f", "-", "--timeout=60s", namespace=None, stdin=as_stream(*old))
            checks.assert_served(self.up, self.zone)
            self.up.ok("wait", f"zone/{DOMAIN}", namespace=new[0]["metadata"]["namespace"])
            self._check_signatures_and_serial()
        self._forget_history()

    # Views

    @action(2, name=st.sampled_from(NAMES), restart=st.booleans())
    def use_internal_view(self, name: str, restart: bool) -> None:
        """Add a view that includes the zone and has its own record and source. None of that shows in the zone."""
        self.up.ok("zone", "create", DOMAIN, "--name=inside", "--server-group=internal", "--name-server=ns.example.net")
        self.up.ok("zone", "set", "inside", "--allow-transfer=127.0.0.1", "--yes")
        self.up.ok("zone", "sources", "inside", "--select=labels=view=inside")
        self.up.ok("zone", "include", "inside", DOMAIN, "--timeout=60s")
        assert records_of(self.up.transfer(self.up.internal)) == self.zone.declared

        own = {key: RRset(60, frozenset({"10.0.0.1"})) for key in (Key(name, "A"), Key("intranet", "A"))}
        self.up.ok("record", "set", name, "A", "10.0.0.1", "--ttl=60", "--zone=inside", "--timeout=60s")
        service = documents.service(OWNER, Key("intranet", "A"), own[Key("intranet", "A")])
        service["metadata"]["labels"] = {"view": "inside"}
        self.up.apply(service)
        if restart:
            self.up.restart(kill=True)

        def assert_view_is_served() -> None:
            assert records_of(self.up.transfer(self.up.internal)) == self.zone.seen_through(own)

        eventually(assert_view_is_served)
        checks.assert_served(self.up, self.zone)
        self.up.ok("delete", f"service/{service['metadata']['name']}")
        eventually(self._assert_intranet_is_gone)
        self.up.ok("zone", "delete", "inside", "--yes", "--timeout=60s")

    def _assert_intranet_is_gone(self) -> None:
        assert Key("intranet", "A") not in map(checks.key_of, self.up.record_sets())

    # DNSSEC

    @action(2)
    def toggle_signing(self) -> None:
        self.up.ok("dnssec", "disable" if self.signing.enabled else "enable", DOMAIN, "--timeout=60s")
        self.signing = Signing(enabled=not self.signing.enabled)

    @action(1, when=lambda self: self.signing.enabled, role=st.sampled_from(["zsk", "ksk"]))
    def roll_over_key(self, role: str) -> None:
        result = self.up.run("dnssec", "rollover", DOMAIN, "--key", role)
        assert result.code == 0 or "cannot start" in result.stderr, result

    # Restarts, backup and restore

    @action(1, kill=st.booleans())
    def restart(self, kill: bool) -> None:
        self.up.restart(kill=kill)
        checks.assert_served(self.up, self.zone)

    @action(1)
    def back_up(self) -> None:
        path = str(self.up.folder / "backup.json")
        self.up.ok("backup", path, namespace=None)
        self.backup = Backup(path, self.zone, dict(self.keys), dict(self.revisions), self.signing)

    @action(1, when=lambda self: self.backup, one_zone=st.booleans())
    def restore_in_place(self, one_zone: bool) -> None:
        """Existing Services, update keys and DNSSEC keys are kept, and everything else returns to the backup."""
        assert self.backup
        # Restoring one zone does not bring back deleted Services.
        restored = self.backup.zone.only(Via.HAND, Via.UPDATE) if one_zone else self.backup.zone
        for key, entry in self.zone.only(Via.SOURCE).entries.items():
            earlier = [each for each in restored.keys_of(entry.writer) if each.name == key.name]
            try:
                restored = restored.remove(entry.writer, earlier).put(entry.writer, key, entry.rrset)
            except RefusedError:  # It would wait for the name, which the model does not cover.
                self._delete_service(key)
        eventually(lambda: checks.assert_programmed(self.up, self.zone))
        enabled = self.backup.signing.enabled
        self._restore(restored, Signing(enabled, self.signing.keys if enabled else frozenset()), one_zone=one_zone)

    @action(1, when=lambda self: self.backup)
    def restore_on_new_machine(self) -> None:
        assert self.backup
        self.up.reinstall()
        self.keys, self.revisions = dict(self.backup.keys), dict(self.backup.revisions)
        self.last_served = None  # The serial can go back if it grew by more than one per second.
        self._restore(self.backup.zone, self.backup.signing)
        self.up.apply(*map(new_namespace, TENANTS))  # A backup has only the namespaces that were in use.

    def _restore(self, zone: Zone, signing: Signing, *, one_zone: bool = False) -> None:
        assert self.backup
        self.up.ok(
            "restore", self.backup.path, "--prune", f"--zone={DOMAIN}" if one_zone else "--sources", namespace=None
        )
        self.zone, self.signing = zone, signing
        # The command returns before the controllers resume.
        self.up.ok("wait", f"zone/{DOMAIN}")
        eventually(self.up.assert_transferable)
        if signing.enabled:
            eventually(self._assert_signed)

    def _assert_signed(self) -> None:
        assert checks.key_signing_keys(self.up.transfer()), "the zone is not signed"
