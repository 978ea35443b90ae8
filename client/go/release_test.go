// Tests releases that continue in the background.

package loquet

import (
	"fmt"
	"testing"
	"time"
)

func TestAReleaseOutlastsAnOutage(t *testing.T) {
	direct, c, first, second := setUpRoutes(t)
	lock := acquire(t, c, "k", Lease(time.Hour))
	first.setDown(true)
	failsWith(t, lock.Release(), "the release continues in the background", errInBackground)
	second.setDown(false)
	waitForCounts(t, direct, "k", 0, 0)
	ok(t, lock.Release()) // It must not mistake the earlier release for a loss.
}

func TestBackgroundReleasesAreBounded(t *testing.T) {
	direct, c, first, second := setUpRoutes(t)
	locks := acquireMany(t, c, maxReleases+10, Lease(4*time.Minute), NoRenewal())
	first.setDown(true)
	c.router.mu.Lock()
	for _, l := range locks {
		c.router.releaseInBackground(l.key, l.token, time.Minute, l.origin)
	}
	c.router.unlock()
	inspect(t, c, "the excess releases wait", func(rt *router) bool {
		q := rt.releases[locks[0].origin]
		return q.running == maxReleases && len(q.waiting) == 10
	})
	second.setDown(false)
	inspect(t, c, "all releases are done", func(rt *router) bool { return len(rt.releases) == 0 })
	for i := range locks {
		waitForCounts(t, direct, fmt.Sprint("shard/", i), 0, 0)
	}
}

func TestABackgroundReleaseFindsItsClusterInstance(t *testing.T) {
	direct, c, _, second := setUpRoutes(t)
	lock := acquire(t, c, "k", Lease(4*time.Minute), NoRenewal())
	c.router.mu.Lock()
	c.router.eachConn(func(c *connection) { c.instance = 7 }) // The first route now seems to lead to another instance.
	c.router.releaseInBackground("k", lock.token, time.Minute, lock.origin)
	c.router.unlock()
	inspect(t, c, "the release has tried the other route", func(rt *router) bool { return rt.servers[0].why != nil || rt.servers[1].why != nil })
	waitForCounts(t, direct, "k", 1, 0)
	second.setDown(false)
	waitForCounts(t, direct, "k", 0, 0)
}
