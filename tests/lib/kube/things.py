"""The sample resource `Thing`, for the tests of the client and the informer."""

from typing import Any

from lib.kube.objects import ResourceRef

THINGS = ResourceRef("x.io", "v1", "things", "Thing")
COLLECTION = "/apis/x.io/v1/things"


def thing(name: str, **spec: Any) -> dict[str, Any]:
    return {
        "apiVersion": "x.io/v1",
        "kind": "Thing",
        "metadata": {"namespace": "ns", "name": name},
        "spec": spec,
    }
