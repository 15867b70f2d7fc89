"""The providers' identity kinds. Generated from the registrations by `make manifests`; do not edit.

The CLI reads this list because importing the registrations needs the manager's optional dependencies.
"""

from __future__ import annotations

from typing import Final

from kube.objects import ResourceRef

# fmt: off
IDENTITY_SECRET_REFS: Final[dict[ResourceRef, list[str]]] = {
    ResourceRef("route53.dns.appthrust.io", "v1alpha1", "route53identities", "Route53Identity"):
        [],
    ResourceRef("cloudflare.dns.appthrust.io", "v1alpha1", "cloudflareidentities", "CloudflareIdentity"):
        ["accessToken", "secretRef"],
    ResourceRef("rfc2136.dns.appthrust.io", "v1alpha1", "rfc2136identities", "RFC2136Identity"):
        ["tsig", "secretRef"],
}
"""Each kind, with the path from its `spec` to its Secret reference, if it has one."""
