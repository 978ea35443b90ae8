#!/bin/sh
# Runs a unit test under the command in LQ_LAUNCHER, if set, so that one build can be tested with and without valgrind.
# Normally each test case is forked, and valgrind checks it for leaks when it exits. The tests with CK_FORK=no below
# clean up after every case. They can therefore run all cases in one process, which halves the time.
if [ -n "${LQ_LAUNCHER:-}" ]; then
    case ${1##*/} in
    test_engine* | test_replica* | test_proposer* | test_links* | test_admin* | test_members* | test_snapshot*)
        export CK_FORK=no
        ;;
    *_fork) # Skip the leak check: a forked child always leaks the memory held by the parent's other threads.
        LQ_LAUNCHER="$LQ_LAUNCHER --leak-check=no"
        ;;
    esac
fi
# shellcheck disable=SC2086 # split into a command and its options
exec ${LQ_LAUNCHER:-} "$@"
