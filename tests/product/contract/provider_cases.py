"""Condition reasons that only other providers set. A fake provider reports each one, and core must copy it
unchanged.
"""

from tests.product.contract.fake_provider import FakeProvider
from tests.product.contract.reason_case import WWW, Combination, ReasonCase
from tests.product.harness import Harness

_POLICY = "no policy restricts hosted ZoneClasses"
_IDENTITY = "hosted zones have no identity"
_ADOPTION = "the hosted provider does not support adoption"
_EXTERNAL = "hosted zones have no external resource"
_ACCESS = "the embedded API server has no RBAC"
_CONTROLLER = "the hosted controllers read from caches and retry failures before reporting"
_CERTAIN = "the hosted provider always knows what is served, so it reports False"
_ZONES_ONLY = "core reports this on the Zone, and its RecordSets get ZoneNotAccepted"

PROVIDER_ONLY_REASONS: dict[Combination, str] = {
    ("ZoneClass", "Accepted", "False", "DeniedByPolicy"): _POLICY,
    ("ZoneClass", "Accepted", "Unknown", "IdentityNotResolved"): _IDENTITY,
    ("ZoneClass", "Accepted", "Unknown", "ReconcileError"): _CONTROLLER,
    ("Zone", "Accepted", "False", "DeniedByPolicy"): _POLICY,
    ("Zone", "Accepted", "False", "InvalidAdoption"): _ADOPTION,
    ("Zone", "Accepted", "Unknown", "ReconcileError"): _CONTROLLER,
    ("Zone", "Programmed", "False", "ExternalResourceMismatch"): _EXTERNAL,
    ("Zone", "Programmed", "False", "ExternalResourceNotFound"): _EXTERNAL,
    ("Zone", "Programmed", "False", "ProviderAccessDenied"): _ACCESS,
    ("Zone", "Programmed", "False", "ProviderIdentityNotReady"): _IDENTITY,
    ("Zone", "Programmed", "Unknown", "ProviderChangePending"): _CERTAIN,
    ("Zone", "Programmed", "Unknown", "ProviderUnavailable"): _CERTAIN,
    ("Zone", "Programmed", "Unknown", "ReconcileError"): _CERTAIN,
    ("RecordSet", "Accepted", "False", "DeniedByPolicy"): _POLICY,
    ("RecordSet", "Accepted", "False", "InvalidAdoption"): _ADOPTION,
    ("RecordSet", "Accepted", "False", "InvalidIdentityRef"): _ZONES_ONLY,
    ("RecordSet", "Accepted", "False", "ManagedResourceMismatch"): _ZONES_ONLY,
    ("RecordSet", "Programmed", "False", "ExternalResourceMismatch"): _EXTERNAL,
    ("RecordSet", "Programmed", "False", "ExternalResourceNotFound"): _EXTERNAL,
    ("RecordSet", "Programmed", "False", "ProviderAccessDenied"): _ACCESS,
    ("RecordSet", "Programmed", "False", "ProviderIdentityNotReady"): _IDENTITY,
    ("RecordSet", "Programmed", "Unknown", "ProviderChangeDeferred"): _CERTAIN,
    ("RecordSet", "Programmed", "Unknown", "ProviderChangePending"): "it needs a second name server that is cut off",
    ("RecordSet", "Programmed", "Unknown", "ProviderUnavailable"): _CERTAIN,
    ("RecordSet", "Programmed", "Unknown", "ReconcileError"): _CERTAIN,
}
"""Conditions that core and the hosted provider cannot produce, with an explanation for each."""


def _reported_case(combination: Combination) -> ReasonCase:
    kind, condition, status, reason = combination

    async def by_another_provider(harness: Harness) -> None:
        other = FakeProvider(harness)
        if kind == "ZoneClass":
            await other.install()
            await other.apply_class()
            await other.set_class_status(status, reason)
            return
        await other.set_up(WWW)
        healthy = [("Accepted", "True", "Accepted"), ("Programmed", "True", "Programmed")]
        own = [(condition, status, reason) if each[0] == condition else each for each in healthy]
        await other.write_status(
            zone=own if kind == "Zone" else healthy, records=own if kind == "RecordSet" else healthy
        )

    return ReasonCase(by_another_provider, (combination,))


PROVIDER_CASES = [_reported_case(each) for each in PROVIDER_ONLY_REASONS]
