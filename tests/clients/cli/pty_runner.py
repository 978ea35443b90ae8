"""Runs loquet with a pseudo-terminal as its standard input, output and error."""

import os
import pty
import re
import select
import signal
import termios

from tests.clients.cli.clicase import CliCase


class Console:
    def __init__(self, case: CliCase, *args: object, term: str = "xterm") -> None:
        self.case, self.data = case, b""
        self.master, self.slave = pty.openpty()
        case.addCleanup(os.close, self.master)
        case.addCleanup(os.close, self.slave)
        termios.tcsetwinsize(self.slave, (24, 80))
        self.before = termios.tcgetattr(self.slave)
        streams = dict.fromkeys(("stdin", "stdout", "stderr"), self.slave)
        self.run = case.start(*args, **streams, env={**case.environment, "TERM": term}, process_group=0)

    def text(self) -> str:
        """Returns everything that the process has printed so far."""
        while select.select([self.master], [], [], 0)[0]:
            self.data += os.read(self.master, 65536)
        return self.data.decode(errors="replace")

    def screen(self) -> list:
        """Returns the lines of the last complete screen that `loquet top` drew."""
        whole = [part for part in self.text().split("\x1b[1;1H") if re.search("\x1b\\[7m.*\x1b\\[m", part)]
        lines = re.split("\x1b\\[\\d+;1H", whole[-1]) if whole else []
        return [re.sub("\x1b\\[(K|[17]?m)", "", line) for line in lines]

    def until_printed(self, words: str) -> None:
        self.case.until(lambda: words in self.text(), "it says " + words)

    def until_shown(self, words: str) -> None:
        self.case.until(lambda: words in "\n".join(self.screen()), "it shows " + words)

    def type(self, keys: str) -> None:
        os.write(self.master, keys.encode())

    def resize(self, rows: int, columns: int) -> None:
        termios.tcsetwinsize(self.slave, (rows, columns))
        self.run.send_signal(signal.SIGWINCH)

    def is_restored(self) -> bool:
        return self.text().endswith("\x1b[?25h\x1b[?1049l") and termios.tcgetattr(self.slave) == self.before

    def end(self) -> int:
        self.case.until(lambda: self.text() and self.run.poll() is not None, "it has ended")
        return self.run.returncode
