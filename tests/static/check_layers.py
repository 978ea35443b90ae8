"""Checks that the layers stay apart: SEES lists what each one may include.

usage: python3 -m tests.static.check_layers BUILD_FOLDER     (of preset release, built)

1. No include points upward or sideways, or goes through "..".
2. The pure files include only the system headers on a short list: no socket, file, clock, thread or random number.
3. The pure libraries take nothing from outside but the functions on a short list, whatever their headers offer.
   Only the replica, consensus/replica, knows raft.
4. The build itself keeps the layers apart: with a layer's own compile command, no header of a layer that it must
   not see is found, and an include of one does not compile.
5. Only one file touches the private fields of libraft's `struct raft`.
6. The folders of the C client include only those below them.
7. If a header lists the files of its module from the top down, each file calls only those below it.
8. Only the code that reads or replays stored data knows the feature levels below LQ_LEVEL_MIN.
"""

import collections
import json
import os
import pathlib
import re
import shlex
import subprocess
import sys

from tests.static import tree
from tests.support import junit

PROTOCOL = ("protocol", "base")
REPLICA = ("replica", "session", "table", "journal", *PROTOCOL)
SEES = {
    "base": ("base",),
    "protocol": PROTOCOL,
    "table": ("table", *PROTOCOL),
    "session": ("session", "table", *PROTOCOL),
    "journal": ("journal", *PROTOCOL),
    "replica": REPLICA,
    "common": ("common", *PROTOCOL),
    "server": ("server", "common", *REPLICA),
    "client": ("client", *PROTOCOL),
    "fake": ("fake", "client", "session", "table", *PROTOCOL),
    "cli": ("cli", "client", "common", *PROTOCOL),
    "tests": tree.LAYERS,
}
# base is compiled into the protocol's libraries, so only rule 1 separates the two.
BUILT_WITH = {"base": "protocol"}
PURE_FOLDERS = ("protocol", "consensus", "client/c/core")
PURE_HEADERS = {
    "endian.h", "inttypes.h", "limits.h", "stdalign.h", "stdatomic.h", "stdbool.h", "stddef.h", "stdint.h", "stdlib.h", "string.h",
    "unictype.h", "unigbrk.h", "uninorm.h", "unistr.h", "xxhash.h", "sodium.h", "sodium/crypto_shorthash.h",
}  # fmt: skip
# What only the replica may include and call beyond that: raft's engine, but not its I/O on libuv.
REPLICA_HEADERS = {"raft.h", "lz4frame.h", "stdarg.h", "stdio.h"}  # stdio: snprintf alone, see the symbols
REPLICA_SYMBOLS = re.compile(r"raft_(?!uv_)\w+|LZ4F_\w+|(__)?v?snprintf(_chk)?|qsort")
PURE_EXCEPTIONS = {
    "protocol/base/lq_check.c": {"stdio.h"},  # says on stderr what failed, then aborts
    "protocol/base/lq_libc.c": {"locale.h", "signal.h"},  # constant texts alone
    "protocol/base/lq_libc.h": {"sys/syscall.h"},  # numbers alone
    "protocol/base/lq_duration.c": {"stdarg.h", "stdio.h", "strings.h"},  # snprintf alone, see the symbols
    "protocol/base/lq_conf_preprocess.c": {"strings.h"},  # strncasecmp alone
    "consensus/table/lq_table_pools.c": {"stdio.h"},  # likewise
    "consensus/session/lq_request_query.c": {"stdio.h"},  # likewise
}

# Libraries, and which of their objects are pure.
REPLICA_ARCHIVE = "consensus/replica/liblq_replica.a"
PURE_ARCHIVES = {
    "protocol/liblq_protocol.a": r".*",
    "protocol/liblq_conf.a": r".*",
    "consensus/table/liblq_table.a": r".*",
    "consensus/session/liblq_session.a": r".*",
    "consensus/journal/liblq_journal.a": r".*",
    REPLICA_ARCHIVE: r".*",
    "client/libloquet.a": "|".join(path.name + ".o" for path in (tree.ROOT / "client/c/core").glob("*.c")),
}
PURE_SYMBOLS = re.compile(
    r"(__)?(mem(cpy|move|set|cmp|chr|mem|rchr)|strn?(len|cmp|chr|rchr)|str(c?spn|str))(_chk)?|abort|qsort"
    r"|(m|c|re)alloc|reallocarray|free"
    r"|__stack_chk_fail|_GLOBAL_OFFSET_TABLE_|(u8|uc|uninorm)_\w+|XXH\w+|crypto_shorthash(_siphash\w+)?"
)
SYMBOL_EXCEPTIONS = {
    "lq_duration.c.o": {"snprintf", "__snprintf_chk", "vsnprintf", "__vsnprintf_chk", "strncasecmp"},
    "lq_conf_preprocess.c.o": {"strncasecmp"},
    "lq_table_pools.c.o": {"snprintf", "__snprintf_chk"},
    "lq_request_query.c.o": {"snprintf", "__snprintf_chk"},
    "lq_check.c.o": {"stderr", "fprintf", "__fprintf_chk"},
    "lq_libc.c.o": {"newlocale", "strerror_l", "freelocale"},
    "lq_mem.c.o": {"__tls_get_addr"},  # its counters, when it was not optimised across files
}

LIBRAFT_FIELDS_FILE = "consensus/replica/engine/lq_libraft_fields.c"
# A field of a `struct raft`, or such a struct under another name than `raft`, which would hide its fields from this check.
LIBRAFT_FIELD = re.compile(r"(?:\braft|(?<!\w)\([&*][\w>.-]*raft\))(?:\.(?!h\b)|->)\w+|\bstruct raft\b[\s*]+(?!raft\b)\w+")

STORED_LEVELS = pathlib.PurePath("protocol/lq_stored_levels.h")
KNOW_STORED_LEVELS = (
    "protocol/lq_entry", "protocol/lq_feature_level.c", "protocol/lq_snapshot_format.h", str(STORED_LEVELS), "consensus/table/",
    "consensus/replica/log/lq_apply_entry.c", "consensus/replica/recovery/lq_disaster_recovery.c",
    "server/disk/lq_offline_commands.c", "client/cli/files/lq_backup_verify.c", "tests/",
)  # fmt: skip

# The folders of client/c from the bottom up. Those of one rank must not see each other.
CLIENT_RANKS = {"include": 0, "core": 1, "api": 2, "os": 2, "net": 3, "tls": 3, "held": 4, "blocking": 5, "uv": 5, "testing": 5}
# The driver calls TLS through the table in this header, and TLS uses the sockets.
CLIENT_EXCEPTIONS = {("net", "lq_client_tls.h"), ("tls", "lq_socket.h")}

ORDER_ENTRY = re.compile(r"^ \*     (lq_\w+\.c) ", re.M)
ORDER_EXCEPTIONS = {"lq_uv_wake"}  # names the loop's callback, but only schedules it

INCLUDE = re.compile(r'^\s*#\s*include\s*([<"])([^>"]+)[>"]', re.M)


def is_pure(path):
    return any(path.is_relative_to(folder) for folder in PURE_FOLDERS) and tree.layer_of(path) != "common"  # which reads files


def headers_by_layer():
    found = {layer: [] for layer in tree.LAYERS}
    for path in tree.with_suffix(".h"):
        if tree.layer_of(path) in found:
            found[tree.layer_of(path)].append(path)
    return found


def pure_headers(path):
    """System headers that a pure file may include."""
    own = REPLICA_HEADERS if tree.layer_of(path) == "replica" else set()
    return PURE_HEADERS | own | PURE_EXCEPTIONS.get(str(path), set())


def include_faults(path, owners):
    """`owners` gives, by the name of a header, the layers that have one of that name."""
    layer = tree.layer_of(path)
    for kind, name in INCLUDE.findall(tree.read(path)):
        layers = owners.get(pathlib.PurePath(name).name, set())
        if ".." in name:
            yield f"includes {name} by a way around the include folders"
        elif layers and not layers & set(SEES[layer]):
            yield f"includes {name} of {' or '.join(sorted(layers))}, which {layer} must not see"
        elif not layers and kind == '"':
            yield f"includes {name} in quotes, which no layer has"
        elif not layers and is_pure(path) and name not in pure_headers(path):
            yield f"is pure but includes <{name}>: if that is pure too, add it to PURE_HEADERS"
        elif re.match(r"raft(\.h$|/)", name) and layer not in ("replica", "tests"):
            yield f"includes <{name}>, which only the replica knows"


def check_includes(tally, headers):
    owners = {}
    for layer, paths in headers.items():
        for path in paths:
            owners.setdefault(path.name, set()).add(layer)
    for path in tree.with_suffix(".c", ".h"):
        known = tree.layer_of(path) in SEES
        tally.add(path, list(include_faults(path, owners)) if known else ["belongs to no layer"])
    for name, count in collections.Counter(path.name for layer in SEES if layer != "tests" for path in headers[layer]).items():
        if count > 1:
            tally.add(name, ["exists in several folders, with the same include guard"])


def check_libraft_fields(tally):
    for path in tree.with_suffix(".c", ".h"):
        found = LIBRAFT_FIELD.findall(tree.read(path))
        if str(path) == LIBRAFT_FIELDS_FILE:
            tally.add("libraft's fields", [] if found else [f"{path} seems to use none, so this check is worth nothing"])
        elif found and tree.layer_of(path) == "replica":
            tally.add(path, [f"has `{text}`, but only {LIBRAFT_FIELDS_FILE} may touch libraft's fields" for text in found])


def check_stored_levels(tally):
    names = re.findall(r"^#define (LQ_LEVEL_\w+)", tree.read(STORED_LEVELS), re.M)
    tally.add(STORED_LEVELS, [] if names else ["defines no level, so this check is worth nothing"])
    by_name = rf"\b(?:{'|'.join(names)})\b"
    by_number = r"(?:\blevel|_level\([^()]*\)|_in_log\([^()]*\)) (?:[<>]=?|[=!]=) [1-9]\b"
    for path in tree.with_suffix(".c", ".h"):
        if not str(path).startswith(KNOW_STORED_LEVELS):
            found = re.findall(f"{by_name}|{by_number}", tree.read(path))
            tally.add(path, [f"has `{text}`, but only the readers of stored data may know old levels" for text in found])


def archive_symbols(archive, pure):
    """(defined, [(object, name) taken from elsewhere]) of the objects of a static library whose names fit `pure`."""
    defined, taken, member = set(), [], ""
    output = subprocess.run(["nm", str(archive)], check=True, capture_output=True, text=True).stdout
    for line in output.splitlines():
        fields = line.split()
        if line.endswith(":"):
            member = line[:-1]
        elif re.fullmatch(pure, member) and len(fields) == 2:
            taken.append((member, fields[1]))
        elif re.fullmatch(pure, member) and len(fields) == 3:
            defined.add(fields[2])
    return defined, taken


def check_symbols(tally, build):
    ours = set()
    for name, pure in PURE_ARCHIVES.items():
        if not (build / name).exists():
            tally.add(name, ["was not built"])
            continue
        defined, taken = archive_symbols(build / name, pure)
        ours |= defined
        faults = [
            f"{member} takes {symbol} from outside: if that is pure, add it to PURE_SYMBOLS"
            for member, symbol in taken
            if symbol not in ours
            and not PURE_SYMBOLS.fullmatch(symbol)
            and not (name == REPLICA_ARCHIVE and REPLICA_SYMBOLS.fullmatch(symbol))
            and symbol not in SYMBOL_EXCEPTIONS.get(member, set())
        ]
        tally.add(name, faults or ([] if defined else ["no object fits " + pure]))


def check_client_folders(tally):
    paths = [path for path in tree.with_suffix(".c", ".h") if path.is_relative_to("client/c") and path.parent.name != "examples"]
    folders = {path.name: path.parent.name for path in paths}
    for path in paths:
        own = path.parent.name
        faults = [
            f"includes {name} of {folders[name]}/, which is not below {own}/"
            for _, name in INCLUDE.findall(tree.read(path))
            if folders.get(name, own) != own and CLIENT_RANKS[folders[name]] >= CLIENT_RANKS[own] and (own, name) not in CLIENT_EXCEPTIONS
        ]
        tally.add(path, faults if own in CLIENT_RANKS else ["is in no folder of CLIENT_RANKS"])


def module_files(header):
    """The sources of lq_NAME_*.h: all of its folder if that is called NAME, and otherwise lq_NAME*.c."""
    name = header.name.split("_")[1]
    pattern = "*.c" if header.parent.name == name else f"lq_{name}*.c"
    return {path.name for path in (tree.ROOT / header.parent).glob(pattern)}


def check_order(tally, header, order, objects):
    tally.add(header, [f"must list {name} if and only if it exists" for name in sorted(module_files(header) ^ set(order))])
    above = {}
    for name in order:
        built = objects.get(tree.ROOT / header.parent / name)
        defined, taken = archive_symbols(built, ".*") if built and built.exists() else (set(), [])
        faults = [f"calls {symbol} of {above[symbol]}, which {header} lists above it" for _, symbol in taken if symbol in above]
        tally.add(name, faults if defined else ["was not built"])
        above |= dict.fromkeys(defined - ORDER_EXCEPTIONS, name)


def check_calls(tally, build):
    objects = {}
    for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        words, folder = shlex.split(entry["command"]), pathlib.Path(entry["directory"])
        objects.setdefault((folder / entry["file"]).resolve(), folder / words[words.index("-o") + 1])
    for header in tree.with_suffix(".h"):
        text = tree.read(header)
        if "calls only files listed below it" in text:
            check_order(tally, header, ORDER_ENTRY.findall(text), objects)


def folder_commands(build):
    """{folder of the tree: (compile command of one of its files without output and input, where it runs)}."""
    found = {}
    for entry in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        path = pathlib.PurePath(os.path.relpath(os.path.join(entry["directory"], entry["file"]), tree.ROOT))
        words = shlex.split(entry["command"])
        quoted = ["-iquote", str(tree.ROOT / path.parent)]  # as the compiler does for a file of that folder
        found.setdefault(path.parent, ([*words[: words.index("-o")], *quoted], entry["directory"]))
    return found


def compiles(command, text):
    words, folder = command
    result = subprocess.run(
        [*words, "-fsyntax-only", "-x", "c", "-"], cwd=folder, input=text, capture_output=True, text=True
    )
    return result.returncode == 0, result.stderr


def folder_faults(folder, command, headers):
    layer = tree.layer_of(folder)
    own = [path.name for path in headers[layer] if path.parent == folder]
    layer = BUILT_WITH.get(layer, layer)
    visible = {path.name for seen in SEES[layer] for path in headers[seen]}
    worked, complaint = compiles(command, "".join(f'#include "{name}"\n' for name in own[:1]) + "extern int unused;\n")
    if not worked:
        yield f"an include of its own {own[:1]} does not compile, so this check is worth nothing: {complaint}"
    for other in (other for other in SEES if other not in SEES[layer]):
        names = [path.name for path in headers[other] if path.name not in visible]
        tries = "".join(f'#if __has_include("{name}")\n#error found {name}\n#endif\n' for name in names)
        for name in re.findall(r"error: #error found (\S+)", compiles(command, tries + "extern int unused;\n")[1]):
            yield f"{layer} can include {name} of {other}"
        if names and compiles(command, f'#include "{names[0]}"\nextern int unused;\n')[0]:
            yield f"an include of {names[0]} compiles in {layer}"


def check_build(tally, build, headers):
    commands = folder_commands(build)
    for layer in (layer for layer in SEES if layer != "tests"):
        folders = [folder for folder in commands if folder.parts and tree.layer_of(folder) == layer]
        for folder in folders:
            tally.add(f"folder {folder}", list(folder_faults(folder, commands[folder], headers)))
        if not folders:
            tally.add(f"layer {layer}", ["nothing of it is compiled"])


def main():
    build = pathlib.Path(sys.argv[1])
    tally = junit.Report("layers")
    headers = headers_by_layer()
    check_includes(tally, headers)
    check_libraft_fields(tally)
    check_stored_levels(tally)
    check_symbols(tally, build)
    check_client_folders(tally)
    check_calls(tally, build)
    check_build(tally, build, headers)
    return tally.close()


if __name__ == "__main__":
    sys.exit(main())
