#!/bin/bash
# Checks the Go client: runs gofmt, go vet, staticcheck, and the tests under the race detector. The tests include the
# install commands and example programs of docs/programs/go.md.
#
# usage: client/go/check.sh [lint|test]...     (default: both)
#
# The server is $LOQUETD, or the release build in $LQ_BUILD. LQ_LONG=1 also fuzzes, and vets other platforms.
# Requires the packages from `deploy/install-deps.sh build clients`. The first run installs staticcheck into
# $LQ_BUILD, from conda-forge or through the Go module proxy.
set -uo pipefail

root=$(cd "$(dirname "$0")/../.." && pwd)
driver=$root/tests/clients/conformance/drivers/go
LOQUETD=$(realpath -m "${LOQUETD:-${LQ_BUILD:-$root/build}/release/server/loquetd}")
tools=$(realpath -m "${LQ_BUILD:-$root/build}/go-tools")
proxy=${GOPROXY:-}
# Every step uses -race, so that the standard library is compiled only once.
export LOQUETD GOFLAGS='-race -buildvcs=false' GOPROXY=off GOTOOLCHAIN=local GOWORK=off GORACE=atexit_sleep_ms=0
failed=0
# shellcheck source=../../tests/support/reports.sh
. "$root/tests/support/reports.sh"

give_up() {
    echo "check: $*" >&2
    exit 1
}

is_formatted() {
    local changes
    changes=$(gofmt -s -d "$@") && [ -z "$changes" ] && return
    echo "$changes"
    return 1
}

# Runs staticcheck. Each of its releases supports only two versions of Go, so the pinned release depends on Go's.
run_staticcheck() {
    local version
    case $(go env GOVERSION) in
    go1.21*) version=v0.4.7 ;;
    go1.22*) version=v0.5.1 ;;
    go1.2[34]*) version=v0.6.1 ;;
    go1.2[56]*) version=v0.7.0 ;;
    *) version=v0.8.2 ;;
    esac
    local directory
    directory=$tools/staticcheck-$version-$(go env GOVERSION)
    if [ $version = v0.7.0 ] && command -v micromamba >/dev/null; then # saves minutes of compiling
        directory=$("$root/tests/support/conda_tool.sh" staticcheck-$version)/bin || return
    elif [ ! -x "$directory/staticcheck" ]; then
        GOFLAGS='' GOPROXY=$proxy GOBIN=$directory go install "honnef.co/go/tools/cmd/staticcheck@$version" || return
    fi
    STATICCHECK_CACHE=$tools/cache "$directory/staticcheck" ./... &&
        (cd "$driver" && STATICCHECK_CACHE=$tools/cache "$directory/staticcheck" .)
}

fuzz() {
    local copy status=0
    # Fuzz a copy, because findings are written to the source directory.
    copy=$(mktemp -d) && cp -r ./*.go internal loquettest go.mod "$copy" || return
    GOFLAGS='' go -C "$copy" test -run '^$' -fuzz FuzzResponses -fuzztime 30s || status=$?
    GOFLAGS='' go -C "$copy" test -run '^$' -fuzz FuzzAt -fuzztime 10s || status=$?
    rm -rf "$copy"
    return "$status"
}

step_lint() {
    is_formatted . "$driver" "$root/tests/bench/etcd_driver" "$root/tests/bench/callers/go" "$root/tests/server/http/generated" &&
        go vet ./... && go -C "$driver" vet . && run_staticcheck || return
    [ "${LQ_LONG:-}" = 1 ] || return 0
    for target in darwin/arm64 windows/amd64 linux/386; do
        GOFLAGS='' GOOS="${target%/*}" GOARCH="${target#*/}" go vet ./... || return
    done
}

step_test() {
    [ -x "$LOQUETD" ] || give_up "no server binary at $LOQUETD: build it, or set LOQUETD"
    gotestsum --junitfile "$(new_report go)" -- -count=1 -vet=off -parallel 16 -p 1 -timeout 5m ./... || return
    [ "${LQ_LONG:-}" != 1 ] || fuzz
}

for program in go gotestsum; do
    command -v $program >/dev/null || give_up "$program is not in PATH: run deploy/install-deps.sh clients"
done
cd "$root/client/go" || exit 1
[ $# -gt 0 ] || set -- lint test
for step; do
    case $step in
    lint) test_case --count "$(find . "$driver" -name '*.go' | wc -l)" "gofmt, go vet and staticcheck" step_lint ;;
    test) step_test ;;
    *) give_up "unknown step '$step': expected lint or test" ;;
    esac || failed=1
done
[ "$failed" -eq 0 ]
