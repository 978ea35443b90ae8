"""All Python of the test suite is one package. Run its programs from the top folder, as in `python3 -m tests.static.check_docs`."""

import os
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]

# Tests start other programs of this package, in any directory.
_paths = [str(ROOT), *os.environ.get("PYTHONPATH", "").split(os.pathsep)]
os.environ["PYTHONPATH"] = os.pathsep.join(dict.fromkeys(filter(None, _paths)))

# A run starts hundreds of these programs. They share their bytecode in the build directory, and write none to the source tree.
BYTECODE = ROOT / (os.environ.get("LQ_BUILD") or "build") / "bytecode"
sys.dont_write_bytecode = not os.access(BYTECODE.parent, os.W_OK)
if not sys.dont_write_bytecode:
    sys.pycache_prefix = str(BYTECODE)
