"""Tests for HostedZone serialization and validation."""

import pytest
from pydantic import ValidationError

from lib.zonemodel.hosted_zone import (
    SOA,
    HostedRecordSet,
    HostedZoneSpec,
    HostedZoneStatus,
    NameServer,
    PageRef,
    ServerState,
    ServerStatus,
)

DIGEST = "sha256:" + "0" * 64


def test_hosted_zone_spec_round_trips() -> None:
    written = {
        "domainName": "example.com",
        "source": {"name": "example-com", "uid": "u", "generation": 3},
        "serial": 4294967295,
        "soa": {"mname": "ns1.example.com", "rname": "hostmaster.example.com", "refresh": 1, "retry": 2, "expire": 3}
        | {"minimum": 0, "ttl": 0},
        "nameServers": [{"name": "ns1.example.com", "addresses": ["192.0.2.1"]}],
        "transfer": {"allow": ["192.0.2.0/24"], "notify": []},
        "digest": DIGEST,
        "recordSets": [{"name": "*", "type": "A", "ttl": 0, "a": {"addresses": ["192.0.2.1"]}}],
        "pages": [{"name": "example-com.0000000000000000", "digest": DIGEST}],
    }
    assert HostedZoneSpec.model_validate(written).dump() == written


def test_soa_has_documented_defaults() -> None:
    soa = SOA(mname="ns1.example.com", rname="hostmaster.example.com")
    assert (soa.refresh, soa.retry, soa.expire, soa.minimum, soa.ttl) == (600, 120, 1209600, 300, 3600)


@pytest.mark.parametrize(
    "spec",
    [
        {"serial": 2**32},
        {"serial": -1},
        {"digest": "sha256:abc"},
        {"digest": "0" * 64},
        {"soa": {"mname": "a", "rname": "b", "refresh": 0}},
        {"recordSets": [{"name": "www", "type": "SOA", "ttl": 1}]},
        {"recordSets": [{"name": "www", "type": "A", "ttl": 2**31}]},
        {"recordSets": [{"name": "www", "type": "A", "ttl": -1}]},
    ],
)
def test_hosted_zone_spec_rejects_invalid_values(spec: dict[str, object]) -> None:
    with pytest.raises(ValidationError):
        HostedZoneSpec.model_validate(spec)


def test_hosted_zone_models_are_immutable() -> None:
    server = NameServer(name="ns1.example.com")
    with pytest.raises(ValidationError):
        server.name = "ns2.example.com"
    with pytest.raises(ValidationError):
        PageRef(name="a", digest=DIGEST).digest = "x"


def test_server_status_serializes_to_camel_case() -> None:
    entry = ServerStatus(
        name="ns-0",
        observed_generation=1,
        serial=5,
        digest="",
        state=ServerState.REJECTED,
        message="bad",
        last_transition_time="2030-01-01T00:00:00Z",
    )
    assert HostedZoneStatus(servers=(entry,)).dump() == {
        "servers": [
            {
                "name": "ns-0",
                "observedGeneration": 1,
                "serial": 5,
                "digest": "",
                "state": "Rejected",
                "message": "bad",
                "lastTransitionTime": "2030-01-01T00:00:00Z",
            }
        ]
    }


def test_unknown_fields_are_ignored() -> None:
    read = HostedRecordSet.model_validate({"name": "www", "type": "A", "ttl": 1, "new": True})
    assert read.dump() == {"name": "www", "type": "A", "ttl": 1}
