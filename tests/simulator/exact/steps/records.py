"""All namespaces create, edit and delete RecordSets at the same few names."""

from dataclasses import replace
from typing import Final

from tests.simulator.exact.content import Key
from tests.simulator.exact.installation import ADDRESSES, CAPPED
from tests.simulator.exact.model import CHILD, HOSTED, Zone
from tests.simulator.exact.run import Run, step
from tests.simulator.exact.tenancy import ACME, CHALLENGE, OWNER, Claim, Spec
from tests.simulator.generated.dice import Dice
from tests.simulator.site import OTHER_TEAM, SHOP

TTLS_S: Final = (60, 61, 70)
"""They are short, because each second that a rollover waits for them costs time to simulate."""
_VALUES: Final = {
    "A": ADDRESSES,
    "AAAA": ("2001:db8::1", "2001:db8::2", "2001:db8::3"),
    "CNAME": ("pool.edge.test.", "hop.edge.test.", "www.example.net."),
    "TXT": ("v=spf1 -all", "Token", "token", "a;b " * 80 + "end"),
    "MX": ("10 mx1.example.net.", "20 mx1.example.net.", "10 mx2.example.net."),
    "NS": ("ns1.example.net.", "ns2.example.net.", "ns3.example.net."),
    "SRV": ("10 5 5060 sip.example.net.", "10 5 5061 sip.example.net."),
    "CAA": ('0 issue "ca.example.net"', '0 issuewild "ca.example.org"'),
    "HTTPS": ("1 svc1.example.net.", "2 svc2.example.net."),
    "DNAME": ("example.net.", "example.org."),
    "DS": (f"1 13 2 {'ab' * 32}", f"2 13 2 {'cd' * 32}"),
    "PTR": ("manual.example.net.", "other.example.net."),
}


def draw_spec(dice: Dice, rdtype: str) -> Spec:
    count = 1 if rdtype in ("CNAME", "DNAME") else dice.pick("count", (1, 2, 3))
    values = frozenset(dice.pick(f"value {number}", _VALUES[rdtype]) for number in range(count))
    pointer = dice.pick_weighted("pointer", {"auto": 5, "prefer": 1, "never": 1}) if rdtype == "A" else "auto"
    return Spec(values, dice.pick("TTL", TTLS_S), pointer=pointer)


def draw_key(run: Run, dice: Dice) -> Key:
    name = dice.pick("name", run.installation.names)
    return name, dice.pick("type", run.installation.names[name])


def draw_author(dice: Dice, name: str) -> str:
    weights = {OWNER: 2.0, SHOP: 3.0, OTHER_TEAM: 3.0, CAPPED: 1.0, ACME: 1.5 if name.startswith(CHALLENGE) else 0.1}
    return dice.pick_weighted("author", weights)


def editable(run: Run, zone: Zone | None = None) -> list[Claim]:
    """Return the RecordSets that were applied as manifests. In the main zone, these are the ones that compete."""
    zone = zone or run.main
    claims = [each for each in zone.tenancy.claims if each.writer == "manifest"]
    return [each for each in claims if zone is not run.main or each.name in run.installation.names]


def allows_gaps(run: Run, old: Claim) -> bool:
    """Return whether the documentation allows a name to be missing while another RecordSet replaces this one."""
    has_successor = any(each.name == old.name and not each.published for each in run.main.tenancy.claims)
    return has_successor and not run.main.tenancy.replaces_in_one_step


def add_first_records(run: Run, dice: Dice) -> None:
    for name, types in run.installation.names.items():
        if dice.chance(f"first {name}", 0.25) and types[0] != "NS":
            run.create(run.main, OWNER, (name, types[0]), draw_spec(dice.about(name), types[0]))


@step(24, in_use=12, tolerates_faults=True)
def create_record(run: Run, dice: Dice) -> None:
    key = draw_key(run, dice)
    run.create(run.main, draw_author(dice, key[0]), key, draw_spec(dice, key[1]))
    run.check()


@step(12, in_use=6, tolerates_faults=True)
def edit_record(run: Run, dice: Dice) -> None:
    claim = dice.pick_weighted("record", {each: 3 if each.published else 1 for each in editable(run)})
    drawn = draw_spec(dice, claim.type)
    field = dice.pick_weighted("field", {"values": 3, "ttl_s": 1, "pointer": 1 if claim.type == "A" else 0.01})
    run.write(run.main, claim, replace(claim.spec, **{field: getattr(drawn, field)}))
    run.check()


@step(17, in_use=4, tolerates_faults=True)
def delete_record(run: Run, dice: Dice) -> None:
    claim = dice.pick_weighted("record", {each: 2 if each.published else 1 for each in editable(run)})
    run.delete(run.main, claim)
    run.check(allows_gaps=allows_gaps(run, claim))


@step(2)
def disable_or_enable_record(run: Run, dice: Dice) -> None:
    allowed = [each for each in editable(run) if run.main.tenancy.is_allowed(each)]
    claim = dice.pick_weighted("record", {each: 10 if each.spec.is_disabled else 1 for each in allowed})
    run.write(run.main, claim, replace(claim.spec, is_disabled=not claim.spec.is_disabled))
    run.check(allows_gaps=allows_gaps(run, claim))


@step(4, in_use=2, tolerates_faults=True)
def replace_record(run: Run, dice: Dice) -> None:
    """Another RecordSet takes over a name, perhaps with another type, and the name keeps resolving."""
    old = dice.pick("record", (each for each in editable(run) if each.published))
    types = [each for each in run.installation.names[old.name] if each == old.type or "CNAME" in (each, old.type)]
    rdtype = dice.pick("type", types)
    run.create(run.main, old.author, (old.name, rdtype), draw_spec(dice, rdtype))
    run.check()
    run.delete(run.main, old)
    run.check(allows_gaps=allows_gaps(run, old))


@step(3, in_use=1, tolerates_faults=True)
def edit_in_a_hurry(run: Run, dice: Dice) -> None:
    """Each edit arrives while the previous one is on its way. The last one goes back to the first value, or on."""
    claim = dice.pick("record", (each for each in editable(run) if each.published and each.type != "A"))
    first = claim.spec
    for number in range(3):
        run.write(run.main, claim, draw_spec(dice.about(number), claim.type))
        run.note_passing_state()
        run.world.sleep(dice.pick(f"pause {number}", (0.0, 0.02, 0.1, 0.6)))
    if dice.chance("back", 0.5):
        run.write(run.main, claim, first)
    run.check(allows_gaps=True)


@step(1.5)
def ask_for_reserved_name(run: Run, dice: Dice) -> None:
    """The names of the name servers and of a child zone are the owner's, whatever it has granted."""
    tenancy = run.main.tenancy
    keys = [(name, rdtype) for name in tenancy.name_servers for rdtype in ("AAAA", "TXT", "NS")]
    keys += [key for _ in tenancy.children for key in ((CHILD, "NS"), (f"x.{CHILD}", "A"))]
    key = dice.pick("record", keys)
    questions = {name: set(asked) for name, asked in run.seen.questions.items()}
    claim = run.create(run.main, dice.pick("author", (SHOP, OTHER_TEAM)), key, draw_spec(dice, key[1]))
    run.seen.questions = questions  # The model does not have the addresses of name servers. The status must do.
    run.check()
    run.delete(run.main, claim)
    run.check()


@step(3)
def secure_delegation(run: Run, dice: Dice) -> None:
    """Only the parties to a delegation can give it DS records."""
    cuts = [each for each in editable(run) if each.published and each.type == "NS" and run.main.provider == HOSTED]
    cut = dice.pick("delegation", cuts)
    claim = run.create(run.main, draw_author(dice, cut.name), (cut.name, "DS"), draw_spec(dice, "DS"))
    run.check()
    run.delete(run.main, claim)
    run.check()
