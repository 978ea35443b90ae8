#!/usr/bin/env bash
# Benchmarks a Loquet cluster against a three-node etcd and the minimal durable baseline (durable_baseline.h), using the
# same load generator and workload in alternating rounds. Prints medians and ratios, and fails if a goal in
# cluster_report.py is missed.
#
#   LOQUETD=path/to/loquetd LQ_BENCH=path/to/lq_bench tests/bench/compare_cluster.sh [options]     (--help lists them)
#
# The binaries default to the release build. Missing packages are installed with apt-get, as root or with sudo. All
# servers listen on free ports of 127.0.0.1, use a temporary directory, and are removed on exit.
# Exit status: 0 all goals met, 1 a goal missed or a run failed, 64 invalid options, 69 a missing dependency.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
case " $* " in
*" --help "* | *" -h "*) ;;
*) "$here/../../deploy/install-deps.sh" bench ;;
esac
exec /usr/bin/python3 "$here/compare_cluster.py" "$@"
