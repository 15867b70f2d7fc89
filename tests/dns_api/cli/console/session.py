"""A signed-in HTTP client for the console, for tests that need no browser."""

import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from html.parser import HTMLParser

import aiohttp

JARGON = re.compile(
    r"(?i:zoneclass)|\bspec\.\w|\bphase\b|WaitingForDS|RollingOver|\bDisabling\b|\bSecure\b|\bSIG(HUP|TERM|USR)|RE2|"
    r"\.\*|\[a-z|\^\(|regex|is forbidden|cannot \w+ resource|\w=(ADDRESS|NAME|SELECTOR)"
)
"""What no everyday page may say."""


@dataclass
class Session:
    http: aiohttp.ClientSession
    root: str
    csrf: str

    async def send(self, path: str, form: dict[str, str] | None = None, **headers: str) -> tuple[int, str]:
        method, data = ("GET", None) if form is None else ("POST", {"csrf": self.csrf, **form})
        async with self.http.request(method, self.root + path, data=data, headers=headers) as response:
            assert "default-src 'none'" in response.headers["Content-Security-Policy"]
            return response.status, await response.text()


class FormParser(HTMLParser):
    """Collects what a browser would send for each form of a page."""

    def __init__(self, text: str) -> None:
        super().__init__()
        self.forms: list[dict[str, str]] = []
        self._open, self._name, self._is_selected = "", "", False
        self.feed(text)

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        found, self._open = {name: text or "" for name, text in attrs}, tag
        if tag == "form":
            self.forms.append({})
        elif tag == "input" and (found.get("type") != "checkbox" or "checked" in found):
            self.forms[-1][found["name"]] = found.get("value", "on")
        elif tag in ("select", "textarea"):
            self._name = found["name"]
            self.forms[-1] |= {self._name: ""} if tag == "textarea" else {}
        elif tag == "option":
            self._is_selected = "selected" in found or self._name not in self.forms[-1]
            if self._is_selected and "value" in found:
                self.forms[-1][self._name], self._is_selected = found["value"], False

    def handle_data(self, data: str) -> None:
        if self._open == "textarea" or (self._open == "option" and self._is_selected):
            self.forms[-1][self._name] = data

    def handle_endtag(self, tag: str) -> None:
        self._open = ""


def form_value(html: str, name: str) -> str:
    return str(re.findall(rf'name="{name}" value="([^"]+)"', html)[0])


@asynccontextmanager
async def sign_in(url: str) -> AsyncIterator[Session]:
    async with aiohttp.ClientSession(cookie_jar=aiohttp.CookieJar(unsafe=True)) as http, http.get(url) as response:
        yield Session(http, str(response.url).rstrip("/"), form_value(await response.text(), "csrf"))


async def confirm(session: Session, path: str, form: dict[str, str]) -> str:
    """Send a form, confirm its plan, and return the next page. A routine edit of a record has no plan."""
    plan = (await session.send(path, form))[1]
    if path.endswith("/record") and 'name="confirm"' not in plan:
        return plan
    return (await session.send(path, form | {"confirm": form_value(plan, "confirm")}))[1]
