"""Creating, waiving and deleting record withdrawals."""

import getpass
import os
from collections.abc import Sequence
from contextlib import suppress
from typing import Any, Final

from controllers.api.condition import Condition, find_condition
from controllers.api.group import API_VERSION, DESCRIPTION
from controllers.api.record_withdrawal import (
    ADDRESS_LABEL,
    RECORD_WITHDRAWAL_WAIVERS,
    RECORD_WITHDRAWALS,
    RecordWithdrawal,
    ReservationRef,
    WithdrawalCondition,
    address_label,
    parse_record_withdrawal,
)
from controllers.core.withdrawal.waiver import spec_digest
from dns_api.operations.input.values import InputError
from dns_api.operations.output.errors import CommandError
from dns_api.operations.read.objects import StoredZone, parse_required
from dns_api.operations.read.store import relative_name
from lib.kube.client import Client
from lib.kube.errors import NotFound
from lib.kube.objects import Manifest, ObjectKey
from lib.zonemodel.records.address import format_address

NOT_YET_FREE: Final = "do not reuse the address until the RecordWithdrawal is Ready"


def parse_reservation(text: str, uid: str) -> ReservationRef:
    """Parse `GROUP/KIND/[NAMESPACE/]NAME`. Raises InputError."""
    parts = text.split("/")
    if len(parts) not in (3, 4) or not all(parts[1:]):
        allowed = "GROUP/KIND/NAME or GROUP/KIND/NAMESPACE/NAME, with an empty GROUP for the core group"
        raise InputError("reservation", f"must be {allowed}, got {text!r}")
    group, kind, *namespace, name = parts
    return ReservationRef(group=group, kind=kind, namespace=namespace[0] if namespace else None, name=name, uid=uid)


def _find_rejection(claim: RecordWithdrawal) -> Condition | None:
    """Return the Accepted condition if it is False for the current generation."""
    found = find_condition(claim.status.conditions, WithdrawalCondition.ACCEPTED)
    current = found is not None and found.observed_generation == claim.meta.generation
    return found if found is not None and current and found.status == "False" else None


async def create_waiver(
    client: Client, key: ObjectKey, waiver: str, reason: str, reservation_ref: ReservationRef, dry_run: bool = False
) -> tuple[RecordWithdrawal, dict[str, Any]]:
    """Waive the RecordWithdrawal `key`, and return it with its waiver. Raises CommandError."""
    namespace, name = key
    try:
        claim = parse_required(
            parse_record_withdrawal, await client.get(RECORD_WITHDRAWALS, name=name, namespace=namespace)
        )
    except NotFound as error:
        raise CommandError(f"RecordWithdrawal {namespace}/{name} does not exist") from error
    if (rejection := _find_rejection(claim)) is not None:
        message = f"{rejection.reason}: {rejection.message}" if rejection.message else rejection.reason
        raise CommandError(
            f"RecordWithdrawal {namespace}/{name} is not accepted ({message}), so a waiver would have no effect; "
            f"fix the cause, or delete it: dns-api delete recordwithdrawal/{name} -n {namespace}"
        )
    manifest = build_waiver(claim, waiver, reason, reservation_ref)
    return claim, await client.create(RECORD_WITHDRAWAL_WAIVERS, manifest, dry_run=dry_run)


def build_waiver(claim: RecordWithdrawal, name: str, reason: str, reservation_ref: ReservationRef) -> dict[str, Any]:
    return {
        "apiVersion": RECORD_WITHDRAWAL_WAIVERS.api_version,
        "kind": RECORD_WITHDRAWAL_WAIVERS.kind,
        "metadata": {
            "namespace": claim.meta.namespace,
            "name": name,
            "annotations": {DESCRIPTION: f"Written by dns-api withdrawal waive, run by {_current_user()}."},
        },
        "spec": {
            "claimRef": {"name": claim.meta.name, "uid": claim.meta.uid},
            "specDigest": spec_digest(claim),
            "address": claim.spec.address,
            "reason": reason,
            "reservationRef": reservation_ref.dump(),
        },
    }


def _current_user() -> str:
    try:
        return getpass.getuser()
    except KeyError, OSError:  # Containers often have no passwd entry for their UID.
        return f"user {os.getuid()}"


async def create_withdrawal(
    client: Client, zone: StoredZone, namespace: str, name: str, address: str, field_manager: str
) -> None:
    """Start to verify that `name` no longer has `address`. Both are as the user typed them. Raises InputError."""
    try:
        address = format_address(address)
    except ValueError as error:
        raise InputError("address", "enter an IPv4 or IPv6 address, such as 192.0.2.5") from error
    labels = {ADDRESS_LABEL: address_label(address)}
    manifest = {
        "apiVersion": API_VERSION,
        "kind": RECORD_WITHDRAWALS.kind,
        "metadata": {
            "namespace": namespace,
            "generateName": "withdrawal-",
            "labels": labels,
        },
        "spec": {
            "zoneRef": zone.key._asdict(),
            "provider": zone.spec.provider.dump(),
            "name": relative_name(name, zone),
            "address": address,
        },
    }
    await client.create(RECORD_WITHDRAWALS, manifest, field_manager=field_manager)


async def delete_withdrawal(
    client: Client, withdrawal: Manifest, waivers: Sequence[Manifest], *, dry_run: bool
) -> None:
    """Delete a RecordWithdrawal and its waivers, unless they are gone already."""
    # No resourceVersion precondition: each deletion briefly resets the status of the zone's other withdrawals.
    for ref, each in [(RECORD_WITHDRAWALS, withdrawal), *((RECORD_WITHDRAWAL_WAIVERS, waiver) for waiver in waivers)]:
        meta = each["metadata"]
        with suppress(NotFound):
            await client.delete(ref, name=meta["name"], namespace=meta["namespace"], uid=meta["uid"], dry_run=dry_run)
