"""The steps. Importing this package registers them all."""

from tests.simulator.exact.steps import (
    commands,
    copies,
    derived,
    hostnames,
    ownership,
    policy,
    providers,
    records,
    signing,
    sources,
)

__all__ = [
    "commands",
    "copies",
    "derived",
    "hostnames",
    "ownership",
    "policy",
    "providers",
    "records",
    "signing",
    "sources",
]
