"""The types of `Zone.spec.moves` and `Zone.status.move`, which move a zone to another ZoneClass. See ADR 0023."""

import re
from enum import StrEnum
from typing import Annotated, Any, Final

from pydantic import Field

from controllers.api.meta import FullRef, NamespacedRef, ProviderRef
from controllers.api.ownership import OwnershipStatus
from lib.base.model import Model
from lib.kube.objects import ObjectKey
from lib.zonemodel.records.model import ATOMIC_LIST

MAX_MOVES: Final = 100


class Place(Model):
    """A ZoneClass at which a zone is published, with its provider and the existing zone to adopt there, if any."""

    zone_class_ref: Annotated[NamespacedRef, Field(description="ZoneClass of the destination.")]
    provider: Annotated[ProviderRef, Field(description="Provider and version of that ZoneClass.")]
    adoption: Annotated[
        dict[str, Any] | None,
        Field(description="Existing zone to adopt at the destination. The Provider defines the schema."),
    ] = None


class MoveStep(StrEnum):
    """The step of a move that the Zone's owner requests: publish at both places, switch to the new one, or cancel."""

    PREPARE = "Prepare"
    FINISH = "Finish"
    CANCEL = "Cancel"


class Move(Place):
    """A move of the zone to another ZoneClass."""

    step: Annotated[
        MoveStep,
        Field(
            description="Prepare publishes the zone at both places. Finish gives up the old place as soon as the new "
            "one is ready, so change the delegation at your registrar first. Cancel gives up the new place."
        ),
    ] = MoveStep.PREPARE
    record_adoption: Annotated[
        dict[str, Any] | None,
        Field(description="The spec.adoption for the zone's records, if the destination already has some of them."),
    ] = None
    delete_records: Annotated[
        bool | None,
        Field(description="Whether to delete the records at the place that is given up. By default they stay."),
    ] = None


class MovePhase(StrEnum):
    """The state of a move. `controllers.core.move.phases` has the transitions."""

    REFUSED = "Refused"
    PUBLISHING = "Publishing"
    READY = "Ready"
    SWITCHING = "Switching"
    DRAINING = "Draining"
    RETIRING = "Retiring"
    FINISHED = "Finished"
    CANCELLED = "Cancelled"


class StandbyStatus(Model):
    """The standby place of a moving zone, which gets a copy of the records.

    Before the switch, the standby place is the destination. After the switch, it is the old place.
    """

    place: Annotated[int, Field(ge=0, description="Number in the names of its ZoneUnits.")]
    zone_class_ref: Annotated[FullRef, Field(description="Its ZoneClass.")]
    name_servers: Annotated[tuple[str, ...], Field(description="Its name servers."), ATOMIC_LIST] = ()
    ownership: Annotated[
        OwnershipStatus | None, Field(description="Set before the switch, if the destination tracks ownership.")
    ] = None


class MoveStatus(Model):
    """The state of the Zone's latest move. Only the move controller changes it."""

    observed_generation: Annotated[
        int | None, Field(ge=0, description="Generation that this state is based on. It stays once the move has ended.")
    ] = None
    phase: Annotated[
        MovePhase,
        Field(description="Refused, Publishing, Ready, Switching, Draining, Retiring, Finished or Cancelled."),
    ]
    switched: Annotated[
        int, Field(ge=0, description="Number of entries of spec.moves that have taken effect and cannot be cancelled.")
    ]
    place: Annotated[int, Field(ge=0, description="Number in the names of the active ZoneUnits.")]
    message: Annotated[str, Field(description="What the move is waiting for.")] = ""
    problems: Annotated[
        tuple[str, ...], Field(description="What someone must fix before the move can go on."), ATOMIC_LIST
    ] = ()
    standby: Annotated[StandbyStatus | None, Field(description="The other place, while there are two.")] = None
    drain_until: Annotated[
        str | None, Field(description="When the delegation to the old place leaves the last cache (RFC 3339).")
    ] = None

    @property
    def uses_both_places(self) -> bool:
        """Whether resolvers may query the name servers of both the old and the new place in this phase of the move.

        A change to a record is then complete only when both places have it.
        """
        return self.phase in (MovePhase.READY, MovePhase.SWITCHING, MovePhase.DRAINING)


def place_name(zone: str, place: int | None) -> str:
    """Return the object name of the first ZoneUnit, and of any HostedZone, at the Zone's place with this number.

    The Zone's original place uses the Zone's name. Later places use `<zone>.place-<number>`.
    """
    return f"{zone}.place-{place}" if place else zone


def zone_name_of(name: str) -> str:
    """Return the Zone's name, given the name of a place's first ZoneUnit or HostedZone. This reverses `place_name`."""
    return re.sub(r"\.place-[0-9]+\Z", "", name)


def zone_of_place(place: ObjectKey) -> ObjectKey:
    """Return the key of a Zone, given the key of the first ZoneUnit at one of the Zone's places."""
    return ObjectKey(place.namespace, zone_name_of(place.name))
