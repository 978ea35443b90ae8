"""Asks Porcupine (tests/support/porcupine) whether the history of a cluster is linearizable."""

import json
import os
import subprocess
from typing import NamedTuple

from tests.support.lqprograms import BUILD

PROGRAM = BUILD / "porcupine/linearizability"
LINEARIZABLE, VIOLATED, NO_VERDICT = 0, 1, 2
TIMEOUT_S = 60
IS_OFF = os.environ.get("LQ_PORCUPINE") == "off"  # for the quick run, which has no Go


class Verdict(NamedTuple):
    status: int
    text: str


def check(events, timeout_s=TIMEOUT_S):
    """Only LINEARIZABLE is a pass. A search that times out or crashes has NO_VERDICT."""
    if not os.access(PROGRAM, os.X_OK):
        return Verdict(NO_VERDICT, f"Porcupine: no verdict: {PROGRAM} is missing; run tests/support/porcupine/check.sh build")
    lines = "\n".join(json.dumps(event) for event in events if event["e"] in ("open", "send", "recv", "shut"))
    done = subprocess.run([PROGRAM, f"-timeout={timeout_s:f}s"], input=lines, capture_output=True, text=True, check=False)
    if done.returncode in (LINEARIZABLE, VIOLATED, NO_VERDICT):
        return Verdict(done.returncode, (done.stdout + done.stderr).strip())
    return Verdict(NO_VERDICT, f"Porcupine: no verdict: it ended with status {done.returncode}\n{done.stderr}")
