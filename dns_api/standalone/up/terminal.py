"""What `dns-api up` prints on the terminal."""

import os
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, TextIO

from dns_api.standalone.up.instances import selection_flag
from dns_api.standalone.up.manifest_source import ManifestDocument
from lib.base.text import pluralize
from lib.kube.documents import DocumentError
from lib.kube.objects import ObjectKey
from lib.zonemodel.name import Fqdn, OwnerName, owner_fqdn
from server.config import Address

MAX_DISPLAYED_FAILURES: Final = 10
FIRST_COMMANDS: Final = ("zone create home.example", "record add nas.home.example A 192.0.2.5")


@dataclass(frozen=True, slots=True)
class SampleQuery:
    """An example DNS query, with the RecordSet and Zone that answer it."""

    fqdn: Fqdn
    rtype: str
    record_set: ObjectKey
    zone: ObjectKey


class Terminal:
    """A printer for startup progress and apply results."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream

    def print_starting(self, text: str) -> None:
        self._print_line(f"==> {text}")

    def print_ready(
        self,
        api_url: str,
        web_console: str,
        dns: Sequence[Address],
        kubeconfig: Path,
        applied: Sequence[ManifestDocument],
        problems: Sequence[DocumentError],
        dyndns_url: str | None = None,
        groups: Mapping[str, Sequence[Address]] | None = None,
    ) -> None:
        """Print the listen addresses and apply results."""
        self._print_line("dns-api is up.")
        self._print_line(f"  API         {api_url}")
        self._print_line(f"  console     {web_console}")
        for address in dns:
            self._print_line(f"  DNS         {address} (UDP and TCP)")
        if dyndns_url:
            self._print_line(f"  updates     {dyndns_url} (dyndns2 and the PowerDNS API)")
        for group, addresses in (groups or {}).items():
            for address in addresses:
                self._print_line(f"  DNS         {address} (server group {group})")
        self._print_line(f"  kubeconfig  {kubeconfig}")
        self.print_apply_result(len(applied), problems)

    def print_degraded(
        self, problem: str, web_console: str, dns: Sequence[Address], zones: int, *, retries: bool
    ) -> None:
        self._print_line(f"dns-api is degraded: {problem}")
        self._print_line(
            f"  It serves {pluralize(zones, 'zone')} from the last snapshots and refuses all API requests."
        )
        self._print_line(f"  {'It resumes by itself' if retries else 'Restart it'} when you have fixed the problem.")
        self._print_line(f"  console     {web_console}")
        for address in dns:
            self._print_line(f"  DNS         {address} (UDP and TCP)")
        self._print_line("Stop with Ctrl-C.")

    def print_examples(self, dns: Address, kubeconfig: Path, sample: SampleQuery | None, *, has_zones: bool) -> None:
        """Print commands that work as they are in another terminal."""
        self._print_line("Try:")
        for command in ("zone list", "record list") if has_zones else FIRST_COMMANDS:
            self._print_line(f"  dns-api {command} {shlex.join(selection_flag(kubeconfig))}".rstrip())
        if sample is not None:
            self._print_line(f"  {format_dig_command(dns, sample)}")
        elif not has_zones:
            self._print_line(f"  dig @{dns.host} -p {dns.port} nas.home.example A")
        self._print_line("Stop with Ctrl-C.")

    def print_warning(self, problem: str) -> None:
        self._print_line(f"warning: {problem}")

    def print_example_problems(self, problems: Sequence[DocumentError]) -> None:
        for problem in problems:
            self.print_warning(f"The example is incomplete until the next start: {problem}")

    def print_pruning(self, messages: Sequence[str]) -> None:
        for message in messages:
            self._print_line(f"  {message}")

    def print_reloaded(self, file: Path, applied: Sequence[str], need_restart: Sequence[str]) -> None:
        lines = [f"Reloaded {file}." if applied or need_restart else "Reloaded; no setting has changed."]
        if applied:
            lines.append(f"  Applied: {', '.join(applied)}")
        if need_restart:
            lines.append(f"  Not applied until a restart: {', '.join(need_restart)}")
        self._print_line("\n".join(lines))

    def print_reload_failed(self, problem: str) -> None:
        self._print_line(f"Reload failed; keeping the previous settings.\n  {problem}")

    def print_stopping(self) -> None:
        self._print_line("Stopping.")

    def print_apply_result(self, count: int, problems: Sequence[DocumentError]) -> None:
        if count:
            self._print_line(f"  applied     {pluralize(count, 'manifest')}")
        for problem in problems[:MAX_DISPLAYED_FAILURES]:
            self._print_line(f"  not applied {problem}")
        if len(problems) > MAX_DISPLAYED_FAILURES:
            self._print_line(f"  not applied {len(problems) - MAX_DISPLAYED_FAILURES} more")
        if problems:
            self._print_line("              fix and save the file; it is reapplied automatically")

    def _print_line(self, text: str) -> None:
        try:
            print(text, file=self._stream, flush=True)
        except OSError:  # Keep running if the reader exits, as in `dns-api up | head`, or the log's disk is full.
            os.dup2(os.open(os.devnull, os.O_WRONLY), self._stream.fileno())


def find_sample_query(applied: Sequence[ManifestDocument]) -> SampleQuery | None:
    """Choose an example query from the applied RecordSets, preferring A and AAAA records."""
    zones = {
        (content["metadata"].get("namespace"), content["metadata"]["name"]): content["spec"]["domainName"]
        for content in (document.content for document in applied)
        if content["kind"] == "Zone"
    }
    candidates = []
    for content in (document.content for document in applied):
        if content["kind"] != "RecordSet":
            continue
        spec, namespace = content["spec"], content["metadata"].get("namespace")
        zone = (spec["zoneRef"].get("namespace", namespace), spec["zoneRef"]["name"])
        if zone in zones and "*" not in spec["name"] and spec["type"] != "NS":
            fqdn = owner_fqdn(OwnerName(spec["name"]), zones[zone])
            candidates.append(
                SampleQuery(
                    fqdn, spec["type"], ObjectKey(namespace, content["metadata"]["name"]), ObjectKey(zone[0], zone[1])
                )
            )
    return min(candidates, key=lambda item: item.rtype not in {"A", "AAAA"}, default=None)


def format_dig_command(server: Address, query: SampleQuery) -> str:
    return f"dig @{server.host} -p {server.port} {query.fqdn} {query.rtype}"
