"""Paths used by the suite. Importing this module also sets LOQUETD."""

import os
from pathlib import Path

from tests.support.lqprograms import BUILD

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
C_BUILD = BUILD / os.environ.get("LQ_PRESET", "release")

os.environ.setdefault("LOQUETD", str(C_BUILD / "server" / "loquetd"))


def tls_files():
    """Returns the TLS file paths for a driver's `open` command, or {} without TLS.

    With LQ_TLS=1, the test helpers enable TLS on the servers and put these paths in the environment.
    """
    return {name: os.environ[f"LOQUET_TLS_{name.upper()}"] for name in ("cert", "key", "ca")} if os.environ.get("LQ_TLS") else {}
