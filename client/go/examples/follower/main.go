// Follower prints the leader's address whenever it changes.
package main

import (
	"context"
	"fmt"
	"log"

	"loquet"
)

func main() {
	client, err := loquet.New(loquet.Config{})
	if err != nil {
		log.Fatal(err)
	}
	observer := client.Election("leader").Observe(context.Background())
	for state := range observer.States() {
		if state.Leader == nil {
			fmt.Println("no leader")
		} else {
			fmt.Printf("the leader is at %q\n", state.Leader.Value)
		}
	}
	log.Fatal(observer.Err())
}
