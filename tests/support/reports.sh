# shellcheck shell=bash
# Functions that leave JUnit reports in $LQ_REPORTS, where tests/run.sh reads them. Sourced by parts.sh and by each
# check.sh. When LQ_REPORTS is unset, as in a check.sh run by hand, they overwrite those of the last such run.

scratch_reports=$(realpath -m "${LQ_BUILD:-$(dirname "${BASH_SOURCE[0]}")/../../build}")/test-logs/by-hand

# new_report NAME: creates an empty report and prints its path. If the tool then writes nothing, the part fails.
new_report() {
    if [ -n "${LQ_REPORTS:-}" ]; then
        mktemp "$LQ_REPORTS/$1-XXXXXX.xml"
    else # Not /dev/null, because ctest replaces its report by renaming another file.
        mkdir -p "$scratch_reports" && echo "$scratch_reports/$1.xml"
    fi
}

# run_pytest ARGUMENT...: runs pytest with Debian's Python, or with $PYTEST_PYTHON.
run_pytest() {
    "${PYTEST_PYTHON:-/usr/bin/python3}" -m pytest --junitxml="$(new_report pytest)" "$@"
}

xml_text() {
    LC_ALL=C tr -cd '\11\12\40-\176' | sed 's/&/\&amp;/g; s/</\&lt;/g; s/>/\&gt;/g; s/"/\&quot;/g'
}

# test_case [--count N] NAME COMMAND...: runs the command as one test, and returns its exit status. The command runs
# without `set -e`, and the last line that it prints should say why it failed. A pass counts N times, as for N seeds.
test_case() {
    local count=1 report log status=0
    [ "$1" != --count ] || { count=$2 && shift 2; }
    report=$(new_report case) log=$(mktemp)
    (set -o pipefail && "${@:2}" 2>&1 | tee "$log") || status=$?
    {
        echo "<testsuite><testcase name=\"$(xml_text <<<"$1")\" assertions=\"$count\">"
        [ $status -eq 0 ] || echo "<failure message=\"$(tail -n 1 "$log" | xml_text)\">$(tail -n 60 "$log" | xml_text)</failure>"
        echo "</testcase></testsuite>"
    } >"$report"
    rm "$log"
    return $status
}

# skip_case NAME REASON
skip_case() {
    echo "skipped $1: $2"
    echo "<testsuite><testcase name=\"$(xml_text <<<"$1")\"><skipped message=\"$(xml_text <<<"$2")\"/></testcase></testsuite>" \
        >"$(new_report case)"
}

# skip_part REASON: ends a part that cannot run on this machine.
skip_part() {
    skip_case "the whole part" "$1"
    exit 77
}
