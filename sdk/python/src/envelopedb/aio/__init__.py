"""The client. Codecs, errors and the types of results are in the package `envelopedb` itself."""

from ._bucket import Batch, Bucket, Watch
from ._database import Database, connect
from ._transaction import Transaction, TransactionBucket

__all__ = ["Batch", "Bucket", "Database", "Transaction", "TransactionBucket", "Watch", "connect"]
