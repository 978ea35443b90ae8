#!/bin/bash
# Installs and builds what the benchmarks need, and runs measure.py with the given options (see --help). It installs
# Redis and ZooKeeper without starting their services, as root or with sudo. It builds the release preset, the last
# release in build/baseline, and etcd and NATS in build/rivals.
set -euo pipefail

root=$(cd "$(dirname "$0")/../.." && pwd)
case " $* " in
*" -h "* | *" --help "* | *" --report "*) ;;
*)
    "$root/deploy/install-deps.sh" build test bench clients
    "$root/deploy/install-deps.sh" zookeeper || echo "measure: continuing without ZooKeeper" >&2
    env -C "$root" cmake --preset release -DLOQUET_TESTS=ON -DLOQUET_BENCH=ON >/dev/null
    env -C "$root" cmake --build --preset release -j "${LQ_JOBS:-2}" --target loquetd loquet lq_bench lq_conformance
    "$root/tests/bench/build_rivals.sh" "$root/build/rivals" || echo "measure: continuing without etcd or NATS" >&2
    if [[ " $* " != *" --baseline"* && " $* " != *[\ =]"baseline "* ]]; then
        "$root/tests/cluster/upgrade/build_last_release.sh" --optimised "$root/build/baseline" ||
            echo "measure: cannot build the last release; three sections need it, or --without baseline" >&2
    fi
    ;;
esac
PYTHONPATH=$root exec /usr/bin/python3 -B -m tests.bench.measure "$@"
