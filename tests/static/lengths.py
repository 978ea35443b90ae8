"""Prints the longest functions and files, in C, Python and shell: where to look for what could be two things.

usage: python3 -m tests.static.lengths [N]     (20 of each)
"""

import ast
import sys
from collections.abc import Iterator

from tests.static import tree

# A function: its length, and where it begins.
Found = tuple[int, str]


def bodies(lines: list[str], opens: str) -> Iterator[tuple[int, int]]:
    """The first and last line of each body that ends with a brace in the first column (see .clang-format)."""
    begin = None
    for at, line in enumerate(lines):
        if line == "}" and begin is not None:
            yield begin, at
            begin = None
        elif line.endswith(opens) and not line.startswith(" "):
            begin = at


def c_functions(lines: list[str]) -> Iterator[tuple[int, int, str]]:
    for begin, end in bodies(lines, "{"):
        if lines[begin] == "{":  # else a struct, an enum or a table
            while begin > 0 and lines[begin - 1] and lines[begin - 1][-1] not in ";}/" and lines[begin - 1][0] != "#":
                begin -= 1
            yield begin, end, lines[begin]


def functions(path, text: str) -> Iterator[tuple[int, int, str]]:
    """First line, last line (both from 0) and name of each function."""
    lines = text.split("\n")
    if path.suffix in (".c", ".h"):
        yield from c_functions(lines)
    elif path.suffix == ".py":
        for node in ast.walk(ast.parse(text)):
            if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef)):
                yield node.lineno - 1, node.end_lineno - 1, node.name
    else:
        for begin, end in bodies(lines, "() {"):
            yield begin, end, lines[begin]


def show(title: str, found: list[Found], most: int) -> None:
    print(title)
    for length, where in sorted(found, reverse=True)[:most]:
        print(f"{length:6}  {where}")


def main() -> int:
    if sys.argv[1:] and not sys.argv[1].isdecimal():
        print(__doc__.strip())
        return 0 if sys.argv[1] in ("-h", "--help") else 64
    most = int(sys.argv[1]) if sys.argv[1:] else 20
    files: list[Found] = []
    parts: list[Found] = []
    for path in tree.with_suffix(".c", ".h", ".py", ".sh"):
        text = tree.read(path)
        files.append((text.count("\n"), str(path)))
        parts += [(end + 1 - begin, f"{path}:{begin + 1}  {name}") for begin, end, name in functions(path, text)]
    show("Lines of the longest functions", parts, most)
    show("Lines of the longest files", files, most)
    return 0


if __name__ == "__main__":
    sys.exit(main())
