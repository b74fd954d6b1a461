// The load of drivers.ts: goroutines that share one client, and get or put values of 100 bytes.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"envelopedb"
	"github.com/redis/go-redis/v9"
)

var (
	port, callers, rounds int
	seconds               float64
	keys                  []string
)

type call func(key string) error

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func errorOf[T any](_ T, err error) error { return err }

func rateOf(work call, seconds float64) float64 {
	var total atomic.Int64
	var group sync.WaitGroup
	start := time.Now()
	for caller := range callers {
		group.Go(func() {
			count := 0
			for ; time.Since(start).Seconds() < seconds; count++ {
				check(work(keys[(caller*20+count)%len(keys)]))
			}
			total.Add(int64(count))
		})
	}
	group.Wait()
	return float64(total.Load()) / time.Since(start).Seconds()
}

func compare(work string, calls ...call) {
	var rates [2][]float64
	for _, one := range calls {
		rateOf(one, seconds/2)
	}
	for round := range rounds {
		for _, side := range []int{round % 2, 1 - round%2} {
			rates[side] = append(rates[side], rateOf(calls[side], seconds))
		}
	}
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{"work": work, "ours": rates[0], "theirs": rates[1]}))
}

func main() {
	check(errorOf(fmt.Sscan(strings.Join(os.Args[1:], " "), &port, &callers, &rounds, &seconds)))
	ctx, address, value := context.Background(), fmt.Sprint("127.0.0.1:", port), bytes.Repeat([]byte("x"), 100)
	db, err := envelopedb.Connect(ctx, envelopedb.Config{Nodes: []string{address}})
	check(err)
	defer db.Close()
	ours := envelopedb.Open[string, []byte](db, "0").WithCodec(envelopedb.Bytes{})
	// The default pool is smaller on a small machine, and callers would wait for it.
	theirs := redis.NewClient(&redis.Options{Addr: address, PoolSize: callers})
	defer theirs.Close()
	for i := range 1000 {
		keys = append(keys, fmt.Sprintf("key:%012d", i))
		check(errorOf(ours.Put(ctx, keys[i], value)))
	}
	compare("get",
		func(key string) error { return errorOf(ours.Get(ctx, key)) },
		func(key string) error { return errorOf(theirs.Get(ctx, key).Bytes()) })
	compare("put",
		func(key string) error { return errorOf(ours.Put(ctx, key, value)) },
		func(key string) error { return theirs.Set(ctx, key, value, 0).Err() })
}
