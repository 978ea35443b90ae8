// Tests the choice of the clock for leases.

package loquet

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

func uptime(t *testing.T) time.Duration {
	text, err := os.ReadFile("/proc/uptime")
	ok(t, err)
	seconds, _, _ := strings.Cut(string(text), " ")
	d, err := time.ParseDuration(seconds + "s")
	ok(t, err)
	return d
}

// The test runs itself in a time namespace, in which the machine seems to have been suspended for a day. Of all clocks,
// only CLOCK_BOOTTIME then agrees with the uptime.
func TestLeasesUseTheClockThatCountsASuspend(t *testing.T) {
	if os.Getenv("LQ_SUSPENDED") == "" {
		t.Parallel()
		if exec.Command("unshare", "-rT", "true").Run() != nil {
			t.Skip("no time namespaces here")
		}
		command := exec.Command("unshare", "-rT", "--fork", "--boottime=86400", os.Args[0], "-test.run=^"+t.Name()+"$")
		command.Env = append(os.Environ(), "LQ_SUSPENDED=1")
		succeeds(t, command)
		return
	}
	const resolution = 10 * time.Millisecond
	c := open(t, Config{Endpoints: "127.0.0.1:1"})
	for _, clock := range []func() time.Duration{c.router.leaseClock, c.scheduler.clock, c.renewals.clock} {
		if before, got, after := uptime(t), clock(), uptime(t); got < before || got > after+resolution {
			t.Fatalf("the clock reads %v at an uptime of %v", got, before)
		}
	}
}

// Build constraints do not apply to files that are named on the command line.
func TestTheClockOfOtherSystems(t *testing.T) {
	t.Parallel()
	succeeds(t, exec.Command("go", "test", "-count=1", "-vet=off", "clock_other.go", "clock_other_test.go"))
}

func succeeds(t *testing.T, command *exec.Cmd) {
	t.Helper()
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
}
