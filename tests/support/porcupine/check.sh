#!/bin/bash
# Builds and checks the program that runs Porcupine on histories.
#
# usage: tests/support/porcupine/check.sh [build|test]...     (default: both)
#   build   builds $LQ_BUILD/porcupine/linearizability; the first run fetches Porcupine through the Go module proxy
#   test    runs gofmt and go vet, and tests that program on scripted and generated histories
#
# Requires the packages from `deploy/install-deps.sh test clients`.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
LQ_BUILD=$(realpath -m "${LQ_BUILD:-$here/../../../build}")
export LQ_BUILD GOFLAGS=-buildvcs=false GOTOOLCHAIN=local GOWORK=off PYTHONDONTWRITEBYTECODE=1
# shellcheck source=../reports.sh
. "$here/../reports.sh"

give_up() {
    echo "check: $*" >&2
    exit 1
}

step_build() {
    go build -o "$LQ_BUILD/porcupine/linearizability" .
}

step_test() {
    local changes
    changes=$(gofmt -s -d .) || true # go vet reports syntax errors.
    [ -z "$changes" ] || give_up "run gofmt -s -w:"$'\n'"$changes"
    go vet .
    run_pytest --timeout=0 test_model.py
}

command -v go >/dev/null || give_up "go is not in PATH: run deploy/install-deps.sh clients"
cd "$here"
[ $# -gt 0 ] || set -- build test
for step; do
    case $step in
    build | test) "step_$step" ;;
    *) give_up "unknown step '$step': expected build or test" ;;
    esac
done
