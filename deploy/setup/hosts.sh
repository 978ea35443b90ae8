# shellcheck shell=bash
# Part of setup.sh: validates host names and addresses, and brings them into one canonical form.

# Prints an IPv6 address as RFC 5952 and inet_ntop do. Fails if it is invalid.
canonical_ipv6() {
    local group groups left right text=: zeros=:0:0:0:0:0:0:0:0: hex='[0-9a-f]{1,4}'
    [[ $1 =~ ^($hex(:$hex)*)?(::($hex(:$hex)*)?)?$ ]] || return 1
    IFS=: read -r -a left <<<"${BASH_REMATCH[1]}"
    IFS=: read -r -a right <<<"${BASH_REMATCH[4]}"
    groups=("${left[@]}")
    if [[ $1 == *::* ]]; then
        groups+=(0)
        while ((${#groups[@]} + ${#right[@]} < 8)); do groups+=(0); done
        groups+=("${right[@]}")
    fi
    [ ${#groups[@]} -eq 8 ] || return 1
    for group in "${groups[@]}"; do
        printf -v text '%s%x:' "$text" "0x$group"
    done
    while [[ $zeros != :0: && $text != *$zeros* ]]; do zeros=${zeros#:0}; done
    [ "$zeros" = :0: ] || text=${text/"$zeros"/::}
    [[ $text == ::* ]] || text=${text#:}
    [[ $text == *:: ]] || text=${text%:}
    echo "$text"
}

# Prints the canonical form of a host, or fails with the reason.
canonical_host() {
    local host=${1,,} octet='(25[0-5]|2[0-4][0-9]|1[0-9][0-9]|[1-9]?[0-9])' label='[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?'
    read -r -d '' host <<<"${host//$'\r'/}" || true
    [[ ! $host =~ ^\[([^]]*)\]$ ]] || host=${BASH_REMATCH[1]}
    host=${host%.}
    if [[ $host == */* ]]; then
        die 64 "invalid host '$1': give only a name or an address, not a URL or a network"
    elif [[ $host == *@* ]]; then
        die 64 "invalid host '$1': leave out the user, or pass it with --ssh"
    elif [[ $host =~ ^([^:]*|\[.*\]):[0-9]*$ ]]; then
        die 64 "invalid host '$1': leave out the port, or pass it with --port"
    elif [[ $host == *:* ]]; then
        host=$(canonical_ipv6 "$host") || die 64 "invalid IPv6 address '$1': use hexadecimal groups only, without a zone"
    elif [[ $host =~ (^|\.)([0-9]+|0x[0-9a-f]*)$ ]]; then
        [[ $host =~ ^($octet\.){3}$octet$ ]] || die 64 "invalid IPv4 address '$1': use four numbers up to 255, without leading zeros"
    elif [[ ! $host =~ ^$label(\.$label)*$ || ${#host} -gt 240 ]]; then
        die 64 "invalid host name '$1': use up to 240 ASCII letters, digits, hyphens and dots"
    fi
    [[ ! $host =~ ^(0\.0\.0\.0|::|fe80:.*|localhost)$ ]] ||
        die 64 "'$1' does not identify a machine: use a name or address at which the other nodes can reach it"
    echo "$host"
}

# Adds the hosts in one argument, which may be a list separated by commas or white space.
add_given_hosts() {
    local words word host
    read -r -d '' -a words <<<"${1//[,$'\r']/ }" || true
    for word in "${words[@]}"; do
        host=$(canonical_host "$word")
        [[ " ${given_hosts[*]} " != *" $host "* ]] || die 64 "the host $host is given twice"
        given_hosts+=("$host")
    done
}

is_loopback() {
    [[ $1 =~ ^(127\.[0-9.]*|::1)$ ]]
}

# address_of HOST PORT
address_of() {
    if [[ $1 == *:* ]]; then echo "[$1]:$2"; else echo "$1:$2"; fi
}
