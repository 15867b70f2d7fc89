"""Exceptions raised while reading or changing record ownership."""


class OwnershipError(Exception):
    """The base class for ownership errors. Messages are suitable for users."""


class FormatError(OwnershipError):
    """The input violates the ownership format."""


class SnapshotTooLargeError(OwnershipError):
    """The entries do not fit in a snapshot. Nothing was written."""


class UnknownOwnerError(OwnershipError):
    """The zone has no snapshot or markers for the owner."""


class AmbiguousError(OwnershipError):
    """Ownership cannot be determined, so no records may be deleted."""


class HistoryChangedError(OwnershipError):
    """Another writer changed this owner's manifests during a publish. It is safe to retry."""


class BackendError(OwnershipError):
    """The zone could not be read or written."""


class UnavailableError(BackendError):
    """A read failed, or a write failed without changing the zone."""


class RejectedError(BackendError):
    """The server rejected the request, for example for lack of permission. Nothing changed."""


class QuotaError(RejectedError):
    """The zone may have no more records."""


class ConflictError(BackendError):
    """A concurrent change made a precondition fail. This does not imply that another owner has the record."""


class OutcomeUnknownError(BackendError):
    """A write may or may not have been applied. Read the zone to find out."""


class NotStoredError(OutcomeUnknownError):
    """The service accepted a value, but does not list it. It may be slow, or unable to store TXT records."""
