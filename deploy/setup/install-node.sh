#!/bin/bash
# Installs a bundle from loquet-setup on this machine and starts the node. Run it as root. It checks everything first,
# and changes nothing if the bundle is damaged, expired, outdated or meant for another host, if it would undo changes
# from another copy of the setup directory, or if the machine has a durable server or the data of another cluster or node.
# Installing the same bundle again changes nothing.
#
# usage: loquet-install-node [--listen ADDRESS] [--prefix DIR] [BUNDLE]
#   BUNDLE            the file from loquet-setup (default: standard input); delete it afterward, because it has private keys
#   --listen ADDRESS  listen on this IP address, and do not check the bundle's host, as is necessary behind NAT
#   --prefix DIR      install below DIR for the current user, and do not use systemd
#
# The certificates and the ACL go to /etc/loquet/bundle. The settings go to a marked block in /etc/loquet/loquetd.conf
# and /etc/loquet/loquet.conf; your own lines outside the block are kept. A node listens on its IP address, or on all
# addresses if it has a host name. --listen is remembered. The first installation also enables loquet-backup.timer.
#
# A running node picks up renewed certificates by itself. It is reloaded if the ACL, the CA, the bearer tokens or the
# revocations have changed, restarted if it has moved, and restarted with loquet-restart(8) if other settings have changed.
# It is also restarted when it begins or ceases to be the only node. A node that you have stopped stays stopped.
#
# Exit status: 0 on success, 64 for a usage error, 1 for any other failure.
set -euo pipefail
export LC_ALL=C PATH=$PATH:/usr/sbin:/sbin
umask 077

# shellcheck source=service.sh
. "$(dirname "$(realpath "$0")")/service.sh"
# shellcheck source=settings.sh
. "$(dirname "$(realpath "$0")")/settings.sh"

# A bundle is a tar archive of these files and their SHA256SUMS. The manifest has one "NAME VALUE" per line. `setup`
# identifies the operator's directory, and `cluster` is empty until loquet-setup has seen the cluster running.
# `revisions` lists the states that the directory has gone through. `next` is the command that finishes the node's change of
# membership, and `new_cluster` is "yes" if the cluster may have yet to be created. Only format 2 has tls/tokens.
readonly secrets=(tls/{cert.pem,key.pem,ca.pem,rights,revoked.pem,tokens} maintenance/{cert,key,ca}.pem)
readonly begin='# BEGIN loquet-install-node, which overwrites this block. Add your own settings after it.'
readonly end='# END loquet-install-node'

log() {
    printf 'loquet-install-node: %s\n' "${1//[^[:print:]]/?}"
}

die() {
    log "${*:2}" >&2
    exit "$1"
}

refuse() {
    die 1 "nothing was installed: $*"
}

usage() {
    sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0"
}

# field FOLDER NAME: prints a value from a manifest, or nothing.
field() {
    [ ! -e "$1/manifest" ] || sed -n "s/^$2 //p" "$1/manifest"
}

# ---- Checking the bundle.

# Extracts the known files by content only, so that the archive cannot choose paths, links or modes.
unpack() {
    local file files=()
    head -c 64M >"$work/archive"
    mkdir -p "$new"/{tls,maintenance}
    tar -xOf "$work/archive" SHA256SUMS >"$work/sums" 2>/dev/null || refuse "$source is not a bundle from loquet-setup, or is incomplete"
    for file in manifest loquetd.conf loquet.conf "${secrets[@]}"; do
        [[ $file != tls/tokens || $(field "$new" format) != 1 ]] || { : >"$new/$file" && continue; }
        files+=("$file")
        tar -xOf "$work/archive" "$file" >"$new/$file" 2>/dev/null || refuse "$source is incomplete: copy it again"
        [[ $(field "$new" format) == [12] ]] || refuse "$source has an unknown format: copy it again, or upgrade this machine's packages"
    done
    [ "$(cd "$new" && sha256sum "${files[@]}" | sort)" = "$(sort "$work/sums")" ] || refuse "$source is damaged: copy it again"
    node=$(field "$new" node) host=$(field "$new" host)
    [[ $node:$(field "$new" serial) =~ ^[0-9]+:[0-9]+$ && $host =~ ^[a-z0-9.:-]+$ ]] || refuse "$source has an invalid manifest"
    [ -n "$(field "$new" overwrites)" ] || refuse "$source is from an earlier release of loquet-setup: upgrade that, and run it again"
}

check_certificates() {
    local folder output
    for folder in tls maintenance; do
        output=$(openssl verify -trusted "$new/$folder/ca.pem" "$new/$folder/cert.pem" 2>&1) ||
            refuse "$(sed -n 's/^error.*lookup: //p;T;q' <<<"$output"). Check this machine's clock, or run loquet-setup again"
    done
}

is_ip_address() {
    [[ $1 =~ ^[0-9]+(\.[0-9]+){3}$ || $1 =~ ^[0-9a-f]*:[0-9a-f:]+$ ]]
}

is_own_address() {
    [[ $1 == 127.* || $1 == ::1 || " $(hostname -I) " == *" $1 "* ]]
}

is_own_host() {
    local address names
    if is_ip_address "$host"; then
        is_own_address "$host"
        return
    fi
    for address in $(getent ahosts "$host" | cut -d' ' -f1); do
        ! is_own_address "$address" || return 0
    done
    names=" $(hostname) $(hostname -f 2>/dev/null || true) "
    [[ ${names,,} == *" $host "* ]]
}

# Checks that the bundle is for this machine, and sets $listen. A host name gets the wildcard address, because Debian
# resolves a machine's own name to a loopback address. The choice is remembered, so that renewals do not depend on DNS.
check_host() {
    if [[ -z $listen && -e $installed/listen && $(field "$installed" host) == "$host" ]]; then
        listen=$(<"$installed/listen")
    elif [ -z "$listen" ]; then
        is_own_host || refuse "the bundle is for $host, but this machine is $(hostname) with the addresses $(hostname -I | xargs)" \
            "(not counting lo)." \
            "If $host does lead here, as through NAT, add --listen 0.0.0.0"
        listen=$host
        if ! is_ip_address "$host"; then
            listen=0.0.0.0
            [ "$(cat /proc/sys/net/ipv6/bindv6only 2>/dev/null)" != 0 ] || listen=::
        fi
    fi
    echo "$listen" >"$new/listen"
}

is_from_same_setup() {
    [ "$(field "$installed" setup)" = "$(field "$new" setup)" ]
}

is_recent_enough() {
    [[ $(field "$new" serial) -ge $(field "$installed" serial) ]]
}

# continues_history REVISIONS: succeeds if the bundle lists the last of the installed revisions, or if there are none.
continues_history() {
    [[ -z $1 || " $(field "$new" revisions) " == *" ${1##* } "* ]]
}

# may_overwrite SERIAL: SERIAL is that of the last run with --overwrite, which covers only the bundles from before it.
may_overwrite() {
    [[ $1 =~ ^[0-9]+$ && $1 -gt $(field "$installed" serial) ]]
}

# dns_names_in FOLDER: prints the DNS names in the node's certificate.
dns_names_in() {
    openssl x509 -noout -ext subjectAltName -in "$1/tls/cert.pem" 2>/dev/null | grep -oE 'DNS:[^,]+' | cut -c5- | sort || true
}

# Refuses an outdated bundle, and one from a copy of the operator's directory that has missed the installed revision.
check_history() {
    local file revisions overwrites lacking differing=''
    if ! is_from_same_setup; then return 0; fi
    if ! is_recent_enough; then
        refuse "the bundle is older than the installed one, and could undo revocations. Use the latest from loquet-setup"
    fi
    revisions=$(field "$installed" revisions) overwrites=$(field "$new" overwrites)
    if continues_history "$revisions" || may_overwrite "$overwrites"; then return 0; fi
    for file in ca.pem rights revoked.pem tokens; do
        if differs "tls/$file"; then differing+=" $file"; fi
    done
    differing=${differing:+These files in $installed/tls differ:$differing. }
    lacking=$(comm -23 <(dns_names_in "$installed") <(dns_names_in "$new") | paste -sd,)
    differing+=${lacking:+Only the installed certificate has the DNS names $lacking. }
    refuse "another copy of the setup directory has installed changes that this bundle lacks, so it could undo revocations." \
        "${differing}Use that copy if you have it. Otherwise, on the operator's machine, find the missing changes with" \
        "'loquet revocations' and 'ssh root@$host cat $installed/tls/rights | diff - loquet-cluster/certificates/rights'." \
        "Repeat them in one run of loquet-setup, with --overwrite added. Then rotate the CA, beginning with 'loquet-setup --new-ca'"
}

# Refuses a single server that the operator has set up to keep. check_held_locks covers the default one, which every node
# runs first.
check_durable() {
    [[ -z $(own_settings | names_among 'durable|data_dir|ca') || -n $(own_settings | value_of node_id)$(block_of "$etc/loquetd.conf") ]] ||
        refuse "$etc/loquetd.conf sets up a single server, and the bundle's cluster would not have its locks. To keep them, add" \
            "certificates and nodes by hand: see docs/install/by-hand.md. To give them up, stop loquetd, move its" \
            "data away, empty that file, and give loquet cluster init a --quarantine of the longest lease or minimum hold" \
            "(--keep-at-least) plus 1%"
}

# Refuses data that belongs to another cluster or node. Sets $has_data. An update of the installed bundle
# may name another cluster, because a restored node needs valid certificates to report its new ID.
check_data() {
    local cluster is_same_setup='' advice=''
    if is_from_same_setup; then
        is_same_setup=yes
    elif [ -e "$installed/manifest" ]; then
        advice="This node was installed from another setup directory: use that one. If it is lost, see"
        advice+=" docs/operate/certificates.md#restore-the-setup-directory. "
    fi
    advice+="If that data is no longer needed, stop loquetd and move the files out of $data"
    has_data=''
    [ -e "$data/identity" ] || return 0
    has_data=yes cluster=$(field "$new" cluster)
    [[ -z $is_same_setup || $(field "$installed" host) != "$host" ]] || cluster=''
    [[ $(head -c 200 "$data/identity") =~ cluster\ ([0-9a-f]{16}).node\ ([0-9]+) ]] || refuse "$data/identity is damaged"
    if [[ -n $cluster && $cluster != "${BASH_REMATCH[1]}" || -z $cluster && -z $is_same_setup ]]; then
        refuse "$data has the data of another cluster, ${BASH_REMATCH[1]}. If that is the bundle's cluster after a restore or" \
            "a reinstallation, run loquet-setup again while it has a leader. $advice"
    fi
    [ "${BASH_REMATCH[2]}" = "$node" ] || grep -qs "^node ${BASH_REMATCH[2]} configured $node " "$data/rejoin" ||
        refuse "the bundle is for node $node, but $data has the data of node ${BASH_REMATCH[2]}. $advice"
}

# ---- Building the configuration files.

block_of() {
    [ ! -e "$1" ] || sed -n '/^# BEGIN loquet-install-node/,/^# END loquet-install-node/{/^#/!p}' "$@"
}

# Prints the operator's own lines. The package's default file has none.
own_lines_of() {
    [ ! -e "$1" ] || cmp -s "$1" /usr/share/loquet/loquetd.conf || sed '/^# BEGIN loquet-install-node/,/^# END loquet-install-node/d' "$1"
}

# Lists the operator's own settings for loquetd. Errors in them are left to loquetd --check-config.
own_settings() {
    own_lines_of "$etc/loquetd.conf" | list_all_settings "$etc" || true
}

# compose NAME: writes $work/NAME from the block on standard input and the operator's own lines.
compose() {
    local block conflicts file=$etc/$1
    block=$(sed "s|\"/|\"$prefix/|")
    [[ ! -e $file || $(grep -c '^# BEGIN loquet-install-node' "$file") == "$(grep -c '^# END loquet-install-node' "$file")" ]] ||
        refuse "the BEGIN or END line of the block in $file is missing: restore it"
    conflicts=$(own_lines_of "$file" | list_settings | names_among "$(cut -d' ' -f1 <<<"$block" | paste -sd'|')" || true)
    [[ $conflicts != *http_tokens* ]] ||
        refuse "$file has its own http_tokens, and the bundle replaces that file. To keep the existing tokens, first copy it to the" \
            "operator's machine and run loquet-setup --import-tokens FILE. Then install the new bundle, which serves HTTP at" \
            "$(list_settings <<<"$block" | value_of http). Before you do, remove these settings: $conflicts"
    [ -z "$conflicts" ] || refuse "$file has settings that the bundle provides. Remove these: $conflicts"
    { printf '%s\n' "$begin" "$block" "$end" && own_lines_of "$file"; } >"$work/$1"
}

# Prints the settings for loquetd. initial_cluster and cluster_id matter only to an empty node, so a member keeps the
# ones that it has and needs no restart when other members change. The exception is a list of one, which must be current:
# it says that the node is meant to run alone, and lets loquet cluster init accept it alone if it loses its disk.
server_settings() {
    local address=$listen source=$new/loquetd.conf
    [[ $address != *:* ]] || address=[$address]
    sed -E -e '/^(initial_cluster|cluster_id) /d' -e "s/^((listen|peer_listen|admin|http) = \").*(:[0-9]+\";)/\\1$address\\3/" "$source"
    if [ -n "$is_new_node" ]; then
        grep -E '^(initial_cluster|cluster_id) ' "$source"
    elif [ -z "$(own_settings | names_among initial_cluster)" ] &&
        { [ -z "$has_data" ] || list_settings <"$source" | lists_one_node || block_of "$etc/loquetd.conf" | list_settings | lists_one_node; }; then
        grep '^initial_cluster ' "$source"
        block_of "$etc/loquetd.conf" | sed -n '/^cluster_id /p'
    else
        block_of "$etc/loquetd.conf" | sed -nE '/^(initial_cluster|cluster_id) /p'
    fi
}

# Sets $is_new_node if the machine is not yet configured as this node at this address.
build_configuration() {
    local unsafe output identity='^(node_id|peer) '
    is_new_node=''
    [[ $(field "$installed" setup) == "$(field "$new" setup)" &&
        $(block_of "$etc/loquetd.conf" | grep -E "$identity") == "$(grep -E "$identity" "$new/loquetd.conf")" ]] || is_new_node=yes
    unsafe=$(own_settings | names_among plain)
    if [[ -n $is_new_node && -n $unsafe ]]; then refuse "$etc/loquetd.conf has unsafe settings. Remove these: $unsafe"; fi
    server_settings >"$work/block"
    compose loquetd.conf <"$work/block"
    compose loquet.conf <"$new/loquet.conf"
    sed "s|\"$installed/|\"$new/|" "$work/loquetd.conf" >"$work/check.conf"
    # loquetd also looks for a relative include in its working directory.
    output=$({ [ ! -d "$etc" ] || cd "$etc"; } && loquetd --config "$work/check.conf" --check-config 2>&1) ||
        refuse "loquetd would not start: ${output//"$work/check.conf"/$etc/loquetd.conf}"
}

# ---- Installing.

differs() {
    local file
    for file; do
        cmp -s "$new/$file" "$installed/$file" || return 0
    done
    return 1
}

# Switches all certificates and keys at once, by replacing a symbolic link. Neither the server nor a power failure can
# then pair a certificate with the wrong key. Owners and modes are set every time, which repairs manual changes.
install_files() {
    local folder name
    install -d -m 755 "$etc"
    [[ -L $installed || ! -e $installed ]] || refuse "$installed is not a symbolic link: move it away"
    folder=$(mktemp -d "$etc/bundle.XXXXXX")
    cp -r "$new"/{manifest,listen,tls,maintenance} "$folder"
    if [ -z "$prefix" ]; then
        chgrp -R loquet "$folder/tls"
        chgrp -R loquet-admin "$folder/maintenance"
        chmod -R g+rX "$folder"
        chmod 755 "$folder"
    fi
    for name in loquetd.conf loquet.conf; do
        install -m 644 "$work/$name" "$etc/$name.new"
    done
    ln -sfT "${folder##*/}" "$installed.link"
    sync "$folder"/{,manifest,listen,tls,maintenance} "${secrets[@]/#/$folder/}" "$etc"/loquet{d,}.conf.new
    mv -T "$installed.link" "$installed"
    for name in loquetd.conf loquet.conf; do
        mv "$etc/$name.new" "$etc/$name"
    done
    sync "$etc"
    for name in "$etc"/bundle.??????; do
        [[ $name == "$folder" || ! -d $name/maintenance ]] || rm -rf "$name"
    done
}

# Prints the ID of the voter that the cluster's leader lists at this node's address, if any. The bundle cannot tell: it
# may predate the cluster, and each replacement changes the ID.
listed_voter() {
    local tls=$new/maintenance
    loquet member list --json --config /dev/null --admin "$(list_settings <"$new/loquet.conf" | value_of admin)" \
        --cert "$tls/cert.pem" --key "$tls/key.pem" --ca "$tls/ca.pem" 2>/dev/null |
        jq --arg peer "$(list_settings <"$new/loquetd.conf" | value_of peer)" \
            'select(.leader == .node).members[]? | select(.address == $peer and .role == "voter").node' || true
}

# Succeeds if the machine has backups, or data that loquet-reset-node has moved aside.
had_node() {
    local file
    for file in "$data".old.*/identity "$data"-backups/*.snapshot; do
        [ ! -e "$file" ] || return 0
    done
    return 1
}

# After a disaster, a plain loquet cluster init would grant locks that clients still hold, so any sign of a cluster rules it out.
print_next_step() {
    local next member is_new_cluster manual=docs/operate/disaster-recovery.md
    next=$(field "$new" next) is_new_cluster=$(field "$new" new_cluster) member=$voter
    if [[ -z $has_data$voter && $next == *' update '* ]]; then read -r _ _ _ member _ <<<"$next"; fi
    if [ -n "$member" ]; then
        log "this node has no data. If it has lost its disk, run on the operator's machine: loquet member replace $member"
    elif [ -n "$next" ]; then
        log "next, on the operator's machine: $next"
    elif [ -n "$has_data" ]; then
        return 0
    elif [ -z "$is_new_cluster" ] && list_settings <"$new/loquetd.conf" | lists_one_node; then
        log "the only node has no data. If it has lost its disk, run here: loquet-reset-node --restore BACKUP. See $manual"
    elif [ -z "$is_new_cluster" ]; then
        log "this node has no data: see loquet status on the operator's machine. If most nodes are lost or emptied, follow $manual"
    elif had_node; then
        log "this node has no data, and the machine was part of an earlier cluster: follow $manual" # setup.sh looks for this
    else
        log "if there was no cluster before, run on the operator's machine, once all nodes are installed: loquet cluster init"
    fi
}

# ---- Main.

bundle='' listen='' prefix=''
# Messages quote the arguments. The second pattern is PEM text in base64.
[[ ! $* =~ PRIVATE\ KEY-----|LS0tLS1CRUdJTi|lqt_[0-9a-f]{12} ]] || die 64 "an argument contains a private key or a bearer token: see --help"
while [ $# -gt 0 ]; do
    case $1 in
    -h | --help) usage && exit 0 ;;
    --*=*) set -- "${1%%=*}" "${1#*=}" "${@:2}" && continue ;;
    --listen)
        listen=${2:-} && listen=${listen//[][[:space:]]/} && listen=${listen,,}
        is_ip_address "$listen" || die 64 "--listen takes an IP address without a port, not '${2:-}'"
        [[ $listen == 0.0.0.0 || $listen == :: ]] || is_own_address "$listen" || die 64 "$listen is not an address of this machine's interfaces, other than lo"
        shift
        ;;
    --prefix)
        [ -n "${2:-}" ] || die 64 "--prefix needs a directory"
        prefix=$(realpath -m -- "$2")
        [[ $prefix =~ ^[A-Za-z0-9/._+@\ -]{2,}$ ]] || die 64 "--prefix takes a directory other than /, without special characters"
        shift
        ;;
    -?*) die 64 "unknown option '$1': see --help" ;;
    *)
        [ -z "$bundle" ] || die 64 "give only the bundle of this machine"
        bundle=$1
        ;;
    esac
    shift
done
if [ "${bundle:--}" = - ]; then
    [ ! -t 0 ] || { usage >&2 && exit 64; }
    source="the input"
else
    [[ -r $bundle && ! -d $bundle ]] || die 1 "cannot read the file $bundle"
    source=$bundle
    exec <"$bundle"
fi
[[ -n $prefix || $EUID -eq 0 ]] || die 1 "must run as root"
for program in loquetd loquet openssl jq; do
    command -v $program >/dev/null || die 1 "$program is not installed, or not in PATH: see docs/install/packages.md"
done
[ -n "$prefix" ] || getent group loquet loquet-admin >/dev/null || die 1 "the groups loquet and loquet-admin must exist: install the packages, or run systemd-sysusers"

etc=$prefix/etc/loquet data=$prefix/var/lib/loquet installed=$prefix/etc/loquet/bundle todo=/run/loquet-install-node
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
new=$work/bundle
unpack
exec </dev/null
[ ! -d "$etc" ] || { exec 9<"$etc" && flock 9; }
check_host
check_history
check_durable
check_data
check_certificates
build_configuration
voter=''
[ -n "$has_data" ] || voter=$(listed_voter)

result="is up to date"
! differs "${secrets[@]}" || result="has new certificates, and loads them by itself"
if [[ -z $prefix && -d /run/systemd/system ]]; then
    [ -z "$is_new_node" ] || check_held_locks
    plan
    [ -e "$installed" ] || touch "$todo/backups"
    install_files
    update_service
else
    install_files
    [ -z "$prefix" ] || mkdir -p "${data%/*}"
    result="is installed; start, reload or restart it yourself: loquetd --config $etc/loquetd.conf"
fi
log "node $node on $host $result"
print_next_step
