"""The Service in which name servers register if they run outside Kubernetes."""

from typing import Final

NAMESPACE: Final = "dns-api-system"
SERVICE: Final = "dns-api-server"
