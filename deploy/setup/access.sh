# shellcheck shell=bash disable=SC2154,SC2034 # setup.sh defines the shared variables
# Part of setup.sh: bearer tokens, offboarding, and the revocations that the cluster itself stores.
#
# DIR/certificates/.tokens is the nodes' http_tokens file. DIR/certificates/.revoked lists the offboarded names and the
# hashes of revoked tokens. That list and revoked.pem are sent to the cluster whenever they or the cluster have changed,
# so they also bind a node that has missed a bundle, and a cluster that was restored from an older backup.
#
# DIR/certificates/.token-revoked lists the names whose tokens were revoked, so that the command can be repeated.
#
# The cluster's list is limited. DIR/certificates/.confirmed has the tokens and keys that every node is known to refuse
# by its own bundle. The oldest of them are lifted when the list grows long.

readonly revocations_max=1000  # LQ_REVOCATIONS_MAX
readonly revocations_usual=900 # the rest is for new revocations, and for loquet revoke
readonly revocations_kept=100  # the newest tokens and keys stay in the list even if they are confirmed

uncommitted='' # why the cluster does not have all revocations
earlier=''     # the output of list_revoked before this run's changes
subjects=''    # and after them
unstored=()    # names that the cluster does not revoke, because a member has them too

# Copies standard input with Unix line ends, and without a byte order mark.
unix_text() {
    sed -e $'1s/^\xef\xbb\xbf//' -e 's/\r$//' -e 's/\r/\n/g'
}

# Prints the lines of an http_tokens file as `loquet token` writes them. An invalid line is not quoted, because it may be a token.
read_tokens() {
    local line name hash empty number=0 pattern='^[[:blank:]]*([^[:cntrl:] ]{1,150})[[:blank:]]+[Ss][Hh][Aa]256:([[:xdigit:]]{64})([[:blank:]]+-)?$'
    empty=$(sha256sum </dev/null && echo | sha256sum) # what a script with an unset variable produces
    while read -r line || [ -n "$line" ]; do
        number=$((number + 1))
        [ -n "$line" ] || continue
        [[ $line != lqt_* && $line =~ $pattern ]] ||
            die 1 "$1, line $number: expected a name and sha256: with 64 hexadecimal digits, as in the last line from loquet token"
        name=${BASH_REMATCH[1]} hash=${BASH_REMATCH[2],,}
        [[ $empty != *"$hash"* ]] || die 1 "$1, line $number: this is the hash of an empty token. Replace it with a line from loquet token"
        [[ $name != *[^[:ascii:]]* ]] || iconv -f UTF-8 -t UTF-16 <<<"$name" &>/dev/null ||
            die 1 "$1, line $number: the name is not UTF-8. Convert the file to that encoding"
        echo "$name sha256:$hash"
    done < <(unix_text <"$1" | sed -E 's/(^|[[:blank:]])#.*//')
}

# lines_of NAME FILE FIELD: prints the lines that have NAME in that field. With a further !, prints all the others.
lines_of() {
    [ ! -e "$pki/$2" ] || unix_text <"$pki/$2" | name=$1 awk "${4:-}(\$1 !~ /^#/ && \$$3 == ENVIRON[\"name\"] \"\")"
}

# drop_lines NAME FILE FIELD
drop_lines() {
    [ -z "$(lines_of "$@")" ] || lines_of "$@" ! | put "$pki/$2"
}

# Succeeds for an offboarded name, and for the hash of a revoked token.
is_revoked() {
    grep -qsxF -- "$1" "$pki/.revoked"
}

has_token() {
    [[ $1 != *[[:space:]]* && $'\n'$all_tokens == *$'\n'"$1 "* ]]
}

has_certificate_or_rule() {
    [[ -e $pki/.issued/$1.pem || -n $(lines_of "$1" rights 2) ]]
}

loses_token() {
    [[ " ${revoked_tokens[*]} " == *" $1 "* ]]
}

# Call this before update_certificates, which may issue the name's first certificate.
keeps_certificate() {
    [[ -e $pki/$1/cert.pem && " ${revoked[*]} " != *" $1 "* ]]
}

# Releases up to 0.9.0 did not record the names, so any known one may finish a revocation that they left pending.
had_token() {
    if [ -e "$pki/.token-revoked" ]; then
        grep -qxF -- "$1" "$pki/.token-revoked"
    else
        grep -qs ^sha256: "$pki/.revoked" && has_certificate_or_rule "$1" && [ "$(revocations_digest)" != "${settings[committed]:-}" ]
    fi
}

# Also sets $all_tokens to the directory's tokens and the imported ones.
check_access_changes() {
    local name
    all_tokens=$({ [ ! -e "$pki/.tokens" ] || read_tokens "$pki/.tokens"; printf %s "$imported"; } | awk '!seen[$0]++')
    name=$(awk 'seen[$2]++ { print $1; exit }' <<<"$all_tokens")
    [ -z "$name" ] || die 1 "another name has the same bearer token as $name: remove one of the two lines"
    for name in "${added[@]}"; do
        [[ " ${offboarded[*]} " != *" $name "* ]] || die 64 "'$name' cannot be added and offboarded at once"
        ! is_revoked "$name" || [[ " ${reinstated[*]} " == *" $name "* ]] || die 1 "'$name' was offboarded: add --reinstate $name"
    done
    for name in "${offboarded[@]}"; do
        is_revoked "$name" || has_certificate_or_rule "$name" || has_token "$name" ||
            die 1 "'$name' has no certificate and no ACL rule in $dir. For a name from elsewhere, use loquet revoke"
    done
    for name in "${revoked_tokens[@]}"; do
        has_token "$name" || had_token "$name" || # The argument is not quoted, because it may be a token.
            die 1 "--revoke-token: that name has no bearer token in $dir. To finish an earlier revocation, leave out the option." \
                "For a token from elsewhere, use loquet revoke --token"
    done
}

# ---- Changes to the files.

# A token of an offboarded name is revoked instead, so that it stays invalid if the name is reinstated.
import_tokens() {
    local name hash kept=()
    while read -r name hash && [ -n "$name" ]; do
        if is_revoked "$name" || is_revoked "$hash"; then
            is_revoked "$hash" || echo "$hash" >>"$pki/.revoked"
            warn "left out a token of $name, because it was revoked or the name was offboarded"
        else
            kept+=("$name $hash")
        fi
    done <<<"$all_tokens"
    mkdir -p "$pki"
    printf '%s\n' '# Written by loquet-setup.' "${kept[@]}" | put "$pki/.tokens"
    [ -z "$imported" ] || echo "imported the bearer tokens, of which there are now ${#kept[@]}"
    [[ ${settings[http]} == off || $(of_nodes '[.[].http.tokens] | max // 0') -le ${#kept[@]} ]] ||
        warn "a node has more bearer tokens than $dir, and its bundle replaces them. To keep existing tokens that were made" \
            "by hand, add them with --import-tokens"
}

revoke_token() {
    lines_of "$1" .tokens 1 | cut -d' ' -f2 >>"$pki/.revoked"
    drop_lines "$1" .tokens 1
    rm -f "$pki/$1/token"
}

# A name's .for file tells certificates.sh that it is not new, so that its next credential does not get all keys.
revoke_tokens() {
    local name
    for name in "${revoked_tokens[@]}"; do
        [[ $name == */* || $name == .* || -e $pki/.issued/$name.for ]] || is_revoked "$name" ||
            { mkdir -p "$pki/.issued" && echo client >"$pki/.issued/$name.for"; }
        if keeps_certificate "$name"; then
            echo "$name keeps its certificate, which stays valid; if that has leaked too, use --revoke $name --client $name"
        fi
        has_token "$name" || { echo "$name has no bearer token left in $dir" && continue; }
        printf '%s\n' "$name" >>"$pki/.token-revoked"
        revoke_token "$name"
        echo "revoked the bearer token of $name"
    done
}

issue_tokens() {
    local name pair
    for name in "${tokens[@]}"; do
        [ -z "$(lines_of "$name" .tokens 1)" ] || continue
        pair=$(loquet token --json "$name")
        jq -r .bearer_token <<<"$pair" | put "$pki/$name/token"
        jq -r .line <<<"$pair" >>"$pki/.tokens"
    done
}

offboard_names() {
    local name
    for name in "${offboarded[@]}"; do
        is_revoked "$name" || echo "$name" >>"$pki/.revoked"
        drop_lines "$name" rights 2
        [ ! -e "$pki/.issued/$name.pem" ] || certificates --revoke "$name" >/dev/null
        revoke_token "$name"
        rm -f "$pki/.issued/$name".{for,pem}
        [ ! -d "$pki/$name" ] || rm -r "${pki:?}/$name"
    done
}

# ---- The cluster's revocations.

is_refused() {
    [[ -n $members && $(as_operator revocations --json 2>&1 | jq -r '.revocations[]?.subject' | grep -cxF "$1") != 0 ]]
}

# Only its revoked name keeps out the certificates that are not on record.
check_reinstatements() {
    local name
    for name in "${reinstated[@]}"; do
        if { is_revoked "$name" || is_refused "$name"; } && lacks_records; then die_of_records "$name cannot be reinstated, so the command changed no access"; fi
    done
}

reinstate_names() {
    local name output result
    for name in "${reinstated[@]}"; do
        [ -z "${settings[cluster]:-}" ] || require_leader reinstate
        result="the name $name is not revoked"
        ! is_refused "$name" || result="reinstated $name; it was not offboarded here, so its earlier certificates and tokens can work again"
        ! is_revoked "$name" || result="reinstated $name; the certificates and tokens that $dir has recorded for it stay revoked"
        [[ -z $members || $level -lt 4 ]] || output=$(as_operator unrevoke "$name" 2>&1) || die 1 "$output"
        drop_lines "$name" .revoked 1
        echo "$result"
    done
}

# Prints each certificate in the PEM files as one line of base64.
certificates_in() {
    cat "$@" | tr -d '\r' | awk '/^-----END CERT/ { print text } { text = /^-----/ ? "" : text $1 }'
}

# Prints "SUBJECT KIND EXPIRY" for a certificate in base64.
describe_certificate() {
    local text key kind=key
    text=$(base64 -d <<<"$1" | x509 -inform der -noout -enddate -ext extendedKeyUsage -pubkey) || return
    key=$(sed '1,/^-----BEGIN/d; /^-----END/,$d' <<<"$text" | base64 -d | sha256sum)
    [[ $text != *'Server Authentication'* ]] || kind=node
    echo "sha256:${key%% *} $kind $(sed -n 's/^notAfter=//p' <<<"$text" | date -f - +%s)"
}

# Prints "SUBJECT KIND" for each revocation. KIND is name, token, key (of a client), node or expired. The oldest of a kind
# comes first. Certificates are described only once, because that is slow.
list_revoked() {
    local certificate file description subject kind expiry
    [ -e "$pki/revoked.pem" ] || return 0
    mkdir -p "$pki/.revoked-keys" && touch "$pki/"{.revoked,.confirmed}
    awk '{ print $1, (/^sha256:/ ? "token" : "name") }' "$pki/.revoked"
    while read -r certificate; do
        file=${certificate: -64} && file=$pki/.revoked-keys/${file//\//_}
        if [ ! -e "$file" ]; then
            description=$(describe_certificate "$certificate" 2>/dev/null) || continue
            put "$file" <<<"$description"
        fi
        read -r subject kind expiry <"$file"
        ((expiry >= EPOCHSECONDS)) || kind=expired
        echo "$subject $kind"
    done < <(certificates_in "$pki/revoked.pem")
}

# subjects_of KINDS [LIST]: KINDS are separated by |. LIST is an output of list_revoked, by default the current one.
subjects_of() {
    awk -v kinds="^($1)\$" '$2 ~ kinds && !seen[$1]++ { print $1 }' <<<"${2-$subjects}"
}

# `only FILE` and `except FILE` filter standard input by the lines of the file.
only() {
    grep -xFf "$1" || true
}

except() {
    grep -vxFf "$1" || true
}

# A node applies its ACL and its other files in one reload, and its status lists the caller's permissions. A redundant rule
# for the operator on this key therefore shows which revocations the node has loaded.
receipt() {
    echo "loquet/revoked/$(cat "$pki/"{.revoked,revoked.pem} | short_digest)"
}

# Prints the ACL for the bundles.
rights_with_receipt() {
    sed '\|^see operator loquet/revoked/|d' "$pki/rights"
    [ "$(wc -l <<<"$subjects")" -le $revocations_kept ] || printf '\nsee operator %s\n' "$(receipt)"
}

# Confirms all revocations if every host and every member has loaded them.
confirm_by_receipts() {
    earlier=$(list_revoked)
    [ -n "$members" ] || return 0
    [ "$(of_nodes "map(select(any(.caller.permissions[]?; .key == \"$(receipt)\")).node) as \$loaded |
        (\$loaded | unique | length) == ${#hosts[@]} and [.[].members[]?.node] - \$loaded == []")" = true ] || return 0
    subjects_of 'token|key' "$earlier" | put "$pki/.confirmed"
}

# stored CONDITION: prints the subjects in $listing that meet a jq condition, oldest first.
stored() {
    jq -r ".revocations | sort_by(.at_ms)[] | select($1).subject" <<<"$listing"
}

# Prints the subjects that belong in the cluster's list.
needed() {
    local kind
    subjects_of 'name|node'
    for kind in key token; do
        subjects_of $kind | head -n -$revocations_kept | except "$pki/.confirmed"
        subjects_of $kind | tail -n $revocations_kept
    done
}

# send revoke|unrevoke SUBJECT. A name that a member's certificate has too must not hold up the other revocations.
send() {
    local output
    ! output=$(as_operator "$1" --reason loquet-setup "$2" 2>&1) || return 0
    [[ $2 != sha256:* && $output == *'would lock out node'* ]] || { uncommitted=$output && return 1; }
    unstored+=("$2")
}

# The last resort for a new revocation if the list is full and nothing in it is confirmed. A node that lacks bundles has
# the first tokens or recent ones, so this lifts one from the middle, unless there are too few to tell them apart.
displace_revocation() {
    local subject candidates
    mapfile -t candidates < <(stored '.reason == "loquet-setup"' | only <(subjects_of 'token|key') | except "$work/absent")
    ((${#candidates[@]} > 2 * revocations_kept)) || return 0
    subject=${candidates[${#candidates[@]} / 2]}
    send unrevoke "$subject" || return
    echo "$subject" >>"$work/absent"
    warn "the list of revocations is full, so the earlier revocation of $subject is left to the bundles"
}

# Lifts what is no longer needed, as far as the list is too long, and stores what is missing. Sets $n_left_out.
send_revocations() {
    local subject n_stored urgent backlog
    n_stored=$(jq '.revocations | length' <<<"$listing")
    needed | except <(subjects_of node && stored true) | tac >"$work/missing"
    subjects_of 'token|key' "$earlier" >"$work/earlier"
    : >"$work/absent"
    mapfile -t urgent < <(except "$work/earlier" <"$work/missing")
    mapfile -t backlog < <(only "$work/earlier" <"$work/missing")
    while read -r subject && ((n_stored + ${#urgent[@]} + ${#backlog[@]} > revocations_usual)); do
        send unrevoke "$subject" || return
        echo "$subject" >>"$work/absent"
        n_stored=$((n_stored - 1))
    done < <(stored '.reason == "loquet-setup"' | only <(subjects_of 'token|key|expired') | except <(needed))
    for subject in "${urgent[@]}"; do
        if ((n_stored < revocations_max)); then n_stored=$((n_stored + 1)); else displace_revocation || return; fi
        send revoke "$subject" || return
    done
    for subject in "${backlog[@]}"; do
        ((n_stored++ < revocations_usual)) || { echo "$subject" >>"$work/absent" && continue; }
        send revoke "$subject" || return
    done
    n_left_out=$(needed | only "$work/absent" | wc -l)
    # A listed revocation may not have reached every node. A repeat waits for that, and thereby for all earlier ones.
    for subject in "${offboarded[@]}" $(stored true | only <(subjects_of 'name|token|key') | except "$work/absent" | tail -n 1); do
        send revoke "$subject" || return
    done
}

# The cluster refuses a key that a member still uses, and closes the peer port only while all members are connected.
send_node_revocations() {
    local subject status=0
    for subject in $(subjects_of node | except <(stored .covers_peers)); do
        [[ $(as_operator revoke --json --reason loquet-setup "$subject" 2>/dev/null | jq .covers_peers) == true ]] || status=1
    done
    return $status
}

revocations_digest() {
    cat - "$pki/"{.revoked,revoked.pem,.confirmed} <<<"${settings[cluster]:-}" | short_digest
}

commit_revocations() {
    local listing n_left_out
    [[ -n $subjects && ($(revocations_digest) != "${settings[committed]:-}" || ${#offboarded[@]} -gt 0 && -n $members) ]] || return 0
    if [ -z "$members" ]; then
        uncommitted="no leader responded"
    elif [ "$level" -lt 4 ]; then
        [ $((${#revoked[@]} + ${#revoked_tokens[@]} + ${#offboarded[@]})) -eq 0 ] ||
            warn "below feature level 4, each node refuses only what its own bundle revokes: repeat this after loquet cluster raise"
    elif ! listing=$(as_operator revocations --json 2>/dev/null); then
        uncommitted="loquet revocations failed"
    elif send_revocations; then
        if ! send_node_revocations; then
            warn "the cluster has stored all revocations but those of nodes: run loquet-setup again once every member runs with its new bundle"
        elif [ "$n_left_out" -eq 0 ]; then
            settings[committed]=$(revocations_digest)
            write_state
            echo "the cluster has stored the revocations, so they also bind nodes that are down"
        fi
        [ "$n_left_out" -eq 0 ] || warn "the cluster has stored this run's revocations, but has no room for $n_left_out earlier one(s)," \
            "which bind a node only through its bundle. To make room, install the bundles on all nodes and run loquet-setup again"
    fi
    [ -z "$uncommitted" ] || warn "until the next run, each node refuses only what its own bundle revokes: $uncommitted"
}

report_access() {
    local name rules token
    for name in "${revoked[@]}"; do
        [[ " ${offboarded[*]} " != *" $name "* ]] || continue
        if [ -e "$pki/$name/cert.pem" ]; then
            [ "$name" != prometheus ] || echo "give Prometheus its new files, which are in $dir/prometheus"
            if has_token "$name" && ! loses_token "$name"; then
                echo "$name keeps its bearer token; to replace it, use --revoke-token $name --token $name"
            fi
            continue
        fi
        rules=$(lines_of "$name" rights 2 | paste -sd';')
        if loses_token "$name"; then token=''; else token=' and any bearer token'; fi
        echo "$name keeps its ACL rules (${rules:-none})$token; to end all access, use --offboard $name"
    done
    for name in "${offboarded[@]}"; do
        echo "offboarded $name: the certificates and token that $dir has recorded for it are revoked, and its ACL rules are removed"
        [[ " ${unstored[*]} " != *" $name "* ]] ||
            warn "a node has the name $name too, so the cluster does not revoke the name itself, nor credentials from elsewhere that have it"
        echo "its locks remain until their leases end, or until you run: loquet force-release --holder $name"
    done
    for name in "${added[@]}"; do
        ! is_refused "$name" || warn "the cluster refuses the name $name: to lift that, use --reinstate $name"
    done
}

# Fails if a revocation of this run may have missed a credential. A revoked name covers certificates that are not on record.
check_completeness() {
    local name by_record=()
    [[ -z $uncommitted || ${#offboarded[@]} -eq 0 ]] || die 1 "the offboarding is not complete: fix the cause, then run this command again"
    for name in "${revoked[@]}" "${offboarded[@]}"; do
        is_revoked "$name" && [[ $level -ge 4 && " ${unstored[*]} " != *" $name "* ]] || by_record+=("$name")
    done
    if [[ ${#by_record[@]} -gt 0 || " ${changes[*]} " =~ \ (replace|remove)\  ]] && lacks_records; then
        die_of_records "the revocation is incomplete"
    fi
}
