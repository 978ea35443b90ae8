// Election campaigns with the address in its argument until it is stopped.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"loquet"
)

func lead(ctx context.Context, term *loquet.Leadership) error {
	fmt.Println("leading in term", term.Token())
	<-ctx.Done() // do the leader's work until ctx is done
	fmt.Println("stepping down:", context.Cause(ctx))
	return nil
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := loquet.New(loquet.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	err = client.Election("leader", loquet.Lease(10*time.Second)).Run(ctx, os.Args[1], lead)
	if err != nil && ctx.Err() == nil {
		log.Fatal(err)
	}
}
