// Testing shows that work stops when its lock is lost.
package example

import (
	"context"
	"errors"
	"testing"

	"loquet"
	"loquet/loquettest"
)

func TestWorkStops(t *testing.T) {
	server := loquettest.NewFakeServer(t)
	err := server.Client().Do(context.Background(), "nightly", func(ctx context.Context, token uint64) error {
		server.Expire("nightly")
		return ctx.Err()
	})
	if !errors.Is(err, loquet.ErrLost) || !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
}
