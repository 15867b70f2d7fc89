"""A sample request to a conversion API, and the path that accepts it."""

from typing import Any

GROUP = "/apis/endpoint.hosted.dns.appthrust.io"
PATH = f"{GROUP}/v1alpha1/endpointrecordsetconversions"
REQUEST: dict[str, Any] = {
    "apiVersion": "endpoint.hosted.dns.appthrust.io/v1alpha1",
    "kind": "EndpointRecordSetConversion",
    "metadata": {},
    "spec": {
        "uid": "one",
        "input": {
            "hostname": "app.example.test",
            "name": "app",
            "zone": {"domainName": "example.test"},
            "targets": [{"type": "IPAddress", "value": "192.0.2.1"}],
        },
    },
}
