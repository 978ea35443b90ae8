#!/bin/sh
# The entrypoint of a container that migrates its database, and then serves. ./migrate stands for a tool that skips the
# migrations that it has already applied, such as Django's `manage.py migrate`. If the tool takes the lock itself, as Alembic does
# with the env.py beside this file, replace the first command with `alembic upgrade head &`.
#
# Only the migration runs under the lock. If `loquet run` enclosed ./server too, the other replicas would never start.
#
# --wait 30m   must outlast your longest migration.
# & and trap   pass a stop request on. Otherwise a container that is being stopped could still begin a migration.
# || exit      keeps a replica from serving with an old schema.
loquet run --verbose --wait 30m billing/migrate -- ./migrate &
trap 'kill $!; wait; exit 143' INT TERM
wait $! || exit
exec ./server
