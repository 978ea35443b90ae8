// Train waits for a free GPU.
package main

import (
	"context"
	"fmt"
	"log"

	"loquet"
)

func main() {
	ctx := context.Background()
	client, err := loquet.New(loquet.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	lock, err := client.Acquire(ctx, "gpus", loquet.Pool("gpu0", "gpu1", "gpu2"), loquet.WaitForever())
	if err != nil {
		log.Fatal(err)
	}
	defer lock.Release()
	fmt.Println("training on", lock.Item())

	check, err := client.Check(ctx, "gpus", lock.Token()) // any process with the token may ask
	if err != nil {
		log.Print(err)
		return
	}
	fmt.Println("still held:", check.Held)
}
