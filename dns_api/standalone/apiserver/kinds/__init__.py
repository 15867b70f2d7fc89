"""Built-in kinds and their defaulting and validation rules.

Read `resources.py` first: it describes each kind that is served. `strategy.py` has the hooks through which a write
applies the rules in `core.py` and `crd.py`.
"""
