"""An undo reverses the values of one action, in all its zones, and keeps what others have done since."""

import random
from dataclasses import dataclass, replace

import pytest

from controllers.api.update_key import DYNAMIC_LABEL, UPDATE_KEYS, VALUES_ANNOTATION
from tests.effort import effort
from tests.simulation.undo_sites import on_call
from tests.simulator.site import HOSTED, OUTSIDER, SHOP, Change

pytestmark = pytest.mark.slow
SPF, NEWER_SPF = "v=spf1 mx -all", "v=spf1 a -all"


@pytest.fixture
def user():
    with on_call() as user:
        yield user


def test_later_value_ttl_and_comment_stay(user):
    first = user.act("record add z0.test TXT site-verification=abc --ttl 300")
    user.act(f"record add z0.test TXT '{SPF}' --ttl 600 --comment mail")
    for _ in range(2):
        user.act(f"zone undo --action {first}")
        stored = user.stored("@", "TXT")
        assert (user.values("@", "TXT"), stored["spec"]["ttl"]) == ({SPF}, 600)
        assert "mail" in stored["metadata"]["annotations"].values()


@pytest.mark.parametrize(
    ("before", "action", "later", "cause"),
    [
        ("set TXT 'v=spf1 -all'", f"set TXT '{SPF}'", f"set TXT '{NEWER_SPF}'", "is gone"),
        (f"set TXT '{SPF}' other", "set TXT other", f"add TXT '{NEWER_SPF}'", "cannot stand beside"),
        (f"set TXT '{SPF}'", "delete TXT", f"add TXT '{NEWER_SPF}'", "cannot stand beside"),
        ("set TXT 'v=DMARC1; p=none'", "delete TXT", "add TXT 'v=DMARC1; p=reject'", "cannot stand beside"),
        ("set CNAME a.example.net", "delete CNAME", "add CNAME b.example.net", "cannot stand beside"),
        ("set MX '0 .'", "delete MX", "add MX '10 mx.example.net'", "cannot stand beside"),
        ("set A 192.0.2.11 --ttl 60", "set A --ttl 120", "set A --ttl 180", "its TTL has been changed again"),
        (
            "set A 192.0.2.11 --comment a",
            "set A --comment b",
            "set A --comment c",
            "its comment has been changed again",
        ),
        ("set A 192.0.2.11", "set A 192.0.2.2", "delete A", "has been deleted since"),
        ("set TXT other", "add A 192.0.2.11", "set A --comment keep", "its comment has been changed since"),
        (
            "set A 192.0.2.11 && set A --disable",
            "set A --enable",
            "add A 192.0.2.2",
            "only a whole record set can be disabled",
        ),
    ],
)
def test_record_set_is_left_alone_and_named(user, before, action, later, cause):
    def edit(text):
        verb, rest = text.split(" ", 1)
        return user.act(f"record {verb} x.z0.test {rest}")

    for each in before.split(" && "):
        edit(each)
    undone, kind = edit(action), action.split()[1]
    edit(later)
    stored = user.stored("x", kind)
    result = user.run(f"zone undo --action {undone} --yes", code=3)
    assert f"x.z0.test {kind} is left as it is, because" in result.stderr
    assert cause in result.stderr
    assert user.stored("x", kind) == stored
    assert "x.z0.test" in user.follow(result.stderr, "zone history").stdout


@pytest.mark.parametrize("later", ["A 192.0.2.2", "TXT later"])
def test_addresses_stay_if_the_cname_that_they_replaced_cannot_return(user, later):
    user.act("record add x.z0.test CNAME a.example.net")
    swap = user.act("record set x.z0.test A 192.0.2.11")
    user.act(f"record add x.z0.test {later}")
    assert "x.z0.test A is left as it is" in user.run(f"zone undo --action {swap} --yes", code=3).stderr
    assert "192.0.2.11" in user.values("x")


@pytest.mark.parametrize(
    ("before", "action"),
    [("A 93.184.216.1 --proxied", "delete x.z0.test A"), ("A 93.184.216.1", "set x.z0.test A --proxied")],
)
def test_undo_publishes_no_origin_that_was_only_ever_proxied(before, action):
    with on_call("cloudflare") as user:
        user.act(f"record add x.z0.test {before}")
        undone = user.act(f"record {action}")
        user.act("record add x.z0.test A 93.184.216.2")
        stored = user.stored("x")["spec"]
        assert "proxied" in user.run(f"zone undo --action {undone} --yes", code=3).stderr
        assert user.stored("x")["spec"] == stored


def test_undo_that_is_needed_again_lacks_no_changes(user):
    user.act("record add x.z0.test A 192.0.2.11")
    deletion = user.act("record delete x.z0.test A")
    user.act(f"zone undo --action {deletion}")
    user.act("record delete x.z0.test A")
    user.act(f"zone undo --action {deletion}")
    assert (user.values("x"), [each for each in user.entries() if each["incomplete"]]) == ({"192.0.2.11"}, [])


def test_undo_does_not_claim_to_have_ended_an_eviction(user):
    user.cluster.apply(user.views[0].record_set(Change(SHOP, "blog", "192.0.2.11")))
    user.views[0].wait_for("blog", "192.0.2.11")
    user.act(f"zone evict z0.test {SHOP} --name blog")
    user.follow(user.run("zone undo z0.test --yes", code=3).stderr, "zone evict")
    user.views[0].wait_for("blog", "192.0.2.11")


def test_undo_after_a_grant_does_not_delete_the_records_that_had_waited_for_it(user):
    user.cluster.apply(user.views[0].record_set(Change(OUTSIDER, "blog", "192.0.2.11")))
    user.world.sleep(10)
    user.act(f"zone grant z0.test {OUTSIDER} blog")
    user.world.sleep(60)
    assert "Grant was" in user.run("zone undo z0.test --yes", code=1).stderr
    assert user.values("blog") == {"192.0.2.11"}


def test_key_can_update_the_record_that_it_had_taken_over_after_an_undo():
    with on_call(gateway=True) as user:
        user.act("record add acme.app.z0.test A 192.0.2.11")
        user.update(0, "first.app", "192.0.2.11")
        keys = user.cluster.list(UPDATE_KEYS)
        for adopt, address in ((True, "192.0.2.2"), (False, "192.0.2.3")):
            for each in keys:
                user.cluster.patch(each, {"spec": {"adopt": adopt}})
            user.world.sleep(10)
            user.update(0, "acme.app", address)
            user.act(f"zone undo --action {user.act('record delete acme.app.z0.test A --force')}")
        assert user.values("acme.app") == {"192.0.2.3"}


def test_empty_name_does_not_stand_for_all_names(user):
    assert "must not be empty" in user.run("zone undo z0.test --name '' --yes", code=2).stderr


def test_hand_written_pointer_returns_over_a_generated_one(user):
    user.run("zone create 192.0.2.0/24 --zone-class z0 --yes")
    user.act("record add pc.z0.test A 192.0.2.5")
    user.act("record add 192.0.2.5 PTR www.example.net")
    action = user.act("record delete 192.0.2.5 PTR")
    user.world.sleep(30)
    assert "pc.z0.test" in user.run("record list 2.0.192.in-addr.arpa").stdout
    user.act(f"zone undo --action {action}")
    user.world.sleep(30)
    listed = user.run("record list 2.0.192.in-addr.arpa").stdout
    assert ("www.example.net" in listed, "pc.z0.test" in listed) == (True, False)


def test_actions_can_be_undone_one_after_another(user):
    actions = [user.act(f"record set x.z0.test A 192.0.2.{each} --ttl {60 * each}") for each in (1, 2, 3)]
    for action, left in zip(reversed(actions), ({"192.0.2.2"}, {"192.0.2.1"}, set()), strict=True):
        user.act(f"zone undo --action {action}")
        assert user.values("x") == left


def test_edits_that_the_manager_sees_at_once_stay_two_actions(user):
    user.act("record add x.z0.test A 192.0.2.11")
    first, second, third = (user.act(f"record add x.z0.test A 192.0.2.{each} --no-wait") for each in (2, 3, 4))
    assert [each["action"] for each in user.entries()[-3:]] == [first, second, third]
    user.act(f"zone undo --action {second}")
    assert user.values("x") == {"192.0.2.11", "192.0.2.2", "192.0.2.4"}


def test_edits_that_no_manager_saw_apart_are_not_undone_together(user):
    user.act("record add x.z0.test A 192.0.2.11")
    user.world.sleep(10)
    user.cluster.remove_managers()
    *_, latest = (user.act(f"record add x.z0.test A 192.0.2.{each} --no-wait") for each in (2, 3))
    user.cluster.restore_managers()
    user.views[0].wait_for("x", "192.0.2.11", "192.0.2.2", "192.0.2.3")
    assert "together with earlier edits" in user.run(f"zone undo --action {latest} --yes", code=3).stderr
    assert len(user.values("x")) == 3


@pytest.mark.parametrize("way_back", ["zone undo z0.test", "zone rollback z0.test --to {revision}"])
def test_forced_edit_of_a_keys_record_is_part_of_the_action(way_back):
    with on_call(gateway=True) as user:
        user.act("record add www.z0.test A 192.0.2.11")
        user.update(0, "acme.app", "192.0.2.11")
        revision = user.entries()[-1]["number"]
        user.act("record replace 192.0.2.11 192.0.2.2 --force")
        assert [len(each["changes"]) for each in user.entries() if each["number"] > revision] == [2]
        user.act(way_back.format(revision=revision))
        assert (user.values("www"), user.values("acme.app")) == ({"192.0.2.11"}, {"192.0.2.11"})

        origins = user.stored("acme.app")["metadata"]["annotations"][VALUES_ANNOTATION]
        user.act("record delete acme.app.z0.test A --force")
        user.act("zone undo z0.test")
        assert user.stored("acme.app")["metadata"]["annotations"][VALUES_ANNOTATION] == origins
        assert DYNAMIC_LABEL in user.stored("acme.app")["metadata"]["labels"]
        user.update(0, "acme.app", "192.0.2.9")


@dataclass(frozen=True)
class State:
    values: frozenset[str]
    ttl: int
    comment: str


def reverse(before, after, current):
    """Return the state after an undo, or "alone" if the guide says that the record set is left as it is."""
    if current == after:
        return before
    if current == before:
        return current
    if current is None:
        return "alone"
    old, new = (each.values if each else frozenset() for each in (before, after))
    values = (current.values - (new - old)) | (old - new)
    fields = {}
    for name in ("ttl", "comment") if before and after else ():
        first, second, now = (getattr(each, name) for each in (before, after, current))
        if first != second:
            fields[name] = first if now in (first, second) else None
    if not new - old <= current.values or not values or None in fields.values():
        return "alone"
    return replace(current, values=values, **fields)


@pytest.mark.parametrize("seed", range(effort(3, full=30)))
def test_any_action_can_be_undone_alone(seed):
    """Two authors edit the values of a few record sets in three zones. Some belong to an update key."""
    dice, numbers = random.Random(seed), iter(range(1, 250))
    with on_call(HOSTED, "route53", "cloudflare", gateway=True) as user:
        places = [(zone, label) for zone in range(3) for label in ("n0", "n1")]
        user.update(0, "n0", "198.18.9.1")

        def read():
            return {(zone, label): read_one(zone, label) for zone, label in places}

        def read_one(zone, label):
            if (stored := user.stored(label, zone=zone)) is None:
                return None
            return State(frozenset(stored["spec"]["a"]["addresses"]), stored["spec"]["ttl"], user.comment(label, zone))

        def draw(model):
            (zone, label), number = dice.choice(places), next(numbers)
            name, state = f"{label}.z{zone}.test A", model[zone, label]
            shared = dice.choice(["198.18.9.1", f"198.18.0.{number}"])
            if state is None:
                return f"record add {name} {shared} --ttl 300"
            value = dice.choice(sorted(state.values))
            choices = [f"add {name} {shared}", f"add {name} 198.18.0.{number}", f"delete {name} {value}"]
            choices += [f"set {name} --ttl {300 + number}", f"set {name} --comment c{number}"]
            choices += 2 * [f"replace {value} 198.18.1.{number}"]
            return f"record {dice.choice(choices)} --force"

        model, made = read(), []
        for turn in range(16):
            action = user.act(f"{draw(model)} --message {('alice', 'bob')[turn % 2]}")
            before, model = model, read()
            if before != model:
                made.append((action, before, model))
        assert [each["action"] for each in user.actions("--since 1d") if each["message"]] == [each[0] for each in made]

        for action, before, after in dice.sample(made, 4):
            changed = [each for each in places if before[each] != after[each]]
            expected = {each: reverse(before[each], after[each], model[each]) for each in changed}
            alone = [each for each in changed if expected[each] == "alone"]
            result = user.run(f"zone undo --action {action} --yes", code=3 if alone else 0)
            assert all(f"{label}.z{zone}.test A is left as it is" in result.stderr for zone, label in alone)
            model |= {each: state for each, state in expected.items() if state != "alone"}
            assert read() == model, (before, after)
            for (zone, label), state in model.items():
                assert user.values(label, zone=zone) == (state.values if state else set())
