"""A repository that `dns-api sync` manages, and the pull requests that every installation must live through."""

import json
import shlex

from tests.support.advice import find_commands
from tests.support.objects import to_yaml

HEAD = "$ORIGIN {domain}.\n$TTL 300\n@ SOA ns1.example.net. admin 1 7200 900 1209600 300\n@ NS ns1.example.net.\n"


class Repository:
    """`merger` is the CLI of the job for merges, and `planner` that of the job for pull requests."""

    def __init__(self, folder, merger, planner=None, name="git", options=()):
        self.folder, self.merger, self.planner = folder, merger, planner or merger
        self.arguments = ["sync", str(folder), "--name", name, *options]
        folder.mkdir(exist_ok=True)

    def write(self, path, text):
        (file := self.folder / path).parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text if isinstance(text, str) else to_yaml(*text))

    def edit(self, path, old, new):
        text = (self.folder / path).read_text()
        assert old in text
        self.write(path, text.replace(old, new) if old else text + new)

    def remove(self, path):
        (self.folder / path).unlink()

    def run(self, options="", code=0, stdin=None):
        result = self.merger.run(*self.arguments, *shlex.split(options), stdin=stdin)
        assert result.code == code, result.output
        return result

    def plan(self, options="", code=0):
        result = self.planner.run(*self.arguments, "--dry-run", *shlex.split(options))
        assert result.code == code, result.output
        return result

    def merge(self, options="", code=0):
        """Plan and merge a pull request, require that both agree, and return the result of the merge."""
        planned = json.loads(self.plan(f"-o json {options}", code).stdout)["result"]
        merged = json.loads(self.run(f"-o json --yes {options}", code).stdout)["result"]
        assert _summarize(planned) == _summarize(merged), (planned, merged)
        assert merged["status"] == {"planned": "live"}.get(planned["status"], planned["status"])
        if not code:
            assert len(self.plan().output.splitlines()) == 1
        return merged

    def follow(self, text, about):
        (arguments,) = {tuple(each) for each in find_commands(text) if about in " ".join(each)}
        return self.merger.ok(*arguments, stdin="y\n")


def _summarize(result):
    def values(row):
        return row and (row["name"], row["type"], row["ttl"], row["values"])

    records = [(values(each["before"]), values(each["after"])) for each in result["records"]]
    return records, [result[each] for each in ("operations", "settings", "leftovers", "error", "changed")]


def changed_names(result):
    return sorted((each["after"] or each["before"])["name"] for each in result["records"])


def live_through_pull_requests(repository, zones, addresses):
    """`zones` has the ZoneClass and the Zone of each domain, and `addresses(domain, label)` asks its provider."""
    domains, cli = list(zones), repository.merger

    def in_all(old, new, path="records.zone"):
        for domain in domains:
            repository.edit(f"{domain}/{path}", old, new)

    def expect(label, *values):
        assert [addresses(domain, label) for domain in domains] == [set(values)] * len(domains)

    def names(*labels):
        return sorted(f"{label}.{domain}" for label in labels for domain in domains)

    repository.write("README.md", "# DNS\n\n    www A 192.0.2.1\n")
    for domain, manifests in zones.items():
        zone_class, zone = manifests
        if not zone["spec"]["provider"]["name"].startswith("hosted."):  # A new zone then has only one class to choose.
            selector = {"matchLabels": {"kubernetes.io/metadata.name": zone["metadata"]["namespace"]}}
            zone_class["spec"]["allowedZones"] = {"domains": [{"selector": selector, "names": [domain]}]}
        repository.write(f"{domain}/zone.yaml", manifests)
        records = "api A 192.0.2.10\napi A 192.0.2.11\nwww A 192.0.2.1\nold A 192.0.2.2\n*.apps A 192.0.2.3\n"
        repository.write(f"{domain}/records.zone", f"$ORIGIN {domain}.\n$TTL 300\n{records}")
        repository.write(f"{domain}/team/{domain}.yaml", "shop:\n  type: A\n  value: 192.0.2.4\n")
    assert changed_names(repository.merge()) == names("api", "www", "old", "*.apps", "shop")
    expect("shop", "192.0.2.4")

    in_all("", "blog A 192.0.2.5\n")
    assert changed_names(repository.merge()) == names("blog")
    in_all("www A 192.0.2.1", "www A 192.0.2.6")
    assert changed_names(repository.merge()) == names("www")
    expect("www", "192.0.2.6")
    in_all("old A 192.0.2.2\n", "")
    assert changed_names(repository.merge()) == names("old")
    expect("old")

    for domain in domains:
        repository.remove(f"{domain}/team/{domain}.yaml")
    assert changed_names(repository.merge()) == names("shop")
    expect("shop")
    for domain in domains:
        (repository.folder / domain / "records.zone").rename(repository.folder / domain / "main")
    assert repository.merge()["status"] == "unchanged"

    first = f"{domains[0]}/main"
    for mistake, place in (("new A 192.0.2\n", "main:9"), ("www CNAME blog\n", "main:9")):
        in_all("", "valid A 192.0.2.7\n", "main")
        repository.edit(first, "", mistake)
        assert place in repository.merge(code=1)["error"]
        expect("valid")
        repository.edit(first, mistake, "")
        in_all("valid A 192.0.2.7\n", "", "main")

    in_all("", 'x.apps TXT "proof"\n', "main")
    assert any("x.apps" in each and "wildcard" in each for each in repository.merge()["warnings"])
    in_all('x.apps TXT "proof"\n', "", "main")
    in_all("", "old A 192.0.2.2\n", "main")
    assert changed_names(repository.merge()) == names("old", "x.apps")
    expect("old", "192.0.2.2")

    for domain in domains:
        assert "make it there too" in cli.run("record", "set", f"api.{domain}", "A", "192.0.2.11").stderr
    in_all("", "unrelated A 192.0.2.8\n", "main")
    result = repository.merge(code=3)
    assert changed_names(result) == names("unrelated")
    assert all("api 300 IN A 192.0.2.11" in each["fix"] for each in result["leftovers"])
    expect("api", "192.0.2.11")
    in_all("api A 192.0.2.10\n", "", "main")
    assert repository.merge()["status"] == "unchanged"

    repository.write("new.zone", HEAD.format(domain="new.test") + "www A 192.0.2.9\n")
    assert changed_names(repository.merge()) == ["www.new.test"]
    repository.remove("new.zone")
    (leftover,) = repository.merge(code=3)["leftovers"]
    assert addresses("new.test", "www") == {"192.0.2.9"}
    repository.follow(leftover["fix"], "zone delete")
    assert repository.merge()["status"] == "unchanged"
