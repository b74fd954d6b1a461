// This file closes a client after its open calls. The steps of a call are recognized by their context.

package envelopedb

import (
	"context"
	"reflect"
	"runtime"
	"sync"
	"time"
)

const (
	drainPoll      = 2 * time.Millisecond
	stackFramesMax = 1024
)

// Close refuses new calls, and waits for the open ones until their contexts end or they time out. Then it ends all
// watches, scans, connections and goroutines of the client. A transaction whose function calls Close is not waited
// for, and writes nothing. The error is always nil.
func (db *DB) Close() error {
	db.calls.beginClosing(transactionsOnStack())
	db.closing.Do(func() {
		for !db.calls.isDrained() {
			time.Sleep(drainPoll)
		}
		db.closeSessions()
		db.nodes.close()
	})
	return nil
}

type openCall struct {
	ctx           context.Context
	isTransaction bool
}

type openCalls struct {
	mu        sync.Mutex
	all       map[*openCall]struct{}
	isClosing bool
	closers   int // The transactions whose functions are waiting in Close.
}

// begin returns nil if Close has begun, unless the context belongs to an open call.
func (o *openCalls) begin(ctx context.Context, isTransaction bool) *openCall {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.isClosing {
		outer, _ := ctx.Value(o).(*openCall)
		if _, isOpen := o.all[outer]; !isOpen || outer.ctx.Err() != nil {
			return nil
		}
	}
	call := &openCall{ctx, isTransaction}
	o.all[call] = struct{}{}
	return call
}

func (o *openCalls) end(call *openCall) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.all, call)
}

// within returns the context for the steps of a call. The steps of a nil call are refused.
func (o *openCalls) within(ctx context.Context, call *openCall) context.Context {
	return context.WithValue(ctx, o, call)
}

// whole begins a call of several requests. It returns their context, and the function that ends the call.
func (o *openCalls) whole(ctx context.Context) (context.Context, func()) {
	call := o.begin(ctx, false)
	return o.within(ctx, call), func() { o.end(call) }
}

func (o *openCalls) beginClosing(closers int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.isClosing = true
	o.closers += closers
}

func (o *openCalls) isDrained() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	transactions, running := 0, 0
	for call := range o.all {
		if call.isTransaction {
			transactions++
		}
		if call.ctx.Err() == nil {
			if !call.isTransaction {
				return false
			}
			running++
		}
	}
	return running == 0 || transactions <= o.closers
}

// transactionsOnStack counts the transactions that this goroutine is running. Close has no context that would tell.
func transactionsOnStack() (count int) {
	name := runtime.FuncForPC(reflect.ValueOf((*DB).Transact).Pointer()).Name()
	stack := make([]uintptr, stackFramesMax)
	frames := runtime.CallersFrames(stack[:runtime.Callers(0, stack)])
	for frame, more := frames.Next(); more; frame, more = frames.Next() {
		if frame.Function == name {
			count++
		}
	}
	return count
}
