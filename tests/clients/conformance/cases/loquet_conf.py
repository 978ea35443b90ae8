"""The "agree with the command" rule: one set of files, which the libraries and the `loquet` command must read alike.

The C library reads no files, so the command takes its place. Nothing dials the default endpoint, which may be a real server.
"""

import asyncio
import os
import shutil
import subprocess
from pathlib import Path

from .tls import listen
from .tls_defaults import PASTED

from tests.clients.conformance.case_fixture import ROUND_TRIP, Skipped, case
from tests.clients.conformance.driver_process import TIMEOUT, Client, Failure, Program, need
from tests.support import lqprograms

# In a file, SERVER stands for the address of the case's server, PORT for its port, and HOME for the directory with the files.
TEAM, OTHER = 'endpoints = "SERVER";', 'endpoints = "127.0.0.1:1";'
NAMED, USER, XDG = "named.conf", ".config/loquet/loquet.conf", "xdg/loquet/loquet.conf"
PIPE = None


def chain(length):
    """Returns files that include each other, `length` deep."""
    return {NAMED: '@include "1"', **{str(each): f'@include "{each + 1}"' for each in range(1, length)}, str(length): TEAM}


# Each is the text of the named file, or several files by name. All of them lead to the server.
VALID = {
    "plain": TEAM + "\n",
    "Windows": f"\ufeff# servers\r\n\r\n{TEAM}\r\nlease = 60\r\n",
    "CR alone": f"# servers\r{TEAM}\r",
    "blanks": '\n\t endpoints\u00a0=\n\f" SERVER , "  ;  \n\n',
    "colons and commas": 'json : FALSE, endpoints:"SERVER",tls=False',
    "no separators": 'lease = 1.5 endpoints = "SERVER" wait = 0x10 tls = "false"',
    "comments": f'# {OTHER}\n// {OTHER} "\n/* a\n{OTHER} */ endpoints /* all */ = "SERVER"; # @include "missing"',
    "comment marks in strings": f'name = "a # b /* \\" endpoints = \\"c\\\\"; {TEAM} admin = "http://a"; // */',
    "Latin-1 comment": f"# caf\udce9 \udc85 {OTHER}\n{TEAM}",
    "adjacent strings": 'endpoints = "127.0." # the host\n  "0.1:" /* the port */ "PORT";',
    "escapes": 'endpoints = "\\t127\\x2e0\\X2E0.1:PORT\\r\\n";',
    "URL": 'endpoints = "tcp://SERVER/";',
    "empty paths": f'{TEAM} ca = ""; cert = ""; key = "";',
    "the largest file": f"#{'x' * 65000}\n{TEAM}",
    "includes": {NAMED: 'lease = 5;\n@include "/dev/null"\n@include "HOME/a/first.conf"\nwait = 1;',
                 "a/first.conf": '@include\t"t\\"é m.conf"', 'a/t"é m.conf': "\ufeff" + TEAM, 't"é m.conf': OTHER},
    "the deepest include": chain(8),
    "the user's file is replaced": {NAMED: TEAM, USER: "not even valid"},
}

# The files, and what the message must contain.
INVALID = {
    "missing": ({}, NAMED),
    "directory": ({NAMED + "/file": TEAM}, NAMED),
    "UTF-16": (TEAM.encode("utf-16").decode(errors="surrogateescape"), "UTF-8"),
    "too large": (f"{TEAM}\n#{'x' * 65536}", "65536"),
    "endless": ('@include "/dev/zero"', "/dev/zero"),
    "no quotes": ("\r\nendpoints = SERVER\r\n", NAMED + ":2"),
    "a number": ("endpoints = 7311;", NAMED + ":1"),
    "single quotes": ("endpoints = 'SERVER';", NAMED + ":1"),
    "typographic quotes": ("endpoints = “SERVER”;", NAMED + ":1"),
    "a list": ('endpoints = ["SERVER"];', NAMED + ":1"),
    "a section": (f"[client]\n{TEAM}", NAMED + ":1"),
    "open string": ('endpoints = "SERVER;\nname = "a";', NAMED + ":1"),
    "open comment": (f"/* one\n two */\n/* {TEAM}", NAMED + ":3"),
    "misspelled key": ('# servers\nendpoint = "SERVER";', "unknown key"),
    "key in capitals": ('Endpoints = "SERVER";', "unknown key"),
    "set twice": (f"{TEAM}\n{OTHER}", NAMED + ":2"),
    "set in an include too": ({NAMED: f'@include "a"\n{TEAM}', "a": OTHER}, "already set"),
    "no endpoints": ('endpoints = "";', NAMED + ":1"),
    "bad port": ('endpoints = "127.0.0.1:0";', NAMED + ":1"),
    "bad switch": (f"{TEAM} tls = 1;", "true or false"),
    "unquoted path": (f"{TEAM} ca = 5;", "quotes"),
    "missing include": (f'{TEAM}\n@include "absent.conf"', "absent.conf"),
    "cycle": (f'@include "{NAMED}"', "includes itself"),
    "too deep": (chain(9), "nested too deeply"),
}


class Host:
    """A home directory with files, and the program that reads them."""

    def __init__(self, s):
        self.s, self.home, self.is_command = s, Path(s.folder(), "home"), s.program.driver.name == "c"
        self.program = self.environment = None
        if not self.is_command and not s.program.driver.entry.get("default_endpoint"):
            raise Skipped("the client has no default endpoint")
        s.serve("A")

    def fill(self, text):
        host, port = self.s.servers[0].address
        return text.replace("SERVER", f"{host}:{port}").replace("PORT", str(port)).replace("HOME", str(self.home))

    async def start(self, **variables):
        variables = {"HOME": "HOME", "XDG_CONFIG_HOME": "", "LC_ALL": "C.UTF-8", **variables}  # Java encodes paths by the locale.
        self.environment = {name: self.fill(text) for name, text in variables.items()}
        if not self.is_command:
            self.program = await self.s.cleanup.enter_async_context(Program(self.s.program.driver, self.environment))
        return self

    def write(self, files):
        self.s.note(f"the files are {files}")
        shutil.rmtree(self.home, ignore_errors=True)
        for name, text in (files if isinstance(files, dict) else {NAMED: files}).items():
            path = self.home / name
            path.parent.mkdir(parents=True, exist_ok=True)
            if text is PIPE:
                os.mkfifo(path)
            else:
                path.write_bytes(self.fill(text).encode(errors="surrogateescape"))

    async def command(self, *options):
        """Returns the exit code and the message of an acquire."""
        process = await asyncio.create_subprocess_exec(
            lqprograms.find("LOQUET"), "acquire", "--lease", "30", *options, "job",
            env=self.environment, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        said = (await asyncio.wait_for(process.communicate(), TIMEOUT))[1]
        return process.returncode, said.decode(errors="replace")

    async def open(self, result, **fields):
        client = Client(self.program, self.s.note)
        return client, await client.call("open", client=client.name, **fields).gives(result)

    async def acquires(self, files, **fields):
        """Checks that the server gets an acquire, and returns that."""
        self.write(files)
        before = len(self.s.seen("A"))
        if self.is_command:
            status, said = await self.command(*(f"--{name}={self.fill(text)}" for name, text in fields.items()))
            need(status == 0, f"the command exited with {status}: {said}")
        else:
            client, _ = await self.open("ok", **{name: self.fill(text) for name, text in fields.items()})
            await client.acquire().gives("ok")
        need(len(self.s.seen("A")) == before + 1, "the acquire went to another server")
        return self.s.seen("A")[-1]

    async def accepts(self, files):
        """Checks files that leave the default endpoint."""
        if self.is_command:
            await self.acquires(files, endpoints="SERVER")
        else:
            self.write(files)
            await self.open("ok")

    async def refuses(self, files, *words):
        """Checks that the files are invalid, and returns the message."""
        self.write(files)
        if self.is_command:
            status, said = await self.command("--endpoints", self.fill("SERVER"))
            need(status == 64, f"the command exited with {status}: {said}")
        elif self.s.program.driver.entry.get("refuses_calls") and not self.environment["LOQUET_CONFIG"]:
            client, _ = await self.open("ok")
            # The hold time is out of range, so that even a client that fails to refuse does not dial the default endpoint.
            said = (await client.acquire(max_hold=400 * 86400).gives("invalid")).text
        else:
            said = (await self.open("invalid"))[1].text
        need(all(self.fill(word) in said for word in words), f"the message lacks one of {words}: {said!r}")
        return said

    async def conflicts(self, files, name):
        """Checks that the command follows the default file `name`, and that a library refuses to go elsewhere."""
        if self.is_command:
            await self.acquires(files)
        else:
            await self.refuses(files, f"LOQUET_CONFIG=HOME/{name}", "LOQUET_ENDPOINTS")


async def labeled(label, check):
    try:
        await check
    except Failure as failure:
        raise type(failure)(f"{label}: {failure}") from None


@case("A client without endpoints reads the file that LOQUET_CONFIG names, as the command does")
async def named_file(s):
    await s.listen()
    host = await Host(s).start(LOQUET_CONFIG="HOME/" + NAMED)
    for label, files in VALID.items():
        await labeled(label, host.acquires(files))
    for label, (files, words) in INVALID.items():
        await labeled(label, host.refuses(files, words))
    for text in "", "# nothing\n", "lease = 5;":
        await host.accepts({NAMED: text, USER: OTHER})
    if not host.is_command:
        await host.refuses({NAMED: PIPE}, "not a regular file")
        await host.acquires("not even valid", endpoints="SERVER")


@case("A client without endpoints is invalid if the command's default files name other servers", folder=("HOME", "XDG_CONFIG_HOME"))
async def default_files(s, folder):
    await s.listen()
    host = await Host(s).start(XDG_CONFIG_HOME="relative" if folder == "HOME" else "HOME/xdg", LOQUET_CONFIG="")
    used, ignored = (USER, XDG) if folder == "HOME" else (XDG, USER)
    await host.conflicts({used: VALID["Windows"], ignored: 'endpoints = "localhost";'}, used)
    await host.conflicts({used: '@include "HOME/team.conf"', "team.conf": TEAM}, used)
    await host.refuses({used: "endpoints = SERVER"}, used + ":1")
    await host.refuses({used: '@include "absent.conf"'}, "absent.conf")
    for endpoints in "127.0.0.1", "LocalHost:7311", "tcp://127.0.0.1:7311, localhost":
        await host.accepts({used: f'endpoints = "{endpoints}";', ignored: OTHER})
    if not host.is_command:
        await host.conflicts({used: 'endpoints = "127.0.0.1,SERVER";'}, used)
    if not os.path.exists("/etc/loquet/loquet.conf"):  # These get as far as that file.
        for files in {}, {used: "lease = 5;", ignored: OTHER}, {used.split("/")[0]: "a file, which cannot be entered"}:
            await host.accepts(files)


@case("LOQUET_ENDPOINTS takes precedence over the files, and /dev/null stands for no file", variable=("endpoints", "null"))
async def no_file(s, variable):
    await s.listen()
    if variable == "null":
        await (await Host(s).start(LOQUET_CONFIG=os.devnull)).accepts({USER: OTHER})
    else:
        host = await Host(s).start(LOQUET_ENDPOINTS="SERVER")
        await host.acquires({USER: OTHER if host.is_command else "a library does not open this"})


@case("The named file has the defaults for TLS, with paths that start from the file that sets them")
async def certificates(s):
    ca = await listen(s)
    host = await Host(s).start(LOQUET_CONFIG="HOME/" + NAMED)
    ours, other = ({part: Path(path).read_text() for part, path in ca.client(name).given().items()} for name in ("ours", "other"))
    files = {NAMED: f'{TEAM}\n@include "tls/paths.conf"', "tls/paths.conf": 'ca = "c\\a"; cert = "../cert"; key = "HOME/k\\xc3\\xa9y";',
             "tls/c\\a": ours["ca"], "cert": ours["cert"], "kéy": ours["key"], "both": other["cert"] + other["key"]}
    for fields, expected in ({}, "ours"), ({"cert": "HOME/both"}, "other"):  # The file's key does not go with another certificate.
        need((await host.acquires(files, **fields)).conn.tls.peer() == expected, f"the client did not present the certificate {expected}")
    for form in "escaped", "body", "base64":
        pasted = PASTED[form](ours["key"])
        said = await host.refuses({**files, "tls/paths.conf": f'ca = "c\\a"; cert = "../cert"; key = "{pasted}";'})
        need(pasted[40:60] not in said, f"the message shows a private key: {said!r}")


@case("In a linked directory, .. leads to the parent of the link's target, also when the files are read again")
async def linked_directory(s):
    ca = await listen(s)
    host = await Host(s).start(LOQUET_CONFIG="HOME/current/" + NAMED)
    host.write({"releases/1/" + NAMED: f'{TEAM} ca = "../ca"; cert = "../cert"; key = "../key";'})
    (host.home / "current").symlink_to("releases/1")
    client = None
    for name in "first", "rotated":
        for part, path in ca.client(name).given().items():
            shutil.copy(path, host.home / "releases" / part)
        if host.is_command:
            status, said = await host.command()
            need(status == 0, f"the command exited with {status}: {said}")
        else:
            client = client or (await host.open("ok"))[0]
            await client.acquire(name, wait=5).gives("ok")
        need(s.seen("A")[-1].conn.tls.peer() == name, f"the client did not present the certificate {name}")
        for conn in s.connections:
            conn.cut()
        await asyncio.sleep(ROUND_TRIP)


@case("The file's tls setting applies unless LOQUET_TLS is set", variable=("", "0"))
async def tls_switch(s, variable):
    await s.listen()
    host, text = await Host(s).start(LOQUET_CONFIG="HOME/" + NAMED, LOQUET_TLS=variable), f"{TEAM} tls = TRUE;"
    if variable:
        await host.acquires(text)
        return
    host.write(text)
    if host.is_command:
        need((await host.command())[0] != 0, "the command did without TLS")
    else:
        await (await host.open("ok"))[0].acquire().gives("denied", "unavailable")
    need(not s.requests, "the client did without TLS")
