"""Several zones, and a user who edits them with commands and reads their history."""

import json
import shlex
from contextlib import contextmanager

from controllers.api.group import DESCRIPTION, RECORD_SETS
from tests.simulator.cluster import Features, run_cluster
from tests.simulator.paths import UpdatePath
from tests.simulator.site import HOSTED, PLATFORM, Change, Site, create_namespaces
from tests.support.advice import find_commands


class OnCall:
    """The zones are z0.test, z1.test and so on."""

    def __init__(self, cluster, providers):
        self.cluster, self.world = cluster, cluster.world
        self.sites = [Site(cluster, f"z{number}", each) for number, each in enumerate(providers)]
        for each in self.sites:
            each.create()
        self.world.sleep(10)
        self.views = [each.public for each in self.sites]

    def run(self, line, code=0, stdin=None):
        arguments = shlex.split(line) if isinstance(line, str) else line
        result = self.cluster.cli.run(*arguments, "-n", PLATFORM, stdin=stdin)
        assert code in (None, result.code), result
        return result

    def act(self, line, code=0):
        """Run a command that writes, and return the ID of its action."""
        return json.loads(self.run(f"{line} --yes -o json", code).stdout)["result"]["action"]

    def follow(self, text, about, code=0):
        (arguments,) = {tuple(each) for each in find_commands(text) if about in " ".join(each)}
        result = self.cluster.cli.run(*arguments, stdin="y\n")
        assert result.code == code, result
        return result

    def update(self, zone, label, address):
        assert UpdatePath("update").publish(self.sites[zone], Change(PLATFORM, label, address))
        self.views[zone].wait_for(label, address)

    def entries(self, zone=0, options=""):
        self.world.sleep(5)
        return json.loads(self.run(f"zone history z{zone}.test --limit 0 -o json {options}").stdout)["revisions"]

    def actions(self, options=""):
        self.world.sleep(5)
        return json.loads(self.run(f"zone history --limit 0 -o json {options}").stdout)["actions"]

    def values(self, label, kind="A", zone=0):
        (answer,) = self.views[zone].answers(label, kind)
        return {each.strip('"') for each in answer}

    def stored(self, label, kind="A", zone=0):
        found = (each for each in self.cluster.list(RECORD_SETS) if each["spec"]["zoneRef"]["name"] == f"z{zone}")
        return next((each for each in found if (each["spec"]["name"], each["spec"]["type"]) == (label, kind)), None)

    def comment(self, label, zone=0):
        record = self.stored(label, zone=zone)
        local = record["metadata"].get("annotations", {}).get(DESCRIPTION)
        return local or record["spec"].get("options", {}).get("comment", "")


@contextmanager
def on_call(*providers, **features):
    with run_cluster(Features(providers=set(providers) - {HOSTED}, **features)) as cluster:
        create_namespaces(cluster)
        yield OnCall(cluster, providers or [HOSTED])
