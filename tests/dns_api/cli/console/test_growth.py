"""The cost of each field of the console's forms, and of the objects that a token can send through admission."""

import re
from collections.abc import Iterator
from functools import partial
from typing import Any, Final

import pytest

from dns_api.standalone.apiserver.roles import RULES
from lib.base.untrusted import USER_LIMITS
from lib.kube.errors import KubeError
from lib.kube.objects import ResourceRef
from lib.zonemodel.records import RecordBodies
from tests.dns_api.cli.console.roles import TABLE, Site, site
from tests.growth.documents import Grow, build_sample, list_growths
from tests.growth.steps import ON_ONE_WORKER, StepCounter
from tests.product.product import Up
from tests.product.run import SharedProducts
from tests.support.objects import manifest, record_set, zone

pytestmark = ON_ONE_WORKER

__all__ = ["site"]
CRDS: Final = ResourceRef("apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", False)
LINES: Final = {
    "text": (
        "n{number} 60 A {address}",
        "one 60 A {address}",
        "n{number} 60 NS ns.n{number}",
        "n{number} 60 A bad",
        "n{number} 60 A )",
    ),
    "values": ("{address}",),
    "primaries": ("{address}",),
    "excludeNetworks": ("{address}/32",),
    "routing": ("k{number}: [a]",),
}
"""The lines of the fields that do not take names."""
BODIES: Final = {each.upper() for each in RecordBodies.model_fields} - {"RDATA"}
VALID: Final = {
    "aaaa": {"addresses": ["2001:db8::1"]},
    "options": {"routing": {"weighted": [{"id": "a", "weight": 1, "values": ["10.0.0.1"]}]}},
}


@pytest.fixture
def up(shared_products: SharedProducts) -> Up:
    return shared_products.get("console-growth")


@pytest.mark.slow
@pytest.mark.timeout(600)
async def test_every_field_of_every_page_has_linear_cost(site: Site, namespace: str, domain: str) -> None:
    session, superlinear = (await site.browse("?token=t"))[1], []

    async def send(path: str, form: dict[str, str], field: str, line: str, size: int) -> int:
        lines = [line.format(number=each, address=f"10.0.{each // 256}.{each % 256}") for each in range(size)]
        grown = {field: "\n".join(lines)} if field else dict.fromkeys(lines, "on")
        status, page = await session.send(path, form | grown)
        assert status < 500, (path, field)
        return len(page)

    with StepCounter().instrument() as steps:
        for route, row in TABLE.items():
            path = route.replace("ZONE", f"/zones/{namespace}/zone")
            form = {name: text.format(domain=domain, namespace=namespace) for name, text in row.form.items()}
            shown = re.findall(r'<(?:input|textarea|select)[^>]* name="([^"]+)"', (await session.send(path))[1])
            for field in sorted({"", *form, *shown} - {"csrf"}):
                for line in LINES.get(field, ("n{number}.example.net",)):
                    if await steps.is_superlinear(partial(send, path, form, field, line)):
                        superlinear.append((route, field, line))
    assert superlinear == []


def list_claims(kind: str, sample: dict[str, Any], domain: str) -> Iterator[tuple[str, Grow]]:
    """Grow the spec of an otherwise valid object. A RecordSet gets the type of the body that grows."""
    base = {"Zone": zone(f"new-{domain}"), "RecordSet": record_set("new", "10.0.0.1")}.get(kind, {"spec": sample})[
        "spec"
    ]
    for field, value in sample.items():
        spec = base
        if kind == "RecordSet" and field.upper() in BODIES:
            spec = {name: each for name, each in base.items() if name != "a"} | {"type": field.upper()}
        valid = VALID.get(field, value)
        yield from list_growths({field: valid}, spec)


@pytest.mark.slow
@pytest.mark.timeout(600)
async def test_admission_has_linear_cost(site: Site, namespace: str, domain: str) -> None:
    superlinear = []

    async def send(ref: ResourceRef, grow: Grow, size: int) -> int:
        obj = manifest(ref.kind, "new", grow(size), namespace=namespace) | {"apiVersion": ref.api_version}
        try:
            return len(str(await site.owner.create(ref, obj, dry_run=True)))
        except KubeError as error:
            return len(error.message)

    with StepCounter().instrument() as steps:
        for group, plural in (key for key, rule in RULES.items() if "update" in rule.verbs):
            definition = (await site.owner.get(CRDS, name=f"{plural}.{group}"))["spec"]
            version, kind = definition["versions"][0], definition["names"]["kind"]
            ref = ResourceRef(group, version["name"], plural, kind, True)
            for name, grow in list_claims(kind, build_sample(version["schema"]["openAPIV3Schema"])["spec"], domain):
                if await steps.is_superlinear(partial(send, ref, grow)):
                    superlinear.append((kind, name))
    assert superlinear == []


async def test_form_with_too_many_fields_is_refused(site: Site) -> None:
    session = (await site.browse("?token=t"))[1]
    async with session.http.post(f"{session.root}/search", data=b"a&" * USER_LIMITS.values) as response:
        assert (response.status, "smaller parts" in await response.text()) == (400, True)
