#!/bin/bash
# Runs a local Loquet cluster for development and testing. Each node is a separate process that listens on loopback.
#
# usage: deploy/cluster.sh [--dir DIR] [--nodes N] [--port PORT] COMMAND [NODE...] [-- OPTION...]
#
#   start [NODE...]   start nodes (default: all) and wait until they are ready. Only the first start creates the
#                     cluster: N nodes (default 3) in DIR, on free ports, using `loquet cluster init`.
#                     With --port 7311, node 1 uses 7311 for clients, 7312 for peers and 7313 for the web UI,
#                     node 2 uses 7321 to 7323, and so on.
#                     Options after -- are passed to loquetd, for example: start -- --max-lease 2h. A node keeps
#                     its options until it is started with different ones. A bare -- clears them.
#   stop [NODE...]    stop nodes gracefully (default: all)
#   kill NODE...      kill nodes to simulate a crash (SIGKILL)
#   freeze NODE...    pause nodes (SIGSTOP)
#   thaw NODE...      resume paused nodes (SIGCONT)
#   status            show the status of every node
#   leader            print the leader's node ID
#   page [NODE...]    print the web UI address of nodes (default: all)
#   pid NODE          print the process ID of a node
#   env               print the environment variables for `loquet`: eval "$(deploy/cluster.sh env)"
#                     That puts the built `loquet` into PATH. Unless the nodes have --cert or --config, the shell
#                     then ignores your loquet.conf and forgets LOQUET_TLS*.
#                     To undo the rest: unset LOQUET_CONFIG LOQUET_ENDPOINTS LOQUET_ADMIN
#   logs [NODE]       print the log of a node (default: all)
#   destroy           kill all nodes and delete their files, and also DIR if it is then empty
#
# DIR defaults to $LOQUET_CLUSTER_DIR, or build/cluster. The binaries are the newer of those in build/release and
# build/quick, unless LOQUETD and LOQUET are set. LOQUET_CLUSTER_OPTIONS holds loquetd options for all nodes.
set -euo pipefail

root=$(cd "$(dirname "$0")/.." && pwd)
builds=${LQ_BUILD:-$root/build}

newest() {
    if [ "$builds/release/$1" -nt "$builds/quick/$1" ]; then echo "$builds/release/$1"; else echo "$builds/quick/$1"; fi
}

loquetd=${LOQUETD:-$(newest server/loquetd)}
loquet=${LOQUET:-$(newest client/cli/loquet)}
dir=${LOQUET_CLUSTER_DIR:-$root/build/cluster}
node_count=3 nodes_option='' is_new='' dir_option='' first_port='' has_options='' options=()
if [ -n "${SUDO_UID:-}" ] && [ "$dir" = "$root/build/cluster" ]; then
    # shellcheck source=deps/environment.sh
    . "$root/deploy/deps/environment.sh"
    trap return_build_to_user EXIT
fi

# These timeouts allow for a slow machine with a large lock table.
ready_seconds=30
stop_seconds=10

die() {
    echo "cluster: $*" >&2
    exit 1
}

usage() {
    sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0"
}

# ---- Cluster state. DIR/members has one line per node: its ID and its client, peer and admin addresses.
# DIR/awaits-init exists until the cluster has been initialized.

field() {
    awk -v node="$1" -v at="$2" '$1 == node { print $at }' "$dir/members"
}

all_nodes() {
    awk '{ print $1 }' "$dir/members"
}

list_of() {
    awk -v at="$1" '{ printf "%s%s", (NR > 1 ? "," : ""), $at }' "$dir/members"
}

need_cluster() {
    [ -s "$dir/members" ] || die "no cluster in $dir: run deploy/cluster.sh start"
}

need_node() {
    [ -n "$(field "$1" 1)" ] || die "unknown node '$1': the nodes are $(all_nodes | paste -sd' ')"
}

# Prints the PID of a node, or fails if the node is not running. The command line is checked because the PID in the file
# may have been reused.
pid_of() {
    local pid
    pid=$(cat "$dir/node$1/pid" 2>/dev/null) || return 1
    grep -qzxF -- "--data-dir=$dir/node$1/data" "/proc/$pid/cmdline" 2>/dev/null && echo "$pid"
}

# Succeeds if a node may have a certificate. Its options can also come from the environment in which it was or will be started.
has_tls() {
    local node pid files=("$dir"/node*/options)
    for node in $(all_nodes); do
        ! pid=$(pid_of "$node") || files+=("/proc/$pid"/{cmdline,environ})
    done
    [[ -n ${LOQUETD_CERT:-} || " ${LOQUET_CLUSTER_OPTIONS:-}" =~ \ --(cert|config)[=\ ] ]] ||
        grep -qszE '^(--(cert|config)(=|$)|LOQUETD_CERT=.)' "${files[@]}"
}

# Prints the commands that point loquet at this cluster. Only one with TLS can have a use for the user's own settings.
# shellcheck disable=SC2016 # the caller's shell expands PATH
print_environment() {
    echo "export LOQUET_ENDPOINTS=$(list_of 2)"
    echo "export LOQUET_ADMIN=$(list_of 4)"
    [[ -n ${LOQUET:-} || :$PATH == ":${loquet%/*}:"* ]] || printf 'export PATH=%q:"$PATH"\n' "${loquet%/*}"
    has_tls || printf '%s\n' "export LOQUET_CONFIG=/dev/null" "unset LOQUET_TLS LOQUET_TLS_CA LOQUET_TLS_CERT LOQUET_TLS_KEY"
}

run_loquet() (
    eval "$(print_environment)"
    LOQUET_NAME='' exec "$loquet" "$@"
)

# ---- Defining a new cluster.

is_taken() {
    (exec 3<>"/dev/tcp/127.0.0.1/$1") 2>/dev/null
}

# Prints $1 unused loopback TCP ports. They lie below the kernel's ephemeral range, so outgoing connections cannot take
# them while a node is down.
free_ports() {
    local port taken=' '
    while [ "$(wc -w <<<"$taken")" -lt "$1" ]; do
        port=$((12000 + (RANDOM * 32768 + RANDOM) % 20000))
        [[ $taken != *" $port "* ]] || continue
        is_taken "$port" || taken+="$port "
    done
    echo "$taken"
}

chosen_ports() {
    local at port last=$((first_port + 10 * (node_count - 1) + 2))
    [ $last -le 65535 ] || die "--port: $node_count nodes would need ports up to $last, but the highest port is 65535"
    for ((at = first_port; at < last; at += 10)); do
        for port in $at $((at + 1)) $((at + 2)); do
            ! is_taken "$port" || die "port $port is in use: choose another --port, or omit it to use free ports"
            printf '%s ' "$port"
        done
    done
}

define_cluster() {
    local node ports list advice="remove it with 'destroy', or use another --dir for a second cluster"
    if [ -s "$dir/members" ]; then
        [ -z "$nodes_option" ] || [ "$nodes_option" = "$(wc -l <"$dir/members")" ] ||
            die "the cluster in $dir has $(wc -l <"$dir/members") nodes; $advice"
        [ -z "$first_port" ] || [ "127.0.0.1:$first_port" = "$(field 1 2)" ] ||
            die "the cluster in $dir starts at $(field 1 2); $advice"
        return 0
    fi
    is_new=yes
    if [ -n "$first_port" ]; then
        list=$(chosen_ports)
    else
        list=$(free_ports $((3 * node_count)))
    fi
    read -r -a ports <<<"$list"
    mkdir -p "$dir"
    for ((node = 1; node <= node_count; node++)); do
        echo "$node 127.0.0.1:${ports[3 * node - 3]} 127.0.0.1:${ports[3 * node - 2]} 127.0.0.1:${ports[3 * node - 1]}"
    done >"$dir/members.new"
    : >"$dir/awaits-init"
    mv "$dir/members.new" "$dir/members"
}

# ---- loquetd options. DIR/nodeN/options holds the options of a node, each terminated by a NUL.

check_options() {
    local option output
    for option in "${options[@]}"; do
        case ${option%%=*} in
        --node-id | --data-dir | --listen | --peer | --admin | --initial-cluster)
            die "${option%%=*} is set by this script: use --port, --nodes and --dir instead"
            ;;
        esac
    done
    # shellcheck disable=SC2086 # a list of options
    output=$("$loquetd" --check-config --node-id=1 --data-dir="$dir/node1/data" --peer=127.0.0.1:7312 \
        --initial-cluster=1=127.0.0.1:7312 ${LOQUET_CLUSTER_OPTIONS:-} "${options[@]}" 2>&1) || die "$output"
}

print_options() {
    [ ${#options[@]} -eq 0 ] || printf '%s\0' "${options[@]}"
}

# ---- Starting.

members_option() {
    awk '{ printf "%s%s=%s", (NR > 1 ? "," : ""), $1, $3 }' "$dir/members"
}

launch() {
    local node=$1 own
    mkdir -p "$dir/node$node"
    if [ -n "$has_options" ] || [ ! -e "$dir/node$node/options" ]; then
        print_options >"$dir/node$node/options"
    fi
    mapfile -d '' own <"$dir/node$node/options"
    # Nodes without data normally wait to see whether their cluster already exists. This one is new, so skip the wait.
    [ ! -e "$dir/awaits-init" ] || local -x LOQUETD_CREATE_DELAY_MS=0
    # shellcheck disable=SC2086 # a list of options
    setsid "$loquetd" --node-id="$node" --name="node$node" --data-dir="$dir/node$node/data" \
        --listen="$(field "$node" 2)" --peer="$(field "$node" 3)" --admin="$(field "$node" 4)" \
        --initial-cluster="$(members_option)" ${LOQUET_CLUSTER_OPTIONS:-} "${own[@]}" \
        </dev/null >/dev/null 2>>"$dir/node$node/log" &
    echo $! >"$dir/node$node/pid"
    disown
}

# responds_ok NODE PATH: succeeds if the node's admin port responds to GET PATH with 200.
responds_ok() {
    local address
    address=$(field "$1" 4)
    exec 3<>"/dev/tcp/${address%:*}/${address##*:}" || return 1
    printf 'GET %s HTTP/1.0\r\nHost: localhost\r\n\r\n' "$2" >&3
    timeout 1 head -1 <&3 | grep -q ' 200 '
} 2>/dev/null

# Prints the body of the node's /readyz response, which is the reason why it is not ready.
why_not_ready() {
    local address
    address=$(field "$1" 4)
    exec 3<>"/dev/tcp/${address%:*}/${address##*:}" || return 0
    printf 'GET /readyz HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3
    timeout 1 tail -1 <&3
} 2>/dev/null

# wait_for PATH NODE...: waits until each node responds to GET PATH with 200.
wait_for() {
    local path=$1 node until=$((SECONDS + ready_seconds))
    shift
    for node; do
        until responds_ok "$node" "$path"; do
            kill -0 "$(cat "$dir/node$node/pid")" 2>/dev/null ||
                die "node $node exited: $(tail -3 "$dir/node$node/log")"
            [ $SECONDS -lt $until ] ||
                die "node $node is not ready after $ready_seconds s: $(why_not_ready "$node"); see deploy/cluster.sh logs $node"
            sleep 0.02
        done
    done
}

init_cluster() {
    local node output
    wait_for /livez "${nodes[@]}"
    for node in $(all_nodes); do
        pid_of "$node" >/dev/null || die "a new cluster needs all its nodes, and node $node is not running: run deploy/cluster.sh start"
    done
    # Accept exit status 78 (already initialized): an earlier start may have been interrupted after it ran init.
    output=$(run_loquet cluster init --wait $ready_seconds --admin "$(list_of 4)" 2>&1) || [ $? -eq 78 ] || die "$output"
    rm "$dir/awaits-init"
}

# warn_if_older PROGRAM FOLDER...: most builds leave out the files named *_none.c.
warn_if_older() {
    local preset=${1#"$builds"/}
    [ -z "$(find "${@:2}" -name '*.[ch]' ! -name '*_none.c' -newer "$1" -print -quit 2>/dev/null)" ] ||
        echo "cluster: warning: $1 is older than its sources: run deploy/build.sh ${preset%%/*}"
}

warn_if_stale() {
    local node pid
    warn_if_older "$loquetd" "$root"/{server,consensus,protocol}
    [ -n "${LOQUET:-}" ] || warn_if_older "$loquet" "$root/client/cli"
    for node; do
        if pid=$(pid_of "$node") && [ -e "/proc/$pid/exe" ] && [ ! "/proc/$pid/exe" -ef "$loquetd" ]; then
            echo "cluster: warning: node $node is running another build than $loquetd: stop it and start it again"
        fi
    done
} >&2

start() {
    local node
    [ -x "$loquetd" ] || die "$loquetd not found: build it with deploy/quickstart.sh, or set LOQUETD"
    [ -z "$has_options" ] || check_options
    define_cluster
    dir=$(cd "$dir" && pwd)
    [ $# -gt 0 ] || mapfile -t nodes < <(all_nodes)
    for node in "${nodes[@]}"; do
        need_node "$node"
        if [ -n "$has_options" ] && pid_of "$node" >/dev/null && ! print_options | cmp -s - "$dir/node$node/options"; then
            die "node $node is running with different options: stop it first"
        fi
    done
    [ -n "${LOQUETD:-}" ] || warn_if_stale "${nodes[@]}"
    for node in "${nodes[@]}"; do
        pid_of "$node" >/dev/null || launch "$node"
    done
    [ ! -e "$dir/awaits-init" ] || init_cluster
    wait_for /readyz "${nodes[@]}"
    [ -z "$is_new" ] || echo "Started $node_count nodes. To point loquet at them: eval \"\$(deploy/cluster.sh$dir_option env)\""
    [ -z "$is_new" ] || echo "Web UI: $(pages 1)"
}

# ---- Stopping.

# wait_gone PID NODE: waits for the node to exit, and kills it after a timeout.
wait_gone() {
    local until=$((SECONDS + stop_seconds))
    while pid_of "$2" >/dev/null; do
        if [ $SECONDS -ge $until ]; then
            kill -KILL "$1" 2>/dev/null || true
            die "node $2 did not stop within $stop_seconds s, and was killed"
        fi
        sleep 0.02
    done
}

# stop_nodes SIGNAL NODE...: signals the nodes and waits for them to exit.
stop_nodes() {
    local signal=$1 node pid
    shift
    for node; do
        need_node "$node"
        if pid=$(pid_of "$node"); then
            kill -"$signal" "$pid"
            [ "$signal" != TERM ] || kill -CONT "$pid" 2>/dev/null || true # it may already have exited
        fi
    done
    for node; do
        if pid=$(pid_of "$node"); then
            wait_gone "$pid" "$node"
        fi
        rm -f "$dir/node$node/pid"
    done
}

signal_nodes() {
    local signal=$1 node pid
    shift
    for node; do
        need_node "$node"
        pid=$(pid_of "$node") || die "node $node is not running"
        kill -"$signal" "$pid"
    done
}

# ---- Showing the leader, web UI addresses and logs.

leader() {
    local node address response
    for node in $(all_nodes); do
        address=$(field "$node" 4)
        response=$({
            exec 3<>"/dev/tcp/${address%:*}/${address##*:}" || exit
            printf 'GET /v1/status HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3
            timeout 1 cat <&3
        } 2>/dev/null) || true
        # A node with mTLS rejects the plain request. Use loquet, which takes its certificate from the environment.
        [[ $response != HTTP/1.?\ 403* ]] || response=$(run_loquet status --json --admin "$address") || true
        if grep -q '"role": *"leader"' <<<"$response"; then
            echo "$node"
            return 0
        fi
    done
    die "no node reports being the leader"
}

pages() {
    local node scheme
    for node; do
        need_node "$node"
        scheme=http
        ! grep -qszE '^--cert(=|$)' "$dir/node$node/options" || scheme=https
        echo "$scheme://$(field "$node" 4)/"
    done
}

show_logs() {
    local node
    for node; do
        need_node "$node"
        sed "s/^/node$node /" "$dir/node$node/log"
    done
}

# ---- Argument parsing.

# Messages quote the arguments. The second pattern is PEM text in base64.
[[ ! $* =~ PRIVATE\ KEY-----|LS0tLS1CRUdJTi|lqt_[0-9a-f]{12} ]] || die "an argument contains a private key or a bearer token: see --help"
args=()
while [ $# -gt 0 ]; do
    case $1 in
    --dir=* | --nodes=* | --port=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" && continue ;;
    --dir | --nodes | --port) [ -n "${2:-}" ] || die "$1 needs a value: see --help" ;;&
    --dir) dir=$2 && printf -v dir_option ' --dir %q' "$2" && shift ;;
    --nodes) node_count=$2 && nodes_option=$2 && shift ;;
    --port) first_port=$2 && shift ;;
    --) has_options=yes && options=("${@:2}") && break ;;
    -h | --help) usage && exit 0 ;;
    -*) die "unknown option '$1': see --help. Options for loquetd go after --" ;;
    *) args+=("$1") ;;
    esac
    shift
done
set -- "${args[@]}"
command=${1:-}
[ -n "$command" ] || {
    usage >&2
    exit 64
}
shift
nodes=("$@")
[[ $node_count =~ ^[1-7]$ ]] || die "--nodes: '$node_count' is not a number from 1 to 7"
[[ $first_port =~ ^([1-9][0-9]{0,4})?$ ]] || die "--port: invalid port number '$first_port'"
if [ "$command" = start ]; then
    start "$@"
    exit 0
fi
[ -z "$has_options" ] || die "only start accepts loquetd options"
need_cluster
dir=$(cd "$dir" && pwd)
case $command in
destroy) [ $# -eq 0 ] || die "destroy removes the whole cluster: to remove one node, use 'loquet member remove'" ;;
stop | logs | page) [ $# -gt 0 ] || mapfile -t nodes < <(all_nodes) ;;
kill | freeze | thaw | pid) [ $# -gt 0 ] || die "$command: missing node ID: the nodes are $(all_nodes | paste -sd' ')" ;;
esac
case $command in
stop) stop_nodes TERM "${nodes[@]}" ;;
kill) stop_nodes KILL "${nodes[@]}" ;;
freeze) signal_nodes STOP "${nodes[@]}" ;;
thaw) signal_nodes CONT "${nodes[@]}" ;;
status) run_loquet status --admin "$(list_of 4)" ;;
leader) leader ;;
page) pages "${nodes[@]}" ;;
pid) pid_of "${nodes[0]}" || die "node ${nodes[0]} is not running" ;;
env) print_environment ;;
logs) show_logs "${nodes[@]}" ;;
destroy)
    [ "${LOQUET_ENDPOINTS:-}" != "$(list_of 2)" ] || echo "To make this shell forget the cluster: unset LOQUET_CONFIG LOQUET_ENDPOINTS LOQUET_ADMIN"
    mapfile -t nodes < <(all_nodes)
    stop_nodes KILL "${nodes[@]}"
    for node in "${nodes[@]}"; do
        rm -rf "$dir/node$node"
    done
    rm -f "$dir/members" "$dir/awaits-init"
    rmdir "$dir" 2>/dev/null || echo "cluster: kept $dir because it contains other files"
    ;;
*) die "unknown command '$command': see --help" ;;
esac
