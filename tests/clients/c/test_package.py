"""What is installed: programs in C and C++ are built against it with pkg-config and with CMake, shared and static, and run.

The libraries show the functions of their headers and nothing else, keep no state but what holds for a whole process, and
print nothing.
"""

import os
import pathlib
import re
import shutil
import tempfile
import unittest

from tests.support import lqprograms
from tests.support.lqprocess import run
from tests.support.lqprograms import ROOT

HEADERS = ROOT / "client" / "c" / "include"
build = pathlib.Path(lqprograms.path_of("LOQUETD")).parents[1]
prefix = pathlib.Path()

BLOCKING = """
#include <loquet.h>
#include <stdio.h>
#include <string.h>
int main()
{
    struct loquet_why why;
    struct loquet_client *client = loquet_open("127.0.0.1:1", &why);
    struct loquet_request request = loquet_request();
    struct loquet_lock_request lock;
    struct loquet_ticket *ticket;
    enum loquet_result result;
    memset(&request, 0, sizeof request);
    request.key = "k";
    request.lease_s = 1;
    result = loquet_acquire(client, &request, &ticket, &why);
    memset(&lock, 0, sizeof lock);
    lock.size = sizeof lock;
    lock.key = "k";
    lock.lease_ms = LOQUET_LEASE_MIN_MS;
    lock.limit = LOQUET_READER;
    if (loquet_lock(client, &lock, &ticket, &why) != result) {
        return 1;
    }
    loquet_close(client);
    puts(loquet_result_text(result));
    return strcmp(loquet_version(), "VERSION");
}
"""
ON_LOOP = """
#include <loquet_uv.h>
#include <stdio.h>
static void on_alive(void *context, enum loquet_result result, uint64_t us, const struct loquet_why *why)
{
    (void)us, (void)why;
    puts(loquet_result_text(result));
    loquet_uv_close((struct loquet_uv *)context, NULL, NULL);
}
int main()
{
    uv_loop_t loop;
    struct loquet_uv *client;
    struct loquet_options options = {sizeof options, "127.0.0.1:1", NULL, NULL, NULL, NULL, "node.test"};
    uv_loop_init(&loop);
    client = loquet_uv_open_with(&loop, &options, NULL);
    loquet_uv_ping(client, on_alive, client);
    uv_run(&loop, UV_RUN_DEFAULT);
    return uv_loop_close(&loop);
}
"""
WITH_TLS = """
#include <loquet.h>
#include <stdio.h>
int main(void)
{
    struct loquet_options options = {.size = sizeof options, .endpoints = "127.0.0.1", .ca = "/dev/null"};
    struct loquet_why why;
    return loquet_open_with(&options, &why) != NULL || puts(why.text) < 0;
}
"""
WITH_FAKE = r"""
#include <loquet_testing.h>
#include <stdio.h>
int main(void)
{
    struct loquet_fake *fake = loquet_fake_new();
    struct loquet_client *client = loquet_fake_open(fake, NULL);
    struct loquet_request request = {.key = "k", .lease_s = 5};
    struct loquet_ticket *ticket;
    loquet_fake_hold(fake, "k", 600000);
    puts(loquet_result_text(loquet_acquire(client, &request, &ticket, NULL)));
    loquet_close(client);
    loquet_fake_free(fake);
    return 0;
}
"""
# Runs the headers' examples for elections, several keys and pools. @TEXT@ stands for the paragraph of code that starts so.
AROUND_EXAMPLES = r"""
#include <loquet_election.h>
#include <loquet_set.h>
#include <loquet_testing.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
static struct loquet_client *client;
static _Thread_local struct loquet_why why;
static sem_t seen;
static void work(uint64_t token) {}
static void connect_to(const char *address) { if (address != NULL) puts(address), sem_post(&seen); }
static void transfer(uint64_t from, uint64_t to) { printf("%d\n", (int)(from - to)); }
static void train(const char *const *gpus, uint64_t token)
{
    struct loquet_token_info info = {.size = sizeof info};
    bool held = loquet_check(client, "gpus", 0, token, &info, NULL) == LOQUET_ALIVE;
    printf("%s %s %d %d\n", gpus[0], gpus[1], held, (int)info.slot);
}
@static void serve@
static void *lead(void *unused) { @struct loquet_election scheduler@ @loquet_lead(@ return NULL; }
static void *follow(void *unused) { @struct loquet_observer *observer@ @while (loquet_observer_next@ return NULL; }
int main(void)
{
    struct loquet_fake *fake = loquet_fake_new();
    struct loquet_ticket *ticket;
    pthread_t leader, follower;
    client = loquet_fake_open(fake, NULL);
    sem_init(&seen, 0, 0);
    pthread_create(&leader, NULL, lead, NULL);
    pthread_create(&follower, NULL, follow, NULL);
    sem_wait(&seen);
    @const char *accounts@ @if (loquet_lock_all@
    @const char *gpus@ @if (loquet_lock(client, &two@
    loquet_close(client);
    pthread_join(leader, NULL);
    pthread_join(follower, NULL);
    return loquet_fake_holders(fake, "scheduler", NULL, 0) + loquet_fake_holders(fake, "account/3", NULL, 0);
}
"""
# What programs that were built with a release rely on: each function in the version that it came with, and the structs that
# callers allocate. Releases only add to this.
RELEASED = {
    "libloquet.so": {
        "LOQUET_0.1": """version now_ms result_text open close ping acquire release renew keep ticket_make ticket_free
            ticket_token ticket_owner ticket_key ticket_lease_s ticket_ends_ms ticket_is_held cancel_new cancel_fire cancel_free""",
        "LOQUET_0.2": "open_with lock renew_ms who ticket_lease_ms",
    },
    "libloquet_uv.so": {
        "LOQUET_0.1": """uv_open uv_close uv_acquire uv_give_up uv_release uv_renew uv_ping uv_keep uv_ticket_make
            uv_ticket_free uv_ticket_token uv_ticket_owner uv_ticket_key uv_ticket_lease_s uv_ticket_ends_ms uv_ticket_is_held""",
        "LOQUET_0.2": "uv_open_with uv_lock uv_renew_ms uv_who uv_ticket_lease_ms",
    },
}
LAYOUTS = """
#include <loquet.h>
#define AT(name, field, at, size) \\
    _Static_assert(offsetof(struct name, field) == (at) && sizeof(((struct name *)0)->field) == (size), #field)
AT(loquet_request, key, 0, 8);
AT(loquet_request, key_len, 8, 8);
AT(loquet_request, wait_ms, 16, 4);
AT(loquet_request, lease_s, 20, 4);
AT(loquet_request, cancel, 24, 8);
_Static_assert(sizeof(struct loquet_request) == 32, "loquet_request");
AT(loquet_why, text, 0, 256);
AT(loquet_why, endpoint, 256, 279);
AT(loquet_why, error, 535, 1);
_Static_assert(sizeof(struct loquet_why) == 536, "loquet_why");
AT(loquet_lock_request, key, 8, 8);
AT(loquet_lock_request, limit, 32, 4);
AT(loquet_lock_request, cancel, 40, 8);
AT(loquet_lock_request, holder, 48, 8);
AT(loquet_lock_request, value, 56, 8); /* behind the struct of 0.2.0 */
_Static_assert(LOQUET_ALIVE == 9 && LOQUET_LOSS_POSSIBLE == 2, "results");
int main(void) { return 0; }
"""
PROJECT = """
cmake_minimum_required(VERSION 3.22)
project(consumer LANGUAGES C CXX)
find_package(loquet VERSION REQUIRED)
foreach(language c cc)
    foreach(kind "" _static)
        add_executable(blocking_${language}${kind} blocking.${language})
        target_link_libraries(blocking_${language}${kind} PRIVATE loquet::loquet${kind})
        add_executable(on_loop_${language}${kind} on_loop.${language})
        target_link_libraries(on_loop_${language}${kind} PRIVATE loquet::uv${kind})
    endforeach()
endforeach()
"""


def declared(header):
    """The functions that a header declares."""
    text = re.sub(r"/\*.*?\*/|^\s*#.*?$", "", (HEADERS / header).read_text(encoding="utf-8"), flags=re.S | re.M)
    text = re.sub(r"typedef[^;]*;", "", text)
    return set(re.findall(r"\b(loquet_\w+)\(", text))


def version():
    return re.search(r"project\(loquet VERSION ([\d.]+)", (ROOT / "CMakeLists.txt").read_text(encoding="utf-8")).group(1)


def setUpModule():
    global prefix
    prefix = pathlib.Path(tempfile.mkdtemp(prefix="loquet-prefix-"))
    run("cmake", "--install", lqprograms.require(build / "client", lqprograms.RELEASE), "--prefix", prefix)


def tearDownModule():
    shutil.rmtree(prefix)


class Libraries(unittest.TestCase):
    def lib(self, name):
        (path,) = prefix.rglob(name)
        return path

    def exported(self, name):
        lines = run("nm", "--dynamic", "--defined-only", "--format=posix", self.lib(name)).splitlines()
        return {line.split()[0].partition("@")[0] for line in lines if line.split()[1] != "A"}

    def test_exported_names(self):
        self.assertEqual(self.exported("libloquet.so"), declared("loquet.h") | declared("loquet_election.h") | declared("loquet_set.h"))
        self.assertEqual(self.exported("libloquet_uv.so"), declared("loquet_uv.h"))
        self.assertEqual(self.exported("libloquet_testing.so"), declared("loquet_testing.h"))

    def test_released_names(self):
        for name, versions in RELEASED.items():
            lines = run("nm", "--dynamic", "--defined-only", "--format=posix", self.lib(name)).splitlines()
            found = {line.split()[0] for line in lines}
            for node, functions in versions.items():
                expected = {"loquet_%s@@%s" % (function, node) for function in functions.split()}
                self.assertEqual({symbol for symbol in found if symbol.endswith("@@" + node)}, expected | {node + "@@" + node} & found)

    def test_released_structs(self):
        run("cc", "-std=c11", "-fsyntax-only", "-I", HEADERS, "-x", "c", "-", input=LAYOUTS)

    def test_no_state(self):
        """But for how long the machine slept, whether the process was forked or may be, and what a child left alone."""
        known = {"steady", "generation", "once", "last", "fork_lock"}
        for name in ("libloquet.a", "libloquet_uv.a"):
            lines = run("nm", "--defined-only", "--format=sysv", self.lib(name)).splitlines()
            found = [line for line in lines if re.search(r"\|\s*OBJECT\|.*\|\.(bss|data|tbss|tdata)\b(?!\.rel\.ro)", line)]
            self.assertEqual({re.split(r"[. |]", line)[0] for line in found} - known, set(), name)

    def test_needs_no_more_than_it_should(self):
        needed = set(re.findall(r"NEEDED\s+(\S+)", run("objdump", "-p", self.lib("libloquet.so"))))
        self.assertLessEqual(needed, {"libc.so.6", "libunistring.so.2", "libunistring.so.5", "libssl.so.3", "libcrypto.so.3"})

    def test_archives_link_with_any_compiler(self):
        """Another version of gcc fails on LTO bytecode, even without -flto."""
        for name in ("libloquet.a", "libloquet_uv.a"):
            self.assertFalse(".gnu.lto_" in run("objdump", "-h", self.lib(name)), name)

    def test_version_numbers(self):
        text = (HEADERS / "loquet.h").read_text(encoding="utf-8")
        numbers = [re.search(r"LOQUET_VERSION_%s +(\d+)" % part, text).group(1) for part in ("MAJOR", "MINOR", "PATCH")]
        self.assertEqual(".".join(numbers), version())
        self.assertTrue(self.lib("libloquet.so.%s" % numbers[0]).is_symlink())


class Programs(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="loquet-package-")
        self.addCleanup(folder.cleanup)
        self.folder = pathlib.Path(folder.name)
        for name, text in (("blocking", BLOCKING), ("on_loop", ON_LOOP)):
            text = text.replace("VERSION", version())
            # C has no other way to say what C++ says with a pair of brackets.
            (self.folder / (name + ".cc")).write_text(text, encoding="utf-8")
            (self.folder / (name + ".c")).write_text(text.replace(" = loquet_request();", ";"), encoding="utf-8")
        (libdir,) = {path.parent for path in prefix.rglob("libloquet.a")}
        self.libdir = libdir
        self.environment = {**os.environ, "PKG_CONFIG_PATH": str(libdir / "pkgconfig")}

    def check(self, program):
        out = run(program, env={**self.environment, "LD_LIBRARY_PATH": str(self.libdir)})
        self.assertEqual(out, "closed\n", "nobody listens there; and the library itself prints nothing")

    def flags(self, *words):
        return run("pkg-config", *words, env=self.environment).split()

    def compile(self, compiler, source, libs):
        program = self.folder / "program"
        flags = self.flags("--cflags", "loquet", "loquet-uv")
        run(*compiler, "-Wall", "-Wextra", "-Werror", *flags, self.folder / source, "-o", program, *libs)
        self.check(program)

    def test_pkg_config(self):
        for compiler, suffix in ((("cc", "-std=c99", "-D_POSIX_C_SOURCE=200809"), ".c"), (("c++", "-std=c++11"), ".cc")):
            for name, module in (("blocking", "loquet"), ("on_loop", "loquet-uv")):
                with self.subTest(compiler, module=module):
                    self.compile(compiler, name + suffix, self.flags("--libs", module))
                    static = [
                        {"-lloquet": "-l:libloquet.a", "-lloquet_uv": "-l:libloquet_uv.a"}.get(flag, flag)
                        for flag in self.flags("--static", "--libs", module)
                    ]
                    self.compile(compiler, name + suffix, static)

    def test_static_program(self):
        self.compile(("cc",), "blocking.c", self.flags("--static", "--libs", "loquet"))
        self.assertNotIn("NEEDED", run("objdump", "-p", self.folder / "program"))

    def test_static_program_with_tls(self):
        program = self.folder / "program"
        run("cc", "-x", "c", "-", "-o", program, *self.flags("--static", "--cflags", "--libs", "loquet"), input=WITH_TLS)
        self.assertIn("no certificate in PEM form", run(program))

    def test_program_with_the_test_double(self):
        program = self.folder / "program"
        for how in ((), ("--static",)):
            run("cc", "-x", "c", "-", "-o", program, *self.flags(*how, "--cflags", "--libs", "loquet-testing"), input=WITH_FAKE)
            self.assertEqual(run(program, env={"LD_LIBRARY_PATH": str(self.libdir)}), "timeout\n")

    def test_code_in_the_headers(self):
        headers = "".join(path.read_text(encoding="utf-8") for path in HEADERS.glob("*.h"))
        paragraphs = [re.sub(r"(?m)^ \* {5}| \*/$", "", each) for each in re.findall(r"(?m)(?:^ \* {5}.*\n)+", headers)]
        source = re.sub("@(.+?)@", lambda start: next(each for each in paragraphs if each.startswith(start[1])), AROUND_EXAMPLES)
        program = self.folder / "program"
        run("cc", "-Wall", "-Werror", "-x", "c", "-", "-o", program, *self.flags("--cflags", "--libs", "loquet-testing"), input=source)
        self.assertEqual(run(program, env={"LD_LIBRARY_PATH": str(self.libdir)}, timeout=60), "10.0.0.7:8080\n1\ngpu0 gpu1 1 0\n")

    def test_released_program_links_without_openssl(self):
        self.compile(("cc",), "blocking.c", (self.libdir / "libloquet.a", "-lunistring", "-pthread"))

    def test_cmake(self):
        text = PROJECT.replace("VERSION REQUIRED", "0.1.0 REQUIRED")  # a project for the first release goes on building
        (self.folder / "CMakeLists.txt").write_text(text, encoding="utf-8")
        run("cmake", "-S", self.folder, "-B", self.folder / "build", "-DCMAKE_PREFIX_PATH=%s" % prefix)
        run("cmake", "--build", self.folder / "build", "-j", 2)
        for language in ("c", "cc"):
            for name in ("blocking", "on_loop"):
                for kind in ("", "_static"):
                    with self.subTest(language, name=name, kind=kind):
                        self.check(self.folder / "build" / ("%s_%s%s" % (name, language, kind)))
