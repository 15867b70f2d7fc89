"""DNSSEC signing and key management for hosted zones.

Read `manager.py` first.

| Module | Purpose |
|---|---|
| `manager` | The entry point. Takes the steps that are due for a zone and stores them. |
| `inputs`, `zone_keys` | What one reconcile observes, and what is kept between reconciles. |
| `keys`, `secret`, `bind` | Keys and their states, the Secret that stores them, and BIND key files. |
| `rollover` | The key life cycle, as a table of transitions. |
| `clock` | Protection against jumps of the system clock. |
| `parent`, `managed_parent` | Polling of the parent's DS records, and the lookup of a parent that dns-api manages. |
| `signer`, `denial`, `rrsig` | Incremental signing, the NSEC or NSEC3 chain, and single signatures. |
| `status` | The DNSSEC status of a Zone. |
"""

import importlib
import warnings

with warnings.catch_warnings():  # dnspython loads DSA, which cryptography deprecates and this package never uses.
    warnings.filterwarnings("ignore", "DSA is deprecated")
    importlib.import_module("dns.dnssec")
