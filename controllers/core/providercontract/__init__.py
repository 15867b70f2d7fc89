"""Version resolution, validation and conversion for the schemas and rules that a Provider declares.

A "contract" is one compiled Provider version. A "payload" is a provider-specific field: `parameters`, `options`
or `adoption`.

Read `contract.py` first: it finds the contract for a provider reference. `compiler.py` builds a contract.
"""
