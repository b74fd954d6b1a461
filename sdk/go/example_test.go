package envelopedb_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"envelopedb"
)

func Example() {
	ctx := context.Background()
	db, err := envelopedb.Connect(ctx, envelopedb.Config{Nodes: []string{"127.0.0.1:9001"}})
	if err != nil {
		log.Fatal(err)
	}
	defer db.Close()

	owners := envelopedb.Open[string, string](db, "0")
	_, err = owners.Put(ctx, "printer", "ann", envelopedb.IfAbsent(), envelopedb.TTL(time.Minute))
	switch {
	case errors.Is(err, envelopedb.ErrConflict):
		fmt.Println("the printer is taken")
	case errors.Is(err, envelopedb.ErrUnknownOutcome):
		fmt.Println("read the key to see who has the printer")
	case err != nil:
		log.Fatal(err)
	}

	for entry, err := range owners.Scan(ctx, envelopedb.Range[string]{Prefix: "print"}) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(entry.Key, entry.Value)
	}
}
