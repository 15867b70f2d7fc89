"""Credentials of identities: the runtime's own, then one role after the other, and whose they are in the end.

Everything here blocks and runs in worker threads. Owns sessions and their renewal before they end. A credential leaves this module
only inside of an SDK client.
"""

from __future__ import annotations

import functools
import hashlib
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Any, Final

import boto3
import botocore.session
import structlog
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError, UnknownRegionError
from botocore.loaders import create_loader
from botocore.parsers import ResponseParserError
from botocore.regions import EndpointResolver

from controllers.providers.route53.errors import (
    AssumeRoleError,
    CredentialUnavailableError,
    Route53Error,
    ServiceUnavailableError,
    classify_error,
    parse_invalid_change_batch,
)
from controllers.providers.route53.identity.resource import IdentitySpec, Role
from kube.objects import ObjectKey

if TYPE_CHECKING:
    from mypy_boto3_route53 import Route53Client
    from mypy_boto3_sts import STSClient

_log = structlog.get_logger(__name__)

CONNECT_TIMEOUT_S: Final = 5
READ_TIMEOUT_S: Final = 30
UNKNOWN_SDK_ERROR: Final = "The AWS SDK failed in a way that is not known; the log of the controller tells its kind."
RENEW_BEFORE: Final = timedelta(minutes=5)
MAX_SESSION_NAME_CHARS: Final = 64
BEFORE_PARSE_CHANGE_EVENT: Final = "before-parse.route-53.ChangeResourceRecordSets"
SDK_ERRORS: Final = (BotoCoreError, ClientError, ResponseParserError)

_LOADER: Final = create_loader()

# Retries are ours: the SDK's own would repeat a submission whose outcome is not known.
SDK_CONFIG: Final = Config(
    connect_timeout=CONNECT_TIMEOUT_S,
    read_timeout=READ_TIMEOUT_S,
    retries={"total_max_attempts": 1, "mode": "standard"},
    max_pool_connections=8,
    user_agent_extra="dns-api",
)


@dataclass(frozen=True, slots=True)
class CredentialChain:
    """What a session is made from; equal chains share one."""

    identity: ObjectKey
    spec: IdentitySpec


@dataclass(slots=True)
class _CachedSession:
    """The end of a chain; `ends` is None when the SDK renews its credential by itself."""

    session: boto3.Session
    expires: datetime | None
    route53: Route53Client | None = None


class SessionCache:
    """Opens chains and keeps them open."""

    def __init__(self, endpoint_url: str | None, now: Callable[[], datetime]) -> None:
        self._endpoint_url = endpoint_url
        self._now = now
        self._sessions: dict[ObjectKey, tuple[IdentitySpec, _CachedSession]] = {}
        self._locks: dict[ObjectKey, threading.Lock] = {}
        self._lock = threading.Lock()

    def route53(self, chain: CredentialChain) -> Route53Client:
        """Return a client with a credential that is not about to end. Raises Failure."""
        with self._lock_for(chain.identity):
            entry = self._get_session(chain)
            if entry.route53 is None:
                entry.route53 = entry.session.client("route53", endpoint_url=self._endpoint_url, config=SDK_CONFIG)
                entry.route53.meta.events.register(BEFORE_PARSE_CHANGE_EVENT, parse_invalid_change_batch)
            return entry.route53

    def get_caller_account(self, chain: CredentialChain) -> str:
        """Open the chain anew, and return the account that STS says its credential belongs to. Raises Failure."""
        with self._lock_for(chain.identity), translate_errors():
            self._sessions.pop(chain.identity, None)
            entry = self._get_session(chain)
            return self._sts(entry.session).get_caller_identity()["Account"]

    def forget(self, identity: ObjectKey) -> None:
        """Drop what is open for an identity: it is gone, or has to be opened anew."""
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
                raise AssumeRoleError(f"Step {index + 1} of spec.assumeRoleChain was refused.") from None
            expires = min(expires, role_expires) if expires is not None else role_expires
        return _CachedSession(session, expires)

    def _assume_role(
        self, session: boto3.Session, region: str, role: Role, name: str
    ) -> tuple[boto3.Session, datetime]:
        sts = self._sts(session)
        if role.external_id is not None:
            response = sts.assume_role(RoleArn=role.role_arn, RoleSessionName=name, ExternalId=role.external_id)
        else:
            response = sts.assume_role(RoleArn=role.role_arn, RoleSessionName=name)
        credentials = response["Credentials"]
        assumed = _new_session(
            aws_access_key_id=credentials["AccessKeyId"],
            aws_secret_access_key=credentials["SecretAccessKey"],
            aws_session_token=credentials["SessionToken"],
            region_name=region,
        )
        return assumed, credentials["Expiration"].astimezone(UTC)

    def _sts(self, session: boto3.Session) -> STSClient:
        return session.client("sts", endpoint_url=self._endpoint_url, config=SDK_CONFIG)

    def _is_expiring(self, entry: _CachedSession) -> bool:
        return entry.expires is not None and entry.expires - RENEW_BEFORE <= self._now()


def session_name(identity: ObjectKey, index: int, role: Role) -> str:
    """Return the name of a role's session: the identity's own choice, else one that is the same each time."""
    if role.session_name is not None:
        return role.session_name
    name = f"dns-api.{identity.namespace}.{identity.name}"
    digest = hashlib.sha256(f"{identity}/{index}/{role.role_arn}".encode()).hexdigest()[:8]
    return f"{name[: MAX_SESSION_NAME_CHARS - len(digest) - 1]}-{digest}"


@functools.cache
def _partitions() -> EndpointResolver:
    # From the SDK's own data, without a session: that would look for profiles, which have nothing to do with it.
    return EndpointResolver(_LOADER.load_data("endpoints"))


def is_region(name: str) -> bool:
    """Say whether the SDK knows a partition that the region belongs to."""
    try:
        _partitions().get_partition_for_region(name)
    except UnknownRegionError:
        return False
    return True


@contextmanager
def translate_errors() -> Iterator[None]:
    """Have whatever goes wrong in the SDK be a Failure; this is where a worker thread ends.

    Raised `from None`: a traceback with the SDK's error in it would hold its text.
    """
    try:
        yield
    except Route53Error:
        raise
    except SDK_ERRORS as error:
        raise classify_error(error) or Route53Error(UNKNOWN_SDK_ERROR) from None
    except Exception as error:  # noqa: BLE001 - the edge of a worker thread
        _log.error("the aws sdk failed in an unknown way", kind=f"{type(error).__module__}.{type(error).__name__}")
        raise Route53Error(UNKNOWN_SDK_ERROR) from None


def _new_session(**options: Any) -> boto3.Session:
    """Return a session that shares the parsed service models, several megabytes of JSON, with all other sessions."""
    core = botocore.session.get_session()
    session = boto3.Session(botocore_session=core, **options)
    core.register_component("data_loader", _LOADER)  # last, because boto3 appends to the loader's search path
    return session


def _base_session(region: str) -> boto3.Session:
    """Return a session with the runtime's own credential, which is there."""
    try:
        session = _new_session(region_name=region)
        credentials = session.get_credentials()
        if credentials is not None:
            credentials.get_frozen_credentials()
            return session
    except SDK_ERRORS as error:
        failure = classify_error(error)
        if isinstance(failure, ServiceUnavailableError):
            raise failure from None
    except (OSError, ValueError):
        pass  # a token file or a credential process that the environment names and does not have, or that makes no sense
    raise CredentialUnavailableError("The runtime environment gives no AWS credential.")
