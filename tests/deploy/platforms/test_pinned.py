"""Tests how server/pinned.cmake fetches and verifies an archive. run.sh builds the real libraries that way."""

import functools
import hashlib
import http.server
import os
import pathlib
import shutil
import subprocess
import tempfile
import threading
import unittest

from tests.support.lqprograms import ROOT

PROJECT = f"""cmake_minimum_required(VERSION 3.22)
project(pinned NONE)
include("{ROOT}/server/pinned.cmake")
loquet_unpack_pinned(source raft raft.c)
"""


class Pinned(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(suffix=" with blanks")))
        (self.folder / "CMakeLists.txt").write_text(PROJECT)
        (self.folder / "raft-1").mkdir()
        (self.folder / "raft-1/raft.c").touch()
        self.archive = pathlib.Path(shutil.make_archive(str(self.folder / "raft"), "gztar", self.folder, "raft-1"))
        self.sha256 = hashlib.sha256(self.archive.read_bytes()).hexdigest()
        handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=self.folder)
        server = self.enterContext(http.server.HTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        self.addCleanup(server.shutdown)
        self.url = f"http://127.0.0.1:{server.server_port}"

    def configure(self, archive, sha256="", *options):
        """Returns the error message, or "" if the archive was unpacked."""
        variables = {"PATH": os.environ["PATH"], "LOQUET_RAFT_ARCHIVE": str(archive), "LOQUET_RAFT_SHA256": sha256}
        done = subprocess.run(["cmake", "-B", "build", *options], cwd=self.folder, env=variables, capture_output=True, text=True)
        self.assertEqual((self.folder / "build/pinned/raft/raft.c").exists(), done.returncode == 0)
        self.assertEqual(done.stderr.count("CMake Error"), done.returncode, done.stderr)
        return " ".join(done.stderr.split())

    def test_downloads_once(self):
        self.assertEqual(self.configure(f"{self.url}/raft.tar.gz", self.sha256), "")
        self.assertEqual(self.configure(f"{self.url}/gone.tar.gz"), "")

    def test_a_local_archive(self):
        self.assertEqual(self.configure(self.url, f" {self.sha256.upper()}\r", "-DLOQUET_RAFT_ARCHIVE=raft.tar.gz"), "")

    def test_each_failure_gives_one_message_and_can_be_retried(self):
        for archive in (f"{self.url}/raft.tar.gz", self.archive):
            self.assertIn(f"has the wrong checksum: its SHA-256 is {self.sha256}", self.configure(archive))
        self.assertRegex(self.configure(f"{self.url}/gone.tar.gz"), "cannot download .*gone.tar.gz.*LOQUET_RAFT_ARCHIVE")
        for archive in ("gone.tar.gz", "raft-1"):
            self.assertIn("cannot read", self.configure(archive))
        self.assertIn("must have one folder", self.configure("CMakeLists.txt", hashlib.sha256(PROJECT.encode()).hexdigest()))
        self.assertEqual(self.configure(self.archive, self.sha256), "")
