"""Uses a node through the stubs that grpcio-tools generates. Arguments: address, token, file of the authority or ""."""
import sys

import envelopedb_pb2 as pb
import envelopedb_pb2_grpc
import grpc

address, token, authority = sys.argv[1:]
options = [("grpc.enable_http_proxy", 0)]
if authority:
    with open(authority, "rb") as file:
        channel = grpc.secure_channel(address, grpc.ssl_channel_credentials(file.read()), options)
else:
    channel = grpc.insecure_channel(address, options)
db = envelopedb_pb2_grpc.DatabaseStub(channel)
login = {"metadata": [("authorization", f"Bearer {token}")]}
BUCKET = "python"


def failure(call):
    try:
        call()
    except grpc.RpcError as error:
        return error.code().name, dict(error.trailing_metadata() or ()).get("envelope-code")
    raise AssertionError("the call succeeded")


assert failure(lambda: db.ListBuckets(pb.ListBucketsRequest())) == ("UNAUTHENTICATED", "UNAUTHENTICATED")
db.CreateBucket(pb.CreateBucketRequest(bucket=BUCKET, settings={"changes_ms": 600_000}), **login)
watch = db.Watch(pb.WatchRequest(bucket=BUCKET, key=b"\xff"), **login)
next(watch)

put = pb.PutRequest(bucket=BUCKET, key=b"\xff", value=bytes(range(256)) * 8000, condition={"exists": False})
version = db.Put(put, compression=grpc.Compression.Gzip, **login).version
assert failure(lambda: db.Put(put, **login)) == ("ABORTED", "CONFLICT")
assert db.Get(pb.GetRequest(bucket=BUCKET, key=put.key), **login).value == put.value
assert next(change for page in watch for change in page.changes).version == version
watch.cancel()

keys = [b"k%04d" % i for i in range(2000)]
db.Transact(pb.TransactRequest(bucket=BUCKET, operations=[{"put": {"key": key}} for key in keys]), **login)
assert [entry.key for page in db.Scan(pb.ScanRequest(bucket=BUCKET, prefix=b"k"), **login) for entry in page.entries] == keys
calls = [db.Increment.future(pb.IncrementRequest(bucket=BUCKET, key=b"n"), **login) for _ in range(2000)]
assert sorted(call.result().number for call in calls) == list(range(1, 2001))

assert failure(lambda: list(db.Watch(pb.WatchRequest(bucket=BUCKET), timeout=0.1, **login)))[0] == "DEADLINE_EXCEEDED"
assert failure(lambda: db.Put(pb.PutRequest(bucket=BUCKET, value=bytes(40 << 20)), **login)) == ("RESOURCE_EXHAUSTED", "TOO_LARGE")
assert failure(lambda: channel.unary_unary("/envelopedb.v1.Database/None")(b""))[0] == "UNIMPLEMENTED"
