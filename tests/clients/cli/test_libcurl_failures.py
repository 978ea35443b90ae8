"""A libcurl that lacks a feature or runs out of a resource causes an error message, not an abort."""

import os
import subprocess

from tests.clients.cli.clicase import CliCase


class Failing(CliCase):
    def check(self, function, result, words):
        library = os.path.join(self.folder, "shim.so")
        source = f"long {function}(void) {{ return {result}; }}"
        subprocess.run(["cc", "-shared", "-fPIC", "-xc", "-o", library, "-"], input=source, text=True, check=True)
        self.environment["LD_PRELOAD"] = library
        status, out, err = self.loquet("status", "--admin", self.server.admin_text())
        self.assertEqual(status, os.EX_UNAVAILABLE, err)
        self.assertIn("libcurl cannot " + words, out + err)

    def test_an_option_is_not_built_in(self):
        self.check("curl_easy_setopt", 4, "set CURLOPT_URL")

    def test_no_easy_handle(self):
        self.check("curl_easy_init", 0, "start the request")

    def test_no_multi_handle(self):
        self.check("curl_multi_init", 0, "start the request")

    def test_polling_fails(self):
        self.check("curl_multi_perform", 12, "complete the request")
