#!/bin/bash
# Builds Loquet and runs its tests. Prints one line per part (a build step or test suite) and ends with "N passed, N
# failed". See docs/testing.md.
#
# usage: tests/run.sh [--all | --long] [--only NAME]... [--serial] [--strict] [--list]
#   (no option)   the quick run: a sample of every kind of test
#   --all         everything that CI runs
#   --long        every part, with more seeds and longer fault injection; runs overnight
#   --only NAME   only this part and its dependencies; NAME may be a pattern such as 'static-*'
#   --serial      run one part at a time
#   --strict      fail if a part cannot run on this machine; implied for a part that --only names exactly
#   --list        print the table of parts
# LQ_BUILD sets the directory for builds and logs (default: build/).
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
case " $* " in
*" -h "* | *" --help "*) exec sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" ;;
esac
# A bare Debian has no Python, or only python3-minimal.
/usr/bin/python3 -c 'import concurrent.futures' 2>/dev/null || "$root/deploy/install-deps.sh" build test
exec /usr/bin/python3 -B "$root/tests/runner/main.py" "$@"
