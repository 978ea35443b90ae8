# shellcheck shell=bash disable=SC2154,SC2034 # setup.sh defines the shared variables
# Part of setup.sh: the expiry and the replacement of the CA.
#
# Clients accept the new CA only once they have the new ca.pem. From --new-ca until --renew, the certificates that
# fall due are therefore signed by the old CA, which is kept in DIR/certificates/.old-ca.

# x509 OPTION...: runs `openssl x509` without loading the system's CAs, which would take most of its time.
x509() {
    SSL_CERT_FILE=/dev/null openssl x509 "$@"
}

# ca_lasts FOLDER SECONDS
ca_lasts() {
    x509 -checkend "$2" -in "$1/ca.pem" &>/dev/null
}

signer() {
    if [ -e "$pki/.old-ca/ca.key" ]; then echo "$pki/.old-ca"; else echo "$pki"; fi
}

is_requested() {
    [[ " ${requests[*]} " == *" $1 "* ]]
}

# An expired CA has stopped the cluster, so its successor signs everything at once.
replace_expired_ca() {
    local i
    if ! is_requested --new-ca; then
        die 1 "the CA has expired, and with it all certificates: run this command with --new-ca," \
            "then install the bundles, and give all clients and Prometheus their new files"
    fi
    rm -rf "$pki/.old-ca"
    certificates --new-ca
    for i in "${!requests[@]}"; do
        [ "${requests[i]}" != --new-ca ] || unset "requests[$i]"
    done
    renews=yes
    warn "the CA had expired, so a new one signs all certificates: give all clients and Prometheus their new files, then use --drop-old-ca"
}

has_ca() {
    [ -e "$pki/ca.pem" ]
}

has_old_ca() {
    [ -e "$pki/.old-ca" ]
}

# ca_has_expired FOLDER
ca_has_expired() {
    ! ca_lasts "$1" 0
}

must_switch_to_new_ca() {
    [ -n "$switches_ca" ] || ca_has_expired "$pki/.old-ca"
}

check_ca() {
    if ! has_ca; then return 0; fi
    if ca_has_expired "$pki"; then replace_expired_ca; fi
    if has_old_ca && must_switch_to_new_ca; then
        rm -rf "$pki/.old-ca"
        renews=yes
        warn "the new CA signs all certificates now: clients and Prometheus cannot connect unless they have the new ca.pem"
    elif has_old_ca; then
        echo "the old CA still signs: once all clients have the new ca.pem, run again with --renew"
    elif ! is_requested --new-ca && ! ca_lasts "$pki" $((365 * 86400)); then
        warn "the CA expires within a year, and all certificates with it: begin to replace it with --new-ca"
    fi
}

prepare_ca_step() {
    if is_requested --new-ca && [ ! -e "$pki/.old-ca/ca.key" ]; then
        mkdir -p "$pki/.old-ca"
        cp "$pki/ca.pem" "$pki/ca.key" "$pki/.old-ca/"
    fi
}

finish_ca_step() {
    if is_requested --drop-old-ca; then rm -rf "$pki/.old-ca"; fi
}
