#!/bin/sh
# Runs write.sql under the lock, with its fencing token. See "Other databases" in docs/programs/protect-data.md.
# SQLite continues a transaction after an error, so stop at the first error, as -bail does, and roll back.

# shellcheck disable=SC2016 # the inner shell expands the token
loquet run report -- sh -c 'sqlite3 -bail -cmd ".timeout 10000" -cmd ".parameter set :token $LOQUET_TOKEN" app.db < write.sql'
