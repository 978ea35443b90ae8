#!/bin/sh
# A CI step for a machine with several Android devices, which all jobs reach through one adb server. It waits up to an hour
# for a free device from devices.txt, which has one on each line, and passes the device's name to your script ./test-on.

# If a job is canceled or loses its lock, `loquet run` terminates all of the job's processes. The adb server must therefore
# start outside the job, because other jobs are using it.
adb start-server

# --leave-daemons leaves the job's background processes running when the job exits on its own. Before it exits, ./test-on must
# therefore stop any process that still uses the device.
# shellcheck disable=SC2016 # the inner shell expands the variable
exec loquet run --name "$(id -un)" --wait 1h --retry-mismatch --lease 5m --leave-daemons \
    --pool-file devices.txt "devices/$(hostname)" -- sh -c 'exec ./test-on "$LOQUET_ITEM"'
