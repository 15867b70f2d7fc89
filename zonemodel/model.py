"""The one JSON form that digests and comparisons of record sets rest on.

The one pydantic configuration of every type that crosses an API edge.

Owns spelling (camelCase outside, snake_case inside) and immutability. Never owns a field.
"""

from __future__ import annotations

from typing import Any

import orjson
from pydantic import BaseModel, ConfigDict
from pydantic.alias_generators import to_camel


def encode_canonical(value: Any) -> bytes:
    """Return JSON as UTF-8 with sorted keys and without spaces; raises TypeError for what has no JSON form."""
    # Copied, because the encoder's own result keeps its spare room, which is most of it for something short.
    return bytes(memoryview(orjson.dumps(value, option=orjson.OPT_SORT_KEYS)))


class Model(BaseModel):
    """A frozen API value. Unknown fields are ignored on input, since the API server has pruned or refused them already."""

    model_config = ConfigDict(frozen=True, alias_generator=to_camel, populate_by_name=True, extra="ignore")

    def dump(self) -> dict[str, Any]:
        """Return the JSON shape of the API: camelCase keys, absent for None."""
        return self.model_dump(mode="json", by_alias=True, exclude_none=True)
