"""The ways in which a change reaches a cluster. Each writer keeps the reply to its last write."""

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

import dns.edns
import dns.tsig
import pytest
import yaml

from controllers.apps.source.dns_endpoint import DNS_ENDPOINTS
from dns_api.cli.console.command import VIEWS
from lib.kube.errors import KubeError
from tests.product.update.client import Updater
from tests.server.client import DnsClient
from tests.simulation.console_pages import request
from tests.simulator.cluster import ADDRESSES, GATEWAY, GATEWAY_PORT, Features, Object
from tests.simulator.paths import UpdatePath
from tests.simulator.site import PLATFORM, TTL, Change, Site, View, manifest

SETTLE_S = 60


class CannotOccurError(Exception):
    """The writer has no means to make this change."""


@dataclass(frozen=True)
class Reply:
    text: str = ""
    is_question: bool = False
    is_refusal: bool = False


@dataclass(frozen=True)
class Edit:
    """One change in the terms of each writer. Update keys and sources cannot make it, because it is not one of records."""

    command: str = ""
    page: str = ""
    form: Mapping[str, str] = field(default_factory=dict)
    applied: Sequence[Object] = ()
    deleted: Sequence[Object] = ()


class Writer:
    features = Features()

    def __init__(self, view: View) -> None:
        self.view, self.cluster, self.reply = view, view.cluster, Reply()

    def own(self, *changes: Change) -> None:
        """Publish records that this writer may change later."""
        self.cluster.apply(*map(self.view.record_set, changes))
        self.cluster.world.sleep(SETTLE_S)

    def put(self, change: Change) -> None:
        self._finish(self._put(change))

    def remove(self, *changes: Change) -> None:
        self._finish(self._remove(changes))

    def readdress(self, changes: Sequence[Change], address: str) -> None:
        self._finish(self._readdress(changes, address))

    def edit(self, edit: Edit) -> None:
        self._finish(self._edit(edit))

    def _finish(self, reply: Reply) -> None:
        self.reply = reply
        self.cluster.world.sleep(SETTLE_S)

    def _put(self, change: Change) -> Reply:
        return self._edit(Edit(applied=[self.view.record_set(change)]))

    def _remove(self, changes: Sequence[Change]) -> Reply:
        return self._edit(Edit(deleted=[self.view.record_set(each) for each in changes]))

    def _readdress(self, changes: Sequence[Change], address: str) -> Reply:
        return self._edit(Edit(applied=[self.view.record_set(replace(each, value=address)) for each in changes]))

    def _edit(self, edit: Edit) -> Reply:
        raise CannotOccurError


class Command(Writer):
    """Commands without a terminal, where a question ends the command."""

    def _put(self, change: Change) -> Reply:
        return self._run("record", "set", self._name(change), change.type, change.value, "--zone", self.view.name)

    def _remove(self, changes: Sequence[Change]) -> Reply:
        if len(changes) == 1:
            return self._run("record", "delete", self._name(changes[0]), changes[0].type)
        return self._run("delete", "recordsets", *(self.view.record_set(each)["metadata"]["name"] for each in changes))

    def _readdress(self, changes: Sequence[Change], address: str) -> Reply:
        return self._run("record", "replace", changes[0].value, address, "--yes")

    def _edit(self, edit: Edit) -> Reply:
        return self._run(*shlex.split(edit.command)) if edit.command else super()._edit(edit)

    def _name(self, change: Change) -> str:
        return f"{change.label}.{self.view.domain}"

    def _run(self, *arguments: str, stdin: str | None = None) -> Reply:
        result = self.cluster.run_patiently(
            *arguments, *([] if arguments[0] == "restore" else ["-n", PLATFORM]), stdin=stdin
        )
        is_question = result.code != 0 and "--yes" in result.stderr.splitlines()[-1]
        return Reply(result.output, is_question, is_refusal=result.code != 0)


class Manifests(Command):
    """`dns-api apply` and `dns-api delete -f`."""

    _put, _remove, _readdress = Writer._put, Writer._remove, Writer._readdress

    def _edit(self, edit: Edit) -> Reply:
        if edit.applied:
            return self._run("apply", "--force", "-f", "-", stdin=yaml.safe_dump_all(edit.applied))
        if edit.deleted:
            return self._run("delete", "-f", "-", stdin=yaml.safe_dump_all(edit.deleted))
        raise CannotOccurError


class Console(Writer):
    """The console's forms. A plan is confirmed unless it shows the harm."""

    evidence = ""

    def _put(self, change: Change) -> Reply:
        stored = self.view.record_set(change)
        form = {"name": change.label, "type": change.type, "values": change.value}
        return self._edit(Edit(page="/record", form=form | ({"key": _key(stored)} if self.cluster.get(stored) else {})))

    def _remove(self, changes: Sequence[Change]) -> Reply:
        keys = " ".join(_key(self.view.record_set(each)) for each in changes)
        return self._edit(Edit(page="/selection", form={"selected": keys, "delete": ""}))

    def _readdress(self, changes: Sequence[Change], address: str) -> Reply:
        return self._edit(Edit(page="/search", form={"value": changes[0].value, "new": address}))

    def _edit(self, edit: Edit) -> Reply:
        if not edit.page:
            raise CannotOccurError
        route, form = next(each for each in VIEWS if each.endswith(edit.page)), edit.form
        page = self.cluster.user.run(request(self.view, route, form, is_post=True))
        if token := re.search(r'name="confirm" value="(\w+)"', page):
            if re.search(self.evidence, page):
                return Reply(page, is_question=True)
            page = self.cluster.user.run(request(self.view, route, {**form, "confirm": token[1]}, is_post=True))
        return Reply(page, is_refusal="<html" in page)


class ApiClient(Writer):
    """kubectl, Helm or a GitOps tool. The reply is the API server's error or its warnings."""

    def _edit(self, edit: Edit) -> Reply:
        if not edit.applied and not edit.deleted:
            raise CannotOccurError
        warnings: list[str] = []
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(self.cluster.client._require_transport(), "warn", warnings.append)
            try:
                self.cluster.apply(*edit.applied)
                self.cluster.delete(*edit.deleted)
            except KubeError as error:
                return Reply(str(error), is_refusal=True)
        return Reply("\n".join(warnings))


class UnadmittedClient(ApiClient):
    features = Features(admission=False)


class AutomatedWriter(Writer):
    """A writer that can change only the records that it has created."""

    def own(self, *changes: Change) -> None:
        self._finish(self._write(changes, ()))

    def _put(self, change: Change) -> Reply:
        return self._write([change], ())

    def _remove(self, changes: Sequence[Change]) -> Reply:
        return self._write((), changes)

    def _readdress(self, changes: Sequence[Change], address: str) -> Reply:
        return self._write([replace(each, value=address) for each in changes], ())

    def _write(self, written: Sequence[Change], removed: Sequence[Change]) -> Reply:
        raise NotImplementedError


class UpdateKey(AutomatedWriter):
    features = Features(gateway=True)

    def _write(self, written: Sequence[Change], removed: Sequence[Change]) -> Reply:
        secret, key = UpdatePath("update").objects(Site.of(self.view), Change(PLATFORM, "", ""))
        key["spec"]["types"] = ["*"]
        self.cluster.apply(secret, key)
        self.cluster.world.sleep(5)
        lines = [f"delete {each.label} {each.type}" for each in (*written, *removed)]
        lines += [f"add {each.label} {TTL} {each.type} {_format_data(each)}" for each in written]
        tsig = dns.tsig.Key(f"{self.view.name}.{PLATFORM}", UpdatePath.SECRET)
        update = Updater(GATEWAY_PORT, self.view.domain, tsig).build(*lines)
        response = DnsClient(ADDRESSES[GATEWAY], GATEWAY_PORT).send(update, tcp=True)
        reasons = (each.text or "" for each in response.options if isinstance(each, dns.edns.EDEOption))
        return Reply("\n".join(reasons), is_refusal=response.rcode().name != "NOERROR")


class Source(AutomatedWriter):
    """DNSEndpoints, which can ask for more types than an Ingress."""

    features = Features(sources=frozenset({"dnsendpoint"}))

    def _write(self, written: Sequence[Change], removed: Sequence[Change]) -> Reply:
        self.cluster.apply(*(build_source(self.view, each) for each in written))
        self.cluster.delete(*(build_source(self.view, each) for each in removed))
        return Reply()


def build_source(view: View, change: Change) -> Object:
    endpoint = {"dnsName": f"{change.label}.{view.domain}", "recordType": change.type, "targets": [change.value]}
    spec = {"endpoints": [endpoint]}
    return manifest(DNS_ENDPOINTS.kind, change.author, change.object_name, spec, DNS_ENDPOINTS.api_version)


def _key(record_set: Object) -> str:
    return "{namespace}/{name}".format_map(record_set["metadata"])


def _format_data(change: Change) -> str:
    return {"TXT": '"{}"', "NS": "{}.", "CNAME": "{}."}.get(change.type, "{}").format(change.value)


WRITERS: Mapping[str, type[Writer]] = {
    "Command": Command,
    "Console": Console,
    "`apply`": Manifests,
    "API": ApiClient,
    "API, no admission": UnadmittedClient,
    "Key": UpdateKey,
    "Source": Source,
}
