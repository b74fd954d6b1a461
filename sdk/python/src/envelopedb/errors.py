"""One class for each error code. docs/reference/errors.md in the repository explains the codes."""

from typing import Literal

Retry = Literal["safe", "decide", "unknown", "never"]


class EnvelopeError(Exception):
    """An error of a node or of the client. `retry` says what became of the call:

    safe     Nothing was executed, and the call may be repeated.
    decide   Nothing was executed, because the data is not as the call expects.
    unknown  The call may have been executed.
    never    The call would fail in the same way again.
    """

    code: str
    retry: Retry = "never"
    results: "list[bool | int | EnvelopeError | None] | None" = None
    """The results of all steps, if a step of a plain batch has failed."""

    def __init__(self, message: str, retry: Retry | None = None) -> None:
        super().__init__(message)
        if retry is not None:
            self.retry = retry


class ProofError(Exception):
    """A verified read has failed. It is no EnvelopeError, so that a handler of outages does not hide a forgery."""


class InvalidArgumentError(EnvelopeError, ValueError):
    code = "INVALID_ARGUMENT"


class ProtocolError(EnvelopeError):
    code = "PROTOCOL"


class CrossShardError(EnvelopeError):
    code = "CROSS_SHARD"


class UnauthenticatedError(EnvelopeError):
    code = "UNAUTHENTICATED"


class BadCredentialsError(EnvelopeError):
    code = "BAD_CREDENTIALS"


class ForbiddenError(EnvelopeError):
    code = "FORBIDDEN"


class NoBucketError(EnvelopeError):
    code = "NO_BUCKET"


class NoKeyError(EnvelopeError):
    code = "NO_KEY"


class NoIndexError(EnvelopeError):
    code = "NO_INDEX"


class DuplicateError(EnvelopeError):
    code, retry = "DUPLICATE", "decide"


class BucketExistsError(EnvelopeError):
    code = "BUCKET_EXISTS"


class ConflictError(EnvelopeError):
    code, retry = "CONFLICT", "decide"


class WrongTypeError(EnvelopeError):
    code = "WRONGTYPE"


class AppendOnlyError(EnvelopeError):
    code = "APPEND_ONLY"


class DeadlockError(EnvelopeError):
    code, retry = "DEADLOCK", "decide"


class AbortedError(EnvelopeError):
    code, retry = "ABORTED", "decide"


class HistoryGoneError(EnvelopeError):
    code = "HISTORY_GONE"


class TooLargeError(EnvelopeError):
    code = "TOO_LARGE"


class NotAnIntegerError(EnvelopeError):
    code = "NOT_AN_INTEGER"


class NotAFloatError(EnvelopeError):
    code = "NOT_A_FLOAT"


class NotJsonError(EnvelopeError):
    code = "NOT_JSON"


class SchemaViolationError(EnvelopeError):
    code = "SCHEMA_VIOLATION"


class OverflowError(EnvelopeError):
    code = "OVERFLOW"


class RateLimitedError(EnvelopeError):
    code, retry = "RATE_LIMITED", "safe"


class CancelledError(EnvelopeError):
    code, retry = "CANCELLED", "unknown"


class CorruptionError(EnvelopeError):
    code = "CORRUPTION"


class IoError(EnvelopeError):
    code = "IO"


class UnavailableError(EnvelopeError):
    code, retry = "UNAVAILABLE", "safe"


class OverloadedError(EnvelopeError):
    code, retry = "OVERLOADED", "safe"


class ShuttingDownError(EnvelopeError):
    code, retry = "SHUTTING_DOWN", "safe"


class FencedError(EnvelopeError):
    code, retry = "FENCED", "safe"


class NoQuorumError(EnvelopeError):
    code, retry = "NO_QUORUM", "safe"


class UnknownOutcomeError(EnvelopeError):
    code, retry = "UNKNOWN_OUTCOME", "unknown"


class SessionGoneError(EnvelopeError):
    code, retry = "SESSION_GONE", "unknown"


class DeadlineExceededError(EnvelopeError):
    code, retry = "DEADLINE_EXCEEDED", "unknown"


class DiskFullError(EnvelopeError):
    code, retry = "DISKFULL", "safe"


class QuotaExceededError(EnvelopeError):
    code, retry = "QUOTA_EXCEEDED", "safe"


_CLASSES = {cls.code: cls for cls in EnvelopeError.__subclasses__()}


def error_of(code: str, message: str, retry: Retry) -> EnvelopeError:
    """A code of a later release gives a plain EnvelopeError."""
    cls = _CLASSES.get(code, EnvelopeError)
    # The protocol has no value for "decide".
    error = cls(message, "decide" if cls.retry == "decide" and retry != "unknown" else retry)
    error.code = code
    return error
