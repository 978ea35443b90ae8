# shellcheck shell=bash disable=SC2154 # setup.sh defines the shared variables
# Part of setup.sh: notices that another copy of DIR may have issued certificates, which this one cannot revoke.
#
# DIR/certificates/.unrecorded has the CAs that another copy is known to have used. DIR/certificates/.overwritten has those
# that signed when --overwrite was given, which is only a suspicion. Each counts until it is dropped from ca.pem.

readonly rotation_advice='rotate the CA with --new-ca, then --renew, then --drop-old-ca'
readonly ca_backdating_s=3600 # see sign in certificates.sh

# is_signed_by CAS CERTIFICATE [OPTION]...
is_signed_by() {
    openssl verify "${@:3}" -trusted "$1" "$2" &>/dev/null
}

# remember LIST FOLDER: adds the CA in the folder to a list. It is the first in its file, which may also have those of others.
remember() {
    mkdir -p "$pki/$1"
    x509 -in "$2/ca.pem" | put "$pki/$1/$(x509 -noout -subject_hash -in "$2/ca.pem")"
}

# is_remembered LIST
is_remembered() {
    local file
    for file in "$pki/$1"/*; do
        [ ! -e "$file" ] || ! is_signed_by "$pki/ca.pem" "$file" -no_check_time || return 0
    done
    return 1
}

# Looks for a certificate of ours that a node presents, but that is not on record. The record omits expired ones.
check_node_certificates() {
    local address certificate folder
    for address in $(jq -r '.nodes[]? | select(.status).admin' <<<"${answers:-null}"); do
        certificate=$(SSL_CERT_FILE=/dev/null timeout 10 openssl s_client -connect "$address" </dev/null 2>/dev/null |
            sed -n '/^-----BEGIN CERT/,/^-----END CERT/p') || true
        [ -n "$certificate" ] || continue
        ! grep -qsF -- "$(tail -n 3 <<<"$certificate" | head -n 1)" "$pki"/.issued/*.pem "$pki/revoked.pem" || continue
        for folder in "$pki" "$(signer)"; do
            ! is_signed_by <(x509 -in "$folder/ca.pem") <(echo "$certificate") || remember .unrecorded "$folder"
        done
    done
}

# Looks for a key that another copy has revoked while this CA existed, and may have replaced.
# shellcheck disable=SC2034 # stored reads $listing
check_stored_revocations() {
    local listing created_s
    [ "$level" -ge 4 ] && listing=$(as_operator revocations --json 2>/dev/null) || return 0
    created_s=$(($(x509 -noout -startdate -in "$(signer)/ca.pem" | cut -d= -f2 | date -f - +%s) + ca_backdating_s))
    [ -z "$(stored ".reason == \"loquet-setup\" and .at_ms >= $((1000 * (created_s + 1)))" | grep ^sha256: |
        except <(grep -rhso 'sha256:[0-9a-f]*' "$pki/"{.revoked,.revoked-keys,.tokens}))" ] || remember .unrecorded "$(signer)"
}

# This precedes any installation, which would replace the nodes' certificates.
check_records() {
    [[ -z $overwrites || ! -e $pki/ca.pem ]] || remember .overwritten "$(signer)"
    check_node_certificates
    check_stored_revocations
}

# Succeeds if another copy is known to have been used. If that is only possible, warns and fails.
lacks_records() {
    ! is_remembered .unrecorded || return 0
    ! is_remembered .overwritten ||
        warn "--overwrite was used, and any certificates that the other copy of $dir has issued stay valid. To end them, $rotation_advice"
    return 1
}

# die_of_records CONSEQUENCE
die_of_records() {
    die 1 "$1: the cluster has had a certificate or a revocation that is not on record, so $dir was restored or copied." \
        "It cannot revoke what the other copy has issued. To end those certificates, $rotation_advice"
}
