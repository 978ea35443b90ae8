// Tests pools and token checks. The conformance suite covers the wire, and loquettest compares its fake with a server.

package loquet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

func TestGoldenPoolDigests(t *testing.T) {
	var file struct {
		Pools []struct {
			Name, Pool string
			Limit      int
			Items      []string
		}
	}
	text, err := os.ReadFile("../../tests/unit/golden/requests_pools.json")
	ok(t, err)
	ok(t, json.Unmarshal(text, &file))
	if len(file.Pools) == 0 {
		t.Fatal("no vectors")
	}
	for _, v := range file.Pools {
		option := PoolSize(v.Limit)
		if len(v.Items) > 0 {
			option = Pool(v.Items...)
		}
		o, err := newAcquireParams("k", []Option{option})
		if q := o.acquireFrame(1); err != nil || q.digest != u64(v.Pool) || int(q.limit) != v.Limit {
			t.Errorf("%s: got the digest %x, the limit %d and %v", v.Name, q.digest, q.limit, err)
		}
	}
}

func TestInvalidPoolsAndChecks(t *testing.T) {
	c, _ := setUp(t)
	for text, options := range map[string][]Option{
		"from 1 to 65535, not 0":                       {PoolSize(0)},
		"from 1 to 65535, not 65536":                   {PoolSize(65536)},
		"1 to 65535 items, not 0":                      {Pool()},
		"1 to 65535 items, not 65536":                  {Pool(make([]string, 65536)...)},
		"index 1 is empty":                             {Pool("a", "")},
		"index 0 is 256 bytes long":                    {Pool(strings.Repeat("é", 128))},
		`not valid UTF-8: "a\xff"`:                     {Pool("a\xff")},
		`index 1 contains a control character: "b\r"`:  {Pool("a", "b\r")},
		`contains a control character: "\u009f"`:       {Pool("\u009f")},
		"the item 'a' twice":                           {Pool("a", "b", "a")},
		"size, 2: remove the Limit or Shared option":   {Limit(1), Pool("a", "b")},
		"size, 100: remove the Limit or Shared option": {PoolSize(100), Shared()},
		"a count needs a pool":                         {Count(1)},
		"count must be from 1 to 64, not 0":            {Count(0), PoolSize(2)},
	} {
		failsWith(t, <-begin(background, c, "k", options...), text, ErrInvalid)
	}
	_, err := c.LockAll(background, []string{"a", "b"}, PoolSize(2))
	failsWith(t, err, "a pool cannot be combined with several keys", ErrInvalid)
	_, err = c.Election("k", PoolSize(1)).Campaign(background, "")
	failsWith(t, err, "cannot have a pool", ErrInvalid)
	_, err = c.Check(background, "k", 0)
	failsWith(t, err, "token must not be 0", ErrInvalid)
}

func hasSlot(t *testing.T, lock *Lock, want string) {
	t.Helper()
	slot, isPooled := lock.Slot()
	if got := fmt.Sprintf("%d %t %q", slot, isPooled, lock.Item()); got != want {
		t.Fatalf("got %s, want %s", got, want)
	}
}

func TestSlots(t *testing.T) {
	c, _ := setUp(t)
	items := []string{"gpu0", "gpu1", "gpu2"}
	gpus := Pool(items...)
	items[0] = "changed"
	first := acquire(t, c, "k", gpus)
	hasSlot(t, acquire(t, c, "k", Limit(3)), `0 false ""`)
	hasSlot(t, acquire(t, c, "k", gpus, Limit(3)), `1 true "gpu1"`)
	hasSlot(t, acquire(t, c, "ids", PoolSize(65535)), `0 true ""`)

	err := <-begin(background, c, "k", Pool(items...), WaitForever())
	failsWith(t, err, "other clients of 'k' use a different list", ErrPoolMismatch)
	if text, _ := json.Marshal(err); !strings.Contains(string(text), `"key":"k","kind":"pool_mismatch"`) {
		t.Fatal(string(text))
	}
	adopted, err := c.Adopt(background, "k", first.Token(), gpus)
	ok(t, err)
	hasSlot(t, adopted, `0 false ""`)
	ok(t, first.Release())
	if text, _ := json.Marshal(first); !strings.HasSuffix(string(text), `"held":false,"slot":0,"item":"gpu0","slots":[0],"items":["gpu0"]}`) {
		t.Fatal(string(text))
	}
}

// Released programs may compare these types, and write literals without field names.
var _ = Holder{"", "", 0, 0, 0, 0, 0, ""} == Holder{} && Error{} == Error{}

func TestSeveralSlots(t *testing.T) {
	c, _ := setUp(t)
	lock := acquire(t, c, "k", Count(2), Pool("a", "b", "c"))
	lock.Slots()[0], lock.Items()[0] = 2, "changed"
	hasSlot(t, lock, `0 true "a"`)
	if got := fmt.Sprint(SlotsFromContext(lock.Context())); got != "[0 1] [a b]" {
		t.Fatal(got)
	}
	details, err := c.Details(background, "k", 0)
	ok(t, err)
	details.Address, details.Name, details.Reservation = "ops", "reserved a: fan\x1b (ann)", "fan\x1b"
	text, _ := json.Marshal(c.heldError("k", &details))
	for _, want := range []string{`"items":["a","b"]`, `"reservation":"fan\u001b","slots":[0,1]`, `by ops, who reserved a: fan? (ann)`} {
		if !strings.Contains(string(text), want) {
			t.Errorf("%s lacks %s", text, want)
		}
	}
}

func TestSlotFromContext(t *testing.T) {
	c, _ := setUp(t)
	var seen []string
	see := func(ctx context.Context, _ uint64) error {
		slot, item, isPooled := SlotFromContext(ctx)
		seen = append(seen, fmt.Sprintf("%d %s %t", slot, item, isPooled))
		return nil
	}
	ok(t, c.Do(background, "plain", see))
	outer := acquire(t, c, "k", Pool("a", "b")).Context()
	ok(t, c.Do(outer, "k", see, Pool("a", "b")))
	ok(t, c.Do(outer, "plain", see))
	if got := strings.Join(seen, ", "); got != "0  false, 1 b true, 0 a true" {
		t.Fatal(got)
	}
}

func TestCheck(t *testing.T) {
	c, _ := setUp(t)
	plain, pooled := acquire(t, c, "k", Limit(2), Lease(100*time.Second)), acquire(t, c, "k", PoolSize(2))
	check := func(key string, lock *Lock) TokenCheck {
		result, err := c.Check(background, key, lock.Token())
		ok(t, err)
		return result
	}
	if got := check("k", plain); !got.Held || got.HasSlot || got.Left <= 0 || got.Left > 90*time.Second {
		t.Fatalf("%+v", got)
	}
	if got := check("k", pooled); !got.Held || !got.HasSlot || got.Slot != 0 {
		t.Fatalf("%+v", got)
	}
	ok(t, plain.Release())
	if check("k", plain) != (TokenCheck{}) || check("other", pooled) != (TokenCheck{}) {
		t.Fatal("a token holds a key that was released, or another key")
	}
	c.Close()
	var failure *Error
	if got, err := c.Check(background, "k", pooled.Token()); got.Held || !errors.As(err, &failure) || failure.Key != "k" {
		t.Fatal(got, err)
	}
}
