#!/bin/sh
# Starts four workers, each with an ID from 0 to 1023 that no other worker has. If no others are running, they get 0 to 3.
# A worker that is killed or loses its lock is not restarted. The script waits for the others to end, and then exits with 1.

workers='' failed=0
# Without this trap, the workers would keep running if the script is canceled.
trap 'kill $workers || :; wait; exit 1' HUP INT TERM
for _ in 1 2 3 4; do
    # The pause protects Snowflake IDs, which combine the worker ID with a timestamp. Loquet reuses a free ID immediately, so a
    # worker whose clock is behind its predecessor's could generate the same Snowflake IDs again. The pause prevents that as
    # long as the clocks differ by less than two seconds.
    # shellcheck disable=SC2016 # the inner shell expands the variable
    loquet run --wait forever --pool 1024 worker-ids -- sh -c 'sleep 2; exec ./worker --id "$LOQUET_SLOT"' &
    workers="$workers $!"
done
for worker in $workers; do wait "$worker" || failed=1; done
exit "$failed"
