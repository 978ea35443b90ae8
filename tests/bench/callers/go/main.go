// Times calls through Loquet's library or redsync. See ../../call_timer.py for the protocol.
//
// usage: callers loquet|redis ADDRESS
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
	"loquet"
)

type calls map[string]func(keys []string)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func loquetCalls(address string) calls {
	client := must(loquet.New(loquet.Config{Endpoints: address}))
	wait := func(keys []string) { check(must(client.Acquire(ctx, keys[0], loquet.Wait(30*time.Second))).Release()) }
	options := []loquet.Option{loquet.Wait(30 * time.Second)}
	if at := os.Getenv("CALLERS_AT"); at != "" {
		options = append(options, loquet.At(at))
	}
	runsJob := func(key string, oncePer time.Duration) bool {
		return must(client.Scheduled(ctx, key, oncePer, func(context.Context, loquet.Run) error { return nil }, options...))
	}
	return calls{
		"lock":      func(keys []string) { check(must(client.Acquire(ctx, keys[0])).Release()) },
		"wait":      wait,
		"contended": wait,
		"set":       func(keys []string) { check(must(client.LockAll(ctx, keys)).Release()) },
		"scheduled": func(keys []string) {
			if !runsJob(keys[0], time.Second) {
				log.Fatal("the job was skipped")
			}
		},
		"skip": func(keys []string) {
			if runsJob(keys[0], 24*time.Hour) && runsJob(keys[0], 24*time.Hour) {
				log.Fatal("the job ran twice")
			}
		},
	}
}

func redisCalls(address string) calls {
	// The default pool has ten connections per core, for which 64 callers would queue.
	locks := redsync.New(goredis.NewPool(redis.NewClient(&redis.Options{Addr: address, PoolSize: 64})))
	lock := func(keys []string) {
		for _, key := range keys {
			mutex := locks.NewMutex(key, redsync.WithExpiry(30*time.Second))
			check(mutex.Lock())
			defer func() { must(mutex.Unlock()) }()
		}
	}
	return calls{"lock": lock, "set": lock}
}

type record struct {
	id   int
	tags []string
}

var kept []*record

func age(objects int) {
	runtime.GC()
	for n := range objects {
		if each := (&record{n, []string{strconv.Itoa(n)}}); n%10 == 0 {
			kept = append(kept, each)
		}
	}
	runtime.GC()
}

type run struct {
	name, prefix                  string
	keys, callers, spinners, most int
	seconds                       float64
}

func (r run) repeat(call func([]string), caller int, began time.Time) (count int64) {
	keys, owner := make([]string, r.keys), caller
	if r.name == "contended" {
		owner = 0
	}
	for i := range keys {
		keys[i] = fmt.Sprintf("%s%d/%d", r.prefix, owner, i)
	}
	for n := caller; n < r.most && (count == 0 || time.Since(began).Seconds() < r.seconds); n += r.callers {
		if r.name == "scheduled" {
			keys[0] = r.prefix + strconv.Itoa(n)
		}
		call(keys)
		count++
	}
	return count
}

func main() {
	side := map[string]func(string) calls{"loquet": loquetCalls, "redis": redisCalls}[os.Args[1]](os.Args[2])
	for {
		var r run
		if _, err := fmt.Scanln(&r.name, &r.keys, &r.callers, &r.spinners, &r.seconds, &r.most, &r.prefix); err != nil {
			return
		}
		if r.name == "age" {
			age(r.most)
			fmt.Println(0, 0)
			continue
		}
		var group sync.WaitGroup
		var count atomic.Int64
		var isOver atomic.Bool
		for range r.spinners {
			go func() {
				for !isOver.Load() {
				}
			}()
		}
		began := time.Now()
		for caller := range r.callers {
			group.Add(1)
			go func() {
				defer group.Done()
				count.Add(r.repeat(side[r.name], caller, began))
			}()
		}
		group.Wait()
		isOver.Store(true)
		fmt.Println(count.Load(), time.Since(began).Seconds())
	}
}
