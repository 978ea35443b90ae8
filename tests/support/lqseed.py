"""The seed of the tests' random choices: LQ_SEED, or else a new one in each process. The report of a failed test shows it."""

import os
import random

SEED = int(os.environ.get("LQ_SEED") or random.SystemRandom().randrange(1 << 32))
