"""Tests the parsing and validation of arguments and environment variables."""

import base64
import os
import traceback
from datetime import timedelta
from unittest import mock

import loquet
from support import Case


class Arguments(Case):
    def test_forms_of_endpoints(self):
        for given, meant in [("a", "a:7311"), (" a:1 ,,\tb:2\r\n", "a:1,b:2"), ("HTTP://a:1/ tcp://b", "a:1,b:7311"),
                             ("[::1],[::2]:9", "[::1]:7311,[::2]:9"), (["a", "b,a"], "a:7311,b:7311")]:
            self.assertEqual(repr(loquet.Client(given)), f"<loquet.Client {meant}>")

    def test_invalid_endpoints(self):
        for given, pattern in [("", "no endpoint"), ("'a'", "quotes"), ("a;b", "commas"), ("redis://a", "scheme"), ("::1", "brackets"),
                               ("[::1", "missing '.' after"), (":1", "host"), ("a\x1b", "host"), ("u@a", "host"), ("a:", "port"),
                               ("a:0", "port"), ("a:65536", "port"), ("a:²", "port"), (("a", 1), "list of str"),
                               ("a," * 17, "more than 16")]:
            with self.subTest(given), self.assertRaisesRegex(loquet.Invalid, pattern):
                loquet.Client(given)

    def test_port_without_host_is_rejected(self):
        self.assertRaisesRegex(loquet.Invalid, "missing host before", loquet.Client, "a 7400")

    def test_errors_show_no_private_key_or_password(self):
        body = "MC4CAQAwBQYDK2VwBCIEI" + "secret/" * 6 + "A"
        pem = f"-----BEGIN PRIVATE KEY-----\n{body}\n-----END PRIVATE KEY-----\n"
        encoded = base64.encodebytes(pem.encode()).decode()
        cases = [({"key": text}, "^key must be the path") for text in (pem.replace("\n", r"\n"), f' "{pem}"', pem.encode(), body, encoded)]
        cases += [({}, "^LOQUET_TLS_CA must be the path"), ({"tls": pem}, "^tls must"), ({"endpoints": "tcp://me:secret@a"}, "@a")]
        for settings, pattern in cases:
            with mock.patch.dict(os.environ, LOQUET_TLS_CA=pem), self.assertRaisesRegex(loquet.Invalid, pattern) as caught:
                loquet.Client(**settings)
            self.assertNotIn("secret", "".join(traceback.format_exception(loquet.Invalid, caught.exception, None)))

    def test_environment(self):
        with mock.patch.dict(os.environ, LOQUET_ENDPOINTS=self.endpoint + "\r\n", LOQUET_NAME="two\r\nlines", LOQUET_TLS_CA=""):
            with loquet.Client() as client, client.lock("k"):
                self.assertEqual(client.who("k").name, "two lines")
        with mock.patch.dict(os.environ, LOQUET_ENDPOINTS=""):
            self.assertIn("127.0.0.1:7311", repr(loquet.Client()))  # Creating a client does not connect.

    def test_invalid_arguments(self):
        wrong = {"key": ["", "a\nb", "é" * 513, "\ud800", b"k"], "wait": [-1, None, True, "10", float("nan"), float("inf")],
                 "lease": [0.9, timedelta(days=2), 7200], "limit": [0, 1.5, 65536], "on_lost": [5]}
        for name, values in wrong.items():
            for value in values:
                with self.subTest(name, value=value), self.assertRaisesRegex(loquet.Invalid, name):
                    self.other.lock(**{"key": "k", name: value})
        for token in ("", "-1", 0, 2**64, 1e15):
            self.assertRaisesRegex(loquet.Invalid, "token", self.other.adopt, "k", token)
        self.assertIsNone(self.other.who("k"))

    def test_timedelta_and_digits(self):
        lock = self.other.lock("k", wait=timedelta(seconds=255), lease=timedelta(minutes=10), renew=False)
        self.assertTrue(500 < lock.remaining < 588)
        self.force_release("k", f" {lock.token}\r\n")
        self.assertRaises(loquet.Lost, lock.release)

    def test_control_characters_in_keys_are_replaced(self):
        with self.other.lock("a\x1b[2J\u202e"), self.assertRaisesRegex(loquet.Held, r"^'a\?\[2J\?' is held by other"):
            self.other.lock("a\x1b[2J\u202e")
