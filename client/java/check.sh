#!/bin/bash
# Builds and checks the Java libraries.
#
# usage: client/java/check.sh [build|lint|test|previous]...     (default: the first three)
#   build   runs the install command of docs/programs/java.md, with compiler warnings as errors
#   lint    runs Checkstyle and SpotBugs on that build
#   test    runs the tests, including those against a real server (*IT) and the manual's examples
#   previous   tests the adapters of that build with the previous major versions of their frameworks
#
# The server is $LOQUETD, or the release build in $LQ_BUILD. Maven's local repository is in $LQ_BUILD, and the first run
# fills it from Maven Central. Requires the packages from `deploy/install-deps.sh build clients`.
set -uo pipefail

root=$(cd "$(dirname "$0")/../.." && pwd)
out=$(realpath -m "${LQ_BUILD:-$root/build}")
LOQUETD=$(realpath -m "${LOQUETD:-$out/release/server/loquetd}")
export LOQUETD
options=(--batch-mode --quiet -Plint "-Dmaven.repo.local=$out/maven")
# shellcheck source=../../tests/support/reports.sh
. "$root/tests/support/reports.sh"

give_up() {
    echo "check: $*" >&2
    exit 1
}

# Debian's Maven ends its output with a terminal reset and no line feed, even in batch mode.
maven() {
    mvn -f client/java "${options[@]}" "$@" 2>&1 | sed 's/\x1b\[0m//g'
}

step_build() {
    local command
    read -ra command < <(grep -m1 '^mvn ' docs/programs/java.md) || give_up "docs/programs/java.md has no install command"
    "${command[@]}" "${options[@]}"
}

step_lint() {
    test_case --count "$(find client/java tests -name '*.java' -not -path '*/target/*' | wc -l)" "Checkstyle and SpotBugs" \
        maven checkstyle:check spotbugs:check
}

step_test() {
    local report status=0
    [ -x "$LOQUETD" ] || give_up "no server binary at $LOQUETD: build it, or set LOQUETD"
    # The tests of virtual threads use this JDK, and report a skip without it.
    LQ_JDK_21=$(LQ_BUILD=$out tests/support/conda_tool.sh jdk-21) || [ $? -eq 77 ] || return
    export LQ_JDK_21
    rm -rf client/java/*/target/surefire-reports
    maven "$@" --fail-at-end surefire:test -DforkCount=1 '-Dtest=*Test,*IT' || status=$?
    for report in client/java/*/target/surefire-reports/TEST-*.xml; do
        cat "$report" >"$(new_report surefire)" || status=1
    done
    return "$status"
}

command -v mvn >/dev/null || give_up "mvn is not in PATH: run deploy/install-deps.sh clients"
cd "$root" || exit 1
[ $# -gt 0 ] || set -- build lint test
for step; do
    case $step in
    build) step_build ;;
    lint) step_lint ;;
    test) step_test ;;
    previous) step_test -pl shedlock,spring,starter -Dshedlock.version=6.10.0 -Dspring-integration.version=6.5.10 -Dspring-boot.version=3.5.16 \
        -Dmaven.test.dependency.excludes=org.springframework.boot:spring-boot-health ;;
    *) give_up "unknown step '$step': expected build, lint, test or previous" ;;
    esac || exit
done
