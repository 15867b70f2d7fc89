"""Patch errors and their HTTP status codes."""

from __future__ import annotations


class PatchError(Exception):
    """A patch cannot be applied. `status_code` and `reason` match kube-apiserver's response."""

    def __init__(self, status_code: int, reason: str, message: str) -> None:
        self.status_code = status_code
        self.reason = reason
        self.message = message
        super().__init__(message)


def malformed(message: str) -> PatchError:
    """Build the error for a patch with invalid syntax."""
    return PatchError(400, "BadRequest", message)


def inapplicable(message: str) -> PatchError:
    """Build the error for a well-formed patch that does not apply to the document."""
    return PatchError(422, "Invalid", f"the server rejected our request due to an error in our request: {message}")


def too_large(message: str) -> PatchError:
    """Build the error for a patch that exceeds a size limit."""
    return PatchError(413, "RequestEntityTooLarge", message)


def unsupported(message: str) -> PatchError:
    """Build the error for a patch type that the resource does not support."""
    return PatchError(415, "UnsupportedMediaType", message)
