"""A realistically complex Provider with option and adoption schemas, twelve CEL rules and validation toggles."""

from typing import Any, Final

from controllers.api.group import API_VERSION

PROVIDER_NAME: Final = "edge.bench.test"
PROVIDER_VERSION: Final = "v1"
PROVIDER_REF: Final = {"name": PROVIDER_NAME, "version": PROVIDER_VERSION}

_AUTO: Final = "self.spec.?options.?ttl.orValue('') == 'Auto'"
_PROXIED: Final = "self.spec.?options.?proxied.orValue(false)"
_TAGS: Final = "self.spec.?options.?tags.orValue([])"
_IDS: Final = "self.spec.?adoption.?recordIDs.orValue([])"

RULES: Final = (
    (f"!({_AUTO}) || !has(self.spec.ttl)", "spec.ttl must be omitted when the TTL is Auto."),
    ("!has(self.spec.ttl) || (self.spec.ttl >= 60 && self.spec.ttl <= 86400)", "spec.ttl must be 60 to 86400 seconds."),
    (f"!({_PROXIED}) || self.spec.type in ['A', 'AAAA', 'CNAME']", "Only A, AAAA and CNAME can be proxied."),
    (f"!({_PROXIED}) || {_AUTO}", "Proxied records must use the Auto TTL."),
    (
        "self.spec.type != 'MX' || !has(self.spec.mx) || !self.spec.mx.records.exists(each, each.exchange == '.')",
        "Null MX records are not supported.",
    ),
    (f"{_TAGS}.all(tag, !tag.startsWith('cf-'))", "Tag names must not start with cf-."),
    (
        f"{_TAGS}.all(tag, {_TAGS}.exists_one(other, other.lowerAscii() == tag.lowerAscii()))",
        "Tags must be unique, ignoring case.",
    ),
    (f"{_TAGS}.all(tag, tag.matches('^[A-Za-z0-9_-]{{1,32}}:[^\\\\n]{{0,100}}$'))", "Tags must be name:value."),
    (f"{_IDS}.all(id, {_IDS}.exists_one(other, other == id))", "Adopted record IDs must be unique."),
    (
        f"self.spec.type != 'A' || !has(self.spec.a) || size({_IDS}) == 0 || size({_IDS}) == size(self.spec.a.addresses)",
        "Adoption must list one record ID per address.",
    ),
    ("self.spec.type != 'NS' || !has(self.spec.options)", "NS records must not have options."),
    ("self.spec.?options.?comment.orValue('').size() <= 100", "Comments must be at most 100 characters."),
)
TOGGLES: Final = (
    ("require-ttl", _AUTO),
    ("forbid-cname-apex", "self.spec.type == 'CNAME'"),
    ("forbid-txt-non-printable-ascii", "self.spec.type == 'TXT'"),
)


def build_provider() -> dict[str, Any]:
    options = {
        "ttl": {"type": "string", "enum": ["Auto"], "description": "Set to Auto to let the provider choose the TTL."},
        "proxied": {"type": "boolean", "description": "Whether to proxy traffic through the provider."},
        "comment": {"type": "string", "maxLength": 100, "description": "A free-form comment."},
        "tags": {
            "type": "array",
            "maxItems": 20,
            "description": "Tags as name:value.",
            "items": {"type": "string", "maxLength": 133},
        },
    }
    ids = {
        "type": "array",
        "maxItems": 64,
        "description": "IDs of the records to adopt.",
        "items": {"type": "string", "pattern": "^[0-9a-f]{32}$", "maxLength": 32},
    }
    contract = {
        "supportedTypes": ["A", "AAAA", "TXT", "CNAME", "MX", "CAA", "NS"],
        "schemas": {"options": _schema(options), "adoption": _schema({"recordIDs": ids})},
        "validationRules": [{"rule": rule, "message": message} for rule, message in RULES],
        "disableValidations": [{"name": name, "when": when} for name, when in TOGGLES],
    }
    version = {
        "name": PROVIDER_VERSION,
        "served": True,
        "storage": True,
        "recordSet": contract,
        "zoneUnit": {"parts": True},
    }
    return {
        "apiVersion": API_VERSION,
        "kind": "Provider",
        "metadata": {"name": PROVIDER_NAME},
        "spec": {"display": {"name": "Edge"}, "versions": [version]},
    }


def _schema(properties: dict[str, Any]) -> dict[str, Any]:
    return {"openAPIV3Schema": {"type": "object", "properties": properties}}
