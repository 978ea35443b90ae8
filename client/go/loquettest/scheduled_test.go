//go:build go1.25

// Tests what is particular to Scheduled in Go and in the fake server. The conformance suite tests its rules.

package loquettest_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"runtime"
	"strings"
	"testing"
	"time"

	"loquet"
	"loquet/loquettest"
)

const daily = 24 * time.Hour

var anyTime = loquet.At("any")

func succeed(context.Context, loquet.Run) error { return nil }

// schedule makes a daily call, by default that of an interval timer, and checks its results.
func schedule(t *testing.T, c *loquet.Client, wantRan bool, want error, options ...loquet.Option) (run loquet.Run) {
	t.Helper()
	options = append([]loquet.Option{anyTime}, options...)
	ran, err := c.Scheduled(background, "k", daily, func(_ context.Context, r loquet.Run) error { run = r; return nil }, options...)
	if is(t, err, want); ran != wantRan {
		t.Fatalf("ran is %v", ran)
	}
	return run
}

// captureDefaultLog returns what slog.Default writes. The test must not be parallel.
func captureDefaultLog(t *testing.T) *strings.Builder {
	output, before := &strings.Builder{}, log.Writer()
	log.SetOutput(output)
	t.Cleanup(func() { log.SetOutput(before) })
	return output
}

func TestEveryEndOfAJobIsRecorded(t *testing.T) {
	own := errors.New("own")
	for _, c := range []struct {
		name, result string
		status       int
		job          func(cancel func()) error
	}{
		{"error", "true own <nil>", 1, func(func()) error { return own }},
		{"panic", "false <nil> own", 1, func(func()) error { panic(own) }},
		{"Goexit", "false <nil> <nil>", 1, func(func()) error { runtime.Goexit(); return nil }},
		{"canceled nil", "true context canceled <nil>", 143, func(cancel func()) error { cancel(); return nil }},
		{"canceled error", "true context canceled\nown <nil>", 143, func(cancel func()) error { cancel(); return own }},
		{"canceled panic", "false <nil> own", 143, func(cancel func()) error { cancel(); panic(own) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			s, result := loquettest.NewFakeServer(t), make(chan string)
			ctx, cancel := context.WithCancel(background)
			defer cancel()
			go func() {
				var ran bool
				var err error
				defer func() { result <- fmt.Sprint(ran, err, recover()) }()
				ran, err = s.Client().Scheduled(ctx, "k", daily, func(context.Context, loquet.Run) error { return c.job(cancel) }, anyTime)
			}()
			if got := <-result; got != c.result || len(s.Keys()) > 0 {
				t.Fatalf("got %q, and %v are held", got, s.Keys())
			}
			_, err := s.Client().Scheduled(background, "k", daily, succeed, anyTime)
			if is(t, err, loquet.ErrUnfinished); !strings.Contains(err.Error(), fmt.Sprintf("status %d.", c.status)) {
				t.Fatal(err)
			}
		})
	}
}

func TestRunsFollowTheFakeClock(t *testing.T) {
	output := captureDefaultLog(t)
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
		client := s.Client()
		for night := 0; night < 3; night++ {
			time.Sleep(daily)
			if run := schedule(t, client, true, nil); !run.Launched.Equal(time.Now()) || run.Attempt != 1 || run.Token == 0 {
				t.Fatal(run)
			}
			schedule(t, s.Client(), false, nil)
		}
		if !s.Forget("k") || s.Forget("k") {
			t.Fatal("Forget must find the record once")
		}
		if schedule(t, client, true, nil); output.Len() > 0 {
			t.Fatal(output)
		}
		if schedule(t, client, false, nil, loquet.At("00:00 UTC")); !strings.Contains(output.String(), "WARN loquet: a scheduled call was skipped key=k") {
			t.Fatal(output)
		}
		time.Sleep(daily)
		s.Hold("k")
		schedule(t, client, false, loquet.ErrHeld)
		after(4*daily + time.Hour)
	})
}

func TestACatchUpLeavesTheNextNightItsRun(t *testing.T) {
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, _ func(time.Duration)) {
		due := time.Now().Add(2 * time.Hour) // A bubble begins at midnight.
		for night, pause := range []time.Duration{9 * time.Hour, 17 * time.Hour} {
			time.Sleep(pause)
			if run := schedule(t, s.Client(), true, nil, loquet.At("02:00 UTC")); !run.Launched.Equal(due.Add(time.Duration(night) * daily)) {
				t.Fatal(run)
			}
		}
	})
}

func TestAnIntervalTimerSkipsInSilenceHoweverLateItCalls(t *testing.T) {
	output := captureDefaultLog(t)
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, _ func(time.Duration)) {
		client := s.Client()
		schedule(t, client, true, nil)
		time.Sleep(17 * time.Hour)
		schedule(t, client, false, nil)
		time.Sleep(2 * time.Hour)
		if schedule(t, client, true, nil); output.Len() > 0 {
			t.Fatal(output)
		}
	})
}

func TestOnlyAStartLaterThanHalfAPeriodAndOverdueAfterIsWarnedOf(t *testing.T) {
	const hour = time.Hour
	output := captureDefaultLog(t)
	for i, c := range []struct {
		oncePer, late time.Duration
		option        loquet.Option
		warns         bool
	}{
		{daily, 12 * hour, loquet.OverdueAfter(hour), false},
		{daily, 12*hour + time.Second, loquet.OverdueAfter(hour), true},
		{daily, 20 * hour, loquet.OverdueAfter(20 * hour), false},
		{daily, 20 * hour, loquet.NeverOverdue(), false},
		{12 * hour, 11 * hour, loquet.OverdueAfter(hour), false},
	} {
		output.Reset()
		inBubble(t, func(t *testing.T, s *loquettest.FakeServer, _ func(time.Duration)) {
			time.Sleep(c.late)
			ran, err := s.Client().Scheduled(background, "k", c.oncePer, succeed, loquet.At("00:00 UTC"), c.option)
			if is(t, err, nil); !ran || strings.Contains(output.String(), `starts late key=k reason="it was due at 2000-01-01T00:00`) != c.warns {
				t.Fatal(i, ran, output)
			}
		})
	}
}

func TestARunInAnotherZoneIsNotRepeated(t *testing.T) {
	const hour = time.Hour
	for i, c := range []struct {
		oncePer, pause time.Duration
		first, second  string // each is due at the time of its call
		option         loquet.Option
		want           error
	}{
		{daily, hour, "01:00 Etc/GMT-1", "01:00 UTC", loquet.TakeOver(), loquet.ErrInvalid},
		{daily, hour, "01:00 Etc/GMT-1", "01:00 UTC", loquet.NeverOverdue(), nil},
		{daily, 23 * hour, "00:00 UTC", "00:00 Etc/GMT-1", loquet.TakeOver(), nil},
		{hour, hour / 2, "00:30 Asia/Kolkata", "00:30 UTC", loquet.TakeOver(), loquet.ErrInvalid},
		{hour, hour / 2, "00:30 Asia/Kolkata", "00:30 Etc/GMT-4", loquet.TakeOver(), nil},
	} {
		inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
			_, err := s.Client().Scheduled(background, "k", c.oncePer, succeed, loquet.At(c.first))
			is(t, err, nil)
			time.Sleep(c.pause)
			ran, err := s.Client().Scheduled(background, "k", c.oncePer, succeed, loquet.At(c.second), c.option)
			if is(t, err, c.want); ran != (err == nil) || !ran && !strings.Contains(err.Error(), "tzdata") {
				t.Fatal(i, ran, err)
			}
			after(c.pause)
		})
	}
}

func TestALostRunIsTakenOver(t *testing.T) {
	captureDefaultLog(t)
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, _ func(time.Duration)) {
		launched := time.Now()
		_, err := s.Client().Scheduled(background, "k", daily, func(ctx context.Context, _ loquet.Run) error {
			schedule(t, s.Client(), false, nil)
			<-ctx.Done()
			return nil
		}, anyTime, loquet.MaxHold(time.Minute))
		is(t, err, loquet.ErrLost)
		schedule(t, s.Client(), false, loquet.ErrUnfinished)
		if run := schedule(t, s.Client(), true, nil, loquet.TakeOver()); !run.Launched.Equal(launched) || run.Attempt != 2 {
			t.Fatal(run)
		}
	})
}

func TestADeadlineLeavesAFinishTwoSeconds(t *testing.T) {
	output := captureDefaultLog(t)
	inBubble(t, func(t *testing.T, s *loquettest.FakeServer, after func(time.Duration)) {
		ctx, cancel := context.WithTimeout(background, time.Minute)
		defer cancel()
		_, err := s.Client().Scheduled(ctx, "k", daily, func(context.Context, loquet.Run) error {
			s.SetAvailable(false)
			return nil
		}, anyTime)
		if is(t, err, nil); !strings.Contains(output.String(), "not recorded") {
			t.Fatal(output)
		}
		after(time.Minute + 2*time.Second + 5*time.Second) // The release takes the last five.
	})
}

func TestScheduledRefusesOtherOptions(t *testing.T) {
	client := loquettest.NewFakeServer(t).Client()
	for _, option := range []loquet.Option{
		loquet.Limit(1), loquet.Shared(), loquet.PoolSize(1), loquet.Count(1), loquet.KeepAtLeast(time.Minute), loquet.Value("v"),
		loquet.NoRenewal(), loquet.WaitForever(), loquet.Wait(-1), loquet.Lease(0), loquet.OverdueAfter(0),
		loquet.OverdueAfter(367 * daily),
	} {
		schedule(t, client, false, loquet.ErrInvalid, option)
	}
	_, err := client.Scheduled(background, "k", daily, nil, anyTime)
	is(t, err, loquet.ErrInvalid)
	_, err = client.Scheduled(background, "k", 1500*time.Millisecond, succeed, anyTime)
	is(t, err, loquet.ErrInvalid)
	_, err = client.Scheduled(background, "k", daily, succeed)
	if is(t, err, loquet.ErrInvalid); !strings.Contains(err.Error(), `At("any")`) {
		t.Fatal(err)
	}
	for _, option := range []loquet.Option{loquet.TakeOver(), anyTime, loquet.OverdueAfter(daily), loquet.NeverOverdue()} {
		_, err = client.Acquire(background, "k", option)
		is(t, err, loquet.ErrInvalid)
	}
}
