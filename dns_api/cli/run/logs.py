"""Logging setup for the long-running commands."""

import logging
import sys
import traceback
from enum import StrEnum
from typing import Annotated, override

import structlog
import typer

from dns_api.cli.run.process import tune_gc
from dns_api.operations.output.escaping import escape_line, escape_text
from lib.base.log_stream import nonblocking_stderr


class LogLevel(StrEnum):
    DEBUG = "debug"
    INFO = "info"
    WARNING = "warning"
    ERROR = "error"


class LogFormat(StrEnum):
    TEXT = "text"
    JSON = "json"


LogLevelOption = Annotated[LogLevel, typer.Option("--log-level", help="Minimum log level.")]
LogFormatOption = Annotated[LogFormat, typer.Option("--log-format", help="Log output format.")]


def configure_logging(*, log_format: LogFormat, level: LogLevel) -> None:
    """Send structlog and standard library logs to standard error."""
    renderers: list[structlog.types.Processor] = [structlog.processors.JSONRenderer()]
    if log_format is LogFormat.TEXT:
        renderers = [_escape_fields, structlog.dev.ConsoleRenderer(colors=sys.stderr.isatty())]
    structlog.configure(
        processors=[
            structlog.contextvars.merge_contextvars,
            structlog.processors.add_log_level,
            structlog.processors.TimeStamper(fmt="iso", utc=True),
            structlog.processors.format_exc_info,
            *renderers,
        ],
        wrapper_class=structlog.make_filtering_bound_logger(logging.getLevelNamesMapping()[level.upper()]),
        logger_factory=structlog.WriteLoggerFactory(file=nonblocking_stderr()),
        cache_logger_on_first_use=True,
    )
    logging.basicConfig(handlers=[_LibraryHandler()])


def prepare_service(log_format: LogFormat, level: LogLevel) -> None:
    """Set up logging, the open file limit and garbage collection in either process of `dns-api up`."""
    from server.process import raise_open_file_limit  # The manager does not need the name server's modules.

    configure_logging(log_format=log_format, level=level)
    raise_open_file_limit()
    tune_gc()


def _escape_fields(_logger: object, _level: str, event: structlog.types.EventDict) -> structlog.types.EventDict:
    """Escape control characters. Logs are written to the file descriptor, so sys.stderr does not escape them."""
    for name, value in event.items():
        if isinstance(value, str):
            event[name] = escape_text(value) if name == "exception" else escape_line(value)
    return event


class _LibraryHandler(logging.Handler):
    """A handler that forwards standard library log records to structlog."""

    @override
    def emit(self, record: logging.LogRecord) -> None:
        is_cancelled_connect = _is_closed_tls_connection(record) or _is_abandoned_handshake(record)
        level = logging.DEBUG if is_cancelled_connect else record.levelno
        structlog.get_logger(record.name).log(level, record.getMessage(), exc_info=record.exc_info)


def _is_closed_tls_connection(record: logging.LogRecord) -> bool:
    """Return whether uvloop reports a connection attempt that timed out just as its TLS handshake completed.

    uvloop logs other lost connections at the debug level, but this one raises RuntimeError instead of OSError.
    """
    error = record.exc_info[1] if record.exc_info else None
    return str(record.msg).startswith("Fatal error on SSL protocol") and str(error).endswith("the handler is closed")


def _is_abandoned_handshake(record: logging.LogRecord) -> bool:
    """Return whether uvloop reports the failed TLS handshake of a connection attempt that was already cancelled."""
    if not record.exc_info or not str(record.msg).startswith("Future exception was never retrieved"):
        return False
    _, error, frames = record.exc_info
    files = {frame.f_code.co_filename for frame, _ in traceback.walk_tb(frames)}
    return isinstance(error, ConnectionError) and files == {"uvloop/sslproto.pyx"}
