// The examples of the package documentation. They use an in-memory server; an application would call loquet.New.

package loquet_test

import (
	"context"
	"fmt"
	"log"
	"time"

	"loquet"
	"loquet/loquettest"
)

func ExampleClient_Scheduled() {
	server := loquettest.NewFakeServer(nil)
	defer server.Close()
	report := func(ctx context.Context, run loquet.Run) error {
		fmt.Println("sending the report, attempt", run.Attempt)
		return nil
	}

	// The scheduler of each replica makes this call at 02:00 UTC.
	for _, replica := range []*loquet.Client{server.Client(), server.Client()} {
		fmt.Println(replica.Scheduled(context.Background(), "nightly", 24*time.Hour, report, loquet.At("02:00 UTC")))
	}
	// Output:
	// sending the report, attempt 1
	// true <nil>
	// false <nil>
}

func ExampleElection_Run() {
	server := loquettest.NewFakeServer(nil)
	defer server.Close()
	election := server.Client().Election("scheduler", loquet.Lease(10*time.Second))

	err := election.Run(context.Background(), "web-3:8080", func(ctx context.Context, term *loquet.Leadership) error {
		fmt.Println("leading in term", term.Token())
		if term.Token() == 1 {
			server.ForceRelease("scheduler")
			<-ctx.Done() // Run campaigns again.
		}
		return nil
	})
	fmt.Println("resigned:", err)
	// Output:
	// leading in term 1
	// leading in term 2
	// resigned: <nil>
}

func ExampleElection_Observe() {
	server := loquettest.NewFakeServer(nil)
	defer server.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	term, err := server.Client().Election("scheduler").Campaign(ctx, "web-3:8080")
	if err != nil {
		log.Fatal(err)
	}

	observer := server.Client().Election("scheduler").Observe(ctx)
	for state := range observer.States() {
		if state.Leader != nil {
			fmt.Printf("the leader is at %q\n", state.Leader.Value)
			term.Resign()
		} else {
			fmt.Println("no leader")
			cancel()
		}
	}
	fmt.Println(observer.Err())
	// Output:
	// the leader is at "web-3:8080"
	// no leader
	// loquet: the observer was stopped: context canceled
}

func ExampleClient_LockAll() {
	server := loquettest.NewFakeServer(nil)
	defer server.Close()

	locks, err := server.Client().LockAll(context.Background(), []string{"bob", "alice"}, loquet.Wait(10*time.Second))
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(locks.Tokens())
	if err := locks.Release(); err != nil { // ErrLost if the work may have been unprotected
		log.Fatal(err)
	}
	// Output: map[alice:1 bob:2]
}
