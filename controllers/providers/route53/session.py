"""Creation and renewal of AWS sessions. These calls block and must run in worker threads."""

import functools
import hashlib
import os
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final, cast

import structlog
from botocore.client import BaseClient
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError, UnknownRegionError
from botocore.loaders import create_loader
from botocore.parsers import ResponseParserError
from botocore.regions import EndpointResolver
from botocore.session import Session

from controllers.providers.route53.errors import (
    AssumeRoleError,
    CredentialUnavailableError,
    NoCredentialSourceError,
    Route53Error,
    ServiceUnavailableError,
    classify_error,
    parse_invalid_change_batch,
)
from controllers.providers.route53.identity.resource import IdentitySpec, Role
from lib.kube.objects import ObjectKey

if TYPE_CHECKING:
    from mypy_boto3_route53 import Route53Client
    from mypy_boto3_sts import STSClient

_log = structlog.get_logger(__name__)

CONNECT_TIMEOUT_S: Final = 5
READ_TIMEOUT_S: Final = 30
UNKNOWN_SDK_ERROR: Final = "Unexpected AWS SDK error. See the controller log for its type."
RENEW_BEFORE: Final = timedelta(minutes=5)
MAX_SESSION_NAME_CHARS: Final = 64
BEFORE_PARSE_CHANGE_EVENT: Final = "before-parse.route-53.ChangeResourceRecordSets"
SDK_ERRORS: Final = (BotoCoreError, ClientError, ResponseParserError)

_LOADER: Final = create_loader()

# Disable SDK retries, which would resend a change whose outcome is unknown.
SDK_CONFIG: Final = Config(
    connect_timeout=CONNECT_TIMEOUT_S,
    read_timeout=READ_TIMEOUT_S,
    retries={"total_max_attempts": 1, "mode": "standard"},
    max_pool_connections=8,
    user_agent_extra="dns-api",
)


@dataclass(frozen=True, slots=True)
class CredentialChain:
    """The identity from which a session is created."""

    identity: ObjectKey
    spec: IdentitySpec


@dataclass(slots=True)
class _CachedSession:
    """A session with all roles assumed. `expires` is None if the SDK refreshes the credentials."""

    session: Session
    expires: datetime | None
    route53: Route53Client | None = None


class SessionCache:
    """A thread-safe cache of AWS sessions by identity."""

    def __init__(self, endpoint_url: str | None, now: Callable[[], datetime]) -> None:
        self._endpoint_url = endpoint_url
        self._now = now
        self._sessions: dict[ObjectKey, tuple[IdentitySpec, _CachedSession]] = {}
        self._locks: dict[ObjectKey, threading.Lock] = {}
        self._lock = threading.Lock()

    def route53(self, chain: CredentialChain) -> Route53Client:
        """Return a client, renewing credentials that are about to expire. Raises Route53Error."""
        with self._lock_for(chain.identity):
            entry = self._get_session(chain)
            if entry.route53 is None:
                entry.route53 = cast("Route53Client", self._client(entry.session, "route53"))
                entry.route53.meta.events.register(BEFORE_PARSE_CHANGE_EVENT, parse_invalid_change_batch)
            return entry.route53

    def get_caller_account(self, chain: CredentialChain) -> str:
        """Create a new session and return its account ID from GetCallerIdentity. Raises Route53Error."""
        with self._lock_for(chain.identity), translate_errors():
            self._sessions.pop(chain.identity, None)
            entry = self._get_session(chain)
            return self._sts(entry.session).get_caller_identity()["Account"]

    def forget(self, identity: ObjectKey) -> None:
        with self._lock:
            self._sessions.pop(identity, None)

    def _lock_for(self, identity: ObjectKey) -> threading.Lock:
        with self._lock:
            return self._locks.setdefault(identity, threading.Lock())

    def _get_session(self, chain: CredentialChain) -> _CachedSession:
        cached = self._sessions.get(chain.identity)
        if cached is not None and cached[0] == chain.spec and not self._is_expiring(cached[1]):
            return cached[1]
        entry = self._create_session(chain)
        self._sessions[chain.identity] = chain.spec, entry
        return entry

    def _create_session(self, chain: CredentialChain) -> _CachedSession:
        region = chain.spec.region
        session = _base_session(region)
        expires: datetime | None = None
        for index, role in enumerate(chain.spec.assume_role_chain):
            try:
                session, role_expires = self._assume_role(
                    session, region, role, session_name(chain.identity, index, role)
                )
            except SDK_ERRORS as error:
                failure = classify_error(error)
                if isinstance(failure, ServiceUnavailableError):
                    raise failure from None
                message = f"Failed to assume the role in spec.assumeRoleChain[{index}]."
                if "sts:TagSession" in str(error):
                    message += " Allow sts:TagSession, which the session tags of EKS Pod Identity need."
                raise AssumeRoleError(message).caused_by(error) from None
            expires = min(expires, role_expires) if expires is not None else role_expires
        return _CachedSession(session, expires)

    def _assume_role(self, session: Session, region: str, role: Role, name: str) -> tuple[Session, datetime]:
        sts = self._sts(session)
        if role.external_id is not None:
            response = sts.assume_role(RoleArn=role.role_arn, RoleSessionName=name, ExternalId=role.external_id)
        else:
            response = sts.assume_role(RoleArn=role.role_arn, RoleSessionName=name)
        credentials = response["Credentials"]
        assumed = _new_session(region)
        assumed.set_credentials(credentials["AccessKeyId"], credentials["SecretAccessKey"], credentials["SessionToken"])
        return assumed, credentials["Expiration"].astimezone(UTC)

    def _sts(self, session: Session) -> STSClient:
        return cast("STSClient", self._client(session, "sts"))

    def _client(self, session: Session, service: str) -> BaseClient:
        return session.create_client(service, endpoint_url=self._endpoint_url, config=SDK_CONFIG)

    def _is_expiring(self, entry: _CachedSession) -> bool:
        return entry.expires is not None and entry.expires - RENEW_BEFORE <= self._now()


def session_name(identity: ObjectKey, index: int, role: Role) -> str:
    """Return the configured session name, or derive a stable one from the identity."""
    if role.session_name is not None:
        return role.session_name
    name = f"dns-api.{identity.namespace}.{identity.name}"
    digest = hashlib.sha256(f"{identity}/{index}/{role.role_arn}".encode()).hexdigest()[:8]
    return f"{name[: MAX_SESSION_NAME_CHARS - len(digest) - 1]}-{digest}"


@functools.cache
def _partitions() -> EndpointResolver:
    # Load the endpoint data directly, because creating a session would also read AWS profiles.
    return EndpointResolver(_LOADER.load_data("endpoints"))


def find_configured_region() -> str | None:
    """Return the region that the AWS CLI would use, from the environment or else from the profile."""
    # botocore does not read AWS_REGION itself. If the profile is broken, creating a session reports that.
    with suppress(BotoCoreError):
        return os.environ.get("AWS_REGION") or Session().get_config_variable("region")
    return None


def is_region(name: str) -> bool:
    """Return whether the region belongs to a partition that the SDK knows."""
    try:
        _partitions().get_partition_for_region(name)
    except UnknownRegionError:
        return False
    return True


@contextmanager
def translate_errors() -> Iterator[None]:
    """Translate all exceptions into Route53Error, suppressing the cause to keep AWS error text out of tracebacks."""
    try:
        yield
    except Route53Error:
        raise
    except SDK_ERRORS as error:
        raise classify_error(error) or Route53Error(UNKNOWN_SDK_ERROR) from None
    except Exception as error:  # noqa: BLE001 - worker thread boundary
        _log.error("Unexpected AWS SDK error", kind=f"{type(error).__module__}.{type(error).__name__}")
        raise Route53Error(UNKNOWN_SDK_ERROR) from None


def _new_session(region: str) -> Session:
    """Return a session that shares the parsed service models, several megabytes of JSON, with all other sessions."""
    session = Session()
    session.set_config_variable("region", region)
    session.register_component("data_loader", _LOADER)
    return session


def _base_session(region: str) -> Session:
    """Create a session from the default credential chain, or raise CredentialUnavailableError."""
    try:
        session = _new_session(region)
        credentials = session.get_credentials()
        if credentials is not None:
            credentials.get_frozen_credentials()
            return session
    except SDK_ERRORS as error:
        failure = classify_error(error)
        if isinstance(failure, ServiceUnavailableError | CredentialUnavailableError):
            raise failure from None
        message = "The AWS SDK cannot load the configured credentials."
        if isinstance(error, ClientError):
            message = f"AWS refused {error.operation_name} for the configured role. Check who may assume it."
        raise CredentialUnavailableError(message).caused_by(error) from None
    except (OSError, ValueError, RuntimeError) as error:
        message = "The AWS token file or credential process is missing, or gave invalid or expired credentials."
        raise CredentialUnavailableError(message).caused_by(error) from None
    raise NoCredentialSourceError
