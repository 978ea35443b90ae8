"""The table with which a measurement ends: each figure beside its goal."""


class Goals:
    def __init__(self) -> None:
        self.rows: list[tuple[bool, str, str, str]] = []
        self.violations: list[str] = []  # the requirements that do not hold

    def at_most(self, what: str, value: float, limit: float, form: str) -> None:
        self.rows.append((value <= limit, what, form % value, "≤ " + form % limit))

    def below(self, what: str, value: float, limit: float, form: str) -> None:
        self.rows.append((value < limit, what, form % value, "< " + form % limit))

    def at_least(self, what: str, value: float, limit: float, form: str) -> None:
        self.rows.append((value >= limit, what, form % value, "≥ " + form % limit))

    def require(self, what: str, holds: bool, value: str, limit: str) -> None:
        """Unlike a goal, a requirement must hold on any machine."""
        self.rows.append((holds, what, value, limit))
        if not holds:
            self.violations.append(what)

    def require_none(self, what: str, count: int) -> None:
        self.require(what, count == 0, str(count), "0")

    def show(self) -> bool:
        """Prints the table; whether all goals are met."""
        print("\n%-8s%-64s%12s%12s" % ("", "goal", "measured", "limit"))
        for good, what, value, limit in self.rows:
            print("%-8s%-64s%12s%12s" % ("met" if good else "FAILED" if what in self.violations else "missed", what, value, limit))
        return all(good for good, *_ in self.rows)
