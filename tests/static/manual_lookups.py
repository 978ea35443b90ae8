"""Finds the tests' calls of tests/support/lqmanual.py without importing the tests, which need programs and packages."""

import ast
import functools
import pathlib
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from tests.static import tree
from tests.support import lqmanual

FUNCTIONS = {function.__name__: function for function in lqmanual.LOOKUPS}


class Lookup(NamedTuple):
    place: str
    function: Callable[..., Any]
    arguments: list[str]


@functools.cache
def module(path: pathlib.PurePath) -> ast.Module:
    return ast.parse(tree.read(path))


def value_of(node: ast.expr, path: pathlib.PurePath) -> Any:
    """Returns the value of a literal, or of a name that the module assigns a literal to or imports. Otherwise returns None."""
    if not isinstance(node, ast.Name):
        return node.value if isinstance(node, ast.Constant) else None
    for statement in module(path).body:
        if isinstance(statement, ast.Assign):
            for name, value in zip(*(getattr(side, "elts", [side]) for side in (statement.targets[0], statement.value))):
                if getattr(name, "id", None) == node.id:
                    return value_of(value, path)
        elif isinstance(statement, ast.ImportFrom) and node.id in (each.name for each in statement.names):
            source = pathlib.PurePath(f"{statement.module}".replace(".", "/") + ".py")
            return value_of(node, source) if (tree.ROOT / source).exists() else None
    return None


def lookups() -> Iterator[Lookup]:
    """Yields the calls whose arguments are all constants."""
    for path in tree.with_suffix(".py"):
        if "lqmanual" in tree.read(path):
            for call in (node for node in ast.walk(module(path)) if isinstance(node, ast.Call)):
                if function := FUNCTIONS.get(ast.unparse(call.func).removeprefix("lqmanual.")):
                    arguments = [value_of(each, path) for each in call.args]
                    if all(arguments):
                        yield Lookup(f"{path}:{call.lineno}", function, arguments)


def faults() -> Iterator[str]:
    for place, function, arguments in lookups():
        try:
            function(*arguments)
        except (lqmanual.NotInManual, FileNotFoundError) as problem:
            yield f"{problem}: restore it, or change {place}"
