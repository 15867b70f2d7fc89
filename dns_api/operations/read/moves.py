"""What a Zone's status says about its latest move."""

from controllers.api.move import MovePhase, MoveStatus, MoveStep
from controllers.api.zone import pending_move
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.read.objects import StoredZone
from dns_api.operations.read.store import short_name
from lib.kube.objects import ObjectKey


def current_status(zone: StoredZone) -> MoveStatus | None:
    """Return `status.move`, or None unless it describes the present spec."""
    return zone.status.move if zone.status.observed_generation == zone.meta.generation else None


def is_moving(zone: StoredZone) -> bool:
    """Return whether a move has been asked for and has not ended."""
    pending, status = pending_move(zone), zone.status.move
    if pending is not None and pending.step is not MoveStep.CANCEL:
        return True
    return status is not None and status.phase not in (MovePhase.FINISHED, MovePhase.CANCELLED)


def classes_in_use(zone: StoredZone) -> set[ObjectKey]:
    """Return the classes of the active place, and of the other one during a move."""
    keys, pending, status = {zone.class_key}, pending_move(zone), zone.status.move
    if pending is not None and pending.step is not MoveStep.CANCEL:
        keys.add(pending.zone_class_ref.resolve_key(zone.meta.namespace))
    if status is not None and status.standby is not None:
        keys.add(status.standby.zone_class_ref.key)
    return keys


def describe_move(zone: StoredZone) -> str:
    """Return the destination and phase of the latest move in a few sentences, or empty text if there is none."""
    subject, status = f"The move of {zone.domain}", current_status(zone)
    if zone.spec.moves:
        subject += f" to ZoneClass {short_name(zone.spec.moves[-1].zone_class_ref.resolve_key(zone.meta.namespace))}"
    elif not is_moving(zone):  # Removing an entry cancels its move, which takes a while.
        return ""
    if status is None:
        return escape_line(f"{subject} is waiting for the manager.")
    sentences = [f"{subject} is {status.phase.lower()}."]
    if status.message and status.phase is not MovePhase.READY:  # What comes next then depends on the delegation.
        sentences.append(status.message)
    if status.drain_until:
        sentences.append(f"That ends at {status.drain_until}.")
    return escape_line(" ".join(sentences))
