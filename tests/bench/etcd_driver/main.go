// This is a driver (see tests/clients/conformance) for the mutex of etcd's own Go client. It has only the commands that
// the benchmarks need: open, close, acquire, check and release.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

const (
	sessionSeconds = 30
	// gRPC allows no shorter interval between pings. Without them, a connection to a frozen node would stay in use.
	// Idle connections send none, because etcd would close them for it.
	keepAliveTime    = 10 * time.Second
	keepAliveTimeout = time.Second
	// A release is resent after the same time as in Loquet's libraries. etcd itself would wait for 7 s.
	releaseAttempt = 5 * time.Second / 3
	releaseTimeout = 30 * time.Second
)

var (
	sessions, locks sync.Map // keyed by the names that the benchmark assigns
	out             = log.New(os.Stdout, "", 0)
)

type lock struct {
	mutex   *concurrency.Mutex
	session *concurrency.Session
}

type fields map[string]string

func (f fields) session() *concurrency.Session {
	session, _ := sessions.Load(f["client"])
	return session.(*concurrency.Session)
}

func open(f fields) error {
	client, err := etcd.New(etcd.Config{
		Endpoints: strings.Split(f["endpoints"], ","), Logger: zap.NewNop(),
		DialKeepAliveTime: keepAliveTime, DialKeepAliveTimeout: keepAliveTimeout,
	})
	if err != nil {
		return err
	}
	session, err := concurrency.NewSession(client, concurrency.WithTTL(sessionSeconds))
	sessions.Store(f["client"], session)
	return err
}

// acquire returns the revision at which the lock's key was created, which is etcd's fencing token. After a failure, the
// next acquire of the session takes over any key that this one left.
func acquire(f fields) (token int64, err error) {
	wait, err := strconv.Atoi(f["wait"])
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(wait)*time.Millisecond)
	defer cancel()
	mutex := concurrency.NewMutex(f.session(), f["key"])
	if err := mutex.Lock(ctx); err != nil {
		return 0, err
	}
	locks.Store(f["lock"], lock{mutex, f.session()})
	isOwner := mutex.IsOwner()
	return isOwner.GetCompare().GetCreateRevision(), nil
}

// check reports a loss as an application would learn of it: by the end of the lock's session.
func check(f fields) string {
	held, _ := locks.Load(f["lock"])
	select {
	case <-held.(lock).session.Done():
		return "lost text=" + url.PathEscape("the session has ended")
	default:
		return "ok"
	}
}

func release(f fields) (err error) {
	held, _ := locks.LoadAndDelete(f["lock"])
	for end := time.Now().Add(releaseTimeout); time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		ctx, cancel := context.WithTimeout(context.Background(), releaseAttempt)
		err = held.(lock).mutex.Unlock(ctx)
		if cancel(); err == nil {
			break
		}
	}
	return err
}

func run(command string, f fields) (string, error) {
	switch command {
	case "open":
		return "ok", open(f)
	case "close":
		_ = f.session().Client().Close() // It reports the cancellation of its own context.
		return "ok", nil
	case "acquire":
		token, err := acquire(f)
		return fmt.Sprint("ok token=", token), err
	case "check":
		return check(f), nil
	case "release":
		return "ok", release(f)
	}
	return "unsupported", nil
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words, f := strings.Split(lines.Text(), " "), fields{}
		for _, field := range words[2:] {
			name, value, _ := strings.Cut(field, "=")
			var err error
			if f[name], err = url.PathUnescape(value); err != nil {
				log.Fatal(err)
			}
		}
		go func() {
			result, err := run(words[1], f)
			if err != nil {
				result = "unknown text=" + url.PathEscape(err.Error())
			}
			out.Println(words[0], result)
		}()
	}
}
