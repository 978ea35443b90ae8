"""The client library inside of other projects: they fetch this one from a git URL, or have its folder in theirs, and link
loquet::loquet. All that a program needs is made, and nothing else: no server, no test, nothing installed.

usage: tests/clients/c/test_embed.py
"""

import os
import pathlib
import shutil
import tempfile
import unittest

from tests.clients.c import test_package
from tests.static import tree
from tests.support.lqprocess import run

ROOT = test_package.ROOT
FETCH = """
include(FetchContent)
FetchContent_Declare(loquet GIT_REPOSITORY file://%s GIT_TAG main)
FetchContent_MakeAvailable(loquet)
"""
PROJECT = """
cmake_minimum_required(VERSION 3.25)
project(consumer LANGUAGES %s)
%s
foreach(name blocking on_loop)
    if(name STREQUAL blocking)
        set(library loquet::loquet)
    else()
        set(library loquet::uv)
    endif()
    if(TARGET ${library})
        add_executable(${name} ${name}.%s)
        target_link_libraries(${name} PRIVATE ${library})
        install(TARGETS ${name})
    endif()
endforeach()
get_directory_property(options COMPILE_OPTIONS)
if(options OR CMAKE_BUILD_TYPE OR CMAKE_C_STANDARD)
    message(FATAL_ERROR "settings of this project were changed")
endif()
"""


class Embedded(unittest.TestCase):
    seconds = 600

    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="loquet-embed-")
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        self.build = self.folder / "build"
        self.environment = dict(os.environ)
        for name, text in (("blocking", test_package.BLOCKING), ("on_loop", test_package.ON_LOOP)):
            text = text.replace("VERSION", test_package.version())
            (self.folder / (name + ".cc")).write_text(text, encoding="utf-8")
            (self.folder / (name + ".c")).write_text(text.replace(" = loquet_request();", ";"), encoding="utf-8")

    def run_here(self, *words):
        return run(*words, cwd=self.folder, env=self.environment)

    def copy_source(self, target):
        """The files as they are here, committed or not."""
        for path in tree.files():
            (target / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(ROOT / path, target / path)

    def make(self, include, *options, language="C", suffix="c"):
        (self.folder / "CMakeLists.txt").write_text(PROJECT % (language, include, suffix), encoding="utf-8")
        self.run_here("cmake", "-S", ".", "-B", "build", *options)
        self.run_here("cmake", "--build", "build", "-j", 2)
        self.assertEqual(list(self.build.rglob("loquetd")), [], "the server was built")

    def check(self, *names):
        """These programs were made, and nothing else is installed."""
        for name in names:
            self.assertEqual(self.run_here(self.build / name), "closed\n")
        self.run_here("cmake", "--install", "build", "--prefix", "prefix")
        installed = {path.name for path in (self.folder / "prefix").rglob("*") if path.is_file()}
        self.assertEqual(installed, set(names))

    def hide_packages(self):
        """pkg-config finds nothing, as on a machine without the server's libraries, and without libuv."""
        self.environment["PKG_CONFIG_LIBDIR"] = str(self.folder)
        self.environment.pop("PKG_CONFIG_PATH", None)

    def test_fetched_from_git(self):
        source = self.folder / "repository"
        self.copy_source(source)
        git = ("git", "-C", source, "-c", "user.name=test", "-c", "user.email=test@localhost", "-c", "commit.gpgsign=false")
        self.run_here(*git, "init", "-q", "-b", "main")
        self.run_here(*git, "add", "-A")
        self.run_here(*git, "commit", "-q", "-m", "All of it")
        self.make(FETCH % source)
        self.check("blocking", "on_loop")

    def test_folder_in_a_project_in_cpp(self):
        self.copy_source(self.folder / "loquet")
        self.make("add_subdirectory(loquet)", language="CXX", suffix="cc")
        self.check("blocking", "on_loop")

    def test_shared(self):
        self.copy_source(self.folder / "loquet")
        self.make("add_subdirectory(loquet)", "-DBUILD_SHARED_LIBS=ON")
        self.check("blocking", "on_loop")
        self.assertIn("libloquet.so", self.run_here("objdump", "-p", "build/blocking"))

    def test_without_the_libraries_of_the_server(self):
        self.hide_packages()
        self.copy_source(self.folder / "loquet")
        self.make("add_subdirectory(loquet)", "-DCMAKE_DISABLE_FIND_PACKAGE_OpenSSL=ON")
        self.check("blocking")
        (self.folder / "blocking.c").write_text(test_package.WITH_TLS, encoding="utf-8")
        self.run_here("cmake", "--build", "build")
        self.assertIn("built without TLS", self.run_here(self.build / "blocking"))

    def test_library_alone(self):
        self.hide_packages()
        self.run_here("cmake", "-S", ROOT, "-B", "build", "-DLOQUET_SERVER=OFF")
        self.run_here("cmake", "--build", "build", "-j", 2)
        self.run_here("cmake", "--install", "build", "--prefix", "prefix")
        installed = {path.name for path in (self.folder / "prefix").rglob("*") if path.is_file()}
        self.assertLessEqual({"loquet.h", "libloquet.a", "loquet.pc", "loquetConfig.cmake"}, installed)
        self.assertFalse({"loquet_uv.h", "loquet", "loquetd"} & installed)
