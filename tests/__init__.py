"""All Python of the test suite is one package. Run its programs from the top folder, as in `python3 -m tests.static.check_docs`."""

import os
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]

# Tests start other programs of this package, in any directory.
os.environ["PYTHONPATH"] = str(ROOT)
sys.dont_write_bytecode = True
