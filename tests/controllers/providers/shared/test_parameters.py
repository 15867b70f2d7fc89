"""Tests for the parameters and references that several providers accept."""

from typing import Any

import pytest

from controllers.api.provider import PayloadSchema, RecordSetContract, RecordSetSchemas
from controllers.providers.shared.api import AdoptionMatch, parse_adoption
from controllers.providers.shared.health.contract import with_routing
from controllers.providers.shared.ownership import OwnershipParameter
from controllers.providers.shared.secret_identity import validate_secret_ref
from lib.base.field import Field
from lib.zonemodel.records import RecordType


@pytest.mark.parametrize(
    ("fields", "owner"),
    [
        ({"mode": "Snapshot", "ownerID": "blue"}, "blue"),
        ({"mode": "Disabled", "ownerID": "blue"}, None),
        ({"mode": "Snapshot", "ownerID": ""}, None),
    ],
)
def test_ownership_is_tracked_only_in_snapshot_mode_with_an_owner(fields: dict[str, str], owner: str | None) -> None:
    assert OwnershipParameter.model_validate(fields).owner == owner


@pytest.mark.parametrize(
    ("payload", "match"),
    [
        ({"enabled": True}, AdoptionMatch.EXACT),
        ({"enabled": True, "match": "Targets"}, AdoptionMatch.TARGETS),
        ({"enabled": False}, None),
        ({"match": "Targets"}, None),
        ({"enabled": True, "match": "Anything"}, None),
    ],
)
def test_adoption_must_be_enabled_explicitly(payload: dict[str, Any], match: AdoptionMatch | None) -> None:
    assert parse_adoption(payload) is match


@pytest.mark.parametrize(
    ("fields", "errors"),
    [
        ({"key": "api-token"}, []),
        ({"key": "api token"}, ["ref.key"]),
        ({}, ["ref.key"]),
        ({"key": "token", "namespace": "other"}, ["ref.namespace"]),
    ],
)
def test_each_mistake_in_a_secret_reference_is_reported_once(fields: dict[str, str], errors: list[str]) -> None:
    assert [each.field for each in validate_secret_ref(Field("ref", {"name": "secret", **fields}))] == errors


@pytest.mark.parametrize(
    ("schema", "names"), [({}, {"routing"}), ({"properties": {"alias": {"type": "object"}}}, {"alias", "routing"})]
)
def test_routing_is_added_to_the_options_of_a_provider(schema: dict[str, Any], names: set[str]) -> None:
    schemas = RecordSetSchemas(options=PayloadSchema(open_apiv3_schema={"type": "object", **schema}))
    options = with_routing(RecordSetContract(supported_types=(RecordType.A,), schemas=schemas)).schemas.options
    assert options is not None
    assert options.open_apiv3_schema["properties"].keys() == names
