"""Optional OpenTelemetry tracing.

The SDK is imported only when tracing is enabled, and reads the standard OTEL_* environment variables.
"""

from __future__ import annotations

import logging
import os
import ssl
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import TYPE_CHECKING, Final

import structlog

from kube.tls import set_verify_flags
from zonemodel.extras import missing_extra_message

if TYPE_CHECKING:
    from opentelemetry.sdk.trace.export import SpanExporter
    from opentelemetry.trace import Tracer
    from requests import Session

_log = structlog.get_logger(__name__)

SERVICE: Final = "dns-api-manager"
SCOPE: Final = "dns-api"
EXPORT_TIMEOUT_S: Final = 3.0
"""Timeout for exporting a batch of spans, including the final flush."""

ShutdownFunc = Callable[[], None]
_NOOP_SPAN: Final = nullcontext()


class MissingTracingError(Exception):
    """Tracing was requested, but the `tracing` extra is not installed."""


class _State:
    """The process-wide tracer, which is None while tracing is disabled."""

    tracer: Tracer | None = None


def span(name: str, **attributes: str) -> AbstractContextManager[object]:
    """Return a context manager for a child of the current span. An exception's class name becomes the span's status."""
    return _NOOP_SPAN if _State.tracer is None else _span(_State.tracer, name, attributes)


def start_otlp_export(endpoint: str) -> ShutdownFunc:
    """Start exporting spans over OTLP/HTTP and return a shutdown function.

    Raises MissingTracingError. If the collector is unreachable, spans are dropped and a warning is logged.
    """
    try:
        from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
    except ModuleNotFoundError as error:
        raise MissingTracingError(missing_extra_message("Tracing", "tracing")) from error
    return export_spans(OTLPSpanExporter(endpoint, timeout=EXPORT_TIMEOUT_S, session=_build_session()))


def _build_session() -> Session:
    """Return an HTTP session that verifies a collector's certificate by the same rules as an API server's."""
    from requests import Session
    from requests.adapters import HTTPAdapter

    # The context starts without CAs: requests loads OTEL_EXPORTER_OTLP_CERTIFICATE or its default bundle.
    adapter = HTTPAdapter()
    adapter.poolmanager.connection_pool_kw["ssl_context"] = set_verify_flags(ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT))
    session = Session()
    session.mount("https://", adapter)
    return session


def export_spans(exporter: SpanExporter) -> ShutdownFunc:
    """Start exporting spans from a background thread and return a shutdown function."""
    from opentelemetry.sdk.resources import SERVICE_NAME, Resource
    from opentelemetry.sdk.trace import TracerProvider
    from opentelemetry.sdk.trace.export import BatchSpanProcessor

    resource = Resource.create({SERVICE_NAME: os.environ.get("OTEL_SERVICE_NAME") or SERVICE})
    provider = TracerProvider(resource=resource, shutdown_on_exit=False)
    provider.add_span_processor(BatchSpanProcessor(exporter))
    handler = _LogForwarder()
    logging.getLogger("opentelemetry").addHandler(handler)
    _State.tracer = provider.get_tracer(SCOPE)

    def stop() -> None:
        _State.tracer = None
        provider.force_flush(int(EXPORT_TIMEOUT_S * 1000))
        provider.shutdown()
        logging.getLogger("opentelemetry").removeHandler(handler)

    return stop


class _LogForwarder(logging.Handler):
    """A handler that forwards OpenTelemetry's log records to structlog."""

    def emit(self, record: logging.LogRecord) -> None:
        _log.warning("OpenTelemetry error", source=record.name, reason=record.getMessage())


@contextmanager
def _span(tracer: Tracer, name: str, attributes: dict[str, str]) -> Iterator[None]:
    from opentelemetry.trace import StatusCode

    # Exception messages are omitted because they may contain secrets.
    with tracer.start_as_current_span(
        name, attributes=attributes, record_exception=False, set_status_on_exception=False
    ) as current:
        try:
            yield
        except BaseException as error:
            current.set_status(StatusCode.ERROR, type(error).__name__)
            raise
