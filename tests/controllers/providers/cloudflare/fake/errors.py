"""Error responses and injectable faults of the fake Cloudflare API."""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto


@dataclass(frozen=True)
class ApiError(Exception):
    """An error returned in a response's `errors` field."""

    status: int
    code: int
    message: str


INVALID_TOKEN = ApiError(401, 1000, "Invalid API Token")
BAD_HEADER = ApiError(400, 6003, "Invalid request headers")
AUTHENTICATION = ApiError(403, 10000, "Authentication error")
UNAUTHORIZED = ApiError(403, 9109, "Unauthorized to access requested resource")
NO_ROUTE = ApiError(404, 7003, "Could not route to the resource, perhaps your object identifier is invalid?")
NO_ZONE = ApiError(404, 1001, "Invalid zone identifier")
NO_RECORD = ApiError(404, 81044, "Record does not exist.")
QUOTA = ApiError(400, 81045, "The record quota has been exceeded.")
ADDRESS_OR_CNAME = ApiError(400, 81053, "An A, AAAA, or CNAME record with that host already exists.")
CNAME = ApiError(400, 81054, "A CNAME record with that host already exists.")
NS = ApiError(400, 81056, "NS records with that host already exist.")
EXISTS = ApiError(400, 81057, "Record already exists.")
IDENTICAL = ApiError(400, 81058, "An identical record already exists.")


class FaultKind(Enum):
    """An injected failure. The `AFTER_*` kinds occur after the request has taken effect."""

    SERVER_ERROR = auto()  # 500 with a JSON error
    BAD_GATEWAY_HTML = auto()  # 502 with an HTML body
    OK_HTML = auto()  # 200 with an HTML body
    NOT_FOUND_HTML = auto()  # 404 with an HTML body
    UNAUTHORIZED = auto()  # 401 with a JSON error, even for a valid token
    NOT_THERE = auto()  # 404 with a JSON error
    TOO_MANY = auto()  # 429 with Retry-After
    NOT_SUCCESS = auto()  # 200 with success: false
    NO_RESULT = auto()  # 200 with success: true and result: null
    HANG_UP = auto()  # the connection closes without a response
    AFTER_HANG_UP = auto()
    AFTER_SERVER_ERROR = auto()
    AFTER_HTML = auto()
    AFTER_NO_RESULT = auto()
    MALFORMED_ID = auto()  # the response contains an invalid ID
    DUPLICATE_ID = auto()  # two objects in the response share an ID

    @property
    def takes_effect(self) -> bool:
        return self.name.startswith("AFTER") or self in {FaultKind.MALFORMED_ID, FaultKind.DUPLICATE_ID}

    @property
    def is_rejection(self) -> bool:
        """Whether the response shows that the request was not applied."""
        return self in {FaultKind.UNAUTHORIZED, FaultKind.NOT_THERE}


@dataclass(frozen=True)
class Call:
    method: str
    path: str
    query: dict[str, str]

    @property
    def writes(self) -> bool:
        return self.method != "GET"


@dataclass
class Fault:
    """A fault injected into `times` calls that match `predicate`, after skipping the first `skip`."""

    kind: FaultKind
    predicate: Callable[[Call], bool] = lambda _: True
    times: int = 1
    skip: int = 0
    retry_after_s: int = 1

    def matches(self, call: Call) -> bool:
        if self.times <= 0 or not self.predicate(call):
            return False
        if self.skip > 0:
            self.skip -= 1
            return False
        self.times -= 1
        return True
