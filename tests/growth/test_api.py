"""The cost of requests to every resource of the embedded API. They are the owner's, who has the widest limits."""

from collections.abc import Callable
from functools import partial
from itertools import count
from typing import Any, Final

import pytest
import yaml

from dns_api.standalone.apiserver.roles import RULES
from dns_api.standalone.openapi.builtin import OBJECT_META
from dns_api.standalone.resource import Resource
from tests.dns_api.standalone.apiserver.malformed import PARAMETERS
from tests.dns_api.standalone.rest_client import JSON_PATCH, STRATEGIC_PATCH, Response, RestClient
from tests.dns_api.standalone.roles import OWN, Installation, build_object, path_of, up
from tests.effort import effort, vary_seed
from tests.growth.documents import Grow, build_sample, list_growths
from tests.growth.steps import ON_ONE_WORKER, StepCounter

pytestmark = ON_ONE_WORKER

__all__ = ["up"]
CONFIG_MAPS: Final = "/api/v1/namespaces/team/configmaps"


def list_writes(resource: Resource) -> list[str]:
    if "patch" not in resource.verbs or resource.kind == "CustomResourceDefinition":
        return ["create", "yaml"]
    return ["create", "yaml", "update", "merge", "json", "apply", *([] if resource.custom else ["strategic"])]


def measure(reply: Response) -> int:
    assert reply.code < 500 or "typed patch" in reply.body["message"], reply.body
    return len(str((reply.body, reply.warnings)))


async def write(user: RestClient, resource: Resource, how: str, subresource: str, grow: Grow, size: int) -> int:
    obj, collection = grow(size), path_of(resource, OWN)
    path = f"{collection}/{build_object(resource, OWN)['metadata'].get('name')}{subresource}"
    match how:
        case "create":
            reply = await user.post(collection, obj, dryRun="All", fieldValidation="Warn")
        case "yaml":
            text = yaml.dump(obj, Dumper=yaml.CSafeDumper).encode()
            reply = await user.post(collection, text, content_type="application/yaml", dryRun="All")
        case "update":
            version = {"resourceVersion": (await user.get(path)).ok()["metadata"]["resourceVersion"]}
            reply = await user.put(path, obj | {"metadata": version | obj["metadata"]}, dryRun="All")
        case "json":
            operations = [{"op": "add", "path": f"/{name}", "value": value} for name, value in obj.items()]
            reply = await user.patch(path, operations, JSON_PATCH, dryRun="All")
        case "apply":
            reply = await user.apply(path, obj, "test", dryRun="All")
        case "strategic":
            reply = await user.patch(path, obj, STRATEGIC_PATCH, dryRun="All")
        case _:
            reply = await user.patch(path, obj, dryRun="All")
    return measure(reply)


@pytest.mark.slow
@pytest.mark.timeout(effort(600, full=3600))
async def test_every_field_of_every_resource_has_linear_cost(up: Installation) -> None:
    """The fields take turns with the kinds of write, and resources that no role can write get a sample of their fields.

    An endurance run tries every combination.
    """
    owner, superlinear, turns = await up.connect(), [], count(vary_seed(0))
    with StepCounter().instrument() as steps:
        for resource in up.resources:
            sample, writes = build_sample(resource.schema) | {"metadata": {}}, list_writes(resource)
            growths = list(list_growths(sample, build_object(resource, OWN)))
            rule = RULES.get(resource.storage_key)
            stride = 1 if rule and "create" in rule.verbs else effort(11, full=1)
            for name, grow in growths[vary_seed(0) % stride :: stride]:
                subresource = "/status" if name.startswith(".status") and resource.has_status else ""
                for _ in range(effort(1, full=len(writes))):
                    how = writes[next(turns) % len(writes)]
                    if await steps.is_superlinear(partial(write, owner, resource, how, subresource, grow)):
                        superlinear.append((resource.kind, how, name))
    assert superlinear == []


@pytest.mark.slow
@pytest.mark.parametrize("plural", ["selfsubjectreviews", "configmaps"])
async def test_metadata_has_linear_cost_in_every_kind_of_write(up: Installation, plural: str) -> None:
    owner, resource, superlinear = await up.connect(), up.resource(plural), []
    growths = list_growths({"metadata": build_sample(OBJECT_META)}, build_object(resource, OWN))
    with StepCounter().instrument() as steps:
        for name, grow in growths:
            for how in list_writes(resource):
                if await steps.is_superlinear(partial(write, owner, resource, how, "", grow)):
                    superlinear.append((how, name))
    assert superlinear == []


@pytest.mark.slow
async def test_cost_is_linear_when_the_stored_object_grows_with_the_request(up: Installation) -> None:
    owner, names = await up.connect(), count()

    async def change(size: int) -> int:
        name, keys = f"c{next(names)}", [f"k{number}" for number in range(size)]
        owners = [{"apiVersion": "unknown/v1", "kind": "A", "name": "a", "uid": key} for key in keys]
        metadata = {"name": name, "finalizers": [f"a/{key}" for key in keys], "ownerReferences": owners}
        obj = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": dict.fromkeys(keys, "a")}
        path, changed = f"{CONFIG_MAPS}/{name}", dict.fromkeys(keys, "b")
        (await owner.apply(path, obj, "first")).ok()
        for patch in (
            {"metadata": metadata | {"$setElementOrder/ownerReferences": owners[::-1]}},
            {"metadata": {"ownerReferences": [{"uid": key, "$patch": "delete"} for key in keys]}},
            {"data": {"$retainKeys": keys, **changed}},
        ):
            (await owner.patch(path, patch, STRATEGIC_PATCH, dryRun="All")).ok()
        moves = [{"op": "move", "from": f"/data/{key}", "path": f"/data/x{key}"} for key in keys]
        (await owner.patch(path, moves, JSON_PATCH, dryRun="All")).ok()
        (await owner.apply(path, obj | {"metadata": {"name": name}, "data": {}}, "first", dryRun="All")).ok()
        entry = {"operation": "Apply", "apiVersion": "v1", "fieldsType": "FieldsV1"}
        managers = [entry | {"manager": key, "fieldsV1": {"f:data": {f"f:{key}": {}}}} for key in keys]
        await owner.patch(path, {"metadata": {"managedFields": managers}, "data": changed}, dryRun="All")
        return measure(await owner.apply(path, obj | {"data": changed}, "second"))

    with StepCounter().instrument() as steps:
        assert not await steps.is_superlinear(change)


@pytest.mark.slow
async def test_options_have_linear_cost(up: Installation) -> None:
    owner = await up.connect()

    async def query(name: str, unit: str, size: int) -> int:
        options = {"dryRun": "All", name: (unit * size).strip(",")}
        listed = await owner.get(CONFIG_MAPS, **options)
        return measure(listed) + measure(await owner.patch(f"{CONFIG_MAPS}/own", {}, **options))

    async def delete(grow: Grow, size: int) -> int:
        return measure(await owner.delete(CONFIG_MAPS, grow(size)))

    with StepCounter().instrument() as steps:
        for name in (*PARAMETERS, "dryRun", "fieldManager", "fieldValidation"):
            for unit in ("a,", "1", "a=,"):
                assert not await steps.is_superlinear(partial(query, name, unit)), (name, unit)
        for name, grow in list_growths({"dryRun": ["All"], "preconditions": {"uid": "a"}, "propagationPolicy": ""}):
            assert not await steps.is_superlinear(partial(delete, grow)), name


def _count_each(items: list[int]) -> object:
    return [items.count(each) for each in items]


def _search_each(items: list[int]) -> object:
    return [each in items for each in items]


def _slice_each(items: list[int]) -> object:
    return [items[:each] for each in items]


@pytest.mark.parametrize("work", [_count_each, _search_each, _slice_each, sorted])
async def test_counter_sees_the_work_of_built_in_operations(work: Callable[[list[int]], Any]) -> None:
    async def send(size: int) -> int:
        work(list(range(size)))
        return 0

    with StepCounter().instrument((__name__,)) as steps:
        assert await steps.is_superlinear(send) is (work is not sorted)
