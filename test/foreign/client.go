// Uses a node through the code that protoc-gen-go generates. Arguments: address, token, file of the authority or "".
package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	pb "client/envelopedb/v1"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const bucket = "go"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func equal[T comparable](got, wanted T) {
	if got != wanted {
		panic(fmt.Sprint("got ", got, ", wanted ", wanted))
	}
}

func main() {
	security := insecure.NewCredentials()
	if os.Args[3] != "" {
		security = must(credentials.NewClientTLSFromFile(os.Args[3], ""))
	}
	db := pb.NewDatabaseClient(must(grpc.NewClient(os.Args[1], grpc.WithTransportCredentials(security), grpc.WithNoProxy())))
	_, err := db.ListBuckets(context.Background(), &pb.ListBucketsRequest{})
	equal(status.Code(err), codes.Unauthenticated)

	login := metadata.AppendToOutgoingContext(context.Background(), "authorization", "Bearer "+os.Args[2])
	keptMs := uint64(600_000)
	must(db.CreateBucket(login, &pb.CreateBucketRequest{Bucket: bucket, Settings: &pb.BucketSettings{ChangesMs: &keptMs}}))
	watching, cancel := context.WithCancel(login)
	watch := must(db.Watch(watching, &pb.WatchRequest{Bucket: bucket}))
	page := must(watch.Recv())

	absent := &pb.Condition{Kind: &pb.Condition_Exists{Exists: false}}
	put := &pb.PutRequest{Bucket: bucket, Key: []byte{255}, Value: bytes.Repeat([]byte{0, 1, 255}, 700_000), Condition: absent}
	version := must(db.Put(login, put)).Version
	_, err = db.Put(login, put)
	equal(status.Code(err), codes.Aborted)
	equal(status.Convert(err).Details()[0].(*pb.Error).Code, "CONFLICT")
	equal(bytes.Equal(must(db.Get(login, &pb.GetRequest{Bucket: bucket, Key: put.Key})).Value, put.Value), true)
	for len(page.Changes) == 0 {
		page = must(watch.Recv())
	}
	equal(page.Changes[0].Version, version)
	cancel()

	var writers sync.WaitGroup
	for i := range 2000 {
		writers.Add(1)
		go func() {
			defer writers.Done()
			must(db.Put(login, &pb.PutRequest{Bucket: bucket, Key: fmt.Appendf(nil, "k%04d", i)}))
		}()
	}
	writers.Wait()
	scan := must(db.Scan(login, &pb.ScanRequest{Bucket: bucket, Prefix: []byte("k")}))
	count := 0
	for page, err := scan.Recv(); err != io.EOF; page, err = scan.Recv() {
		for _, entry := range must(page, err).Entries {
			equal(string(entry.Key), fmt.Sprintf("k%04d", count))
			count++
		}
	}
	equal(count, 2000)

	brief, cancel := context.WithTimeout(login, 100*time.Millisecond)
	defer cancel()
	for watch, err = db.Watch(brief, &pb.WatchRequest{Bucket: bucket}); err == nil; {
		_, err = watch.Recv()
	}
	equal(status.Code(err), codes.DeadlineExceeded)
}
