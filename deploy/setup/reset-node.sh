#!/bin/bash
# Takes this machine's node out of a cluster that is lost: stops it, moves its data aside, and starts it again. Run it as
# root on every node, and with --restore or --recover on exactly one, the last. Then run loquet cluster join. To repair
# one damaged node among several, run it only there, without options, and then run loquet member replace. A durable
# server, or a cluster's only node, needs only --restore or --recover.
#
# usage: loquet-reset-node [--restore BACKUP | --recover] [--force] [--prefix DIR]
#   --restore BACKUP  create a new cluster from a backup: a file, a directory for its newest one, or - for standard input
#   --recover         create a new cluster from this node's data
#   --force           reset the node although it is ready, which means that its cluster works
#   --prefix DIR      use the files below DIR, as loquet-install-node does; stop and start the node yourself
#
# The old data goes to a new directory /var/lib/loquet.old.*, which you can delete once the new cluster is serving.
# cluster_id and bootstrap are removed from /etc/loquet/loquetd.conf. If a backup is unusable, the node stays stopped with
# its data.
#
# Exit status: 0 on success, 64 for a usage error, 1 for any other failure.
set -euo pipefail
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin
umask 077

die() {
    printf 'loquet-reset-node: %s\n' "${2//[^[:print:]]/?}" >&2
    exit "$1"
}

action='' backup='' is_forced='' prefix=''
while [ $# -gt 0 ]; do
    case $1 in
    -h | --help) sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 0 ;;
    --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" && continue ;;
    --force) is_forced=yes ;;
    --recover) action+=$1 ;;
    --restore | --prefix)
        [[ -n ${2:-} && $2 != --* ]] || die 64 "$1 needs a value: see --help"
        if [ "$1" = --prefix ]; then prefix=$(realpath -m -- "$2"); else action+=$1 backup=$2; fi
        shift
        ;;
    *) die 64 "unknown argument '$1': see --help" ;;
    esac
    shift
done
[[ $action =~ ^(--restore|--recover)?$ ]] || die 64 "give --restore or --recover only once"
[[ -n $prefix || $EUID -eq 0 ]] || die 1 "must run as root"

conf=$prefix/etc/loquet/loquetd.conf data=$prefix/var/lib/loquet
settings=$(sed 's/#.*//' "$conf")
is_durable='' is_alone=''
[[ ! ${settings,,} =~ durable[[:space:]]*[=:][[:space:]]*\"?(true|yes|on|1) ]] || is_durable=yes
[[ ! $settings =~ initial_cluster\ *[=:]\ *\"[^=\"]*=[^=\"]*\"\; ]] || is_alone=yes
[[ (-n $is_durable || $settings =~ initial_cluster) && $settings =~ data_dir\ *[=:]\ *\""$data"/?\" ]] ||
    die 1 "$conf must have initial_cluster or durable, and the data_dir $data: install the node's bundle, or see docs/disaster-recovery.md"
[[ -z $is_durable || -n $action || $settings =~ quarantine[[:space:]]*[=:][[:space:]]*\"?[0.]*[1-9] ]] ||
    die 1 "an empty durable server would grant locks that are still held: use --recover or --restore, or set quarantine in $conf"
if [ -d "$backup" ]; then
    backups=("$backup"/*.snapshot) && backup=${backups[-1]}
fi
[[ $action != --restore || $backup == - || -r $backup ]] || die 1 "cannot read $backup"

if [ -z "$prefix" ]; then
    [[ -n $is_forced || $(systemctl is-active loquetd) != active || $(systemctl show --property=StatusText loquetd) != *": ready"* ]] ||
        die 1 "this node is ready, so its cluster works. To give up that cluster and its locks, add --force"
    systemctl stop loquetd
fi

mkdir -p "$data"
work=$(mktemp -d "$data.new.XXXXXX")
trap 'rm -rf "$work"' EXIT
sed -E 's/\b(bootstrap|cluster_id) *[=:] *"?\w+"? *[;,]? *//g; T; /^$/d' "$conf" >"$work/conf"
mkdir "$work/data"
if [ -n "$action" ]; then
    loquetd --config "$work/conf" "$action" "${backup:-$data}" --to "$work/data" >"$work/output" ||
        die 1 "the node is stopped, and its data is unchanged. $(paste -sd' ' "$work/output")"
    sed "/^What to do next/,\$d; s|$work/data|$data|g" "$work/output"
fi

# If this script is interrupted, a durable server must not start on the empty directory. An unknown name stops it.
marker=unfinished-loquet-reset-node
if [ -n "$is_durable" ]; then
    mkdir -p "$data/$marker"
    sync "$data"
fi

# The files are moved, and not the directory, because it may be a mount point.
if [ -n "$(find "$data" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name "$marker")" ]; then
    old=$(mktemp -d "$data.old.$(date -u +%Y%m%dT%H%M%SZ).XXX")
    find "$data" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name "$marker" -exec mv -t "$old" {} +
    echo "moved the old data to $old"
fi
find "$work/data" -mindepth 1 -maxdepth 1 -exec mv -t "$data" {} +
cmp -s "$work/conf" "$conf" || cat "$work/conf" >"$conf"
sync --file-system "$data" "$conf"
rm -df "$data/$marker"

if [ -z "$prefix" ]; then
    chown -R loquet: "$data"
    systemctl enable --quiet --now loquetd || die 1 "loquetd did not start: see journalctl -u loquetd"
fi
if [[ -n $is_durable || -n $is_alone && -n $action ]]; then
    echo "the server grants locks after its quarantine: see loquet status"
elif [ -n "$action" ]; then
    echo "next, once all other nodes are reset, on the operator's machine: loquet cluster join"
elif [ -n "$is_alone" ]; then
    echo "the node is empty, and waits for loquet-reset-node --restore or loquet cluster init --quarantine"
else
    echo "the node is empty, and waits for loquet member replace or, if its cluster is lost, loquet cluster join or loquet cluster init"
fi
