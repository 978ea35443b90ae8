"""Steps that the tests of watches share."""

from tests.support import lqwire
from tests.support.lqwait import wait_until


class WatchSteps:
    """A mixin for LoquetCase."""

    def at_level_3(self, c):
        """Returns `c` once its server supports watches; a new cluster raises its level by itself."""
        wait_until("it takes watches", lambda: c.watch(self.key(), self.owner(), lqwire.WATCH_ONCE).op == "O", c.patience, 0.05)
        return c

    def start_watch(self, c, key, mode=lqwire.WATCH_CHANGES):
        """Returns the first event."""
        event = c.watch(key, self.owner(), mode)
        self.assertEqual(event.op, "O", event)
        return event

    def next_event(self, c, last):
        """Returns the event that follows `last` in its watch."""
        event = c.event(last.key, last.owner)
        self.assertEqual((event.op, event.instance), ("O", last.instance), event)
        self.assertGreater(event.revision, last.revision)
        return event

    def assertWatchEnds(self, c, last, reason):
        """The watch of the event `last` ends with this F, possibly after more events."""
        while (answer := c.event(last.key, last.owner)).op == "O":
            pass
        self.assertEqual(answer, lqwire.not_done("O", reason, last.owner, last.key))
