// Runs the same random operations against the fake server and a real loquetd, and compares every result.

package loquettest_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"loquet"
	"loquet/internal/testseed"
	"loquet/loquettest"
)

// findLoquetd returns $LOQUETD, or the release build. If that is missing, it ends the test run with one message.
var findLoquetd = sync.OnceValue(func() string {
	program := os.Getenv("LOQUETD")
	if program == "" {
		program, _ = filepath.Abs("../../../build/release/server/loquetd")
	}
	if _, err := exec.LookPath(program); err != nil {
		fmt.Println(program, "is missing. Build it with: tests/parts.sh build release (or set LOQUETD)")
		os.Exit(1)
	}
	return program
})

// serve starts a loquetd, and returns its endpoint.
func serve(t *testing.T) string {
	server := exec.Command(findLoquetd(), "--in-memory", "--listen", "127.0.0.1:0", "--admin", "")
	server.Env = []string{}
	log, err := server.StderrPipe()
	is(t, err, nil)
	is(t, server.Start(), nil)
	t.Cleanup(func() {
		server.Process.Kill()
		server.Wait()
	})
	defer time.AfterFunc(timeout, func() { server.Process.Kill() }).Stop()
	for lines := bufio.NewScanner(log); lines.Scan(); {
		if match := regexp.MustCompile(`msg=listening .*?address=(\S+)`).FindStringSubmatch(lines.Text()); match != nil {
			go io.Copy(io.Discard, log)
			return match[1]
		}
	}
	t.Fatal("loquetd did not start")
	return ""
}

// A scenario performs operations on one key, one at a time, and records what it observes. Leases and waits are so long
// that timing plays no part.
type scenario struct {
	t       *testing.T
	random  *rand.Rand
	key     string
	clients []*loquet.Client
	pools   [][]loquet.Option // what an acquire may pass in place of a limit
	locks   []*loquet.Lock    // all grants, including those that have ended
	waits   []wait            // oldest first
	trace   []string

	observer *loquet.Observer
	observed loquet.State
}

type wait struct {
	done   chan result
	cancel context.CancelFunc
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.Intn(len(from))] }

func (s *scenario) record(operation string, err error) {
	var failure *loquet.Error
	if errors.As(err, &failure) {
		err = failure.Kind
	}
	s.trace = append(s.trace, fmt.Sprint(operation, ": ", err))
}

func (s *scenario) who(index int) loquet.HolderDetails {
	h, err := s.clients[0].Details(background, s.key, index)
	is(s.t, err, nil)
	return h
}

// settle collects the waits that have ended, and records the state of the key.
func (s *scenario) settle() {
	var h loquet.HolderDetails
	var ended []bool
	until(s.t, "the waits to reach the server or end", func() bool {
		pending := 0
		h, ended = s.who(0), nil
		for _, w := range s.waits {
			if ended = append(ended, len(w.done) > 0); !ended[len(ended)-1] {
				pending++
			}
		}
		// An acquire that is still on its way counts as pending, but not as a waiter.
		return pending == h.Waiters
	})
	var rest []wait
	for i, w := range s.waits {
		if !ended[i] {
			rest = append(rest, w)
			continue
		}
		got := <-w.done
		if s.record(fmt.Sprint("acquire ", i), got.err); got.err == nil {
			if n := len(s.locks); n > 0 && got.lock.Token() <= s.locks[n-1].Token() {
				s.t.Fatal("the tokens do not grow")
			}
			s.record(fmt.Sprint(got.lock.Slots(), got.lock.Items()), nil)
			s.locks = append(s.locks, got.lock)
		}
		w.cancel()
	}
	s.waits, h = rest, s.who(0)
	s.record(fmt.Sprint(h.Holders, " holders, ", h.Waiters, " waiters"), nil)
	for i := 0; i < h.Holders; i++ {
		h := s.who(i)
		s.record(fmt.Sprint(h.Name, " limit ", h.Limit, " lease ", h.Left.Round(20*time.Minute), h.Slots, h.Items), nil)
	}
	for _, lock := range s.locks[max(len(s.locks)-3, 0):] {
		check, err := s.clients[1].Check(background, s.key, lock.Token())
		check.Left = check.Left.Round(18 * time.Minute) // 20 minutes less the drift
		s.record(fmt.Sprint("check ", check), err)
	}
	s.recordLeader()
}

// recordLeader reads the leader, and waits until the observer agrees.
func (s *scenario) recordLeader() {
	describe := func(state loquet.State) string {
		if state.Leader == nil {
			return "no leader"
		}
		return fmt.Sprintf("%s leads %d with %q", state.Leader.Name, state.Holders, state.Leader.Value)
	}
	read, err := s.clients[2].Election(s.key).Leader(background)
	s.record(describe(read), err)
	until(s.t, "the observer", func() bool {
		select {
		case s.observed = <-s.observer.States():
		default:
		}
		return s.observed.Instance == read.Instance && describe(s.observed) == describe(read)
	})
}

func (s *scenario) step() {
	client := pick(s.random, s.clients...)
	lease := pick(s.random, 20*time.Minute, 20*time.Minute, 40*time.Minute, time.Hour, 2*time.Hour)
	switch choice := s.random.Intn(10); {
	case choice < 4 || len(s.locks) == 0:
		ctx, cancel := context.WithCancel(background)
		limit, patience := pick(s.random, 1, 2, 3, 65535), pick(s.random, 0, time.Hour, time.Hour)
		value := pick(s.random, "", fmt.Sprint("\xff\n", len(s.trace)))
		options := []loquet.Option{loquet.Wait(patience), loquet.Lease(lease), loquet.Value(value), loquet.NoRenewal()}
		done := begin(ctx, client, s.key, append(options, pick(s.random, append(s.pools, []loquet.Option{loquet.Limit(limit)})...)...)...)
		s.waits = append(s.waits, wait{done, cancel})
	case choice == 4 && len(s.waits) > 0:
		i := s.random.Intn(len(s.waits))
		s.waits[i].cancel()
		is(s.t, receive(s.t, s.waits[i].done).err, context.Canceled)
		s.waits = slices.Delete(s.waits, i, i+1)
	case choice == 5:
		s.record("renew", s.recentLock().Renew(background, lease))
	case choice == 6:
		lock, err := client.Adopt(background, s.key, s.recentLock().Token(), loquet.Lease(lease), loquet.NoRenewal())
		if s.record("adopt", err); err == nil {
			s.record("release the adopted lock", lock.Release())
		}
	default:
		s.record("release", s.recentLock().Release())
	}
	s.settle()
}

func (s *scenario) recentLock() *loquet.Lock {
	return pick(s.random, s.locks[max(len(s.locks)-3, 0):]...)
}

func play(t *testing.T, seed int64, newClient func(loquet.Config) *loquet.Client) []string {
	s := &scenario{t: t, random: rand.New(rand.NewSource(seed)), key: fmt.Sprint("key-", seed)}
	for _, name := range []string{"ann", "bob", "eve"} {
		client := newClient(loquet.Config{Name: name})
		defer client.Close()
		s.clients = append(s.clients, client)
	}
	// A third of the scenarios have no pools. The others have mostly lists or mostly sizes, which grow and differ.
	for size := 1; size <= 6 && seed%3 != 0; size++ {
		pool, other := loquet.Pool(strings.Split("abcdef"[:size], "")...), loquet.Pool("a", "b", "x")
		if seed%3 == 2 {
			pool = loquet.PoolSize(size)
		}
		s.pools = append(s.pools, []loquet.Option{pool}, []loquet.Option{pool, loquet.Count(size/2 + 1)})
		if size == 3 {
			s.pools = append(s.pools, []loquet.Option{other}, []loquet.Option{loquet.Shared()}, []loquet.Option{loquet.Shared()})
		}
	}
	s.observer = s.clients[1].Election(s.key).Observe(background)
	for i := 0; i < 40; i++ {
		s.step()
	}
	return s.trace
}

func TestSameResultsAsARealServer(t *testing.T) {
	endpoint, fake, seeds := serve(t), loquettest.NewFakeServer(t), int64(12)
	if os.Getenv("LQ_LONG") == "1" {
		seeds = 500
	}
	connect := func(config loquet.Config) *loquet.Client {
		config.Endpoints = endpoint
		client, err := loquet.New(config)
		is(t, err, nil)
		return client
	}
	first := testseed.Get(t)
	for seed := first; seed < first+seeds; seed++ {
		want, got := play(t, seed, connect), play(t, seed, fake.NewClient)
		for i := range want {
			if i == len(got) || got[i] != want[i] {
				t.Fatalf("seed %d: loquetd gave\n%s\nbut the fake went on with %q", seed, strings.Join(want[:i+1], "\n"), got[i:min(i+1, len(got))])
			}
		}
		if len(got) != len(want) {
			t.Fatalf("seed %d: the fake also gave %q", seed, got[len(want):])
		}
	}
}
