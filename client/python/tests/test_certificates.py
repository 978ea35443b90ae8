"""Tests the loading of TLS files. The conformance suite covers handshakes, rejected certificates and rotation."""

import copy
import os
import subprocess
from unittest import mock

import loquet
from doc_examples import ROOT
from loquet._credentials import Credentials
from support import Case


class Certificates(Case):
    def setUp(self):
        super().setUp()
        subprocess.run([ROOT / "deploy/certificates.sh", "--dir", self.folder / "pki", "--node", "n=127.0.0.1", "--client", "worker=*"],
                       check=True, capture_output=True)
        self.files = {name: self.folder / f"pki/worker/{name}.pem" for name in ("cert", "key", "ca")}

    def test_invalid_files_are_reported_immediately(self):
        encrypted = self.folder / "secret.pem"
        subprocess.run(["openssl", "pkey", "-in", self.files["key"], "-aes128", "-passout", "pass:test", "-out", encrypted], check=True)
        for name, path, pattern in [("ca", self.folder / "gone", "cannot read .*gone"), ("ca", self.files["key"], "ca .* PEM"),
                                    ("ca", self.folder, "cannot"), ("cert", None, "without cert"), ("key", None, "its matching key"),
                                    ("key", self.folder / "pki/n/key.pem", "its matching key"), ("key", encrypted, "is encrypted")]:
            with self.subTest(pattern), self.assertRaisesRegex(loquet.Invalid, pattern):
                self.open(**{**self.files, name: path})

    def test_an_overwritten_file_is_reloaded_where_ctime_is_the_creation_time(self):
        def stat_on_windows(path, stat=os.stat):
            found = stat(path)
            return mock.Mock(st_ino=found.st_ino, st_size=found.st_size, st_mtime_ns=found.st_mtime_ns, st_ctime_ns=0)

        os.utime(self.files["cert"], (0, 0))
        with mock.patch("os.stat", stat_on_windows):
            credentials = Credentials(**{name: str(path) for name, path in self.files.items()})
            self.assertFalse(credentials.refresh())
            self.files["cert"].write_bytes(self.files["cert"].read_bytes())
            self.assertTrue(credentials.refresh())

    def test_dots_after_a_linked_directory_lead_to_the_parent_of_its_target(self):
        link = self.folder / "current"
        link.symlink_to("pki/n")
        (link / "loquet.conf").write_text('endpoints = "team.invalid"; ca = "../worker/ca.pem";')
        with mock.patch.dict(os.environ, LOQUET_CONFIG=str(link / "loquet.conf")):
            clients = [loquet.Client(), loquet.Client("team.invalid", ca=link / "../worker/ca.pem")]
        for client in clients:
            self.assertTrue(self.files["ca"].samefile(copy.copy(client)._settings._files["ca"]))

    def test_environment_enables_tls_without_fallback(self):
        with mock.patch.dict(os.environ, {f"LOQUET_TLS_{name.upper()}": f"{path}\r" for name, path in self.files.items()}):
            self.assertRaisesRegex(loquet.Denied, "does not use TLS", self.open().lock, "k")
        with mock.patch.dict(os.environ, LOQUET_KEY="set by loquet run"):
            self.open().lock("k").release()
