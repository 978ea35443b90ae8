# shellcheck shell=bash disable=SC2154,SC2034 # setup.sh defines the shared variables
# Part of setup.sh: edits the credentials in DIR, to issue, import and revoke bearer tokens and to offboard names.
#
# DIR/certificates/.tokens is the nodes' http_tokens file. DIR/certificates/.revoked lists the offboarded names and the
# hashes of revoked tokens.
#
# DIR/certificates/.token-revoked lists the names whose tokens were revoked, so that the command can be repeated.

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
