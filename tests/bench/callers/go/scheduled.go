//go:build !baseline

package main

import (
	"context"
	"log"
	"time"

	"loquet"
)

func scheduled(client *loquet.Client, key string) {
	job := func(context.Context, loquet.Run) error { return nil }
	if !must(client.Scheduled(ctx, key, time.Second, job, loquet.Wait(30*time.Second))) {
		log.Fatal("the job was skipped")
	}
}
