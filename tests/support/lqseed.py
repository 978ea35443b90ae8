"""The seed of the tests' random choices: see seed.sh. The report of a failed test shows it."""

import os
import pathlib
import subprocess

SEED = int(os.environ.get("LQ_SEED") or subprocess.check_output([pathlib.Path(__file__).with_name("seed.sh")]))
