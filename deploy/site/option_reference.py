"""Generates the Markdown reference for loquetd's options. It compiles and prints the option table, because --help
does not show the allowed ranges."""

import subprocess
import tempfile
from pathlib import Path
from typing import NamedTuple

from site_pages import plain

SOURCE = "server/config/lq_option_table.c"
PRINTER = r"""
#include "lq_option_parse.h"
#include <inttypes.h>
#include <stdio.h>

int main(void)
{
    size_t n;
    for (const struct lq_option *o = lq_options(&n); n > 0; n--, o++) {
        const char *group = "";
        switch (o->group) { CASES }
        printf("%s\t%s\t%s\t%s\t%s\t%" PRIu64 "\t%" PRIu64 "\t%d\n", o->name, o->argument ? o->argument : "", o->help,
               o->initial, group, o->min, o->max, o->is_flag_only);
    }
}
"""
GROUPS = {
    "GENERAL": "General",
    "ADDRESSES": "Addresses",
    "SECURITY": "TLS and access control",
    "LIMITS": "Limits and quotas",
    "DIAGNOSTICS": "Diagnostics",
    "IN_MEMORY": "Lazy expiry",
    "CLUSTER": "Cluster membership",
    "TUNING": "Raft and storage tuning",
    "OFFLINE": "Maintenance commands",
}
UNITS = {"BYTES": (("G", 1 << 30), ("M", 1 << 20), ("K", 1 << 10)), "TIME": (("h", 3600), ("m", 60), ("s", 1))}
INTRODUCTION = """# Server options

Each `loquetd` option can be set as a flag, an environment variable, or a key in the [`--config`](#--config) file. Flags override
environment variables, which override the file. The file has [libconfig](https://hyperrealm.github.io/libconfig/)'s syntax, as
in [loquetd.conf](../../deploy/loquetd.conf).
The [CLI](commands.md#loquet-help-configuration) has its own settings.

BYTES may end in `K`, `M` or `G`. A TIME is in seconds, or ends in `s`, `m` or `h`. In the file, put a value with a unit in quotes.
"""


class Option(NamedTuple):
    name: str
    argument: str
    help: str
    default: str
    group: str
    least: int
    most: int
    is_flag_only: bool


def read(root: Path, work: Path) -> list[Option]:
    """Returns loquetd's options. Compilation fails if an option group is missing from GROUPS."""
    source = PRINTER.replace("CASES", " ".join(f'case LQ_GROUP_{group}: group = "{group}"; break;' for group in GROUPS))
    headers = [path for layer in ("server/config", "consensus", "protocol") for path in (root / layer).rglob("*.h")]
    folders = sorted({f"-I{path.parent}" for path in headers})
    command = ["cc", "-D_GNU_SOURCE", "-Werror=switch", *folders, "-o", str(work / "options"), SOURCE, "-xc", "-"]
    subprocess.run(command, input=source, cwd=root, check=True, capture_output=True, text=True)
    table = subprocess.run([work / "options"], check=True, capture_output=True, text=True).stdout
    return [
        Option(name, argument, text, default, group, int(least), int(most), only == "1")
        for name, argument, text, default, group, least, most, only in (line.split("\t") for line in table.splitlines())
    ]


def as_typed(number: int, argument: str) -> str:
    return next((f"{number // size}{unit}" for unit, size in UNITS.get(argument, ()) if number and number % size == 0), str(number))


def entry(option: Option) -> str:
    key = option.name.replace("-", "_")
    facts = ["`" + f"--{option.name} {option.argument}".strip() + "`"]
    facts.append("flag only" if option.is_flag_only else f"`LOQUETD_{key.upper()}`")
    if option.default and not option.is_flag_only:
        facts.append(f"default `{option.default}`")
    if option.most:
        facts.append(f"from `{as_typed(option.least, option.argument)}` to `{as_typed(option.most, option.argument)}`")
    title = f"--{option.name}" if option.is_flag_only else key
    text = option.help if option.argument == "LEVEL" else option.help[0].upper() + option.help[1:]
    return f"### `{title}`\n\n{plain(text)}.\\\n{' · '.join(facts)}\n"


def page(root: Path) -> str:
    with tempfile.TemporaryDirectory() as work:
        options = read(root, Path(work))
    parts = [INTRODUCTION]
    for group, title in GROUPS.items():
        parts += [f"## {title}\n", *(entry(option) for option in options if option.group == group)]
    return "\n".join(parts)
