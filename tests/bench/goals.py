"""The table with which a measurement ends: each figure beside its goal."""


class Goals:
    def __init__(self) -> None:
        self.rows: list[tuple[bool, str, str, str]] = []

    def at_most(self, what: str, value: float, limit: float, form: str) -> None:
        self.rows.append((value <= limit, what, form % value, "≤ " + form % limit))

    def below(self, what: str, value: float, limit: float, form: str) -> None:
        self.rows.append((value < limit, what, form % value, "< " + form % limit))

    def at_least(self, what: str, value: float, limit: float, form: str) -> None:
        self.rows.append((value >= limit, what, form % value, "≥ " + form % limit))

    def show(self) -> bool:
        """Prints the table; whether all goals are met."""
        print("\n%-8s%-64s%12s%12s" % ("", "goal", "measured", "limit"))
        for good, what, value, limit in self.rows:
            print("%-8s%-64s%12s%12s" % ("met" if good else "MISSED", what, value, limit))
        return all(good for good, *_ in self.rows)
