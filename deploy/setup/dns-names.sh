# shellcheck shell=bash disable=SC2154 # setup.sh defines the shared variables
# Part of setup.sh: the DNS names that all nodes share, so that clients can use one name or a TCP load balancer.
#
# A server treats every DNS name in a certificate as an identity. A shared name must therefore be nobody else's:
#   a client's    every node would get that client's permissions, and offboarding it would lock out the nodes
#   revoked       the nodes would refuse each other
#   a member's    every node could pose as that member
# Only the names that a run introduces are checked, so that an edit by hand cannot block a renewal or a revocation.
#
# settings[dns_names] has the names, separated by commas. It is unset without any.

readonly dns_names_max=4 # with two hosts, the longest names fit LQ_CERTIFICATE_NAMES_SIZE

given_dns_names=()   # from the arguments; "none" stands alone
dns_names=()         # after this run; clients get the first
new_dns_names=()     # added by this run
dropped_dns_names=() # removed by this run
past_dns_names=()    # introduced by any earlier run, even one that failed

# is_among WORD [WORD]...
is_among() {
    [[ " ${*:2} " == *" $1 "* ]]
}

# Adds the names in one argument, which may be a list separated by commas or white space.
add_given_dns_names() {
    local words word name
    read -r -d '' -a words <<<"${1//[,$'\r']/ }" || true
    [ ${#words[@]} -gt 0 ] || die 64 "--dns-name needs a value: see --help"
    for word in "${words[@]}"; do
        name=$(canonical_host "$word" 2>/dev/null) ||
            die 64 "--dns-name takes a name such as locks.example.org, in ASCII and without a wildcard, a port or a URL, not '$word'"
        [[ $name != *:* && $name == *[!0-9.]* ]] || die 64 "--dns-name takes a DNS name, not the address '$word'"
        [ "$name" != off ] || name=none # as --http takes it
        if is_among "$name" "${given_dns_names[@]}"; then die 64 "--dns-name: $name is given twice"; fi
        check_unreserved "$name"
        given_dns_names+=("$name")
    done
    if [ ${#given_dns_names[@]} -gt 1 ] && is_among none "${given_dns_names[@]}"; then
        die 64 "--dns-name none removes all names, and cannot be combined with a name"
    fi
    [ ${#given_dns_names[@]} -le $dns_names_max ] || die 64 "--dns-name takes at most $dns_names_max names"
}

# A dropped name still counts, because the nodes' earlier certificates have it and stay valid.
is_dns_name() {
    is_among "$1" "${dns_names[@]}" "${past_dns_names[@]}"
}

# Prints the first ACL rule that matches a name, except those for every name.
first_rule_for() {
    [ ! -e "$pki/rights" ] || unix_text <"$pki/rights" | awk -v name="$1" '!found && NF && $1 !~ /^#/ && $2 != "*" &&
        ($2 == name "" || $2 ~ /\*$/ && index(name, substr($2, 1, length($2) - 1)) == 1) { found = 1; print }'
}

check_not_a_client() {
    local rule
    rule=$(first_rule_for "$1")
    if is_revoked "$1"; then
        die 1 "--dns-name: '$1' was offboarded, so the nodes would refuse each other. Choose another name, or first run --reinstate $1"
    elif has_recorded_certificates "$1" || has_token "$1"; then
        die 1 "--dns-name: '$1' is the name of a client, whose permissions every node would get. Choose another name"
    elif [ -n "$rule" ]; then
        die 1 "--dns-name: the ACL rule '$rule' matches $1, so it would apply to every node. Choose another name, or edit $pki/rights"
    fi
}

# check_not_a_dns_name HOST: for a host that a node is to get.
check_not_a_dns_name() {
    if is_dns_name "$1"; then
        die 64 "$1 is or was a DNS name of all nodes (--dns-name), so it cannot be the host of one: use another name or an address"
    fi
}

# Stores the given names, and makes the checks that need no cluster. Needs $all_tokens.
apply_dns_names() {
    local name before
    IFS=, read -r -a before <<<"${settings[dns_names]:-}"
    dns_names=("${before[@]}")
    [ ! -e "$pki/.dns-names" ] || mapfile -t past_dns_names <"$pki/.dns-names"
    [ ${#given_dns_names[@]} -eq 0 ] || dns_names=("${given_dns_names[@]}")
    [ "${dns_names[*]}" != none ] || dns_names=()
    for name in "${before[@]}"; do
        is_among "$name" "${dns_names[@]}" || dropped_dns_names+=("$name")
    done
    for name in "${dns_names[@]}"; do
        if ! is_among "$name" "${before[@]}"; then
            check_not_a_client "$name"
            new_dns_names+=("$name")
        fi
    done
    while read -r name _; do
        if [ -n "$name" ] && is_dns_name "$name"; then
            die 64 "'$name' is or was a DNS name of all nodes (--dns-name), so it cannot be added or offboarded as a client"
        fi
    done < <(printf '%s\n' "${added[@]}" "${offboarded[@]}" "$imported")
    for name in "${given_hosts[@]}"; do check_not_a_dns_name "$name"; done
    unset 'settings[dns_names]'
    [ ${#dns_names[@]} -eq 0 ] || settings[dns_names]=$(IFS=, && echo "${dns_names[*]}")
}

# Succeeds if a node has the host, had it before an unfinished move, or is listed with it by the leader.
is_host_of_node() {
    local id
    for id in "${!hosts[@]}"; do
        if [[ ,$(own_hosts "$id"), == *",$1,"* ]]; then return 0; fi
    done
    [[ $members == *" $1:"* ]]
}

# Checks the new names against the nodes and the cluster's list, and records them before any certificate has them.
# Unlike is_refused, this fails if it cannot read that list.
check_dns_names() {
    local name listing=null
    if [ ${#new_dns_names[@]} -eq 0 ]; then return 0; fi
    if has_seen_cluster; then require_leader dns-name; fi
    if has_leader; then
        listing=$(as_operator revocations --json 2>/dev/null) ||
            die 1 "--dns-name: cannot check the names, because loquet revocations failed: $(jq -r .message <<<"$listing")"
    fi
    for name in "${new_dns_names[@]}"; do
        if is_host_of_node "$name"; then
            die 64 "--dns-name: $name is the host of a node, which every other node could then pose as." \
                "Choose another name, or first give that node another host with --move and loquet member update"
        elif [ "$(jq --arg name "$name" 'any(.revocations[]?; .subject == $name)' <<<"$listing")" = true ]; then
            die 1 "--dns-name: the cluster has revoked '$name', so the nodes would refuse each other." \
                "Choose another name, or first run loquet unrevoke $name"
        fi
    done
    mkdir -p "$pki" && printf '%s\n' "${new_dns_names[@]}" >>"$pki/.dns-names"
}

# Succeeds if a node's certificate has every current name, and none of the past ones.
has_dns_names() {
    local name certified
    certified=$(<"$pki/.issued/node$1.for")
    for name in "${dns_names[@]}"; do
        [[ $certified == *",DNS:$name,"* ]] || return 1
    done
    for name in "${past_dns_names[@]}"; do
        is_among "$name" "${dns_names[@]}" || [[ $certified != *",DNS:$name,"* ]] || return 1
    done
}

# Prints the endpoints that clients use.
client_endpoints() {
    if [ ${#dns_names[@]} -gt 0 ]; then address_of "${dns_names[0]}" "${settings[port]}"; else addresses 0; fi
}

report_dns_names() {
    local name rule
    for name in "${dns_names[@]}"; do
        rule=$(first_rule_for "$name")
        [ -z "$rule" ] || warn "the ACL rule '$rule' matches the DNS name $name, so it applies to every node: edit $pki/rights"
    done
    if [ ${#given_dns_names[@]} -eq 0 ]; then return 0; fi
    echo "clients' loquet.conf files now have the endpoints $(client_endpoints)"
    if [ ${#dns_names[@]} -gt 0 ]; then
        echo "before you hand them out, create the DNS record of ${dns_names[0]}, and install all bundles: see docs/install/servers.md#use-one-dns-name"
    fi
    if [ ${#dropped_dns_names[@]} -gt 0 ]; then
        warn "with the new bundles, clients that still use ${dropped_dns_names[*]} cannot connect." \
            "If there are any, add that to the list of --dns-name again"
    fi
}
