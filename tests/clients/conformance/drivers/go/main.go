// This is the conformance driver for the Go client; see tests/clients/conformance/README.md.
package main

import (
	"bufio"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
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
	clients, locks, calls, jobs sync.Map // keyed by the names that the suite assigns
	out                         = log.New(os.Stdout, "", 0)
)

// results maps errors to the result words of the driver protocol. The first match wins.
var results = []struct {
	err  error
	word string
}{
	{context.Canceled, "cancelled"}, {loquet.ErrUnknown, "unknown"}, {loquet.ErrLost, "lost"}, {loquet.ErrReleased, "lost"},
	{loquet.ErrClosed, "closed"}, {loquet.ErrHeld, "held"}, {loquet.ErrBusy, "busy"}, {loquet.ErrUnavailable, "unavailable"},
	{loquet.ErrDenied, "denied"}, {loquet.ErrTLS, "denied"}, {loquet.ErrInvalid, "invalid"}, {loquet.ErrPoolMismatch, "mismatch"},
	{loquet.ErrUnfinished, "unfinished"},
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

func (f fields) token() uint64 { return must(strconv.ParseUint(f["token"], 10, 64)) }

func (f fields) client() *loquet.Client {
	client, _ := clients.Load(f["client"])
	return client.(*loquet.Client)
}

// A held is a lock, a set of locks or a leadership.
type held interface {
	Context() context.Context
	Err() error
	Remaining() time.Duration
}

type renewable interface {
	Renew(context.Context, time.Duration) error
}

func (f fields) lock() held {
	lock, _ := locks.Load(f["lock"])
	return lock.(held)
}

func (f fields) value() string { return string(must(hex.DecodeString(f["value"]))) }

func (f fields) election() *loquet.Election { return f.client().Election(f["key"], f.options()...) }

func (f fields) options() []loquet.Option {
	options := []loquet.Option{loquet.Value(f.value())}
	if f["lease"] != "" {
		options = append(options, loquet.Lease(f.time("lease")))
	}
	if f["wait"] != "" {
		options = append(options, loquet.Wait(f.time("wait")))
	}
	if f["limit"] != "" {
		options = append(options, loquet.Limit(f.int("limit")))
	}
	if f["pool"] != "" {
		options = append(options, loquet.PoolSize(f.int("pool")))
	}
	if items, ok := f["items"]; ok {
		options = append(options, loquet.Pool(strings.Split(items, "\n")...))
	}
	if f["count"] != "" && f["callers"] == "" { // With callers, it is a number of locks.
		options = append(options, loquet.Count(f.int("count")))
	}
	if at, ok := f["at"]; ok {
		options = append(options, loquet.At(at))
	}
	if f["overdue_after"] == "never" {
		options = append(options, loquet.NeverOverdue())
	} else if f["overdue_after"] != "" {
		options = append(options, loquet.OverdueAfter(f.time("overdue_after")))
	}
	if f["keep_at_least"] != "" {
		options = append(options, loquet.KeepAtLeast(f.time("keep_at_least")))
	}
	if f["max_hold"] != "" {
		options = append(options, loquet.MaxHold(f.time("max_hold")))
	}
	if f["take_over"] == "1" {
		options = append(options, loquet.TakeOver())
	}
	if f["keep"] == "0" {
		options = append(options, loquet.NoRenewal())
	}
	return options
}

// warnings writes each log record of the client with this name as a line of the driver protocol.
type warnings string

func (client warnings) Write(record []byte) (int, error) {
	out.Printf("* warning client=%s text=%s", url.PathEscape(string(client)), url.PathEscape(string(record)))
	return len(record), nil
}

func (f fields) logger() *slog.Logger {
	if f["log"] != "1" {
		return nil
	}
	// The time is left out, because its name would pass for the cause of a failure.
	omitTime := func(_ []string, attr slog.Attr) slog.Attr {
		if attr.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return attr
	}
	return slog.New(slog.NewTextHandler(warnings(f["client"]), &slog.HandlerOptions{Level: slog.LevelWarn, ReplaceAttr: omitTime}))
}

func (f fields) hold(lock *loquet.Lock, err error) (string, error) {
	if err != nil {
		return "", err
	}
	f.remember(lock)
	result := fmt.Sprint("ok token=", lock.Token())
	if slot, ok := lock.Slot(); ok {
		result += fmt.Sprint(" slot=", slot)
	}
	if item := lock.Item(); item != "" {
		result += " item=" + url.PathEscape(item)
	}
	return result + describeSlots(lock.Slots(), lock.Items()), nil
}

func describeSlots(slots []int, items []string) string {
	numbers := strings.ReplaceAll(strings.Trim(fmt.Sprint(slots), "[]"), " ", ",")
	return " slots=" + numbers + " items=" + url.PathEscape(strings.Join(items, "\n"))
}

func (f fields) remember(lock held) {
	locks.Store(f["lock"], lock)
	context.AfterFunc(lock.Context(), func() {
		if cause := context.Cause(lock.Context()); f["keep"] != "0" && errors.Is(cause, loquet.ErrLost) {
			out.Printf("* lost lock=%s text=%s", url.PathEscape(f["lock"]), url.PathEscape(cause.Error()))
		}
	})
}

func run(ctx context.Context, command string, f fields) (string, error) {
	switch command {
	case "open":
		client, err := loquet.New(loquet.Config{
			Endpoints: f["endpoints"], Name: f["name"], CertFile: f["cert"], KeyFile: f["key"], CAFile: f["ca"],
			UseTLS: f["tls"] == "1", Logger: f.logger(),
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
		return f.hold(f.client().Adopt(ctx, f["key"], f.token(), f.options()...))
	case "cancel":
		if cancel, ok := calls.Load(f["call"]); ok {
			cancel.(context.CancelFunc)()
		}
		return "ok", nil
	case "release":
		if term, ok := f.lock().(*loquet.Leadership); ok {
			return "ok", term.Resign()
		}
		return "ok", f.lock().(interface{ Release() error }).Release()
	case "renew":
		return "ok", f.lock().(renewable).Renew(ctx, f.time("lease"))
	case "check":
		return fmt.Sprint("ok left=", f.lock().Remaining().Milliseconds()), f.lock().Err()
	case "who":
		return who(ctx, f)
	case "check_token":
		return checkToken(ctx, f)
	case "pairs":
		return pairs(ctx, f)
	case "hold":
		return holdMany(ctx, f)
	case "held":
		return countHeld(f), nil
	case "scheduled":
		return scheduled(ctx, f)
	case "end":
		if end, ok := jobs.LoadAndDelete(f["call"]); ok {
			close(end.(chan struct{}))
		}
		return "ok", nil
	case "acquire_all":
		return acquireAll(ctx, f)
	}
	return runElection(ctx, command, f)
}

func runElection(ctx context.Context, command string, f fields) (string, error) {
	switch command {
	case "campaign":
		term, err := f.election().Campaign(ctx, f.value())
		if err != nil {
			return "", err
		}
		f.remember(term)
		return fmt.Sprint("ok token=", term.Token()), nil
	case "lead":
		return "ok", f.election().Run(ctx, f.value(), func(ctx context.Context, term *loquet.Leadership) error {
			out.Printf("* elected call=%s token=%d", f["number"], term.Token())
			<-ctx.Done()
			out.Printf("* deposed call=%s", f["number"])
			return nil
		})
	case "leader":
		state, err := f.election().Leader(ctx)
		return "ok " + describe(state), err
	case "observe":
		observer := f.election().Observe(ctx)
		for state := range observer.States() {
			out.Printf("* event call=%s %s reset=%d", f["number"], describe(state), map[bool]int{true: 1}[state.Reset])
		}
		return "ok", observer.Err()
	}
	return "", fmt.Errorf("unknown command %q", command)
}

func describe(s loquet.State) string {
	text := fmt.Sprintf("holders=%d instance=%d revision=%d", s.Holders, s.Instance, s.Revision)
	if l := s.Leader; l != nil {
		text += fmt.Sprintf(" name=%s value=%x", url.PathEscape(strings.TrimSpace(l.Address+" "+l.Name)), l.Value)
	}
	return text
}

func scheduled(ctx context.Context, f fields) (string, error) {
	failure := map[string]error{"fail": errors.New("the job failed"), "held": &loquet.Error{Kind: loquet.ErrHeld}}[f["job"]]
	end := make(chan struct{})
	jobs.Store(f["number"], end)
	defer jobs.Delete(f["number"])
	ran, err := f.client().Scheduled(ctx, f["key"], f.time("once_per"), func(ctx context.Context, run loquet.Run) error {
		out.Printf("* started call=%s token=%d launched=%d attempt=%d", f["number"], run.Token, run.Launched.UnixMilli(), run.Attempt)
		if f["job"] != "wait" && f["job"] != "obey" {
			return failure
		}
		select {
		case <-end:
		case <-ctx.Done():
			if out.Printf("* stopped call=%s", f["number"]); f["job"] == "obey" {
				return context.Cause(ctx)
			}
		}
		return nil
	}, f.options()...)
	switch {
	case err != nil && err == failure:
		return "failed text=" + url.PathEscape(err.Error()), nil
	case !ran:
		return "none text=skipped", err
	}
	return "ok", err
}

func acquireAll(ctx context.Context, f fields) (string, error) {
	keys := strings.Split(f["keys"], "\n")
	set, err := f.client().LockAll(ctx, keys, f.options()...)
	if err != nil {
		return "", err
	}
	f.remember(set)
	tokens := make([]string, len(keys))
	for i, key := range keys {
		tokens[i] = fmt.Sprint(set.Tokens()[key])
	}
	return "ok tokens=" + strings.Join(tokens, ","), nil
}

func who(ctx context.Context, f fields) (string, error) {
	h, err := f.client().Details(ctx, f["key"], 0)
	result := fmt.Sprintf("ok holders=%d waiters=%d", h.Holders, h.Waiters)
	if h.Holders > 0 {
		result += fmt.Sprintf(" limit=%d name=%s", h.Limit, url.PathEscape(h.Name))
		result += describeSlots(h.Slots, h.Items) + " reservation=" + url.PathEscape(h.Reservation)
	}
	return result, err
}

func checkToken(ctx context.Context, f fields) (string, error) {
	check, err := f.client().Check(ctx, f["key"], f.token())
	if !check.Held {
		return "ok held=0", err
	}
	result := fmt.Sprint("ok held=1 left=", check.Left.Milliseconds())
	if check.HasSlot {
		result += fmt.Sprint(" slot=", check.Slot)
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

func holdMany(ctx context.Context, f fields) (string, error) {
	many, options := make([]*loquet.Lock, f.int("count")), f.options()
	client, errs := f.client(), make(chan error, f.int("callers"))
	for caller := 0; caller < cap(errs); caller++ {
		go func(i int) {
			var err error
			for ; err == nil && i < len(many); i += cap(errs) {
				many[i], err = client.Acquire(ctx, f["key"]+strconv.Itoa(i), options...)
			}
			errs <- err
		}(caller)
	}
	for i := 0; i < cap(errs); i++ {
		if err := <-errs; err != nil {
			return "", err
		}
	}
	locks.Store(f["lock"], many)
	return "ok", nil
}

func countHeld(f fields) string {
	many, _ := locks.Load(f["lock"])
	count := 0
	for _, lock := range many.([]*loquet.Lock) {
		if lock.Err() == nil {
			count++
		}
	}
	return fmt.Sprint("ok count=", count)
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
	slog.SetDefault(slog.New(slog.NewTextHandler(io.Discard, nil))) // It gets the warnings of clients without a logger.
	log.SetOutput(os.Stderr)                                        // SetDefault has redirected it.
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words, f := strings.Split(lines.Text(), " "), fields{}
		for _, field := range words[2:] {
			name, value, _ := strings.Cut(field, "=")
			f[name] = must(url.PathUnescape(value))
		}
		f["number"] = words[0]
		ctx, cancel := context.WithCancel(context.Background())
		calls.Store(words[0], cancel)
		go func() {
			defer calls.Delete(words[0])
			out.Println(words[0], word(run(ctx, words[1], f)))
		}()
	}
}
