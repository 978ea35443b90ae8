# shellcheck shell=bash
# Functions that leave JUnit reports in $LQ_REPORTS, where tests/run.sh reads them. Sourced by parts.sh and by each
# check.sh. When LQ_REPORTS is unset, as in a check.sh run by hand, the reports are discarded.

# new_report NAME: creates an empty report and prints its path. If the tool then writes nothing, the part fails.
new_report() {
    if [ -n "${LQ_REPORTS:-}" ]; then
        mktemp "$LQ_REPORTS/$1-XXXXXX.xml"
    else
        echo /dev/null
    fi
}

# run_pytest ARGUMENT...: runs pytest with Debian's Python, or with $PYTEST_PYTHON.
run_pytest() {
    "${PYTEST_PYTHON:-/usr/bin/python3}" -m pytest --junitxml="$(new_report pytest)" "$@"
}
