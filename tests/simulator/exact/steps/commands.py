"""Commands that show a change before they make it, and commands that return to an earlier state."""

import json
import re
from copy import deepcopy
from dataclasses import replace
from typing import Final

from controllers.api.group import RECORD_SETS
from lib.base.timestamp import format_now
from tests.dns_api.cli.command import Result
from tests.simulator.cluster import Object
from tests.simulator.exact import manifests
from tests.simulator.exact.checks import parse_value
from tests.simulator.exact.content import Key, cut_above, look_up
from tests.simulator.exact.run import BrokenPromiseError, Run, require, step
from tests.simulator.exact.steps import copies, records
from tests.simulator.exact.tenancy import OWNER, Claim, Spec, Tenancy
from tests.simulator.generated.dice import Dice

type Line = tuple[str, int, str, str]
"""The full name, TTL, type and value of a record."""

_TYPES: Final = ("A", "AAAA", "CNAME", "TXT", "MX")
_ADDRESS_TYPES: Final = frozenset({"A", "AAAA", "CNAME"})
_DIFF_LINE: Final = re.compile(r"^ *([-+]) (\S+) (\d+) (\S+) (.*)$", re.MULTILINE)
_DERIVED_LINES: Final = re.compile(r"^Derived records in .*\n(  .*\n)*", re.MULTILINE)
_EXIT_REFUSED: Final = 1
_EXIT_CHANGES: Final = 2
_EXIT_LEFT_UNDONE: Final = 3
_MISTAKES: Final = 3


# Predictions


def _is_current(tenancy: Tenancy, claim: Claim) -> bool:
    return claim.published == claim.spec and tenancy.is_allowed(claim)


def _draw_new_claim(run: Run, dice: Dice) -> Claim:
    """Draw a RecordSet that its author does not have yet, and that the guides clearly accept or clearly refuse."""
    tenancy = run.main.tenancy
    keys = [(name, each) for name, types in run.installation.names.items() for each in types if each in _TYPES]
    name, rdtype = dice.pick("new record", keys)
    spec = replace(records.draw_spec(dice, rdtype), pointer="auto")
    claim = Claim(records.draw_author(dice, name), name, rdtype, spec, object_name=run.new_name())
    has_twin = any((each.author, each.key) == (claim.author, claim.key) for each in tenancy.claims)
    require(not has_twin and tenancy.verdict(claim) is not None, dice)
    return claim


def _current_claims(run: Run) -> list[Claim]:
    """Return the RecordSets that are served as declared, and with which no other of the namespace shares its name."""
    tenancy = run.main.tenancy
    places = [(each.author, each.key) for each in tenancy.claims]
    claims = [each for each in records.editable(run) if places.count((each.author, each.key)) == 1]
    return [each for each in claims if each.type in _TYPES and _is_current(tenancy, each)]


def _without(tenancy: Tenancy, claims: list[Claim]) -> Tenancy:
    """Return a copy of the zone's state after some deletions, before any waiting RecordSet has been admitted."""
    kept = [each for each in tenancy.claims if each not in claims]
    return deepcopy(replace(tenancy, claims=kept))


def _has_successor(tenancy: Tenancy, claims: list[Claim]) -> bool:
    """Return whether a waiting RecordSet could be published once these are deleted."""
    rest = _without(tenancy, claims)
    # A replacement in one step creates no name, so a wildcard that blocks a new name does not block the replacement.
    during_removal = replace(rest, leaving=[each for each in claims if each.published is not None])
    waiting = [each for each in rest.claims if each.published is None]
    return any(state.verdict(each) is not False for state in (during_removal, rest) for each in waiting)


def _lines(run: Run, claims: list[Claim]) -> set[Line]:
    return {
        (run.main.absolute(claim.name), claim.spec.ttl_s, claim.type, value)
        for claim in claims
        for value in claim.spec.values
    }


def _check_shown(result: Result, before: set[Line], after: set[Line]) -> None:
    """Compare the lines that start with - and + with the change in the main zone.

    The derived records are left out. They are in other zones, which `before` and `after` do not describe, and a command
    that does not ask shows none. `tests/simulation/test_previews.py` compares them with DNS.
    """
    shown: dict[str, set[Line]] = {"-": set(), "+": set()}
    for sign, name, ttl_s, rdtype, text in _DIFF_LINE.findall(_DERIVED_LINES.sub("", result.stdout)):
        shown[sign].add((name, int(ttl_s), rdtype, parse_value(rdtype, text)))
    removed, added = shown["-"] - shown["+"], shown["+"] - shown["-"]
    if (removed, added) != (before - after, after - before):
        raise BrokenPromiseError(f"command_shows_its_change: {before} became {after}, but the output is {result}")


def _check_served_at_once(run: Run, keys: list[Key]) -> None:
    """Check the result of a command that has just returned. It must have waited until these names had their answers."""
    replies = run.seen.replies(run.main)
    run.check(allows_gaps=not run.main.tenancy.replaces_in_one_step, has_several_writes=len(keys) > 1)
    for key in keys:
        if replies[key] != (wanted := look_up(run.main.content, *key)):
            raise BrokenPromiseError(f"command_does_what_it_says: it returned with {replies[key]}, and not {wanted}")


# `dns-api record`


def _record_arguments(run: Run, verb: str, claim: Claim) -> list[str]:
    values = [f'"{each}"' if claim.type == "TXT" and len(each) < 256 else each for each in sorted(claim.spec.values)]
    arguments = ["record", verb, run.main.absolute(claim.name), claim.type, *values]
    arguments += ["--zone", f"{OWNER}/{run.main}", "-n", claim.author]
    if verb != "delete":
        arguments.append(f"--ttl={claim.spec.ttl_s}")
    return arguments


def _run_record_command(run: Run, arguments: list[str], old: list[Claim], new: list[Claim]) -> None:
    """Run a command, first as a dry run. Both must show that `new` replaces `old`."""
    # A value that a delegation hides is reported as left undone, unless it is glue.
    may_be_hidden = any(cut_above(run.main.content, each.name) is not None for each in new)
    for flags in (["--dry-run"], ["--yes"]):
        result = run.command(*arguments, *flags, or_code=_EXIT_LEFT_UNDONE if may_be_hidden else None)
        _check_shown(result, _lines(run, old), _lines(run, new))


def _check_refused(run: Run, arguments: list[str], claim: Claim) -> None:
    """A dry run must predict the refusal, and the command must not leave a RecordSet that could take over later."""
    for flags in (["--dry-run"], ["--yes"]):
        run.command(*arguments, *flags, code=_EXIT_REFUSED)
    run.check()
    if name := _find_stored_name(run, claim):
        raise BrokenPromiseError(f"command_does_what_it_says: the refused RecordSet {name} remains")


def _find_stored_name(run: Run, claim: Claim) -> str:
    """Return the name that a command has given to a new RecordSet, or an empty string if there is none."""
    for each in run.cluster.list(RECORD_SETS):
        metadata, spec = each["metadata"], each["spec"]
        found = (metadata["namespace"], spec["zoneRef"]["name"], spec["name"], spec["type"])
        if found == (claim.author, run.main.name, *claim.key) and "deletionTimestamp" not in metadata:
            return str(metadata["name"])
    return ""


@step(5)
def create_with_command(run: Run, dice: Dice) -> None:
    """`record set` also replaces addresses with a CNAME, and the reverse."""
    tenancy = run.main.tenancy
    require(not tenancy.minimum_ttl_s, dice)
    claim, verb = _draw_new_claim(run, dice), dice.pick("verb", ("add", "set"))
    at_name = [each for each in tenancy.claims if each.name == claim.name]
    excluded = [each for each in at_name if each.author == claim.author and "CNAME" in (each.type, claim.type)]
    require(set(excluded) <= set(_current_claims(run)), dice)
    replaced = [each for each in excluded if verb == "set" and {each.type, claim.type} <= _ADDRESS_TYPES]
    verdict = _without(tenancy, replaced).verdict(claim)
    require(verdict is not None and not _has_successor(tenancy, replaced), dice)
    arguments = _record_arguments(run, verb, claim)
    run.ask_for(run.main, *claim.key)
    if not verdict:
        _check_refused(run, arguments, claim)
        return
    _run_record_command(run, arguments, replaced, [claim])
    claim.object_name = _find_stored_name(run, claim)
    for each in replaced:
        tenancy.remove(each)
    tenancy.claims.append(claim)
    _check_served_at_once(run, [claim.key])


@step(5)
def edit_with_command(run: Run, dice: Dice) -> None:
    """Add, replace or delete values. Deleting the last one deletes the RecordSet."""
    tenancy = run.main.tenancy
    require(not tenancy.minimum_ttl_s, dice)
    claim = dice.pick("record", _current_claims(run))
    verb = dice.pick("verb", ("set", "delete") if claim.type == "CNAME" else ("set", "delete", "add"))
    old, given = claim.spec, replace(records.draw_spec(dice, claim.type), pointer=claim.spec.pointer)
    if verb == "delete":
        given = replace(old, values=frozenset({min(old.values)}))
    values = {"set": given.values, "add": old.values | given.values, "delete": old.values - given.values}[verb]
    require(values or not _has_successor(tenancy, [claim]), dice)
    edited = replace(claim, spec=replace(given, values=values))
    _run_record_command(run, _record_arguments(run, verb, replace(claim, spec=given)), [claim], [edited])
    if values:
        claim.spec = edited.spec
    else:
        tenancy.remove(claim)
    _check_served_at_once(run, [claim.key])


@step(in_use=6)
def proxy_with_command(run: Run, dice: Dice) -> None:
    """`record set` turns Cloudflare's proxy on or off. A later edit that does not mention the proxy keeps the setting."""
    require(run.main.provider == "cloudflare" and not run.main.tenancy.minimum_ttl_s, dice)
    claim = dice.pick("record", [each for each in _current_claims(run) if each.type == "A"])
    require(not _has_successor(run.main.tenancy, [claim]), dice)
    arguments = ["record", "set", run.main.absolute(claim.name), "A", f"--zone={OWNER}/{run.main}", "-n", claim.author]
    flags = ["--no-proxied", f"--ttl={claim.spec.ttl_s}"] if claim.spec.is_proxied else ["--proxied"]
    run.declare(claim, replace(claim.spec, is_proxied=not claim.spec.is_proxied))
    run.command(*arguments, *flags)
    run.command(*arguments, *sorted(claim.spec.values))
    run.check()
    # The command now owns the TTL fields, so the server-side apply of a later step could not remove them.
    run.delete(run.main, claim)
    run.check()


# `dns-api plan`


@step(5)
def plan_and_apply(run: Run, dice: Dice) -> None:
    """The plan of a manifest says whether the RecordSet is rejected, and which of its fields change."""
    main = run.main
    require(not main.tenancy.minimum_ttl_s, dice)
    is_new = dice.chance("new", 0.6)
    claim = _draw_new_claim(run, dice) if is_new else dice.pick("record", _current_claims(run))
    spec = replace(records.draw_spec(dice, claim.type), pointer=claim.spec.pointer)
    before = {} if is_new else _content_fields(manifests.record_set(run.cluster, main, claim))
    manifest = manifests.record_set(run.cluster, main, replace(claim, spec=spec))
    is_rejected = is_new and not main.tenancy.verdict(claim)
    require(before != _content_fields(manifest), dice)

    arguments = ("plan", "--force", "-f", "-", "-o", "json")
    result = run.command(*arguments, stdin=json.dumps(manifest), code=_EXIT_REFUSED if is_rejected else _EXIT_CHANGES)
    if not is_rejected:
        _check_planned(json.loads(result.stdout), claim, before, _content_fields(manifest))
    if is_new:
        run.ask_for(main, *claim.key)
        main.tenancy.claims.append(claim)
    run.write(main, claim, spec)
    run.check()


def _content_fields(manifest: Object) -> dict[str, set[str]]:
    """Return the TTL and the body of a RecordSet by field path."""
    spec = manifest["spec"]
    body = spec["type"].lower()
    fields = {"ttl": spec["ttl"]} | {f"{body}.{name}": value for name, value in spec[body].items()}
    return {path: _as_set(value) for path, value in fields.items()}


def _as_set(value: object) -> set[str]:
    return {json.dumps(each, sort_keys=True) for each in (value if isinstance(value, list) else [value])}


def _check_planned(plan: Object, claim: Claim, before: dict[str, set[str]], after: dict[str, set[str]]) -> None:
    entries = [each for zone in plan["zones"] for each in zone["recordSets"] if each["effect"] != "none"]
    effect = "change" if before else "create"
    for entry in entries:
        if (entry["recordName"], entry["type"], entry["effect"]) != (*claim.key, effect):
            continue
        planned = before | {each["field"]: _as_set(each["after"]) for each in entry["changes"]}
        if all(planned.get(path) == value for path, value in after.items()):
            return
    raise BrokenPromiseError(f"command_shows_its_change: {claim} gets {after}, but the plan has {entries}")


# Ways back


@step(3)
def roll_back(run: Run, dice: Dice) -> None:
    """A rollback returns the records of all namespaces."""
    chosen = _choose_reversible(run, dice, _current_claims(run))
    checkpoint = format_now()
    run.world.sleep(2.0)  # The history has times in seconds.
    before = _lines(run, chosen)
    mistakes = _make_mistakes(run, dice, chosen)
    result = run.command("zone", "rollback", f"{OWNER}/{run.main}", "--to", checkpoint, "--yes")
    _check_shown(result, _lines(run, mistakes), before)
    _undo_in_model(run, chosen, mistakes, keeps_annotations=True)
    _check_served_at_once(run, [each.key for each in chosen])


@step(1.5)
def restore_backup(run: Run, dice: Dice) -> None:
    """A restore does too. It also deletes the RecordSets that are newer than the backup."""
    chosen = _choose_reversible(run, dice, _current_claims(run))
    file = str(run.cluster.folder / f"{run.new_name()}.json")
    run.command("backup", file)
    mistakes = _make_mistakes(run, dice, chosen)
    with run.disturbed("a restore pauses the controllers"):
        run.command("restore", file, "--zone", f"{OWNER}/{run.main}", "--prune")
        _undo_in_model(run, chosen, mistakes, keeps_annotations=True)


@step(3)
def import_earlier_export(run: Run, dice: Dice) -> None:
    """An import returns the records of the Zone's namespace."""
    require(copies.can_import(run), dice)
    chosen = _choose_reversible(run, dice, [each for each in _current_claims(run) if each.author == OWNER])
    text = copies.export(run, dice)
    before = _lines(run, chosen)
    mistakes = _make_mistakes(run, dice, chosen)
    _check_shown(copies.import_text(run, text, "--prune", "--max-prune=100", "--yes"), _lines(run, mistakes), before)
    _undo_in_model(run, chosen, mistakes, keeps_annotations=False)
    _check_served_at_once(run, [each.key for each in chosen])


def _choose_reversible(run: Run, dice: Dice, candidates: list[Claim]) -> list[Claim]:
    """Choose RecordSets whose names nobody takes while they are deleted, and which can then return in any order."""
    tenancy = run.main.tenancy
    # A rollback would also undo the edits that the zone has rejected.
    require(not tenancy.minimum_ttl_s and all(each.published == each.spec for each in tenancy.published), dice)
    free = [each for each in candidates if not _has_successor(tenancy, [each])]
    returning = [each for each in free if _without(tenancy, [each]).verdict(each)]
    chosen = list(dict.fromkeys(dice.pick(f"record {number}", returning) for number in range(_MISTAKES)))
    rest = _without(tenancy, chosen)
    require(not _has_successor(tenancy, chosen) and all(map(rest.verdict, chosen)), dice)
    return chosen


def _make_mistakes(run: Run, dice: Dice, chosen: list[Claim]) -> list[Claim]:
    """Edit or delete each RecordSet, and create one more. Return the wrong ones, which replace `chosen` in the model."""
    main, claims = run.main, run.main.tenancy.claims
    mistakes = [run.create(main, OWNER, ("mistake", "TXT"), Spec(frozenset({"wrong"}), min(records.TTLS_S)))]
    for original in chosen:
        about = dice.about(original.key)
        claim = claims[claims.index(original)] = replace(original)
        if about.chance("delete", 0.5):
            run.delete(main, claim)
        else:
            run.write(main, claim, replace(records.draw_spec(about, claim.type), pointer=claim.spec.pointer))
            mistakes.append(claim)
        run.check()
    return mistakes


def _undo_in_model(run: Run, chosen: list[Claim], mistakes: list[Claim], *, keeps_annotations: bool) -> None:
    """Tell the model that the RecordSets are back. A zone file lacks the annotation for PTR records."""
    tenancy = run.main.tenancy
    added, *edited = mistakes
    tenancy.remove(added)
    for original in chosen:
        if claim := next((each for each in edited if each.key == original.key), None):
            claim.spec = original.spec
            continue
        spec = original.spec if keeps_annotations else replace(original.spec, pointer="auto")
        tenancy.claims.append(Claim(original.author, *original.key, spec, object_name=_find_stored_name(run, original)))
