"""Read what a Node's status means for DNS. The Node source and NodePort Services use the same rules."""

from collections.abc import Mapping
from typing import Any, Final

from lib.base.address import is_address
from lib.base.private import LINK_LOCAL_NETWORKS, is_in_networks

EXTERNAL_IP: Final = "ExternalIP"
INTERNAL_IP: Final = "InternalIP"


def list_node_addresses(node: Mapping[str, Any]) -> list[tuple[str, str]]:
    """Return the type and the value of each address of a Node, except link-local ones."""
    addresses = (node.get("status") or {}).get("addresses") or ()
    return [(each["type"], each["address"]) for each in addresses if not is_link_local(each["address"])]


def is_link_local(text: str) -> bool:
    """Return whether `text` is an address that means another host, or none, on every other link."""
    return is_address(text) and is_in_networks(text, LINK_LOCAL_NETWORKS)


def is_cordoned(node: Mapping[str, Any]) -> bool:
    return bool((node.get("spec") or {}).get("unschedulable"))


def is_ready(obj: Mapping[str, Any]) -> bool:
    """Return whether a Node or a Pod reports Ready=True."""
    conditions = (obj.get("status") or {}).get("conditions") or ()
    return any((each["type"], each["status"]) == ("Ready", "True") for each in conditions)
