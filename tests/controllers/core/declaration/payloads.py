"""Record bodies and Provider settings for the tests of payloads and of conflicts at one name."""

from typing import Any

from tests.controllers.core.build import schema

BODIES: dict[str, dict[str, Any]] = {
    "A": {"a": {"addresses": ["192.0.2.1"]}},
    "AAAA": {"aaaa": {"addresses": ["2001:db8::1"]}},
    "TXT": {"txt": {"values": ["x"]}},
    "CNAME": {"cname": {"target": "x.test"}},
    "MX": {"mx": {"records": [{"preference": 1, "exchange": "x.test"}]}},
    "CAA": {"caa": {"records": [{"flags": 0, "tag": "issue", "value": "x.test"}]}},
    "NS": {"ns": {"nameServers": ["ns.test"]}},
}
FLATTENING = {
    "zoneUnit": {
        "disableValidations": [
            {
                "name": "forbid-cname-coexistence",
                "when": "self.type == 'CNAME' && other.type in ['TXT', 'MX', 'CAA']",
            }
        ],
        "validationRules": [
            {"rule": "self.type != 'NS'", "message": "NS must be the only type."},
        ],
    }
}
RAW_SCHEMA = schema(raw={"type": "boolean"})
