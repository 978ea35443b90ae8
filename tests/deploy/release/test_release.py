"""Tests deploy/release.sh in a tree of its own, with stand-ins for gh and for the build scripts."""

import json
import os
import pathlib
import platform
import shutil
import subprocess
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().parents[3] / "deploy/release.sh"
TAG = "v1.2.3"
# Answers a query from releases.json, and records every other call.
GH = 'if [ "$1" = api ]; then jq "${@: -1}" releases.json; else echo "$*" >>calls; fi'
UPLOAD = f"release upload {TAG} --clobber dist/SHA256SUMS dist/a.deb dist/b.whl"


class Release(unittest.TestCase):
    def setUp(self):
        self.top = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.write("CMakeLists.txt", "project(loquet VERSION 1.2.3 LANGUAGES C)\n")
        self.write("docs/CHANGELOG.md", "# Changelog\n\n## 1.2.3\n\n## 1.2.2\n")
        self.write("dist/a.deb", "a")
        self.write("dist/b.whl", "b")
        self.write("calls", "")
        self.stand_in("bin/gh", GH)
        self.stand_in("deploy/install-deps.sh", "")
        self.set_releases()
        shutil.copy(SCRIPT, self.top / "deploy")

    def write(self, name, text):
        (self.top / name).parent.mkdir(exist_ok=True)
        (self.top / name).write_text(text)

    def stand_in(self, name, commands):
        self.write(name, f"#!/bin/bash\n{commands}\n")
        (self.top / name).chmod(0o755)

    def set_releases(self, *are_drafts):
        ours = [{"tag_name": TAG, "draft": is_draft} for is_draft in are_drafts]
        self.write("releases.json", json.dumps([*ours, {"tag_name": "v1.2.2", "draft": False}]))

    def calls(self):
        return (self.top / "calls").read_text().splitlines()

    def step(self, *arguments):
        environment = {"PATH": f"{self.top}/bin:{os.defpath}"}
        done = subprocess.run(["deploy/release.sh", *arguments], cwd=self.top, env=environment, capture_output=True, text=True, timeout=60)
        return done.returncode, done.stderr

    def assertRefused(self, reason, *arguments):
        status, message = self.step(*arguments)
        self.assertNotEqual(status, 0)
        self.assertIn(reason, message)
        self.assertEqual(self.calls(), [])

    def test_the_tag_must_name_the_version(self):
        self.assertEqual(self.step("check", TAG), (0, ""))
        for tag in ("v1.2.4", "1.2.3", "v1.2.3-rc1", ""):
            self.assertRefused(f"tag {TAG}", "check", tag)
            self.assertRefused(f"tag {TAG}", "draft", tag, "dist")

    def test_the_changelog_must_begin_with_the_version(self):
        self.write("docs/CHANGELOG.md", "## Unreleased\n\n## 1.2.3\n")
        self.assertRefused("'Unreleased'", "check", TAG)

    def test_debian_packages_name_their_system(self):
        self.stand_in("deploy/packages.sh", "touch loquet_1.2.3_amd64.deb python3-loquet_1.2.3_all.deb; realpath *.deb")
        self.assertEqual(self.step("debian", "new"), (0, ""))
        suffix = "{ID}{VERSION_ID}.deb".format(**platform.freedesktop_os_release())
        self.assertCountEqual(os.listdir(self.top / "new"), [f"loquet_1.2.3_amd64_{suffix}", f"python3-loquet_1.2.3_all_{suffix}"])

    def test_a_failed_build_fails_its_step(self):
        self.stand_in("deploy/packages.sh", "echo dist/a.deb; echo broken >&2; exit 1")
        self.assertRefused("broken", "debian", "new")

    def test_a_second_run_replaces_the_files_of_the_same_draft(self):
        self.assertEqual(self.step("draft", TAG, "dist"), (0, ""))
        self.set_releases(True)
        self.write("dist/a.deb", "rebuilt")
        self.assertEqual(self.step("draft", TAG, "dist"), (0, ""))
        create, *uploads = self.calls()
        self.assertIn(f"release create {TAG} --draft --verify-tag ", create)
        self.assertEqual(uploads, [UPLOAD, UPLOAD])
        checked = subprocess.check_output(["sha256sum", "--check", "SHA256SUMS"], cwd=self.top / "dist", env={}, text=True)
        self.assertEqual(checked, "a.deb: OK\nb.whl: OK\n")

    def test_only_a_single_draft_is_changed(self):
        for are_drafts, reason in (([False], "published"), ([True, False], "published"), ([True, True], "several drafts")):
            self.set_releases(*are_drafts)
            self.assertRefused(reason, "draft", TAG, "dist")

    def test_a_failed_query_creates_no_draft(self):
        (self.top / "releases.json").unlink()
        self.assertRefused("releases.json", "draft", TAG, "dist")

    def test_an_empty_folder_creates_no_draft(self):
        (self.top / "empty").mkdir()
        self.assertRefused("has no files", "draft", TAG, "empty")
