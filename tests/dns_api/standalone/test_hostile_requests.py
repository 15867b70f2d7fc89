"""Requests that try to edit the stored object, or to cost far more than their size."""

from typing import Any, Final

import orjson
import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from dns_api.standalone.apiserver import write
from dns_api.standalone.apiserver.pipeline import normalize_object
from dns_api.standalone.apiserver.selector import MAX_TERMS
from dns_api.standalone.fields.managed_fields import MAX_MANAGERS
from dns_api.standalone.status import MAX_REPORTED
from dns_api.standalone.tokens import Binding, Role
from lib.base.untrusted import MAX_PATH_CHARS, USER_LIMITS
from tests.dns_api.standalone.apiserver.malformed import JUNK, iter_paths, with_value
from tests.dns_api.standalone.rest_client import APPLY_PATCH, JSON, JSON_PATCH
from tests.dns_api.standalone.roles import ADMIN_ZONE, OWN, Installation, path_of, up
from tests.effort import effort

__all__ = ["up"]
REVIEWS: Final = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
YAML: Final = "application/yaml"
SOURCES: Final = {"excludeNetworks": ["private"], "select": [{"ingressClasses": ["public"]}]}
SPECS: Final = {
    "zones": {"sources": SOURCES},
    "services": {"ports": [{"name": "dns", "port": 53}], "selector": {"a": "b"}},
}


async def test_moving_a_field_does_not_hide_its_change_from_the_role_check(up: Installation) -> None:
    path, user = path_of(up.resource("zones"), OWN, OWN.name), await up.sign_in(ADMIN_ZONE)
    stored = (await (await up.connect()).patch(path, {"spec": SPECS["zones"]})).ok()
    patch = [
        {"op": "move", "from": "/spec/sources", "path": "/status"},  # Pruning empties it there.
        {"op": "add", "path": "/spec/sources", "value": {}},
        {"op": "add", "path": "/spec/evictions", "value": [{"namespace": "nobody"}]},
    ]
    assert "spec.sources" in (await user.patch(path, patch, JSON_PATCH)).assert_error(403, "Forbidden")
    assert (await user.get(path)).ok() == stored


def find_containers(value: Any) -> set[int]:
    if not isinstance(value, dict | list):
        return set()
    return {id(value)}.union(*map(find_containers, value.values() if isinstance(value, dict) else value))


def draw_body(data: st.DataObject, obj: dict[str, Any], media_type: str) -> Any:
    paths = st.sampled_from([each for each in iter_paths(obj) if each[0] in ("spec", "status")])
    if media_type != JSON_PATCH:
        return with_value(obj, data.draw(paths), data.draw(JUNK))
    pointers = paths.map(lambda path: "".join(f"/{key}" for key in path))
    names = st.sampled_from(["move", "copy", "add", "replace", "remove"])
    operation = {"op": names, "from": pointers, "path": pointers | st.just("/status"), "value": JUNK}
    return data.draw(st.lists(st.fixed_dictionaries(operation), min_size=1, max_size=3))


@pytest.mark.slow
@pytest.mark.parametrize("plural", SPECS)
@settings(max_examples=effort(40, full=1000), deadline=None, suppress_health_check=list(HealthCheck))
@given(data=st.data())
async def test_no_write_reaches_the_object_that_it_is_compared_with(
    up: Installation, plural: str, data: st.DataObject
) -> None:
    resource, owner = up.resource(plural), await up.connect()
    path = path_of(resource, OWN, OWN.name)
    stored = (await owner.patch(path, {"spec": SPECS[plural]})).ok()
    route = path + data.draw(st.sampled_from(["", "/status"]))
    compared, shared = [], set[int]()

    def observe(api: Any, target: Any, obj: Any, live: Any, options: Any) -> list[str]:
        compared.append(live)
        shared.update(find_containers(obj) & find_containers(live))
        return normalize_object(api, target, obj, live, options)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(write, "normalize_object", observe)
        await owner.put(route, draw_body(data, stored, JSON), dryRun="All")
        for media_type in resource.patch_types:
            force = str(media_type == APPLY_PATCH)
            await owner.patch(
                route, draw_body(data, stored, media_type), media_type, dryRun="All", fieldManager="a", force=force
            )
    assert compared
    assert not shared
    assert {orjson.dumps(each) for each in compared} == {orjson.dumps(stored)}


async def test_expensive_bodies_are_refused_in_every_format(up: Installation) -> None:
    user = await up.sign_in(Binding(Role.VIEW, "team", OWN))
    owners = {"metadata": {"ownerReferences": [{"uid": f"{number:05}"} for number in range(40_000)]}}
    deep = b"[" * (USER_LIMITS.depth + 1) + b"]" * (USER_LIMITS.depth + 1)
    for media_type, body, code, problem in (
        (JSON, owners, 413, "values"),
        (JSON, deep, 400, "nested"),
        (JSON, {"a" * MAX_PATH_CHARS: [{"a": 1}]}, 400, "field path"),
        (YAML, b"- a\n" * 2 * USER_LIMITS.values + b"- a", 413, "values"),
        (YAML, b"a: " + deep, 400, "nested"),
        (YAML, b"a: &a [" + b"a," * 100 + b"]\nb: [" + b"*a," * 100 + b"]", 400, "aliases"),
        (YAML, b"a: !!int 1" + b":1" * 1000, 400, "digits"),
        (YAML, b"%TAG !a! a\n---\na: a", 400, "%TAG"),
        ("application/vnd.kubernetes.protobuf", b"k8s\0" + b"\x78\0" * USER_LIMITS.values, 413, "protobuf"),
    ):
        reply = await user.post(REVIEWS, body, content_type=media_type)
        assert (reply.code, problem in reply.body["message"]) == (code, True), reply.body
    assert (await user.get("/api/v1/namespaces", labelSelector="a," * MAX_TERMS + "a")).code == 400
    assert len((await user.post(REVIEWS, {f"k{number}": 1 for number in range(999)})).warnings) == MAX_REPORTED + 1


async def test_patches_cannot_build_an_expensive_object(up: Installation) -> None:
    path, user = path_of(up.resource("recordsets"), OWN, OWN.name), await up.sign_in(ADMIN_ZONE)
    doubling = [{"op": "copy", "from": "/spec", "path": f"/spec/{number}"} for number in range(12)]
    assert "size increase" in (await user.patch(path, doubling, JSON_PATCH)).body["message"]

    entry = {"operation": "Apply", "apiVersion": "v1", "fieldsType": "FieldsV1", "fieldsV1": {"f:spec": {}}}
    managers = [entry | {"manager": str(number)} for number in range(MAX_MANAGERS + 1)]
    assert (await user.patch(path, {"metadata": {"managedFields": managers}})).code == 413
    for malformed in ({"manager": "a" * 1000}, {"fieldsV1": {"f:status": 1}}):
        stored = (await user.patch(path, {"metadata": {"managedFields": [entry | malformed]}})).ok()
        assert "managedFields" not in stored["metadata"]

    half = [0] * (USER_LIMITS.values // 2)
    (await user.patch(path, {"spec": {"options": {"a": half}}})).ok()
    assert (await user.patch(path, {"spec": {"options": {"b": half}}})).code == 413
