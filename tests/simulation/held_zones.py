"""A zone with a safeguard against mass deletions, and the ways to delete and restore its records."""

import re
import shlex
from contextlib import ExitStack, contextmanager
from itertools import count

from controllers.api.group import RECORD_SETS
from tests.simulator import faults
from tests.simulator.site import (
    HOSTED,
    PLATFORM,
    Change,
    View,
    only,
    wait_until_programmed,
)

PROTECTED, GUARDED = {"deletionProtection": True}, {"changeGuard": {}}
EVERYONE = [{"namespaces": {"from": "All"}, "records": [{"name": {"pattern": ".*"}, "types": ["A", "CNAME", "TXT"]}]}]
SETTLE_S = 60
_numbers = count()


class Zone:
    """A zone with `size` hand-written A records of `author`."""

    def __init__(self, cluster, provider=HOSTED, safeguard=PROTECTED, size=12, author=PLATFORM):
        name = f"held{next(_numbers)}"
        self.cluster, self.view = cluster, View(cluster, name, f"{name}.test", provider)
        self.key = f"{PLATFORM}/{name}"
        self.changes = [Change(author, f"h{number}", f"198.18.0.{number + 1}") for number in range(size)]
        self.manifests = [self.view.record_set(each) for each in self.changes]
        if provider != HOSTED:
            cluster.backends[provider].prepare_zone(self.view.domain)
        self.set_class(safeguard)
        cluster.apply(self.view.zone(allowedRecordSets=EVERYONE), *self.manifests)
        for each in self.manifests:
            wait_until_programmed(cluster, each)
        cluster.world.sleep(5)

    def set_class(self, safeguard):
        zone_class = self.view.zone_class()
        self.cluster.apply(zone_class | {"spec": zone_class["spec"] | safeguard})

    @property
    def blocked(self):
        return self.cluster.get(self.view.zone())["status"].get("blockedChange")

    @property
    def served(self):
        return [each.label for each in self.changes if self.view.answers(each.label) == only(each.value)]

    def settle(self):
        self.cluster.world.sleep(SETTLE_S)

    def prune(self, size=None):
        """Delete RecordSets as a GitOps tool does, and wait until they are gone."""
        pruned = self.manifests[:size]
        self.cluster.delete(*pruned)
        self.cluster.world.poll_until(lambda: not any(map(self.cluster.get, pruned)), "the RecordSets to go")

    def run(self, line, code=0, stdin=None):
        result = self.cluster.run_patiently(*shlex.split(line), "-n", PLATFORM, stdin=stdin)
        assert result.code == code, result
        return result.stdout + result.stderr

    def follow(self, verb):
        """Run a command from the Zone's message."""
        return self.run(re.search(rf"`dns-api (zone {verb} [^`]+)`", self.blocked["message"])[1] + " --yes")

    @contextmanager
    def always_served(self):
        gaps = []

        def check(*_):
            gaps.extend(each.label for each in self.changes if self.view.answers(each.label) - only(each.value))

        with ExitStack() as stack:
            if self.view.provider == HOSTED:
                self.cluster.zone_listeners.append(check)
                stack.callback(self.cluster.zone_listeners.remove, check)
            else:
                stack.enter_context(faults.after_provider_write(self.cluster, self.view.provider, check))
            yield
            self.settle()
        check()
        assert not gaps

    def assert_restored(self):
        assert self.blocked is None
        live = [each for each in self.cluster.list(RECORD_SETS) if each["spec"]["zoneRef"]["name"] == self.view.name]
        assert sorted(each["spec"]["name"] for each in live) == sorted(each.label for each in self.changes)
        for each in (*live, self.view.zone()):
            wait_until_programmed(self.cluster, each)


def renamed(manifest, **spec):
    metadata = manifest["metadata"] | {"name": f"new-{manifest['metadata']['name']}"}
    return manifest | {"metadata": metadata, "spec": manifest["spec"] | spec}
