"""Pass each Zone's Delegated condition in memory from the delegation controller to the core controller.

The delegation controller computes the condition, but the core controller writes it together with the Zone's other
conditions. If both controllers wrote the status, every edit of a child Zone would cost one more request. Between the
two requests, a new child would also be Programmed without Delegated=False. The records of sources would then move into
the child before resolvers can reach it.
"""

from dataclasses import dataclass

from controllers.api.condition import AdvisoryType, ConditionResult, find_condition
from controllers.api.zone import Zone
from controllers.runtime.controller import Channel
from lib.kube.objects import ObjectKey


@dataclass(frozen=True, slots=True)
class DelegationReport:
    """The Delegated condition for one generation of a Zone.

    `result` is None if the Zone should not have the condition.
    """

    uid: str
    generation: int
    result: ConditionResult | None


class DelegationReports:
    """The latest Delegated condition of each Zone, kept in memory while this manager is the leader.

    The channel `changes` delivers the key of each Zone whose status the core controller may have to update.
    """

    def __init__(self) -> None:
        self.changes: Channel[ObjectKey] = Channel()
        self._reports: dict[ObjectKey, DelegationReport] = {}

    def get(self, zone: Zone) -> DelegationReport | None:
        """Return a Zone's report, or None if the delegation controller has not yet seen the current generation."""
        report = self._reports.get(zone.key)
        is_current = report is not None and (report.uid, report.generation) == (zone.meta.uid, zone.meta.generation)
        return report if is_current else None

    def put(self, zone: Zone, result: ConditionResult | None) -> None:
        before = self._reports.get(zone.key)
        report = self._reports[zone.key] = DelegationReport(zone.meta.uid, zone.meta.generation, result)
        had_result = before is not None and before.result is not None
        has_condition = find_condition(zone.status.conditions, AdvisoryType.DELEGATED) is not None
        if report != before and (result is not None or had_result or has_condition):
            self.changes.publish(zone.key)

    def forget(self, key: ObjectKey) -> None:
        self._reports.pop(key, None)
