// Package testseed supplies the seed of this module's randomized tests.
package testseed

import (
	"os"
	"strconv"
	"testing"
)

// Get logs and returns $LQ_SEED, or 1 if that is not set.
func Get(t testing.TB) int64 {
	t.Helper()
	text := os.Getenv("LQ_SEED")
	if text == "" {
		text = "1"
	}
	seed, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		t.Fatalf("invalid LQ_SEED: %v", err)
	}
	t.Logf("LQ_SEED=%d", seed)
	return seed
}
