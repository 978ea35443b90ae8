#!/bin/bash
# Builds Loquet and runs its tests. Prints one line per part (a build step or test suite), and the progress after
# 30 s of silence. Ends with "N passed, N failed". See docs/internals/testing.md.
#
# usage: tests/run.sh [--all | --release | --platforms | --soak MINUTES] [--only NAME]... [--resume] [--serial] [--strict] [--list]
#   (no option)     the quick run: unit tests, simulated clusters, and a real one under faults
#   --all           everything that CI runs
#   --release       also the slow parts; --long is another name for it
#   --platforms     the Debian packages, a virtual machine, valgrind, and other distributions, processors and language versions
#   --soak MINUTES  failover tests, the simulator and the fuzzers on fresh seeds, for about that long. Builds and
#                   each part's first round always finish. A part stops at its first failure.
#   --only NAME     only this part or group, and its dependencies; NAME may be a pattern such as 'static-*'
#   --resume        leave out the parts that have passed on the same source tree and variables, with any seed
#   --serial        run one part at a time
#   --strict        fail on any skip that tests/skips.txt does not list; a part that --only names exactly
#                   always fails if it is skipped as a whole
#   --list          print the table of parts and groups
#
# Variables:
#   LQ_BUILD                   the directory for builds and logs (default: build/)
#   LQ_JOBS, LOQUET_TEST_JOBS  parallelism of builds (default: 2, or all cores in the quick run), and of pytest within a part
#   LQ_SEED                    the seed of randomized tests (default: derived from the commit); a soak ignores it
#   LQ_SEEDS, LQ_OPS           rounds and operations of randomized unit tests
#   SIM_SEEDS, LQ_JUDGE_SEEDS  seeds for the simulator, and for the tests of the history checkers
#   LQ_FAULTS_ROUNDS, LQ_POWER_ROUNDS   power failures of one process, and of a whole cluster
#   LQ_JEPSEN_SECONDS, LQ_LIBRARY_SECONDS, LQ_HURT_SECONDS, FUZZ_SECONDS
#                              duration of jepsen, library, clients-hurt and each fuzz target
#   LQ_LONG=1                  exhaustive variants, which can take hours, and 20 times the time limits
#   CK_TIMEOUT_MULTIPLIER      scales the timeouts within unit tests
#   LQ_TLS=1                   mTLS for the servers that Python tests start
#   LQ_WERROR                  whether compiler warnings are errors (default: ON); never in the quick build
set -euo pipefail
# shellcheck source=../deploy/deps/environment.sh
. "$(dirname "$0")/../deploy/deps/environment.sh"
# shellcheck source=../deploy/deps/table.sh
. "$top/deploy/deps/table.sh"

case " $* " in
*" -h "* | *" --help "*) exec sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" ;;
*" --list "*) exec cat "$top/tests/parts.txt" ;;
esac
cd "$top"
require_writable "$builds/test-logs"
deploy/install-deps.sh quick # here, where sudo can ask for a password
activate_deps
LQ_TEST_PYTHON=$(test_python)
export LQ_TEST_PYTHON
PYTHONPATH=$top exec tests/support/seed.sh "$LQ_TEST_PYTHON" -B -m tests.support.runner.main "$@"
