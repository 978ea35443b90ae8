#!/bin/bash
# Builds etcd and nats-server into FOLDER, in the versions that etcd_driver/go.mod and nats_server/go.mod pin. Any Go from 1.21
# on will do: it gets the toolchain that those files name from the Go module proxy, as it does the sources.
#
# usage: tests/bench/build_rivals.sh FOLDER
set -euo pipefail

[[ $# -eq 1 && $1 != -* ]] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
folder=$(realpath -m "$1")
cd "$(dirname "$0")"
export GOTOOLCHAIN=auto GOWORK=off
status=0
# Both projects build their releases without cgo.
CGO_ENABLED=0 go -C etcd_driver build -buildvcs=false -o "$folder/etcd" go.etcd.io/etcd/server/v3 || status=$?
CGO_ENABLED=0 go -C nats_server build -buildvcs=false -o "$folder/nats-server" github.com/nats-io/nats-server/v2 || status=$?
exit "$status"
