"""The model of generated runs must reject what the documentation forbids, or those runs could not fail."""

import ast

import pytest

from tests.rules.source import ROOT
from tests.simulator.generated.model import ABSENT, Answer, Model, Move, Place, Probe, Record, Switch, Zone
from tests.simulator.generated.reachability import INTERNET, PRIVATE_NETWORK

PUBLIC, INTERNAL = Place("hosted", ""), Place("hosted", "internal")
OLD, NEW, OTHER = (frozenset({f"198.18.0.{number}"}) for number in (1, 2, 3))


class Example:
    """A public zone in which `www` has the value OLD, and a view that includes it."""

    def __init__(self) -> None:
        self.model = Model(PUBLIC)
        self.public = Zone("public", "example.test", "platform", PUBLIC, exists=Switch(True))
        self.view = Zone("view", "example.test", "platform", INTERNAL, exists=Switch(True))
        self.view.included = self.public
        self.view.is_including = Switch(True)
        self.model.zones += [self.public, self.view]
        self.www = self.add(self.public, "www", OLD)

    def add(self, zone: Zone, label: str, answer: Answer) -> Record:
        record = zone.add(Record(zone, label, "platform", "manifest"))
        record.history.declare(answer)
        self.model.origins[min(answer)] = record
        self.model.settle()
        return record

    def probe(self, place: Place, label: str = "www") -> Probe:
        return next(each for each in self.model.probes() if (each.place, each.name) == (place, f"{label}.example.test"))


@pytest.mark.parametrize("place", [PUBLIC, INTERNAL], ids=str)
def test_edited_name_has_its_old_or_new_value_and_never_goes_back(place: Place) -> None:
    example = Example()
    example.www.history.declare(NEW)
    model, probe = example.model, example.probe(place)
    assert model.possible("first", probe) == {OLD, NEW}
    model.observe("first", probe, NEW)
    assert model.possible("first", probe) == {NEW}
    assert model.possible("second", probe) == {OLD, NEW}
    assert probe.final() == {NEW}


def test_unacknowledged_edit_can_take_effect_late() -> None:
    example = Example()
    example.www.history.propose(OTHER)
    example.www.history.declare(NEW)
    example.model.observe("server", example.probe(PUBLIC), NEW)
    assert example.model.possible("server", example.probe(PUBLIC)) == {NEW, OTHER}


def test_included_record_replaces_a_deleted_override_without_a_gap() -> None:
    example = Example()
    override = example.add(example.view, "www", OTHER)
    assert example.model.possible("server", example.probe(INTERNAL)) == {OTHER}
    override.history.declare(ABSENT)
    assert example.model.possible("server", example.probe(INTERNAL)) == {OTHER, OLD}
    assert example.probe(INTERNAL).final() == {OLD}


def test_wrong_answers_are_traced_to_their_origin() -> None:
    example = Example()
    example.add(example.view, "vault", OTHER)
    example.model.refused_values[min(NEW)] = "rival"
    model = example.model
    assert model.possible("server", example.probe(PUBLIC, "vault")) == {ABSENT}
    assert model.broken_promise(example.probe(PUBLIC), OTHER) == "name_stays_in_its_views"
    assert model.broken_promise(example.probe(PUBLIC), NEW) == "name_keeps_its_tenant"
    assert model.broken_promise(example.probe(PUBLIC), ABSENT) == "name_has_old_or_new_value"


@pytest.mark.parametrize(
    ("parent_place", "parent_field", "child_field", "address", "asks", "stays_out"),
    [
        (Place("cloudflare"), None, PRIVATE_NETWORK, "203.0.113.53", True, True),
        (Place("cloudflare"), None, None, "10.0.0.53", False, True),
        (Place("cloudflare"), None, None, "10.0.0.53", True, False),
        (Place("cloudflare"), None, None, "203.0.113.53", False, False),
        (Place("cloudflare"), None, INTERNET, "10.0.0.53", False, False),
        (Place("rfc2136"), INTERNET, PRIVATE_NETWORK, "10.0.0.53", True, True),
        (Place("rfc2136"), None, PRIVATE_NETWORK, "10.0.0.53", True, True),
        (PUBLIC, INTERNET, PRIVATE_NETWORK, "10.0.0.53", True, False),
    ],
)
def test_private_child_stays_out_of_a_public_parent_on_other_servers(
    parent_place: Place, parent_field: str | None, child_field: str | None, address: str, asks: bool, stays_out: bool
) -> None:
    parent = Zone("parent", "example.test", "platform", parent_place, reachable_from=parent_field)
    child = Zone("child", "lab.example.test", "platform", PUBLIC, parent=parent, reachable_from=child_field)
    child.server_addresses = (address,)
    child.is_delegated = Switch(asks)
    assert child.stays_out_of(parent) == stays_out


def test_private_child_stays_out_of_a_parent_that_is_moving_to_a_cloud() -> None:
    parent = Zone("parent", "example.test", "platform", INTERNAL)
    child = Zone("child", "lab.example.test", "platform", PUBLIC, parent=parent, reachable_from=PRIVATE_NETWORK)
    parent.move = Move(INTERNAL, Place("cloudflare"), "class")
    assert child.stays_out_of(parent)
    parent.move.is_cancelled = True
    assert not child.stays_out_of(parent)


MODELS = ("generated.model", "generated.reachability", "resolver", "exact.content", "exact.tenancy", "exact.model")


@pytest.mark.parametrize("module", MODELS)
def test_model_shares_no_code_with_the_product(module: str) -> None:
    nodes = list(ast.walk(ast.parse((ROOT / "tests/simulator" / f"{module.replace('.', '/')}.py").read_text())))
    imported = {alias.name for node in nodes if isinstance(node, ast.Import) for alias in node.names}
    imported |= {node.module or "" for node in nodes if isinstance(node, ast.ImportFrom)}
    imported -= {f"tests.simulator.{each}" for each in MODELS}
    assert not [name for name in imported if (ROOT / name.partition(".")[0]).is_dir()]
