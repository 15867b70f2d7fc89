"""The buttons that stand for the commands in a message.

Operations and controllers word each fix once, with a command in backticks. Suppose that a fix says "create it with
`dns-api record add app A ADDRESS --zone default/example.com`". The page then says "create it", and has a button that
opens the filled-in form. A command for which the console has no page stays as it is. Nothing here does I/O.
"""

import re
import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Final
from urllib.parse import urlencode

_ADVICE: Final = re.compile(r"(?P<lead>,? with |: | and |\b[Rr]un |\b[Ss]ee )?`(?P<command>dns-api [^`]+)`")
_ELSEWHERE: Final = (" on your own machine", " in one of them")
"""What follows a command that must run on another machine than the console's."""
_REQUEST: Final = re.compile(r"\b[Aa]sk [^;.`]{1,60} to $")
"""What precedes a command that someone else must run."""
_ZONE_KEY: Final = re.compile(r"[a-z0-9-]+/[a-z0-9][a-z0-9.-]*")
_FLAGS_WITHOUT_VALUE: Final = frozenset({"--enable", "--remove", "--add", "--delegate", "-A", "--yes", "--blocked"})
_PLACEHOLDER: Final = re.compile(r"ADDRESS|VALUE|NAME|<\w+>")
_MAX_LABEL_CHARS: Final = 40
_ZONE_PAGES: Final = {
    ("zone", "confirm"): ("Review the change", "/approve", "share_zone"),
    ("zone", "convert"): ("Convert the zone", "/convert", "configure_zone"),
    ("zone", "move"): ("Open the move", "/move", ""),
    ("zone", "sources"): ("Open the zone's sources", "/sources", ""),
    ("zone", "history"): ("Open the history", "/history", ""),
    ("dnssec", "status"): ("Open the DNSSEC page", "/dnssec", ""),
    ("dnssec", "enable"): ("Sign the zone", "/dnssec?dnssec=on", "change_settings"),
    ("dnssec", "confirm-no-ds"): ("Confirm that there is no DS record", "/dnssec?no-ds=1", "manage_signing_keys"),
}


@dataclass(frozen=True, slots=True)
class Remedy:
    """A button. Its page only shows a plan or a form.

    Attributes:
        needs: The name of a field of Permissions.
        removes: The name and type of the record that it removes values from.
    """

    label: str
    path: str
    needs: str = ""
    removes: tuple[str, str] | None = None


@dataclass(frozen=True, slots=True)
class Command:
    words: Sequence[str]
    flags: Mapping[str, str]

    @property
    def values(self) -> list[str]:
        """The values of a `record` command, without those that the user has to fill in."""
        return [each for each in self.words[4:] if not _PLACEHOLDER.fullmatch(each)]


def parse_commands(text: str) -> list[Command]:
    """Parse `dns-api` commands that are joined by &&. Return nothing for other text."""
    try:
        tokens = iter(shlex.split(text))
    except ValueError:
        return []
    parsed: list[tuple[list[str], dict[str, str]]] = [([], {})]
    for token in tokens:
        words, flags = parsed[-1]
        if token == "&&":
            parsed.append(([], {}))
        elif re.fullmatch(r"--[a-z-]+|-[nA]", token):
            flags[token] = "" if token in _FLAGS_WITHOUT_VALUE else next(tokens, "")
        else:
            words.append(token)
    is_ours = all(words[:1] == ["dns-api"] for words, _ in parsed)
    return [Command(words[1:], flags) for words, flags in parsed] if is_ours else []


def split_advice(text: str) -> tuple[str, list[Remedy]]:
    """Return a message without the commands that the console can carry out, and a button for each of those."""
    remedies: list[Remedy] = []
    dropped_until = -1

    def reword(match: re.Match[str]) -> str:
        nonlocal dropped_until
        remedy, lead = find_remedy(match["command"]), match["lead"] or ""
        if remedy is None or match.string.startswith(_ELSEWHERE, match.end()):
            return match[0]
        if not remedy.needs and _REQUEST.search(match.string, 0, match.start()):
            return match[0]  # The reader's own page would show no more than this one.
        remedies.append(remedy)
        # Before "with" or a colon, the sentence has said what the command does.
        if lead.endswith(("with ", ": ")) or (lead == " and " and match.start() == dropped_until):
            dropped_until = match.end()
            return ""
        if not lead:
            return f"“{remedy.label}”"
        phrase = remedy.label if lead[0].isupper() else remedy.label[0].lower() + remedy.label[1:]
        return f" and {phrase}" if lead == " and " else phrase

    return _ADVICE.sub(reword, text), list(dict.fromkeys(remedies))


def find_remedy(text: str) -> Remedy | None:
    commands = parse_commands(text)
    if not commands:
        return None
    first, lookup = commands[0], f"/doctor?{urlencode({'fix': text})}"
    match first.words:
        case ["record", "add" | "set" | "delete" as verb, name, kind, *_] if "--zone" in first.flags:
            removes = (name, kind) if verb == "delete" else None
            return Remedy(_label_record_command(commands), lookup, "edit_records", removes)
        case ["delete", "recordset", _] if "-n" in first.flags:
            return Remedy("Delete the record", lookup, "edit_records")
        case ["describe", "recordsets", _] if "-n" in first.flags:
            return Remedy("Open the record", lookup)
        case ["describe", "zones", name] if _ZONE_KEY.fullmatch(key := f"{first.flags.get('-n')}/{name}"):
            return Remedy("Open the zone", f"/zones/{key}")
        case ["zone", "set", key] if _ZONE_KEY.fullmatch(key):
            return _find_setting(f"/zones/{key}", first.flags)
        case ["zone", "grant", key, namespace, name] if _ZONE_KEY.fullmatch(key) and "--remove" not in first.flags:
            form = {"namespace": namespace, "name": _PLACEHOLDER.sub("", name), "type": first.flags.get("--type", "")}
            return Remedy("Grant the name", f"/zones/{key}/grants?{urlencode(form | {'extent': 'name'})}", "share_zone")
        case ["zone", "undo", key] if _ZONE_KEY.fullmatch(key) and first.flags.keys() == {"--blocked"}:
            return Remedy("Take the change back", f"/zones/{key}/undo?blocked=1", "edit_records")
        case [group, verb, key] if (group, verb) in _ZONE_PAGES and _ZONE_KEY.fullmatch(key) and not first.flags:
            label, page, needs = _ZONE_PAGES[group, verb]
            return Remedy(label, f"/zones/{key}{page}", needs)
        case _:
            return _find_page(first)


def _find_page(command: Command) -> Remedy | None:
    match command.words:
        case ["doctor"]:
            return Remedy("Open Diagnostics", "/doctor")
        case ["trace", name] if not command.flags:
            query = "" if _PLACEHOLDER.fullmatch(name) else f"?{urlencode({'name': name})}"
            return Remedy(f"Trace {name}" if query else "Trace the name", f"/trace{query}")
        case ["name-server", "list"]:
            return Remedy("Open the name servers", "/servers", "manage_installation")
        case ["key", "list"]:
            return Remedy("Open the keys", "/keys")
        case ["key", "delete", name] if "-n" in command.flags:
            key = f"{command.flags['-n']}/{name}"
            return Remedy(f"Revoke the key {name}", f"/keys?{urlencode({'revoke': key})}", "revoke_key")
        case ["token", "delete", name]:
            return Remedy(f"Revoke the token {name}", f"/tokens?{urlencode({'revoke': name})}", "manage_installation")
        case ["record", "list"] if command.flags.keys() == {"--value"}:
            return Remedy("Find these records", f"/search?{urlencode({'value': command.flags['--value']})}")
        case _:
            return None


def _find_setting(path: str, flags: Mapping[str, str]) -> Remedy | None:
    if server := flags.get("--name-server"):
        if "--remove" in flags:
            return Remedy(f"Remove {server}", f"{path}/settings?{urlencode({'without': server})}", "change_settings")
        return Remedy("Change the name servers", f"{path}/settings", "change_settings")
    if "--delegate" in flags:
        return Remedy("Turn on the delegation", f"{path}/delegation?delegation=on", "configure_zone")
    if reach := flags.get("--reachable-from"):
        query = urlencode({"reachable-from": reach})
        return Remedy("Change where the zone is reachable from", f"{path}/delegation?{query}", "configure_zone")
    if "--primary" in flags:
        return Remedy("Change the primaries", f"{path}/primaries", "configure_zone")
    return None


def _label_record_command(commands: Sequence[Command]) -> str:
    first = commands[0]
    _, verb, name, kind, *_ = first.words
    if "--enable" in first.flags:
        return f"Enable {name} {kind}"
    if len(commands) == 1 and verb != "set":
        return f"{'Add' if verb == 'add' else 'Remove'} {name} {kind}"
    values = ", ".join(first.values).removesuffix(".")
    is_short = verb == "set" and 0 < len(values) <= _MAX_LABEL_CHARS
    return f"Change {name} to {values}" if is_short else f"Edit {name} {kind}"
