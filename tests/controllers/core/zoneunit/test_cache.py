"""A property test that CompositionCache does not change the result of composition."""

from dataclasses import dataclass, field, replace
from typing import Any

from hypothesis import given, settings
from hypothesis import strategies as st

from controllers.api.provider import Provider
from controllers.api.record_set import RecordSet
from controllers.api.zone_unit import ZoneUnit
from controllers.core.providercontract.conversion import (
    ConversionFailed,
    ConversionKey,
    ConversionOutcome,
    ConversionUnavailable,
    Converted,
)
from controllers.core.state.inputs import ZoneInputs
from controllers.core.zoneunit.cache import CompositionCache
from controllers.core.zoneunit.compose import compose
from controllers.core.zoneunit.conversion import conversion_requests
from tests.controllers.core.build import TYPES, WEBHOOK, deleting, inputs, meta, record_set, schema, two_versions, zone
from tests.controllers.core.declaration.payloads import BODIES, FLATTENING, RAW_SCHEMA
from tests.controllers.core.zoneunit.unit_parser import ZoneUnitParser
from tests.effort import effort

MODE = schema(mode={"type": "string", "enum": ["raw", "plain"]})
GRANTS = [
    [],
    [
        {
            "namespaces": {"selector": {"matchLabels": {"dns": "yes"}}},
            "records": [{"name": {"pattern": ".*"}, "types": TYPES}],
        }
    ],
]
ANSWERS: list[ConversionOutcome | None] = [
    None,
    Converted({"options": {"raw": True}}),
    ConversionFailed("no"),
    ConversionUnavailable("later"),
]


def provider(number: int) -> Provider:
    """Build a Provider whose rules vary with its generation, `number`."""
    conversion = {"toStorage": {"webhook": WEBHOOK} if number % 2 else {"cel": "{'options': {'raw': true}}"}}
    rules = [{"rule": "!has(self.spec.ttl) || self.spec.ttl != 13"}] if number % 3 else []
    served = {"supportedTypes": TYPES, "schemas": {"options": MODE}, "conversion": conversion, "validationRules": rules}
    storage = {
        "recordSet": {"supportedTypes": TYPES, "schemas": {"options": RAW_SCHEMA}},
        **(FLATTENING if number > 2 else {}),
    }
    return two_versions({"recordSet": served}, storage, generation=number)


@dataclass
class Scene:
    """The mutable inputs of one zone."""

    generation: int = 1
    grant: int = 1
    provider: int = 1
    labelled: bool = True
    answers: dict[str, ConversionOutcome | None] = field(default_factory=dict)
    built: dict[str, RecordSet] = field(default_factory=dict)

    def inputs(self, units: list[ZoneUnit]) -> ZoneInputs:
        given = inputs(
            *self.built.values(),
            zone=zone({"generation": self.generation}, allowedRecordSets=GRANTS[self.grant]),
            provider=provider(self.provider),
            units=units,
            labels={"app": {"dns": "yes"}} if self.labelled else {},
        )
        requested = conversion_requests(given, CompositionCache()) or []
        known: dict[ConversionKey, ConversionOutcome] = {}
        for each in requested:
            answer = self.answers.get(each.key.object_id.split("-")[1])
            if answer is not None:
                known[each.key] = answer
        return replace(given, conversion_results=known)


type Step = tuple[Any, ...]

INDEXES = st.integers(0, 4)
CLAIM = st.tuples(
    st.just("claim"),
    INDEXES,
    st.sampled_from(["A", "TXT", "CNAME", "NS"]),
    st.sampled_from(["x", "x", "y"]),
    st.sampled_from([60, 60, 60, 61, 13]),
    st.sampled_from([None, None, "raw", "raw", "odd"]),
)
steps = st.lists(
    st.one_of(
        CLAIM,
        CLAIM,
        CLAIM,
        st.tuples(st.sampled_from(["leave", "gone", "touch"]), INDEXES),
        st.tuples(st.just("grant"), st.integers(0, 1)),
        st.tuples(st.just("provider"), st.integers(1, 4)),
        st.tuples(st.just("label"), st.booleans()),
        st.tuples(st.just("answer"), INDEXES, st.sampled_from(ANSWERS)),
    ),
    min_size=5,
    max_size=25,
)


@settings(max_examples=effort(15, full=60), deadline=None)
@given(steps)
def test_cached_composition_equals_uncached_composition(sequence: list[Step]) -> None:
    scene, cache, parser, units = Scene(), CompositionCache(), ZoneUnitParser(), list[ZoneUnit]()
    for number, step in enumerate(sequence):
        apply_step(scene, step, number)
        given = scene.inputs(units)
        for _ in range(2):
            cached, uncached = compose(given, cache), compose(given)
            assert cached.parts == uncached.parts
            assert cached.zone_result == uncached.zone_result
            assert cached.record_results == uncached.record_results
            assert cached.needs_finalizer == uncached.needs_finalizer
        cache.retain({claim.key for claim in given.record_sets})
        if uncached.parts is not None:
            specs = uncached.parts.items()
            units = [
                parser({"metadata": meta("team", f"p{part}", generation=number), "spec": spec.dump(), "status": {}})
                for part, spec in specs
            ]


def apply_step(scene: Scene, step: Step, number: int) -> None:
    match step:
        case ("claim", index, kind, owner, ttl, mode):
            name = f"r{index}"
            previous = scene.built.get(name)
            generation = previous.meta.generation + 1 if previous is not None else 1
            if previous is not None:
                kind, owner = previous.spec.type.value, previous.spec.name
            options = {"options": {"mode": mode}} if mode is not None else {}
            scene.built[name] = record_set(
                name,
                owner,
                namespace="app" if index % 2 else "team",
                metadata={"generation": generation, "uid": previous.meta.uid if previous else f"uid-{name}-{number}"},
                type=kind,
                ttl=ttl,
                **BODIES[kind],
                **options,
            )
        case ("leave", index):
            if (claim := scene.built.get(f"r{index}")) is not None:
                terminating = deleting()
                scene.built[f"r{index}"] = replace(
                    claim, meta=replace(claim.meta, deletion_timestamp=terminating["deletionTimestamp"])
                )
        case ("gone", index):
            scene.built.pop(f"r{index}", None)
        case ("touch", index):
            if (claim := scene.built.get(f"r{index}")) is not None:
                scene.built[f"r{index}"] = replace(claim, meta=replace(claim.meta, resource_version=str(number)))
        case ("grant", grant):
            scene.grant = grant
            scene.generation += 1
        case ("provider", state):
            scene.provider = state
        case ("label", labelled):
            scene.labelled = labelled
        case ("answer", index, answer):
            scene.answers[f"r{index}"] = answer
