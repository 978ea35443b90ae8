#!/bin/bash
# The guest's shell, on its second serial port. It reads one command per line, in base64, and prints @@STATUS after the
# command's output, and once when it starts.
set -o pipefail
exec <>/dev/ttyS1 >&0 2>&0
stty raw -echo
mount --mkdir /dev/vdb /src && cd /src || echo "cannot mount the source tree"
echo @@0
while read -r line; do
    # Programs get a file, because Docker would flood a terminal with progress bars.
    eval "$(base64 -d <<<"$line")" </dev/null >/run/output 2>&1
    status=$?
    cat /run/output
    echo "@@$status"
done
