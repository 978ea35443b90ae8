# shellcheck shell=bash disable=SC2154 # setup.sh defines the shared variables
# Part of setup.sh: notices that another copy of DIR has issued certificates, which this one cannot revoke.
#
# DIR/certificates/.unrecorded has certificates from our CAs that a node has presented, although DIR has no record of them.
# DIR/certificates/.overwritten has one from each CA that signed when --overwrite was used, which is only a suspicion.
# Each counts until its CA is dropped. Nothing shows a copy that has issued certificates only to clients.

readonly rotation_advice='rotate the CA with --new-ca, then --renew, then --drop-old-ca'

# is_signed_by CAS CERTIFICATE [OPTION]...
is_signed_by() {
    openssl verify "${@:3}" -trusted "$1" "$2" &>/dev/null
}

# remember FOLDER: stores the certificate on standard input, at most one for each CA.
remember() {
    local certificate
    certificate=$(cat)
    mkdir -p "$pki/$1"
    put "$pki/$1/$(x509 -noout -issuer_hash <<<"$certificate")" <<<"$certificate"
}

# is_remembered FOLDER: succeeds if the folder has a certificate from a CA that is still trusted.
is_remembered() {
    local file
    for file in "$pki/$1"/*; do
        [ ! -e "$file" ] || ! is_signed_by "$pki/ca.pem" "$file" -no_check_time || return 0
    done
    return 1
}

# The record omits expired certificates, and ca.pem may also list the CAs of others, after our own.
is_unrecorded() {
    local folder
    ! grep -qsF -- "$(tail -n 3 <<<"$1" | head -n 1)" "$pki"/.issued/*.pem "$pki/revoked.pem" || return 1
    for folder in "$pki" "$(signer)"; do
        ! is_signed_by <(x509 -in "$folder/ca.pem") <(echo "$1") || return 0
    done
    return 1
}

# Looks at the certificate of each node that has responded. This precedes any installation, which would replace it.
check_records() {
    local address certificate
    [ -z "$overwrites" ] || [ ! -e "$pki/operator/cert.pem" ] || remember .overwritten <"$pki/operator/cert.pem"
    for address in $(jq -r '.nodes[]? | select(.status).admin' <<<"${answers:-null}"); do
        certificate=$(SSL_CERT_FILE=/dev/null timeout 10 openssl s_client -connect "$address" </dev/null 2>/dev/null |
            sed -n '/^-----BEGIN CERT/,/^-----END CERT/p') || true
        [ -z "$certificate" ] || ! is_unrecorded "$certificate" || remember .unrecorded <<<"$certificate"
    done
}

# Succeeds if another copy is known to have issued certificates. If that is only possible, warns and fails.
lacks_records() {
    ! is_remembered .unrecorded || return 0
    ! is_remembered .overwritten ||
        warn "--overwrite was used, and any certificates that the other copy of $dir has issued stay valid. To end them, $rotation_advice"
    return 1
}

# die_of_records CONSEQUENCE
die_of_records() {
    die 1 "$1: a node has had a certificate that is not on record, so $dir was restored or copied, and cannot revoke what" \
        "the other copy has issued. To end those certificates, $rotation_advice"
}
