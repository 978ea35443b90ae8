// This is the conformance driver for the Go client; see docs/writing-a-client.md.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"loquet"
)

var (
	clients, locks, calls sync.Map // keyed by the names that the suite assigns
	out                   = log.New(os.Stdout, "", 0)
)

// results maps errors to the result words of the driver protocol. The first match wins.
var results = []struct {
	err  error
	word string
}{
	{context.Canceled, "cancelled"}, {loquet.ErrUnknown, "unknown"}, {loquet.ErrLost, "lost"}, {loquet.ErrReleased, "lost"},
	{loquet.ErrClosed, "closed"}, {loquet.ErrHeld, "held"}, {loquet.ErrBusy, "busy"}, {loquet.ErrUnavailable, "unavailable"},
	{loquet.ErrDenied, "denied"}, {loquet.ErrTLS, "denied"}, {loquet.ErrInvalid, "invalid"},
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

type fields map[string]string

func (f fields) int(name string) int            { return must(strconv.Atoi(f[name])) }
func (f fields) time(name string) time.Duration { return time.Duration(f.int(name)) * time.Millisecond }

func (f fields) client() *loquet.Client {
	client, _ := clients.Load(f["client"])
	return client.(*loquet.Client)
}

func (f fields) lock() *loquet.Lock {
	lock, _ := locks.Load(f["lock"])
	return lock.(*loquet.Lock)
}

func (f fields) options() []loquet.Option {
	options := []loquet.Option{loquet.Lease(f.time("lease"))}
	if f["wait"] != "" {
		options = append(options, loquet.Wait(f.time("wait")))
	}
	if f["limit"] != "" {
		options = append(options, loquet.Limit(f.int("limit")))
	}
	if f["keep"] == "0" {
		options = append(options, loquet.NoRenewal())
	}
	return options
}

func (f fields) hold(lock *loquet.Lock, err error) (string, error) {
	if err != nil {
		return "", err
	}
	locks.Store(f["lock"], lock)
	context.AfterFunc(lock.Context(), func() {
		if cause := context.Cause(lock.Context()); f["keep"] == "1" && errors.Is(cause, loquet.ErrLost) {
			out.Printf("* lost lock=%s text=%s", url.PathEscape(f["lock"]), url.PathEscape(cause.Error()))
		}
	})
	return fmt.Sprint("ok token=", lock.Token()), nil
}

func run(ctx context.Context, command string, f fields) (string, error) {
	switch command {
	case "open":
		client, err := loquet.New(loquet.Config{
			Endpoints: f["endpoints"], Name: f["name"], CertFile: f["cert"], KeyFile: f["key"], CAFile: f["ca"],
			UseTLS: f["tls"] == "1",
		})
		clients.Store(f["client"], client)
		return "ok", err
	case "close":
		return "ok", f.client().Close()
	case "acquire":
		return f.hold(f.client().Acquire(ctx, f["key"], f.options()...))
	case "try":
		lock, ok, err := f.client().TryAcquire(ctx, f["key"], f.options()...)
		if !ok {
			return "none", err
		}
		return f.hold(lock, err)
	case "adopt":
		return f.hold(f.client().Adopt(ctx, f["key"], must(strconv.ParseUint(f["token"], 10, 64)), f.options()...))
	case "cancel":
		if cancel, ok := calls.Load(f["call"]); ok {
			cancel.(context.CancelFunc)()
		}
		return "ok", nil
	case "release":
		return "ok", f.lock().Release()
	case "renew":
		return "ok", f.lock().Renew(ctx, f.time("lease"))
	case "check":
		return fmt.Sprint("ok left=", f.lock().Remaining().Milliseconds()), f.lock().Err()
	case "who":
		return who(ctx, f)
	case "pairs":
		return pairs(ctx, f)
	}
	return "", fmt.Errorf("unknown command %q", command)
}

func who(ctx context.Context, f fields) (string, error) {
	h, err := f.client().Who(ctx, f["key"], 0)
	result := fmt.Sprintf("ok holders=%d waiters=%d", h.Holders, h.Waiters)
	if h.Holders > 0 {
		result += fmt.Sprintf(" limit=%d name=%s", h.Limit, url.PathEscape(h.Name))
	}
	return result, err
}

func pairs(ctx context.Context, f fields) (string, error) {
	var count atomic.Int64
	client, end, errs := f.client(), time.Now().Add(f.time("time")), make(chan error, f.int("callers"))
	for i := 0; i < cap(errs); i++ {
		go func(key string) {
			var err error
			for ; err == nil && time.Now().Before(end); count.Add(1) {
				var lock *loquet.Lock
				if lock, err = client.Acquire(ctx, key); err == nil {
					err = lock.Release()
				}
			}
			errs <- err
		}(f["key"] + strconv.Itoa(i))
	}
	for i := 0; i < cap(errs); i++ {
		if err := <-errs; err != nil {
			return "", err
		}
	}
	return fmt.Sprint("ok pairs=", count.Load()), nil
}

func word(result string, err error) string {
	for _, r := range results {
		if errors.Is(err, r.err) {
			return r.word + " text=" + url.PathEscape(err.Error())
		}
	}
	return must(result, err)
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words, f := strings.Split(lines.Text(), " "), fields{}
		for _, field := range words[2:] {
			name, value, _ := strings.Cut(field, "=")
			f[name] = must(url.PathUnescape(value))
		}
		ctx, cancel := context.WithCancel(context.Background())
		calls.Store(words[0], cancel)
		go func() {
			defer calls.Delete(words[0])
			out.Println(words[0], word(run(ctx, words[1], f)))
		}()
	}
}
