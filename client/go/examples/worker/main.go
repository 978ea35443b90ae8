//go:build unix

// Worker runs the job files named in its arguments and removes them.
// A job runs again if its worker is killed or paused before removing it, so it must be safe to repeat.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"loquet"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	client, err := loquet.New(loquet.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	for _, job := range os.Args[1:] {
		err := client.Do(ctx, "jobs/"+job, func(ctx context.Context, token uint64) error {
			if _, err := os.Stat(job); errors.Is(err, os.ErrNotExist) {
				return nil // another worker has finished it
			}
			// Kill the whole group, or the shell's children would continue without the lock.
			shell := exec.CommandContext(ctx, "sh", job, fmt.Sprint(token))
			shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
			shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
			if err := shell.Run(); err != nil {
				return err
			}
			return os.Remove(job)
		})
		if errors.Is(err, loquet.ErrHeld) {
			fmt.Println("skipped:", err)
		} else if err != nil {
			log.Printf("%s: %v", job, err)
		}
	}
}
