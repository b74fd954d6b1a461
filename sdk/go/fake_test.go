// This file has a scripted node, for the faults that a real one cannot be made to show.

package envelopedb

import (
	"context"
	"io"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"envelopedb/internal/wire"
	"github.com/tinylib/msgp/msgp"
)

// An exchange is a request that the fake node has received.
type exchange struct {
	net.Conn
	kind   wire.Type
	id     uint32
	fields []any
}

func (e exchange) reply(kind wire.Type, fields ...any) {
	e.Write(wire.AppendFrame(nil, kind, e.id, append([]any{}, fields...)))
}

func (e exchange) fail(code Code, retry int) { e.reply(wire.Error, string(code), "scripted", retry) }

type fakeNode struct {
	mu       sync.Mutex
	received []exchange
	quorum   []any
}

func (f *fakeNode) all(kind wire.Type) []exchange {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(f.received), func(e exchange) bool { return e.kind != kind })
}

// A script answers the requests of some types. It gets the number of the request among those of its type, from 1.
type script map[wire.Type]func(e exchange, count int)

func startFake(t *testing.T, answers script) (*fakeNode, net.Listener) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	f := &fakeNode{quorum: []any{}}
	go func() {
		for socket, err := listener.Accept(); err == nil; socket, err = listener.Accept() {
			go f.serve(socket, answers)
		}
	}()
	context.AfterFunc(t.Context(), func() { listener.Close() })
	return f, listener
}

func connectFake(t *testing.T, config Config, answers script) (*DB, *fakeNode) {
	f, listener := startFake(t, answers)
	config.Nodes = []string{listener.Addr().String()}
	return connectChecked(t, config), f
}

// connectChecked also checks that no goroutine of the driver outlives Close.
func connectChecked(t *testing.T, config Config) *DB {
	db, err := Connect(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		db.Close()
		stacks := make([]byte, 1<<20)
		eventually(t, "all goroutines end", func() bool {
			return strings.Count(string(stacks[:runtime.Stack(stacks, true)]), "created by envelopedb.") == 0
		})
	})
	return db
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); !holds(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("it never happened that %s", what)
		}
	}
}

func (f *fakeNode) serve(socket net.Conn, answers script) {
	defer socket.Close()
	io.CopyN(io.Discard, socket, int64(len(wire.Magic)))
	for {
		kind, id, body, err := wire.ReadFrame(socket, 1<<20)
		if err != nil {
			return
		}
		fields, _, _ := msgp.ReadIntfBytes(body)
		e := exchange{socket, kind, id, fields.([]any)}
		f.mu.Lock()
		f.received = append(f.received, e)
		topology := []any{1, 1, 1, []any{}, []any{}, []any{1, f.quorum}}
		f.mu.Unlock()
		switch {
		case answers[kind] != nil:
			answers[kind](e, len(f.all(kind)))
		case kind == wire.Hello:
			e.reply(wire.Welcome, 1, "", "n1", nil, []any{100, 100, 4096, 1024, 100}, topology)
		case kind == wire.OpenSession:
			e.reply(wire.Session, len(f.all(kind)))
		case kind == wire.Step:
			e.reply(wire.Results, []any{[]any{int(wire.Done), []any{1}}})
		case kind != wire.Credit && kind != wire.Cancel:
			e.reply(wire.Done, 1)
		}
	}
}
