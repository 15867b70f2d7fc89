"""The core ZoneUnit controller: composes claims into ZoneUnits and projects provider status onto claims.

Read `compose.py` first: it lists the steps of a composition, which does no I/O. `controller.py` gathers the inputs,
`writer.py` stores the result, and `projection.py` computes the statuses. Optional features take part through `rules/`.
"""
