"""What each role can do on every route of the embedded API, and the ways around that which an attacker would try."""

import asyncio
import logging
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack
from dataclasses import replace
from itertools import product
from typing import Final

import aiohttp
import orjson
import pytest
import structlog
from structlog.testing import capture_logs

from controllers.api.group import (
    API_VERSION,
    CHANGED_BY_ANNOTATION,
    CORE_FINALIZER,
    DELETED_BY_ANNOTATION,
    GROUP,
    SECRETS,
)
from controllers.api.update_key import UPDATE_KEYS
from dns_api.cli.console.permissions import describe_refusal
from dns_api.operations.access.tokens import parse_expiry, revoke_token
from dns_api.operations.output.errors import format_api_error
from dns_api.standalone.apiserver.users import MAX_REQUESTS_PER_USER
from dns_api.standalone.resource import Resource
from dns_api.standalone.tokens import Binding, Role, Token, parse_secret, secret_key
from lib.base import system
from lib.kube.client import Client
from lib.kube.errors import Forbidden, from_status
from lib.kube.objects import ObjectKey, ResourceRef
from lib.kube.transport import config_with_token
from tests.dns_api.standalone.rest_client import Response, RestClient
from tests.dns_api.standalone.roles import (
    ADMIN_ZONE,
    EDIT_ZONE,
    FOREIGN,
    OWN,
    SIBLING,
    Installation,
    Object,
    build_object,
    path_of,
    up,
)

__all__ = ["up"]

pytestmark = pytest.mark.slow

NOBODY: Final = "- - -"
# The lowest role that can read, write and delete the objects of its scope: first for a namespace, then for a zone.
# `create` differs from the other writes only where it is given as a fourth word.
TABLE: Final = {
    "recordsets.dns.appthrust.io": ("view edit edit", "view edit edit"),
    "syncstates.dns.appthrust.io": ("view edit edit", "view edit edit"),
    "zones.dns.appthrust.io": ("view admin admin", "view admin - -"),
    "recordwithdrawals.dns.appthrust.io": ("view admin admin", "view admin admin"),
    "endpointrecordsets.endpoint.dns.appthrust.io": ("view edit edit", NOBODY),
    "updatekeys.dns.appthrust.io": ("view - admin", "view - admin"),
    **dict.fromkeys(
        (
            *(f"{each}.dns.appthrust.io" for each in ("zoneclasses", "zoneunits", "zonehistories", "providers")),
            "recordwithdrawalwaivers.dns.appthrust.io",
            *("hostedzones.hosted.dns.appthrust.io", "events", "events.events.k8s.io", "namespaces"),
        ),
        ("view - -", "view - -"),
    ),
    **dict.fromkeys(
        (
            "selfsubjectreviews.authentication.k8s.io",
            *(f"selfsubject{each}reviews.authorization.k8s.io" for each in ("access", "rules")),
        ),
        ("- - - view", "- - - view"),
    ),
    **dict.fromkeys(
        (
            *("secrets", "configmaps", "services", "serviceaccounts", "leases.coordination.k8s.io"),
            *("endpointslices.discovery.k8s.io", "ingresses.networking.k8s.io", "apiservices.apiregistration.k8s.io"),
            "customresourcedefinitions.apiextensions.k8s.io",
            "validatingwebhookconfigurations.admissionregistration.k8s.io",
            "endpointprovidercapabilities.endpoint.dns.appthrust.io",
            *(f"{each}identities.{each}.dns.appthrust.io" for each in ("route53", "cloudflare", "rfc2136")),
            *(
                f"endpointrecordsetconversions.endpoint.{each}.dns.appthrust.io"
                for each in ("hosted", "route53", "cloudflare", "rfc2136", "webhook", "external")
            ),
        ),
        (NOBODY, NOBODY),
    ),
}
PUBLIC_PATHS: Final = {"/", "/api", "/apis", "/healthz", "/livez", "/openapi/v3", "/readyz", "/version"}
VERBS: Final = ("get", "list", "watch", "create", "update", "patch", "apply", "delete", "deletecollection")

BINDINGS: Final = [Binding(role, OWN.namespace, zone) for role in Role for zone in (None, OWN)]
ADMIN_NAMESPACE: Final = Binding(Role.ADMIN, "team")


def is_allowed(binding: Binding, resource: Resource, verb: str) -> bool:
    read, write, delete, *create = TABLE[resource.group_resource][binding.zone is not None].split()
    by_verb = dict.fromkeys(("get", "list", "watch"), read) | dict.fromkeys(("update", "patch", "apply"), write)
    by_verb |= {"create": (*create, write)[0], "delete": delete, "deletecollection": "-" if write == "-" else delete}
    return by_verb[verb] != "-" and binding.role.includes(Role(by_verb[verb]))


def is_in_scope(binding: Binding, resource: Resource, zone: ObjectKey) -> bool:
    if not resource.namespaced:
        return resource.kind != "Namespace" or zone.namespace == binding.namespace
    return zone.namespace == binding.namespace and binding.zone in (None, zone)


async def send(user: RestClient, verb: str, resource: Resource, zone: ObjectKey, subresource: str = "") -> Response:
    """Send a dry run for one object."""
    obj = build_object(resource, zone)
    path = path_of(resource, zone, obj["metadata"].get("name", "x")) + subresource
    match verb:
        case "get":
            return await user.get(path)
        case "create":
            return await user.post(path_of(resource, zone), build_object(resource, zone, "new"), dryRun="All")
        case "update":
            version = (await user.get(path)).body["metadata"].get("resourceVersion", "1")
            obj["metadata"] |= {"resourceVersion": version, "labels": {"a": "b"}}
            return await user.put(path, obj, dryRun="All")
        case "patch":
            return await user.patch(path, {"metadata": {"labels": {"a": "b"}}}, dryRun="All")
        case "apply":
            return await user.apply(path, obj, "test", dryRun="All", force="true")
    return await user.delete(path, dryRun="All")


async def send_to_collection(user: RestClient, verb: str, path: str) -> set[ObjectKey] | int:
    """Return the objects that the request has reached, or the status code of its failure."""
    if verb == "watch":
        async with user._session.get(f"{user.url}{path}?watch=1&timeoutSeconds=1") as stream:
            if stream.status != 200:
                return stream.status
            return {ObjectKey.parse(orjson.loads(line)["object"]) async for line in stream.content}
    response = await (user.get(path) if verb == "list" else user.delete(path, dryRun="All"))
    return set(map(ObjectKey.parse, response.body["items"])) if response.code == 200 else response.code


async def find_violations(user: RestClient, binding: Binding, resource: Resource) -> AsyncIterator[str]:
    zones = (OWN, SIBLING, FOREIGN)
    for verb in VERBS:
        allowed = is_allowed(binding, resource, verb)
        if verb in ("list", "watch", "deletecollection"):
            keys = [build_object(resource, each) for each in zones if allowed and is_in_scope(binding, resource, each)]
            scopes = {OWN: allowed, FOREIGN: allowed and not resource.namespaced}
            scopes[ObjectKey("", "")] = allowed and verb != "deletecollection"
            for scope, is_open in scopes.items():
                reached = await send_to_collection(user, verb, path_of(resource, scope))
                if isinstance(reached, set) and resource.kind == "Provider":
                    reached &= set(map(ObjectKey.parse, keys))  # The built-in ones are there too.
                if reached != (set(map(ObjectKey.parse, keys)) if is_open else 403):
                    yield f"{verb} in {scope.namespace or 'all namespaces'}: {reached}"
            continue
        # Outside the table, the first check denies the request, so one object stands for all.
        for zone in zones if allowed else (OWN,):
            response = await send(user, verb, resource, zone)
            if response.code not in ((200, 201) if allowed and is_in_scope(binding, resource, zone) else (403,)):
                yield f"{verb} {zone}: {response.code} {response.body.get('message')}"
    for subresource, verbs in resource.subresources.items():
        for verb in verbs:
            if (code := (await send(user, verb, resource, OWN, f"/{subresource}")).code) != 403:
                yield f"{verb} {subresource}: {code}"


async def test_every_route_has_a_row_in_the_table(up: Installation) -> None:
    assert {each.group_resource for each in up.resources} == TABLE.keys()
    assert {verb for each in up.resources for verb in each.verbs} == set(VERBS) - {"apply"}
    assert set((await (await up.connect()).get("/")).body["paths"]) == PUBLIC_PATHS


async def test_each_role_can_do_exactly_what_the_table_says(up: Installation) -> None:
    users = [(each, await up.sign_in(each)) for each in BINDINGS] + [(EDIT_ZONE, await up.impersonate(EDIT_ZONE))]
    violations = [
        f"{binding}: {resource.group_resource}: {problem}"
        for (binding, user), resource in product(users, up.resources)
        async for problem in find_violations(user, binding, resource)
    ]
    assert not violations, "\n".join(violations)
    stranger = await up.impersonate()
    for path in PUBLIC_PATHS:
        assert {(await user.get(path)).code for _, user in users} == {200}
        assert (await stranger.get(path)).code == 403
    assert (await users[-2][1].get("/metrics")).code == 403


def _metadata(**fields: object) -> Object:
    return {"metadata": fields}


def list_attacks() -> Iterator[tuple[Binding, str, Object]]:
    """Yield merge patches of a user's own object that would reach further."""
    for binding in (ADMIN_ZONE, ADMIN_NAMESPACE):
        for label in ("tenant", "dynamic-update", "dnssec"):
            yield binding, "recordsets", _metadata(labels={f"{GROUP}/{label}": "other"})
        yield binding, "recordsets", _metadata(labels={f"endpoint.{GROUP}/endpointrecordset-namespace": "other"})
        yield binding, "recordsets", _metadata(labels={"app.kubernetes.io/managed-by": "dns-api-delegation"})
        yield binding, "recordsets", _metadata(annotations={f"{GROUP}/update-undo": "[]"})
        yield binding, "recordsets", _metadata(annotations={DELETED_BY_ANNOTATION: "dns-api-record"})
        yield binding, "recordwithdrawals", _metadata(finalizers=[CORE_FINALIZER])
        yield binding, "recordsets", _metadata(finalizers=["example.com/forever"])
        owner = {"apiVersion": API_VERSION, "kind": "Zone", "name": "sibling", "uid": "1", "blockOwnerDeletion": True}
        yield binding, "recordsets", _metadata(ownerReferences=[owner])
        yield binding, "zones", _metadata(annotations={f"{GROUP}/undelete": f"zones/{OWN}"})
        yield binding, "zones", {"spec": {"catalog": True}}
        yield binding, "zones", {"spec": {"secondary": {"primaries": ["192.0.2.1"], "tsigSecretRef": {"name": "own"}}}}
    yield ADMIN_NAMESPACE, "endpointrecordsets", _metadata(finalizers=[CORE_FINALIZER])
    yield ADMIN_ZONE, "recordsets", {"spec": {"zoneRef": {"name": "sibling"}}}
    yield ADMIN_ZONE, "recordsets", {"spec": {"zoneRef": {"namespace": "other"}}}
    yield ADMIN_ZONE, "zones", _metadata(annotations={f"{GROUP}/move-to": "other/own"})
    fields: Object = {"include": {"name": "sibling"}, "reverse": {}, "delegation": {}, "sources": {}, "adoption": {}}
    for name, value in (fields | {"zoneClassRef": {"name": "sibling"}}).items():
        yield ADMIN_ZONE, "zones", {"spec": {name: value}}


async def test_own_objects_cannot_be_turned_against_others(up: Installation) -> None:
    users = {each: await up.sign_in(each) for each in (ADMIN_ZONE, ADMIN_NAMESPACE)}
    for binding, plural, patch in list_attacks():
        response = await users[binding].patch(path_of(up.resource(plural), OWN, OWN.name), patch)
        assert response.code == 403 or "immutable" in response.body["message"], (binding, patch, response.body)

    user, zone = users[ADMIN_ZONE], path_of(up.resource("zones"), OWN, OWN.name)
    (await user.patch(zone, {"spec": {"evictions": [{"namespace": "other"}]}})).ok()
    for policy in ("Orphan", "Foreground"):
        assert (await users[ADMIN_NAMESPACE].delete(zone, propagationPolicy=policy)).code == 403
    # A patch can neither pull an object into the scope, nor test its content. An apply patch cannot create a Zone.
    sibling = path_of(up.resource("recordsets"), SIBLING, SIBLING.name)
    assert (await user.patch(sibling, {"spec": {"zoneRef": {"name": "own"}}})).code == 403
    probe = [{"op": "test", "path": "/spec/name", "value": "guess"}]
    assert (await user.patch(sibling, probe, "application/json-patch+json")).code == 403
    (await (await up.connect()).delete(zone)).ok()
    assert (await user.apply(zone, build_object(up.resource("zones"), OWN), "test")).code == 403


@pytest.mark.parametrize(
    ("subjects", "reports"), [("recordsets", "events"), ("recordwithdrawals", "recordwithdrawalwaivers")]
)
async def test_reused_name_reveals_nothing_about_the_deleted_object(
    up: Installation, subjects: str, reports: str
) -> None:
    user, resource = await up.sign_in(ADMIN_ZONE), up.resource(subjects)
    (await (await up.connect()).delete(path_of(resource, SIBLING, SIBLING.name))).ok()
    (await user.post(path_of(resource, OWN), build_object(resource, OWN, SIBLING.name))).ok()
    assert await send_to_collection(user, "list", path_of(up.resource(reports), OWN)) == {OWN}


async def test_log_names_users_at_any_level(up: Installation) -> None:
    alice = await up.sign_in(EDIT_ZONE, "alice")
    path, previous = path_of(up.resource("recordsets"), OWN, OWN.name), structlog.get_config()["wrapper_class"]
    structlog.configure(wrapper_class=structlog.make_filtering_bound_logger(logging.ERROR))
    try:
        with capture_logs() as logs:
            (await alice.delete(path)).ok()
    finally:
        structlog.configure(wrapper_class=previous)
    assert [(each["user"], each["verb"]) for each in logs] == [("token:alice", "delete")]


async def test_roles_in_different_scopes_do_not_combine(up: Installation) -> None:
    user = await up.impersonate(Binding(Role.VIEW, "team"), EDIT_ZONE, Binding(Role.EDIT, "other"))
    records = up.resource("recordsets")
    assert [(await send(user, "patch", records, each)).code for each in (OWN, SIBLING, FOREIGN)] == [200, 403, 200]
    assert await send_to_collection(user, "deletecollection", path_of(records, OWN)) == {OWN}
    assert await send_to_collection(user, "list", path_of(records, OWN)) == {OWN, SIBLING}


async def test_selectors_pages_and_later_events_are_filtered(up: Installation) -> None:
    token, owner, records = await up.issue(EDIT_ZONE), await up.connect(), up.resource("recordsets")
    user, path = await up.connect(("Authorization", f"Bearer {token}")), path_of(records, OWN)
    assert (await user.get(path, fieldSelector="metadata.name=sibling")).body["items"] == []
    first = (await user.get(path, limit="1")).ok()
    assert first["metadata"].keys() == {"resourceVersion"}
    async with user.watch(path, resourceVersion=first["metadata"]["resourceVersion"]) as watch:
        for zone in (SIBLING, OWN):
            (await owner.post(path, build_object(records, zone, f"new-{zone.name}"))).ok()
        for zone in (SIBLING, OWN):
            (await owner.delete(f"{path}/{zone.name}")).ok()
        assert await watch.names(2) == [("ADDED", "new-own"), ("DELETED", "own")]

    async with Client(config_with_token(up.api.url, token)) as client:
        ref = ResourceRef(GROUP, records.version, records.plural, records.kind)
        with pytest.raises(Forbidden, match="in all namespaces"):
            await client.list(ref)
        assert len((await client.list(ref, allow_filtered=True)).items) == 1


async def test_author_cannot_be_forged_or_removed(up: Installation) -> None:
    alice, bob = await up.sign_in(EDIT_ZONE, "alice"), await up.sign_in(EDIT_ZONE, "bob")
    records, owner = up.resource("recordsets"), await up.connect()
    path, forged = path_of(records, OWN, "new"), {CHANGED_BY_ANNOTATION: "token:carol"}

    def author(response: Response) -> object:
        return response.ok()["metadata"].get("annotations", {}).get(CHANGED_BY_ANNOTATION)

    new = build_object(records, OWN, "new")
    new["metadata"] |= {"annotations": forged, "finalizers": [CORE_FINALIZER]}
    with capture_logs() as logs:
        assert author(await alice.post(path_of(records, OWN), new, fieldManager="token:carol")) == "token:alice"
        assert author(await bob.patch(path, _metadata(annotations=forged))) == "token:alice"
        assert author(await bob.patch(path, _metadata(annotations=None, finalizers=None))) == "token:alice"
        assert author(await owner.patch(path, {"spec": {"ttl": 1}})) is None
        assert author(await alice.patch(path, {"spec": {"ttl": 2}}, dryRun="All")) == "token:alice"
        assert author(await bob.delete(path)) == "token:bob"
        assert (await bob.patch(path, _metadata(finalizers=None))).code == 403
    assert [(each["user"], each["verb"]) for each in logs if each["event"] == "Object changed"] == [
        ("token:alice", "create"),
        *[("token:bob", "update")] * 2,
        ("system:admin", "update"),
        ("token:bob", "delete"),
    ]


async def test_only_a_valid_token_authenticates_and_it_cannot_impersonate(up: Installation) -> None:
    token = await up.issue(ADMIN_NAMESPACE, "alice")
    await up.impersonate(ADMIN_NAMESPACE, name="group")
    assert token.rpartition(".")[2] not in str(await up.client.get(SECRETS, **secret_key("alice")._asdict()))
    reserved = await up.issue(replace(ADMIN_NAMESPACE, namespace="dns-api-keys"))
    for wrong in (f"{token}0", token.replace("alice", "bob"), "dns-api.group.", "dns-api.", reserved):
        assert (await (await up.connect(("Authorization", f"Bearer {wrong}"))).get("/version")).code == 401
    for header in ("Impersonate-User", "impersonate-group", "Impersonate-Extra-Person"):
        user = await up.connect(("Authorization", f"Bearer {token}"), (header, "dns-api:group"))
        assert (await user.get("/version")).code == 403
    assert (await (await up.connect(("Impersonate-Group", "dns-api:group"))).get("/version")).code == 400


async def test_reviews_answer_for_the_user(up: Installation) -> None:
    user = await up.sign_in(EDIT_ZONE, "alice")

    async def can(verb: str, resource: str, name: str = "") -> bool:
        attributes = {"verb": verb, "group": GROUP, "resource": resource, "namespace": "team", "name": name}
        path = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"
        return bool((await user.post(path, {"spec": {"resourceAttributes": attributes}})).ok()["status"]["allowed"])

    assert [await can("update", "recordsets", each) for each in ("", "own", "sibling")] == [True, True, False]
    assert not await can("update", "zones")
    assert not await can("*", "*")
    review = await send(user, "create", up.resource("selfsubjectreviews"), OWN)
    assert review.body["status"]["userInfo"]["username"] == "token:alice"
    rules = (await send(user, "create", up.resource("selfsubjectrulesreviews"), OWN)).body["status"]["resourceRules"]
    assert {each["resources"][0] for each in rules if "patch" in each["verbs"]} == {"recordsets", "syncstates"}


@pytest.mark.parametrize("end", ["revocation", "expiry", "revocation of a group"])
async def test_end_of_access_ends_open_watches(up: Installation, end: str) -> None:
    if end == "revocation of a group":
        user = await up.impersonate(EDIT_ZONE, name="alice")
    else:
        user = await up.sign_in(EDIT_ZONE, "alice", parse_expiry("1h"))
    path, started_at = path_of(up.resource("recordsets"), OWN), system.monotonic()
    async with user._session.get(f"{user.url}{path}?watch=1", timeout=aiohttp.ClientTimeout()) as watch:
        assert b"ADDED" in await watch.content.readline()
        if end != "expiry":
            await revoke_token(up.client, "alice")
        with pytest.raises(aiohttp.ClientError):
            await watch.content.read()
    assert system.monotonic() - started_at == pytest.approx(3600 if end == "expiry" else 0, abs=2)
    await asyncio.sleep(1)
    assert (await user.get(path)).code == (403 if "group" in end else 401)


async def test_one_user_cannot_occupy_all_connections(up: Installation) -> None:
    greedy, other = await up.sign_in(EDIT_ZONE), await up.sign_in(EDIT_ZONE)
    path = path_of(up.resource("recordsets"), OWN)
    async with AsyncExitStack() as watches:
        for _ in range(MAX_REQUESTS_PER_USER):
            await watches.enter_async_context(greedy.watch(path))
        assert ((await greedy.get(path)).code, (await other.get(path)).code) == (429, 200)


def test_secret_without_a_namespace_is_no_token_for_all_of_them() -> None:
    assert parse_secret(Token("team", Binding(Role("admin"), "team", None)).to_secret()) is not None
    assert parse_secret(Token("all", Binding(Role("admin"), "", None)).to_secret()) is None


@pytest.mark.parametrize(("whole", "part", "code"), [(OWN, SIBLING, 403), (SIBLING, OWN, 200)])
async def test_zone_admin_cannot_revoke_a_key_for_other_zones(
    up: Installation, whole: ObjectKey, part: ObjectKey, code: int
) -> None:
    keys = up.resource("updatekeys")
    spec = {"partOf": whole.name, "secretRef": {"name": "shared"}, "names": ["*"], "types": ["A"]}
    await up.client.patch_merge(UPDATE_KEYS, {"spec": spec}, namespace=part.namespace, name=part.name)
    assert (await send(await up.sign_in(ADMIN_ZONE), "delete", keys, OWN)).code == code
    assert (await send(await up.sign_in(ADMIN_NAMESPACE), "delete", keys, OWN)).code == 200


async def test_denial_of_a_key_for_other_zones_has_a_cause(up: Installation) -> None:
    spec = {"partOf": OWN.name, "secretRef": {"name": "shared"}, "names": ["*"], "types": ["A"]}
    await up.client.patch_merge(UPDATE_KEYS, {"spec": spec}, namespace=SIBLING.namespace, name=SIBLING.name)
    reply = await send(await up.sign_in(ADMIN_ZONE), "delete", up.resource("updatekeys"), OWN)
    error = from_status(reply.body)
    assert describe_refusal(error).startswith("This key also covers other zones.")
    assert next(format_api_error(error)) == error.message
