"""Paths used by the suite. Importing this module also adds the helper directories of other test suites to sys.path."""

import os
import sys
from pathlib import Path

sys.dont_write_bytecode = True

HERE = Path(__file__).resolve().parent
ROOT = HERE.parent.parent
BUILD = Path(os.environ.get("LQ_BUILD") or ROOT / "build").resolve()
C_BUILD = BUILD / os.environ.get("LQ_PRESET", "release")

sys.path += [str(HERE.parent / folder) for folder in ("integration", "cluster", "judge")]
os.environ.setdefault("LOQUETD", str(C_BUILD / "server" / "loquetd"))


def tls_files():
    """Returns the TLS file paths for a driver's `open` command, or {} without TLS.

    With LQ_TLS=1, the test helpers enable TLS on the servers and put these paths in the environment.
    """
    return {name: os.environ[f"LOQUET_TLS_{name.upper()}"] for name in ("cert", "key", "ca")} if os.environ.get("LQ_TLS") else {}
