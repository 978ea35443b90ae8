"""Several holders of a key: an acquire fits if the holders and it are no more than the smallest limit among them all.
Each counts as often as it has slots."""

import bisect
import collections
import heapq

NO_LIMIT = 65535


class Room:
    """The holders of a key, with a time for the end of each, as time goes on."""

    def __init__(self):
        self._ends = []  # heap of (end, number, who)
        self._limits = collections.Counter()  # of those; few different ones
        self._count = self._taken = 0

    def take(self, begin, limit, count=1):
        """Lets out who ends by `begin`, and then no more than it takes until one with this limit fits. Returns when that is,
        and who had to end for it (None: nobody)."""
        return self._make_room(begin, limit, count)[-1]

    def take_early(self, begin, limit, granted):
        """Like take(), where the ends are upper bounds and the grant is known to have happened by `granted`. An earlier grant
        shows that some holders ended early, but not which. Among equal limits the worst case is that the last ones remain;
        among different limits there is no single worst case, so all of them remain until their own ends."""
        is_ambiguous = limit > 1 and len(self._limits) > 1
        steps = self._make_room(begin, limit)
        for end, who in steps[1:]:
            if is_ambiguous and end > granted:
                self.add(end, who)
        return steps[-1]

    def _make_room(self, begin, limit, count=1):
        """[(begin, None)], followed by (end, who) of each holder that had to end after `begin`."""
        while self._ends and self._ends[0][0] <= begin:
            self._pop()
        steps = [(begin, None)]
        while not self._fits(limit, count):
            steps.append(self._pop())
        return steps

    def _pop(self):
        end, _, who = heapq.heappop(self._ends)
        self._taken -= who.count
        self._limits[who.limit] -= 1
        if self._limits[who.limit] == 0:
            del self._limits[who.limit]
        return end, who

    def _fits(self, limit, count):
        return self._taken + count <= min(limit, *self._limits) if self._limits else True

    def add(self, end, who):
        self._count += 1
        self._taken += who.count
        heapq.heappush(self._ends, (end, self._count, who))
        self._limits[who.limit] += 1


class Presence:
    """How many are there in a window of time: [(from, to, class)], where the class is usually a limit."""

    def __init__(self, spans):
        by_limit = {}
        for begin, end, limit in spans:
            begins, ends = by_limit.setdefault(limit, ([], []))
            begins.append(begin)
            ends.append(end)
        self._classes = sorted((limit, sorted(begins), sorted(ends)) for limit, (begins, ends) in by_limit.items())

    def classes(self, begin, end):
        """Counts by class those that are there at any moment from begin to end."""
        return +collections.Counter(
            {each: bisect.bisect_right(begins, end) - bisect.bisect_left(ends, begin) for each, begins, ends in self._classes})  # fmt: skip

    def classes_throughout(self, begin, end):
        """Counts by class those that are there all the time; may count too few."""
        return self.classes(end, begin)

    def within(self, begin, end):
        """(number, smallest limit) of those that are there at any moment from begin to end."""
        present = self.classes(begin, end)
        return sum(present.values()), min(present, default=NO_LIMIT)

    def throughout(self, begin, end):
        """The number of those that are there all the time; may be too small."""
        return sum(self.classes_throughout(begin, end).values())
