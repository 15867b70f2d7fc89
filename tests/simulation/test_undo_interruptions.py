"""An undo takes back the action that the user means, also after a failure and while the manager is away."""

import re
import shlex
from itertools import count
from unittest.mock import patch

import pytest

from tests.simulation.undo_sites import on_call
from tests.simulator import faults
from tests.simulator.site import HOSTED

pytestmark = pytest.mark.slow
OLD, NEW = "192.0.2.11", "192.0.2.2"


def test_one_undo_restores_four_zones_at_three_providers_wherever_it_is_killed():
    with on_call(HOSTED, HOSTED, "route53", "cloudflare", gateway=True) as user:
        for zone in range(4):
            user.act(f"record add www.z{zone}.test A {OLD} 192.0.2.77 --ttl 300")
        user.act(f"record add z2.test TXT 'v=spf1 ip4:{OLD} -all' verification")
        user.update(0, "acme.app", OLD)

        def answers():
            addresses = [user.values("www", zone=zone) for zone in range(4)]
            return addresses, user.values("acme.app"), user.values("@", "TXT", zone=2)

        before = answers()
        for writes in count(1):
            replaced = user.run(f"record replace {OLD} {NEW} --force --yes")
            assert OLD not in str(answers())
            with faults.kill_command_at_write(user.cluster, writes) as killed:
                user.follow(replaced.stderr, "zone undo")
            user.world.sleep(writes % 2 * 120)
            user.follow(replaced.stderr, "zone undo")
            assert answers() == before
            *_, replacement, undo = user.actions()
            assert [(each["summary"], len(each["zones"])) for each in (replacement, undo)] == [
                ("Changed 6 record sets", 4)
            ] * 2
            if not killed:
                break
        assert writes == 7


@pytest.fixture
def user():
    with on_call() as user:
        yield user


def load(user, size, prefix):
    text = "".join(f"h{each} 300 A {prefix}.{each + 1}\n" for each in range(size))
    user.run("zone import - --origin z0.test --apply --yes", stdin=text)


def prefixes(user, size):
    return {address.rpartition(".")[0] for each in range(size) for address in user.values(f"h{each}")}


@pytest.mark.parametrize("writes", [1, 40, 80])
def test_repeating_a_killed_undo_finishes_it_and_one_more_brings_back_all(user, writes):
    load(user, 80, "198.18.1")
    load(user, 80, "198.18.2")
    with faults.kill_command_at_write(user.cluster, writes) as killed:
        user.run("zone undo z0.test --yes")
    assert killed
    user.world.sleep(60)
    assert "finishes an undo" in user.run("zone undo z0.test --yes").stdout
    assert prefixes(user, 80) == {"198.18.1"}
    user.run("zone undo z0.test --yes")
    assert prefixes(user, 80) == {"198.18.2"}


def test_failed_undo_names_a_command_that_is_safe_to_repeat(user):
    load(user, 3, "198.18.1")
    load(user, 3, "198.18.2")
    user.world.sleep(10)
    user.cluster.remove_managers()
    failed = user.run("zone undo z0.test --yes --timeout 5s", code=1)
    user.cluster.restore_managers()
    for _ in range(2):
        user.follow(failed.output, "zone undo")
        assert prefixes(user, 3) == {"198.18.1"}


@pytest.mark.parametrize(
    "edit",
    [
        "record set h0.z0.test A 198.51.100.1",
        "record add new.z0.test A 198.51.100.1",
        "record delete h0.z0.test A",
        "record set h0.z0.test A --comment later",
        "zone set z0.test --negative-ttl 77",
        "zone grant z0.test blog blog",
    ],
)
def test_undo_does_not_skip_an_edit_that_the_manager_has_not_seen(user, edit):
    load(user, 1, "198.18.1")
    user.act(f"record add wanted.z0.test A {OLD}")
    user.world.sleep(10)
    user.cluster.remove_managers()
    user.act(f"{edit} --no-wait")
    user.run("zone undo z0.test --yes --timeout 5s", code=1)
    assert "deletionTimestamp" not in user.stored("wanted")["metadata"]

    user.cluster.restore_managers()
    user.world.sleep(60)
    result = user.run("zone undo z0.test --yes", code=None)
    assert result.code == (0 if edit.startswith("record") and "comment" not in edit else 1), result
    assert (user.values("wanted"), user.values("h0"), user.values("new")) == ({OLD}, {"198.18.1.1"}, set())


def test_undo_after_the_restore_of_a_deleted_zone_takes_back_the_latest_edit(user):
    user.act(f"record add www.z0.test A {OLD}")
    user.act("record set www.z0.test A --comment first")
    user.act(f"record set www.z0.test A {NEW}")
    user.world.sleep(10)
    deleted = user.run("zone delete z0.test --with-records --yes").output
    user.cluster.cli.ok(*shlex.split(re.search(r"dns-api (restore [^`\n]+)", deleted)[1]))
    user.views[0].wait_for("www", NEW)
    user.act("zone undo z0.test")
    assert user.values("www") == {OLD}


def test_undo_that_is_interrupted_from_the_keyboard_names_the_command_that_finishes_it(user):
    load(user, 3, "198.18.1")
    load(user, 3, "198.18.2")
    with patch("dns_api.cli.change.require_confirmation", side_effect=KeyboardInterrupt):
        interrupted = user.run("zone undo z0.test", code=130)
    user.follow(interrupted.stderr, "zone undo")
    assert prefixes(user, 3) == {"198.18.1"}


def test_comment_that_no_manager_saw_is_kept(user):
    creation = user.act(f"record add x.z0.test A {OLD}")
    user.world.sleep(10)
    user.cluster.remove_managers()
    user.act("record set x.z0.test A --comment keep --no-wait")
    user.cluster.restore_managers()
    user.world.sleep(60)
    assert "lacks the latest edit" in user.run("zone undo z0.test --yes", code=1).stderr
    user.run(f"zone undo --action {creation} --yes", code=3)
    assert user.comment("x") == "keep"


def test_disabled_record_that_was_deleted_while_no_manager_ran_returns(user):
    for each in (f"add x.z0.test A {OLD}", "set x.z0.test A --disable", f"add wanted.z0.test A {OLD}"):
        user.act(f"record {each}")
    user.world.sleep(10)
    user.cluster.remove_managers()
    user.act("record delete x.z0.test A --no-wait")
    user.cluster.restore_managers()
    user.world.sleep(60)
    user.act("zone undo z0.test")
    assert (user.values("wanted"), user.stored("x")["spec"]["disabled"]) == ({OLD}, True)
