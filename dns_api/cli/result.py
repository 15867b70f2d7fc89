"""How every command that writes prints its `Result` and exits."""

import functools
import inspect
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, redirect_stdout
from typing import Annotated, Any, Final

import typer

from dns_api.cli.connection import CommandFailure, print_error
from dns_api.cli.flags import OutputFormat, format_data, print_data
from dns_api.operations.change.action import as_one_action
from dns_api.operations.change.result import Result, Status, failure
from dns_api.operations.output.errors import CommandError
from dns_api.operations.output.escaping import escape_line
from dns_api.operations.output.manifests import dump_yaml
from lib.kube.objects import Manifest

STRUCTURED: Final[tuple[str, ...]] = (OutputFormat.JSON, OutputFormat.YAML)


def _check_message(text: str | None) -> str | None:
    """Return the first line, so that a whole commit message can be given."""
    if not (text := escape_line((text or "").strip().partition("\n")[0].strip())):
        return None
    from controllers.api.action import MAX_MESSAGE_CHARS  # Slow to import.

    if len(text) > MAX_MESSAGE_CHARS:
        raise typer.BadParameter(f"its first line must have at most {MAX_MESSAGE_CHARS} characters, got {len(text):,}")
    return text


MessageOption = Annotated[
    str | None,
    typer.Option(metavar="TEXT", callback=_check_message, help="Ticket, commit or reason to keep with the change."),
]


def writes(command: Callable[..., None]) -> Callable[..., None]:
    """Mark a command that writes. All its writes are one action, and it gets the option --message for that.

    If an error ends it before it calls `finish`, -o still prints a result. The command's format is its parameter
    `output`, or that field of one of its option groups.
    """

    @functools.wraps(command)
    def wrapper(*args: Any, message: str | None = None, **kwargs: Any) -> None:
        holders: list[Any] = [each for each in kwargs.values() if hasattr(each, "output")]
        output: Any = holders[0].output if holders else kwargs["output"]
        is_comment = any(hasattr(each, "print_manifests") for each in holders)
        with reporting_failure(output, is_comment=is_comment), as_one_action(message=message):
            command(*args, **kwargs)

    signature = inspect.signature(command)
    option = inspect.Parameter("message", inspect.Parameter.KEYWORD_ONLY, default=None)
    wrapper.__signature__ = signature.replace(parameters=[*signature.parameters.values(), option])  # type: ignore[attr-defined]
    wrapper.__annotations__ = {**command.__annotations__, "message": MessageOption}
    return wrapper


@contextmanager
def reporting_failure(output: str | None, *, is_comment: bool = False) -> Iterator[None]:
    """Print the error that ends the block as a result. Set `is_comment` if -o yaml prints manifests."""
    try:
        yield
    except CommandFailure as error:
        _print_failure(error.result, output, is_comment=is_comment)
        raise
    except OSError as error:  # `main` prints the message.
        problem = CommandError(": ".join(map(str, filter(None, (error.filename, error.strerror or error)))))
        _print_failure(failure(problem), output, is_comment=is_comment)
        raise


def reserve_stdout(output: str | None) -> AbstractContextManager[object]:
    """Send the text that the block prints to standard error, if standard output is for the result."""
    return redirect_stdout(sys.stderr) if output in STRUCTURED else nullcontext()


def _print_failure(result: Result, output: str | None, *, is_comment: bool) -> None:
    if output == OutputFormat.YAML and is_comment:
        _print_as_comment(result)
    elif output in STRUCTURED:
        print_data({"result": result.to_json()}, str(output))


def finish(
    result: Result,
    output: str | None,
    *,
    manifests: Sequence[Manifest] | None = None,
    document: Mapping[str, object] | None = None,
    has_text: bool = False,
    uses_stdout: bool = False,
) -> None:
    """Print a result as text and in the format `output`, and exit unless its code is 0.

    Args:
        manifests: The objects that -o prints, for a user who commits them.
        document: The other fields that -o prints.
        has_text: The command has printed the result's details as it went, as `apply` does for each object.
        uses_stdout: The command prints data there, such as a kubeconfig, so the text goes to standard error.
    """
    if not has_text:
        print_result(result, to_stderr=uses_stdout or output in STRUCTURED)
    if result.undo_hint:
        typer.echo(result.undo_hint, err=True)
    is_refused = result.status in (Status.REJECTED, Status.FAILED)
    if manifests is not None and output == OutputFormat.YAML:
        typer.echo("" if is_refused else dump_yaml(list(map(declared_fields, manifests))), nl=False)
        _print_as_comment(result)
    elif output in STRUCTURED:
        if manifests is not None and not is_refused:
            document = {"apiVersion": "v1", "kind": "List", "items": list(map(declared_fields, manifests))}
        print_data({**(document or {}), "result": result.to_json()}, str(output))
    if result.exit_code:
        raise typer.Exit(result.exit_code)


def print_result(result: Result, *, to_stderr: bool) -> None:
    """Print a result as text. Its error and leftovers come last, where a long plan cannot hide them."""
    if result.is_changed or not result.error:
        typer.echo(escape_line(result.message), err=to_stderr)
    for note in result.notes:
        typer.echo(note, err=to_stderr)
    for leftover in result.leftovers:
        if leftover is not result.error:
            typer.echo(f"left undone: {escape_line(str(leftover))}", err=True)
    if result.error:
        print_error(str(result.error))


def _print_as_comment(result: Result) -> None:
    """Print a result after a stream of manifests. Another document there would break `kubectl apply -f`."""
    lines = format_data({"result": result.to_json()}, OutputFormat.YAML).splitlines()[1:]
    typer.echo("\n".join(f"# {line}" for line in lines))


def declared_fields(obj: Manifest) -> Manifest:
    """Return an object without the fields that the server sets, ready to be committed."""
    from controllers.api.action import ACTION_ANNOTATION  # Slow to import, and `apply` prints no manifests.
    from controllers.api.sync_state import SYNC_ANNOTATION

    annotations = dict(obj["metadata"].get("annotations", {}))
    annotations.pop("kubectl.kubernetes.io/last-applied-configuration", None)
    annotations.pop(ACTION_ANNOTATION, None)
    annotations.pop(SYNC_ANNOTATION, None)
    found = obj["metadata"] | {"annotations": annotations}
    metadata = {key: found[key] for key in ("name", "namespace", "labels", "annotations") if found.get(key)}
    return {"apiVersion": obj["apiVersion"], "kind": obj["kind"], "metadata": metadata, "spec": obj["spec"]}
