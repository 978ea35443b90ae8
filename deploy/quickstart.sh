#!/bin/bash
# A one-minute tour of Loquet. Builds it, starts a local three-node cluster, and kills the leader while one client holds
# a lock and another waits for it. Safe to run again; it stops everything it started when it exits. Installs missing
# Debian packages, which requires root or sudo.
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
cd "$root"
build=${LQ_BUILD:-$root/build}/release
scratch=$(mktemp -d)
export LOQUET_CLUSTER_DIR=$scratch/cluster
waiter=

# shellcheck disable=SC2317 # run by trap
clean_up() {
    if [ -n "$waiter" ]; then
        kill "$waiter" 2>/dev/null || true
    fi
    wait
    if [ -d "$LOQUET_CLUSTER_DIR" ]; then
        deploy/cluster.sh destroy >/dev/null 2>&1 || true
    fi
    rm -rf "$scratch"
}
trap clean_up EXIT
trap 'exit 130' INT TERM

step() {
    printf '\n%s\n' "$*"
}

die() {
    echo "quickstart: $*" >&2
    exit 1
}

# Prints a command, runs it, and prints its output indented. The output is also saved in $scratch/last.
show() {
    local word line=
    for word in "$@"; do
        [[ $word != *[\ \"\$]* ]] || word="'$word'"
        line="$line $word"
    done
    echo "    \$$line"
    "$@" 2>&1 | tee "$scratch/last" | sed 's/^/      /'
}

# Prints the fencing token from a file that holds the output of `loquet acquire`.
token_in() {
    grep -x -m1 '[0-9]*' "$1"
}

step "Setting up and building (the first time takes a few minutes) ..."
deploy/install-deps.sh build
deploy/build.sh
PATH=$build/server:$build/client/cli:$PATH

step "A cluster of three nodes, each a process with a disk of its own. The first start runs 'loquet cluster init':"
begin=$SECONDS
show deploy/cluster.sh start
show deploy/cluster.sh status
eval "$(deploy/cluster.sh env)"
IFS=, read -r -a node <<<"$LOQUET_ENDPOINTS"
grep -q leader "$scratch/last" || die "no node leads"

step "Let node 3 lead, to kill it later:"
show loquet member transfer 3

step "Through node 1, take a lock for at most 60 seconds. The token is your proof, and grows with every grant:"
show loquet acquire --endpoints "${node[0]}" --name web-1 --lease 60 backup
first=$(token_in "$scratch/last")

step "Through node 2, a second taker waits in the queue, first come, first served:"
echo "    \$ loquet acquire --endpoints ${node[1]} --name web-2 --wait 30 backup &"
loquet acquire --endpoints "${node[1]}" --name web-2 --wait 30 backup >"$scratch/waiter" 2>&1 &
waiter=$!
until [[ $(loquet show backup) == *web-2* ]]; do
    kill -0 "$waiter" 2>/dev/null || die "the waiter did not wait: $(cat "$scratch/waiter")"
    sleep 0.05
done
echo "      (it waits)"

step "Everybody can see who holds what, and who waits:"
show loquet locks
grep -q 'backup.*web-1' "$scratch/last" || die "the holder is not listed"
show loquet show backup

step "Each node has a page that shows the same in a browser, as long as it runs:"
show deploy/cluster.sh page

step "Now the leader dies:"
show deploy/cluster.sh kill 3
[ ! -s "$scratch/waiter" ] || die "the waiter was disturbed: $(cat "$scratch/waiter")"

step "Who waits does not notice. Release the lock through node 2, with the token that node 1 gave:"
show loquet release --endpoints "${node[1]}" backup "$first"
wait "$waiter" || die "the waiter was not granted the lock: $(cat "$scratch/waiter")"
waiter=
second=$(token_in "$scratch/waiter")
echo "      (the waiter:)"
sed 's/^/      /' "$scratch/waiter"
[ "$second" -gt "$first" ] || die "token $second is not greater than $first"

step "Two of three nodes are a majority, and go on. The dead one comes back and catches up:"
show deploy/cluster.sh status || true
show deploy/cluster.sh start
show deploy/cluster.sh status
show loquet release --endpoints "${node[2]}" backup "$second"

step "Or let loquet hold the lock while a command runs, renew it, and release it at the end:"
# shellcheck disable=SC2016 # the inner shell expands the variable
show loquet run --lease 10 --wait 5 backup -- sh -c 'echo "I alone do the backup, with token $LOQUET_TOKEN"'

step "That took $((SECONDS - begin)) s. The programs are in $build/server and $build/client/cli;"
echo "deploy/cluster.sh --port 7311 start gives you a cluster that stays, and loquetd without options a single server in memory."
echo "Either has its page at http://127.0.0.1:7313/"
