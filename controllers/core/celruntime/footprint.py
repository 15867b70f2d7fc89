"""The part of an input that decides the results of some expressions.

Suppose that the rules of a Provider are `self.spec.type != 'SRV'` and `has(self.spec.a)`. All A records then give the
same results, whatever their names and addresses, so the rules need to be evaluated for only one of them.
"""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

import orjson

from controllers.core.celruntime.expression import Expression


@dataclass(slots=True)
class Footprint:
    """What expressions use of one value: all of it if it `is_read`, or else its presence and some of its `fields`."""

    is_read: bool = False
    fields: dict[str, Footprint] = field(default_factory=dict)

    @classmethod
    def of(cls, expressions: Iterable[Expression]) -> Footprint:
        """Return the footprint of expressions in their variables."""
        root = cls()
        for expression in expressions:
            for path in expression.tested_paths():
                root._add(path)
            for path in expression.read_paths():
                root._add(path).is_read = True
        return root

    def encode(self, variables: Mapping[str, Any]) -> bytes:
        """Encode what the expressions can see of converted variables. Equal bytes mean equal results."""
        return bytes(memoryview(orjson.dumps(self._select(variables))))  # Copy to release orjson's larger buffer.

    def _add(self, path: tuple[str, ...]) -> Footprint:
        return self.fields.setdefault(path[0], Footprint())._add(path[1:]) if path else self

    def _select(self, value: Any) -> Any:
        if self.is_read or value is None:
            return value
        if not self.fields:
            return True
        if type(value) is not dict:  # Selecting a field of it fails, with a message that depends on the value.
            return value
        return {name: each._select(value[name]) for name, each in self.fields.items() if name in value}
