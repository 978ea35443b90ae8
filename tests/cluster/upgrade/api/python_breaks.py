"""Prints the breaking changes that griffe finds. Its own command compares only Git references, in a new work tree.

usage: python_breaks.py OLD_SRC NEW_SRC
"""

import sys

import griffe

old, new = (griffe.load("loquet", search_paths=[folder], resolve_aliases=True, allow_inspection=False) for folder in sys.argv[1:])
for breakage in griffe.find_breaking_changes(old, new):
    print(f"{breakage.obj.path}: {breakage.kind.value}: {breakage.old_value} -> {breakage.new_value}")
