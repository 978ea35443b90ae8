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

	err = client.Do(ctx, "gpus", func(ctx context.Context, token uint64) error {
		_, gpu, _ := loquet.SlotFromContext(ctx)
		fmt.Println("training on", gpu)

		check, err := client.Check(ctx, "gpus", token) // any process with the token may ask
		if err != nil {
			return err
		}
		fmt.Println("still held:", check.Held)
		return nil
	}, loquet.Pool("gpu0", "gpu1", "gpu2"), loquet.WaitForever())
	if err != nil {
		log.Fatal(err)
	}
}
