"""Render `controllers/api/identities.py` from the provider registrations."""

from __future__ import annotations

import json

from controllers.registry import REGISTRATIONS

HEADER = '''"""The providers' identity kinds. Generated from the registrations by `make manifests`; do not edit.

The CLI reads this list because importing the registrations needs the manager's optional dependencies.
"""

from __future__ import annotations

from typing import Final

from kube.objects import ResourceRef

# fmt: off
IDENTITY_SECRET_REFS: Final[dict[ResourceRef, list[str]]] = {
'''
FOOTER = '''}
"""Each kind, with the path from its `spec` to its Secret reference, if it has one."""
'''


def render_identities() -> str:
    lines = []
    for registration in REGISTRATIONS:
        if (kind := registration.identity) is not None:
            arguments = ", ".join(map(json.dumps, (kind.ref.group, kind.ref.version, kind.ref.plural, kind.ref.kind)))
            lines.append(f"    ResourceRef({arguments}):\n        {json.dumps(kind.secret_ref)},\n")
    return HEADER + "".join(lines) + FOOTER
