"""The operator's settings for the names of Nodes."""

from dataclasses import dataclass

from controllers.api.meta import LabelSelector


@dataclass(frozen=True, slots=True)
class NodeSettings:
    """Each Node that matches `selector` gets a name below `domain`. Its EndpointRecordSet is in `namespace`."""

    domain: str
    namespace: str
    selector: LabelSelector | None = None

    def contains(self, hostname: str) -> bool:
        """Return whether a hostname is below the domain. The domain itself is not."""
        return hostname.endswith(f".{self.domain}")

    def hostname_of(self, node: str) -> str:
        """Return `NODE.DOMAIN`, or the Node's name as it is if that is below the domain already."""
        return node if self.contains(node) else f"{node}.{self.domain}"
