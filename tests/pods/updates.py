"""Dynamic updates with BIND's nsupdate."""

import base64
import secrets
import subprocess
from typing import Final

from tests.cluster.installation import gateway_opt_in
from tests.cluster.site import HostedDomain, Site, new_object

UDP_RETRY_S: Final = 3
"""The default of nsupdate."""


def create_update_key(site: Site, domain: HostedDomain) -> str:
    """Create an UpdateKey for the whole zone, and return it in the format of `nsupdate -y`."""
    name, secret = f"key-{secrets.token_hex(3)}", base64.b64encode(secrets.token_bytes(32)).decode()
    spec = {
        "zoneRef": {"name": domain.zone["metadata"]["name"]},
        "secretRef": {"name": name},
        "names": ["*"],
        "types": ["A"],
    }
    key = new_object(domain.zone["apiVersion"], "UpdateKey", domain.namespace, name, spec=spec)
    for each in gateway_opt_in(domain.namespace):
        site.api.apply(each)
    site.api.create(new_object("v1", "Secret", domain.namespace, name, stringData={"secret": secret}))
    site.api.create(key)
    site.api.wait_for(key, "Accepted")
    return f"hmac-sha256:{name}.{domain.namespace}:{secret}"


def nsupdate(site: Site, key: str, update: str, *, tcp: bool = True, timeout_s: int = 120) -> str:
    """Send one update. Return nsupdate's error message, which is empty on success.

    A TCP request is sent once. A datagram is retransmitted, because kube-proxy drops the UDP flows of a pod that stops
    being ready, and with them any response that is still due.
    """
    script = f"server {site.dns_host} {site.dns_port}\nupdate {update}\nsend\n"
    transport = ["-v"] if tcp else ["-r", str(timeout_s // UDP_RETRY_S), "-u", str(UDP_RETRY_S)]
    command = ["nsupdate", *transport, "-t", str(timeout_s), "-y", key]
    done = subprocess.run(command, input=script, capture_output=True, text=True, check=False)
    return "" if done.returncode == 0 else f"exit status {done.returncode}: {done.stderr}"
