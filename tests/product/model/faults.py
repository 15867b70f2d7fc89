"""Faults that the model has found and that are not fixed yet.

Generated steps tolerate them, and test_model.py reproduces each one as a strict expected failure. After you fix one,
delete its member here and follow the errors. Set DNS_API_MODEL_EXPOSE=NAME,... to let generated steps find some again.
"""

from __future__ import annotations

import os
from enum import Enum


class Fault(Enum):
    """The value of a member describes the fault. None is known at present."""


def tolerated_faults() -> frozenset[Fault]:
    exposed = {Fault[name] for name in os.environ.get("DNS_API_MODEL_EXPOSE", "").split(",") if name}
    return frozenset(Fault) - exposed
