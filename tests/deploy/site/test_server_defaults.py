"""Starts a server as a new user does, on the default ports, with an empty home directory and an empty /var/lib."""

import os

from tests.deploy.site.lqshell import Case, Shell, isolated, run

HELD = 75
SERVICE = "loquetd --config ~/deploy/debian/loquetd.conf"


class Defaults(Case):
    def begin(self):
        run("mount", "-t", "tmpfs", "tmpfs", "/var/lib")
        os.mkdir("elsewhere")
        self.shell = Shell()

    def check_restart(self, first, second):
        job = "loquet run --once-per 1d --at any --wait 60 nightly -- sh -c 'echo ran >>~/runs'"
        self.shell.type(f"{first} &")
        self.shell.type(f"loquet acquire --wait 60 --lease 10m payroll && {job}")
        self.shell.type("kill -KILL $!; wait $!", 137)
        self.shell.type(f"cd elsewhere; {second} &")
        self.shell.type(job)
        self.shell.type("loquet acquire --lease 10m payroll", HELD)
        self.assertEqual(self.shell.type("cat ~/runs"), "ran\n")

    @isolated
    def test_a_plain_server_keeps_its_locks_and_runs(self):
        self.begin()
        self.check_restart("loquetd", "loquetd")
        self.assertRegex(self.shell.type("loquetd", 1), "in use by process.*--in-memory")
        self.assertEqual(self.shell.type("stat -c %a ~/.local/state/loquet; ls /var/lib"), "700\n")

    @isolated
    def test_the_service_keeps_them_whatever_its_environment(self):
        self.begin()
        self.check_restart(SERVICE, "XDG_STATE_HOME=$PWD HOME=$PWD STATE_DIRECTORY=$PWD " + SERVICE)
        self.assertEqual(self.shell.type("ls /var/lib"), "loquet-default\n")

    @isolated
    def test_a_start_in_another_way_is_refused(self):
        self.begin()
        for first, second, directory in ((SERVICE, "loquetd", "/var/lib/loquet-default"), ("loquetd", SERVICE, ".local/state/loquet"),
                                         ("loquetd", "XDG_STATE_HOME=$PWD/elsewhere loquetd", ".local/state/loquet"),
                                         ("loquetd --data-dir /var/lib/loquet", "loquetd", "/var/lib/loquet")):
            self.shell.type(f"{first} & loquet run --wait 60 k -- true && kill $! && wait $!")
            self.assertRegex(self.shell.type(second, 1), f"keeps its locks in \\S*{directory},.*--in-memory")
            self.shell.type(f"rm -r {directory}")

    @isolated
    def test_a_read_only_machine_must_choose(self):
        self.begin()
        run("mount", "-t", "tmpfs", "-o", "ro", "tmpfs", "/var/lib")
        self.assertRegex(self.shell.type("HOME=/var/lib loquetd", 1), "Read-only.*--data-dir.*--in-memory")
        self.assertIn("daemon-reload", self.shell.type(SERVICE, 1))
        self.shell.type("HOME=/var/lib loquetd --in-memory & loquet run --wait 60 k -- true")
