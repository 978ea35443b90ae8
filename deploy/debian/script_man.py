#!/usr/bin/python3
"""Generates the man page of a shell script from its --help output. Run it from the root of the source tree.

usage: script_man.py FOLDER VERSION SCRIPT SECTION SUMMARY
"""

import importlib
import pathlib
import re
import sys

RELATED = ("loquet(1)", "loquet-setup(1)", "loquetd(8)", "loquet-install-node(8)")


def main() -> None:
    sys.path.insert(0, "client/man")
    man = importlib.import_module("make_man")
    folder, version, script, section, summary = sys.argv[1:]
    name = pathlib.Path(script).name
    intro, usage, rest = re.split(r"^usage: (.*)\n", man.help_of(script), maxsplit=1, flags=re.M)
    page = man.Page(name, section, version)
    page.add("NAME", [name + " \\- " + summary])
    page.add("SYNOPSIS", [man.bold(usage)])
    page.add("DESCRIPTION", [".ad l", *man.paragraphs(intro)[1:]])
    page.add("OPTIONS", man.rows(rest.split("\n")))
    page.add("SEE ALSO", [", ".join(other for other in RELATED if other != f"{name}({section})")])
    page.write(pathlib.Path(folder))


if __name__ == "__main__":
    main()
