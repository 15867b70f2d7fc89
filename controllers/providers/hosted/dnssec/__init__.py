"""DNSSEC signing and key management for hosted zones."""

import importlib
import warnings

with warnings.catch_warnings():  # dnspython loads DSA, which cryptography deprecates and this package never uses.
    warnings.filterwarnings("ignore", "DSA is deprecated")
    importlib.import_module("dns.dnssec")
