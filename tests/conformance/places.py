"""Where things are. Importing this lets the programs of this folder import the libraries of other tests."""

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
    """Fields for `open`: the files that the libraries of the tests export when LQ_TLS=1 makes their servers speak TLS."""
    return {name: os.environ[f"LOQUET_TLS_{name.upper()}"] for name in ("cert", "key", "ca")} if os.environ.get("LQ_TLS") else {}
